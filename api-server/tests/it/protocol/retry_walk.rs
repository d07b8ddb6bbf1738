//! Every changing operation of the OpenAPI document is done, undone, and repeated under its key (P4).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use axum::http::Method;
use rowlock_client::CLUSTER;
use rowlock_client::risk::Reason;
use rowlock_core::RecordKey;
use serde_json::Value;

use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server};
use crate::route_cases::{RouteCase, route_cases};
use crate::support::brands::halves;
use crate::world::World;

/// The lines of a case, each as its first word and the rest.
type Lines = Vec<(&'static str, &'static str)>;

fn retry_cases() -> Vec<(&'static str, Lines)> {
    let mut cases: Vec<(_, Lines)> = Vec::new();
    let lines = include_str!("retry_cases.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("  ") {
            Some(line) => cases.last_mut().unwrap().1.push(line.split_once(' ').expect(line)),
            None => cases.push((line, Vec::new())),
        }
    }
    cases
}

#[test]
fn every_changing_operation_has_a_retry_case_or_a_reason() {
    let mut cases = BTreeMap::from_iter(retry_cases());
    let mut missing = BTreeSet::new();
    for (path, operations) in api_routes::openapi()["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap().iter().filter(|it| it.0 != "get")
        {
            let name = format!("{} {path}", method.to_uppercase());
            let lines = cases.remove(name.as_str()).unwrap_or_default();
            match lines.last() {
                Some(("exempt", _)) => {}
                Some(("undo" | "final", _)) => {
                    let takes_key = operation["parameters"].to_string().contains("Idempotency-Key");
                    assert!(takes_key, "{name} takes no key");
                }
                _ => _ = missing.insert(name),
            }
        }
    }
    assert!(missing.is_empty(), "add these to retry_cases.txt: {missing:?}");
    assert!(cases.is_empty(), "these are no operations: {:?}", cases.keys());
}

#[derive(Debug)]
struct Request {
    caller: String,
    method: Method,
    path: String,
    body: Option<String>,
}

impl Request {
    async fn send(&self, server: &Server, key: &str) -> Reply {
        let Self { caller, method, path, body } = self;
        let token = if caller.contains('.') { caller.clone() } else { server.token_of(caller) };
        if body.as_deref() == Some("picture") {
            let picture = halves(64, 64, image::ImageFormat::Png);
            return http!(server, bearer(token) (method.clone()) "{path}" key key raw picture);
        }
        server.call_with_text(method.clone(), path, &token, key, body.clone()).await
    }
}

/// One case in a world of its own.
struct Run<'a> {
    world: &'a World,
    route: &'a RouteCase,
    lines: &'a Lines,
    variables: BTreeMap<String, String>,
}

impl<'a> Run<'a> {
    async fn new(world: &'a World, route: &'a RouteCase, lines: &'a Lines) -> Self {
        let needs_area = lines.iter().any(|(_, line)| line.contains("$area"));
        let (standing, area) =
            if needs_area { world.server.event_with_floor().await } else { Default::default() };
        if route.path.ends_with("/judgement") {
            let reasons = vec![Reason { rule: "same-card".to_owned(), points: 60 }];
            world
                .server
                .cluster
                .note_risk(world.paid.parse().unwrap(), reasons, true, CLUSTER)
                .await
                .unwrap();
        }
        let variables = [
            ("organisation", &world.organisation),
            ("event", &world.event),
            ("guarded", &world.guarded),
            ("standing", &standing),
            ("area", &area),
            ("seat", &world.seats[2]),
            ("paid", &world.paid),
            ("ticket", &world.ticket),
            ("ticketCode", &world.code),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.clone())).into();
        Self { world, route, lines, variables }
    }

    fn parse(&self, line: &str) -> Request {
        // In reverse order, a name comes before those that it begins with.
        let fill =
            |line: String, (name, value): (_, &String)| line.replace(&format!("${name}"), value);
        let mut line = self.variables.iter().rev().fold(line.to_owned(), fill);
        if line.starts_with(char::is_uppercase) {
            line = format!("{} {line}", self.route.audience.sample_caller());
        }
        let words: Vec<_> = line.splitn(4, ' ').collect();
        let own = self.route.path_in(self.world);
        let path = match (words[2].strip_prefix(".."), words[2].strip_prefix('.')) {
            (Some(rest), _) => format!("{}{rest}", own.rsplit_once('/').unwrap().0),
            (None, Some(rest)) => own + rest,
            (None, None) => words[2].to_owned(),
        };
        let body = words.get(3).map(|&body| body.to_owned());
        Request { caller: words[0].to_owned(), method: words[1].parse().unwrap(), path, body }
    }

    fn request(&self) -> Request {
        match self.lines.iter().find(|(word, _)| *word == "send") {
            Some((_, line)) => self.parse(line),
            None => Request {
                body: self.route.body_in(self.world).map(|body| body.to_string()),
                ..self.parse(&format!("{} .", self.route.method))
            },
        }
    }

    async fn succeed(&mut self, request: &Request, key: &str) -> Result<Reply, String> {
        let reply = request.send(&self.world.server, key).await;
        if !reply.status.is_success() {
            return Err(format!("{} {} fails: {}", request.method, request.path, reply.text));
        }
        for name in ["id", "eventId", "bookingId", "accessToken"] {
            self.variables
                .extend(member(&reply.json, name).map(|it| (name.to_owned(), it.to_owned())));
        }
        Ok(reply)
    }

    async fn run_lines(&mut self, kind: &str) -> Result<(), String> {
        for (number, (_, line)) in self.lines.iter().filter(|it| it.0 == kind).enumerate() {
            self.succeed(&self.parse(line), &format!("{kind}-{number}")).await?;
        }
        Ok(())
    }

    async fn check(&mut self, timing: Timing) -> Result<(), String> {
        let server = &self.world.server;
        let (cluster, other) = (&server.cluster, server.sibling());
        self.run_lines("first").await?;
        let request = self.request();
        let mut copy = Box::pin(request.send(&other, "k"));
        let gate = CrashPoint::new(0);
        if timing == Timing::Slow {
            *cluster.faults.before_step.lock().unwrap() = Some(gate.clone());
            tokio::select! {
                () = gate.stopped() => {}
                // This route sends no steps: its commands recognise their repeats themselves.
                _ = &mut copy => return Ok(()),
            }
        }
        cluster.faults.lose_outcomes.store(timing == Timing::Unfinished, Ordering::SeqCst);
        let first = self.succeed(&request, "k").await?;
        // The lookup of an address goes on after its response.
        server.app.email_queue.until_finished().await;
        other.app.email_queue.until_finished().await;
        let done = cluster.records().await;
        self.run_lines("undo").await?;
        let (undone, ledger) = (cluster.records().await, std::fs::read(server.ledger()).unwrap());
        if undone == done && self.lines.iter().any(|it| it.0 == "undo") {
            return Err("the undo changes nothing".to_owned());
        }
        gate.open();
        let repeat = copy.await;
        let mut changed = cluster.changed_since(&undone).await;
        // An email that is sent again counts again.
        changed.retain(|key| timing != Timing::Unfinished || !matches!(key, RecordKey::Budget(..)));
        if !changed.is_empty() || std::fs::read(server.ledger()).unwrap() != ledger {
            return Err(format!("the repeat acts again: {changed:?}"));
        }
        if timing != Timing::Unfinished && repeat.status != first.status {
            return Err(format!("{} becomes {}: {}", first.status, repeat.status, repeat.text));
        }
        Ok(())
    }
}

/// Returns the text of a member with this name, at any depth.
fn member<'a>(value: &'a Value, name: &str) -> Option<&'a str> {
    let members = value.as_object().into_iter().flat_map(|object| object.values());
    let mut inner = members.chain(value.as_array().into_iter().flatten());
    value[name].as_str().or_else(|| inner.find_map(|value| member(value, name)))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Timing {
    /// The repeat arrives after the undo.
    Late,
    /// A copy arrives first, and its server pauses before its first command until after the undo.
    Slow,
    /// Like `Late`, but the first server never stores the outcome, as if it had died.
    Unfinished,
}

async fn walk(timing: Timing) {
    let (routes, mut wrong) = (route_cases(), Vec::new());
    for (name, lines) in retry_cases().iter().filter(|(_, lines)| lines[0].0 != "exempt") {
        // Nobody knows whether the email of an unfinished request went out, so it is sent again, with a new link.
        if timing == Timing::Unfinished && lines[0] == ("final", "it sends an email") {
            continue;
        }
        let route = routes.iter().find(|it| format!("{} {}", it.method, it.path) == *name);
        let world = World::new().await;
        let mut run = Run::new(&world, route.expect(name), lines).await;
        wrong.extend(
            Box::pin(run.check(timing)).await.err().map(|fault| format!("{name}: {fault}")),
        );
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn p4_repeat_after_an_undo_succeeds_and_changes_nothing() {
    walk(Timing::Late).await;
}

#[tokio::test]
async fn p4_copy_at_a_paused_server_succeeds_and_changes_nothing() {
    walk(Timing::Slow).await;
}

#[tokio::test]
async fn p4_repeat_of_a_request_without_a_stored_outcome_changes_nothing() {
    walk(Timing::Unfinished).await;
}
