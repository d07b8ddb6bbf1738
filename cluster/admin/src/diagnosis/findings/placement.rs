//! Checks of the placement: zones, leaders, and the number of shards. Moves towards it are checked with the shards.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::placement::{is_leaving, majority_zone, plan};
use rowlock_proto::v1;

use super::{Checks, Finding, Severity};
use crate::majority::{has_begun, named};

const ZONES: &str = "operate/cluster.md#zones";
const TOGETHER: &str = "operate/cluster.md#keeping-leaders-together";

impl<'a> Checks<'a> {
    /// Returns the nodes that should have replicas.
    fn staying(&self) -> impl Iterator<Item = &'a v1::ClusterNode> + use<'a> {
        self.facts.view.record.nodes.iter().filter(|node| !is_leaving(node))
    }

    pub(super) fn zone_majorities(&mut self) {
        let view = &self.facts.view;
        let record = &view.record;
        let zone_of = |shard: u32| Some((shard, majority_zone(record, view.wanted(shard))?));
        let exposed: Vec<(u32, &str)> = view.all().filter_map(zone_of).collect();
        // A new cluster places its replicas by zone once it has begun.
        let mut replicas = self.facts.later.readings().flat_map(|(_, it)| &it.status.replicas);
        if exposed.is_empty() || !replicas.any(has_begun) {
            return;
        }
        let planned = plan(record, &BTreeSet::new());
        let (mendable, lasting): (Vec<_>, Vec<_>) = exposed.into_iter().partition(|&(shard, _)| {
            majority_zone(record, &planned[shard as usize].nodes).is_none()
        });
        let finding = |shards: &[(u32, &str)], why: &str| {
            let mut by_zone = BTreeMap::<&str, Vec<u32>>::new();
            for &(shard, zone) in shards {
                by_zone.entry(zone).or_default().push(shard);
            }
            let each = by_zone.iter().map(|(zone, shards)| {
                format!("zone {zone} has the majority of {}", named("shard", shards))
            });
            let why = format!("If that zone fails, nothing is sold there. {why}");
            Finding::new("zone-majority", ZONES, &each.collect::<Vec<_>>().join("; "), &why)
                .shards(shards.iter().map(|&(shard, _)| shard))
        };
        if !mendable.is_empty() {
            let why = match view.down().is_empty() {
                true => "A rebalance mends this.",
                false => "A rebalance mends this once all nodes are up.",
            };
            let finding = finding(&mendable, why)
                .look("See the moves", &self.rowctl("cluster rebalance --dry-run"))
                .cure("Make them", &self.rowctl("cluster rebalance"));
            self.findings.push(finding);
        }
        if !lasting.is_empty() {
            let mut zones = BTreeMap::<&str, Vec<u64>>::new();
            for node in self.staying().filter(|node| !node.awaited) {
                zones.entry(&node.zone).or_default().push(node.node);
            }
            let each = zones.iter().map(|(&zone, nodes)| {
                let zone = if zone.is_empty() { "no zone" } else { zone };
                format!("{zone}: {}", named("node", nodes))
            });
            let why = format!(
                "A rebalance can't mend this: other zones have too few nodes for {} replicas ({}). It takes three zones.",
                view.wanted(0).len(),
                each.collect::<Vec<_>>().join("; ")
            );
            let finding = finding(&lasting, &why).severity(Severity::Advice);
            let finding = match self.commands.has_inventory() {
                true => finding.step(
                    "Add a machine in another zone to the cluster file, and apply it",
                    &self.commands.apply(),
                ),
                false => finding.step(
                    "Add a node in another zone, and start it with --zone",
                    &self.rowctl("node add HOST:PORT"),
                ),
            };
            self.findings.push(finding);
        }
    }

    pub(super) fn nodes_without_zone(&mut self) {
        let (without, with): (Vec<_>, Vec<_>) = self.staying().partition(|it| it.zone.is_empty());
        // A node that is down may have a zone that is not recorded.
        let nodes = without.iter().map(|it| it.node).filter(|it| self.facts.view.up.contains(it));
        let nodes: BTreeSet<u64> = nodes.collect();
        if nodes.is_empty() || with.is_empty() {
            return;
        }
        let what = format!("no zone is given to {}", named("node", &nodes));
        let why = "Other nodes have one. A node without a zone counts as a zone of its own, so it may share a \
                   failure with another replica unnoticed.";
        let finding = Finding::new("no-zone", ZONES, &what, why).severity(Severity::Advice);
        let rebalance = self.rowctl("cluster rebalance");
        let finding = match self.commands.has_inventory() {
            true => finding
                .step(
                    "Give each machine a `zone` in the cluster file, and apply it",
                    &self.commands.apply(),
                )
                .step("Then move the replicas", &rebalance),
            false => finding
                .step("Restart each with --zone NAME, and then move the replicas", &rebalance),
        };
        self.findings.push(finding.nodes(nodes));
    }

    pub(super) fn drained_leaders(&mut self) {
        for &node in &self.facts.view.leaders_drained {
            let what = format!("the leaders of {} are drained", self.node(node));
            let why = "The other nodes lead its shards, and carry more load.";
            let undo = self.rowctl(&format!("node drain {node} --leaders-only --undo"));
            let finding =
                Finding::new("leaders-drained", "operate/cluster.md#maintenance", &what, why)
                    .severity(Severity::Advice)
                    .step("When its maintenance is over", &undo);
            self.findings.push(finding.nodes([node]));
        }
    }

    pub(super) fn partly_gathered_leaders(&mut self) {
        let view = &self.facts.view;
        if view.leaders_together.is_empty() || view.keeps_leaders_together() {
            return;
        }

        let without: BTreeSet<u64> = view.up.difference(&view.leaders_together).copied().collect();
        let first = without.first().copied().unwrap_or_default();
        let what = format!("--leaders-together is not set on {}", named("node", &without));
        let why = "Other nodes have the flag, but the leaders stay spread until all nodes have it.";
        let finding = Finding::new("leaders-together-differs", TOGETHER, &what, why)
            .severity(Severity::Advice)
            .look(
                "Set the flag on all nodes, or on none. See a node's settings",
                &self.rowctl(&format!("node config {first}")),
            );
        self.findings.push(finding.nodes(without));
    }

    pub(super) fn too_few_shards(&mut self) {
        let (shards, nodes) = (self.facts.view.record.placements.len(), self.staying().count());
        if shards >= nodes || self.facts.view.keeps_leaders_together() {
            return;
        }
        let what = format!("there are fewer shards ({shards}) than nodes ({nodes})");
        let why = format!(
            "One node leads a shard and does most of its work, so at most {shards} of the {nodes} nodes can lead. A \
             rebalance can't change that: a restore into a new cluster with more shards can."
        );
        let finding = Finding::new("too-few-shards", "operate/sizing.md#more-shards", &what, &why)
            .severity(Severity::Advice)
            .look(
                "See how busy the leaders are. If they limit sales, follow the manual",
                &self.rowctl("top --once"),
            );
        self.findings.push(finding);
    }
}
