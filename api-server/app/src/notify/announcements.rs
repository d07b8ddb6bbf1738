//! Emails from an organiser to all ticket holders of an event, for example about a changed entrance.
//!
//! Each request handles one batch of bookings and returns a cursor, so the sender sees progress. Each booking stores a
//! hash of every message that was sent to it. Each holder therefore receives a given text only once, even after a
//! server crash or a second submission. `audience` has those marks, and finds the orders that share one email.
//!
//! The text is the organiser's, but the sender is the shop's. So each email begins with a line that names the organiser,
//! replies go to them, and `email_budget` limits how much they send.

use std::collections::BTreeSet;
use std::sync::Arc;

use api_base::email::Email;
use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::time;
use api_domain::status::BookingStatus;
use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{BookingId, Event, EventId, EventState, UserId};
use rowlock_client::{Answered, Error};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use super::audience::{Audience, Holder};
use super::purchases::date_line;
use crate::access::booking_pages::read_page;
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::emails::require_mailer;
use crate::brand::Brand;
use crate::brand::email_body::with_html;
use crate::brand::language::email_language;
use crate::delivery::email_queue::Priority;
use crate::identity::caller::Caller;

/// Bookings handled per request. The number is small, so that the response is quick.
const SEND_BATCH: usize = 50;
const DRY_RUN_BATCH: usize = 500;
const CONCURRENT_SENDS_MAX: usize = 8;
const SUBJECT_CHARS_MAX: usize = 200;
const TEXT_CHARS_MAX: usize = 10_000;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Message)]
pub struct NewMessage {
    #[schema(min_length = 1, max_length = 200)]
    subject: String,
    /// Body of the email. A line that names the organiser comes before it. The event's name and date and a link to the
    /// tickets are appended.
    #[schema(min_length = 1, max_length = 10000)]
    text: String,
    /// `nextCursor` of the previous answer.
    cursor: Option<String>,
    /// If true, nothing is sent. The response counts the bookings and has a preview of the email.
    #[serde(default)]
    dry_run: bool,
    /// If true, the message also goes to the ticket holders of the other dates of the run that are to come. Each person
    /// gets one email, which names all their dates.
    #[serde(default)]
    all_dates: bool,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MessageProgress)]
pub struct Progress {
    /// Number of bookings whose ticket holders were emailed, or would be in a dry run.
    sent: usize,
    /// Number of bookings that were skipped, because their ticket holders had already received this email, get it for
    /// another booking, or have no address.
    skipped: usize,
    /// The email as recipients will see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<String>,
    /// Address to which replies go: the organisation's `email`, or else that of the caller or of an owner. It comes
    /// with `preview`.
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_to: Option<String>,
    /// Send this value as `cursor` to continue. Missing once all bookings have been processed.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl NewMessage {
    fn validate(&self) -> Result<(), Problem> {
        let parts =
            [("subject", &self.subject, SUBJECT_CHARS_MAX), ("text", &self.text, TEXT_CHARS_MAX)];
        for (name, text, max) in parts {
            if text.trim().is_empty() || text.chars().count() > max {
                return Err(Problem::field(name, format!("must have 1 to {max} characters")));
            }
        }
        if self.subject.chars().any(char::is_control) {
            return Err(Problem::field("subject", "must be one line"));
        }
        Ok(())
    }

    /// Returns the date to continue with, and the sequence number of the booking to continue after. The cursor is that
    /// number, after the date's id and a dot unless the date is `first`.
    fn parse_cursor(&self, app: &App, first: EventId) -> Result<(EventId, u32), Problem> {
        let cursor = self.cursor.as_deref().unwrap_or("0");
        let is_other = |id: &EventId| {
            self.all_dates && app.index.dates_of_run(first).iter().any(|it| it.id == *id)
        };
        let parsed = match cursor.split_once('.') {
            None => Some(first).zip(cursor.parse().ok()),
            Some((id, after)) => id.parse().ok().filter(is_other).zip(after.parse().ok()),
        };
        parsed
            .ok_or_else(|| Problem::field("cursor", "must be the nextCursor of an earlier answer"))
    }

    /// Returns the cursor after a page of `event`.
    fn next_cursor(
        &self,
        app: &App,
        first: EventId,
        event: EventId,
        next: Option<u32>,
    ) -> Option<String> {
        if let Some(next) = next {
            return Some(if event == first { next.to_string() } else { format!("{event}.{next}") });
        }
        let mut others = self.dates(app, first).into_iter().skip(1);
        others.find(|&id| event == first || id > event).map(|id| format!("{id}.0"))
    }

    /// Returns the dates that the message goes to. The other dates follow `first` in the order of their ids, which stays
    /// the same if one is moved meanwhile.
    fn dates(&self, app: &App, first: EventId) -> Vec<EventId> {
        if !self.all_dates {
            return vec![first];
        }

        let (dates, now_ms) = (app.index.dates_of_run(first).into_iter(), time::now_ms());
        let to_come = dates.filter(|it| it.date_ms > now_ms && it.state != EventState::Cancelled);
        let others: BTreeSet<_> = to_come.map(|it| it.id).filter(|&id| id != first).collect();
        [first].into_iter().chain(others).collect()
    }

    fn hash(&self) -> [u8; 32] {
        Sha256::digest(format!("{}\n{}", self.subject.trim(), self.text.trim())).into()
    }
}

/// The organiser, as the recipients of a message see them.
struct Author {
    name: Option<String>,
    reply_to: Option<String>,
}

impl Author {
    async fn of(app: &App, event: &Event, caller: &Caller) -> Result<Self, Problem> {
        let mut users = vec![caller.user];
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

/// A message, with everything that its emails have in common.
struct Mailing<'a> {
    message: &'a NewMessage,
    event: &'a Event,
    audience: Audience<'a>,
    author: Author,
    brand: Brand,
    language: Language,
}

impl Mailing<'_> {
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
                self.message.text.trim(),
                spec.name,
                spec.venue_name,
                spec.city,
                objection.unwrap_or_default()
            )
        })
    }

    /// Returns those who get an email from this booking.
    async fn addressees(&self, booking: BookingId) -> Result<Vec<Addressee>, Problem> {
        let mut addressees = Vec::new();
        for holder in self.audience.holders(booking).await? {
            if !self.message.dry_run {
                let other_orders = self.audience.other_orders(&holder).await?;
                addressees.push(Addressee { holder, other_orders });
            } else if !self.audience.has_earlier_order(&holder).await? {
                addressees.push(Addressee { holder, other_orders: Vec::new() });
            }
        }
        Ok(addressees)
    }

    /// Queues the emails to the ticket holders of a booking, and marks the booking.
    async fn send(
        &self,
        app: &App,
        booking: BookingId,
        addressees: Vec<Addressee>,
    ) -> Result<(), Problem> {
        let mut emails = Vec::new();
        for addressee in addressees {
            emails.push(Box::pin(self.send_to(app, addressee)));
        }
        try_join_all(emails).await?;
        self.audience.mark_booking(booking, self.message.subject.trim()).await
    }

    async fn send_to(&self, app: &App, addressee: Addressee) -> Result<(), Problem> {
        let Addressee { holder, other_orders } = addressee;
        let mut others = Vec::new();
        for other in &other_orders {
            others.push((app.cached_event(other.event).await?, other.link.clone()));
        }
        others.sort_by_key(|(event, _)| event.spec.date_ms);

        // Mail clients detect duplicates by this id. It includes the booking, because each booking has its own link.
        let Holder { booking, address, owner, link, .. } = holder;
        let (hash, subject) = (hex::encode(self.message.hash()), self.message.subject.trim());
        let id = hex::encode(&Sha256::digest(format!("{hash} {booking} {address}"))[..16]);
        let email = Email {
            dedup_key: Some(format!("message-{id}")),
            to: address,
            reply_to: self.author.reply_to.clone(),
            subject: subject.to_owned(),
            text: self.text(&link, &others),
            ..Email::default()
        };
        let email = self.language.sync_scope(|| with_html(email, &self.brand, &app.public_url));
        app.email_queue.submit_to(&app.inventory, owner, email, Priority::Bulk).await?;

        for other in &other_orders {
            self.audience.mark_holder(other, subject).await?;
        }
        Ok(())
    }
}

/// The recipient of one email.
struct Addressee {
    holder: Holder,
    /// The same person in the other orders that the email names.
    other_orders: Vec<Holder>,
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

/// Emails the ticket holders of the next batch of bookings.
pub async fn send(
    call: &Call,
    found: Answered<Event>,
    message: &NewMessage,
) -> Result<Progress, Problem> {
    // The bookings record the progress. The journal only keeps the repeat of a success from writing to later buyers.
    let call = Call { app: call.app.without_record_unless_replay(), ..call.clone() };
    Box::pin(send_batch(&call, found, message)).await
}

async fn send_batch(
    call: &Call,
    found: Answered<Event>,
    message: &NewMessage,
) -> Result<Progress, Problem> {
    let Call { app, caller, .. } = call;
    let first = found.value.id;
    message.validate()?;
    let (date, after) = message.parse_cursor(app, first)?;
    // All dates of a run have the same organisation.
    let found = if date == first { found } else { app.inventory.event(date).await? };
    let event = &found.value;
    require_mailer(app)?;
    let max = if message.dry_run { DRY_RUN_BATCH } else { SEND_BATCH };
    let page = read_page(app, event.id, Some(BookingStatus::Confirmed), after, max).await?;
    let all = page.bookings.len();
    let audience = Audience { app, hash: message.hash(), dates: message.dates(app, first) };
    let author = Author::of(app, event, caller).await?;
    let language = email_language(app, event).await;
    let brand = app.brand(event.spec.organisation).await;
    let mailing = &Mailing { message, event, audience, author, brand, language };
    let reads = stream::iter(page.bookings).map(|booking| async move {
        Box::pin(mailing.addressees(booking.id)).await.map(|addressees| (booking.id, addressees))
    });
    let mut due: Vec<(BookingId, Vec<Addressee>)> =
        reads.buffered(CONCURRENT_SENDS_MAX).try_collect().await?;
    drop_repeated_people(&mut due);
    due.retain(|(_, recipients)| !recipients.is_empty());
    let sent = due.len();
    if !message.dry_run && sent > 0 {
        let part: Vec<u8> = due.iter().flat_map(|(booking, _)| booking.to_bytes()).collect();
        let emails = due.iter().map(|(_, recipients)| recipients.len()).sum();
        app.email_budget
            .spend_on_message(&app.inventory, event, &message.hash(), &part, emails)
            .await?;
        let sends = stream::iter(due).map(|(booking, to)| mailing.send(app, booking, to));
        let queued = sends.buffer_unordered(CONCURRENT_SENDS_MAX).try_collect::<()>().await;
        queued.map_err(Problem::after_side_effect)?;
    }
    let has_preview = message.dry_run && date == first && after == 0;
    let preview = has_preview.then(|| mailing.text(&format!("{}/orders/…", app.public_url), &[]));
    let reply_to = mailing.author.reply_to.clone().filter(|_| has_preview);
    let next_cursor = message.next_cursor(app, first, date, page.next);
    Ok(Progress { sent, skipped: all - sent, preview, reply_to, next_cursor })
}
