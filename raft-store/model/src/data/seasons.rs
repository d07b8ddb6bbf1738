//! Season tickets: orders whose holds have the season's prices.

use super::{BookingNo, Exchange};

/// A season ticket, as the booking of one of its dates records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeasonDate {
    pub season: String,
    /// The booking of the first date, unless this is it.
    pub lead: Option<BookingNo>,
    /// In the lead, the bookings that it must be paid with.
    pub parts: Vec<BookingNo>,
    /// True if the places were kept for their earlier holder.
    pub is_renewal: bool,
    pub places: SeasonPlaces,
}

/// The places of a season ticket. One date may have other seats instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeasonPlaces {
    pub seats: Vec<u32>,
    /// The area of each standing place, in order.
    pub standing: Vec<u16>,
}

/// The ticket type of a place, and its price. An empty name stands for the default type.
pub type TypedPrice = (String, u64);

/// One date's share of the season's price.
#[derive(Clone, Debug)]
pub struct SeasonPrices {
    pub by_category: Vec<u64>,
    /// One for each place, seats first, or none. They replace the prices by category.
    pub by_place: Vec<TypedPrice>,
}

/// A request to hold one date of a season ticket.
#[derive(Clone, Debug)]
pub struct SeasonHold {
    pub user: u64,
    pub key: u64,
    /// True if `user` is a clerk.
    pub desk: bool,
    pub channel: String,
    /// Channels of other seasons, whose seats the hold may take too.
    pub shared: Vec<String>,
    pub prices: SeasonPrices,
    /// The hold's expiry; 0 stands for the event's hold time.
    pub until_ms: u64,
    pub date: SeasonDate,
}

/// The new contents of one date of an unpaid renewal.
#[derive(Clone, Debug)]
pub struct Amendment {
    /// The places that the sender has seen.
    pub seen: SeasonPlaces,
    pub places: SeasonPlaces,
    /// For each seat of `places`, that seat or its substitute on this date.
    pub held_seats: Vec<u32>,
    pub prices: SeasonPrices,
    /// The hold's expiry, unless it has a later one.
    pub until_ms: u64,
}

/// A seller's request about one date of a season ticket.
#[derive(Clone, Debug)]
pub enum SeasonStep {
    Link(Vec<BookingNo>),
    SetTypes(Vec<TypedPrice>),
    Amend(Box<Amendment>),
    /// An exchange that may take the seats of the `shared` channels.
    Exchange {
        key: u64,
        exchange: Box<Exchange>,
        shared: Vec<String>,
    },
}
