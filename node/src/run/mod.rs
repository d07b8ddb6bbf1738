//! Builds a node from its parts, and stops them in order.
//!
//! The thread *raft* runs every Raft core and proposer, and *admin* runs the metrics port. Clients' connections have
//! threads of their own if the settings say so (`threads.rs`, `port.rs`), and otherwise run on *raft* too.
//! A graceful shutdown refuses new calls, transfers leaderships, drains the queues, stops Raft, closes the connections,
//! and closes the store, in this order.

pub mod fuzz;
mod lasting_fault;
mod port;
pub mod simulated;
mod store;
mod threads;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use rowlock_proto::v1::backup_server::BackupServer;
use rowlock_proto::v1::cluster_server::ClusterServer;
use rowlock_proto::v1::diagnosis_server::DiagnosisServer;
use rowlock_proto::v1::log_archive_server::LogArchiveServer;
use rowlock_proto::v1::members_server::MembersServer;
use rowlock_proto::v1::presence_server::PresenceServer;
use rowlock_proto::v1::raft_server::RaftServer;
use rowlock_proto::v1::repair_server::RepairServer;
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::reserve::is_no_space;
use tokio::runtime;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

pub use self::lasting_fault::is_lasting_fault;
use self::lasting_fault::{NeedsRepair, WhileServing};
use self::port::Port;
use self::threads::{Pool, Threads, Worker};
use crate::backup::log_archive::Archives;
use crate::backup::survivor;
use crate::base::clock::{Checker, Clock, saved};
use crate::base::config::Config;
use crate::base::meta::{self, Map, claim};
use crate::base::metrics::Metrics;
use crate::base::panics::Panics;
use crate::base::version::Versions;
use crate::group::leader_transfer::transfer_all;
use crate::group::{Collector, Groups, Sweeper};
use crate::grpc;
use crate::health::compaction::Compaction;
use crate::health::integrity::repair::Release;
use crate::health::integrity::{self, Integrity, Suspension, Witness, kept_stores, repair};
use crate::health::leader_rebalance::Rebalancer;
use crate::health::remote::Remote;
use crate::health::{Handover, Health};
use crate::membership::host::{self, Opener};
use crate::membership::map_sync::MapSync;
use crate::membership::moves::{Mover, Replicas};
use crate::membership::record_keeper::RecordKeeper;
use crate::monitoring::http;
use crate::net::access::{Access, AuthorizeLayer, disconnect_removed};
use crate::net::{self, LocalNode, Peers, Transports};

/// Timeouts of the shutdown steps.
const DRAIN_WAIT_MAX: Duration = Duration::from_secs(3);
const CONNECTIONS_WAIT_MAX: Duration = Duration::from_secs(2);

/// Context of the error with which a serving node stops if a write met a full disk. Starting it again is worthwhile.
#[derive(Debug, thiserror::Error)]
#[error("storage fault: the disk is full")]
pub struct DiskFull;

/// A running node.
#[derive(Debug)]
pub struct Node {
    grpc_addr: SocketAddr,
    metrics_addr: SocketAddr,
    stop: CancellationToken,
    /// Cancelled if the node stops because its store is to be replaced.
    released: CancellationToken,
    /// Cancelled if the node stops because its suspension begins or ends.
    reopen: CancellationToken,
    _directory_lock: std::fs::File,
    ended: oneshot::Receiver<()>,
    raft: JoinHandle<anyhow::Result<()>>,
    admin: JoinHandle<anyhow::Result<()>>,
    client_threads: Threads,
}

/// Runs a node until a signal, a Stop call, or a fault. It starts again when its store is put in doubt, accepted or
/// replaced.
pub fn run(config: Config) -> anyhow::Result<()> {
    let signals = runtime::Builder::new_current_thread().enable_all().build()?;
    signals.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).context("listen for SIGTERM")?;
        let mut interrupt = signal(SignalKind::interrupt()).context("listen for SIGINT")?;
        let mut signalled = std::pin::pin!(async {
            tokio::select! {
                _ = terminate.recv() => tracing::info!("SIGTERM: stopping"),
                _ = interrupt.recv() => tracing::info!("SIGINT: stopping"),
            }
        });

        loop {
            let mut node = Node::start(config.clone())?;
            rowlock_process::systemd::report_started();
            tokio::select! {
                () = &mut signalled => return node.stop(),
                _ = &mut node.ended => {}
            }

            let is_released = node.released.is_cancelled();
            let reopens = node.reopen.is_cancelled();
            match node.stop() {
                _ if reopens => continue,
                _ if is_released => {}
                Err(error) if repair::is_damage(&error) => {
                    // A node that meets new damage while it serves gets one more start, which may not meet it.
                    let may_serve_again =
                        error.is::<WhileServing>() && !repair::has_known_damage(&config);
                    let error = repair::explain(&config, error);

                    let release = tokio::select! {
                        () = &mut signalled => return Err(error),
                        release = repair::await_release(&config) => release,
                    };
                    match release.unwrap_or(Release::Needed) {
                        Release::Released(_) => {}
                        Release::Needed if !may_serve_again => {
                            return Err(error.context(NeedsRepair));
                        }
                        Release::Needed | Release::Pending => return Err(error),
                    }
                }
                ended => return ended,
            }

            // Only a released store gets here. The next start finds none, and begins with an empty one.
            kept_stores::set_aside(&config.data, store::now_ms())
                .context("set the old store aside")?;
        }
    })
}

impl Node {
    /// Starts a node on the addresses that its configuration names.
    pub fn start(config: Config) -> anyhow::Result<Self> {
        let grpc = TcpListener::bind(config.listen)
            .with_context(|| format!("listen on {}", config.listen))?;
        Self::start_on(config, grpc)
    }

    /// Starts a node on a socket that is bound already.
    pub fn start_on(config: Config, grpc: TcpListener) -> anyhow::Result<Self> {
        let access = Arc::new(Access::open(&config)?);

        let has_record =
            meta::load_record(&config.data).context("read the cluster's record")?.is_some();
        claim(&config, has_record).context("claim the data directory")?;
        let directory_lock = store::lock_directory(&config.data)?;
        survivor::delete_checkpoint(&config.data);
        repair::delete_discarded(&config.data).context("delete a discarded store")?;
        kept_stores::delete_partial(&config.data).context("delete a partial copy of the store")?;

        let metrics_port = TcpListener::bind(config.metrics_listen)
            .with_context(|| format!("listen on {}", config.metrics_listen))?;
        let grpc_addr = grpc.local_addr()?;
        let metrics_addr = metrics_port.local_addr()?;
        grpc.set_nonblocking(true)?;
        metrics_port.set_nonblocking(true)?;
        tracing::info!(version = %rowlock_proto::build::text(), node = %config.node, cluster = %config.cluster, grpc = %grpc_addr, metrics = %metrics_addr, "starting");
        if let Some(budget) = config.memory {
            budget.log((config.event_cache_mib << 20) + config.user_cache_bytes);
        }

        let stop = CancellationToken::new();
        let released = CancellationToken::new();
        let reopen = CancellationToken::new();
        let (ended_sender, ended) = oneshot::channel();
        let loaded = http::Loaded::default();

        // The guard also ends the client threads if the start fails, or the Raft thread panics.
        let raft_ended = CancellationToken::new();
        let raft_running = raft_ended.clone().drop_guard();
        let client_threads = Threads::start(config.client_threads, &raft_ended)
            .context("start the client threads")?;

        let core = Core {
            config,
            access,
            grpc,
            metrics_addr,
            stop: stop.clone(),
            released: released.clone(),
            reopen: reopen.clone(),
            loaded: Arc::clone(&loaded),
            pool: client_threads.pool.clone(),
        };

        let raft = thread("raft", move |runtime| {
            threads::inject_bug();
            let result = runtime.block_on(core.run());
            drop(raft_running);
            // The caller that started the node may not be waiting for its end.
            ended_sender.send(()).ok();
            result
        })?;

        let shutdown = stop.clone();
        let admin = thread("admin", move |runtime| {
            runtime.block_on(async move {
                let listener = tokio::net::TcpListener::from_std(metrics_port)?;
                http::serve(loaded, listener, shutdown).await.context("serve the metrics port")
            })
        })?;

        Ok(Self {
            grpc_addr,
            metrics_addr,
            stop,
            released,
            reopen,
            _directory_lock: directory_lock,
            ended,
            raft,
            admin,
            client_threads,
        })
    }

    pub fn grpc_addr(&self) -> SocketAddr {
        self.grpc_addr
    }

    pub fn metrics_addr(&self) -> SocketAddr {
        self.metrics_addr
    }

    /// Returns the runtimes of the client threads, so that a test can keep them busy.
    pub fn client_runtimes(&self) -> Vec<runtime::Handle> {
        let clients = self.client_threads.pool.iter().flat_map(|pool| &pool.clients);
        clients.map(|worker| worker.runtime.clone()).collect()
    }

    /// Shuts down gracefully and waits for the end. An error is the fault that ended the node.
    pub fn stop(self) -> anyhow::Result<()> {
        self.stop.cancel();
        let raft = self.raft.join();
        let clients = self.client_threads.join();
        let raft = raft.map_err(|_| anyhow!("the raft thread panicked"))?;
        let admin = self.admin.join().map_err(|_| anyhow!("the admin thread panicked"))?;
        raft.and(clients).and(admin)
    }
}

/// Spawns a thread with its own runtime.
fn thread<T: Send + 'static>(
    name: &str,
    body: impl FnOnce(runtime::Runtime) -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<JoinHandle<anyhow::Result<T>>> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || body(runtime))
        .with_context(|| format!("start the {name} thread"))
}

/// The part of a node that the raft thread runs.
struct Core {
    config: Config,
    access: Arc<Access>,
    grpc: TcpListener,
    metrics_addr: SocketAddr,
    stop: CancellationToken,
    released: CancellationToken,
    reopen: CancellationToken,
    loaded: http::Loaded,
    pool: Option<Pool>,
}

/// The background loops of a node.
struct Loops {
    tasks: JoinSet<()>,
    panics: Panics,
    shutdown: CancellationToken,
}

impl Loops {
    /// Spawns `run` on a clone of `part`, and again after each panic. It must end when its token is cancelled.
    fn supervise<T: Clone + Send + 'static, F: Future<Output = ()> + Send + 'static>(
        &mut self,
        task: &'static str,
        part: T,
        run: impl Fn(T, CancellationToken) -> F + Send + 'static,
    ) {
        let panics = self.panics.clone();
        let shutdown = self.shutdown.clone();
        self.tasks.spawn(async move {
            while panics.catch(task, run(part.clone(), shutdown.clone())).await {}
        });
    }
}

impl Core {
    /// Opens the store and its groups, starts the background loops, and serves until a stop or a storage fault.
    async fn run(self) -> anyhow::Result<()> {
        let Self { config, access, grpc, metrics_addr, stop, released, reopen, loaded, pool } =
            self;
        let started = Instant::now();

        let mut map = Map::load(&config)?;
        let zone = config.placement.zone.clone().unwrap_or_default();
        map.zones.insert(config.node, zone.clone());
        map.leaders_together.extend(config.placement.leaders_together.then_some(config.node));
        let (map_sender, current) = watch::channel(Arc::new(map.clone()));

        let clock = Arc::new(Clock::default());
        let metrics = Arc::new(Metrics::new());
        metrics.set_zone(&zone);
        // Ends all tasks of the node, once its leaders have moved to other nodes.
        let shutdown = CancellationToken::new();

        let store::Opened { store, starts, suspension } =
            store::open_when_room(&config, &map, &stop).await?;
        let suspended = suspension.as_ref().map(|suspension| suspension.reason.clone());

        let health = Arc::new(Health::new(config.disk.slow_sync(), Arc::clone(&metrics)));
        health.seal.load(&config.data).await.context("read the file `sealed`")?;
        health.leader_drain.load(&config.data);
        // The pulse measures memory, so it must run before the groups load their events.
        let _pulse = health
            .start_pulse(&store, config.memory, shutdown.child_token())
            .context("start a thread")?;
        let sync_seconds = metrics.log_sync_seconds.clone();
        store.on_sync(move |took| sync_seconds.observe(took.as_secs_f64()));

        let groups = Arc::<Groups>::default();
        let transports = Arc::<Transports>::default();
        let (log_length, limits) = host::limits(config.test_limits);
        let opener = Opener {
            here: config.node,
            store: Arc::clone(&store),
            transports: Arc::clone(&transports),
            raft_config: host::raft_config(log_length, limits)?,
            limits,
            clock: Arc::clone(&clock),
            admission: Arc::<Health>::clone(&health),
            metrics: Arc::clone(&metrics),
            groups: Arc::clone(&groups),
            shutdown: shutdown.clone(),
        };

        let pinned_bytes_max = u64::from(config.archive_pinned_mib) << 20;
        let log_archive = LogArchiveServer::new(grpc::LogArchive {
            cluster: config.cluster.0,
            clock_bound_ms: config.clock_bound_ms(),
            groups: Arc::clone(&groups),
            clock: Arc::clone(&clock),
            archives: Arc::new(Archives::open(&config.data, store.pins(), pinned_bytes_max)),
            seal: Arc::clone(&health.seal),
            data: config.data.as_path().into(),
            shutdown: shutdown.clone(),
        });

        // Raft reduces a storage fault to text, so the typed fault is taken from the store: callers act on its kind.
        let fault = || store.faults().borrow().clone();
        opener.open_all().await.map_err(|error| fault().map_or(error, anyhow::Error::new))?;

        let identity =
            meta::RememberedIdentity::read(&config.data).context("read the file `node.json`")?;
        let versions = Versions::open(
            ClusterVersion::NEWEST,
            config.initial_version,
            Box::new(identity.clone()),
            &groups.versions(),
        );
        let versions =
            Arc::new(versions.context("read or record the cluster version in `node.json`")?);

        let witness = Arc::new(Witness::new(
            Arc::clone(&store),
            starts,
            Arc::clone(&health.seal),
            suspension.as_ref(),
        ));
        let here = LocalNode {
            layout: map.layout,
            node: config.node,
            incarnation: store.incarnation(),
            versions: Arc::clone(&versions),
            evidence: Some(Arc::<Witness>::clone(&witness)),
        };

        // The groups are open by now, so each handshake can be checked against the memberships in their logs.
        let panics = Panics(metrics.task_panics.clone());
        let memberships = Arc::<Groups>::clone(&groups);
        let others = Arc::clone(&transports);
        let tls = access.tls.clone();
        let peers = Arc::new(Peers::new(
            here.clone(),
            tls,
            memberships,
            others,
            panics.clone(),
            shutdown.clone(),
        ));
        peers.update(&map);

        let parts = integrity::Parts {
            here: config.node,
            data: config.data.clone(),
            pace: config.check,
            repairs_automatically: !config.placement.no_automatic_repair,
            witness: Arc::clone(&witness),
            read_histories: survivor::histories_of_closed,
            store: Arc::clone(&store),
            groups: Arc::clone(&groups),
            peers: Arc::clone(&peers),
            clock: Arc::clone(&clock),
            metrics: Arc::clone(&metrics),
            map: current.clone(),
            released: released.clone(),
            reopen: reopen.clone(),
            shutdown: shutdown.clone(),
        };
        let integrity = Integrity::open(parts, suspension);
        let mut loops = Loops { tasks: JoinSet::new(), panics, shutdown: shutdown.clone() };
        loops.supervise("integrity", Arc::clone(&integrity), |integrity, _| integrity.run());
        loops.supervise("identity", identity, meta::RememberedIdentity::restore_periodically);

        if config.bootstrap {
            opener.bootstrap(&map, &versions, Some(&peers), &mut loops.tasks).await?;
        }

        if let Some(unix_us) = saved::read(&config.data) {
            clock.restore(unix_us);
        }
        let clock_peers = Arc::clone(&peers);
        let own_groups = Arc::clone(&groups);
        let reports = Arc::clone(&health);
        let others = move || -> Vec<Remote> {
            let remote = |(node, client)| Remote(node, client, Arc::clone(&reports));
            clock_peers.clusters().into_iter().map(remote).collect()
        };
        let checker = Checker {
            clock: Arc::clone(&clock),
            others: Arc::new(others),
            shards: Arc::new(move || own_groups.voter_sets(here.node)),
            bound: config.clock_bound,
        };
        loops.supervise("clock", checker, Checker::run);
        let dir = config.data.clone();
        loops.supervise("kept-clock", Arc::clone(&clock), move |clock, shutdown| {
            saved::save_periodically(dir.clone(), clock, shutdown)
        });

        let sweeper = Sweeper { groups: Arc::clone(&groups), clock: Arc::clone(&clock) };
        loops.supervise("sweeper", sweeper, Sweeper::run);
        let collector = Collector { groups: Arc::clone(&groups), clock: Arc::clone(&clock) };
        loops.supervise("collector", collector, Collector::run);

        let handover = Handover {
            health: Arc::clone(&health),
            groups: Arc::clone(&groups),
            store: Arc::clone(&store),
        };
        loops.supervise("leaderless-sync", handover.clone(), |handover, shutdown| {
            shutdown.run_until_cancelled_owned(handover.sync_leaderless()).map(drop)
        });
        loops.supervise("handover", handover, Handover::run);

        let map_sync = Arc::new(MapSync {
            here: config.node,
            map: map_sender,
            groups: Arc::clone(&groups),
            peers: Arc::clone(&peers),
            data: config.data.clone(),
        });
        loops.supervise("follower", map_sync, async |sync, shutdown| sync.run(shutdown).await);
        if let Some(tls) = access.tls.clone() {
            let disconnect = disconnect_removed(tls, current.clone());
            let stopped = shutdown.clone();
            loops.tasks.spawn(async move {
                stopped.run_until_cancelled(disconnect).await;
            });
        }

        let replicas = Arc::new(Replicas::new(opener));
        let mover = Arc::new(Mover {
            here: config.node,
            groups: Arc::clone(&groups),
            replicas: Arc::clone(&replicas),
            map: current.clone(),
            peers: Arc::clone(&peers),
        });
        loops.supervise("mover", mover, async |mover, shutdown| mover.run(shutdown).await);

        let keeper = RecordKeeper {
            groups: Arc::clone(&groups),
            map: current.clone(),
            rebuild_after: config.placement.rebuild_after_seconds.map(Duration::from_secs),
            rebuilds: metrics.node_rebuilds.clone(),
        };
        let stopped = stop.clone();
        loops.supervise("record-keeper", keeper, move |keeper, _| {
            stopped.clone().run_until_cancelled_owned(keeper.run()).map(drop)
        });

        let rebalancer = Rebalancer {
            here: config.node,
            groups: Arc::clone(&groups),
            clock: Arc::clone(&clock),
            map: current.clone(),
            peers: Arc::clone(&peers),
            health: Arc::clone(&health),
        };
        // It ends before the others: a node that stops must not ask for the shards that it has just transferred.
        let stopped = stop.clone();
        loops.supervise("take-back", rebalancer, move |rebalancer, _| {
            stopped.clone().run_until_cancelled_owned(rebalancer.run()).map(drop)
        });

        let raft_thread = Worker::current("raft");
        let watchdog = raft_thread.watch(&metrics);
        let workers = pool.iter().flat_map(Pool::workers);
        let client_watchdogs = workers.map(|worker| worker.watch(&metrics)).collect();

        let node_state = http::NodeState {
            here: config.node,
            map: current.clone(),
            groups: Arc::clone(&groups),
            clock: Arc::clone(&clock),
            metrics: Arc::clone(&metrics),
            store: Arc::clone(&store),
            data: config.data.clone(),
            access: Arc::clone(&access),
            suspended: suspended.clone(),
            watchdog,
            client_watchdogs,
            has_caught_up: Arc::default(),
            rendering: Arc::default(),
        };
        let diagnosis =
            grpc::Diagnosis { node: node_state.clone(), config: Arc::new(config.clone()), started };
        assert!(loaded.set(node_state).is_ok(), "a node is loaded once");

        // The map still lists the replicas of a suspended node, so it sends clients to others as a stopping one does.
        let stopping = Arc::new(AtomicBool::new(suspended.is_some()));
        let earlier_api_servers = grpc::EarlierApiServers::default();
        let inventory = grpc::InventoryRouter(grpc::Inventory {
            earlier_api_servers: earlier_api_servers.clone(),
            map: current.clone(),
            here: config.node,
            groups: Arc::clone(&groups),
            metrics_addr: metrics_addr.to_string().into(),
            stopping: Arc::clone(&stopping),
            shutdown: shutdown.clone(),
        });

        let compaction = Compaction {
            store: Arc::clone(&store),
            groups: Arc::clone(&groups),
            dir: config.data.join("store"),
            running: Arc::default(),
        };
        let take_over = Arc::new(meta::Marker::new("take-over"));
        take_over.load(&config.data);
        let cluster = ClusterServer::new(grpc::Cluster {
            earlier_api_servers,
            map: current.clone(),
            here: config.node,
            versions: Arc::clone(&versions),
            transports: Arc::clone(&transports),
            groups: Arc::clone(&groups),
            clock: Arc::clone(&clock),
            health: Arc::clone(&health),
            compaction: compaction.clone(),
            take_over,
            data: config.data.as_path().into(),
            peers: Arc::clone(&peers),
            integrity: Arc::clone(&integrity),
            started,
            stop: stop.clone(),
        })
        .max_decoding_message_size(net::MESSAGE_BYTES_MAX)
        .max_encoding_message_size(net::MESSAGE_BYTES_MAX);

        let backup = BackupServer::new(grpc::Backup {
            map: current.clone(),
            here: config.node,
            incarnation: here.incarnation,
            suspended,
            groups: Arc::clone(&groups),
            clock,
            transports,
            versions: Arc::clone(&versions),
            bootstrap: config.bootstrap,
            data: config.data.as_path().into(),
            restoring: Arc::default(),
            staging: Arc::default(),
            store: Arc::clone(&store),
            checkpointing: Arc::default(),
            seal: Arc::clone(&health.seal),
        })
        .max_decoding_message_size(net::MESSAGE_BYTES_MAX)
        .max_encoding_message_size(net::MESSAGE_BYTES_MAX);

        let repair = RepairServer::new(grpc::Repair {
            groups: Arc::clone(&groups),
            here: here.clone(),
            map: current.clone(),
            peers: Arc::clone(&peers),
            integrity: Arc::clone(&integrity),
            witness,
            replicas: Arc::clone(&replicas),
        })
        .max_decoding_message_size(net::MESSAGE_BYTES_MAX)
        .max_encoding_message_size(net::MESSAGE_BYTES_MAX);

        let members = MembersServer::new(grpc::Members {
            here: here.clone(),
            map: current.clone(),
            groups: Arc::clone(&groups),
            replicas,
            peers,
            health,
            integrity,
        });

        let authorize = AuthorizeLayer::new(current.clone());
        let relay = net::Relay::new(
            config.node,
            current.clone(),
            authorize.clone(),
            Arc::clone(&metrics),
            shutdown.clone(),
        );
        let service = grpc::Raft {
            map: current,
            here,
            groups: Arc::clone(&groups),
            shutdown: shutdown.clone(),
        };
        let raft = RaftServer::new(service.clone())
            .max_decoding_message_size(net::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(net::MESSAGE_BYTES_MAX);

        let routes = Routes::new(inventory)
            .add_service(cluster)
            .add_service(DiagnosisServer::new(diagnosis))
            .add_service(backup)
            .add_service(log_archive)
            .add_service(repair)
            .add_service(members)
            .add_service(
                PresenceServer::new(grpc::Presence::default())
                    .max_decoding_message_size(grpc::Presence::MESSAGE_BYTES_MAX),
            )
            .add_service(raft)
            .prepare();
        let port = Port {
            access,
            authorize,
            relay,
            routes,
            frames: service,
            metrics,
            shutdown: shutdown.clone(),
        };
        let serving = join_all(port.serve(grpc, &raft_thread, pool.as_ref())?);
        let client_threads = config.client_threads;
        tracing::info!(groups = groups.iter().count(), client_threads, "serving");

        let mut faults = store.faults();
        let fault = tokio::select! {
            biased;
            fault = faults.wait_for(Option::is_some) => fault.ok().and_then(|fault| fault.clone()),
            () = stop.cancelled() => None,
            () = released.cancelled() => None,
            () = reopen.cancelled() => None,
        };
        if let Some(fault) = fault {
            if let Some(doubt) = fault.doubt() {
                let saved = Suspension::of(doubt, Some(store.incarnation())).save(&config.data);
                saved.with_context(|| format!("record that {doubt}"))?;
                reopen.cancel();
            }

            // The disk is unusable, so even a graceful shutdown is impossible.
            if is_no_space(&fault) {
                return Err(anyhow::Error::new(fault).context(DiskFull));
            }
            return Err(anyhow::Error::new(fault).context(WhileServing));
        }

        // No shard needs a released store.
        released.run_until_cancelled(store::await_saved_log(&store)).await;

        // Some loops end with this token, also if the node stops in order to start again.
        stop.cancel();
        stopping.store(true, Ordering::Relaxed);

        // Leaderships are transferred while the connections are still open, so that no shard has to detect a failure.
        transfer_all(&groups).await;
        shutdown.cancel();

        // Raft stops only after the queues are drained, so that queued calls still get their answers.
        let ended = async { while loops.tasks.join_next().await.is_some() {} };
        let queues = groups.iter().map(|group| async move { group.drained(DRAIN_WAIT_MAX).await });
        let (ended, drained) =
            tokio::join!(tokio::time::timeout(DRAIN_WAIT_MAX, ended), join_all(queues));
        if ended.is_err() || drained.contains(&false) {
            tracing::warn!("timed out draining the queues during shutdown");
        }
        for group in groups.iter() {
            if let Err(error) = group.raft().shutdown().await {
                tracing::warn!(shard = %group.shard(), %error, "Raft did not shut down cleanly");
            }
        }

        let ended = tokio::time::timeout(CONNECTIONS_WAIT_MAX, serving).await;
        if ended.is_err() {
            tracing::info!("connections were still open at shutdown");
        }

        store.close().context("close the store")?;
        compaction.abandon();
        tracing::info!("stopped");
        Ok(())
    }
}
