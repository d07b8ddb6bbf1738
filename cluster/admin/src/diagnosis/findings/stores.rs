//! Checks of stores that are damaged or in doubt, have forked, or were kept after a repair.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rowlock_proto::v1;

use super::{Checks, Finding, Severity};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::quoted;
use crate::integrity::{FORKED, IN_DOUBT};
use crate::majority::named;

impl Checks<'_> {
    /// Adds the steps that back up a closed store. Running nodes supply the shards that it lacks, so the backup is made
    /// here, where the operator's certificate is.
    fn with_rescue(&self, finding: Finding, action: &str, node: u64, dir: &str) -> Finding {
        let name = Path::new(dir).file_name().unwrap_or_default().to_string_lossy();
        let copy = quoted(&format!("node-{node}-{name}"));
        let (finding, source) = match self.commands.node(node).fetch(dir, &copy) {
            Some(fetch) => (finding.step("Copy that store to this computer", &fetch), copy),
            None => (finding, quoted(dir)),
        };

        // A node can have several kept stores, and each needs a backup of its own.
        let kept = name.strip_prefix("store.").map(|kept| format!("-{kept}")).unwrap_or_default();
        let backup = quoted(&format!("rescue-{node}{kept}"));

        let save = format!("backup create --from-survivor --node-data {source} {backup}");
        finding.step(action, &self.rowctl(&format!("{save} --prefer-node {node}")))
    }

    /// Adds the steps for nodes with the alarm `replica-damaged`.
    pub(super) fn damage_steps(&self, finding: Finding, alarms: &[(u64, &v1::Alarm)]) -> Finding {
        let is_damaged = |node, shard| {
            alarms.iter().any(|(raiser, alarm)| {
                *raiser == node && alarm.shard.is_none_or(|named| named == shard)
            })
        };
        let lacks_sound_majority = self.status.shards.iter().any(|shard| {
            let damaged =
                shard.replicas.iter().filter(|replica| is_damaged(replica.node, shard.id)).count();
            damaged > 0 && 2 * damaged >= shard.replicas.len()
        });
        if lacks_sound_majority {
            return finding.step(
                "Too few sound replicas are left for a repair. Restart no node, since it may not start again. Save \
                 their data now, and then follow \"If the repair is refused\" in the manual",
                &self.save_what_is_left(),
            );
        }

        let nodes: BTreeSet<u64> = alarms.iter().map(|(node, _)| *node).collect();
        nodes.iter().fold(finding, |finding, node| {
            let action = format!("Rebuild the replicas of node {node} from their peers");
            finding.cure(&action, &self.rowctl(&format!("node repair {node}")))
        })
    }

    pub(super) fn suspended_nodes(&mut self) {
        let facts = self.facts;
        // A node that restarts on its new store may miss the second round.
        let suspension_of = |&node: &u64| {
            let reading = facts.later.get(node).or(facts.earlier.get(node))?;
            Some((node, reading.status.suspension.as_ref()?))
        };
        let suspended: Vec<_> = facts.later.0.keys().filter_map(suspension_of).collect();

        // A fork must be saved before anything else is decided.
        let forked: Vec<_> =
            suspended.iter().copied().filter(|(_, it)| it.fork.is_some()).collect();
        if !forked.is_empty() {
            let finding = self.forked(&forked);
            self.findings.push(finding);
        }

        for (node, suspension) in suspended {
            let shards = self.shards_on(node);
            if suspension.fork.is_none() {
                let finding = self.in_doubt(node, suspension, !forked.is_empty());
                self.findings.push(finding.shards(shards.iter().copied()).nodes([node]));
            }

            self.explained_nodes.insert(node);
            if !suspension.can_be_repaired {
                self.explained_shards.extend(shards);
            }
        }
    }

    /// Describes all forked nodes in one finding, since the operator makes one choice for the whole cluster.
    ///
    /// Being suspended says nothing about which side has the real sales. So the steps save every history before they
    /// give up any, and leave the choice to the operator.
    fn forked(&self, forked: &[(u64, &v1::Suspension)]) -> Finding {
        let forks: BTreeMap<u64, v1::Fork> = forked
            .iter()
            .filter_map(|(node, suspension)| Some((*node, suspension.fork?)))
            .collect();
        let others: BTreeSet<u64> = forks
            .values()
            .map(|fork| fork.other_node)
            .filter(|other| *other != 0 && !forks.contains_key(other))
            .collect();
        let (old_copies, complete): (Vec<u64>, Vec<u64>) =
            forks.keys().copied().partition(|node| forks[node].is_old_copy);
        let witnesses: BTreeSet<u64> =
            old_copies.iter().map(|node| forks[node].other_node).collect();

        let what = match forked {
            [(node, _)] => format!("{} has another history than its peers", self.node(*node)),
            _ => format!("{} have another history than their peers", named("node", forks.keys())),
        };
        let reasons: Vec<_> =
            forked.iter().map(|(node, it)| format!("On node {node}, {}.", it.reason)).collect();
        let cause = match old_copies.is_empty() {
            true => "A majority may have lost acknowledged writes, and sold their seats again. The suspended side is not \
                     always the one that lost them"
                .to_owned(),
            false => format!(
                "Acknowledged writes are missing on each node that was put back to an old copy of its data: {}. The \
                 only record of those sales may be on {}",
                named("node", &old_copies),
                named("node", &witnesses)
            ),
        };
        let why = format!(
            "{} {cause}. Each side may have sales that the other lacks, and nothing merges by itself.",
            reasons.join(" ")
        );

        let finding = Finding::new(FORKED, "operate/disasters.md#two-histories", &what, &why)
            .nodes(forks.keys().copied())
            .shards(forks.values().map(|fork| fork.shard))
            .steps(
                "Stop selling until you know which seats are affected: pause the events, or stop the API servers",
                self.api_services().iter().map(Service::stop),
            );

        // A node that has seen what an old copy lost comes first, and the old copies come last.
        let mut candidates: Vec<u64> =
            others.iter().chain(&complete).chain(&old_copies).copied().collect();
        candidates.sort_by_key(|node| !witnesses.contains(node));
        let mut finding = self.with_saved_histories(finding, &candidates);

        // With a healthy majority, the cluster can keep the history of the running nodes without a restore.
        let can_be_repaired = forked.iter().all(|(_, suspension)| suspension.can_be_repaired);
        for &node in candidates.iter().filter(|node| !can_be_repaired || complete.contains(node)) {
            let caveat = if old_copies.contains(&node) { ", which is an old copy" } else { "" };
            finding = finding.step(
                &format!(
                    "To go on with the history of node {node}{caveat}, stop all nodes for good, and restore it into a new cluster"
                ),
                &format!("rowctl backup restore rescue-{node} --context NEW"),
            );
        }
        if can_be_repaired {
            finding = finding.steps(
                "To go on with the history of the running nodes, give up the sales that only the suspended side has",
                forks.keys().map(|node| self.rowctl(&format!("node repair {node} --discard-fork"))),
            );
        }

        let (location, recipient) = (self.commands.location(), self.commands.recipient_flag());
        finding
            .step(
                "In the cluster that goes on, restart the API servers, and list the charges that have no booking",
                &self.rowctl("lost-sale search --since TIME"),
            )
            .step(
                "Make a backup of that cluster, since the log archive may have parts of both histories",
                &self.rowctl(&format!("backup create --add {location}{recipient}")),
            )
    }

    /// Adds the steps that save the history of each of these nodes as a backup of its own.
    fn with_saved_histories(&self, mut finding: Finding, nodes: &[u64]) -> Finding {
        for &node in nodes.iter().filter(|&&node| self.facts.later.get(node).is_none()) {
            let action =
                format!("Bring back node {node}, unless you have saved its history already");
            finding = finding.step(&action, &self.start(node));
        }

        let save = |node: &u64| {
            self.rowctl(&format!(
                "backup create --from-survivor --prefer-node {node} rescue-{node}"
            ))
        };
        finding.steps(
            "Save every history, and compare their orders as the manual says. Then choose one",
            nodes.iter().map(save),
        )
    }

    fn in_doubt(&self, node: u64, suspension: &v1::Suspension, has_fork: bool) -> Finding {
        let what = format!("the store of {} may lack writes that it acknowledged", self.node(node));
        let outlook = match &*suspension.obstacle {
            _ if !suspension.can_be_repaired => {
                "Its shards have no healthy majority without it, and wait".to_owned()
            }
            "" => "Its repair is under way".to_owned(),
            obstacle => format!("It does not repair itself, because {obstacle}"),
        };
        let why = format!(
            "On node {node}, {}. So it neither votes nor answers. {outlook}. Don't roll it back: the previous release may let it vote.",
            suspension.reason
        );
        let mut finding =
            Finding::new(IN_DOUBT, "operate/disasters.md#a-store-in-doubt", &what, &why);

        if suspension.can_be_repaired {
            return finding.cure(
                "Make sure that its disk has room, and rebuild it from the other nodes, which have all writes",
                &self.rowctl(&format!("node repair {node}")),
            );
        }

        for peer in self.silent_peers(node) {
            let action =
                format!("Bring back node {peer}, which may have the only copy of those writes");
            finding = finding.cure(&action, &self.start(peer));
        }

        // Whichever node completes a majority decides which history goes on.
        if has_fork && !suspension.is_unusable {
            return finding.step(
                "Only if you have saved every history of the fork, and chosen the one that this node has, let it vote",
                &self.rowctl(&format!("node accept-loss {node}")),
            );
        }

        finding = finding.step(
            "If no other node can be brought back, save what is left, and restore that into a new cluster",
            &self.save_what_is_left(),
        );

        if suspension.is_unusable {
            let (location, identity) = (self.commands.location(), self.commands.identity_flag());
            return finding.step(
                "This store can't be opened as it is. If no node's can be saved, restore your last backup",
                &format!("rowctl backup restore {location}{identity} --context NEW"),
            );
        }
        finding.step(
            "Or keep this cluster, at the risk of selling seats twice, and let the node vote with what it has",
            &self.rowctl(&format!("node accept-loss {node}")),
        )
    }

    /// Returns the nodes that share a shard with `node`, and do not answer.
    fn silent_peers(&self, node: u64) -> BTreeSet<u64> {
        let shards = self.shards_on(node);
        let silent =
            self.facts.later.0.iter().filter(|(_, answer)| answer.is_err()).map(|(&peer, _)| peer);
        silent.filter(|&peer| !self.shards_on(peer).is_disjoint(&shards)).collect()
    }

    pub(super) fn kept_stores(&mut self) {
        let facts = self.facts;
        for (node, reading) in facts.later.readings() {
            for dir in &reading.status.kept_stores {
                let what = format!("{} keeps an earlier store in {dir}", self.node(node));
                let why = "It may have sales that the cluster lacks, so the node never deletes it. It takes disk space, and has personal data.";
                let finding =
                    Finding::new("store-kept", "operate/disasters.md#kept-stores", &what, why);
                let save =
                    "Save it. Delete the directory on its machine once its sales are settled";
                let finding = self.with_rescue(finding, save, node, dir);
                self.findings.push(finding.severity(Severity::Advice).nodes([node]));
            }
        }
    }
}
