//! Decides which history a restore takes, and which ones may expire. Nothing here reads or writes.

use anyhow::{bail, ensure};
use jiff::Timestamp;
use rowlock_cluster_base::table::{or_dash, row, table};
use serde::Serialize;

use super::histories::{entries, revisions};
use super::{History, cluster_of};
use crate::catalog::{Backup, Catalog};
use crate::time::{self, shown};

/// The standing of a history in its location. A restore prefers the later variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "&str")]
pub enum State {
    /// An operator has given it up.
    Abandoned,
    /// It has no events or venues, and another one has.
    Empty,
    /// A successor has a backup, and this one has not changed since the restore.
    Replaced,
    /// It may have sales that no other history has.
    Branch,
    /// The branch that a restore takes.
    Current,
}

impl From<State> for &str {
    fn from(state: State) -> Self {
        match state {
            State::Abandoned => "abandoned",
            State::Empty => "empty",
            State::Replaced => "replaced",
            State::Branch => "branch",
            State::Current => "current",
        }
    }
}

#[derive(Debug, Serialize)]
pub struct Summary {
    pub name: String,
    pub id: String,
    pub cluster: String,
    pub predecessor: Option<String>,
    pub state: State,
    pub sealed: bool,
    pub backups: usize,
}

impl History {
    /// Returns true if this is a playground or a rehearsal, whose sales are no reason to doubt the real `other`.
    fn yields_to(&self, other: &Self) -> bool {
        self.is_copy() && !other.is_copy()
    }

    pub(super) fn starts_with(&self, prefix: &str) -> bool {
        // The first digits of a cluster id must not match an id by chance.
        self.name.starts_with(prefix) || self.identity.id == prefix
    }
}

impl Catalog {
    /// Returns the backups of a history, oldest first.
    pub fn backups_of(&self, name: &str) -> Vec<&Backup> {
        self.backups.iter().filter(|backup| backup.history == name).collect()
    }

    /// Returns a history's last backup. Among ordinary ones the log decides, since a machine's clock may be wrong.
    pub fn newest_of(&self, name: &str) -> Option<&Backup> {
        let survivor = self.backups_of(name).pop().filter(|it| !it.manifest.is_committed());
        survivor.or_else(|| self.bases(name).max_by_key(|it| entries(&it.manifest.shards)))
    }

    fn backed_up(&self) -> impl Iterator<Item = &History> {
        self.lineage.histories.iter().filter(|it| self.newest_of(&it.name).is_some())
    }

    pub(super) fn archived_until(&self, history: &History) -> Option<Timestamp> {
        self.archives.get(&history.name).map(|archive| time::from_ms(archive.end_ms()))
    }

    /// Returns the time of the last command in the history's backups.
    fn last_command(&self, history: &History) -> Option<Timestamp> {
        let shards = self.backups_of(&history.name).into_iter().flat_map(|it| &it.manifest.shards);
        shards.map(|shard| shard.clock).max()
    }

    pub(super) fn is_empty(&self, history: &History) -> bool {
        // A release's archiver does not record the first event, so its log may have sales.
        let may_have_sold = !history.has_record
            && history.name == cluster_of(&history.name)
            && self.archives.contains_key(&history.name);
        history.identity.is_empty && !may_have_sold
    }

    /// Returns the successors after which `history` has not changed, and that lead to a backup.
    pub(super) fn replacing<'a>(
        &'a self,
        history: &'a History,
    ) -> impl Iterator<Item = (&'a History, &'a History)> {
        let changed = self.last_command(history).max(self.archived_until(history));
        self.lineage.descendants(&history.name).filter(move |(descendant, successor)| {
            let has_ended = history.identity.is_sealed || changed <= Some(successor.began());
            has_ended
                && successor.restore.as_ref().is_none_or(|it| !it.is_fork)
                && self.newest_of(&descendant.name).is_some()
                && (self.is_empty(history) || !self.is_empty(descendant))
                && self.lineage.ancestry(history).all(|it| it.name != descendant.name)
        })
    }

    /// Returns the state of a history, with the current one as a branch among others.
    pub(super) fn standing(&self, history: &History) -> State {
        if history.is_abandoned {
            State::Abandoned
        } else if self.replacing(history).next().is_some() {
            State::Replaced
        } else if self.is_empty(history)
            && self.backed_up().any(|it| !it.is_abandoned && !self.is_empty(it))
        {
            State::Empty
        } else {
            State::Branch
        }
    }

    fn best<'a>(&self, histories: impl Iterator<Item = &'a History>) -> Option<&'a History> {
        histories.max_by_key(|history| {
            let newest = match history.identity.is_sealed {
                true => self.last_command(history),
                false => self.newest_of(&history.name).map(|it| it.manifest.began),
            };
            (self.standing(history), !history.is_copy(), newest)
        })
    }

    pub fn state(&self, history: &History) -> State {
        let is_best = self.best(self.backed_up()).is_some_and(|it| it.name == history.name);
        let standing = self.standing(history);
        if is_best && standing == State::Branch { State::Current } else { standing }
    }

    /// Returns true if retention may delete a history's last backup. Without the record of a restore, the successor may
    /// be a mere copy.
    pub fn may_expire(&self, history: &History) -> bool {
        let is_safe = |(descendant, _): (&History, &History)| {
            let mut links =
                self.lineage.ancestry(descendant).take_while(|it| it.name != history.name);
            links.all(|it| it.restore.is_some())
                && self.backups_of(&descendant.name).iter().any(|it| it.damage.is_none())
        };
        self.lineage.problems.is_empty()
            && self.best(self.backed_up()).is_some_and(|it| it.name != history.name)
            && (history.is_abandoned || self.replacing(history).any(is_safe))
    }

    /// Returns the histories that `--from-cluster` names; without it, all.
    pub fn named(&self, from_cluster: Option<&str>) -> Vec<&History> {
        let prefix = from_cluster.unwrap_or_default().to_ascii_lowercase();
        let exact =
            self.backed_up().find(|it| it.name == prefix && self.standing(it) == State::Branch);
        let all = self.lineage.histories.iter().filter(|it| it.starts_with(&prefix));
        exact.map_or_else(|| all.collect(), |exact| vec![exact])
    }

    /// Returns the newest backup of the history whose latest state is restored, unless another may be the real one.
    pub fn choose_history(&self, from_cluster: Option<&str>) -> anyhow::Result<&Backup> {
        let named = self.named(from_cluster);
        let best = self.best(named.iter().copied().filter(|it| self.newest_of(&it.name).is_some()));
        let Some((best, newest)) = best.and_then(|it| Some((it, self.newest_of(&it.name)?))) else {
            bail!("{} holds no backup of that cluster", self.location);
        };
        let is_rival = |it: &&History| {
            it.name != best.name
                && !it.identity.is_sealed
                && !it.yields_to(best)
                && self.standing(it) == State::Branch
        };
        for other in named.iter().copied().filter(is_rival) {
            let (name, rival) = (&best.name, &other.name);
            ensure!(
                self.archived_until(other) <= Some(newest.manifest.began),
                "the newest backup is of cluster {name}, but cluster {rival} was archived after it: choose with \
                 --from-cluster or --at{}",
                self.choices(&named)
            );
            if let Some(objection) = self.objection(best, other) {
                bail!(
                    "the newest backup is of {name}, which {objection} {rival}: choose with --from-cluster, or give \
                     one up with `rowctl backup abandon`{}",
                    self.choices(&named)
                );
            }
        }
        self.check_related(best, &named, None)?;
        Ok(newest)
    }

    /// Returns the reason why having the newest backup does not show that `best` is the real one of two branches.
    fn objection(&self, best: &History, rival: &History) -> Option<&'static str> {
        if self.is_empty(rival) || self.newest_of(&rival.name).is_none() {
            return None;
        }
        // The operator chose to go on without those writes.
        if best.identity.has_lost_writes_of(&rival.identity) {
            return None;
        }

        let (lineage, is_later) = (&self.lineage, best.began() > rival.began());
        let descends = |it, from: &History| lineage.ancestry(it).any(|it| it.name == from.name);
        if lineage.root(best) == lineage.root(rival) {
            // It may have been switched on by mistake, or the restore may have been a rehearsal.
            let is_superseded = descends(rival, best) || !(is_later || descends(best, rival));
            return is_superseded.then_some("kept running after the restore of");
        }
        let had_id =
            lineage.ancestry(rival).any(|it| cluster_of(&it.name) == cluster_of(&best.name));
        // The manifests don't count the sales in an archive.
        let may_have_less = revisions(&best.shards) < revisions(&rival.shards)
            || (is_later && self.archives.contains_key(&rival.name));
        (best.predecessor.is_none() && had_id && may_have_less)
            .then_some("was bootstrapped again and lacks the data of")
    }

    /// Returns the history that sold at `at`, among those whose archives cover that time.
    pub fn choose_history_at(
        &self,
        from_cluster: Option<&str>,
        at: Timestamp,
        covering: &[&str],
    ) -> anyhow::Result<Option<&str>> {
        let named = self.named(from_cluster);
        let is_real = |it: &History| self.standing(it) >= State::Replaced;
        let has_real = named.iter().any(|it| is_real(it) && it.began() <= at);
        let mut found: Vec<_> =
            named.iter().copied().filter(|it| covering.contains(&it.name.as_str())).collect();
        let passed_over = found.first().copied();
        // A sealed cluster's archiver goes on covering times at which only the successor sold.
        let had_ended = |it: &History| {
            it.identity.is_sealed
                && self.lineage.descendants(&it.name).any(|(_, next)| next.began() <= at)
        };
        found.retain(|it| is_real(it) || !has_real);
        if !found.iter().all(|it| it.is_copy()) {
            found.retain(|it| !it.is_copy());
        }
        if !found.iter().all(|it| had_ended(it)) {
            found.retain(|it| !had_ended(it));
        }
        match (&found[..], passed_over) {
            ([], None) => Ok(None),
            ([], Some(other)) => bail!(
                "only cluster {} was archived at {}, and it is {}: leave --at out, or add --from-cluster {}",
                other.name,
                shown(at),
                <&str>::from(self.standing(other)),
                other.identity.id
            ),
            (&[only], _) => {
                self.check_related(only, &named, Some(at))?;
                Ok(Some(only.name.as_str()))
            }
            _ => bail!(
                "several clusters were archived at {}: choose one with --from-cluster{}",
                shown(at),
                self.choices(&found)
            ),
        }
    }

    /// Returns a warning if a restore of the history `name` passes over another that may be the real one.
    pub fn doubt(
        &self,
        name: &str,
        from_cluster: Option<&str>,
        at: Option<Timestamp>,
    ) -> Option<String> {
        let (chosen, prefix) =
            (self.lineage.get(name)?, from_cluster.unwrap_or_default().to_ascii_lowercase());
        let others = self
            .lineage
            .histories
            .iter()
            .filter(|it| it.name != name && it.starts_with(&prefix) && !it.yields_to(chosen));
        let reasons =
            others.filter(|it| at.is_none_or(|at| it.began() <= at)).filter_map(|other| {
                let is_successor =
                    self.lineage.descendants(name).any(|(it, _)| it.name == other.name);
                let is_ancestor = self.lineage.ancestry(chosen).any(|it| it.name == other.name);
                let reason = match (self.standing(other), self.newest_of(&other.name).is_some()) {
                    (State::Branch, false) if is_successor => {
                        "was restored from it, and has no backup"
                    }
                    (State::Branch, true) if is_successor => {
                        "was restored from it, and may have other sales"
                    }
                    (State::Branch, true) if is_ancestor => {
                        "kept running after the restored moment, and may have other sales"
                    }
                    (State::Branch, true) => "is another branch, and may have other sales",
                    (State::Empty, true) if other.began() > chosen.began() => "is newer, but empty",
                    (State::Empty, true) if !is_ancestor => "is older, and empty",
                    _ => return None,
                };
                Some(format!("cluster {} {reason}", other.name))
            });
        let reasons: Vec<_> = reasons.chain(self.lineage.problems.iter().cloned()).collect();
        (!reasons.is_empty()).then(|| {
            format!(
                "cluster {name} is chosen, but {}. Choose with --from-cluster, or give a history up with `rowctl \
                 backup abandon`",
                reasons.join("; ")
            )
        })
    }

    /// Returns the warning that a restore without flags would give.
    pub fn default_doubt(&self) -> Option<String> {
        let best = self.best(self.backed_up())?;
        self.choose_history(None)
            .err()
            .map(|it| it.to_string())
            .or_else(|| self.doubt(&best.name, None, None))
    }

    /// Describes the histories, except those that have ended and are pruned.
    pub fn histories(&self) -> Vec<Summary> {
        let state_max =
            if self.choose_history(None).is_ok() { State::Current } else { State::Branch };
        let all = self.lineage.histories.iter().map(|history| Summary {
            name: history.name.clone(),
            id: history.identity.id.clone(),
            cluster: cluster_of(&history.name).to_owned(),
            predecessor: history.predecessor.clone(),
            state: self.state(history).min(state_max),
            sealed: history.identity.is_sealed,
            backups: self.backups_of(&history.name).len(),
        });
        all.filter(|it| {
            it.backups > 0 || it.state == State::Branch || self.archives.contains_key(&it.name)
        })
        .collect()
    }
}

/// Formats histories as a table.
pub fn text(histories: &[Summary]) -> String {
    let rows = histories.iter().map(|it| {
        let state = <&str>::from(it.state).to_owned() + if it.sealed { ", sealed" } else { "" };
        row![it.name, it.id, or_dash(it.predecessor.as_ref()), it.backups, state]
    });
    table(&["HISTORY", "ID", "RESTORED FROM", "BACKUPS", "STATE"], rows)
}
