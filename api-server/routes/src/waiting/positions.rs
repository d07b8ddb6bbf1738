//! A user's position in a waiting room: joining, following it and leaving.
//!
//! Admitted users hold places as usual, because the cluster knows who is admitted.

use std::sync::Arc;

use api_app::app::{App, Call};
use api_app::broadcasters::message::Message;
use api_app::waiting::positions::{self, Entrant};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::status::QueuePlaceStatus;
use api_http::cache::{self, CachePolicy};
use api_http::reply;
use axum::extract::ws::WebSocketUpgrade;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use rowlock_client::queue::{QueuePlace, QueueStanding};
use rowlock_client::types::Event;
use serde::Serialize;
use serde_json::json;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::live::{not_a_websocket, sse_response, until_stopped, websocket_response};
use crate::schema::values;

endpoints! {
    join: EventCustomer, Scope(BookingsWrite), NoBody, Keyed, session: Cached, shops: AsCustomer;
    mine: WaitingUser, Scope(BookingsRead), NoBody, Safe, session: Cached, shops: AsCustomer;
    leave: EventCustomer, Scope(BookingsWrite), NoBody, KeyedWithBody, session: Cached, shops: AsCustomer;
    stream: WaitingUser, Scope(BookingsRead), NoBody, Safe, session: Cached, shops: AsCustomer;
    socket: WaitingUser, Scope(BookingsRead), NoBody, Safe, session: Cached, shops: AsCustomer;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = QueuePlace)]
pub(crate) struct PositionView {
    event_id: String,
    /// The entry's sequence number, counted from 0 in the order of entering. It is an input to the draw.
    entry: u32,
    #[schema(value_type = values::QueuePlaceStatus)]
    status: QueuePlaceStatus,
    /// Position among the waiting users, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<u32>,
    /// Estimated wait in seconds, at the current admission rate. Missing if it can't be estimated.
    #[serde(skip_serializing_if = "Option::is_none")]
    estimated_wait: Option<u64>,
    /// A token that identifies this entry. Send it as `?token=` where an access token can't be sent. It is returned
    /// only on entering; entering again returns a new token for the same entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<String>,
    /// The pass of an admitted user: a JWT that can be checked with `/.well-known/jwks.json`.
    /// Bookings can include it, but don't have to.
    #[serde(skip_serializing_if = "Option::is_none")]
    session_token: Option<String>,
    /// Seconds that are left to hold places.
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_in: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_at: Option<String>,
}

impl PositionView {
    fn of(app: &App, place: &QueuePlace, now_ms: u64) -> Self {
        let QueuePlace { event, user, admitted_until_ms: until_ms, .. } = *place;
        let admitted = place.standing == QueueStanding::Admitted;
        Self {
            event_id: event.to_string(),
            entry: place.entry,
            status: QueuePlaceStatus::of(place.standing),
            position: Some(place.position).filter(|position| *position != 0),
            estimated_wait: place.wait_ms.map(|wait_ms| wait_ms.div_ceil(1_000)),
            token: None,
            session_token: admitted.then(|| app.tokens.pass(event, user, until_ms)),
            expires_in: admitted.then(|| until_ms.saturating_sub(now_ms) / 1_000),
            expires_at: admitted.then(|| time::rfc3339(until_ms)),
        }
    }
}

/// Enter the waiting room.
///
/// A user who has already entered keeps their position. Under heavy load the response can be `proof-needed` with an
/// ALTCHA `challenge`. Solve it, and repeat the request with `proof`.
#[utoipa::path(post, path = "/events/{eventId}/queue/place", tag = "queue",
    params(("proof" = Option<String>, Query, description = "Solution of the `challenge`: what ALTCHA's widget gives")),
    responses((status = 201, description = "The caller's place", body = PositionView),
        (status = 403, description = "not-allowed: the shop asks for a confirmed email address; proof-needed"),
        (status = 404, description = "event-not-found, queue-not-found"),
        (status = 409, description = "queue-not-open, queue-closed, queue-full, sale-closed, limit-exceeded: the caller \
            has entered too often")))]
pub(crate) async fn join(call: Call, event: Arc<Event>, query: Query) -> Result<Response, Problem> {
    let (joined, token) = positions::enter_with_token(&call, event.id, query.get("proof")).await?;
    let mut view = PositionView::of(&call.app, &joined.value, time::now(joined.at).ms());
    view.token = Some(token);
    Ok(reply::created(joined.at, &view, &format!("/events/{}/queue/place", event.id)))
}

/// Get my place in the waiting room.
///
/// Returns the caller's position, the estimated wait, and the pass once the user is admitted.
#[utoipa::path(get, path = "/events/{eventId}/queue/place", tag = "queue",
    params(("token" = Option<String>, Query, description = "The `token` of the place, instead of an access token")),
    responses((status = 200, description = "The place", body = PositionView),
        (status = 404, description = "event-not-found, queue-not-joined")))]
pub(crate) async fn mine(
    app: App,
    entrant: Entrant,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let found = entrant.position(&app).await?;
    let now_ms = time::now(found.at).ms();
    let reply =
        reply::json_at(StatusCode::OK, found.at, &PositionView::of(&app, &found.value, now_ms));
    // With a queue token, the URL alone identifies the user, so the response must not be cached.
    Ok(cache::apply(&headers, reply, "", CachePolicy::Never))
}

/// Leave the waiting room.
///
/// Repeating it changes nothing.
#[utoipa::path(delete, path = "/events/{eventId}/queue/place", tag = "queue",
    responses((status = 204, description = "The caller has left"),
        (status = 404, description = "event-not-found, queue-not-found, queue-not-joined"),
        (status = 409, description = "queue-closed")))]
pub(crate) async fn leave(call: Call, event: Arc<Event>) -> Result<Response, Problem> {
    Ok(reply::no_content(positions::leave(&call, event.id).await?))
}

/// Returns the stream of updates for a waiting user, starting with the current position.
async fn position_updates(
    app: &App,
    entrant: Entrant,
) -> Result<BoxStream<'static, Message>, Problem> {
    let owned = app.clone();
    let updates = entrant.follow(app.clone()).await?.map(move |update| {
        let (kind, mut value) = match &update.place {
            Some(place) => ("place", json!(PositionView::of(&owned, place, time::now_ms()))),
            None => ("closed", json!({"eventId": entrant.event.to_string()})),
        };
        value["type"] = json!(kind);
        Message { revision: update.revision, kind, text: value.to_string().into() }
    });
    Ok(until_stopped(app, updates))
}

/// Follow my place as server-sent events.
///
/// Each event `place` has the same data as `GET /events/{eventId}/queue/place`; the first comes at
/// once. The last event is `closed`: there is no waiting room any more, and everybody can hold
/// places.
#[utoipa::path(get, path = "/events/{eventId}/queue/stream", tag = "queue",
    params(("token" = Option<String>, Query, description = "The `token` of the place, for browsers that can't send a header here"),
        ("max" = Option<u64>, Query, description = "End the stream after so many messages")),
    responses((status = 200, description = "The messages", body = String,
            content_type = "text/event-stream"),
        (status = 404, description = "event-not-found, queue-not-joined")))]
pub(crate) async fn stream(app: App, entrant: Entrant, query: Query) -> Result<Response, Problem> {
    let max = query.number::<usize>("max")?.unwrap_or(usize::MAX);
    Ok(sse_response(position_updates(&app, entrant).await?, max))
}

/// Follow my place over a WebSocket.
///
/// Sends the same messages as `GET /events/{eventId}/queue/stream`, each as a text frame.
#[utoipa::path(get, path = "/events/{eventId}/queue/socket", tag = "queue",
    params(("token" = Option<String>, Query, description = "The `token` of the place, instead of an access token")),
    responses((status = 101, description = "The messages follow"),
        (status = 400, description = "malformed: not a WebSocket handshake"),
        (status = 404, description = "event-not-found, queue-not-joined")))]
pub(crate) async fn socket(
    app: App,
    entrant: Entrant,
    upgrade: Option<WebSocketUpgrade>,
) -> Result<Response, Problem> {
    let upgrade = upgrade.ok_or_else(not_a_websocket)?;
    Ok(websocket_response(upgrade, position_updates(&app, entrant).await?))
}
