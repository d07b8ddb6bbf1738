//! The records of seasons and their subscribers. They are stored from cluster version 5 on.
//!
//! | record | stored with | read by |
//! |---|---|---|
//! | [`SeasonFacts`] | the season's attributes, in their slot | API servers |
//! | [`DateSeason`] | each date of the season | the core's rules |
//! | [`Subscription`] | the lead of each season ticket or renewal | API servers |
//!
//! The core's `state/seasons.rs` and `sales/season_records.rs` have the rules.

use bincode::{Decode, Encode};
use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey};

use super::combined::BOOKINGS_MAX;
use super::seasons::{SeasonDate, SeasonHold, SeasonOptions};
use crate::attributes::VALUE_BYTES_MAX;
use crate::limits::{NAME_BYTES_MAX, SEATS_PER_HOLD_MAX, TYPE_BYTES_MAX, prices, required, text};
use crate::refusal::{Refusal, invalid};
use crate::terms::TicketType;
use crate::wire::{FromWire, IntoWire};

/// Most concessions of one season, counting those that are no longer sold. It exceeds the number that an attribute can
/// hold, so that every season of an earlier version can get its record.
pub const CONCESSIONS_MAX: usize = 512;
/// Most prices of all these concessions together. An attribute holds fewer.
pub const CONCESSION_PRICES_MAX: usize = 8_192;
/// Most seasons of one date. Each needs a channel, and an event has no more of those.
pub const SEASONS_PER_DATE_MAX: usize = u8::MAX as usize;
/// Most substitutes of one subscription: one for each place on each date.
pub const SUBSTITUTES_MAX: usize = SEATS_PER_HOLD_MAX * BOOKINGS_MAX;
/// Longest reference of a subscriber, in bytes. Earlier versions stored it as an attribute, so it has that limit.
pub const REFERENCE_BYTES_MAX: usize = VALUE_BYTES_MAX;
/// Most persons in a [`SeasonHoldFilter`].
pub const PERSONS_MAX: usize = 2_000;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = SeasonCommand)]
pub enum SeasonCommand {
    /// Replaces a season's record if that is still `seen`. `season` is the id of the holder of its attributes.
    #[wire(name = PutSeason, message = PutSeason)]
    Put { season: u128, seen: Option<Box<SeasonFacts>>, new: Option<Box<SeasonFacts>> },
    /// Adds a season to a date or replaces it, and changes its channel: both or neither.
    #[wire(name = PutDateSeason, message = PutDateSeason)]
    PutDate { event: EventId, season: Box<DateSeason>, channel: SeasonChannel },
    /// Removes a season from a date. Its channel stays as it is.
    #[wire(name = RemoveDateSeason, message = RemoveDateSeason)]
    RemoveDate { event: EventId, season: String },
    /// Holds the lead of a season ticket, and stores its subscription.
    #[wire(name = HoldSubscription, message = HoldSubscription)]
    Hold {
        event: EventId,
        hold: Box<SeasonHold>,
        options: Box<SeasonOptions>,
        subscription: Box<Subscription>,
    },
    /// Replaces a lead's subscription if that is still `seen`.
    PutSubscription { booking: BookingId, seen: Option<Box<Subscription>>, new: Box<Subscription> },
}

impl SeasonCommand {
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Put { seen, new, .. } => seen.iter().chain(new).try_for_each(|it| it.check()),
            Self::PutDate { season, .. } => season.check(),
            Self::RemoveDate { season, .. } => required("season", season),
            Self::Hold { hold, .. } if hold.date.lead.is_some() => {
                Err(invalid("only the lead of a season ticket has a subscription"))
            }
            Self::Hold { hold, options, subscription, .. } => {
                options.check(hold)?;
                subscription.check()
            }
            Self::PutSubscription { seen, new, .. } => {
                seen.iter().chain([new]).try_for_each(|it| it.check())
            }
        }
    }
}

/// The dates, prices and state of a season.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SeasonFacts)]
pub struct SeasonFacts {
    pub name: String,
    pub dates: Vec<EventId>,
    /// The price of all dates in minor units, by category.
    pub prices: Vec<u64>,
    pub concessions: Vec<ConcessionPrice>,
    /// The numbers of seats and areas in the plan that all dates had.
    pub common_seats: u32,
    pub common_areas: u32,
    /// The start of the online sale, or 0.
    pub opens_ms: u64,
    /// The end of the time in which seats are kept for subscribers, or 0.
    pub kept_until_ms: u64,
    pub is_paused: bool,
    /// An operation is deleting the season, so none of its tickets may be held or paid.
    pub is_being_deleted: bool,
    /// The date that holds the renewals.
    pub renewal_date: Option<EventId>,
    /// The latest deadline of the renewals, or 0.
    pub renew_until_ms: u64,
    /// The request that created the season.
    pub request: RequestKey,
}

impl Default for SeasonFacts {
    fn default() -> Self {
        Self {
            name: String::new(),
            dates: Vec::new(),
            prices: Vec::new(),
            concessions: Vec::new(),
            common_seats: 0,
            common_areas: 0,
            opens_ms: 0,
            kept_until_ms: 0,
            is_paused: false,
            is_being_deleted: false,
            renewal_date: None,
            renew_until_ms: 0,
            request: RequestKey(0),
        }
    }
}

impl SeasonFacts {
    fn check(&self) -> Result<(), Refusal> {
        text("name", &self.name, NAME_BYTES_MAX)?;
        if self.dates.len() > BOOKINGS_MAX {
            return Err(invalid(format!("a season can have at most {BOOKINGS_MAX} dates")));
        }

        prices(&self.prices)?;
        check_concessions(&self.concessions)
    }
}

/// A season's prices for a ticket type of its dates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = ConcessionPrice)]
pub struct ConcessionPrice {
    pub name: String,
    /// The price of all dates in minor units, by category.
    pub prices: Vec<u64>,
}

fn check_concession_names<'a>(
    mut names: impl ExactSizeIterator<Item = &'a String>,
) -> Result<(), Refusal> {
    if names.len() > CONCESSIONS_MAX {
        return Err(invalid(format!("a season can have at most {CONCESSIONS_MAX} concessions")));
    }
    names.try_for_each(|name| text("concession", name, NAME_BYTES_MAX))
}

fn check_concessions(concessions: &[ConcessionPrice]) -> Result<(), Refusal> {
    check_concession_names(concessions.iter().map(|it| &it.name))?;

    let price_count: usize = concessions.iter().map(|it| it.prices.len()).sum();
    if price_count > CONCESSION_PRICES_MAX {
        return Err(invalid(format!(
            "the concessions of a season can have at most {CONCESSION_PRICES_MAX} prices"
        )));
    }
    concessions.iter().try_for_each(|it| prices(&it.prices))
}

/// A season, as one of its dates records it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = DateSeason)]
pub struct DateSeason {
    /// The season's id, as its bookings have it.
    pub season: String,
    /// The channel in which the date keeps seats for the season.
    pub channel: String,
    /// The ticket types that the season sells besides the date's first one.
    pub concessions: Vec<String>,
    /// If true, no hold or payment of the season begins on this date.
    pub is_closed: bool,
}

impl DateSeason {
    /// Refuses ticket types that lack one of the concessions, or have it first, where it would stand for the full price.
    pub fn check_ticket_types(&self, types: &[TicketType]) -> Result<(), Refusal> {
        let is_missing = |name: &&String| types.iter().skip(1).all(|it| it.name != **name);
        let Some(missing) = self.concessions.iter().find(is_missing) else { return Ok(()) };

        let detail = format!(
            "{missing:?} is a concession of {}, so it must stay a ticket type, and not the first; \
             remove it from the season first",
            self.channel
        );
        Err(Refusal { detail, ..Refusal::of(ErrorCode::SeasonIndivisible) })
    }

    fn check(&self) -> Result<(), Refusal> {
        required("season", &self.season)?;
        required("channel", &self.channel)?;
        check_concession_names(self.concessions.iter())
    }
}

/// A change of the channel in which a date keeps seats for a season.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SeasonChannel)]
pub enum SeasonChannel {
    #[default]
    Unchanged,
    /// Creates or changes the channel, which keeps its seats until `closes_ms`, or with 0 for ever.
    #[wire(message = KeepChannelUntil)]
    KeepUntil { closes_ms: u64 },
    /// Puts the channel's seats on public sale.
    Release,
}

/// The terms of one subscriber. A lead without this record is from an earlier cluster version, and has them in attributes.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Subscription)]
pub struct Subscription {
    /// The subscriber's number in the organiser's list. It is personal data, and only a lead with a buyer stores it.
    pub reference: String,
    pub own_prices: Option<OwnPrices>,
    pub substitutes: Vec<Substitute>,
    /// The renewal was declined or withdrawn. A cancellation releases its holds too, so they can't always tell.
    pub is_declined: bool,
    /// Staff have ended the renewal.
    pub is_withdrawn: bool,
    /// The date on which the renewal is offered again, since the date of its lead was cancelled.
    pub next_date: Option<EventId>,
    /// `None` stands for the places in the lead's [`SeasonDate`].
    pub places: Option<SubscribedPlaces>,
}

impl std::fmt::Debug for Subscription {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The reference stays out of logs.
        f.debug_struct("Subscription")
            .field("has_reference", &!self.reference.is_empty())
            .field("own_prices", &self.own_prices)
            .field("substitutes", &self.substitutes)
            .field("is_declined", &self.is_declined)
            .field("is_withdrawn", &self.is_withdrawn)
            .field("next_date", &self.next_date)
            .field("places", &self.places)
            .finish()
    }
}

impl Subscription {
    fn check(&self) -> Result<(), Refusal> {
        text("reference", &self.reference, REFERENCE_BYTES_MAX)?;
        if let Some(own) = &self.own_prices {
            prices(&own.full)?;
            check_concessions(&own.concessions)?;
        }

        if self.substitutes.len() > SUBSTITUTES_MAX {
            return Err(invalid(format!(
                "a subscription can have at most {SUBSTITUTES_MAX} substitutes"
            )));
        }
        self.places.as_ref().map_or(Ok(()), SubscribedPlaces::check)
    }
}

/// The prices of all dates, by category, that a renewal keeps when those of its season change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = OwnPrices)]
pub struct OwnPrices {
    pub full: Vec<u64>,
    /// The season's concessions at the time when the renewal got its own price.
    pub concessions: Vec<ConcessionPrice>,
}

/// A seat that stands in for a subscriber's own on one date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Substitute)]
pub struct Substitute {
    pub date: EventId,
    pub own_seat: u32,
    pub seat: u32,
}

impl Default for Substitute {
    fn default() -> Self {
        Self { date: EventId(0), own_seat: 0, seat: 0 }
    }
}

/// The places to which staff have changed a subscription. Without any, the subscription has ended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SubscribedPlaces)]
pub struct SubscribedPlaces {
    /// The date whose plan numbers the seats and areas.
    pub date: EventId,
    pub seats: Vec<u32>,
    /// The area of each standing place.
    pub areas: Vec<u32>,
    /// The concession of each place, seats first, or none.
    pub types: Vec<String>,
}

impl Default for SubscribedPlaces {
    fn default() -> Self {
        Self { date: EventId(0), seats: Vec::new(), areas: Vec::new(), types: Vec::new() }
    }
}

impl SubscribedPlaces {
    fn check(&self) -> Result<(), Refusal> {
        if (self.seats.len() + self.areas.len()).max(self.types.len()) > SEATS_PER_HOLD_MAX {
            return Err(invalid(format!(
                "a subscription can have at most {SEATS_PER_HOLD_MAX} places"
            )));
        }
        self.types.iter().try_for_each(|name| text("ticket type", name, TYPE_BYTES_MAX))
    }
}

/// Selects bookings of one season among those of a date.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = SeasonHoldFilter)]
pub struct SeasonHoldFilter {
    pub season: String,
    pub only_leads: bool,
    /// Selects only renewals that own their places and are not sold.
    pub only_open_renewals: bool,
    /// If there are any, selects the bookings whose reference, email address in lower case, or else name is one of them.
    /// A booking whose holder the shard can't tell is selected too.
    pub persons: Vec<String>,
}

impl SeasonHoldFilter {
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Refusal> {
        text("season", &self.season, NAME_BYTES_MAX)?;
        if self.persons.len() > PERSONS_MAX {
            return Err(invalid(format!("a filter can name at most {PERSONS_MAX} persons")));
        }
        Ok(())
    }

    /// Returns true if a booking meets all conditions except `persons`.
    #[doc(hidden)]
    pub fn selects(&self, date: &SeasonDate, state: BookingState) -> bool {
        let is_open_renewal = date.renewal && state.owns_seats() && !state.was_sold();
        date.season == self.season
            && (!self.only_leads || date.lead.is_none())
            && (!self.only_open_renewals || is_open_renewal)
    }
}

/// The records of one holder of attributes. A season has the first, a date the second, and a lead the third.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = SeasonRecords)]
pub struct SeasonRecords {
    pub season: Option<SeasonFacts>,
    pub date_seasons: Vec<DateSeason>,
    pub subscription: Option<Subscription>,
}
