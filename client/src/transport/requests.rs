//! Idempotency for requests that consist of several commands. A repeat at any server has no second effect.
//!
//! Begin an [`Attempt`] for each arrival, do the work with the client that [`Client::for_attempt`] returns, and finish the
//! attempt before you report success. The shards skip a command that another attempt has applied with the same key or
//! content, and remember a request for a day.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::{BoxFuture, try_join_all};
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
pub struct Attempt {
    /// The number of commands that were sent, less those that are known to have changed nothing.
    possible_effects: Arc<AtomicUsize>,
    /// `None` if commands are sent as they are.
    record: Option<Arc<Record>>,
}

/// An attempt's part in the cluster's record of its request.
#[derive(Debug)]
struct Record {
    request: RequestKey,
    home: Slot,
    number: u64,
    /// Progress of earlier attempts, read from the home slot when this one began.
    earlier: RequestProgress,
    is_replay: AtomicBool,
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
        let found = client.read::<RequestProgress>(home, query, case!(Found::Request)).await;
        let earlier = found?.value;

        let record = Record {
            request,
            home,
            number: rowlock_proto::shard::hash64(&request_key().to_bytes()),
            is_replay: AtomicBool::new(!earlier.outcome.is_empty()),
            earlier,
            slots: Mutex::default(),
            keys: Mutex::default(),
        };
        Ok(Self { possible_effects: Arc::default(), record: Some(Arc::new(record)) })
    }

    /// Returns an attempt that the cluster does not record, for a request that has no key or recognises its own
    /// repeats. Its commands are sent as they are, and count only for [`Self::may_have_effect`].
    pub fn unrecorded() -> Self {
        Self { possible_effects: Arc::default(), record: None }
    }

    /// Returns an [unrecorded](Self::unrecorded) attempt that shares [`Self::may_have_effect`] with this one. It is for
    /// commands of the request that the shards must neither skip nor refuse as repeats.
    #[must_use]
    pub fn without_record(&self) -> Self {
        Self { possible_effects: Arc::clone(&self.possible_effects), record: None }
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
        self.earlier().map(|earlier| &*earlier.outcome).filter(|outcome| !outcome.is_empty())
    }

    /// True if a command with this key was applied in the home slot before this attempt began.
    pub fn has_applied(&self, key: RequestKey) -> bool {
        self.earlier().is_some_and(|progress| progress.applied.contains(&key))
    }

    /// True if any command was applied in the home slot before this attempt began.
    pub fn is_resumed(&self) -> bool {
        self.earlier().is_some_and(|progress| !progress.applied.is_empty())
    }

    /// True if another attempt applied a command in the home slot after this one began, and before `later` began. This
    /// one may then have been refused because of the request's own effect, so don't report its refusal.
    pub fn is_overtaken(&self, later: &Self) -> bool {
        let own_keys = self.record.as_deref().map(Record::keys);
        let is_own = |key: RequestKey| {
            own_keys.as_ref().is_some_and(|keys| keys.contains(key.to_bytes().as_slice()))
        };

        let mut applied = later.earlier().into_iter().flat_map(|progress| &progress.applied);
        applied.any(|&key| !self.has_applied(key) && !is_own(key))
    }

    /// True once another attempt is known to have finished. From then on, commands change nothing: those that were
    /// applied before are answered from the current state, and others are refused with `request-finished`.
    pub fn is_replay(&self) -> bool {
        self.record.as_deref().is_some_and(Record::is_replay)
    }

    /// True if a command of this attempt has succeeded, or its outcome is unknown, as it is when its future was dropped.
    /// A failure must then not be reported as if nothing had happened.
    pub fn may_have_effect(&self) -> bool {
        self.possible_effects.load(Ordering::Relaxed) > 0
    }

    /// Stores 1 to [`OUTCOME_BYTES_MAX`] bytes for later attempts, and stops those that are still running.
    pub async fn finish(&self, client: &Client, outcome: Vec<u8>) -> Result<(), Error> {
        let Some(record) = self.record.as_deref() else { return Ok(()) };
        let (key, home) = (record.request, record.home);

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
        let mut others = record.slots().clone();
        others.remove(&home);
        let finishing: Vec<_> = others.into_iter().map(|slot| finish_in(slot, vec![0])).collect();
        try_join_all(finishing).await.map(drop)
    }

    fn earlier(&self) -> Option<&RequestProgress> {
        self.record.as_deref().map(|record| &record.earlier)
    }

    /// Returns the call that sends a command: as a step, if this attempt is recorded.
    pub(crate) fn call<'a>(
        &self,
        client: &'a Client,
        slot: Slot,
        command: v1::Command,
    ) -> BoxFuture<'a, Result<(Decided, Position), Error>> {
        match self.record.clone() {
            Some(record) => Box::pin(async move { record.send_step(client, slot, command).await }),
            None => client.call(slot, &v1::call::Body::Command(command)),
        }
    }

    /// Counts a command as an effect before it is sent, because it goes on if its future is dropped.
    pub(crate) fn note_command(&self) {
        self.possible_effects.fetch_add(1, Ordering::Relaxed);
    }

    /// Takes that count back if the command's error says that it changed nothing.
    pub(crate) fn note_error(&self, error: &Error) {
        if matches!(error, Error::Refused(_) | Error::Unavailable { .. }) {
            self.possible_effects.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Record {
    fn is_replay(&self) -> bool {
        self.is_replay.load(Ordering::Relaxed)
    }

    fn slots(&self) -> MutexGuard<'_, BTreeSet<Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keys(&self) -> MutexGuard<'_, BTreeSet<Vec<u8>>> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn send_step(
        &self,
        client: &Client,
        slot: Slot,
        mut command: v1::Command,
    ) -> Result<(Decided, Position), Error> {
        self.slots().insert(slot);
        self.keys().insert(command.key.to_vec());

        let inner = v1::Command { kind: command.kind.take(), ..v1::Command::default() };
        command.kind = Some(Kind::RequestStep(Box::new(v1::RequestStep {
            request: RequestId::new(slot, self.request).0.into_wire(),
            attempt: self.number,
            is_replay: self.is_replay(),
            command: Some(Box::new(inner)),
        })));

        let answer = client.call(slot, &v1::call::Body::Command(command)).await;
        if answer.as_ref().err().and_then(Error::code) == Some(ErrorCode::RequestFinished) {
            self.is_replay.store(true, Ordering::Relaxed);
        }
        answer
    }
}
