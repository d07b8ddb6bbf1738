//! The reconciler: finishes abandoned payments and moves, and pays refunds that are owed.
//!
//! One server reconciles each shard (`leases`). The change feed tells it when a payment begins and ends (`backlog`), and
//! a `scan` finds those from before its lease. If a payment is open for too long, the provider is asked about it, and the
//! same saga brings it to its end (`advance`). Any number of servers may do this at once: the fence in the log lets one of
//! them win, and every step can be repeated.
//!
//! A round checks a window of bookings at once, and the next follows at once under a backlog. Open payments come first,
//! but leave refunds a share (`refund_share`). `quota` paces the checks that call a provider.
//!
//! A foreign payment (`ownership`) is only watched: it is logged once, counted, and reported to its shop by the feed. Every
//! server's metrics have the counts of all shards (`gauges`).
//!
//! The code handles these cases:
//! - A request or webhook on another server leaves a payment open, or a refund owed: that is in the log, and so in the
//!   feed. The holder learns from the provider whether such a refund is pending.
//! - The provider has refused a refund: whichever server holds the lease waits for an hour from then (`refund_refusals`).
//! - Another server is still working on a payment: an attempt counts as abandoned only once that same attempt is
//!   [`STALE_AFTER`] old, however late the feed is.
//! - The lease keeps changing hands: a new holder reads the ages of open attempts from the feed (`feed_ages`).
//! - The lease ends during a round: running checks finish, no other begins, and the next round drops the shard's backlog.
//! - The holder can't use a provider: it leaves its shards to servers that can (`withdrawal`).
//! - An order has dates in several shards: each date is in the backlog of its own shard, and follows the lead's decision.

mod advance;
mod backlog;
mod gauges;
mod leases;
mod refund_share;
mod scan;
mod withdrawal;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::time;
use api_payments::traffic::{Turn, Work};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::types::{Booking, BookingId, ShardId};
use rowlock_client::{Answered, CLUSTER, Error, key};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub use self::advance::reconcile_booking;
pub(super) use self::advance::resume_step;
pub use self::backlog::{Backlog, SETTLED_MAX, STALE_AFTER};
pub(super) use self::leases::consumer_with_more_providers;
use super::refunds::Unfinished;
use super::{ownership, quota, refund_refusals};
use crate::app::App;

pub const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// The shorter interval during a scan. Until that ends, nobody checks the payments that the last holder knew.
const SCAN_INTERVAL: Duration = Duration::from_millis(200);
/// Pause after a check that could not end a payment.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// Pause between checks of a foreign payment. The feed usually reports its end sooner.
const FOREIGN_RETRY_AFTER: Duration = Duration::from_secs(60);
/// Pause after the provider has accepted a refund without paying it. The provider sends a webhook once it has paid.
const PENDING_REFUND_RETRY_AFTER: Duration = Duration::from_secs(3_600);
/// Time after which a round begins no further check, so that open payments need not wait for a slow backlog.
const ROUND_TIME_MAX: Duration = Duration::from_secs(10);
/// Limit of bookings that are checked at once.
const WINDOW: usize = 48;

/// The open payments and refunds of the shards that this server reconciles. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Reconciler(Arc<Mutex<Backlog>>);

impl Reconciler {
    pub fn lock_backlog(&self) -> MutexGuard<'_, Backlog> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run_rounds(self, app: App, stop: CancellationToken, again: bool) {
        if again {
            // The round that panicked has lost the items that it had taken from the backlog.
            (0..app.inventory.shard_count())
                .for_each(|shard| self.schedule_shard_scan(ShardId(shard)));
        }

        let endless = async {
            loop {
                let pause = if self.is_scanning() { SCAN_INTERVAL } else { ROUND_INTERVAL };
                tokio::time::sleep(pause).await;
                while self.round(&app, Instant::now()).await {}
            }
        };
        if Box::pin(stop.run_until_cancelled(endless)).await.is_none() {
            tracing::debug!("the payment reconciler stopped");
        }
    }

    /// Runs one round: continues the scans, and checks the bookings that are due. Returns true if more may be due.
    pub async fn round(&self, app: &App, now: Instant) -> bool {
        self.forget_shards_of_others(app);
        let mut shards = (0..app.inventory.shard_count()).map(ShardId);
        if !shards.any(|shard| app.reconciled_shards.contains(shard)) {
            self.update_gauges(app);
            return false;
        }

        if !self.lock_backlog().has_recorded_marks {
            let is_recorded = ownership::record_start_of_marks(app).await.is_ok();
            self.lock_backlog().has_recorded_marks = is_recorded;
        }
        self.continue_scans(app).await;

        let due = self.due_bookings(now, |booking| app.running_payments.contains(booking));
        let is_full =
            due.len() == SETTLED_MAX || self.lock_backlog().refund_share.is_turn_of_refund();
        // A backlog must not hold up a scan, which continues only between rounds.
        let time_max = if self.is_scanning() { ROUND_INTERVAL } else { ROUND_TIME_MAX };
        let until = Instant::now() + time_max;
        let checks = Vec::from_iter(
            due.into_iter().map(|booking| self.check(app, booking, now, until).boxed()),
        );
        stream::iter(checks).buffer_unordered(WINDOW).collect::<()>().await;

        self.update_gauges(app);
        is_full || Instant::now() >= until
    }

    /// Checks one booking. One that is not checked stays due.
    async fn check(&self, app: &App, booking: BookingId, now: Instant, until: Instant) {
        let may_check = || {
            app.reconciled_shards.contains(app.inventory.shard_of(booking.slot()))
                && !app.running_payments.contains(booking)
        };
        if Instant::now() >= until || !may_check() {
            return;
        }
        let work = match Box::pin(need_of(app, booking)).await {
            Need::Cluster => None,
            Need::Provider(work) => Some(work),
            Need::Wait(time_left) => {
                if self.take_if_due(booking, now) {
                    self.set_accepted(booking, false);
                    self.schedule_check_within(booking, time_left);
                }
                return;
            }
        };
        let Some(turn) = await_turn(app, work, until).await else { return };

        // The scheduled check is removed first, so that a payment that starts during this check can schedule a new
        // one.
        if !may_check() || !self.take_if_due(booking, now) {
            return;
        }

        let resume_reason = |found: &Answered<Booking>| self.resume_reason(found, now);
        let result = turn.run(advance::advance(app, booking, resume_reason)).await;

        self.set_accepted(booking, result == Err(Unfinished::PendingRefund));
        match result {
            Ok(()) => self.mark_settled(booking),
            Err(Unfinished::Open) => self.schedule_check_within(booking, RETRY_AFTER),
            Err(Unfinished::Paused(pause) | Unfinished::Postponed(pause)) => {
                self.schedule_check_within(booking, pause.max(RETRY_AFTER));
            }
            Err(Unfinished::Refused { .. }) => {
                self.schedule_check_within(booking, refund_refusals::RETRY_AFTER);
            }
            Err(Unfinished::AwaitsCustomer) => self.wait_for_customer(booking),
            Err(Unfinished::PendingRefund) => {
                self.schedule_check_within(booking, PENDING_REFUND_RETRY_AFTER);
            }
            Err(foreign @ (Unfinished::ForeignAttempt(_) | Unfinished::ForeignRefund)) => {
                self.watch_foreign(app, booking, foreign).await;
            }
        }
    }

    async fn watch_foreign(&self, app: &App, booking: BookingId, what: Unfinished) {
        self.schedule_check_within(booking, FOREIGN_RETRY_AFTER);

        let is_reported = self.note_foreign(booking, what, app.index.now().ms());
        let (Unfinished::ForeignAttempt(attempt), false) = (what, is_reported) else { return };
        match app
            .inventory
            .report_unresolved_payment(booking, attempt, CLUSTER, key::request_key())
            .await
        {
            Ok(_) => self.mark_reported(booking),
            // The attempt has ended, or the next check repeats the report.
            Err(error) => {
                tracing::debug!(%booking, %error, "reporting an unresolved payment failed")
            }
        }
    }
}

/// The probable need of a booking's next check.
#[derive(Clone, Copy, Debug)]
enum Need {
    Cluster,
    Provider(Work),
    /// The provider has refused all its refunds, and this much of the pause is left.
    Wait(Duration),
}

async fn need_of(app: &App, booking: BookingId) -> Need {
    let found = match app.inventory.booking(booking).await {
        Ok(found) => found,
        Err(Error::Refused(_)) => return Need::Cluster,
        Err(_) => return Need::Provider(Work::PaymentCheck),
    };
    let Some(work) = advance::work_at_provider(app, &found.value) else { return Need::Cluster };

    let time_left =
        refund_refusals::time_to_wait(app, &found.value, time::now(found.at).ms()).await;
    time_left.map_or(Need::Provider(work), Need::Wait)
}

/// Waits for the provider's quota, if there is `work` for it. Returns `None` if there was none `until` then.
async fn await_turn(app: &App, work: Option<Work>, until: Instant) -> Option<Turn> {
    match work {
        Some(work) => tokio::time::timeout_at(until, quota::await_turn(app, work)).await.ok(),
        None => Some(quota::turn_on_credit(app, Work::PaymentCheck)),
    }
}

/// Runs one round as if `ahead` had passed, for tests: everything that would be due by then is done at once.
#[doc(hidden)]
pub async fn run_round_ahead(reconciler: &Reconciler, app: &App, ahead: Duration) {
    reconciler.round(app, Instant::now() + ahead).await;
}

/// Scans all shards as a new holder of their leases does, and checks what it finds as if `ahead` had passed. For tests.
#[doc(hidden)]
pub async fn reconcile_all(app: &App, ahead: Duration) {
    let reconciler = Reconciler::default();
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        reconciler.schedule_shard_scan(shard);
    }

    loop {
        let is_more_due = Box::pin(reconciler.round(app, Instant::now() + ahead)).await;
        if !is_more_due && !reconciler.is_scanning() {
            return;
        }
    }
}
