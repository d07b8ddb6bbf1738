//! Proxies on the paths between nodes, and between clients and nodes.
//!
//! Owns: a listener for each path, and what happens to the bytes on it. Must not: know what the
//! bytes mean, or which fault is meant.
//!
//! ```text
//! node 1 --dials--> listener of path 1→2 --dials--> node 2
//!          bytes 1→2 obey gate (1,2);  bytes 2→1 obey gate (2,1), whoever dialled
//! ```
//!
//! Invariants:
//! - A gate controls one direction. Cutting 1→2 leaves 2→1 open, whichever side dialled the connection.
//! - Cut bytes are held, not dropped: to a side that still waits, a healed cut looks like this. If packets may be
//!   dropped, partitions do that instead (`packets`), by the ports of these listeners.
//! - Resetting closes the open connections; refusing also closes new ones at once.
//! - With zones or after a repair, everybody knows a node by one address: the listener for clients. It passes the connections
//!   of other nodes on to the listeners of their own paths, so that partitions cut the same as without zones.

mod dialler;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rowlock_jepsen_base::sync::lock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::packets::Packets;

/// Bytes read at once.
const CHUNK_BYTES: usize = 64 * 1024;

/// One end of a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum End {
    Node(u64),
    /// All clients together.
    Clients,
}

/// Treatment of the bytes in one direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Gate {
    #[default]
    Open,
    /// Bytes wait until the gate opens.
    Cut,
    /// Each chunk is delayed by this much.
    Slow(Duration),
    /// Each chunk is delayed by a random time up to this one, so that connections overtake one another. Within a
    /// connection, TCP keeps the order.
    Uneven(Duration),
    /// Open connections are closed, and so are new ones at once.
    Refuse,
}

type Gates = Arc<Mutex<BTreeMap<(End, End), watch::Sender<Gate>>>>;

/// For the nodes that dial a listener for clients: their process, and the listener of their own path.
type Detours = Arc<Mutex<BTreeMap<u64, (u32, SocketAddr)>>>;

/// All paths of a cluster. Dropping it ends them.
#[derive(Debug, Default)]
pub struct Network {
    gates: Gates,
    detours: BTreeMap<(End, End), Detours>,
    paths: JoinSet<()>,
    /// Paths of the cluster that this one replaced, which clients may still use.
    pub earlier: Option<Box<Self>>,
    addresses: BTreeMap<(End, End), SocketAddr>,
}

impl Network {
    /// Opens the path on which `from` dials `to`, which listens at `target`. Returns the address to dial.
    pub async fn open(&mut self, from: End, to: End, target: SocketAddr) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let there = gate(&self.gates, from, to);
        let back = gate(&self.gates, to, from);
        let detours = Arc::clone(self.detours.entry((from, to)).or_default());
        self.paths.spawn(accept(listener, target, there, back, detours));
        self.addresses.insert((from, to), address);
        Ok(address)
    }

    /// Passes connections to `listen`, where a node was, on to `target`.
    pub async fn forward(&mut self, listen: SocketAddr, target: SocketAddr) -> io::Result<()> {
        let listener = TcpListener::bind(listen).await?;
        let open = gate(&self.gates, End::Clients, End::Clients);
        self.paths.spawn(accept(listener, target, open.clone(), open, Detours::default()));
        Ok(())
    }

    /// Names the process of a node, whose connections then take its own paths even if it dials those of clients.
    pub fn identify(&self, node: u64, pid: u32) {
        for (&(from, to), detours) in &self.detours {
            if let (End::Clients, Some(path)) = (from, self.address(End::Node(node), to)) {
                lock(detours).insert(node, (pid, path));
            }
        }
    }

    /// Returns the address that `from` dials to reach `to`.
    pub fn address(&self, from: End, to: End) -> Option<SocketAddr> {
        self.addresses.get(&(from, to)).copied()
    }

    /// Returns the packets that carry bytes from `from` to `to`, whichever side dialled: those to the listener of one
    /// path, and those from the listener of the other.
    pub fn packets(&self, from: End, to: End) -> Vec<Packets> {
        let there = self.address(from, to).map(|address| Packets::To(address.port()));
        let back = self.address(to, from).map(|address| Packets::From(address.port()));
        there.into_iter().chain(back).collect()
    }

    /// Sets what happens to bytes that go from `from` to `to`.
    pub fn set(&self, from: End, to: End, value: Gate) {
        let mut gates = lock(&self.gates);
        gates.entry((from, to)).or_default().send_replace(value);
    }

    /// Sets both directions.
    pub fn set_both(&self, one: End, other: End, value: Gate) {
        self.set(one, other, value);
        self.set(other, one, value);
    }

    /// Opens every gate.
    pub fn heal(&self) {
        let gates = lock(&self.gates);
        for gate in gates.values() {
            gate.send_if_modified(|value| std::mem::take(value) != Gate::Open);
        }
    }
}

fn gate(gates: &Gates, from: End, to: End) -> watch::Receiver<Gate> {
    let mut gates = lock(gates);
    gates.entry((from, to)).or_default().subscribe()
}

async fn accept(
    listener: TcpListener,
    target: SocketAddr,
    there: watch::Receiver<Gate>,
    back: watch::Receiver<Gate>,
    detours: Detours,
) {
    // Dropping the set ends every connection of the path.
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let Ok((stream, _)) = listener.accept().await else { continue };
        let (there, back) = (there.clone(), back.clone());
        let detours = lock(&detours).values().copied().collect();
        connections.spawn(async move {
            match detour(&stream, detours) {
                Ok(None) => connect(stream, target, there, back).await,
                Ok(Some(path)) => {
                    let (_gate, open) = watch::channel(Gate::Open);
                    connect(stream, path, open.clone(), open).await;
                }
                // A connection of unknown origin could cross a partition.
                Err(error) => tracing::debug!(%error, "closed a connection whose dialler is gone"),
            }
        });
    }
}

/// Returns the listener for the process that dialled, if it is one of these.
fn detour(stream: &TcpStream, detours: Vec<(u32, SocketAddr)>) -> io::Result<Option<SocketAddr>> {
    if detours.is_empty() {
        return Ok(None);
    }
    let (from, to) = (stream.peer_addr()?.port(), stream.local_addr()?.port());
    let socket = dialler::Socket::between(from, to)?;
    Ok(detours.into_iter().find_map(|(pid, path)| socket.belongs_to(pid).then_some(path)))
}

async fn connect(
    near: TcpStream,
    target: SocketAddr,
    mut there: watch::Receiver<Gate>,
    back: watch::Receiver<Gate>,
) {
    // A connection that meets a cut waits for it to heal, as a lost SYN is sent again.
    if !passes(&mut there).await {
        return;
    }
    let Ok(far) = TcpStream::connect(target).await else { return };
    if near.set_nodelay(true).is_err() || far.set_nodelay(true).is_err() {
        return;
    }
    let (near_in, near_out) = near.into_split();
    let (far_in, far_out) = far.into_split();
    let mut watched = (there.clone(), back.clone());
    tokio::select! {
        () = async { tokio::join!(pump(near_in, far_out, there), pump(far_in, near_out, back)); } => {}
        () = refused(&mut watched.0) => {}
        () = refused(&mut watched.1) => {}
    }
}

/// Waits until the gate lets bytes pass. Returns false if it refuses, or is gone.
async fn passes(gate: &mut watch::Receiver<Gate>) -> bool {
    let state = gate.wait_for(|state| *state != Gate::Cut).await;
    match state.map(|state| *state) {
        Ok(Gate::Open | Gate::Cut) => true,
        Ok(Gate::Slow(delay)) => {
            tokio::time::sleep(delay).await;
            true
        }
        Ok(Gate::Uneven(most)) => {
            tokio::time::sleep(most.mul_f64(rand::random_range(0.0..1.0))).await;
            true
        }
        Ok(Gate::Refuse) | Err(_) => false,
    }
}

async fn refused(gate: &mut watch::Receiver<Gate>) {
    // An error says that the network is gone, which ends the connection as well.
    drop(gate.wait_for(|state| *state == Gate::Refuse).await);
}

/// Forwards bytes until one side closes, then closes the other.
async fn pump(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut gate: watch::Receiver<Gate>) {
    let mut chunk = vec![0_u8; CHUNK_BYTES];
    loop {
        let read = match from.read(&mut chunk).await {
            Ok(0) | Err(_) => break,
            Ok(read) => read,
        };
        if !passes(&mut gate).await || to.write_all(&chunk[..read]).await.is_err() {
            return;
        }
    }
    if passes(&mut gate).await {
        // The other side may be gone already; there is nobody left to tell.
        drop(to.shutdown().await);
    }
}
