//! Checks of shards: majorities, leaders, halts, lag, moves, restores and load.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::v1;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::facts::{Round, Silence, quoted};
use crate::diagnosis::load::Load;
use crate::majority::{self, named};
use crate::members::Standing;
use crate::status::{self, Shard};

const SLOW: &str = "operate/monitoring.md#something-is-slow";
const MOVES: &str = "operate/cluster.md#adding-and-removing-nodes";
/// A move that is not done this long after the last change of the cluster counts as stuck.
const MOVE_TIME_MAX: Duration = Duration::from_secs(30 * 60);
/// The threshold of the alert `LockContentionHigh`.
const QUEUE_WAIT_MS_MAX: f64 = 1_000.0;

impl Checks<'_> {
    /// Returns true if a finding covers the shard or one of its nodes.
    fn is_explained(&self, shard: &Shard) -> bool {
        self.explained_shards.contains(&shard.id)
            || shard.replicas.iter().any(|replica| self.explained_nodes.contains(&replica.node))
    }

    pub(super) fn lost_majority(&mut self) {
        let mut lost = majority::lost(&self.facts.map, &self.facts.later.known());
        lost.retain(|lost| !self.explained_shards.contains(&lost.shard));
        if lost.is_empty() {
            return;
        }
        let gone: BTreeSet<u64> = lost.iter().flat_map(|it| &it.gone).copied().collect();

        // A node that is silent only towards this computer still votes.
        let is_only_unreached = |node: &u64| {
            self.facts.later.get(*node).is_none() && self.facts.view.reached.contains(node)
        };
        if gone.iter().all(is_only_unreached) {
            self.explained_shards.extend(lost.iter().map(|it| it.shard));
            return self.no_route(gone);
        }

        let each = gone.iter().map(|node| match self.facts.later.0.get(node) {
            Some(Err(silence)) => format!("{}: {silence}", self.node(*node)),
            Some(Ok(_)) | None => format!("{}: it came back without its data", self.node(*node)),
        });
        let why = format!(
            "A shard needs more than half of its replicas to sell. These are missing: {}.",
            each.collect::<Vec<_>>().join("; ")
        );
        let what = majority::summary(&lost);
        let mut finding =
            Finding::new("majority-lost", "operate/disasters.md#a-lost-majority", &what, &why);
        for &node in &gone {
            let service = self.commands.node(node);
            let start = "Start the missing nodes. If they still have their data, nothing is lost";
            finding = match self.facts.later.0.get(&node) {
                Some(Err(Silence::TimedOut)) => finding.cure(start, &service.restart_at_once()),
                Some(Err(_)) => finding.cure(start, &service.start()),
                Some(Ok(_)) | None => finding.look(
                    &format!("If the data of node {node} is only misplaced, put it back, and restart the node"),
                    &service.run(&[&format!("ls -l {}", service.data_dir())]),
                ),
            };
        }
        finding = finding.step(
            "If their disks are permanently lost, follow the manual. It stops the API servers, and then saves what is left",
            &self.save_what_is_left(),
        );
        self.findings
            .push(finding.nodes(gone.iter().copied()).shards(lost.iter().map(|it| it.shard)));
        self.explained_nodes.extend(gone);
        self.explained_shards.extend(lost.iter().map(|it| it.shard));
    }

    pub(super) fn stuck_moves(&mut self) {
        let (view, later) = (&self.facts.view, &self.facts.later);
        // Shards by the node that is to get a replica of them. The map lists such a node only once it votes.
        let mut waiting = BTreeMap::<u64, BTreeSet<u32>>::new();
        for (&shard, (_, led)) in &view.shards {
            let votes = |node: &u64| led.members.iter().any(|it| it.node == *node && it.votes);
            for &node in view.wanted(shard).iter().filter(|node| !votes(node)) {
                waiting.entry(node).or_default().insert(shard);
            }
        }
        let age = later.readings().map(|(_, reading)| reading.record_age).max().unwrap_or_default();
        for (node, shards) in waiting {
            let first = shards.first().copied().unwrap_or_default();
            let moving = format!("the move of {} to {}", named("shard", &shards), self.node(node));
            let show = self.rowctl(&format!("shard show {first}"));
            let stuck =
                |why: &str| Finding::new("move-stuck", MOVES, &format!("{moving} is stuck"), why);
            let finding = if self.explained_nodes.contains(&node) {
                continue;
            } else if let Some(Err(silence)) = later.0.get(&node) {
                self.explained_nodes.insert(node);
                let finding = stuck(&format!(
                    "The node does not answer: {silence}. The old replicas serve meanwhile."
                ));
                let finding = match self.commands.node(node).machine() {
                    Some(_) => finding.cure("Install and start it", &self.start(node)),
                    None => finding.step("If it has run before, start it", &self.start(node)).step(
                        "If it is new, create a join token, and start the node with it",
                        &self.commands.rowctl_with_ca(&format!("node join-token {node}")),
                    ),
                };
                finding.step("To cancel the move", &self.rowctl(&format!("node drain {node}")))
            } else if age > MOVE_TIME_MAX {
                let age = span(age.as_secs_f64());
                stuck(&format!(
                    "It was planned at least {age} ago, and the new replica has not caught up."
                ))
                .look("See if the number of missing entries falls", &show)
                .look("Look for failed snapshots in its log", &self.log(node))
            } else {
                let lacks = match view.standing(first) {
                    Standing::Moving(Some(entries)) => {
                        format!(" It lacks {entries} entries of shard {first}.")
                    }
                    Standing::Moving(None)
                    | Standing::Sound
                    | Standing::NodeDown(_)
                    | Standing::NoLeader => String::new(),
                };
                let why = format!("A new replica votes once it has caught up.{lacks}");
                Finding::new("move-running", MOVES, &format!("{moving} is under way"), &why)
                    .severity(Severity::Advice)
                    .look("Wait for it", &self.rowctl("shard list --wait"))
            };
            self.findings.push(finding.nodes([node]).shards(shards));
        }
    }

    pub(super) fn halted_replicas(&mut self) {
        let mut alone = BTreeMap::<u64, BTreeSet<u32>>::new();
        for shard in &self.status.shards {
            let halted =
                shard.replicas.iter().filter_map(|it| Some((it.node, it.fault.as_deref()?)));
            let halted: Vec<_> = halted.collect();
            let entry = shard.replicas.iter().find_map(|it| it.halted_entry);
            let (id, nodes) = (shard.id, halted.iter().map(|(node, _)| *node));
            let Some(entry) = entry.filter(|_| 2 * halted.len() > shard.replicas.len()) else {
                nodes.for_each(|node| _ = alone.entry(node).or_default().insert(id));
                continue;
            };
            let what = format!("shard {id} is halted at log entry {entry}");
            let why = "Most of its replicas can't apply the entry, which is a bug. The shard sells nothing, and its data \
                       is safe.";
            let finding =
                Finding::new("shard-halted", "operate/cluster.md#a-halted-shard", &what, why).look(
                    "Save the entry for the bug report. It may contain personal data",
                    &(self.rowctl(&format!("log show {id} --details")) + " > entry.txt"),
                );
            let rebuild = self.rowctl(&format!("shard rebuild {id}"));
            let silent = shard.replicas.iter().find(|it| it.role == "unreachable");
            let finding = match (shard.rebuild_source(), silent) {
                (Some(node), _) => finding.cure(&format!("Node {node} has applied it. Keep that node running, and rebuild the others from it"), &rebuild),
                (None, Some(&status::Replica { node, .. })) => finding
                    .step(&format!("Start node {node}, which may have applied it"), &self.start(node))
                    .step("If it has, rebuild the others from it", &rebuild),
                (None, None) => finding.step("Install a fixed version, or else skip the entry", &self.rowctl(&format!("log skip {id} {entry}"))),
            };
            self.findings.push(finding.nodes(nodes).shards([id]));
            self.explained_shards.insert(id);
        }
        for (node, mut shards) in alone {
            let damaged = self.findings.iter().find(|it| it.kind == "replica-damaged");
            shards.retain(|id| {
                !damaged.is_some_and(|it| it.nodes.contains(&node) && it.shards.contains(id))
            });
            if shards.is_empty() {
                continue;
            }
            let what = format!(
                "the replica of {} on {} is halted",
                named("shard", &shards),
                self.node(node)
            );
            let why = "It failed where other replicas did not, which points to this machine's memory or disk, or \
                       to a bug that depends on its cache.";
            let mut finding =
                Finding::new("replica-halted", "operate/cluster.md#a-halted-shard", &what, why)
                    .look("Its log has the failure", &self.log(node));
            for shard in self
                .status
                .shards
                .iter()
                .filter(|it| shards.contains(&it.id) && it.rebuild_source().is_some())
            {
                finding = finding.cure(
                    "Rebuild the replica from one that has applied the entry",
                    &self.rowctl(&format!("shard rebuild {}", shard.id)),
                );
            }
            finding = finding.step(
                "If the disk is at fault, rebuild the whole node from its peers",
                &self.rowctl(&format!("node repair {node}")),
            );
            self.findings.push(finding.nodes([node]).shards(shards));
            self.explained_nodes.insert(node);
        }
    }

    /// Returns the command that restores a backup into this cluster.
    fn restore(&self) -> String {
        let (location, identity) = (self.commands.location(), self.commands.identity_flag());
        let script = self.facts.target.folder.restore_script.clone();
        script.unwrap_or_else(|| self.rowctl(&format!("backup restore {location}{identity}")))
    }

    pub(super) fn unbegun_shards(&mut self) {
        let replicas = self.facts.later.readings().flat_map(|(_, it)| &it.status.replicas);
        let begun: Vec<_> = replicas.filter(|replica| majority::has_begun(replica)).collect();
        let mut unbegun: BTreeSet<u32> = self.status.shards.iter().map(|shard| shard.id).collect();
        unbegun.retain(|id| {
            !self.explained_shards.contains(id) && begun.iter().all(|it| it.shard != *id)
        });
        if unbegun.is_empty() {
            return;
        }
        let (shards, restore) = (named("shard", &unbegun), self.restore());
        let take_over =
            self.facts.later.readings().find_map(|(_, it)| it.status.take_over.as_ref());
        let finding = if let Some(take_over) = take_over {
            self.unfinished_take_over(take_over, &shards, !begun.is_empty())
        } else if begun.iter().any(|replica| replica.revision >= REVISIONS_SKIPPED) {
            let why =
                format!("The backup has not been restored to {shards}, so nothing is sold there.");
            Finding::new(
                "restore-unfinished",
                "operate/backups.md#restoring",
                "a restore is not finished",
                &why,
            )
            .step("If it is no longer running, run it again with the same backup", &restore)
        } else {
            self.not_begun(&shards)
        };
        self.findings.push(finding.shards(unbegun.iter().copied()));
        self.explained_shards.extend(unbegun);
    }

    fn not_begun(&self, shards: &str) -> Finding {
        let folder = &self.facts.target.folder;
        let has_script = folder.restore_script.is_some();
        let is_for_restore = folder.is_for_restore || has_script;

        let why = match is_for_restore {
            true => {
                "This cluster gets its data from a restore. That has not run yet, or the nodes have lost their data."
            }
            false => {
                "A shard begins once all its nodes are up and were started with --bootstrap, or with a restore. If \
                 `rowctl backup restore --take-over` was started, take no step: keep it running until `rowctl backup \
                 seal` at the old cluster."
            }
        };
        let what = format!("the cluster has not initialised {shards}");
        let mut finding =
            Finding::new("not-begun", "operate/cluster.md#starting-a-cluster", &what, why);

        let restore = "To start a new cluster from a backup, or to finish an interrupted restore";
        if has_script && folder.is_for_take_over {
            finding = finding.step(
                "Start the take-over, unless it runs. Leave out --take-over only if the old cluster is stopped for good",
                &format!("{} --take-over", self.restore()),
            );
        } else if has_script {
            finding = finding.step(restore, &self.restore());
        }

        // A folder without an inventory does not show whether its script has run.
        let has_folder = is_for_restore || self.commands.has_inventory();
        if has_folder {
            let action = "If this cluster has served before, only mount its disks, or else restore it into a new folder";
            finding = finding.step(action, &self.commands.init_successor());
        }

        if !is_for_restore {
            let action = "For an empty cluster, start all nodes with --bootstrap, and watch";
            finding = finding.step(action, &self.rowctl("status"));
        }
        if !has_folder {
            finding = finding.step(restore, &self.restore());
        }
        finding
    }

    fn unfinished_take_over(
        &self,
        take_over: &v1::TakeOver,
        shards: &str,
        has_begun: bool,
    ) -> Finding {
        let (old, location) = (hex::encode(&take_over.cluster), quoted(&take_over.location));
        let what = format!("the take-over from cluster {old} is not finished");
        let why = format!(
            "It has not initialised {shards}. That is normal until the old cluster is sealed; from then on, neither \
             cluster sells until it finishes."
        );
        let identity = self.commands.identity_flag();
        let restore = |flag| self.rowctl(&format!("backup restore {flag} {location}{identity}"));
        let recipient = self.commands.recipient_flag();
        let finding = Finding::new(
            "take-over-unfinished",
            "operate/sizing.md#if-something-goes-wrong",
            &what,
            &why,
        )
        .step(
            "If it is no longer running, run it again, with --identity if it had that",
            &restore("--take-over"),
        );
        if has_begun {
            return finding;
        }
        finding
            .step(
                "If the old cluster still sells, seal it once the take-over is ready",
                &format!("rowctl backup seal {location}{recipient} --context OLD"),
            )
            .step(
                "Only if the old cluster was permanently lost before its seal",
                &restore("--abandon-take-over"),
            )
    }

    pub(super) fn leaderless_shards(&mut self) {
        // An election takes about a second, so a shard must have lacked a leader in both rounds.
        let earlier = status::build(&self.facts.map, &self.facts.earlier.known());
        let both = self.status.shards.iter().zip(&earlier.shards);
        let leaderless = both.filter(|(now, before)| now.leader.or(before.leader).is_none());
        let leaderless: Vec<&Shard> = leaderless.map(|(now, _)| now).collect();
        // One node in trouble does not explain it: the other two should elect a leader.
        let is_explained = |shard: &Shard| {
            let sick = shard.replicas.iter().filter(|it| self.explained_nodes.contains(&it.node));
            self.explained_shards.contains(&shard.id) || 2 * sick.count() >= shard.replicas.len()
        };
        let shards: BTreeSet<u32> =
            leaderless.iter().filter(|it| !is_explained(it)).map(|it| it.id).collect();
        self.explained_shards.extend(leaderless.iter().map(|shard| shard.id));
        if shards.is_empty() {
            return;
        }
        let replicas =
            leaderless.iter().filter(|it| shards.contains(&it.id)).flat_map(|it| &it.replicas);
        let nodes: BTreeSet<u64> = replicas.map(|replica| replica.node).collect();
        let what = format!("no leader is elected for {}", named("shard", &shards));
        let why = "A majority of the nodes answers rowctl, but elects no leader, so nothing is sold there. The nodes \
                   probably can't reach one another: a firewall, a changed address, or a certificate.";
        let finding = Finding::new("no-leader", "operate/cluster.md#troubleshooting", &what, why)
            .look(
                "Look for `connection down` and `caller refused` in their logs",
                &self.log(nodes.first().copied().unwrap_or_default()),
            )
            .look(
                "Check that each node reaches the others at these addresses",
                &self.rowctl("node list"),
            );
        // Clocks can't be compared without connections either.
        self.findings.retain(|it| it.kind != "clock-unchecked" || !it.nodes.is_subset(&nodes));
        self.findings.push(finding.nodes(nodes).shards(shards));
    }

    /// Finds replicas that answer rowctl, but not their leader.
    pub(super) fn silent_replicas(&mut self) {
        let missing = |round: &Round| {
            let all = round
                .readings()
                .flat_map(|(_, it)| it.metrics.by_shard("rowlock_replicas_missing", |_| true));
            all.filter(|(_, count)| *count > 0.0).map(|(shard, _)| shard).collect::<BTreeSet<u32>>()
        };
        let lasting = &missing(&self.facts.earlier) & &missing(&self.facts.later);
        let is_settled = |shard: &Shard| self.facts.view.standing(shard.id) == Standing::Sound;
        let shards = self.status.shards.iter().filter(|it| lasting.contains(&it.id));
        let shards: Vec<&Shard> =
            shards.filter(|it| is_settled(it) && !self.is_explained(it)).collect();
        let Some(leader) = shards.iter().find_map(|shard| shard.leader) else { return };
        let ids: BTreeSet<u32> = shards.iter().map(|shard| shard.id).collect();
        // A replica that is cut off forgets its leader, or falls behind.
        let replicas = shards.iter().flat_map(|shard| &shard.replicas);
        let suspects =
            replicas.filter(|it| it.role == "candidate" || it.lag.is_some_and(|lag| lag > 0));
        let nodes: BTreeSet<u64> = suspects.map(|replica| replica.node).collect();
        let what = format!("a replica of {} does not answer its leader", named("shard", &ids));
        let why = "All nodes answer rowctl, so the connection between two of them is down. One more failure may stop sales.";
        let finding =
            Finding::new("replica-cut-off", "operate/cluster.md#troubleshooting", &what, why).look(
                &format!(
                    "Search the log of {} for `connection down`, which names the other node and the reason",
                    self.node(leader)
                ),
                &self.log(leader),
            );
        self.findings.push(finding.nodes(nodes).shards(ids.iter().copied()));
        self.explained_shards.extend(ids);
    }

    pub(super) fn lagging_replicas(&mut self) {
        let mut lagging = BTreeMap::<u64, BTreeMap<u32, u64>>::new();
        for shard in self.status.shards.iter().filter(|it| !self.explained_shards.contains(&it.id))
        {
            for replica in shard.replicas.iter().filter(|it| it.role != "learner") {
                if let Some(lag @ 1..) = replica.lag
                    && !self.explained_nodes.contains(&replica.node)
                {
                    lagging.entry(replica.node).or_default().insert(shard.id, lag);
                }
            }
        }
        for (node, shards) in lagging {
            let what =
                format!("{} lags behind in {}", self.node(node), named("shard", shards.keys()));
            let why = format!(
                "It lacks up to {} changes that others had a second earlier. After a restart this passes; otherwise its \
                 disk, CPU or network is too slow.",
                shards.values().max().unwrap_or(&0)
            );
            let finding = Finding::new("replica-lagging", SLOW, &what, &why).look(
                "See if LAG falls, and compare the nodes' SYNC and CPU",
                &self.rowctl("top --once"),
            );
            self.findings.push(finding.nodes([node]).shards(shards.into_keys()));
        }
    }

    pub(super) fn overloaded_shards(&mut self) {
        let facts = self.facts;
        let mut shards = Load::between(&facts.map, &facts.earlier, &facts.later, facts.now).shards;
        shards.retain(|shard| {
            let is_overloaded = shard.overloaded_per_s.is_some_and(|rate| rate > 0.0)
                || shard.queue_wait_ms.is_some_and(|wait| wait > QUEUE_WAIT_MS_MAX);
            is_overloaded && shard.leader.is_some_and(|it| !self.explained_nodes.contains(&it))
        });
        if shards.is_empty() {
            return;
        }
        let ids = shards.iter().map(|shard| shard.id);
        let what = format!("the leader of {} is overloaded", named("shard", ids.clone()));
        let why = "Commands wait in the queue for more than a second, or are rejected because the queue is full.";
        let finding = Finding::new("overloaded", SLOW, &what, why)
            .look("Find the busy event, and give it a waiting room", &self.rowctl("top --once"));
        self.findings.push(finding.nodes(shards.iter().filter_map(|it| it.leader)).shards(ids));
    }
}
