//! Tokens of outside issuers: OpenID Connect, by the keys that an issuer publishes.
//!
//! An issuer is trusted because it is configured, never because a token names it. Its users are customers here, under
//! names that begin with the issuer's, so that users of two issuers are never taken for one another, nor for our own.
//!
//! A token may choose a known issuer and one of its keys, but not how it is checked. Symmetric algorithms and `none`
//! are not on the list, so that a public key is never taken for a secret; a key is good for the algorithms of its own
//! kind only.
//!
//! A shared issuer, such as Microsoft Entra's `common`, signs for many tenants. A token's `iss` must then name its `tid`,
//! its key must not belong to another tenant, and each tenant has its own users. Anybody can run a tenant, so their
//! email addresses never count as verified.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use api_base::fault_log::{Fault, FaultLog};
use api_base::outbound::Outbound;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::BoxFuture;
use http::{Request, header};
use http_body_util::Full;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, JwkSet, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{Invalid, SUBJECT_CHARS_MAX};

const FETCHING: Fault =
    Fault::warning("fetching an issuer's keys failed", "fetching an issuer's keys works again");

const ALGORITHMS: [Algorithm; 7] = [
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::ES256,
    Algorithm::ES384,
    Algorithm::EdDSA,
];
/// Tolerance for the clocks of issuers.
const LEEWAY_S: u64 = 30;
/// Age at which the keys are fetched again, so that a withdrawn key is forgotten.
const KEYS_AGE_MAX: Duration = Duration::from_secs(10 * 60);
/// Shortest time between two fetches, so that tokens with unknown keys can't cause a flood of requests to the issuer.
const FETCH_INTERVAL_MIN: Duration = Duration::from_secs(30);
/// Issuers list a user's groups in the token: 200 of them take 11,000 characters.
const TOKEN_CHARS_MAX: usize = 64 * 1_024;
/// The segment that stands for the tenant in a shared issuer's name, and the segments by which such issuers are configured.
const TENANT: &str = "/{tenantid}/";
const SHARED: [&str; 2] = ["/common/", "/organizations/"];
const KEYS_MAX: usize = 64;
pub(super) const ANSWER_TIME_MAX: Duration = Duration::from_secs(4);
const ISSUER_CHARS_MAX: usize = 128;

/// Fetches documents of issuers.
pub trait DocumentFetcher: Send + Sync + std::fmt::Debug {
    fn get<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<Vec<u8>, String>>;
}

impl DocumentFetcher for Outbound {
    fn get<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(async move {
            let request = Request::get(url).header(header::ACCEPT, "application/json");
            let request = request.body(Full::default()).map_err(|error| error.to_string())?;
            let answer = self.send(request, ANSWER_TIME_MAX).await;
            let (status, body) = answer.map_err(|error| error.to_string())?;
            if status.is_success() { Ok(body.to_vec()) } else { Err(format!("answered {status}")) }
        })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "invalid issuer {0:?}: it must be an https:// URL of at most 128 characters, without a query"
    )]
    Address(String),
    #[error("an OpenID Connect issuer requires an audience; set --oidc-audience")]
    NoAudience,
}

/// The issuers that this server trusts.
#[derive(Debug)]
pub struct Issuers {
    trusted: Vec<Issuer>,
    audiences: Vec<String>,
    pub documents: Arc<dyn DocumentFetcher>,
}

#[derive(Debug)]
struct Issuer {
    issuer: String,
    keys: RwLock<Arc<Keys>>,
    /// Time of the last fetch of the keys. The lock is held during a fetch, so concurrent requests wait for its
    /// result.
    last_fetch: tokio::sync::Mutex<Option<Instant>>,
    faults: FaultLog,
}

#[derive(Default)]
struct Keys {
    by_kid: BTreeMap<String, (Option<Algorithm>, DecodingKey)>,
    /// The name with [`TENANT`] in it, if the issuer is shared.
    template: Option<String>,
    /// The issuer that a key is limited to, by the key's id.
    key_issuers: BTreeMap<String, String>,
    endpoints: Option<Endpoints>,
    read: Option<Instant>,
}

impl Keys {
    /// Returns the key with this id. Issuers with a single key may omit the id.
    fn find(&self, kid: &str) -> Option<&(Option<Algorithm>, DecodingKey)> {
        let only = self.by_kid.values().next().filter(|_| kid.is_empty() && self.by_kid.len() == 1);
        only.or_else(|| self.by_kid.get(kid))
    }
}

impl std::fmt::Debug for Keys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.by_kid.keys()).finish()
    }
}

#[derive(Deserialize)]
struct Configuration {
    issuer: String,
    jwks_uri: String,
}

/// The part of an issuer's configuration that a sign-in needs (OpenID Connect Discovery 1.0, section 3).
#[derive(Clone, Deserialize)]
pub(super) struct Endpoints {
    pub(super) authorization_endpoint: String,
    pub(super) token_endpoint: String,
    pub(super) userinfo_endpoint: Option<String>,
    #[serde(default)]
    pub(super) token_endpoint_auth_methods_supported: Vec<String>,
}

impl Endpoints {
    fn are_allowed(&self) -> bool {
        let required = [&self.authorization_endpoint, &self.token_endpoint];
        required.into_iter().chain(&self.userinfo_endpoint).all(|url| is_allowed_url(url))
    }
}

#[derive(Clone, Deserialize)]
struct IssuerClaim {
    iss: String,
    #[serde(default)]
    tid: Value,
}

impl IssuerClaim {
    /// Returns `iss` with [`TENANT`] in place of the token's tenant.
    fn template(&self) -> Option<String> {
        let is_id =
            |id: &&str| !id.is_empty() && id.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
        let (before, after) =
            self.iss.split_once(&format!("/{}/", self.tid.as_str().filter(is_id)?))?;
        Some(format!("{before}{TENANT}{after}"))
    }
}

fn is_template_of(template: &str, issuer: &str) -> bool {
    template.contains(TENANT) && SHARED.iter().any(|it| template.replacen(TENANT, it, 1) == issuer)
}

#[derive(Clone, Deserialize)]
struct Subject {
    sub: String,
    #[serde(flatten)]
    more: Map<String, Value>,
}

/// User of an outside issuer, as described by the token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExternalUser {
    /// The issuer's URL and the token's `sub`, joined by `#`.
    pub subject: String,
    pub profile: Profile,
}

/// Other claims about the user: standard claims of OpenID Connect Core 1.0, section 5.1.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Profile {
    pub first_name: String,
    pub last_name: String,
    pub phone: String,
    pub email: Option<String>,
    pub email_verified: Option<bool>,
}

impl Profile {
    /// Parses the profile claims. A claim of the wrong type is treated as missing, since the profile is optional.
    pub(super) fn of(claims: &Map<String, Value>) -> Self {
        let text = |name| claims.get(name).and_then(Value::as_str).map(str::to_owned);
        Self {
            first_name: text("given_name").unwrap_or_default(),
            last_name: text("family_name").unwrap_or_default(),
            phone: text("phone_number").unwrap_or_default(),
            email: text("email"),
            // Some issuers send "true" as a string.
            email_verified: claims
                .get("email_verified")
                .and_then(|it| it.as_bool().or_else(|| it.as_str()?.parse().ok())),
        }
    }
}

/// Returns true for an address with https. Unencrypted http is only for tests, on this machine.
fn is_allowed_url(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://127.0.0.1:"));
    rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('?'))
        && url.len() <= ISSUER_CHARS_MAX
        && url.bytes().all(|byte| byte.is_ascii_graphic() && !b"#\"\\".contains(&byte))
}

/// True for a valid issuer URL. Unlike the URL of the issuer's keys, it must have no query.
fn is_valid_issuer_url(url: &str) -> bool {
    is_allowed_url(url) && !url.contains('?')
}

impl Issuers {
    pub fn new(
        issuers: &[String],
        audiences: Vec<String>,
        documents: Arc<dyn DocumentFetcher>,
    ) -> Result<Self, Error> {
        if audiences.is_empty() {
            return Err(Error::NoAudience);
        }
        let known = issuers.iter().map(|issuer| {
            if !is_valid_issuer_url(issuer) {
                return Err(Error::Address(issuer.clone()));
            }
            let keys = RwLock::new(Arc::new(Keys::default()));
            Ok(Issuer {
                issuer: issuer.clone(),
                keys,
                last_fetch: tokio::sync::Mutex::new(None),
                faults: FaultLog::default(),
            })
        });
        Ok(Self { trusted: known.collect::<Result<_, _>>()?, audiences, documents })
    }

    /// Verifies a token of a trusted issuer, and returns its user.
    pub async fn verify(&self, token: &str) -> Result<ExternalUser, Invalid> {
        Ok(self.verify_with_claims(token).await?.0)
    }

    /// Returns the endpoints of the first issuer; `None` if they can't be read.
    pub(super) async fn endpoints(&self) -> Option<Endpoints> {
        self.keys_with_refresh(self.trusted.first()?, None).await.endpoints.clone()
    }

    /// Like `verify`, and returns all claims too.
    pub(super) async fn verify_with_claims(
        &self,
        token: &str,
    ) -> Result<(ExternalUser, Map<String, Value>), Invalid> {
        if token.len() > TOKEN_CHARS_MAX {
            return Err(Invalid::Forged);
        }
        let header = jsonwebtoken::decode_header(token).map_err(|_| Invalid::Forged)?;
        let kid = header.kid.as_deref().unwrap_or_default();
        if !ALGORITHMS.contains(&header.alg) || header.crit.is_some() {
            return Err(Invalid::Forged);
        }
        let named: IssuerClaim = unverified_claims(token).ok_or(Invalid::Forged)?;
        let exact = self.trusted.iter().find(|it| it.issuer == named.iss);
        let template = named.template().filter(|_| exact.is_none());
        let shared = template
            .as_ref()
            .and_then(|name| self.trusted.iter().find(|it| is_template_of(name, &it.issuer)));
        let keys =
            self.keys_with_refresh(exact.or(shared).ok_or(Invalid::Forged)?, Some(kid)).await;
        let is_of_other_tenant = template
            .as_ref()
            .zip(keys.key_issuers.get(kid))
            .is_some_and(|(any, its)| its != any && *its != named.iss);
        if keys.template != template || is_of_other_tenant {
            return Err(Invalid::Forged);
        }
        let (only, key) = keys.find(kid).ok_or(Invalid::Forged)?;
        if only.is_some_and(|only| only != header.alg) {
            return Err(Invalid::Forged);
        }
        let mut validation = Validation::new(header.alg);
        validation.leeway = LEEWAY_S;
        validation.validate_nbf = true;
        validation.set_issuer(&[&named.iss]);
        validation.set_audience(&self.audiences);
        validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        let Subject { sub, mut more } = match jsonwebtoken::decode(token, key, &validation) {
            Ok(data) => data.claims,
            Err(error) => {
                return Err(match error.kind() {
                    ErrorKind::ExpiredSignature => Invalid::Expired,
                    _ => Invalid::Forged,
                });
            }
        };
        let subject = format!("{}#{sub}", named.iss);
        if sub.is_empty() || subject.len() > SUBJECT_CHARS_MAX {
            return Err(Invalid::Forged);
        }
        if template.is_some() {
            more.insert("email_verified".to_owned(), false.into());
        }
        more.insert("sub".to_owned(), sub.into());
        Ok((ExternalUser { subject, profile: Profile::of(&more) }, more))
    }

    /// Returns the issuer's keys. Fetches them again if they are old or lack the key `kid`.
    async fn keys_with_refresh(&self, known: &Issuer, kid: Option<&str>) -> Arc<Keys> {
        let now = || Arc::clone(&known.keys.read().unwrap_or_else(PoisonError::into_inner));
        let good = |keys: &Keys| {
            let fresh = keys.read.is_some_and(|read| read.elapsed() < KEYS_AGE_MAX);
            fresh && kid.is_none_or(|kid| keys.find(kid).is_some())
        };
        if good(&now()) {
            return now();
        }
        let mut asked = known.last_fetch.lock().await;
        if good(&now()) || asked.is_some_and(|asked| asked.elapsed() < FETCH_INTERVAL_MIN) {
            return now();
        }
        *asked = Some(Instant::now());
        match self.fetch_keys(&known.issuer).await {
            Ok(keys) => {
                let mut place = known.keys.write().unwrap_or_else(PoisonError::into_inner);
                *place = Arc::new(keys);
                known.faults.succeeded(FETCHING, &known.issuer);
            }
            // The cached keys stay valid, so that an outage of the issuer does not lock its users out.
            Err(error) => known.faults.failed(FETCHING, &known.issuer, error),
        }
        now()
    }

    async fn fetch_keys(&self, issuer: &str) -> Result<Keys, String> {
        let base = issuer.trim_end_matches('/');
        let url = format!("{base}/.well-known/openid-configuration");
        let document = self.documents.get(&url).await?;
        let configuration: Configuration =
            serde_json::from_slice(&document).map_err(|error| error.to_string())?;
        let template = Some(configuration.issuer).filter(|named| named != issuer);
        if let Some(named) = template.as_ref().filter(|named| !is_template_of(named, issuer)) {
            return Err(format!(
                "the discovery document names a different issuer, {named:.200}; configure that one"
            ));
        }
        if !is_allowed_url(&configuration.jwks_uri) {
            return Err("jwks_uri is not an allowed URL".to_owned());
        }
        let endpoints = serde_json::from_slice(&document).ok().filter(Endpoints::are_allowed);
        let document = self.documents.get(&configuration.jwks_uri).await?;
        let set: JwkSet = serde_json::from_slice(&document).map_err(|error| error.to_string())?;
        let mut by_kid = BTreeMap::new();
        for jwk in set.keys.iter().take(KEYS_MAX) {
            if let Some((kid, key)) = parse_signing_jwk(jwk) {
                by_kid.insert(kid, key);
            }
        }
        let listed: Value = serde_json::from_slice(&document).unwrap_or_default();
        let limit = |key: &Value| {
            Some((key["kid"].as_str()?.to_owned(), key["issuer"].as_str()?.to_owned()))
        };
        let key_issuers = listed["keys"]
            .as_array()
            .into_iter()
            .flatten()
            .take(KEYS_MAX)
            .filter_map(limit)
            .collect();
        Ok(Keys { by_kid, template, key_issuers, endpoints, read: Some(Instant::now()) })
    }
}

/// Returns a JWK's id, algorithm and key; `None` unless it is a signing key of a supported kind.
fn parse_signing_jwk(jwk: &Jwk) -> Option<(String, (Option<Algorithm>, DecodingKey))> {
    let signs = jwk.common.public_key_use.as_ref().is_none_or(|of| *of == PublicKeyUse::Signature);
    let kid = Some(jwk.common.key_id.clone().unwrap_or_default()).filter(|_| signs)?;
    let only = match jwk.common.key_algorithm {
        Some(named) => Some(named.to_string().parse().ok()?),
        None => None,
    };
    Some((kid, (only, DecodingKey::from_jwk(jwk).ok()?)))
}

/// Decodes the claims of a token without verifying its signature.
pub fn unverified_claims<T: serde::de::DeserializeOwned>(token: &str) -> Option<T> {
    let payload = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice(&payload).ok()
}
