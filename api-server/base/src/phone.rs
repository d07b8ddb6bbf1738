//! Compares phone numbers by their digits, in national and international form.

use crate::words::fold;

/// Fewest digits of a number that may begin with a country code although it has no `+`.
const INTERNATIONAL_DIGITS_MIN: usize = 11;
/// Fewest digits after the prefixes for two forms to be compared.
const NATIONAL_DIGITS_MIN: usize = 3;

/// A phone number as somebody wrote it, or its first digits.
#[derive(Clone, Debug)]
pub struct PhoneNumber {
    digits: String,
    /// The ways to read it: a country code, if it has one, and the rest without the trunk prefix 0.
    readings: Vec<(Option<String>, String)>,
}

/// Splits off the country code. Its first digits determine its length (ITU-T E.164).
fn split_country(digits: &str) -> Option<(Option<String>, String)> {
    let length = match digits.get(..2)?.parse::<u8>().ok()? {
        10..=19 | 70..=79 => 1,
        20 | 27 | 30..=34 | 36 | 39..=41 | 43..=49 | 51..=58 | 60..=66 => 2,
        81 | 82 | 84 | 86 | 90..=95 | 98 => 2,
        _ => 3,
    };
    let (country, rest) = digits.split_at_checked(length)?;
    Some((Some(country.to_owned()), rest.trim_start_matches('0').to_owned()))
}

impl PhoneNumber {
    /// Returns `None` if the text has no digit.
    pub fn parse(text: &str) -> Option<Self> {
        let text = fold(text);
        let digits: String = text.chars().filter(char::is_ascii_digit).collect();
        let first = text.chars().find(|it| *it == '+' || it.is_ascii_digit())?;
        let mut readings = Vec::new();
        if first == '+' || digits.starts_with("00") {
            readings.extend(split_country(digits.trim_start_matches('0')));
        } else {
            readings.push((None, digits.trim_start_matches('0').to_owned()));
            if first != '0' && digits.len() >= INTERNATIONAL_DIGITS_MIN {
                readings.extend(split_country(&digits));
            }
        }
        (!digits.is_empty()).then_some(Self { digits, readings })
    }

    /// True if these digits occur in `number`, or begin it in another form: `0171 23` begins `+49 171 2345678`.
    pub fn is_part_of(&self, number: &Self) -> bool {
        number.digits.contains(&self.digits)
            || self.compare(number, |own, other| other.starts_with(own))
    }

    /// True if both are the same number, in any form.
    pub fn is_same_as(&self, number: &Self) -> bool {
        self.compare(number, |own, other| own == other)
    }

    fn compare(&self, number: &Self, fits: impl Fn(&str, &str) -> bool) -> bool {
        let mut own = self.readings.iter().filter(|(_, rest)| rest.len() >= NATIONAL_DIGITS_MIN);
        own.any(|(country, rest)| {
            number.readings.iter().any(|(other_country, other)| {
                let may_agree = country.is_none() || other_country.is_none();
                (may_agree || country == other_country) && fits(rest, other)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> PhoneNumber {
        PhoneNumber::parse(text).unwrap()
    }

    #[test]
    fn every_form_of_a_number_finds_every_other() {
        let german = [
            "0171 234 5678",
            "01712345678",
            "0171/234-56-78",
            "+49 171 2345678",
            "+49 (0)171 2345678",
            "0049 171 2345678",
            "491712345678",
        ];
        let american = ["(212) 555-0100", "+1 212 555 0100", "1-212-555-0100"];
        let (italian, irish) =
            (["06 6982 1234", "+39 06 69821234"], ["087 123 4567", "+353871234567"]);
        let all: [&[&str]; 4] = [&german, &american, &italian, &irish];
        for (one, forms) in all.iter().enumerate() {
            for (other, others) in all.iter().enumerate() {
                for (typed, stored) in forms.iter().flat_map(|a| others.iter().map(move |b| (a, b)))
                {
                    let (part, whole) = (number(typed), number(stored));
                    let found = (part.is_part_of(&whole), part.is_same_as(&whole));
                    assert_eq!(found, (one == other, one == other), "{typed} in {stored}");
                }
            }
        }
    }

    #[test]
    fn part_of_a_number_is_found_unless_its_country_differs() {
        let stored = number("+49 171 2345678");
        for typed in ["5678", "0171 23", "+49171", "234 56"] {
            assert!(number(typed).is_part_of(&stored), "{typed}");
            assert!(!number(typed).is_same_as(&stored), "{typed}");
        }
        for typed in ["+43 171 2345678", "0172", "0171 2345679"] {
            assert!(!number(typed).is_part_of(&stored), "{typed}");
        }
        assert!(PhoneNumber::parse("none +").is_none());
    }
}
