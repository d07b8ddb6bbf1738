//! Sales without a payment provider: free bookings, complimentary tickets, and payments at the
//! desk.

use api_base::problem::Problem;
use rowlock_client::types::{Booking, Buyer, Cart, EventId, EventMoney};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

use crate::access::order::OrderAccess;
use crate::access::{Permission, find};
use crate::app::{App, Call};
use crate::fields::{CODE_BYTES_MAX, check_text};
use crate::money::payment::combined;
use crate::money::tender::{NewSale, TenderKind};
use crate::orders::holds::{NewHold, with_metrics};
use crate::orders::{buyer_details, buyers};
use crate::seasons;
use crate::terms::codes;

/// Holds places for the organiser, with the caller as the clerk.
pub async fn hold(
    call: &Call,
    event: EventId,
    cart: Cart,
    code: Option<&str>,
    buyer: Option<Buyer>,
    without_fees: bool,
) -> Result<NewHold, Problem> {
    let Call { app, caller, request } = call;
    code.map_or(Ok(()), |code| check_text("accessCode", code, CODE_BYTES_MAX))?;
    // Load the layout before the hold: a failure afterwards would wrongly report that nothing was
    // done.
    let mut layout = find::layout_of(app, event).await?;
    let (code, seller) = (code.unwrap_or_default(), caller.user);
    let attempt = async {
        let (desk, key) = (&app.inventory, request.key());
        let held = desk.hold_at_desk(event, cart.clone(), code, seller, key).await;
        let Err(refused) = held else { return held };
        match codes::code_for_retry(app, event, code, request, &refused).await? {
            Some((code, key)) => desk.hold_at_desk(event, cart, &code, seller, key).await,
            None => Err(refused),
        }
    };
    let mut held = with_metrics(app, caller, event, attempt).await?;
    if !layout.covers(&held.value) {
        layout = Box::pin(find::layout_for(app, &held.value)).await?;
    }
    if without_fees {
        held.value = Box::pin(waive_fees(call, &held.value)).await?;
    }
    if let Some(buyer) = buyer {
        buyer_details::set_on_new_hold(call, &held, buyer).await?;
    }
    Ok(NewHold { held, layout, order_token: None })
}

/// Takes the fees off a new hold. If the answer is unknown, a repeat of the request finds the hold and comes here again.
async fn waive_fees(Call { app, request, .. }: &Call, held: &Booking) -> Result<Booking, Problem> {
    match app.inventory.waive_fees(held.id, held.user, request.step_key()).await {
        Ok(waived) => Ok(waived.value),
        Err(error) => {
            if matches!(error, Error::Refused(_)) {
                // If the release fails, the hold expires by itself.
                drop(app.inventory.release(held.id, held.user, request.step_key()).await);
            }
            Err(error.into())
        }
    }
}

/// Confirms a hold without a payment provider. Customers may do that only if it is free.
pub async fn sell(
    call: &Call,
    access: OrderAccess,
    mut sale: NewSale,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let needs_staff = sale.tender != TenderKind::Free;
    let (found, is_staff) = access.resolve(needs_staff)?;
    let mut booking = found.value.booking;
    if needs_staff && !is_staff {
        return Err(Permission::Sell.not_allowed());
    }
    combined::check_count(sale.others.len())?;
    let mut parts = Vec::new();
    for id in std::mem::take(&mut sale.others) {
        let (found, may_sell) = Box::pin(OrderAccess::find(app, &id, caller, Permission::Sell))
            .await?
            .resolve(is_staff)?;
        if is_staff && !may_sell {
            return Err(Permission::Sell.not_allowed());
        }
        parts.push(found.value.booking);
    }
    if parts.is_empty() {
        parts = Box::pin(seasons::holds::parts_to_pay(app, &mut booking)).await?;
    }
    combined::check(app, &booking, &parts).await?;
    let sale = sale.validate(&booking)?;
    if !is_staff {
        for hold in [&booking].into_iter().chain(&parts) {
            buyers::before_purchase(call, hold).await?;
        }
    }
    let principal = caller.principal(is_staff);
    if !parts.is_empty() {
        return Box::pin(combined::sell(app, (&booking, &parts), sale, principal)).await;
    }
    let sold = app.inventory.confirm_direct(booking.id, sale, principal, request.key()).await;
    sold.map_err(|error| match error.code() {
        Some(ErrorCode::BookingNotFound) => Problem::booking_not_found(),
        Some(_) | None => Problem::of_booking(error, &booking),
    })
}

/// Returns an event's revenue and refunds, and the total of its imported orders.
pub async fn revenue(app: &App, event: EventId) -> Result<Answered<EventMoney>, Error> {
    app.inventory.event_money(event).await
}
