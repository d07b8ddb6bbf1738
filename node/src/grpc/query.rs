//! Decodes queries from wire messages.

use rowlock_proto::{BookingLocator, v1};
use rowlock_types::Refusal;

use super::command::{booking, event, malformed, map_hash, organisation, user, venue};
use super::user_lists;
use crate::group::Query;
use v1::query::Kind;

/// Most items of one page.
const PAGE_MAX: u32 = 1000;
/// Most bytes of an email address in a query.
const EMAIL_BYTES_MAX: usize = 320;

/// Returns the size of a page: the largest if `asked` is 0.
fn limit(asked: u32) -> usize {
    let limit = if asked == 0 { PAGE_MAX } else { asked.min(PAGE_MAX) };
    limit as usize
}

/// Decodes the query of a call, or returns why it makes no sense.
pub(crate) fn decode(wire: v1::Query) -> Result<Query, Refusal> {
    let kind = wire.kind.ok_or_else(|| malformed("a query of no kind"))?;
    Ok(match kind {
        Kind::GetEvent(wire) => Query::Event(event(&wire.event)?),
        Kind::ListEvents(wire) => {
            let after = after(&wire.after, event)?;
            Query::Events { after, limit: limit(wire.limit) }
        }
        Kind::ListEventIds(wire) => {
            let after = after(&wire.after, event)?;
            Query::EventIds { after, limit: limit(wire.limit) }
        }
        Kind::GetSeats(wire) => Query::Seats(event(&wire.event)?),
        Kind::GetBlocked(wire) => Query::Blocked(event(&wire.event)?),
        Kind::GetSeatMap(wire) => Query::SeatMap { map: map_hash(&wire.map)?, part: wire.part },
        Kind::HasSeatMap(wire) => Query::HasSeatMap(map_hash(&wire.map)?),
        Kind::GetBooking(wire) if wire.booking.is_empty() => {
            Query::BookingByLocator(BookingLocator::from_bits(wire.locator))
        }
        Kind::GetBooking(wire) => Query::Booking(booking(&wire.booking)?),
        Kind::GetVenue(wire) => Query::Venue(venue(&wire.venue)?),
        Kind::ListVenues(wire) => {
            let after = after(&wire.after, venue)?;
            Query::Venues { after, limit: limit(wire.limit) }
        }
        Kind::GetUser(wire) => Query::User(user(&wire.user)?),
        Kind::FindUser(wire) => {
            if wire.email.len() > EMAIL_BYTES_MAX {
                return Err(malformed("no e-mail address is that long"));
            }
            Query::UserByEmail(wire.email)
        }
        Kind::ListBookings(wire) => Query::Bookings {
            event: event(&wire.event)?,
            after_seq: wire.after_seq,
            limit: limit(wire.limit),
        },
        Kind::GetDoors(wire) => Query::Doors(event(&wire.event)?),
        Kind::GetEventMoney(wire) => Query::Revenue(event(&wire.event)?),
        Kind::GetAuditHead(wire) => Query::AuditHead(event(&wire.event)?),
        Kind::ListConsumers(_) => Query::Consumers,
        Kind::ShardStats(_) => Query::Stats,
        Kind::GetQueue(wire) => Query::Queue(event(&wire.event)?),
        Kind::GetQueuePlace(wire) => {
            Query::QueuePlace { event: event(&wire.event)?, user: user(&wire.user)? }
        }
        Kind::GetTerms(v1::GetTerms { event: id, after_code, limit }) => {
            let limit = usize::try_from(limit).unwrap_or(usize::MAX);
            Query::Terms { event: event(&id)?, after_code, limit }
        }
        Kind::GetWaitlist(wire) => Query::Waitlist(event(&wire.event)?),
        Kind::GetWaiter(wire) => {
            Query::Waiter { event: event(&wire.event)?, user: user(&wire.user)? }
        }
        Kind::GetBookings(wire) => user_lists::get_bookings(&wire)?,
        Kind::GetAccount(wire) => Query::Account(user(&wire.user)?),
        Kind::GetOrganisation(wire) => Query::Organisation(organisation(&wire.organisation)?),
        Kind::ListOrganisations(wire) => {
            let after = after(&wire.after, organisation)?;
            Query::Organisations { after, limit: limit(wire.limit) }
        }
        Kind::GetMemberships(wire) => Query::Memberships(user(&wire.user)?),
        Kind::GetPapers(wire) => Query::Papers(booking(&wire.booking)?),
        Kind::GetRisk(wire) => Query::Risk {
            event: event(&wire.event)?,
            after_seq: wire.after_seq,
            limit: limit(wire.limit),
        },
        Kind::GetPaperNumbers(wire) => Query::PaperNumbers {
            seller: organisation(&wire.organisation)?,
            booking: booking(&wire.booking)?,
        },
        Kind::GetTills(wire) => Query::Tills(organisation(&wire.organisation)?),
        Kind::ListShifts(wire) => Query::Shifts {
            seller: organisation(&wire.organisation)?,
            clerk: after(&wire.clerk, user)?,
            opened_ms: (wire.from_ms, wire.until_ms),
        },
        Kind::GetUserList(wire) => user_lists::get_list(&wire, limit(wire.limit))?,
        Kind::ListUserBookings(wire) => {
            Query::UserBookings { user: user(&wire.user)?, limit: limit(wire.limit) }
        }
        Kind::ListOldListings(wire) => user_lists::list_old(&wire, limit(wire.limit))?,
        Kind::ListWaiters(wire) => Query::Waiters {
            event: event(&wire.event)?,
            from: wire.from,
            limit: limit(wire.limit),
            live_only: wire.live_only,
        },
        Kind::ListRefunds(wire) => Query::Refunds {
            event: event(&wire.event)?,
            after_seq: wire.after_seq,
            limit: limit(wire.limit),
            owed_only: wire.owed_only,
        },
    })
}

/// Decodes the key after which a page begins. Empty bytes mean the first page.
fn after<T>(
    bytes: &[u8],
    read: impl FnOnce(&[u8]) -> Result<T, Refusal>,
) -> Result<Option<T>, Refusal> {
    if bytes.is_empty() { Ok(None) } else { read(bytes).map(Some) }
}
