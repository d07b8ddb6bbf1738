//! Names for the parts of a shard's state that may be on disk. Commands and queries say with them what must be read
//! first.

use rowlock_proto::ids::{BookingId, BookingLocator, EventId, OrganisationId, SeatMapHash, UserId};
use sha2::{Digest as _, Sha256};

use crate::requests::RequestId;

/// The event that a command or a query needs in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The command needs only the event's summary, which stays in memory until the event is archived.
    EventAlone(EventId),
    Event(EventId),
    /// The event that the booking belongs to.
    Booking(BookingLocator),
}

/// Rows that are read together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wanted {
    User(UserId),
    /// The claim on an email address, and the user who has it.
    Email(EmailHash),
    Account(UserId),
    Memberships(UserId),
    /// A user's whole list.
    UserList(UserId),
    /// One row of a user's list, and what the list stores apart from its rows.
    Listing(UserId, BookingId),
    /// The numbers that a seller gave to the receipts of one booking.
    ReceiptNumbers(OrganisationId, BookingId),
    /// The last receipt number of a seller in each series and year.
    LastNumbers(OrganisationId),
    /// All shifts of a seller.
    Shifts(OrganisationId),
    RequestKey(u128),
    Journal(RequestId),
    /// Kind and ID of a holder that belongs to no event.
    Attributes(u8, u128),
    /// A season's record, by the ID of the holder of its attributes.
    Season(u128),
    /// The layout of a seat map, or the parts so far of its upload.
    SeatMap(SeatMapHash),
    /// A seat map, and the bytes of one of its parts.
    MapPart(SeatMapHash, u32),
    /// The number of an event that is not in memory.
    EventNumber(EventId),
}

impl Wanted {
    #[doc(hidden)]
    pub fn email(address: &str) -> Self {
        Self::Email(EmailHash::of(address))
    }
}

/// The SHA-256 hash of an email address, which stands for the address in lookups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EmailHash(pub [u8; 32]);

impl EmailHash {
    pub fn of(address: &str) -> Self {
        Self(Sha256::digest(address.as_bytes()).into())
    }
}
