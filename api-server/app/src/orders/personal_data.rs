//! Deletes buyers' names and addresses: on request, with their account, and some time after their last date.
//!
//! Issued receipts are never changed. Every step can be repeated, so a request that fails halfway is sent again.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::Purchase;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::types::{BookingId, Event, EventId, ShardId, UserId};
use rowlock_facts::job_consumers::BUYER_EXPIRY;
use tokio_util::sync::CancellationToken;

use super::pending_changes::{self, current_purchase};
use super::renewals::replaced_offers;
use crate::app::duties::{Duties, Duty};
use crate::app::supervisor::supervise;
use crate::app::{App, job_leases};
use crate::auth::orders;
use crate::delivery::email_queue::Recipient;
use crate::purchase;
use crate::request::Request;
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::renewal_reference;
use crate::tickets::friends;

/// The shard of the consumer whose lease chooses the server for the daily run.
const LEASE_SHARD: ShardId = ShardId(0);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause after a run that failed.
const RETRY_AFTER: Duration = Duration::from_secs(10 * 60);
/// Pause after each event, so that sales have priority.
const PAUSE: Duration = Duration::from_millis(20);
const PAGE_ITEMS: u32 = 500;

/// The reason for an erasure that nobody has asked for directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Erasure {
    WithAccount,
    /// The daily run repeats what is left. A pending change would take each old event out of the archive.
    Expired,
    /// The buyer of the order that has replaced this offer is about to change. A repeat of that request erases what is left.
    Replaced,
}

/// Erases a purchase's buyer, and returns the bookings that had them.
async fn forget_buyer(
    app: &App,
    purchase: &Purchase,
    erasure: Erasure,
) -> Result<Vec<BookingId>, Problem> {
    let bookings: Vec<_> = purchase.buyers_bookings().map(|order| order.id).collect();
    for &id in &bookings {
        app.email_queue.erase(&app.inventory, Recipient::Buyer(id)).await?;
    }

    for order in Vec::from_iter(purchase.buyers_bookings()) {
        Box::pin(renewal_reference::erase(app, order)).await?;
    }

    let key = Request::of_erasure(purchase.named().id).key();
    if erasure == Erasure::WithAccount && purchase.is_decided_by_root() {
        let begins = purchase.begin_forgetting_buyer(pending_changes::decision(key));
        pending_changes::carry_out(app, purchase.root().id, begins, key).await?;
    } else {
        purchase::apply(app, purchase.forget_buyer(), key).await.check()?;
    }
    Ok(bookings)
}

/// Erases the buyers of the ended renewals that `root` has replaced. Call it before the name or address of `root` changes.
pub(super) async fn forget_replaced_offers(app: &App, root: &StoredOrder) -> Result<(), Problem> {
    // The oldest goes first, since a repeat may find it only through a later one.
    let mut offers = Box::pin(replaced_offers::find(app, root)).await?;
    offers.sort_by_key(|offer| (offer.created_ms, offer.id.locator().seq()));

    for offer in offers {
        let purchase = Box::pin(current_purchase(app, offer)).await?;
        Box::pin(forget_buyer(app, &purchase, Erasure::Replaced)).await?;
    }
    Ok(())
}

/// Deletes the list of an address that no booking has any more. A failure is only logged: the list has just a hash of
/// the address, and shows no booking whose buyer has another one.
pub async fn forget_unused_address(app: &App, email: &str) {
    let forget = async {
        if orders::all_bookings_of_address(app, email, 1).await?.is_empty()
            && let Some(guest) = app.inventory.guest(email).await?
        {
            app.email_queue.erase(&app.inventory, Recipient::Guest(email.to_owned())).await?;
            // The user goes first, so that a later purchase gets a new list.
            app.inventory.delete_user(guest).await?;
            app.inventory.forget_user_list(guest).await?;
        }
        Ok::<_, Problem>(())
    };
    if let Err(problem) = Box::pin(forget).await {
        tracing::warn!(
            code = problem.code().as_str(),
            "deleting the booking list of a guest's email address failed"
        );
    }
}

/// Releases all dates of a renewal, unless its payment has begun.
async fn end_renewal(app: &App, lead: &StoredOrder) -> Result<(), Problem> {
    let Some(ticket) = Box::pin(SeasonTicket::read(app, lead)).await? else { return Ok(()) };
    match holds::release_dates(app, &Request::of_erasure(lead.id), &ticket).await {
        Ok(_) | Err(Error::Refused(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Deletes the buyers of a user's bookings, and those with the user's verified email address, whose open renewals end.
pub(crate) async fn delete_buyers_of_account(app: &App, user: UserId) -> Result<(), Problem> {
    let is_named =
        |it: &StoredOrder| Owner::of(it).customer() == Some(user) && it.extras.buyer.is_some();
    let mut listed = orders::listed_bookings(app, user, usize::MAX, is_named).await?;
    let email = orders::verified_email(app, user).await?.value;
    if let Some(email) = &email {
        listed.extend(orders::all_bookings_of_address(app, email, usize::MAX).await?);
    }

    let mut erased = HashSet::new();
    let mut addresses = BTreeSet::from_iter(email.clone());
    for (_, order) in listed {
        addresses.extend(buyer_email(&order).map(str::to_owned));
        if holds::is_open_renewal(&order) {
            Box::pin(end_renewal(app, &order)).await?;
        }
        // The offers to the verified address are all listed.
        if buyer_email(&order) != email.as_deref() {
            Box::pin(forget_replaced_offers(app, &order)).await?;
        }
        if !erased.contains(&order.id) {
            let purchase = Box::pin(current_purchase(app, order)).await?;
            erased.extend(Box::pin(forget_buyer(app, &purchase, Erasure::WithAccount)).await?);
        }
    }

    if let Some(email) = &email {
        for friend in friends::with_address(app, email).await? {
            Box::pin(friends::forget_keeping_sender(app, friend)).await?;
        }
    }
    for address in addresses {
        forget_unused_address(app, &address).await;
    }
    Ok(())
}

/// Returns a loop that deletes, once a day, the buyers of purchases whose last date ended more than `days` ago.
///
/// One server does this for the whole cluster. Each value of `days` has a lease of its own, so that the shortest applies
/// if the servers' settings differ.
pub fn expire_daily(app: &App, days: u32, stop: &CancellationToken) -> BoxFuture<'static, ()> {
    let (own, stop) = (app.clone(), stop.clone());
    supervise(app.clone(), "buyers", move |_| {
        let (app, stop) = (own.clone(), stop.clone());
        async move {
            let duties = Duties::default();
            duties.set(LEASE_SHARD, Duty::Off);

            let consumer = format!("{BUYER_EXPIRY}.{days}");
            let competing = job_leases::compete(&app, LEASE_SHARD, &consumer, &duties, &stop);
            let expiring = stop.run_until_cancelled(expire_on_duty(&app, days, &duties));
            tokio::join!(competing.boxed(), expiring.boxed());
        }
        .boxed()
    })
}

async fn expire_on_duty(app: &App, days: u32, duties: &Duties) {
    let mut done = HashSet::new();
    loop {
        duties.until_on_duty(LEASE_SHARD).await;

        let before_ms = time::now_ms().saturating_sub(u64::from(days) * DAY_MS);
        let pause = match expire(app, before_ms, &mut done).await {
            Ok(()) => DAY,
            Err(problem) => {
                tracing::warn!(
                    code = problem.code().as_str(),
                    "deleting buyer details after their retention period failed"
                );
                RETRY_AFTER
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// Deletes the buyers whose last date ended before `before_ms`, except those who are still owed a refund. Skips the
/// events in `done`, and adds those that have no buyers left, since archived events are read from disk.
pub async fn expire(app: &App, before_ms: u64, done: &mut HashSet<EventId>) -> Result<(), Problem> {
    let mut kept = HashSet::new();
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let mut after = None;
        loop {
            let page = app.inventory.event_ids_of(shard, after, PAGE_ITEMS).await?.value;
            after = page.items.last().copied().filter(|_| page.more);
            for id in page.items {
                if !done.contains(&id)
                    && Box::pin(expire_event(app, id, before_ms, &mut kept)).await?
                {
                    done.insert(id);
                }
            }
            if after.is_none() {
                break;
            }
        }
    }
    Ok(())
}

/// Returns true if the event is old enough, and has no buyers left. `kept` collects the bookings whose buyers stay, so that a
/// season ticket is read once in a run, and not once for each of its dates.
async fn expire_event(
    app: &App,
    id: EventId,
    before_ms: u64,
    kept: &mut HashSet<BookingId>,
) -> Result<bool, Problem> {
    tokio::time::sleep(PAUSE).await;
    if !has_ended(&app.inventory.event(id).await?.value, before_ms) {
        return Ok(false);
    }

    let mut after = 0;
    let mut is_done = true;
    loop {
        let page = app.inventory.orders(id, after, PAGE_ITEMS).await?.value;
        for order in &page.items {
            Box::pin(friends::forget_all(app, order)).await?;
            if order.extras.buyer.is_some() && !kept.contains(&order.id) {
                kept.extend(Box::pin(expire_purchase(app, order, before_ms)).await?);
            }
            is_done &= !kept.contains(&order.id);
        }

        match page.items.last() {
            Some(last) if page.more => after = last.id.locator().seq(),
            Some(_) | None => return Ok(is_done),
        }
    }
}

/// Erases the buyer of an order whose event is old enough. If they are still needed, returns their bookings instead.
async fn expire_purchase(
    app: &App,
    order: &StoredOrder,
    before_ms: u64,
) -> Result<Vec<BookingId>, Problem> {
    let purchase = Box::pin(current_purchase(app, order.clone())).await?;
    let bookings: Vec<_> = purchase.buyers_bookings().collect();

    // The last date is the most likely to keep the buyer.
    for date in bookings.iter().rev() {
        let is_owed_money = movements::refunds(date).any(|refund| refund.is_owed());
        let is_other_date = date.event != order.event && date.state.owns_seats();
        if is_owed_money
            || (is_other_date
                && !has_ended(&app.inventory.event(date.event).await?.value, before_ms))
        {
            return Ok(bookings.iter().map(|date| date.id).collect());
        }
    }

    Box::pin(forget_buyer(app, &purchase, Erasure::Expired)).await?;
    if let Some(email) = buyer_email(order) {
        forget_unused_address(app, email).await;
    }
    Ok(Vec::new())
}

const fn has_ended(event: &Event, before_ms: u64) -> bool {
    event.spec.date_ms.saturating_add(event.life.lasts_ms) < before_ms
}
