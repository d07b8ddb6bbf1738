//! The state of a node whose store is in doubt, or has a history that other nodes contradict.
//!
//! Such a node leaves its store closed, and runs on an empty one in memory, without replicas. So it can't vote,
//! acknowledge or answer, but it can say why, and take orders (`suspended.rs`).
//!
//! A store below its mark is found again at every start, so putting its files back ends the suspension. What a peer has
//! shown is recorded in the file `store.doubt`, since that peer may be away at the next start.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::types::Incarnation;
use serde::{Deserialize, Serialize};

use super::repair;
use crate::base::meta;

pub(super) const FILE: &str = "store.doubt";
pub(super) const IN_DOUBT: &str = "store-in-doubt";
pub(super) const FORKED: &str = "history-forked";

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Suspension {
    pub(crate) reason: String,
    /// The store that this is about. `None`: it could not be opened.
    pub(crate) incarnation: Option<u64>,
    pub(crate) fork: Option<Fork>,
    /// An operator has accepted the store as it is, and the next start opens it.
    pub(crate) is_accepted: bool,
    /// Why the node has not ordered its own repair.
    #[serde(skip)]
    pub(super) obstacle: String,
    /// The store could not be opened as it was at the start.
    #[serde(skip)]
    pub(crate) is_unusable: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fork {
    shard: u32,
    index: u64,
    /// The node that has the other history, or 0 if that is not known.
    #[serde(default)]
    other_node: u64,
    #[serde(default)]
    is_old_copy: bool,
    /// An operator has allowed the repair.
    pub(super) is_discarded: bool,
}

impl From<Fork> for v1::Fork {
    fn from(Fork { shard, index, other_node, is_old_copy, is_discarded }: Fork) -> Self {
        Self { shard, index, is_discarded, other_node, is_old_copy }
    }
}

impl Suspension {
    pub fn of(doubt: &Doubt, store: Option<Incarnation>) -> Self {
        let fork = match *doubt {
            Doubt::Forked { shard, index, other }
            | Doubt::ForkedOldCopy { shard, index, other } => Some(Fork {
                shard: shard.0,
                index,
                other_node: other.0,
                is_old_copy: matches!(doubt, Doubt::ForkedOldCopy { .. }),
                is_discarded: false,
            }),
            Doubt::BelowMark { .. }
            | Doubt::MarkLost
            | Doubt::FileLost { .. }
            | Doubt::Gap { .. }
            | Doubt::OldCurrent { .. }
            | Doubt::PossibleGap
            | Doubt::Emptied
            | Doubt::OldCopy { .. } => None,
        };
        Self {
            reason: doubt.to_string(),
            incarnation: store.map(|store| store.0),
            fork,
            ..Self::default()
        }
    }

    /// Reads the file. A damaged one counts as a fork, since it may have recorded one.
    pub(crate) fn load(data: &Path) -> io::Result<Option<Self>> {
        match fs::read(data.join(FILE)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes).unwrap_or_else(|_| Self {
                reason: format!(
                    "the file {FILE} is damaged, and may have recorded a fork of any shard"
                ),
                fork: Some(Fork::default()),
                ..Self::default()
            }))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub fn save(&self, data: &Path) -> io::Result<()> {
        // The loss of the whole directory is one of the reasons.
        fs::create_dir_all(data)?;
        meta::write_synced(data, &data.join(FILE), &serde_json::to_vec_pretty(self)?)
    }

    pub(crate) fn delete(data: &Path) -> io::Result<()> {
        fs::remove_file(data.join(FILE))?;
        File::open(data)?.sync_all()
    }

    pub(super) fn alarm(&self, here: NodeId) -> v1::Alarm {
        let reason = &self.reason;
        let (kind, detail) = match self.fork {
            Some(_) => (
                FORKED,
                format!(
                    "{reason}. This node may have the only record of some sales: keep its data, and run `rowctl doctor`"
                ),
            ),
            None => (
                IN_DOUBT,
                format!(
                    "{reason}. The node may lack writes that it acknowledged, and takes no part until it is repaired (`{}`)",
                    repair::command(here)
                ),
            ),
        };
        v1::Alarm { kind: kind.to_owned(), detail, shard: self.fork.map(|fork| fork.shard) }
    }
}
