//! Streams the seats of an event: one message with the state, then one for each change. As server-sent events, and the
//! same over a WebSocket.

use std::convert::Infallible;
use std::time::Duration;

use api_app::app::App;
use api_app::broadcasters::message::{Message, Snapshot};
use api_app::broadcasters::seats::Viewer;
use api_app::http::cache::{self, CachePolicy};
use api_app::http::{MaybeCaller, Path, reply};
use api_app::live::subscribe_to_seats;
use api_app::max_age::MaxAge;
use api_app::{access, find};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{CloseFrame, Message as Frame, WebSocket, WebSocketUpgrade, close_code};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::sse::{Event as Sent, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use utoipa::ToSchema;

use crate::seats;

/// Interval of keep-alive messages, which tell proxies and browsers that the stream is still open.
const SIGN_OF_LIFE: Duration = Duration::from_secs(15);
/// Time after which a browser reconnects.
const COME_BACK: Duration = Duration::from_secs(1);
/// Largest message from a client on a socket: none needs more.
const SAID_BYTES_MAX: usize = 4 << 10;
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

#[derive(ToSchema)]
#[expect(dead_code, reason = "describes what `Picture::whole` writes")]
#[schema(rename_all = "camelCase")]
struct SeatsStateView {
    /// Always `state`.
    r#type: String,
    event_id: String,
    revision: u64,
    #[schema(value_type = crate::values::EventStatus)]
    status: String,
    seats: String,
    areas: Vec<AreaStateView>,
}

#[derive(ToSchema)]
#[expect(dead_code, reason = "describes what `Picture::whole` writes")]
struct AreaStateView {
    id: String,
    available: u32,
}

/// Get the state of all seats as one short text.
///
/// `seats` has a letter for each seat, in the order of `GET /events/{eventId}/seats`: A is
/// AVAILABLE, R RESERVED, S SOLD, B BLOCKED.
#[utoipa::path(get, path = "/events/{eventId}/seats/state", tag = "events",
    params(("eventId" = String, Path)),
    responses((status = 200, description = "The state", body = SeatsStateView),
        (status = 404, description = "event-not-found")))]
pub(crate) async fn state(
    State(app): State<App>,
    MaybeCaller(caller): MaybeCaller,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let reads = MaxAge::CURRENT.reads(&app, find::event_id(&id)?);
    let found = &seats::find(&reads, caller.as_ref()).await?.seats;
    let now_ms = found.at.log_time_ms.max(time::now_ms());
    let view = Snapshot::of(&found.value, now_ms).full_state(found.at.revision);
    Ok(cache::apply(
        &headers,
        reply::json_at(StatusCode::OK, found.at, &view),
        "",
        CachePolicy::Never,
    ))
}

/// Follow the seats as server-sent events.
///
/// The first event is `state`, with the same data as `GET /events/{eventId}/seats/state`. Then
/// `change` events follow, at most five a second. Their `seats` are pairs: the index of a seat in
/// the order of the map, and its new letter. They also have `areas` whose number of free places
/// changed, and `status` if it did. Each event's id is a revision: a client that reconnects with
/// `Last-Event-ID` gets the changes since then, or `state` again.
#[utoipa::path(get, path = "/events/{eventId}/seats/stream", tag = "events",
    params(("eventId" = String, Path),
        ("after" = Option<u64>, Query, description = "The last revision that the client has, instead of Last-Event-ID"),
        ("max" = Option<u64>, Query, description = "End the stream after so many messages"),
        ("Last-Event-ID" = Option<String>, Header, description = "Sent by browsers when they reconnect")),
    responses((status = 200, description = "The messages", body = String,
            content_type = "text/event-stream"),
        (status = 400, description = "malformed"), (status = 404, description = "event-not-found")))]
pub(crate) async fn stream(
    State(app): State<App>,
    MaybeCaller(caller): MaybeCaller,
    Path(id): Path<String>,
    query: Query,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let event = access::visible_event(&app, &id, caller.as_ref()).await?.value.id;
    let last = headers.get(LAST_EVENT_ID).and_then(|value| value.to_str().ok());
    // The `Last-Event-ID` of a browser that reconnects is newer than `after` in its URL.
    let seen = match last.and_then(|text| text.parse().ok()) {
        Some(seen) => Some(seen),
        None => query.number("after")?,
    };
    let max = query.number::<usize>("max")?.unwrap_or(usize::MAX);
    let looker = subscribe_to_seats(&app, event, seen)?;
    Ok(as_events(messages(&app, looker), max))
}

/// Sends messages as server-sent events, at most `max`.
pub(crate) fn as_events(messages: BoxStream<'static, Message>, max: usize) -> Response {
    let sent = messages.take(max).map(|message| {
        let sent = Sent::default().event(message.kind).id(message.revision.to_string());
        Ok::<_, Infallible>(sent.retry(COME_BACK).data(&*message.text))
    });
    let mut response =
        Sse::new(sent).keep_alive(KeepAlive::new().interval(SIGN_OF_LIFE)).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Tells proxies not to buffer the stream, which would make it useless.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

/// Follow the seats over a WebSocket.
///
/// The same messages as `GET /events/{eventId}/seats/stream`, each a text frame.
#[utoipa::path(get, path = "/events/{eventId}/seats/socket", tag = "events",
    params(("eventId" = String, Path),
        ("after" = Option<u64>, Query, description = "The last revision that the client has")),
    responses((status = 101, description = "The messages follow"),
        (status = 400, description = "malformed: not a WebSocket handshake"),
        (status = 404, description = "event-not-found")))]
pub(crate) async fn socket(
    State(app): State<App>,
    MaybeCaller(caller): MaybeCaller,
    Path(id): Path<String>,
    query: Query,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, Problem> {
    let event = access::visible_event(&app, &id, caller.as_ref()).await?.value.id;
    let seen = query.number("after")?;
    let upgrade = upgrade.map_err(|_| no_handshake())?;
    let looker = subscribe_to_seats(&app, event, seen)?;
    Ok(over_socket(upgrade, messages(&app, looker)))
}

pub(crate) fn no_handshake() -> Problem {
    Problem::malformed("open this address as a WebSocket")
}

/// Sends messages over a WebSocket.
pub(crate) fn over_socket(
    upgrade: WebSocketUpgrade,
    messages: BoxStream<'static, Message>,
) -> Response {
    let upgrade = upgrade.max_message_size(SAID_BYTES_MAX).max_frame_size(SAID_BYTES_MAX);
    upgrade.on_upgrade(move |socket| talk(messages, socket))
}

async fn talk(mut messages: BoxStream<'static, Message>, mut socket: WebSocket) {
    let mut life = tokio::time::interval(SIGN_OF_LIFE);
    loop {
        let frame = tokio::select! {
            message = messages.next() => match message {
                Some(message) => Frame::Text((&*message.text).into()),
                None => Frame::Close(Some(CloseFrame {
                    code: close_code::AWAY,
                    reason: "there is no more to be said here; come back".into(),
                })),
            },
            _ = life.tick() => Frame::Ping(Vec::new().into()),
            said = socket.recv() => match said {
                // The WebSocket library answers pings; clients have nothing else to ask.
                Some(Ok(Frame::Close(_)) | Err(_)) | None => return,
                Some(Ok(_)) => continue,
            },
        };
        let ends = matches!(frame, Frame::Close(_));
        if socket.send(frame).await.is_err() || ends {
            return;
        }
    }
}

fn messages(app: &App, looker: Viewer) -> BoxStream<'static, Message> {
    let messages = stream::unfold(looker, |mut looker| async move {
        let message = looker.next().await?;
        Some((message, looker))
    });
    until_stopped(app, messages)
}

/// Ends the messages when the server stops, so that viewers connect to another server.
pub(crate) fn until_stopped(
    app: &App,
    messages: impl Stream<Item = Message> + Send + 'static,
) -> BoxStream<'static, Message> {
    let app = app.clone();
    messages.take_until(async move { app.stopped().await }).boxed()
}
