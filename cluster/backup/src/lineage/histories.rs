//! Sorts the backups and archives of a location into histories, and links each to its predecessor.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use rowlock_location::Location;
use rowlock_proto::backup::restores;

use super::identity::id_of;
use super::records::Records;
use super::{Identity, Restore, Stores, cluster_of};
use crate::catalog::{Backup, Catalog};
use crate::log_archive::{self, Archive, Covered, Segment};
use crate::switch::{self, Switch};
use crate::{Manifest, Shard, time};

/// A leader vouches for a time that lies two clock bounds back.
const VOUCHED_LAG_MS: u64 = 1_000;
/// API servers register their consumers even in an empty cluster. If a manifest does not say whether a second bootstrap
/// is empty, this many revisions of each shard count as that.
const IDLE_REVISIONS_MAX: u64 = 8;

#[derive(Clone, Debug, Default)]
pub struct History {
    pub name: String,
    pub identity: Identity,
    /// Name of the history that it was restored from.
    pub predecessor: Option<String>,
    /// True if a take-over has begun to follow its archive, and has not finished.
    pub is_followed: bool,
    pub(super) restore: Option<Restore>,
    /// True if its restore has written a record in order to seal the old cluster. Nothing else is proof enough to stop
    /// a shop: manifests can be copied without the record that abandons them, and releases before 0.4.0 recorded trials.
    pub(super) seals_predecessor: bool,
    pub(super) is_abandoned: bool,
    /// True if an archiver keeps its identity up to date.
    pub(super) has_record: bool,
    /// True if only the record of its restore tells of it. A repeated restore then takes its name.
    pub(super) is_only_restored: bool,
    /// The shards of its most advanced ordinary backup.
    pub(super) shards: Vec<Shard>,
}

impl History {
    /// Returns a history of which no identity was written.
    pub(super) fn named(name: &str, first_seen: Timestamp) -> Self {
        let identity = Identity { id: id_of(name), first_seen, ..Identity::default() };
        Self { name: name.to_owned(), identity, ..Self::default() }
    }

    /// Returns the time of its restore, or else the earliest at which it is known to have run.
    pub fn began(&self) -> Timestamp {
        self.restore.as_ref().map_or(self.identity.first_seen, |restore| restore.at)
    }

    /// Returns true for a restored playground or a rehearsal.
    pub(super) fn is_copy(&self) -> bool {
        self.identity.predecessor.as_ref().is_some_and(|origin| origin.is_copy)
    }

    /// Returns false if the log positions show that a later backup is of another history.
    fn admits(&self, later: &Manifest, stores: &Stores) -> bool {
        let has_same_stores = self.identity.stores.matches(stores) == Some(true);
        let contradicts = |(old, new): (&Shard, &Shard)| {
            // All three only rise. Backups that run at once may end in any order, so being behind proves nothing.
            let order = [
                new.index.cmp(&old.index),
                new.revision.cmp(&old.revision),
                new.clock.cmp(&old.clock),
            ];
            let is_crossed = order.iter().any(|it| it.is_lt()) && order.iter().any(|it| it.is_gt());
            (is_crossed && later.is_committed()) || restores(old.revision) != restores(new.revision)
        };
        let is_wiped =
            revisions(&later.shards) == 0 && revisions(&self.shards) > 0 && !has_same_stores;
        self.shards.is_empty()
            || (self.shards.len() == later.shards.len()
                && !is_wiped
                && !self.shards.iter().zip(&later.shards).any(contradicts))
    }
}

pub(super) fn revisions(shards: &[Shard]) -> u128 {
    shards.iter().map(|shard| u128::from(shard.revision)).sum()
}

pub(super) fn entries(shards: &[Shard]) -> u128 {
    shards.iter().map(|shard| u128::from(shard.index)).sum()
}

#[derive(Debug, Default)]
pub struct Lineage {
    /// In the order of their first backups or records.
    pub histories: Vec<History>,
    /// Errors of records that can't be read.
    pub problems: Vec<String>,
    /// Names of the abandoned histories, also of those that have left nothing else in the location.
    pub(super) abandoned: BTreeSet<String>,
    /// True if a record that can't be read may say that another one is abandoned.
    pub(super) may_lack_abandoned: bool,
}

impl Lineage {
    /// Reads the records, and sets the history of each backup. The backups come oldest first.
    pub async fn read(location: &Location, backups: &mut [Backup]) -> anyhow::Result<Self> {
        let Records { identities, restores, abandoned, problems, may_lack_abandoned } =
            Records::read(location).await?;
        let mut lineage = Self { problems, may_lack_abandoned, ..Self::default() };
        let mut identities: Vec<_> = identities.into_iter().collect();
        identities.sort_by_key(|(_, identity)| identity.first_seen);
        let mut left = identities.iter().peekable();
        for backup in backups {
            while let Some((name, it)) =
                left.next_if(|(_, it)| it.first_seen < backup.manifest.began)
            {
                lineage.add_record(name, it);
            }
            backup.history = lineage.add_backup(&backup.manifest);
        }
        left.for_each(|(name, identity)| lineage.add_record(name, identity));

        let archived = location.folder(log_archive::FOLDER)?.folders().await?;
        for name in &archived {
            lineage.entry(History::named(name, Timestamp::UNIX_EPOCH));
        }
        for name in &archived {
            match Switch::of(location, name)?.read().await {
                Ok(switch) => lineage.add_switch(name, &switch),
                Err(error) => lineage.problems.push(format!("{error:#}")),
            }
        }
        for (name, restore) in restores {
            // Releases before 0.4.0 name no nodes.
            let seals = !restore.nodes.is_empty();
            lineage.add_restore(&name, restore, seals);
        }
        for at in 0..lineage.histories.len() {
            let predecessor = lineage.predecessor_of(&lineage.histories[at]);
            let history = &mut lineage.histories[at];
            history.predecessor = predecessor;
            history.is_abandoned =
                abandoned.get(&history.name).is_some_and(|it| history.began() <= it.at);
        }

        let is_in_force = |name: &String| lineage.get(name).is_none_or(|it| it.is_abandoned);
        lineage.abandoned = abandoned.into_keys().filter(is_in_force).collect();
        Ok(lineage)
    }

    pub fn get(&self, name: &str) -> Option<&History> {
        self.histories.iter().find(|history| history.name == name)
    }

    /// Returns the history with the name of `new`, which is added if there is none.
    fn entry(&mut self, new: History) -> &mut History {
        let at = self.histories.iter().position(|it| it.name == new.name).unwrap_or_else(|| {
            self.histories.push(new);
            self.histories.len() - 1
        });
        &mut self.histories[at]
    }

    /// Returns the histories that a cluster with these stores may belong to, the most likely first.
    pub fn candidates(&self, cluster: &str, stores: &Stores) -> Vec<&History> {
        let own = self
            .histories
            .iter()
            .filter(|it| cluster_of(&it.name) == cluster && !it.is_only_restored);
        let mut found: Vec<_> =
            own.filter(|it| it.identity.stores.matches(stores) != Some(false)).collect();
        found.sort_by_key(|it| {
            (it.identity.stores.matches(stores), it.identity.accepted_loss, !it.identity.is_empty)
        });
        found.reverse();
        found
    }

    /// Returns a history whose name and id are not in use.
    pub(super) fn new_history(&self, cluster: &str, mut identity: Identity) -> History {
        let used = || self.histories.iter().filter(|it| !it.is_only_restored);
        // Disks that were rolled back have the stores of the earlier history.
        while used().any(|it| it.identity.id == identity.id) {
            identity.id = id_of(&identity.id);
        }
        let wanted = identity.name.clone().unwrap_or_else(|| cluster.to_owned());
        let is_free = used().all(|it| it.name != wanted);
        let name = if is_free { wanted } else { format!("{cluster}-{:.8}", identity.id) };
        History { name, identity, ..History::default() }
    }

    fn add_record(&mut self, name: &str, identity: &Identity) {
        let new =
            History { name: name.to_owned(), identity: identity.clone(), ..History::default() };
        let history = self.entry(new);
        history.identity.update(identity);
        history.has_record = true;
    }

    /// Returns the name of the backup's history.
    fn add_backup(&mut self, manifest: &Manifest) -> String {
        let Manifest { cluster, began, shards, .. } = manifest;
        let mut seen = manifest.lineage.clone().unwrap_or_default();
        if seen.id.is_empty() {
            let had_more = |it: &History| {
                cluster_of(&it.name) == cluster && revisions(&it.shards) > revisions(shards)
            };
            let allowed = if self.histories.iter().any(had_more) { IDLE_REVISIONS_MAX } else { 0 };
            (seen.first_seen, seen.is_empty) =
                (*began, shards.iter().all(|it| it.revision <= allowed));
        }
        seen.first_seen = seen.first_seen.min(*began);
        let is_own = |it: &&History| match &seen.name {
            // A backup that was copied from another location may have a name that means another history here.
            Some(name) => {
                it.identity.id == seen.id || (it.name == *name && it.admits(manifest, &seen.stores))
            }
            None => it.admits(manifest, &seen.stores),
        };
        let found = self.candidates(cluster, &seen.stores).into_iter().find(is_own).cloned();
        let history = found.unwrap_or_else(|| {
            let id = if seen.id.is_empty() { seen.stores.id(cluster) } else { seen.id.clone() };
            self.new_history(cluster, Identity { id, ..seen.clone() })
        });
        let history = self.entry(history);
        history.identity.update(&seen);
        if manifest.is_committed() && entries(shards) >= entries(&history.shards) {
            history.shards.clone_from(shards);
        }
        history.name.clone()
    }

    fn add_switch(&mut self, name: &str, switch: &switch::Records) {
        let seal = switch.complete_seal();
        let History { identity, is_followed, .. } =
            self.entry(History::named(name, Timestamp::UNIX_EPOCH));
        *is_followed =
            !switch.standbys.is_empty() && switch.successors.values().all(|it| it.served.is_none());
        identity.is_sealed = seal.is_some() || (identity.is_sealed && switch.undone.is_empty());
        for (cluster, successor) in switch.successors.iter().filter(|(_, it)| it.is_decided) {
            let at = successor.served.or(seal.and_then(|(_, it)| it.paused)).unwrap_or_default();
            // The record names only a cluster id, which an earlier history may have had.
            let last = self.histories.iter().rfind(|it| cluster_of(&it.name) == cluster);
            if last
                .is_none_or(|it| it.name == *cluster && it.shards.iter().all(|it| it.revision > 0))
            {
                let (id, predecessor) = (id_of(cluster), name.to_owned());
                let nodes = successor.nodes.clone();
                let restore = Restore { id, predecessor, at, is_fork: false, nodes };
                self.add_restore(cluster, restore, false);
            }
        }
    }

    fn add_restore(&mut self, name: &str, restore: Restore, seals_predecessor: bool) {
        let history =
            self.entry(History { is_only_restored: true, ..History::named(name, restore.at) });
        if history.is_only_restored {
            history.identity.id.clone_from(&restore.id);
            history.identity.nodes.clone_from(&restore.nodes);
        }
        // The restored cluster may have been wiped before its first backup, and its id used for something else.
        let Identity { name, predecessor, .. } = &history.identity;
        let is_same = |it: &super::Origin| it.cluster == cluster_of(&restore.predecessor);
        if name.is_none() || predecessor.as_ref().is_some_and(is_same) {
            history.restore = Some(restore);
            history.seals_predecessor = seals_predecessor;
        }
    }

    pub(super) fn predecessor_of(&self, history: &History) -> Option<String> {
        let name = match &history.restore {
            Some(restore) => &restore.predecessor,
            None => {
                let origin = history.identity.predecessor.as_ref()?;
                let candidates = self.candidates(&origin.cluster, &Stores::default());
                let found = candidates
                    .into_iter()
                    .find(|it| time::to_ms(it.began()) <= time::to_ms(origin.moment));
                found.map_or(&origin.cluster, |it| &it.name)
            }
        };
        // Once a history is pruned, a later restore can take its name.
        let is_later = |it: &History| it.restore.is_some() && it.began() > history.began();
        (!self.get(name).is_some_and(is_later)).then(|| name.clone())
    }

    /// Returns `history`, its predecessor, and so on.
    pub(super) fn ancestry<'a>(
        &'a self,
        history: &'a History,
    ) -> impl Iterator<Item = &'a History> {
        // Bounded, since records could form a circle.
        std::iter::successors(Some(history), |it| self.get(it.predecessor.as_ref()?))
            .take(self.histories.len())
    }

    /// Returns the name of the earliest known ancestor, which may be pruned.
    pub(super) fn root<'a>(&'a self, history: &'a History) -> &'a str {
        let first = self.ancestry(history).last().unwrap_or(history);
        first.predecessor.as_ref().unwrap_or(&first.name)
    }

    /// Returns the histories that descend from `name` and are neither abandoned nor copies, each with the direct
    /// successor that leads to it.
    pub(crate) fn descendants<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a History, &'a History)> {
        let others = self
            .histories
            .iter()
            .filter(move |it| it.name != name && !it.is_abandoned && !it.is_copy());
        others.filter_map(move |it| {
            Some((it, self.ancestry(it).find(|link| link.predecessor.as_deref() == Some(name))?))
        })
    }
}

impl Catalog {
    /// Leaves out the histories of `cluster`. Fails if no backup remains.
    pub fn leave_out_restored(&mut self, cluster: &str) -> anyhow::Result<()> {
        let had_backups = !self.backups.is_empty();
        self.backups.retain(|it| it.manifest.cluster != cluster);
        self.archives.retain(|name, _| cluster_of(name) != cluster);
        self.lineage.histories.retain(|it| cluster_of(&it.name) != cluster);
        anyhow::ensure!(
            !had_backups || !self.backups.is_empty(),
            "this cluster is restored already, and nothing was changed: {} has only its own backups. To go back to \
             one of them, restore it into a new cluster",
            self.location
        );
        Ok(())
    }

    /// Returns the first backups of the later histories that a release has archived in the folder of `cluster`, if it
    /// archived them at all.
    pub fn sharing(&self, cluster: &str) -> Vec<&Backup> {
        let later = self
            .lineage
            .histories
            .iter()
            .filter(|it| it.name != cluster && cluster_of(&it.name) == cluster);
        let first = later.filter_map(|history| self.bases(&history.name).next());
        first.filter(|backup| backup.manifest.lineage.is_none()).collect()
    }

    /// Adds the listing of a folder, divided among the histories in it. A history's own folder has precedence.
    pub fn add_archive(&mut self, mut archive: Archive) {
        let sharing = self.sharing(&archive.cluster).into_iter().rev();
        let parts: Vec<_> = sharing.map(|first| split_off(&mut archive, first)).collect();
        for part in parts.into_iter().filter(|part| part.end_ms() > 0) {
            self.archives.entry(part.cluster.clone()).or_insert(part);
        }
        self.archives.insert(archive.cluster.clone(), archive);
    }
}

/// Takes the segments that were written after the backup `first`, and continue it. A release archived a second history
/// only from its first backup on.
fn split_off(archive: &mut Archive, first: &Backup) -> Archive {
    let from_ms = time::to_ms(first.manifest.began).saturating_sub(VOUCHED_LAG_MS);
    let (mut segments, mut covered) = (BTreeMap::new(), Vec::new());
    for shard in &first.manifest.shards {
        let mut last = shard.index;
        let continues = |segment: &mut Segment| {
            let is_own = segment.until_ms >= from_ms && segment.first <= last.saturating_add(1);
            last = if is_own { last.max(segment.last) } else { last };
            is_own
        };
        let all = archive.segments.entry(shard.shard).or_default();
        segments.insert(shard.shard, all.extract_if(.., continues).collect());
        let end = archive.covered.get_mut(shard.shard as usize);
        let own = end.filter(|it| it.until_ms >= from_ms && it.index <= last);
        covered.push(own.map_or_else(Covered::default, std::mem::take));
    }
    let (cluster, files) = (first.history.clone(), archive.files.clone());
    Archive { cluster, files, segments, covered, problem: None, search: Default::default() }
}
