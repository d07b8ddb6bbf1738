//! Checks of nodes: silence, refusals, alarms and clocks.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::v1;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::{Round, Silence, quoted};
use crate::integrity::{FORKED, IN_DOUBT};
use crate::majority::named;

const UNREACHABLE: &str = "operate/monitoring.md#a-node-does-not-answer";
const CLOCKS: &str = "operate/cluster.md#wrong-clocks";
/// The thresholds of the alerts `ClockNearItsBound` and `ShardClockAhead`.
const OFFSET_US_MAX: u64 = 200_000;
const SHARD_CLOCK_AHEAD_S_MAX: f64 = 300.0;

impl Checks<'_> {
    pub(super) fn no_answer(&mut self) {
        let facts = self.facts;
        // The finding about that certificate explains the silence.
        if facts.target.is_locked_out(facts.now) {
            return;
        }

        // An endpoint has given the map, so the cluster runs, and nothing suggests that it needs a start or a rescue.
        if facts.silent.is_empty() {
            return self.no_route(facts.later.0.keys().copied().collect());
        }

        let each: Vec<_> = facts.silent.iter().map(|(who, why)| format!("{who}: {why}")).collect();
        let why = format!("{}.", each.join("; "));
        let finding = Finding::new("no-answer", UNREACHABLE, "no node answers", &why);
        let mut finding = self.with_certificate_check(finding, facts.silent.iter().map(|it| &it.1));

        let start = match facts.target.playground {
            Some(_) => "Restart each node that is down",
            None => "Check the addresses and the network. Then start each node that is down",
        };
        let services = self.commands.nodes();
        for service in &services {
            finding = finding.cure(start, &service.start());
        }

        if let Some(first) = services.first() {
            let dir = first.data_dir();
            let rescue = format!("rowctl backup create --from-survivor --node-data {dir} rescue");
            finding = finding.look("If a node stops again, its log says why", &first.log()).step(
                "If most disks are permanently lost, follow \"A lost majority\" in docs/operate/disasters.md. This command backs up a stopped node",
                &first.run(&[&rescue]),
            );
        }
        self.findings.push(finding);
    }

    /// Reports nodes that are silent although the cluster answers, and seems to have them.
    pub(super) fn no_route(&mut self, nodes: BTreeSet<u64>) {
        let facts = self.facts;
        let silent: Vec<_> = nodes
            .iter()
            .filter_map(|node| Some((self.node(*node), facts.later.0.get(node)?.as_ref().err()?)))
            .collect();

        let source = facts.map_source.as_deref().unwrap_or("an endpoint");
        let what =
            format!("{source} answers, but {} can't be asked from here", named("node", &nodes));
        let each: Vec<_> = silent.iter().map(|(who, why)| format!("{who}: {why}")).collect();
        let why = format!(
            "Neither the recorded addresses nor a relay gave an answer, and the cluster may be healthy. {}.",
            each.join("; ")
        );

        let finding = Finding::new("no-route", UNREACHABLE, &what, &why);
        let finding = self.with_certificate_check(finding, silent.iter().map(|it| it.1)).look(
            "Nodes before release 0.4 don't relay. Ask from a machine that reaches the recorded addresses",
            &self.rowctl("doctor"),
        );
        self.findings.push(finding.nodes(nodes.iter().copied()));
        self.explained_nodes.extend(nodes);
    }

    /// Adds a step about the operator's certificate, if that may be the cause of a silence.
    fn with_certificate_check<'a>(
        &self,
        finding: Finding,
        mut silences: impl Iterator<Item = &'a Silence>,
    ) -> Finding {
        if !silences.any(|why| matches!(why, Silence::Other(_))) {
            return finding;
        }

        let flags = "--tls-ca ca.crt --tls-cert operator-NAME.crt --tls-key operator-NAME.key";
        match self.facts.target.certificate {
            None => finding.step(
                "Nodes that use TLS require a client certificate. Pass yours",
                &format!("{} {flags}", self.rowctl("doctor")),
            ),
            Some(_) => finding.look(
                "Check that your certificate belongs to this cluster, and is neither expired nor revoked",
                &self.commands.cert("list"),
            ),
        }
    }

    pub(super) fn refused_nodes(&mut self) {
        let facts = self.facts;
        let reported = facts.later.readings().flat_map(|(by, reading)| {
            reading.status.refused_nodes.iter().map(move |it| (by, it.node, it))
        });
        let mut pairs: Vec<_> = reported.collect();
        // Both sides report a refusal. It names a node that lost its data. Otherwise the node with the most
        // refusals is the one that differs.
        loop {
            pairs.retain(|(by, of, _)| {
                !self.explained_nodes.contains(by) && !self.explained_nodes.contains(of)
            });
            let count =
                |node| pairs.iter().filter(|(by, of, _)| [*by, *of].contains(&node)).count();
            let wiped = pairs.iter().find_map(|it| Some((it.2.wiped_node?, it.2)));
            let sides = pairs.iter().flat_map(|&(by, of, it)| [(by, it), (of, it)]);
            let odd = sides.max_by_key(|(node, _)| count(*node));
            let Some((node, v1::RefusedNode { reason, .. })) = wiped.or(odd) else { return };
            let what = format!("{} is refused by other nodes", self.node(node));
            let why = format!("The handshake fails: {reason}.");
            let finding =
                Finding::new("node-refused", "operate/cluster.md#troubleshooting", &what, &why);
            let service = self.commands.node(node);
            let finding = match (wiped, service.machine()) {
                (Some(_), _) => finding.cure(
                    "Put its data directory back, or mount its volume. If the data is permanently lost, rebuild it",
                    &self.rowctl(&format!("node repair {node}")),
                ),
                (None, Some(_)) => finding
                    .cure("Restart it with the settings of the cluster file", &service.restart())
                    .look("Its log has the details", &service.log()),
                (None, None) => finding.look(
                    "Start it with the same version and flags as the others. Its log has the details",
                    &service.log(),
                ),
            };
            self.findings.push(finding.nodes([node]).shards(self.shards_on(node)));
            self.explained_nodes.insert(node);
        }
    }

    pub(super) fn unreachable_nodes(&mut self) {
        let facts = self.facts;
        for (&node, answer) in &facts.later.0 {
            let Err(silence) = answer else { continue };
            // A starved node may miss a round, and has said why in the other.
            let mut alarms = facts.earlier.get(node).into_iter().flat_map(|it| &it.status.alarms);
            let is_starved = *silence == Silence::TimedOut && alarms.any(|it| it.kind == "starved");
            if is_starved || !self.explained_nodes.insert(node) {
                continue;
            }
            let shards = self.shards_on(node);
            let cause = match silence {
                Silence::Refused => "Nothing listens at its address: the process has ended".to_owned(),
                Silence::TimedOut => {
                    "The request timed out: the node is frozen, short of CPU time or still loading its data, or \
                     the network drops \
                     packets"
                        .to_owned()
                }
                Silence::Other(_) => format!("The call fails: {silence}"),
            };
            let effect = match shards.is_empty() {
                true => "It has no replicas".to_owned(),
                false => format!("A replica of {} is missing", named("shard", &shards)),
            };
            let what = format!("{} does not answer", self.node(node));
            let why = format!("{cause}. {effect}.");
            let finding = Finding::new("node-unreachable", UNREACHABLE, &what, &why);
            let finding = self.with_revival(finding, node, silence, !shards.is_empty());
            self.findings.push(finding.nodes([node]).shards(shards));
        }
    }

    /// Adds the steps that bring a silent node back, or give it up.
    fn with_revival(
        &self,
        finding: Finding,
        node: u64,
        silence: &Silence,
        has_replicas: bool,
    ) -> Finding {
        let service = self.commands.node(node);
        let is_listed = service.machine().is_some();
        let mut finding = match silence {
            Silence::TimedOut => finding
                .look(
                    "Look for the state T (stopped) or D (waiting for a disk)",
                    &service.run(&["ps -o pid,stat,pcpu,rss,args -C rowlock-node"]),
                )
                .cure(
                    "Unless it is still loading its data, get it running again",
                    &service.restart(),
                ),
            Silence::Refused if has_replicas || is_listed => {
                finding.cure("Start it", &service.start())
            }
            Silence::Other(_) if is_listed => finding.cure(
                "Restart it with the settings and certificates of the cluster's folder",
                &service.restart(),
            ),
            Silence::Refused | Silence::Other(_) => finding,
        };

        finding = finding.look("Its log says why it failed", &service.log());
        if *silence == Silence::Refused && has_replicas {
            let repair = self.rowctl(&format!("node repair {node}"));
            finding = finding.step("If the log says that its data is damaged", &repair);
        }

        match (has_replicas, is_listed) {
            (true, _) => finding
                .step("Replace it only if its machine is permanently lost", &service.replace(node)),
            (false, true) => finding.step(
                "If it is no longer needed, take it out of the cluster file, and apply that",
                &self.commands.apply(),
            ),
            (false, false) => finding.step(
                "If it is no longer needed",
                &self.commands.rowctl_with_ca(&format!("node remove {node}")),
            ),
        }
    }

    /// Adds a step that looks at the machine of each of these nodes.
    fn look_at(
        &self,
        finding: Finding,
        action: &str,
        nodes: &BTreeSet<u64>,
        commands: &[&str],
    ) -> Finding {
        let each = nodes.iter().map(|&node| self.commands.node(node).run(commands));
        each.fold(finding, |finding, run| finding.look(action, &run))
    }

    /// Makes one finding of each kind of alarm, because disks fill up together.
    pub(super) fn alarms(&mut self) {
        let mut by_kind = BTreeMap::<&str, Vec<(u64, &v1::Alarm)>>::new();
        let facts = self.facts;
        for &node in facts.later.0.keys() {
            // A starved node may have missed one of the two rounds.
            let Some(reading) = facts.later.get(node).or(facts.earlier.get(node)) else { continue };
            // `stores.rs` explains these.
            let is_suspension = |alarm: &v1::Alarm| [IN_DOUBT, FORKED].contains(&&*alarm.kind);
            for alarm in reading.status.alarms.iter().filter(|alarm| !is_suspension(alarm)) {
                by_kind.entry(&alarm.kind).or_default().push((node, alarm));
            }
        }
        for (kind, alarms) in by_kind {
            let nodes: BTreeSet<u64> = alarms.iter().map(|(node, _)| *node).collect();
            let finding = self.alarm(kind, &nodes, &alarms);
            let shards = alarms.iter().filter_map(|(_, alarm)| alarm.shard);
            self.findings.push(finding.nodes(nodes.iter().copied()).shards(shards));
            self.explained_nodes.extend(nodes);
        }
    }

    fn alarm(&self, kind: &str, nodes: &BTreeSet<u64>, alarms: &[(u64, &v1::Alarm)]) -> Finding {
        let (who, first) = (named("node", nodes), nodes.first().copied().unwrap_or_default());
        let details = alarms.iter().map(|(node, alarm)| {
            let shard = alarm.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
            format!("Node {node}{shard}: {}.", alarm.detail.trim_end_matches('.'))
        });
        let details = details.collect::<Vec<_>>().join(" ");
        let new = |section: &str, what: &str, effect: &str| {
            let (what, why) = (format!("{what} {who}"), format!("{details} {effect}"));
            Finding::new(kind, &format!("operate/disasters.md#{section}"), &what, &why)
        };
        let drain = self.rowctl(&format!("node drain {first}"));
        match kind {
            "disk-low" => {
                let mut finding = new(
                    "a-full-disk",
                    "the disk is nearly full on",
                    "A shard refuses new holds while a majority of its nodes are low on disk space.",
                );
                for service in nodes.iter().map(|&node| self.commands.node(node)) {
                    finding = finding.look(
                        "Free space on that file system, or enlarge it. Delete nothing in the data directory. Sales \
                         resume without a restart",
                        &service.run(&[&format!("df -h {}", service.data_dir())]),
                    );
                }
                finding.look(
                    "Consumers that are behind keep data on disk",
                    &self.rowctl("feed consumers"),
                )
            }
            "memory-low" => {
                let effect = "A shard refuses new holds while a majority of its nodes are low on memory. Payments and \
                              scans go on, and sales resume as holds end.";
                new("low-memory", "memory is nearly used up on", effect).look(
                    "If it lasts, give the nodes more memory or a larger --memory, and restart them one at a time. This \
                     shows the busiest events",
                    &self.rowctl("top"),
                )
            }
            "disk-slow" => {
                let effect =
                    "Every write waits for a sync, so a slow node hands its shards to others.";
                let finding = new("a-slow-node", "the disk is slow on", effect);
                let action = "Check what else uses the disk, and whether the disk is failing";
                self.look_at(finding, action, nodes, &["iostat -x 1 5", "dmesg --level err,warn"])
                    .step("If the disk stays slow, add a node and move the replicas away", &drain)
            }
            "starved" => {
                let effect = "This delays every command, so the node transfers the leadership of its shards to other nodes.";
                let finding = new("a-slow-node", "the process gets too little CPU time on", effect);
                let action = "Look for a CPU quota, steal time, swapping, or something that stops the process";
                let commands = ["vmstat 1 5", "ps -o pid,stat,pcpu,cgroup -C rowlock-node"];
                self.look_at(finding, action, nodes, &commands)
                    .step("If it stays starved, add a node and move the replicas away", &drain)
            }
            "sealed" => self.sealed(&who, &details),
            "superseded" => self.superseded(first, &details),
            "replicas-differ" => new(
                "if-the-repair-is-refused",
                "replicas differ, and no majority agrees, on",
                "Without a majority nobody can tell which of them is right.",
            )
            .step(
                "Start all missing replicas, and compare again. If all differ, restore a backup",
                &self.rowctl("verify"),
            ),
            "replica-damaged" => {
                let effect = "Its data differs from that of the other replicas, or can't be read.";
                let finding = new("a-damaged-replica", "a replica is damaged on", effect);
                self.damage_steps(finding, alarms)
            }
            _ => {
                let why = format!(
                    "{details} This rowctl is older than the node, and does not know the alarm."
                );
                Finding::new(
                    kind,
                    "operate/monitoring.md#doctor",
                    &format!("an alarm is raised on {who}"),
                    &why,
                )
                .look("Read the node's log", &self.log(first))
            }
        }
    }

    pub(super) fn sealed(&self, who: &str, details: &str) -> Finding {
        let what = format!("a seal is set on {who}");
        let why =
            format!("{details} The cluster sells nothing, so that a successor can take over.");
        let commands = self.commands;
        let (location, recipient) = (commands.location(), commands.recipient_flag());
        let identity = commands.identity_flag();

        Finding::new("sealed", "operate/sizing.md#if-something-goes-wrong", &what, &why)
            .steps(
                "If the successor serves, switch the API servers to it, and stop these nodes",
                commands.nodes().iter().map(Service::disable),
            )
            .step(
                "If sealing was interrupted, finish it",
                &self.rowctl(&format!("backup seal {location}{recipient}")),
            )
            .step(
                "If the successor does not serve, run its take-over again",
                &format!("rowctl backup restore --take-over {location}{identity} --context NEW"),
            )
            .step(
                "Or let this cluster sell again",
                &self.rowctl(&format!("backup seal --undo {location}")),
            )
    }

    pub(super) fn superseded(&self, node: u64, details: &str) -> Finding {
        let status = self.facts.later.get(node).map(|reading| &reading.status);
        let recorded = self.facts.succession.successor.as_deref();
        let (location, successor) =
            match status.filter(|status| recorded.is_none() && !status.successor.is_empty()) {
                Some(status) => (quoted(&status.successor_location), quoted(&status.successor)),
                None => (self.commands.location(), quoted(recorded.unwrap_or("SUCCESSOR"))),
            };

        let what = "another cluster was restored in place of this one";
        let why = format!("{details} Only one of them may sell.");
        let mut services = self.api_services();
        services.extend(self.commands.nodes());

        Finding::new("superseded", "operate/backups.md#one-cluster-sells", what, &why)
            .steps(
                "If that one replaces this cluster, stop these API servers and nodes",
                services.iter().map(Service::disable),
            )
            .step(
                "To sell here again, stop that one for good, and give up all its sales. That lifts the seal",
                &self.rowctl(&format!("backup abandon {location} {successor}")),
            )
    }

    pub(super) fn clocks(&mut self) {
        let (earlier, later) = (&self.facts.earlier, &self.facts.later);
        let check = ["timedatectl status"];
        let jumped = nodes_where(later, |status| status.clock_jump_us > 0);
        let jump_us = later.readings().map(|(_, it)| it.status.clock_jump_us).max().unwrap_or(0);
        if jump_us > 0 {
            let ahead = span(std::time::Duration::from_micros(jump_us).as_secs_f64());
            let what = format!("the clocks of a majority jumped {ahead} ahead");
            let why =
                "Nothing is sold, because a wrong time would end holds and sales irreversibly.";
            let finding = Finding::new("clock-jumped", CLOCKS, &what, why)
                .look(
                    "Compare the nodes' time with a clock that you trust, and correct them",
                    &self.rowctl("clock"),
                )
                .step(
                    "Only if their time is right, confirm it, as in 2026-12-21T20:15Z",
                    &self.rowctl("clock accept TIME"),
                );
            self.findings.push(finding.nodes(jumped));
            return;
        }
        // A node compares its clock with those of its shards' other nodes, so it fails along with them.
        let is_unexplained = |node: &u64| {
            !self.explained_nodes.contains(node)
                && self.shards_on(*node).is_disjoint(&self.explained_shards)
        };
        let mut unchecked = nodes_where(later, |status| !status.clock_checked);
        unchecked.retain(|node| earlier.get(*node).is_some_and(|it| !it.status.clock_checked));
        unchecked.retain(is_unexplained);
        if !unchecked.is_empty() {
            let what = format!("no majority confirms the clock of {}", named("node", &unchecked));
            let why = "Such a node accepts no writes. The clocks differ too much, or the nodes can't reach one another.";
            let finding = Finding::new("clock-unchecked", CLOCKS, &what, why)
                .look("Compare the clocks", &self.rowctl("clock"));
            let action = "Check the network and time synchronisation";
            let finding = self.look_at(finding, action, &unchecked, &check);
            self.findings.push(finding.nodes(unchecked));
        }
        let off = nodes_where(later, |status| {
            status.clock_checked && status.clock_offset_us.unsigned_abs() > OFFSET_US_MAX
        });
        if !off.is_empty() {
            let what = format!("the clock of {} is more than 200 ms off", named("node", &off));
            let why =
                "The node uses the majority's time meanwhile. One more wrong clock may stop sales.";
            let finding = Finding::new("clock-offset", CLOCKS, &what, why);
            let finding = self.look_at(finding, "Check time synchronisation", &off, &check);
            self.findings.push(finding.severity(Severity::Advice).nodes(off));
        }
        let ahead = later
            .readings()
            .filter(|(_, it)| it.status.clock_offset_us.unsigned_abs() <= OFFSET_US_MAX);
        let ahead = ahead
            .flat_map(|(_, it)| it.metrics.by_shard("rowlock_shard_clock_ahead_seconds", |_| true));
        let ahead: BTreeMap<u32, f64> = ahead.filter(|it| it.1 > SHARD_CLOCK_AHEAD_S_MAX).collect();
        if let Some(most) = ahead.values().copied().reduce(f64::max) {
            let what =
                format!("the clock of {} is {} ahead", named("shard", ahead.keys()), span(most));
            let why = "It once accepted a time in the future, and can't go back. Sales that ended stay ended, and holds \
                       last until that time.";
            let finding = Finding::new("shard-clock-ahead", CLOCKS, &what, why).look(
                "Check the nodes' time. Then recreate the events that ended, or restore a backup",
                &self.rowctl("clock"),
            );
            self.findings.push(finding.shards(ahead.into_keys()));
        }
    }
}

fn nodes_where(round: &Round, holds: impl Fn(&v1::StatusReply) -> bool) -> BTreeSet<u64> {
    round.readings().filter(|(_, reading)| holds(&reading.status)).map(|(node, _)| node).collect()
}
