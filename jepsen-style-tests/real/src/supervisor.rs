//! The node processes of a run.
//!
//! Owns: their disks, clocks, ports, command lines and processes. Must not: decide when one dies.
//!
//! Invariants:
//! - Every path into a node goes through the proxies: a node is told the proxies' addresses for its
//!   peers, and the clients' proxy for itself, and tells clients just these. So a client stands on
//!   the side of the node that it learned the map from: it reaches that node directly, and the
//!   others over that node's paths. With zones, the cluster's record gives everybody the same
//!   addresses: the proxies then tell nodes by their processes, and clients reach both sides of a partition.
//! - A process that ends without having been killed is a finding.
//! - Dropping the cluster kills what it started, and nothing else.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Mutex;
use std::time::Duration;
use std::{fs, io};

use nix::sys::signal::Signal;
use rowlock_client::{Client, Config};
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::deadline::CALL_TIMEOUT;
use rowlock_jepsen_checker::setup;
use rowlock_proto::version::ClusterVersion;

use crate::admin::{self, Address};
use crate::credentials::Credentials;
use crate::disk::{self, Disk};
use crate::process::Process;
use crate::proxy::{End, Network};
use crate::tools::{Tool, Tools};

/// Below the range of ports that the system gives to outgoing connections: a port in that range could be taken while
/// its node is down, even by a connection to itself.
const PORT_MIN: u16 = 18_000;
/// The ports of `scripts/system/compat/check` begin here, and it runs beside the tests.
const PORT_MAX: u16 = 28_000;
/// More ports than one run takes.
const RECENT_PORTS: usize = 1_000;
/// Longest time for a node to stop when asked to.
const STOP_MAX: Duration = Duration::from_secs(20);
/// Longest time to learn the map or the record from the nodes, on a slow and busy machine.
const CONNECT_MAX: Duration = Duration::from_secs(120);
/// True time, as libfaketime writes it.
const TRUE_TIME: &str = "+0";

/// Errors of node processes.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("there is no {0} beside this program; build it first")]
    NoBinary(String),
    #[error("no free port between {PORT_MIN} and {PORT_MAX}")]
    NoPort,
    #[error("node {0} is not part of this cluster")]
    NoNode(u64),
    #[error("node {0} did not stop within {STOP_MAX:?}")]
    StillThere(u64),
    #[error("start, signal or prepare a node")]
    Io(#[from] io::Error),
    #[error(transparent)]
    Disk(#[from] disk::Error),
    #[error("issue a certificate")]
    Certificate(#[source] anyhow::Error),
    #[error("connect a client: {0}")]
    Connect(String),
    #[error("signal a node")]
    Signal(#[from] nix::Error),
}

/// Layout of a cluster.
#[derive(Clone, Debug)]
pub struct Layout {
    pub binary: PathBuf,
    pub data: PathBuf,
    pub nodes: u64,
    pub shards: u32,
    pub replicas: u32,
    pub tools: Tools,
    /// Each node has a file system of its own. Needs [`Tool::Images`].
    pub images: bool,
    /// The last node's wall clock can be set. Needs [`Tool::Clocks`].
    pub clocks: bool,
    /// Changes that nodes keep of a feed, if not their default.
    pub feed_changes: Option<u64>,
    /// False for an empty cluster that waits for a restore.
    pub bootstrap: bool,
    /// The cluster version at which the shards begin, if not the newest that the program supports.
    pub initial_version: Option<ClusterVersion>,
    pub setup: Setup,
}

impl Layout {
    /// An empty one.
    fn disk(&self, node: u64) -> Result<Disk, disk::Error> {
        let folder = self.data.join(format!("node-{node}"));
        let is_image = self.images && self.tools.has(Tool::Images);
        if is_image { Disk::image(folder) } else { Ok(Disk::folder(folder)) }
    }
}

#[derive(Debug)]
struct Node {
    listen: SocketAddr,
    zone: Option<String>,
    // Dropped before the disk, on which it has open files.
    process: Process,
    disk: Disk,
    /// File with the node's wall clock, if it is not the machine's.
    clock: Option<PathBuf>,
}

/// Node processes, and the network between them.
#[derive(Debug)]
pub struct Cluster {
    layout: Layout,
    id: String,
    credentials: Credentials,
    nodes: BTreeMap<u64, Node>,
    /// Nodes that were part of the cluster before.
    gone: Vec<Process>,
    pub network: Network,
}

/// Returns the path of a program beside this one.
pub fn sibling(name: &str) -> Result<PathBuf, Error> {
    let here = std::env::current_exe()?;
    // Tests lie one folder below the programs.
    let found =
        here.ancestors().skip(1).take(2).map(|dir| dir.join(name)).find(|path| path.is_file());
    found.ok_or_else(|| Error::NoBinary(name.to_owned()))
}

pub(crate) fn free_ports(count: u64, seed: u64) -> Result<Vec<SocketAddr>, Error> {
    /// The port of a killed process looks free, but another cluster of the run must not take it.
    static RECENT: Mutex<VecDeque<u16>> = Mutex::new(VecDeque::new());
    let mut recent = lock(&RECENT);
    recent.truncate(RECENT_PORTS);
    let span = u64::from(PORT_MAX - PORT_MIN);
    let from = rowlock_proto::shard::mix64(seed ^ u64::from(std::process::id())) % span;
    let mut found = Vec::new();
    let ports = (0..span).map(|step| (from + step) % span);
    for port in
        ports.filter_map(|offset| u16::try_from(offset).ok()).map(|offset| PORT_MIN + offset)
    {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if !recent.contains(&port) && TcpListener::bind(address).is_ok() {
            recent.push_front(port);
            found.push(address);
        }
        if found.len() as u64 == count {
            return Ok(found);
        }
    }
    Err(Error::NoPort)
}

impl Cluster {
    /// Opens the proxies and starts every node for the first time.
    pub async fn start(layout: Layout, seed: u64) -> Result<Self, Error> {
        fs::create_dir_all(&layout.data)?;
        let listens: BTreeMap<u64, SocketAddr> =
            (1..).zip(free_ports(layout.nodes, seed)?).collect();
        let mut network = Network::default();
        for (&node, &listen) in &listens {
            network.open(End::Clients, End::Node(node), listen).await?;
            for (&peer, &target) in listens.iter().filter(|&(&peer, _)| peer != node) {
                network.open(End::Node(node), End::Node(peer), target).await?;
            }
        }
        let mixed = rowlock_proto::shard::mix64(seed);
        let id = format!("{mixed:016x}{seed:016x}");
        let create = || Credentials::create(&layout.data.join("certs"), &id);
        let credentials = layout
            .setup
            .tls
            .then(create)
            .transpose()
            .map_err(Error::Certificate)?
            .unwrap_or_default();
        let mut cluster =
            Self { layout, id, credentials, nodes: BTreeMap::new(), gone: Vec::new(), network };
        for (&node, &listen) in &listens {
            let peer = |&peer: &u64| {
                let is_shared = peer == node || cluster.layout.setup.zones > 0;
                let from = if is_shared { End::Clients } else { End::Node(node) };
                Some(format!("{peer}={}", cluster.network.address(from, End::Node(peer))?))
            };
            let peers: Vec<String> = listens.keys().filter_map(peer).collect();
            let mut flags = vec![
                format!("--peers={}", peers.join(",")),
                format!("--shards={}", cluster.shards()),
                format!("--replicas={}", cluster.replicas()),
            ];
            flags.extend(cluster.layout.bootstrap.then(|| "--bootstrap".to_owned()));
            let initial_version = cluster.layout.initial_version;
            flags.extend(initial_version.map(|it| format!("--initial-cluster-version={it}")));
            cluster.add(node, listen, flags)?;
        }
        for node in cluster.ids() {
            cluster.restart(node)?;
        }
        Ok(cluster)
    }

    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    pub fn zone(&self, node: u64) -> Option<&str> {
        self.nodes.get(&node)?.zone.as_deref()
    }

    /// Returns the environment in which `rowctl` operates this cluster.
    pub fn rowctl_env(&self) -> Vec<(&'static str, OsString)> {
        let endpoints: Vec<String> = self.nodes.values().map(|it| it.listen.to_string()).collect();
        let mut env = self.credentials.operator_env();
        env.push(("ROWLOCK_ENDPOINTS", endpoints.join(",").into()));
        env
    }

    /// Connects a client through the proxies. It asks the node at position `first` for the map.
    pub async fn client(&self, first: usize) -> Result<Client, Error> {
        let mut endpoints: Vec<String> =
            self.client_addresses().values().map(ToString::to_string).collect();
        endpoints.rotate_left(first);
        let config = Config { endpoints, call_timeout: CALL_TIMEOUT, connect_timeout: CONNECT_MAX };
        let client = Client::connect_with(config, self.credentials.api()).await;
        client.map_err(|error| Error::Connect(error.to_string()))
    }

    /// Collects each node's own account of its set-up.
    pub async fn evidence(&self) -> Vec<setup::Node> {
        let mut nodes = Vec::new();
        let addresses = self.direct_addresses();
        let record = admin::moved(&addresses, 0, CONNECT_MAX).await.unwrap_or_default().record;
        for (&id, address) in &addresses {
            let recorded = record.nodes.iter().find(|it| it.node == id);
            nodes.push(setup::Node {
                id,
                log: self.nodes[&id].process.log(),
                metrics: admin::metrics(address).await.unwrap_or_default(),
                zone: recorded.map(|it| it.zone.clone()).unwrap_or_default(),
            });
        }
        nodes
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    pub fn shards(&self) -> u32 {
        self.layout.shards
    }

    /// Of each shard.
    pub fn replicas(&self) -> u32 {
        self.layout.replicas
    }

    /// Returns true if the kernel drops packets for us; otherwise proxies have to do.
    pub fn can_lose_packets(&self) -> bool {
        self.layout.tools.has(Tool::Packets)
    }

    /// Returns the address at which clients dial each node: its proxy.
    pub fn client_addresses(&self) -> BTreeMap<u64, SocketAddr> {
        let address = |&node| Some((node, self.network.address(End::Clients, End::Node(node))?));
        self.nodes.keys().filter_map(address).collect()
    }

    pub fn direct_address(&self, node: u64) -> Result<Address, Error> {
        self.direct_addresses().remove(&node).ok_or(Error::NoNode(node))
    }

    /// Returns the address at which each node listens, to look at it past all proxies.
    pub fn direct_addresses(&self) -> BTreeMap<u64, Address> {
        let address = |socket| Address { socket, tls: self.credentials.operator() };
        self.nodes.iter().map(|(&node, entry)| (node, address(entry.listen))).collect()
    }

    /// Adds a node on an empty disk. `flags` tell it about the others.
    fn add(&mut self, node: u64, listen: SocketAddr, mut flags: Vec<String>) -> Result<(), Error> {
        let layout = &self.layout;
        let disk = layout.disk(node)?;
        flags.extend([
            format!("--data={}", disk.data().display()),
            format!("--node={node}"),
            format!("--cluster={}", self.id),
            format!("--listen={listen}"),
            "--metrics-listen=127.0.0.1:0".to_owned(),
        ]);
        flags.extend(layout.feed_changes.map(|changes| format!("--feed-changes={changes}")));
        flags.extend(self.credentials.node_flags(node).map_err(Error::Certificate)?);
        let setup = &layout.setup;
        flags.extend(setup.user_cache_mib.map(|mib| format!("--user-cache-mib={mib}")));
        flags.extend(
            setup.check_interval_seconds.map(|it| format!("--check-interval-seconds={it}")),
        );
        let taken: Vec<&str> = self.nodes.values().filter_map(|it| it.zone.as_deref()).collect();
        let zone = setup.next_zone(&taken);
        flags.extend(zone.as_ref().map(|zone| format!("--zone={zone}")));
        let mut process = Process::new(&layout.data, format!("node-{node}"), &layout.binary, flags);
        // As in the systemd unit.
        process.env.push(("MALLOC_ARENA_MAX".to_owned(), "1".into()));
        for (name, value) in &setup.limits {
            process
                .env
                .push((format!("ROWLOCK_TEST_{}", name.to_uppercase()), value.to_string().into()));
        }
        if let Some(threads) = setup.client_threads {
            process.env.push(("ROWLOCK_CLIENT_THREADS".to_owned(), threads.to_string().into()));
        }
        let has_clock = layout.clocks && node == layout.nodes;
        let clock = has_clock.then(|| layout.data.join(format!("node-{node}.clock")));
        if let (Some(clock), Some(library)) = (&clock, layout.tools.faketime()) {
            fs::write(clock, TRUE_TIME)?;
            let env = [
                ("LD_PRELOAD", library.into()),
                ("FAKETIME_TIMESTAMP_FILE", clock.into()),
                ("FAKETIME_NO_CACHE", "1".into()),
                // Only wall clocks are wrong here; monotonic clocks are not.
                ("FAKETIME_DONT_FAKE_MONOTONIC", "1".into()),
            ];
            process.env.extend(env.map(|(name, value)| (name.to_owned(), value)));
        }
        self.nodes.insert(node, Node { listen, zone, process, disk, clock });
        Ok(())
    }

    pub fn process(&mut self, node: u64) -> Result<&mut Process, Error> {
        self.nodes.get_mut(&node).map(|entry| &mut entry.process).ok_or(Error::NoNode(node))
    }

    /// Starts a node that is not running, on the data it has.
    pub fn restart(&mut self, node: u64) -> Result<(), Error> {
        self.process(node)?.start()?;
        if let Some(pid) = self.pid(node) {
            self.network.identify(node, pid);
        }
        Ok(())
    }

    /// Returns an address for a node that is to join.
    pub fn free_address(&self, seed: u64) -> Result<SocketAddr, Error> {
        free_ports(1, seed)?.pop().ok_or(Error::NoPort)
    }

    /// Starts a node on an empty disk, which joins through the existing ones. No proxy is on its paths.
    pub fn join(&mut self, node: u64, listen: SocketAddr) -> Result<(), Error> {
        let others: Vec<String> =
            self.nodes.values().map(|other| other.listen.to_string()).collect();
        self.add(node, listen, vec![format!("--join={}", others.join(","))])?;
        self.restart(node)
    }

    /// Kills a node for good, and destroys its disk.
    pub async fn lose(&mut self, node: u64) -> Result<(), Error> {
        self.kill(node).await?;
        let entry = self.nodes.remove(&node).ok_or(Error::NoNode(node))?;
        self.gone.push(entry.process);
        Ok(entry.disk.destroy()?)
    }

    /// Returns the nodes that may be lost or taken out: all but the last of the original ones. Restarted API servers
    /// find the others through that one, and it has the clock that can be wrong.
    pub fn may_go(&self) -> Vec<u64> {
        self.nodes.keys().copied().filter(|&node| node != self.layout.nodes).collect()
    }

    /// Becomes `new`, once all nodes have stopped. Their addresses lead to the new nodes from now on, like DNS names.
    pub async fn give_way_to(&mut self, new: Self) -> Result<(), Error> {
        let mut old = std::mem::replace(self, new);
        for (id, node) in old.nodes {
            let heir = self.nodes.get(&id).or_else(|| self.nodes.values().next());
            old.network.forward(node.listen, heir.ok_or(Error::NoNode(id))?.listen).await?;
            self.gone.push(node.process);
        }
        self.gone.extend(old.gone);
        self.network.earlier = Some(Box::new(old.network));
        Ok(())
    }

    /// SIGKILL, and waits until the process is gone.
    pub async fn kill(&mut self, node: u64) -> Result<(), Error> {
        Ok(self.process(node)?.kill().await?)
    }

    /// SIGTERM, and waits until the process has stopped gracefully.
    pub async fn stop(&mut self, node: u64) -> Result<(), Error> {
        let process = self.process(node)?;
        process.signal(Signal::SIGTERM)?;
        process.ends(STOP_MAX).await?;
        if process.pid().is_some() { Err(Error::StillThere(node)) } else { Ok(()) }
    }

    /// Waits until a node has ended by itself, for `limit` at most. A node that has ended counts as killed.
    pub async fn ends(&mut self, node: u64, limit: Duration) -> Result<Option<ExitStatus>, Error> {
        Ok(self.process(node)?.ends(limit).await?)
    }

    /// The process of a node, if it runs.
    pub fn pid(&self, node: u64) -> Option<u32> {
        self.nodes.get(&node)?.process.pid()
    }

    pub fn disk(&mut self, node: u64) -> Result<&mut Disk, Error> {
        self.nodes.get_mut(&node).map(|entry| &mut entry.disk).ok_or(Error::NoNode(node))
    }

    /// The node whose wall clock can be set.
    pub fn wrong_clock(&self) -> Option<u64> {
        self.nodes.iter().find(|(_, entry)| entry.clock.is_some()).map(|(&node, _)| node)
    }

    /// Sets that clock apart from the machine's, by this many seconds.
    pub fn set_clock(&self, apart: f64) -> Result<(), Error> {
        let Some(clock) = self.nodes.values().find_map(|entry| entry.clock.as_ref()) else {
            return Ok(());
        };
        // The node reads this file with each look at the clock, so it is replaced atomically.
        let fresh = clock.with_extension("clock-new");
        fs::write(
            &fresh,
            if apart == 0.0 { TRUE_TIME.to_owned() } else { format!("{apart:+.6}") },
        )?;
        fs::rename(fresh, clock)?;
        Ok(())
    }

    /// SIGSTOP or SIGCONT.
    pub fn pause(&self, node: u64, stop: bool) -> Result<(), Error> {
        let entry = self.nodes.get(&node).ok_or(Error::NoNode(node))?;
        Ok(entry.process.signal(if stop { Signal::SIGSTOP } else { Signal::SIGCONT })?)
    }

    /// Returns nodes that ended although nobody killed them, with the end of their logs.
    pub fn crashed(&mut self) -> Vec<String> {
        self.nodes.values_mut().filter_map(|entry| entry.process.crashed()).collect()
    }

    /// Returns the end of a node's log.
    pub fn last_log_lines(&self, node: u64) -> String {
        self.nodes.get(&node).map(|entry| entry.process.last_log_lines()).unwrap_or_default()
    }

    /// Lines of the nodes' logs that say that a thread panicked.
    pub fn panics(&self) -> Vec<String> {
        let present = self.nodes.values().map(|entry| &entry.process);
        present.chain(&self.gone).flat_map(Process::panics).collect()
    }
}
