//! Edits: a PUT or PATCH with `original` changes only what its caller has edited, and can't undo a change unseen.
//!
//! `original` has the fields as the caller read them. The router takes the object's edit lock, reads the current fields
//! through the GET route that shows them, and gives the handler the body that `merge.rs` makes of the three. So handlers
//! know nothing of edits. The code handles these failures:
//! - Two edits arrive at once, at any servers: the lock orders them, and the second is merged into the first.
//! - A caller without the right would block the edits of others: the audience is asked before the lock is taken.
//! - The repeat of a success meets a later change of its field: it gets the first response, not the conflict (P4).

mod merge;

use std::sync::Arc;

use api_app::hash::sha256;
use api_base::problem::Problem;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, Uri};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use rowlock_proto::ErrorCode;
use serde_json::{Map, Value, json};

pub use self::merge::Omitted;
use self::merge::{Conflict, merge};
use crate::body::Upload;
use crate::drain::Unread;
use crate::incoming::Incoming;
use crate::repeats::{Repeats, resource};
use crate::route::Route;

/// The member of a body that has the fields as its sender read them.
pub const ORIGINAL: &str = "original";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The description of a route that takes `original`.
#[expect(missing_debug_implementations, reason = "a route has no text")]
pub struct Editable {
    /// The GET route that shows the object. It gets the parameters and the caller of the edit.
    pub source: &'static Route,
    /// Returns the object within that route's answer, or null if there is none.
    pub select: fn(&Value, &Target<'_>) -> Value,
    /// Gives an object, as it is read, the shape of a request. It is also applied to `original`.
    pub normalise: fn(&mut Value),
    /// The members of a body that are stored. Any others are options, and reach the handler as they were sent.
    pub fields: &'static [&'static str],
    pub omitted: Omitted,
    /// True if the handler writes back fields that it has read, so that it needs the lock even without `original`.
    pub writes_back: bool,
}

/// The parts of a request that choose one object of a list.
#[derive(Debug)]
pub struct Target<'a> {
    /// The last parameter of the path.
    pub item: &'a str,
    pub body: &'a Map<String, Value>,
}

/// A body that had `original`.
struct Edit {
    original: Value,
    body: Map<String, Value>,
}

struct EditableRoute {
    editable: Editable,
    screen: fn(&mut Incoming) -> BoxFuture<'_, Option<Response>>,
    handler: Box<dyn Fn(Incoming) -> BoxFuture<'static, Response> + Send + Sync>,
}

impl Route {
    /// Returns the same route, which also takes `original`.
    #[must_use]
    pub fn editable(self, editable: Editable) -> Self {
        let Self { declaration, screen, handler } = self;
        let route = Arc::new(EditableRoute { editable, screen, handler });

        let handler = move |incoming: Incoming| -> BoxFuture<'static, Response> {
            let route = Arc::clone(&route);
            Box::pin(async move { route.serve(incoming).await.into_response() })
        };
        Self { declaration, screen, handler: Box::new(handler) }
    }
}

impl EditableRoute {
    async fn serve(&self, mut incoming: Incoming) -> Result<Response, Problem> {
        let sent = Upload::take(&mut incoming).bytes().await?;
        let fingerprint = sha256(&[&*sent]);
        let edit = split(sent, &mut incoming)?;
        incoming.sent_fingerprint = Some(fingerprint);

        if edit.is_none() && !self.editable.writes_back {
            return Ok((self.handler)(incoming).await);
        }
        if let Some(refusal) = (self.screen)(&mut incoming).await {
            return Ok(refuse(incoming, fingerprint, refusal).await);
        }

        let app = incoming.app.clone();
        let caller = incoming.credentials.require()?;
        let object = object_id(&incoming).unwrap_or_else(|| caller.user.to_string());
        let request = incoming.request(&caller.subject)?.with_body(&fingerprint);

        let editing = Box::pin(async move {
            if let Some(edit) = edit {
                let reading = self.source_request(&incoming);
                match self.merged_body(reading, edit).await {
                    Ok(body) => incoming.body = Unread(Body::from(body)),
                    Err(refusal) => return refuse(incoming, fingerprint, refusal).await,
                }
            }
            (self.handler)(incoming).await
        });
        app.with_edit_lock(&object, &request, editing).await
    }

    /// Returns the caller's request for the object. It has no headers or query, which could allow a stale answer.
    fn source_request(&self, edit: &Incoming) -> Incoming {
        let mut parts = edit.parts.clone();
        parts.method = Method::GET;
        parts.uri = Uri::default();
        parts.headers.clear();

        let request = Request::from_parts(parts, Body::empty());
        let mut read = Incoming::new(edit.app.clone(), &self.editable.source.declaration, request);
        read.credentials = edit.credentials.clone();
        read.parameters.clone_from(&edit.parameters);
        read
    }

    async fn merged_body(&self, reading: Incoming, edit: Edit) -> Result<String, Response> {
        let Editable { source, select, normalise, fields, omitted, .. } = self.editable;
        let Edit { mut original, body } = edit;
        let item = reading.parameters.last().map(|(_, text)| text.clone()).unwrap_or_default();

        let response = (source.handler)(reading).await;
        if !response.status().is_success() {
            return Err(response);
        }
        let text = to_bytes(response.into_body(), usize::MAX).await;
        let view = text.ok().and_then(|text| serde_json::from_slice::<Value>(&text).ok());
        let view = view.ok_or_else(|| Problem::internal().into_response())?;

        let mut current = select(&view, &Target { item: &item, body: &body });
        normalise(&mut current);
        normalise(&mut original);

        match merge(fields, omitted, &original, body, &current) {
            Ok(merged) => Ok(Value::Object(merged).to_string()),
            Err(conflicts) => Err(conflict_problem(&conflicts).into_response()),
        }
    }
}

/// Returns the edit that a body asks for. Any other body goes back into the request, whose handler checks it.
fn split(sent: Bytes, incoming: &mut Incoming) -> Result<Option<Edit>, Problem> {
    let text = sent.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&sent[..]);
    let mut body: Map<String, Value> = serde_json::from_slice(text).unwrap_or_default();

    let plain = match body.shift_remove(ORIGINAL) {
        Some(original @ Value::Object(_)) => return Ok(Some(Edit { original, body })),
        None => Body::from(sent),
        Some(Value::Null) => Body::from(Value::Object(body).to_string()),
        Some(_) => {
            let detail = "original must be an object with the fields as you read them";
            return Err(Problem::malformed(detail).with("field", json!(ORIGINAL)));
        }
    };
    incoming.body = Unread(plain);
    Ok(None)
}

/// Returns the id of the path's first resource. A path without one is about the caller.
fn object_id(incoming: &Incoming) -> Option<String> {
    let (name, text) = incoming.parameters.first()?;
    Some(resource(name, text).map_or_else(|| text.clone(), |(_, id)| id))
}

async fn refuse(incoming: Incoming, fingerprint: [u8; 32], refusal: Response) -> Response {
    let repeats = Repeats::of(&incoming);
    Box::pin(repeats.refuse(&fingerprint, refusal)).await
}

fn conflict_problem(conflicts: &[Conflict]) -> Problem {
    let mut sentences = Vec::new();
    let mut listed = Vec::new();
    for Conflict { path, value } in conflicts {
        let field = path.join(".");
        sentences.push(format!("{field} was changed meanwhile, and is now {value}"));
        listed.push(json!({"field": field, "path": path, "value": value}));
    }

    let detail = format!(
        "{}; nothing was changed. To replace a new value, send it in original",
        sentences.join("; ")
    );
    let first_field = listed.first().map(|it| it["field"].clone()).unwrap_or_default();
    Problem::new(ErrorCode::ChangedMeanwhile, detail)
        .with("field", first_field)
        .with("conflicts", Value::Array(listed))
}
