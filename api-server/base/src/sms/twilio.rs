//! Sends SMS messages by Twilio, or by a service with the same API.
//!
//! Twilio has no idempotency keys, so every attempt, even the first, begins by listing the recent messages to the
//! number. A message that was sent already is recognised by the link at its end. That covers a lost response, and a
//! server that died after sending. The same list enforces the number's daily limit across all servers.
//!
//! A message that the provider is still working on may be missing from that list. So a slow answer is awaited for
//! minutes, in the background, where later messages don't wait for it.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{Method, Request, StatusCode, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use serde::Deserialize;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use super::{Error, Sms, SmsSender};
use crate::outbound::Outbound;
use crate::secret::Secret;
use crate::time;

pub const TWILIO_URL: &str = "https://api.twilio.com";
const VERSION: &str = "2010-04-01";
/// Prefix of senders that are a pool of numbers (messaging services).
const SERVICE_PREFIX: &str = "MG";
/// Number of latest messages to a number that are checked.
const RECENT_MESSAGES_MAX: u32 = 50;
/// Limit of messages to a number in a day: it guards against SMS pumping fraud.
const DAY_MAX: usize = 20;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const LIST_TIME_MAX: Duration = Duration::from_secs(10);
const CREATE_TIME_MAX: Duration = Duration::from_secs(2 * 60);
/// A message moves to the background if the provider has not answered after this time.
const FOREGROUND_TIME_MAX: Duration = Duration::from_secs(2);
/// Limit of messages in the background, each of which has a connection. Beyond it, callers wait.
const BACKGROUND_MAX: usize = 64;
/// Pauses between tries.
const PAUSES: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(5), Duration::from_secs(30)];

#[derive(Clone, Debug)]
pub struct Config {
    pub url: String,
    /// Twilio's id of the account, which is also the user name.
    pub account: String,
    pub token: Secret,
    /// The sender: a phone number, a name, or the id of a messaging service.
    pub from: String,
}

#[derive(Clone, Debug)]
pub struct Twilio {
    outbound: Outbound,
    messages: String,
    authorization: Secret,
    from: String,
    /// Prefixes of the phone numbers that may get messages; empty means all numbers.
    countries: Vec<String>,
    pauses: &'static [Duration],
    background: Arc<Semaphore>,
}

/// Twilio's record of a message that was sent.
#[derive(Deserialize)]
struct Sent {
    #[serde(default)]
    body: Option<String>,
    #[serde(default)]
    date_created: Option<String>,
}

impl Sent {
    /// Returns true if the message was sent within a day, or at an unknown time.
    fn is_within_last_day(&self, now_ms: u64) -> bool {
        let at_ms = self.date_created.as_deref().and_then(time::parse_rfc2822);
        at_ms.is_none_or(|at_ms| now_ms.saturating_sub(at_ms) < DAY_MS)
    }
}

#[derive(Deserialize)]
struct Page {
    messages: Vec<Sent>,
}

/// Twilio's error response.
#[derive(Default, Deserialize)]
struct ErrorBody {
    #[serde(default)]
    code: Option<u32>,
}

impl Twilio {
    /// Creates a sender. Fails if the URL uses HTTPS and this machine has no root certificates.
    pub fn new(config: Config) -> std::io::Result<Self> {
        let Config { url, account, token, from } = config;
        let base = url.trim_end_matches('/');
        let pair = STANDARD.encode(format!("{account}:{}", token.reveal()));
        Ok(Self {
            outbound: Outbound::new(base.starts_with("https://"))?,
            messages: format!("{base}/{VERSION}/Accounts/{account}/Messages.json"),
            authorization: Secret::new(format!("Basic {pair}")),
            from,
            countries: Vec::new(),
            pauses: &PAUSES,
            background: Arc::new(Semaphore::new(BACKGROUND_MAX)),
        })
    }

    /// Restricts sending to numbers with one of these prefixes, such as `+46`, since some countries are expensive.
    #[must_use]
    pub fn with_countries(self, countries: Vec<String>) -> Self {
        Self { countries, ..self }
    }

    /// Removes the pauses between tries.
    #[doc(hidden)]
    pub fn without_pauses(self) -> Self {
        Self { pauses: &[Duration::ZERO; 3], ..self }
    }

    async fn call(
        &self,
        method: Method,
        url: &str,
        form: String,
        time_max: Duration,
    ) -> Result<(StatusCode, Bytes), Error> {
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header(header::AUTHORIZATION, self.authorization.reveal())
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::from(form));
        let request = request.map_err(|error| Error::Refused(error.to_string()))?;
        let answer = self.outbound.send(request, time_max).await;
        let (status, body) = answer.map_err(|error| Error::Temporary(error.to_string()))?;
        if status.is_success() {
            return Ok((status, body));
        }
        // Only the error's code is kept, since its text may contain the phone number.
        let error_body: ErrorBody = serde_json::from_slice(&body).unwrap_or_default();
        let summary = format!("{}, code {}", status.as_u16(), error_body.code.unwrap_or(0));
        let is_about_us = [
            StatusCode::UNAUTHORIZED,
            StatusCode::FORBIDDEN,
            StatusCode::REQUEST_TIMEOUT,
            StatusCode::TOO_MANY_REQUESTS,
        ];
        // Authentication and rate limit errors count as temporary, so that messages are still sent once a wrong token
        // is corrected.
        Err(if status.is_client_error() && !is_about_us.contains(&status) {
            Error::Refused(summary)
        } else {
            Error::Temporary(summary)
        })
    }

    /// Returns true if this message was sent already. Otherwise fails if the number has reached its daily limit.
    async fn was_sent(&self, sms: &Sms) -> Result<bool, Error> {
        let query = form_urlencoded::Serializer::new(String::new())
            .append_pair("To", &sms.to)
            .append_pair("PageSize", &RECENT_MESSAGES_MAX.to_string())
            .finish();
        let url = format!("{}?{query}", self.messages);
        let (_, body) = self.call(Method::GET, &url, String::new(), LIST_TIME_MAX).await?;
        // The parse error is dropped, as it may contain a phone number.
        let page: Page = serde_json::from_slice(&body)
            .map_err(|_| Error::Temporary("the list of messages can't be read".to_owned()))?;
        let ends = |sent: &Sent| sent.body.as_ref().is_some_and(|body| body.ends_with(&sms.link));
        if page.messages.iter().any(ends) {
            return Ok(true);
        }
        let now_ms = time::now_ms();
        let today = page.messages.iter().filter(|sent| sent.is_within_last_day(now_ms)).count();
        if today < DAY_MAX { Ok(false) } else { Err(Error::DailyLimit) }
    }

    /// Notifies `is_slow` if the provider has the message, and takes long to answer.
    async fn try_once(&self, sms: &Sms, is_slow: &Notify) -> Result<(), Error> {
        if self.was_sent(sms).await? {
            return Ok(());
        }
        let is_service = self.from.starts_with(SERVICE_PREFIX);
        let sender = if is_service { "MessagingServiceSid" } else { "From" };
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("To", &sms.to)
            .append_pair(sender, &self.from)
            .append_pair("Body", &format!("{} {}", sms.text, sms.link))
            .finish();

        let mut create = Box::pin(self.call(Method::POST, &self.messages, form, CREATE_TIME_MAX));
        if let Ok(answer) = timeout(FOREGROUND_TIME_MAX, &mut create).await {
            return answer.map(drop);
        }
        is_slow.notify_one();
        create.await.map(drop)
    }

    async fn send_with_retries(self, sms: Sms, is_slow: Arc<Notify>) -> Result<(), Error> {
        let mut pauses = self.pauses.iter();
        loop {
            let error = match self.try_once(&sms, &is_slow).await {
                Err(error @ Error::Temporary(_)) => error,
                done => return done,
            };
            let Some(pause) = pauses.next() else { return Err(error) };
            tracing::debug!(%error, "retrying an SMS");
            tokio::time::sleep(*pause).await;
        }
    }
}

impl SmsSender for Twilio {
    fn send(&self, sms: Sms) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let is_served = |country: &String| sms.to.starts_with(country.as_str());
            if !self.countries.is_empty() && !self.countries.iter().any(is_served) {
                return Err(Error::Refused(
                    "the number's country is not in --sms-countries".to_owned(),
                ));
            }

            let is_slow = Arc::new(Notify::new());
            let mut sending = Box::pin(self.clone().send_with_retries(sms, Arc::clone(&is_slow)));
            let place_in_background = async {
                is_slow.notified().await;
                Arc::clone(&self.background).acquire_owned().await
            };
            let permit = tokio::select! {
                biased;
                sent = &mut sending => return sent,
                permit = place_in_background => permit,
            };

            tokio::spawn(async move {
                let _permit = permit;
                if let Err(error) = sending.await {
                    tracing::warn!(%error, "an SMS was dropped");
                }
            });
            Ok(())
        })
    }
}
