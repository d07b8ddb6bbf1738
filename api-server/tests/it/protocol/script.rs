//! Reads and sends the requests that the cases of `retry_walk` and `crash_walk` have as text. The header of
//! `retry_cases.txt` describes their form.

use std::collections::BTreeMap;

use axum::http::Method;
use rowlock_client::CLUSTER;
use rowlock_client::risk::Reason;
use serde_json::Value;

use crate::harness::{Reply, Server};
use crate::route_cases::RouteCase;
use crate::support::brands::halves;
use crate::world::World;

/// The lines of a case, each as its first word and the rest.
pub(super) type Lines = Vec<(&'static str, &'static str)>;

/// Returns each unindented line of a text with the indented lines below it.
pub(super) fn parse_cases(text: &'static str) -> Vec<(&'static str, Lines)> {
    let mut cases: Vec<(_, Lines)> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.trim().starts_with('#')) {
        match line.strip_prefix("  ") {
            Some(line) => cases.last_mut().unwrap().1.push(line.split_once(' ').expect(line)),
            None => cases.push((line, Vec::new())),
        }
    }
    cases
}

pub(super) fn retry_cases() -> Vec<(&'static str, Lines)> {
    parse_cases(include_str!("retry_cases.txt"))
}

/// Returns the rest of each line that begins with `word`.
pub(super) fn lines_of<'a>(
    lines: &'a Lines,
    word: &'a str,
) -> impl Iterator<Item = &'static str> + use<'a> {
    lines.iter().filter(move |line| line.0 == word).map(|line| line.1)
}

#[derive(Clone, Debug, Default)]
pub(super) struct Request {
    caller: String,
    pub(super) method: Method,
    pub(super) path: String,
    body: Option<String>,
}

impl Request {
    pub(super) async fn send(&self, server: &Server, key: &str) -> Reply {
        let Self { caller, method, path, body } = self;
        let token = match caller.strip_prefix("bearer:") {
            Some(token) => token.to_owned(),
            None if caller == "anyone" => String::new(),
            None => server.token_of(caller),
        };

        if body.as_deref() == Some("picture") {
            let picture = halves(64, 64, image::ImageFormat::Png);
            return http!(server, bearer(token) (method.clone()) "{path}" key key raw picture);
        }
        server.call_with_text(method.clone(), path, &token, key, body.clone()).await
    }
}

/// The variables of a case, and the request that its lines are relative to.
#[derive(Clone, Debug, Default)]
pub(super) struct Script {
    variables: BTreeMap<String, String>,
    own: Request,
}

impl Script {
    /// Begins the case of a route, and adds to the world what only this case needs.
    pub(super) async fn in_world(world: &World, route: &RouteCase, lines: &Lines) -> Self {
        let needs_area = lines.iter().any(|(_, line)| line.contains("$area"));
        let (standing, area) =
            if needs_area { world.server.event_with_floor().await } else { Default::default() };
        if route.path.ends_with("/judgement") {
            let reasons = vec![Reason { rule: "same-card".to_owned(), points: 60 }];
            let paid = world.paid.parse().unwrap();
            world.server.cluster.note_risk(paid, reasons, true, CLUSTER).await.unwrap();
        }

        let variables = [
            ("organisation", &world.organisation),
            ("venue", &world.venue),
            ("event", &world.event),
            ("guarded", &world.guarded),
            ("season", &world.season),
            ("standing", &standing),
            ("area", &area),
            ("seat", &world.seats[2]),
            ("paid", &world.paid),
            ("ticket", &world.ticket),
            ("ticketCode", &world.code),
            ("ticketLink", &world.ticket_link),
            ("refreshToken", &world.refresh_token),
            ("resetToken", &world.emails.reset),
            ("userKey", &world.user_key),
        ];
        let own = Request {
            caller: route.audience.sample_caller().to_owned(),
            method: route.method.clone(),
            path: route.path_in(world),
            body: route.body_in(world).map(|body| body.to_string()),
        };
        let variables = variables.map(|(name, value)| (name.to_owned(), value.clone())).into();
        Self { variables, own }
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.variables.insert(name.to_owned(), value.to_owned());
    }

    pub(super) fn parse(&self, line: &str) -> Request {
        // In reverse order, a name comes before those that it begins with.
        let fill =
            |line: String, (name, value): (_, &String)| line.replace(&format!("${name}"), value);
        let mut line = self.variables.iter().rev().fold(line.to_owned(), fill);
        if line.starts_with(char::is_uppercase) {
            line = format!("{} {line}", self.own.caller);
        }

        let words: Vec<_> = line.splitn(4, ' ').collect();
        let own = &self.own.path;
        let path = match (words[2].strip_prefix(".."), words[2].strip_prefix('.')) {
            (Some(rest), _) => format!("{}{rest}", own.rsplit_once('/').unwrap().0),
            (None, Some(rest)) => format!("{own}{rest}"),
            (None, None) => words[2].to_owned(),
        };
        let body = words.get(3).map(|&body| body.to_owned());
        Request { caller: words[0].to_owned(), method: words[1].parse().unwrap(), path, body }
    }

    /// Returns the request under test.
    pub(super) fn request(&self, lines: &Lines) -> Request {
        lines_of(lines, "send").next().map_or_else(|| self.own.clone(), |line| self.parse(line))
    }

    /// Sends a request that must succeed, and keeps the ids in its response as variables.
    pub(super) async fn succeed(
        &mut self,
        server: &Server,
        request: &Request,
        key: &str,
    ) -> Result<Reply, String> {
        let reply = request.send(server, key).await;
        if !reply.status.is_success() {
            return Err(format!("{} {} fails: {}", request.method, request.path, reply.text));
        }

        for name in ["id", "eventId", "bookingId", "accessToken"] {
            if let Some(value) = member(&reply.json, name) {
                self.set(name, value);
            }
        }
        Ok(reply)
    }

    /// Sends the requests of the lines that begin with `word`.
    pub(super) async fn run_lines(
        &mut self,
        server: &Server,
        lines: &Lines,
        word: &str,
    ) -> Result<(), String> {
        for (number, line) in lines_of(lines, word).enumerate() {
            self.succeed(server, &self.parse(line), &format!("{word}-{number}")).await?;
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
