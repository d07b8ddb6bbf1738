//! Idempotency for requests that consist of several commands. A repeat at any server has no second effect.
//!
//! Begin an [`Attempt`] for each arrival, do the work with the client that [`Client::for_attempt`] returns, and finish the
//! attempt before you report success. The shards skip a command that another attempt has applied with the same key or
//! content, and remember a request for a day.
//! Until cluster version 3 is in force, commands are sent as they are, and nothing is remembered.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::try_join_all;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{ErrorCode, RequestKey, Slot, v1};
pub use rowlock_types::requests::OUTCOME_BYTES_MAX;
use rowlock_types::requests::{RequestId, RequestProgress};

use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::principal::CLUSTER;
use crate::model::types::Position;
use crate::transport::client::{Client, Decided};
use crate::transport::wire::{self, IntoWire as _, case};

tokio::task_local! {
    static CURRENT: Option<Attempt>;
}

/// One arrival of a request. Clones share it.
#[derive(Clone, Debug)]
pub struct Attempt(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    request: RequestKey,
    home: Slot,
    number: u64,
    /// Progress of earlier attempts, read from the home slot when this one began. `None` before cluster version 3.
    earlier: Option<RequestProgress>,
    is_replay: AtomicBool,
    may_have_effect: AtomicBool,
    /// The slots to which steps were sent.
    slots: Mutex<BTreeSet<Slot>>,
    /// The keys of those steps.
    keys: Mutex<BTreeSet<Vec<u8>>>,
}

impl Attempt {
    /// Reads what earlier attempts have done. `request` must be unique among all callers. `home` stores the outcome:
    /// choose the slot that the request changes, and the same in each attempt.
    pub async fn begin(client: &Client, home: Slot, request: RequestKey) -> Result<Self, Error> {
        let id = RequestId::new(home, request).0.into_wire();
        let query = Query::GetRequest(v1::GetRequest { request: id });
        let earlier = match client.read::<RequestProgress>(home, query, case!(Found::Request)).await
        {
            Ok(found) => Some(found.value),
            // Nodes of earlier releases don't know the query.
            Err(error) if error.code() == Some(ErrorCode::Malformed) => None,
            Err(error) if error.code() == Some(ErrorCode::UpgradeNotFinalized) => None,
            Err(error) => return Err(error),
        };

        let is_replay =
            earlier.as_ref().is_some_and(|progress| !progress.outcome.is_empty()).into();
        let number = rowlock_proto::shard::hash64(&request_key().to_bytes());
        Ok(Self(Arc::new(Inner {
            request,
            home,
            number,
            earlier,
            is_replay,
            may_have_effect: AtomicBool::default(),
            slots: Mutex::default(),
            keys: Mutex::default(),
        })))
    }

    /// Returns the attempt in whose scope the caller runs.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok().flatten()
    }

    /// Sends the commands of `work` as steps of `attempt`, or of no request. Tasks that it spawns are not included,
    /// nor is a client that has an attempt of its own.
    pub fn scope<F: Future>(attempt: Option<Self>, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(attempt, work)
    }

    /// Returns the outcome with which the request was finished before this attempt began.
    pub fn outcome(&self) -> Option<&[u8]> {
        self.0
            .earlier
            .as_ref()
            .map(|earlier| &*earlier.outcome)
            .filter(|outcome| !outcome.is_empty())
    }

    /// True if a command with this key was applied in the home slot before this attempt began.
    pub fn has_applied(&self, key: RequestKey) -> bool {
        self.0.earlier.as_ref().is_some_and(|progress| progress.applied.contains(&key))
    }

    /// True if any command was applied in the home slot before this attempt began.
    pub fn is_resumed(&self) -> bool {
        self.0.earlier.as_ref().is_some_and(|progress| !progress.applied.is_empty())
    }

    /// True if another attempt applied a command in the home slot after this one began, and before `later` began. This
    /// one may then have been refused because of the request's own effect, so don't report its refusal.
    pub fn is_overtaken(&self, later: &Self) -> bool {
        let own = self.keys();
        let mut applied = later.0.earlier.iter().flat_map(|progress| &progress.applied);
        applied.any(|&key| !self.has_applied(key) && !own.contains(key.to_bytes().as_slice()))
    }

    /// True once another attempt is known to have finished. From then on, commands change nothing: those that were
    /// applied before are answered from the current state, and others are refused with `request-finished`.
    pub fn is_replay(&self) -> bool {
        self.0.is_replay.load(Ordering::Relaxed)
    }

    /// True once a command of this attempt has succeeded, or its outcome is unknown. From then on, a failure must not
    /// be reported as if nothing had happened.
    pub fn may_have_effect(&self) -> bool {
        self.0.may_have_effect.load(Ordering::Relaxed)
    }

    /// Stores 1 to [`OUTCOME_BYTES_MAX`] bytes for later attempts, and stops those that are still running.
    pub async fn finish(&self, client: &Client, outcome: Vec<u8>) -> Result<(), Error> {
        let Inner { request: key, home, earlier: Some(_), .. } = *self.0 else { return Ok(()) };

        // The command that ends a request is no step of it.
        let client = &client.for_attempt(None);
        let finish_in = |slot, outcome: Vec<u8>| {
            let request = RequestId::new(slot, key).0.into_wire();
            let kind = Kind::FinishRequest(v1::FinishRequest { request, outcome: outcome.into() });
            Self::scope(
                None,
                async move { client.write(slot, CLUSTER, key, kind, wire::done).await },
            )
        };

        // The home slot comes first, so that an attempt which another slot stops finds the outcome.
        finish_in(home, outcome).await?;

        // Outcomes are read only from the home slot. An empty one is not allowed, so the others get one byte.
        let mut others = self.slots().clone();
        others.remove(&home);
        let finishing: Vec<_> = others.into_iter().map(|slot| finish_in(slot, vec![0])).collect();
        try_join_all(finishing).await.map(drop)
    }

    fn slots(&self) -> MutexGuard<'_, BTreeSet<Slot>> {
        self.0.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keys(&self) -> MutexGuard<'_, BTreeSet<Vec<u8>>> {
        self.0.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a command as a step, and notes whether it may have taken effect.
    pub(crate) async fn send(
        self,
        client: &Client,
        slot: Slot,
        command: v1::Command,
    ) -> Result<(Decided, Position), Error> {
        let answer = self.send_step(client, slot, command).await;
        if matches!(answer, Ok(_) | Err(Error::Unknown)) {
            self.0.may_have_effect.store(true, Ordering::Relaxed);
        }
        answer
    }

    async fn send_step(
        &self,
        client: &Client,
        slot: Slot,
        command: v1::Command,
    ) -> Result<(Decided, Position), Error> {
        if self.0.earlier.is_some() {
            self.slots().insert(slot);
            self.keys().insert(command.key.to_vec());

            let mut outer = command.clone();
            let inner = v1::Command { kind: outer.kind.take(), ..v1::Command::default() };
            outer.kind = Some(Kind::RequestStep(Box::new(v1::RequestStep {
                request: RequestId::new(slot, self.0.request).0.into_wire(),
                attempt: self.0.number,
                is_replay: self.is_replay(),
                command: Some(Box::new(inner)),
            })));

            let answer = client.call(slot, &v1::call::Body::Command(outer)).await;
            let code = answer.as_ref().err().and_then(Error::code);
            if code == Some(ErrorCode::RequestFinished) {
                self.0.is_replay.store(true, Ordering::Relaxed);
            }

            // Shards are finalised one by one, so this one may be behind the home slot's.
            if code != Some(ErrorCode::UpgradeNotFinalized) || self.is_replay() {
                return answer;
            }
        }

        // Before cluster version 3, a shard takes only the plain command.
        client.call(slot, &v1::call::Body::Command(command)).await
    }
}
