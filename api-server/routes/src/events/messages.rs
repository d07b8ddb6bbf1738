//! Emails from an organiser to all ticket holders of an event, for example about a changed entrance.

use api_app::app::Call;
use api_app::notify::announcements::{self, NewMessage, Progress};
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;

use crate::endpoint::endpoints;

endpoints! {
    send: EventManager, Scope(MessagesSend), KiB(64), Keyed;
}

/// Email all ticket holders of an event.
///
/// Each request emails the holders of up to 50 bookings. Repeat it with `cursor` until the response has no
/// `nextCursor`. Each booking receives a given message only once, however often it is submitted.
///
/// The email names the organiser, and replies go to them. In one day (UTC), an event can have 5 different messages and
/// an organisation 20, with 50,000 emails unless the operator sets another limit. Emails that the mail server does not
/// accept at once are retried.
#[utoipa::path(post, path = "/events/{eventId}/messages", tag = "events", request_body = NewMessage,
    responses((status = 200, description = "The progress", body = Progress),
        (status = 429, description = "rate-limited: today's budget of the event or the organisation is used up"),
        (status = 503, description = "unavailable: this server sends no email, or too many wait for the mail server")))]
pub(crate) async fn send(
    call: Call,
    found: Answered<Event>,
    body: Json<NewMessage>,
) -> Result<Response, Problem> {
    Ok(reply::json(StatusCode::OK, &announcements::send(&call, found, &body.value).await?))
}
