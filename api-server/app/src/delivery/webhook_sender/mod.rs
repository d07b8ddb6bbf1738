//! Calls endpoints and signs the messages, as Standard Webhooks 1.0 says:
//!
//! ```text
//! webhook-id: msg_3_70001
//! webhook-timestamp: 1800000000
//! webhook-signature: v1,<base64 of HMAC-SHA256(secret, "msg_3_70001.1800000000." + body)> v1,…
//! ```
//!
//! No secret is stored: each is derived from a key of the servers, the endpoint and a number. A message has a
//! signature for each valid secret, so a receiver needs to know only one of them.

pub mod message;

use std::collections::BTreeMap;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::outbound::Outbound;
use api_base::problem::Problem;
use api_base::time;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ed25519_dalek::SigningKey;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{HeaderMap, Request, Uri, header};
use http_body_util::Full;
use rowlock_client::types::OrganisationId;
use rowlock_client::webhooks::Endpoint;
use sha2::Sha256;

use self::message::Message;

const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// The longest pause that an endpoint can ask for.
pub const RETRY_AFTER_S_MAX: u64 = 24 * 60 * 60;
/// Largest number of endpoints whose `Retry-After` is remembered.
const PAUSES_MAX: usize = 4_096;
const URL_BYTES_MAX: usize = 1_024;
const SECRET_PREFIX: &str = "whsec_";

/// An organisation's endpoint.
#[derive(Clone, Debug)]
pub struct Target {
    pub organisation: OrganisationId,
    pub webhook: u128,
    pub endpoint: Endpoint,
}

/// Calls endpoints.
pub struct Sender {
    keys: Vec<[u8; 32]>,
    outbound: Outbound,
    allow_http: bool,
    /// If set, messages are written here, and no endpoint is called.
    directory: Option<PathBuf>,
    /// Times before which endpoints have asked not to be called (`Retry-After`), by organisation and number.
    /// `webhooks::pauses` passes them on to the other servers.
    pauses: Mutex<BTreeMap<(OrganisationId, u128), u64>>,
}

impl std::fmt::Debug for Sender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sender").field("clear", &self.allow_http).finish_non_exhaustive()
    }
}

pub fn hmac_sha256(key: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("a key may have any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}

impl Sender {
    /// Creates a sender. New secrets are derived from the first of `keys`; secrets derived from the other keys stay
    /// valid. With `allow_http`, endpoints without TLS are called too.
    pub fn new(keys: &[SigningKey], outbound: Outbound, allow_http: bool) -> Self {
        let keys = keys.iter().map(SigningKey::to_bytes).collect();
        Self { keys, outbound, allow_http, directory: None, pauses: Mutex::default() }
    }

    /// Makes the sender write each message to a file instead. Creates the directory, for this user alone.
    pub fn writing_to(self, directory: PathBuf) -> std::io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        Ok(Self { directory: Some(directory), ..self })
    }

    /// Validates a webhook URL. DNS is resolved at delivery, not here.
    pub fn check(&self, url: &str) -> Result<(), Problem> {
        let refused = |what: &str| Err(Problem::field("url", what));
        if url.len() > URL_BYTES_MAX {
            return refused("must be at most 1024 bytes long");
        }
        let Ok(uri) = url.parse::<Uri>() else { return refused("must be a valid URL") };
        let (scheme, host) = (uri.scheme_str().unwrap_or(""), uri.host().unwrap_or(""));
        if scheme != "https" && !(self.allow_http && scheme == "http") {
            return refused("must begin with https://");
        }
        // Endpoints authenticate us by the signature, so a URL must not contain credentials.
        if host.is_empty() || uri.authority().is_some_and(|it| it.as_str().contains('@')) {
            return refused("must have a host name, and no user name or password");
        }
        if self.outbound.can_call_host(host) { Ok(()) } else { refused("must be a public address") }
    }

    fn secret(key: &[u8; 32], target: &Target, number: u128) -> [u8; 32] {
        let (organisation, webhook) =
            (target.organisation.to_bytes(), target.webhook.to_be_bytes());
        hmac_sha256(key, &[b"rowlock webhook:", &organisation, &webhook, &number.to_be_bytes()])
    }

    /// Returns the endpoint's newest secret in the Standard Webhooks format: `whsec_` and base64.
    pub fn secret_text(&self, target: &Target) -> Option<String> {
        let (number, _) = target.endpoint.secrets.last()?;
        let secret = Self::secret(self.keys.first()?, target, *number);
        Some(format!("{SECRET_PREFIX}{}", STANDARD.encode(secret)))
    }

    pub fn signature_header(&self, target: &Target, message: &Message, at_s: u64) -> String {
        let at = at_s.to_string();
        let is_valid = |(_, until_ms): &&(u128, u64)| *until_ms == 0 || *until_ms > at_s * 1_000;
        let mut signatures = Vec::new();
        for (number, _) in target.endpoint.secrets.iter().rev().filter(is_valid) {
            for key in &self.keys {
                let secret = Self::secret(key, target, *number);
                let parts = [message.id.as_str(), ".", &at, ".", &message.body].map(str::as_bytes);
                signatures.push(format!("v1,{}", STANDARD.encode(hmac_sha256(&secret, &parts))));
            }
        }
        signatures.join(" ")
    }

    fn lock_pauses(&self) -> MutexGuard<'_, BTreeMap<(OrganisationId, u128), u64>> {
        self.pauses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_pause(&self, target: &Target, pause_s: Option<u64>) {
        let (name, mut pauses) = ((target.organisation, target.webhook), self.lock_pauses());
        match pause_s {
            Some(pause_s) => {
                if pauses.len() >= PAUSES_MAX {
                    pauses.clear();
                }
                pauses.insert(name, time::now_ms().saturating_add(pause_s * 1_000));
            }
            None => drop(pauses.remove(&name)),
        }
    }

    /// Returns the time until which the endpoint has asked not to be called; 0 if it has not asked.
    pub(crate) fn paused_until_ms(&self, target: &Target) -> u64 {
        self.lock_pauses().get(&(target.organisation, target.webhook)).copied().unwrap_or(0)
    }

    /// Sends a signed message to the endpoint. Returns the HTTP status, or 0 if there was no response.
    pub async fn send(&self, target: &Target, message: &Message) -> u32 {
        let at_s = time::now_ms() / 1_000;
        let request = Request::post(&target.endpoint.url)
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, "Rowlock")
            .header("webhook-id", &message.id)
            .header("webhook-timestamp", at_s)
            .header("webhook-signature", self.signature_header(target, message, at_s))
            .body(Full::from(message.body.clone()));
        let Ok(request) = request else { return 0 };
        if let Some(directory) = &self.directory {
            let file = directory.join(format!("{}-{:032x}.json", message.id, target.webhook));
            let written =
                write_file(&file, &target.endpoint.url, request.headers(), &message.body).await;
            return written
                .inspect_err(|error| tracing::warn!(%error, "writing to --webhook-dir failed"))
                .map_or(0, |()| 202);
        }
        match self.outbound.exchange(request, CALL_TIME_MAX).await {
            Ok(answer) => {
                self.record_pause(target, parse_retry_after_s(answer.headers(), at_s));
                answer.status().as_u16().into()
            }
            Err(error) => {
                tracing::debug!(organisation = %target.organisation, %error, "calling a webhook failed");
                0
            }
        }
    }
}

/// The body stays a string, since the signature covers its bytes.
async fn write_file(
    file: &Path,
    url: &str,
    headers: &HeaderMap,
    body: &str,
) -> std::io::Result<()> {
    let headers: BTreeMap<_, _> =
        headers.iter().map(|(name, it)| (name.as_str(), it.to_str().ok())).collect();
    let text = format!("{:#}\n", serde_json::json!({"url": url, "headers": headers, "body": body}));
    let part = file.with_extension("part");
    tokio::fs::write(&part, text).await?;
    tokio::fs::rename(part, file).await
}

/// Returns the pause that `Retry-After` asks for, as seconds or a date.
pub fn parse_retry_after_s(headers: &HeaderMap, now_s: u64) -> Option<u64> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    let date = || jiff::fmt::rfc2822::parse(text).ok();
    let until = || u64::try_from(date()?.timestamp().as_second()).ok();
    let pause_s = text.parse().ok().or_else(|| Some(until()?.saturating_sub(now_s)))?;
    Some(pause_s.min(RETRY_AFTER_S_MAX))
}
