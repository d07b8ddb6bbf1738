//! Moves tickets to another date. All calls need a seller's principal, and are safe to repeat.
//!
//! [`Client::begin_move`] stores a plan in the new hold, and [`Client::finish_move`] carries it out. Anybody may finish
//! a move that [`Order::pending_move`] shows, also several callers at once.

use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, ErrorCode, UserId, v1};
pub use rowlock_types::ledger::{RefundDetail, RefundKind};
pub use rowlock_types::money::DeskPayment;
pub use rowlock_types::moves::{Funds, Handover, Move, MovePlan, MoveState};

use crate::model::error::{Error, Refusal};
use crate::model::key::request_key;
use crate::model::principal::Principal;
use crate::sales::buyers::Order;
use crate::sales::money::money;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

/// Name in the feed of the command that reserves the new hold.
pub const BEGIN_COMMAND: &str = "begin-move";
/// Name of the command that reserves the new hold and lowers its price.
pub const BEGIN_REDUCED_COMMAND: &str = "begin-reduced-move";
/// Name of the command that frees the old places.
pub const OUT_COMMAND: &str = "move-out";
/// Name of the command that sells the hold, or ends its wait.
pub const SETTLE_COMMAND: &str = "settle-move";

impl Order {
    /// Returns the move onto this order.
    pub fn incoming_move(&self) -> Option<&Move> {
        self.ledger.moves.iter().find(|it| it.plan.new == self.id)
    }

    /// Returns the plan of a move onto this hold that is not finished.
    pub fn pending_move(&self) -> Option<&MovePlan> {
        self.incoming_move().filter(|it| it.state == MoveState::Pending).map(|it| &it.plan)
    }

    /// Returns what `hold` takes over from this order; `None` unless this order has committed that attempt.
    pub fn handover(&self, hold: &Self) -> Option<Handover> {
        let wanted = (hold.id, hold.attempt, MoveState::Done);
        let done = self
            .ledger
            .moves
            .iter()
            .find(|it| (it.plan.new, it.plan.attempt, it.state) == wanted)?;
        let mut handover = Handover::default();
        handover.funds = done.funds;
        if done.funds.provider > 0 {
            handover.intent.clone_from(&self.intent);
            handover.charged_for = self.ledger.charged_for.or(Some(self.id));
        }
        handover.owner = (!self.desk).then_some(self.user);
        // The desk may name the buyer only of its own orders.
        let named = hold.extras.buyer.as_deref().filter(|_| self.desk);
        handover.buyer = named.or(self.extras.buyer.as_deref()).cloned();
        Some(handover)
    }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Reserves a desk hold for a move, and returns it. If a move between the two bookings has begun, its plan stays.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn begin_move(id: BookingId, plan: MovePlan) -> Order {
            money(id, Deed::BeginMove(plan.into_wire()))
        } => case!(Reply::Booking);

        /// Like [`Client::begin_move`], and lowers the hold's price by what refunds of an amount have taken off the old
        /// places, as [`Client::quote_return`] reports it.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn begin_reduced_move(id: BookingId, plan: MovePlan, reduction: u64) -> Order {
            money(id, Deed::BeginReducedMove(v1::BeginReducedMove { plan: Some(plan.into_wire()), reduction }))
        } => case!(Reply::Booking);

        /// Commits a move: the old booking gives up its places and the carried money.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn move_out(id: BookingId, plan: MovePlan) -> Order {
            money(id, Deed::MoveOut(plan.into_wire()))
        } => case!(Reply::Booking);

        /// Makes the old booking refuse the move for good, unless it has committed it.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn abandon_move(id: BookingId, plan: MovePlan) -> Order {
            money(id, Deed::AbandonMove(plan.into_wire()))
        } => case!(Reply::Booking);

        /// Sells the hold of a committed move. Without a handover, it becomes an ordinary hold again.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn settle_move(id: BookingId, attempt: u32, handover: Option<Handover>) -> Order {
            money(id, Deed::SettleMove(v1::SettleMove { attempt, handover: handover.map(IntoWire::into_wire) }))
        } => case!(Reply::Booking);

        /// Refunds the money that the old booking carried to a booking which a restore has lost.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn refund_move(id: BookingId, plan: MovePlan) -> Order {
            money(id, Deed::RefundMove(plan.into_wire()))
        } => case!(Reply::Booking);

        /// Gives a desk sale to a customer. It adds no change to the feed.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn set_owner(id: BookingId, owner: UserId) -> Order {
            money(id, Deed::SetOwner(owner.into_wire()))
        } => case!(Reply::Booking);
    }

    /// Finishes the pending move onto `hold`, if there is one. Returns the old booking's refusal if the move was
    /// abandoned. After an error the move may still be pending.
    pub async fn finish_move(&self, hold: &Order) -> Result<Option<Refusal>, Error> {
        let Some(plan) = hold.pending_move() else { return Ok(None) };
        let clerk = Principal::seller(plan.clerk);
        let (handover, refusal) = match self
            .move_out(plan.old, plan.clone(), clerk, request_key())
            .await
        {
            Ok(old) => (old.value.handover(hold), None),
            Err(Error::Refused(refusal)) => (self.decide_refused(hold, plan).await?, Some(refusal)),
            Err(error) => return Err(error),
        };
        let refusal = refusal.filter(|_| handover.is_none());
        match self.settle_move(hold.id, plan.attempt, handover, clerk, request_key()).await {
            // Another caller has ended this attempt, and the next has begun.
            Err(error) if refusal.is_some() && error.code() == Some(ErrorCode::PaymentFenced) => {
                Ok(refusal)
            }
            settled => settled.map(|_| refusal),
        }
    }

    /// A refusal decides nothing: the obstacle may go, and another caller's `move_out` succeed.
    async fn decide_refused(
        &self,
        hold: &Order,
        plan: &MovePlan,
    ) -> Result<Option<Handover>, Error> {
        let clerk = Principal::seller(plan.clerk);
        match self.abandon_move(plan.old, plan.clone(), clerk, request_key()).await {
            // A restore has lost the old booking's sale.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::BookingNotFound | ErrorCode::BookingStateConflict)
                ) =>
            {
                Ok(None)
            }
            decided => Ok(decided?.value.handover(hold)),
        }
    }
}
