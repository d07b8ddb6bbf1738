//! Checks of versions, consumers and limits.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checks, Finding, Severity};
use crate::diagnosis::metrics::Series;
use crate::majority::named;
use crate::upgrade::{Stage, Survey, announced_without, desk_ends, earlier_api_servers};

// These are the thresholds of the alerts on the same subjects.
const CONSUMER_LAG_S_MAX: f64 = 300.0;
const OPEN_FILES_SHARE_MAX: f64 = 0.8;
/// These consumers wait on purpose, or have a finding of their own.
const PATIENT_CONSUMERS: [&str; 3] = ["webhook-retries", "user-lists.reading", desk_ends::DUE];

pub(super) const BELOW_MINIMUM: &str = "below-minimum-version";

impl<'a> Checks<'a> {
    /// Returns the series of a metric on all nodes.
    pub(super) fn series(
        &self,
        name: &'static str,
    ) -> impl Iterator<Item = (u64, &'a Series)> + use<'a> {
        let readings = self.facts.later.readings();
        readings
            .flat_map(move |(node, it)| it.metrics.series(name).iter().map(move |it| (node, it)))
    }

    /// Returns the seconds since a time, which are negative if it is still to come.
    pub(super) fn since(&self, unix_s: f64) -> f64 {
        self.facts.now.as_duration().as_secs_f64() - unix_s
    }

    pub(super) fn processes(&mut self) {
        let facts = self.facts;
        for (node, reading) in facts.later.readings() {
            let value = |name| reading.metrics.sum(name).unwrap_or(0.0);
            let (open, limit) = (value("rowlock_open_files"), value("rowlock_open_files_max"));
            if open > OPEN_FILES_SHARE_MAX * limit {
                let what = format!("{} has {open} of {limit} files open", self.node(node));
                let why =
                    "At the limit it takes no connections, and stops if its store needs a file.";
                let finding =
                    Finding::new("open-files", "operate/cluster.md#troubleshooting", &what, why)
                        .step(
                            "Raise LimitNOFILE, and restart the node",
                            &self.commands.node(node).edit_unit(),
                        );
                self.findings.push(finding.nodes([node]));
            }
            if value("rowlock_task_panics_total") > 0.0 {
                let what = format!("a background task of {} has panicked", self.node(node));
                let why = "This is a bug. The task has started again.";
                let finding =
                    Finding::new("task-panicked", "operate/monitoring.md#debug-bundle", &what, why)
                        .step(
                            "Report it, with a bundle and the log line that says `panicked at`",
                            &self.rowctl("debug bundle"),
                        );
                self.findings.push(finding.severity(Severity::Advice).nodes([node]));
            }
        }
    }

    fn survey(&self) -> Survey {
        Survey::of(&self.facts.map, &self.facts.later.known(), &self.facts.api_servers)
    }

    pub(super) fn minimum_version(&mut self) {
        // A shard without a leader can't be raised, and its replicas may not have applied the last raise yet.
        let survey = self.survey();
        if !self.explained_shards.is_empty() || survey.is_sealed {
            return;
        }

        // A copy that is under way has ended long before its consumer lags this far.
        let is_copy_stalled = self
            .series("rowlock_consumer_lag_seconds")
            .any(|(_, it)| it.label("consumer") == desk_ends::DUE && it.value > CONSUMER_LAG_S_MAX);

        let minimum = survey.minimum_version;
        let (kind, what, why) = if survey.below_minimum {
            (
                BELOW_MINIMUM,
                format!("the cluster is below version {minimum}"),
                "API servers of this release wait for that version, and sell nothing until then.",
            )
        } else if is_copy_stalled {
            (
                "desk-ends-not-copied",
                format!("the raise to cluster version {minimum} was interrupted"),
                "Desks may sell after an event's end of sale.",
            )
        } else {
            return;
        };

        let finding = Finding::new(kind, "operate/upgrades.md#the-minimum-version", &what, why)
            .cure(
                "Raise it. You can still go back to the previous release afterwards",
                &self.rowctl("upgrade finalize --minimum"),
            );
        self.findings.push(finding);
    }

    pub(super) fn versions(&mut self) {
        let facts = self.facts;
        let mut builds = BTreeMap::<String, Vec<u64>>::new();
        for (node, reading) in facts.later.readings() {
            let build = format!("{} {}", reading.status.version, reading.status.commit);
            builds.entry(build.trim().to_owned()).or_default().push(node);
        }
        let survey = self.survey();
        let mut outdated = if survey.stage == Stage::Finalized {
            earlier_api_servers(facts.later.readings().map(|(_, reading)| &reading.status))
        } else {
            BTreeSet::new()
        };
        let in_force = survey.cluster_version.unwrap_or_default();
        let announced = announced_without(in_force, &facts.api_servers);
        outdated.extend(announced.iter().cloned());

        if !outdated.is_empty() {
            let what = "an API server is older than the cluster version";
            let why =
                "It doesn't know the rules in force, and can mishandle refunds, tickets and links.";
            let step = format!("Upgrade or stop it at {}", Vec::from_iter(outdated).join(", "));
            let statuses = facts.later.readings().map(|(_, reading)| &reading.status);
            let hosts =
                statuses.flat_map(|it| &it.earlier_api_servers).map(|it| it.address.as_str());
            let connected = hosts.map(|host| self.commands.api_server_at(Some(host)));
            let listed = self.servers.iter().filter(|server| announced.contains(&server.name));
            let services = connected.chain(listed.map(|server| self.commands.api_server(server)));
            let stops: BTreeSet<String> = services.map(|service| service.stop()).collect();

            let finding =
                Finding::new("api-server-outdated", "operate/upgrades.md#finalising", what, why);
            self.findings.push(finding.steps(&step, stops));
        }
        let finding = if builds.len() > 1 {
            let each =
                builds.iter().map(|(build, nodes)| format!("{build} on {}", named("node", nodes)));
            let why = format!(
                "They run {}. This is normal only during an upgrade.",
                each.collect::<Vec<_>>().join("; ")
            );
            Finding::new(
                "mixed-versions",
                "operate/upgrades.md#upgrading",
                "the nodes run different builds",
                &why,
            )
            .look(
                "Finish the upgrade node by node, or roll it back",
                &self.rowctl("upgrade status"),
            )
        } else if matches!(survey.stage, Stage::Ready | Stage::Finalizing)
            && !survey.below_minimum
            // A shard without a leader can't be raised.
            && self.explained_shards.is_empty()
        {
            let (what, why) = ("an upgrade is not finalised", survey.advice());
            Finding::new("upgrade-not-finalized", "operate/upgrades.md#finalising", what, &why)
                .step(
                    "Once the API servers are upgraded too, and you no longer want to roll back",
                    &self.rowctl("upgrade finalize"),
                )
        } else {
            return;
        };
        self.findings.push(finding.severity(Severity::Advice));
    }

    pub(super) fn consumers(&mut self) {
        let lags = self.series("rowlock_consumer_lag_seconds").map(|(_, series)| series);
        let names = lags.filter(|it| it.value > CONSUMER_LAG_S_MAX).map(|it| it.label("consumer"));
        let names: BTreeSet<_> = names.filter(|name| !PATIENT_CONSUMERS.contains(name)).collect();
        if names.is_empty() {
            return;
        }
        let what =
            format!("the change feed is more than 5 minutes ahead of {}", named("consumer", names));
        let why =
            "Its emails, webhooks or exports are late, and the nodes keep the feed on disk for it.";
        let finding = Finding::new(
            "consumer-behind",
            "concepts/change-feed.md#retention-and-consumers",
            &what,
            why,
        )
        .look("Find its process, and read that log", &self.rowctl("feed consumers"));
        self.findings.push(finding.severity(Severity::Advice));
    }
}
