//! Emails by SMTP, over a pool of connections.
//!
//! lettre speaks the protocol, but its transport and pool are not used. The transport's timeout covers only the TCP
//! connect, its pool takes back a connection whose dialogue was cancelled, and its errors don't say which command failed.
//!
//! The code handles these failures:
//! - The server falls silent at any point: the attempt times out.
//! - The server stores an email, and is slow to confirm it: the attempt waits for minutes, since a repeat would be a
//!   second copy.
//! - An attempt fails or is cancelled: its connection is closed, since a late reply would be read as the next email's.
//! - The server has closed an idle connection, or allows only so many emails on one: a new connection is tried at once.

use std::error::Error as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use lettre::Address;
use lettre::message::Mailbox;
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, CertificateStore, Tls, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::{Response, Severity};
use percent_encoding::percent_decode_str;
use reqwest::Url;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::failure::Stage;
use super::mime::{self, Encoding};
use super::{Confirmation, Email, Failure, Fault, Mailer};
use crate::secret::Secret;

/// Timeout of the first part of an attempt, from the connect until the server asks for the content.
const TRY_TIME_MAX: Duration = Duration::from_secs(20);
/// Timeout of the rest. RFC 5321, section 4.5.3.2.6, asks for ten minutes.
const CONFIRMATION_TIME_MAX: Duration = Duration::from_secs(10 * 60);
/// Default limit of connections. Mail servers commonly allow a client this many.
pub const CONNECTIONS_DEFAULT: u16 = 10;
/// A connection is closed after it was unused for this long.
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);
const QUIT_TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("invalid sender {0:?}; use the form `Shop <shop@example.org>`")]
    From(String),
    #[error(
        "the mail server's address must be smtps://host, smtp://host?tls=required or smtp://host"
    )]
    Address,
    #[error("TLS can't be set up for the mail server")]
    Tls(#[from] smtp::Error),
    #[error("the SMTP password would be sent unencrypted; use smtps:// or ?tls=required")]
    PlaintextPassword,
}

/// Unused connections, each with the time of its last use. The newest is last.
type Idle = Mutex<Vec<(AsyncSmtpConnection, Instant)>>;

/// A mail server.
pub struct Smtp {
    host: String,
    port: u16,
    tls: Tls,
    /// True if emails go unencrypted after STARTTLS has failed.
    may_skip_tls: bool,
    hello: ClientId,
    credentials: Option<Credentials>,
    from: Mailbox,
    try_time_max: Duration,
    confirmation_time_max: Duration,
    connections_max: usize,
    /// One permit for each attempt that is under way.
    attempts: Arc<Semaphore>,
    idle: Arc<Idle>,
}

impl std::fmt::Debug for Smtp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Smtp").finish_non_exhaustive()
    }
}

impl Smtp {
    /// Creates a mailer. `url` is `smtps://host`, or `smtp://host?tls=required` for STARTTLS, or `smtp://host` for a
    /// server on this machine, with which STARTTLS is used if it is offered.
    ///
    /// If the URL names a user, it needs `password` or one of its own, and must require TLS. A path is the name in `EHLO`.
    pub fn new(url: &str, password: Option<&Secret>, from: &str) -> Result<Self, Error> {
        let from = mime::parse_sender(from).map_err(|_| Error::From(from.to_owned()))?;
        let url = Url::parse(url).map_err(|_| Error::Address)?;
        let host = url.host_str().ok_or(Error::Address)?.trim_matches(['[', ']']).to_owned();
        let mode = url.query_pairs().find(|(name, _)| name == "tls").map(|(_, value)| value);

        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let password = password.map(|it| it.reveal().to_owned());
        let password = password.or_else(|| url.password().map(decode));

        let parameters = || TlsParameters::new(host.clone());
        let (tls, port) = match (url.scheme(), mode.as_deref()) {
            ("smtps", _) => (Tls::Wrapper(parameters()?), smtp::SUBMISSIONS_PORT),
            ("smtp", Some("required")) => (Tls::Required(parameters()?), smtp::SUBMISSION_PORT),
            // Whoever can read the connection can also hide the offer of STARTTLS.
            ("smtp", Some("opportunistic") | None) if password.is_some() => {
                return Err(Error::PlaintextPassword);
            }
            ("smtp", Some("opportunistic")) => {
                (Tls::Opportunistic(parameters()?), smtp::SUBMISSION_PORT)
            }
            ("smtp", None) => {
                // Local relays commonly have a self-signed certificate. Refusing it would gain nothing, since whoever
                // can forge one can also hide the offer of STARTTLS (RFC 7435).
                let unverified = TlsParameters::builder(host.clone())
                    .certificate_store(CertificateStore::None)
                    .dangerous_accept_invalid_hostnames(true)
                    .dangerous_accept_invalid_certs(true);
                (Tls::Opportunistic(unverified.build()?), smtp::SMTP_PORT)
            }
            _ => return Err(Error::Address),
        };
        for (parameter, _) in url.query_pairs().filter(|(name, _)| name != "tls") {
            tracing::warn!(%parameter, "a parameter of the mail server's address is ignored; to require STARTTLS, use ?tls=required");
        }
        let asks_for_tls = url.query().is_some_and(|it| it.to_lowercase().contains("tls"));
        Ok(Self {
            may_skip_tls: !asks_for_tls,
            port: url.port().unwrap_or(port),
            host,
            tls,
            hello: match url.path().trim_matches('/') {
                "" => ClientId::default(),
                name => ClientId::Domain(name.to_owned()),
            },
            credentials: password.map(|it| Credentials::new(decode(url.username()), it)),
            from,
            try_time_max: TRY_TIME_MAX,
            confirmation_time_max: CONFIRMATION_TIME_MAX,
            connections_max: CONNECTIONS_DEFAULT.into(),
            attempts: Arc::new(Semaphore::new(CONNECTIONS_DEFAULT.into())),
            idle: Arc::default(),
        })
    }

    /// Changes the limit of connections.
    pub fn with_connections(self, connections_max: usize) -> Self {
        Self { connections_max, attempts: Arc::new(Semaphore::new(connections_max)), ..self }
    }

    /// Changes the timeouts of both parts of an attempt.
    #[doc(hidden)]
    pub fn with_timeout(self, try_time_max: Duration) -> Self {
        Self { try_time_max, confirmation_time_max: try_time_max, ..self }
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, smtp::Error> {
        let wrapper = if let Tls::Wrapper(tls) = &self.tls { Some(tls.clone()) } else { None };
        // Each address of the host gets a part of the time, so that an unreachable one doesn't hide the others.
        let (server, time_max) = ((self.host.as_str(), self.port), Some(self.try_time_max / 3));
        let open =
            |tls| AsyncSmtpConnection::connect_tokio1(server, time_max, &self.hello, tls, None);
        let mut connection = open(wrapper).await?;
        match &self.tls {
            Tls::Opportunistic(_) if !connection.can_starttls() => {}
            Tls::Opportunistic(tls) | Tls::Required(tls) => {
                match connection.starttls(tls.clone(), &self.hello).await {
                    Err(_) if self.may_skip_tls => {
                        tracing::warn!("STARTTLS with the mail server failed; sending unencrypted");
                        connection = open(None).await?;
                    }
                    started => started?,
                }
            }
            Tls::Wrapper(_) | Tls::None => {}
        }
        if let Some(credentials) = &self.credentials {
            connection.auth(DEFAULT_MECHANISMS, credentials).await?;
        }
        Ok(connection)
    }

    /// Returns a connection on which the server has accepted the sender.
    async fn begin(&self, to: &Address) -> Result<AsyncSmtpConnection, Failure> {
        let used = lock(&self.idle).pop();
        if let Some((mut connection, _)) = used
            && self.name_sender(&mut connection, to).await.is_ok()
        {
            return Ok(connection);
        }
        let mut connection =
            self.connect().await.map_err(|error| failure(Stage::Sender, &error))?;
        self.name_sender(&mut connection, to).await?;
        Ok(connection)
    }

    async fn name_sender(
        &self,
        connection: &mut AsyncSmtpConnection,
        to: &Address,
    ) -> Result<(), Failure> {
        let is_ascii = |address: &Address| address.to_string().is_ascii();
        let mut options = Vec::new();
        if !is_ascii(to) || !is_ascii(&self.from.email) {
            // Few servers accept non-ASCII addresses (RFC 6531).
            let server = connection.server_info();
            if !server.supports_feature(Extension::SmtpUtfEight) {
                let fault = if is_ascii(to) { Fault::Unavailable } else { Fault::Rejected };
                return Err(fault.because("the address needs SMTPUTF8, which the server lacks"));
            }
            options.push(MailParameter::SmtpUtfEight);
            if server.supports_feature(Extension::EightBitMime) {
                options.push(MailParameter::Body(MailBodyParameter::EightBitMime));
            }
        }
        let reply = connection.command(Mail::new(Some(self.from.email.clone()), options)).await;
        reply.map(drop).map_err(|error| failure(Stage::Sender, &error))
    }

    /// Returns a connection on which the server waits for the content. `stage` is kept current, for a caller that times
    /// out.
    async fn send_envelope(
        &self,
        to: Address,
        stage: &mut Stage,
    ) -> Result<AsyncSmtpConnection, Failure> {
        let mut connection = self.begin(&to).await?;

        *stage = Stage::Recipient;
        let reply = connection.command(Rcpt::new(to, Vec::new())).await;
        check_reply(*stage, reply, Severity::PositiveCompletion)?;

        *stage = Stage::Content;
        check_reply(*stage, connection.command(Data).await, Severity::PositiveIntermediate)?;
        Ok(connection)
    }
}

/// Sends the content of an email, and waits until the server has accepted it.
async fn send_content(
    connection: &mut AsyncSmtpConnection,
    message: Vec<u8>,
    time_max: Duration,
) -> Result<(), Failure> {
    // lettre writes and reads the reply in one call. It asks for a further part once it has written the last one, and
    // then adds only the final dot.
    let mut stage = Stage::Content;
    let end = std::iter::from_fn(|| {
        stage = Stage::Confirmation;
        None
    });
    let parts = std::iter::once(message).chain(end);
    let reply = timeout(time_max, connection.message_iter(parts)).await;

    let reply = reply.map_err(|_| stage.fault().because("no answer in time"))?;
    check_reply(stage, reply, Severity::PositiveCompletion)
}

/// Keeps a connection for the next email, and closes it if none comes.
fn keep(idle: &Arc<Idle>, connection: AsyncSmtpConnection) {
    lock(idle).push((connection, Instant::now()));
    let idle = Arc::downgrade(idle);
    tokio::spawn(async move {
        tokio::time::sleep(IDLE_TIME_MAX).await;
        let Some(idle) = idle.upgrade() else { return };
        let is_old = |(_, used): &mut (_, Instant)| used.elapsed() >= IDLE_TIME_MAX;
        let old: Vec<_> = lock(&idle).extract_if(.., is_old).collect();
        for (mut connection, _) in old {
            // The connection is closed whether or not the server answers.
            timeout(QUIT_TIME_MAX, connection.abort()).await.unwrap_or_default();
        }
    });
}

fn lock(idle: &Idle) -> MutexGuard<'_, Vec<(AsyncSmtpConnection, Instant)>> {
    idle.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Fails unless the reply is of the expected class. After a reply out of turn, the server could read an email's text as
/// commands. lettre checks this only in its own `send`.
fn check_reply(
    stage: Stage,
    reply: Result<Response, smtp::Error>,
    expected: Severity,
) -> Result<(), Failure> {
    if reply.map_err(|error| failure(stage, &error))?.code().severity != expected {
        return Err(stage.fault().because("unexpected SMTP reply"));
    }
    Ok(())
}

fn failure(stage: Stage, error: &smtp::Error) -> Failure {
    if let Some(status) = error.status() {
        let text = error.source().map(ToString::to_string).unwrap_or_default();
        return stage.failure(status.into(), &text);
    }
    stage.fault().because(if error.is_client() {
        "the mail server does not support STARTTLS or password authentication"
    } else if error.is_timeout() {
        "no answer in time"
    } else if error.is_tls() {
        "no secure connection"
    } else if error.is_response() {
        "incomplete or malformed reply"
    } else {
        "no connection"
    })
}

impl Mailer for Smtp {
    fn concurrency(&self) -> usize {
        self.connections_max
    }

    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async move {
            let confirmation = self.begin_sending(email).await?;
            confirmation.await
        })
    }

    fn begin_sending(&self, email: Email) -> BoxFuture<'_, Result<Confirmation, Failure>> {
        Box::pin(async move {
            let (to, message) = mime::encode(&self.from, &email, Encoding::SevenBit)?;
            let permit = Arc::clone(&self.attempts).acquire_owned().await;

            let mut stage = Stage::Sender;
            let envelope = Box::pin(self.send_envelope(to, &mut stage));
            let sent = timeout(self.try_time_max, envelope).await;
            let mut connection = sent.map_err(|_| stage.fault().because("no answer in time"))??;

            let (idle, time_max) = (Arc::clone(&self.idle), self.confirmation_time_max);
            let confirmation: Confirmation = Box::pin(async move {
                let _permit = permit;
                send_content(&mut connection, message, time_max).await?;
                keep(&idle, connection);
                Ok(())
            });
            Ok(confirmation)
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
        for plain in ["", "?tls=opportunistic", "?x=tls=required"] {
            let error = with(&format!("smtp://shop@mail.example{plain}")).unwrap_err();
            assert!(matches!(error, Error::PlaintextPassword));
        }
        assert_eq!(with("smtp://shop@mail.example?tls=required").unwrap().port, 587);
        let smtp = with("smtps://shop%40example.org@mail.example").unwrap();
        let login = Credentials::new("shop@example.org".to_owned(), "hidden".to_owned());
        assert_eq!((smtp.port, smtp.credentials), (465, Some(login)));
        assert!(Smtp::new("smtp://127.0.0.1", None, "Shop <shop@example.org>").is_ok());
        assert!(matches!(Smtp::new("smtp://h", None, "nobody").unwrap_err(), Error::From(_)));
        assert!(matches!(Smtp::new("http://h", None, "a@b.example").unwrap_err(), Error::Address));
    }

    /// lettre's own parser refuses these, and releases accepted them.
    #[test]
    fn url_with_unknown_parameters_or_a_fragment_is_accepted() {
        for (rest, port) in
            [("?timeout=5", 25), ("?pool=2&tls=required", 587), ("?tls=required#main", 587)]
        {
            let smtp = Smtp::new(&format!("smtp://mail.example{rest}"), None, "shop@example.org");
            assert_eq!(smtp.unwrap().port, port, "{rest}");
        }
    }
}
