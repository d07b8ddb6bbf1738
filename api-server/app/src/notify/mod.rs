//! Notifications about bookings: tickets, waitlist offers, cancelled or rescheduled events, and refunds.
//!
//! ```text
//!   change feed of a shard --> consumer `letters` --> Mailer     each message is built from the current
//!                         '--> consumer `texts`   --> SmsSender  booking, not from the change
//! ```
//!
//! Owns: who is notified, and by which transport. `lanes` follows the feed, `trigger` selects the changes that cause a
//! notification, `notifier` finds the recipients, and `templates` has the texts. Must not: affect a booking, except that
//! `risk_checks` scores a sale before its tickets leave, and that a refund deducts the chargebacks of other dates before
//! its amount is named.
//!
//! Email and SMS have separate consumers, so that an outage of one doesn't delay the other. The code handles these
//! failures:
//! - A server dies between sending and acknowledging: the last changes are delivered again. An SMS is first looked up
//!   at its provider; an email has a stable Message-ID, by which mail programs drop the duplicate.
//! - A transport is down: the feed is retained, and notifications that still apply are sent once it is back.
//! - An address or number is refused permanently: it is skipped. `email_queue` retries deferred emails without
//!   delaying other users.
//! - An organisation's budget of emails is used up: what its staff cause waits in the queue, where repeats are merged.
//!   Without room there, a mailing stays in the feed, and an email about one order is sent despite the budget.
//! - A ticket was sent on, returned or withheld since the change: address and codes come from one read of the booking,
//!   so an email has only codes that were its recipient's at that moment.
//! - A refund is slow or fails: the email of a cancellation or a move promises it at once, and never waits for it. A
//!   second email follows only if it is paid late, or by somebody else.
//! - The shard of a purchase's other date is down: an email about a refund names no amount, and one about a chargeback
//!   waits in the queue.
//! - A mailing to 20,000 people is under way: tickets overtake it in `lanes`.

pub mod announcements;
mod audience;
mod booking_locks;
mod bookmarks;
mod combined;
pub mod details;
pub(crate) mod holders;
mod lanes;
pub mod lookups;
pub(crate) mod mailing;
mod moves;
mod new_date;
pub mod notice;
mod notifier;
mod people;
pub(crate) mod purchases;
mod queued;
pub(crate) mod renamed_seats;
pub(crate) mod renewals;
mod resend;
mod sending;
mod sent_keys;
pub mod templates;
pub mod ticket_change;
pub mod trigger;
mod waitlists;

use std::fmt::Display;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join;
use rowlock_client::Error;
use rowlock_client::consume::Consumer;
use rowlock_client::types::{ShardId, UserId};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub use self::lanes::{FINISH_TIME_MAX, Lanes};
pub use self::notifier::{Notifier, Transport};
use self::queued::run_queue;
#[doc(hidden)]
pub use self::queued::send_queued;
pub use self::resend::send_approved_tickets;
pub(crate) use self::resend::{ResendTickets, send_tickets_again};
use crate::app::supervisor::supervise;
use crate::app::{App, fleet};

/// Lease of a consumer: the other servers take over from a dead process after this time.
const LEASE: Duration = Duration::from_secs(20);
/// Page size for reading the bookings of an event whose ticket holders are all notified.
const PAGE_BOOKINGS: u32 = 256;
const NOBODY: UserId = UserId(0);

/// Returns the value of a read, or `None` if the resource does not exist.
fn none_if_missing<T>(
    found: Result<rowlock_client::Answered<T>, Error>,
) -> Result<Option<T>, Error> {
    match found {
        Ok(found) => Ok(Some(found.value)),
        Err(Error::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

fn unavailable(error: impl Display) -> Error {
    Error::Unavailable { reason: error.to_string() }
}

fn stopping() -> Error {
    unavailable("the server is stopping")
}

/// Starts one consumer loop for each shard and transport, and the retries of queued emails. When `stop` is cancelled,
/// the server begins no further email. Each consumer finishes its open notifications, and then releases its lease.
pub fn start(app: &App, transports: &[Transport], stop: &CancellationToken) -> JoinSet<()> {
    let mut loops = JoinSet::new();
    let (own, stopped) = (app.clone(), stop.clone().cancelled_owned());
    loops.spawn(stopped.map(move |()| own.email_queue.stop()));

    let own = app.clone();
    let import = async move { own.email_queue.keep_importing(&own.inventory).await };
    loops.spawn(stop.clone().run_until_cancelled_owned(import.boxed()).map(drop));

    let shards = (0..app.inventory.shard_count()).map(ShardId);
    for shard in shards.filter(|_| app.mailer.is_configured()) {
        let (own, stop) = (app.clone(), stop.clone());
        let run = move |_| run_queue(own.clone(), shard, stop.clone()).boxed();
        loops.spawn(supervise(app.clone(), "email-queue", run));
    }

    // Identifies this run of this process.
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        for transport in transports {
            let name = transport.consumer();
            let consumer = Consumer { name: name.to_owned(), holder: holder.clone(), lease: LEASE };
            let lanes = Lanes::new(app.clone(), transport.clone(), shard, stop.clone());
            let own = app.clone();
            loops.spawn(supervise(app.clone(), name, move |_| {
                consume_feed(own.clone(), shard, consumer.clone(), lanes.clone()).boxed()
            }));
        }
    }
    loops
}

async fn consume_feed(app: App, shard: ShardId, consumer: Consumer, mut lanes: Lanes) {
    // A consumer drops its batch when it leaves, so it has to stay until the lanes have stopped.
    let (leave, stopped) = (CancellationToken::new(), lanes.until_stopped());
    let leave_when_stopped = async {
        stopped.await;
        leave.cancel();
    };

    let consume = Box::pin(fleet::consume(&app, shard, &consumer, &mut lanes, &leave));
    join(consume, leave_when_stopped).await;
}
