//! Tells whether the sources of a survivors' backup have one history, and applies the operator's choice if not.
//!
//! By Raft's rule, the log that ends with the latest leader has every committed entry. That holds only while no voter
//! has lost writes: an old copy that wins an election has the latest leader, and lacks the latest sales.
//!
//! | what the sources show | result |
//! |---|---|
//! | A log is behind, or a deposed leader's is longer but uncommitted. | Raft's rule decides. |
//! | The leading log contradicts an entry that another source knows to be committed. | The operator chooses. |
//! | A node has committed another entry where the log archive ends. | The operator chooses. |
//! | A store that is in doubt or discarded contradicts the end of a sound log, committed or not. | The operator chooses. |
//! | The leading node does not know the last leader under which a store in doubt has committed. | The operator chooses. |
//! | Two sources have forked in any shard, or only one is marked as forked. | The operator chooses, unless one log is sure to continue the other. |
//! | The chosen source lacks a shard, or others continue it in different ways. | The operator chooses a second one. |
//! | A store does not say what is committed. | Raft's rule decides. |

use std::collections::BTreeMap;

use rowlock_proto::v1;

use crate::source::LogId;

/// A node's store, or the location of `--lost-shards-from`.
#[derive(Clone, Debug, Default)]
pub struct Source {
    /// Position in the operator's choice. The lowest decides first.
    pub preference: Option<usize>,
    /// A store that a repair has set aside. It is taken even if another source continues it.
    pub is_kept: bool,
    is_location: bool,
    is_forked: bool,
    is_in_doubt: bool,
    /// By shard.
    logs: BTreeMap<u32, Log>,
}

#[derive(Clone, Debug)]
struct Log {
    last: LogId,
    committed: Vec<Entry>,
    /// It has committed another entry where the location's archive ends.
    differs_from_archive: bool,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    id: LogId,
    /// 0 if it is not known.
    checksum: u32,
}

/// The result for one shard, as positions of sources.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// Sources that may have another history than a preferred one.
    pub left_out: Vec<usize>,
    /// The remaining sources, if they have different histories. The shard must then not be saved.
    pub contested: Vec<usize>,
}

impl Entry {
    const fn without_checksum(id: LogId) -> Self {
        Self { id, checksum: 0 }
    }

    /// Returns true if no log can have both entries. Leaders never decrease along a log.
    fn contradicts(self, other: Self) -> bool {
        let (own, others) = (self.id, other.id);
        match own.compare_leaders(others) {
            std::cmp::Ordering::Greater => own.index <= others.index,
            std::cmp::Ordering::Less => others.index <= own.index,
            // A node that forgot its vote can lead the same term twice.
            std::cmp::Ordering::Equal => {
                let are_known = self.checksum != 0 && other.checksum != 0;
                own.index == others.index && are_known && self.checksum != other.checksum
            }
        }
    }
}

impl Log {
    /// Returns the entries that are known of this log, committed or not.
    fn entries(&self) -> impl Iterator<Item = Entry> {
        self.committed.iter().copied().chain([Entry::without_checksum(self.last)])
    }

    fn contradicts(&self, other: Entry) -> bool {
        self.entries().any(|own| own.contradicts(other))
    }

    /// Returns true if this log has that entry's leader up to that index. A lack of contradictions proves less, since a
    /// replica may not know its earlier leaders.
    fn is_sure_to_have(&self, id: LogId) -> bool {
        self.entries().any(|own| own.id.compare_leaders(id).is_eq() && own.id.index >= id.index)
    }

    /// Returns true if this log reports its leaders, and that entry's is not among them.
    fn lacks_leader_of(&self, entry: &Entry) -> bool {
        !self.committed.is_empty()
            && self.entries().all(|own| own.id.compare_leaders(entry.id).is_ne())
    }
}

impl Source {
    pub fn of_node(survey: &v1::SurveyReply) -> Self {
        let entry_of = |entry: &v1::CommittedEntry| Entry {
            id: LogId { term: entry.term, leader: Some(entry.leader), index: entry.index },
            checksum: entry.checksum,
        };
        let log_of = |replica: &v1::SurvivingReplica| Log {
            last: LogId { term: replica.term, leader: Some(replica.leader), index: replica.index },
            committed: replica.committed.iter().map(entry_of).collect(),
            differs_from_archive: false,
        };

        let readable = survey.replicas.iter().filter(|replica| replica.error.is_empty());
        Self {
            is_forked: survey.is_forked,
            is_in_doubt: !survey.doubt.is_empty(),
            logs: readable.map(|replica| (replica.shard, log_of(replica))).collect(),
            ..Self::default()
        }
    }

    /// Takes the last entry of each shard, with true if it is committed.
    pub fn of_location(ends: impl IntoIterator<Item = (LogId, bool)>) -> Self {
        let log_of = |(last, is_committed): (LogId, bool)| Log {
            last,
            committed: Vec::from_iter(is_committed.then_some(Entry::without_checksum(last))),
            differs_from_archive: false,
        };
        let logs = (0..).zip(ends.into_iter().map(log_of)).collect();
        Self { is_location: true, logs, ..Self::default() }
    }

    /// Notes that this node has committed another entry where the location's archive of the shard ends.
    pub fn set_differs_from_archive(&mut self, shard: u32) {
        if let Some(log) = self.logs.get_mut(&shard) {
            log.differs_from_archive = true;
        }
    }

    pub(super) fn last_index(&self, shard: u32) -> Option<u64> {
        Some(self.logs.get(&shard)?.last.index)
    }

    /// Returns true if both have committed different entries in the shard.
    fn has_forked_from(&self, other: &Self, shard: u32) -> bool {
        let Some((own, others)) = self.logs.get(&shard).zip(other.logs.get(&shard)) else {
            return false;
        };
        let contradicts = |entry: &Entry| others.committed.iter().any(|it| it.contradicts(*entry));

        (own.differs_from_archive && other.is_location)
            || (others.differs_from_archive && self.is_location)
            || own.committed.iter().any(contradicts)
    }

    /// Returns true if the one that Raft's rule would take may lack acknowledged writes of the other.
    fn conflicts_with(&self, other: &Self, shard: u32) -> bool {
        let Some((own, others)) = self.logs.get(&shard).zip(other.logs.get(&shard)) else {
            return false;
        };
        let ((winner, winning), (loser, losing)) = if own.last.includes(others.last) {
            ((self, own), (other, others))
        } else {
            ((other, others), (self, own))
        };

        let drops_committed = losing.committed.iter().any(|entry| winning.contradicts(*entry));
        if drops_committed || self.has_forked_from(other, shard) {
            return true;
        }

        // A node may not know that its last entries were committed.
        let is_less_sound = winner.is_in_doubt && !loser.is_in_doubt;
        if is_less_sound && winning.contradicts(Entry::without_checksum(losing.last)) {
            return true;
        }

        // An old copy may have sold since it was put back, which a replica that doesn't know its leader can't contradict.
        let may_be_old_copy = loser.is_in_doubt && !loser.is_kept;
        let is_unknown = losing.committed.last().is_some_and(|last| winning.lacks_leader_of(last));
        if may_be_old_copy && is_unknown && !winner.is_location {
            return true;
        }

        let needs_proof = loser.is_preferred_to(winner)
            || winner.is_forked != loser.is_forked
            || self.logs.keys().any(|&any_shard| self.has_forked_from(other, any_shard));
        needs_proof && !winning.is_sure_to_have(losing.last)
    }

    fn is_preferred_to(&self, other: &Self) -> bool {
        self.preference.is_some_and(|own| other.preference.is_none_or(|others| own < others))
    }

    fn outranks(&self, other: &Self, shard: u32) -> bool {
        match self.is_kept == other.is_kept {
            true => !other.logs[&shard].last.includes(self.logs[&shard].last),
            false => self.is_kept,
        }
    }
}

/// Leaves out what conflicts with the preferred sources, and checks that the best of the rest loses nothing.
pub fn select(sources: &[Source], shard: u32) -> Selection {
    let has_shard = |position: &usize| sources[*position].logs.contains_key(&shard);
    let mut positions: Vec<usize> = (0..sources.len()).filter(has_shard).collect();
    positions.sort_by_key(|&position| sources[position].preference.unwrap_or(usize::MAX));

    let mut remaining: Vec<usize> = Vec::new();
    let mut left_out = Vec::new();
    for position in positions {
        let source = &sources[position];
        let is_overruled = remaining.iter().any(|&earlier| {
            sources[earlier].is_preferred_to(source)
                && sources[earlier].conflicts_with(source, shard)
        });
        if is_overruled {
            left_out.push(position);
        } else {
            remaining.push(position);
        }
    }

    let candidates = || remaining.iter().map(|&position| &sources[position]);
    let best = candidates().reduce(|best, it| if it.outranks(best, shard) { it } else { best });
    let is_contested =
        best.is_some_and(|best| candidates().any(|it| best.conflicts_with(it, shard)));
    Selection { left_out, contested: if is_contested { remaining } else { Vec::new() } }
}
