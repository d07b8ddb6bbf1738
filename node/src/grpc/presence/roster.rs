//! The roster of running API servers, and its latest changes.
//!
//! Every server follows the roster, so sending all of it each time would cost the square of their number. A caller names
//! the version that it has, and gets only the entries that have changed since.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rowlock_proto::v1;
use tokio::time::Instant;

/// A server that is silent for longer is not running. API servers and `rowctl` use the same limit.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// A caller that is further behind gets the whole roster.
const CHANGES_MAX: usize = 2_048;

#[derive(Debug)]
pub(super) struct Member {
    pub(super) heard: Instant,
    pub(super) setup: String,
    pub(super) consumers: Vec<v1::ApiServerConsumer>,
}

#[derive(Debug)]
pub(super) struct Roster {
    /// Tells this roster from those of other nodes, and of earlier runs. Never 0.
    id: u64,
    members: BTreeMap<String, Member>,
    /// Number of members that have each setup. Entries of 0 are removed.
    setups: BTreeMap<String, usize>,
    /// Names of the servers whose entries changed last, the newest at the back.
    changes: VecDeque<String>,
    /// Number of all changes so far.
    change_count: u64,
}

impl Default for Roster {
    fn default() -> Self {
        Self {
            id: rand::random::<u64>() | 1,
            members: BTreeMap::new(),
            setups: BTreeMap::new(),
            changes: VecDeque::new(),
            change_count: 0,
        }
    }
}

impl Roster {
    pub(super) fn put(&mut self, name: &str, member: Member) {
        if self.members.get(name).is_none_or(|known| known.consumers != member.consumers) {
            self.record_change(name);
        }

        *self.setups.entry(member.setup.clone()).or_default() += 1;
        if let Some(replaced) = self.members.insert(name.to_owned(), member) {
            self.release_setup(&replaced.setup);
        }
    }

    pub(super) fn remove(&mut self, name: &str) {
        if let Some(removed) = self.members.remove(name) {
            self.release_setup(&removed.setup);
            self.record_change(name);
        }
    }

    pub(super) fn remove_silent(&mut self, now: Instant) {
        let silent = self.members.iter().filter(|(_, member)| now - member.heard > SILENCE_MAX);
        let names: Vec<String> = silent.map(|(name, _)| name.clone()).collect();
        for name in names {
            self.remove(&name);
        }
    }

    fn release_setup(&mut self, setup: &str) {
        match self.setups.get_mut(setup) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => _ = self.setups.remove(setup),
        }
    }

    fn record_change(&mut self, name: &str) {
        if self.changes.len() == CHANGES_MAX {
            self.changes.pop_front();
        }
        self.changes.push_back(name.to_owned());
        self.change_count += 1;
    }

    pub(super) fn setups(&self) -> Vec<String> {
        self.setups.keys().cloned().collect()
    }

    /// Returns the update that brings a caller from the version `known` to the current one.
    pub(super) fn update_from(&self, known: v1::RosterVersion) -> v1::RosterUpdate {
        let changed = self.changed_since(known);
        let mut update = v1::RosterUpdate {
            version: Some(v1::RosterVersion { id: self.id, changes: self.change_count }),
            is_whole: changed.is_none(),
            running: Vec::new(),
            gone: Vec::new(),
        };

        for name in changed.unwrap_or_else(|| self.members.keys().collect()) {
            let name = name.clone();
            match self.members.get(&name) {
                Some(Member { consumers, .. }) => {
                    update.running.push(v1::RosterEntry { name, consumers: consumers.clone() });
                }
                None => update.gone.push(name),
            }
        }
        update
    }

    /// Returns the names whose entries have changed since `known`; `None` if that version is foreign or too old.
    fn changed_since(&self, known: v1::RosterVersion) -> Option<BTreeSet<&String>> {
        if known.id != self.id {
            return None;
        }

        let missed = usize::try_from(self.change_count.checked_sub(known.changes)?).ok()?;
        let first = self.changes.len().checked_sub(missed)?;
        Some(self.changes.range(first..).collect())
    }
}
