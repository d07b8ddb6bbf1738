//! The visitor of a page, and the check that a submitted form is ours.

use api_app::app::App;
use api_app::auth::orders::{self, GuestAccess};
use api_app::auth::sessions;
use api_app::http::body::BODY_BYTES_MAX;
use api_app::http::caller::Credentials;
use api_app::http::{Caller, card_in_form, read_body};
use api_app::tokens::ACCESS_SECONDS;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_routes::booking_view::remaining_s;
use axum::body::Body;
use axum::extract::{Form, FromRequest, FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::Response;
use rowlock_client::subject;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId};
use rowlock_proto::ErrorCode;

use crate::redirects::{RETURN_PATH, next_path};

const SESSION: &str = "rowlock_session";
const FORMS: &str = "rowlock_forms";
/// Cookie with the current hold, so that every page can link to it: booking and event, with a point between them.
const HELD: &str = "rowlock_held";
/// Cookie with the tokens of the bookings that this browser made or opened without an account, newest first.
const ORDER: &str = "rowlock_order";
/// Stands between these tokens, which never contain it.
const BETWEEN: char = '~';
const ORDERS_MAX: usize = 8;
/// Name prefix of cookies that browsers only accept from this very host over TLS. Otherwise other hosts of the domain,
/// and attackers on the way, could choose the secret by which our own forms are recognised.
const HOST_ONLY: &str = "__Host-";
/// Hidden field that proves that a form is ours.
pub(crate) const FORM_TOKEN: &str = "form_token";

/// Fields of a form. The largest has one for each of an event's standing areas, of which there are up to a thousand.
const FIELDS_MAX: usize = 2_000;

/// Names and attributes of cookies.
#[derive(Clone, Copy, Debug)]
struct Cookies {
    /// The shop is served over TLS.
    is_secure: bool,
}

impl Cookies {
    fn of(app: &App) -> Self {
        Self { is_secure: app.public_url.starts_with("https://") }
    }

    fn get(self, headers: &HeaderMap, name: &str) -> Option<String> {
        let prefix = if self.is_secure { HOST_ONLY } else { "" };
        let all = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        all.flat_map(|line| line.split(';'))
            .filter_map(|pair| pair.trim().split_once('='))
            .find(|(key, _)| key.strip_prefix(prefix) == Some(name))
            .map(|(_, value)| value.to_owned())
    }

    /// `age`: lifetime in seconds; `None`: until the browser is closed.
    fn set(self, response: &mut Response, name: &str, value: &str, age: Option<u64>) {
        let (prefix, secure) = if self.is_secure { (HOST_ONLY, "; Secure") } else { ("", "") };
        let age = age.map(|age| format!("; Max-Age={age}")).unwrap_or_default();
        let cookie = format!("{prefix}{name}={value}; Path=/; HttpOnly; SameSite=Lax{secure}{age}");
        if let Ok(cookie) = HeaderValue::from_str(&cookie) {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
    }
}

/// The user who is signed in.
fn caller_of(app: &App, headers: &HeaderMap) -> Option<Caller> {
    let session = Cookies::of(app).get(headers, SESSION)?;
    app.tokens.verify(&session).ok().map(Caller::from_claims)
}

/// Returns the holder of a booking's link, if the page is about that booking, or is the one that payments come back
/// to.
async fn order_of(app: &App, token: &str, parts: &Parts) -> Result<Option<Caller>, Problem> {
    let path = parts.uri.path();
    let query = Query::parse(parts.uri.query().unwrap_or("")).ok();
    let named: Option<BookingId> = query.and_then(|query| query.get("booking")?.parse().ok());
    let is_about = |booking: BookingId| match path {
        // Stripe names only its intent, which may pay for any of them.
        RETURN_PATH => named.is_none_or(|named| named == booking),
        _ => orders::is_path_of_booking(path, booking),
    };
    if !orders::booking_of_token(token).is_some_and(is_about) {
        return Ok(None);
    }
    let visit = orders::authenticate(app, token).await?;
    let may = |visit: &GuestAccess| !visit.is_read_only || parts.method == Method::GET;
    Ok(visit.filter(may).map(|visit| visit.caller))
}

/// Returns the page to come back to. For a page about signing in, that is the page that the visitor wanted; for the
/// answer to a form, the page with the form, right above it in the path.
fn page_of(parts: &Parts) -> String {
    let next = Query::parse(parts.uri.query().unwrap_or("")).ok();
    let next = next.as_ref().and_then(|query| query.get("next"));
    let here = parts.uri.path_and_query().map_or("/", |it| it.as_str());
    let above = parts.uri.path().rsplit_once('/').map_or("/", |(page, _)| page);
    next_path(next.unwrap_or(if parts.method == Method::GET { here } else { above })).to_owned()
}

/// The visitor of a page, signed in or not.
#[derive(Clone, Debug)]
pub(crate) struct Visitor {
    /// The caller on this page: the holder of the booking's link, or else the user who is signed in.
    pub(crate) caller: Option<Caller>,
    /// The user who is signed in.
    pub(crate) account: Option<Caller>,
    /// The tokens of bookings that this browser knows.
    tokens: Vec<String>,
    /// The holders of those bookings' links that may be used on this page.
    orders: Vec<Caller>,
    /// The visitor is signed in or has a booking, and may look for something that they have just changed.
    pub(crate) is_known: bool,
    cookies: Cookies,
    forms: String,
    /// The cookie with `forms` has to be set.
    fresh: bool,
    pub(crate) form_token: String,
    /// The current page, to return to after signing in.
    pub(crate) here: String,
    /// The booking that holds places for the visitor, and its event, as far as this browser knows.
    pub(crate) held: Option<(BookingId, EventId)>,
}

impl FromRequestParts<App> for Visitor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let (mut account, cookies) = (caller_of(app, &parts.headers), Cookies::of(app));
        // These pages show codes of tickets and links to them, and their forms pay, return and pass on tickets, or join
        // an organisation: a visitor who was signed out elsewhere has to sign in again first.
        let section = parts.uri.path().split('/').nth(1);
        if let Some(signed_in) = &account
            && matches!(section, Some("bookings" | "tickets" | "join"))
            && !sessions::is_active(app, signed_in).await?
        {
            account = None;
        }
        let tokens = cookies.get(&parts.headers, ORDER).unwrap_or_default();
        let tokens = tokens.split(BETWEEN).filter(|token| !token.is_empty()).take(ORDERS_MAX);
        let tokens: Vec<String> = tokens.map(str::to_owned).collect();
        let mut orders = Vec::new();
        for token in &tokens {
            orders.extend(order_of(app, token, parts).await?);
        }
        let order = orders.first().filter(|_| parts.uri.path() != RETURN_PATH);
        let caller = order.or(account.as_ref()).cloned();
        let known = cookies.get(&parts.headers, FORMS).filter(|value| value.len() == 32);
        let fresh = known.is_none();
        let forms = known.unwrap_or_else(|| hex::encode(rand::random::<[u8; 16]>()));
        let form_token = app.tokens.form_token(&forms);
        let here = page_of(parts);
        let is_known = account.is_some() || !tokens.is_empty();
        let held = cookies.get(&parts.headers, HELD).filter(|_| is_known);
        let held = held.and_then(|held| {
            let (booking, event) = held.split_once('.')?;
            Some((booking.parse().ok()?, event.parse().ok()?))
        });
        Ok(Self {
            caller,
            account,
            tokens,
            orders,
            is_known,
            cookies,
            forms,
            fresh,
            form_token,
            here,
            held,
        })
    }
}

impl Visitor {
    /// Adds the cookie by which this visitor's forms will be recognised.
    pub(crate) fn remember(&self, mut response: Response) -> Response {
        if self.fresh {
            self.cookies.set(&mut response, FORMS, &self.forms, None);
        }
        let private = HeaderValue::from_static("private, no-store");
        response.headers_mut().entry(header::CACHE_CONTROL).or_insert(private);
        response
    }

    /// Returns a proof that `text` was made for a form that this visitor's browser sent.
    pub(crate) fn proof(&self, app: &App, text: &str) -> String {
        let proof = app.tokens.derive_secret("form", &[self.forms.as_bytes(), text.as_bytes()]);
        hex::encode(&proof[..16])
    }

    /// Remembers a booking while it holds places, and forgets it after that.
    pub(crate) fn note_hold(&self, response: &mut Response, booking: &Booking) {
        let left_s = match booking.state {
            BookingState::Held | BookingState::Paying | BookingState::Capturing => {
                remaining_s(booking, time::now_ms())
            }
            BookingState::Confirmed
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => 0,
        };
        if left_s > 0 {
            let held = format!("{}.{}", booking.id, booking.event);
            self.cookies.set(response, HELD, &held, Some(left_s));
        } else if self.held.is_some_and(|(held, _)| held == booking.id) {
            self.forget_hold(response);
        }
    }

    pub(crate) fn forget_hold(&self, response: &mut Response) {
        self.cookies.set(response, HELD, "", Some(0));
    }

    /// False for anonymous visitors.
    pub(crate) const fn is_somebody(&self) -> bool {
        self.account.is_some() || !self.orders.is_empty()
    }

    /// Returns the caller who may act on a booking: the holder of its link, or else the user who is signed in.
    pub(crate) fn who_has(&self, booking: &str) -> Option<&Caller> {
        let of_order = self.orders.iter().find(|it| it.order == booking.parse().ok());
        of_order.or(self.account.as_ref())
    }

    /// Returns a caller without an account, who is the same if the form is sent again.
    pub(crate) fn guest(&self, app: &App, nonce: &str) -> Caller {
        Caller::guest(subject::user_id(&format!("guest {}", self.proof(app, nonce))))
    }

    /// Lets the browser that gets `response` act on the booking of this token, and still on the last few others.
    pub(crate) fn remember_order(&self, response: &mut Response, token: &str) {
        let booking = orders::booking_of_token(token);
        let others = self.tokens.iter().filter(|it| orders::booking_of_token(it) != booking);
        let mut tokens = token.to_owned();
        for other in others.take(ORDERS_MAX - 1) {
            tokens.push(BETWEEN);
            tokens.push_str(other);
        }
        self.cookies.set(response, ORDER, &tokens, Some(ACCESS_SECONDS));
    }

    pub(crate) fn forget_order(&self, response: &mut Response) {
        self.cookies.set(response, ORDER, "", Some(0));
    }

    pub(crate) fn start_session(&self, response: &mut Response, token: &str) {
        self.cookies.set(response, SESSION, token, Some(ACCESS_SECONDS));
    }

    pub(crate) fn end_session(&self, response: &mut Response) {
        self.cookies.set(response, SESSION, "", Some(0));
    }
}

/// Tells the rate limits who the caller is.
pub(crate) async fn present(State(app): State<App>, mut request: Request, next: Next) -> Response {
    let caller = caller_of(&app, request.headers());
    request.extensions_mut().insert(caller.map_or(Credentials::Missing, Credentials::Valid));
    next.run(request).await
}

/// A form that came from our own page, and its visitor.
#[derive(Debug)]
pub(crate) struct Sent {
    pub(crate) visitor: Visitor,
    fields: Vec<(String, String)>,
}

impl Sent {
    pub(crate) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or("")
    }

    /// Like `get`, but returns `None` if the form has no such field.
    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        let field = self.fields.iter().find(|(key, _)| key == name);
        field.map(|(_, value)| value.trim())
    }

    /// The password as it was typed: spaces may belong to it.
    pub(crate) fn password(&self) -> String {
        self.all("password").into_iter().next().unwrap_or_default()
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn all(&self, name: &str) -> Vec<String> {
        let fields = self.fields.iter().filter(|(key, _)| key == name);
        fields.map(|(_, value)| value.clone()).collect()
    }
}

impl FromRequest<App> for Sent {
    type Rejection = Problem;

    async fn from_request(request: Request, app: &App) -> Result<Self, Problem> {
        let (mut parts, body) = request.into_parts();
        let visitor = Visitor::from_request_parts(&mut parts, app).await?;
        let body = read_body(body, BODY_BYTES_MAX).await?;
        if body.iter().filter(|byte| **byte == b'&').count() >= FIELDS_MAX {
            let what = format!("the form has more than {FIELDS_MAX} fields");
            return Err(Problem::new(ErrorCode::TooLarge, what));
        }
        let request = Request::from_parts(parts, Body::from(body));
        let Form(fields) = Form::<Vec<(String, String)>>::from_request(request, app)
            .await
            .map_err(|_| Problem::malformed("the form can't be read"))?;
        if card_in_form(&fields) {
            return Err(Problem::new(
                ErrorCode::CardNumberRefused,
                "the form has what looks like a card number",
            ));
        }
        let sent = Self { visitor, fields };
        if sent.get(FORM_TOKEN) != sent.visitor.form_token {
            return Err(Problem::new(
                ErrorCode::NotAllowed,
                "this form is not from this page, or too old; go back, reload, and send it again",
            ));
        }
        Ok(sent)
    }
}
