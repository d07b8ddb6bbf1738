//! The typed calls of waitlists, whose users are offered returned places before anybody can buy them.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::v1::waitlist_command::Kind as Ask;
use rowlock_proto::{BookingId, EventId, UserId, v1};
pub use rowlock_types::waitlist::{Waitlist, WaitlistRules};

use crate::model::error::Error;
pub use crate::model::types::changes::{WaitlistChange, Wish};
use crate::model::types::{Answered, Booking};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, booking, case, done};

#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(enumeration = WaitStanding)]
pub enum WaitStanding {
    #[wire(name = StillWaiting)]
    Waiting,
    /// Its booking is held, and may be paid.
    Offered,
    #[wire(name = OfferBought)]
    Bought,
    /// The offer was given back.
    #[wire(name = OfferDeclined)]
    Declined,
    /// The offer was not taken in time.
    #[wire(name = OfferRanOut)]
    RanOut,
    /// Its turn came, but its user may not have more places.
    PassedOver,
    #[wire(name = LeftWaitlist)]
    Left,
    /// The event was over before its turn came.
    EventOver,
}

/// One entry of a waitlist.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Waiter)]
pub struct Waiter {
    pub event: EventId,
    pub user: UserId,
    /// Its number in the event.
    pub entry: u32,
    pub wish: Wish,
    pub joined_ms: u64,
    pub standing: WaitStanding,
    /// Position from 1; 0: not waiting.
    pub position: u32,
    /// The booking that it was offered: a hold, to be paid like any other.
    pub booking: Option<BookingId>,
    /// Until when the offer is held; 0: there is none.
    pub until_ms: u64,
}

/// A page of entries by number, and the number to continue from.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = WaiterList)]
pub struct WaiterPage {
    #[wire(name = waiters)]
    pub items: Vec<Waiter>,
    pub next: Option<u32>,
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: UserId;

        /// Says how long offers last from now on, and whether entries are taken.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_waitlist(event: EventId, rules: WaitlistRules) -> () {
            command(event, Ask::Set(rules.into_wire()))
        } => done;

        /// Puts `principal` on the waitlist for places of which too few are free. A repeated call returns the same
        /// entry.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn join_waitlist(event: EventId, wish: Wish) -> Waiter {
            command(event, Ask::Join(wish.into_wire()))
        } => case!(Reply::Waiter);

        /// Gives up an entry of `principal`, or declines what it was offered.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn leave_waitlist(event: EventId, entry: u32) -> Waiter {
            command(event, Ask::Leave(entry))
        } => case!(Reply::Waiter);

        /// Accepts an offer, which extends it once to the duration of a hold, counted from now.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn accept_offer(event: EventId, entry: u32) -> Booking {
            command(event, Ask::Accept(entry))
        } => booking;
    }

    /// Returns the waitlist of an event.
    pub async fn waitlist(&self, event: EventId) -> Result<Answered<Waitlist>, Error> {
        let kind = Query::GetWaitlist(v1::GetWaitlist { event: event.into_wire() });
        self.read(event.slot(), kind, case!(Found::Waitlist)).await
    }

    /// A user's latest entry.
    pub async fn waiter(&self, event: EventId, user: UserId) -> Result<Answered<Waiter>, Error> {
        let user = user.into_wire();
        let kind = Query::GetWaiter(v1::GetWaiter { event: event.into_wire(), user });
        self.read(event.slot(), kind, case!(Found::Waiter)).await
    }

    /// Returns entries of an event from number `from` on: all, or only those that wait or have an offer.
    pub async fn waiters(
        &self,
        event: EventId,
        from: u32,
        limit: u32,
        live_only: bool,
    ) -> Result<Answered<WaiterPage>, Error> {
        let list = v1::ListWaiters { event: event.into_wire(), from, limit, live_only };
        self.read(event.slot(), Query::ListWaiters(list), case!(Found::Waiters)).await
    }
}

fn command(event: EventId, ask: Ask) -> Kind {
    Kind::Waitlist(v1::WaitlistCommand { event: event.into_wire(), kind: Some(ask) })
}
