//! Corrects or erases the buyer of a purchase. `api_domain::purchase` decides which bookings that reaches.
//!
//! All bookings are checked before the first changes, since one may be over a limit, or have transfers off. The root of
//! several paid bookings decides the change (`pending_changes`). A single booking, and those of an unpaid purchase, are
//! changed one by one, and the code handles these failures:
//! - A move is under way: it is finished first. One that begins meanwhile is found by a second reading at the end.
//! - A shard does not answer: the buyer's emails wait for the repeat that changes the named booking, which comes last.

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::{BuyerChange, BuyerRequest, Purchase, PurchaseChange};
use rowlock_client::buyers::Correction;
use rowlock_client::purchases::ChangeAction;
use rowlock_client::types::{Booking, BookingState, Buyer};
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::ErrorCode;

use super::buyer_details::{check_subscriber_stays, of_account, require_email, set_guest_buyer};
use super::buyer_notices::{Changed, ChangedDate};
use super::corrections::Choice;
use super::pending_changes::{self, current_purchase, decision};
use super::personal_data::forget_replaced_offers;
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, purchases};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::auth::person::plain_address;
use crate::delivery::email_budget::BookingEmail;
use crate::delivery::email_queue::Recipient;
use crate::limits::rate_limit::{self, Policy};
use crate::money::payment::unfinished::settled_purchase;
use crate::purchase;
use crate::seasons::renewal_reference;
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
        Box::pin(renewal_reference::erase(&call.app, &found.value)).await?;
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
    let purchase = Box::pin(current_purchase(app, request.before.clone())).await?;
    if !purchase.is_decided_by_root() {
        return Box::pin(Progress::new(call, request, is_staff).run(purchase)).await;
    }

    if !purchase.has_begun(call.request.key()) {
        let request = BuyerRequest { before: purchase.named(), ..request };
        Box::pin(change_through_root(call, &purchase, request, is_staff)).await?;
    }
    let named = app.inventory.booking(request.before.id).await;
    named.map_err(|error| Problem::from(error).after_side_effect())
}

async fn change_through_root(
    call: &Call,
    purchase: &Purchase,
    request: BuyerRequest<'_>,
    is_staff: bool,
) -> Result<(), Problem> {
    let Call { app, caller, .. } = call;
    if caller.order.is_some() && purchase.named().access.link_version != caller.link_version {
        return Err(orders::link_replaced());
    }

    let actor = purchases::actor(app, caller, purchase, (Permission::Sell, is_staff)).await?;
    let (parts, _) = purchase.change_buyer(&actor, request, &[]);
    let key = call.request.key();
    let begins = purchase.begin_buyer_change(&actor, request.buyer, &parts, decision(key));
    let begins = begins.map_err(Error::Refused)?;

    Box::pin(prepare(call, &parts, true)).await?;
    pending_changes::carry_out(app, purchase.root().id, begins, key).await?;

    let completed = purchase::apply(app, PurchaseChange::after_recall(&parts), key).await;
    completed.check().map_err(Problem::after_side_effect)
}

/// Checks all parts, and erases what a repeat could not find after the change: the queued emails of a buyer who is erased,
/// and the offers that a season ticket has replaced. `is_first` is true once for each request.
async fn prepare(call: &Call, parts: &[BuyerChange], is_first: bool) -> Result<(), Problem> {
    for part in parts {
        match &part.buyer {
            Some(buyer) => Box::pin(check(call, part, buyer)).await?,
            None => {
                Box::pin(renewal_reference::erase(&call.app, &part.before)).await?;
                call.app
                    .email_queue
                    .erase(&call.app.inventory, Recipient::Buyer(part.before.id))
                    .await?
            }
        }
    }

    if let Some(part) = parts.iter().rfind(|part| is_first && sends_tickets(part)) {
        Box::pin(count_email(&call.app, part)).await?;
    }

    for part in parts {
        if !keeps_name_and_email(part) {
            Box::pin(forget_replaced_offers(&call.app, &part.before)).await?;
        }
    }
    Ok(())
}

fn keeps_name_and_email(part: &BuyerChange) -> bool {
    let buyers = part.before.extras.buyer.as_deref().zip(part.buyer.as_ref());
    buyers.is_some_and(|(old, new)| old.name == new.name && old.email == new.email)
}

/// A request that changes bookings one by one, and those that it has changed so far.
struct Progress<'a> {
    call: &'a Call,
    request: BuyerRequest<'a>,
    is_staff: bool,
    done: Vec<BuyerChange>,
    /// The booking of each part in `done`, as it is now.
    after: Vec<Answered<Booking>>,
}

impl<'a> Progress<'a> {
    const fn new(call: &'a Call, request: BuyerRequest<'a>, is_staff: bool) -> Self {
        Self { call, request, is_staff, done: Vec::new(), after: Vec::new() }
    }

    /// Returns the named booking as it is afterwards.
    async fn run(mut self, purchase: Purchase) -> Result<Answered<Booking>, Problem> {
        let changed = Box::pin(self.change_all(purchase)).await;

        // Whatever was changed is followed up, since a repeat no longer knows what it was before.
        let listed = Box::pin(self.follow_up()).await;

        match changed.and(listed) {
            Ok(()) => self.named_after().cloned().ok_or_else(Problem::internal),
            Err(problem) if self.done.is_empty() => Err(problem),
            Err(problem) => Err(problem.after_side_effect()),
        }
    }

    fn named_after(&self) -> Option<&Answered<Booking>> {
        self.after.iter().find(|booking| booking.value.id == self.request.before.id)
    }

    async fn change_all(&mut self, purchase: Purchase) -> Result<(), Problem> {
        Box::pin(self.change_purchase(purchase)).await?;

        let (app, before) = (&self.call.app, self.request.before);
        if before.state.was_sold() {
            let now = app.inventory.order(before.id).await?.value;
            let purchase = Box::pin(settled_purchase(app, now)).await?;
            Box::pin(self.change_purchase(purchase)).await?;
        }
        Ok(())
    }

    async fn change_purchase(&mut self, purchase: Purchase) -> Result<(), Problem> {
        let Call { app, caller, request } = self.call;
        let actor =
            purchases::actor(app, caller, &purchase, (Permission::Sell, self.is_staff)).await?;
        let (parts, change) = purchase.change_buyer(&actor, self.request, &self.done);
        Box::pin(prepare(self.call, &parts, self.done.is_empty())).await?;

        let applied = purchase::apply(app, change, request.key()).await;
        for part in parts {
            if let Some(after) = applied.booking(part.before.id) {
                self.after.push(after.clone());
                self.done.push(part);
            }
        }
        applied.check()
    }

    async fn follow_up(&self) -> Result<(), Problem> {
        let Call { app, caller, request } = self.call;
        let before = self.request.before;
        let named = self.named_after().map(|after| {
            let mut named = before.clone();
            named.booking = after.value.clone();
            named
        });

        let mut dates = Vec::new();
        for (part, after) in self.done.iter().zip(&self.after) {
            dates.push(ChangedDate { booking: &after.value, holders: part.holders_to_recall() });
        }
        let named_part = self.done.iter().find(|part| part.is_named);
        let changed = Changed {
            key: request.key(),
            by: caller.user,
            by_link: caller.order.is_some(),
            action: named_part.map_or(ChangeAction::SetBuyer, BuyerChange::action),
            old_address: buyer_email(before),
            named: named.as_ref(),
            dates,
        };

        let sent = Box::pin(changed.send_emails(app)).await;
        changed.update_lists(app).await?;
        sent?;
        changed.forget_addresses(app).await
    }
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
