//! The API servers that have announced themselves to the nodes, and findings about them.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::version::BUILD;
use rowlock_registry::Kind;
use rowlock_registry::presence::is_running;
use serde::Serialize;

use super::{Checks, Finding, Severity};
use crate::diagnosis::facts::{Facts, quoted};
use crate::diagnosis::printable;
use crate::upgrade::earlier_api_servers;

const KEYS_MANUAL: &str = "operate/security.md#missing-keys";

/// Servers before release 0.2.0 tell neither their version nor their keys.
#[derive(Debug, Serialize)]
pub struct ApiServer {
    name: String,
    version: Option<String>,
    running: bool,
    keys_fit: Option<bool>,
}

/// Names the servers of earlier releases, if any is too old to announce itself.
///
/// Nodes name a server by its process, and announcements by its port, so only their numbers can be compared.
pub(super) fn unannounced(facts: &Facts) -> BTreeSet<String> {
    let earlier = earlier_api_servers(facts.later.readings().map(|(_, reading)| &reading.status));
    let announced =
        facts.api_servers.iter().filter(|server| !server.build.starts_with(BUILD.version));

    if earlier.len() > announced.count() { earlier } else { BTreeSet::new() }
}

pub(super) fn list(facts: &Facts) -> Vec<ApiServer> {
    let announced = facts.api_servers.iter().map(|it| ApiServer {
        name: printable(&it.name),
        version: Some(printable(&it.build)),
        running: is_running(it),
        keys_fit: Some(it.missing_keys.is_empty()),
    });
    let earlier = unannounced(facts).into_iter().map(|name| ApiServer {
        name: printable(&name),
        version: None,
        running: true,
        keys_fit: None,
    });
    announced.chain(earlier).collect()
}

pub(super) fn text(servers: &[ApiServer]) -> String {
    if servers.is_empty() {
        return String::new();
    }
    let rows = servers.iter().map(|it| {
        let keys = it.keys_fit.map(|fit| if fit { "fit" } else { "differ" });
        let state = if it.running { "running" } else { "silent" };
        row![it.name, it.version.as_deref().unwrap_or("an earlier release"), state, or_dash(keys)]
    });
    table(&["API SERVER", "VERSION", "STATE", "KEYS"], rows) + "\n\n"
}

fn retire<'a>(ids: impl IntoIterator<Item = &'a String>) -> String {
    ids.into_iter().fold("keys retire".to_owned(), |line, id| format!("{line} {}", quoted(id)))
}

impl Checks<'_> {
    pub(super) fn api_servers(&mut self) {
        let (running, silent): (Vec<_>, Vec<_>) =
            self.facts.api_servers.iter().partition(|it| is_running(it));

        let differing = || running.iter().filter(|it| !it.missing_keys.is_empty());
        let missing: BTreeMap<_, _> =
            differing().flat_map(|it| &it.missing_keys).map(|it| (&it.kind, &it.id)).collect();
        if !missing.is_empty() {
            let names: Vec<_> = differing().map(|it| it.name.as_str()).collect();
            let what = format!("the keys of API server {} don't fit the cluster", names.join(", "));
            let why = Kind::ALL.into_iter().filter_map(|kind| {
                Some(format!(
                    "Without {kind} key {}, {}.",
                    missing.get(&kind.to_string())?,
                    kind.loss()
                ))
            });
            // The newest keys in the location may be the wrong ones by now.
            let unpack = &missing.values().fold(
                "rowctl backup unpack LOCATION --identity backup.key --keys-to keys".to_owned(),
                |line, id| format!("{line} --with-key {}", quoted(id)),
            );
            let finding = Finding::new(
                "api-keys-differ",
                KEYS_MANUAL,
                &what,
                &Vec::from_iter(why).join(" "),
            )
            .step(
                "Restart it with the keys of another server, or those of an encrypted backup",
                unpack,
            )
            .step(
                "If they are lost, or were replaced on purpose",
                &self.rowctl(&retire(missing.into_values())),
            );
            self.findings.push(finding);
        }

        let restored: BTreeSet<_> = running.iter().flat_map(|it| &it.restored_keys).collect();
        if !restored.is_empty() {
            let what = "no API server has a ticket key of before the restore";
            let why = "Its tickets are admitted by its public half. Whoever has its secret can still sign codes.";
            let finding = Finding::new("restored-ticket-keys", KEYS_MANUAL, what, why).step(
                "Once their events are over, or if it was stolen",
                &self.rowctl(&retire(restored)),
            );
            self.findings.push(finding.severity(Severity::Advice));
        }

        let is_served = list(self.facts).iter().any(|it| it.running);
        for server in silent {
            let what = format!(
                "API server {} has been silent for {} seconds",
                server.name,
                server.age_ms / 1_000
            );
            let (severity, effect) = match is_served {
                true => (Severity::Advice, "It is forgotten after ten minutes."),
                false => (Severity::Fault, "No other runs, so the shop is down."),
            };
            let why = &format!("It crashed, hangs, or reaches no node. {effect}");
            let log = match &self.facts.target.playground {
                Some(dir) => format!("tail -n 30 {dir}/api-*.log"),
                None => "journalctl -u rowlock-api -n 30".to_owned(),
            };
            let finding = Finding::new("api-server-silent", "operate/api-servers.md", &what, why);
            self.findings.push(finding.step("Read its log", &log).severity(severity));
        }

        let builds: BTreeSet<_> = running.iter().map(|it| it.build.as_str()).collect();
        if builds.len() > 1 {
            let why = format!(
                "They run {}. This is normal only during an upgrade.",
                Vec::from_iter(builds).join(" and ")
            );
            let finding = Finding::new(
                "mixed-api-versions",
                "operate/upgrades.md",
                "the API servers run different versions",
                &why,
            )
            .step(
                "Install the same release on each, and restart it",
                "systemctl restart rowlock-api",
            );
            self.findings.push(finding.severity(Severity::Advice));
        }
    }
}
