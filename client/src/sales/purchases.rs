//! Changes the buyer or the codes of all bookings of a purchase, and finds season cards.
//!
//! [`Client::begin_change`] decides a change on the purchase's *root*, the lead of its first payment. Each booking then gets
//! [`Client::follow_change`], and [`Client::finish_change`] ends it. Anybody may finish a change that
//! [`Order::pending_change`] shows, also several callers at once; API servers do so by themselves.
//!
//! All commands need a seller's principal, and are safe to repeat.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::purchase_command::Kind as Step;
use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, ErrorCode, EventId, ShardId, v1};
use rowlock_types::imports::BarcodeHash;
use rowlock_types::purchases::NO_EPOCH;
pub use rowlock_types::purchases::{
    Card, ChangeAction, ChangeTarget, Departure, NewCard, PendingChange, PurchaseRecord,
};

use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::principal::{CLUSTER, Principal};
use crate::model::types::{Answered, Booking, Buyer};
use crate::sales::buyers::Order;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

/// Name in the feed of the command that decides a change. Its `IntentAttached` names the root, and changes no payment.
pub const BEGIN_COMMAND: &str = "begin-change";
/// Name of the command that applies a change to one booking.
pub const FOLLOW_COMMAND: &str = "follow-change";

/// One booking's part of a decided change.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChangePart {
    pub epoch: u32,
    pub action: ChangeAction,
    /// Required if the action sets a buyer.
    pub buyer: Option<Buyer>,
    /// The booking gets these if the action ends its cards.
    pub cards: Vec<NewCard>,
}

impl ChangePart {
    /// Returns a part without a buyer or cards.
    pub const fn new(epoch: u32, action: ChangeAction) -> Self {
        Self { epoch, action, buyer: None, cards: Vec::new() }
    }
}

fn command(step: Step) -> Kind {
    Kind::Purchase(v1::PurchaseCommand { kind: Some(step) })
}

#[doc(hidden)]
impl Client {
    /// Deletes the buyer of one booking, also if its purchase has others. The caller must reach those too, by repeating
    /// its work until it is done.
    ///
    /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
    pub async fn forget_buyer(
        &self,
        id: BookingId,
        principal: impl Into<Principal>,
    ) -> Result<Answered<Booking>, Error> {
        // Cluster version 4 ignores an erasure without an epoch, but accepts this command for every booking.
        match self.set_buyer(id, None, principal).await {
            Err(error) if error.code() == Some(ErrorCode::NotAllowed) => {}
            deleted => return deleted,
        }

        let erasure = ChangePart::new(NO_EPOCH, ChangeAction::Erase);
        let erased = Box::pin(self.follow_change(id, erasure, CLUSTER, request_key())).await?;
        Ok(erased.map(|order| order.booking))
    }

    commands! {
        principal: impl Into<Principal>;

        /// Decides a change, and returns the root. It is refused as `payment-fenced` if another change is pending, or the
        /// root's epoch is no longer `seen`.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn begin_change(root: BookingId, seen: u32, change: PendingChange) -> Order {
            let begin = v1::BeginChange { booking: root.into_wire(), seen, change: Some(change.into_wire()) };
            command(Step::BeginChange(begin))
        } => case!(Reply::Booking);

        /// Applies a decided change to a paid booking, unless that has reached the change's epoch already.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn follow_change(id: BookingId, part: ChangePart) -> Order {
            let follow = v1::FollowChange {
                booking: id.into_wire(),
                epoch: part.epoch,
                action: part.action.into_wire(),
                buyer: part.buyer.into_wire(),
                cards: part.cards.into_wire(),
            };
            command(Step::FollowChange(follow))
        } => case!(Reply::Booking);

        /// Ends the pending change with this epoch. Call it once a new reading shows that all bookings have followed.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn finish_change(root: BookingId, epoch: u32) -> Order {
            command(Step::FinishChange(v1::FinishChange { booking: root.into_wire(), epoch }))
        } => case!(Reply::Booking);

        /// Gives season cards to a hold that waits for a move. It has no effect on any other booking.
        ///
        /// Send it before [`Self::settle_move`], with the departure's cards that have not ended, whatever their version.
        /// Take them from the answer of [`Self::move_out`] or a later reading, since earlier ones may have been replaced.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn carry_cards(hold: BookingId, cards: Vec<NewCard>) -> Order {
            command(Step::CarryCards(v1::CarryCards { booking: hold.into_wire(), cards: cards.into_wire() }))
        } => case!(Reply::Booking);
    }

    /// Returns the roots in a shard that have a pending change, at most 1,000.
    pub async fn pending_changes(&self, shard: ShardId) -> Result<Answered<Vec<BookingId>>, Error> {
        let query = Ask::ListPendingChanges(v1::ListPendingChanges {});
        let roots = case!(Found::PendingChanges(list) => list.roots);
        self.read(self.slot_of(shard)?, query, roots).await
    }

    /// Returns the bookings of an event that have or had any of these season cards, the oldest first. There may be 1,000
    /// hashes.
    pub async fn orders_with_cards(
        &self,
        event: EventId,
        cards: Vec<BarcodeHash>,
    ) -> Result<Answered<Vec<Order>>, Error> {
        let query = v1::FindCards { event: event.into_wire(), cards: cards.into_wire() };
        let orders = case!(Found::Bookings(list) => list.bookings);
        self.read(event.slot(), Ask::FindCards(query), orders).await
    }
}
