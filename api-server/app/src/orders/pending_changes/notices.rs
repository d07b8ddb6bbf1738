//! Sends emails, updates users' lists and deletes unused addresses after a purchase's buyer or codes have changed.
//!
//! Each person gets one email for all dates. Every step can be repeated.

use std::collections::BTreeMap;

use api_base::email::Email;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::{Code, Purchase};
use api_domain::ticket::Ticket;
use rowlock_client::CLUSTER;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::purchases::{ChangeAction, PendingChange};
use rowlock_client::types::{Booking, BookingState, RequestKey, UserId};

use crate::access::{find, load, sold_by};
use crate::app::App;
use crate::auth::emails::{self, AddressChange, Change};
use crate::auth::orders;
use crate::auth::person::plain_address;
use crate::brand::email_body::{self, Block};
use crate::brand::language::order_language;
use crate::notify::holders::DateChange;
use crate::orders::personal_data;
use crate::seasons::holds::is_open_renewal;
use crate::tickets::friends;
use crate::{notify, operations};

/// A change that all bookings of its purchase have followed.
#[derive(Debug)]
pub(super) struct Changed<'a> {
    key: RequestKey,
    by: UserId,
    by_link: bool,
    /// True if the change was announced before a restore lost a part of it.
    is_repair: bool,
    /// The named booking's action, and its email address before.
    action: ChangeAction,
    old_address: Option<&'a str>,
    /// `None` if a restore has lost the named booking.
    named: Option<&'a StoredOrder>,
    /// The bookings that were changed, the named one last.
    dates: Vec<ChangedDate<'a>>,
}

#[derive(Debug)]
struct ChangedDate<'a> {
    booking: &'a Booking,
    /// These users held the booking's tickets before a recall.
    holders: Vec<UserId>,
}

impl ChangedDate<'_> {
    /// Returns those who have lost their tickets. A void ticket stays with its holder.
    fn recalled(&self) -> Vec<UserId> {
        let still_holds =
            |user: &UserId| Ticket::as_stored(self.booking).any(|ticket| ticket.holder() == *user);
        self.holders.iter().copied().filter(|user| !still_holds(user)).collect()
    }
}

impl<'a> Changed<'a> {
    pub(super) fn by(purchase: &'a Purchase, change: &'a PendingChange, is_repair: bool) -> Self {
        let mut dates = Vec::new();
        for (order, action) in purchase.actions_of(change) {
            let target = change.targets.iter().find(|target| target.booking == order.id);

            // A booking that was moved meanwhile is the buyer's too, also if it has inherited the change.
            if action != ChangeAction::Skip || target.is_none() {
                let holders = target.map(|target| target.recalled.clone()).unwrap_or_default();
                dates.push(ChangedDate { booking: &order.booking, holders });
            }
        }
        let named = purchase.booking(change.named);
        dates.retain(|date| {
            named.is_none_or(|named| buyer_email(date.booking) == buyer_email(named))
        });
        dates.sort_by_key(|date| date.booking.id == change.named);

        let old_address = change.old_buyer.as_ref().map(|buyer| buyer.email.as_str());
        Self {
            key: change.key,
            by: change.by,
            by_link: change.by_link,
            is_repair,
            action: change.action_for(change.named).unwrap_or(ChangeAction::Skip),
            old_address: old_address.filter(|address| !address.is_empty()),
            named,
            dates,
        }
    }

    fn sold(&self) -> impl DoubleEndedIterator<Item = &'a Booking> {
        let bookings = self.dates.iter().map(|date| date.booking);
        bookings.filter(|booking| booking.state == BookingState::Confirmed)
    }

    /// Updates the lists of the buyer's address, and of those who lost tickets by a recall.
    pub(super) async fn update_lists(&self, app: &App) -> Result<(), Problem> {
        if self.action == ChangeAction::NewCodes {
            return Ok(());
        }

        for date in &self.dates {
            let ChangedDate { booking, holders } = date;
            if !holders.is_empty() {
                app.inventory.list_again_for(booking.id, &date.recalled()).await?;
            }
            // Even an unchanged address is listed, since an earlier release may have failed to list it.
            let is_renewal =
                self.named.is_some_and(|named| named.id == booking.id && is_open_renewal(named));
            let is_listed = booking.state.was_paid() || is_renewal || booking.attempt > 0;
            if is_listed && buyer_email(booking).is_some() {
                app.inventory.list_again(booking.id).await?;
            }
        }
        Ok(())
    }

    /// Writes to the buyer, to their old address, and to the other holders. A failure keeps none of the others back.
    pub(super) async fn send_emails(&self, app: &App) -> Result<(), Problem> {
        let to_friends = match self.action {
            ChangeAction::NewCodes => Box::pin(self.write_to_holders(app)).await,
            _ => Box::pin(self.write_to_former_holders(app)).await,
        };
        if self.is_repair {
            return Box::pin(self.send_repaired_tickets(app)).await.and(to_friends);
        }
        let Some(named) = self.named.filter(|_| self.by != CLUSTER) else { return to_friends };

        let to_old_address = Box::pin(self.write_to_old_address(app, named)).await;
        let to_buyer = Box::pin(self.write_to_buyer(app, named)).await;
        let to_account = Box::pin(self.alert_account(app, named)).await;
        to_buyer.and(to_old_address).and(to_account).and(to_friends)
    }

    /// Tells an account that its session has sent its tickets elsewhere: the session may be that of a lost phone.
    async fn alert_account(&self, app: &App, named: &StoredOrder) -> Result<(), Problem> {
        let is_by_owner = !self.by_link && Owner::of(named).customer() == Some(self.by);
        let is_redirected = named.state.was_sold() && self.old_address != buyer_email(named);
        let Some(address) = buyer_email(named).filter(|_| is_by_owner && is_redirected) else {
            return Ok(());
        };
        let Some(user) = find::optional(app.inventory.user(self.by).await)? else { return Ok(()) };

        // The old address and the new one get emails of their own. An unverified one may be a stranger's.
        let own_address = plain_address(&user.value.user.email);
        let is_told = own_address == address || self.old_address == Some(&own_address);
        if !is_told && app.inventory.account(self.by).await?.value.verified_ms != 0 {
            let change = Change::TicketsRedirected(named.id, address.to_owned());
            emails::send_change_alert(app, self.by, change).await?;
        }
        Ok(())
    }

    async fn write_to_old_address(&self, app: &App, named: &StoredOrder) -> Result<(), Problem> {
        if self.old_address == buyer_email(named) {
            return Ok(());
        }
        tracing::info!(booking = %named.id, by = %self.by, by_link = self.by_link, "a buyer's email address was changed");

        // A clerk who corrects a typo before the sale has sent nothing to the wrong address.
        let is_draft = Owner::of(named).is_organiser() && !named.state.was_paid();
        let Some(old) = self.old_address.filter(|_| !self.by_link && !is_draft) else {
            return Ok(());
        };

        let change = AddressChange {
            by_staff: Owner::of(named).customer() != Some(self.by),
            keeps_codes: self.action == ChangeAction::SetBuyerKeepingCodes,
            has_other_dates: self.sold().count() > 1,
        };
        // If all tickets of the named booking were moved, the email is about the booking that has them.
        let subject = self.sold().next_back().unwrap_or(&named.booking);
        emails::send_address_change(app, subject, old, change).await
    }

    async fn write_to_buyer(&self, app: &App, named: &StoredOrder) -> Result<(), Problem> {
        if self.action == ChangeAction::NewCodes && named.state.was_sold() {
            return Box::pin(self.send_new_codes(app, named)).await;
        }

        let recalls = self.action == ChangeAction::SetBuyerAndRecall;
        let renews_link = self.action == ChangeAction::NewCodes;
        let is_outdated = self.old_address != buyer_email(named) || recalls || renews_link;
        let goes_to_account = recalls && !Owner::of(named).is_organiser();
        let has_recipient = buyer_email(named).is_some() || goes_to_account;
        let needs_link = is_open_renewal(named) && (self.by != named.user || renews_link);
        match self.sold().next_back().or(needs_link.then_some(&named.booking)) {
            Some(subject) if is_outdated && has_recipient => {
                notify::purchases::send_tickets(app, subject.id, self.key, recalls).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// The codes and links that the lost change had sent for the repaired dates are not valid.
    async fn send_repaired_tickets(&self, app: &App) -> Result<(), Problem> {
        let is_outdated =
            matches!(self.action, ChangeAction::NewCodes | ChangeAction::SetBuyerAndRenew)
                || self
                    .named
                    .and_then(|named| buyer_email(named))
                    .is_some_and(|now| Some(now) != self.old_address);
        match self.sold().next_back().filter(|_| is_outdated) {
            Some(date) => notify::purchases::send_tickets(app, date.id, self.key, false).await,
            None => Ok(()),
        }
    }

    async fn send_new_codes(&self, app: &App, named: &StoredOrder) -> Result<(), Problem> {
        let sold: Vec<&Booking> = self.sold().collect();
        let mut dates = Vec::new();
        for booking in sold {
            let context = Box::pin(load::context(app, std::slice::from_ref(booking))).await?;
            dates.push((booking, context));
        }

        let date = Purchase::date_announcing_new_codes(
            dates.iter().flat_map(|(booking, context)| Ticket::all(booking, context)),
        );
        match date {
            Some(date) => notify::purchases::send_new_codes(app, date, self.key).await,
            None => Box::pin(send_new_link(app, named)).await,
        }
    }

    /// Sends their new codes to those who hold tickets of the buyer.
    async fn write_to_holders(&self, app: &App) -> Result<(), Problem> {
        let mut dates = Vec::new();
        for booking in Vec::from_iter(self.sold()) {
            let sent = Ticket::as_stored(booking).filter(|ticket| !ticket.is_with_buyer());
            let places: Vec<u32> =
                sent.filter_map(|it| Code::of(&it)).map(|code| code.place).collect();

            // Their codes stay as they are until the upgrade is finalised.
            if !places.is_empty()
                && operations::is_available(app, booking.id.slot()).await?
                && !is_over(app, booking).await?
            {
                dates.push((booking.id, DateChange::NewCodes(places)));
            }
        }
        notify::holders::send(app, dates, self.by, self.key).await
    }

    async fn write_to_former_holders(&self, app: &App) -> Result<(), Problem> {
        // A friend is another user for each ticket, so only addresses tell people apart.
        let mut dates_of: BTreeMap<String, Vec<Booking>> = BTreeMap::new();
        for date in &self.dates {
            if date.holders.is_empty() || is_over(app, date.booking).await? {
                continue;
            }

            for holder in date.recalled() {
                let Some(person) = find::optional(app.inventory.person(holder).await)? else {
                    continue;
                };
                let dates = dates_of.entry(person.value.address().to_owned()).or_default();
                if dates.last().is_none_or(|last| last.id != date.booking.id) {
                    dates.push(date.booking.clone());
                }
            }
        }

        for (address, dates) in dates_of {
            emails::send_recalled(app, dates, address).await?;
        }
        Ok(())
    }

    /// Deletes the addresses of friends who lost their tickets, and the list of the buyer's old address.
    pub(super) async fn forget_addresses(&self, app: &App) -> Result<(), Problem> {
        for date in &self.dates {
            for holder in date.recalled() {
                friends::forget_if_friend(app, holder).await?;
            }
        }

        if let Some((old, named)) = self.old_address.zip(self.named)
            && buyer_email(named) != Some(old)
            && (named.state.was_paid()
                || is_open_renewal(named)
                || self.action == ChangeAction::Erase)
        {
            personal_data::forget_unused_address(app, old).await;
        }
        Ok(())
    }
}

/// True if a booking's event is long past, so that its visitors have no use for news of their codes.
async fn is_over(app: &App, booking: &Booking) -> Result<bool, Problem> {
    let event = app.cached_event(booking.event).await?;
    let ends_ms = event.spec.date_ms.saturating_add(event.life.lasts_ms);
    Ok(ends_ms.saturating_add(DAY_MS) < time::now_ms())
}

/// Sends the new link to a buyer who holds no ticket. Without it, they could not take any back.
async fn send_new_link(app: &App, order: &StoredOrder) -> Result<(), Problem> {
    let address = buyer_email(order).map(str::to_owned);
    let Some((to, token)) = address.zip(orders::current_token(app, order)) else { return Ok(()) };

    let order = order.clone();
    let job = move |app: App| async move {
        if !sold_by::notifies(&app, &order).await? {
            return Ok(());
        }
        let event = app.cached_event(order.event).await?;
        let brand = app.brand(event.spec.organisation).await;

        let email = order_language(&app, &event, &order, None).await.sync_scope(|| {
            let heading = t!("New ticket codes");
            let text = t!("Your unused tickets have new codes. The old codes no longer work.");
            let blocks = [
                Block::Heading(heading.to_owned()),
                Block::Text(text.to_owned()),
                Block::Button(t!("View your order"), format!("{}/orders/{token}", brand.base_url)),
            ];
            let subject = format!("{heading}: {}", event.spec.name);
            email_body::write(
                Email { to, subject, ..Email::default() },
                &blocks,
                ("", &brand, None),
            )
        });
        app.email_queue.submit_for(&app.inventory, None, email).await
    };
    emails::deliver(app, job).await
}
