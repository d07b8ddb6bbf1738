//! Histories in one location that have no past in common, such as a shop and a second cluster that was set up by mistake.
//!
//! Neither age nor size shows which of them is real. So if two have data, only an operator chooses.

use anyhow::ensure;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_proto::backup::restores;

use super::{History, State, cluster_of};
use crate::catalog::Catalog;
use crate::mib;

const TIME_FORMAT: &str = "%F %R UTC";

impl Catalog {
    /// Refuses `chosen` if one of `candidates` is unrelated to it, has data, and had begun by the time `at`.
    pub(crate) fn check_related(
        &self,
        chosen: &History,
        candidates: &[&History],
        at: Option<Timestamp>,
    ) -> anyhow::Result<()> {
        let mut begun = candidates.iter().filter(|it| at.is_none_or(|at| it.began() <= at));
        ensure!(
            !begun.any(|other| self.competes_with(other, chosen)),
            "{} has unrelated histories, so a restore needs a choice. Add one of these flags, or give the wrong \
             history up with `rowctl backup abandon {} ID`{}",
            self.location,
            quoted(&self.location.to_string()),
            self.choices(candidates)
        );
        Ok(())
    }

    /// Returns true if an unrelated history or an operator's decision keeps restores from taking `own`.
    pub fn is_contested(&self, own: &History) -> bool {
        own.is_abandoned || self.lineage.histories.iter().any(|it| self.competes_with(it, own))
    }

    /// Returns the names of the histories that have no past in common with the one called `name`.
    pub(crate) fn unrelated_to(&self, name: &str) -> Vec<String> {
        let Some(own) = self.lineage.get(name) else { return Vec::new() };
        let unrelated = self.lineage.histories.iter().filter(|it| !self.are_related(it, own));
        unrelated.map(|it| it.name.clone()).collect()
    }

    fn competes_with(&self, other: &History, own: &History) -> bool {
        other.name != own.name
            && self.newest_of(&other.name).is_some()
            && !self.is_empty(other)
            && self.standing(other) >= State::Replaced
            && !self.are_related(other, own)
    }

    fn are_related(&self, one: &History, other: &History) -> bool {
        let lineage = &self.lineage;
        let shares_stores =
            |own: &History| lineage.ancestry(other).any(|it| are_of_same_nodes(own, it));

        lineage.root(one) == lineage.root(other)
            || lineage.ancestry(one).any(shares_stores)
            || self.may_descend(one, other)
            || self.may_descend(other, one)
    }

    /// Returns true if `later` has been through restores that the location knows nothing of, and that can have begun
    /// with `earlier`. A stored history may lack its predecessor, and a history without records can be pruned.
    fn may_descend(&self, later: &History, earlier: &History) -> bool {
        let ancestry: Vec<_> = self.lineage.ancestry(later).collect();
        let known_restores = ancestry.iter().filter(|it| it.predecessor.is_some()).count() as u64;

        let counts = self.restore_count(later).zip(self.restore_count(earlier));
        later.began() > earlier.began()
            && counts.is_some_and(|(own, others)| own > others + known_restores)
    }

    fn restore_count(&self, history: &History) -> Option<u64> {
        let shards = &self.newest_of(&history.name)?.manifest.shards;
        shards.iter().map(|shard| restores(shard.revision)).max()
    }

    /// Returns the end of a refusal: a line for each history that is worth restoring, with the flag that chooses it.
    pub(super) fn choices(&self, candidates: &[&History]) -> String {
        let is_candidate = |history: &History| candidates.iter().any(|it| it.name == history.name);
        let worthwhile = candidates.iter().filter(|history| {
            self.standing(history) >= State::Replaced
                && !self.replacing(history).any(|(descendant, _)| is_candidate(descendant))
        });

        let lines: String = worthwhile.filter_map(|history| self.choice(history)).collect();
        if lines.is_empty() { lines } else { format!(":{lines}") }
    }

    fn choice(&self, history: &History) -> Option<String> {
        let newest = &self.newest_of(&history.name)?.manifest;
        let until = self.archived_until(history).unwrap_or(newest.began).max(newest.began);

        let mut facts = vec![format!(
            "{} to {}",
            history.began().strftime(TIME_FORMAT),
            until.strftime(TIME_FORMAT)
        )];
        facts.extend(history.identity.events.map(|count| format!("events: {count}")));
        facts.push(format!("shards: {}", newest.shards.len()));
        facts.push(format!("newest backup: {}", mib(newest.bytes())));
        facts.extend(history.predecessor.as_ref().map(|name| format!("restored from {name}")));

        let (id, name) = (&history.identity.id, &history.name);
        Some(format!("\n  --from-cluster {id}   cluster {name}, {}", facts.join(", ")))
    }
}

/// Returns true if one cluster has begun both histories, as after an accepted loss.
fn are_of_same_nodes(one: &History, other: &History) -> bool {
    let (own, others) = (&one.identity, &other.identity);
    cluster_of(&one.name) == cluster_of(&other.name)
        && (own.stores.matches(&others.stores) == Some(true)
            || own.has_lost_writes_of(others)
            || others.has_lost_writes_of(own))
}
