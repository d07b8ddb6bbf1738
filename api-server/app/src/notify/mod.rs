//! Telling users what became of their bookings: that they have tickets, that places came free for which they
//! waited, that an event is off or on another date, that money goes back.
//!
//! ```text
//!   change feed of a shard --> consumer `letters` --> Mailer     what is looked at is the booking as it
//!                         '--> consumer `texts`   --> Texter     is now, not what the change said
//! ```
//!
//! Owns: who is told, and by which carrier. `trigger` decides which changes are an occasion, and `templates` has the
//! texts. Must not: decide anything; a user who is told nothing has the same booking.
//!
//! Letters and text messages follow the feed separately, so that a silent carrier holds up nothing of the other. The
//! code handles these failures:
//! - A server dies between sending and saying so: the last few changes come again. A text message is looked for
//!   at its carrier first; a letter has the name of its occasion, by which mail programs know it again.
//! - A carrier is down: the feed is kept, and the word goes out once it is back, if it is still true.
//! - An address or a number that will never do: it is given up, and the next is told. One that is not served now
//!   is the mailer's affair, and holds up nobody.
//! - Twenty thousand have tickets for an event that moves: they are told a page at a time. That is one change of the
//!   feed, so another server begins with the first of them again. Those of a cancelled one are in the feed one by
//!   one, as their refunds are decided, and it goes on where the other was.

mod templates;
mod trigger;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::email::{self, Email};
use api_base::sms::{self, SmsSender, to_e164};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Booking, BookingId, Change, Event, EventId, ShardId, UserEntry};
use rowlock_client::waitlist::WaitStanding;
use rowlock_client::{Client, Error};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::templates::Notification;
use self::trigger::{Batch, PassedOver, Reschedule, Trigger};
use crate::app::App;
use crate::auth::orders;
use crate::language::email_language;
use crate::supervisor::supervise;
use crate::{bill, find, receipts};

/// Lease of a consumer: the other servers wait so long for a process that is gone.
const LEASE: Duration = Duration::from_secs(20);
/// Limit of changes that may be repeated after a server dies.
const STEP_MAX: usize = 64;
/// Bookings of an event that are told together.
const PAGE_BOOKINGS: u32 = 256;
/// Users that are told at once.
const CONCURRENCY_MAX: usize = 16;
/// The pause after some work is so many times as long as the work, up to a limit: sales come first.
const PAUSE_FACTOR: u32 = 2;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Means by which messages are sent.
#[derive(Clone, Debug)]
pub enum Transport {
    /// Letters by the app's mailer, to everybody.
    Email,
    /// Text messages, to users who want them and have a number.
    Sms(Arc<dyn SmsSender>),
}

impl Transport {
    /// Returns the name of the feed's consumer, the same in every shard.
    const fn consumer(&self) -> &'static str {
        match self {
            Self::Email => "letters",
            Self::Sms(_) => "texts",
        }
    }
}

/// Tells the users of one shard's bookings, by one carrier. All clones share their state: if one panics, the next does
/// not tell the same users again.
#[derive(Clone, Debug)]
pub struct Notifier {
    app: App,
    transport: Transport,
    sent: Arc<Mutex<SentKeys>>,
}

/// Names of the messages that were sent: some changes come again because others failed, and some sales are two
/// changes.
#[derive(Debug, Default)]
struct SentKeys {
    current: BTreeSet<String>,
    previous: BTreeSet<String>,
}

impl SentKeys {
    /// Starts the next batch of changes.
    fn rotate(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }
}

impl Notifier {
    pub fn new(app: App, carrier: Transport) -> Self {
        Self { app, transport: carrier, sent: Arc::default() }
    }

    fn sent(&self) -> std::sync::MutexGuard<'_, SentKeys> {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn was_sent(&self, name: &str) -> bool {
        let told = self.sent();
        told.current.contains(name) || told.previous.contains(name)
    }

    /// Tells the users of a booking about an occasion. `Ok`: nothing is left to do for it.
    async fn notify(&self, id: BookingId, occasion: Trigger) -> Result<(), Error> {
        let Some(booking) = if_exists(self.app.inventory.booking(id).await)? else { return Ok(()) };
        let event = if_exists(self.app.inventory.event(booking.event).await)?;
        let Some(event) = event else { return Ok(()) };
        self.notify_recipients(&booking, &event, occasion).await
    }

    async fn notify_recipients(
        &self,
        booking: &Booking,
        event: &Event,
        occasion: Trigger,
    ) -> Result<(), Error> {
        if !occasion.still_applies(booking, event) {
            return Ok(());
        }
        for reader in occasion.recipients(booking, event) {
            let name = occasion.dedup_key(booking, reader);
            if self.was_sent(&name) {
                continue;
            }
            let public_url = &self.app.public_url;
            // A booking from the desk belongs to the clerk, but its tickets to the buyer.
            let is_buyer = reader == booking.user;
            let buyer = orders::buyer_email(booking).filter(|_| is_buyer);
            let order = buyer.and_then(|_| orders::link(&self.app, booking));
            // The page behind a secret link has the receipts.
            let receipts = match &order {
                Some(_) => Vec::new(),
                None => receipts::subjects(&self.app, booking, event),
            };
            let story = Notification {
                trigger: occasion,
                booking,
                event,
                recipient: reader,
                public_url,
                order,
                receipts,
            };
            if let Some(buyer) = buyer {
                if matches!(self.transport, Transport::Email) {
                    self.email_booking(&story, buyer).await?;
                }
            } else if let Some(user) = if_exists(self.app.inventory.user(reader).await)? {
                match &self.transport {
                    Transport::Email => self.email_booking(&story, &user.user.email).await?,
                    Transport::Sms(texter) => self.send_sms(&**texter, &story, &user).await?,
                }
            }
            self.sent().current.insert(name);
        }
        Ok(())
    }

    /// Tells everybody who had tickets when the event was moved to another date.
    async fn notify_rescheduled(&self, id: EventId, moved: Reschedule) -> Result<(), Error> {
        let Some(event) = if_exists(self.app.inventory.event(id).await)? else { return Ok(()) };
        let mut after = 0;
        loop {
            let began = Instant::now();
            let page = self.app.inventory.bookings(id, after, PAGE_BOOKINGS).await?.value;
            let last = page.items.last().map(|last| last.id.locator().seq());
            let (event, occasion) = (&event, Trigger::Rescheduled(moved));
            let tell = |booking: Booking| {
                async move { self.notify_recipients(&booking, event, occasion).await }.boxed()
            };
            run_all(page.items.into_iter().map(tell).collect()).await?;
            match last {
                Some(last) if page.more => after = last,
                Some(_) | None => return Ok(()),
            }
            throttle(began).await;
        }
    }

    /// Tells a user why they no longer wait. That is not worth a text message.
    async fn notify_passed_over(&self, turn: PassedOver) -> Result<(), Error> {
        if !matches!(self.transport, Transport::Email) || self.was_sent(&turn.dedup_key()) {
            return Ok(());
        }
        let Some(user) = if_exists(self.app.inventory.user(turn.user).await)? else {
            return Ok(());
        };
        let waiter = if_exists(self.app.inventory.waiter(turn.event, turn.user).await)?;
        // A user who waits again has seen it.
        let is_last = |entry, standing| entry == turn.entry && standing == WaitStanding::PassedOver;
        if !waiter.is_some_and(|waiter| is_last(waiter.entry, waiter.standing)) {
            return Ok(());
        }
        let Some(event) = if_exists(self.app.inventory.event(turn.event).await)? else {
            return Ok(());
        };
        let (to, public_url) = (&user.user.email, &self.app.public_url);
        let language = email_language(&self.app, &event).await;
        let letter = language.sync_scope(|| templates::passed_over(turn, &event, to, public_url));
        self.send_email(letter, turn.event).await?;
        self.sent().current.insert(turn.dedup_key());
        Ok(())
    }

    async fn email_booking(&self, story: &Notification<'_>, to: &str) -> Result<(), Error> {
        let layout = find::layout_of(&self.app, story.event.id).await;
        let layout = layout.map_err(|problem| unavailable(problem.code().as_str()))?;
        let fees = bill::fees_of(&self.app.inventory, story.booking).await;
        let language = email_language(&self.app, story.event).await;
        let letter = language.sync_scope(|| story.email(to, &layout, &fees));
        self.send_email(letter, story.booking.id).await
    }

    /// Sends a letter. `about` describes it in logs, which never name the recipient.
    async fn send_email(&self, letter: Email, about: impl Display) -> Result<(), Error> {
        match self.app.mailer.send(letter).await {
            Err(error) if email::is_permanent(&error) => {
                tracing::warn!(%about, %error, "a letter is refused");
                Ok(())
            }
            sent => sent.map_err(unavailable),
        }
    }

    async fn send_sms(
        &self,
        texter: &dyn SmsSender,
        story: &Notification<'_>,
        user: &UserEntry,
    ) -> Result<(), Error> {
        let wanted = self.app.inventory.account(user.id).await?.value.texts;
        let Some(number) = to_e164(&user.user.phone).filter(|_| wanted) else { return Ok(()) };
        let language = email_language(&self.app, story.event).await;
        let Some(text) = language.sync_scope(|| story.sms(number)) else { return Ok(()) };
        match texter.send(text).await {
            Ok(()) => Ok(()),
            Err(error @ (sms::Error::Refused(_) | sms::Error::DailyLimit)) => {
                tracing::warn!(booking = %story.booking.id, %error, "send a text message");
                Ok(())
            }
            Err(error @ sms::Error::Temporary(_)) => Err(unavailable(error)),
        }
    }
}

/// Runs all futures, several at once, whatever becomes of the others; returns an error if one failed. A panic has to
/// wait for the others too: if they were cut off, their users would be told again, with each panic.
async fn run_all(telling: Vec<BoxFuture<'_, Result<(), Error>>>) -> Result<(), Error> {
    let telling: Vec<_> =
        telling.into_iter().map(|telling| AssertUnwindSafe(telling).catch_unwind()).collect();
    let outcomes: Vec<_> = stream::iter(telling).buffer_unordered(CONCURRENCY_MAX).collect().await;
    let mut told = Ok(());
    for outcome in outcomes {
        match outcome {
            Ok(outcome) => told = told.and(outcome),
            Err(panic) => resume_unwind(panic),
        }
    }
    told
}

async fn throttle(began: Instant) {
    tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
}

/// Returns what was found, or `None` if it no longer exists.
fn if_exists<T>(found: Result<rowlock_client::Answered<T>, Error>) -> Result<Option<T>, Error> {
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
    /// Starts with the next change, also if an operator has let go of the consumer meanwhile: last month's buyers know
    /// already.
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        let began = Instant::now();
        let news = Batch::of(changes);
        if news.is_empty() {
            return Ok(());
        }
        let this = &*self;
        let bookings = news.bookings.into_iter();
        let telling = bookings.map(|(booking, occasion)| this.notify(booking, occasion).boxed());
        let turns = news.passed_over.into_iter().map(|turn| this.notify_passed_over(turn).boxed());
        let told = run_all(telling.chain(turns).collect()).await;
        for (event, moved) in news.reschedules {
            this.notify_rescheduled(event, moved).await?;
        }
        told?;
        // These changes are done, but a sale of two changes may have its second one in the next batch.
        self.sent().rotate();
        throttle(began).await;
        Ok(())
    }

    /// Skips the changes that are gone: they are old news, and nobody is told of them twice or late.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        tracing::error!(shard = shard.0, by = self.transport.consumer(), "users were not told");
        match oldest {
            Some(oldest) => Ok(oldest),
            None => Ok(self.app.inventory.events_of(shard, None, 1).await?.at.revision),
        }
    }
}

/// Sends the tickets of an order that had to wait for a review.
pub async fn send_approved_tickets(app: &App, booking: BookingId) -> Result<(), Error> {
    if !app.mailer.is_configured() {
        return Ok(());
    }
    Notifier::new(app.clone(), Transport::Email).notify(booking, Trigger::Sold).await
}

/// Starts one loop for each shard and carrier. Each returns its lease once it is told to stop.
pub fn start(app: &App, carriers: &[Transport], stop: &CancellationToken) -> JoinSet<()> {
    let mut loops = JoinSet::new();
    // Identifies this run of this process.
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        for carrier in carriers {
            let name = carrier.consumer();
            let consumer = Consumer { name: name.to_owned(), holder: holder.clone(), lease: LEASE };
            let teller = Notifier::new(app.clone(), carrier.clone());
            let (client, stop) = (app.inventory.clone(), stop.clone());
            loops.spawn(supervise(app.clone(), name, move |_| {
                let (consumer, teller) = (consumer.clone(), teller.clone());
                follow(client.clone(), shard, consumer, teller, stop.clone()).boxed()
            }));
        }
    }
    loops
}

async fn follow(
    client: Client,
    shard: ShardId,
    consumer: Consumer,
    mut teller: Notifier,
    stop: CancellationToken,
) {
    Box::pin(client.consume(shard, &consumer, &mut teller, stop.cancelled())).await;
}
