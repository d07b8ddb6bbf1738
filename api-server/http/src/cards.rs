//! Detects card numbers, which must never reach the server. Input that looks like one is refused before it is parsed.

use api_base::problem::Problem;
use rowlock_proto::ErrorCode;

/// Smallest and largest number of digits in a card number.
const DIGITS_MIN: usize = 13;
const DIGITS_MAX: usize = 19;
/// Largest number of digits in one group of a card number. The groups of a UUID are longer.
const GROUP_DIGITS_MAX: usize = 6;
/// Number of digits in the first group that is printed on a card.
const FIRST_GROUP_DIGITS: usize = 4;
/// Most digits that may precede a grouped card number: an expiry date and a security code.
const LEADING_DIGITS_MAX: usize = 7;
/// Length of Diners Club cards. A French SIRET has it too, and always passes Luhn's check.
const DINERS_DIGITS: usize = 14;
/// Length of the airlines' UATP cards, which begin with 1, and of former cards that begin with 18, 20 or 21.
const UATP_DIGITS: usize = 15;
/// Length of four groups of four digits, with full stops between them.
const DOTTED_BYTES: usize = 19;
/// Words that people write directly before a card's number. After any other letters, digits are part of an id.
const CARD_WORDS: [&str; 5] = ["amex", "card", "karte", "maestro", "visa"];
/// Longest name of a field that a refusal repeats.
const NAME_BYTES_MAX: usize = 64;

/// True if `text` has a card number in it: 13 to 19 digits, perhaps in groups with single spaces or hyphens between,
/// that pass Luhn's check and touch no other letter or digit. Other numbers may stand beside it, such as an expiry date.
/// It may also follow a word such as "Visa" directly, or be four groups of four with full stops between them.
pub fn contains_card_number(text: &str) -> bool {
    let mut from = 0;
    while let Some(offset) = text[from..].find(|it: char| it.is_ascii_digit()) {
        let start = from + offset;
        let end = start + run_length(&text[start..]);
        if end - start >= DIGITS_MIN
            && run_has_card(&text[..start], &text[start..end], &text[end..])
        {
            return true;
        }
        if begins_with_dotted_card(&text[..start], &text[start..]) {
            return true;
        }
        from = end;
    }
    false
}

/// Pages that are copied from often have a space that does not break.
const fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\u{a0}' | '\u{202f}')
}

const fn is_separator(character: char) -> bool {
    is_space(character) || character == '-'
}

/// Returns the length in bytes of the groups of digits with which `text` begins.
fn run_length(text: &str) -> usize {
    let mut length = 0;
    for (at, character) in text.char_indices() {
        if character.is_ascii_digit() {
            length = at + 1;
        } else if at > length || !is_separator(character) {
            break;
        }
    }
    length
}

fn is_word_part(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// True if digits after `before` may continue an id or an IBAN, a phone number, or a decimal number.
fn is_continued(before: &str) -> bool {
    let ends_with_word = |word: &&str| {
        let end = before.get(before.len().saturating_sub(word.len())..);
        end.is_some_and(|end| end.eq_ignore_ascii_case(word))
    };

    (before.ends_with(is_word_part) && !CARD_WORDS.iter().any(ends_with_word))
        || before.ends_with('+')
        || before.strip_suffix('.').is_some_and(|it| it.ends_with(|it: char| it.is_ascii_digit()))
}

/// Full stops also divide dates, amounts, versions and addresses, so only the usual groups of a card count.
fn begins_with_dotted_card(before: &str, text: &str) -> bool {
    let Some((number, after)) = text.split_at_checked(DOTTED_BYTES) else { return false };
    let is_group = |group: &str| {
        group.len() == FIRST_GROUP_DIGITS && group.bytes().all(|byte| byte.is_ascii_digit())
    };

    number.split('.').all(is_group)
        && !is_continued(before)
        && !after.strip_prefix('.').unwrap_or(after).starts_with(is_word_part)
        && is_valid_number(number.as_bytes())
}

/// True if a run of digit groups, which stands between `before` and `after`, has a card number.
fn run_has_card(before: &str, run: &str, after: &str) -> bool {
    let is_continuation = is_continued(before);

    // A last group that touches a letter belongs to that word.
    let run = if after.starts_with(is_word_part) {
        run.trim_end_matches(|it: char| it.is_ascii_digit()).trim_end_matches(is_separator)
    } else {
        run
    };

    let mut rest = run;
    let mut digits_before = 0;
    for word in run.split(is_space) {
        // Trying every start would find a card number in most long lists of short numbers.
        let may_begin_groups = !is_continuation && digits_before <= LEADING_DIGITS_MAX;
        let stands_alone = digits_before > 0 && !word.contains('-');
        if (may_begin_groups && begins_with_card(rest))
            || (stands_alone && is_valid_number(word.as_bytes()))
        {
            return true;
        }

        digits_before += word.len();
        rest = rest[word.len()..].trim_start_matches(is_space);
    }
    false
}

/// True if the first groups of `run` are a card number. It is ungrouped, or in groups as short as a card number's, which
/// excludes UUIDs. One UUID in 17,000 has a run of digits that passes Luhn's check, and a request can have a thousand.
fn begins_with_card(run: &str) -> bool {
    let mut groups = run.split(is_separator).peekable();
    let first = groups.next().unwrap_or_default();
    if first.len() > GROUP_DIGITS_MAX {
        return is_valid_number(first.as_bytes());
    }

    let mut digits = first.to_owned();
    while let Some(group) = groups.next_if(|group| group.len() <= GROUP_DIGITS_MAX) {
        digits.push_str(group);
        if digits.len() > DIGITS_MAX {
            break;
        }

        // Digits that are grouped unlike any card count only if they are all that is there.
        let is_whole_run = groups.peek().is_none();
        let is_like_card =
            first.len() == FIRST_GROUP_DIGITS || (is_whole_run && digits.len() != DINERS_DIGITS);
        if is_like_card && is_valid_number(digits.as_bytes()) {
            return true;
        }
    }
    false
}

/// True if the whole of `text` is a card number. This check has fewer false positives in texts with many ids.
pub(super) fn is_card_number(text: &str) -> bool {
    let written = text.trim().as_bytes();
    written.iter().all(|byte| matches!(byte, b'0'..=b'9' | b' ' | b'-')) && is_valid_number(written)
}

/// Refuses a form if any of its fields contains a card number.
pub fn refuse_cards_in_form(fields: &[(String, String)]) -> Result<(), Problem> {
    let Some((name, _)) = fields.iter().find(|(_, value)| contains_card_number(value)) else {
        return Ok(());
    };
    let field = if is_safe_to_show(name) { name.as_str() } else { "" };
    Err(refusal(field, "remove it and submit the form again"))
}

/// Returns the refusal of a card number in `field`, which is empty if no field can be named.
pub(super) fn refusal(field: &str, advice: &str) -> Problem {
    let place = if field.is_empty() { "the body" } else { field };
    let detail = format!("{place} has what looks like a card number; {advice}");
    let problem = Problem::new(ErrorCode::CardNumberRefused, detail);
    if field.is_empty() { problem } else { problem.with("field", field.into()) }
}

/// True if a refusal may repeat the name of a field. Callers choose some names, which can have a card number too.
pub(super) fn is_safe_to_show(name: &str) -> bool {
    let digit_count = name.bytes().filter(u8::is_ascii_digit).count();
    name.len() <= NAME_BYTES_MAX && digit_count <= GROUP_DIGITS_MAX
}

/// True if the digits in `written` have a card number's length, prefix and checksum.
fn is_valid_number(written: &[u8]) -> bool {
    let digits = || written.iter().filter(|byte| byte.is_ascii_digit()).map(|byte| byte - b'0');
    let length = digits().count();
    let prefix = digits().take(4).fold(0, |prefix: u16, digit| prefix * 10 + u16::from(digit));

    (DIGITS_MIN..=DIGITS_MAX).contains(&length)
        && may_be_issued(prefix, length)
        && passes_luhn_check(digits())
}

/// True if a card may begin with the four digits of `prefix`, and have this many digits. Only the well-known ranges are
/// listed, since a list of all issuers would soon be out of date.
const fn may_be_issued(prefix: u16, length: usize) -> bool {
    match prefix {
        // International phone numbers begin with 0.
        0..=999 => false,
        // Indonesia's GPN.
        1946 => length > DINERS_DIGITS,
        // Unix times and ids that are made from them begin with 1, and dates with 20.
        1000..=2199 => length == UATP_DIGITS,
        // American Express.
        3400..=3499 | 3700..=3799 => length == 15,
        // Diners Club.
        3000..=3099 | 3600..=3699 | 3800..=3999 => length == DINERS_DIGITS || length >= 16,
        // Visa.
        4000..=4999 => length == 13 || length >= 16,
        // Maestro, whose lengths vary, shares these with Discover and UnionPay.
        5000..=5099 | 5600..=6999 => length != DINERS_DIGITS,
        _ => length >= 16,
    }
}

fn passes_luhn_check(digits: impl DoubleEndedIterator<Item = u8>) -> bool {
    let sum: u32 = digits
        .rev()
        .enumerate()
        .map(|(place, digit)| match (place % 2, u32::from(digit)) {
            (0, digit) => digit,
            (_, digit) if digit > 4 => digit * 2 - 9,
            (_, digit) => digit * 2,
        })
        .sum();
    sum.is_multiple_of(10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn card_numbers_are_found() {
        for text in [
            "4242424242424242",
            "4242 4242 4242 4242",
            "my card is 4242-4242-4242-4242, thanks",
            "378282246310005",
            "3782 822463 10005",
            "6011111111111117",
            "2223003122003222",
            "122000000000003",
            "1946000000000005",
            "3622 720627 1667",
            "4242 4242 4242 4242 12/29",
            "4242424242424242 12 29 123",
            "4242424242424242-1229",
            "4242 4242 4242 4242 12th of May",
            "12/29 123 4242 4242 4242 4242",
            "order A1234567890 4242424242424242",
            "Card no.4242424242424242",
            "«4242\u{a0}4242\u{a0}4242\u{a0}4242»",
            "42 42 42 42 42 42 42 42",
            "Visa4242 4242 4242 4242",
            "MasterCard5555555555554444",
            "4242.4242.4242.4242",
            "It is 4242.4242.4242.4242. Thanks",
        ] {
            assert!(contains_card_number(text), "{text}");
        }
    }

    #[test]
    fn other_numbers_are_not_card_numbers() {
        for text in [
            "4242424242424241",
            "pm_4242424242424242",
            "+4242424242424242",
            "2026-11-24T19:30:00Z",
            "00000000-0000-0000-0000-000000000000",
            "seat-4242424242424242zz",
            "424242424242",
            "42424242-4242-4242-a7f0-9c1d2e3f4a5b",
            "0049 170 123 45 60",
            "1800000000000000",
            "20261124193008",
            "73282932000074",
            "SIRET 380 000 000 00006",
            "0.4242424242424242",
            "card_4242424242424242",
            "INV4242 4242 4242 4242",
            "4242.4242.4242.4241",
            "DE00.4242.4242.4242.4242.00",
            "4242.4242.4242.4242.pdf",
            "4.242.424.242.424.242",
            "DE00 4242 4242 4242 4242 00",
        ] {
            assert!(!contains_card_number(text), "{text}");
        }
        assert!(is_card_number("4242 4242 4242 4242"));
        assert!(!is_card_number("x4242424242424242"));
    }
}
