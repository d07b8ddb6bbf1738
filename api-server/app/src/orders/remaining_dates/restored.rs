//! Marks the dates of a refund or an exchange, and finishes one that a restore has divided ([`dates_change`]).
//!
//! The missed dates get an operation of their own. The code handles these cases:
//! - The restore has kept the first operation: that is finished first.
//! - The provider has paid a refund that the restore lost: it is recorded first, so its date is not refunded again.
//! - Staff have refunded or exchanged a missed date since, or its ticket was used: it stays as it is.
//! - Several servers repair at once: they derive the same key, and so share one operation.
//! - The subscription has missed the change, even if no date has: it follows last, unless staff have edited it since.
//! - The provider has paid a lost share of an amount: its repeat has the same key there, so it is not paid twice.
//! - The desk has paid the refund, the mark had no room for the shares of an amount, or a new seat is taken by now:
//!   nothing changes, and `rowctl verify` reports the purchase.

use api_base::problem::Problem;
use api_base::time;
use api_domain::purchase::{Purchase, is_part_key, part_key, refund_part};
use rowlock_client::key::request_key;
use rowlock_client::reservations::Reservation;
use rowlock_client::types::{BookingId, RequestKey, UserId};
use rowlock_client::{Error, Principal};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::booking::DATES_CHANGE;
use rowlock_facts::dates_change::{self, Date, Divided, Kind, Mark};
use rowlock_proto::ErrorCode;

use super::refund::RefundDates;
use super::reseat::ReseatDates;
use super::{Scope, ScopedDate, seats_on};
use crate::access::{find, purchases};
use crate::app::App;
use crate::money::payment::after_restore;
use crate::operations::{self, Origin, Run};
use crate::seasons::same_seats::SameSeats;
use crate::seasons::subscriptions::{follow_remaining_dates, record_followed, unfollowed_changes};

/// Returns the mark of a decision to change these bookings. A single one can't be divided, so it needs none.
/// `shares` has the amount to refund on each booking, or is empty.
pub(super) async fn mark_of(
    run: &Run,
    scope: &Scope,
    bookings: &[BookingId],
    shares: &[u64],
    (kind, decided_ms): (Kind, u64),
) -> Result<Option<Mark>, Error> {
    if bookings.len() < 2 {
        return Ok(None);
    }

    let (mut dates, mut amounts) = (Vec::new(), Vec::new());
    for (position, &id) in bookings.iter().enumerate() {
        let order = find::optional(run.app.inventory.order(id).await)?;

        // A date that has its part, from an earlier attempt of the request, would otherwise seem to await it for ever.
        let order = order.filter(|order| !dates_change::has_part(&order.value, run.key));
        if let Some(order) = order {
            dates.push(dates_change::fingerprint(&order.value));
            amounts.extend(shares.get(position).copied());
        }
    }

    let (key, by, named, given) = (run.key.0, run.by.0, scope.named, scope.given.clone());
    Ok(Some(Mark { key, by, decided_ms, kind, named, given, dates, amounts, is_skipped: false }))
}

/// Marks a date before its part, and again if it was skipped. A booking that has no room for the mark goes without.
pub(super) async fn set_mark(
    run: &Run,
    booking: BookingId,
    mark: Option<&Mark>,
    is_skipped: bool,
) -> Result<(), Error> {
    let Some(mark) = mark else { return Ok(()) };
    let app = run.app.without_record();
    let mut patch = Patch::default();

    // A former runner may get here late, and must not undo the skip that its successor has recorded.
    let mut is_skipped = is_skipped;
    if !is_skipped {
        let seen = find::optional(app.fresh_attributes(booking).await)?.unwrap_or_default();
        let stored = seen.get_or_log(DATES_CHANGE);
        is_skipped = stored.is_some_and(|it| it.key == mark.key && it.is_skipped);
        patch = patch.only_if_unchanged(DATES_CHANGE, &seen);
    }

    let mut mark = Mark { is_skipped, ..mark.clone() };
    loop {
        let patch = patch.clone().set(DATES_CHANGE, mark.clone());
        let stored = app.set_attributes(booking, patch, run.by, run.request.step_key()).await;

        // A mark without the amounts may still fit, and lets `rowctl verify` prove that the refund is divided.
        let is_too_long = stored.as_ref().is_err_and(|it| it.code() == Some(ErrorCode::Invalid));
        if !is_too_long || mark.amounts.is_empty() {
            return find::optional(stored).map(drop);
        }
        mark.amounts.clear();
    }
}

/// Finishes the changes of a purchase that a restore has divided, as far as their marks prove the decision.
pub(crate) async fn finish_divided(app: &App, purchase: &Purchase) -> Result<(), Error> {
    let ledger = &purchase.named().ledger;
    let has_parts =
        ledger.refund_keys.iter().chain(&ledger.exchange_keys).any(|&it| is_part_key(it));
    if !has_parts {
        return Ok(());
    }

    match Box::pin(finish_all(&app.for_attempt(None), purchase)).await {
        Err(problem) if problem.status().is_server_error() => {
            Err(Error::Unavailable { reason: problem.code().as_str().to_owned() })
        }
        Err(problem) => {
            let (booking, code) = (purchase.root().id, problem.code().as_str());
            tracing::info!(%booking, code, "a divided change of several dates is left to staff");
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

async fn finish_all(app: &App, purchase: &Purchase) -> Result<(), Problem> {
    Box::pin(finish_dates(app, purchase)).await?;
    Box::pin(finish_subscription(app, purchase)).await
}

async fn finish_subscription(app: &App, purchase: &Purchase) -> Result<(), Problem> {
    if unfollowed_changes(app, purchase, &[purchase.named()]).await?.is_empty() {
        return Ok(());
    }

    // An open operation changes the subscription itself.
    operations::settle(app, purchase.root().id.into()).await?;
    let purchase = purchases::read(app, purchase.named().id).await?;
    let orders = Vec::from_iter(purchase.bookings());

    for mark in unfollowed_changes(app, &purchase, &orders).await? {
        let (by, named) = (UserId(mark.by), purchases::read(app, BookingId(mark.named)).await?);
        let taken = match &mark.kind {
            Kind::Exchange { taken, .. } => taken.as_slice(),
            Kind::Amount | Kind::Tickets { .. } => &[],
        };

        Box::pin(follow_remaining_dates(app, by, &named, &mark.given, taken)).await?;
        Box::pin(record_followed(app, &purchase, &mark, by)).await?;
    }
    Ok(())
}

async fn finish_dates(app: &App, purchase: &Purchase) -> Result<(), Problem> {
    let missed = Box::pin(find_divided(app, purchase)).await?.into_iter().flat_map(|it| it.missed);
    let missed = Vec::from_iter(missed);
    if missed.is_empty() {
        return Ok(());
    }

    operations::settle(app, purchase.root().id.into()).await?;
    for id in missed {
        Box::pin(after_restore::check_booking(app, &app.inventory.booking(id).await?)).await;
    }

    for divided in Box::pin(find_divided(app, purchase)).await? {
        Box::pin(finish(app, divided)).await?;
    }
    Ok(())
}

async fn find_divided(app: &App, purchase: &Purchase) -> Result<Vec<Divided>, Error> {
    // A date's mark is enough to find its own change, and the caller comes to every date that has a part.
    let named = Date::read(&app.inventory, purchase.named().id).await?;
    if named.mark.is_none() {
        return Ok(Vec::new());
    }

    // Most purchases are whole, which their orders show without the other marks.
    let others = purchase.bookings().filter(|order| order.id != named.order.id);
    let mut dates = Vec::from_iter(others.map(|order| Date { order: order.clone(), mark: None }));
    dates.push(named);
    if dates_change::divided(&dates).is_empty() {
        return Ok(Vec::new());
    }

    for date in &mut dates {
        *date = Date::read(&app.inventory, date.order.id).await?;
    }
    Ok(dates_change::divided(&dates))
}

async fn finish(app: &App, Divided { mark, reached, missed }: Divided) -> Result<(), Problem> {
    let purchase = purchases::read(app, BookingId(mark.named)).await?;
    let same_seats = Box::pin(SameSeats::read(app, &purchase)).await?;
    let orders = Vec::from_iter(missed.iter().filter_map(|&id| purchase.booking(id)));

    let mut dates = Vec::new();
    for order in &orders {
        let seats = Box::pin(seats_on(app, &same_seats, order, &mark.given)).await?;
        let seats = (!mark.given.is_empty()).then_some(seats);
        dates.push(ScopedDate { booking: order.id.0, seats });
    }
    let organisation = app.cached_event(purchase.named().event).await?.spec.organisation;
    let scope = Scope {
        root: purchase.root().id.0,
        named: mark.named,
        organisation: organisation.map(|id| id.0),
        dates,
        given: mark.given.clone(),
    };

    // A second restore may miss other dates, which then need another operation.
    let first_key = RequestKey(mark.key);
    let key = missed.iter().fold(first_key, |key, &id| part_key(key, id));
    let origin = Origin { key, by: UserId(mark.by) };

    match mark.kind {
        Kind::Amount => {
            let Some(order) = purchase.booking(reached) else { return Ok(()) };
            let Some(part) = refund_part(order, &order.ledger, first_key) else { return Ok(()) };

            let amounts = orders.iter().map(|order| dates_change::amount_owed(&mark, order));
            let Some(amounts) = amounts.collect::<Option<Vec<u64>>>() else { return Ok(()) };

            let goal = RefundDates::of_amounts(scope, part.first.reason.to_owned(), amounts);
            operations::perform(app, origin, goal).await.map(drop)
        }
        Kind::Tickets { block } => {
            let Some(order) = purchase.booking(reached) else { return Ok(()) };
            let Some(part) = refund_part(order, &order.ledger, first_key) else { return Ok(()) };

            // Only the till's records could say what was handed over for the other dates.
            if order.ledger.payout(part.first.number).is_some() {
                return Ok(());
            }

            let goal = RefundDates::of_tickets(scope, part.first.reason.to_owned(), block);
            operations::perform(app, origin, goal).await.map(drop)
        }
        Kind::Exchange { taken, reservation } => {
            let lost = Reservation { id: reservation, begun_ms: mark.decided_ms };
            let mut new_seats = Vec::new();
            for order in &orders {
                // The restore may have kept the reservation of the lost operation, which would refuse the new one.
                let seller = Principal::seller(origin.by);
                let ended = app.inventory.end_reservation(order.id, lost, seller, request_key());
                find::optional(ended.await)?;

                let seats = Box::pin(same_seats.on(app, order.event, &taken)).await?;
                new_seats.push(seats.into_iter().collect());
            }

            let now_ms = time::now(app.inventory.booking(reached).await?.at).ms();
            let goal = ReseatDates::new(scope, taken, new_seats, now_ms);
            operations::perform(app, origin, goal).await.map(drop)
        }
    }
}
