//! NATS JetStream. A stream keeps its messages in one order, whatever their subjects.
//!
//! Messages are sent as requests; the answer says that the message is stored. The protocol is a few lines of text
//! (docs.nats.io, "Client Protocol").

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::time::{Instant, timeout};

use super::event::MEDIA_TYPE;
use super::{Access, Broker, DeadLetter, Event};
use crate::socket::{Duplex, Server, Socket};

/// Default port of NATS.
pub const PORT: u16 = 4222;
/// Timeout for storing events.
const TIME_MAX: Duration = Duration::from_secs(30);
/// Age from which an idle connection is opened again: servers drop clients that don't answer their pings for some
/// minutes.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// Retention of a stream that we make: seven days, as Kafka's topics have.
const MAX_AGE_NS: u64 = 7 * 24 * 60 * 60 * 1_000_000_000;
/// "message size exceeds maximum allowed": the stream's own limit.
const TOO_LONG: u32 = 10_054;
/// An answer is a line of JSON, or a list of streams.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A stream of a NATS server, or of a cluster of them.
#[derive(Debug)]
pub struct Nats {
    servers: Vec<Server>,
    access: Access,
    /// The first word of all subjects, and the name of the stream that is made if there is none.
    topic: String,
    connection: Option<Connection>,
}

impl Nats {
    pub const fn new(servers: Vec<Server>, access: Access, topic: String) -> Self {
        Self { servers, access, topic, connection: None }
    }

    /// Asks one server after the other.
    async fn connect(&self) -> anyhow::Result<Connection> {
        let mut last = None;
        for server in &self.servers {
            match Connection::open(server, &self.access).await {
                Ok(mut connection) => {
                    connection.find_stream(&self.topic).await?;
                    return Ok(connection);
                }
                Err(error) => last = Some(error),
            }
        }
        Err(last.context("no server is named")?)
    }

    async fn store_all(&mut self, events: &[Event]) -> anyhow::Result<Vec<DeadLetter>> {
        // The connection is put back only after success: after an error or a cancelled call, it may be in the middle
        // of a message.
        let mut connection = match self.connection.take() {
            Some(connection) if connection.used.elapsed() < IDLE_MAX => connection,
            Some(_) | None => self.connect().await?,
        };
        let mut refused = Vec::new();
        for wave in waves(events) {
            refused.extend(connection.send(&self.topic, wave).await?);
        }
        connection.used = Instant::now();
        self.connection = Some(connection);
        Ok(refused)
    }
}

impl Broker for Nats {
    fn store<'a>(
        &'a mut self,
        events: &'a [Event],
    ) -> BoxFuture<'a, anyhow::Result<Vec<DeadLetter>>> {
        async { timeout(TIME_MAX, self.store_all(events)).await.context("NATS does not answer")? }
            .boxed()
    }
}

/// Splits events into parts that are sent one after the other. A message can be lost with its connection while a later
/// one is stored, which would change their order. So no part has two events with the same subject.
fn waves(events: &[Event]) -> Vec<Vec<&Event>> {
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

/// A server's information about itself.
#[derive(Debug, Deserialize)]
struct Info {
    max_payload: usize,
    #[serde(default)]
    tls_required: bool,
}

#[derive(Debug, Serialize)]
struct Connect<'a> {
    name: &'a str,
    lang: &'a str,
    version: &'a str,
    protocol: u8,
    verbose: bool,
    pedantic: bool,
    headers: bool,
    no_responders: bool,
    tls_required: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pass: Option<&'a str>,
}

/// JetStream's answer to any request.
#[derive(Debug, Deserialize)]
struct Answer {
    error: Option<Refusal>,
    #[serde(default)]
    streams: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
struct Refusal {
    #[serde(default)]
    err_code: u32,
    #[serde(default)]
    description: String,
}

struct Connection {
    socket: Socket,
    max_payload: usize,
    /// Prefix of the subjects for answers; the number of the request follows it.
    inbox: String,
    next: u64,
    used: Instant,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("next", &self.next).finish_non_exhaustive()
    }
}

impl Connection {
    async fn open(server: &Server, access: &Access) -> anyhow::Result<Self> {
        let mut plain = BufStream::new(server.connect().await?);
        let mut line = String::new();
        plain.read_line(&mut line).await?;
        let info = line.strip_prefix("INFO ").context("this is no NATS server")?;
        let info: Info =
            serde_json::from_str(info).context("read what the server says of itself")?;
        // The server says nothing more until the client has introduced itself.
        let plain = plain.into_inner();
        let tls_required = access.tls || info.tls_required;
        let socket: Box<dyn Duplex> =
            if tls_required { server.secure(plain).await? } else { Box::new(plain) };
        let inbox = format!("_INBOX.{:032x}", rand::random::<u128>());
        let (max_payload, used) = (info.max_payload, Instant::now());
        let socket = BufStream::new(socket);
        let mut connection = Self { socket, max_payload, inbox, next: 0, used };
        let login = access.login.as_ref();
        let connect = serde_json::to_string(&Connect {
            name: "rowlock",
            lang: "rust",
            version: env!("CARGO_PKG_VERSION"),
            protocol: 1,
            verbose: false,
            pedantic: false,
            headers: true,
            no_responders: true,
            tls_required,
            user: login.map(|(name, _)| name.as_str()),
            pass: login.map(|(_, password)| password.as_str()),
        })?;
        let hello = format!("CONNECT {connect}\r\nSUB {}.* 1\r\nPING\r\n", connection.inbox);
        connection.socket.write_all(hello.as_bytes()).await?;
        connection.socket.flush().await?;
        connection.welcomed().await.context("log in to NATS")?;
        Ok(connection)
    }

    /// Waits for the answer to the first ping, which shows that the server has accepted the login.
    async fn welcomed(&mut self) -> anyhow::Result<()> {
        loop {
            let mut line = String::new();
            if self.socket.read_line(&mut line).await? == 0 {
                bail!("the server closed the connection");
            }
            if let Some(error) = line.strip_prefix("-ERR") {
                bail!("the server says {}", error.trim());
            }
            if line.starts_with("PONG") {
                return Ok(());
            }
        }
    }

    /// Makes a stream if none takes our subjects.
    async fn find_stream(&mut self, topic: &str) -> anyhow::Result<()> {
        let subjects = format!("{topic}.>");
        let found = self.ask("$JS.API.STREAM.NAMES", &json!({"subject": subjects})).await;
        let found = found.context("look for a stream (is JetStream on?)")?;
        if found.streams.is_some_and(|streams| !streams.is_empty()) {
            return Ok(());
        }
        let stream = json!({"name": topic, "subjects": [subjects], "retention": "limits", "storage": "file",
            "num_replicas": 1, "max_age": MAX_AGE_NS});
        let made = self.ask(&format!("$JS.API.STREAM.CREATE.{topic}"), &stream).await;
        made.context("create a stream").map(|_| ())
    }

    async fn ask(&mut self, subject: &str, request: &serde_json::Value) -> anyhow::Result<Answer> {
        let number = self.request(subject, "", request.to_string().as_bytes()).await?;
        self.socket.flush().await?;
        loop {
            let (of, answer) = self.answer().await?;
            match answer.error {
                _ if of != number => {}
                Some(refusal) => bail!("{} ({})", refusal.description, refusal.err_code),
                None => return Ok(answer),
            }
        }
    }

    /// Stores events that may come in any order.
    async fn send(&mut self, topic: &str, events: Vec<&Event>) -> anyhow::Result<Vec<DeadLetter>> {
        let (mut refused, mut waiting) = (Vec::new(), BTreeMap::new());
        let dead = |event: &Event, reason| DeadLetter { reason, event: event.clone() };
        for event in events {
            let subject = format!("{topic}.{}.{}", event.kind, event.event_id());
            let (id, body) = (&event.id, event.to_json()?);
            let head =
                format!("NATS/1.0\r\nNats-Msg-Id: {id}\r\nContent-Type: {MEDIA_TYPE}\r\n\r\n");
            let len = head.len() + body.len();
            if len > self.max_payload {
                let reason = format!(
                    "{len} bytes are more than the {} that the server takes",
                    self.max_payload
                );
                refused.push(dead(event, reason));
                continue;
            }
            waiting.insert(self.request(&subject, &head, &body).await?, event);
        }
        self.socket.flush().await?;
        while !waiting.is_empty() {
            let (number, answer) = self.answer().await?;
            let Some(event) = waiting.remove(&number) else { continue };
            match answer.error {
                None => {}
                Some(refusal) if refusal.err_code == TOO_LONG => {
                    refused.push(dead(event, refusal.description));
                }
                Some(refusal) => {
                    bail!(
                        "NATS does not store {}: {} ({})",
                        event.id,
                        refusal.description,
                        refusal.err_code
                    );
                }
            }
        }
        Ok(refused)
    }

    /// Sends a request, and gives the number that its answer will have.
    async fn request(&mut self, subject: &str, head: &str, body: &[u8]) -> anyhow::Result<u64> {
        let (number, inbox) = (self.next, &self.inbox);
        self.next += 1;
        let len = head.len() + body.len();
        let line = match head.len() {
            0 => format!("PUB {subject} {inbox}.{number} {len}\r\n"),
            head => format!("HPUB {subject} {inbox}.{number} {head} {len}\r\n"),
        };
        for part in [line.as_bytes(), head.as_bytes(), body, b"\r\n"] {
            self.socket.write_all(part).await?;
        }
        Ok(number)
    }

    /// The next answer, and the number of its request.
    async fn answer(&mut self) -> anyhow::Result<(u64, Answer)> {
        loop {
            let mut line = String::new();
            if self.socket.read_line(&mut line).await? == 0 {
                bail!("the server closed the connection");
            }
            let words: Vec<&str> = line.split_ascii_whitespace().collect();
            match words[..] {
                ["PING"] => {
                    self.socket.write_all(b"PONG\r\n").await?;
                    self.socket.flush().await?;
                }
                ["-ERR", ..] => bail!("NATS says {}", line.trim_start_matches("-ERR").trim()),
                ["MSG" | "HMSG", subject, .., len] => {
                    let number =
                        subject.rsplit_once('.').and_then(|(_, number)| number.parse().ok());
                    let (number, len) =
                        (number.context("an answer to nothing")?, len.parse::<usize>()?);
                    if len > ANSWER_BYTES_MAX {
                        bail!("an answer of {len} bytes");
                    }
                    let mut body = vec![0; len + 2];
                    self.socket.read_exact(&mut body).await?;
                    if words[0] == "HMSG" {
                        // Only the server itself answers with a status, when nobody listens to the subject.
                        bail!("no stream takes the subject");
                    }
                    let answer = serde_json::from_slice(&body[..len]);
                    return Ok((number, answer.context("read an answer of NATS")?));
                }
                // Greetings, and news of other servers.
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_of_one_booking_are_never_in_flight_together() {
        let event = |id: &str, subject: &str| -> Event {
            let json_event = json!({"specversion": "1.0", "id": id, "source": "", "type": "", "subject": subject,
                "time": "", "datacontenttype": "", "sequence": "", "data": {}});
            serde_json::from_value(json_event).unwrap()
        };
        let of = [("1", "a"), ("2", "b"), ("3", "a"), ("4", "a"), ("5", "b")];
        let events = of.map(|(id, subject)| event(id, subject));
        let ids = |wave: Vec<&Event>| wave.iter().map(|it| it.id.clone()).collect::<String>();
        let waves: Vec<String> = waves(&events).into_iter().map(ids).collect();
        assert_eq!(waves, ["12", "35", "4"]);
    }
}
