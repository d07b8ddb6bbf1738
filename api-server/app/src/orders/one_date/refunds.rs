//! Decides a refund or a return of one booking, and pays it.

use api_base::problem::Problem;
use api_domain::purchase::{DateCommand, has_links};
use rowlock_client::Answered;
use rowlock_client::ledger::Ledger;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::Booking;
use rowlock_proto::ErrorCode;

use crate::access::order::OrderAccess;
use crate::access::purchases;
use crate::app::Call;
use crate::money::payment::after_restore;
use crate::money::payment::refunds::{
    cut_desk_refunds, pay_out, pay_out_unlinked, require_undisputed,
};
use crate::money::receipts;
use crate::orders::pending_changes::current_order;
use crate::purchase::apply_to_date;

/// Refunds places or an amount. For a customer this is a return, under the refund policy.
pub async fn refund(
    call: &Call,
    access: OrderAccess,
    order: BookingRefund,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    // Only `Client::refund_booking` can carry out these options.
    let has_options = order.amount != 0 || order.include_used || order.paid.is_some();
    let needs_staff = order.block || has_options;
    let (found, is_staff) = access.resolve(needs_staff)?;
    let found = Box::pin(current_order(call, found)).await?;
    let is_linked = has_links(&found.value.booking, &found.value.ledger);
    let is_repeat =
        app.was_applied(request.key()) || found.value.ledger.refund_keys.contains(&request.key());
    let found = found.map(|order| order.booking);
    after_restore::check_booking(app, &found).await;
    let booking = &found.value;
    if needs_staff && !is_staff {
        let detail = "only organisers can set block, amount, includeUsed and tender";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    if order.amount != 0 && !is_repeat {
        // The receipt of the sale lists the price as it was before.
        receipts::store_due(app, found.value.id).await?;
    }
    // A chargeback that came after the refund must not refuse its repeat.
    if order.paid.is_some() && is_linked && !is_repeat {
        require_undisputed(&purchases::read(app, booking.id).await?, booking.id)?;
    }

    let command = if has_options {
        DateCommand::Refund(order)
    } else {
        let BookingRefund { places, seats, reason, block, .. } = order;
        match is_staff {
            true => DateCommand::RefundPlaces { places, seats, reason, block },
            false => DateCommand::Return { places, seats, reason },
        }
    };
    let decided =
        apply_to_date(app, booking.id, command, caller.principal(is_staff), request.key()).await;
    let decided = decided.map_err(|error| Problem::of_booking(error, booking))?;

    if !is_linked {
        return Ok(Box::pin(pay_out_unlinked(app, booking, decided.booking)).await);
    }
    let mut after = pay_out(app, booking, decided.booking).await;
    cut_desk_refunds(app, &mut after.value).await;
    Ok(after)
}

/// Returns places of the caller's booking under its refund policy, even if the caller manages the event.
pub async fn return_places(
    call: &Call,
    (booking, ledger): (&Booking, &Ledger),
    places: &[u32],
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    if has_links(booking, ledger) {
        let found = app.inventory.order(booking.id).await?;
        Box::pin(current_order(call, found)).await?;
    }

    let command =
        DateCommand::Return { places: places.to_vec(), seats: Vec::new(), reason: String::new() };
    let decided = apply_to_date(app, booking.id, command, caller.user.into(), request.key()).await;
    let decided = decided.map_err(|error| Problem::of_booking(error, booking))?;
    Ok(pay_out(app, booking, decided.booking).await)
}
