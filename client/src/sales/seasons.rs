//! Holds at a season's prices, which can only be paid together.
//!
//! Hold the first date, then the others with it as their lead, and call [`Client::link_season`]. Then pay for them as in
//! [`combined`](super::combined).

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, v1};
pub use rowlock_types::money::seasons::{
    RENEWAL_MS_MAX, SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Seats};
use crate::sales::buyers::Order;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

/// Name in the feed of the command that holds a date.
pub const HOLD_COMMAND: &str = "hold-for-season";
/// Name in the feed of the command that holds a date with [`SeasonOptions`].
pub const HOLD_WITH_COMMAND: &str = "hold-for-season-with";
/// Name in the feed of the command that amends a renewal. The booking gives back its places, and holds the new ones.
pub const AMEND_COMMAND: &str = "amend-season-hold";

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
