//! Orders for several dates (P11): which holds can be paid together, and the steps around their one payment.

use std::time::Duration;

use api_base::money::Amount;
use api_base::problem::Problem;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::places::places;
use futures_util::future::try_join_all;
use rowlock_client::combined::{BOOKINGS_MAX, CombinedOrder, JoinError, OrderShare};
use rowlock_client::key::request_key;
use rowlock_client::types::{Booking, BookingState, DirectSale, Tender};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::find;
use crate::app::App;

/// The field of a request that names the other bookings.
pub const FIELD: &str = "withBookingIds";

/// Limit of the times that one request begins again after a collision.
const COLLISIONS_MAX: u32 = 2;
/// After a collision, a request waits this long for each booking of its order that is lower than its lead.
const COLLISION_PAUSE: Duration = Duration::from_millis(50);
/// Limit of the further pauses in which it waits for the other request to give the bookings up.
const COLLISION_POLLS_MAX: u32 = 20;

/// Refuses too many other bookings, before any is read.
pub fn check_count(others: usize) -> Result<(), Problem> {
    if others >= BOOKINGS_MAX {
        return Err(Problem::field(
            FIELD,
            format!("must have at most {} bookings", BOOKINGS_MAX - 1),
        ));
    }
    Ok(())
}

/// Refuses holds that can't be one order. The caller checks the right to each.
pub async fn check(app: &App, lead: &Booking, parts: &[Booking]) -> Result<(), Problem> {
    for (at, part) in parts.iter().enumerate() {
        let email = buyer_email(part);
        let fault = if parts[..at].iter().chain([lead]).any(|other| other.event == part.event) {
            "has a second booking of one event; put its places into one hold"
        } else if part.currency != lead.currency {
            "has a booking in another currency"
        } else if find::organiser_of_event(app, part.event).await?
            != find::organiser_of_event(app, lead.event).await?
        {
            "has a booking of another organiser"
        } else if lead.state == BookingState::Held
            && (email != buyer_email(lead) || (email.is_none() && part.user != lead.user))
        {
            "has a booking for another buyer; give all the same email address"
        } else {
            continue;
        };
        return Err(Problem::field(FIELD, fault).with("bookingId", json!(part.id.to_string())));
    }
    Ok(())
}

pub fn shares(lead: &Booking, parts: &[Booking]) -> Vec<OrderShare> {
    [lead]
        .into_iter()
        .chain(parts)
        .map(|booking| OrderShare::new(booking.id, booking.total))
        .collect()
}

pub fn total(lead: &Booking, parts: &[Booking]) -> u64 {
    parts.iter().fold(lead.total, |sum, part| sum.saturating_add(part.total))
}

pub(crate) fn amount_mismatch(total: u64, currency: &str) -> Problem {
    let what =
        format!("the booking costs {} {currency}", api_base::money::decimal(total, currency));
    Problem::new(ErrorCode::AmountMismatch, what)
        .with("totalAmount", json!(Amount::new(total, currency)))
        .with("totalMinor", json!(total))
        .with("currency", json!(currency))
}

/// Refuses a booking that has other places or another buyer than the customer saw.
pub(super) fn check_unchanged(shown: &Booking, now: &Booking) -> Result<(), Problem> {
    let tickets = |booking| places(booking).map(|place| (place.kind, place.ticket_type));
    if tickets(shown).eq(tickets(now)) && shown.extras.buyer == now.extras.buyer {
        return Ok(());
    }

    let detail = "the order has changed, and nothing was charged; check it, and pay again";
    Err(Problem::new(ErrorCode::BookingStateConflict, detail))
}

/// Returns the order that a booking leads; `None` also if it can't be read.
pub(super) async fn led_by(app: &App, booking: &Booking) -> Option<CombinedOrder> {
    booking.extras.money.as_ref()?;
    app.inventory.order(booking.id).await.ok()?.value.as_lead().cloned()
}

/// Reserves the parts of an attempt, as they were `shown`. Otherwise fails the attempt, and names the booking.
pub(super) async fn join(
    app: &App,
    order: &CombinedOrder,
    shown: &[Booking],
) -> Result<(), Problem> {
    let joined = app.inventory.join_parts(order).await.map_err(|JoinError { booking, error, .. }| {
        let Some(part) = shown.iter().find(|part| part.id == booking && error.code().is_some()) else {
            let detail = "not all dates could be reserved for the payment; nothing was charged; send it again";
            return Problem::new(ErrorCode::Unavailable, detail).after_side_effect();
        };

        let mut problem = Problem::of_booking(error, part);
        problem.detail = format!("{}: {}", booking.reference(), problem.detail);
        problem.with("bookingId", json!(booking.to_string()))
    })?;

    // A part could be changed until it joined the payment, so the comparison comes afterwards.
    let mut pairs =
        joined.iter().filter_map(|now| Some((shown.iter().find(|part| part.id == now.id)?, now)));
    let unchanged = pairs.try_for_each(|(shown, now)| check_unchanged(shown, now));
    abort_unless(app, order, unchanged).await
}

/// Counts the collisions of one request. Two requests collide if they pay for the same holds at once with different leads:
/// each finds the other's lead in payment, and both fail their attempts.
#[derive(Debug, Default)]
pub(super) struct Collisions(u32);

impl Collisions {
    /// Waits until an order whose [`join`] has failed may begin again, or else returns that `problem`. The request with the
    /// lower lead begins first, and the other then finds its own lead in payment.
    pub(super) async fn wait_for_retry(
        &mut self,
        app: &App,
        order: &CombinedOrder,
        problem: Problem,
    ) -> Result<(), Problem> {
        if problem.code() != ErrorCode::PaymentInProgress || self.0 == COLLISIONS_MAX {
            return Err(problem);
        }
        self.0 += 1;

        let lower = order.parts().filter(|part| part.booking < order.lead).count();
        tokio::time::sleep(COLLISION_PAUSE * u32::try_from(lower).unwrap_or(0)).await;

        for _ in 0..COLLISION_POLLS_MAX {
            let reads = Vec::from_iter(
                order.shares.iter().map(|share| Box::pin(app.inventory.booking(share.booking))),
            );
            let Ok(found) = try_join_all(reads).await else { break };
            if found.iter().all(|booking| booking.value.state == BookingState::Held) {
                return Ok(());
            }

            let may_become_free = |booking: &Booking| match booking.state {
                BookingState::Paying => booking.id != order.lead,
                state => state == BookingState::Held,
            };
            if !found.iter().all(|booking| may_become_free(&booking.value)) {
                break;
            }
            tokio::time::sleep(COLLISION_PAUSE).await;
        }
        Err(problem)
    }
}

async fn abort_unless<T>(
    app: &App,
    order: &CombinedOrder,
    result: Result<T, Problem>,
) -> Result<T, Problem> {
    if result.is_err() {
        // If the abort fails, the reconciler ends the attempt.
        drop(Box::pin(app.inventory.abort_order(order)).await);
    }
    result
}

/// Checks that the lead's payment is for these parts, and sells them if it has succeeded.
pub(super) async fn finish(app: &App, lead: &Booking, parts: &[Booking]) -> Result<(), Problem> {
    let found = app.inventory.order(lead.id).await.map_err(|_| Error::Unknown)?.value;
    match found.as_lead().filter(|order| order.has_bookings(&shares(lead, parts))) {
        Some(order) => {
            Ok(app.inventory.settle_parts(order).await.map(drop).map_err(|_| Error::Unknown)?)
        }
        None if found.state.was_sold() => Err(Problem::new(
            ErrorCode::BookingStateConflict,
            "the booking is paid, but not together with these bookings; read each, and pay for those that are left",
        )),
        None => Err(Problem::new(
            ErrorCode::PaymentInProgress,
            "the booking is being paid, but not together with these bookings",
        )),
    }
}

/// Sells all holds without a provider. A repeat is recognised by its bookings and its sale, and finishes what is left.
pub(crate) async fn sell(
    app: &App,
    (lead, parts): (&Booking, &[Booking]),
    sale: DirectSale,
    principal: Principal,
) -> Result<Answered<Booking>, Problem> {
    // The request's journal would answer the commands of a new payment attempt like those of a failed one.
    let app = &app.without_record();
    let inventory = &app.inventory;
    let shares = shares(lead, parts);
    let of_lead = |error| Problem::of_booking(error, lead);

    let mut found: StoredOrder = inventory.order(lead.id).await?.value;
    let total = total(lead, parts);
    if !found.state.was_sold() && sale.tender != Tender::Complimentary && sale.amount != total {
        return Err(amount_mismatch(total, &lead.currency));
    }

    let mut collisions = Collisions::default();
    let order = loop {
        if found.as_lead().is_none_or(|order| !order.has_bookings(&shares)) {
            found = inventory
                .begin_order(lead.id, &shares, principal, request_key())
                .await
                .map_err(of_lead)?
                .value;
        }

        let order = found.as_lead().cloned().ok_or(Error::Unknown)?;
        if order.prepared {
            // An earlier release may have prepared a renewal without comparing its dates. Joining again does only that.
            let is_renewal = found.ledger.season.as_ref().is_some_and(|record| record.renewal);
            if is_renewal && order.payment.is_none() {
                Box::pin(join(app, &order, parts)).await?;
            }
            break order;
        }
        abort_unless(app, &order, check_unchanged(lead, &found)).await?;
        let Err(problem) = Box::pin(join(app, &order, parts)).await else { break order };

        Box::pin(collisions.wait_for_retry(app, &order, problem)).await?;
        found = inventory.order(lead.id).await?.value;
    };

    let sold = inventory.sell_order(lead.id, order.attempt, sale, principal, request_key()).await;
    let sold = sold.map_err(|error| of_lead(error).after_side_effect())?;
    inventory.settle_parts(&order).await.map_err(|_| Error::Unknown)?;
    Ok(sold.map(|order| order.booking))
}
