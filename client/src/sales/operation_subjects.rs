//! Names the subject of an operation for people. The operation stores only its number, whatever kind of record it is.

use rowlock_proto::{BookingId, EventId, OrganisationId, UserId, VenueId};
use rowlock_types::operations::Operation;

use crate::transport::client::Client;

#[doc(hidden)]
impl Client {
    /// Returns the id of the booking, user, event, venue or organisation that an operation changes. It is `None` for any
    /// other subject, and if the shard does not answer.
    pub async fn subject_of(&self, operation: &Operation) -> Option<String> {
        let (number, slot) = (operation.subject, operation.id.slot());

        // An operation is in its subject's slot. These two ids contain their slot, and the others hash to it, so the
        // slot rules out one of the groups.
        let (booking, user) = (BookingId(number), UserId(number));
        if booking.slot() == slot {
            if Box::pin(self.booking(booking)).await.is_ok() {
                return Some(booking.to_string());
            }
            if Box::pin(self.user(user)).await.is_ok() {
                return Some(user.to_string());
            }
        }

        let (event, venue, organisation) =
            (EventId(number), VenueId(number), OrganisationId(number));
        if event.slot() == slot {
            if Box::pin(self.event(event)).await.is_ok() {
                return Some(event.to_string());
            }
            if Box::pin(self.venue(venue)).await.is_ok() {
                return Some(venue.to_string());
            }
            if Box::pin(self.organisation(organisation)).await.is_ok() {
                return Some(organisation.to_string());
            }
        }
        None
    }
}
