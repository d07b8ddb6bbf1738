//! Callers who follow a script on data of their own, and so know each answer in advance.
//!
//! Invariants:
//! - A request is sent until its outcome is known. An unexpected answer is a finding that names the script's line.
//! - A script expects only results that a late copy of its requests must not change.
//! - Every run of a script is recorded, so one that got no answer counts as undecided.

use std::fmt::Debug;
use std::panic::Location;
use std::sync::{Arc, Mutex};

use futures_util::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::types::{DirectSale, EventPatch, Tender};
use rowlock_client::{Answered, Client, Error};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::record::{self, Call, End};
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::record::Record;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage::{self, MAKE_MAX};
use rowlock_proto::{ErrorCode, EventId, RequestKey, UserId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::Part;
use super::people::People;

pub(crate) const STAFF: UserId = UserId(78);
/// Longer than a run with all its clock jumps, so that no hold expires.
pub(super) const HOLD_TTL_MS: u64 = 30 * 60 * 1_000;
/// Long enough that a script runs only a few times in a seed, since each run adds an event.
const PAUSE_MS: std::ops::Range<u64> = 1_500..12_000;

/// Why a script ended early.
#[derive(Debug)]
pub enum Stop {
    /// The script needs a command of the newest cluster version, and the upgrade is not finalised.
    OldVersion,
    Unanswered,
    Wrong(Mismatch),
}

/// An answer that a script did not expect.
#[derive(Debug, Serialize, Deserialize)]
pub struct Mismatch {
    pub what: String,
    found: String,
    expected: String,
}

/// The subject of a recorded call.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// A whole run of a script.
    Script,
    /// A command, by its place in the script's source.
    Command(String),
}

pub type Line = record::Line<Ask, Option<Mismatch>, ()>;

impl From<Error> for Stop {
    #[track_caller]
    fn from(error: Error) -> Self {
        if is_decided(&error) {
            let (what, found) = (Location::caller().to_string(), error.to_string());
            Self::Wrong(Mismatch { what, found, expected: "success".to_owned() })
        } else if matches!(error, Error::Refused(_)) {
            Self::OldVersion
        } else {
            Self::Unanswered
        }
    }
}

fn is_decided(error: &Error) -> bool {
    matches!(error, Error::Refused(it) if it.code != ErrorCode::UpgradeNotFinalized)
}

pub(super) type Script = for<'a> fn(&'a Runner, &'a Client) -> BoxFuture<'a, Result<(), Stop>>;

/// Starts one caller for each script, who repeats it until the time is over.
pub(super) fn start(
    mut people: People,
    part: Part,
    salt: u64,
    scripts: &[Script],
) -> RunningWorkload {
    for (number, &script) in scripts.iter().enumerate() {
        let mut caller = people.caller(number, ());
        let runner = Runner {
            name: format!("{part}-{number:02}"),
            random: Mutex::new(caller.shared.env.random(salt + number as u64)),
            record: Arc::clone(&caller.shared.record),
        };
        people.callers.spawn(async move {
            caller.rest(PAUSE_MS).await;
            while !caller.is_over() {
                let client = caller.shared.env.any_client(&mut caller.random);
                let start_ns = runner.record.clock().now_ns();
                let end = end_of(script(&runner, &client).await);
                runner.record.ended(Call { start_ns, ..Call::new(&runner.name, Ask::Script, end) });
                caller.rest(PAUSE_MS).await;
            }
        });
    }
    people.ending_with(|_, _, _| async { Ok(()) })
}

pub fn end_of(ran: Result<(), Stop>) -> End<Option<Mismatch>> {
    match ran {
        Ok(()) => End::Done(None),
        Err(Stop::Wrong(mismatch)) => End::Done(Some(mismatch)),
        Err(Stop::OldVersion) => End::Refused(ErrorCode::UpgradeNotFinalized.as_str().to_owned()),
        Err(Stop::Unanswered) => End::Unknown,
    }
}

/// Counts the runs of a part's scripts, except those that the cluster's version ruled out, and returns their findings.
pub fn check(part: Part, lines: Vec<Line>, cases: &mut Cases) -> Vec<Violation> {
    let mut violations = Vec::new();
    for line in lines {
        let Line::Call(Call { of, ask: Ask::Script, end, end_ns, .. }) = line else { continue };
        let violation =
            |what: &str| Violation::new(part.as_str(), format!("{of}: {what}")).at(end_ns);
        match end {
            End::Refused(_) => continue,
            End::Done(None) => {}
            End::Done(Some(Mismatch { what, found, expected })) => violations.push(
                violation(&format!("{what}: found {found}, expected {expected}"))
                    .with_state([("expected", expected), ("found", found)]),
            ),
            End::Undecided | End::Unknown => {
                violations
                    .push(Violation { undecided: true, ..violation("a request got no answer") });
            }
        }
        cases.count(part.as_str(), "scripts", 1);
    }
    violations
}

#[track_caller]
pub fn expect<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Result<(), Stop> {
    if found == expected {
        return Ok(());
    }
    let what = format!("{}: {what}", Location::caller());
    Err(Stop::Wrong(Mismatch {
        what,
        found: format!("{found:?}"),
        expected: format!("{expected:?}"),
    }))
}

/// Returns the code of a refusal, or `None` for a success.
pub(super) fn refusal<V>(answer: Result<V, Error>) -> Result<Option<ErrorCode>, Stop> {
    match answer {
        Ok(_) => Ok(None),
        Err(error) if is_decided(&error) => Ok(error.code()),
        Err(error) => Err(error.into()),
    }
}

#[track_caller]
pub(super) fn refused<V>(answer: Result<V, Error>, code: ErrorCode) -> Result<(), Stop> {
    expect("refusal", refusal(answer)?, Some(code))
}

#[track_caller]
pub(super) fn any_refusal<V>(answer: Result<V, Error>) -> Result<(), Stop> {
    expect("refused", refusal(answer)?.is_some(), true)
}

/// Repeats a call until it is answered.
pub(crate) async fn ask<V, F: Future<Output = Result<V, Error>>>(
    call: impl Fn() -> F,
) -> Result<V, Error> {
    insist(Instant::now() + MAKE_MAX, || Box::pin(call())).await
}

pub(crate) fn cash(amount: u64) -> DirectSale {
    DirectSale { tender: Tender::Cash, amount, reference: "till".to_owned(), reason: String::new() }
}

/// Sends and records the commands of one caller, and draws their keys.
pub(super) struct Runner {
    name: String,
    random: Mutex<StdRng>,
    record: Arc<Record>,
}

impl Runner {
    pub(super) fn id(&self) -> u128 {
        lock(&self.random).random()
    }

    /// Repeats a command until it is answered, and records it as one call.
    async fn command<V, F: Future<Output = Result<Answered<V>, Error>>>(
        &self,
        source: &Location<'_>,
        call: impl Fn() -> F,
    ) -> Result<V, Error> {
        self.record.call(&self.name, Ask::Command(source.to_string()), ask(call), |_| ()).await
    }

    /// Sends a command under a new key, and again if it is done. Returns the last answer.
    #[track_caller]
    pub(super) fn send<V, F: Future<Output = Result<Answered<V>, Error>>>(
        &self,
        command: impl Fn(RequestKey) -> F,
    ) -> impl Future<Output = Result<V, Error>> {
        let source = Location::caller();
        async move {
            let key = RequestKey(self.id());
            self.command(source, || command(key)).await?;
            self.command(source, || command(key)).await
        }
    }

    /// Sets `old` and then `new`, repeats the first request, and reuses its key. `new` must stay in force (P4), which the
    /// script checks.
    #[track_caller]
    pub(super) fn replace<T: Copy, F: Future<Output = Result<Answered<()>, Error>>>(
        &self,
        [old, new]: [T; 2],
        set: impl Fn(T, RequestKey) -> F,
    ) -> impl Future<Output = Result<(), Stop>> {
        let source = Location::caller();
        async move {
            let (first, second) = (RequestKey(self.id()), RequestKey(self.id()));
            for (value, key) in [(old, first), (new, second), (old, first)] {
                self.command(source, || set(value, key)).await?;
            }
            refused(self.command(source, || set(new, first)).await, ErrorCode::IdempotencyKeyReused)
        }
    }

    /// Publishes an event with ten seats.
    pub(super) async fn event(&self, client: &Client) -> Result<EventId, Error> {
        let event = stage::publish(client, &hall(1, 10, 0), self.id()).await?;
        let patch = EventPatch { hold_ttl_ms: Some(HOLD_TTL_MS), ..EventPatch::default() };
        self.send(|key| client.update_event(event, patch.clone(), STAFF, key)).await?;
        Ok(event)
    }
}
