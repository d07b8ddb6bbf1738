//! The operation that sends an organiser's message, one page of bookings at a time.
//!
//! The text is the organiser's, but the sender is the shop's. So each email begins with a line that names the organiser,
//! replies go to them, and `email_budget` limits how much they send.
//!
//! The code handles these failures:
//! - The same text is submitted twice at once: a run has one open operation for a text, so the marks of `audience` are
//!   never read and written by two.
//! - The server dies: another one repeats the page, and skips the bookings that are marked.
//! - The budget is used up halfway: the operation waits, and goes on with the next booking.
//! - The queue is full while the mail server is down: the page fails, and is tried again.

use std::collections::BTreeSet;
use std::sync::Arc;

use api_base::email::Email;
use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::time;
use api_domain::status::BookingStatus;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use rowlock_client::Error;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{BookingId, Event, EventId, OrganisationId, UserId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::audience::{Audience, Holder};
use super::purchases::date_line;
use crate::access::booking_pages::{BookingPage, PAGE_BOOKINGS, read_page};
use crate::access::find;
use crate::app::App;
use crate::auth::emails::require_mailer;
use crate::brand::Brand;
use crate::brand::email_body::with_html;
use crate::brand::language::email_language;
use crate::delivery::email_budget::seller_of;
use crate::delivery::email_queue::{EmailQueue, Priority};
use crate::operations::{self, Goal, Next, Run, Subject};

/// Bookings of one step. The number is small, so that the progress is current.
pub(super) const STEP_BOOKINGS: usize = 50;
const CONCURRENT_BOOKINGS_MAX: usize = 8;
/// A message that waits for its budget is tried at midnight, and at this interval in case the limit was raised.
const BUDGET_PAUSE_MS_MAX: u64 = 30 * 60 * 1_000;

/// A message to the ticket holders of some dates of one run.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SendMessage {
    pub(super) subject: String,
    pub(super) text: String,
    /// The id of the run, or of an event that has none.
    pub(super) run: u128,
    /// The dates, in the order in which they are served.
    pub(super) dates: Vec<u128>,
    pub(super) organisation: Option<u128>,
}

/// Numbers of bookings. They can be read from the operation's state as well as from its outcome.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Counts {
    pub(super) sent: usize,
    pub(super) skipped: usize,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Cursor {
    sent: usize,
    skipped: usize,
    /// The number of sold bookings when the operation began; `None` until they are counted.
    total: Option<usize>,
    /// The index of the date, and the sequence number of the booking after which it goes on.
    date: usize,
    after: u32,
}

impl SendMessage {
    pub(super) fn hash(&self) -> [u8; 32] {
        Sha256::digest(format!("{}\n{}", self.subject, self.text)).into()
    }

    async fn count_bookings(&self, app: &App) -> Result<usize, Problem> {
        let mut total = 0;
        for &date in &self.dates {
            let mut next = Some(0);
            while let Some(after) = next {
                let page = read_sold(app, EventId(date), after, PAGE_BOOKINGS).await?;
                total += page.bookings.len();
                next = page.next;
            }
        }
        Ok(total)
    }

    async fn step(&self, cursor: &mut Cursor, run: &Run) -> Result<Next<Counts>, Problem> {
        // The marks of the bookings tell what an earlier runner has done, and the journal has no room for a mailing.
        let app = &run.app.without_record();
        require_mailer(app)?;

        if cursor.total.is_none() {
            cursor.total = Some(self.count_bookings(app).await?);
        }

        let mut is_over_budget = false;
        if let Some(&date) = self.dates.get(cursor.date) {
            match find::optional(app.inventory.event(EventId(date)).await)? {
                Some(event) => {
                    let mailing = Box::pin(Mailing::new(app, self, &event.value, run.by)).await?;
                    is_over_budget = !Box::pin(mailing.send_page(cursor)).await?;
                }
                None => (cursor.date, cursor.after) = (cursor.date + 1, 0),
            }
        }

        let Cursor { sent, skipped, total, date, .. } = *cursor;
        let Some(&date) = self.dates.get(date) else {
            return Ok(Next::Finished(Counts { sent, skipped }));
        };
        if is_over_budget {
            EmailQueue::report_delay(&app.inventory, EventId(date)).await;

            // The second allows for the difference to the cluster's clock.
            let now_ms = time::now_ms();
            let pause_ms = BUDGET_PAUSE_MS_MAX.min(DAY_MS - now_ms % DAY_MS + 1_000);
            return Ok(Next::WaitUntil { due_ms: now_ms + pause_ms });
        }

        let done = sent + skipped;
        let total = total.unwrap_or(0).max(done);
        let [done, total] = [done, total].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Ok(Next::Continue { done, total })
    }
}

impl Goal for SendMessage {
    const KIND: &'static str = "send-message";
    type State = Cursor;
    type Outcome = Counts;

    /// A person gets one email for all dates, so the subject is this text in the whole run.
    fn subject(&self) -> Subject {
        let mut text = [0; 16];
        text.copy_from_slice(&self.hash()[..16]);
        Subject::new(EventId(self.run).slot(), self.run ^ u128::from_be_bytes(text))
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn fingerprint(&self) -> u64 {
        operations::fingerprint(&self.dates.first())
    }

    fn advance<'a>(
        &'a self,
        cursor: &'a mut Cursor,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Counts>, Problem>> {
        self.step(cursor, run).boxed()
    }
}

/// Reads a page of sold bookings. An event that was deleted meanwhile has none.
async fn read_sold(
    app: &App,
    event: EventId,
    after: u32,
    limit: usize,
) -> Result<BookingPage, Problem> {
    match read_page(app, event, Some(BookingStatus::Confirmed), after, limit).await {
        Err(problem) if problem.code() == ErrorCode::EventNotFound => {
            Ok(BookingPage { bookings: Vec::new(), next: None })
        }
        page => page,
    }
}

/// The organiser, as the recipients of a message see them.
struct Author {
    name: Option<String>,
    reply_to: Option<String>,
}

impl Author {
    async fn of(app: &App, event: &Event, by: UserId) -> Result<Self, Problem> {
        let mut users = vec![by];
        let (name, mut reply_to) = match event.spec.organisation {
            Some(id) => {
                let found = find::organisation(app, id).await?.value;
                let owners = found.members.iter().filter(|(_, role)| *role == MemberRole::Owner);
                users.extend(owners.map(|(user, _)| *user));
                let (name, legal) = (found.name, found.legal);
                let is_same = legal.name.is_empty() || legal.name == name;
                let name = if is_same { name } else { format!("{name} ({})", legal.name) };
                (Some(name), Some(legal.email).filter(|email| !email.is_empty()))
            }
            None => (app.seller.lines().next().map(|name| name.trim().to_owned()), None),
        };
        for user in users {
            if reply_to.is_none() {
                reply_to = address_of(app, user).await?;
            }
        }
        Ok(Self { name, reply_to })
    }
}

/// The recipient of one email.
pub(super) struct Addressee {
    holder: Holder,
    /// The same person in the other orders that the email names.
    other_orders: Vec<Holder>,
}

/// Some sold bookings of one date.
pub(super) struct Page {
    /// Each booking, with those who get an email from it.
    pub(super) bookings: Vec<(BookingId, Vec<Addressee>)>,
    /// The sequence number after which the next page begins.
    pub(super) next: Option<u32>,
}

/// A message for one date, with everything that its emails have in common.
pub(super) struct Mailing<'a> {
    app: &'a App,
    message: &'a SendMessage,
    event: &'a Event,
    audience: Audience<'a>,
    author: Author,
    brand: Brand,
    language: Language,
}

impl<'a> Mailing<'a> {
    pub(super) async fn new(
        app: &'a App,
        message: &'a SendMessage,
        event: &'a Event,
        by: UserId,
    ) -> Result<Self, Problem> {
        let dates = message.dates.iter().copied().map(EventId).collect();
        let audience = Audience { app, hash: message.hash(), dates };
        let author = Author::of(app, event, by).await?;
        let language = email_language(app, event).await;
        let brand = app.brand(event.spec.organisation).await;
        Ok(Self { app, message, event, audience, author, brand, language })
    }
}

impl Mailing<'_> {
    /// Returns the text as recipients will see it, and the address for their replies.
    pub(super) fn preview(&self) -> (String, Option<String>) {
        let text = self.text(&format!("{}/orders/…", self.app.public_url), &[]);
        (text, self.author.reply_to.clone())
    }

    /// `others` has the recipient's other dates, each with the link to its tickets.
    fn text(&self, link: &str, others: &[(Arc<Event>, String)]) -> String {
        let spec = &self.event.spec;
        self.language.sync_scope(|| {
            let author = self.author.name.as_deref().unwrap_or_else(|| t!("the organiser"));
            let origin = t!("From {0}, because you have tickets for {1}:", author, spec.name);
            let date = time::display_long(spec.date_ms, &spec.time_zone);
            let tickets = t!("Your tickets, to print or to show:");
            let objection = self.author.reply_to.as_ref().map(|address| {
                t!("\nTo answer, or to object to such messages, write to {0}.\n", address)
            });

            let mut other_dates = String::new();
            if !others.is_empty() {
                let lead = t!("This message also concerns your tickets for these dates:");
                let dates =
                    others.iter().map(|(event, link)| format!("{}\n{link}\n", date_line(event)));
                other_dates = format!("\n{lead}\n\n{}", Vec::from_iter(dates).join("\n"));
            }

            format!(
                "{origin}\n\n{}\n\n{}\n{date}\n{}, {}\n\n{tickets}\n{link}\n{other_dates}{}",
                self.message.text,
                spec.name,
                spec.venue_name,
                spec.city,
                objection.unwrap_or_default()
            )
        })
    }

    /// Finds the recipients among the next bookings. A dry run assumes that the earlier pages have been sent.
    pub(super) async fn read(
        &self,
        after: u32,
        limit: usize,
        is_dry_run: bool,
    ) -> Result<Page, Problem> {
        let page = read_sold(self.app, self.event.id, after, limit).await?;

        let mut reads = Vec::new();
        for booking in &page.bookings {
            reads.push(self.addressees(booking.id, is_dry_run).boxed());
        }
        let mut bookings: Vec<(BookingId, Vec<Addressee>)> =
            stream::iter(reads).buffered(CONCURRENT_BOOKINGS_MAX).try_collect().await?;

        drop_repeated_people(&mut bookings);
        Ok(Page { bookings, next: page.next })
    }

    /// Returns the booking, with those who get an email from it.
    async fn addressees(
        &self,
        booking: BookingId,
        is_dry_run: bool,
    ) -> Result<(BookingId, Vec<Addressee>), Problem> {
        let mut addressees = Vec::new();
        for holder in self.audience.holders(booking).await? {
            if !is_dry_run {
                let other_orders = self.audience.other_orders(&holder).await?;
                addressees.push(Addressee { holder, other_orders });
            } else if !self.audience.has_earlier_order(&holder).await? {
                addressees.push(Addressee { holder, other_orders: Vec::new() });
            }
        }
        Ok((booking, addressees))
    }

    /// Charges for this date's message, and for the page's first email. Fails with `rate-limited` at a limit.
    pub(super) async fn charge(&self, page: &Page) -> Result<(), Problem> {
        let first = page.bookings.iter().find_map(|(_, addressees)| addressees.first());
        let key = first.map(|addressee| self.dedup_key(&addressee.holder));

        let (app, text) = (self.app, self.audience.hash);
        app.email_budget.spend_on_message(&app.inventory, self.event, &text, key.as_deref()).await
    }

    /// Charges for the emails of a booking, or returns false if they have to wait. They leave together, so the first
    /// decides: a booking with more holders than the limit would otherwise never be served.
    async fn admit(&self, addressees: &[Addressee]) -> bool {
        let (app, seller) = (self.app, seller_of(self.event));
        for (index, addressee) in addressees.iter().enumerate() {
            let key = self.dedup_key(&addressee.holder);
            if !app.email_budget.admit(&app.inventory, seller, &key).await && index == 0 {
                return false;
            }
        }
        true
    }

    /// Sends the next page, and moves the cursor. Returns false if the budget has stopped it.
    async fn send_page(&self, cursor: &mut Cursor) -> Result<bool, Problem> {
        let page = self.read(cursor.after, STEP_BOOKINGS, false).await?;
        if page.due() > 0 {
            match self.charge(&page).await {
                Err(problem) if problem.code() == ErrorCode::RateLimited => return Ok(false),
                charged => charged?,
            }
        }

        let (mut sends, mut is_whole) = (Vec::new(), true);
        for (booking, addressees) in page.bookings {
            if addressees.is_empty() {
                cursor.skipped += 1;
            } else if self.admit(&addressees).await {
                cursor.sent += 1;
                sends.push(self.send(booking, addressees).boxed());
            } else {
                is_whole = false;
                break;
            }
            cursor.after = booking.locator().seq();
        }

        // A failure cancels no other booking, whose email would then lack its mark, and be sent again.
        let results: Vec<_> =
            stream::iter(sends).buffer_unordered(CONCURRENT_BOOKINGS_MAX).collect().await;
        results.into_iter().collect::<Result<(), Problem>>()?;

        if is_whole {
            (cursor.date, cursor.after) =
                page.next.map_or((cursor.date + 1, 0), |after| (cursor.date, after));
        }
        Ok(is_whole)
    }

    /// Sends or queues the emails to the ticket holders of a booking, and marks the booking.
    async fn send(&self, booking: BookingId, addressees: Vec<Addressee>) -> Result<(), Problem> {
        let mut emails = Vec::new();
        for addressee in addressees {
            emails.push(self.send_to(addressee).boxed());
        }
        join_all(emails).await.into_iter().collect::<Result<(), Problem>>()?;

        self.audience.mark_booking(booking, &self.message.subject).await
    }

    /// Mail clients detect duplicates by this id. It includes the booking, because each booking has its own link.
    fn dedup_key(&self, Holder { booking, address, .. }: &Holder) -> String {
        let hash = hex::encode(self.audience.hash);
        let id = hex::encode(&Sha256::digest(format!("{hash} {booking} {address}"))[..16]);
        format!("message-{id}")
    }

    async fn send_to(&self, Addressee { holder, other_orders }: Addressee) -> Result<(), Problem> {
        let (app, subject) = (self.app, &self.message.subject);

        let mut others = Vec::new();
        for other in &other_orders {
            others.push((app.cached_event(other.event).await?, other.link.clone()));
        }
        others.sort_by_key(|(event, _)| event.spec.date_ms);

        let email = Email {
            dedup_key: Some(self.dedup_key(&holder)),
            to: holder.address,
            reply_to: self.author.reply_to.clone(),
            subject: subject.clone(),
            text: self.text(&holder.link, &others),
            ..Email::default()
        };
        let email = self.language.sync_scope(|| with_html(email, &self.brand, &app.public_url));
        app.email_queue.submit_to(&app.inventory, holder.owner, email, Priority::Bulk).await?;

        for other in &other_orders {
            self.audience.mark_holder(other, subject).await?;
        }
        Ok(())
    }
}

impl Page {
    /// Returns the number of bookings from which an email is sent.
    pub(super) fn due(&self) -> usize {
        self.bookings.iter().filter(|(_, addressees)| !addressees.is_empty()).count()
    }
}

/// Leaves out those whose order the email of an earlier one names. Within a batch, the marks come too late for that.
fn drop_repeated_people(batch: &mut [(BookingId, Vec<Addressee>)]) {
    let key = |holder: &Holder| (holder.booking, holder.address.clone());
    let mut named = BTreeSet::new();
    for (_, addressees) in batch {
        addressees.retain(|addressee| !named.contains(&key(&addressee.holder)));
        named.extend(addressees.iter().flat_map(|addressee| &addressee.other_orders).map(key));
    }
}

async fn address_of(app: &App, user: UserId) -> Result<Option<String>, Problem> {
    match app.inventory.person(user).await {
        Ok(found) => Ok(Some(found.value.address().to_owned())),
        // Users of an external identity provider have no stored address.
        Err(Error::Refused(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
