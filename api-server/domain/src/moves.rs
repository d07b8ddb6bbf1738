//! The links between the orders of a move to another date, and the kind, places and counterpart of a refund.
//!
//! The cluster records them. Stored data also has refunds and moves without those records, which are decoded from their
//! texts as far as possible.

use rowlock_client::ledger::Ledger;
pub use rowlock_client::moves::{Funds, RefundKind};
use rowlock_client::moves::{Move, MoveState, RefundDetail};
use rowlock_client::types::{Booking, BookingId, BookingReference, BookingState, Tender, UserId};

use crate::movements::{Payment, Refund, direct_sale, refunds};
use crate::owner::StoredOrder;
use crate::stored_texts::{self, RefundCause};

/// A sale without money names no origin. It counts as a move's if the return followed within this time.
const FREE_MOVE_MS_MAX: u64 = 60_000;

/// The other order of a move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub order: BookingReference,
    /// `None` if only a text names the order. People write texts too.
    pub id: Option<BookingId>,
    /// Numbers of the places in the old order; empty if they are unknown.
    pub places: Vec<u32>,
    /// The payment that went along.
    pub carried: Funds,
    /// The amount that was carried, or refunded in a tender and set against the new order.
    pub credited: u64,
}

fn done(ledger: &Ledger) -> impl Iterator<Item = &Move> {
    ledger.moves.iter().filter(|it| it.state == MoveState::Done)
}

/// Returns the orders that replace places of this one, the oldest first.
pub fn moved_to(booking: &Booking, ledger: &Ledger) -> Vec<Link> {
    let mut links: Vec<Link> = Vec::new();
    for refund in refunds(booking).filter(|it| it.kind(ledger) == RefundKind::Move) {
        let Some(order) = refund.counterpart(ledger) else { continue };
        let recorded = done(ledger).find(|it| it.plan.new.reference() == order);
        let is_lost = recorded.is_none() && refund.detail(ledger).is_some();
        if !is_lost && links.iter().all(|it| it.order != order) {
            links.push(Link {
                order,
                id: recorded.map(|it| it.plan.new),
                places: refund.places(ledger).to_vec(),
                carried: recorded.map(|it| it.funds).unwrap_or_default(),
                credited: refund.credited_order().map_or(0, |_| refund.amount),
            });
        }
    }
    links
}

/// Returns the order whose places this one replaces.
pub fn moved_from(booking: &Booking, ledger: &Ledger) -> Option<Link> {
    if let Some(Move { plan, funds, .. }) = done(ledger).find(|it| it.plan.new == booking.id) {
        let is_set_against = plan.carried == 0 && plan.payout.is_some();
        return Some(Link {
            order: plan.old.reference(),
            id: Some(plan.old),
            places: plan.places.clone(),
            carried: *funds,
            credited: if is_set_against { plan.value } else { plan.carried },
        });
    }
    let sale = direct_sale(booking).filter(|_| !ledger.is_no_move)?;
    let order = stored_texts::origin_of_move(&sale.reference)
        .or(stored_texts::origin_of_move(&sale.reason))?;
    let is_undone = refunds(booking).any(|it| it.reference == stored_texts::MOVE_UNDONE_REFERENCE);
    let carried = Funds::default();
    (!is_undone).then_some(Link { order, id: None, places: Vec::new(), carried, credited: 0 })
}

/// Returns the old order's record of a move onto `new`.
pub fn move_onto(old: &StoredOrder, new: BookingId) -> Option<Link> {
    moved_to(old, &old.ledger).into_iter().find(|link| link.order == new.reference())
}

/// True if `new` agrees with the old order's `link` to it. In a move that was stored without a plan, only texts name
/// the other order, and people write texts too.
pub fn confirms_move_from(
    new: &StoredOrder,
    (old, ledger): (&Booking, &Ledger),
    link: &Link,
) -> bool {
    let origin = moved_from(new, &new.ledger).filter(|origin| origin.id.is_none());
    let names_old = origin.is_some_and(|origin| origin.order == old.id.reference());

    let is_free_move = direct_sale(new).is_some_and(|sale| {
        let mut returns =
            refunds(old).filter(|refund| refund.counterpart(ledger) == Some(link.order));
        sale.tender == Tender::Free
            && returns.any(|refund| refund.decided_ms.abs_diff(sale.at_ms) <= FREE_MOVE_MS_MAX)
    });

    link.id.is_some() || names_old || is_free_move
}

/// Returns the kind of one of the booking's refunds, also that of a late payment.
pub fn refund_kind(booking: &Booking, ledger: &Ledger, refund: &Refund<'_>) -> RefundKind {
    if booking.state == BookingState::RefundDue {
        RefundKind::LatePayment
    } else {
        refund.kind(ledger)
    }
}

impl Refund<'_> {
    fn detail<'a>(&self, ledger: &'a Ledger) -> Option<&'a RefundDetail> {
        ledger.refund_details.iter().find(|it| it.refund == self.number)
    }

    pub fn kind(&self, ledger: &Ledger) -> RefundKind {
        if let Some(detail) = self.detail(ledger) {
            return detail.kind;
        }
        match self.cause() {
            _ if ledger.amount_refunds.contains(&self.number) => RefundKind::Amount,
            RefundCause::EventCancelled => RefundKind::Cancellation,
            RefundCause::Returned => RefundKind::Return,
            RefundCause::Exchanged => RefundKind::Exchange,
            RefundCause::ChargebackWon => RefundKind::ChargebackWon,
            RefundCause::Rejected => RefundKind::Rejection,
            RefundCause::Moved { .. } => RefundKind::Move,
            RefundCause::Restored { .. } => RefundKind::Restored,
            RefundCause::Other => RefundKind::Other,
        }
    }

    /// Returns the numbers of the places that were given up, if they were recorded.
    pub fn places<'a>(&self, ledger: &'a Ledger) -> &'a [u32] {
        self.detail(ledger).map_or(&[], |it| &it.places)
    }

    /// Returns the new order of the move that caused the refund.
    pub fn counterpart(&self, ledger: &Ledger) -> Option<BookingReference> {
        match (self.detail(ledger), self.cause()) {
            (Some(detail), _) => detail.counterpart.map(BookingId::reference),
            (None, RefundCause::Moved { to }) => Some(to),
            (None, _) => None,
        }
    }

    /// True if nothing was paid back: the amount went along to the new order of a move.
    pub fn is_carried(&self, ledger: &Ledger) -> bool {
        let to = self
            .detail(ledger)
            .filter(|it| it.kind == RefundKind::Move)
            .and_then(|it| it.counterpart);
        done(ledger).any(|it| Some(it.plan.new) == to && it.plan.carried > 0)
    }
}

impl Payment<'_> {
    /// True if nothing was taken: the amount came along from the old order of a move.
    pub fn is_carried(&self, ledger: &Ledger) -> bool {
        let is_outgoing = |to| ledger.refund_details.iter().any(|it| it.counterpart == Some(to));
        done(ledger).find(|it| !is_outgoing(it.plan.new)).is_some_and(|incoming| {
            match self.receipt {
                None => incoming.funds.provider > 0,
                Some(_) => {
                    usize::from(self.difference.unwrap_or(0)) < incoming.funds.receipts().count()
                }
            }
        })
    }
}

/// Returns the clerk who sold the order at the desk in a move that carried no payment. The order is the customer's,
/// but that clerk may print its tickets, as for any desk sale.
pub fn selling_clerk(booking: &Booking, ledger: &Ledger) -> Option<UserId> {
    ledger
        .held_by
        .filter(|_| done(ledger).all(|it| it.plan.new != booking.id || it.plan.carried == 0))
}

/// Returns true if `place` is among the `moved` places of a [`Link`]. If those are unknown, it must be gone, and the
/// order must have had no other refund.
pub fn was_moved(booking: &Booking, ledger: &Ledger, moved: &[u32], place: u32) -> bool {
    let is_gone = booking.state == BookingState::Refunded || booking.extras.gone.contains(&place);
    let has_only_moves = || refunds(booking).all(|it| it.kind(ledger) == RefundKind::Move);
    moved.contains(&place) || (moved.is_empty() && is_gone && has_only_moves())
}

/// Returns the part of a refund that reached the customer. `set_off` is the price of the order that it was set against.
pub fn paid_back(refund: &Refund<'_>, ledger: &Ledger, set_off: u64) -> u64 {
    if refund.is_carried(ledger) { 0 } else { refund.amount.saturating_sub(set_off) }
}
