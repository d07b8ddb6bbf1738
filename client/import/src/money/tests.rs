use proptest::prelude::*;

use super::*;

#[test]
fn amounts_are_read_as_people_write_them() {
    for (text, currency, minor) in [
        ("20", "EUR", 2_000),
        ("0", "EUR", 0),
        ("0.50", "EUR", 50),
        ("12,5", "EUR", 1_250),
        ("24,50\u{a0}€", "EUR", 2_450),
        ("eur 24.50", "EUR", 2_450),
        ("1.250,00", "EUR", 125_000),
        ("1,250.00", "EUR", 125_000),
        ("1\u{202f}250", "EUR", 125_000),
        ("1.250,- €", "EUR", 125_000),
        ("12.5000", "EUR", 1_250),
        ("0.500", "EUR", 50),
        ("Fr. 1'250.–", "CHF", 125_000),
        ("$12 USD", "USD", 1_200),
        ("₹1,25,000", "INR", 12_500_000),
        ("１２０００円", "JPY", 12_000),
        ("1,200,000", "KRW", 1_200_000),
        ("4500.0", "JPY", 4_500),
        ("1,125", "KWD", 1_125),
    ] {
        assert_eq!(parse(text, currency), Ok(minor), "{text}");
    }
}

#[test]
fn text_that_is_not_understood_completely_is_refused() {
    let unreadable = [
        "",
        "-",
        "free",
        ".50",
        ",50",
        "$.50",
        "50.",
        "20%",
        "20-30",
        "20/15",
        "from 20",
        "20k",
        "20*",
        "(20)",
        "20-",
        "1e3",
        "1E+03",
        "12 50",
        "12€50",
        "1.2.3",
        "1,25,0",
        "12.50,-",
        "Err:502",
        "2027-05-12",
        "19:30",
        "$20",
        "20 CHF",
        "=B2*2",
        "½",
        "1½",
        "20²",
    ];
    for text in unreadable {
        let error = parse(text, "EUR").expect_err(text);
        assert!(error.contains("is not an amount"), "{error}");
    }
    for (text, currency, expected) in [
        ("#DIV/0!", "EUR", "'#DIV/0!' is not an amount but a formula's error"),
        ("-5", "EUR", "is negative"),
        ("€ −5", "EUR", "is negative"),
        ("1.200 €", "EUR", "may have thousands or decimals"),
        ("¥12,000", "JPY", "may have thousands or decimals"),
        ("12.3456", "EUR", "has more decimals than EUR has (2)"),
        ("1.5", "JPY", "has more decimals than JPY has (0)"),
        ("99999999999999999999", "EUR", "is too large"),
    ] {
        let error = parse(text, currency).expect_err(text);
        assert!(error.contains(expected), "{error}");
    }
}

fn grouped(whole: &str, separator: &str) -> String {
    let groups = whole.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy);
    groups.collect::<Vec<_>>().join(separator)
}

proptest! {
    #[test]
    fn formatted_amount_is_read_back(
        minor in 0..=MINOR_MAX,
        shift in 0..11_u32,
        currency in prop::sample::select(vec!["EUR", "JPY", "KWD"]),
    ) {
        let minor = minor / 10_u64.pow(shift);
        prop_assert_eq!(parse(&format(minor, currency), currency), Ok(minor));
    }

    #[test]
    fn amount_in_any_locale_has_its_value(
        whole in "[1-9][0-9]{0,8}",
        cents in 0..100_u64,
        (thousands, point) in prop::sample::select(
            vec![("", "."), ("", ","), (",", "."), (".", ","), (" ", ","), ("’", ".")],
        ),
        (before, after) in prop::sample::select(vec![("", ""), ("€", ""), ("", " €"), ("EUR ", "")]),
    ) {
        let text = format!("{before}{}{point}{cents:02}{after}", grouped(&whole, thousands));
        prop_assert_eq!(parse(&text, "EUR"), Ok(whole.parse::<u64>()? * 100 + cents));
    }

    #[test]
    fn stray_character_is_never_dropped(
        minor in 0..1_000_000_u64,
        at in any::<prop::sample::Index>(),
        stray in "[a-zA-Z#!?%*/+:;()<>~$£-]",
    ) {
        let mut text = format(minor, "EUR");
        text.insert_str(at.index(text.len() + 1), &stray);
        prop_assert!(parse(&text, "EUR").is_err(), "{}", text);
    }

    #[test]
    fn accepted_text_keeps_its_significant_digits(text in "[0-9., '€-]{0,9}|\\PC{0,12}") {
        if let Ok(minor) = parse(&text, "EUR") {
            let digits: String = clean(&text).chars().filter(char::is_ascii_digit).collect();
            let minor = minor.to_string();
            prop_assert_eq!(digits.trim_matches('0'), minor.trim_matches('0'));
        }
    }
}
