//! One run: a cluster, its clients, its faults, and the verdict on what was recorded.
//!
//! Owns: the order of the steps. Must not: check results; the checkers do that.
//!
//! Invariants:
//! - All faults are healed, all holds over, and the cluster settled before the last reads.
//! - The history file itself is checked, as anybody else would read it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rowlock_client::Client;
use rowlock_jepsen_base::history::faults::{FaultLog, Kind};
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::history::{self, Operation};
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::{Violation, coverage, final_state, setup};
use rowlock_jepsen_report::{NotRun, Outcome, RunSetup, calls, page};
use rowlock_jepsen_workload::cart::{CallerProfile, Carts, Worker};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::stage::{Bounds, HOLDS_END, Stages};
use rowlock_jepsen_workload::standalone::analyze;
use rowlock_proto::version::ClusterVersion;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::admin;
use crate::api_tier::{self, ApiOptions};
use crate::nemesis::runbooks::{self, Site, lost_majority};
use crate::nemesis::upgrade::{self, Programs, Upgrade};
use crate::nemesis::{self, Played, schedule};
use crate::recovery::backup::{self, Backups};
use crate::recovery::turn::Turn;
use crate::side_workloads::SideWorkloads;
use crate::supervisor::{self, Cluster, Layout};
use crate::tools::{self, Tool, Tools};

/// Separates the random numbers for events from all others.
const STAGE_SEED: u64 = 0x7374_6167_6500_0000;
/// Longest time for a new or healed cluster to agree on its leaders. Like all limits here, it allows for a slow and
/// busy machine.
const SETTLE_MAX: Duration = Duration::from_secs(120);
/// Longest time for replicas to catch up with one another.
const COMPARE_MAX: Duration = Duration::from_secs(120);
/// Longest time for followers to receive all of the feed.
const FOLLOWED_MAX: Duration = Duration::from_secs(120);
const FINAL_READS_MAX: Duration = Duration::from_secs(120);
/// Reason why there is no rolling upgrade.
pub const NO_OLD_PROGRAMS: &str =
    "the previous release is not built: run scripts/build/previous-release, or give --old-programs";
/// Limit on how often a request that changes something is sent.
const SENT_MAX: u32 = 4;

/// Reason why a run could not be carried out. Findings are no errors.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("manage the node processes")]
    Supervisor(#[from] supervisor::Error),
    #[error("access the history file")]
    History(#[from] history::Error),
    #[error("write the run's files")]
    Io(#[from] std::io::Error),
    #[error("the cluster did not come up: {0}")]
    Start(String),
    #[error("a workload could not begin")]
    Workload(#[source] anyhow::Error),
    #[error("a take-over failed: {}", .missed.join("; "))]
    TakeOver { missed: Vec<String> },
    /// The cluster had misbehaved before the run failed.
    #[error("{}; the run then ended early: {source}", .findings.join("; "))]
    AfterFindings { findings: Vec<String>, source: Box<Self> },
    #[error("a worker panicked")]
    Worker(#[from] tokio::task::JoinError),
}

impl Error {
    fn after(self, findings: Vec<String>) -> Self {
        if findings.is_empty() {
            self
        } else {
            Self::AfterFindings { findings, source: Box::new(self) }
        }
    }
}

/// Options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    pub binary: PathBuf,
    /// Folder of this run's node data, logs and history.
    pub dir: PathBuf,
    pub seed: u64,
    pub length: Duration,
    pub nodes: u64,
    pub shards: u32,
    /// Of each shard.
    pub replicas: u32,
    pub workers: usize,
    /// Operations a second, all workers together.
    pub rate: u32,
    /// Changes that nodes keep of a feed, if not all that a run can have.
    pub feed_changes: Option<u64>,
    pub setup: Setup,
    pub kinds: Vec<Kind>,
    /// Programs of the previous release. A run with [`Kind::RollingUpgrade`] must have no other fault of nodes.
    pub old_programs: Option<Programs>,
    /// The cluster version at which a run with [`Kind::RollingUpgrade`] begins.
    pub upgrade_from: ClusterVersion,
    /// Besides the carts.
    pub workloads: Vec<Workload>,
    pub tools: Tools,
    /// The command that repeats this run, shown on its page.
    pub replay: String,
}

/// Kinds of fault that a run can cause, and those that it can't.
#[derive(Debug, Default)]
pub struct Kinds {
    pub scheduled: Vec<Kind>,
    /// These have no steps of their own, and come during scheduled faults.
    pub accompanying: Vec<Kind>,
    /// API servers are killed and paused all the time, beside the other faults.
    pub of_apis: Vec<Kind>,
    /// Backups and restores run beside them too.
    of_backups: Vec<Kind>,
    /// The programs from which the cluster is upgraded.
    pub upgrade: Option<Programs>,
    loses_majority: bool,
    pub not_run: BTreeMap<Kind, NotRun>,
}

impl Kinds {
    pub fn of(options: &Options) -> Self {
        let mut kinds = Self::default();
        for &kind in &options.kinds {
            if let Err(why) = kinds.add(kind, options) {
                kinds.not_run.insert(kind, why);
            }
        }

        for first in kinds.accompanying.iter().filter_map(|kind| kind.first_fault()) {
            if !kinds.scheduled.contains(&first) {
                kinds.scheduled.push(first);
            }
        }

        // A renewal needs a fault that it can accompany.
        let has_only_last = kinds.scheduled.iter().all(|kind| schedule::LAST.contains(kind));
        if has_only_last && kinds.accompanying.contains(&Kind::RenewCertificates) {
            kinds.scheduled.push(Kind::KillRandom);
        }
        kinds
    }

    fn add(&mut self, kind: Kind, options: &Options) -> Result<(), NotRun> {
        let impossible = |why: &str| Err(NotRun::Impossible(why.to_owned()));
        if let Some(why) = options.tools.why_not(kind) {
            return impossible(why);
        }
        let has_apis = options.workloads.iter().any(|workload| workload.is_over_http());
        match kind {
            _ if options.nodes < tools::needs(kind).nodes => {
                return impossible(&format!("needs {} nodes", tools::needs(kind).nodes));
            }
            Kind::LostMajority => self.loses_majority = true,
            Kind::RollingUpgrade => match &options.old_programs {
                None => return impossible(NO_OLD_PROGRAMS),
                Some(_) if options.length < upgrade::LENGTH_MIN => return Err(NotRun::NoTime),
                Some(old) => self.upgrade = Some(old.clone()),
            },
            Kind::RenewCertificates if !options.setup.tls => return impossible("needs TLS"),
            Kind::KillInRepair | Kind::KillInTakeOver | Kind::RenewCertificates => {
                self.accompanying.push(kind);
            }
            _ if kind.hits_api() && !has_apis => {
                return impossible("no workload of this run uses HTTP");
            }
            _ if kind.hits_api() && options.length < api_tier::LENGTH_MIN => {
                return Err(NotRun::NoTime);
            }
            _ if kind.hits_api() => self.of_apis.push(kind),
            _ if kind.is_backup() && options.length < backup::ROUND_MIN => {
                return Err(NotRun::NoTime);
            }
            _ if kind.is_backup() => self.of_backups.push(kind),
            _ => self.scheduled.push(kind),
        }
        Ok(())
    }
}

/// Carries out one run and checks it.
pub async fn run(options: Options) -> Result<Outcome, Error> {
    let kinds = Kinds::of(&options);
    let mut cluster = start(&options, &kinds).await?;

    // Findings are kept here, so that no later error can drop them.
    let mut findings = Vec::new();
    let ended = Box::pin(drive(&options, kinds, &mut cluster, &mut findings)).await;
    findings.extend(cluster.panics());
    drop(cluster);

    let checked = async {
        let (ended, found) = (ended?, findings.clone());
        tokio::task::spawn_blocking(move || conclude(&options, ended, found)).await?
    };
    let outcome = checked.await;
    outcome.map_err(|error: Error| error.after(findings))
}

/// Runs the workloads and the faults on a cluster.
async fn drive(
    options: &Options,
    mut kinds: Kinds,
    cluster: &mut Cluster,
    findings: &mut Vec<String>,
) -> Result<Ended, Error> {
    let clients = connect(cluster).await?;
    // Must differ from the first worker's random numbers: its requests would have the same names.
    let mut random = StdRng::seed_from_u64(options.seed ^ STAGE_SEED);
    let stages = Stages::prepare(&clients[0], Bounds::default(), &mut random)
        .await
        .map_err(|error| Error::Start(format!("failed to create an event: {error}")))?;
    let history = options.dir.join("history.jsonl");
    let clock = Clock::start();
    let env = WorkloadEnv {
        clients: clients.clone(),
        seed: options.seed,
        clock,
        until: options.length,
        history: Some(history.clone()),
        web: None,
    };
    let api = ApiOptions {
        dir: options.dir.clone(),
        endpoints: cluster.client_addresses().values().map(ToString::to_string).collect(),
        flags: cluster.credentials().api_flags(),
        faults: kinds.of_apis.clone(),
        program: kinds.upgrade.as_ref().map(|old| old.api.clone()),
        is_copy: false,
    };
    let keeps_feed = options.feed_changes.is_none();
    let started = SideWorkloads::start(env.clone(), &options.workloads, &api, keeps_feed).await;
    let mut side_workloads = started.map_err(Error::Workload)?;
    let carts = Carts::new(Recorder::create(&history, clock)?, stages);
    let profile = CallerProfile { sent_max: SENT_MAX, ..CallerProfile::default() };
    let pace = Duration::from_secs(options.workers as u64) / options.rate.max(1);
    let mut workers = JoinSet::new();
    for _ in 0..options.workers {
        let worker = Worker::new(&carts, profile, clients.clone(), options.seed);
        workers.spawn(worker.run(pace, clock.at(options.length)));
    }
    let mut site = Site::new(cluster, clients.clone(), &history, clock)?;
    site.api_tier = side_workloads.api_tier.clone();
    site.accompanying.clone_from(&kinds.accompanying);
    site.lists_lag = options.workloads.contains(&Workload::UserList);
    let (mut steps, _) = schedule::schedule(options.seed, options.length, &kinds.scheduled);
    let replaced_at = steps.iter().find(|it| it.kind == Kind::TakeOver).map(|it| clock.at(it.at));
    let mut backups = JoinSet::new();
    if !kinds.of_backups.is_empty() {
        let turn = Turn::reserve(Arc::clone(&site.backup_turn), replaced_at).await;
        let prepared = Backups::prepare(cluster, env, Arc::clone(&carts), kinds.of_backups.clone());
        backups.spawn(Box::pin(prepared).await.map_err(Error::Workload)?.play(turn));
    }
    let Played { mut faults, findings: found, mut missed, is_abandoned } = match &kinds.upgrade {
        None => nemesis::play(cluster, &site, &mut steps, clock).await,
        Some(old) => {
            let new =
                Programs { node: options.binary.clone(), api: supervisor::sibling("rowlock-api")? };
            let (api_tier, client) = (side_workloads.api_tier.clone(), &clients[0]);
            let upgrade =
                Upgrade { cluster, api_tier, client, old, new, from: options.upgrade_from };
            Box::pin(upgrade.play(clock, options.length)).await
        }
    };
    findings.extend(found);
    if is_abandoned {
        let log = FaultLog { faults, recorded: true, ..FaultLog::default() };
        log.write(&FaultLog::path_of(&history))?;
        carts.recorder.close()?;
        return Err(Error::TakeOver { missed });
    }
    while let Some(ended) = workers.join_next().await {
        ended?;
    }
    faults.extend(side_workloads.leave().await?);
    if let Some(played) = backups.join_next().await.transpose()? {
        faults.extend(played.faults);
        findings.extend(played.findings);
        missed.extend(played.missed);
    }
    faults.sort_by_key(|fault| fault.start_ns);
    let left = kinds.scheduled.iter().filter(|&&kind| steps.iter().all(|step| step.kind != kind));
    kinds.not_run.extend(left.map(|&kind| (kind, NotRun::NoTime)));
    let scheduled = steps.iter().map(|step| step.kind);
    let scheduled = scheduled.chain(kinds.upgrade.is_some().then_some(Kind::RollingUpgrade));
    let mut log = FaultLog {
        scheduled: scheduled.chain(kinds.of_apis).chain(kinds.of_backups).collect(),
        faults,
        recorded: true,
        until_ns: u64::try_from(options.length.as_nanos()).ok(),
        ..FaultLog::default()
    };
    // There was no time left for these, since earlier faults took longer than they should.
    kinds.not_run.extend(log.drop_late().into_iter().map(|kind| (kind, NotRun::NoTime)));
    // These count only if they really happened, and while there were callers.
    let counts = log.counts();
    let absent = kinds.accompanying.iter().filter(|&kind| !counts.contains_key(kind));
    kinds.not_run.extend(absent.map(|&kind| (kind, NotRun::NoTime)));
    log.write(&FaultLog::path_of(&history))?;

    findings.extend(end(cluster, &clients[0], &carts, &mut side_workloads).await);
    let ends = admin::revisions(&cluster.direct_addresses()).await;
    let nodes = cluster.evidence().await;
    findings.extend(side_workloads.close(&ends, FOLLOWED_MAX).await?);
    if kinds.loses_majority {
        let events = Vec::from_iter(carts.stages.all().iter().map(|stage| stage.event));
        let (mut last, start_ns) = (Played::default(), clock.now_ns());
        let lost = Box::pin(lost_majority::lose(cluster, &site, &events, options.seed)).await;
        last.add(Kind::LostMajority, start_ns, clock, lost);
        findings.extend(last.findings);
        missed.extend(last.missed);
        log.faults.extend(last.faults);
        log.write(&FaultLog::path_of(&history))?;
    }
    site.record.close()?;
    carts.recorder.close()?;
    Ok(Ended { history, missed, ends, nodes, log, not_run: kinds.not_run })
}

/// A run after the end of its processes.
#[derive(Debug)]
pub struct Ended {
    pub history: PathBuf,
    /// Faults that could not be caused.
    pub missed: Vec<String>,
    /// Last revisions of the shards.
    pub ends: BTreeMap<u32, u64>,
    pub nodes: Vec<setup::Node>,
    pub log: FaultLog,
    pub not_run: BTreeMap<Kind, NotRun>,
}

/// Checks a run, and makes its page.
pub fn conclude(options: &Options, ended: Ended, findings: Vec<String>) -> Result<Outcome, Error> {
    let Ended { history, missed, ends, nodes, log, not_run } = ended;
    let Analysis { operations, mut violations, mut answered, counts, mut cases, asked } =
        analyze(&history, &ends)?;
    // The feed is followed in every run, but counts as a workload only if followers come and go.
    let watches = options.workloads.contains(&Workload::Watch);
    answered.retain(|workload, _| watches || *workload != Workload::Watch);
    let rate = counts.rate(options.length);
    let mut all: Vec<Violation> =
        findings.into_iter().map(|what| Violation::new("cluster", what)).collect();
    all.append(&mut violations);
    all.extend(unread(&operations));
    all.extend(coverage::missed(missed));
    all.extend(coverage::idle(&options.workloads, &answered));
    all.extend(setup::check(&options.setup, &nodes));
    cases.count(setup::CHECK, "nodes", nodes.len());
    let has_apis = options.workloads.iter().any(|workload| workload.is_over_http());
    let setup = RunSetup {
        seed: options.seed,
        nodes: options.nodes,
        api_servers: if has_apis { api_tier::SERVERS } else { 0 },
        drawn: options.setup.clone(),
        feed_changes: options.feed_changes,
        evidence: setup::Evidence::of(&nodes),
    };
    cases.count("cluster", "runs", 1);
    cases.note_failures(&all);
    all.extend(cases.over_limit());
    if all.is_empty()
        && let Err(error) = forget(&options.dir)
    {
        tracing::warn!(%error, "failed to delete the nodes' data");
    }
    let page = options.dir.join("report.html");
    let about = page::About {
        text: format!("{} {rate} operations a second. Set-up: {setup}.", describe(options)),
        replay: &options.replay,
        length: options.length,
        faults: page::Period::all_of(&log),
        not_run: not_run.clone(),
        violations: &all,
        workloads: answered.clone(),
        cases: cases.clone(),
        calls: if all.is_empty() {
            Vec::new()
        } else {
            calls::read(&history, &operations, answered.keys())?
        },
    };
    page::write(&page, &asked, &about)?;
    Ok(Outcome {
        operations: counts.total,
        rate,
        workloads: answered,
        setup,
        faults: log.counts(),
        operations_under_faults: coverage::operations_under_faults(&asked, &log),
        not_run,
        violations: all,
        cases,
        history,
        page,
        length: options.length,
    })
}

/// Starts the nodes, and waits until all shards have leaders.
async fn start(options: &Options, kinds: &Kinds) -> Result<Cluster, Error> {
    let needed =
        |tool: Tool| kinds.scheduled.iter().any(|&kind| tools::needs(kind).tools.contains(&tool));
    let layout = Layout {
        binary: kinds.upgrade.as_ref().map_or(&options.binary, |old| &old.node).clone(),
        data: options.dir.clone(),
        nodes: options.nodes,
        shards: options.shards,
        replicas: options.replicas,
        tools: options.tools.clone(),
        images: needed(Tool::Images),
        clocks: needed(Tool::Clocks),
        feed_changes: options.feed_changes,
        bootstrap: true,
        initial_version: kinds.upgrade.is_some().then_some(options.upgrade_from),
        setup: options.setup.clone(),
    };
    let mut cluster = Cluster::start(layout, options.seed).await?;
    let direct = cluster.direct_addresses();
    let settled = async {
        if options.setup.zones > 0 {
            admin::zoned(&direct, SETTLE_MAX).await?;
        }
        admin::settled(&direct, options.shards, SETTLE_MAX).await
    };
    settled.await.map_err(|error| Error::Start(format!("{error}; {:?}", cluster.crashed())))?;
    Ok(cluster)
}

/// Removes the nodes' data, which nobody needs any more.
fn forget(dir: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name());
        if name.to_string_lossy().starts_with(runbooks::SUCCESSOR) {
            forget(&path)?;
        }
        if !name.to_string_lossy().starts_with("node-") && name != backup::FOLDER {
            continue;
        }
        if path.is_dir() {
            std::fs::remove_dir_all(path)?;
        } else if path.extension().is_some_and(|ending| ending == "img") {
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// One sentence about a run, for people.
fn describe(options: &Options) -> String {
    let Options { seed, nodes, shards, replicas, workers, .. } = options;
    let seconds = options.length.as_secs();
    format!(
        "Seed {seed}: {nodes} nodes, {shards} shards of {replicas} replicas, {workers} clients, {seconds} seconds."
    )
}

fn unread(operations: &[Operation]) -> Vec<Violation> {
    let tell =
        |key: String| Violation::new("coverage", format!("event {key} was not read at the end"));
    final_state::unread(operations).into_iter().map(tell).collect()
}

/// Connects one client on the side of each node.
async fn connect(cluster: &Cluster) -> Result<Vec<Client>, Error> {
    let mut clients = Vec::new();
    for first in 0..cluster.ids().len() {
        clients.push(cluster.client(first).await?);
    }
    Ok(clients)
}

/// Waits for calm, reads everything, and compares the replicas.
async fn end(
    cluster: &mut Cluster,
    client: &Client,
    carts: &Carts,
    side_workloads: &mut SideWorkloads,
) -> Vec<String> {
    let mut findings = Vec::new();
    let direct = cluster.direct_addresses();
    let holds_end = Instant::now() + HOLDS_END;
    if let Err(error) = admin::tidied(&direct, SETTLE_MAX).await {
        findings.push(format!("replicas are not where they should be: {error}"));
    }
    if let Err(error) = admin::settled(&direct, cluster.shards(), SETTLE_MAX).await {
        findings.push(format!("not recovered after the last fault: {error}"));
    }
    findings.extend(side_workloads.read_last(client, FINAL_READS_MAX).await);
    tokio::time::sleep_until(holds_end).await;
    findings.extend(carts.read_all(client, Instant::now() + FINAL_READS_MAX).await);
    findings.extend(admin::compare(&direct, cluster.shards(), COMPARE_MAX).await);
    findings.extend(cluster.crashed());
    findings
}
