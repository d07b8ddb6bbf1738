//! The smallest steps in which amounts of a currency are counted, charged and paid in cash.

/// In minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Steps {
    /// The smallest amount that there is.
    pub counted: u64,
    /// Payment providers charge multiples of this.
    pub charged: u64,
}

/// Returns the steps of a currency, by its ISO 4217 code.
pub const fn steps(currency: &[u8]) -> Steps {
    match currency {
        // There are no smaller coins than the whole unit.
        b"HUF" | b"MGA" | b"TWD" => Steps { counted: 100, charged: 100 },
        // Cards are charged in hundredths.
        b"BHD" | b"JOD" | b"KWD" | b"OMR" | b"TND" => Steps { counted: 1, charged: 10 },
        _ => Steps { counted: 1, charged: 1 },
    }
}

/// Returns the step to which a total that is paid in cash is rounded, in minor units. For the euro that depends on the
/// country, for which the venue's time zone stands.
///
/// The core accepts amounts by this table, so a change needs a new cluster version.
pub fn cash_step(currency: &[u8], time_zone: &str) -> u64 {
    const EURO_IN_FIVES: [&str; 9] = [
        "Europe/Amsterdam",
        "Europe/Bratislava",
        "Europe/Brussels",
        "Europe/Dublin",
        "Europe/Helsinki",
        "Europe/Mariehamn",
        "Europe/Rome",
        "Europe/Tallinn",
        "Europe/Vilnius",
    ];
    match currency {
        b"EUR" if EURO_IN_FIVES.contains(&time_zone) => 5,
        b"AUD" | b"CAD" | b"CHF" | b"MYR" | b"SGD" => 5,
        b"ILS" | b"NZD" => 10,
        b"DKK" => 50,
        b"CZK" | b"NOK" | b"SEK" => 100,
        b"HUF" => 500,
        _ => 1,
    }
}

/// Rounds an amount half up to a multiple of `step`. A step of 0 leaves it as it is.
pub const fn round_cash(amount: u64, step: u64) -> u64 {
    match amount.saturating_add(step / 2).checked_div(step) {
        Some(steps) => steps * step,
        None => amount,
    }
}

/// Splits `amount` in proportion to `weights`, or evenly if all are 0. The parts add up to `amount`.
pub fn split(amount: u64, weights: &[u64]) -> Vec<u64> {
    let is_even = weights.iter().all(|&weight| weight == 0);
    let weight = |weight: &u64| if is_even { 1 } else { u128::from(*weight) };
    let all: u128 = weights.iter().map(weight).sum();
    // Running sums are rounded, not the parts, so the errors don't accumulate.
    let (mut weighed, mut given) = (0, 0);
    let part = |its: u128| {
        weighed += its;
        let due = u128::from(amount).saturating_mul(weighed).saturating_add(all / 2) / all;
        let due = u64::try_from(due).unwrap_or(amount);
        due - std::mem::replace(&mut given, due)
    };
    weights.iter().map(weight).map(part).collect()
}
