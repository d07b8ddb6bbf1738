//! Exchanges places of a booking for others.

use api_base::problem::Problem;
use api_domain::places::place_count;
use api_domain::purchase::DateCommand;
use rowlock_client::types::{Booking, BookingState, Cart, EventId, ExchangeOrder};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::{ErrorCode, RequestKey};

use super::exchange_types;
use crate::access::order::OrderAccess;
use crate::access::{self, Permission, sold_by};
use crate::app::{App, Call};
use crate::identity::caller::Caller;
use crate::identity::scopes::Scope;
use crate::money::payment::refunds;
use crate::money::receipts;
use crate::money::tender::NewSale;
use crate::orders::buyers::{GuestPlaces, cart_size};
use crate::orders::pending_changes::current_order;
use crate::purchase::{Outcome, apply_to_date};
use crate::seasons::stock;

/// Returns the number of places that the booking has after the exchange.
fn places_after(booking: &Booking, order: &ExchangeOrder) -> u32 {
    let kept = match u32::try_from(order.give.len() + order.give_seats.len()).unwrap_or(u32::MAX) {
        0 => 0,
        named => place_count(booking).saturating_sub(named),
    };
    kept.saturating_add(cart_size(&order.take))
}

/// Returns true if the exchange gives back more places of a paid booking than it takes, which amounts to a refund.
fn reduces_places(booking: &Booking, order: &ExchangeOrder) -> bool {
    booking.state == BookingState::Confirmed && places_after(booking, order) < place_count(booking)
}

/// Returns true if the caller manages the event and, for an API key, has the refund scope.
async fn can_refund(app: &App, caller: &Caller, event: EventId) -> Result<bool, Problem> {
    let is_in_scope = caller.scopes.as_ref().is_none_or(|may| may.contains(&Scope::RefundsWrite));
    Ok(is_in_scope && access::is_allowed_for_event(app, caller, Permission::Manage, event).await?)
}

/// Returns false if the booking's refund policy applies to the caller's exchange. Refuses a caller who may not make it.
pub(super) async fn acts_as_staff(
    Call { app, caller, .. }: &Call,
    booking: &Booking,
    order: &ExchangeOrder,
    is_seller: bool,
) -> Result<bool, Problem> {
    // A seller who may not refund is treated as a customer.
    let is_staff = is_seller
        && (!reduces_places(booking, order) || can_refund(app, caller, booking.event).await?);
    if !is_staff && booking.user != caller.user {
        return Err(Permission::Manage.not_allowed());
    }
    Ok(is_staff)
}

/// Exchanges places of a booking. `paid` says how a seller took the difference in price.
pub async fn exchange(
    call: &Call,
    access: OrderAccess,
    order: ExchangeOrder,
    paid: Option<NewSale>,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, .. } = call;
    let needs_staff = paid.is_some();
    let (found, is_staff) = access.resolve(needs_staff)?;
    let found = Box::pin(current_order(call, found)).await?.map(|order| order.booking);
    if needs_staff && !is_staff {
        return Err(Permission::Sell.not_allowed());
    }
    let paid = paid.map(|paid| paid.validate_difference(&found.value)).transpose()?;
    if paid.is_some() {
        receipts::store_due(app, found.value.id).await?;
    }
    let booking = found.value;
    let mut order = ExchangeOrder { paid, ..order };
    let is_staff = acts_as_staff(call, &booking, &order, is_staff).await?;

    order.take.types = Box::pin(exchange_types::of_new_places(app, &booking, &order)).await?;
    submit(call, &booking, order, Some(caller.principal(is_staff)), call.request.key()).await
}

/// Exchanges the places `give` of the caller's hold, or all if it is empty, for those of the cart.
pub async fn change_hold(
    call: &Call,
    hold: &Booking,
    give: Vec<u32>,
    take: Cart,
) -> Result<Booking, Problem> {
    let order = ExchangeOrder { give, take, ..ExchangeOrder::default() };
    Ok(submit(call, hold, order, None, call.request.step_key()).await?.value)
}

/// Without a `principal`, the booking's user asks, and only for as long as it is unpaid.
async fn submit(
    Call { app, caller, .. }: &Call,
    booking: &Booking,
    order: ExchangeOrder,
    principal: Option<Principal>,
    key: RequestKey,
) -> Result<Answered<Booking>, Problem> {
    let Booking { id, event, .. } = *booking;
    let shared_channels = if principal.is_some_and(|it| it.rights_of == rowlock_client::CLUSTER) {
        Box::pin(stock::shared_with(app, booking)).await?
    } else {
        sold_by::require_open_to(app, caller, event).await?;
        Vec::new()
    };
    let held = if matches!(booking.state, BookingState::Held | BookingState::Paying) {
        places_after(booking, &order)
    } else {
        0
    };
    let reserved = GuestPlaces::reserve(app, caller, (event, Some(id)), key, held).await?;
    let done = match principal {
        Some(principal) => {
            let command = DateCommand::Exchange { event, order: Box::new(order), shared_channels };
            apply_to_date(app, id, command, principal, key).await
        }
        None => {
            let done = app.inventory.exchange_if_held(booking, order, key).await;
            done.map(|done| Outcome { booking: done.map(|done| done.booking), refund: None })
        }
    };
    let done = done.map_err(|error| problem_of(error, booking));
    reserved.settle(app, done.as_ref().map(|done| &done.booking.value));
    let done = done?;
    if done.refund.is_none() {
        return Ok(done.booking);
    }
    Ok(Box::pin(refunds::pay_out(app, booking, done.booking)).await)
}

fn problem_of(error: Error, booking: &Booking) -> Problem {
    if error.code() == Some(ErrorCode::BookingNotFound) {
        return Problem::booking_not_found();
    }

    // The cluster calls a type unknown although the booking has it, if the event has removed it.
    let is_own_type = matches!(&error, Error::Refused(refusal)
        if refusal.code == ErrorCode::TicketTypeUnknown && booking.extras.types.contains(&refusal.detail));
    let mut problem = Problem::of_booking(error, booking);
    if is_own_type {
        problem.detail.push_str("; it was taken off sale, so choose another type for this place");
    }
    problem
}
