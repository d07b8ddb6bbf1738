//! Callers who follow a script on data of their own, and so know each answer in advance.
//!
//! Invariants:
//! - A request is sent until its outcome is known. An unexpected answer is a finding that names the script's line.
//! - A script expects only results that a late copy of its requests must not change.

use std::fmt::Debug;
use std::panic::Location;
use std::sync::Mutex;

use futures_util::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::types::{DirectSale, EventPatch, Tender};
use rowlock_client::{Answered, Client, Error};
use rowlock_proto::{ErrorCode, EventId, RequestKey, UserId};
use tokio::time::Instant;

use super::people::People;
use crate::sync::lock;
use crate::workload::crowd::hall;
use crate::workload::driver::RunningWorkload;
use crate::workload::retry::insist;
use crate::workload::stage::{self, MAKE_MAX};

pub(crate) const STAFF: UserId = UserId(78);
/// Longer than a run with all its clock jumps, so that no hold expires.
const HOLD_TTL_MS: u64 = 30 * 60 * 1_000;
/// Long enough that a script runs only a few times in a seed, since each run adds an event.
const PAUSE_MS: std::ops::Range<u64> = 1_500..12_000;

/// Why a script ended early.
#[derive(Debug)]
pub(super) enum Stop {
    /// The cluster did not answer, or its version lacks the command.
    Unserved,
    Wrong(String),
}

impl From<Error> for Stop {
    #[track_caller]
    fn from(error: Error) -> Self {
        if is_decided(&error) {
            Self::Wrong(format!("{}: {error}", Location::caller()))
        } else {
            Self::Unserved
        }
    }
}

fn is_decided(error: &Error) -> bool {
    matches!(error, Error::Refused(it) if it.code != ErrorCode::UpgradeNotFinalized)
}

pub(super) type Script = for<'a> fn(&'a Runner, &'a Client) -> BoxFuture<'a, Result<(), Stop>>;

/// Starts one caller for each script, who repeats it until the time is over.
pub(super) fn start(mut people: People, salt: u64, scripts: &[Script]) -> RunningWorkload {
    for (number, &script) in scripts.iter().enumerate() {
        let mut caller = people.caller(number, ());
        let runner = Runner(Mutex::new(caller.shared.env.random(salt + number as u64)));
        people.callers.spawn(async move {
            caller.rest(PAUSE_MS).await;
            while !caller.is_over() {
                let client = caller.shared.env.any_client(&mut caller.random);
                if let Err(Stop::Wrong(what)) = script(&runner, &client).await {
                    caller.shared.state.find(what);
                }
                caller.rest(PAUSE_MS).await;
            }
        });
    }
    people.ending_with(|_, _, _| async { Ok(()) })
}

#[track_caller]
pub(super) fn expect<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Result<(), Stop> {
    if found == expected {
        return Ok(());
    }
    Err(Stop::Wrong(format!(
        "{}: {what}: found {found:?}, expected {expected:?}",
        Location::caller()
    )))
}

/// Returns the code of a refusal, or `None` for a success.
pub(super) fn refusal<V>(answer: Result<V, Error>) -> Result<Option<ErrorCode>, Stop> {
    match answer {
        Ok(_) => Ok(None),
        Err(error) if is_decided(&error) => Ok(error.code()),
        Err(_) => Err(Stop::Unserved),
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

/// Sends the commands of one caller, and draws their keys.
pub(super) struct Runner(Mutex<StdRng>);

impl Runner {
    pub(super) fn id(&self) -> u128 {
        lock(&self.0).random()
    }

    /// Sends a command under a new key, and again if it is done. Returns the last answer.
    pub(super) async fn send<V, F: Future<Output = Result<Answered<V>, Error>>>(
        &self,
        command: impl Fn(RequestKey) -> F,
    ) -> Result<V, Error> {
        let key = RequestKey(self.id());
        ask(|| command(key)).await?;
        Ok(ask(|| command(key)).await?.value)
    }

    /// Sets `old` and then `new`, repeats the first request, and reuses its key. `new` must stay in force (P4), which the
    /// script checks.
    pub(super) async fn replace<T: Copy, F: Future<Output = Result<Answered<()>, Error>>>(
        &self,
        [old, new]: [T; 2],
        set: impl Fn(T, RequestKey) -> F,
    ) -> Result<(), Stop> {
        let (first, second) = (RequestKey(self.id()), RequestKey(self.id()));
        for (value, key) in [(old, first), (new, second), (old, first)] {
            ask(|| set(value, key)).await?;
        }
        refused(ask(|| set(new, first)).await, ErrorCode::IdempotencyKeyReused)
    }

    /// Publishes an event with ten seats.
    pub(super) async fn event(&self, client: &Client) -> Result<EventId, Error> {
        let event = stage::publish(client, &hall(1, 10, 0), self.id()).await?;
        let patch = EventPatch { hold_ttl_ms: Some(HOLD_TTL_MS), ..EventPatch::default() };
        self.send(|key| client.update_event(event, patch.clone(), STAFF, key)).await?;
        Ok(event)
    }
}
