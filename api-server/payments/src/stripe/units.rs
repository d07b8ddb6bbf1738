//! Conversion between Stripe's units of money and ours. Stripe counts most currencies in their minor unit, as we do.
//! For the others, an unconverted charge would be a hundred times too large or too small.

use crate::provider::Error;
use crate::saga::NOT_CHARGEABLE;

/// Currencies without a minor unit that Stripe counts in hundredths.
const AS_HUNDREDTHS: &[&str] = &["ISK", "UGX"];
/// Currencies with hundredths that Stripe counts in whole units.
const AS_WHOLE: &[&str] = &["MGA"];
/// Currencies with thousandths, of which the last digit must be zero.
const TENS_OF_THOUSANDTHS: &[&str] = &["BHD", "JOD", "KWD", "OMR", "TND"];

/// Returns the smallest unit that Stripe accepts, in minor units. Every amount must be a multiple of it.
pub(super) fn amount_step(currency: &str) -> u64 {
    let among = |list: &[&str]| list.contains(&currency);
    if among(AS_WHOLE) {
        100
    } else if among(TENS_OF_THOUSANDTHS) {
        10
    } else {
        1
    }
}

/// Returns the smallest amount that Stripe charges, in minor units. Stripe's minimums apply to the payout currency; for
/// a charge that it has to convert, the real minimum may be slightly higher. See https://docs.stripe.com/currencies.
pub(super) fn minimum(currency: &str) -> u64 {
    match currency {
        "AUD" | "BRL" | "CAD" | "CHF" | "EUR" | "INR" | "JPY" | "NZD" | "SGD" | "USD" => 50,
        "GBP" => 30,
        "BGN" => 100,
        "AED" | "MYR" | "PLN" | "RON" => 200,
        "DKK" => 250,
        "NOK" | "SEK" => 300,
        "HKD" => 400,
        "MXN" | "THB" => 1_000,
        "CZK" => 1_500,
        "HUF" => 17_500,
        _ => 0,
    }
}

/// Converts minor units to the unit that Stripe counts in. Fails with `Refused` if Stripe can't charge exactly that.
pub(super) fn to_stripe(minor: u64, currency: &str) -> Result<u64, Error> {
    let among = |list: &[&str]| list.contains(&currency);
    let refused = || Error::Refused(NOT_CHARGEABLE.to_owned());
    if !minor.is_multiple_of(amount_step(currency)) {
        Err(refused())
    } else if among(AS_HUNDREDTHS) {
        minor.checked_mul(100).ok_or_else(refused)
    } else if among(AS_WHOLE) {
        Ok(minor / 100)
    } else {
        Ok(minor)
    }
}

/// Converts an `amount` of Stripe's to the minor unit.
pub(super) fn from_stripe(amount: u64, currency: &str) -> u64 {
    let among = |list: &[&str]| list.contains(&currency);
    if among(AS_HUNDREDTHS) {
        amount / 100
    } else if among(AS_WHOLE) {
        amount.saturating_mul(100)
    } else {
        amount
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_convert_exactly_to_and_from_stripe_units() {
        for (cost, currency, expected) in [
            (16_000, "USD", Some(16_000)),
            (500, "JPY", Some(500)),
            (500, "ISK", Some(50_000)),
            (500, "UGX", Some(50_000)),
            (50_000, "MGA", Some(500)),
            (50_001, "MGA", None),
            (12_340, "KWD", Some(12_340)),
            (12_345, "KWD", None),
        ] {
            let converted = to_stripe(cost, currency).ok();
            assert_eq!(converted, expected, "{cost} {currency}");
            if let Some(converted) = converted {
                assert_eq!(from_stripe(converted, currency), cost, "{cost} {currency}");
            }
        }
    }
}
