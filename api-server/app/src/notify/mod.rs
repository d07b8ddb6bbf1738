//! Notifications about bookings: tickets, waitlist offers, cancelled or rescheduled events, and refunds.
//!
//! ```text
//!   change feed of a shard --> consumer `letters` --> Mailer     each message is built from the current
//!                         '--> consumer `texts`   --> SmsSender  booking, not from the change
//! ```
//!
//! Owns: who is notified, and by which transport. `trigger` selects the changes that cause a notification, and
//! `templates` has the texts. Must not: affect a booking, except that `risk_checks` scores a sale before its tickets leave,
//! and that a refund deducts the chargebacks of other dates before its amount is named.
//!
//! Email and SMS have separate consumers, so that an outage of one doesn't delay the other. The code handles these
//! failures:
//! - A server dies between sending and acknowledging: the last changes are delivered again. An SMS is first looked up
//!   at its provider; an email has a stable Message-ID, by which mail programs drop the duplicate.
//! - A transport is down: the feed is retained, and notifications that still apply are sent once it is back.
//! - An address or number is refused permanently: it is skipped. `email_queue` retries deferred emails without
//!   delaying other users.
//! - An organisation's budget of emails is used up: what its staff cause waits in the queue, where repeats are merged.
//! - A ticket was sent on, returned or withheld since the change: address and codes come from one read of the booking,
//!   so an email has only codes that were its recipient's at that moment.
//! - A refund is slow or fails: the email of a cancellation or a move promises it at once, and never waits for it. A
//!   second email follows only if it is paid late, or by somebody else.
//! - An event with 20,000 ticket holders is rescheduled: they are notified a page at a time. That is one change in the
//!   feed, so a server that takes over starts again at the first page. A cancellation has one change per refund, so it
//!   resumes where it stopped.

pub mod announcements;
mod audience;
mod combined;
pub mod details;
pub(crate) mod holders;
mod moves;
mod new_codes;
pub mod notice;
mod people;
pub(crate) mod purchases;
mod renamed_seats;
pub mod templates;
pub mod ticket_change;
pub mod trigger;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::email::{Email, Fault};
use api_base::problem::Problem;
use api_base::sms::{self, SmsSender, to_e164};
use api_base::ticket_days::DaysByType;
use api_domain::moves::moved_from;
use api_domain::owner::{Contact, Owner, StoredOrder};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{
    BookingId, BookingState, Change, Event, EventId, ShardId, UserEntry, UserId,
};
use rowlock_client::waitlist::WaitStanding;
use rowlock_client::{Client, Error};
use rowlock_proto::ErrorCode;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::notice::{Notice, Queued, Written, attributes_of, read_order};
use self::templates::Notification;
use self::trigger::{Batch, Cause, PassedOver, Reschedule, Trigger};
use crate::access::booking_pages::read_orders;
use crate::access::sold_by;
use crate::app::App;
use crate::app::supervisor::supervise;
use crate::auth::emails;
use crate::brand::language::{email_language, order_language};
use crate::delivery::email_budget::BookingEmail;
use crate::delivery::email_queue::{Job, Outcome, Place, Priority};
use crate::money::risk_checks;
use crate::seasons::holds::is_open_renewal;

/// Lease of a consumer: the other servers take over from a dead process after this time.
const LEASE: Duration = Duration::from_secs(20);
/// Limit of changes per batch. At most this many changes are handled twice after a server dies. A purchase is
/// four or five, and a batch must have several windows of emails, since each ends with the wait for its slowest.
const STEP_MAX: usize = 1_024;
/// Page size for reading the bookings of a rescheduled event.
const PAGE_BOOKINGS: u32 = 256;
/// The same from the queue, where a page must end within its lease.
const QUEUED_PAGE_BOOKINGS: u32 = 32;
const NOBODY: UserId = UserId(0);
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
    const fn consumer(&self) -> &'static str {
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
    app: App,
    transport: Transport,
    sent: Arc<Mutex<SentKeys>>,
    /// False if a request causes the notification: no feed delivers it again after a failure.
    follows_feed: bool,
}

/// Deduplication keys of sent notifications. A batch is delivered again after a failure, and a sale of both seats and
/// area places appears as two changes.
#[derive(Debug, Default)]
struct SentKeys {
    current: BTreeSet<String>,
    previous: BTreeSet<String>,
    /// Emails that failed after their budget was charged. Their retries are free.
    admitted: BTreeSet<String>,
    /// Number of emails that were over their budget.
    delayed: u64,
    /// The addresses of the holders that this batch has read; `None` for those who are no friends.
    friends: BTreeMap<UserId, Option<String>>,
}

impl SentKeys {
    /// Starts the next batch of changes.
    fn start_next_batch(&mut self) {
        self.previous = std::mem::take(&mut self.current);
        self.admitted.clear();
        self.friends.clear();
    }
}

impl Notifier {
    pub fn new(app: App, transport: Transport) -> Self {
        Self { app, transport, sent: Arc::default(), follows_feed: true }
    }

    fn lock_sent_keys(&self) -> std::sync::MutexGuard<'_, SentKeys> {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of notifications that are sent at once.
    fn window(&self) -> usize {
        match self.transport {
            Transport::Email => self.app.mailer.concurrency() + EMAILS_AHEAD,
            Transport::Sms(_) => SMS_WINDOW,
        }
    }

    async fn pause_if_overloaded(&self, began: Instant) {
        if self.app.overload.should_shed() {
            tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        }
    }

    fn was_sent(&self, name: &str) -> bool {
        let sent_keys = self.lock_sent_keys();
        sent_keys.current.contains(name) || sent_keys.previous.contains(name)
    }

    /// Returns a notifier whose emails are queued if they fail.
    fn without_feed(app: &App) -> Self {
        Self { follows_feed: false, ..Self::new(app.clone(), Transport::Email) }
    }

    /// Notifies the recipients of a booking's trigger. `Ok` means that the trigger needs no retry.
    async fn notify(&self, id: BookingId, trigger: Trigger, by: UserId) -> Result<(), Error> {
        let Some((order, event)) = read_order(&self.app, id).await? else { return Ok(()) };
        self.notify_order(order, &event, trigger, by).await
    }

    /// Like [`Self::notify`], for a change in the feed. One request can cause several, which share an email.
    async fn notify_change(
        &self,
        id: BookingId,
        trigger: Trigger,
        cause: Cause,
    ) -> Result<(), Error> {
        let is_email = matches!(self.transport, Transport::Email);
        if is_email {
            Box::pin(new_codes::wait_for_last_ticket(&self.app, id, trigger, cause)).await?;
        }

        let Some((order, event)) = read_order(&self.app, id).await? else { return Ok(()) };
        if trigger.is_promised_payment(&order, cause)
            || moves::is_announced_with_new_tickets(&order, trigger)
        {
            return Ok(());
        }

        if is_email && trigger == Trigger::Sold && order.incoming_move().is_some() {
            return Box::pin(self.notify_move(&order, &event, cause.by)).await;
        }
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

    async fn notify_recipients(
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
                Transport::Sms(sms_sender) => {
                    let name = trigger.dedup_key(order, recipient);
                    if !self.was_sent(&name)
                        && let Contact::User(id) = Owner::of(order).contact(order, recipient)
                        && let Some(user) = none_if_missing(self.app.inventory.user(id).await)?
                    {
                        self.send_sms(&**sms_sender, trigger, (order, event), &user).await?;
                    }
                    self.lock_sent_keys().current.insert(name);
                }
            }
        }
        Ok(())
    }

    /// Sends or queues a notice, unless that was done before.
    async fn email_person(
        &self,
        order: &StoredOrder,
        event: &Event,
        mut notice: Notice,
    ) -> Result<(), Error> {
        let name = notice.trigger.dedup_key(order, notice.recipient);
        if self.was_sent(&name) {
            return Ok(());
        }

        notice.is_admitted = self.lock_sent_keys().admitted.remove(&name);
        let sent = Box::pin(self.email_notice(&mut notice, order, event)).await;
        if sent.is_ok() {
            self.lock_sent_keys().current.insert(name);
        } else if notice.is_admitted {
            self.lock_sent_keys().admitted.insert(name);
        }
        sent
    }

    /// Notifies one page of a rescheduled event's bookings. Returns where the next page begins, and how this one went.
    async fn notify_page(
        &self,
        (id, reschedule): (EventId, Reschedule),
        after: u32,
        limit: u32,
    ) -> Result<(Option<u32>, Result<Outcome, Error>), Error> {
        let event = none_if_missing(self.app.inventory.event(id).await)?;
        let Some(event) = event.filter(|it| it.spec.date_ms == reschedule.to_ms) else {
            return Ok((None, Ok(Outcome::Done)));
        };
        let (orders, next) = read_orders(&self.app, id, after, limit).await?;
        let (event, trigger) = (&event, Trigger::Rescheduled(reschedule));
        let notify = |order: StoredOrder| {
            async move { self.notify_recipients(&order, event, trigger, NOBODY).await }.boxed()
        };
        let delayed = self.lock_sent_keys().delayed;
        let sent = run_all(orders.into_iter().map(notify).collect(), self.window()).await;
        let outcome = match next {
            None => Outcome::Done,
            Some(_) if self.lock_sent_keys().delayed > delayed => Outcome::OverBudget,
            Some(_) => Outcome::Continued,
        };
        Ok((next, sent.map(|()| outcome)))
    }

    /// Notifies all users who had tickets when the event was rescheduled.
    async fn notify_rescheduled(
        &self,
        event: EventId,
        reschedule: Reschedule,
    ) -> Result<(), Error> {
        let (mut after, mut outcome, mut last_failed) = (0, Ok(()), false);
        loop {
            let began = Instant::now();
            let (next, sent) = self.notify_page((event, reschedule), after, PAGE_BOOKINGS).await?;
            if let (Some(after), Ok(Outcome::OverBudget)) = (next, &sent) {
                let rest = Queued::NewDate { event, reschedule, after }.json();
                let job = Job::notice(&event.to_string(), Priority::Delayed, event, rest);
                self.queue(job, Outcome::OverBudget).await;
                return outcome;
            }
            // One page may fail because of a single recipient, for whom the next page must not wait.
            let is_outage = std::mem::replace(&mut last_failed, sent.is_err()) && last_failed;
            outcome = outcome.and(sent.map(drop));
            match next {
                Some(next) if !is_outage => after = next,
                Some(_) | None => return outcome,
            }
            self.pause_if_overloaded(began).await;
        }
    }

    /// Notifies a user who was passed over on a waitlist. This is sent by email only.
    async fn notify_passed_over(&self, skipped: PassedOver) -> Result<(), Error> {
        if !matches!(self.transport, Transport::Email) || self.was_sent(&skipped.dedup_key()) {
            return Ok(());
        }
        let Some(user) = none_if_missing(self.app.inventory.user(skipped.user).await)? else {
            return Ok(());
        };
        let waiter = none_if_missing(self.app.inventory.waiter(skipped.event, skipped.user).await)?;
        // A user who has rejoined the waitlist since needs no notification.
        let is_last =
            |entry, standing| entry == skipped.entry && standing == WaitStanding::PassedOver;
        if !waiter.is_some_and(|waiter| is_last(waiter.entry, waiter.standing)) {
            return Ok(());
        }
        let Some(event) = none_if_missing(self.app.inventory.event(skipped.event).await)? else {
            return Ok(());
        };
        let (to, brand) = (user.user.email, self.app.brand(event.spec.organisation).await);
        let language = email_language(&self.app, &event).await;
        let message = language.sync_scope(|| templates::passed_over(skipped, &event, to, &brand));
        self.send_email(message.clone(), Job::email(message, Priority::Personal, None)).await?;
        self.lock_sent_keys().current.insert(skipped.dedup_key());
        Ok(())
    }

    async fn email_notice(
        &self,
        notice: &mut Notice,
        order: &StoredOrder,
        event: &Event,
    ) -> Result<(), Error> {
        let is_bulk = matches!(notice.trigger, Trigger::Rescheduled(_));
        let priority = if is_bulk { Priority::Bulk } else { Priority::Personal };
        match Box::pin(notice.write(&self.app, order, event)).await? {
            Written::Email(email) => self.send_email(*email, notice.job(order, priority)).await?,
            Written::Nothing => {}
            Written::OverBudget => {
                self.lock_sent_keys().delayed += 1;
                self.queue(notice.job(order, Priority::Delayed), Outcome::OverBudget).await;
            }
        }
        Ok(())
    }

    /// Sends an email, or queues `job` in its place. After an error, the feed delivers its change again.
    async fn send_email(&self, email: Email, job: Job) -> Result<(), Error> {
        let queue = &self.app.email_queue;
        let full = |problem: Problem| unavailable(problem.code().as_str());
        if !self.follows_feed {
            return queue.submit_as(&self.app.inventory, email, job).await.map_err(full);
        }
        match queue.attempt(email).await {
            Ok(()) => {}
            Err(unsent) if unsent.failure.fault == Fault::Deferred => {
                self.queue(job, Outcome::Deferred).await
            }
            Err(unsent) if unsent.fails_alone => {
                queue.add(&self.app.inventory, job, Outcome::Outage).await.map_err(full)?
            }
            Err(unsent) => return Err(unavailable(unsent.failure)),
        }
        Ok(())
    }

    /// Queues a job that may wait for days. Without room it is dropped, since everybody else would wait for it.
    async fn queue(&self, job: Job, outcome: Outcome) {
        if self.app.email_queue.add(&self.app.inventory, job, outcome).await.is_err() {
            self.app.email_queue.give_up("the queue is full");
        }
    }

    async fn send_sms(
        &self,
        sms_sender: &dyn SmsSender,
        trigger: Trigger,
        (booking, event): (&StoredOrder, &Event),
        user: &UserEntry,
    ) -> Result<(), Error> {
        let wants_sms = self.app.inventory.account(user.id).await?.value.texts;
        let Some(number) = to_e164(&user.user.phone).filter(|_| wants_sms) else { return Ok(()) };
        let language = order_language(&self.app, event, booking, attributes_of(booking)).await;
        let days = DaysByType::read(&self.app.inventory, booking).await?;
        let (order, base_url) = ((booking, event), &self.app.public_url);
        let notification = Notification::new(&self.app, trigger, order, user.id, base_url);
        let Some(text) = language.sync_scope(|| notification.sms(number, &days)) else {
            return Ok(());
        };
        match sms_sender.send(text).await {
            Ok(()) => Ok(()),
            Err(error @ (sms::Error::Refused(_) | sms::Error::DailyLimit)) => {
                tracing::warn!(booking = %booking.id, %error, "an SMS was dropped");
                Ok(())
            }
            Err(error @ sms::Error::Temporary(_)) => Err(unavailable(error)),
        }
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
fn run_in_turn(tasks: Vec<BoxFuture<'_, Result<(), Error>>>) -> BoxFuture<'_, Result<(), Error>> {
    run_all(tasks, 1).boxed()
}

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

impl Handle for Notifier {
    type Error = Error;

    const STEP_MAX: usize = STEP_MAX;
    // One sale at a time would fall thousands of changes behind.
    const MERGES_BACKLOG: bool = true;
    /// Starts at the end of the feed, also after an operator has removed the consumer: old bookings must not be
    /// notified again.
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        let began = Instant::now();
        let batch = Batch::of(changes);
        if batch.is_empty() {
            return Ok(());
        }
        let this = &*self;
        let mut by_booking = BTreeMap::<BookingId, Vec<_>>::new();
        for ((booking, trigger), cause) in batch.bookings {
            let task = this.notify_change(booking, trigger, cause).boxed();
            by_booking.entry(booking).or_default().push(task);
        }
        let tasks = by_booking.into_values().map(run_in_turn);
        let skipped_tasks =
            batch.passed_over.into_iter().map(|skipped| this.notify_passed_over(skipped).boxed());
        let result = run_all(tasks.chain(skipped_tasks).collect(), this.window()).await;
        for (event, reschedule) in batch.reschedules {
            this.notify_rescheduled(event, reschedule).await?;
        }
        for (event, revision) in batch.plans {
            Box::pin(this.notify_renamed(event, revision)).await?;
        }
        result?;
        // The keys of this batch are kept for one more batch, because a sale can consist of two changes that fall into
        // consecutive batches.
        self.lock_sent_keys().start_next_batch();
        self.pause_if_overloaded(began).await;
        Ok(())
    }

    /// Skips changes that were compacted away: their notifications would be outdated.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        tracing::error!(
            shard = shard.0,
            by = self.transport.consumer(),
            "notifications were lost: the feed was compacted"
        );
        match oldest {
            Some(oldest) => Ok(oldest),
            None => Ok(self.app.inventory.events_of(shard, None, 1).await?.at.revision),
        }
    }
}

/// Sends an email that a request causes, rather than a change in the feed.
async fn email_now(app: &App, booking: BookingId, trigger: Trigger) -> Result<(), Error> {
    if !app.mailer.is_configured() {
        return Ok(());
    }
    Box::pin(Notifier::without_feed(app).notify(booking, trigger, NOBODY)).await
}

/// Sends the tickets of an order that was approved in a review.
pub async fn send_approved_tickets(app: &App, booking: BookingId) -> Result<(), Error> {
    email_now(app, booking, Trigger::Sold).await
}

/// Sends an order's tickets to its buyer, in the background.
pub fn send_tickets(app: &App, booking: BookingId) -> Result<(), Problem> {
    emails::send_in_background(app, move |app| async move {
        let trigger = Trigger::Resent { nonce: rand::random() };
        Ok(email_now(&app, booking, trigger).await?)
    })
}

/// Sends an order's tickets again, or says why that is impossible. If `by_staff` is true, it counts against the seller's
/// budget.
pub async fn send_tickets_again(
    app: &App,
    order: &StoredOrder,
    by_staff: bool,
) -> Result<(), Problem> {
    let conflict = |what: &str| Problem::new(ErrorCode::BookingStateConflict, what);
    if order.state != BookingState::Confirmed && !is_open_renewal(order) {
        return Err(conflict("the booking has no tickets"));
    }
    if !sold_by::notifies(app, order).await? {
        return Err(conflict(
            "the organiser's own shop sends this event's emails; download the tickets instead",
        ));
    }
    match Owner::of(order).contact(order, order.user) {
        Contact::Address(_) => {}
        Contact::Nobody => {
            let what = "the buyer has no email address; add one to send the tickets";
            return Err(conflict(what));
        }
        Contact::User(user) => {
            if none_if_missing(app.inventory.user(user).await)?.is_none() {
                return Err(conflict("the buyer has no email address"));
            }
        }
    }
    if by_staff {
        let event = app.cached_event(order.event).await?;
        app.email_budget
            .spend_on_booking(&app.inventory, &event, order.id, BookingEmail::Resent)
            .await?;
    }
    send_tickets(app, order.id)
}

/// Works on a notice from the queue. Returns its new JSON too, if that has changed.
async fn retry_notice(app: App, json: String) -> (Outcome, Option<String>) {
    match serde_json::from_str(&json) {
        Ok(Queued::Order(mut notice)) => {
            let was_admitted = notice.is_admitted;
            let outcome = notice.retry(&app).await.unwrap_or(Outcome::Outage);
            (outcome, (notice.is_admitted != was_admitted).then(|| Queued::Order(notice).json()))
        }
        Ok(Queued::NewDate { event, reschedule, after }) => {
            let notifier = Notifier::without_feed(&app);
            let page = notifier.notify_page((event, reschedule), after, QUEUED_PAGE_BOOKINGS).await;
            let Ok((next, Ok(outcome))) = page else { return (Outcome::Outage, None) };
            (outcome, next.map(|after| Queued::NewDate { event, reschedule, after }.json()))
        }
        Err(_) => (Outcome::Unreadable, None),
    }
}

fn queue_places(app: &App) -> impl Iterator<Item = Place> {
    let shards = (0..app.inventory.shard_count()).map(|it| Place::Shard(ShardId(it)));
    std::iter::once(Place::Local).chain(shards)
}

/// Runs one round of the queue's retries, with its clock `ahead`.
#[doc(hidden)]
pub async fn send_queued(app: &App, ahead: Duration) {
    let ahead_ms = ahead.as_secs() * 1_000;
    let send = |json| retry_notice(app.clone(), json).boxed();
    for place in queue_places(app) {
        app.email_queue
            .retry_due(&app.inventory, place, ahead_ms, &send, &CancellationToken::new())
            .await;
    }
}

async fn run_queue(app: App, place: Place, stop: CancellationToken) {
    app.email_queue
        .run(&app.inventory, place, &|json| retry_notice(app.clone(), json).boxed(), &stop)
        .await;
}

/// Starts one consumer loop for each shard and transport, and the retries of queued emails. Each consumer releases its
/// lease when `stop` is cancelled.
pub fn start(app: &App, transports: &[Transport], stop: &CancellationToken) -> JoinSet<()> {
    let mut loops = JoinSet::new();
    for place in queue_places(app).filter(|_| app.mailer.is_configured()) {
        let (own, stop) = (app.clone(), stop.clone());
        let run = move |_| run_queue(own.clone(), place, stop.clone()).boxed();
        loops.spawn(supervise(app.clone(), "email-queue", run));
    }
    // Identifies this run of this process.
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        for transport in transports {
            let name = transport.consumer();
            let consumer = Consumer { name: name.to_owned(), holder: holder.clone(), lease: LEASE };
            let notifier = Notifier::new(app.clone(), transport.clone());
            let (client, stop) = (app.inventory.clone(), stop.clone());
            loops.spawn(supervise(app.clone(), name, move |_| {
                let (consumer, notifier) = (consumer.clone(), notifier.clone());
                consume_feed(client.clone(), shard, consumer, notifier, stop.clone()).boxed()
            }));
        }
    }
    loops
}

async fn consume_feed(
    client: Client,
    shard: ShardId,
    consumer: Consumer,
    mut notifier: Notifier,
    stop: CancellationToken,
) {
    Box::pin(client.consume(shard, &consumer, &mut notifier, stop.cancelled())).await;
}
