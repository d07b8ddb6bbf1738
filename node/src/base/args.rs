//! The command line of `rowlock-node`, and the checks that turn it into a [`Config`].

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use rowlock_proto::NodeId;
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::feed::Retention;
use rowlock_tls::Files;

use super::config::{
    CheckPace, ClusterId, Config, DiskLimits, EVENT_CACHE_MIB_MAX, Error, FEED_PINNED_MIB_MAX,
    NODES_MAX, Peers, Placement, REPLICAS_MAX, SHARDS_MAX, TestLimits, TlsConfig,
};
use crate::base::cores::{self, CLIENT_THREADS_MAX};
use crate::base::memory::{self, Budget, Size};
use crate::base::meta::stored_shards;

/// Upper limit of `--user-cache-mib`: 16 TiB.
const USER_CACHE_MIB_MAX: u64 = 16 << 20;

/// The command line of `rowlock-node`.
#[derive(Debug, Clone, clap::Parser)]
#[command(name = "rowlock-node", version = rowlock_proto::build::text(), about = "One server process of a Rowlock cluster")]
pub struct Args {
    /// Directory of everything this node stores.
    #[arg(long)]
    pub data: PathBuf,
    /// This node's id: 1 to 999, never used twice in a cluster.
    #[arg(long, required_unless_present = "join_token")]
    pub node: Option<u64>,
    /// The cluster's id: 32 hexadecimal digits, the same on every node.
    #[arg(long, required_unless_present = "join_token")]
    pub cluster: Option<ClusterId>,
    /// Address for clients and other nodes (gRPC).
    #[arg(long, required_unless_present = "join_token")]
    pub listen: Option<SocketAddr>,
    /// Address for /metrics, /healthz and /readyz.
    #[arg(long, default_value = "127.0.0.1:0")]
    pub metrics_listen: SocketAddr,
    /// Every node of the cluster with its gRPC address: "1=10.0.0.1:7001,2=10.0.0.2:7001". Ignored once nodes were
    /// added or removed: from then on, the cluster keeps its own list.
    #[arg(long, required_unless_present_any = ["join", "join_token"])]
    pub peers: Option<Peers>,
    /// Join a running cluster with the file that `rowctl node join-token` made: it has this node's settings and
    /// certificate. Once the node has joined, the file may be deleted, and the flag may stay.
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with_all = ["node", "cluster", "join", "peers", "bootstrap", "shards", "tls_ca"]
    )]
    pub join_token: Option<PathBuf>,
    /// Join a running cluster without a join token, through any of these nodes: "10.0.0.1:7001,10.0.0.2:7001".
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["peers", "bootstrap", "shards"])]
    pub join: Vec<String>,
    /// Number of shards, fixed at cluster creation. Each has a log of its own, and one node that leads it
    /// [default: as many as nodes; on existing data, as many as it has].
    #[arg(long)]
    pub shards: Option<u32>,
    /// Replicas of each shard.
    #[arg(long, default_value_t = 3)]
    pub replicas: u32,
    /// Create the shards whose first replica is on this node. Safe to pass at every start.
    #[arg(long)]
    pub bootstrap: bool,
    /// Cluster version at which a new cluster begins, if all its nodes support it. Version 4 allows a rollback to the
    /// previous release. Below it, API servers wait for `rowctl upgrade finalize --minimum`. It has no effect on a cluster
    /// that has data.
    #[arg(
        long,
        value_name = "VERSION",
        default_value_t = ClusterVersion::NEWEST.number(),
        value_parser = clap::value_parser!(u32).range(1..=i64::from(ClusterVersion::NEWEST.number()))
    )]
    pub initial_cluster_version: u32,
    /// Maximum tolerated error of a node's clock, in milliseconds.
    #[arg(long, default_value_t = 250)]
    pub clock_bound_ms: u64,
    /// Memory that the node may use, such as 512MiB or 8GiB. Its caches shrink to stay within it. If that is not enough,
    /// the node raises the alarm `memory-low` and begins no new sales [default: the limit of its container or cgroup, or
    /// the machine's memory].
    #[arg(long, env = "ROWLOCK_MEMORY", value_name = "SIZE")]
    pub memory: Option<Size>,
    /// Upper limit, in MiB, of the cache of idle events' seats and bookings; the others are read from disk when needed
    /// [default: a quarter of --memory; without that flag, at most 2048].
    #[arg(long)]
    pub event_cache_mib: Option<u64>,
    /// Upper limit, in MiB, of the cache of users, their accounts and their lists of bookings. With 0, only changes that
    /// are not written yet stay in memory [default: 128; less with under 2 GiB of memory, more with --memory above 8GiB].
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=USER_CACHE_MIB_MAX))]
    pub user_cache_mib: Option<u64>,
    /// Disk space, in MiB per shard, that the change feed may take beyond its retention while a named consumer is
    /// behind. Past that, the consumer has to read the state again.
    #[arg(long, default_value_t = 1_024)]
    pub feed_pinned_mib: u64,
    /// Number of changes per shard that the change feed retains, up to a size of 64 MiB.
    #[arg(long, default_value_t = Retention::default().changes_max)]
    pub feed_changes: u64,
    /// Disk space, in MiB per shard, for log entries that `rowctl backup archive` has not copied yet. Past that, the
    /// oldest are purged, and the archive has a gap until the next backup.
    #[arg(long, default_value_t = 1_024)]
    pub archive_pinned_mib: u32,
    /// Threads that serve the connections and change feeds of clients. With 0, the thread that runs Raft serves them too
    /// [default: half of the cores, at most 8; 0 with fewer than four cores].
    #[arg(
        long,
        env = "ROWLOCK_CLIENT_THREADS",
        value_name = "COUNT",
        value_parser = clap::value_parser!(u16).range(..=i64::from(CLIENT_THREADS_MAX))
    )]
    pub client_threads: Option<u16>,
    #[command(flatten)]
    pub disk: DiskLimits,
    #[command(flatten)]
    pub check: CheckPace,
    #[command(flatten)]
    pub test_limits: TestLimits,
    #[command(flatten)]
    pub placement: Placement,
    /// PEM file with the certificate of the CA that signs the certificates of nodes, API servers and operators.
    /// `rowctl cert` makes all of them. The files are read again when they change.
    #[arg(long, requires_all = ["tls_cert", "tls_key"])]
    pub tls_ca: Option<PathBuf>,
    /// PEM file with this node's certificate.
    #[arg(long, requires = "tls_ca")]
    pub tls_cert: Option<PathBuf>,
    /// PEM file with the key of that certificate.
    #[arg(long, requires = "tls_ca")]
    pub tls_key: Option<PathBuf>,
    /// Whether callers need a certificate. `optional` is for a cluster that switches to TLS while it runs.
    #[arg(long, value_enum, default_value = "required", requires = "tls_ca")]
    pub tls: TlsMode,
    /// Listen without TLS at an address that other machines reach: anybody who reaches it can read and change
    /// everything.
    #[arg(long, conflicts_with = "tls_ca")]
    pub let_anybody_in: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum TlsMode {
    /// Only callers with a certificate.
    Required,
    /// Also callers without TLS, who may do everything.
    Optional,
}

impl TryFrom<Args> for Config {
    type Error = Error;
    fn try_from(args: Args) -> Result<Self, Error> {
        let (Some(node), Some(cluster), Some(listen), Some(peers)) =
            (args.node, args.cluster, args.listen, args.peers)
        else {
            return Err(Error::MissingIdentity);
        };
        let nodes = &peers.0;
        if let Some(node) = nodes.keys().find(|node| node.0 == 0 || node.0 > NODES_MAX) {
            return Err(Error::NodeId(node.0));
        }
        if !nodes.contains_key(&NodeId(node)) {
            return Err(Error::NotAPeer(node));
        }
        // One shard per node. More would make the log entries of a busy cluster smaller, and an entry costs more than
        // its commands.
        let one_per_node = || u32::try_from(nodes.len()).unwrap_or(SHARDS_MAX);
        let shards = args.shards.or_else(|| stored_shards(&args.data)).unwrap_or_else(one_per_node);
        if shards == 0 || shards > SHARDS_MAX {
            return Err(Error::Shards(shards));
        }
        let replicas = args.replicas;
        if replicas == 0 || replicas > REPLICAS_MAX || replicas as usize > nodes.len() {
            return Err(Error::Replicas { replicas, nodes: nodes.len() });
        }
        if args.clock_bound_ms == 0 || args.clock_bound_ms > 10_000 {
            return Err(Error::ClockBound(args.clock_bound_ms));
        }
        let memory = Budget::new(args.memory, memory::limit::detect());
        let event_cache_mib = args.event_cache_mib.unwrap_or_else(|| memory.event_cache_mib());
        if event_cache_mib == 0 || event_cache_mib > EVENT_CACHE_MIB_MAX {
            return Err(Error::EventCache(event_cache_mib));
        }
        let user_cache_bytes =
            args.user_cache_mib.map_or_else(|| memory.row_cache_bytes(), |mib| mib << 20);
        if args.feed_pinned_mib > FEED_PINNED_MIB_MAX {
            return Err(Error::FeedPinned(args.feed_pinned_mib));
        }
        if args.feed_changes == 0 {
            return Err(Error::FeedChanges);
        }
        let files = args.tls_ca.zip(args.tls_cert).zip(args.tls_key);
        let tls = files.map(|((ca, cert), key)| TlsConfig {
            files: Files { ca, cert, key },
            is_optional: args.tls == TlsMode::Optional,
        });
        // A loopback address may be written as IPv4-mapped IPv6.
        let is_loopback = listen.ip().to_canonical().is_loopback();
        if tls.is_none() && !is_loopback && !args.let_anybody_in {
            return Err(Error::Unprotected(listen));
        }
        let client_threads =
            args.client_threads.unwrap_or_else(|| cores::client_threads(cores::available()));
        Ok(Self {
            data: args.data,
            node: NodeId(node),
            cluster,
            listen,
            metrics_listen: args.metrics_listen,
            peers,
            shards,
            replicas,
            bootstrap: args.bootstrap,
            initial_version: ClusterVersion::of(args.initial_cluster_version),
            clock_bound: Duration::from_millis(args.clock_bound_ms),
            disk: args.disk,
            memory: Some(memory),
            event_cache_mib,
            user_cache_bytes,
            feed_pinned_mib: args.feed_pinned_mib,
            feed_changes: args.feed_changes,
            archive_pinned_mib: args.archive_pinned_mib,
            client_threads,
            check: args.check,
            test_limits: args.test_limits,
            placement: args.placement,
            tls,
        })
    }
}
