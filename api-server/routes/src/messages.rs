//! Emails from an organiser to all ticket holders of an event, for example about a changed entrance.
//!
//! Each request handles one batch of bookings and returns a cursor, so the sender sees progress. Each booking stores a
//! hash of every message that was sent to it. Each holder therefore receives a given text only once, even after a
//! server crash or a second submission.

use std::collections::BTreeMap;

use api_app::access::{self, Permission};
use api_app::app::App;
use api_app::auth::emails::require_mailer;
use api_app::auth::orders;
use api_app::http::{Caller, IdempotencyKey, Json, Path, reply};
use api_app::language::email_language;
use api_base::email::{self, Email};
use api_base::i18n::{Language, t};
use api_base::places::{places, ticket_item};
use api_base::problem::Problem;
use api_base::time;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use rowlock_client::Error;
use rowlock_client::money::Paper;
use rowlock_client::types::{Booking, Event};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::event_bookings::read_page;

endpoints![send];

/// Bookings handled per request. The number is small, so that the response is quick.
const SEND_BATCH: usize = 50;
const DRY_RUN_BATCH: usize = 500;
const CONCURRENT_SENDS_MAX: usize = 8;
const SUBJECT_CHARS_MAX: usize = 200;
const TEXT_CHARS_MAX: usize = 10_000;
/// The hashes of sent messages are recorded among a booking's stored documents, from this slot
/// upwards. Receipts and credit notes use the lower slots.
const FIRST_SLOT: u32 = 1 << 31;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Message)]
pub(crate) struct NewMessage {
    #[schema(min_length = 1, max_length = 200)]
    subject: String,
    /// Body of the email. The event's name and date and a link to the tickets are appended.
    #[schema(min_length = 1, max_length = 10000)]
    text: String,
    /// `nextCursor` of the previous answer.
    cursor: Option<String>,
    /// If true, nothing is sent. The response counts the bookings and has a preview of the email.
    #[serde(default)]
    dry_run: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MessageProgress)]
struct ProgressView {
    /// Number of bookings whose ticket holders were emailed, or would be in a dry run.
    sent: usize,
    /// Number of bookings that were skipped, because they had already received this email or their ticket holders have
    /// no address.
    skipped: usize,
    /// The email as recipients will see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<String>,
    /// Send this value as `cursor` to continue. Missing once all bookings have been processed.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl NewMessage {
    /// Validates the message, and returns the sequence number of the booking to continue after.
    fn validate_and_parse_cursor(&self) -> Result<u32, Problem> {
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
        match self.cursor.as_deref().unwrap_or("0").parse() {
            Ok(after) => Ok(after),
            Err(_) => Err(Problem::field("cursor", "must be the nextCursor of an earlier answer")),
        }
    }

    fn hash(&self) -> [u8; 32] {
        Sha256::digest(format!("{}\n{}", self.subject.trim(), self.text.trim())).into()
    }

    fn email_text(&self, event: &Event, link: &str) -> String {
        let spec = &event.spec;
        let date = time::display_long(spec.date_ms, &spec.time_zone);
        let tickets = t!("Your tickets, to print or to show:");
        format!(
            "{}\n\n{}\n{date}\n{}, {}\n\n{tickets}\n{link}\n",
            self.text.trim(),
            spec.name,
            spec.venue_name,
            spec.city
        )
    }
}

/// Returns the email addresses of a booking's ticket holders, each with the link to their tickets.
async fn recipients(app: &App, booking: &Booking) -> Result<BTreeMap<String, String>, Problem> {
    let mut recipients = BTreeMap::new();
    let is_desk = booking.extras.money.as_ref().is_some_and(|money| money.direct);
    for place in places(booking) {
        let holder = place.holder(booking);
        let is_buyer = holder == booking.user;
        if is_buyer && let Some(link) = orders::link(app, booking) {
            recipients.insert(orders::buyer_email(booking).unwrap_or_default().to_owned(), link);
            continue;
        }
        // A desk sale without a named buyer is owned by the clerk, who must not get the email.
        if is_buyer && is_desk {
            continue;
        }
        let page = if is_buyer {
            format!("bookings/{}", booking.id)
        } else {
            format!("tickets/{}", booking.id.ticket(ticket_item(place.number)))
        };
        match app.inventory.user(holder).await {
            Ok(found) => {
                let link = format!("{}/{page}", app.public_url);
                recipients.entry(found.value.user.email).or_insert(link);
            }
            // Users of an external identity provider have no stored address.
            Err(Error::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(recipients)
}

/// Emails the ticket holders of a booking. Returns false if they already got the message or have no
/// address.
async fn send_to_booking(
    app: &App,
    message: &NewMessage,
    (event, language): (&Event, Language),
    booking: &Booking,
) -> Result<bool, Problem> {
    let hash = message.hash();
    let slot = FIRST_SLOT | u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]);
    let documents = app.inventory.papers(booking.id).await?.value;
    if documents.iter().any(|document| document.place == slot) {
        return Ok(false);
    }
    let recipients = recipients(app, booking).await?;
    if message.dry_run || recipients.is_empty() {
        return Ok(!recipients.is_empty());
    }
    for (to, link) in recipients {
        // Mail clients detect duplicates by this id. It includes the booking, because each booking
        // has its own link.
        let id = format!("{} {} {to}", hex::encode(hash), booking.id);
        let id = hex::encode(&Sha256::digest(id)[..16]);
        let text = language.sync_scope(|| message.email_text(event, &link));
        let (name, subject) = (Some(format!("message-{id}")), message.subject.trim().to_owned());
        match app.mailer.send(Email { dedup_key: name, to, subject, text }).await {
            Err(error) if !email::is_permanent(&error) => {
                tracing::warn!(booking = %booking.id, %error, "failed to email ticket holders");
                let detail = "email can't be sent now; send this again to go on where it stopped";
                return Err(Problem::new(ErrorCode::Unavailable, detail));
            }
            Ok(()) | Err(_) => {}
        }
    }
    let content = json!({"message": message.subject.trim(), "issuedMs": time::now_ms()});
    let document = Paper { place: slot, content: content.to_string().into_bytes() };
    app.inventory.keep_paper(booking.id, document).await?;
    Ok(true)
}

/// Email all ticket holders of an event.
///
/// Each request emails the holders of up to 50 bookings. Repeat it with `cursor` until the response has no
/// `nextCursor`. Each booking receives a given message only once, however often it is submitted.
#[utoipa::path(post, path = "/events/{eventId}/messages", tag = "events", security(("bearer" = [])),
    request_body = NewMessage,
    params(("eventId" = String, Path)),
    responses((status = 200, description = "How far it is", body = ProgressView),
        (status = 403, description = "not-allowed"),
        (status = 404, description = "event-not-found"),
        (status = 422, description = "invalid"),
        (status = 503, description = "unavailable: this server sends no email, or can't now")))]
pub(crate) async fn send(
    State(app): State<App>,
    caller: Caller,
    Path(id): Path<String>,
    key: IdempotencyKey,
    body: Json<NewMessage>,
) -> Result<Response, Problem> {
    let request = key.request(&caller.subject, &format!("POST /events/{id}/messages"));
    app.recent_requests.check(&request, body.fingerprint)?;
    let found = access::event(&app, &id, &caller, Permission::Manage).await?;
    let (message, event) = (&body.value, &found.value);
    let after = message.validate_and_parse_cursor()?;
    require_mailer(&app)?;
    let max = if message.dry_run { DRY_RUN_BATCH } else { SEND_BATCH };
    let page = read_page(&app, event.id, Some("CONFIRMED"), after, max).await?;
    let (app, all) = (&app, page.bookings.len());
    let language = email_language(app, event).await;
    let results = stream::iter(page.bookings).map(|booking| async move {
        send_to_booking(app, message, (event, language), &booking).await
    });
    let results: Vec<bool> = results.buffered(CONCURRENT_SENDS_MAX).try_collect().await?;
    let sent = results.into_iter().filter(|sent| *sent).count();
    let preview = (message.dry_run && after == 0).then(|| {
        let link = format!("{}/orders/…", app.public_url);
        language.sync_scope(|| message.email_text(event, &link))
    });
    let next_cursor = page.next.map(|next| next.to_string());
    let view = ProgressView { sent, skipped: all - sent, preview, next_cursor };
    Ok(reply::json(StatusCode::OK, &view))
}
