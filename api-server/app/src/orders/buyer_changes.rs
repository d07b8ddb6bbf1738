//! Corrects or erases the buyer of a purchase. `api_domain::purchase` decides which bookings that reaches.
//!
//! All bookings are checked before the first changes, since one may have transfers off. An operation then changes them
//! (`pending_changes`).

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::{BuyerChange, BuyerRequest, Purchase};
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, BookingState, Buyer};
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::ErrorCode;

use super::buyer_details::{check_subscriber_stays, of_account, require_email, set_guest_buyer};
use super::corrections::Choice;
use super::pending_changes::{self, Source, decision, purchase_to_change};
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, purchases};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::auth::person::plain_address;
use crate::delivery::email_budget::BookingEmail;
use crate::limits::rate_limit::{self, Policy};
use crate::purchase;
use crate::seasons::records::subscription;
use crate::tickets::friends;

/// Returns the lead in place of a further date of an unpaid renewal, which leaves its buyer to the lead.
async fn booking_with_buyer(call: &Call, access: OrderAccess) -> Result<OrderAccess, Problem> {
    let named = &access.order.value;
    let renewal = named.ledger.season.as_deref().filter(|date| date.renewal);
    let lacks_buyer = named.extras.buyer.is_none() && !named.state.was_sold();
    match renewal.and_then(|date| date.lead).filter(|_| lacks_buyer) {
        Some(lead) => {
            OrderAccess::find(&call.app, &lead.to_string(), &call.caller, Permission::Sell).await
        }
        None => Ok(access),
    }
}

/// Sets the buyer of a purchase. A guest also gets a new token, since it depends on the email address.
pub async fn set(
    call: &Call,
    access: OrderAccess,
    mut buyer: Buyer,
    choice: Choice,
) -> Result<(Answered<Booking>, Option<String>), Problem> {
    let Call { app, caller, .. } = call;
    let access = Box::pin(booking_with_buyer(call, access)).await?;
    let (found, is_staff) = access.resolve(false)?;
    let before = &found.value;
    let correction = Box::pin(choice.resolve(call, before)).await?;

    if caller.order.is_some() {
        require_email(&buyer)?;
        Box::pin(check_subscriber_stays(app, before, &buyer)).await?;
        let updated = set_guest_buyer(app, before, buyer).await?;
        let token =
            orders::token_for(app, caller, before.id, buyer_email(&updated.value).unwrap_or(""));
        return Ok((updated, Some(token)));
    }

    let account_address = Box::pin(account_address(app, before, correction)).await?;
    let account_address = account_address.as_deref();
    if correction == Some(Correction::RecallTickets)
        && account_address == Some(buyer.email.as_str())
    {
        // If the booking stored this address, staff could replace it with their own.
        buyer.email.clear();
    }

    let request = BuyerRequest { before, buyer: Some(&buyer), correction, account_address };
    Ok((Box::pin(change(call, request, is_staff)).await?, None))
}

/// Returns the address of the account to which the tickets of a sold order went, since it has no address of its own.
/// A verified address matters only for a recall: no stranger got its tickets, so another address need not replace them.
async fn account_address(
    app: &App,
    order: &StoredOrder,
    correction: Option<Correction>,
) -> Result<Option<String>, Problem> {
    let went_to_account = order.state.was_sold() && buyer_email(order).is_none();
    let Some(user) = Owner::of(order).customer().filter(|_| went_to_account) else {
        return Ok(None);
    };

    let Some(found) = find::optional(app.inventory.user(user).await)? else { return Ok(None) };

    let is_recall = correction == Some(Correction::RecallTickets);
    let matters = is_recall || app.inventory.account(user).await?.value.verified_ms == 0;
    Ok(matters.then(|| plain_address(&found.value.user.email)))
}

/// Erases the buyer of a purchase that the caller owns or sells. An open renewal stays open, for the desk to sell.
pub async fn delete(call: &Call, access: OrderAccess) -> Result<Position, Problem> {
    let access = Box::pin(booking_with_buyer(call, access)).await?;
    let (found, is_staff) = access.resolve(false)?;
    if found.value.extras.buyer.is_none() {
        // Stored data has renewals whose buyer was erased without their reference.
        Box::pin(subscription::erase_reference(&call.app, &found.value)).await?;
        return Ok(found.at);
    }

    let request =
        BuyerRequest { before: &found.value, buyer: None, correction: None, account_address: None };
    Ok(Box::pin(change(call, request, is_staff)).await?.at)
}

/// Returns the named booking as it is afterwards.
async fn change(
    call: &Call,
    request: BuyerRequest<'_>,
    is_staff: bool,
) -> Result<Answered<Booking>, Problem> {
    let app = &call.app;
    let purchase = Box::pin(purchase_to_change(app, request.before.clone())).await?;
    if Box::pin(pending_changes::earlier(call, &purchase)).await?.is_none() {
        let request = BuyerRequest { before: purchase.named(), ..request };
        Box::pin(check_and_change(call, &purchase, request, is_staff)).await?;
    }

    let named = app.inventory.booking(request.before.id).await;
    named.map_err(|error| Problem::from(error).after_side_effect())
}

async fn check_and_change(
    call: &Call,
    purchase: &Purchase,
    request: BuyerRequest<'_>,
    is_staff: bool,
) -> Result<(), Problem> {
    let Call { app, caller, .. } = call;
    let actor = purchases::actor(app, caller, purchase, (Permission::Sell, is_staff)).await?;
    let has_ended_link =
        actor.by_link && purchase.named().access.link_version != caller.link_version;
    if has_ended_link || purchase.is_link_outdated(&actor) {
        return Err(orders::link_replaced());
    }

    let parts = purchase.parts_of(&actor, request);
    for part in &parts {
        if let Some(buyer) = &part.buyer {
            Box::pin(check(call, part, buyer)).await?;
        }
    }

    let key = call.request.key();
    let plan = purchase.plan_buyer_change(&actor, request.buyer, &parts, decision(key));
    let plan = plan.map_err(Error::Refused)?;
    if matches!(parts.as_slice(), [only] if is_entry_before_sale(only)) {
        return purchase::apply(app, purchase.change_unpaid(&plan), key).await.check();
    }

    if let Some(part) = parts.iter().rfind(|part| sends_tickets(part)) {
        Box::pin(count_email(app, part)).await?;
    }
    let event = purchase.named().event;
    Box::pin(pending_changes::carry_out(app, (plan, Source::Request), event, key)).await.map(drop)
}

/// True if a hold gets its buyer, and nobody is told. One command does all of that, so a sale needs no operation.
fn is_entry_before_sale(part: &BuyerChange) -> bool {
    let hold = &part.before;
    let is_renewal = hold.ledger.season.as_ref().is_some_and(|date| date.renewal);
    let has_old_address = buyer_email(hold).is_some() && !Owner::of(hold).is_organiser();
    hold.state == BookingState::Held && part.buyer.is_some() && !is_renewal && !has_old_address
}

fn has_new_address(part: &BuyerChange) -> bool {
    let address = part.buyer.as_ref().map_or("", |buyer| &buyer.email);
    !address.is_empty() && buyer_email(&part.before) != Some(address)
}

fn sends_tickets(part: &BuyerChange) -> bool {
    part.before.state == BookingState::Confirmed
        && (has_new_address(part) || part.correction == Some(Correction::RecallTickets))
}

/// Every change of address sends an email to the new one, so the limits are per booking rather than per address.
async fn count_email(app: &App, part: &BuyerChange) -> Result<(), Problem> {
    let Booking { id, event, .. } = *part.before;
    if !part.is_by_staff {
        return rate_limit::check_account(&app.limiter, Policy::MailAccount, &id.to_string()).await;
    }

    let event = app.cached_event(event).await?;
    app.email_budget.spend_on_booking(&app.inventory, &event, id, BookingEmail::NewAddress).await
}

/// Refuses what the caller may not do to one booking.
async fn check(call: &Call, part: &BuyerChange, buyer: &Buyer) -> Result<(), Problem> {
    if part.recalls_to_account() {
        return Ok(());
    }

    let before = &part.before;
    let is_online = !Owner::of(before).is_organiser();
    if is_online && part.correction == Some(Correction::RecallTickets) {
        require_email(buyer)?;
    }

    if !part.is_by_staff {
        let is_sold = before.state == BookingState::Confirmed;
        if is_sold || (part.is_named && before.state != BookingState::Held) {
            Box::pin(check_handover(call, before, buyer)).await?;
        }
        return Ok(());
    }

    let may_be_of_account =
        is_online && buyer_email(before).is_none() && before.user != call.caller.user;
    if may_be_of_account && (has_new_address(part) || before.extras.buyer.is_none()) {
        require_no_account(&call.app, before).await?;
    }
    Ok(())
}

/// Refuses a customer's new name or email address while transfers are off: it hands the tickets to somebody else.
async fn check_handover(
    Call { app, caller, .. }: &Call,
    order: &Booking,
    new: &Buyer,
) -> Result<(), Problem> {
    let old = order.extras.buyer.as_deref().cloned().unwrap_or_default();
    let own = of_account(app, Some(caller)).await;
    let differs = |new: &str, old: &str, own: &str| {
        !new.is_empty() && new != if old.is_empty() { own } else { old }
    };
    if differs(&new.name, &old.name, &own.name) || differs(&new.email, &old.email, &own.email) {
        friends::require_transfers(app, order.event).await?;
    }
    Ok(())
}

/// Refuses to send the tickets of an account elsewhere. Its booking may name a buyer just for the receipt.
async fn require_no_account(app: &App, booking: &Booking) -> Result<(), Problem> {
    if find::optional(app.inventory.user(booking.user).await)?.is_none()
        && !app.inventory.account(booking.user).await?.value.deleted
    {
        return Ok(());
    }
    let detail = "the tickets go to the customer's account; only they can name another address";
    Err(Problem::new(ErrorCode::NotAllowed, detail))
}
