//! NATS JetStream. A stream keeps its messages in one order, whatever their subjects.
//!
//! `async-nats` speaks the protocol. It is given one server at a time, so that a server which accepts connections and
//! stores nothing is left too. The JetStream API is used only if no stream matches an event, so a user needs no rights
//! but to publish and to hear the answers.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use async_nats::jetstream::context::{GetStreamByNameErrorKind, PublishError, PublishErrorKind};
use async_nats::jetstream::{self, ErrorCode, stream};
use async_nats::{ConnectOptions, HeaderMap};
use rowlock_cluster_base::socket::Server;
use tokio::sync::watch;

use super::event::MEDIA_TYPE;
use super::{Access, DeadLetter, Event, Login, Protocol};

/// Default port of NATS.
pub const PORT: u16 = 4222;
/// Timeout for one answer of JetStream.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// Number of messages that are sent before their answers are read.
const IN_FLIGHT_MAX: usize = 1_000;
/// Retention of a stream that we make: seven days, as Kafka's topics have.
const MAX_AGE: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// A stream of a NATS server, or of a cluster of them.
#[derive(Clone, Debug)]
pub struct Nats {
    pub access: Access,
    /// The server expects TLS before its greeting.
    pub tls_first: bool,
    /// The first word of all subjects, and the name of the stream that is made if there is none.
    pub topic: String,
}

#[derive(Debug)]
pub struct Connection {
    jetstream: jetstream::Context,
    /// The server's last error. It reports a missing permission this way, and never answers the request.
    complaint: watch::Receiver<String>,
}

impl Connection {
    /// Awaits `work`, unless the server reports an error first.
    async fn unless_refused<T>(&self, work: impl Future<Output = T>) -> anyhow::Result<T> {
        let mut complaint = self.complaint.clone();
        tokio::select! {
            biased;
            done = work => Ok(done),
            Ok(()) = complaint.changed() => Err(anyhow!("{}", *self.complaint.borrow())),
        }
    }
}

impl Protocol for Nats {
    type Connection = Connection;

    async fn connect(&self, server: &Server) -> anyhow::Result<Connection> {
        // A server can demand TLS that no option asked for, and the library then uses the process's provider.
        rowlock_location::install_provider();
        let mut options = match &self.access.login {
            None => ConnectOptions::new(),
            Some(login @ Login::Password { user, .. }) => {
                ConnectOptions::with_user_and_password(user.clone(), login.secret()?)
            }
            Some(login @ Login::Token(_)) => ConnectOptions::with_token(login.secret()?),
            Some(login @ Login::NKey(_)) => ConnectOptions::with_nkey(login.secret()?),
            Some(login @ Login::Credentials(_)) => {
                ConnectOptions::with_credentials(&login.secret()?)?
            }
        };
        if let Some(tls) = &self.access.tls {
            options = options.require_tls(true).tls_client_config(tls.config()?);
        }
        if self.tls_first {
            options = options.tls_first();
        }
        let (complain, complaint) = watch::channel(String::new());
        let options = options.event_callback(move |event| {
            if let async_nats::Event::ServerError(error) = event {
                complain.send_replace(error.to_string());
            }
            std::future::ready(())
        });
        // Without a limit, the library would go on reconnecting after the connection is dropped.
        let options = options.name("rowlock").ignore_discovered_servers().max_reconnects(1);
        let client = Box::pin(options.connect(format!("nats://{server}"))).await;
        let mut jetstream = jetstream::new(client.map_err(|error| anyhow!("{error}"))?);
        jetstream.set_timeout(ANSWER_TIME_MAX);
        Ok(Connection { jetstream, complaint })
    }

    async fn store(
        &self,
        connection: &mut Connection,
        events: &[Event],
    ) -> anyhow::Result<Vec<DeadLetter>> {
        let mut refused = Vec::new();
        for wave in waves(events) {
            let homeless = self.send(connection, wave, &mut refused).await?;
            let Some(first) = homeless.first() else { continue };
            let made = connection.unless_refused(Box::pin(self.ensure_stream(connection))).await;
            made.flatten().with_context(|| self.no_stream(first))?;
            if let Some(first) = self.send(connection, homeless, &mut refused).await?.first() {
                bail!(self.no_stream(first));
            }
        }
        Ok(refused)
    }
}

impl Nats {
    fn subject(&self, event: &Event) -> String {
        format!("{}.{}.{}", self.topic, event.kind, event.event_id())
    }

    fn no_stream(&self, event: &Event) -> String {
        format!("no stream matches {}: create one for {}.>", self.subject(event), self.topic)
    }

    /// Makes a stream, unless one takes some of our subjects.
    async fn ensure_stream(&self, connection: &Connection) -> anyhow::Result<()> {
        let subjects = format!("{}.>", self.topic);
        match connection.jetstream.stream_by_subject(subjects.clone()).await {
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == GetStreamByNameErrorKind::NotFound => {}
            Err(error) => bail!("look up the stream (JetStream must be enabled): {error}"),
        }
        let stream = stream::Config {
            name: self.topic.clone(),
            subjects: vec![subjects],
            storage: stream::StorageType::File,
            num_replicas: 1,
            max_age: MAX_AGE,
            ..stream::Config::default()
        };
        let made = connection.jetstream.create_stream(stream).await;
        made.map(|_| ()).map_err(|error| anyhow!("create the stream: {error}"))
    }

    /// Stores events that may come in any order. Returns those that no stream matches.
    async fn send<'a>(
        &self,
        connection: &Connection,
        events: Vec<&'a Event>,
        refused: &mut Vec<DeadLetter>,
    ) -> anyhow::Result<Vec<&'a Event>> {
        let mut homeless = Vec::new();
        // The library waits once 5,000 answers are outstanding, and they are read only after the part is sent.
        for part in events.chunks(IN_FLIGHT_MAX) {
            let mut waiting = Vec::with_capacity(part.len());
            for &event in part {
                let mut headers = HeaderMap::new();
                // NATS drops repeats within the whole stream, which several clusters may share.
                headers.insert("Nats-Msg-Id", event.unique_id());
                headers.insert("Content-Type", MEDIA_TYPE);
                let (subject, body) = (self.subject(event), event.to_json()?.into());
                let sent = connection.jetstream.publish_with_headers(subject, headers, body).await;
                waiting.push((event, sent));
            }
            for (event, sent) in waiting {
                match connection.unless_refused(async { sent?.await }).await? {
                    Ok(_) => {}
                    Err(error) if error.kind() == PublishErrorKind::StreamNotFound => {
                        homeless.push(event);
                    }
                    Err(error) if is_too_long(&error) => {
                        refused
                            .push(DeadLetter { reason: error.to_string(), event: event.clone() });
                    }
                    Err(error) => bail!("store {} at {}: {error}", event.id, self.subject(event)),
                }
            }
        }
        Ok(homeless)
    }
}

/// Returns true if a message is beyond the server's limit, or the stream's.
fn is_too_long(error: &PublishError) -> bool {
    let refusal = error.source().and_then(|source| source.downcast_ref::<jetstream::Error>());
    error.kind() == PublishErrorKind::MaxPayloadExceeded
        || refusal.is_some_and(|it| it.error_code() == ErrorCode::STREAM_MESSAGE_EXCEEDS_MAXIMUM)
}

/// Splits events into parts that are sent one after the other. A message can be lost with its connection while a later
/// one is stored, which would change their order. So no part has two events with the same subject.
pub fn waves(events: &[Event]) -> Vec<Vec<&Event>> {
    let mut waves: Vec<Vec<&Event>> = Vec::new();
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    for event in events {
        let nth = seen.entry(&event.subject).or_default();
        if *nth == waves.len() {
            waves.push(Vec::new());
        }
        waves[*nth].push(event);
        *nth += 1;
    }
    waves
}
