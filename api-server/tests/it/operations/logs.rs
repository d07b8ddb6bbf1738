//! Confidential data of users is in no log: not passwords, tokens, codes, card numbers or names.

use std::io::Write;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use api_app::tokens::Role;
use axum::http::Method;
use serde_json::Value;
use tracing_subscriber::fmt::MakeWriter;

use crate::harness::Server;
use crate::route_cases::route_cases;
use crate::support::transcript::Call;
use crate::world::World;

const PASSWORD: &str = "opensesame-4711-of-nobody-else";
const CARDS: [&str; 3] = ["4242424242424242", "4242 4242 4242 4242", "5555-5555-5555-4444"];

/// Everything that is logged on this thread, at every level.
#[derive(Clone, Default)]
pub(crate) struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = Self;
    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

impl Log {
    /// Also keeps a second subscriber, which writes nothing: with a single one the library caches for each log line
    /// whether the first thread to reach it was interested, and other tests run on other threads.
    pub(crate) fn keep(&self) -> (tracing::Dispatch, tracing::subscriber::DefaultGuard) {
        let other = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::TRACE)
            .with_writer(std::io::sink)
            .finish();
        let other = tracing::Dispatch::new(other);
        let subscriber = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::TRACE)
            .with_ansi(false)
            .with_writer(self.clone())
            .finish();
        (other, tracing::subscriber::set_default(subscriber))
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.lock().unwrap()).into_owned()
    }
}

/// Counts the strings and numbers in a value.
fn leaves(value: &Value) -> usize {
    match value {
        Value::Object(members) => members.values().map(leaves).sum(),
        Value::Array(items) => items.iter().map(leaves).sum(),
        Value::String(_) | Value::Number(_) => 1,
        Value::Null | Value::Bool(_) => 0,
    }
}

/// Replaces one of the strings and numbers in `value`, the one with number `at`, by `secret`.
fn plant(value: &mut Value, at: &mut usize, secret: &str) {
    match value {
        Value::Object(members) => members.values_mut().for_each(|it| plant(it, at, secret)),
        Value::Array(items) => items.iter_mut().for_each(|it| plant(it, at, secret)),
        Value::String(_) | Value::Number(_) => {
            if *at == 0 {
                *value = Value::String(secret.to_owned());
            }
            *at = at.wrapping_sub(1);
        }
        Value::Null | Value::Bool(_) => {}
    }
}

async fn send(server: &Server, method: Method, path: &str, token: &str, body: Option<Value>) {
    let mut call = Call::new(method, "/api/v1", path, token)
        .key(PASSWORD)
        .header("x-request-id", CARDS[0])
        .header("cookie", &format!("rowlock_session={PASSWORD}"))
        .header("user-agent", CARDS[1]);
    if let Some(body) = body {
        call = call.json(&body);
    }
    // A problem may say which field is wrong, and never what was in it, if that is a secret.
    check!(server.send_call(call).await => lacks CARDS, header["x-request-id"] lacks CARDS);
}

#[tokio::test]
async fn no_secret_and_no_card_number_is_ever_logged() {
    let log = Log::default();
    let _kept = log.keep();
    let world = World::new().await;
    let server = &world.server;
    let tokens = [server.token("alice", Role::Customer), server.token("admin", Role::Admin)];
    let secrets = || CARDS.into_iter().chain([PASSWORD]);
    for ask in route_cases() {
        let path = ask.path_in(&world);
        for token in &tokens {
            for secret in secrets() {
                let body = ask.body_in(&world);
                let count = body.as_ref().map_or(0, leaves);
                for at in (0..count).filter(|_| token == &tokens[0] || secret == PASSWORD) {
                    let mut body = body.clone().unwrap();
                    plant(&mut body, &mut at.clone(), secret);
                    send(server, ask.method.clone(), &path, token, Some(body)).await;
                }
                let in_path = secret.replace(' ', "%20");
                let bare = format!("{path}?q={in_path}&cursor={in_path}&{in_path}=1");
                send(server, ask.method.clone(), &bare, token, body.clone()).await;
                if let Some(id) = path.split('/').nth(2).filter(|id| id.contains('-')) {
                    let path = path.replace(id, &in_path);
                    send(server, ask.method.clone(), &path, token, body.clone()).await;
                }
                send(server, ask.method.clone(), &path, secret, body).await;
            }
        }
        // Also sent unchanged, so that the logs of a valid request are checked too.
        send(server, ask.method.clone(), &path, &tokens[1], ask.body_in(&world)).await;
    }
    server.cluster.faults.down.store(true, Ordering::SeqCst);
    for ask in route_cases() {
        let path = ask.path_in(&world);
        send(server, ask.method.clone(), &path, &tokens[1], ask.body_in(&world)).await;
    }
    let logged = log.text();
    check!(logged => has ["request", "/api/v1/bookings/{bookingId}/payment", "the cluster can't answer"]);
    let signature = |token: &String| token.rsplit('.').next().unwrap().to_owned();
    let kept_secret = secrets()
        .map(str::to_owned)
        .chain(["correct horse", "ann@example.org", "fan-1", "fan-2"].map(str::to_owned))
        .chain(tokens.iter().map(signature))
        .chain([world.code.clone()]);
    for secret in kept_secret {
        let line = logged.lines().find(|line| line.contains(&secret));
        assert_eq!(line, None, "{secret} was logged");
    }
    let ledger = std::fs::read_to_string(server.ledger()).unwrap();
    for secret in secrets() {
        assert!(!ledger.contains(secret), "{secret} is in the provider's books");
    }
}
