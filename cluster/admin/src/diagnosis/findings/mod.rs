//! Findings: what is wrong with a cluster, why, and what to run. They are a pure function of the [`Facts`].
//!
//! The checks run in the order of cause and effect. A finding marks the nodes and shards that it explains, and later
//! checks skip those: a dead node is one finding, not one for each replica, clock and move that it affects.
//! `nodes`, `shards` and `api_servers` have the faults that stop or endanger sales, `certificates`, `placement` and
//! `upkeep` what lies ahead. Every command in a finding comes from `commands`.

mod api_servers;
mod backup_service;
mod backups;
mod certificates;
mod lost_sales;
mod nodes;
mod operations;
mod placement;
mod shards;
mod stores;
mod succession;
mod summary;
mod upkeep;

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::Serialize;

pub use self::summary::{Fault, Summary};
use super::api_servers::{ApiServer, list, text as api_servers_text};
use super::commands::Commands;
use super::facts::Facts;
use super::{printable, span};
use crate::status::Status;

const REHEARSAL: &str = "This cluster is a rehearsal. It makes no backups, takes only test payments, and writes emails \
    and webhooks to files.\n";

/// The result of `rowctl doctor`.
#[derive(Debug, Serialize)]
pub struct Report {
    /// True if no finding is a fault.
    pub healthy: bool,
    /// True for an isolated copy of a real cluster.
    pub rehearsal: bool,
    /// Faults before advice, and causes before their effects.
    pub findings: Vec<Finding>,
    pub api_servers: Vec<ApiServer>,
    backups: Vec<backups::Loss>,
    #[serde(skip)]
    now: Timestamp,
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
    /// True if a service that has just started would cause it too.
    #[serde(skip)]
    pub(super) may_be_starting: bool,
}

#[derive(Debug, Serialize)]
pub struct Step {
    #[serde(rename = "do")]
    action: String,
    pub run: String,
    pub kind: StepKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum StepKind {
    /// The step changes nothing.
    Look,
    /// The step loses no data, and needs only the cures before it. Together they fix the finding's usual causes.
    Cure,
    /// A person must decide on it first, fill in a value, or do something besides.
    Decision,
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

    /// Adds a step that needs a person's decision.
    fn step(self, action: &str, run: &str) -> Self {
        self.with_step(StepKind::Decision, action, run)
    }

    fn look(self, action: &str, run: &str) -> Self {
        self.with_step(StepKind::Look, action, run)
    }

    fn cure(self, action: &str, run: &str) -> Self {
        self.with_step(StepKind::Cure, action, run)
    }

    /// A command that serves several machines is listed once.
    fn with_step(mut self, kind: StepKind, action: &str, run: &str) -> Self {
        let (action, run) = (printable(action), printable(run));
        if !self.steps.iter().any(|step| step.kind == kind && step.run == run) {
            self.steps.push(Step { action, run, kind });
        }
        self
    }

    /// Adds a step that needs a person's decision for each of these commands.
    fn steps(self, action: &str, commands: impl IntoIterator<Item = String>) -> Self {
        commands.into_iter().fold(self, |finding, run| finding.step(action, &run))
    }
}

/// State of the checks.
struct Checks<'a> {
    facts: &'a Facts,
    commands: Commands<'a>,
    status: Status,
    servers: &'a [ApiServer],
    findings: Vec<Finding>,
    /// Nodes whose trouble has a finding. Their clocks, lag and moves need no other.
    explained_nodes: BTreeSet<u64>,
    /// Shards whose lack of a leader has a finding.
    explained_shards: BTreeSet<u32>,
}

impl Checks<'_> {
    /// Returns a rowctl command for this cluster.
    fn rowctl(&self, arguments: &str) -> String {
        self.commands.rowctl(arguments)
    }

    /// Returns the command that starts a node.
    fn start(&self, node: u64) -> String {
        self.commands.node(node).start()
    }

    /// Returns the command that shows the end of a node's log.
    fn log(&self, node: u64) -> String {
        self.commands.node(node).log()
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
        let servers = list(facts);
        let is_rehearsal = facts.target.is_rehearsal();
        let mut checks = Checks {
            facts,
            commands: Commands::new(facts),
            status: facts.status(),
            servers: &servers,
            findings: Vec::new(),
            explained_nodes: BTreeSet::new(),
            explained_shards: BTreeSet::new(),
        };
        checks.unreadable_folder();
        checks.certificates();
        checks.unrestricted_backup_certificates();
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
            checks.minimum_version();
            checks.api_servers();
            checks.zone_majorities();
            checks.nodes_without_zone();
            checks.drained_leaders();
            checks.partly_gathered_leaders();
            checks.kept_stores();
            let is_backup_service_down = checks.backup_service();
            checks.archives();
            checks.unrevoked_certificates();
            checks.processes();
            checks.versions();
            // A rehearsal has the operations, lost sales and consumers of its original, and is meant to lack backups.
            if !is_rehearsal {
                checks.overdue_operations();
                checks.lost_sales();
                checks.consumers();
                // The service makes a backup as soon as it runs.
                if !is_backup_service_down {
                    checks.backup();
                }
                checks.too_few_shards();
            }
        }
        checks.succession();

        let (backups, mut findings) = (checks.losses(), checks.findings);
        findings.sort_by_key(|finding| finding.severity);
        Self {
            healthy: findings.iter().all(|it| it.severity == Severity::Advice),
            rehearsal: is_rehearsal,
            findings,
            api_servers: servers,
            backups,
            now: facts.now,
        }
    }

    /// Returns true if only the backup location can tell whether the cluster may be started. The nodes may have missed a
    /// successor, or that it or this cluster was abandoned.
    pub fn needs_succession(&self) -> bool {
        let kinds = [
            "no-answer",
            "majority-lost",
            "backup-service-down",
            "sealed",
            "superseded",
            "backup-history-contested",
        ];
        self.findings.iter().any(|it| kinds.contains(&it.kind.as_str()))
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        for Finding { kind, severity, what, why, steps, manual, .. } in &self.findings {
            let severity = match severity {
                Severity::Fault => "FAULT",
                Severity::Advice => "ADVICE",
            };
            text += &format!("{severity:<6}  {kind}: {what}\n  why   {why}\n");
            let mut last_action = "";
            for Step { action, run, .. } in steps {
                if action != last_action {
                    text += &format!("  do    {action}:\n");
                }
                text += &format!("          {run}\n");
                last_action = action.as_str();
            }
            text += &format!("  see   {manual}\n\n");
        }
        text += &api_servers_text(&self.api_servers, self.now, usize::MAX);
        text.extend(self.backups.iter().map(backups::Loss::line));
        text.extend(self.rehearsal.then_some(REHEARSAL));
        text + &match self.findings.iter().filter(|it| it.severity == Severity::Fault).count() {
            0 => "The cluster is healthy.".to_owned(),
            1 => "1 fault.".to_owned(),
            faults => format!("{faults} faults. Begin with the first: it may cause the others."),
        }
    }
}
