//! A request on its way from the router to a handler.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use api_app::app::App;
use api_app::identity::caller::{Caller, session_ended_problem};
use api_app::limits::address::Origin;
use api_app::limits::body_budget::Sender;
use api_app::request::Request;
use api_base::problem::Problem;
use axum::body::HttpBody as _;
use axum::extract::{ConnectInfo, FromRequestParts as _, RawPathParams};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, HeaderName, Method, Uri, header};
use rowlock_client::Answered;
use rowlock_client::buyers::Order;
use rowlock_client::types::OrganisationId;
use rowlock_proto::{BookingId, ErrorCode, EventId, TicketId};
use tokio::time::Instant;

use crate::claim::{Claim, FILE_BYTES_MIN, FREE_BYTES};
use crate::drain::Unread;
use crate::path::BASE;
use crate::rules::{Idempotency, Rules};

/// Timeout of a request. It is longer than a route waits for one call to the cluster or a provider, so that the route
/// usually gives up first and can report what it knows.
pub(crate) const ROUTE_TIME_MAX: Duration = Duration::from_secs(30);

const KEY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");
const KEY_CHARS_MAX: usize = 255;

/// All that a route declares.
#[derive(Debug)]
pub struct Declaration {
    pub method: Method,
    /// The whole path, with `{name}` for each parameter. It is also the route's label in metrics and traces.
    pub path: String,
    pub token: Token,
    /// The description of the audience.
    pub audience: &'static str,
    pub rules: Rules,
}

impl Declaration {
    /// True unless the route only reads.
    pub fn may_change(&self) -> bool {
        self.rules.idempotency != Idempotency::Safe
    }

    /// Returns the path as the OpenAPI document has it.
    pub fn api_path(&self) -> &str {
        self.path.strip_prefix(BASE).unwrap_or(&self.path)
    }
}

/// An audience's need for a bearer token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token {
    Required,
    /// Guests send none. One that is sent must be valid.
    ValidIfSent,
    /// The audience accepts another proof instead, and checks both itself.
    OrOtherProof,
    /// An invalid token counts as none.
    Optional,
}

/// Credentials that the middleware found in the request.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "most requests are valid, and a box would allocate")]
pub enum Credentials {
    Missing,
    Invalid(&'static str),
    /// A valid key that may not make this request, and the reason.
    OutOfScope(String),
    /// A valid token of a session that has ended, or of a deleted account.
    SessionEnded,
    Valid(Caller),
}

impl Credentials {
    pub const fn valid(&self) -> Option<&Caller> {
        if let Self::Valid(caller) = self { Some(caller) } else { None }
    }

    pub fn require(&self) -> Result<&Caller, Problem> {
        Err(match self {
            Self::Valid(caller) => return Ok(caller),
            Self::OutOfScope(detail) => Problem::new(ErrorCode::NotAllowed, detail.clone()),
            Self::SessionEnded => session_ended_problem(),
            Self::Invalid(detail) => Problem::new(ErrorCode::NotSignedIn, *detail),
            Self::Missing => Problem::new(
                ErrorCode::NotSignedIn,
                "authentication is required; send a token as Authorization: Bearer",
            ),
        })
    }
}

#[derive(Debug)]
pub struct Incoming {
    pub app: App,
    pub route: &'static Declaration,
    pub parts: Parts,
    pub credentials: Credentials,
    /// If true, the customer whom a shop's key acts for has a rate limit of their own.
    pub limits_customers: bool,
    /// The order that was read to check the token of a request that only reads.
    pub(crate) read_order: Option<Box<Answered<Order>>>,
    pub(crate) body: Unread,
    /// The request's timeout does not stop a handler, so a body that never ends needs a deadline of its own.
    pub(crate) body_deadline: Instant,
    claim: Option<Arc<Claim>>,
    /// SHA-256 of the body, once it was read as JSON.
    pub fingerprint: Option<[u8; 32]>,
    /// SHA-256 of the body that the caller sent, if the router has replaced it with the result of an edit.
    pub(crate) sent_fingerprint: Option<[u8; 32]>,
    pub(crate) parameters: Vec<(String, String)>,
    pub(crate) key: Option<String>,
}

impl Incoming {
    pub fn new(app: App, route: &'static Declaration, request: axum::extract::Request) -> Self {
        let (parts, body) = request.into_parts();
        let credentials = Credentials::Missing;
        Self {
            app,
            route,
            parts,
            credentials,
            limits_customers: false,
            read_order: None,
            body: Unread(body),
            body_deadline: Instant::now() + ROUTE_TIME_MAX,
            claim: None,
            fingerprint: None,
            sent_fingerprint: None,
            parameters: Vec::new(),
            key: None,
        }
    }

    /// Checks all that needs neither the body nor the cluster.
    pub(crate) async fn check_head(&mut self) -> Result<(), Problem> {
        match (self.route.token, &self.credentials) {
            (Token::ValidIfSent, Credentials::Missing)
            | (Token::Optional | Token::OrOtherProof, _) => {}
            (Token::Required | Token::ValidIfSent, sent) => _ = sent.require()?,
        }
        if self.route.rules.idempotency.reads_header() {
            self.key = idempotency_key(&self.parts.headers)?;
        }
        if self.route.path.contains('{') {
            let read = RawPathParams::from_request_parts(&mut self.parts, &()).await;
            let read = read.map_err(|_| Problem::malformed("the path is not valid UTF-8"))?;
            self.parameters =
                read.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        }
        Ok(())
    }

    /// Frees the headers, the URI and the extensions. They point into the connection's read buffer, so they would keep
    /// over ten kilobytes in use while the handler waits for the cluster.
    pub(crate) fn drop_head(&mut self) {
        self.parts.headers = HeaderMap::new();
        self.parts.uri = Uri::default();
        self.parts.extensions = Extensions::new();
    }

    /// Returns the length that the client has stated for its body.
    pub(crate) fn body_length(&self) -> Option<usize> {
        let in_header =
            || self.parts.headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok();
        let length = self.body.0.size_hint().exact().or_else(in_header)?;
        Some(usize::try_from(length).unwrap_or(usize::MAX))
    }

    /// True if the body may need room in the budget of large bodies.
    pub(crate) fn may_have_large_body(&self) -> bool {
        let limit = self.route.rules.body.bytes();
        limit >= FILE_BYTES_MIN
            || (limit > FREE_BYTES && self.body_length().is_none_or(|length| length > FREE_BYTES))
    }

    /// Returns the claim on the budget of bodies; `None` if the route takes only small ones.
    pub(crate) fn claim(&mut self) -> Option<Arc<Claim>> {
        if self.claim.is_none() && self.route.rules.body.bytes() > FREE_BYTES {
            let caller = self
                .credentials
                .valid()
                .map_or(Sender::Anonymous(&self.route.path), |it| Sender::User(it.user));
            self.claim = Some(Arc::new(Claim::new(Arc::clone(&self.app.body_budget), caller)));
        }
        self.claim.clone()
    }

    /// Counts a body that is still unread to an organisation that the caller manages, or to the caller as an organiser.
    pub(crate) fn charge_body_to(&mut self, organisation: impl Into<Option<OrganisationId>>) {
        if let (Some(claim), Some(caller)) = (self.claim(), self.credentials.valid()) {
            claim.manager.get_or_init(|| {
                organisation.into().map_or(Sender::Organiser(caller.user), Sender::Organisation)
            });
        }
    }

    /// Returns a parameter of the path.
    ///
    /// # Panics
    /// If the path has no such parameter, which means that the route declares an audience that does not fit it.
    pub fn parameter(&self, name: &str) -> &str {
        let found = self.parameters.iter().find(|(known, _)| known == name);
        &found.expect("the route's path has the parameter that its audience reads").1
    }

    /// Replaces a booking's reference in the path by its id, so that both give the same request key.
    pub fn resolve_booking(&mut self, id: BookingId) {
        if let Some((_, value)) = self.parameters.iter_mut().find(|(name, _)| name == "bookingId") {
            *value = id.to_string();
        }
    }

    /// Takes a form's nonce as the request's key, if the route declares that.
    pub fn use_nonce(&mut self, nonce: &str) {
        if matches!(self.route.rules.idempotency, Idempotency::Nonce(_)) {
            self.key = Some(format!("page-{nonce}"));
        }
    }

    /// Returns the identity of this request for its caller. Refuses a key that was used with another body.
    pub fn request(&self, subject: &str) -> Result<Request, Problem> {
        let request = Request::from_router(subject, self.scope(), self.key.clone());
        if self.route.rules.idempotency == Idempotency::KeyedWithBody {
            let body = self.fingerprint.map(hex::encode).unwrap_or_default();
            return Ok(
                request.for_part(format_args!("{body}?{}", self.parts.uri.query().unwrap_or("")))
            );
        }
        if let Some(body) = self.fingerprint.filter(|_| self.route.rules.compares_bodies) {
            self.app.recent_requests.check(&request, body)?;
        }
        Ok(request)
    }

    fn scope(&self) -> String {
        let template = match self.route.rules.idempotency {
            Idempotency::Safe | Idempotency::Unkeyed => return String::new(),
            Idempotency::Keyed | Idempotency::KeyedWithBody => {
                [self.route.method.as_str(), " ", self.route.api_path()].concat()
            }
            Idempotency::KeyedAs(scope) | Idempotency::Nonce(scope) => scope.to_owned(),
        };
        self.parameters.iter().fold(template, |scope, (name, value)| {
            scope.replacen(
                &format!("{{{name}}}"),
                canonical(name, value).as_ref().unwrap_or(value),
                1,
            )
        })
    }
}

/// Returns the usual spelling of an id that a path can spell in several ways.
fn canonical(parameter: &str, value: &str) -> Option<String> {
    match parameter {
        "eventId" => value.parse::<EventId>().ok().map(|id| id.to_string()),
        "bookingId" => value.parse::<BookingId>().ok().map(|id| id.to_string()),
        "ticketId" => value.parse::<TicketId>().ok().map(|id| id.to_string()),
        _ => None,
    }
}

fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, Problem> {
    let Some(value) = headers.get(KEY_HEADER) else { return Ok(None) };
    let text = value.to_str().unwrap_or("").trim_matches(' ');
    // A tab is the only invisible character that a header's text can contain.
    if text.is_empty() || text.len() > KEY_CHARS_MAX || text.contains('\t') {
        return Err(Problem::malformed(format!(
            "Idempotency-Key must have 1 to {KEY_CHARS_MAX} visible ASCII characters"
        )));
    }
    Ok(Some(text.to_owned()))
}

pub fn origin(parts: &Parts) -> Origin<'_> {
    let peer = parts.extensions.get::<ConnectInfo<SocketAddr>>();
    Origin { peer: peer.map(|peer| peer.0.ip().to_canonical()), headers: &parts.headers }
}
