//! Gives a request with an `Idempotency-Key` one effect, and its repeats a success (P4).
//!
//! The handler runs as an [`Attempt`], so the cluster records each command with its effect. A success is stored before
//! it is sent. A repeat runs the handler again, but its commands change nothing, so it shows the current state.
//!
//! The core's `state/requests.rs` handles late and interrupted attempts. This file handles these failures:
//! - The repeat fails, even in part, because the resource or the caller's right is gone: it gets the first response.
//! - Another attempt finishes while this one runs: this one gets that response.
//! - Another attempt has acted but not finished, and this one is refused: its outcome is unknown, so the caller repeats it.
//! - The cluster fails after a command of this attempt: the outcome is unknown, whether or not the use case says so.
//! - The key comes with another body or query: that is another request here. Routes may refuse it.
//! - The response can't be stored: it is sent anyway, since the recorded steps prevent a second effect.
//! - The response has secrets: it is encrypted, under the servers' keys and the request itself.
//! - The response is too large: its largest members are not stored.

use std::io::Read as _;
use std::pin::{Pin, pin};

use api_app::app::App;
use api_app::tokens::cipher::Cipher;
use api_base::problem::{Problem, is_outage};
use axum::body::{Body, to_bytes};
use axum::http::response::Parts;
use axum::response::{IntoResponse as _, Response};
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use rowlock_client::subject;
use rowlock_client::transport::requests::{Attempt, OUTCOME_BYTES_MAX};
use rowlock_client::types::{BookingReference, OrganisationId, VenueId};
use rowlock_proto::{BookingId, ErrorCode, EventId, RequestKey, Slot, TicketId};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use crate::body::UploadHash;
use crate::incoming::{Incoming, Token};
use crate::rules::{BodyLimit, Keys, OnRepeat};

type Work<'a> = Pin<&'a mut (dyn Future<Output = Response> + Send)>;

/// The repeats of one request. The router serves them, unless the route declares [`OnRepeat::ByHandler`].
#[derive(Debug)]
pub struct Repeats(Option<Box<Keyed>>);

#[derive(Debug)]
struct Keyed {
    app: App,
    /// The slot of the path's first resource, or else of the caller.
    home: Option<Slot>,
    identity: Sha256,
    on_repeat: OnRepeat,
    upload: Option<UploadHash>,
    /// Only routes that are closed to API keys take passwords.
    may_have_password: bool,
}

#[derive(Clone, Copy)]
struct Unfinished;

/// Marks a success that reports failed parts, so that a repeat tries those again.
pub fn unfinished_if(has_failures: bool, mut response: Response) -> Response {
    if has_failures {
        response.extensions_mut().insert(Unfinished);
    }
    response
}

impl Repeats {
    /// Returns the repeats that the router serves, and the hash of the body. Call it after the inputs are read.
    pub(crate) fn of_router(incoming: &Incoming) -> Option<(Self, [u8; 32])> {
        let rules = &incoming.route.rules;
        if incoming.key.is_none()
            || !rules.idempotency.reads_header()
            || rules.on_repeat == OnRepeat::ByHandler
        {
            return None;
        }

        let is_unread =
            rules.body == BodyLimit::NoBody || rules.on_repeat == OnRepeat::AfterHandler;
        let body = incoming.fingerprint.or(is_unread.then_some([0; 32]));
        Some((
            Self::of(incoming),
            body.expect("a route that reads its own body declares AfterHandler or ByHandler"),
        ))
    }

    pub(crate) fn of(incoming: &Incoming) -> Self {
        let Some(key) = &incoming.key else { return Self(None) };
        let route = incoming.route;
        let caller = incoming.credentials.valid().filter(|_| route.token != Token::Optional);

        // Ids are normalised, so that a booking's id and its reference name the same request.
        let resources: Vec<_> = incoming
            .parameters
            .iter()
            .map(|(name, text)| resource(name, text).ok_or(text))
            .collect();
        let home = resources.iter().flatten().next().map(|(slot, _)| *slot);
        let names: Vec<_> = resources
            .iter()
            .map(|parsed| parsed.as_ref().map_or_else(|text| *text, |resource| &resource.1))
            .collect();

        // An order's link has the subject of the order's owner, but fewer rights.
        let sender =
            caller.map(|caller| (&caller.subject, caller.order.map(|order| order.to_string())));
        let query = incoming.parts.uri.query();
        let identity = json!([sender, key, route.method.as_str(), route.path, names, query]);

        Self(Some(Box::new(Keyed {
            app: incoming.app.clone(),
            home: home.or(caller.map(|caller| caller.user.slot())),
            identity: Sha256::new_with_prefix(identity.to_string()),
            on_repeat: route.rules.on_repeat,
            upload: incoming.parts.extensions.get().cloned(),
            may_have_password: route.rules.keys == Keys::NoKeys,
        })))
    }

    /// Runs `work` as one attempt. `content` tells this request from others with the same key and address.
    pub async fn serve(self, content: &[u8], work: Work<'_>) -> Response {
        match self.0 {
            Some(keyed) if keyed.upload.is_some() => Box::pin(keyed.serve_upload(work)).await,
            Some(keyed) => Box::pin(keyed.serve(content, work)).await.into_response(),
            None => work.await,
        }
    }
}

/// Returns the slot and the usual spelling of the resource that a parameter of the path names.
fn resource(parameter: &str, text: &str) -> Option<(Slot, String)> {
    match parameter {
        "eventId" => text.parse().ok().map(|id: EventId| (id.slot(), id.to_string())),
        "ticketId" => text.parse().ok().map(|id: TicketId| (id.slot(), id.to_string())),
        "venueId" => text.parse().ok().map(|id: VenueId| (id.slot(), id.to_string())),
        "organisationId" => text.parse().ok().map(|id: OrganisationId| (id.slot(), id.to_string())),
        "userId" => Some(subject::user_id(text)).map(|id| (id.slot(), id.to_string())),
        "bookingId" => {
            let of_id = text.parse().ok().map(|id: BookingId| id.reference());
            let reference: BookingReference = of_id.or_else(|| text.parse().ok())?;
            Some((reference.0.slot(), reference.to_string()))
        }
        _ => None,
    }
}

impl Keyed {
    /// Runs `work` outside any attempt, since only its upload tells which request this is.
    async fn serve_upload(self, work: Work<'_>) -> Response {
        let response = work.await;
        let Some(&hash) = self.upload.as_ref().and_then(|upload| upload.0.get()) else {
            return response;
        };

        let mut own = Some(response);
        let served = self.serve(&hash, pin!(async { own.take().expect("it runs once") })).await;
        // The work is done, so its response counts even if the journal can't be read.
        served.unwrap_or_else(|problem| own.unwrap_or_else(|| problem.into_response()))
    }

    async fn serve(self, content: &[u8], work: Work<'_>) -> Result<Response, Problem> {
        let app = &self.app;
        let identity: [u8; 32] = self.identity.chain_update(content).finalize().into();

        // A backup must not help to guess a password. Other names need no secret, and so outlast a key rotation.
        let name: [u8; 32] = match self.may_have_password {
            true => app.tokens.derive_secret("name of a request", &[&identity]),
            false => Sha256::digest(identity).into(),
        };
        let key = RequestKey::from_bytes(*name.first_chunk().expect("it has 32 bytes"));
        let home = self.home.unwrap_or_else(|| Slot::of(&name));

        let cipher = Cipher::new(&app.tokens, "response to a request", &[&identity]);
        let stored = |attempt: &Attempt| Stored::open(&cipher, attempt.outcome()?);

        let attempt = Attempt::begin(&app.inventory, home, key).await?;
        let first = match stored(&attempt) {
            Some(first) if first.body.is_empty() || self.on_repeat == OnRepeat::FirstResponse => {
                return first.response();
            }
            first => first,
        };

        let response = Attempt::scope(Some(attempt.clone()), work).await;
        let is_success = response.status().is_success();
        let is_unfinished = response.extensions().get::<Unfinished>().is_some();

        // A repeat shows the current state if it can, and the first response otherwise.
        if let Some(first) = first {
            return if is_success && !is_unfinished { Ok(response) } else { first.response() };
        }

        // A concurrent attempt may have acted or finished while this one ran, so the journal is read again.
        if !is_success || attempt.is_replay() {
            let again = Attempt::begin(&app.inventory, home, key).await;
            // A refusal tells the caller that the request had no effect, which is wrong if another attempt has acted.
            let may_be_wrong = response.status().is_client_error()
                && again.as_ref().ok().is_none_or(|again| attempt.is_overtaken(again));
            // So does "unavailable", which is wrong if this attempt has.
            let code = response.extensions().get::<ErrorCode>();
            let hides_effect =
                attempt.may_have_effect() && code.is_some_and(|&code| is_outage(code));
            return match again.as_ref().ok().and_then(stored) {
                Some(first) => first.response(),
                None if may_be_wrong || hides_effect || (attempt.is_replay() && !is_success) => {
                    Err(rowlock_client::Error::Unknown.into())
                }
                None => Ok(response),
            };
        }

        // A partial success is not stored, so that a repeat tries the failed parts again.
        if is_unfinished {
            return Ok(response);
        }

        let (head, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.map_err(|_| Problem::internal())?;
        if let Err(error) =
            attempt.finish(&app.inventory, Stored::of(&head, &body).seal(&cipher)).await
        {
            tracing::info!(%error, "storing a response for its repeats failed");
        }
        Ok(Response::from_parts(head, body.into()))
    }
}

/// A response, as deflated and encrypted JSON. Servers of other releases read it.
#[derive(Serialize, Deserialize)]
struct Stored {
    status: u16,
    headers: Vec<(String, String)>,
    body: String,
}

impl Stored {
    fn of(head: &Parts, body: &[u8]) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers =
            head.headers.iter().map(|(name, value)| (name.to_string(), text(value.as_bytes())));
        Self { status: head.status.as_u16(), headers: headers.collect(), body: text(body) }
    }

    fn seal(mut self, cipher: &Cipher) -> Vec<u8> {
        loop {
            let text = json!(self).to_string();
            let mut packed = Vec::new();
            let mut encoder = DeflateEncoder::new(text.as_bytes(), Compression::default());
            encoder.read_to_end(&mut packed).expect("memory can be read");

            let sealed = cipher.encrypt(packed);
            if sealed.len() <= OUTCOME_BYTES_MAX || self.body == "{}" {
                return sealed;
            }

            // The response is too large for the journal, so it loses its largest members until it fits.
            let mut members: Map<String, Value> =
                serde_json::from_str(&self.body).unwrap_or_default();
            let largest = members.values().map(|value| value.to_string().len()).max();
            members.retain(|_, value| Some(value.to_string().len()) != largest);
            self.body = Value::Object(members).to_string();
        }
    }

    fn open(cipher: &Cipher, sealed: &[u8]) -> Option<Self> {
        let mut text = Vec::new();
        DeflateDecoder::new(&*cipher.decrypt(sealed)?.0).read_to_end(&mut text).ok()?;
        serde_json::from_slice(&text).ok()
    }

    fn response(self) -> Result<Response, Problem> {
        let head = Response::builder().status(self.status);
        let head =
            self.headers.into_iter().fold(head, |head, (name, value)| head.header(name, value));
        head.body(Body::from(self.body)).map_err(|_| Problem::internal())
    }
}
