//! The state machine to which openraft applies entries, and the only caller of the inventory's `apply`.
//!
//! Invariants:
//! - Entries are applied in the order of the log, each once; an answer is given after its entry was
//!   applied.
//! - A follower acknowledges an append before it applies the previous entry, if that is large (`deferral.rs`).
//! - Nothing is written here: the state is written behind (`group.rs`). Only commands on evicted events wait for the
//!   disk (`residency.rs`), and an entry that reaches a cut is flushed at once (`cut.rs`).
//! - Users that the entries need are read before the state is locked, on other threads (`row_cache.rs`).
//! - A panic in apply halts this group alone. Its state is not written any more, the panic's message is kept, readers
//!   are refused, and the other groups go on.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;

use futures_util::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload as Payload, OptionalSend};
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_core::rows::Missing;
use rowlock_core::{AUDIT_EVERY, State, codec};
use rowlock_proto::version::{ClusterVersion, TooNew};
use rowlock_types::{Batch, CommandKind};
use tokio::time::Sleep;

use crate::engine::failpoint::{self, Point};
use crate::engine::fault::Fault;
use crate::raft::raft_bytes;
use crate::raft::types::{BatchAnswers, Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};
use crate::snapshot::Snapshot;
use crate::snapshot::{self, SnapshotBuilder, SnapshotData};
use crate::state::group::{Group, Live};
pub use crate::state::group::{Halted, Progress};
pub use crate::state::handle::StateHandle;

/// Size limit of the entries applied under one lock. The last entry may exceed it.
const APPLY_BYTES_MAX: usize = 1 << 20;
/// Entries below this size, about 300 holds, are applied while the next append is synced, and delay no acknowledgement.
/// Deferring them would move that work to the moment at which the leader needs the processor.
const DEFERRED_BYTES_MIN: usize = 16 << 10;
/// Size up to which a log grows while a snapshot travels.
const TRANSFER_LOG_BYTES_MAX: u64 = 1 << 30;

/// Reason why an entry can't be applied.
#[derive(Debug, thiserror::Error)]
enum ApplyError {
    #[error("entry can't be decoded: {0}")]
    Decode(#[from] codec::Error),
    #[error(transparent)]
    TooNew(#[from] TooNew),
    #[error("an operator began to skip this entry: run `rowctl log skip` again")]
    SkipPrepared,
    /// This fault stops the node.
    #[error("cannot load a row from disk: {0}")]
    Fault(#[from] Fault),
}

/// openraft's side of one group's state.
#[derive(Debug)]
pub struct StateMachine {
    group: Arc<Group>,
    /// Limits the wait of a deferred apply.
    timer: Option<Pin<Box<Sleep>>>,
}

/// Returns the cluster version that a program must support to apply a command.
fn version_needed(kind: &CommandKind) -> ClusterVersion {
    match kind {
        CommandKind::RaiseVersion { version } => kind.since().max(ClusterVersion::of(*version)),
        _ => kind.since(),
    }
}

fn panic_text(panic: &(dyn std::any::Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("panic without a text")
}

/// A committed entry.
struct Committed {
    entry: Entry,
    /// `None` if the entry has no commands, or they can't be decoded. `Live::apply` decodes again to get the error.
    batch: Option<Batch>,
    /// A caller that waits for the answers has a responder.
    responder: Option<ApplyResponder<TypeConfig>>,
}

impl Committed {
    fn decode((entry, responder): EntryResponder<TypeConfig>) -> Self {
        let batch = match &entry.payload {
            Payload::Normal(payload) => {
                let decode = AssertUnwindSafe(|| codec::decode_batch(payload.bytes()));
                catch_unwind(decode).ok().and_then(Result::ok)
            }
            Payload::Blank | Payload::Membership(_) => None,
        };
        Self { entry, batch, responder }
    }
}

/// Returns the rows that the commands of `entries` need, and that are not in memory.
fn missing_for(state: &State, entries: &[Committed]) -> Vec<Missing> {
    let mut missing = Vec::new();
    for batch in entries.iter().filter_map(|committed| committed.batch.as_ref()) {
        for command in &batch.commands {
            let rows = state.missing_for(&command.kind);
            if !rows.is_empty() {
                missing.extend(rows);
            }
        }
    }
    missing
}

impl Live {
    /// Applies an entry. Its answers are built only if a caller waits for them.
    fn apply(
        &mut self,
        group: &Group,
        committed: &mut Committed,
    ) -> Result<BatchAnswers, ApplyError> {
        let entry = &committed.entry;
        let wants_answers = committed.responder.is_some();
        let log_id = entry.log_id;
        if let Some(applied) = self.applied {
            assert!(log_id.index > applied.index, "entries are applied in order");
        }

        let mut answers = Vec::new();
        match &entry.payload {
            // First entry of a new leader.
            Payload::Blank if is_injected(Bug::HoldsRenewed) => self.state.renew_holds(),
            Payload::Blank => {}
            Payload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership.clone());
            }
            Payload::Normal(_) if self.skips.contains(&log_id.index) => {
                return Err(ApplyError::SkipPrepared);
            }
            Payload::Normal(payload) => {
                let decoded = committed.batch.take();
                let batch = decoded.map_or_else(|| codec::decode_batch(payload.bytes()), Ok)?;
                if wants_answers {
                    answers.reserve_exact(batch.commands.len());
                }
                if group.checked {
                    self.state.check_declarations();
                }

                for command in &batch.commands {
                    version_needed(&command.kind).check(group.version_max)?;
                    // A row may have been evicted again, or be needed only after an earlier command.
                    self.load_rows(group, |state| state.missing_for(&command.kind))?;

                    // A command on a cold event changes nothing, so it can run again once the event is loaded.
                    let apply = |state: &mut State| {
                        state.apply_unless_cold(
                            batch.stamp_ms,
                            log_id.index,
                            command,
                            wants_answers,
                        )
                    };
                    let applied = apply(&mut self.state);
                    self.ensure_loaded(&group.disk, group.id, applied.as_ref().err().copied())?;
                    let applied = applied.or_else(|_| apply(&mut self.state));
                    answers.extend(applied.expect("a loaded event is not cold"));
                }

                if group.checked {
                    self.unchecked += batch.commands.len();
                    let is_full_audit = self.unchecked >= AUDIT_EVERY;
                    let violations =
                        if is_full_audit { self.state.audit() } else { self.state.audit_changed() };
                    self.unchecked = if is_full_audit { 0 } else { self.unchecked };
                    assert!(violations.is_empty(), "an invariant is broken: {violations:?}");
                }

                self.tail.push(self.state.take_changes());
                self.backlog.add(payload.bytes().len());
            }
        }

        self.applied = Some(log_id);
        Ok(BatchAnswers {
            term: log_id.leader_id.term,
            index: log_id.index,
            log_time_ms: self.state.clock_ms(),
            revision: self.state.revision(),
            answers,
        })
    }

    /// Applies an entry, and halts the group on an error or a panic. The interrupted state is never read or written
    /// again.
    fn apply_or_halt(
        &mut self,
        group: &Group,
        committed: &mut Committed,
    ) -> Result<BatchAnswers, Halted> {
        let apply = AssertUnwindSafe(|| self.apply(group, committed));
        let text: Arc<str> = match catch_unwind(apply) {
            Ok(Ok(answers)) => return Ok(answers),
            Ok(Err(error)) => error.to_string().into(),
            Err(panic) => panic_text(&*panic).into(),
        };

        let halted = Halted { index: committed.entry.log_id.index, text };
        self.halted = Some(halted.clone());
        Err(halted)
    }
}

type Answer = (ApplyResponder<TypeConfig>, BatchAnswers);

impl StateMachine {
    pub(crate) const fn new(group: Arc<Group>) -> Self {
        Self { group, timer: None }
    }

    /// Applies `entries` under one lock and drains them, then answers.
    fn apply_some(&self, entries: &mut Vec<Committed>) -> Result<(), Halted> {
        let mut answers: Vec<Answer> = Vec::with_capacity(entries.len());
        let (progress, wants_flush, result) = {
            let mut live = self.group.write();
            let result = apply_all(&self.group, &mut live, entries, &mut answers);
            let progress = Progress {
                applied: live.applied,
                revision: live.state.revision(),
                clock_ms: live.state.clock_ms(),
                halted: live.halted.is_some(),
            };
            (progress, live.wants_flush(), result)
        };

        if let Err(halted) = &result {
            let shard = self.group.id.0;
            tracing::error!(shard, index = halted.index, text = &*halted.text, "group halted");
            // The error can be ignored here: a failed write or sync stops the node anyway.
            self.group.save_unapplied().and_then(|()| self.group.disk.sync()).ok();
        }

        self.group.progress.send_replace(progress);
        failpoint::pass(Point::Applied);
        // Entries applied before a halt stay applied, so their answers are sent.
        for (responder, answer) in answers {
            responder.send(answer);
        }

        if self.group.cuts.any() {
            self.group.reach_cuts(progress.clock_ms);
        }
        if wants_flush {
            self.group.waker.wake();
        }
        result
    }
}

fn apply_all(
    group: &Group,
    live: &mut Live,
    entries: &mut Vec<Committed>,
    answers: &mut Vec<Answer>,
) -> Result<(), Halted> {
    if let Some(halted) = &live.halted {
        return Err(halted.clone());
    }

    for mut committed in entries.drain(..) {
        let answer = live.apply_or_halt(group, &mut committed)?;
        group.log.record_committed(&committed.entry);
        if let Some(responder) = committed.responder {
            answers.push((responder, answer));
        }
    }
    Ok(())
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let live = self.group.read();
        Ok((live.applied, live.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut pending = Vec::new();
        let mut bytes = 0;
        while let Some(entry) = entries.next().await {
            let entry = entry?;
            bytes += raft_bytes::payload_bytes(&entry.0);
            pending.push(Committed::decode(entry));

            // Any entry may reach a cut.
            if bytes >= APPLY_BYTES_MAX || self.group.cuts.any() {
                self.group.prefetch(|state| missing_for(state, &pending)).await;
                self.apply_some(&mut pending).map_err(io::Error::other)?;
                bytes = 0;
            }
        }
        self.group.prefetch(|state| missing_for(state, &pending)).await;

        // The simulation's entries are all small, and it must defer too.
        let is_large = bytes >= DEFERRED_BYTES_MIN || self.group.syncer.is_manual();
        if is_large
            && pending.iter().all(|committed| committed.responder.is_none())
            && let Some((first, last)) = pending.first().zip(pending.last())
        {
            let first = first.entry.log_id.index;
            let last = last.entry.log_id.index;
            self.group.deferral.wait(first, last, &mut self.timer).await;
        }

        self.apply_some(&mut pending).map_err(io::Error::other)
    }

    /// Raft purges the log only after it has built a snapshot, and tries again later if it gets no builder.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        let Group { transfers, log, .. } = &*self.group;
        // A follower that is receiving a snapshot will need the entries after it. Purging them would force another
        // snapshot.
        let is_postponed = !force && transfers.any() && log.bytes() < TRANSFER_LOG_BYTES_MAX;
        (!is_postponed).then(|| SnapshotBuilder::new(Arc::clone(&self.group)))
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder::new(Arc::clone(&self.group))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        snapshot::install(&self.group, meta, snapshot).await.map_err(io::Error::other)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        if !self.group.disk_state().has_snapshot {
            return Ok(None);
        }

        // The state on disk is at least as new as any snapshot that was built before.
        snapshot::current(&self.group).map(Some).map_err(io::Error::other)
    }
}
