//! The bookings that have or had a seat.

use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, v1};
pub use rowlock_types::{SeatEntry, SeatHistory};

use crate::model::error::Error;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

#[doc(hidden)]
impl Client {
    /// Returns a page of the bookings of some seats, oldest first. Begin with an `after_seq` of 0, and continue
    /// with [`SeatHistory::next`], also after an empty page. Unpaid holds are forgotten a day after they end.
    pub async fn seat_history(
        &self,
        event: EventId,
        seats: &[u32],
        after_seq: u32,
    ) -> Result<Answered<SeatHistory>, Error> {
        let query =
            v1::GetSeatHistory { event: event.into_wire(), seats: seats.to_vec(), after_seq };
        self.read(event.slot(), Ask::GetSeatHistory(query), case!(Found::SeatHistory)).await
    }
}
