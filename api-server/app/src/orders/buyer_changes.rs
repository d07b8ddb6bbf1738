//! Corrects or erases the buyer of a purchase. `api_domain::purchase` decides which bookings that reaches.
//!
//! The code handles these failures:
//! - One booking is over a limit, or has transfers off: all are checked before the first changes.
//! - A move is under way: it is finished first. One that begins meanwhile is found by a second reading at the end.
//! - A shard does not answer: the emails wait for the repeat that changes the named booking, which comes last.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::{BuyerChange, BuyerRequest, Code, PurchaseChange};
use api_domain::ticket::{Action, Ticket};
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, BookingState, Buyer};
use rowlock_client::{Answered, Position};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;

use super::buyer_details::{of_account, require_email, set_guest_buyer};
use super::corrections::{self, Choice};
use super::personal_data;
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, purchases};
use crate::app::{App, Call};
use crate::auth::emails::AddressChange;
use crate::auth::{emails, orders};
use crate::delivery::email_budget::BookingEmail;
use crate::delivery::email_queue::Recipient;
use crate::limits::rate_limit::{self, Policy};
use crate::money::payment::unfinished::settled_purchase;
use crate::seasons::holds::is_open_renewal;
use crate::tickets::friends;
use crate::{notify, purchase};

/// Sets the buyer of a purchase. A guest also gets a new token, since it depends on the email address.
pub async fn set(
    call: &Call,
    access: OrderAccess,
    buyer: Buyer,
    choice: Choice,
) -> Result<(Answered<Booking>, Option<String>), Problem> {
    let Call { app, caller, .. } = call;
    let (found, is_staff) = access.resolve(false)?;
    let before = &found.value;
    let correction = Box::pin(choice.resolve(call, before)).await?;

    if caller.order.is_some() {
        require_email(&buyer)?;
        let updated = set_guest_buyer(app, before, buyer).await?;
        let token = orders::token(app, before.id, buyer_email(&updated.value).unwrap_or(""));
        return Ok((updated, Some(token)));
    }

    let request = BuyerRequest { before, buyer: Some(&buyer), correction };
    Ok((Box::pin(Progress::new(call, request, is_staff).run()).await?, None))
}

/// Erases the buyer of a purchase that the caller owns or sells.
pub async fn delete(call: &Call, access: OrderAccess) -> Result<Position, Problem> {
    let (found, is_staff) = access.resolve(false)?;
    if found.value.extras.buyer.is_none() {
        return Ok(found.at);
    }

    let request = BuyerRequest { before: &found.value, buyer: None, correction: None };
    Ok(Box::pin(Progress::new(call, request, is_staff).run()).await?.at)
}

/// A request, and the bookings that it has changed so far.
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
    async fn run(mut self) -> Result<Answered<Booking>, Problem> {
        let changed = Box::pin(self.change_all()).await;

        // Whatever was changed is followed up, since a repeat no longer knows what it was before.
        let renewed = Box::pin(self.renew_codes_at_version_1()).await;
        self.send_emails();
        let listed = Box::pin(self.update_lists()).await;

        match changed.and(renewed).and(listed) {
            Ok(()) => self.named_after().cloned().ok_or_else(Problem::internal),
            Err(problem) if self.done.is_empty() => Err(problem),
            Err(problem) => Err(problem.after_side_effect()),
        }
    }

    fn named_after(&self) -> Option<&Answered<Booking>> {
        self.after.iter().find(|booking| booking.value.id == self.request.before.id)
    }

    async fn change_all(&mut self) -> Result<(), Problem> {
        let before = self.request.before;
        Box::pin(self.change_purchase_of(before.clone())).await?;

        if before.state.was_sold() {
            let now = self.call.app.inventory.order(before.id).await?.value;
            Box::pin(self.change_purchase_of(now)).await?;
        }
        Ok(())
    }

    async fn change_purchase_of(&mut self, named: StoredOrder) -> Result<(), Problem> {
        let Call { app, caller, request } = self.call;
        let purchase = Box::pin(settled_purchase(app, named)).await?;
        let actor =
            purchases::actor(app, caller, &purchase, (Permission::Sell, self.is_staff)).await?;
        let (parts, change) = purchase.change_buyer(&actor, self.request, &self.done);

        for part in &parts {
            match &part.buyer {
                Some(buyer) => Box::pin(check(self.call, part, buyer)).await?,
                None => app.email_queue.erase(Recipient::Buyer(part.before.id)).await?,
            }
        }
        if self.done.is_empty()
            && let Some(part) = parts.iter().rfind(|part| sends_tickets(part))
        {
            Box::pin(count_email(app, part)).await?;
        }

        let applied = purchase::apply(app, change, request.key()).await;
        for part in parts {
            if let Some(after) = applied.booking(part.before.id) {
                self.after.push(after.clone());
                self.done.push(part);
            }
        }
        applied.check()
    }

    /// From version 2 on, the cluster replaces the codes together with the address.
    async fn renew_codes_at_version_1(&mut self) -> Result<(), Problem> {
        let Call { app, request, .. } = self.call;
        for (part, after) in self.done.iter().zip(&mut self.after) {
            let booking = &after.value;
            let addresses = buyer_email(&part.before).zip(buyer_email(booking));
            let shard = app.inventory.shard_of(booking.id.slot());
            if booking.state != BookingState::Confirmed
                || addresses.is_none_or(|(old, new)| old == new)
                || app.inventory.cluster_version(shard).await? != ClusterVersion::V1
            {
                continue;
            }

            let codes: Vec<_> = Ticket::as_stored(booking)
                .filter(|ticket| ticket.is_with_buyer() && ticket.allows(Action::Show))
                .map(|ticket| Code::of(&ticket))
                .collect();
            let change = PurchaseChange::new_codes_of_holder(booking, booking.user, &codes);
            purchase::apply(app, change, request.step_key()).await.check()?;
            *after = app.inventory.booking(booking.id).await?;
        }
        Ok(())
    }

    /// Writes once to the old address, and once to the new one.
    fn send_emails(&self) {
        let Call { app, caller, .. } = self.call;
        let BuyerRequest { before, correction, .. } = self.request;
        let Some(Answered { value: named, .. }) = self.named_after() else { return };

        // If all tickets of the named booking were moved, the emails are about the booking that has them.
        let bookings = self.after.iter().map(|after| &after.value);
        let sold: Vec<_> =
            bookings.filter(|booking| booking.state == BookingState::Confirmed).collect();
        let subject = sold.last().copied().unwrap_or(named);

        let is_changed = buyer_email(before) != buyer_email(named);
        if is_changed {
            let by_link = caller.order.is_some();
            tracing::info!(booking = %named.id, by = %caller.user, by_link, "a buyer's email address was changed");

            // A clerk who corrects a typo before the sale has sent nothing to the wrong address.
            let is_draft = Owner::of(before).is_organiser() && !named.state.was_paid();
            if let Some(old) = buyer_email(before).filter(|_| !by_link && !is_draft) {
                let change = AddressChange {
                    by_staff: Owner::of(before).customer() != Some(caller.user),
                    keeps_codes: correction == Some(Correction::KeepCodes),
                    has_other_dates: sold.len() > 1,
                };
                emails::send_address_change(app, subject, old, change);
            }
        }

        let needs_link = is_open_renewal(before) && caller.user != before.user;
        let is_outdated = is_changed || correction == Some(Correction::RecallTickets);
        if is_outdated && buyer_email(named).is_some() && (needs_link || !sold.is_empty()) {
            // If this fails, the seller can send the tickets again.
            drop(notify::send_tickets(app, subject.id));
        }
    }

    /// Updates the lists of the old address, of the new one, and of those who lost tickets by a recall.
    async fn update_lists(&self) -> Result<(), Problem> {
        let app = &self.call.app;
        let mut notified = BTreeSet::new();
        for (part, Answered { value: after, .. }) in self.done.iter().zip(&self.after) {
            if part.correction == Some(Correction::RecallTickets) {
                corrections::follow_recall(self.call, &part.before, after, &mut notified).await?;
            }
            // Even an unchanged address is listed: this may be the repeat of a request that failed here.
            if after.state == BookingState::Confirmed && buyer_email(after).is_some() {
                app.inventory.list_again(after.id).await?;
            }
        }

        if let Some(old) = buyer_email(self.request.before)
            && let Some(Answered { value: named, .. }) = self.named_after()
            && buyer_email(named) != Some(old)
            && (named.state.was_paid() || self.request.buyer.is_none())
        {
            personal_data::forget_unused_address(app, old).await;
        }
        Ok(())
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
    app.email_budget.spend_on_booking(&event, id, BookingEmail::NewAddress).await
}

/// Refuses what the caller may not do to one booking.
async fn check(call: &Call, part: &BuyerChange, buyer: &Buyer) -> Result<(), Problem> {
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
