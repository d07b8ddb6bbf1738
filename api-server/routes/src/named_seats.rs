//! Seats that organisers reserve, release, block or unblock: far more at one time than a booking may have.

use api_base::problem::Problem;
use rowlock_client::types::EventId;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::seat_ids::seats_named;

/// Most seats in one request; the core has the same bound.
const SEATS_MAX: usize = 10_000;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct SeatSelection {
    /// Each seat once.
    #[schema(min_items = 1, max_items = 10000)]
    seat_ids: Vec<String>,
}

impl SeatSelection {
    /// Returns the seats as indexes of `event`.
    pub(crate) fn read(&self, event: EventId) -> Result<Vec<u32>, Problem> {
        read(event, &self.seat_ids)
    }
}

/// Returns seats as indexes of `event`, for bodies with more fields than the seats.
pub(crate) fn read(event: EventId, ids: &[String]) -> Result<Vec<u32>, Problem> {
    seats_named(event, ids, SEATS_MAX)
}
