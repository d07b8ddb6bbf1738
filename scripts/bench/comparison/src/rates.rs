//! The rates of the part `rate`, and the length of its runs. No I/O.

use std::str::FromStr;

use anyhow::Context as _;

use crate::plan::{Load, PACED};

/// A node writes a large flush only every five seconds, and a shorter run could miss it.
const SECONDS_MIN: u64 = 6;
/// Requests in flight, at most. They can fill both of PostgreSQL's batches. A generator starts its clients within the
/// measured time, so the 10,000 that are usual for `rowctl` would delay the first requests.
const CLIENTS: u64 = 1_000;
/// The highest `--rate` of both generators.
pub(crate) const RATE_MAX: u64 = 1_000_000;
/// Holds after which each load of [`PACED`] is sold out: `rowctl` makes at most 600 events of 10,000 pairs for an
/// on-sale, and 1,000 of 250 for a spread load. The contested row gives its seats back.
const HOLDS_MAX: [u64; 3] = [6_000_000, 250_000, u64::MAX];

/// Requests a second, for each load that has a rate.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rates(Vec<(Load, u64)>);

impl Rates {
    /// Gives `load` three quarters of PostgreSQL's rate, or less if the shortest run would sell out. Returns that rate.
    pub(crate) fn derive(&mut self, load: Load, postgres_holds_per_s: f64) -> u64 {
        let rate = ((postgres_holds_per_s * 0.75) as u64).clamp(1, rate_max(load));
        self.0.push((load, rate));
        rate
    }

    /// Returns the arguments of `load` at its rate. The run lasts `seconds`, unless that is too short or would sell out.
    pub(crate) fn arguments(&self, load: Load, seconds: u64) -> anyhow::Result<String> {
        let found = self.0.iter().find(|(known, _)| *known == load);
        let &(_, rate) = found.with_context(|| format!("{} has no rate", load.name))?;
        let seconds = run_s(seconds).min(holds_max(load) / rate);
        Ok(format!("{} --clients {CLIENTS} --rate {rate} --seconds {seconds}", load.arguments))
    }
}

impl FromStr for Rates {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.split(',').count() != PACED.len() {
            return Err("expected three rates with commas, such as 16000,14000,6000".to_owned());
        }

        let mut rates = Vec::new();
        for (load, word) in PACED.into_iter().zip(text.split(',')) {
            let max = rate_max(load);
            match word.parse::<u64>() {
                Ok(rate) if (1..=max).contains(&rate) => rates.push((load, rate)),
                _ => return Err(format!("the {} rate must be from 1 to {max}", load.name)),
            }
        }
        Ok(Self(rates))
    }
}

/// Returns the length of a run that does not sell out, for the benchmark's `--seconds`.
pub(crate) fn run_s(seconds: u64) -> u64 {
    seconds.max(SECONDS_MIN)
}

fn holds_max(load: Load) -> u64 {
    PACED.iter().position(|paced| *paced == load).map_or(u64::MAX, |index| HOLDS_MAX[index])
}

fn rate_max(load: Load) -> u64 {
    RATE_MAX.min(holds_max(load) / SECONDS_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_lasts_six_seconds_at_least_and_ends_before_it_sells_out() {
        let rates: Rates = "16000,14000,6000".parse().unwrap();
        let arguments = |seconds| PACED.map(|load| rates.arguments(load, seconds).unwrap());

        let short = [
            "onsale --clients 1000 --rate 16000 --seconds 6",
            "spread --clients 1000 --rate 14000 --seconds 6",
            "hotseats --release --clients 1000 --rate 6000 --seconds 6",
        ];
        assert_eq!(arguments(3), short);

        let long = [
            "onsale --clients 1000 --rate 16000 --seconds 375",
            "spread --clients 1000 --rate 14000 --seconds 17",
            "hotseats --release --clients 1000 --rate 6000 --seconds 999",
        ];
        assert_eq!(arguments(999), long);
    }

    #[test]
    fn derived_rate_is_three_quarters_unless_the_seats_would_not_last() {
        let mut rates = Rates::default();
        assert_eq!(PACED.map(|load| rates.derive(load, 80_000.0)), [60_000, 41_666, 60_000]);
    }

    #[test]
    fn rates_that_no_run_can_have_are_refused() {
        for text in ["", "1,2", "1,2,3,4", "0,2,3", "1,many,3", "1,2,1000001"] {
            assert!(text.parse::<Rates>().is_err(), "{text}");
        }
        let error = "1,41667,3".parse::<Rates>().unwrap_err();
        assert_eq!(error, "the spread rate must be from 1 to 41666");
    }
}
