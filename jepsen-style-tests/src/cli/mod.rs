//! The commands of `rowlock-jepsen`.
//!
//! Exit code 0: no finding; 1: a finding, or a run that proved too little; 2: wrong usage.

pub mod check;
pub mod sim;
pub mod soak;

use std::io::{ErrorKind, IsTerminal as _, Write as _};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Parser, Subcommand};
use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::history::workloads::{self, Workload};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_fuzz as fuzz;
use rowlock_jepsen_model as model;
use rowlock_jepsen_real::nemesis::schedule;
use rowlock_jepsen_real::nemesis::upgrade::{Programs, START_VERSIONS};
use rowlock_jepsen_real::run::{self, Options};
use rowlock_jepsen_real::tools::{Tool, Tools};
use rowlock_jepsen_real::{availability, namespaces, power, supervisor};
use rowlock_jepsen_report::{Outcome, Output, Source, Verdict, abridged, findings, folder};
use rowlock_jepsen_workload::{http, standalone};
use rowlock_proto::log;
use rowlock_proto::version::ClusterVersion;
use serde::Serialize;
use tracing_subscriber::EnvFilter;

/// Longest duration of one run. Longer times are split into several runs, each with a cluster of its own.
pub const RUN_MAX: Duration = Duration::from_secs(360);
/// Default log filter of sweeps. Logs of simulated nodes about their faults are useful for one seed at most.
pub const SWEEP_LOG: &str = "off,rowlock_jepsen::cli=info,rowlock_jepsen_sim::sweep=info";
const MINUTES_DEFAULT: u64 = 20;
const CLIENTS_DEFAULT: u16 = 32;
const RATE_DEFAULT: u32 = 1_000;
/// Fewer than the default clients, each of which has a request open during an outage, however slow the machine is.
const OPERATIONS_PER_FAULT_DEFAULT: usize = 20;
/// Changes of a feed that nodes keep where followers are to come too late. Followers that stay are never so far
/// behind.
const FEED_CHANGES: u64 = 5_000;
/// Shortest total time in which every kind of fault must come: on a slow machine, one run leaves some out.
const WHOLE_MIN: Duration = Duration::from_secs(18 * 60);
/// Length of the run that a rolling upgrade gets after those with the other faults.
pub const UPGRADE_LENGTH: Duration = Duration::from_secs(150);
/// Length and number of the further runs for faults whose turn never came, since earlier ones took too long.
const MAKE_UP_LENGTH: Duration = Duration::from_secs(90);
const MAKE_UPS_MAX: usize = 4;
/// Shortest run: any shorter one has no time for a fault and its healing.
pub const RUN_MIN: Duration = Duration::from_secs(8);

/// The command line.
#[derive(Debug, Parser)]
#[command(
    name = "rowlock-jepsen",
    version = rowlock_proto::build::text(),
    about = "Breaks a Rowlock cluster and checks its answers"
)]
pub struct Args {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Injects faults into real processes under load, and checks the recorded history.
    Run(RunArgs),
    /// Simulates one cluster for each seed, in virtual time.
    Sim(sim::Args),
    /// Simulates fresh seeds, and repeats one in fifty in another process to compare their traces.
    Soak(soak::Args),
    /// Measures request latency while a follower or the leader fails.
    Availability(AvailabilityArgs),
    /// Explores every state of small models of payments and replica moves.
    Model(ModelArgs),
    /// Tests a node's storage against power cuts and flipped bits.
    Power(power::Args),
    /// The process that loses its power in `power`.
    #[command(hide = true)]
    Replica(power::replica::Args),
    /// Feeds random and corrupted input to the decoders of disk, network and file formats.
    Fuzz(fuzz::Args),
    /// The process that may crash in `fuzz`.
    #[command(hide = true)]
    FuzzOne(fuzz::worker::Args),
    /// Checks existing history files.
    Check(CheckArgs),
    /// Prints a history in Jepsen's EDN format, one operation a line.
    Edn(EdnArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub struct RunArgs {
    /// Duration in minutes.
    #[arg(long, default_value_t = MINUTES_DEFAULT)]
    minutes: u64,
    /// Duration in seconds, instead of minutes.
    #[arg(long)]
    seconds: Option<u64>,
    /// Decides the set-up, the faults and what clients ask for. Random unless given.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of nodes. Default: 3, or 5 if the seed is a multiple of 5.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=7))]
    nodes: Option<u64>,
    /// Number of shards.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=64))]
    shards: u32,
    /// Number of concurrent clients.
    #[arg(long, default_value_t = CLIENTS_DEFAULT, value_parser = clap::value_parser!(u16).range(1..=64))]
    clients: u16,
    /// Operations a second, all clients together.
    #[arg(long, default_value_t = RATE_DEFAULT, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    rate: u32,
    /// The verdict is inconclusive unless this many operations meet each kind of fault.
    #[arg(long, value_name = "COUNT", default_value_t = OPERATIONS_PER_FAULT_DEFAULT)]
    operations_per_fault: usize,
    /// Only these kinds of fault. All unless given.
    #[arg(long, alias = "faults", value_delimiter = ',')]
    only: Vec<Kind>,
    /// Workloads to run in addition to `cart`. By default `tickets`, `orders`, `engine`, `delivery`, `seasons`, and three that the seed picks.
    #[arg(long, value_delimiter = ',', value_parser = workload)]
    workload: Vec<Workload>,
    /// Nodes keep no user in memory (--user-cache-mib 0), and the workload `accounts` is added. The verdict counts loads
    /// and evictions. Odd seeds have this anyway.
    #[arg(long)]
    tiny_user_cache: bool,
    /// Number of zones. The seed draws 0 or 3 unless given.
    #[arg(long, value_parser = PossibleValuesParser::new(["0", "3"]).try_map(|it| it.parse::<u64>()))]
    zones: Option<u64>,
    /// Nodes keep their default cache sizes and internal limits, instead of those that the seed draws.
    #[arg(long)]
    default_limits: bool,
    /// Nodes have no TLS, and so use gRPC instead of the framed transport.
    #[arg(long)]
    no_tls: bool,
    /// Folder with the previous release's rowlock-node and rowlock-api, for the fault rolling-upgrade. Unless given,
    /// the one that scripts/build/previous-release builds.
    #[arg(long, value_name = "DIR", value_parser = programs)]
    old_programs: Option<Programs>,
    /// Cluster version at which the fault rolling-upgrade begins. Default: 4 if the seed is even, or else 3.
    #[arg(long, value_name = "VERSION", value_parser = start_version)]
    upgrade_from: Option<ClusterVersion>,
    /// Lists the workloads and faults, marks faults that this machine can't inject, and exits.
    #[arg(long)]
    list: bool,
    /// Folder for node data, logs and histories. A fresh one below the system's temporary folder
    /// unless given.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Debug, clap::Args)]
pub struct AvailabilityArgs {
    /// Number of times that a leader is killed.
    #[arg(long, default_value_t = 100)]
    kills: u32,
    /// Seconds to measure each follower fault.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Seed for the requests.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Folder for node data and logs. A fresh one below the system's temporary folder unless given.
    #[arg(long)]
    data: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub struct ModelArgs {
    /// Only this model. All unless given.
    #[arg(long, value_parser = model::MODELS.iter().map(|model| model.name).collect::<Vec<_>>())]
    name: Option<String>,
    /// Model checker to use. The two are independent implementations.
    #[arg(long, value_enum, default_value_t = model::Search::Own)]
    search: model::Search,
}

#[derive(Debug, clap::Args)]
pub struct CheckArgs {
    /// History files to check.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Accepts a history without final reads, although it can't show that no write was lost.
    #[arg(long)]
    allow_incomplete: bool,
    /// Folder for the reports of failures. A fresh one below the system's temporary folder unless given.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Debug, clap::Args)]
pub struct EdnArgs {
    /// History file to convert.
    file: PathBuf,
}

fn all_workloads() -> impl Iterator<Item = Workload> {
    Workload::ALL
        .iter()
        .copied()
        .chain(standalone::ALL.iter().map(|it| Workload::Standalone(it.name)))
        .chain(http::workloads())
}

fn workload(name: &str) -> Result<Workload, String> {
    all_workloads().find(|it| it.as_str() == name).ok_or_else(|| {
        let names: Vec<&str> = all_workloads().map(Workload::as_str).collect();
        format!("must be one of {}", names.join(", "))
    })
}

fn programs(dir: &str) -> Result<Programs, String> {
    let found = Programs::in_folder(Path::new(dir));
    found.ok_or_else(|| "the folder must contain rowlock-node and rowlock-api".to_owned())
}

fn start_version(text: &str) -> Result<ClusterVersion, String> {
    let found = START_VERSIONS.into_iter().find(|version| version.to_string() == text);
    found.ok_or_else(|| format!("must be {} or {}", START_VERSIONS[0], START_VERSIONS[1]))
}

/// Returns the cluster version at which the rolling upgrade of a seed begins.
pub fn upgrade_from(args: &RunArgs, seed: u64) -> ClusterVersion {
    args.upgrade_from.unwrap_or(START_VERSIONS[usize::from(!seed.is_multiple_of(2))])
}

fn old_programs(args: &RunArgs) -> Option<Programs> {
    args.old_programs.clone().or_else(|| {
        let target = std::env::current_exe().ok()?.parent()?.parent()?.to_owned();
        Programs::in_folder(&target.join("previous-release"))
    })
}

/// Returns the length and the faults of each run. A rolling upgrade shares its run only with faults of API servers, so
/// it gets one more run if there are other faults.
pub fn runs(args: &RunArgs, total: Duration, can_upgrade: bool) -> Vec<(Duration, Vec<Kind>)> {
    let mut kinds = if args.only.is_empty() { Kind::ALL.to_vec() } else { args.only.clone() };
    let has_others = kinds.iter().any(|&kind| kind != Kind::RollingUpgrade && !kind.hits_api());
    let is_apart = can_upgrade && has_others && kinds.contains(&Kind::RollingUpgrade);
    kinds.retain(|&kind| !is_apart || kind != Kind::RollingUpgrade);
    let runs = lengths(total).into_iter().map(|length| (length, kinds.clone()));
    let upgrade =
        kinds.iter().copied().filter(|kind| kind.hits_api()).chain([Kind::RollingUpgrade]);
    runs.chain(is_apart.then(|| (UPGRADE_LENGTH, upgrade.collect()))).collect()
}

/// Carries out the command line.
pub fn main() -> ExitCode {
    let args = Args::parse();
    let wanted = log::filter(|name| std::env::var(name).ok());
    let filter = wanted.and_then(|wanted| EnvFilter::try_new(wanted).ok());
    let filter = filter.unwrap_or_else(|| {
        let quiet = matches!(args.command, Command::Sim(_) | Command::Soak(_));
        let level = if quiet { SWEEP_LOG } else { "info" };
        EnvFilter::new(level)
    });
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
    let (output, mut verdict) = match args.command {
        Command::Run(args) if args.list => return show_kinds(&args),
        Command::Run(args) => (args.output, run(&args)),
        Command::Availability(args) => {
            return conclude(Output::Json, measured(&args).map(|it| (it.ok, String::new(), it)));
        }
        Command::Power(args) => {
            let report = power::run(&args);
            return conclude(args.output, report.map(|it| (it.ok, it.table(), it)));
        }
        Command::Replica(args) => return power::replica::main(&args),
        Command::Fuzz(args) => {
            let report = fuzz::run(&args);
            return conclude(args.output, report.map(|it| (it.ok, it.table(), it)));
        }
        Command::FuzzOne(args) => {
            let outcome = fuzz::worker::run(&args);
            return conclude(Output::Json, outcome.map(|it| (true, String::new(), it)));
        }
        Command::Check(args) => {
            let reports = folder(args.data.as_deref(), "check");
            (args.output, check::run(&args.files, &reports, args.allow_incomplete))
        }
        Command::Edn(args) => return show_edn(&args.file),
        Command::Model(args) => return explore(args.name.as_deref(), args.search),
        Command::Sim(args) if args.list => return sim::show_kinds(),
        Command::Sim(args) if args.plan => return sim::show_plan(&args),
        Command::Sim(args) => (args.output, sim::run(&args)),
        Command::Soak(args) => (args.output, soak::run(&args)),
    };
    verdict.report_rest(&verdict.histories.clone());
    conclude(output, Ok((verdict.ok, verdict.table(), verdict)))
}

/// Prints the result of a command, for people or for programs. Returns its exit code.
fn conclude(output: Output, verdict: anyhow::Result<(bool, String, impl Serialize)>) -> ExitCode {
    let shown = verdict.and_then(|(ok, table, verdict)| {
        match output {
            Output::Table => print(&table)?,
            Output::Json => {
                print(&(serde_json::to_string(&verdict).context("write the verdict")? + "\n"))?;
            }
        }
        Ok(ok)
    });
    exit_code(shown)
}

/// Prints the result of a command that checks nothing. Returns its exit code.
fn show(text: &str) -> ExitCode {
    exit_code(print(text).map(|()| true))
}

/// Writes to standard output. A reader such as `head` may close it early, which is no error.
fn print(text: &str) -> anyhow::Result<()> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written.context("write the result"),
    }
}

fn exit_code(passed: anyhow::Result<bool>) -> ExitCode {
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "the command failed");
            ExitCode::FAILURE
        }
    }
}

/// Lengths of the runs that make up `total`.
pub fn lengths(total: Duration) -> Vec<Duration> {
    let runs = total.as_secs().div_ceil(RUN_MAX.as_secs()).max(1);
    let each = total / u32::try_from(runs).unwrap_or(u32::MAX);
    (0..runs).map(|_| each.max(RUN_MIN)).collect()
}

/// Returns the number of nodes in the run of a seed. Rings and bridges of five differ from those of three.
pub fn nodes(args: &RunArgs, seed: u64) -> u64 {
    args.nodes.unwrap_or(if seed.is_multiple_of(5) { 5 } else { 3 })
}

/// Returns the replicas of each shard in the run of a seed: on five nodes, all of them vote in every other run.
pub fn replicas(args: &RunArgs, seed: u64) -> u32 {
    let nodes = u32::try_from(nodes(args, seed)).unwrap_or(u32::MAX);
    if nodes >= 5 && !seed.is_multiple_of(2) { 5 } else { nodes.min(3) }
}

/// Returns the set-up that a seed draws, with the changes that flags ask for.
fn setup(args: &RunArgs, seed: u64) -> Setup {
    let drawn = Setup::of(seed, nodes(args, seed));
    let zones = args.zones.unwrap_or(drawn.zones);
    let limits = if args.default_limits { Setup::default() } else { drawn };
    let user_cache_mib = args.tiny_user_cache.then_some(0).or(limits.user_cache_mib);
    Setup { tls: !args.no_tls, zones, user_cache_mib, ..limits }
}

/// Returns the workloads in the run of a seed, besides the carts.
fn workloads(args: &RunArgs, seed: u64) -> Vec<Workload> {
    let mut chosen =
        if args.workload.is_empty() { workloads::of(seed) } else { args.workload.clone() };
    // Their models demand the rules of this release's API server, and an upgrade has the previous one too.
    if args.workload.is_empty() && !args.only.contains(&Kind::RollingUpgrade) {
        chosen.push(Workload::Tickets);
        chosen.extend(http::workloads());
    }
    if setup(args, seed).has_tiny_user_cache() && !chosen.contains(&Workload::Accounts) {
        chosen.push(Workload::Accounts);
    }
    let needs_apis = |kind: &Kind| kind.hits_api() || *kind == Kind::RollingUpgrade;
    if args.only.iter().any(needs_apis) { workloads::over_http(chosen) } else { chosen }
}

/// In a third of the runs that follow the feed, nodes keep little of it.
fn feed_changes(args: &RunArgs, seed: u64) -> Option<u64> {
    let is_followed = workloads(args, seed).contains(&Workload::Watch);
    (is_followed && seed.is_multiple_of(3)).then_some(FEED_CHANGES)
}

/// Carries out the runs one after the other. Returns a verdict even if one fails.
fn run(args: &RunArgs) -> Verdict {
    let total = Duration::from_secs(args.seconds.unwrap_or(args.minutes.saturating_mul(60)));
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let data = folder(args.data.as_deref(), "jepsen");
    let mut verdict = Verdict::new(data.clone());
    let all_runs = Source::Run("all".to_owned());
    let replay = replay(args, seed, total);

    if let Err(error) = run_all(args, total, seed, &data, &mut verdict) {
        verdict.give_up(&all_runs, &replay, &error);
    }

    if total >= WHOLE_MIN || !args.only.is_empty() {
        verdict.insist(&all_runs, &replay, &args.only);
    }
    verdict.require_operations(&all_runs, &replay, args.operations_per_fault);
    verdict.close();
    verdict
}

/// Returns an error only if all runs would have it.
fn run_all(
    args: &RunArgs,
    total: Duration,
    seed: u64,
    data: &Path,
    verdict: &mut Verdict,
) -> anyhow::Result<()> {
    let binary = supervisor::sibling("rowlock-node").context("find the node")?;
    // Must come before any thread starts: existing threads would stay in the old namespaces.
    let spaces = namespaces::enter();
    let tools = probe(data, &spaces)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("start the async runtime")?;
    let old_programs = old_programs(args);
    let planned = runs(args, total, old_programs.is_some()).into_iter().map(Some);
    let further = std::iter::repeat_n(None, if total >= WHOLE_MIN { MAKE_UPS_MAX } else { 0 });
    for (number, plan) in (0..).zip(planned.chain(further)) {
        let makes_up = plan.is_none();
        let (length, kinds) =
            plan.unwrap_or_else(|| (MAKE_UP_LENGTH, schedule::make_up(verdict.overdue())));
        if kinds.is_empty() {
            break;
        }
        let is_upgrade = old_programs.is_some() && kinds.contains(&Kind::RollingUpgrade);
        let only = if is_upgrade || makes_up { kinds.clone() } else { args.only.clone() };
        let only = only.into_iter().filter(|kind| kinds.contains(kind)).collect();
        let args = &RunArgs { only, ..args.clone() };
        let seed = seed.wrapping_add(number);
        let dir = fresh(data, seed)?;
        tracing::info!(seed, ?length, dir = %dir.display(), "run begins");
        let replay = replay(args, seed, length);
        let options = Options {
            binary: binary.clone(),
            dir: dir.clone(),
            seed,
            length,
            nodes: nodes(args, seed),
            shards: args.shards,
            replicas: replicas(args, seed),
            workers: usize::from(args.clients),
            rate: args.rate,
            feed_changes: feed_changes(args, seed),
            setup: setup(args, seed),
            workloads: workloads(args, seed),
            kinds,
            old_programs: old_programs.clone(),
            upgrade_from: upgrade_from(args, seed),
            tools: tools.clone(),
            replay: replay.clone(),
        };
        // A signal drops the run here, and its nodes with it.
        let ended = runtime.block_on(async {
            tokio::select! {
                outcome = run::run(options) => Some(outcome),
                () = interrupted() => None,
            }
        });
        let flow = take(verdict, seed, &replay, ended);
        verdict.report_rest(&dir);
        if flow.is_break() {
            break;
        }
    }
    Ok(())
}

/// Adds the outcome of one run to the verdict. `None`: the run was interrupted, and no other may begin.
pub fn take(
    verdict: &mut Verdict,
    seed: u64,
    replay: &str,
    ended: Option<Result<Outcome, run::Error>>,
) -> ControlFlow<()> {
    let of = Source::Run(format!("seed {seed}"));
    match ended {
        Some(Ok(outcome)) => {
            tracing::info!(page = %outcome.page.display(), "wrote the HTML report");
            for (kind, why) in &outcome.not_run {
                tracing::warn!(%kind, why = why.as_str(), "fault was not run");
            }
            // The verdict may be half an hour away.
            if let Some(first) = outcome.violations.first() {
                let first = abridged(&first.to_string());
                tracing::error!(seed, failures = outcome.violations.len(), %first, "the run failed");
            }
            verdict.add(&of, replay, &outcome);
        }
        Some(Err(error @ run::Error::AfterFindings { .. })) => {
            verdict.fail(&of, replay, &Violation::new("cluster", error.to_string()));
        }
        Some(Err(error)) => verdict.give_up(&of, replay, &error.into()),
        None => {
            verdict.give_up(&of, replay, &anyhow::anyhow!("interrupted"));
            return ControlFlow::Break(());
        }
    }
    ControlFlow::Continue(())
}

/// Tries the tools for faults, and says which are missing.
fn probe(data: &Path, spaces: &Result<(), String>) -> anyhow::Result<Tools> {
    std::fs::create_dir_all(data).with_context(|| format!("create {}", data.display()))?;
    if let Err(why) = spaces {
        tracing::warn!(why, "can't create namespaces; run as root to inject all faults");
    }
    let tools = Tools::probe(data, spaces);
    let missing = Tool::ALL.iter().filter(|tool| !tools.has(**tool));
    for tool in missing {
        tracing::warn!(%tool, "a tool is missing; install it with .ci/tools/install jepsen");
    }
    Ok(tools)
}

fn explore(name: Option<&str>, search: model::Search) -> ExitCode {
    let mut violations = Vec::new();
    for model in model::MODELS.iter().filter(|model| name.is_none_or(|name| name == model.name)) {
        let report = model.explore(search);
        if let Err(error) = print(&report.to_string()) {
            return exit_code(Err(error));
        }
        violations.extend(report.violation());
    }
    let options = violations.first().map(|it| format!("--name {}", it.check)).unwrap_or_default();
    findings::write("model", None, &options, &violations, &findings::Timeline::default());
    if violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn show_edn(file: &Path) -> ExitCode {
    match history::read(file) {
        Ok(entries) => {
            let line = |(index, entry)| history::edn::line(index, entry) + "\n";
            show(&entries.iter().enumerate().map(line).collect::<String>())
        }
        Err(error) => {
            tracing::error!(file = %file.display(), %error, "failed to read the history");
            ExitCode::FAILURE
        }
    }
}

fn measured(args: &AvailabilityArgs) -> anyhow::Result<availability::Report> {
    let data = folder(args.data.as_deref(), "jepsen");
    let binary = supervisor::sibling("rowlock-node").context("find the node")?;
    let tools = probe(&data, &namespaces::enter())?;
    let options = availability::Options {
        binary,
        dir: fresh(&data, args.seed)?,
        seed: args.seed,
        phase: Duration::from_secs(args.seconds),
        kills: args.kills,
        tools,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("start the async runtime")?;
    runtime.block_on(async {
        tokio::select! {
            report = availability::measure(&options) => report,
            () = interrupted() => anyhow::bail!("interrupted"),
        }
    })
}

fn show_kinds(args: &RunArgs) -> ExitCode {
    let spaces = namespaces::enter();
    let tools = match probe(&folder(args.data.as_deref(), "jepsen"), &spaces) {
        Ok(tools) => tools,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "failed to probe the fault tools");
            return ExitCode::FAILURE;
        }
    };
    let mut lines = vec!["Workloads:".to_owned()];
    for workload in all_workloads() {
        lines.push(workload.to_string());
    }
    lines.push("\nFaults:".to_owned());
    for &kind in Kind::ALL {
        let lacks_old = kind == Kind::RollingUpgrade && old_programs(args).is_none();
        match tools.why_not(kind).or(lacks_old.then_some(run::NO_OLD_PROGRAMS)) {
            None => lines.push(kind.to_string()),
            Some(why) => lines.push(format!("{kind:<18} can't be caused here: {why}")),
        }
    }
    show(&(lines.join("\n") + "\n"))
}

/// Waits for SIGINT or SIGTERM.
async fn interrupted() {
    use tokio::signal::unix::{SignalKind, signal};
    let Ok(mut terminate) = signal(SignalKind::terminate()) else {
        return std::future::pending().await;
    };
    tokio::select! {
        _ = terminate.recv() => {}
        interrupt = tokio::signal::ctrl_c() => drop(interrupt),
    }
}

fn replay(args: &RunArgs, seed: u64, length: Duration) -> String {
    let mut line = format!(
        "rowlock-jepsen run --seed {seed} --seconds {} --nodes {} --shards {} --clients {} --rate {}",
        length.as_secs(),
        nodes(args, seed),
        args.shards,
        args.clients,
        args.rate
    );
    if !args.only.is_empty() {
        let names: Vec<&str> = args.only.iter().map(|kind| kind.as_str()).collect();
        line.push_str(&format!(" --only {}", names.join(",")));
    }
    if let Some(dir) = args.old_programs.as_ref().and_then(|old| old.node.parent()) {
        line.push_str(&format!(" --old-programs {}", dir.display()));
    }
    if !args.workload.is_empty() {
        let names: Vec<&str> = args.workload.iter().map(|workload| workload.as_str()).collect();
        line.push_str(&format!(" --workload {}", names.join(",")));
    }
    if args.operations_per_fault != OPERATIONS_PER_FAULT_DEFAULT {
        line.push_str(&format!(" --operations-per-fault {}", args.operations_per_fault));
    }
    line.extend(args.upgrade_from.map(|version| format!(" --upgrade-from {version}")));
    line.extend(args.zones.map(|zones| format!(" --zones {zones}")));
    line.extend(args.tiny_user_cache.then_some(" --tiny-user-cache"));
    line.extend(args.default_limits.then_some(" --default-limits"));
    line.extend(args.no_tls.then_some(" --no-tls"));
    line
}

/// Returns a new folder: a cluster never starts on another run's data.
fn fresh(data: &Path, seed: u64) -> anyhow::Result<PathBuf> {
    let names =
        std::iter::once(format!("run-{seed}")).chain((2..).map(|n| format!("run-{seed}-{n}")));
    for name in names {
        let dir = data.join(name);
        if !dir.exists() {
            std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
            return Ok(dir);
        }
    }
    anyhow::bail!("no unused folder name in {}", data.display())
}
