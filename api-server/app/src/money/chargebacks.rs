//! Records and reverses chargebacks. `api_domain::purchase` spreads each over the orders that hold its money.
//!
//! The code handles these failures:
//! - The server dies between two orders: the request or webhook is repeated, and spreads the rest over the others.
//! - Two servers record it at once: both compute the same parts, and an order takes a reference once.
//! - A move is under way: it is finished first. If one begins meanwhile, the old order refuses, and all are read again.
//! - The desk has paid out some of the money: that part is recorded too.
//! - Another order has taken a part: a reversal reaches it through its shift, after the givers have stopped giving.
//! - A shop has paid a refund, and not settled it: the chargeback is refused. It would cut that refund, and its reversal
//!   would make the shop pay again under a new key.

use api_base::problem::Problem;
use api_domain::movements::chargebacks;
use api_domain::purchase::{Purchase, PurchaseChange};
use rowlock_client::types::{Booking, BookingId, ChargebackOrder};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::{ErrorCode, RequestKey};

use crate::access::purchases;
use crate::app::{App, Call};
use crate::money::payment::chargeback_shifts;
use crate::money::payment::refunds::{
    owes_refund, pay_owed, possibly_paid_problem, unsettled_foreign_refund,
};
use crate::money::payment::unfinished::settled_purchase;
use crate::purchase;

const ATTEMPTS_MAX: usize = 3;

/// With `provider_refused`, the caller states that a shop's provider has paid none of the refunds that are owed.
pub async fn record(
    call: &Call,
    booking: &Booking,
    order: ChargebackOrder,
    provider_refused: bool,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let purchase = read(app, booking.id).await?;
    if !provider_refused {
        require_settled_refunds(app, &purchase, &order.reference)?;
    }

    let seller = Principal::seller(caller.user);
    let done = Box::pin(mark_purchase(app, purchase, &order, seller, request.key())).await;
    done.map_err(|error| Problem::of_booking(error, booking))
}

fn require_settled_refunds(app: &App, purchase: &Purchase, reference: &str) -> Result<(), Problem> {
    let mut parts = purchase.holding_payment().flat_map(|order| chargebacks(order));
    let is_repeat = parts.any(|part| part.order.reference == reference);
    if is_repeat {
        return Ok(());
    }

    for order in purchase.holding_payment() {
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

pub(crate) async fn read(app: &App, id: BookingId) -> Result<Purchase, Error> {
    Box::pin(settled_purchase(app, app.inventory.order(id).await?.value)).await
}

/// Applies a change, and returns booking `id`.
pub(crate) async fn apply(
    app: &App,
    id: BookingId,
    change: PurchaseChange,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let applied = purchase::apply(app, change, key).await;
    match (&applied.failure, applied.booking(id)) {
        (None, Some(named)) => Ok(named.clone()),
        (None, None) => app.inventory.booking(id).await.map_err(|_| Error::Unknown),
        (Some((_, error)), _)
            if applied.outcomes.is_empty() || matches!(error, Error::Refused(_)) =>
        {
            Err(error.clone())
        }
        (Some(_), _) => Err(Error::Unknown),
    }
}

/// Records a chargeback of the payment of booking `id`, and returns that booking.
pub(crate) async fn mark(
    app: &App,
    id: BookingId,
    order: &ChargebackOrder,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let purchase = read(app, id).await?;
    Box::pin(mark_purchase(app, purchase, order, by, key)).await
}

/// Like [`mark`], for the named booking of a purchase that was just read.
async fn mark_purchase(
    app: &App,
    mut purchase: Purchase,
    order: &ChargebackOrder,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let id = purchase.named().id;
    for _ in 1..ATTEMPTS_MAX {
        match mark_parts(app, &purchase, order, by, key).await {
            Err(error) if error.code() == Some(ErrorCode::ChargebackTooMuch) => {}
            done => return done,
        }
        purchase = read(app, id).await?;
    }
    mark_parts(app, &purchase, order, by, key).await
}

async fn mark_parts(
    app: &App,
    purchase: &Purchase,
    order: &ChargebackOrder,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let change = purchase.charge_back(order, by).map_err(Error::Refused)?;
    apply(app, purchase.named().id, change, key).await
}

/// Reverses all parts of a chargeback, and returns booking `id`.
async fn unmark(
    app: &App,
    id: BookingId,
    reference: &str,
    by: Principal,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let purchase = read(app, id).await?;
    let named = apply(app, id, purchase.reverse_chargeback(reference, by), key).await?;

    if purchase.holding_payment().count() == 1 {
        return Ok(named);
    }

    // A shift may have begun since the first read.
    let shifted = async {
        let purchase = purchases::read(app, id).await?;
        Box::pin(chargeback_shifts::shift(app, purchase)).await
    };
    let purchase = shifted.await.map_err(|_| Error::Unknown)?;

    // The reconciler would look at refunds that were withheld only once an hour.
    let owing: Vec<_> = purchase.holding_payment().filter(|order| owes_refund(order)).collect();
    for order in owing {
        if let Ok(now) = app.inventory.booking(order.id).await {
            let _work = app.running_payments.enter(order.id);
            Box::pin(pay_owed(app, &now.value)).await;
        }
    }
    Ok(named.map(|_| purchase.named().booking.clone()))
}
