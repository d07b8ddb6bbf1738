//! Starting a playground, and starting again a node that died.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Config};
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::upgrade::minimum;
use rowlock_cluster_backup::{Manifest, restore, source};
use rowlock_cluster_base::context::state::{
    self, ApiProcess, NodeProcess, PlaygroundPlan, Running,
};
use rowlock_cluster_base::context::{Context, Directory};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_tls::{Role, Tls};
use tokio::net::TcpStream;

use super::{certs, isolation, ports, secrets, stop};

/// Timeout for every shard of a new cluster to answer, on a machine that is slow and busy.
const SERVE_WAIT: Duration = Duration::from_secs(120);
/// Timeout of one readiness probe.
const PROBE_WAIT: Duration = Duration::from_secs(10);
/// Timeout for a node to listen.
const LISTEN_WAIT: Duration = Duration::from_secs(60);
/// Timeout for API servers to read the cluster's state.
const READY_WAIT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);

/// Limits the freed memory that glibc keeps for a node, as the systemd unit does.
const ONE_MALLOC_ARENA: (&str, &str) = ("MALLOC_ARENA_MAX", "1");

/// Settings of the playground to start.
#[derive(Clone, Debug)]
pub struct Request {
    pub nodes: u64,
    pub apis: u64,
    /// `None`: as many as the cluster has; for a new one, as its backup has, or one for each node.
    pub shards: Option<u32>,
    pub replicas: u32,
    /// Zones that the nodes get in turn. Empty: those of the last start.
    pub zones: Vec<String>,
    pub leaders_together: bool,
    /// `None`: the nodes' default.
    pub user_cache_mib: Option<u64>,
    pub http_port: u16,
    /// Cluster version of a new cluster. `None`: the newest.
    pub initial_version: Option<u32>,
    pub grpc_port: u16,
    /// The API servers' `--payment`.
    pub payment: String,
    pub rate_limit: bool,
    pub rate_limit_store: Option<String>,
    /// Port of a mail server on this machine. With `None`, emails are written to files.
    pub smtp_port: Option<u16>,
    /// The backup that a new cluster begins with.
    pub restore: Option<PathBuf>,
    /// The place that this backup was built from, which has the keys and pictures.
    pub location: Option<PathBuf>,
    pub source: source::Args,
    /// The playground that the backup is of; `None`: look for it.
    pub old_data: Option<PathBuf>,
    pub allow_outbound: bool,
    pub tls: bool,
}

impl Request {
    /// Returns the arguments that shape the API servers and hold for one start.
    fn api_arguments(&self) -> Vec<String> {
        // A URL that may have a password is not stored.
        let store = self.rate_limit_store.as_ref().filter(|url| !url.contains(['@', '?']));
        let arguments = [
            (self.payment != "sandbox").then(|| format!("--payment={}", self.payment)),
            self.rate_limit.then(|| "--rate-limit".to_owned()),
            store.map(|url| format!("--rate-limit-store={url}")),
            self.smtp_port.map(|port| format!("--smtp-port={port}")),
            self.allow_outbound.then(|| "--allow-outbound".to_owned()),
        ];
        arguments.into_iter().flatten().collect()
    }

    /// Returns the variables that API servers must not inherit; `None` if they may call the outside.
    fn isolation(&self, plan: &PlaygroundPlan) -> Option<Vec<String>> {
        (plan.restored && !self.allow_outbound)
            .then(|| isolation::withheld_variables(self.rate_limit_store.is_some()))
    }
}

/// Starts everything and waits until it serves. What was started is ended again if that fails.
pub async fn start(
    directory: &Directory,
    request: &Request,
    reporter: Reporter,
) -> anyhow::Result<Running> {
    let root = directory.root();
    if let Some(running) = state::read(directory)?
        && stop::any_running(directory, &running)
    {
        usage!(
            "a playground is already running in {}: stop it with `rowctl playground stop`",
            root.display()
        );
    }
    ports::check_free(request.grpc_port, request.nodes, "grpc")?;
    ports::check_free(request.http_port, request.apis, "http")?;
    process::beside("rowlock-node")?;
    if request.apis > 0 {
        process::beside("rowlock-api")?;
    }
    std::fs::create_dir_all(root).with_context(|| format!("make {}", root.display()))?;
    if let (Some(backup), Some(location)) = (&request.restore, &request.location)
        && state::read_plan(directory)?.is_none()
    {
        let named = request.old_data.as_deref();
        Box::pin(super::inherit::all(
            directory,
            named,
            backup,
            location,
            &request.source,
            !request.allow_outbound,
            reporter,
        ))
        .await?;
    }
    let mut plan = plan(directory, request)?;
    secrets::prepare(directory, request.isolation(&plan).is_some()).await?;
    let mut running = Running { api_arguments: request.api_arguments(), ..Running::default() };
    if plan.tls {
        certs::ensure(directory, &plan)?;
        if let Some(files) = state::operator(directory)? {
            admin::act_as(Tls::open(files)?);
        }
        running.tls = Some(certs::operator_files(directory));
    }
    let started = start_all(directory, request, &mut plan, &mut running, reporter).await;
    if let Err(error) = started {
        // The first failure is reported; processes that are still running are ended as far as possible.
        if let Err(second) = stop::stop(directory).await {
            tracing::warn!(error = %second, "could not stop the playground after a failed start");
        }
        return Err(error);
    }
    Ok(running)
}

/// The plan of a cluster that was begun here earlier, or a new one.
fn plan(directory: &Directory, request: &Request) -> anyhow::Result<PlaygroundPlan> {
    if let Some(mut plan) = state::read_plan(directory)? {
        if plan.restoring || request.restore.is_some() {
            usage!(
                "{} holds {}; choose another directory, or delete it",
                directory.root().display(),
                if plan.restoring { "an incomplete restore" } else { "a cluster" },
            );
        }
        let shards = request.shards.unwrap_or(plan.shards);
        let same = (plan.nodes, plan.shards, plan.replicas, plan.grpc_port)
            == (request.nodes, shards, request.replicas, request.grpc_port);
        if !same {
            usage!(
                "{} holds a cluster of {} nodes, {} shards, {} replicas on ports from {}; use the same \
                 settings, or choose another directory",
                directory.root().display(),
                plan.nodes,
                plan.shards,
                plan.replicas,
                plan.grpc_port,
            );
        }
        // All nodes start together, so TLS, zones, caches and the placement of leaders can change here.
        let settings = (request.tls, request.user_cache_mib, request.leaders_together);
        let last_settings = (plan.tls, plan.user_cache_mib, plan.leaders_together);
        if settings != last_settings || !request.zones.is_empty() {
            (plan.tls, plan.user_cache_mib, plan.leaders_together) = settings;
            if !request.zones.is_empty() {
                plan.zones.clone_from(&request.zones);
            }
            state::write_plan(directory, &plan)?;
        }
        return Ok(plan);
    }
    let saved = request.restore.as_ref().map(|dir| Manifest::read(dir)).transpose()?;
    let saved = saved.map(|saved| u32::try_from(saved.shards.len())).transpose()?;
    let plan = PlaygroundPlan {
        cluster: hex::encode(rand::random::<[u8; 16]>()),
        nodes: request.nodes,
        shards: request.shards.or(saved).unwrap_or(u32::try_from(request.nodes)?),
        restoring: saved.is_some(),
        // A restore that may call the outside is a recovery, and must go on doing so at later starts.
        restored: saved.is_some() && !request.allow_outbound,
        replicas: request.replicas,
        zones: request.zones.clone(),
        leaders_together: request.leaders_together,
        user_cache_mib: request.user_cache_mib,
        grpc_port: request.grpc_port,
        tls: request.tls,
    };
    state::write_plan(directory, &plan)?;
    Ok(plan)
}

async fn start_all(
    directory: &Directory,
    request: &Request,
    plan: &mut PlaygroundPlan,
    running: &mut Running,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let is_new = !directory.node(1).exists();
    for id in 1..=plan.nodes {
        let pid = spawn_node(directory, plan, id, request.initial_version).await?;
        running.nodes.push(NodeProcess { id, pid, grpc: plan.grpc(id) });
        state::write(directory, running)?;
    }
    for node in &running.nodes {
        let (addr, log) = (node.grpc.clone(), directory.node_log(node.id));
        let target = stop::node_target(directory, node);
        listening(&addr, &target, &log, LISTEN_WAIT).await?;
    }
    if let Some(dir) = &request.restore {
        let endpoints = plan.endpoints();
        let scratch = request.source.scratch();
        let restored = restore::begin(&endpoints, dir, &scratch, restore::Role::Copy, reporter);
        let restored = Box::pin(restored).await?;
        reporter.note(&restored.effects());
        plan.restoring = false;
        state::write_plan(directory, plan)?;
    }
    unless_exited(directory, running, Box::pin(serving(directory, plan))).await?;

    let is_sealed = is_sealed(plan).await;
    if is_sealed {
        reporter.note("warning: the cluster is sealed, and sells nothing: see `rowctl doctor`");
    } else {
        // The API servers would wait for it, and so would the placement by zones.
        let raised = async { minimum::raise(&plan.endpoints(), reporter).await.map(drop) };
        unless_exited(directory, running, Box::pin(raised)).await?;
    }

    if is_new && !plan.zones.is_empty() {
        admin::rebalance::finish_placement(&plan.endpoints(), reporter).await;
    }
    if let Some(withheld) = request.isolation(plan).filter(|_| request.apis > 0) {
        reporter.note(&isolation::note(directory, &withheld));
        Box::pin(isolation::forget_original(directory, plan)).await;
    }
    for number in 0..request.apis {
        let port = u64::from(request.http_port) + number;
        let http = format!("127.0.0.1:{port}");
        let number = usize::try_from(number + 1).unwrap_or(usize::MAX);
        let pid = spawn_api(directory, plan, &http, number, request).await?;
        running.apis.push(ApiProcess { pid, http });
        state::write(directory, running)?;
    }
    for (number, api) in (1..).zip(&running.apis) {
        let target = stop::api_target(api);
        let log = directory.api_log(number);
        listening(&api.http, &target, &log, LISTEN_WAIT).await?;
        // An API server gets ready only once the seal is lifted.
        if !is_sealed {
            unless_exited(directory, running, Box::pin(ready(&api.http))).await?;
        }
    }
    Ok(())
}

async fn spawn_node(
    directory: &Directory,
    plan: &PlaygroundPlan,
    id: u64,
    initial_version: Option<u32>,
) -> anyhow::Result<u32> {
    let args = [
        ("--data", directory.node(id).display().to_string()),
        ("--node", id.to_string()),
        ("--cluster", plan.cluster.clone()),
        ("--listen", plan.grpc(id)),
        ("--metrics-listen", "127.0.0.1:0".to_owned()),
        ("--peers", plan.peers()),
        ("--shards", plan.shards.to_string()),
        ("--replicas", plan.replicas.to_string()),
    ];
    let mut args: Vec<String> =
        args.into_iter().flat_map(|(name, value)| [name.to_owned(), value]).collect();
    if !plan.restoring {
        // Safe at every start: a group that has begun is not bootstrapped again.
        args.push("--bootstrap".to_owned());
    }
    args.extend(plan.user_cache_mib.map(|mib| format!("--user-cache-mib={mib}")));
    args.extend(plan.zone(id).map(|zone| format!("--zone={zone}")));
    args.extend(plan.leaders_together.then(|| "--leaders-together".to_owned()));
    args.extend(initial_version.map(|version| format!("--initial-cluster-version={version}")));
    args.extend(certs::flags(directory, plan, Role::Node, &id.to_string()));

    let program = process::beside("rowlock-node")?;
    process::spawn(&program, &args, Some(ONE_MALLOC_ARENA), &[], &directory.node_log(id)).await
}

async fn spawn_api(
    directory: &Directory,
    plan: &PlaygroundPlan,
    http: &str,
    number: usize,
    request: &Request,
) -> anyhow::Result<u32> {
    let args = [
        ("--listen", http.to_owned()),
        ("--cluster-endpoints", plan.endpoints().join(",")),
        ("--token-key", directory.token_key().display().to_string()),
        ("--ticket-key", directory.ticket_key().display().to_string()),
        ("--webhook-key", directory.webhook_key().display().to_string()),
        match request.smtp_port {
            Some(port) => ("--smtp-url", format!("smtp://127.0.0.1:{port}")),
            None => ("--mail-dir", directory.mail().display().to_string()),
        },
        ("--visits-dir", directory.visits().display().to_string()),
        ("--pictures", directory.pictures().display().to_string()),
        ("--payment", request.payment.clone()),
        ("--seller", "Rowlock playground".to_owned()),
        ("--sandbox-ledger", directory.ledger().display().to_string()),
        ("--data", directory.api(number).display().to_string()),
    ];
    let mut args: Vec<String> =
        args.into_iter().flat_map(|(name, value)| [name.to_owned(), value]).collect();
    // Receivers for trying out webhooks listen on this machine.
    args.push("--webhook-anywhere".to_owned());
    let withheld = request.isolation(plan);
    if withheld.is_some() {
        args.push(format!("--webhook-dir={}", directory.webhooks().display()));
    }
    args.push(format!("--rate-limit={}", request.rate_limit));
    args.extend(certs::flags(directory, plan, Role::Api, certs::API));
    // The URL may contain a password, and every user of the machine can read a command line.
    let store =
        request.rate_limit_store.as_deref().map(|url| ("ROWLOCK_API_RATE_LIMIT_STORE", url));
    process::spawn(
        &process::beside("rowlock-api")?,
        &args,
        store,
        &withheld.unwrap_or_default(),
        &directory.api_log(number),
    )
    .await
}

/// Waits for a step of the start, but fails at once if a server exits. The step would only time out, without the reason.
async fn unless_exited(
    directory: &Directory,
    running: &Running,
    step: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let exit = async {
        loop {
            if let Some(ended) = stop::ended(directory, running).first() {
                return anyhow::anyhow!(ended.report());
            }
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::select! {
        biased;
        error = exit => Err(error),
        outcome = step => outcome,
    }
}

/// Waits until `addr` takes connections.
async fn listening(
    addr: &str,
    target: &process::Target,
    log: &Path,
    wait: Duration,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + wait;
    loop {
        let answers = TcpStream::connect(addr).await.is_ok();
        // The answer alone is not enough: it may come from another process at the same port.
        if answers && target.is_running() {
            return Ok(());
        }
        anyhow::ensure!(
            !target.has_ended(),
            "a server exited during startup; {}",
            process::last_lines(log)
        );
        let late = Instant::now() >= deadline;
        anyhow::ensure!(
            !late,
            "timed out waiting for {addr} to accept connections; {}",
            process::last_lines(log)
        );
        tokio::time::sleep(POLL).await;
    }
}

/// Waits until an API server has read every shard, so that searches are complete. If there is very much to read, it
/// serves before that.
async fn ready(addr: &str) -> anyhow::Result<()> {
    let http = rowlock_cluster_base::socket::http().timeout(PROBE_WAIT).build()?;
    let url = format!("http://{addr}/readyz");
    let deadline = Instant::now() + READY_WAIT;
    while Instant::now() < deadline {
        if http.get(&url).send().await.is_ok_and(|reply| reply.status().is_success()) {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

async fn is_sealed(plan: &PlaygroundPlan) -> bool {
    let Ok(map) = admin::map(&plan.endpoints()).await else { return false };
    let statuses = admin::statuses(&map).await;
    let mut alarms = statuses.values().flatten().flat_map(|status| &status.alarms);
    alarms.any(|alarm| matches!(alarm.kind.as_str(), "sealed" | "superseded"))
}

/// Waits until every shard answers a linearizable query.
async fn serving(directory: &Directory, plan: &PlaygroundPlan) -> anyhow::Result<()> {
    let config = Config {
        endpoints: plan.endpoints(),
        call_timeout: SERVE_WAIT,
        connect_timeout: SERVE_WAIT,
    };
    let tls = state::operator(directory)?.map(Tls::open).transpose()?;
    let client = Client::connect_with(config, tls).await.context("reach the new cluster")?;
    let shards = (0..client.shard_count()).map(ShardId).map(|shard| {
        let client = client.clone();
        async move {
            client.stats(shard).await.with_context(|| format!("wait for shard {shard}"))?;
            Ok::<_, anyhow::Error>(())
        }
    });
    futures_util::future::try_join_all(shards).await?;
    Ok(())
}

/// Starts node `id` on its old data; returns once it listens. Needs no quorum.
pub async fn restart_node(directory: &Directory, id: u64) -> anyhow::Result<NodeProcess> {
    let none = || Usage(format!("no playground found in {}", directory.root().display()));
    let plan = state::read_plan(directory)?.ok_or_else(none)?;
    let mut running = state::read(directory)?.ok_or_else(none)?;
    let node = running
        .nodes
        .iter_mut()
        .find(|node| node.id == id)
        .ok_or_else(|| Usage(format!("there is no node {id}")))?;
    let before = stop::node_target(directory, node);
    if before.is_running() {
        return Ok(node.clone());
    }
    // A process that was just killed may still have its port, and would answer the check whether the new one listens.
    before.gone().await;
    node.pid = spawn_node(directory, &plan, id, None).await?;
    let node = node.clone();
    state::write(directory, &running)?;
    let target = stop::node_target(directory, &node);
    listening(&node.grpc, &target, &directory.node_log(id), LISTEN_WAIT).await?;
    Ok(node)
}

/// Starts a node if it belongs to the playground that `context` names. Returns false for any other node.
pub async fn restart_own_node(context: &Context, node: u64) -> anyhow::Result<bool> {
    if !context.endpoints.is_empty() {
        return Ok(false);
    }
    let running = state::read(&context.directory())?;
    let is_own = running.is_some_and(|running| running.nodes.iter().any(|it| it.id == node));
    if is_own {
        restart_node(&context.directory(), node).await?;
    }
    Ok(is_own)
}
