//! The shard's table of operations. Nothing here reaches the change feed.
//!
//! ```text
//!   Begin ──> open ──Save──> open ──Save──> finished ──30 days──> deleted
//!               ^                       └─> refused ──┐
//!               └───────── Begin, under the same key ─┘
//! ```
//!
//! Invariants:
//! 1. An open operation is never deleted or replaced, and its goal never changes.
//! 2. A subject has at most one open operation that is exclusive. One that has freed its subject never gets it back.
//! 3. Each write names the token of the one before, so all runners together write one sequence of states.
//!
//! The code handles these failures:
//! - A runner dies: its lease is only a time, after which another runner writes a token of its own.
//! - A runner was only paused: its token is outdated, so it can neither decide nor finish.
//! - A command arrives twice: the operation has its nonce or its token already, and nothing changes (P4).
//! - Nobody runs operations: new ones are refused at a limit, before they have changed anything.
//! - Finished operations accumulate: the oldest are deleted early.
//! - One request causes thousands of operations: they end without an outcome, and displace only each other.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OperationId, UserId};
use rowlock_proto::shard::Slot;
use rowlock_types::operations::{
    Operation, OperationCommand, OperationFilter, OperationList, Standing,
};
use rowlock_types::{Answer, Refusal, Reply, SYSTEM};

use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::require;

/// Size of the open operations above which a new one is refused. Each replica has all of them in memory.
const OPEN_BYTES_MAX: u64 = 32 << 20;
/// The part of it that operations with a large goal leave free, so that imports and lists can't hold up a refund.
const RESERVE_BYTES: u64 = 4 << 20;
const SMALL_GOAL_BYTES_MAX: usize = 64 << 10;
/// Size of the finished operations with an outcome above which the oldest are deleted.
const FINISHED_BYTES_MAX: u64 = 8 << 20;
/// The same for those without an outcome. They answer no repeat, and stay only for the servers that wait for their end.
const WITHOUT_OUTCOME_BYTES_MAX: u64 = 1 << 20;
/// Time for which a finished operation answers the repeats of its request.
const KEPT_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
/// Size of an operation without its goal and its state.
const OVERHEAD_BYTES: u64 = 512;
/// Most old operations that one command deletes for their age.
const DELETED_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub(crate) struct Operations {
    open: BTreeMap<OperationId, Operation>,
    finished: BTreeMap<OperationId, Operation>,
    /// The open operations that are exclusive, by their subjects.
    exclusive: BTreeMap<(Slot, u128), OperationId>,
    open_bytes: u64,
    /// Each finished operation is in one of these.
    with_outcome: Ages,
    without_outcome: Ages,
}

/// Finished operations by the time of their end, and their size.
#[derive(Clone, Debug, Default)]
struct Ages {
    oldest_first: BTreeSet<(u64, OperationId)>,
    bytes: u64,
}

/// A refusal is an outcome only for a caller. The cluster's own work just tries again, perhaps thousands of times.
fn has_outcome(finished: &Operation) -> bool {
    let is_own_refusal = finished.standing.is_refused && finished.by == SYSTEM;
    !finished.standing.state.is_empty() && !is_own_refusal
}

fn size(operation: &Operation) -> u64 {
    OVERHEAD_BYTES + (operation.goal.len() + operation.standing.state.len()) as u64
}

impl Operations {
    pub(crate) fn apply(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        command: &OperationCommand,
    ) -> Answer {
        require(principal == SYSTEM, ErrorCode::NotAllowed)?;
        match command {
            OperationCommand::Begin { operation } => self.begin(outbox, operation)?,
            OperationCommand::Save { id, expected, standing } => {
                self.save(outbox, *id, *expected, standing)?;
            }
        }
        Ok(Reply::Done)
    }

    fn begin(&mut self, outbox: &mut Outbox, new: &Operation) -> Result<(), Refusal> {
        let earlier = self.get(new.id);
        if earlier.is_some_and(|earlier| earlier.nonce == new.nonce) {
            return Ok(());
        }

        // A refused operation has changed nothing, so its request may be evaluated again.
        let is_free = earlier.is_none_or(|earlier| earlier.standing.is_refused);
        let is_busy = new.is_exclusive && self.open_for(new.subject, new.id.slot()).is_some();
        require(is_free && !is_busy, ErrorCode::ConsumerFenced)?;

        let reserve = if new.goal.len() > SMALL_GOAL_BYTES_MAX { RESERVE_BYTES } else { 0 };
        require(self.open_bytes + size(new) + reserve <= OPEN_BYTES_MAX, ErrorCode::Overloaded)?;

        self.insert(new.clone());
        outbox.touch(RecordKey::Operation(new.id.0));
        Ok(())
    }

    /// No limit applies here, so an operation that has begun can always be finished.
    fn save(
        &mut self,
        outbox: &mut Outbox,
        id: OperationId,
        expected: u64,
        standing: &Standing,
    ) -> Result<(), Refusal> {
        if self.get(id).is_some_and(|stored| stored.standing.token == standing.token) {
            return Ok(());
        }

        let is_current = self.open.get(&id).is_some_and(|open| open.standing.token == expected);
        require(is_current, ErrorCode::ConsumerFenced)?;

        let mut operation = self.remove(id).expect("the operation is open");
        operation.standing.clone_from(standing);
        operation.is_exclusive &= !standing.frees_subject;
        if standing.is_finished {
            operation.goal = Vec::new();
            operation.finished_ms = outbox.clock.now_ms;
            self.delete_old(outbox, &operation);
        }

        self.insert(operation);
        outbox.touch(RecordKey::Operation(id.0));
        Ok(())
    }

    fn ages_of(&mut self, finished: &Operation) -> &mut Ages {
        if has_outcome(finished) { &mut self.with_outcome } else { &mut self.without_outcome }
    }

    /// Deletes some finished operations like `new` for their age, and as many as it takes to make room for it.
    fn delete_old(&mut self, outbox: &mut Outbox, new: &Operation) {
        let bytes_max =
            if has_outcome(new) { FINISHED_BYTES_MAX } else { WITHOUT_OUTCOME_BYTES_MAX };

        let mut deleted = 0;
        while let Some(&(finished_ms, id)) = self.ages_of(new).oldest_first.first() {
            let is_expired = finished_ms.saturating_add(KEPT_MS) < outbox.clock.now_ms;
            let is_full = self.ages_of(new).bytes + size(new) > bytes_max;
            if !(is_full || (is_expired && deleted < DELETED_MAX)) {
                return;
            }

            self.remove(id);
            outbox.touch(RecordKey::Operation(id.0));
            deleted += 1;
        }
    }

    pub(crate) fn insert(&mut self, operation: Operation) {
        let id = operation.id;
        self.remove(id);

        if operation.is_open() {
            if operation.is_exclusive {
                self.exclusive.insert((id.slot(), operation.subject), id);
            }
            self.open_bytes += size(&operation);
            self.open.insert(id, operation);
        } else {
            let ages = self.ages_of(&operation);
            ages.oldest_first.insert((operation.finished_ms, id));
            ages.bytes += size(&operation);
            self.finished.insert(id, operation);
        }
    }

    fn remove(&mut self, id: OperationId) -> Option<Operation> {
        if let Some(open) = self.open.remove(&id) {
            if open.is_exclusive {
                self.exclusive.remove(&(id.slot(), open.subject));
            }
            self.open_bytes -= size(&open);
            return Some(open);
        }

        let finished = self.finished.remove(&id)?;
        let ages = self.ages_of(&finished);
        ages.oldest_first.remove(&(finished.finished_ms, id));
        ages.bytes -= size(&finished);
        Some(finished)
    }

    pub(crate) fn get(&self, id: OperationId) -> Option<&Operation> {
        self.open.get(&id).or_else(|| self.finished.get(&id))
    }

    /// Returns the open operation that has a subject to itself.
    pub(crate) fn open_for(&self, subject: u128, slot: Slot) -> Option<&Operation> {
        self.open.get(self.exclusive.get(&(slot, subject))?)
    }

    pub(crate) fn record_keys(&self) -> impl Iterator<Item = RecordKey> {
        self.open.keys().chain(self.finished.keys()).map(|id| RecordKey::Operation(id.0))
    }

    pub(crate) fn list(
        &self,
        filter: &OperationFilter,
        after: Option<OperationId>,
        limit: usize,
    ) -> OperationList {
        let range = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let has_failed = |operation: &Operation| {
            operation.finished_ms >= filter.failed_since_ms
                && !operation.standing.failure.is_empty()
        };
        let is_selected = |operation: &&Operation| {
            filter.subject.is_none_or(|subject| subject == operation.subject)
                && filter.organisation.is_none_or(|id| Some(id) == operation.organisation)
                && (operation.is_open() || filter.with_finished || has_failed(operation))
        };

        let needs_finished = filter.with_finished || filter.failed_since_ms != 0;
        let tables = [Some(&self.open), needs_finished.then_some(&self.finished)];
        let mut found: Vec<&Operation> = Vec::new();
        for table in tables.into_iter().flatten() {
            let all = table.range(range).map(|(_, operation)| operation);
            found.extend(all.filter(is_selected).take(limit + 1));
        }
        found.sort_unstable_by_key(|operation| operation.id);

        let more = found.len() > limit;
        OperationList { operations: found.into_iter().take(limit).map(summary).collect(), more }
    }

    pub(crate) fn audit(&self, found: &mut Vec<String>) {
        let exclusive = self.open.values().filter(|operation| operation.is_exclusive);
        if exclusive.count() != self.exclusive.len() {
            found.push("a subject has two open operations that are exclusive".to_owned());
        }
    }
}

/// Copies an operation without its goal and its state, which may be large.
fn summary(operation: &Operation) -> Operation {
    let failure = operation.standing.failure.clone();
    Operation {
        kind: operation.kind.clone(),
        language: operation.language.clone(),
        goal: Vec::new(),
        standing: Standing { failure, state: Vec::new(), ..operation.standing },
        ..*operation
    }
}
