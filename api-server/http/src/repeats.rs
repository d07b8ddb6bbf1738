//! Gives a request with an `Idempotency-Key` one effect, and its repeats a success (P4).
//!
//! A handler that may change something gets an [`App`] that carries an [`Attempt`]. With or without a key, the attempt
//! notes whether a command may have had an effect. With a key, the cluster also records each command with its effect, and
//! a success is stored before it is sent. A repeat runs the handler again, but its commands change nothing, so it shows
//! the current state.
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
use std::ops::ControlFlow;

use api_app::app::{App, Call};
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
use crate::rules::{BodyLimit, Idempotency, Keys, OnRepeat};

/// One arrival of a request, from before its audience is asked until its handler has answered.
pub(crate) struct Arrival {
    /// `None` if the route only reads.
    attempt: Option<Attempt>,
    storage: Storage,
}

/// The way in which a success is stored for its repeats.
enum Storage {
    None,
    Journal(Box<Entry>),
    /// Only the upload tells which request this is, so the journal is read after the handler has run.
    AfterUpload(Box<Keyed>),
}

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

/// A request's entry in the cluster's journal, as one attempt found it.
struct Entry {
    app: App,
    home: Slot,
    key: RequestKey,
    cipher: Cipher,
    attempt: Attempt,
    /// The response with which an earlier attempt finished.
    first: Option<Stored>,
    on_repeat: OnRepeat,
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

impl Arrival {
    /// Begins an attempt, and gives it to the request's `App`. Call it after the inputs are read. Breaks with the
    /// response if the handler must not run.
    pub(crate) async fn begin(incoming: &mut Incoming) -> ControlFlow<Response, Self> {
        let only_reads = incoming.route.rules.idempotency == Idempotency::Safe;
        let served_by_router = Repeats::of_router(incoming);

        let arrival = match served_by_router {
            None if only_reads => Self { attempt: None, storage: Storage::None },
            None => Self::unrecorded(Storage::None),
            Some((keyed, _)) if keyed.upload.is_some() => {
                Self::unrecorded(Storage::AfterUpload(keyed))
            }
            Some((keyed, body)) => Box::pin(Self::recorded(*keyed, &body)).await?,
        };

        arrival.give_attempt_to(&mut incoming.app);
        ControlFlow::Continue(arrival)
    }

    fn unrecorded(storage: Storage) -> Self {
        Self { attempt: Some(Attempt::unrecorded()), storage }
    }

    async fn recorded(keyed: Keyed, content: &[u8]) -> ControlFlow<Response, Self> {
        let mut entry = match keyed.read_entry(content).await {
            Ok(entry) => entry,
            Err(problem) => return ControlFlow::Break(problem.into_response()),
        };
        if let Some(first) = entry.take_final_response() {
            return ControlFlow::Break(first);
        }

        let attempt = Some(entry.attempt.clone());
        ControlFlow::Continue(Self { attempt, storage: Storage::Journal(Box::new(entry)) })
    }

    fn give_attempt_to(&self, app: &mut App) {
        if let Some(attempt) = &self.attempt {
            app.set_attempt(attempt.clone());
        }
    }

    /// Returns the response to send, given that of the handler.
    pub(crate) async fn finish(self, mut response: Response) -> Response {
        // An outage tells the caller that the request had no effect, which is wrong once a command may have had one.
        let reports_outage =
            response.extensions().get::<ErrorCode>().is_some_and(|&code| is_outage(code));
        if reports_outage && self.attempt.as_ref().is_some_and(Attempt::may_have_effect) {
            response = Problem::from(rowlock_client::Error::Unknown).into_response();
        }

        match self.storage {
            Storage::None => response,
            Storage::Journal(entry) => Box::pin(entry.finish(response)).await.into_response(),
            Storage::AfterUpload(keyed) => Box::pin(keyed.finish_upload(response)).await,
        }
    }
}

impl Repeats {
    /// Returns the request and the hash of its body, if the router serves its repeats.
    fn of_router(incoming: &Incoming) -> Option<(Box<Keyed>, [u8; 32])> {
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
            Self::of(incoming).0?,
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

    /// Runs `work` as one attempt, which it gets with its call. `content` tells this request from others with the same
    /// key and address.
    pub async fn serve<F: Future<Output = Response>>(
        self,
        mut call: Call,
        content: &[u8],
        work: impl FnOnce(Call) -> F,
    ) -> Response {
        let Some(keyed) = self.0 else { return work(call).await };
        let arrival = match Box::pin(Arrival::recorded(*keyed, content)).await {
            ControlFlow::Continue(arrival) => arrival,
            ControlFlow::Break(response) => return response,
        };

        arrival.give_attempt_to(&mut call.app);
        let response = work(call).await;
        arrival.finish(response).await
    }

    /// Returns `refusal`, unless the request has succeeded before.
    pub(crate) async fn refuse(self, content: &[u8], refusal: Response) -> Response {
        let Some(keyed) = self.0 else { return refusal };
        match Box::pin(Arrival::recorded(*keyed, content)).await {
            ControlFlow::Continue(arrival) => arrival.finish(refusal).await,
            ControlFlow::Break(response) => response,
        }
    }
}

/// Returns the slot and the usual spelling of the resource that a parameter of the path names.
pub(crate) fn resource(parameter: &str, text: &str) -> Option<(Slot, String)> {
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
    async fn finish_upload(self, response: Response) -> Response {
        let Some(&hash) = self.upload.as_ref().and_then(|upload| upload.0.get()) else {
            return response;
        };

        // The work is done, so its response counts even if the journal can't be read.
        let Ok(mut entry) = self.read_entry(&hash).await else { return response };
        if let Some(first) = entry.take_final_response() {
            return first;
        }
        entry.finish(response).await.into_response()
    }

    /// Begins an attempt that the cluster records.
    async fn read_entry(self, content: &[u8]) -> Result<Entry, Problem> {
        let app = self.app;
        let identity: [u8; 32] = self.identity.chain_update(content).finalize().into();

        // A backup must not help to guess a password. Other names need no secret, and so outlast a key rotation.
        let name: [u8; 32] = match self.may_have_password {
            true => app.tokens.derive_secret("name of a request", &[&identity]),
            false => Sha256::digest(identity).into(),
        };
        let key = RequestKey::from_bytes(*name.first_chunk().expect("it has 32 bytes"));
        let home = self.home.unwrap_or_else(|| Slot::of(&name));

        let cipher = Cipher::new(&app.tokens, "response to a request", &[&identity]);
        let attempt = Attempt::begin(&app.inventory, home, key).await?;
        let first = Stored::open(&cipher, &attempt);
        Ok(Entry { app, home, key, cipher, attempt, first, on_repeat: self.on_repeat })
    }
}

impl Entry {
    /// Returns the first response if a repeat gets it whatever the current state is.
    fn take_final_response(&mut self) -> Option<Response> {
        let always_first = self.on_repeat == OnRepeat::FirstResponse;
        let first = self.first.take_if(|first| always_first || first.body.is_empty())?;
        Some(first.response().into_response())
    }

    /// Stores a success, or replaces a failure that another attempt has made wrong.
    async fn finish(self, response: Response) -> Result<Response, Problem> {
        let Self { app, home, key, cipher, attempt, first, .. } = self;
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
            return match again.as_ref().ok().and_then(|again| Stored::open(&cipher, again)) {
                Some(first) => first.response(),
                None if may_be_wrong || (attempt.is_replay() && !is_success) => {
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

    /// Returns the response with which the request was finished before `attempt` began.
    fn open(cipher: &Cipher, attempt: &Attempt) -> Option<Self> {
        let sealed = attempt.outcome()?;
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
