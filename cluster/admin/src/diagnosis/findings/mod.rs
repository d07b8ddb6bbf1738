//! Findings: what is wrong with a cluster, why, and what to run. They are a pure function of the [`Facts`].
//!
//! The checks run in the order of cause and effect. A finding marks the nodes and shards that it explains, and later
//! checks skip those: a dead node is one finding, not one for each replica, clock and move that it affects.
//! `nodes` and `shards` have the faults that stop or endanger sales, `placement` and `upkeep` what
//! lies ahead.

mod api_servers;
mod backups;
mod lost_sales;
mod nodes;
mod placement;
mod shards;
mod stores;
mod upkeep;

use std::collections::BTreeSet;

use serde::Serialize;

use super::facts::Facts;
use super::printable;
use crate::status::Status;

/// The result of `rowctl doctor`.
#[derive(Debug, Serialize)]
pub struct Report {
    /// True if no finding is a fault.
    pub healthy: bool,
    /// Faults before advice, and causes before their effects.
    pub findings: Vec<Finding>,
    pub api_servers: Vec<api_servers::ApiServer>,
    backups: Vec<backups::Loss>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Sales are stopped, slowed or endangered.
    #[default]
    Fault,
    Advice,
}

#[derive(Debug, Default, Serialize)]
pub struct Finding {
    /// A stable name, for programs.
    pub kind: String,
    pub severity: Severity,
    pub nodes: BTreeSet<u64>,
    shards: BTreeSet<u32>,
    what: String,
    why: String,
    pub steps: Vec<Step>,
    /// Page and section, such as `docs/operate/disasters.md#a-full-disk`.
    pub manual: String,
}

#[derive(Debug, Serialize)]
pub struct Step {
    #[serde(rename = "do")]
    action: String,
    pub run: String,
}

impl Finding {
    fn new(kind: &str, manual: &str, what: &str, why: &str) -> Self {
        let [kind, what, why] = [kind, what, why].map(printable);
        Self { kind, what, why, manual: format!("docs/{manual}"), ..Self::default() }
    }

    fn severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    fn nodes(self, nodes: impl IntoIterator<Item = u64>) -> Self {
        Self { nodes: nodes.into_iter().collect(), ..self }
    }

    fn shards(self, shards: impl IntoIterator<Item = u32>) -> Self {
        Self { shards: shards.into_iter().collect(), ..self }
    }

    fn step(mut self, action: &str, run: &str) -> Self {
        self.steps.push(Step { action: printable(action), run: printable(run) });
        self
    }
}

/// State of the checks.
struct Checks<'a> {
    facts: &'a Facts,
    status: Status,
    findings: Vec<Finding>,
    /// Nodes whose trouble has a finding. Their clocks, lag and moves need no other.
    explained_nodes: BTreeSet<u64>,
    /// Shards whose lack of a leader has a finding.
    explained_shards: BTreeSet<u32>,
}

impl Checks<'_> {
    /// Returns a rowctl command for this cluster.
    fn rowctl(&self, arguments: &str) -> String {
        format!("rowctl {arguments}{}", self.facts.target.flags)
    }

    /// Returns the command that starts a node, on its own machine unless it is a playground's.
    fn start(&self, node: u64) -> String {
        match self.facts.target.playground {
            Some(_) => self.rowctl(&format!("playground restart-node --node {node}")),
            None => "systemctl start rowlock-node".to_owned(),
        }
    }

    /// Returns the command that shows the end of a node's log.
    fn log(&self, node: u64) -> String {
        match &self.facts.target.playground {
            Some(dir) => format!("tail -n 30 {dir}/node-{node}.log"),
            None => "journalctl -u rowlock-node -n 30".to_owned(),
        }
    }

    /// Returns `node 2 (10.0.0.2:6800)`.
    fn node(&self, node: u64) -> String {
        match self.facts.map.nodes.iter().find(|entry| entry.node == node) {
            Some(entry) => format!("node {node} ({})", entry.addr),
            None => format!("node {node}"),
        }
    }

    /// Returns the shards with a replica on `node`.
    fn shards_on(&self, node: u64) -> BTreeSet<u32> {
        let shards = self.status.shards.iter();
        shards.filter(|it| it.replicas.iter().any(|it| it.node == node)).map(|it| it.id).collect()
    }
}

impl Report {
    pub fn of(facts: &Facts) -> Self {
        let mut checks = Checks {
            facts,
            status: facts.status(),
            findings: Vec::new(),
            explained_nodes: BTreeSet::new(),
            explained_shards: BTreeSet::new(),
        };
        checks.certificates();
        if facts.later.readings().next().is_none() {
            checks.no_answer();
        } else {
            checks.suspended_nodes();
            checks.lost_majority();
            checks.refused_nodes();
            checks.stuck_moves();
            checks.unreachable_nodes();
            checks.alarms();
            checks.halted_replicas();
            checks.unbegun_shards();
            checks.clocks();
            checks.leaderless_shards();
            checks.silent_replicas();
            checks.lagging_replicas();
            checks.overloaded_shards();
            checks.zone_majorities();
            checks.nodes_without_zone();
            checks.drained_leaders();
            checks.partly_gathered_leaders();
            checks.kept_stores();
            checks.archives();
            checks.processes();
            checks.versions();
            checks.api_servers();
            checks.lost_sales();
            checks.consumers();
            checks.backup();
            checks.too_few_shards();
        }
        let (backups, mut findings) = (checks.losses(), checks.findings);
        findings.sort_by_key(|finding| finding.severity);
        Self {
            healthy: findings.iter().all(|it| it.severity == Severity::Advice),
            findings,
            api_servers: api_servers::list(facts),
            backups,
        }
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for Finding { kind, severity, what, why, steps, manual, .. } in &self.findings {
            let severity = match severity {
                Severity::Fault => "FAULT",
                Severity::Advice => "ADVICE",
            };
            text += &format!("{severity:<6}  {kind}: {what}\n  why   {why}\n");
            for Step { action, run } in steps {
                text += &format!("  do    {action}:\n          {run}\n");
            }
            text += &format!("  see   {manual}\n\n");
        }
        text += &api_servers::text(&self.api_servers);
        text.extend(self.backups.iter().map(backups::Loss::line));
        text + &match self.findings.iter().filter(|it| it.severity == Severity::Fault).count() {
            0 => "The cluster is healthy.".to_owned(),
            1 => "1 fault.".to_owned(),
            faults => format!("{faults} faults. Begin with the first: it may cause the others."),
        }
    }
}

/// Formats a time in the largest unit that it has two of.
fn span(seconds: f64) -> String {
    let units = [(86_400.0, "days"), (3_600.0, "hours"), (60.0, "minutes")];
    let (size, unit) =
        units.into_iter().find(|it| seconds >= 2.0 * it.0).unwrap_or((1.0, "seconds"));
    format!("{:.0} {unit}", seconds / size)
}
