//! Identifies the visitor of a page by cookies, and protects forms against CSRF.

use std::time::{Duration, Instant};

use api_app::access::find;
use api_app::app::App;
use api_app::auth::orders::{self, GuestAccess};
use api_app::brand::Brand;
use api_app::identity::caller::Caller;
use api_app::request::Request;
use api_app::tokens::ACCESS_SECONDS;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use api_base::time;
use api_domain::now::Now;
use api_domain::order::remaining_s;
use api_domain::owner::{StoredOrder, buyer_email};
use api_http::bearer::{self, bearer_token};
use api_http::body::Upload;
use api_http::incoming::{Credentials, Incoming};
use api_http::refuse_cards_in_form;
use api_http::rules::{OrderLinks, Rules};
use axum::body::Body;
use axum::extract::{Form, FromRequest};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, OrganisationId};
use rowlock_client::{Answered, subject};
use rowlock_proto::ErrorCode;

use crate::session::flash::Flash;
use crate::session::redirects::{RETURN_PATH, safe_next_path};
use crate::session::storefront;

const SESSION_COOKIE: &str = "rowlock_session";
const CSRF_COOKIE: &str = "rowlock_forms";
/// Cookie with the hold of each event as `booking.event.end`, the last seen first, so that every page can link to it.
const HOLD_COOKIE: &str = "rowlock_held";
/// A hold stays in its cookie for this long after its end, so that the checkout can say that it has expired.
const LAPSED_MS: u64 = 24 * 60 * 60 * 1_000;
/// Cookie with the proofs that this browser made its newest guest holds, and did not come to them by a link.
const MADE_COOKIE: &str = "rowlock_made";
/// Cookie with the tokens of the bookings that this browser made or opened without an account, newest first.
const ORDERS_COOKIE: &str = "rowlock_order";
/// Separates the items in a cookie. No token contains this character.
const TOKEN_SEPARATOR: char = '~';
pub(crate) const ORDERS_MAX: usize = 8;
/// Long enough for guests to find their tickets again under "My tickets".
const ORDERS_SECONDS: u64 = 30 * 24 * 60 * 60;
/// Cookie with the secret of a sign-in at an issuer, and the page to go to afterwards.
const SIGN_IN_COOKIE: &str = "rowlock_sign_in";
const SIGN_IN_SECONDS: u64 = 15 * 60;
/// Cookie that is set from a sign-out until the next sign-in at the issuer, whose own session may live on.
const SIGNED_OUT_COOKIE: &str = "rowlock_signed_out";
const SIGNED_OUT_SECONDS: u64 = 365 * 24 * 60 * 60;
/// Browsers drop cookies of more than 4 KiB.
const NEXT_BYTES_MAX: usize = 3_500;
/// Browsers accept cookies with this prefix only from this exact host over TLS. Without it, a
/// sibling subdomain or a network attacker could set the CSRF secret.
const HOST_PREFIX: &str = "__Host-";
/// Name of the hidden field with the CSRF token.
pub(crate) const FORM_TOKEN: &str = "form_token";
/// Name of the hidden field with the account that was signed in when the form was shown.
pub(crate) const SHOWN_TO: &str = "shown_to";

/// Maximum fields per form. The largest form has one per standing area, and an event can have 1,000
/// of those.
const FIELDS_MAX: usize = 2_000;

/// The order is read again if its form took longer than this to arrive.
const ORDER_AGE_MAX: Duration = Duration::from_millis(100);

/// Names and attributes of cookies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cookies {
    /// True if the shop is served over TLS.
    is_secure: bool,
}

impl Cookies {
    pub(super) fn of(app: &App) -> Self {
        Self { is_secure: app.public_url.starts_with("https://") }
    }

    pub(super) fn get(self, headers: &HeaderMap, name: &str) -> Option<String> {
        let prefix = if self.is_secure { HOST_PREFIX } else { "" };
        let all = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        all.flat_map(|line| line.split(';'))
            .filter_map(|pair| pair.trim().split_once('='))
            .find(|(key, _)| key.strip_prefix(prefix) == Some(name))
            .map(|(_, value)| value.to_owned())
    }

    /// Sets a cookie for `age` seconds, or for the browser session if that is `None`.
    pub(super) fn set(self, response: &mut Response, name: &str, value: &str, age: Option<u64>) {
        let (prefix, secure) = if self.is_secure { (HOST_PREFIX, "; Secure") } else { ("", "") };
        let age = age.map(|age| format!("; Max-Age={age}")).unwrap_or_default();
        let cookie = format!("{prefix}{name}={value}; Path=/; HttpOnly; SameSite=Lax{secure}{age}");
        if let Ok(cookie) = HeaderValue::from_str(&cookie) {
            response.headers_mut().append(header::SET_COOKIE, cookie);
        }
    }
}

/// Returns the signed-in user, if the session cookie holds a valid token.
pub fn credentials(app: &App, headers: &HeaderMap) -> Credentials {
    let session = Cookies::of(app).get(headers, SESSION_COOKIE);
    let token = session.and_then(|session| app.tokens.verify(&session).ok());
    token.map(Caller::from_token).map_or(Credentials::Missing, Credentials::Valid)
}

/// Returns the access of a booking token, if the page is about that booking or is the
/// payment return page.
async fn guest_access(
    app: &App,
    token: &str,
    parts: &Parts,
    rules: &Rules,
) -> Result<Option<GuestAccess>, Problem> {
    let path = parts.uri.path();
    let query = Query::parse(parts.uri.query().unwrap_or("")).ok();
    let named: Option<BookingId> = query.and_then(|query| query.get("booking")?.parse().ok());
    let is_about = |booking: BookingId| match path {
        // Stripe passes only the payment intent, which may belong to any of the bookings.
        RETURN_PATH => named.is_none_or(|named| named == booking),
        _ => bearer::is_about_order(booking, parts, rules),
    };
    if !orders::booking_of_token(token).is_some_and(is_about) {
        return Ok(None);
    }
    let visit =
        orders::authenticate_for(app, token, rules.order_links == OrderLinks::Renewal).await?;
    Ok(visit.filter(|visit| bearer::check_order_token(visit, parts, rules).valid().is_some()))
}

/// Returns the path to return to after sign-in. It is the `next` parameter if there is one. Otherwise it is the current
/// page, or the parent path if the request is a form submission.
fn return_path(parts: &Parts) -> String {
    let next = Query::parse(parts.uri.query().unwrap_or("")).ok();
    let next = next.as_ref().and_then(|query| query.get("next"));
    let here = parts.uri.path_and_query().map_or("/", |it| it.as_str());
    let above = parts.uri.path().rsplit_once('/').map_or("/", |(page, _)| page);
    safe_next_path(next.unwrap_or(if parts.method == Method::GET { here } else { above }))
        .to_owned()
}

/// A hold, as the visitor's cookie has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Held {
    pub(crate) booking: BookingId,
    pub(crate) event: EventId,
    /// Its end by the API servers' clocks, for display.
    until_ms: u64,
}

impl Held {
    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split('.');
        let (booking, event) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Self { booking, event, until_ms: fields.next()?.parse().ok()? })
    }

    pub(crate) fn left_s(&self) -> u64 {
        self.until_ms.saturating_sub(time::now_ms()).div_ceil(1_000)
    }

    fn remembered_s(&self) -> u64 {
        self.until_ms.saturating_add(LAPSED_MS).saturating_sub(time::now_ms()).div_ceil(1_000)
    }
}

/// The visitor of a page, signed in or not.
#[derive(Clone, Debug)]
pub(crate) struct Visitor {
    /// The caller on this page: the guest who owns the booking, or else the signed-in user.
    pub(crate) caller: Option<Caller>,
    /// The signed-in user, if any.
    pub(crate) account: Option<Caller>,
    /// Tokens of the guest bookings that this browser has opened.
    tokens: Vec<String>,
    /// The value of [`MADE_COOKIE`].
    made: Option<String>,
    /// A guest caller for each of `tokens` that applies to this page.
    orders: Vec<Caller>,
    /// The order that was read to identify the visitor or the shop. It says nothing about who may see it.
    pub(crate) read_order: find::ReadOrder,
    /// True if the visitor is signed in or has a booking. Such visitors get fresh reads, so that
    /// they see their own changes.
    pub(crate) needs_fresh_reads: bool,
    cookies: Cookies,
    csrf_secret: String,
    /// True if the CSRF cookie still has to be set.
    pub(crate) is_new_secret: bool,
    pub(crate) form_token: String,
    /// The current page, to return to after signing in.
    pub(crate) here: String,
    /// The visitor's holds, the last seen first, and then those that have expired.
    pub(crate) held: Vec<Held>,
    /// The outcome of the form that led here. The template shows it, unless the page takes it.
    pub(crate) flash: Option<Box<Flash>>,
    /// The brand of the organisation, event or order in the path, or else that of the host name.
    pub(crate) brand: Brand,
    /// The organisation whose host name the request was sent to.
    pub(crate) at_host: Option<OrganisationId>,
    /// The organisation whose events alone are listed: that of the path `/o/…`, or of the host name.
    pub(crate) storefront: Option<OrganisationId>,
}

impl Visitor {
    pub(crate) async fn identify(incoming: &mut Incoming) -> Result<Self, Problem> {
        bearer::check_session(incoming).await?;
        let Incoming { app, parts, route, credentials, .. } = incoming;
        let account = credentials.valid().cloned();
        let cookies = Cookies::of(app);
        let tokens = cookies.get(&parts.headers, ORDERS_COOKIE).unwrap_or_default();
        let tokens =
            tokens.split(TOKEN_SEPARATOR).filter(|token| !token.is_empty()).take(ORDERS_MAX);
        let tokens: Vec<String> = tokens.map(str::to_owned).collect();
        let (mut orders, mut read_order) = (Vec::new(), None);
        for token in &tokens {
            if let Some(access) = guest_access(app, token, parts, &route.rules).await? {
                orders.push(access.caller);
                read_order = Some(access.order);
            }
        }
        let order = orders.first().filter(|_| parts.uri.path() != RETURN_PATH);
        let caller = order.or(account.as_ref()).cloned();
        let known = cookies.get(&parts.headers, CSRF_COOKIE).filter(|value| value.len() == 32);
        let is_new_secret = known.is_none();
        let csrf_secret = known.unwrap_or_else(|| hex::encode(rand::random::<[u8; 16]>()));
        let form_token = app.tokens.form_token(&csrf_secret);
        let here = return_path(parts);
        let needs_fresh_reads = account.is_some() || !tokens.is_empty();
        let held = cookies.get(&parts.headers, HOLD_COOKIE).filter(|_| needs_fresh_reads);
        let held = held.as_deref().unwrap_or("").split(TOKEN_SEPARATOR).take(ORDERS_MAX);
        let held = held.filter_map(Held::parse).filter(|it| it.remembered_s() > 0).collect();
        let at_host = storefront::at_host(app, parts).await;
        let is_storefront = parts.uri.path().starts_with("/o/");
        let about = if is_storefront { parts.uri.path() } else { &here };
        let at_path = storefront::at_path(app, about, &mut read_order).await;
        let otherwise = match at_host {
            None => storefront::in_query(app, about).await,
            own => own,
        };
        let brand = app.brand(at_path.unwrap_or(otherwise)).await;
        if is_storefront && (at_path.is_none() || brand.organisation.is_none()) {
            return Err(Problem::page_not_found());
        }
        let storefront = if is_storefront { brand.organisation } else { at_host };
        Ok(Self {
            caller,
            account,
            tokens,
            made: cookies.get(&parts.headers, MADE_COOKIE),
            orders,
            read_order,
            needs_fresh_reads,
            cookies,
            csrf_secret,
            is_new_secret,
            form_token,
            here,
            held,
            flash: (parts.method == Method::GET)
                .then(|| Flash::read(app, &parts.headers, parts.uri.path()))
                .flatten(),
            brand,
            at_host,
            storefront,
        })
    }

    /// Returns the visitor of an event's embed. Other sites can send its requests, so cookies don't count. The bearer
    /// token, if there is one, is that of the visitor's hold.
    pub(crate) async fn of_embed(incoming: &mut Incoming, event: EventId) -> Result<Self, Problem> {
        incoming.parts.headers.remove(header::COOKIE);
        incoming.credentials = Credentials::Missing;
        let token = bearer_token(&incoming.parts.headers).map(str::to_owned);
        let held = token.as_deref().and_then(orders::booking_of_token);
        Ok(Self {
            tokens: token.into_iter().collect(),
            needs_fresh_reads: held.is_some(),
            held: Vec::from_iter(held.map(|booking| Held { booking, event, until_ms: 0 })),
            // Without a cookie, the form's nonce alone identifies a guest.
            csrf_secret: String::new(),
            here: format!("/events/{event}"),
            ..Self::identify(incoming).await?
        })
    }

    /// Returns the order with this id or reference, without checking who owns it. For audiences only: it may be the one
    /// that was read when the request began.
    pub(crate) async fn find_order(
        &mut self,
        app: &App,
        id: &str,
    ) -> Result<Answered<StoredOrder>, Problem> {
        find::order_of_request(app, id, self.read_order.take()).await
    }

    /// Returns the path of the brand's list of events. It stays on this host name, which has the visitor's cookies.
    pub(crate) fn home(&self) -> String {
        if self.at_host == self.brand.organisation {
            "/".to_owned()
        } else {
            self.brand.home_path()
        }
    }

    /// Returns a link to one of the buyer's own pages that keeps this page's brand.
    pub(crate) fn in_shop(&self, path: &str) -> String {
        match self.brand.organisation.filter(|_| self.at_host.is_none()) {
            Some(organisation) => format!("{path}?shop={organisation}"),
            None => path.to_owned(),
        }
    }

    /// Adds the CSRF cookie if it is new, and forbids caching by default.
    pub(crate) fn with_csrf_cookie(&self, mut response: Response) -> Response {
        if self.is_new_secret {
            self.cookies.set(&mut response, CSRF_COOKIE, &self.csrf_secret, None);
        }
        let private = HeaderValue::from_static("private, no-store");
        response.headers_mut().entry(header::CACHE_CONTROL).or_insert(private);
        response
    }

    /// Returns a MAC of `text` that is bound to this browser's CSRF secret.
    pub(crate) fn sign(&self, app: &App, text: &str) -> String {
        let proof =
            app.tokens.derive_secret("form", &[self.csrf_secret.as_bytes(), text.as_bytes()]);
        hex::encode(&proof[..16])
    }

    /// Returns what was entered into a field of the form that led here.
    pub(crate) fn entered(&self, name: &str) -> Option<&str> {
        self.flash.as_ref()?.find(name)
    }

    /// Remembers the booking as its event's hold until it is paid or given up. One that has expired replaces no other.
    pub(crate) fn note_hold(&mut self, booking: &Booking, now: Now) {
        self.held.retain(|it| it.booking != booking.id);
        let left_s = remaining_s(booking, now.ms());
        let has_other = self.held.iter().any(|it| it.event == booking.event);
        if left_s > 0 || (booking.state == BookingState::Expired && !has_other) {
            self.held.retain(|it| it.event != booking.event);
            let until_ms = time::now_ms() + left_s * 1_000;
            self.held.insert(0, Held { booking: booking.id, event: booking.event, until_ms });
        }

        // A full cookie loses the holds that have expired first.
        self.held.sort_by_cached_key(|it| it.left_s() == 0);
        self.held.truncate(ORDERS_MAX);
    }

    /// Refuses a hold for one event more than the cookies have room for, since it would push another out of the checkout.
    pub(crate) fn require_room_for(&self, event: EventId) -> Result<(), Problem> {
        let others = self.held.iter().filter(|it| it.event != event && it.left_s() > 0);
        if others.count() < ORDERS_MAX {
            return Ok(());
        }
        Err(Problem::invalid(
            "you have reserved seats for too many dates: pay for them or remove one, before you add another",
        ))
    }

    /// Remembers a hold that this browser has just made. A guest also gets its token, and the proof of having made it.
    pub(crate) fn note_new_hold(&mut self, app: &App, hold: &Booking) {
        self.note_hold(hold, app.index.now());
        if self.account.is_some() {
            return;
        }
        self.replace_order_token(orders::token(
            app,
            hold.id,
            buyer_email(hold).unwrap_or_default(),
        ));

        let proof = self.proof_of_making(app, hold.id);
        let all: Vec<&str> = [&*proof].into_iter().chain(self.proofs()).take(ORDERS_MAX).collect();
        self.made = Some(all.join(&TOKEN_SEPARATOR.to_string()));
    }

    /// Stores the cookies that [`Self::note_new_hold`] changes.
    pub(crate) fn store_new_holds(&self, response: &mut Response) {
        if let (None, Some(token), Some(made)) = (&self.account, self.tokens.first(), &self.made) {
            self.store_order_token(response, token);
            self.cookies.set(response, MADE_COOKIE, made, None);
        }
        self.store_holds(response);
    }

    pub(crate) fn store_holds(&self, response: &mut Response) {
        let all = self.held.iter().map(|it| format!("{}.{}.{}", it.booking, it.event, it.until_ms));
        let value = all.collect::<Vec<_>>().join(&TOKEN_SEPARATOR.to_string());
        let age_s = self.held.iter().map(Held::remembered_s).max().unwrap_or(0);
        self.cookies.set(response, HOLD_COOKIE, &value, Some(age_s));
    }

    pub(crate) fn clear_hold_cookie(&self, response: &mut Response) {
        self.cookies.set(response, HOLD_COOKIE, "", Some(0));
    }

    /// Returns true if the visitor is signed in, or has a guest booking that applies to this page.
    pub(crate) const fn is_identified(&self) -> bool {
        self.account.is_some() || !self.orders.is_empty()
    }

    /// Returns the caller who may act on a booking: the guest with its token, or else the signed-in
    /// user.
    pub(crate) fn caller_for(&self, booking: &str) -> Option<&Caller> {
        let of_order = self.orders.iter().find(|it| it.order == booking.parse().ok());
        of_order.or(self.account.as_ref())
    }

    /// Returns a guest caller whose id is the same if the form is submitted again.
    pub(crate) fn guest(&self, app: &App, nonce: &str) -> Caller {
        Caller::guest(subject::user_id(&format!("guest {}", self.sign(app, nonce))))
    }

    /// Returns this browser's token for a guest booking. It may no longer be valid.
    pub(crate) fn order_token(&self, booking: BookingId) -> Option<&str> {
        let mut tokens = self.tokens.iter().map(String::as_str);
        tokens.find(|token| orders::booking_of_token(token) == Some(booking))
    }

    /// Stores a guest booking's token in the browser's cookie, which also keeps the most recent other tokens.
    pub(crate) fn store_order_token(&self, response: &mut Response, token: &str) {
        let booking = orders::booking_of_token(token);
        let others = self.tokens.iter().filter(|it| orders::booking_of_token(it) != booking);

        // A date would vanish from the checkout with its token, so a full cookie loses other tokens first.
        let mut others = Vec::from_iter(others);
        others.sort_by_cached_key(|other| {
            let booking = orders::booking_of_token(other);
            self.held.iter().all(|held| Some(held.booking) != booking)
        });

        let mut tokens = token.to_owned();
        for other in others.into_iter().take(ORDERS_MAX - 1) {
            tokens.push(TOKEN_SEPARATOR);
            tokens.push_str(other);
        }
        self.cookies.set(response, ORDERS_COOKIE, &tokens, Some(ORDERS_SECONDS));
    }

    /// Replaces a booking's token among those that [`Self::store_order_token`] keeps.
    pub(crate) fn replace_order_token(&mut self, token: String) {
        self.tokens.retain(|it| orders::booking_of_token(it) != orders::booking_of_token(&token));
        self.tokens.insert(0, token);
    }

    fn proof_of_making(&self, app: &App, booking: BookingId) -> String {
        // It has a purpose of its own, since a form can choose the text that `sign` gets.
        let parts: [&[u8]; 2] = [self.csrf_secret.as_bytes(), &booking.to_bytes()];
        hex::encode(&app.tokens.derive_secret("hold-made", &parts)[..16])
    }

    fn proofs(&self) -> impl Iterator<Item = &str> {
        self.made.iter().flat_map(|all| all.split(TOKEN_SEPARATOR)).take(ORDERS_MAX)
    }

    pub(crate) fn has_made(&self, app: &App, booking: BookingId) -> bool {
        self.proofs().any(|made| made == self.proof_of_making(app, booking))
    }

    pub(crate) fn order_tokens(&self) -> &[String] {
        &self.tokens
    }

    pub(crate) fn clear_order_tokens(&self, response: &mut Response) {
        self.cookies.set(response, ORDERS_COOKIE, "", Some(0));
    }

    /// Stores the secret of a sign-in at an issuer with the path to go to afterwards, or clears them.
    pub(crate) fn set_sign_in_cookie(
        &self,
        response: &mut Response,
        attempt: Option<(&str, &str)>,
    ) {
        let Some((seed, next)) = attempt else {
            return self.cookies.set(response, SIGN_IN_COOKIE, "", Some(0));
        };
        let next =
            Some(encode(next)).filter(|next| next.len() <= NEXT_BYTES_MAX).unwrap_or_default();
        let value = format!("seed={seed}&next={next}");
        self.cookies.set(response, SIGN_IN_COOKIE, &value, Some(SIGN_IN_SECONDS));
    }

    pub(crate) fn sign_in_cookie(&self, headers: &HeaderMap) -> Option<(String, String)> {
        let stored = Query::parse(&self.cookies.get(headers, SIGN_IN_COOKIE)?).ok()?;
        Some((stored.get("seed")?.to_owned(), stored.get("next").unwrap_or("/").to_owned()))
    }

    pub(crate) fn note_signed_out(&self, response: &mut Response, is_out: bool) {
        let (value, age) = if is_out { ("1", SIGNED_OUT_SECONDS) } else { ("", 0) };
        self.cookies.set(response, SIGNED_OUT_COOKIE, value, Some(age));
    }

    pub(crate) fn has_signed_out(&self, headers: &HeaderMap) -> bool {
        self.cookies.get(headers, SIGNED_OUT_COOKIE).is_some_and(|value| value == "1")
    }

    pub(crate) fn start_session(&self, response: &mut Response, token: &str) {
        self.cookies.set(response, SESSION_COOKIE, token, Some(ACCESS_SECONDS));
    }

    pub(crate) fn end_session(&self, response: &mut Response) {
        self.cookies.set(response, SESSION_COOKIE, "", Some(0));
        // The secret also signs in to accounts that were opened with an email address alone.
        self.cookies.set(response, CSRF_COOKIE, "", Some(0));
    }
}

/// A submitted form that passed the CSRF check, and its visitor.
#[derive(Debug)]
pub(crate) struct SubmittedForm {
    pub(crate) visitor: Visitor,
    pub(crate) request: Request,
    fields: Vec<(String, String)>,
}

impl SubmittedForm {
    pub(crate) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or("")
    }

    /// Like `get`, but returns `None` if the form has no such field.
    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        let field = self.fields.iter().find(|(key, _)| key == name);
        field.map(|(_, value)| value.trim())
    }

    /// Returns the password untrimmed, since spaces may be part of it.
    pub(crate) fn password(&self) -> String {
        self.get_all("password").into_iter().next().unwrap_or_default()
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn get_all(&self, name: &str) -> Vec<String> {
        let fields = self.fields.iter().filter(|(key, _)| key == name);
        fields.map(|(_, value)| value.clone()).collect()
    }

    /// Reads a form, and checks its CSRF token.
    pub(crate) async fn of_page(incoming: &mut Incoming) -> Result<Self, Problem> {
        let form_data = Self::read(Visitor::identify(incoming).await?, incoming).await?;
        if form_data.get(FORM_TOKEN) != form_data.visitor.form_token {
            return Err(Problem::new(
                ErrorCode::NotAllowed,
                "this form has expired or came from another site; go back, reload the page, and submit it again",
            ));
        }
        let accounts = form_data.find(SHOWN_TO).zip(form_data.visitor.account.as_ref());
        if accounts.is_some_and(|(shown_to, account)| shown_to != account.user.to_string()) {
            let detail = t!(
                "Another account has signed in since that page was shown, so nothing was changed."
            );
            return Err(Problem::new(ErrorCode::NotAllowed, detail));
        }
        Ok(form_data)
    }

    /// Reads the form of an embed. It needs no CSRF token, since its visitor has no session.
    pub(crate) async fn of_embed(incoming: &mut Incoming, event: EventId) -> Result<Self, Problem> {
        Self::read(Visitor::of_embed(incoming, event).await?, incoming).await
    }

    async fn read(mut visitor: Visitor, incoming: &mut Incoming) -> Result<Self, Problem> {
        let began = Instant::now();
        let body = Upload::take(incoming).bytes().await?;
        if began.elapsed() > ORDER_AGE_MAX {
            visitor.read_order = None;
        }
        if body.iter().filter(|byte| **byte == b'&').count() >= FIELDS_MAX {
            let detail = format!("the form has more than {FIELDS_MAX} fields");
            return Err(Problem::new(ErrorCode::TooLarge, detail));
        }
        let request = axum::extract::Request::from_parts(incoming.parts.clone(), Body::from(body));
        let Form(fields) = Form::<Vec<(String, String)>>::from_request(request, &())
            .await
            .map_err(|_| Problem::malformed("the request body is not a valid URL-encoded form"))?;
        refuse_cards_in_form(&fields)?;
        let nonce = fields.iter().find(|(name, _)| name == "nonce");
        incoming.use_nonce(nonce.map_or("", |(_, value)| value.trim()));
        let request =
            incoming.request(visitor.caller.as_ref().map_or("", |caller| &caller.subject))?;
        Ok(Self { visitor, request, fields })
    }
}
