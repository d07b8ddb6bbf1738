//! Holds at a season's prices, which can only be paid together, and the records of seasons and their subscribers.
//!
//! Hold the first date, then the others with it as their lead, and call [`Client::link_season`]. Then pay for them as in
//! [`combined`](super::combined).
//!
//! The records need cluster version 5. Their queries work at every version: each adds a field to an older query, which a
//! node of 0.3.0 ignores, and such a node has no records.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::v1::season_command::Kind as Record;
use rowlock_proto::{BookingId, EventId, RequestKey, v1};
use rowlock_types::money::season_records::SeasonRecords;
pub use rowlock_types::money::season_records::{
    ConcessionPrice, DateSeason, OwnPrices, PERSONS_MAX, REFERENCE_BYTES_MAX, SeasonChannel,
    SeasonFacts, SeasonHoldFilter, SubscribedPlaces, Subscription, Substitute,
};
pub use rowlock_types::money::seasons::{
    RENEWAL_MS_MAX, SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};

use crate::inventory::attributes::Holder;
use crate::inventory::shared_attributes::season_holder;
use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Seats};
use crate::sales::buyers::Order;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, UNEXPECTED, Unreadable, case, decode, done};

/// Name in the feed of the command that holds a date.
pub const HOLD_COMMAND: &str = "hold-for-season";
/// Name in the feed of the command that holds a date with [`SeasonOptions`].
pub const HOLD_WITH_COMMAND: &str = "hold-for-season-with";
/// Name in the feed of the command that holds a lead with its [`Subscription`].
pub const HOLD_SUBSCRIPTION_COMMAND: &str = "hold-subscription";
/// Name in the feed of the command that amends a renewal. The booking gives back its places, and holds the new ones.
pub const AMEND_COMMAND: &str = "amend-season-hold";

/// A booking of a season, with its subscription if it is a lead that has one.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeasonBooking {
    pub order: Order,
    pub subscription: Option<Subscription>,
}

/// A page of a season's bookings, and the number after which the next one begins.
type HoldPage = (Vec<SeasonBooking>, Option<u32>);

fn record_command(record: Record) -> Kind {
    Kind::Season(Box::new(v1::SeasonCommand { kind: Some(record) }))
}

fn read_holds(found: Found) -> Result<HoldPage, Unreadable> {
    let mut bookings = Vec::new();
    match found {
        Found::SeasonHolds(page) => {
            for v1::SeasonBooking { booking, subscription } in page.bookings {
                let order = decode(booking.ok_or(UNEXPECTED)?)?;
                bookings.push(SeasonBooking { order, subscription: decode(subscription)? });
            }
            Ok((bookings, page.next))
        }
        // A node of 0.3.0 has ignored the filter.
        Found::Bookings(page) => {
            for booking in page.bookings {
                bookings.push(SeasonBooking { order: decode(booking)?, subscription: None });
            }
            let last = bookings.last().map(|it| it.order.id.locator().seq());
            Ok((bookings, last.filter(|_| page.more)))
        }
        _ => Err(UNEXPECTED),
    }
}

fn hold_message(event: EventId, hold: SeasonHold) -> v1::HoldForSeason {
    let SeasonHold { user, desk, channel, prices, until_ms, buyer, date, .. } = hold;
    let (event, user) = (event.into_wire(), user.into_wire());
    let (buyer, date) = (buyer.map(IntoWire::into_wire), Some(date.into_wire()));
    v1::HoldForSeason { event, user, desk, channel, prices, until_ms, buyer, date }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Holds one date of a season ticket, also before the event's sale opens. A repeat returns the booking as it is now.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn hold_for_season(event: EventId, hold: SeasonHold) -> Order {
            Kind::HoldForSeason(hold_message(event, hold))
        } => case!(Reply::Booking);

        /// Like [`Client::hold_for_season`], with ticket types or other seasons' kept seats. Either call repeats the other.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn hold_for_season_with(event: EventId, hold: SeasonHold, options: SeasonOptions) -> Order {
            let (hold, options) = (Some(hold_message(event, hold)), Some(options.into_wire()));
            Kind::HoldForSeasonWith(v1::HoldForSeasonWith { event: event.into_wire(), hold, options })
        } => case!(Reply::Booking);

        /// Gives each place of an unpaid date a ticket type and a price.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn set_season_types(id: BookingId, types: Vec<TypedPrice>) -> Order {
            let types = types.into_iter().map(IntoWire::into_wire).collect();
            Kind::SetSeasonTypes(v1::SetSeasonTypes { booking: id.into_wire(), types })
        } => case!(Reply::Booking);

        /// Sets the holds that `lead` must be paid with, and the barcode hashes of its cards if it has none.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn link_season(lead: BookingId, parts: Vec<BookingId>, cards: Vec<[u8; 16]>) -> Order {
            Kind::LinkSeason(v1::LinkSeason { booking: lead.into_wire(), parts: parts.into_wire(), cards: cards.into_wire() })
        } => case!(Reply::Booking);

        /// Changes one date of an unpaid renewal. Amend the lead, then its parts, and call [`Client::link_season`] again:
        /// until then it can't be paid.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn amend_season_hold(id: BookingId, amendment: SeasonAmendment) -> Order {
            let SeasonAmendment { seen_seats, seen_standing, seats, standing, held_seats, prices, until_ms, cards, types, .. } = amendment;
            let types = types.into_iter().map(IntoWire::into_wire).collect();
            let (booking, cards) = (id.into_wire(), cards.into_wire());
            Kind::AmendSeasonHold(v1::AmendSeasonHold {
                booking, seen_seats, seen_standing, seats, standing, held_seats, prices, until_ms, cards, types,
            })
        } => case!(Reply::Booking);

        /// Like [`Client::hold_for_season_with`] for a lead, and stores its subscription. A repeat leaves the stored one.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn hold_subscription(event: EventId, hold: SeasonHold, options: SeasonOptions, subscription: Subscription) -> Order {
            record_command(Record::HoldSubscription(v1::HoldSubscription {
                event: event.into_wire(),
                hold: Some(hold_message(event, hold)),
                options: Some(options.into_wire()),
                subscription: Some(subscription.into_wire()),
            }))
        } => case!(Reply::Booking);

        /// Replaces a lead's subscription, in any state of the booking and its event. It is refused as `already-exists`
        /// unless the record is `seen` or `new`. A lead without a buyer stores no reference.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn put_subscription(lead: BookingId, seen: Option<Subscription>, new: Subscription) -> () {
            let (seen, new) = (seen.map(IntoWire::into_wire), Some(new.into_wire()));
            record_command(Record::PutSubscription(v1::PutSubscription { booking: lead.into_wire(), seen, new }))
        } => done;

        /// Adds a season to a date or replaces it. If the change of its channel is refused, nothing changes.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn put_date_season(event: EventId, season: DateSeason, channel: SeasonChannel) -> () {
            let (season, channel) = (Some(season.into_wire()), Some(channel.into_wire()));
            record_command(Record::PutDateSeason(v1::PutDateSeason { event: event.into_wire(), season, channel }))
        } => done;

        /// Removes a season from a date in any state. Its channel stays as it is.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn remove_date_season(event: EventId, season: &str) -> () {
            let remove = v1::RemoveDateSeason { event: event.into_wire(), season: season.to_owned() };
            record_command(Record::RemoveDateSeason(remove))
        } => done;
    }

    /// Replaces a season's record, or deletes it if `new` is `None`. It is refused as `already-exists` unless the record
    /// is `seen` or `new`.
    ///
    /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
    pub async fn put_season(
        &self,
        id: &str,
        seen: Option<SeasonFacts>,
        new: Option<SeasonFacts>,
        principal: impl Into<Principal>,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let holder = season_holder(id);
        let name = holder.row().map_or(0, |(_, name)| name);

        let (seen, new) = (seen.map(IntoWire::into_wire), new.map(IntoWire::into_wire));
        let put = v1::PutSeason { season: name.into_wire(), seen, new };
        self.write(holder.slot(), principal, key, record_command(Record::PutSeason(put)), done)
            .await
    }

    /// Returns a season's record. A season from before cluster version 5 has none until it is migrated.
    pub async fn season(&self, id: &str) -> Result<Answered<Option<SeasonFacts>>, Error> {
        Ok(self.season_records(season_holder(id)).await?.map(|records| records.season))
    }

    /// Returns the seasons that a date records. An unknown event has none.
    pub async fn date_seasons(&self, event: EventId) -> Result<Answered<Vec<DateSeason>>, Error> {
        Ok(self.season_records(Holder::Event(event)).await?.map(|records| records.date_seasons))
    }

    /// Returns a lead's subscription. A lead from before cluster version 5 has none until it is migrated.
    pub async fn subscription(
        &self,
        lead: BookingId,
    ) -> Result<Answered<Option<Subscription>>, Error> {
        Ok(self.season_records(Holder::Booking(lead)).await?.map(|records| records.subscription))
    }

    async fn season_records(&self, holder: Holder) -> Result<Answered<SeasonRecords>, Error> {
        let query = v1::GetAttributes { holder: holder.into_wire(), season_records: true };
        let read = |found| match found {
            Found::SeasonRecords(records) => decode(*records),
            Found::Attributes(_) => Ok(SeasonRecords::default()),
            _ => Err(UNEXPECTED),
        };
        self.read(holder.slot(), Query::GetAttributes(query), read).await
    }

    /// Returns a page of the date's bookings that match the filter, after the one with the number `after_seq`, and the
    /// number from which to continue. A page may be empty. A `limit` of 0 stands for the largest.
    ///
    /// The filter's `persons` may select too many, and never too few, so compare the holders again.
    pub async fn season_holds(
        &self,
        event: EventId,
        filter: &SeasonHoldFilter,
        after_seq: u32,
        limit: u32,
    ) -> Result<Answered<HoldPage>, Error> {
        let season_holds = Some(filter.clone().into_wire());
        let query = v1::ListBookings { event: event.into_wire(), after_seq, limit, season_holds };
        let mut page = self.read(event.slot(), Query::ListBookings(query), read_holds).await?;

        // This changes only the answer of a node that has ignored the filter.
        page.value.0.retain(|SeasonBooking { order, .. }| {
            order.ledger.season.as_deref().is_some_and(|date| filter.selects(date, order.state))
        });
        Ok(page)
    }

    /// Like [`Client::seats`], but the free seats that are kept for this channel are available.
    pub async fn channel_seats(
        &self,
        event: EventId,
        channel: &str,
    ) -> Result<Answered<Seats>, Error> {
        let ask = v1::GetChannelSeats { event: event.into_wire(), channel: channel.to_owned() };
        self.read(event.slot(), Query::GetChannelSeats(ask), case!(Found::Seats)).await
    }
}
