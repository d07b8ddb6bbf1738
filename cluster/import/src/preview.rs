//! An event in the report of a dry run.

use std::fmt;
use std::sync::Arc;

use rowlock_client::plan::money;
use rowlock_client::types::EventSpec;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_proto::seat_map::Category;
use serde::{Serialize, Serializer};
use serde_json::Number;

pub(super) const START_FORMAT: &str = "%a %Y-%m-%d %H:%M %Z";

#[derive(Clone, Debug, Serialize)]
pub struct Preview {
    name: String,
    venue: String,
    /// The start by the venue's clock, in RFC 3339.
    local_date: String,
    /// The same for people, with its weekday.
    #[serde(skip)]
    begins: String,
    currency: String,
    prices: Prices,
    /// The event exists, and would keep the prices that it has.
    already_there: bool,
}

/// The price of each category. It shares the names, because a season repeats them for each event.
#[derive(Clone, Debug)]
struct Prices {
    minor_units: Vec<u64>,
    currency: String,
    categories: Arc<[Category]>,
}

impl Prices {
    fn amounts(&self) -> impl Iterator<Item = (&str, String)> {
        let all = self.categories.iter().zip(&self.minor_units);
        all.map(|(it, &minor)| (it.name.as_str(), money::format(minor, &self.currency)))
    }
}

impl Serialize for Prices {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.amounts().map(|(name, it)| (name, it.parse::<Number>().ok())))
    }
}

impl Preview {
    pub(super) fn new(spec: EventSpec, categories: Arc<[Category]>, already_there: bool) -> Self {
        let clock = HallClock::of(&spec);
        Self {
            name: spec.name,
            venue: spec.venue_name,
            local_date: clock.format(spec.date_ms, "%Y-%m-%dT%H:%M:%S%:z"),
            begins: clock.format(spec.date_ms, START_FORMAT),
            currency: spec.currency.clone(),
            prices: Prices { minor_units: spec.prices, currency: spec.currency, categories },
            already_there,
        }
    }
}

impl fmt::Display for Preview {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prices = self.prices.amounts().map(|(name, amount)| format!("{name} {amount}"));
        let prices = prices.collect::<Vec<_>>().join(", ");
        let there = if self.already_there { "  (already there, stays as it is)" } else { "" };
        let at = if self.venue.is_empty() { "" } else { ", " };
        let Self { begins, name, venue, currency, .. } = self;
        write!(f, "{begins}  {name}{at}{venue}  {currency}: {prices}{there}")
    }
}
