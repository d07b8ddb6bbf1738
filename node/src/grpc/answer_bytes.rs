//! Writes the most frequent answers in their protobuf encoding: bookings and refusals.
//!
//! Building a generated message allocates for each id, and prost measures it again at each level of nesting. This takes
//! one pass over the borrowed answer, and gives the same bytes. Every struct is destructured in full, so a new field
//! fails to compile until it is handled here.

use rowlock_types::{BookingView, Refusal, Reply};

use crate::base::change_bytes::Writer;
use crate::group::{Answer, Body, Position};

/// Appends the fields of the `Answer` message to `out`. Returns false if the answer needs its generated message; the
/// appended bytes are then incomplete.
pub fn answer_bytes(answer: &Answer, out: &mut Vec<u8>) -> bool {
    let Answer { id, at, body } = answer;
    let mut out = Writer(out);

    out.number(1, *id);
    if let Some(at) = at {
        out.message(2, |out| write_position(at, out));
    }

    let mut is_complete = true;
    match body {
        Body::Reply(Reply::Booking(booking)) => out.message(5, |out| {
            out.message(2, |out| is_complete = write_booking(booking, out));
        }),
        Body::Refusal(Refusal { code, seats, limit, detail }) => out.message(7, |out| {
            out.number(1, code.number());
            out.numbers(2, seats.as_slice());
            out.number(3, *limit);
            out.text(4, detail);
        }),
        Body::Reply(_) | Body::Found(_) | Body::Retry(_) => is_complete = false,
    }
    is_complete
}

fn write_position(at: &Position, out: &mut Writer<'_>) {
    let Position {
        shard,
        term,
        index,
        offset,
        revision,
        log_time_ms,
        first_index,
        queued_us,
        applied_us,
        age_ms,
    } = *at;

    out.number(1, shard.0);
    out.number(2, term);
    out.number(3, index);
    out.number(4, offset);
    out.number(5, revision);
    out.number(6, log_time_ms);
    out.number(7, first_index);
    out.number(8, queued_us);
    out.number(9, applied_us);
    out.optional(10, age_ms);
}

/// Returns false, and writes nothing, if the booking has ticket types or a field that is a message.
fn write_booking(view: &BookingView, out: &mut Writer<'_>) -> bool {
    let BookingView {
        booking,
        event,
        user,
        state,
        seats,
        prices,
        total,
        currency,
        created_ms,
        expires_ms,
        payment_deadline_ms,
        attempt,
        intent,
        confirmed_ms,
        decline_reason,
        areas,
        gone,
        numbers,
        types,
        extended,
        refunds,
        tickets,
        voids,
        money,
        ledger,
        waiter,
        discount,
        fees,
        taxes,
        promotion,
        channel,
        refund_policy,
        charged,
        buyer,
        desk,
        access,
        purchase,
        pending_change,
        risk,
    } = view;

    let is_flat = areas.is_empty()
        && types.is_empty()
        && refunds.is_empty()
        && tickets.is_empty()
        && voids.is_empty()
        && taxes.is_empty()
        && money.is_none()
        && ledger.is_none()
        && refund_policy.is_none()
        && buyer.is_none()
        && access.is_none()
        && purchase.is_none()
        && pending_change.is_none()
        && risk.is_none();
    if !is_flat {
        return false;
    }

    out.id(1, booking.0);
    out.id(2, event.0);
    out.id(3, user.0);
    out.state(4, *state);
    out.numbers(5, seats.as_slice());
    out.numbers(6, prices.as_slice());
    out.number(7, *total);
    out.text(8, &String::from_utf8_lossy(currency));
    out.number(9, *created_ms);
    out.number(10, *expires_ms);
    out.number(11, *payment_deadline_ms);
    out.number(12, *attempt);
    out.text(13, intent);
    out.number(14, *confirmed_ms);
    out.text(15, decline_reason);
    out.numbers(17, gone.as_slice());
    out.number(18, *extended);
    out.number(65, *desk);
    out.optional(300, *waiter);
    out.numbers(321, numbers.as_slice());
    out.number(340, *discount);
    out.number(341, *fees);
    out.text(342, promotion);
    out.text(343, channel);
    out.number(345, *charged);
    true
}
