//! A playground from its start to its end: restore, sample data, and watching its processes.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use rowlock_cluster_admin::token;
use rowlock_cluster_admin::upgrade::{Stage, Survey};
use rowlock_cluster_backup::{Manifest, source};
use rowlock_cluster_base::context::{Context, Directory, state};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_base::signals::Signals;
use rowlock_proto::placement::parse_zone;
use rowlock_proto::version::ClusterVersion;
use serde::Serialize;

use crate::start::{self, Request};
use crate::stop;

const NODES_MAX: u64 = 99;
const APIS_MAX: u64 = 99;
/// Interval at which a playground checks that its processes live.
const LOOK: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, clap::Args)]
pub struct Settings {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=NODES_MAX))]
    nodes: u64,
    /// Number of API servers.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=APIS_MAX))]
    apis: u64,
    /// Shards, fixed when the cluster is made [default: as many as there are nodes, or as the backup has].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=4096))]
    shards: Option<u32>,
    /// Replicas of each shard [default: 3, or as many as there are nodes].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=7))]
    replicas: Option<u32>,
    /// Zones, assigned to the nodes in turn, such as a,b,c or a,a,b,b,c,c [default: those of the last start].
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = parse_zone)]
    zones: Vec<String>,
    /// Keep the leaders of all shards on as few nodes as possible. This holds for one start.
    #[arg(long)]
    leaders_together: bool,
    /// Each node's memory for users, in MiB. With 0, users are always read from disk [default: the node's default].
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=1 << 20))]
    user_cache_mib: Option<u64>,
    /// Cluster version at which a new playground begins, to rehearse an upgrade. One below the minimum is raised to
    /// that at once [default: the newest].
    #[arg(
        long,
        value_name = "VERSION",
        conflicts_with = "restore",
        value_parser = clap::value_parser!(u32).range(1..=i64::from(ClusterVersion::NEWEST.number()))
    )]
    initial_cluster_version: Option<u32>,
    /// First port of the API servers.
    #[arg(long, default_value_t = 8080)]
    http_port: u16,
    /// First port of the nodes.
    #[arg(long, default_value_t = 7001)]
    grpc_port: u16,
    /// Load sample venues and events.
    #[arg(long)]
    sample: bool,
    /// Begin with a backup of a cluster of any size, from a directory or s3://bucket/prefix. With more --shards than
    /// the backup has, its data is divided among them.
    #[arg(long, value_name = "LOCATION", conflicts_with = "sample")]
    restore: Option<PathBuf>,
    #[command(flatten)]
    source: source::Args,
    /// Run in the background: exit once the cluster is ready.
    #[arg(long)]
    detach: bool,
    /// With --restore: the playground that was backed up, whose keys, pictures and sandbox ledger are copied [default: looked
    /// for beside --data].
    #[arg(long, value_name = "DIR", requires = "restore")]
    old_data: Option<PathBuf>,
    /// Let a restored playground call its organisers' real webhooks, and the services that ROWLOCK_API_ variables name.
    /// With --restore, this holds for good. Otherwise it holds for one start.
    #[arg(long)]
    allow_outbound: bool,
    /// Payment provider of the API servers; none is for a shop that brings its own.
    #[arg(long, default_value = "sandbox", value_parser = ["sandbox", "none"])]
    payment: String,
    /// Turn on the API servers' rate limits.
    #[arg(long)]
    rate_limit: bool,
    /// Valkey or Redis in which the API servers share their rate limits, such as redis://127.0.0.1:6379. Implies
    /// --rate-limit. A password can be in the file that ROWLOCK_API_RATE_LIMIT_STORE_PASSWORD_FILE names.
    #[arg(long, value_name = "URL")]
    rate_limit_store: Option<String>,
    /// Send emails to a mail server at this port of 127.0.0.1, such as Mailpit or `rowctl workload purchase`, instead of
    /// writing them to files.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    smtp_port: Option<u16>,
    /// Disable TLS, so that any program on this machine can connect to the nodes without a certificate.
    #[arg(long)]
    without_tls: bool,
}

#[derive(Debug, Serialize)]
pub struct Started {
    pub nodes: Vec<state::NodeProcess>,
    pub(crate) apis: Vec<state::ApiProcess>,
    pub page: Option<String>,
    /// Link that opens the organisers' desk, signed in.
    pub desk: Option<String>,
}

/// Starts a playground, and calls `announce` when it serves. Unless it is detached, runs it until a signal. Returns
/// false if the start was interrupted.
pub async fn run(
    args: Settings,
    context: &Context,
    announce: impl FnOnce(&Started) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    // An API server checks the rest, but only after the nodes have started.
    let is_store = |url: &String| url.starts_with("redis://") || url.starts_with("rediss://");
    if !args.rate_limit_store.iter().all(is_store) {
        usage!("--rate-limit-store must begin with redis:// or rediss://");
    }
    // Registered first: a Ctrl-C during the start must not leave processes behind.
    let mut signals =
        if args.restore.is_some() { Signals::catch_with_hangup() } else { Signals::catch() }?;
    let directory = context.directory();
    let fitting = u32::try_from(args.nodes).unwrap_or(u32::MAX).min(3);
    let replicas = args.replicas.unwrap_or(fitting);
    if u64::from(replicas) > args.nodes {
        usage!("--replicas ({replicas}) must not exceed --nodes ({})", args.nodes);
    }
    if args.zones.len() as u64 > args.nodes {
        let zones = args.zones.len();
        usage!("--zones has {zones} names for {} nodes: add --nodes {zones}", args.nodes);
    }
    let fits = async |manifest: &Manifest| match (args.shards, manifest.shards.len()) {
        (Some(new), old) if (new as usize) < old => Err(anyhow::Error::new(Usage(format!(
            "the backup has {old} shards, and shards can't be merged into {new}: use --shards {old} or more"
        )))),
        _ => Ok(()),
    };
    let plain = match &args.restore {
        Some(location) => {
            let plain = source::prepare_if(location, &args.source, context.reporter, fits);
            let Some(plain) = signals.cancel(plain).await else { return Ok(false) };
            Some(plain?)
        }
        None if args.source.at.is_some() || args.source.from_cluster.is_some() => {
            usage!("--at and --from-cluster need --restore");
        }
        None if args.source.allow_partial => usage!("--allow-partial needs --restore"),
        None => None,
    };
    let request = Request {
        nodes: args.nodes,
        apis: args.apis,
        shards: args.shards,
        replicas,
        zones: args.zones,
        leaders_together: args.leaders_together,
        user_cache_mib: args.user_cache_mib,
        http_port: args.http_port,
        initial_version: args.initial_cluster_version,
        grpc_port: args.grpc_port,
        allow_outbound: args.allow_outbound,
        old_data: args.old_data,
        rate_limit: args.rate_limit || args.rate_limit_store.is_some(),
        payment: args.payment,
        rate_limit_store: args.rate_limit_store,
        smtp_port: args.smtp_port,
        restore: plain.as_ref().map(|plain| plain.dir().to_owned()),
        location: args.restore.clone(),
        source: args.source.clone(),
        tls: !args.without_tls,
    };
    context.reporter.note("starting the cluster");
    let started = signals.cancel(start::start(&directory, &request, context.reporter)).await;
    let Some(started) = started.transpose()? else { return interrupted(context).await };
    drop(plain);
    if let Ok(survey) = Survey::take(&context.endpoints()?).await
        && !survey.is_sealed
        && matches!(survey.stage, Stage::Ready | Stage::Finalizing)
    {
        context.reporter.note(&format!(
            "This playground is not at the newest cluster version, so newer features are refused. To turn them on, with no \
             way back: rowctl upgrade finalize --data {}",
            directory.root().display()
        ));
    }
    if args.sample {
        let loaded = sample(context, started.apis.first().map(|api| api.http.as_str()));
        let Some(loaded) = signals.cancel(loaded).await else { return interrupted(context).await };
        if let Err(error) = loaded {
            stop::stop(&directory).await?;
            return Err(error);
        }
    }
    let page = started.apis.first().map(|api| format!("http://{}/", api.http));
    let desk = page.as_deref().and_then(|page| desk(page, &directory));
    let shown = Started { nodes: started.nodes, apis: started.apis, page, desk };
    if let Err(error) = announce(&shown) {
        stop::stop(&directory).await?;
        return Err(error);
    }
    if args.detach {
        return Ok(true);
    }
    context.reporter.note("press Ctrl-C to stop");
    signals.cancel(report_exited_processes(&directory, context.reporter)).await;
    context.reporter.note("stopping");
    stop::stop(&directory).await?;
    Ok(true)
}

/// A link to the desk with a token for a day; none if the key can't be read.
fn desk(page: &str, directory: &Directory) -> Option<String> {
    let key = token::read_key(&directory.token_key()).ok()?;
    let token = key.sign(token::Role::Organiser, rowlock_cluster_import::sample::OWNER).ok()?;
    Some(format!("{page}desk/#token={token}"))
}

/// Reports once of each process that it has ended by itself, and why. Continues, since the others may
/// still serve, and a node can be started again. Returns when the playground was stopped from elsewhere.
async fn report_exited_processes(directory: &Directory, reporter: Reporter) {
    let mut reported = BTreeSet::new();
    loop {
        tokio::time::sleep(LOOK).await;
        let running = match state::read(directory) {
            Ok(Some(running)) => running,
            Ok(None) => return,
            Err(_) => continue,
        };
        for ended in stop::ended(directory, &running) {
            if reported.insert(ended.pid) {
                reporter.note(&ended.report());
            }
        }
    }
}

async fn interrupted(context: &Context) -> anyhow::Result<bool> {
    stop::stop(&context.directory()).await?;
    Ok(false)
}

async fn sample(context: &Context, api: Option<&str>) -> anyhow::Result<()> {
    let client = context.connect().await?;
    let progress = context.reporter.progress("sample data");
    let loaded = crate::showcase::load(&client, &context.directory(), api, &progress).await?;
    progress.finish_and_clear();
    context.reporter.note(&format!(
        "sample data: {} venues, {} events",
        loaded.venues_created + loaded.venues_there,
        loaded.events_created + loaded.events_there,
    ));
    Ok(())
}
