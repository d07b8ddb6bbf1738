//! Letters by SMTP.
//!
//! The code handles these failures:
//! - The server takes nobody's letters: it is down, full, or knows us by another password. The letter is tried
//!   again for a few minutes and then given back, and comes again with whatever it was sent for.
//! - It does not take this one now: its domain has no name server, its mailbox is full. That holds up nobody
//!   else's: the letter is put aside and tried for an hour, as long as the links in it are good.
//! - So many are aside that it can't be their addresses. Then it is the server, as above.
//! - It never will take it: it is given up.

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

/// Timeout of one try, with the whole dialogue.
const TRY_TIME_MAX: Duration = Duration::from_secs(20);
/// Pauses between tries while the server takes nobody's letters.
const PAUSES: [Duration; 4] = [
    Duration::from_secs(1),
    Duration::from_secs(5),
    Duration::from_secs(30),
    Duration::from_secs(120),
];
/// Pauses before each try of a letter that was put aside.
const DEFERRED_PAUSES: [Duration; 6] = [
    Duration::from_secs(5),
    Duration::from_secs(60),
    Duration::from_secs(5 * 60),
    Duration::from_secs(10 * 60),
    Duration::from_secs(20 * 60),
    Duration::from_secs(25 * 60),
];
/// Limit of letters that are put aside at once.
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

/// Reason why a letter was not accepted. The server's own words are not kept: they repeat the address, and errors end
/// up in logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Failure {
    #[error("the mail server never takes this letter ({0})")]
    Permanent(Cause),
    #[error("the mail server does not take this letter now ({0})")]
    Temporary(Cause),
    #[error("the mail server takes no letters now ({0})")]
    Server(Cause),
}

/// Outcome of an attempt, without the server's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Cause {
    #[error("status {0}")]
    Status(u16),
    #[error("no answer in time")]
    Timeout,
    #[error("no secure connection")]
    Tls,
    #[error("it lacks what the letter needs")]
    Unsupported,
    #[error("it was not understood")]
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
        let answer = Cause::of(error);
        let Cause::Status(status) = answer else {
            // Few servers accept addresses in all scripts (RFC 6531). A letter without any answer may have been
            // accepted, and a duplicate does no harm.
            let odd = answer == Cause::Unsupported && !address.is_ascii();
            return if odd { Self::Permanent(answer) } else { Self::Server(answer) };
        };
        let words = error.source().map(ToString::to_string).unwrap_or_default();
        match (status, status_subject(&words)) {
            // The server rejects our login, or the address that letters are from.
            (530 | 534 | 535 | 538, _) => Self::Server(answer),
            _ if is_about_sender(&words) => Self::Server(answer),
            // Forbidden for now: somebody may still set it right, here or there.
            (500.., Some(7)) => Self::Temporary(answer),
            (500.., _) => Self::Permanent(answer),
            // Enhanced status codes say whose fault it is, if the server sends them.
            (_, Some(1 | 2)) => Self::Temporary(answer),
            (_, Some(3)) | (421 | 432 | 452 | 454, _) => Self::Server(answer),
            (_, _) => Self::Temporary(answer),
        }
    }
}

/// The second number of a status such as 4.1.2, which says what it is about (RFC 3463): 1 an address, 2 a
/// mailbox, 3 the mail system, 7 what is allowed.
fn status_subject(words: &str) -> Option<u8> {
    let (class, rest) = words.split_once('.')?;
    let (subject, _) = rest.split_once('.')?;
    if matches!(class, "4" | "5") { subject.parse().ok() } else { None }
}

/// Returns true if a status is about the address that all our letters are from.
fn is_about_sender(words: &str) -> bool {
    let status = words.split_whitespace().next();
    matches!(status, Some("4.1.7" | "4.1.8" | "5.1.7" | "5.1.8"))
}

impl Smtp {
    /// `url` is `smtps://host`, or `smtp://host?tls=required` for STARTTLS, or `smtp://host` for a server
    /// on this machine; with a user in it a password is needed.
    pub fn new(url: &str, password: Option<&Secret>, from: &str) -> Result<Self, Error> {
        let from = from.parse().map_err(|_| Error::From(from.to_owned()))?;
        let mut builder = AsyncSmtpTransport::<Tokio1Executor>::from_url(url)?;
        if let Some(password) = password {
            if url.starts_with("smtp://") && !url.contains("tls=required") {
                return Err(Error::PlaintextPassword);
            }
            builder =
                builder.credentials(Credentials::new(user_of(url), password.reveal().to_owned()));
        }
        let transport = builder.timeout(Some(TRY_TIME_MAX)).build();
        let aside = Arc::new(Semaphore::new(DEFERRED_MAX));
        Ok(Self {
            transport,
            from,
            pauses: &PAUSES,
            deferred_pauses: &DEFERRED_PAUSES,
            deferred: aside,
        })
    }

    /// Removes the pauses between tries.
    #[doc(hidden)]
    pub fn without_pauses(self) -> Self {
        Self { pauses: &[Duration::ZERO; 4], deferred_pauses: &[Duration::ZERO; 6], ..self }
    }

    fn message(&self, letter: &Email, to: &Address) -> std::io::Result<Message> {
        let to = Mailbox::new(None, to.clone());
        let message = Message::builder().from(self.from.clone()).to(to).subject(&letter.subject);
        let message = match &letter.dedup_key {
            Some(name) => message.message_id(Some(format!("<{name}@rowlock>"))),
            None => message,
        };
        let message = message.header(ContentType::TEXT_PLAIN);
        message
            .body(letter.text.clone())
            .map_err(|_| permanent_error("the letter can't be written"))
    }

    /// Keeps trying a letter that the server does not accept now. Returns false if too many letters wait already.
    fn defer(&self, message: &Message, address: &str) -> bool {
        let Ok(place) = Arc::clone(&self.deferred).try_acquire_owned() else { return false };
        let (transport, pauses) = (self.transport.clone(), self.deferred_pauses);
        let (message, address) = (message.clone(), address.to_owned());
        tokio::spawn(async move {
            for pause in pauses {
                tokio::time::sleep(*pause).await;
                match try_once(&transport, &message, &address).await {
                    Ok(()) => return drop(place),
                    Err(Failure::Permanent(_)) => break,
                    Err(Failure::Temporary(_) | Failure::Server(_)) => {}
                }
            }
            // Never to whom.
            tracing::warn!("a letter that was put aside is given up");
            drop(place);
        });
        true
    }
}

/// Parses an address without a display name, as accounts have them. The domain is written in ASCII, which every mail
/// server accepts.
fn address(text: &str) -> Option<Address> {
    // Accounts could once be made with brackets around the address.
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
fn user_of(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let user = rest.split_once('@').map_or("", |(user, _)| user);
    let user = user.split(':').next().unwrap_or("");
    percent_decode_str(user).decode_utf8_lossy().into_owned()
}

impl Mailer for Smtp {
    fn send(&self, letter: Email) -> BoxFuture<'_, std::io::Result<()>> {
        Box::pin(async move {
            let to = address(&letter.to).ok_or_else(|| permanent_error("the address is none"))?;
            let message = self.message(&letter, &to)?;
            let mut pauses = self.pauses.iter();
            loop {
                let trouble = match try_once(&self.transport, &message, to.as_ref()).await {
                    Ok(()) => return Ok(()),
                    Err(trouble) => trouble,
                };
                match trouble {
                    Failure::Permanent(_) => return Err(permanent_error(trouble)),
                    Failure::Temporary(_) if self.defer(&message, to.as_ref()) => {
                        tracing::info!(%trouble, "a letter is put aside");
                        return Ok(());
                    }
                    Failure::Temporary(_) | Failure::Server(_) => {}
                }
                let Some(pause) = pauses.next() else { return Err(std::io::Error::other(trouble)) };
                tracing::debug!(%trouble, "a letter is tried again");
                tokio::time::sleep(*pause).await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_goes_over_no_open_line() {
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
        assert_eq!(user_of("smtps://shop%40example.org@mail.example:465"), "shop@example.org");
        assert_eq!(user_of("smtps://shop+a=b@mail.example"), "shop+a=b");
        assert_eq!(user_of("smtps://mail.example"), "");
    }

    #[test]
    fn a_letter_goes_to_the_address_that_was_checked() {
        let read = |text| address(text).map(|address| address.to_string());
        assert_eq!(read("ann@example.org").as_deref(), Some("ann@example.org"));
        assert_eq!(read("<ann@example.org>").as_deref(), Some("ann@example.org"));
        assert_eq!(read("ann@bücher.example").as_deref(), Some("ann@xn--bcher-kva.example"));
        assert_eq!(read("x<bea@example.org>"), None);
        assert_eq!(read("Bea <bea@example.org>"), None);
    }

    #[test]
    fn a_status_says_what_it_is_about() {
        assert_eq!(status_subject("4.1.2 <x@y.example>: Domain not found"), Some(1));
        assert_eq!(status_subject("5.7.8 Error: authentication failed"), Some(7));
        for plain in ["not now", "", "mail.example.org says no", "4.x.2", "4. no"] {
            assert_eq!(status_subject(plain), None, "{plain}");
        }
    }
}
