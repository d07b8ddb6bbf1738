//! Parses amounts of money as people and spreadsheets write them.
//!
//! Every character of the text must be understood. Nothing is trimmed away or rounded, because `#DIV/0!` contains a
//! zero, and `.50` a fifty.

use crate::cell::{MERGED, MERGED_REASON, clean, is_digits, is_formula_error, shown};
use crate::table::is_among;

/// The largest amount, in minor units.
const MINOR_MAX: u64 = 100_000_000_000;

const WITHOUT_DECIMALS: &str = "BIF|CLP|DJF|GNF|ISK|JPY|KMF|KRW|PYG|RWF|UGX|VND|VUV|XAF|XOF|XPF";
const WITH_THREE_DECIMALS: &str = "BHD|IQD|JOD|KWD|LYD|OMR|TND";

/// Signs and names of currencies in lower case, each with the currencies that it can stand for.
const SIGNS: &[(&str, &str)] = &[
    ("€|euro|euros", "EUR"),
    ("$", "USD|CAD|AUD|NZD|SGD|HKD|TWD|MXN|ARS|CLP|COP|UYU|DOP|BSD|BBD|BZD|FJD|JMD|NAD|TTD|XCD"),
    ("us$", "USD"),
    ("ca$|c$", "CAD"),
    ("a$|au$", "AUD"),
    ("nz$", "NZD"),
    ("s$", "SGD"),
    ("hk$", "HKD"),
    ("nt$", "TWD"),
    ("mx$", "MXN"),
    ("r$", "BRL"),
    ("£", "GBP|EGP|GIP"),
    ("¥|￥", "JPY|CNY"),
    ("円", "JPY"),
    ("元", "CNY|TWD"),
    ("₩|￦|원", "KRW"),
    ("fr|fr.|sfr|sfr.", "CHF"),
    ("kr|kr.", "SEK|NOK|DKK|ISK"),
    ("zł|zl", "PLN"),
    ("kč", "CZK"),
    ("ft", "HUF"),
    ("lei", "RON"),
    ("лв|лв.", "BGN"),
    ("₽|руб|руб.", "RUB"),
    ("₴|грн|грн.", "UAH"),
    ("₺|tl", "TRY"),
    ("₪", "ILS"),
    ("₹", "INR"),
    ("rs|rs.", "INR|PKR|LKR|NPR"),
    ("rp|rp.", "IDR"),
    ("rm", "MYR"),
    ("฿|บาท", "THB"),
    ("₫|đ", "VND"),
    ("₱", "PHP"),
    ("₦", "NGN"),
    ("r", "ZAR"),
    ("kd", "KWD"),
];

/// Ways to write that there are no cents, as in `12,-`.
const NO_CENTS: [&str; 8] = [",--", ".--", ",-", ".-", ",–", ".–", ",—", ".—"];

fn decimals(currency: &str) -> usize {
    if is_among(WITHOUT_DECIMALS, currency) {
        0
    } else if is_among(WITH_THREE_DECIMALS, currency) {
        3
    } else {
        2
    }
}

/// Returns true if `text` is the code or a sign of `currency`.
pub(crate) fn is_sign_of(text: &str, currency: &str) -> bool {
    let small = text.to_lowercase();
    let stands_for = |(signs, of): &(&str, &str)| is_among(signs, &small) && is_among(of, currency);
    text.eq_ignore_ascii_case(currency) || SIGNS.iter().any(stands_for)
}

/// Formats minor units as a decimal number, such as `79.50`.
pub fn format(minor: u64, currency: &str) -> String {
    let decimals = decimals(currency);
    let mut digits = format!("{minor:0width$}", width = decimals + 1);
    if decimals > 0 {
        digits.insert(digits.len() - decimals, '.');
    }
    digits
}

/// Parses an amount such as `79.50`, `24,50 €` or `CHF 1'250.-` into minor units of `currency`, an ISO 4217 code. The
/// error quotes the text and says how to write it.
pub fn parse(text: &str, currency: &str) -> Result<u64, String> {
    let text = clean(text);
    parse_amount(&text, currency).map_err(|fault| {
        let example = format(7_950, currency);
        let reason = match fault {
            Fault::Unreadable if text == MERGED => MERGED_REASON.to_owned(),
            Fault::Unreadable if is_formula_error(&text) => {
                "is not an amount but a formula's error; repair it, or type the amount".to_owned()
            }
            Fault::Unreadable => {
                format!(
                    "is not an amount in {currency}; write it like {example}, or 0 if it is free"
                )
            }
            Fault::Negative => "is negative; write 0 or more".to_owned(),
            Fault::Ambiguous => {
                "may have thousands or decimals; write it as 12000 or as 12.00".to_owned()
            }
            Fault::TooPrecise => {
                format!("has more decimals than {currency} has ({}); round it", decimals(currency))
            }
            Fault::TooLarge => {
                format!("is too large; write at most {}", format(MINOR_MAX, currency))
            }
        };
        format!("'{}' {reason}", shown(&text))
    })
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Unreadable,
    Negative,
    Ambiguous,
    TooPrecise,
    TooLarge,
}

fn parse_amount(text: &str, currency: &str) -> Result<u64, Fault> {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let (start, end) = text.find(is_digit).zip(text.rfind(is_digit)).ok_or(Fault::Unreadable)?;
    let (before, number, after) = (&text[..start], &text[start..=end], &text[end + 1..]);
    let without_cents = NO_CENTS.iter().find_map(|dash| after.strip_prefix(dash));
    let is_sign = |text: &str| text.trim().is_empty() || is_sign_of(text.trim(), currency);
    if !is_sign(before) || !is_sign(without_cents.unwrap_or(after)) {
        let is_negative = before.contains(['-', '−']) && is_sign(&before.replace(['-', '−'], ""));
        return Err(if is_negative { Fault::Negative } else { Fault::Unreadable });
    }
    let decimals = decimals(currency);
    let (whole, fraction) = match without_cents {
        Some(_) => (ungroup(number).ok_or(Fault::Unreadable)?, ""),
        None => split_number(number, decimals)?,
    };
    let fraction = fraction.trim_end_matches('0');
    if fraction.len() > decimals {
        return Err(Fault::TooPrecise);
    }
    let minor = format!("{whole}{fraction:0<decimals$}").parse().ok();
    minor.filter(|&minor| minor <= MINOR_MAX).ok_or(Fault::TooLarge)
}

/// Returns the digits before and after the decimal separator.
fn split_number(number: &str, decimals: usize) -> Result<(String, &str), Fault> {
    let with_fraction = number.rfind(['.', ',']).and_then(|at| {
        let (whole, fraction) = (&number[..at], &number[at + 1..]);
        let is_decimal = is_digits(fraction) && !whole.contains(&number[at..=at]);
        Some((ungroup(whole).filter(|_| is_decimal)?, fraction))
    });
    match (with_fraction, ungroup(number)) {
        // Both readings fit `1,250`. In a currency with three decimals, that is how prices are written.
        (Some(_), Some(_)) if decimals != 3 => Err(Fault::Ambiguous),
        (Some(split), _) => Ok(split),
        (None, Some(whole)) => Ok((whole, "")),
        (None, None) => Err(Fault::Unreadable),
    }
}

/// Returns the digits of a whole number. Separators must divide thousands, or lakhs as in `1,25,000`.
fn ungroup(number: &str) -> Option<String> {
    let Some(separator) = number.chars().find(|letter| !letter.is_ascii_digit()) else {
        return Some(number.to_owned());
    };
    let groups: Vec<_> = number.split(separator).collect();
    let [first, middle @ .., last] = groups.as_slice() else { return None };
    let are_all = |length: usize| middle.iter().all(|group| group.len() == length);
    let is_grouped = matches!(separator, '.' | ',' | ' ' | '\'' | '’')
        && groups.iter().all(|group| is_digits(group))
        && !first.starts_with('0')
        && last.len() == 3
        && ((first.len() <= 3 && are_all(3)) || (first.len() <= 2 && are_all(2)));
    is_grouped.then(|| groups.concat())
}

#[cfg(test)]
mod tests;
