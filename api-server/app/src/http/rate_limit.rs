//! Rate limits: by user, by address, and for guesses at passwords by route and by account. Replies report the
//! remaining quota in the fields of draft-ietf-httpapi-ratelimit-headers.
//!
//! A request takes from all buckets that apply to it, and is refused if one of them is empty. Servers count separately:
//! with N servers a caller gets up to N times the quota.

use std::fmt::Write as _;
use std::sync::{Mutex, Once, PoisonError};
use std::time::{Duration, Instant};

use api_base::problem::Problem;
use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue, Method};
use axum::response::Response;
use rowlock_proto::{ErrorCode, EventId, UserId};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::address::{self, Network};
use super::buckets::{Buckets, Quota, Taken};
use super::caller::Credentials;
use super::path::route_of;

pub(crate) const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
pub(crate) const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
/// Size that a rate limit header with three policies fits into.
const HEADER_BYTES_USUAL: usize = 80;
/// Number of buckets in one generation. Two generations are kept, which take about ten megabytes.
const BUCKETS_MAX: usize = 100_000;
/// Route of signed webhooks. It has no rate limit, because the provider sends many webhooks from one address and is
/// authenticated by its signature.
const SIGNED_WEBHOOK_ROUTE: &str = "/webhooks/stripe";
/// Route of unsigned webhooks. It is rate-limited, because anybody can use it to trigger a call to the provider.
const UNSIGNED_WEBHOOK_ROUTE: &str = "/webhooks/paypal";
/// The embed holds as a guest, also if the request has a session.
const EMBED_ROUTE: &str = "/events/{eventId}/embed";

/// A named rate limit. Each policy has its own quota and its own buckets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Policy {
    /// Requests of one user.
    User,
    /// Requests of one user to the door routes. All door phones of an event may share one API key, and then count as
    /// one user.
    Door,
    /// Authenticated requests from one address, of all users behind it together.
    Address,
    /// Requests from one address without a token.
    Anonymous,
    /// Sign-in attempts from one address; `SignInAccount` counts those for one account.
    SignIn,
    SignInAccount,
    /// Attempts to enter an SMS verification code for one account.
    CodeAccount,
    /// SMS verification codes that this server sends, for all users together, since each one costs money.
    PhoneCode,
    /// Attempts by one user to enter access or promotion codes that do not exist.
    WrongCode,
    /// The same for all guests of one event together, if a proxy hides their addresses.
    WrongCodeEvent,
    /// New accounts from one address.
    Register,
    /// Guests' holds and promotion codes from one address; `GuestAccount` counts them by email address.
    Guest,
    GuestAccount,
    /// Emails and SMS codes requested from one address; `MailAccount` counts those to one account or phone number.
    Mail,
    MailAccount,
    /// Emails that alert one account to changes.
    ChangeAccount,
    /// Lookups of API keys and booking tokens from one address.
    Key,
    /// Requests from one address for pictures that are not in the cache.
    Picture,
    /// Pictures that one organisation uploads.
    Upload,
    /// Unsigned webhooks from one address.
    ProviderWebhook,
}

impl Policy {
    const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Door => "door",
            Self::Address => "address",
            Self::Anonymous => "anonymous",
            Self::SignIn => "sign-in",
            Self::SignInAccount => "sign-in-account",
            Self::CodeAccount => "code-account",
            Self::PhoneCode => "phone-code",
            Self::WrongCode => "wrong-code",
            Self::WrongCodeEvent => "wrong-code-event",
            Self::Register => "register",
            Self::Guest => "guest",
            Self::GuestAccount => "guest-account",
            Self::Mail => "mail",
            Self::MailAccount => "mail-account",
            Self::ChangeAccount => "change-account",
            Self::Key => "key",
            Self::Picture => "picture",
            Self::Upload => "upload",
            // Clients see this name in the rate limit headers.
            Self::ProviderWebhook => "notice",
        }
    }

    const fn quota(self) -> Quota {
        match self {
            // This quota is taken from the reference design.
            Self::User | Self::Anonymous => Quota::new(100, 60),
            // These quotas are high, because a whole school or office may share one address, and all door phones one
            // key.
            Self::Address | Self::Door | Self::Key => Quota::new(1_000, 60),
            Self::ProviderWebhook => Quota::new(600, 60),
            // A list of events shows dozens of posters at once.
            Self::Picture => Quota::new(300, 60),
            Self::Upload => Quota::new(200, 24 * 60 * 60),
            Self::SignIn | Self::CodeAccount | Self::WrongCode => Quota::new(20, 10 * 60),
            Self::WrongCodeEvent => Quota::new(40, 10 * 60),
            // Higher than the limit per address, so that guesses from one address can't lock the user out.
            Self::SignInAccount => Quota::new(100, 10 * 60),
            Self::Register | Self::Mail | Self::ChangeAccount => Quota::new(20, 60 * 60),
            Self::PhoneCode => Quota::new(1_000, 24 * 60 * 60),
            Self::MailAccount => Quota::new(5, 60 * 60),
            // Enough for a family behind one address on the day of a sale, but not for holding a whole hall.
            Self::Guest => Quota::new(60, 10 * 60),
            Self::GuestAccount => Quota::new(20, 60 * 60),
        }
    }

    /// Returns the general policy for a user on this route.
    fn for_user_on_route(route: &str) -> Self {
        match route {
            "/tickets/redeem"
            | "/tickets/leave"
            | "/tickets/{ticketId}/unredeem"
            | "/events/{eventId}/scans"
            | "/events/{eventId}/admissions"
            | "/events/{eventId}/door-list" => Self::Door,
            _ => Self::User,
        }
    }

    /// Returns the policy of a route that has a limit of its own, beside the general ones.
    fn extra_for_route(method: &Method, route: &str) -> Option<Self> {
        // Each of these calls the issuer.
        if matches!(route, "/auth/oidc/finish" | "/sign-in/oidc/callback") {
            return Some(Self::SignIn);
        }
        if *method != Method::POST {
            return None;
        }
        match route {
            "/auth/login" | "/sign-in" | "/users/me/password" => Some(Self::SignIn),
            // A password reset computes a password hash, like a sign-in, even if its link is invalid.
            "/auth/password-reset/confirm" | "/reset-password" => Some(Self::SignIn),
            "/auth/register" | "/register" => Some(Self::Register),
            "/events/{eventId}/queue/guest" | "/events/{eventId}/waitlist/guest" => {
                Some(Self::Register)
            }
            "/auth/password-reset"
            | "/forgotten-password"
            | "/users/me/verification"
            | "/users/me/phone-code" => Some(Self::Mail),
            "/organisations/{organisationId}/invitations" => Some(Self::Mail),
            "/auth/booking-links" | "/find-booking" => Some(Self::Mail),
            // A guest gets a new user id with each hold, so guests are also limited by address.
            "/bookings"
            | "/events/{eventId}/hold"
            | EMBED_ROUTE
            | "/bookings/{bookingId}/promotion" => Some(Self::Guest),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Client {
    User(UserId),
    Event(EventId),
    Address(u128),
    Account([u8; 16]),
    /// The address is unknown: only in tests, which have no sockets.
    Unknown,
}

impl Client {
    fn account(name: &str) -> Self {
        let digest = Sha256::digest(name);
        let mut name = [0; 16];
        name.copy_from_slice(&digest[..16]);
        Self::Account(name)
    }
}

#[derive(Debug)]
pub struct Limiter {
    started: Instant,
    /// Trusted proxies. With `None`, only the limits per account apply, not those per user and address.
    proxies: Option<Vec<Network>>,
    untrusted_proxy_warning: Once,
    buckets: Mutex<Buckets<(Policy, Client)>>,
}

impl Limiter {
    pub fn new(proxies: Option<Vec<Network>>) -> Self {
        let buckets = Mutex::new(Buckets::new(BUCKETS_MAX));
        Self { started: Instant::now(), proxies, untrusted_proxy_warning: Once::new(), buckets }
    }

    fn take(&self, policy: Policy, client: Client) -> Taken {
        let now_us = u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX);
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        buckets.take((policy, client), policy.quota(), now_us)
    }

    /// Returns the rate limit key for the request's address. Returns `None` if limits by address are off, or if the
    /// request comes through a proxy that is not in `--trusted-proxies`. All users would share that proxy's address,
    /// and lock one another out.
    fn client_by_address(&self, request: &Request) -> Option<Client> {
        let proxies = self.proxies.as_ref()?;
        if proxies.is_empty() && address::is_from_a_proxy(request) {
            self.untrusted_proxy_warning.call_once(|| {
                tracing::warn!("a proxy sends requests; limits by address need --trusted-proxies");
            });
            return None;
        }
        let from = address::client_address(request, proxies);
        Some(from.map_or(Client::Unknown, |from| Client::Address(address::client_prefix(from))))
    }

    /// Returns the client's address prefix, if it is known.
    pub(crate) fn client_prefix(&self, request: &Request) -> Option<u128> {
        match self.client_by_address(request) {
            Some(Client::Address(prefix)) => Some(prefix),
            Some(Client::User(_) | Client::Event(_) | Client::Account(_) | Client::Unknown)
            | None => None,
        }
    }

    /// Returns the token buckets that a request counts against, in the order in which it takes from them.
    fn buckets_for(&self, request: &Request) -> [Option<(Policy, Client)>; 3] {
        let (from, route) = (self.client_by_address(request), route_of(request));
        let by_address = |policy| from.clone().map(|from| (policy, from));
        if route == UNSIGNED_WEBHOOK_ROUTE {
            return [by_address(Policy::ProviderWebhook), None, None];
        }
        let mut has_account = false;
        let (user, address) = match request.extensions().get::<Credentials>() {
            Some(Credentials::Valid(caller)) => {
                has_account = caller.order.is_none() && route != EMBED_ROUTE;
                (
                    Some((Policy::for_user_on_route(route), Client::User(caller.user))),
                    Policy::Address,
                )
            }
            Some(
                Credentials::Invalid(_)
                | Credentials::OutOfScope(_)
                | Credentials::SessionEnded
                | Credentials::Missing,
            )
            | None => (None, Policy::Anonymous),
        };
        let special = match Policy::extra_for_route(request.method(), route) {
            Some(Policy::Guest) if has_account => None,
            special => special.and_then(by_address),
        };
        [user, by_address(address), special]
    }
}

/// Applies a limit per account, such as on guesses or emails, whatever the client's address. The account is named by
/// its email address, id or phone number. The result doesn't reveal whether it exists.
pub fn check_account(limiter: &Limiter, policy: Policy, account: &str) -> Result<(), Problem> {
    match limiter.take(policy, Client::account(account)).wait_s {
        Some(wait_s) => Err(rate_limited_problem(policy, wait_s)),
        None => Ok(()),
    }
}

/// Undoes `check_account`, for a request that had no effect.
pub fn refund(limiter: &Limiter, policy: Policy, account: &str) {
    let mut buckets = limiter.buckets.lock().unwrap_or_else(PoisonError::into_inner);
    buckets.refund(&(policy, Client::account(account)), policy.quota());
}

/// Runs `work`, which uses an access or promotion code that `user` has entered. Refuses users who have entered too
/// many unknown codes, since codes are ordinary words and can be guessed. `unknown_guest_at` is the event if the user is
/// a guest whose address is unknown: guests get a new id with each hold, so nothing else would limit them.
pub(crate) async fn limit_code_guesses<T>(
    limiter: &Limiter,
    user: UserId,
    unknown_guest_at: Option<EventId>,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let (policy, client) = match unknown_guest_at.filter(|_| limiter.proxies.is_some()) {
        Some(event) => (Policy::WrongCodeEvent, Client::Event(event)),
        None => (Policy::WrongCode, Client::User(user)),
    };
    // The guess is counted before its result is known: otherwise a thousand concurrent guesses would all be allowed.
    if let Some(wait_s) = limiter.take(policy, client.clone()).wait_s {
        return Err(rate_limited_problem(policy, wait_s));
    }
    let done = work.await;
    let is_unknown = done.as_ref().is_err_and(|problem| {
        matches!(problem.code(), ErrorCode::AccessCodeUnknown | ErrorCode::PromotionUnknown)
    });
    if !is_unknown {
        let mut buckets = limiter.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        buckets.refund(&(policy, client), policy.quota());
    }
    done
}

/// Limits API key lookups per address. Each key, even an invented one, costs a call to the cluster before the caller is
/// known.
pub(crate) fn check_api_key(limiter: &Limiter, request: &Request) -> Result<(), Problem> {
    check_address(limiter, Policy::Key, request)
}

/// Applies a limit per address, if limits by address are on.
pub fn check_address(limiter: &Limiter, policy: Policy, request: &Request) -> Result<(), Problem> {
    let Some(from) = limiter.client_by_address(request) else { return Ok(()) };
    match limiter.take(policy, from).wait_s {
        Some(wait_s) => Err(rate_limited_problem(policy, wait_s)),
        None => Ok(()),
    }
}

fn rate_limited_problem(policy: Policy, wait_s: u64) -> Problem {
    let Quota { requests, window } = policy.quota();
    let what = match window {
        Duration::ZERO => String::new(),
        window => format!("{requests} such requests are allowed in {} seconds", window.as_secs()),
    };
    Problem::new(ErrorCode::RateLimited, what)
        .with("violatedPolicies", json!([policy.name()]))
        .retry_after(wait_s)
}

/// The buckets that a request took from, up to the first that was empty; `None` if the request is not limited.
#[derive(Debug)]
#[must_use]
pub struct Charge(Option<Vec<(Policy, Taken)>>);

/// Counts a request against the limits of its user and its address.
pub fn charge(limiter: &Limiter, request: &Request) -> Charge {
    if limiter.proxies.is_none() || route_of(request) == SIGNED_WEBHOOK_ROUTE {
        return Charge(None);
    }
    let mut taken = Vec::new();
    for (policy, client) in limiter.buckets_for(request).into_iter().flatten() {
        let one = limiter.take(policy, client);
        taken.push((policy, one));
        if one.wait_s.is_some() {
            break;
        }
    }
    Charge(Some(taken))
}

impl Charge {
    /// Returns the problem for a request that is beyond a limit.
    pub fn refusal(&self) -> Option<Problem> {
        let (policy, last) = self.0.as_ref()?.last()?;
        Some(rate_limited_problem(*policy, last.wait_s?))
    }

    /// Sets the rate limit headers, such as `RateLimit-Policy: "user";q=100;w=60` and `RateLimit: "user";r=99;t=1`.
    pub fn report(&self, mut response: Response) -> Response {
        let Some(taken) = &self.0 else { return response };
        let text = || String::with_capacity(HEADER_BYTES_USUAL);
        let (mut policies, mut left) = (text(), text());
        for (policy, taken) in taken {
            let (name, Quota { requests, window }) = (policy.name(), policy.quota());
            let comma = if left.is_empty() { "" } else { ", " };
            let t = taken.wait_s.unwrap_or(taken.full_in_s);
            write!(policies, "{comma}\"{name}\";q={requests};w={}", window.as_secs())
                .and_then(|()| write!(left, "{comma}\"{name}\";r={};t={t}", taken.left))
                .expect("writing to a string can't fail");
        }
        for (name, text) in [(RATE_LIMIT_POLICY, policies), (RATE_LIMIT, left)] {
            if let Ok(value) = HeaderValue::try_from(text) {
                response.headers_mut().insert(name, value);
            }
        }
        response
    }
}
