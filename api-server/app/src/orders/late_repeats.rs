//! Recognises the repeat of a refund or an exchange that the request journal has forgotten (P4).
//!
//! A booking keeps the key and the fingerprint of each such command for good, but no query returns them. So this code
//! sends commands that can't have an effect:
//! - An impossible command is refused as `idempotency-key-reused` exactly if its key was used.
//! - Under a used key, the original command succeeds, and any other is refused.
//!
//! None of them is recorded as a step, or the journal would take it for a part of the request.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::movements;
use api_domain::owner::StoredOrder;
use api_domain::purchase::{DateCommand, Purchase, RemainingDate, impossible_refund, part_key};
use rowlock_client::moves::RefundKind;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{BookingId, Cart, ExchangeOrder, RequestKey};
use rowlock_client::{Error, Principal};
use rowlock_proto::ErrorCode;

use crate::app::Call;
use crate::purchase::apply_to_date;
use crate::seasons::same_seats::SameSeats;

/// The command that may have made one of a booking's refunds.
struct Part {
    command: BookingRefund,
    /// The seats that the refund has freed.
    seats: Vec<u32>,
}

/// Refuses unless the refunds under the request's key are all that `order` asks for. `given` are its seats, in the plan
/// of the named booking.
///
/// An interrupted request is refused too, since it can't be told from one that asks for more.
pub(super) async fn require_same_refund(
    call: &Call,
    purchase: &Purchase,
    dates: &[RemainingDate],
    (same_seats, given): (&SameSeats, &[u32]),
    order: &BookingRefund,
) -> Result<(), Problem> {
    let mut parts = BTreeMap::new();
    for booking in purchase.bookings().collect::<Vec<_>>() {
        let Some(part) = Box::pin(find_part(call, booking, order)).await? else { continue };

        if !given.is_empty() {
            let asked = Box::pin(same_seats.on(&call.app, booking.event, given)).await?;
            let freed = Box::pin(same_seats.own_seats(&call.app, booking, &part.seats)).await?;
            let has_only_seats = part.seats.len() == part.command.places.len();
            if !has_only_seats || freed.iter().any(|&seat| !asked.contains(&Some(seat))) {
                return Err(Problem::key_reused());
            }
        }
        parts.insert(booking.id, part);
    }

    let is_complete = if order.amount == 0 {
        dates.iter().all(|date| {
            let freed = parts.get(&date.order.id).map(|part| part.seats.as_slice());
            !date.has_more_to_refund(order, freed.unwrap_or_default())
        })
    } else {
        parts.values().map(|part| part.command.amount).sum::<u64>() == order.amount
    };
    if is_complete && !parts.is_empty() { Ok(()) } else { Err(Problem::key_reused()) }
}

/// Returns the booking's part of the request, if it has had one. Refuses if that had other options than `order`.
async fn find_part(
    call: &Call,
    booking: &StoredOrder,
    order: &BookingRefund,
) -> Result<Option<Part>, Problem> {
    let key = part_key(call.request.key(), booking.id);
    let is_refunded = movements::refunds(booking).next().is_some();
    if !is_refunded || !has_refund_under(call, booking.id, key).await? {
        return Ok(None);
    }

    // The key is used, so none of these can refund anything.
    for part in possible_parts(booking, order) {
        let command = DateCommand::Refund(part.command.clone());
        if send(call, booking.id, command, key).await?.is_none() {
            return Ok(Some(part));
        }
    }
    Err(Problem::key_reused())
}

/// Rebuilds the commands with which `order` would have made the booking's refunds.
fn possible_parts(booking: &StoredOrder, order: &BookingRefund) -> Vec<Part> {
    let kind = if order.amount == 0 { RefundKind::Places } else { RefundKind::Amount };

    let mut parts = Vec::new();
    for decision in movements::decisions(booking, &booking.ledger) {
        if decision.kind != kind || decision.first.reason != order.reason {
            continue;
        }

        let mut command = order.clone();
        command.seats.clear();
        command.places = decision.first.places(&booking.ledger).to_vec();
        if order.amount != 0 {
            command.amount = decision.amount();
        }

        let freed = decision.places.iter().flatten().filter(|place| place.is_seat);
        parts.push(Part { command, seats: freed.map(|place| place.index).collect() });
    }
    parts
}

/// True if one of the booking's refunds was made under `key`.
pub(super) async fn has_refund_under(
    call: &Call,
    booking: BookingId,
    key: RequestKey,
) -> Result<bool, Error> {
    let probe = DateCommand::Refund(impossible_refund(""));
    Ok(send(call, booking, probe, key).await? == Some(ErrorCode::IdempotencyKeyReused))
}

/// True if a booking has had an exchange under the request's key, and has `seats`. Those are of the named booking's plan.
pub(super) async fn was_reseated(
    call: &Call,
    purchase: &Purchase,
    same_seats: &SameSeats,
    seats: &[u32],
) -> Result<bool, Error> {
    for booking in purchase.buyers_dates().collect::<Vec<_>>() {
        let found = Box::pin(same_seats.on(&call.app, booking.event, seats)).await?;
        let own: Vec<u32> =
            found.into_iter().flatten().filter(|seat| booking.seats.contains(seat)).collect();
        if own.len() != seats.len() {
            continue;
        }

        // No booking has a place with this number.
        let take = Cart { seats: own, ..Cart::default() };
        let impossible = ExchangeOrder { give: vec![u32::MAX], take, ..ExchangeOrder::default() };
        let probe = DateCommand::Exchange {
            event: booking.event,
            order: Box::new(impossible),
            shared_channels: Vec::new(),
        };

        let key = part_key(call.request.key(), booking.id);
        if send(call, booking.id, probe, key).await? == Some(ErrorCode::IdempotencyKeyReused) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the code with which the cluster refuses the command, or `None` if it succeeds.
async fn send(
    call: &Call,
    booking: BookingId,
    command: DateCommand,
    key: RequestKey,
) -> Result<Option<ErrorCode>, Error> {
    let app = call.app.for_attempt(None);
    match apply_to_date(&app, booking, command, Principal::seller(call.caller.user), key).await {
        Ok(_) => Ok(None),
        Err(Error::Refused(refusal)) => Ok(Some(refusal.code)),
        Err(error) => Err(error),
    }
}
