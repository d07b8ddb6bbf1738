//! Status and price range of an event, as the API shows them everywhere.

use rowlock_client::types::{Event, EventSpec, EventState};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::money::Amount;
use crate::problem::Problem;

/// All statuses of an event.
pub const STATUSES: [&str; 7] =
    ["DRAFT", "UPCOMING", "ON_SALE", "SOLD_OUT", "PAUSED", "ENDED", "CANCELLED"];

/// Returns the status of an event with `available` places left.
pub const fn status(event: &Event, available: u32, now_ms: u64) -> &'static str {
    // An event counts as ended once it has begun and its sale has closed.
    let (begins_ms, sale_ends_ms) = (event.spec.date_ms, event.life.sale_ends_ms);
    let ends_ms = if sale_ends_ms > begins_ms { sale_ends_ms } else { begins_ms };
    status_of(event.state, (event.spec.sale_start_ms, ends_ms), available, now_ms)
}

/// Returns the status for a state, the start of the sale, the end of the event, and the number of places left.
pub const fn status_of(
    state: EventState,
    (sale_start_ms, ends_ms): (u64, u64),
    available: u32,
    now_ms: u64,
) -> &'static str {
    match state {
        EventState::Draft => "DRAFT",
        EventState::Cancelled => "CANCELLED",
        EventState::Ended => "ENDED",
        EventState::Published | EventState::Paused if now_ms >= ends_ms => "ENDED",
        EventState::Paused => "PAUSED",
        EventState::Published if available == 0 => "SOLD_OUT",
        EventState::Published if now_ms < sale_start_ms => "UPCOMING",
        EventState::Published => "ON_SALE",
    }
}

/// Returns the status with this name.
pub fn parse_status(word: &str) -> Result<&'static str, Problem> {
    let known = STATUSES.into_iter().find(|status| status.eq_ignore_ascii_case(word));
    known.ok_or_else(|| Problem::field("status", format!("must be one of {}", STATUSES.join(", "))))
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PriceRange {
    #[schema(value_type = f64)]
    pub min: Amount,
    #[schema(value_type = f64)]
    pub max: Amount,
}

impl PriceRange {
    pub fn of(spec: &EventSpec) -> Self {
        Self::between(price_range(spec), &spec.currency)
    }

    pub fn between((min, max): (u64, u64), currency: &str) -> Self {
        Self { min: Amount::new(min, currency), max: Amount::new(max, currency) }
    }
}

pub fn price_range(spec: &EventSpec) -> (u64, u64) {
    let prices = &spec.prices;
    let min = prices.iter().min().copied().unwrap_or(0);
    (min, prices.iter().max().copied().unwrap_or(0))
}
