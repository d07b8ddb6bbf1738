//! The outbox: the command being applied, and the changes and dirty records that commands have produced.

use std::collections::BTreeMap;

use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::{Answer, Change, ChangeKind, Command, CommandCode, Reply, SYSTEM};

use crate::clock::Clock;
use crate::dirty::{Blocks, Dirty, Marks};
use crate::fault_injection::hooks;
use crate::record_key::{EventNo, RecordKey};
use crate::replay::{FIRST_VERSION, Rules};
use crate::restores::LosslessRestores;

/// The state and output of the command that is being applied. It is a separate struct, so that a rule can record a
/// change while it mutably borrows another part of the state.
#[derive(Clone, Debug)]
pub(crate) struct Outbox {
    pub clock: Clock,
    /// The cluster version in force. It never goes back.
    pub version: ClusterVersion,
    pub revision: u64,
    /// Only a restore writes this record.
    pub lossless: LosslessRestores,
    /// Log index of the entry that is being applied.
    pub index: u64,
    pub principal: UserId,
    /// The command that is being applied, and its key.
    command: CommandCode,
    pub key: RequestKey,
    /// Log index of the first answer, if the command is a repeat (P4); otherwise 0.
    pub first_index: u64,
    /// False if nobody waits for the answer, as on a follower. It differs between replicas, so it must decide nothing
    /// but the content of the answer.
    pub wants_answer: bool,
    pub spent: Spent,
    pub changes: Vec<Change>,
    pub dirty: Dirty,
    /// Rows of the node's index that changed since the last flush (`state/rows/index.rs`). `None`: it is deleted.
    pub index_rows: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

/// Due holds that the current log entry has retired or scanned. All replicas apply the same entry, so they agree on
/// these counts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Spent {
    pub retired: u32,
    pub scanned: u32,
}

impl Default for Outbox {
    fn default() -> Self {
        Self {
            clock: Clock::default(),
            version: FIRST_VERSION,
            revision: 0,
            lossless: LosslessRestores::default(),
            index: 0,
            principal: SYSTEM,
            command: CommandCode::default(),
            key: RequestKey(0),
            first_index: 0,
            wants_answer: true,
            spent: Spent::default(),
            changes: Vec::new(),
            dirty: Dirty::default(),
            index_rows: BTreeMap::new(),
        }
    }
}

impl Outbox {
    /// Prepares to apply a command of the log entry at `index`, whose timestamp is `stamp_ms`.
    pub(crate) fn begin(&mut self, stamp_ms: u64, index: u64, command: &Command) {
        // P5: the clock never goes back, so that a leader whose clock is behind can't revive an expired hold.
        self.clock.now_ms = self.clock.now_ms.max(stamp_ms);
        if self.index != index {
            (self.index, self.spent) = (index, Spent::default());
        }
        self.principal = command.by.unwrap_or(command.principal);
        (self.command, self.key) = (command.kind.code(), command.key);
        self.first_index = 0;
        self.touch(RecordKey::Shard);
    }

    /// Returns the rules of the cluster version in force.
    #[inline]
    pub(crate) const fn rules(&self) -> Rules {
        Rules::of(self.version)
    }

    /// Raises the cluster version, unless it is as high already. Adds no change to the feed, since it concerns no event.
    pub(crate) fn raise_version(&mut self, version: ClusterVersion) {
        if version > self.version {
            self.version = version;
            self.touch(RecordKey::Version);
        }
    }

    /// Attributes later changes to the system. Returns the previous principal and key.
    pub(crate) const fn act_as_system(&mut self) -> (UserId, RequestKey) {
        let asked = (self.principal, self.key);
        (self.principal, self.key) = (SYSTEM, RequestKey(0));
        asked
    }

    pub(crate) const fn restore_request(&mut self, asked: (UserId, RequestKey)) {
        (self.principal, self.key) = asked;
    }

    /// Attributes later changes to another principal, key and command. Returns the previous ones.
    pub(crate) const fn replace_origin(
        &mut self,
        origin: (UserId, RequestKey, CommandCode),
    ) -> (UserId, RequestKey, CommandCode) {
        let previous = (self.principal, self.key, self.command);
        (self.principal, self.key, self.command) = origin;
        previous
    }

    /// Adds a change to the feed, with the next revision.
    pub(crate) fn note(&mut self, kind: ChangeKind) {
        self.revision += 1;
        self.changes.push(Change {
            revision: self.revision,
            index: self.index,
            time_ms: self.clock.now_ms,
            principal: self.principal,
            command: self.command,
            key: self.key,
            kind,
        });
    }

    /// Builds the command's answer, or returns a placeholder if nobody waits for it. Use it only for a rule's last
    /// step: no rule may read the result, nor store it.
    pub(crate) fn answer(&self, build: impl FnOnce() -> Answer) -> Answer {
        if self.wants_answer { build() } else { Ok(Reply::Done) }
    }

    /// Marks a record as dirty. For the records of [`Blocks`], use [`Self::touch_block`].
    #[inline]
    pub(crate) fn touch(&mut self, key: RecordKey) {
        if !hooks::loses_write(key) {
            self.dirty.insert(key);
        }
    }

    /// Marks a block of event `no`, which owns `marks`, as dirty.
    pub(crate) fn touch_block(&mut self, no: EventNo, marks: &mut Marks, kind: Blocks, block: u64) {
        if !hooks::loses_write(kind.key(no, block)) {
            self.dirty.mark(no, marks, kind, block);
        }
    }
}
