//! Season tickets: orders for the same places on several dates. The core's `payments/seasons.rs` has the rules.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, UserId};

use super::combined::BOOKINGS_MAX;
use super::moves::check_owner;
use crate::booking::Buyer;
use crate::cart::{Cart, check_cart};
use crate::imports::BarcodeHash;
use crate::limits::{SEATS_PER_HOLD_MAX, TYPE_BYTES_MAX, prices, required, text};
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Longest time for which a renewal keeps its places.
pub const RENEWAL_MS_MAX: u64 = 90 * 24 * 60 * 60 * 1_000;

/// A season ticket, as the booking of one of its dates records it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SeasonDate)]
#[non_exhaustive]
pub struct SeasonDate {
    /// The season's id, which means nothing to the cluster.
    pub season: String,
    /// The booking of the first date, unless this is it.
    pub lead: Option<BookingId>,
    /// In the lead, the bookings that it must be paid with. Without any, it can't be paid.
    pub parts: Vec<BookingId>,
    /// True if the places were kept for their earlier holder. No limit for buyers applies then.
    pub renewal: bool,
    /// The seats of the season ticket, also after an exchange on this date.
    pub seats: Vec<u32>,
    /// The area of each standing place, in order.
    pub standing: Vec<u32>,
    /// The barcode of each place's card, or none.
    pub cards: Vec<BarcodeHash>,
}

impl SeasonDate {
    pub const fn place_count(&self) -> usize {
        self.seats.len() + self.standing.len()
    }

    #[doc(hidden)]
    pub fn cart(&self) -> Cart {
        let line = |same: &[u32]| {
            Some((
                u16::try_from(*same.first()?).unwrap_or(u16::MAX),
                u32::try_from(same.len()).ok()?,
            ))
        };
        let areas = self.standing.chunk_by(u32::eq).filter_map(line).collect();
        Cart { seats: self.seats.clone(), areas, ..Cart::default() }
    }
}

/// A request to hold one date of a season ticket.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire)]
#[wire(message = HoldForSeason, except(event))]
#[non_exhaustive]
pub struct SeasonHold {
    pub user: UserId,
    /// True if `user` is a clerk.
    pub desk: bool,
    /// The hold may take this channel's seats besides the public ones. The channel may have closed.
    pub channel: String,
    /// This date's share of the season's price, by category. No fees are added.
    pub prices: Vec<u64>,
    /// The hold's expiry; 0 stands for the event's hold time.
    pub until_ms: u64,
    pub buyer: Option<Buyer>,
    pub date: SeasonDate,
}

impl SeasonHold {
    pub const fn new(user: UserId, channel: String, prices: Vec<u64>, date: SeasonDate) -> Self {
        Self { user, desk: false, channel, prices, until_ms: 0, buyer: None, date }
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let Self { date, .. } = self;
        check_owner(self.user)?;
        required("channel", &self.channel)?;
        required("season", &date.season)?;
        prices(&self.prices)?;
        self.buyer.as_ref().map_or(Ok(()), Buyer::check)?;
        check_cart(&date.cart())?;
        if !date.parts.is_empty() || !date.standing.is_sorted() {
            return Err(invalid("a season hold must have sorted areas and no parts"));
        }
        check_cards(&date.cards, date.place_count())
    }
}

/// The ticket type of one place of a season ticket, and its price on one date.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = TypedPrice)]
#[non_exhaustive]
pub struct TypedPrice {
    /// An empty name stands for the event's first type, if it has any.
    pub ticket_type: String,
    pub price: u64,
}

impl TypedPrice {
    pub const fn new(ticket_type: String, price: u64) -> Self {
        Self { ticket_type, price }
    }
}

/// The parts of a season hold that need cluster version 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SeasonOptions)]
#[non_exhaustive]
pub struct SeasonOptions {
    /// One for each place, seats first, or none. They replace the hold's prices by category.
    pub types: Vec<TypedPrice>,
    /// Channels of other seasons, whose kept seats the hold may take too.
    pub shared_channels: Vec<String>,
}

impl SeasonOptions {
    pub(crate) fn check(&self, hold: &SeasonHold) -> Result<(), Refusal> {
        hold.check()?;
        if !self.types.is_empty() {
            check_typed_prices(&self.types, hold.date.place_count())?;
        }
        if self.shared_channels.len() > usize::from(u8::MAX) {
            return Err(invalid("a season hold can share at most 255 channels"));
        }
        self.shared_channels.iter().try_for_each(|name| required("channel", name))
    }
}

/// Refuses unless each place has a valid type and price.
pub fn check_typed_prices(types: &[TypedPrice], places: usize) -> Result<(), Refusal> {
    if types.len() != places {
        return Err(invalid(format!("{} ticket types are named for {places} places", types.len())));
    }
    types.iter().try_for_each(|place| {
        text("ticket type", &place.ticket_type, TYPE_BYTES_MAX)?;
        prices(&[place.price])
    })
}

/// The new contents of one date of an unpaid renewal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire)]
#[wire(message = AmendSeasonHold, except(booking))]
#[non_exhaustive]
pub struct SeasonAmendment {
    /// The seats that the sender saw in the booking's [`SeasonDate`].
    pub seen_seats: Vec<u32>,
    /// The standing places that the sender saw there.
    pub seen_standing: Vec<u32>,
    /// The seats of the season ticket. Their categories decide the price.
    pub seats: Vec<u32>,
    /// The area of each standing place, in order.
    pub standing: Vec<u32>,
    /// For each of `seats`, that seat or its substitute on this date.
    pub held_seats: Vec<u32>,
    /// This date's share of the season's price, by category.
    pub prices: Vec<u64>,
    /// The hold's expiry, unless it has a later one.
    pub until_ms: u64,
    /// The barcode of each place's card, or none.
    pub cards: Vec<BarcodeHash>,
    /// One for each place, seats first, or none. They replace the prices by category.
    pub types: Vec<TypedPrice>,
}

impl SeasonAmendment {
    /// Returns the places that the booking will own.
    #[doc(hidden)]
    pub fn cart(&self) -> Cart {
        let (seats, standing) = (self.held_seats.clone(), self.standing.clone());
        SeasonDate { seats, standing, ..SeasonDate::default() }.cart()
    }

    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Refusal> {
        prices(&self.prices)?;
        check_cart(&self.cart())?;

        let is_paired = self.seats.len() == self.held_seats.len()
            && BTreeSet::from_iter(&self.seats).len() == self.seats.len();
        if !is_paired || !self.standing.is_sorted() {
            return Err(invalid(
                "an amendment must have sorted areas, and one held seat for each different seat",
            ));
        }
        if self.seen_seats.len() + self.seen_standing.len() > SEATS_PER_HOLD_MAX {
            return Err(invalid(format!("a hold has at most {SEATS_PER_HOLD_MAX} places")));
        }

        let places = self.seats.len() + self.standing.len();
        if !self.types.is_empty() {
            check_typed_prices(&self.types, places)?;
        }
        check_cards(&self.cards, places)
    }
}

/// Refuses unless there is no card, or another one for each place.
pub fn check_cards(cards: &[BarcodeHash], places: usize) -> Result<(), Refusal> {
    if !cards.is_empty() && (cards.len() != places || BTreeSet::from_iter(cards).len() != places) {
        return Err(invalid("each place of a season ticket must have a card of its own"));
    }
    Ok(())
}

pub(crate) fn check_link(
    lead: BookingId,
    parts: &[BookingId],
    cards: &[BarcodeHash],
) -> Result<(), Refusal> {
    let is_distinct = BTreeSet::from_iter(parts).len() == parts.len() && !parts.contains(&lead);
    if !(1..BOOKINGS_MAX).contains(&parts.len()) || !is_distinct {
        return Err(invalid(format!(
            "a season ticket must have 2 to {BOOKINGS_MAX} different bookings"
        )));
    }
    check_cards(cards, cards.len().min(SEATS_PER_HOLD_MAX))
}
