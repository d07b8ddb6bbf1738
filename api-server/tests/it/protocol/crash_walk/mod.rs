//! Every change is whole, even if its server dies and nobody repeats its request.
//!
//! Each changing route is called once, to count its commands and emails. If it has several, its server is stopped after each
//! command in turn, and another server's background work runs. Users must then see either what they saw before, or what an
//! uninterrupted request leaves, and they must have exactly the emails of that state.
//!
//! `cases/README.md` describes the cases. `CASES=refund` runs only those whose name has this text.

mod scene;
mod view;

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt as _;

use self::scene::{Scene, Scenes};
use self::view::{View, Viewer};
use super::script::{Lines, Request, lines_of, parse_cases};
use crate::harness::Server;

/// Guests' keys must be this long.
const KEY: &str = "the-key-of-the-request-under-test";
/// Any hold of a checkout has expired after this time.
const HOLD_TIME_MAX: Duration = Duration::from_secs(2 * 3_600);
/// The name of the entry of a file whose lines count for all of its cases.
const SHARED: &str = "all";
/// Further interruptions of a case mostly show the same fault.
const FAILURES_MAX: usize = 2;

macro_rules! subjects {
    ($($subject:ident),+) => {
        const SUBJECTS: &[&str] = &[$(stringify!($subject)),+];
        $(
            #[tokio::test]
            async fn $subject() {
                Box::pin(walk(stringify!($subject))).await;
            }
        )+
    };
}

subjects!(
    accounts,
    organisations,
    events,
    runs,
    holds,
    payments,
    refunds,
    buyers,
    tickets,
    seasons,
    renewals
);

/// Reads a file of `cases`. Tests run in their package's folder.
fn read_cases(name: &str) -> Vec<(&'static str, Lines)> {
    let path = format!("tests/it/protocol/crash_walk/cases/{name}.txt");
    parse_cases(std::fs::read_to_string(&path).expect(&path).leak())
}

/// Returns the route in the name of a case, such as `POST /bookings: by a guest`.
fn route_of(name: &str) -> &str {
    name.split_once(':').map_or(name, |(route, _)| route)
}

#[test]
fn every_changing_route_has_a_case() {
    let cases = SUBJECTS.iter().flat_map(|subject| read_cases(subject));
    let names = cases.map(|(name, _)| name).filter(|name| *name != SHARED);
    let known: BTreeSet<String> = names.map(|name| route_of(name).to_owned()).collect();

    let mut changing = BTreeSet::new();
    for (path, operations) in api_routes::openapi()["paths"].as_object().unwrap() {
        let methods = operations.as_object().unwrap().keys().filter(|method| *method != "get");
        changing.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }

    let missing = Vec::from_iter(changing.difference(&known));
    assert!(missing.is_empty(), "add these to a file in crash_walk/cases: {missing:?}");
    let gone = Vec::from_iter(known.difference(&changing));
    assert!(gone.is_empty(), "these are no routes: {gone:?}");
}

async fn walk(subject: &str) {
    let mut cases = read_cases(subject);
    let (name, shared) = cases.remove(0);
    assert_eq!(name, SHARED, "a file begins with the lines for all its cases");

    let selection = std::env::var("CASES").unwrap_or_default();
    cases.retain(|(name, lines)| {
        name.contains(&selection) && lines_of(lines, "exempt").next().is_none()
    });

    let (mut scenes, mut failures) = (Scenes::new(read_cases("scenes")), Vec::new());
    for (name, mut lines) in cases {
        lines.extend(&shared);
        let checked = AssertUnwindSafe(Box::pin(check(&mut scenes, route_of(name), lines)));
        match checked.catch_unwind().await.unwrap_or_else(|_| Err("it panics".to_owned())) {
            Ok(summary) => eprintln!("{name}: {summary}"),
            Err(fault) => failures.push(format!("{name}: {fault}")),
        }
    }
    assert!(failures.is_empty(), "{} cases fail\n\n{}", failures.len(), failures.join("\n\n"));
}

/// Checks one case, and says what was done.
async fn check(scenes: &mut Scenes, route: &str, mut lines: Lines) -> Result<String, String> {
    let mut scene = Box::pin(scenes.prepare(route, &mut lines)).await?;
    let request = scene.script.request(&lines);
    let key = if lines_of(&lines, "key").any(|key| key == "none") { "" } else { KEY };

    let server = scene.open().await;
    server.cluster.faults.record_calls();
    scene.script.succeed(&server, &request, key).await?;
    server.until_idle().await;

    // The record of a request's outcome is only for its repeats.
    let calls = server.cluster.faults.recorded_calls();
    let outcomes = calls.iter().filter(|kind| *kind == "FinishRequest").count();
    let (commands, emails) = server.effects();
    if commands + emails <= 1 + u64::try_from(outcomes).unwrap() {
        return Ok("it has at most one effect".to_owned());
    }

    let case = Box::pin(Case::new(&scene, &lines, &server)).await?;
    Box::pin(case.interrupt(&request, key, commands)).await?;
    Ok(format!("whole after each of {commands} commands, with {} emails", server.emails().len()))
}

/// A request with several effects, and the states in which it may end.
struct Case<'a> {
    scene: &'a Scene,
    viewer: Viewer,
    before: View,
    after: View,
    /// The state before, once all holds have expired. `None` if the request must not leave a hold behind.
    expired: Option<View>,
}

impl<'a> Case<'a> {
    /// `finished` is the server of an uninterrupted request.
    async fn new(scene: &'a Scene, lines: &Lines, finished: &Server) -> Result<Self, String> {
        let untouched = scene.open().await;
        let (viewer, before) = Box::pin(Viewer::new(&scene.script, lines, &untouched)).await;

        let after = Box::pin(viewer.look(finished)).await;
        if after == before && lines_of(lines, "invisible").next().is_none() {
            return Err("no line of `show` sees the change".to_owned());
        }
        if std::env::var_os("CASES").is_some() {
            eprintln!("the request changes\n{}", after.difference(&before));
        }

        let mut expired = None;
        if lines_of(lines, "expires").next().is_some() {
            expired = Some(Box::pin(look_after_expiry(&viewer, &untouched)).await);
        }
        Ok(Self { scene, viewer, before, after, expired })
    }

    async fn interrupt(&self, request: &Request, key: &str, commands: u64) -> Result<(), String> {
        let mut failures = Vec::new();
        for passed in 0..=commands {
            let server = self.scene.open().await;
            server.stop_after(passed);
            let reply = request.send(&server, key).await;
            server.until_idle().await;
            if !server.was_interrupted() || failures.len() == FAILURES_MAX {
                break;
            }

            if let Err(fault) = Box::pin(self.judge(&server, reply.status.is_success())).await {
                let status = reply.status;
                failures.push(format!("stopped after {passed} of {commands} ({status}), {fault}"));
            }
        }
        if failures.is_empty() { Ok(()) } else { Err(failures.join("\n")) }
    }

    async fn judge(&self, server: &Server, was_acknowledged: bool) -> Result<(), String> {
        let seen = Box::pin(self.viewer.look(server)).await;
        if seen == self.after {
            return Ok(());
        }

        let from_after = seen.difference(&self.after);
        if was_acknowledged {
            return Err(format!("the caller saw a success, but\n{from_after}"));
        }
        if seen == self.before {
            return Ok(());
        }

        let mut from_before = seen.difference(&self.before);
        if let Some(expired) = &self.expired {
            let later = Box::pin(look_after_expiry(&self.viewer, server)).await;
            if later == *expired {
                return Ok(());
            }
            from_before = later.difference(expired);
        }
        Err(format!(
            "the change is divided\n  compared with before:\n{from_before}\n  compared with after:\n{from_after}"
        ))
    }
}

async fn look_after_expiry(viewer: &Viewer, server: &Server) -> View {
    server.cluster.advance(HOLD_TIME_MAX.as_secs() * 1_000);
    Box::pin(viewer.look(server)).await
}
