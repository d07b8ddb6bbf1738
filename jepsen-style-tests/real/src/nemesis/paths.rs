//! Faults of paths: cut, slow, uneven, reset, and packets that are lost.

use std::time::Duration;

use super::{Aim, Error, Targets};
use crate::overtaking::Overtaking;
use crate::packets::{Loss, Packets, Share};
use crate::proxy::{End, Gate};
use crate::supervisor::Cluster;

/// Delay of a slow path, each way and each chunk.
const SLOW: Duration = Duration::from_millis(60);
/// The longest delay of an uneven path.
const UNEVEN: Duration = Duration::from_millis(40);

/// Longest time for nodes to reconnect: each gives up a dead connection after 1.5 s, and repeats a lost request for a
/// new one after a second.
const MEET_MAX: Duration = Duration::from_secs(2);

/// Direction of a path: from one node to another.
type Way = (u64, u64);

/// Nodes that have just restarted may be silent for longer than a cut lasts, so it is repeated.
const CUTS_MAX: usize = 4;

/// Location of the bytes of a cut path.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cut {
    /// Nowhere: the kernel drops all packets. If it can't, they are held back.
    Lost,
    /// In the proxies, until the cut heals.
    Held,
}

impl Cut {
    /// For cuts of one direction. Without answers TCP soon gives up both, so only every other cut loses packets: in
    /// the rest, one side still hears the other until the end.
    fn one_way(aim: &Aim) -> Self {
        if aim.pick >> 40 & 1 == 0 { Self::Lost } else { Self::Held }
    }
}

fn both_ways(one: &[u64], other: &[u64]) -> Vec<Way> {
    let pairs = one.iter().flat_map(|&near| other.iter().map(move |&far| (near, far)));
    pairs.flat_map(|(near, far)| [(near, far), (far, near)]).collect()
}

fn others(side: &[u64], ids: &[u64]) -> Vec<u64> {
    ids.iter().copied().filter(|id| !side.contains(id)).collect()
}

/// Cuts these directions while the fault lasts.
async fn cut(cluster: &Cluster, aim: &Aim, ways: &[Way], how: Cut) -> Result<(), Error> {
    let ways = ways.iter().map(|&(from, to)| (End::Node(from), End::Node(to)));
    if how == Cut::Held || !cluster.can_lose_packets() {
        ways.for_each(|(from, to)| cluster.network.set(from, to, Gate::Cut));
        aim.wait().await;
        return Ok(());
    }
    let packets: Vec<Packets> =
        ways.flat_map(|(from, to)| cluster.network.packets(from, to)).collect();
    drop_packets(aim, &packets, Share::All).await?;
    // Otherwise the next fault could find more nodes cut off than it expects.
    tokio::time::sleep(MEET_MAX).await;
    Ok(())
}

async fn drop_packets(aim: &Aim, packets: &[Packets], share: Share) -> Result<(), Error> {
    for _ in 0..CUTS_MAX {
        let loss = Loss::begin(packets, share).map_err(Error::Tool)?;
        aim.wait().await;
        let lost = loss.end().map_err(Error::Tool)?;
        tracing::debug!(lost, "dropped packets");
        if lost > 0 {
            return Ok(());
        }
    }
    Err(Error::Tool("no packet was dropped".to_owned()))
}

/// Sets all paths of a node, to its peers and to clients.
fn around(cluster: &Cluster, node: u64, ids: &[u64], gate: Gate) {
    let others = ids.iter().copied().filter(|&id| id != node).map(End::Node);
    for other in others.chain([End::Clients]) {
        cluster.network.set_both(End::Node(node), other, gate);
    }
}

pub(super) async fn isolate(cluster: &Cluster, aim: &Aim, node: u64) -> Targets {
    let ways = both_ways(&[node], &others(&[node], &aim.ids));
    cut(cluster, aim, &ways, Cut::Lost).await?;
    Ok(vec![node])
}

pub(super) async fn halves(cluster: &Cluster, aim: &Aim) -> Targets {
    let half = aim.some(aim.ids.len() as u64 / 2);
    cut(cluster, aim, &both_ways(&half, &others(&half, &aim.ids)), Cut::Lost).await?;
    Ok(half)
}

pub(super) async fn one_way(cluster: &Cluster, aim: &Aim) -> Targets {
    let (from, to) = (aim.at(0), aim.at(1));
    cut(cluster, aim, &[(from, to)], Cut::one_way(aim)).await?;
    Ok(vec![from, to])
}

/// Two halves of the cluster that are connected by one node only.
pub(super) async fn bridge(cluster: &Cluster, aim: &Aim) -> Targets {
    let sides = aim.some(aim.ids.len() as u64 - 1);
    let (one, other) = sides.split_at(sides.len() / 2);
    cut(cluster, aim, &both_ways(one, other), Cut::Lost).await?;
    Ok(sides)
}

/// Each node reaches its two neighbours on a ring; of three, where all are neighbours, each is
/// heard by the next alone.
pub(super) async fn ring(cluster: &Cluster, aim: &Aim) -> Targets {
    let ring = aim.some(aim.ids.len() as u64);
    let how = if ring.len() == 3 { Cut::one_way(aim) } else { Cut::Lost };
    let ways = rowlock_jepsen_base::history::faults::ring_cuts(&ring);
    cut(cluster, aim, &ways, how).await?;
    Ok(ring)
}

pub(super) async fn slow(cluster: &Cluster, aim: &Aim) -> Targets {
    around(cluster, aim.at(0), &aim.ids, Gate::Slow(SLOW));
    aim.wait().await;
    Ok(aim.some(1))
}

pub(super) async fn reset(cluster: &Cluster, aim: &Aim) -> Targets {
    around(cluster, aim.at(0), &aim.ids, Gate::Refuse);
    aim.wait().await;
    Ok(aim.some(1))
}

pub(super) async fn reorder(cluster: &Cluster, aim: &Aim) -> Targets {
    for &node in &aim.ids {
        around(cluster, node, &aim.ids, Gate::Uneven(UNEVEN));
    }
    aim.wait().await;
    Ok(aim.ids.clone())
}

/// The kernel hands packets to this process, which gives them back in another order.
pub(super) async fn overtake(cluster: &Cluster, aim: &Aim) -> Targets {
    let ports: Vec<u16> = cluster.direct_addresses().values().map(|it| it.socket.port()).collect();
    let overtaking = Overtaking::begin(&ports).map_err(Error::Tool)?;
    aim.wait().await;
    let held = overtaking.end().map_err(Error::Tool)?;
    tracing::debug!(held, "delayed packets");
    if held == 0 {
        return Err(Error::Tool("no packet came into the queue".to_owned()));
    }
    Ok(aim.ids.clone())
}

/// The kernel drops packets to and from a node, and TCP sends them again: much later each time. Other nodes dial the
/// node's own address; the node dials them at the listeners of its paths.
pub(super) async fn lose_packets(cluster: &Cluster, aim: &Aim) -> Targets {
    let node = aim.at(0);
    let address = cluster.direct_address(node)?;
    let dialled = others(&[node], &aim.ids).into_iter().filter_map(|peer| {
        let listener = cluster.network.address(End::Node(node), End::Node(peer))?;
        Some(listener.port())
    });
    let ports = std::iter::once(address.socket.port()).chain(dialled);
    let packets: Vec<Packets> =
        ports.flat_map(|port| [Packets::To(port), Packets::From(port)]).collect();
    drop_packets(aim, &packets, Share::ThreeOfTen).await?;
    Ok(vec![node])
}
