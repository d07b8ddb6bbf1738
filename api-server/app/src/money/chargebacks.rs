//! Chargebacks. One is spread over the orders that hold the money now: those that it paid, and those that it was moved to.
//!
//! The code handles these failures:
//! - The server dies between two orders: the request or webhook is repeated, and spreads the rest over the others.
//! - Two servers record it at once: both compute the same parts, and an order takes a reference once.
//! - A move is under way: it is finished first. If one begins meanwhile, the old order refuses, and all are read again.
//! - The desk has paid out some of the money: that part is recorded too, from cluster version 3 on.
//! - A shop has paid a refund, and not settled it: the chargeback is refused. It would cut that refund, and its reversal
//!   would make the shop pay again under a new key.

use api_base::problem::Problem;
use api_domain::movements::{self, Totals};
use api_domain::moves::moved_to;
use api_domain::owner::StoredOrder;
use rowlock_client::types::{Booking, BookingId, Chargeback, ChargebackOrder};
use rowlock_client::{Answered, Error, Principal, Refusal};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, RequestKey};

use crate::access::linked::{self, Linked};
use crate::app::{App, Call};
use crate::money::payment::refunds::{possibly_paid_problem, unsettled_foreign_refund};
use crate::money::payment::shares;

const ATTEMPTS_MAX: usize = 3;

/// With `provider_refused`, the caller states that a shop's provider has paid none of the refunds that are owed.
pub async fn record(
    call: &Call,
    booking: &Booking,
    order: ChargebackOrder,
    provider_refused: bool,
) -> Result<Answered<Booking>, Problem> {
    if !provider_refused {
        Box::pin(require_settled_refunds(&call.app, booking.id, &order.reference)).await?;
    }

    let seller = Principal::seller(call.caller.user);
    let done = Box::pin(mark(&call.app, booking.id, &order, seller, call.request.key())).await;
    done.map_err(|error| Problem::of_booking(error, booking))
}

async fn require_settled_refunds(app: &App, id: BookingId, reference: &str) -> Result<(), Problem> {
    let all = holders(app, id).await?;
    let is_repeat = all.iter().any(|holder| holder.part(reference).is_some());
    if is_repeat {
        return Ok(());
    }

    for Holder { order, .. } in &all {
        if let Some(number) = unsettled_foreign_refund(app, order) {
            return Err(possibly_paid_problem(order, number));
        }
    }
    Ok(())
}

pub async fn reverse(
    call: &Call,
    booking: &Booking,
    reference: &str,
) -> Result<Answered<Booking>, Problem> {
    let seller = Principal::seller(call.caller.user);
    let done = Box::pin(unmark(&call.app, booking.id, reference, seller, call.request.key())).await;
    done.map_err(|error| Problem::of_booking(error, booking))
}

/// An order that a chargeback may reach.
struct Holder {
    order: StoredOrder,
    /// The amount that a move brought; unlimited for an order that the charge paid.
    credited: u64,
}

impl Holder {
    fn part(&self, reference: &str) -> Option<&Chargeback> {
        movements::chargebacks(&self.order).find(|it| it.order.reference == reference)
    }

    fn charged_back(&self) -> u64 {
        Totals::of(&self.order).charged_back
    }

    /// Returns the money that was neither paid back, carried on nor charged back.
    fn kept(&self) -> u64 {
        let paid: u64 = movements::payments(&self.order).map(|it| it.amount).sum();
        let gone = movements::refunds(&self.order).filter(|it| !it.is_owed()).map(|it| it.amount);
        paid.saturating_sub(gone.sum()).min(self.credited).saturating_sub(self.charged_back())
    }

    /// Returns the order's share of the charge, less what the provider has paid back.
    fn share(&self) -> u64 {
        let StoredOrder { booking, ledger, .. } = &self.order;
        let paid = movements::refunds(booking)
            .filter(|it| !it.is_owed() && !it.is_at_desk() && ledger.payout(it.number).is_none());
        let given = moved_to(booking, ledger).into_iter().map(|it| it.carried.provider);
        booking.extras.charged.saturating_sub(paid.map(|it| it.amount).chain(given).sum())
    }

    /// Returns what the order takes first, and at most.
    fn room(&self, counts_payouts: bool) -> (u64, u64) {
        let (kept, at_provider) = (self.kept(), self.share().saturating_sub(self.charged_back()));
        let first = if self.order.extras.charged > 0 { kept.min(at_provider) } else { kept };
        let has_payouts = counts_payouts && !self.order.ledger.payouts.is_empty();
        (first, if has_payouts { kept.max(at_provider) } else { kept })
    }
}

async fn holders(app: &App, id: BookingId) -> Result<Vec<Holder>, Error> {
    let mut all = Vec::new();
    for paid in Box::pin(linked::sold_together(app, app.inventory.order(id).await?.value)).await? {
        let later = linked::descendants(app, &paid, |link| link.credited > 0).await?;
        all.push(Holder { order: paid, credited: u64::MAX });
        for Linked { link, order } in later {
            let order = shares::after_move(app, order).await?;
            all.push(Holder { order, credited: link.credited });
        }
    }
    Ok(all)
}

/// Returns the parts of the chargeback that are not recorded yet.
fn missing_parts(
    all: &[Holder],
    order: &ChargebackOrder,
    counts_payouts: bool,
) -> Result<Vec<(BookingId, u64)>, Error> {
    let refuse = |code, limit| {
        Err(Error::Refused(Refusal {
            code,
            limit,
            seats: Vec::new(),
            detail: String::new(),
            at: None,
        }))
    };
    let known: Vec<_> = all.iter().filter_map(|it| it.part(&order.reference)).collect();
    let recorded: u64 = known.iter().map(|it| it.order.amount).sum();
    let open = all.iter().filter(|it| it.part(&order.reference).is_none());
    let open: Vec<_> = open.map(|it| (it.order.id, it.room(counts_payouts))).collect();
    let sum = |of: fn(&Holder) -> u64| all.iter().map(of).sum::<u64>();
    let disputable =
        sum(Holder::kept).max(sum(Holder::share).saturating_sub(sum(Holder::charged_back)));
    let limit = disputable.min(open.iter().map(|(_, (_, most))| most).sum());
    let rest = order.amount.saturating_sub(recorded);
    let is_another = |it: &&Chargeback| {
        (&it.order.reason, it.order.void) != (&order.reason, order.void)
            || (rest > 0 && (limit == 0 || it.reversed_ms.is_some()))
    };
    if recorded > order.amount || known.iter().any(is_another) {
        return refuse(ErrorCode::IdempotencyKeyReused, 0);
    }
    if rest > limit {
        return refuse(ErrorCode::ChargebackTooMuch, recorded + limit);
    }
    // In proportion, so that a partial chargeback reaches all tickets, as it does without a move.
    let mut weights: u64 = open.iter().map(|(_, (first, _))| first).sum();
    let (mut within, mut beyond) = (rest.min(weights), rest.saturating_sub(weights));
    let parts = open.into_iter().map(|(id, (first, most))| {
        let part = u128::from(within) * u128::from(first) / u128::from(weights.max(1));
        let (part, more) = (u64::try_from(part).unwrap_or(first), beyond.min(most - first));
        (within, weights, beyond) = (within - part, weights - first, beyond - more);
        (id, part + more)
    });
    Ok(parts.filter(|&(_, amount)| amount > 0).collect())
}

/// Records a chargeback of the payment of booking `id`, and returns that booking.
pub(crate) async fn mark(
    app: &App,
    id: BookingId,
    order: &ChargebackOrder,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let inventory = &app.inventory;
    let mark_parts = || async {
        let all = holders(app, id).await?;
        if all.len() == 1 {
            return inventory.mark_chargeback(id, order.clone(), by, key).await;
        }
        let version = inventory.cluster_version(inventory.shard_of(id.slot())).await?;
        for (holder, amount) in missing_parts(&all, order, version >= ClusterVersion::V3)? {
            inventory
                .mark_chargeback(holder, ChargebackOrder { amount, ..order.clone() }, by, key)
                .await?;
        }
        inventory.booking(id).await
    };
    for _ in 1..ATTEMPTS_MAX {
        match mark_parts().await {
            Err(error) if error.code() == Some(ErrorCode::ChargebackTooMuch) => {}
            done => return done,
        }
    }
    mark_parts().await
}

/// Reverses all parts of a chargeback, and returns booking `id`.
pub(crate) async fn unmark(
    app: &App,
    id: BookingId,
    reference: &str,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let mut all = holders(app, id).await?;
    all.retain(|it| it.part(reference).is_some());
    if all.iter().all(|it| it.order.id == id) {
        return app.inventory.reverse_chargeback(id, reference, by, key).await;
    }
    for holder in all {
        app.inventory.reverse_chargeback(holder.order.id, reference, by, key).await?;
    }
    app.inventory.booking(id).await
}
