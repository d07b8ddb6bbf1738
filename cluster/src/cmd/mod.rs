//! The command line: one file for each command. A command parses its arguments, calls a layer, prints the result, and
//! returns whether everything was clean.

pub mod audit;
pub mod backup;
pub mod booking;
pub mod cert;
pub mod clock;
pub mod cluster;
pub mod context;
pub mod crowd;
pub mod diagnosis;
pub mod event;
pub mod feed;
pub mod help;
pub mod keys;
mod log;
pub mod node;
pub mod order;
pub mod output;
pub mod playground;
pub mod shard;
pub mod sizing;
pub mod status;
pub mod token;
pub mod upgrade;
pub mod venue;
pub mod verify;
pub mod workload;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::process::ExitCode;

use rowlock_cluster_admin::{self as admin, majority};
use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_base::context::{Context, Flags, Sources};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_load as load;
use rowlock_process::{hangup, open_files, stderr};
use tracing_subscriber::EnvFilter;

use self::diagnosis::{debug, doctor, log_level, top};
use self::help::completion;
use self::output::{Output, REPORTER};

/// A service has a few files and connections for each shard.
const SERVICE_FILES_MIN: u64 = 1_024;

#[derive(Clone, Debug, clap::Parser)]
#[command(name = "rowctl", version = rowlock_proto::build::text(), about = "Runs, checks and loads Rowlock clusters")]
pub struct Cli {
    /// Format of results: `table` for people, or `json` with one line for each result.
    #[arg(long, global = true, value_enum, default_value_t)]
    pub output: Output,
    /// Name of the cluster, as `rowctl context list` shows it [default: ROWLOCK_CONTEXT, or the current context].
    #[arg(long, global = true, value_name = "NAME")]
    pub context: Option<String>,
    /// Directory of a playground [default: data/playground].
    #[arg(long, global = true)]
    pub data: Option<PathBuf>,
    /// Nodes of a cluster, instead of a playground's: host:port,host:port. Without this and --data, the environment
    /// variable ROWLOCK_ENDPOINTS names them.
    #[arg(long, global = true, value_delimiter = ',')]
    pub endpoints: Vec<String>,
    /// With --endpoints: PEM file with the certificate of the cluster's CA. A playground's certificates are found
    /// automatically.
    #[arg(long, global = true, env = "ROWLOCK_TLS_CA", value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// With --endpoints: PEM file with an operator's certificate, as `rowctl cert issue operator NAME` makes it.
    #[arg(long, global = true, env = "ROWLOCK_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// With --endpoints: PEM file with the key of that certificate.
    #[arg(long, global = true, env = "ROWLOCK_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    /// Run a cluster on this machine.
    Playground(playground::Args),
    /// Make a bearer token for API servers.
    Token(token::Args),
    /// List, rotate and retire the keys of API servers and backups.
    Keys(keys::Args),
    /// Make, renew and revoke certificates for TLS between nodes, API servers and operators.
    ///
    /// Each process gets ca.crt and its own two files: --tls-ca ca.crt --tls-cert node-1.crt --tls-key node-1.key. Keep
    /// ca.key off the servers.
    Cert(cert::Args),
    /// Show nodes, shards, replicas and API servers.
    ///
    /// The last line names any fault that a quick check finds. The exit code depends only on the nodes and shards.
    Status,
    /// Diagnose a cluster, and suggest commands that fix its faults.
    ///
    /// Causes come before their effects. Exit code 0: the cluster is healthy. Advice does not change the exit code.
    Doctor(doctor::Args),
    /// Show the load of nodes, shards and events, live.
    Top(top::Args),
    /// Collect data for a bug report.
    Debug(debug::Args),
    /// Show or change the log level of running nodes.
    LogLevel(log_level::Args),
    /// Back up a cluster, archive its log, and restore any time into a new cluster.
    Backup(backup::Args),
    /// List the charges, refunds and disputes that fit no booking, and settle them.
    LostSale(backup::lost_sale::Args),
    /// Show the nodes' clocks, or accept a time that they refuse.
    Clock(clock::Args),
    /// Add, drain, remove, replace, repair and compact nodes.
    Node(node::Args),
    /// Show and move the replicas and leaders of shards.
    #[command(visible_alias = "group")]
    Shard(shard::Args),
    /// Set up and change a cluster from one file, and rebalance its replicas.
    Cluster(cluster::Args),
    /// Name clusters, and choose the one that commands work on.
    ///
    /// A command takes the first of: --context, --data or --endpoints; ROWLOCK_ENDPOINTS; ROWLOCK_CONTEXT; a playground
    /// in data/playground; the current context. Contexts are kept in ~/.config/rowlock/contexts.toml, or in the file
    /// that ROWLOCK_CONFIG names. An empty ROWLOCK_CONFIG turns them off.
    Context(context::Args),
    /// Show the progress of an upgrade, and finalise it.
    Upgrade(upgrade::Args),
    /// Check the nodes' files, compare replicas, and check every invariant.
    Verify,
    /// Show the log of a shard, and skip an entry that halts it.
    Log(log::Args),
    /// Import venues, and export their plans.
    Venue(venue::Args),
    /// List, show, pause and import events, or change the seating plan of one.
    Event(event::Args),
    /// Import orders that another system has sold.
    Order(order::Args),
    /// Look up bookings and holds.
    Booking(booking::Args),
    /// Show what happened to an event, and check that its history is complete.
    Audit(audit::Args),
    /// Archive, export and publish the change feeds, and manage their consumers.
    Feed(feed::Args),
    /// Run a load test against a cluster.
    ///
    /// The load slows real sales down. It makes up to 1,000 events, which no search shows, and ends their sale
    /// afterwards. They and their bookings stay in the cluster's data, feeds and backups.
    Workload(load::workload::measure::Args),
    /// Fill a playground with users, and measure its node's memory, restart, sign-ins and disk.
    ///
    /// It needs a new playground of one node, and restarts that node. Five million users take minutes, and a few GB of
    /// disk.
    Sizing(load::sizing::Args),
    /// Send a crowd through a waiting room, and measure and check it.
    Crowd(load::crowd::run::Args),
    /// Print a script that completes rowctl's commands in a shell.
    ///
    /// In bash: source <(rowctl completion bash)
    Completion(completion::Args),
}

impl Command {
    /// True if the command works on a cluster's behalf until it is stopped.
    fn is_service(&self) -> bool {
        matches!(self, Self::Backup(args) if args.is_service())
            || matches!(self, Self::Feed(args) if args.is_service())
    }

    /// True if the command writes to places that a rehearsal may share with its original.
    fn writes_outside(&self) -> bool {
        matches!(self, Self::Backup(args) if args.writes_outside())
            || matches!(self, Self::Feed(args) if args.writes_outside())
    }
}

/// Runs a command, and returns its exit code.
pub fn main(cli: Cli) -> ExitCode {
    let wanted = rowlock_proto::log::filter(|name| std::env::var(name).ok());
    let filter = wanted.and_then(|wanted| EnvFilter::try_new(wanted).ok());
    let filter = filter.unwrap_or_else(|| EnvFilter::new("warn"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(|| stderr::Writer)
        .with_ansi(std::io::stderr().is_terminal())
        // Otherwise, a closed standard error would be reported on standard error, which panics.
        .log_internal_errors(false)
        .init();
    let _flush = cli.command.is_service().then(prepare_service);

    let output = cli.output;
    // One thread: clients that wake together put their next calls into one message. Measured beside
    // a cluster on two cores: a third more holds at 64 clients, a tenth at 256.
    let outcome = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(anyhow::Error::from)
        .and_then(|runtime| runtime.block_on(dispatch(cli)));
    match outcome {
        Ok(clean) if clean => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            output.error(&error);
            if error.is::<Usage>() { ExitCode::from(2) } else { ExitCode::FAILURE }
        }
    }
}

fn prepare_service() -> stderr::FlushGuard {
    let flush = stderr::start_queue();
    open_files::raise_limit(SERVICE_FILES_MIN);

    // A service that somebody tries out in a terminal still ends with that terminal.
    if !std::io::stderr().is_terminal() {
        hangup::ignore();
    }
    flush
}

/// Runs a command. Returns `false` if it ran, but something is not clean.
async fn dispatch(cli: Cli) -> anyhow::Result<bool> {
    let Cli { output, context, data, endpoints, tls_ca, tls_cert, tls_key, command } = cli;
    let flags = Flags { context, data, endpoints, tls_ca, tls_cert, tls_key };
    let sources = match &command {
        Command::Context(args) => return context::run(args, flags, output),
        Command::Playground(_) | Command::Token(_) | Command::Cert(_) | Command::Completion(_) => {
            Sources::Flags
        }
        Command::Cluster(args) if args.is_init() => Sources::Flags,
        Command::Backup(args) if args.reads_stopped_nodes() => Sources::Variables,
        Command::Sizing(_) | Command::Crowd(_) => Sources::Variables,
        _ => Sources::CurrentContext,
    };
    let (context, is_local) = (flags.choose(sources, REPORTER)?, sources == Sources::Flags);
    if command.writes_outside() && context.rehearsal_dir().is_some() {
        usage!(
            "this cluster is a rehearsal, and the command could write to the real cluster's backups, pictures or feeds. \
             Nothing was changed. For the real cluster, name it with --context"
        );
    }

    // `apply` chooses its certificate itself, since --dir may name another cluster than the current context does.
    let is_local = is_local || matches!(&command, Command::Cluster(args) if args.is_apply());
    if !is_local {
        // The context of a lost cluster must not stop commands that need none. The others fail when they connect.
        // `doctor` reports an expired certificate itself.
        let tls = if context.named.is_some() || matches!(command, Command::Doctor(_)) {
            context.tls().unwrap_or_default()
        } else {
            context.tls()?
        };
        if let Some(tls) = tls {
            admin::act_as(tls);
        }
    }
    match run(command, &context, output).await {
        Err(error) if !is_local && !error.is::<Usage>() => {
            Err(majority::explain(error, &context).await)
        }
        outcome => outcome,
    }
}

async fn run(command: Command, context: &Context, output: Output) -> anyhow::Result<bool> {
    match command {
        Command::Playground(args) => playground::run(args, context, output).await,
        Command::Keys(args) => keys::run(&args, context, output).await,
        Command::Token(args) => token::run(&args, context, output),
        Command::Cert(args) => cert::run(args, context, output),
        Command::Status => status::run(context, output).await,
        Command::Doctor(args) => {
            // The folder has the credentials for --backup-location.
            Defaults::load(context);
            doctor::run(&args, context, output).await
        }
        Command::Top(args) => top::run(&args, context, output).await,
        Command::Debug(args) => debug::run(args, context, output).await,
        Command::LogLevel(args) => log_level::run(&args, context, output).await,
        Command::Backup(args) => backup::run(args, context, output).await,
        Command::LostSale(args) => Box::pin(backup::lost_sale::run(&args, context, output)).await,
        Command::Clock(args) => clock::run(&args, context, output).await,
        Command::Node(args) => node::run(&args, context, output).await,
        Command::Shard(args) => shard::run(&args, context, output).await,
        Command::Cluster(args) => cluster::run(&args, context, output).await,
        Command::Context(_) => unreachable!("it runs before a cluster is chosen"),
        Command::Upgrade(args) => upgrade::run(&args, context, output).await,
        Command::Verify => verify::run(context, output).await,
        Command::Log(args) => log::run(&args, context, output).await,
        Command::Venue(args) => venue::run(args, context, output).await,
        Command::Event(args) => event::run(args, context, output).await,
        Command::Order(args) => order::run(args, context, output).await,
        Command::Booking(args) => booking::run(&args, context, output).await,
        Command::Audit(args) => audit::run(args, context, output).await,
        Command::Feed(args) => feed::run(args, context, output).await,
        Command::Workload(args) => workload::run(&args, context, output).await,
        Command::Sizing(args) => sizing::run(&args, context, output).await,
        Command::Crowd(args) => crowd::run(&args, context, output).await,
        Command::Completion(args) => completion::run(&args, output),
    }
}
