//! Turns a batch of triggers into notifications: reads each booking, and finds who is to hear of it.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::sms::SmsSender;
use api_domain::moves::moved_from;
use api_domain::owner::StoredOrder;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::consume::Handle;
use rowlock_client::types::{BookingId, Change, Event, ShardId, UserId};
use rowlock_client::user_lists::LISTINGS_MAX;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::booking_locks::BookingLocks;
use super::bookmarks::Bookmarks;
use super::notice::{Notice, read_order};
use super::sent_keys::SentKeys;
use super::trigger::{Batch, Cause, Trigger};
use super::{moves, stopping};
use crate::access::sold_by;
use crate::app::{App, feed_gaps};
use crate::delivery::email_queue::Priority;
use crate::money::risk_checks;

/// Limit of SMS that are sent at once.
const SMS_WINDOW: usize = 16;
/// Emails that are being written while all of the mailer's connections are busy.
const EMAILS_AHEAD: usize = 6;
/// In an overload, the pause after a batch is this multiple of its duration, up to a limit, so that sales have priority.
const PAUSE_FACTOR: u32 = 2;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Transport by which notifications are sent.
#[derive(Clone, Debug)]
pub enum Transport {
    /// Email through the app's mailer. Every recipient gets it.
    Email,
    /// SMS messages, to users who want them and have a number.
    Sms(Arc<dyn SmsSender>),
}

impl Transport {
    /// Returns the name of the feed's consumer, the same in every shard. The cluster stores these names, so they can't
    /// change: `letters` is email, and `texts` is SMS.
    pub(super) const fn consumer(&self) -> &'static str {
        match self {
            Self::Email => "letters",
            Self::Sms(_) => "texts",
        }
    }
}

/// Sends the notifications of one shard by one transport. Clones share their state, so that a restart after a panic
/// sends no duplicates.
#[derive(Clone, Debug)]
pub struct Notifier {
    pub(super) app: App,
    pub(super) transport: Transport,
    /// The priority of its emails.
    pub(super) priority: Priority,
    pub(super) locks: Arc<BookingLocks>,
    /// If set, another server can continue an interrupted mailing about a new date.
    pub(super) bookmarks: Option<Bookmarks>,
    /// False if a request causes the notification: no feed delivers it again after a failure.
    pub(super) follows_feed: bool,
    /// Once this is cancelled, no further booking is begun.
    pub(super) stop: CancellationToken,
    sent: Arc<Mutex<SentKeys>>,
}

impl Notifier {
    pub fn new(app: App, transport: Transport) -> Self {
        Self {
            app,
            transport,
            priority: Priority::Personal,
            locks: Arc::default(),
            bookmarks: None,
            follows_feed: true,
            stop: CancellationToken::new(),
            sent: Arc::default(),
        }
    }

    /// Returns a notifier whose emails are queued if they fail.
    pub(super) fn without_feed(app: &App) -> Self {
        Self { follows_feed: false, ..Self::new(app.clone(), Transport::Email) }
    }

    /// Returns a notifier that works at the same time as this one, on other changes of the same shard.
    pub(super) fn for_lane(&self, priority: Priority, bookmarks: Bookmarks) -> Self {
        Self { priority, bookmarks: Some(bookmarks), sent: Arc::default(), ..self.clone() }
    }

    pub(super) fn lock_sent_keys(&self) -> MutexGuard<'_, SentKeys> {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn was_sent(&self, name: &str) -> bool {
        self.lock_sent_keys().contains(name)
    }

    /// Returns the number of notifications that are sent at once.
    fn window(&self) -> usize {
        match self.transport {
            Transport::Email => self.app.mailer.concurrency() + EMAILS_AHEAD,
            Transport::Sms(_) => SMS_WINDOW,
        }
    }

    pub(super) async fn pause_if_overloaded(&self, began: Instant) {
        if self.app.overload.should_shed() {
            tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        }
    }

    /// Sends all notifications of a batch. After an error, the same batch or a longer one must follow.
    pub(super) async fn send(&self, mut batch: Batch) -> Result<(), Error> {
        let began = Instant::now();
        Box::pin(self.drop_further_dates(&mut batch)).await;

        let mut by_booking = BTreeMap::<BookingId, (u64, Vec<_>)>::new();
        for ((booking, trigger), cause) in batch.bookings {
            let (first_revision, tasks) =
                by_booking.entry(booking).or_insert_with(|| (cause.revision, Vec::new()));
            *first_revision = cause.revision.min(*first_revision);
            tasks.push(self.notify_change(booking, trigger, cause).boxed());
        }

        let mut parts = Vec::new();
        for (revision, tasks) in by_booking.into_values() {
            parts.push((revision, run_in_turn(tasks)));
        }
        for (skipped, revision) in batch.passed_over {
            parts.push((revision, self.notify_passed_over(skipped).boxed()));
        }
        for (event, revision) in batch.cancellations {
            parts.push((revision, self.notify_lost_date(event).boxed()));
        }

        // The parts begin in the order of the feed, so that one revision says how far a stopped batch has got.
        parts.sort_by_key(|(revision, _)| *revision);
        let mut unfinished: Vec<u64> = batch.plans.values().copied().collect();
        unfinished.extend(batch.reschedules.values().map(|reschedule| reschedule.revision));
        let mut tasks = Vec::new();
        for (revision, part) in parts {
            unfinished.push(revision);
            tasks.push(self.finish_part(revision, part).boxed());
        }
        self.lock_sent_keys().unfinished = unfinished;
        let result = self.run_until_stop(tasks).await;

        // The bookmark of a new date stands for all earlier ones too.
        let mut reschedules = Vec::from_iter(batch.reschedules);
        reschedules.sort_by_key(|(_, reschedule)| reschedule.revision);
        for (event, reschedule) in reschedules {
            Box::pin(self.notify_rescheduled(event, reschedule)).await?;
        }
        for (event, revision) in batch.plans {
            Box::pin(self.notify_renamed(event, revision)).await?;
        }

        result?;
        self.pause_if_overloaded(began).await;
        Ok(())
    }

    /// Removes the offers that are further dates of a season ticket, of which nobody is notified. They are most of the
    /// holds of renewals, so they are read many at a time. Any that remain are read again one by one.
    async fn drop_further_dates(&self, batch: &mut Batch) {
        let mut by_event = BTreeMap::<_, Vec<BookingId>>::new();
        for &(id, trigger) in batch.bookings.keys() {
            if trigger == Trigger::Offered {
                by_event.entry((id.slot().number(), id.locator().event_no())).or_default().push(id);
            }
        }
        by_event.retain(|_, ids| ids.len() > 1);
        if by_event.is_empty() {
            return;
        }

        // A stop during the reads must find the whole batch unfinished.
        let mut unfinished = Vec::from_iter(batch.bookings.values().map(|cause| cause.revision));
        unfinished.extend(batch.plans.values().chain(batch.passed_over.values()));
        unfinished.extend(batch.cancellations.values());
        unfinished.extend(batch.reschedules.values().map(|reschedule| reschedule.revision));
        self.lock_sent_keys().unfinished = unfinished;

        for ids in by_event.into_values() {
            for chunk in ids.chunks(LISTINGS_MAX) {
                let Ok(found) = self.app.inventory.orders_by_id(chunk).await else { return };
                for order in found.value {
                    if order.ledger.season.as_ref().is_some_and(|it| it.lead.is_some()) {
                        batch.bookings.remove(&(order.id, Trigger::Offered));
                    }
                }
            }
        }
    }

    async fn finish_part(
        &self,
        revision: u64,
        part: BoxFuture<'_, Result<(), Error>>,
    ) -> Result<(), Error> {
        part.await?;
        self.lock_sent_keys().finish(revision);
        Ok(())
    }

    /// Runs the tasks in their order, a window at a time. After a stop, those that have begun are completed, and the others
    /// fail.
    pub(super) async fn run_until_stop(
        &self,
        tasks: Vec<BoxFuture<'_, Result<(), Error>>>,
    ) -> Result<(), Error> {
        let mut guarded = Vec::new();
        for task in tasks {
            guarded.push(self.run_unless_stopped(task).boxed());
        }
        run_all(guarded, self.window()).await
    }

    async fn run_unless_stopped(
        &self,
        task: BoxFuture<'_, Result<(), Error>>,
    ) -> Result<(), Error> {
        if self.stop.is_cancelled() { Err(stopping()) } else { task.await }
    }

    /// Notifies the recipients of a booking's trigger. `Ok` means that the trigger needs no retry.
    pub(super) async fn notify(
        &self,
        id: BookingId,
        trigger: Trigger,
        by: UserId,
    ) -> Result<(), Error> {
        let _lock = self.locks.lock(id).await;
        let Some((order, event)) = read_order(&self.app, id).await? else { return Ok(()) };
        self.notify_order(order, &event, trigger, by).await
    }

    /// Like [`Self::notify`], for a change in the feed.
    async fn notify_change(
        &self,
        id: BookingId,
        trigger: Trigger,
        cause: Cause,
    ) -> Result<(), Error> {
        let is_email = matches!(self.transport, Transport::Email);

        let _lock = self.locks.lock(id).await;
        let Some((order, event)) = read_order(&self.app, id).await? else { return Ok(()) };
        if trigger.is_promised_payment(&order, cause)
            || moves::is_announced_with_new_tickets(&order, trigger)
        {
            return Ok(());
        }

        if is_email && trigger == Trigger::Sold && order.incoming_move().is_some() {
            return Box::pin(self.notify_move(&order, &event, cause.by)).await;
        }
        let trigger = trigger.once_paid(&order).with_refund_of_exchange(&order, cause);
        self.notify_order(order, &event, trigger, cause.by).await
    }

    async fn notify_order(
        &self,
        order: StoredOrder,
        event: &Event,
        trigger: Trigger,
        by: UserId,
    ) -> Result<(), Error> {
        if self.has_one_email(&order, trigger) {
            return Box::pin(self.notify_combined(order, by)).await;
        }
        // A moved order carries the payment of its predecessor, which may have passed a review.
        if trigger == Trigger::Sold
            && moved_from(&order, &order.ledger).is_none()
            && Box::pin(risk_checks::withhold_if_risky(&self.app, &order)).await?
        {
            return Ok(());
        }
        self.notify_recipients(&order, event, trigger, by).await
    }

    pub(super) async fn notify_recipients(
        &self,
        order: &StoredOrder,
        event: &Event,
        trigger: Trigger,
        by: UserId,
    ) -> Result<(), Error> {
        if !sold_by::notifies(&self.app, order).await? {
            return Ok(());
        }
        for recipient in trigger.recipients(order, event) {
            match &self.transport {
                Transport::Email => {
                    let person = self.person_behind(order, trigger, recipient).await?;
                    let with_other_dates = self.brings_other_dates(order, trigger);
                    let notice = Notice::new(order, trigger, by, person);
                    self.email_person(order, event, Notice { with_other_dates, ..notice }).await?;
                }
                Transport::Sms(sender) => {
                    Box::pin(self.sms_user(&**sender, trigger, (order, event), recipient)).await?;
                }
            }
        }
        Ok(())
    }
}

/// Runs all futures to completion, `window` at once, and returns an error if one failed. A panic is delayed until the
/// others end: if they were cancelled, each restart would notify their users again.
async fn run_all(tasks: Vec<BoxFuture<'_, Result<(), Error>>>, window: usize) -> Result<(), Error> {
    let tasks: Vec<_> =
        tasks.into_iter().map(|task| AssertUnwindSafe(task).catch_unwind()).collect();
    let outcomes: Vec<_> = stream::iter(tasks).buffer_unordered(window).collect().await;
    let mut result = Ok(());
    for outcome in outcomes {
        match outcome {
            Ok(outcome) => result = result.and(outcome),
            Err(panic) => resume_unwind(panic),
        }
    }
    result
}

/// Runs the notifications of one booking in turn, since several may be the same email to a friend.
pub(super) fn run_in_turn(
    tasks: Vec<BoxFuture<'_, Result<(), Error>>>,
) -> BoxFuture<'_, Result<(), Error>> {
    run_all(tasks, 1).boxed()
}

/// Handles changes in one line, each batch completely before the next. Servers follow their feeds in `lanes` instead.
impl Handle for Notifier {
    type Error = Error;

    /// Starts at the end of the feed, also after an operator has removed the consumer: old bookings must not be
    /// notified again.
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        let batch = Batch::of(changes);
        if !batch.is_empty() {
            Box::pin(self.send(batch)).await?;
            self.lock_sent_keys().start_next_batch();
        }
        Ok(())
    }

    /// Skips changes that the feed lacks: their notifications can't be sent.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        feed_gaps::skip(&self.app, shard, oldest, self.transport.consumer(), "notifications").await
    }
}
