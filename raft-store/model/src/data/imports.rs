//! Orders that were sold in another system.

use super::Place;

/// The user of imported bookings. Nobody can send a request as this user.
pub const IMPORTED: u64 = u64::MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportedOrder {
    pub number: String,
    /// The buyer's email address.
    pub address: Option<String>,
    pub tickets: Vec<ImportedTicket>,
}

/// A booking numbers its imported tickets in the order of this type: seats first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImportedTicket {
    pub place: Place,
    pub price: u64,
    pub barcode: Option<u8>,
    /// Empty for the event's first type.
    pub ticket_type: String,
}
