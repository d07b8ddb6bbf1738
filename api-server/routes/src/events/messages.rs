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
    send: EventManager, Scope(MessagesSend), KiB(64), Keyed, on_repeat: FirstResponse;
}

/// Email all ticket holders of an event.
///
/// One request sends the whole message, in the background. It answers when that is done, or after five seconds. To
/// follow the progress, repeat it with `cursor` until the response has no `nextCursor`, or read the operation. Each
/// booking receives a given message only once, however often it is submitted.
///
/// The email names the organiser, and replies go to them. In one day (UTC), an event can have 5 different messages and
/// an organisation 20, with 50,000 emails unless the operator sets another limit. A message that reaches a limit halfway
/// goes on the next day. Emails that the mail server does not accept at once are retried.
#[utoipa::path(post, path = "/events/{eventId}/messages", tag = "events", request_body = NewMessage,
    responses((status = 200, description = "The progress", body = Progress),
        (status = 409, description = "upgrade-not-finalized"),
        (status = 429, description = "rate-limited: today's budget of the event or the organisation is used up"),
        (status = 503, description = "unavailable: this server sends no email, or the same text is on its way to other dates of the run; unknown-outcome: the message is held up, and goes on by itself")))]
pub(crate) async fn send(
    call: Call,
    found: Answered<Event>,
    body: Json<NewMessage>,
) -> Result<Response, Problem> {
    Ok(reply::json(StatusCode::OK, &announcements::send(&call, found, &body.value).await?))
}
