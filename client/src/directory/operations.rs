//! Operations: changes of several records that are stored, so that any API server can finish them.
//!
//! A program runs an operation through a [`Lease`]. Only the lease that wrote last can write again. But its former
//! holder may still send a step's commands after a pause, so each step must be safe to repeat.

use std::time::Duration;

use futures_util::future::join;
pub use rowlock_proto::OperationId;
use rowlock_proto::shard::hash64;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::operation_command::Kind as Ask;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{ErrorCode, RequestKey, ShardId, Slot, UserId, v1};
use rowlock_types::operations::OperationList;
pub use rowlock_types::operations::{
    GOAL_BYTES_MAX, OVERDUE_AFTER_MS, Operation, OperationFilter, STATE_BYTES_MAX, Standing,
};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::CLUSTER;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

/// Time after a runner's last write at which another one may take over.
pub const LEASE_MS: u64 = 10_000;
const RENEWAL_INTERVAL: Duration = Duration::from_millis(LEASE_MS / 3);

/// Returns an exclusive operation that has not begun. Set its other fields, and pass it to [`Lease::begin`].
pub fn draft(
    (slot, subject): (Slot, u128),
    key: RequestKey,
    by: UserId,
    kind: &str,
    goal: Vec<u8>,
) -> Operation {
    Operation {
        id: OperationId::new(slot, subject, key),
        subject,
        key,
        nonce: key::request_key().0,
        kind: kind.to_owned(),
        is_exclusive: true,
        by,
        organisation: None,
        language: String::new(),
        fingerprint: 0,
        begun_ms: 0,
        finished_ms: 0,
        goal,
        standing: Standing::default(),
    }
}

#[doc(hidden)]
impl Client {
    /// Stores an operation. Refused with `ConsumerFenced` if its request has one already, or if another one has its
    /// subject, and with `Overloaded` if the shard's table is full.
    pub async fn begin_operation(&self, operation: &Operation) -> Result<Answered<()>, Error> {
        let begin = v1::BeginOperation { operation: Some(operation.clone().into_wire()) };
        self.operation_write(operation.id, Ask::Begin(begin)).await
    }

    /// Returns an operation with its goal and its state, or `None` if the shard has none with this id.
    pub async fn operation(&self, id: OperationId) -> Result<Answered<Option<Operation>>, Error> {
        let kind = Query::GetOperation(v1::GetOperation { id: id.into_wire() });
        let found = self.read::<OperationList>(id.slot(), kind, case!(Found::Operations)).await?;
        Ok(found.map(|mut list| list.operations.pop()))
    }

    /// Returns all operations of a shard that `filter` selects, without their goals and states.
    pub async fn operations(
        &self,
        shard: ShardId,
        filter: &OperationFilter,
    ) -> Result<Vec<Operation>, Error> {
        let slot = self.slot_of(shard)?;
        let mut all: Vec<Operation> = Vec::new();
        loop {
            let kind = Query::ListOperations(v1::ListOperations {
                filter: Some(filter.clone().into_wire()),
                after: all.last().map(|last| last.id).into_wire(),
                limit: 0,
            });
            let page = self.read::<OperationList>(slot, kind, case!(Found::Operations)).await?;

            all.extend(page.value.operations);
            if !page.value.more {
                return Ok(all);
            }
        }
    }

    async fn operation_write(&self, id: OperationId, ask: Ask) -> Result<Answered<()>, Error> {
        let kind = Kind::Operation(v1::OperationCommand { kind: Some(ask) });
        self.write(id.slot(), CLUSTER, key::request_key(), kind, done).await
    }
}

/// A program that runs operations.
#[derive(Clone, Copy, Debug)]
pub struct Runner {
    /// A random number other than 0, which stays the same while the program runs.
    pub holder: u64,
    /// The program's time, in milliseconds since 1970.
    pub now_ms: u64,
}

/// True if a write was refused because another runner has the operation, or another operation has its subject.
pub fn is_fenced(error: &Error) -> bool {
    error.code() == Some(ErrorCode::ConsumerFenced)
}

/// The right to record an operation's steps. After any error, read the operation and take it again.
#[derive(Debug)]
pub struct Lease {
    client: Client,
    /// As it was last stored.
    operation: Operation,
    runner: Runner,
    /// The moment at which the time was `runner.now_ms`.
    taken: Instant,
}

impl Lease {
    /// Stores a [`draft`], and has it from the start.
    pub async fn begin(client: &Client, draft: Operation, runner: Runner) -> Result<Self, Error> {
        let mut lease = Self::new(client, draft, runner);
        lease.operation.begun_ms = runner.now_ms;
        lease.operation.standing =
            Standing { token: new_token(), progressed_ms: runner.now_ms, ..lease.held() };

        client.begin_operation(&lease.operation).await?;
        Ok(lease)
    }

    /// Takes an operation that [`Client::operation`] has returned, unless somebody has written it since. That is safe
    /// at any time, but two runners repeat each other's work, so wait until the operation is due.
    pub async fn take(client: &Client, found: Operation, runner: Runner) -> Result<Self, Error> {
        let mut lease = Self::new(client, found, runner);
        lease.write(lease.held()).await?;
        Ok(lease)
    }

    fn new(client: &Client, operation: Operation, runner: Runner) -> Self {
        // The operation outlives its request, so its writes are no steps of that.
        Self { client: client.for_attempt(None), operation, runner, taken: Instant::now() }
    }

    pub const fn operation(&self) -> &Operation {
        &self.operation
    }

    /// Awaits a step, and renews the lease meanwhile. If a renewal fails, the next write is likely to be refused.
    pub async fn keep_during<T>(&mut self, step: impl Future<Output = T>) -> T {
        let has_ended = Notify::new();
        let step = async {
            let output = step.await;
            has_ended.notify_one();
            output
        };

        // A write is never dropped halfway, since its token would then be unknown.
        let renewals = async {
            while timeout(RENEWAL_INTERVAL, has_ended.notified()).await.is_err() {
                if self.write(self.held()).await.is_err_and(|error| is_fenced(&error)) {
                    return;
                }
            }
        };
        join(step, renewals).await.0
    }

    /// Stores the state after a step. This is how a decision commits.
    pub async fn save(&mut self, state: Vec<u8>, done: u32, total: u32) -> Result<(), Error> {
        let (progressed_ms, failure) = (self.now_ms(), String::new());
        self.write(Standing { state, done, total, progressed_ms, failure, ..self.held() }).await
    }

    /// Stores the state, and leaves the operation alone until `due_ms`. It is not overdue meanwhile.
    pub async fn pause(&mut self, state: Vec<u8>, due_ms: u64) -> Result<(), Error> {
        let (progressed_ms, failure) = (due_ms.max(self.now_ms()), String::new());
        self.write(Standing { state, holder: 0, due_ms, progressed_ms, failure, ..self.held() })
            .await
    }

    /// Lets other operations have the subject from the next write on. Call it only if no step is left that changes it.
    pub const fn free_subject(&mut self) {
        self.operation.standing.frees_subject = true;
    }

    /// Gives the operation back after a failed step. The pause before the next attempt grows with the outage.
    pub async fn fail(&mut self, reason: &str) -> Result<(), Error> {
        const PAUSE_MS_MIN: u64 = 1_000;
        const PAUSE_MS_MAX: u64 = 30_000;
        const REASON_BYTES_MAX: usize = 255;

        let now_ms = self.now_ms();
        let stuck_ms = now_ms.saturating_sub(self.operation.standing.progressed_ms);
        let due_ms = now_ms + (stuck_ms / 2).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX);

        let failure = reason[..reason.floor_char_boundary(REASON_BYTES_MAX)].to_owned();
        self.write(Standing { holder: 0, due_ms, failure, ..self.held() }).await
    }

    /// Ends the operation, whose change is complete.
    pub async fn finish(&mut self, outcome: Vec<u8>) -> Result<(), Error> {
        self.finish_with(outcome, None).await
    }

    /// Like [`Self::finish`]. `skipped` is the error code of the first part that the operation had to leave out.
    pub async fn finish_with(
        &mut self,
        outcome: Vec<u8>,
        skipped: Option<String>,
    ) -> Result<(), Error> {
        let (done, failure) = (self.operation.standing.total, skipped.unwrap_or_default());
        self.write(Standing { done, failure, ..self.ended(outcome) }).await
    }

    /// Ends an operation that has changed nothing. Its request may begin it again.
    pub async fn refuse(&mut self, outcome: Vec<u8>, code: ErrorCode) -> Result<(), Error> {
        let failure = code.as_str().to_owned();
        self.write(Standing { is_refused: true, failure, ..self.ended(outcome) }).await
    }

    fn ended(&self, state: Vec<u8>) -> Standing {
        let (progressed_ms, failure) = (self.now_ms(), String::new());
        Standing { state, is_finished: true, holder: 0, progressed_ms, failure, ..self.held() }
    }

    /// Returns the stored standing with a fresh lease.
    fn held(&self) -> Standing {
        let (holder, due_ms) = (self.runner.holder, self.now_ms() + LEASE_MS);
        Standing { holder, due_ms, ..self.operation.standing.clone() }
    }

    fn now_ms(&self) -> u64 {
        let elapsed_ms = u64::try_from(self.taken.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.runner.now_ms.saturating_add(elapsed_ms)
    }

    async fn write(&mut self, mut standing: Standing) -> Result<(), Error> {
        standing.token = new_token();
        let id = self.operation.id;
        let save = v1::SaveOperation {
            id: id.into_wire(),
            expected: self.operation.standing.token,
            standing: Some(standing.clone().into_wire()),
        };

        self.client.operation_write(id, Ask::Save(save)).await?;
        self.operation.standing = standing;
        Ok(())
    }
}

fn new_token() -> u64 {
    hash64(&key::request_key().to_bytes())
}
