//! Deletes buyers' names and addresses: on request, with their account, and some time after their event.
//!
//! Issued receipts are never changed. Every step can be repeated, so a request that fails halfway is sent again.

use std::collections::HashSet;
use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{Booking, EventId, ShardId, UserId};
use rowlock_client::{Answered, Principal};
use tokio_util::sync::CancellationToken;

use crate::app::App;
use crate::app::supervisor::supervise;
use crate::auth::orders;
use crate::delivery::email_queue::Recipient;
use crate::tickets::friends;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Pause after a run that failed.
const RETRY_AFTER: Duration = Duration::from_secs(10 * 60);
/// Pause after each event, so that sales have priority.
const PAUSE: Duration = Duration::from_millis(20);
const PAGE_ITEMS: u32 = 500;

/// Deletes the buyer of a booking.
pub async fn delete_buyer(
    app: &App,
    booking: &Booking,
    principal: Principal,
) -> Result<Answered<Booking>, Problem> {
    app.email_queue.erase(Recipient::Buyer(booking.id)).await?;
    let deleted = app.inventory.set_buyer(booking.id, None, principal).await?;
    if let Some(email) = buyer_email(booking) {
        forget_unused_address(app, email).await;
    }
    Ok(deleted)
}

/// Deletes the list of an address that no booking has any more. A failure is only logged: the list has just a hash of
/// the address, and shows no booking whose buyer has another one.
pub async fn forget_unused_address(app: &App, email: &str) {
    let forget = async {
        if orders::bookings_of_address(app, email, 1).await?.is_empty()
            && let Some(guest) = app.inventory.guest(email).await?
        {
            app.email_queue.erase(Recipient::Guest(email.to_owned())).await?;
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

/// Deletes the buyers of a user's bookings, and those with the user's verified email address.
pub(crate) async fn delete_buyers_of_account(app: &App, user: UserId) -> Result<(), Problem> {
    let is_named =
        |it: &StoredOrder| Owner::of(it).customer() == Some(user) && it.extras.buyer.is_some();
    for (_, booking) in orders::listed_bookings(app, user, usize::MAX, is_named).await? {
        delete_buyer(app, &booking, user.into()).await?;
    }
    let Some(email) = orders::verified_email(app, user).await?.value else { return Ok(()) };
    for (_, booking) in orders::bookings_of_address(app, &email, usize::MAX).await? {
        app.email_queue.erase(Recipient::Buyer(booking.id)).await?;
        app.inventory.set_buyer(booking.id, None, booking.user).await?;
    }
    for friend in friends::with_address(app, &email).await? {
        friends::forget_if_friend(app, friend).await?;
    }
    forget_unused_address(app, &email).await;
    Ok(())
}

/// Returns a loop that deletes, once a day, the buyers of events that ended more than `days` ago.
pub fn expire_daily(app: &App, days: u32, stop: &CancellationToken) -> BoxFuture<'static, ()> {
    let (own, stop) = (app.clone(), stop.clone());
    supervise(app.clone(), "buyers", move |_| {
        let (app, stop) = (own.clone(), stop.clone());
        let work = async move {
            let mut done = HashSet::new();
            loop {
                let before_ms = time::now_ms().saturating_sub(u64::from(days) * DAY_MS);
                let pause = match expire(&app, before_ms, &mut done).await {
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
        };
        stop.run_until_cancelled_owned(work).map(drop).boxed()
    })
}

/// Deletes the buyers of the events that ended before `before_ms`, except those who are still owed a refund. Skips the
/// events in `done`, and adds those that have no buyers left, since archived events are read from disk.
pub async fn expire(app: &App, before_ms: u64, done: &mut HashSet<EventId>) -> Result<(), Problem> {
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let mut after = None;
        loop {
            let page = app.inventory.event_ids_of(shard, after, PAGE_ITEMS).await?.value;
            after = page.items.last().copied().filter(|_| page.more);
            for id in page.items {
                if !done.contains(&id) && expire_event(app, id, before_ms).await? {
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

/// Returns true if the event is old enough, and has no buyers left.
async fn expire_event(app: &App, id: EventId, before_ms: u64) -> Result<bool, Problem> {
    tokio::time::sleep(PAUSE).await;
    let event = app.inventory.event(id).await?.value;
    if event.spec.date_ms.saturating_add(event.life.lasts_ms) >= before_ms {
        return Ok(false);
    }
    let (mut after, mut is_done) = (0, true);
    loop {
        let page = app.inventory.bookings(id, after, PAGE_ITEMS).await?.value;
        for booking in &page.items {
            Box::pin(friends::forget_all(app, booking)).await?;
        }
        for booking in page.items.iter().filter(|booking| booking.extras.buyer.is_some()) {
            if movements::refunds(booking).any(|refund| refund.is_owed()) {
                is_done = false;
                continue;
            }
            delete_buyer(app, booking, booking.user.into()).await?;
        }
        match page.items.last() {
            Some(last) if page.more => after = last.id.locator().seq(),
            Some(_) | None => return Ok(is_done),
        }
    }
}
