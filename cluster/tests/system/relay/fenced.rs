//! Three real nodes behind a firewall, which can cut clients off from each node's recorded address.
//!
//! The recorded addresses are proxies. They tell nodes from clients by the process that owns the calling socket.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_testing::{Process, ports};
use rowlock_tls::{Files, Role, Tls};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::support::{Rowctl, require_servers, scrape, start_node, tls_flags};

const NODES: [u16; 3] = [1, 2, 3];
/// `doctor` would report certificates that expire soon.
const DAYS: u32 = 365;

pub(super) struct Fenced {
    pub(super) authority: Authority,
    /// Ports from here: one that balances over all nodes, then the recorded, the real and the metrics ports.
    base: u16,
    is_cut: Vec<watch::Sender<bool>>,
    _nodes: Vec<Process>,
    dir: tempfile::TempDir,
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

impl Fenced {
    /// Starts one shard, which prefers node 1 as its leader. The caller's runtime needs worker threads for the proxies.
    pub(super) async fn start() -> Self {
        require_servers();
        let (dir, base, cluster) =
            (tempfile::tempdir().unwrap(), ports::reserve(10), "0".repeat(32));
        let (authority, _) = Authority::create(&dir.path().join("certs"), &cluster, DAYS).unwrap();
        let issue = |role, name: &str| {
            authority.issue(&authority.identity(role, name).unwrap(), &[], DAYS).unwrap();
        };
        issue(Role::Operator, "ann");
        issue(Role::Api, "shop");

        let peers = NODES.map(|node| format!("{node}={}", local(base + node))).join(",");
        let start = |node: u16| {
            issue(Role::Node, &node.to_string());
            let flags = format!(
                "--cluster {cluster} --node {node} --listen {} --metrics-listen {} --peers {peers} --shards 1 \
                 --bootstrap --client-threads {} {}",
                local(base + 3 + node),
                local(base + 6 + node),
                node % 2,
                tls_flags("certs", &format!("node-{node}"))
            );
            start_node(&flags, &dir.path().join(format!("node-{node}")))
        };
        let nodes = Vec::from(NODES.map(start));
        let pids: Arc<[u32]> = nodes.iter().map(Process::id).collect();

        let mut is_cut = Vec::new();
        for node in NODES {
            let listener = TcpListener::bind(local(base + node)).await.unwrap();
            let (sender, receiver) = watch::channel(false);
            tokio::spawn(filter(listener, base + 3 + node, Arc::clone(&pids), receiver));
            is_cut.push(sender);
        }
        tokio::spawn(balance(TcpListener::bind(local(base)).await.unwrap(), base + 3));

        Self { authority, base, is_cut, _nodes: nodes, dir }
    }

    pub(super) fn dir(&self) -> PathBuf {
        self.dir.path().to_owned()
    }

    pub(super) fn recorded(&self, node: u16) -> String {
        local(self.base + node)
    }

    /// Returns an address that is no node's, and leads to each in turn. It is never cut.
    pub(super) fn balanced(&self) -> String {
        local(self.base)
    }

    /// Drops all bytes between clients and a node's recorded address, or lets new connections pass again.
    pub(super) fn set_cut(&self, node: u16, is_cut: bool) {
        self.is_cut[usize::from(node - 1)].send_replace(is_cut);
    }

    pub(super) fn rowctl(&self, endpoints: &str) -> Rowctl {
        Rowctl::at(self.dir.path(), endpoints).with_certificate("certs", "operator-ann")
    }

    /// Returns the certificate of an API server.
    pub(super) fn tls(&self) -> Tls {
        let identity = self.authority.identity(Role::Api, "shop").unwrap();
        let Issued { cert, key, .. } = self.authority.current(&identity).unwrap().unwrap();
        Tls::open(Files { ca: self.dir.path().join("certs/ca.crt"), cert, key }).unwrap()
    }

    pub(super) async fn has_tunnels(&self) -> bool {
        for node in NODES {
            let metrics = scrape(&local(self.base + 6 + node)).await;
            if !metrics.contains("\nrowlock_relayed_connections 0\n") {
                return true;
            }
        }
        false
    }
}

async fn filter(listener: TcpListener, to: u16, nodes: Arc<[u32]>, is_cut: watch::Receiver<bool>) {
    let own_port = listener.local_addr().unwrap().port();
    loop {
        let (mut caller, from) = listener.accept().await.unwrap();
        let is_client = !is_opened_by(&nodes, from, own_port);
        let mut is_cut = is_cut.clone();

        tokio::spawn(async move {
            let cut = async { is_cut.wait_for(|is_cut| *is_cut).await.is_ok() };
            tokio::select! {
                biased;
                _ = cut, if is_client => {}
                () = pass(&mut caller, to) => return,
            }
            tokio::io::copy(&mut caller, &mut tokio::io::sink()).await.ok();
        });
    }
}

async fn balance(listener: TcpListener, before_first: u16) {
    for node in NODES.into_iter().cycle() {
        let (mut caller, _) = listener.accept().await.unwrap();
        tokio::spawn(async move { pass(&mut caller, before_first + node).await });
    }
}

async fn pass(caller: &mut TcpStream, to: u16) {
    let Ok(mut node) = TcpStream::connect(local(to)).await else { return };
    if caller.set_nodelay(true).and(node.set_nodelay(true)).is_ok() {
        tokio::io::copy_bidirectional(caller, &mut node).await.ok();
    }
}

/// Returns true if one of these processes has the socket that is connected from `from` to the port `to`.
fn is_opened_by(pids: &[u32], from: SocketAddr, to: u16) -> bool {
    let ends = format!("0100007F:{:04X} 0100007F:{to:04X}", from.port());
    let read_inode = |_| {
        let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let line = table.lines().find(|line| line.contains(&ends))?;
        line.split_whitespace().nth(9).map(str::to_owned)
    };
    // A reader of the table may miss a line while other sockets come and go.
    let Some(inode) = (0..5).find_map(read_inode) else { return false };

    let socket = PathBuf::from(format!("socket:[{inode}]"));
    let folders = pids.iter().filter_map(|pid| std::fs::read_dir(format!("/proc/{pid}/fd")).ok());
    let mut files = folders.flatten().flatten();
    files.any(|file| std::fs::read_link(file.path()).is_ok_and(|link| link == socket))
}
