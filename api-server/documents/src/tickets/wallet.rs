//! Tickets for Google Wallet: a link by which a phone saves the ticket.
//!
//! Browsers truncate long links, so a link contains only the ticket's id, signed by the organiser's service account
//! (RS256). The ticket itself is created at Google beforehand. There an event is a *class* and a ticket an *object*,
//! and their ids are the organiser's issuer number followed by our own id. A transferred ticket gets a new object.
//! After an event has changed, the next link updates its class, and with that the tickets already saved on phones.

use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

use api_base::outbound::{self, Outbound};
use api_base::secret::Secret;
use axum::http::{Method, Request, StatusCode, header};
use bytes::Bytes;
use http_body_util::Full;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rowlock_proto::shard::hash64;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::pass_period::PassPeriod;
use super::printed::PrintedTicket;

const SAVE_URL: &str = "https://pay.google.com/gp/v/save/";
const API_URL: &str = "https://walletobjects.googleapis.com/walletobjects/v1";
const SCOPE: &str = "https://www.googleapis.com/auth/wallet_object.issuer";
const ISSUER_DIGITS_MAX: usize = 32;
const CALL_TIME_MAX: Duration = Duration::from_secs(7);
/// Requested lifetime of an access token. The token is renewed `TOKEN_SPARE_S` seconds before it expires.
const TOKEN_S: u64 = 3_600;
const TOKEN_SPARE_S: u64 = 60;
/// Largest number of events whose classes are cached.
const CLASSES_MAX: usize = 1_000;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to read the service account's key file")]
    Read(#[from] std::io::Error),
    #[error("the service account's key file is not a Google Cloud JSON key")]
    Format(#[from] serde_json::Error),
    #[error("the service account's private key is invalid")]
    Key(#[from] jsonwebtoken::errors::Error),
    #[error("the Google Wallet issuer ID must be a number such as 3388000000012345678")]
    Issuer,
    #[error("the request to Google Wallet failed: {0}")]
    NoResponse(#[from] outbound::Error),
    #[error("Google Wallet returned {status} for {method} {what}")]
    Refused { method: Method, what: &'static str, status: StatusCode },
}

/// The fields that we use from the key file of a Google service account.
#[derive(Deserialize)]
struct ServiceAccount {
    client_email: String,
    private_key_id: String,
    private_key: String,
    #[serde(default = "token_uri")]
    token_uri: String,
}

fn token_uri() -> String {
    "https://oauth2.googleapis.com/token".to_owned()
}

#[derive(Deserialize)]
struct Token {
    access_token: Secret,
    expires_in: u64,
}

/// Creates Google Wallet passes, and signs the links that save them.
pub struct Wallet {
    key: EncodingKey,
    key_id: String,
    account: String,
    issuer: String,
    /// Public address of this server.
    origin: String,
    http: Outbound,
    token_url: String,
    api_url: String,
    /// Google's cached access token, and the time at which it must be renewed.
    token: Mutex<Option<(Secret, Instant)>>,
    classes: Mutex<HashMap<String, Value>>,
}

impl std::fmt::Debug for Wallet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Wallet").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

/// The data for a wallet pass: a ticket's printed texts, its event and its version.
#[derive(Debug)]
pub struct PassDetails<'a> {
    pub event: String,
    pub period: PassPeriod,
    /// True if the pass is for certain days or dates, and not for one whole event.
    pub has_own_days: bool,
    pub version: u32,
    pub printed: &'a PrintedTicket,
}

fn localized(text: &str) -> Value {
    json!({"defaultValue": {"language": "en-US", "value": text}})
}

impl Wallet {
    pub fn open(file: &Path, issuer: &str, origin: &str) -> Result<Self, Error> {
        Self::new(&std::fs::read_to_string(file)?, issuer, origin, API_URL)
    }

    /// Like [`Self::open`], but takes the contents of the key file and the base URL of Google's API.
    #[doc(hidden)]
    pub fn new(account: &str, issuer: &str, origin: &str, api_url: &str) -> Result<Self, Error> {
        let digits = issuer.bytes().all(|byte| byte.is_ascii_digit());
        if issuer.is_empty() || issuer.len() > ISSUER_DIGITS_MAX || !digits {
            return Err(Error::Issuer);
        }
        let account: ServiceAccount = serde_json::from_str(account)?;
        let urls = [api_url, &account.token_uri];
        Ok(Self {
            key: EncodingKey::from_rsa_pem(account.private_key.as_bytes())?,
            key_id: account.private_key_id,
            account: account.client_email,
            issuer: issuer.to_owned(),
            origin: origin.to_owned(),
            http: Outbound::new(urls.iter().any(|url| url.starts_with("https:")))?,
            api_url: api_url.to_owned(),
            token_url: account.token_uri,
            token: Mutex::default(),
            classes: Mutex::default(),
        })
    }

    fn sign_jwt(&self, claims: &Value) -> Result<String, Error> {
        let header = Header { kid: Some(self.key_id.clone()), ..Header::new(Algorithm::RS256) };
        Ok(jsonwebtoken::encode(&header, claims, &self.key)?)
    }

    /// Creates the ticket at Google, and returns the link that saves it to a wallet.
    pub async fn link(&self, details: &PassDetails<'_>, now_s: u64) -> Result<String, Error> {
        let class = self.class_json(details);
        let object = self.object_json(details);
        self.put_class(&class, now_s).await?;
        let made = self.call(Method::POST, "eventTicketObject", "", &object, now_s).await?;
        // 409 Conflict is not an error: it means that the object was created for an earlier link.
        check_status(&Method::POST, "eventTicketObject", made, &[StatusCode::CONFLICT])?;
        let token = self.sign_jwt(&json!({
            "iss": self.account,
            "aud": "google",
            "typ": "savetowallet",
            "iat": now_s,
            "origins": [self.origin],
            "payload": {"eventTicketObjects": [{"id": object["id"]}]},
        }))?;
        Ok(format!("{SAVE_URL}{token}"))
    }

    /// Creates the event's class at Google, or updates it.
    async fn put_class(&self, class: &Value, now_s: u64) -> Result<(), Error> {
        const WHAT: &str = "eventTicketClass";
        let id = class["id"].as_str().unwrap_or_default();
        if self.classes.lock().await.get(id) == Some(class) {
            return Ok(());
        }
        let made = self.call(Method::POST, WHAT, "", class, now_s).await?;
        check_status(&Method::POST, WHAT, made, &[StatusCode::CONFLICT])?;
        if made == StatusCode::CONFLICT {
            let changed = self.call(Method::PATCH, WHAT, id, class, now_s).await?;
            check_status(&Method::PATCH, WHAT, changed, &[])?;
        }
        let mut classes = self.classes.lock().await;
        if classes.len() >= CLASSES_MAX {
            classes.clear();
        }
        classes.insert(id.to_owned(), class.clone());
        Ok(())
    }

    async fn call(
        &self,
        method: Method,
        what: &str,
        id: &str,
        body: &Value,
        now_s: u64,
    ) -> Result<StatusCode, Error> {
        let token = self.access_token(now_s).await?;
        let slash = if id.is_empty() { "" } else { "/" };
        let request = Request::builder()
            .method(method)
            .uri(format!("{}/{what}{slash}{id}", self.api_url))
            .header(header::AUTHORIZATION, format!("Bearer {}", token.reveal()))
            .header(header::CONTENT_TYPE, "application/json")
            .body(Full::new(Bytes::from(body.to_string())));
        let (status, _) = self.http.send(map_build_error(request)?, CALL_TIME_MAX).await?;
        if status == StatusCode::UNAUTHORIZED {
            *self.token.lock().await = None;
        }
        Ok(status)
    }

    /// Returns the cached access token, or fetches a new one with the service account's key (RFC 7523).
    async fn access_token(&self, now_s: u64) -> Result<Secret, Error> {
        let mut cached = self.token.lock().await;
        if let Some((token, until)) = &*cached
            && Instant::now() < *until
        {
            return Ok(token.clone());
        }
        let assertion = self.sign_jwt(&json!({
            "iss": self.account,
            "scope": SCOPE,
            "aud": self.token_url,
            "iat": now_s,
            "exp": now_s + TOKEN_S,
        }))?;
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
            .append_pair("assertion", &assertion)
            .finish();
        let request = Request::post(&self.token_url)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from(form)));
        let (status, body) = self.http.send(map_build_error(request)?, CALL_TIME_MAX).await?;
        check_status(&Method::POST, "token", status, &[])?;
        let token: Token = serde_json::from_slice(&body)?;
        let good_for = Duration::from_secs(token.expires_in.saturating_sub(TOKEN_SPARE_S));
        *cached = Some((token.access_token.clone(), Instant::now() + good_for));
        Ok(token.access_token)
    }

    /// Google keeps dates in the class, so each ticket type with days has a class of its own.
    fn class_id(&self, details: &PassDetails<'_>) -> String {
        let id = format!("{}.{}", self.issuer, details.event);
        if details.has_own_days {
            format!("{id}.{:016x}", hash64(details.printed.ticket_type.as_bytes()))
        } else {
            id
        }
    }

    fn class_json(&self, details: &PassDetails<'_>) -> Value {
        let printed = details.printed;
        let mut dates = json!({"start": details.period.starts});
        if let Some(ends) = &details.period.ends {
            dates["end"] = json!(ends);
        }
        json!({
            "id": self.class_id(details),
            "issuerName": "Rowlock",
            "reviewStatus": "UNDER_REVIEW",
            "eventName": localized(&printed.event),
            "venue": {"name": localized(&printed.venue), "address": localized(&printed.city)},
            "dateTime": dates,
        })
    }

    fn object_json(&self, details: &PassDetails<'_>) -> Value {
        let printed = details.printed;
        let mut seat = json!({"section": localized(&printed.section)});
        if !printed.row.is_empty() {
            seat["row"] = localized(&printed.row);
        }
        if !printed.seat.is_empty() {
            seat["seat"] = localized(&printed.seat);
        }
        let mut object = json!({
            "id": format!("{}.{}.{}", self.issuer, printed.ticket, details.version),
            "classId": self.class_id(details),
            "state": "ACTIVE",
            "ticketNumber": printed.ticket,
            "reservationInfo": {"confirmationCode": printed.reference},
            "seatInfo": seat,
            "barcode": {
                "type": "QR_CODE",
                "value": printed.code,
                "alternateText": printed.reference,
            },
        });
        if !printed.condition.is_empty() {
            object["textModulesData"] =
                json!([{"header": printed.ticket_type, "body": printed.condition}]);
        }
        object
    }
}

fn map_build_error(
    request: Result<Request<Full<Bytes>>, axum::http::Error>,
) -> Result<Request<Full<Bytes>>, Error> {
    request.map_err(|error| Error::NoResponse(outbound::Error::Unreachable(error.to_string())))
}

/// Returns an error unless `status` is a success or one of `others`.
fn check_status(
    method: &Method,
    what: &'static str,
    status: StatusCode,
    others: &[StatusCode],
) -> Result<(), Error> {
    if status.is_success() || others.contains(&status) {
        return Ok(());
    }
    Err(Error::Refused { method: method.clone(), what, status })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Key that was generated for the tests.
    const KEY: &str = include_str!("../../../tests/fixtures/wallet-test-key.pem");

    #[test]
    fn invalid_key_file_or_issuer_is_refused() {
        let open = |account: &Value, issuer| {
            Wallet::new(&account.to_string(), issuer, "https://shop.example", "http://127.0.0.1")
        };
        let account = |key| {
            json!({"client_email": "a", "private_key_id": "b", "private_key": key,
                "token_uri": "http://127.0.0.1"})
        };
        assert!(matches!(open(&json!({}), "1").unwrap_err(), Error::Format(_)));
        assert!(matches!(open(&account(KEY), "shop").unwrap_err(), Error::Issuer));
        assert!(matches!(open(&account("c"), "1").unwrap_err(), Error::Key(_)));
        open(&account(KEY), "1").unwrap();
    }
}
