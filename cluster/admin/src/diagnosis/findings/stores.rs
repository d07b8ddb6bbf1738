//! Checks of stores that are damaged or in doubt, have forked, or were kept after a repair.

use std::collections::BTreeSet;
use std::path::Path;

use rowlock_proto::v1;

use super::{Checks, Finding, Severity};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::quoted;
use crate::integrity::{FORKED, IN_DOUBT};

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
        finding.step(action, &self.rowctl(&save))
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
        let mut suspended: Vec<_> = facts.later.0.keys().filter_map(suspension_of).collect();
        // A fork must be saved before anything else is decided.
        suspended.sort_by_key(|(_, suspension)| suspension.fork.is_none());

        for (node, suspension) in suspended {
            let shards = self.shards_on(node);
            let finding = match suspension.fork {
                Some(fork) => self.forked(node, suspension).shards([fork.shard]),
                None => self.in_doubt(node, suspension).shards(shards.iter().copied()),
            };
            self.findings.push(finding.nodes([node]));

            self.explained_nodes.insert(node);
            if !suspension.can_be_repaired {
                self.explained_shards.extend(shards);
            }
        }
    }

    fn forked(&self, node: u64, suspension: &v1::Suspension) -> Finding {
        let what = format!("{} has another history than its peers", self.node(node));
        let why = format!(
            "On node {node}, {}. A majority may have lost acknowledged writes, and sold their seats again. The node \
             has stopped all its replicas, and may have the only record of the first sales. Nothing merges by itself.",
            suspension.reason
        );
        let discard = match suspension.can_be_repaired {
            true => "Then go on with the history of the other nodes. This node keeps its old store",
            false => {
                "Then give the other nodes a majority again, as the findings below say, and go on with their history"
            }
        };

        let finding = Finding::new(FORKED, "operate/disasters.md#two-histories", &what, &why).steps(
            "Stop selling until you know which seats are affected: pause the events, or stop the API servers",
            self.api_services().iter().map(Service::stop),
        );
        let save = "Save this node's history. The manual says how to read it";
        let (location, recipient) = (self.commands.location(), self.commands.recipient_flag());

        self.with_rescue(finding, save, node, &suspension.data_dir)
            .step(discard, &self.rowctl(&format!("node repair {node} --discard-fork")))
            .step(
                "Restart the API servers, and list the charges that have no booking any more",
                &self.rowctl("lost-sale search --since TIME"),
            )
            .step(
                "Make a backup, since the log archive may have parts of both histories",
                &self.rowctl(&format!("backup create --add {location}{recipient}")),
            )
    }

    fn in_doubt(&self, node: u64, suspension: &v1::Suspension) -> Finding {
        let what = format!("the store of {} may lack writes that it acknowledged", self.node(node));
        let outlook = match &*suspension.obstacle {
            _ if !suspension.can_be_repaired => {
                "Its shards have no healthy majority without it, and wait".to_owned()
            }
            "" => "Its repair is under way".to_owned(),
            obstacle => format!("It does not repair itself, because {obstacle}"),
        };
        let why = format!(
            "On node {node}, {}. So it neither votes nor answers. {outlook}. Don't roll it back: releases before 0.3.0 would vote.",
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
