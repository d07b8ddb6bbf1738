//! Checks of what will hurt later: certificates, versions, consumers and limits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_proto::version::ClusterVersion;

use super::api_servers::unannounced;
use super::{Checks, Finding, Severity, span};
use crate::diagnosis::metrics::Series;
use crate::majority::named;
use crate::upgrade::{Stage, Survey, earlier_api_servers};

const DAY_S: f64 = 86_400.0;
// These are the thresholds of the alerts on the same subjects.
const CERTIFICATE_ADVICE_S: f64 = 30.0 * DAY_S;
const CERTIFICATE_FAULT_S: f64 = 3.0 * DAY_S;
const CONSUMER_LAG_S_MAX: f64 = 300.0;
const OPEN_FILES_SHARE_MAX: f64 = 0.8;
/// These consumers wait on purpose.
const PATIENT_CONSUMERS: [&str; 2] = ["webhook-retries", "user-lists.reading"];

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

    pub(super) fn certificates(&mut self) {
        let seconds = |unix_s| Duration::from_secs(unix_s).as_secs_f64();
        let own = self.facts.target.certificate.as_ref();
        let of_nodes = |which: &'static str| {
            let all = self.series("rowlock_certificate_expiration_timestamp_seconds");
            all.filter(move |(_, series)| series.label("certificate") == which)
        };
        let expiring = |whose: &str, expires_s: f64| {
            let left = -self.since(expires_s);
            let what = match left > 0.0 {
                true => format!("{whose} expires in {}", span(left)),
                false => format!("{whose} expired {} ago", span(-left)),
            };
            let why = "New connections fail after the expiry, also those of a node that restarts.";
            let finding = Finding::new(
                "certificate-expiring",
                "operate/security.md#tls-and-access-control",
                &what,
                why,
            );
            let severity =
                if left < CERTIFICATE_FAULT_S { Severity::Fault } else { Severity::Advice };
            (left < CERTIFICATE_ADVICE_S).then(|| finding.severity(severity))
        };
        // Without a playground, these commands run where the CA is, and need no cluster.
        let cert = |arguments: &str| match &self.facts.target.playground {
            Some(dir) => format!("rowctl cert {arguments} --data {dir}"),
            None => format!("rowctl cert {arguments}"),
        };
        let mut found = Vec::new();
        let ca =
            of_nodes("ca").map(|(_, it)| it.value).chain(own.map(|it| seconds(it.1.ca_unix_s)));
        if let Some(finding) =
            ca.reduce(f64::min).and_then(|it| expiring("the CA's certificate", it))
        {
            let id = Some(self.facts.view.cluster.as_str()).filter(|id| !id.is_empty());
            let create =
                format!("rowctl cert create-ca --certs new-certs --cluster {}", id.unwrap_or("ID"));
            found.push(
                finding
                    .step("Create a new CA, and replace the old one as the manual says", &create),
            );
        }
        let renew = "Renew it where the CA is, and copy the new files over the old ones";
        for (node, series) in of_nodes("own") {
            let finding =
                expiring(&format!("the certificate of {}", self.node(node)), series.value);
            found.extend(
                finding
                    .map(|it| it.nodes([node]).step(renew, &cert(&format!("renew node {node}")))),
            );
        }
        if let Some((name, expiry)) = own {
            let finding = expiring("your own certificate", seconds(expiry.own_unix_s));
            found.extend(finding.map(|it| it.step(renew, &cert(&format!("renew {name}")))));
        }
        self.findings.extend(found);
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
                            "systemctl edit rowlock-node",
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

    pub(super) fn versions(&mut self) {
        let facts = self.facts;
        let mut builds = BTreeMap::<String, Vec<u64>>::new();
        for (node, reading) in facts.later.readings() {
            let build = format!("{} {}", reading.status.version, reading.status.commit);
            builds.entry(build.trim().to_owned()).or_default().push(node);
        }
        let survey = Survey::of(&facts.map, &facts.later.known());
        let outdated = if survey.stage == Stage::Finalized {
            earlier_api_servers(facts.later.readings().map(|(_, reading)| &reading.status))
        } else if survey.cluster_version >= Some(ClusterVersion::V3.number()) {
            // Every server that supports version 3 announces itself.
            unannounced(facts)
        } else {
            BTreeSet::new()
        };
        if !outdated.is_empty() {
            let what = "an API server is older than the cluster version";
            let why =
                "It doesn't know the rules in force, and can mishandle refunds, tickets and links.";
            let step = format!("Upgrade or stop it at {}", Vec::from_iter(outdated).join(", "));
            let finding =
                Finding::new("api-server-outdated", "operate/upgrades.md#finalising", what, why);
            self.findings.push(finding.step(&step, "systemctl stop rowlock-api"));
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
            .step(
                "Finish the upgrade node by node, or roll it back",
                &self.rowctl("upgrade status"),
            )
        } else if matches!(survey.stage, Stage::Ready | Stage::Finalizing)
            // A shard that has not begun has no version yet, and one without a leader can't be raised.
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
        .step("Find its process, and read that log", &self.rowctl("feed consumers"));
        self.findings.push(finding.severity(Severity::Advice));
    }
}
