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

use api_base::email::{self, Letter};
use api_base::sms::{self, Texter, dialled};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Booking, BookingId, Change, Event, EventId, ShardId, UserEntry};
use rowlock_client::waitlist::WaitStanding;
use rowlock_client::{Client, Error};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::templates::Story;
use self::trigger::{Move, News, Occasion, Turn};
use crate::app::App;
use crate::auth::orders;
use crate::language::language_of;
use crate::supervisor::supervise;
use crate::{bill, find, receipts};

/// Lease of a consumer: the other servers wait so long for a process that is gone.
const LEASE: Duration = Duration::from_secs(20);
/// Limit of changes that may be repeated after a server dies.
const STEP_MAX: usize = 64;
/// Bookings of an event that are told together.
const PAGE_BOOKINGS: u32 = 256;
/// Users that are told at once.
const AT_ONCE: usize = 16;
/// The pause after some work is so many times as long as the work, up to a limit: sales come first.
const REST_FACTOR: u32 = 2;
const REST_MAX: Duration = Duration::from_secs(1);

/// Means by which messages are sent.
#[derive(Clone, Debug)]
pub enum Carrier {
    /// Letters by the app's mailer, to everybody.
    Letters,
    /// Text messages, to users who want them and have a number.
    Texts(Arc<dyn Texter>),
}

impl Carrier {
    /// Returns the name of the feed's consumer, the same in every shard.
    const fn consumer(&self) -> &'static str {
        match self {
            Self::Letters => "letters",
            Self::Texts(_) => "texts",
        }
    }
}

/// Tells the users of one shard's bookings, by one carrier. All clones share their state: if one panics, the next does
/// not tell the same users again.
#[derive(Clone, Debug)]
pub struct Teller {
    app: App,
    carrier: Carrier,
    told: Arc<Mutex<Told>>,
}

/// Names of the messages that were sent: some changes come again because others failed, and some sales are two
/// changes.
#[derive(Debug, Default)]
struct Told {
    now: BTreeSet<String>,
    before: BTreeSet<String>,
}

impl Told {
    /// Starts the next batch of changes.
    fn turn(&mut self) {
        self.before = std::mem::take(&mut self.now);
    }
}

impl Teller {
    pub fn new(app: App, carrier: Carrier) -> Self {
        Self { app, carrier, told: Arc::default() }
    }

    fn told(&self) -> std::sync::MutexGuard<'_, Told> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn was_told(&self, name: &str) -> bool {
        let told = self.told();
        told.now.contains(name) || told.before.contains(name)
    }

    /// Tells the users of a booking about an occasion. `Ok`: nothing is left to do for it.
    async fn tell(&self, id: BookingId, occasion: Occasion) -> Result<(), Error> {
        let Some(booking) = known(self.app.inventory.booking(id).await)? else { return Ok(()) };
        let event = known(self.app.inventory.event(booking.event).await)?;
        let Some(event) = event else { return Ok(()) };
        self.tell_readers(&booking, &event, occasion).await
    }

    async fn tell_readers(
        &self,
        booking: &Booking,
        event: &Event,
        occasion: Occasion,
    ) -> Result<(), Error> {
        if !occasion.holds(booking, event) {
            return Ok(());
        }
        for reader in occasion.readers(booking, event) {
            let name = occasion.name(booking, reader);
            if self.was_told(&name) {
                continue;
            }
            let public_url = &self.app.public_url;
            // A booking from the desk belongs to the clerk, but its tickets to the buyer.
            let is_buyer = reader == booking.user;
            let buyer = orders::address(booking).filter(|_| is_buyer);
            let order = buyer.and_then(|_| orders::link(&self.app, booking));
            // The page behind a secret link has the receipts.
            let receipts = match &order {
                Some(_) => Vec::new(),
                None => receipts::subjects(&self.app, booking, event),
            };
            let story = Story { occasion, booking, event, reader, public_url, order, receipts };
            if let Some(buyer) = buyer {
                if matches!(self.carrier, Carrier::Letters) {
                    self.write(&story, buyer).await?;
                }
            } else if let Some(user) = known(self.app.inventory.user(reader).await)? {
                match &self.carrier {
                    Carrier::Letters => self.write(&story, &user.user.email).await?,
                    Carrier::Texts(texter) => self.text(&**texter, &story, &user).await?,
                }
            }
            self.told().now.insert(name);
        }
        Ok(())
    }

    /// Tells everybody who had tickets when the event was moved to another date.
    async fn tell_moved(&self, id: EventId, moved: Move) -> Result<(), Error> {
        let Some(event) = known(self.app.inventory.event(id).await)? else { return Ok(()) };
        let mut after = 0;
        loop {
            let began = Instant::now();
            let page = self.app.inventory.bookings(id, after, PAGE_BOOKINGS).await?.value;
            let last = page.items.last().map(|last| last.id.locator().seq());
            let (event, occasion) = (&event, Occasion::Moved(moved));
            let tell = |booking: Booking| {
                async move { self.tell_readers(&booking, event, occasion).await }.boxed()
            };
            all(page.items.into_iter().map(tell).collect()).await?;
            match last {
                Some(last) if page.more => after = last,
                Some(_) | None => return Ok(()),
            }
            rest(began).await;
        }
    }

    /// Tells a user why they no longer wait. That is not worth a text message.
    async fn tell_turn(&self, turn: Turn) -> Result<(), Error> {
        if !matches!(self.carrier, Carrier::Letters) || self.was_told(&turn.name()) {
            return Ok(());
        }
        let Some(user) = known(self.app.inventory.user(turn.user).await)? else { return Ok(()) };
        let waiter = known(self.app.inventory.waiter(turn.event, turn.user).await)?;
        // A user who waits again has seen it.
        let is_last = |entry, standing| entry == turn.entry && standing == WaitStanding::PassedOver;
        if !waiter.is_some_and(|waiter| is_last(waiter.entry, waiter.standing)) {
            return Ok(());
        }
        let Some(event) = known(self.app.inventory.event(turn.event).await)? else { return Ok(()) };
        let (to, public_url) = (&user.user.email, &self.app.public_url);
        let language = language_of(&self.app, &event).await;
        let letter = language.say(|| templates::passed_over(turn, &event, to, public_url));
        self.send(letter, turn.event).await?;
        self.told().now.insert(turn.name());
        Ok(())
    }

    async fn write(&self, story: &Story<'_>, to: &str) -> Result<(), Error> {
        let layout = find::layout_of(&self.app, story.event.id).await;
        let layout = layout.map_err(|problem| later(problem.code().as_str()))?;
        let fees = bill::fees_of(&self.app.inventory, story.booking).await;
        let language = language_of(&self.app, story.event).await;
        let letter = language.say(|| story.letter(to, &layout, &fees));
        self.send(letter, story.booking.id).await
    }

    /// Sends a letter. `about` describes it in logs, which never name the recipient.
    async fn send(&self, letter: Letter, about: impl Display) -> Result<(), Error> {
        match self.app.mailer.send(letter).await {
            Err(error) if email::is_final(&error) => {
                tracing::warn!(%about, %error, "a letter is refused");
                Ok(())
            }
            sent => sent.map_err(later),
        }
    }

    async fn text(
        &self,
        texter: &dyn Texter,
        story: &Story<'_>,
        user: &UserEntry,
    ) -> Result<(), Error> {
        let wanted = self.app.inventory.account(user.id).await?.value.texts;
        let Some(number) = dialled(&user.user.phone).filter(|_| wanted) else { return Ok(()) };
        let language = language_of(&self.app, story.event).await;
        let Some(text) = language.say(|| story.text(number)) else { return Ok(()) };
        match texter.send(text).await {
            Ok(()) => Ok(()),
            Err(error @ (sms::Error::Refused(_) | sms::Error::Enough)) => {
                tracing::warn!(booking = %story.booking.id, %error, "send a text message");
                Ok(())
            }
            Err(error @ sms::Error::Later(_)) => Err(later(error)),
        }
    }
}

/// Runs all futures, several at once, whatever becomes of the others; returns an error if one failed. A panic has to
/// wait for the others too: if they were cut off, their users would be told again, with each panic.
async fn all(telling: Vec<BoxFuture<'_, Result<(), Error>>>) -> Result<(), Error> {
    let telling: Vec<_> =
        telling.into_iter().map(|telling| AssertUnwindSafe(telling).catch_unwind()).collect();
    let outcomes: Vec<_> = stream::iter(telling).buffer_unordered(AT_ONCE).collect().await;
    let mut told = Ok(());
    for outcome in outcomes {
        match outcome {
            Ok(outcome) => told = told.and(outcome),
            Err(panic) => resume_unwind(panic),
        }
    }
    told
}

async fn rest(began: Instant) {
    tokio::time::sleep((began.elapsed() * REST_FACTOR).min(REST_MAX)).await;
}

/// Returns what was found, or `None` if it no longer exists.
fn known<T>(found: Result<rowlock_client::Answered<T>, Error>) -> Result<Option<T>, Error> {
    match found {
        Ok(found) => Ok(Some(found.value)),
        Err(Error::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

fn later(error: impl Display) -> Error {
    Error::Unavailable { reason: error.to_string() }
}

impl Handle for Teller {
    type Error = Error;

    const STEP_MAX: usize = STEP_MAX;
    /// Starts with the next change, also if an operator has let go of the consumer meanwhile: last month's buyers know
    /// already.
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        let began = Instant::now();
        let news = News::of(changes);
        if news.is_empty() {
            return Ok(());
        }
        let this = &*self;
        let bookings = news.bookings.into_iter();
        let telling = bookings.map(|(booking, occasion)| this.tell(booking, occasion).boxed());
        let turns = news.turns.into_iter().map(|turn| this.tell_turn(turn).boxed());
        let told = all(telling.chain(turns).collect()).await;
        for (event, moved) in news.moves {
            this.tell_moved(event, moved).await?;
        }
        told?;
        // These changes are done, but a sale of two changes may have its second one in the next batch.
        self.told().turn();
        rest(began).await;
        Ok(())
    }

    /// Skips the changes that are gone: they are old news, and nobody is told of them twice or late.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        tracing::error!(shard = shard.0, by = self.carrier.consumer(), "users were not told");
        match oldest {
            Some(oldest) => Ok(oldest),
            None => Ok(self.app.inventory.events_of(shard, None, 1).await?.at.revision),
        }
    }
}

/// Sends the tickets of an order that had to wait for a review.
pub async fn tickets_are_good(app: &App, booking: BookingId) -> Result<(), Error> {
    if !app.mailer.carries() {
        return Ok(());
    }
    Teller::new(app.clone(), Carrier::Letters).tell(booking, Occasion::Sold).await
}

/// Starts one loop for each shard and carrier. Each returns its lease once it is told to stop.
pub fn start(app: &App, carriers: &[Carrier], stop: &CancellationToken) -> JoinSet<()> {
    let mut loops = JoinSet::new();
    // Identifies this run of this process.
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        for carrier in carriers {
            let name = carrier.consumer();
            let consumer = Consumer { name: name.to_owned(), holder: holder.clone(), lease: LEASE };
            let teller = Teller::new(app.clone(), carrier.clone());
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
    mut teller: Teller,
    stop: CancellationToken,
) {
    Box::pin(client.consume(shard, &consumer, &mut teller, stop.cancelled())).await;
}
