//! Deletes buyers' names and addresses: on request, with their account, and some time after their last date.
//!
//! Issued receipts are never changed. Every step can be repeated, which an operation or the next daily run does.

use std::collections::HashSet;
use std::time::Duration;

use api_base::fault_log::Fault;
use api_base::problem::{Problem, with_cause};
use api_base::time;
use api_domain::movements;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::Purchase;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::types::{BookingId, BookingState, Event, EventId, RequestKey, ShardId, UserId};
use rowlock_facts::job_consumers::BUYER_EXPIRY;
use tokio_util::sync::CancellationToken;

use super::pending_changes::{self, Source, current_purchase, decision, purchase_to_change};
use super::renewals::replaced_offers;
use crate::access::find;
use crate::app::duties::{Duties, Duty};
use crate::app::supervisor::supervise;
use crate::app::{App, job_leases};
use crate::auth::orders;
use crate::delivery::email_queue::Recipient;
use crate::purchase;
use crate::request::Request;
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::records::subscription;
use crate::tickets::friends;

const EXPIRING: Fault = Fault::warning(
    "deleting buyer details after their retention period failed",
    "deleting buyer details after their retention period works again",
);

/// The shard of the consumer whose lease chooses the server for the daily run.
const LEASE_SHARD: ShardId = ShardId(0);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause after a run that failed.
const RETRY_AFTER: Duration = Duration::from_secs(10 * 60);
/// Pause after each event, so that sales have priority.
const PAUSE: Duration = Duration::from_millis(20);
const PAGE_ITEMS: u32 = 500;

/// Erases what is stored about a booking's buyer outside the booking.
pub(super) async fn erase_copies(app: &App, order: &StoredOrder) -> Result<(), Problem> {
    Box::pin(subscription::erase_reference(app, order)).await?;
    Ok(app.email_queue.erase(&app.inventory, Recipient::Buyer(order.id)).await?)
}

/// Erases a purchase's buyer booking by booking, for work that is repeated until nothing is left.
async fn forget_buyer(app: &App, purchase: &Purchase) -> Result<(), Problem> {
    for order in Vec::from_iter(purchase.buyers_bookings()) {
        Box::pin(erase_copies(app, order)).await?;
    }

    let key = Request::of_erasure(purchase.named().id).key();
    purchase::apply(app, purchase.forget_buyer(), key).await.check()
}

/// Erases the buyers of the ended renewals that `root` has replaced. Call it before the name or address of `root` changes.
pub(super) async fn forget_replaced_offers(app: &App, root: &StoredOrder) -> Result<(), Problem> {
    // The oldest goes first, since a repeat may find it only through a later one.
    let mut offers = Box::pin(replaced_offers::find(app, root)).await?;
    offers.sort_by_key(|offer| (offer.created_ms, offer.id.locator().seq()));

    for offer in offers {
        let purchase = Box::pin(current_purchase(app, offer)).await?;
        Box::pin(forget_buyer(app, &purchase)).await?;
    }
    Ok(())
}

/// Deletes the list of an address that no booking has any more. A failure is only logged: the list has just a hash of
/// the address, and shows no booking whose buyer has another one.
pub async fn forget_unused_address(app: &App, email: &str) {
    let forget = async {
        let has_address = |order: &StoredOrder| buyer_email(order) == Some(email);
        if let Some(guest) = app.inventory.guest(email).await?
            && orders::all_bookings_of_address(app, email, 1).await?.is_empty()
            && unpaid_orders(app, guest, has_address).await?.is_empty()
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
    let ticket = Box::pin(SeasonTicket::read_by_id(app, lead.id)).await?;
    match holds::release_dates(app, &Request::of_erasure(lead.id), &ticket).await {
        Ok(_) | Err(Error::Refused(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Returns the `wanted` orders among those that were unpaid when they were listed for a user.
async fn unpaid_orders(
    app: &App,
    user: UserId,
    wanted: impl Fn(&StoredOrder) -> bool,
) -> Result<Vec<StoredOrder>, Problem> {
    let mut found = Vec::new();
    for id in app.inventory.unpaid_bookings(user).await? {
        let order = find::optional(app.inventory.order(id).await)?;
        found.extend(order.map(|order| order.value).filter(&wanted));
    }
    Ok(found)
}

fn names_buyer_for(order: &StoredOrder, user: UserId) -> bool {
    Owner::of(order).customer() == Some(user) && order.extras.buyer.is_some()
}

/// Returns the unpaid holds that have an account's personal data, and that its lists may not show: its own, and those with
/// its verified address.
pub(crate) async fn unpaid_orders_of_account(
    app: &App,
    user: UserId,
    email: Option<&str>,
) -> Result<Vec<StoredOrder>, Problem> {
    let mut found = unpaid_orders(app, user, |order| names_buyer_for(order, user)).await?;
    if let Some(email) = email
        && let Some(guest) = app.inventory.guest(email).await?
    {
        found.extend(unpaid_orders(app, guest, |order| buyer_email(order) == Some(email)).await?);
    }
    Ok(found)
}

/// Returns all orders whose buyer is deleted with an account. Some may be there twice.
async fn orders_of_account(
    app: &App,
    user: UserId,
    email: Option<&str>,
) -> Result<Vec<StoredOrder>, Problem> {
    // A list leaves out the newest bookings of a shard that does not answer, and they would keep their buyer for good.
    if !app.inventory.user_list(user, None, 0, 1).await?.value.silent.is_empty() {
        return Err(Error::Unavailable { reason: "a shard does not answer".to_owned() }.into());
    }

    let is_named = |order: &StoredOrder| names_buyer_for(order, user);
    let mut listed = orders::listed_bookings(app, user, usize::MAX, is_named).await?;
    if let Some(email) = email {
        listed.extend(orders::all_bookings_of_address(app, email, usize::MAX).await?);
    }

    let mut found: Vec<_> = listed.into_iter().map(|(_, order)| order).collect();
    found.extend(Box::pin(unpaid_orders_of_account(app, user, email)).await?);
    Ok(found)
}

/// Erases the buyer of an order's purchase as an operation of its own, unless that is done. Nobody is told.
pub(super) async fn erase_buyer(app: &App, id: BookingId, key: RequestKey) -> Result<(), Problem> {
    let Some(order) = find::optional(app.inventory.order(id).await)? else { return Ok(()) };
    if order.value.extras.buyer.is_none() {
        return Ok(());
    }

    let purchase = Box::pin(purchase_to_change(app, order.value)).await?;
    let plan = (purchase.plan_erasure(decision(key)), Source::Request);
    Box::pin(pending_changes::carry_out(app, plan, purchase.named().event, key)).await.map(drop)
}

/// Deletes the buyers of a user's bookings, and those with the user's verified email address, whose open renewals end.
pub(crate) async fn delete_buyers_of_account(
    app: &App,
    request: &Request,
    user: UserId,
) -> Result<(), Problem> {
    let email = orders::verified_email(app, user).await?.value;

    for order in Box::pin(orders_of_account(app, user, email.as_deref())).await? {
        // An earlier run may have released only the first date.
        let leads_renewal =
            order.ledger.season.as_ref().is_some_and(|it| it.renewal && it.lead.is_none());
        if leads_renewal && matches!(order.state, BookingState::Held | BookingState::Released) {
            Box::pin(end_renewal(app, &order)).await?;
        }
        // The offers to the verified address are all listed.
        if buyer_email(&order) != email.as_deref() {
            Box::pin(forget_replaced_offers(app, &order)).await?;
        }
        Box::pin(erase_buyer(app, order.id, request.for_part(order.id).key())).await?;
    }

    if let Some(email) = &email {
        for friend in friends::with_address(app, email).await? {
            Box::pin(friends::forget_keeping_sender(app, friend)).await?;
        }
        forget_unused_address(app, email).await;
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
        let expired = with_cause(expire(app, before_ms, &mut done).boxed()).await;
        app.faults.record(EXPIRING, "", &expired);

        tokio::time::sleep(if expired.is_ok() { DAY } else { RETRY_AFTER }).await;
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

    Box::pin(forget_buyer(app, &purchase)).await?;
    if let Some(email) = buyer_email(order) {
        forget_unused_address(app, email).await;
    }
    Ok(Vec::new())
}

const fn has_ended(event: &Event, before_ms: u64) -> bool {
    event.spec.date_ms.saturating_add(event.life.lasts_ms) < before_ms
}
