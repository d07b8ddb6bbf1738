//! Rate limits: by user, by address, and for guesses at passwords by route and by account. Replies report the
//! remaining quota in the fields of draft-ietf-httpapi-ratelimit-headers.
//!
//! A request takes from all buckets that apply to it, and is refused if one of them is empty.
//!
//! Behind a proxy that is not in `--trusted-proxies`, the client's address is unknown. Believing the proxy's header would
//! let clients choose their buckets, and counting the proxy's address would let one client lock all others out. So the
//! requests that depend on a limit by address are refused: sign-ins, registrations, emails and guests' holds.
//!
//! ```text
//!   policy           the limits by name, and their quotas
//!   buckets          token buckets of this server alone: with N servers a caller gets up to N times the quota
//!   counts, store    counters that all servers share. They decide instead, while a store is configured and up
//! ```

pub mod buckets;
pub mod counts;
pub mod policy;
pub mod store;

use super::address::Origin;
use crate::identity::caller::Caller;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Instant;

use api_base::problem::Problem;
use http::Response;
use http::{HeaderName, HeaderValue};
use rowlock_proto::{ErrorCode, UserId};
use serde_json::json;
use sha2::{Digest, Sha256};

use self::buckets::{Buckets, Taken};
use self::counts::{Key, Limit};
pub use self::policy::{Policy, Quota, QuotaSetting, Quotas, RateLimit};
pub(crate) use self::store::Store;
pub use self::store::{InvalidUrl, StoreConfig};
use super::address::{self, Network};

pub const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
pub const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
/// Size that a rate limit header with three policies fits into.
const HEADER_BYTES_USUAL: usize = 80;
/// Number of buckets in one generation. Two generations are kept, which take about ten megabytes.
const BUCKETS_MAX: usize = 100_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Client {
    User(UserId),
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

/// A policy's count for one client.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    policy: Policy,
    quota: Quota,
    client: Client,
}

impl Bucket {
    /// Returns the bucket's counter in the store. Its name includes the window, so that servers whose settings differ
    /// never give a counter the wrong lifetime.
    fn in_store(&self, store: &Store) -> (Key, Limit) {
        let client = match self.client {
            Client::User(user) => user.to_bytes(),
            Client::Address(prefix) => prefix.to_be_bytes(),
            Client::Account(digest) => digest,
            Client::Unknown => [0; 16],
        };
        let window = self.quota.window_s.to_be_bytes();
        let key = store.digest(&[&client, &window, self.policy.name().as_bytes()]);
        (key, Limit { quota: self.quota, is_exact: self.policy.is_exact() })
    }

    fn problem(&self, wait_s: u64) -> Problem {
        let Quota { requests, window_s } = self.quota;
        let what =
            format!("rate limit exceeded: at most {requests} requests in {window_s} seconds");
        Problem::new(ErrorCode::RateLimited, what)
            .with("violatedPolicies", json!([self.policy.name()]))
            .retry_after(wait_s)
    }
}

/// The quota of an API key that has its own.
#[derive(Clone, Copy, Debug)]
pub struct KeyQuota(Bucket);

impl KeyQuota {
    /// `key` names the API key among all. A changed quota begins with a full bucket.
    pub(crate) fn new(key: &str, quota: Quota) -> Self {
        let client = Client::account(&format!("{key} {quota}"));
        Self(Bucket { policy: Policy::ApiKey, quota, client })
    }
}

#[derive(Debug)]
pub struct Limiter {
    started: Instant,
    /// Trusted proxies. With `None`, only the limits per account apply, not those per user and address.
    proxies: Option<Vec<Network>>,
    unnamed_proxy_report: Once,
    quotas: Quotas,
    buckets: Mutex<Buckets<(Policy, Client)>>,
    store: Option<Arc<Store>>,
}

impl Limiter {
    pub(crate) fn new(
        proxies: Option<Vec<Network>>,
        quotas: Quotas,
        store: Option<Arc<Store>>,
    ) -> Self {
        Self {
            started: Instant::now(),
            proxies,
            unnamed_proxy_report: Once::new(),
            quotas,
            buckets: Mutex::new(Buckets::new(BUCKETS_MAX)),
            store,
        }
    }

    /// True if requests are limited by user, key and address.
    pub(crate) const fn is_on(&self) -> bool {
        self.proxies.is_some()
    }

    fn bucket(&self, policy: Policy, client: Client) -> Bucket {
        Bucket { policy, quota: self.quotas.of(policy), client }
    }

    fn lock(&self) -> MutexGuard<'_, Buckets<(Policy, Client)>> {
        self.buckets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn take(&self, bucket: &Bucket) -> Taken {
        let mut shared = None;
        if let Some(store) = &self.store {
            let (key, limit) = bucket.in_store(store);
            // Boxed, so that it does not enlarge the future of every request.
            shared = Box::pin(store.take(key, limit)).await;
        }
        if let Some(refused) = shared.filter(|taken| taken.wait_s.is_some()) {
            return refused;
        }
        // The local bucket counts also while the store decides, so that an outage does not refill it.
        let now_us = u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX);
        let local = self.lock().take((bucket.policy, bucket.client), bucket.quota, now_us);
        shared.unwrap_or(local)
    }

    async fn check(&self, bucket: Bucket) -> Result<(), Problem> {
        self.take(&bucket).await.wait_s.map_or(Ok(()), |wait_s| Err(bucket.problem(wait_s)))
    }

    fn refund(&self, bucket: &Bucket) {
        self.lock().refund((bucket.policy, bucket.client), bucket.quota);
        if let Some(store) = &self.store {
            let (key, limit) = bucket.in_store(store);
            store.refund(key, limit);
        }
    }

    /// Returns the rate limit key for the request's address. Returns `None` if limits by address are off, or if the
    /// request comes through a proxy that is not in `--trusted-proxies`, or does not name its client. All users would
    /// share that proxy's address, and lock one another out.
    fn client_by_address(&self, origin: Origin<'_>) -> Option<Client> {
        let proxies = self.proxies.as_ref()?;
        if let Some(proxy) = address::opaque_proxy(origin, proxies) {
            self.unnamed_proxy_report.call_once(|| {
                tracing::error!(%proxy, "sign-ins and guests' holds through this proxy are refused; it must be in --trusted-proxies, and send X-Forwarded-For");
            });
            return None;
        }

        let from =
            origin.peer.map(|peer| address::resolve_forwarded(peer, origin.headers, proxies));
        Some(from.map_or(Client::Unknown, |from| Client::Address(address::client_prefix(from))))
    }

    /// Returns the client's address prefix, if it is known.
    pub(crate) fn client_prefix(&self, origin: Origin<'_>) -> Option<u128> {
        match self.client_by_address(origin) {
            Some(Client::Address(prefix)) => Some(prefix),
            Some(Client::User(_) | Client::Account(_) | Client::Unknown) | None => None,
        }
    }

    /// Returns the token buckets that a request counts against, in the order in which it takes from them.
    fn buckets_for(
        &self,
        limit: RateLimit,
        from: Option<Client>,
        caller: Option<&Caller>,
        own: Option<KeyQuota>,
    ) -> [Option<Bucket>; 3] {
        let by_address = |policy| from.map(|from| self.bucket(policy, from));
        if let RateLimit::Only(policy) = limit {
            return [by_address(policy), None, None];
        }

        let special = policy_against_abuse(limit, caller).and_then(by_address);
        match (caller, own) {
            (Some(_), Some(KeyQuota(own))) => [Some(own), None, special],
            (Some(caller), None) => {
                let policy = if limit == RateLimit::Door {
                    Policy::Door
                } else if self.is_replaced_for_shop(Policy::User, limit, caller) {
                    Policy::Shop
                } else {
                    Policy::User
                };
                let counts_address = !self.is_replaced_for_shop(Policy::Address, limit, caller);
                [
                    Some(self.bucket(policy, Client::User(caller.user))),
                    by_address(Policy::Address).filter(|_| counts_address),
                    special,
                ]
            }
            (None, _) => [None, by_address(Policy::Anonymous), special],
        }
    }

    /// True if the request is a shop's, and therefore does not count towards `policy`. Scans have their own limits.
    fn is_replaced_for_shop(&self, policy: Policy, limit: RateLimit, caller: &Caller) -> bool {
        caller.is_shop_key() && limit != RateLimit::Door && self.quotas.shop_replaces(policy)
    }
}

/// Returns the limit by address that keeps a caller from guessing passwords, sending emails or holding seats in bulk.
fn policy_against_abuse(limit: RateLimit, caller: Option<&Caller>) -> Option<Policy> {
    match limit {
        RateLimit::Also(policy) => Some(policy),
        RateLimit::Guests if caller.is_none_or(|it| it.order.is_some()) => Some(Policy::Guest),
        RateLimit::Guests
        | RateLimit::Only(_)
        | RateLimit::General
        | RateLimit::Door
        | RateLimit::Unlimited => None,
    }
}

/// Applies a limit per account, such as on guesses or emails, whatever the client's address. The account is named by
/// its email address, id or phone number. The result doesn't reveal whether it exists.
pub async fn check_account(
    limiter: &Limiter,
    policy: Policy,
    account: &str,
) -> Result<(), Problem> {
    limiter.check(limiter.bucket(policy, Client::account(account))).await
}

/// Undoes `check_account`, for a request that had no effect.
pub fn refund(limiter: &Limiter, policy: Policy, account: &str) {
    limiter.refund(&limiter.bucket(policy, Client::account(account)));
}

/// Runs `work`, which uses an access or promotion code that `user` has entered. Refuses users who have entered too
/// many unknown codes, since codes are ordinary words and can be guessed. Guests get a new id with each hold, so
/// `Policy::Guest` limits them by address.
pub(crate) async fn limit_code_guesses<T>(
    limiter: &Limiter,
    user: UserId,
    work: impl Future<Output = Result<T, Problem>>,
) -> Result<T, Problem> {
    let bucket = limiter.bucket(Policy::WrongCode, Client::User(user));
    // The guess is counted before its result is known: otherwise a thousand concurrent guesses would all be allowed.
    limiter.check(bucket).await?;
    let done = work.await;
    let is_unknown = done.as_ref().is_err_and(|problem| {
        matches!(problem.code(), ErrorCode::AccessCodeUnknown | ErrorCode::PromotionUnknown)
    });
    if !is_unknown {
        limiter.refund(&bucket);
    }
    done
}

/// Applies a limit per address, if limits by address are on.
pub async fn check_address(
    limiter: &Limiter,
    policy: Policy,
    origin: Origin<'_>,
) -> Result<(), Problem> {
    let Some(from) = limiter.client_by_address(origin) else { return Ok(()) };
    limiter.check(limiter.bucket(policy, from)).await
}

/// Counts a request that a shop makes for one `customer`, so that the shop learns of a flood before its own quota is
/// used up.
pub async fn check_shop_customer(limiter: &Limiter, customer: UserId) -> Result<(), Problem> {
    limiter.check(limiter.bucket(Policy::ShopCustomer, Client::User(customer))).await
}

#[derive(Debug)]
#[must_use]
pub struct Charge {
    /// The buckets that a request took from, up to the first that was empty; `None` if it took from none.
    taken: Option<Vec<(Bucket, Taken)>>,
    /// True if the request needs a limit by address, and came through a proxy that hides its address.
    lacks_address: bool,
}

/// Counts a request against the limits of its user and its address.
pub async fn charge(
    limiter: &Limiter,
    limit: RateLimit,
    origin: Origin<'_>,
    caller: Option<&Caller>,
    own: Option<KeyQuota>,
) -> Charge {
    if !limiter.is_on() || limit == RateLimit::Unlimited {
        return Charge { taken: None, lacks_address: false };
    }
    let from = limiter.client_by_address(origin);
    if from.is_none() && policy_against_abuse(limit, caller).is_some() {
        return Charge { taken: None, lacks_address: true };
    }

    let buckets = limiter.buckets_for(limit, from, caller, own);
    let mut taken = Vec::new();
    for bucket in &buckets {
        let Some(bucket) = bucket else { continue };
        let one = limiter.take(bucket).await;
        taken.push((*bucket, one));
        if one.wait_s.is_some() {
            return Charge { taken: Some(taken), lacks_address: false };
        }
    }

    // The limit of lookups would otherwise cap the key's quota. Refused requests still count towards it.
    let replaces_lookups = match buckets {
        [Some(Bucket { policy: Policy::ApiKey, .. }), ..] => true,
        _ => caller.is_some_and(|caller| limiter.is_replaced_for_shop(Policy::Key, limit, caller)),
    };
    if replaces_lookups && let Some(from) = from {
        limiter.refund(&limiter.bucket(Policy::Key, from));
    }
    Charge { taken: Some(taken), lacks_address: false }
}

impl Charge {
    /// Returns the problem for a request that is beyond a limit, or can't be counted.
    pub fn refusal(&self) -> Option<Problem> {
        if self.lacks_address {
            let detail = "this request came through a proxy that hides your address from the server; its operator must \
                          list the proxy in --trusted-proxies, and make it send X-Forwarded-For";
            return Some(Problem::new(ErrorCode::Unavailable, detail));
        }

        let (bucket, last) = self.taken.as_ref()?.last()?;
        Some(bucket.problem(last.wait_s?))
    }

    /// True if the request counted towards `Policy::Shop`. Only then is each of the shop's customers limited too.
    pub fn is_to_shop(&self) -> bool {
        self.taken.iter().flatten().any(|(bucket, _)| bucket.policy == Policy::Shop)
    }

    /// Sets the rate limit headers, such as `RateLimit-Policy: "user";q=100;w=60` and `RateLimit: "user";r=99;t=1`.
    pub fn report<B>(&self, mut response: Response<B>) -> Response<B> {
        let Some(taken) = &self.taken else { return response };
        let text = || String::with_capacity(HEADER_BYTES_USUAL);
        let (mut policies, mut left) = (text(), text());
        for (bucket, taken) in taken {
            let (name, Quota { requests, window_s }) = (bucket.policy.name(), bucket.quota);
            let comma = if left.is_empty() { "" } else { ", " };
            let t = taken.wait_s.unwrap_or(taken.full_in_s);
            write!(policies, "{comma}\"{name}\";q={requests};w={window_s}")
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
