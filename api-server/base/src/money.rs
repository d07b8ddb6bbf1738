//! Money: integers in the currency's minor unit internally, decimal numbers in the API. Nothing is computed with
//! floats; JSON numbers are read and written digit by digit.

use rowlock_proto::currency::steps;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

use crate::i18n::{self, Language};

/// Currencies without a minor unit.
const WHOLE: &[&str] = &[
    "BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "VND", "VUV",
    "XAF", "XOF", "XPF",
];
const THOUSANDTHS: &[&str] = &["BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND"];
/// This list is sorted, for binary search.
const HUNDREDTHS: &[&str] = &[
    "AED", "AFN", "ALL", "AMD", "ANG", "AOA", "ARS", "AUD", "AWG", "AZN", "BAM", "BBD", "BDT",
    "BGN", "BMD", "BND", "BOB", "BRL", "BSD", "BTN", "BWP", "BYN", "BZD", "CAD", "CDF", "CHF",
    "CNY", "COP", "CRC", "CUP", "CVE", "CZK", "DKK", "DOP", "DZD", "EGP", "ERN", "ETB", "EUR",
    "FJD", "FKP", "GBP", "GEL", "GHS", "GIP", "GMD", "GTQ", "GYD", "HKD", "HNL", "HTG", "HUF",
    "IDR", "ILS", "INR", "IRR", "JMD", "KES", "KGS", "KHR", "KPW", "KYD", "KZT", "LAK", "LBP",
    "LKR", "LRD", "LSL", "MAD", "MDL", "MGA", "MKD", "MMK", "MNT", "MOP", "MRU", "MUR", "MVR",
    "MWK", "MXN", "MYR", "MZN", "NAD", "NGN", "NIO", "NOK", "NPR", "NZD", "PAB", "PEN", "PGK",
    "PHP", "PKR", "PLN", "QAR", "RON", "RSD", "RUB", "SAR", "SBD", "SCR", "SDG", "SEK", "SGD",
    "SHP", "SLE", "SOS", "SRD", "SSP", "STN", "SVC", "SYP", "SZL", "THB", "TJS", "TMT", "TOP",
    "TRY", "TTD", "TWD", "TZS", "UAH", "USD", "UYU", "UZS", "VED", "VES", "WST", "XCD", "XCG",
    "YER", "ZAR", "ZMW", "ZWG",
];

/// Returns the number of decimal places of a currency; `None` if the currency is unknown.
pub fn decimal_places(currency: &str) -> Option<u32> {
    let places = decimal_places_or_two(currency);
    (places != 2 || HUNDREDTHS.binary_search(&currency).is_ok()).then_some(places)
}

/// Like [`decimal_places`], with two for an unknown currency. It needs no search of the long list.
fn decimal_places_or_two(currency: &str) -> u32 {
    if WHOLE.contains(&currency) {
        0
    } else if THOUSANDTHS.contains(&currency) {
        3
    } else {
        2
    }
}

/// Formats minor units as a decimal number: 1234 as `12.34` if the currency has two decimal places.
pub fn decimal(minor: u64, currency: &str) -> String {
    let places = usize::try_from(decimal_places_or_two(currency)).unwrap_or(2);
    let digits = minor.to_string();
    if places == 0 {
        return digits;
    }
    // The string gets its exact size, so that an `Amount` can keep it as it is.
    let (whole, fraction) = digits.split_at(digits.len().saturating_sub(places));
    let whole = if whole.is_empty() { "0" } else { whole };
    [whole, ".", &"000"[fraction.len()..places], fraction].concat()
}

/// Like `decimal`, for amounts with a sign.
pub fn signed(minor: i128, currency: &str) -> String {
    let digits = decimal(u64::try_from(minor.unsigned_abs()).unwrap_or(u64::MAX), currency);
    if minor < 0 { format!("-{digits}") } else { digits }
}

/// Symbols that English and German readers both know. All other currencies are named by their code.
const SYMBOLS: &[(&str, &str)] = &[
    ("BRL", "R$"),
    ("CAD", "CA$"),
    ("EUR", "€"),
    ("GBP", "£"),
    ("HKD", "HK$"),
    ("ILS", "₪"),
    ("INR", "₹"),
    ("JPY", "¥"),
    ("KRW", "₩"),
    ("MXN", "MX$"),
    ("NZD", "NZ$"),
    ("PHP", "₱"),
    ("TWD", "NT$"),
    ("USD", "$"),
    ("VND", "₫"),
];

/// Formats an amount for people: `€1,234.50` in English, `1.234,50 €` in German. The shop's scripts use the same
/// format.
pub fn display(minor: impl Into<i128>, currency: &str) -> String {
    const SPACE: char = '\u{a0}';
    let minor = minor.into();
    let digits = decimal(u64::try_from(minor.unsigned_abs()).unwrap_or(u64::MAX), currency);
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    let whole = i18n::number(whole.parse::<u64>().unwrap_or(u64::MAX));
    let sign = SYMBOLS.iter().find(|(code, _)| *code == currency).map(|(_, sign)| *sign);
    let less = if minor < 0 { "-" } else { "" };
    let after = |point: &str| match fraction {
        "" => String::new(),
        // The currency's minor unit is not in use, so `.00` is left out.
        "00" if steps(currency.as_bytes()).counted > 1 => String::new(),
        fraction => format!("{point}{fraction}"),
    };
    match (Language::current(), sign) {
        (Language::English, Some(sign)) => format!("{less}{sign}{whole}{}", after(".")),
        (Language::English, None) => format!("{less}{currency}{SPACE}{whole}{}", after(".")),
        (Language::German, sign) => {
            format!("{less}{whole}{}{SPACE}{}", after(","), sign.unwrap_or(currency))
        }
    }
}

/// Like `display`, without cents if there are none: `€62`, `€62.50`. For prices in lists, where space is short.
pub fn display_short(minor: u64, currency: &str) -> String {
    let whole = display(minor, currency);
    let point = if Language::current() == Language::German { "," } else { "." };
    match decimal_places_or_two(currency) {
        0 => whole,
        3 => whole.replacen(&format!("{point}000"), "", 1),
        _ => whole.replacen(&format!("{point}00"), "", 1),
    }
}

/// Formats thousandths of a percent: 13000 as `13`, 9975 as `9.975`.
pub fn rate(thousandths: u32) -> String {
    let digits = format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000);
    digits.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats hundredths of a percent: 500 as `5`, 725 as `7.25`.
pub fn percentage(hundredths: u32) -> String {
    let digits = format!("{}.{:02}", hundredths / 100, hundredths % 100);
    digits.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// An amount that is written to JSON as an exact decimal number, without passing through a float.
#[derive(Clone, Debug, Deserialize)]
pub struct Amount(Box<RawValue>);

impl Amount {
    pub fn new(minor: u64, currency: &str) -> Self {
        let digits = decimal(minor, currency);
        Self::from_digits(digits)
    }

    /// An amount that may be negative.
    pub fn signed(minor: i128, currency: &str) -> Self {
        Self::from_digits(signed(minor, currency))
    }

    /// Converts hundredths of a percent to a percentage: 725 becomes `7.25`.
    pub fn percent(hundredths: u32) -> Self {
        Self::from_digits(format!("{}.{:02}", hundredths / 100, hundredths % 100))
    }

    /// Converts thousandths of a percent to a percentage: 9975 becomes `9.975`.
    pub fn rate(thousandths: u32) -> Self {
        Self::from_digits(format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000))
    }

    pub fn digits(&self) -> &str {
        self.0.get()
    }

    fn from_digits(digits: String) -> Self {
        Self(RawValue::from_string(digits).expect("digits and a point are a JSON number"))
    }
}

impl Serialize for Amount {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

/// A decimal number from a client, before its currency is known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Decimal(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("must not be negative")]
    Negative,
    #[error("has too many decimal places")]
    TooPrecise,
    #[error("is not a number")]
    NotANumber,
    #[error("is too large")]
    TooLarge,
}

impl Decimal {
    pub fn from_text(text: &str) -> Self {
        Self(text.trim().to_owned())
    }

    pub fn minor(&self, currency: &str) -> Result<u64, Error> {
        self.to_scaled_integer(decimal_places_or_two(currency))
    }

    /// Reads the number as a percentage of at most 100, and returns it in hundredths of a percent.
    pub fn percent(&self) -> Result<u32, Error> {
        let hundredths = u32::try_from(self.to_scaled_integer(2)?).map_err(|_| Error::TooLarge)?;
        if hundredths > 10_000 { Err(Error::TooLarge) } else { Ok(hundredths) }
    }

    /// Reads the number as a percentage of at most 100, and returns it in thousandths of a percent.
    pub fn rate(&self) -> Result<u32, Error> {
        let thousandths = u32::try_from(self.to_scaled_integer(3)?).map_err(|_| Error::TooLarge)?;
        if thousandths > 100_000 { Err(Error::TooLarge) } else { Ok(thousandths) }
    }

    /// Returns the number multiplied by 10 to the power of `places`.
    fn to_scaled_integer(&self, places: u32) -> Result<u64, Error> {
        let text = self.0.as_str();
        if let Some(rest) = text.strip_prefix('-') {
            return Err(if is_decimal(rest) { Error::Negative } else { Error::NotANumber });
        }
        if !is_decimal(text) {
            return Err(Error::NotANumber);
        }
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let fraction = fraction.trim_end_matches('0');
        let width = usize::try_from(places).unwrap_or(2);
        if fraction.len() > width {
            return Err(Error::TooPrecise);
        }
        let minor = format!("{whole}{fraction:0<width$}");
        minor.parse().map_err(|_| Error::TooLarge)
    }
}

fn is_decimal(text: &str) -> bool {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let all = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    all(whole) && all(fraction)
}

impl<'de> Deserialize<'de> for Decimal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // A double preserves up to 15 decimal digits exactly; prices have at most 13.
        serde_json::Number::deserialize(deserializer).map(|number| Self(number.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minor(json: &str, currency: &str) -> Result<u64, Error> {
        serde_json::from_str::<Decimal>(json).unwrap().minor(currency)
    }

    #[test]
    fn amounts_parse_and_serialise_exactly() {
        assert_eq!(minor("500.00", "USD"), Ok(50_000));
        assert_eq!(minor("0.29", "USD"), Ok(29));
        assert_eq!(minor("80", "EUR"), Ok(8_000));
        assert_eq!(minor("80.1", "EUR"), Ok(8_010));
        assert_eq!(minor("5000", "JPY"), Ok(5_000));
        assert_eq!(minor("1.234", "KWD"), Ok(1_234));
        assert_eq!(minor("1.235", "USD"), Err(Error::TooPrecise));
        assert_eq!(minor("-1", "USD"), Err(Error::Negative));
        assert_eq!(minor("1e300", "USD"), Err(Error::NotANumber));
        let shown = |minor, currency| serde_json::to_string(&Amount::new(minor, currency)).unwrap();
        assert_eq!(shown(50_000, "USD"), "500.00");
        assert_eq!(shown(5, "USD"), "0.05");
        assert_eq!(shown(5, "JPY"), "5");
    }

    #[test]
    fn amounts_are_formatted_for_the_language() {
        let of = |minor: i128, currency| display(minor, currency).replace('\u{a0}', " ");
        assert_eq!(of(123_450, "EUR"), "€1,234.50");
        assert_eq!(of(-50, "USD"), "-$0.50");
        assert_eq!(
            (of(4_500, "JPY"), of(4_500, "CHF")),
            ("¥4,500".to_owned(), "CHF 45.00".to_owned())
        );
        let briefly = [(100_000, "EUR"), (6_250, "EUR"), (4_500, "JPY")];
        assert_eq!(
            briefly.map(|(minor, of)| display_short(minor, of)),
            ["€1,000", "€62.50", "¥4,500"]
        );
        assert_eq!((of(899_000, "HUF"), of(45_000, "TWD")), ("HUF 8,990".into(), "NT$450".into()));
        assert_eq!(
            (of(899_050, "HUF"), of(12_345, "KWD")),
            ("HUF 8,990.50".into(), "KWD 12.345".into())
        );
        Language::German.sync_scope(|| {
            assert_eq!(
                (of(899_000, "HUF"), of(12_000, "KWD")),
                ("8.990 HUF".into(), "12,000 KWD".into())
            );
            assert_eq!(of(123_450, "EUR"), "1.234,50 €");
            assert_eq!(display_short(100_000, "EUR"), "1.000\u{a0}€");
            assert_eq!(
                (of(4_500, "JPY"), of(4_500, "CHF")),
                ("4.500 ¥".to_owned(), "45,00 CHF".to_owned())
            );
        });
    }

    #[test]
    fn each_currency_has_the_decimal_places_of_its_list() {
        for (list, places) in [(WHOLE, 0), (HUNDREDTHS, 2), (THOUSANDTHS, 3)] {
            for currency in list {
                assert_eq!(decimal_places(currency), Some(places), "{currency}");
            }
        }
        assert_eq!(decimal_places("XYZ"), None);
        assert_eq!(decimal(1_234, "XYZ"), "12.34");
    }

    #[test]
    fn percentages_parse_and_serialise_exactly() {
        assert_eq!((rate(13_000), rate(9_975)), ("13".to_owned(), "9.975".to_owned()));
        let read = |json: &str| serde_json::from_str::<Decimal>(json).unwrap().percent();
        assert_eq!(read("12.5"), Ok(1_250));
        assert_eq!(read("100"), Ok(10_000));
        assert_eq!(read("100.01"), Err(Error::TooLarge));
        assert_eq!(read("0.001"), Err(Error::TooPrecise));
        assert_eq!(serde_json::to_string(&Amount::percent(1_205)).unwrap(), "12.05");
    }

    #[test]
    fn string_is_rejected_as_an_amount() {
        assert!(serde_json::from_str::<Decimal>("\"5\"").is_err());
    }
}
