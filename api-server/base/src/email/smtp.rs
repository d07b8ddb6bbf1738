//! Emails by SMTP.
//!
//! The code handles these failures:
//! - The server accepts no email (it is down, full, or rejects our password): the email is retried for a few minutes.
//!   Then the error goes to the caller, which may send it again.
//! - The server defers one email (unknown domain, full mailbox): it is retried in the background for an hour, the
//!   lifetime of its links, and delays no other email.
//! - Too many emails are deferred: that counts as a server failure, as above.
//! - The server rejects an email permanently: it is dropped.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use lettre::message::header::ContentType;
use lettre::message::{Mailbox, Message};
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::Credentials;
use lettre::{Address, AsyncSmtpTransport, AsyncTransport, Tokio1Executor};
use percent_encoding::percent_decode_str;
use tokio::sync::Semaphore;

use super::{Email, Mailer};
use crate::secret::Secret;

/// Timeout of one attempt, which covers the whole SMTP dialogue.
const TRY_TIME_MAX: Duration = Duration::from_secs(20);
/// Pauses between tries while the server accepts no email.
const PAUSES: [Duration; 4] = [
    Duration::from_secs(1),
    Duration::from_secs(5),
    Duration::from_secs(30),
    Duration::from_secs(120),
];
/// Pauses before each try of an email that was deferred.
const DEFERRED_PAUSES: [Duration; 6] = [
    Duration::from_secs(5),
    Duration::from_secs(60),
    Duration::from_secs(5 * 60),
    Duration::from_secs(10 * 60),
    Duration::from_secs(20 * 60),
    Duration::from_secs(25 * 60),
];
/// Largest number of emails that may be deferred at the same time.
const DEFERRED_MAX: usize = 1_024;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is no sender such as `Shop <shop@example.org>`")]
    From(String),
    #[error("the address of the mail server can't be read")]
    Address(#[from] smtp::Error),
    #[error("a password would go over the network as it is: use smtps:// or ?tls=required")]
    PlaintextPassword,
}

/// A mail server.
pub struct Smtp {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
    pauses: &'static [Duration],
    deferred_pauses: &'static [Duration],
    deferred: Arc<Semaphore>,
}

impl std::fmt::Debug for Smtp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Smtp").finish_non_exhaustive()
    }
}

/// Reason why an email was not accepted. The server's reply text is not kept: it repeats the address, and errors end up
/// in logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Failure {
    #[error("the mail server rejected this email ({0})")]
    Permanent(Cause),
    #[error("the mail server deferred this email ({0})")]
    Temporary(Cause),
    #[error("the mail server accepts no email now ({0})")]
    Server(Cause),
}

/// Outcome of an attempt, without the server's reply text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Cause {
    #[error("status {0}")]
    Status(u16),
    #[error("no answer in time")]
    Timeout,
    #[error("no secure connection")]
    Tls,
    #[error("a required SMTP extension is missing")]
    Unsupported,
    #[error("malformed reply")]
    Unreadable,
    #[error("no connection")]
    Unreachable,
}

impl Cause {
    fn of(error: &smtp::Error) -> Self {
        if let Some(status) = error.status() {
            Self::Status(status.into())
        } else if error.is_client() {
            Self::Unsupported
        } else if error.is_timeout() {
            Self::Timeout
        } else if error.is_tls() {
            Self::Tls
        } else if error.is_response() {
            Self::Unreadable
        } else {
            Self::Unreachable
        }
    }
}

impl Failure {
    fn of(error: &smtp::Error, address: &str) -> Self {
        let cause = Cause::of(error);
        let Cause::Status(status) = cause else {
            // Few servers accept non-ASCII addresses (RFC 6531), so that failure is permanent. Other failures without a
            // status are retried: the email may have been accepted, but a duplicate does no harm.
            let odd = cause == Cause::Unsupported && !address.is_ascii();
            return if odd { Self::Permanent(cause) } else { Self::Server(cause) };
        };
        let reply_text = error.source().map(ToString::to_string).unwrap_or_default();
        match (status, status_subject(&reply_text)) {
            // The server rejects our login or our sender address.
            (530 | 534 | 535 | 538, _) => Self::Server(cause),
            _ if is_about_sender(&reply_text) => Self::Server(cause),
            // A policy rejection, which an operator on either side may still fix.
            (500.., Some(7)) => Self::Temporary(cause),
            (500.., _) => Self::Permanent(cause),
            // An enhanced status code, if present, shows whether the problem is with the recipient or with the server.
            (_, Some(1 | 2)) => Self::Temporary(cause),
            (_, Some(3)) | (421 | 432 | 452 | 454, _) => Self::Server(cause),
            (_, _) => Self::Temporary(cause),
        }
    }
}

/// Returns the second number of an enhanced status code such as 4.1.2 (RFC 3463), which names the subject of the
/// failure: 1 an address, 2 a mailbox, 3 the mail system, 7 security or policy.
fn status_subject(reply_text: &str) -> Option<u8> {
    let (class, rest) = reply_text.split_once('.')?;
    let (subject, _) = rest.split_once('.')?;
    if matches!(class, "4" | "5") { subject.parse().ok() } else { None }
}

/// Returns true if the reply's enhanced status code is about the sender address.
fn is_about_sender(reply_text: &str) -> bool {
    let status = reply_text.split_whitespace().next();
    matches!(status, Some("4.1.7" | "4.1.8" | "5.1.7" | "5.1.8"))
}

impl Smtp {
    /// Creates a mailer. `url` is `smtps://host`, or `smtp://host?tls=required` for STARTTLS, or `smtp://host` for a
    /// server on this machine. If the URL names a user, `password` is needed.
    pub fn new(url: &str, password: Option<&Secret>, from: &str) -> Result<Self, Error> {
        let from = from.parse().map_err(|_| Error::From(from.to_owned()))?;
        let mut builder = AsyncSmtpTransport::<Tokio1Executor>::from_url(url)?;
        if let Some(password) = password {
            if url.starts_with("smtp://") && !url.contains("tls=required") {
                return Err(Error::PlaintextPassword);
            }
            builder = builder
                .credentials(Credentials::new(user_in_url(url), password.reveal().to_owned()));
        }
        let transport = builder.timeout(Some(TRY_TIME_MAX)).build();
        let deferred = Arc::new(Semaphore::new(DEFERRED_MAX));
        Ok(Self { transport, from, pauses: &PAUSES, deferred_pauses: &DEFERRED_PAUSES, deferred })
    }

    /// Removes the pauses between tries.
    #[doc(hidden)]
    pub fn without_pauses(self) -> Self {
        Self { pauses: &[Duration::ZERO; 4], deferred_pauses: &[Duration::ZERO; 6], ..self }
    }

    fn build_message(&self, email: &Email, to: &Address) -> std::io::Result<Message> {
        let to = Mailbox::new(None, to.clone());
        let message = Message::builder().from(self.from.clone()).to(to).subject(&email.subject);
        let message = match &email.dedup_key {
            Some(name) => message.message_id(Some(format!("<{name}@rowlock>"))),
            None => message,
        };
        let message = message.header(ContentType::TEXT_PLAIN);
        message.body(email.text.clone()).map_err(|_| permanent_error("the email can't be encoded"))
    }

    /// Retries a deferred email in the background. Returns false if too many emails are deferred already.
    fn defer(&self, message: &Message, address: &str) -> bool {
        let Ok(permit) = Arc::clone(&self.deferred).try_acquire_owned() else { return false };
        let (transport, pauses) = (self.transport.clone(), self.deferred_pauses);
        let (message, address) = (message.clone(), address.to_owned());
        tokio::spawn(async move {
            for pause in pauses {
                tokio::time::sleep(*pause).await;
                match try_once(&transport, &message, &address).await {
                    Ok(()) => return drop(permit),
                    Err(Failure::Permanent(_)) => break,
                    Err(Failure::Temporary(_) | Failure::Server(_)) => {}
                }
            }
            // Never log the recipient.
            tracing::warn!("a deferred email was dropped");
            drop(permit);
        });
        true
    }
}

/// Parses an address without a display name, as accounts have them. The domain is written in ASCII, which every mail
/// server accepts.
fn parse_address(text: &str) -> Option<Address> {
    // Older accounts may have angle brackets around their address.
    let bare = text.strip_prefix('<').and_then(|rest| rest.strip_suffix('>')).unwrap_or(text);
    let address: Address = bare.parse().ok()?;
    let domain = idna::domain_to_ascii(address.domain()).ok()?;
    Address::new(address.user(), domain).ok()
}

async fn try_once(
    transport: &AsyncSmtpTransport<Tokio1Executor>,
    message: &Message,
    address: &str,
) -> Result<(), Failure> {
    let sent = transport.send(message.clone()).await;
    sent.map(drop).map_err(|error| Failure::of(&error, address))
}

fn permanent_error(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> std::io::Error {
    std::io::Error::new(std::io::ErrorKind::InvalidInput, error)
}

/// Returns the user in the mail server's URL, decoded.
fn user_in_url(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let user = rest.split_once('@').map_or("", |(user, _)| user);
    let user = user.split(':').next().unwrap_or("");
    percent_decode_str(user).decode_utf8_lossy().into_owned()
}

impl Mailer for Smtp {
    fn send(&self, email: Email) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(async move {
            let to = parse_address(&email.to)
                .ok_or_else(|| permanent_error("invalid recipient address"))?;
            let message = self.build_message(&email, &to)?;
            let mut pauses = self.pauses.iter();
            loop {
                let failure = match try_once(&self.transport, &message, to.as_ref()).await {
                    Ok(()) => return Ok(()),
                    Err(failure) => failure,
                };
                match failure {
                    Failure::Permanent(_) => return Err(permanent_error(failure)),
                    Failure::Temporary(_) if self.defer(&message, to.as_ref()) => {
                        tracing::info!(%failure, "an email was deferred");
                        return Ok(());
                    }
                    Failure::Temporary(_) | Failure::Server(_) => {}
                }
                let Some(pause) = pauses.next() else { return Err(std::io::Error::other(failure)) };
                tracing::debug!(%failure, "retrying an email");
                tokio::time::sleep(*pause).await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_requires_tls() {
        let secret = Secret::new("hidden");
        let with = |url: &str| Smtp::new(url, Some(&secret), "Shop <shop@example.org>");
        assert!(matches!(with("smtp://shop@mail.example").unwrap_err(), Error::PlaintextPassword));
        assert!(with("smtps://shop@mail.example").is_ok());
        assert!(with("smtp://shop@mail.example?tls=required").is_ok());
        assert!(Smtp::new("smtp://127.0.0.1", None, "Shop <shop@example.org>").is_ok());
        assert!(matches!(Smtp::new("smtp://h", None, "nobody").unwrap_err(), Error::From(_)));
        assert!(matches!(
            Smtp::new("http://h", None, "a@b.example").unwrap_err(),
            Error::Address(_)
        ));
        assert_eq!(user_in_url("smtps://shop%40example.org@mail.example:465"), "shop@example.org");
        assert_eq!(user_in_url("smtps://shop+a=b@mail.example"), "shop+a=b");
        assert_eq!(user_in_url("smtps://mail.example"), "");
    }

    #[test]
    fn recipient_is_parsed_as_a_bare_ascii_address() {
        let read = |text| parse_address(text).map(|address| address.to_string());
        assert_eq!(read("ann@example.org").as_deref(), Some("ann@example.org"));
        assert_eq!(read("<ann@example.org>").as_deref(), Some("ann@example.org"));
        assert_eq!(read("ann@bücher.example").as_deref(), Some("ann@xn--bcher-kva.example"));
        assert_eq!(read("x<bea@example.org>"), None);
        assert_eq!(read("Bea <bea@example.org>"), None);
    }

    #[test]
    fn subject_is_parsed_from_an_enhanced_status_code() {
        assert_eq!(status_subject("4.1.2 <x@y.example>: Domain not found"), Some(1));
        assert_eq!(status_subject("5.7.8 Error: authentication failed"), Some(7));
        for plain in ["not now", "", "mail.example.org says no", "4.x.2", "4. no"] {
            assert_eq!(status_subject(plain), None, "{plain}");
        }
    }
}
