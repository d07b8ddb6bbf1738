//! Replaces a node's store by an empty one, which the leaders then fill (decision 0047).
//!
//! 1. The cluster record lists the store's incarnation as discarded, if [`check_peers`] allows that.
//! 2. Each leader removes the replica in that store (`moves/step.rs`).
//! 3. Once no shard has a member on the node (`ask`), the node sets the store aside (`kept_stores.rs`), and
//!    starts again.
//! 4. Each leader finds a wanted node without a replica, and adds one as in any move.
//!
//! The code handles these risks (P3, P10):
//! - A replica that forgets votes or entries: the store is replaced only after committed entries have removed all its
//!   replicas. The new store has another incarnation, and its replicas have new ids.
//! - A peer that fails after the order: no voter is removed unless a majority of the others is ready, so the damaged
//!   replica keeps voting.
//! - A copy of a node that orders the repair of the original: it is refused ([`check_sender`]).
//! - Two repairs at once: the second sees the first in the record, and does not count that node as healthy.
//! - `rowctl`, a leader or the node dies at any step: the record and the logs say which step is next.
//! - A store with the only record of a sale: a fork needs a decision of its own (`check_fork`), and is never deleted.
//! - A store that can't be opened, and so has no known incarnation: step 3 does not need it.
//! - A leader with an outdated record adds a replica in the old store: it is removed like the others.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::fault::Fault;
use rowlock_raft_store::store;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;

use super::Findings;
use crate::base::config::Config;
use crate::base::meta::{self, Map};
use crate::net;
use crate::net::access::Access;

const DISCARDED: &str = "store.discarded";
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for which a node that can't open its store waits for a repair that has begun.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);

pub(super) fn command(node: NodeId) -> String {
    format!("rowctl node repair {node}")
}

/// Refuses a repair of `node` unless each of its shards has a healthy majority without it. `map` must have the health
/// of every node that answers.
pub fn check_peers(
    map: &Map,
    node: NodeId,
    is_connected: impl Fn(NodeId) -> bool,
) -> Result<(), String> {
    for shard in &map.shards {
        let voters: Vec<NodeId> = map.known_replicas(shard).iter().map(|it| it.node).collect();
        let wanted = map.wanted(shard.id);
        let flaw = |peer: NodeId| match map.stores.get(&peer) {
            None => Some("does not answer"),
            Some(v1::StoreHealth { suspension: Some(suspension), .. }) => {
                Some(if suspension.fork.is_some() {
                    "has another history"
                } else {
                    "has a store in doubt"
                })
            }
            Some(_) if !is_connected(peer) => Some("is not connected"),
            Some(it) if map.discarded_stores(peer).contains(&it.incarnation) => {
                Some("is being repaired")
            }
            Some(it) if it.empty_shards.contains(&shard.id.0) => Some("has no data of it"),
            Some(it) if it.damaged_shards.contains(&shard.id.0) => Some("is damaged too"),
            Some(it) if it.doubtful_shards.contains(&shard.id.0) => {
                Some("is halted, or differs from the others")
            }
            Some(_) => None,
        };
        let peers: Vec<NodeId> = voters.iter().copied().filter(|&peer| peer != node).collect();
        let flaws: Vec<String> =
            peers.iter().filter_map(|&it| Some(format!("node {it} {}", flaw(it)?))).collect();
        let (healthy, all) = (peers.len() - flaws.len(), voters.len().max(wanted.len()));
        if (voters.contains(&node) || wanted.contains(&node.0)) && healthy * 2 <= all {
            let why =
                if flaws.is_empty() { String::new() } else { format!(" ({})", flaws.join("; ")) };
            return Err(format!(
                "without node {node}, shard {} has {healthy} healthy replicas of {all}, which is no majority{why}. \
                 Nothing was changed. Keep the data of node {node}, and see \"A damaged replica\" in docs/operate/disasters.md",
                shard.id
            ));
        }
    }
    Ok(())
}

fn fork_of(health: &v1::StoreHealth) -> Option<&v1::Fork> {
    health.suspension.as_ref()?.fork.as_ref()
}

/// Refuses to repair, replace or remove a node whose history has forked, until an operator has discarded that.
pub(crate) fn check_fork(map: &Map, node: NodeId) -> Result<(), String> {
    match map.stores.get(&node).and_then(fork_of) {
        Some(fork) if !fork.is_discarded => Err(format!(
            "node {node} has another history of shard {}, and may have the only record of some sales. Nothing was \
             changed. Save it first, as `rowctl doctor` says. Then run `{} --discard-fork`",
            fork.shard,
            command(node)
        )),
        Some(_) | None => Ok(()),
    }
}

/// Refuses a repair that `node` orders by itself, unless nothing else is amiss among the nodes that answer.
pub fn check_automatic(map: &Map, node: NodeId) -> Result<(), String> {
    for (peer, _) in map.others(node) {
        let health = map.stores.get(&peer);
        if health.and_then(fork_of).is_some() {
            return Err(format!("the history of node {peer} has forked"));
        }

        let discarded = map.discarded_stores(peer);
        let is_on_old_store = health.is_some_and(|health| discarded.contains(&health.incarnation));
        let lacks_replicas = map.shards.iter().any(|shard| {
            map.wanted(shard.id).contains(&peer.0) && shard.replica_on(peer).is_none()
        });
        if is_on_old_store || (!discarded.is_empty() && lacks_replicas) {
            return Err(format!("node {peer} is being repaired"));
        }
    }
    Ok(())
}

/// Refuses an automatic repair unless the process at the node's recorded address has ordered it. A copy of the node's
/// directory that is started elsewhere finds itself in doubt, and would have the original's sound store discarded.
///
/// A suspended node lists its store in memory among `stores`, and that store's incarnation identifies the process.
pub fn check_sender(map: &Map, node: NodeId, stores: &[u64]) -> Result<(), String> {
    match map.stores.get(&node) {
        Some(health) if health.suspension.is_some() && stores.contains(&health.incarnation) => {
            Ok(())
        }
        Some(_) => Err(format!(
            "another process runs as node {node} at its recorded address: stop this one if it runs on a copy of that \
             node's data directory"
        )),
        None => Err(format!("node {node} does not answer at its recorded address")),
    }
}

/// Answer to the question whether a node may replace its store.
#[derive(Clone, PartialEq, Debug)]
pub enum Release {
    /// No repair is under way.
    Needed,
    /// The leaders have not removed all its replicas yet, or some have not answered.
    Pending,
    Released(v1::ClusterRecord),
}

/// Asks the other nodes if any shard still has a member on this one.
pub(super) async fn ask(
    here: NodeId,
    cluster: [u8; 16],
    others: Vec<(NodeId, MembersClient<Channel>)>,
) -> Release {
    release(here, &look(cluster, others).await)
}

/// Returns the views of the other nodes that answer.
pub(super) async fn look(
    cluster: [u8; 16],
    others: Vec<(NodeId, MembersClient<Channel>)>,
) -> Vec<v1::LookReply> {
    let asked = others.into_iter().map(|(id, mut node)| async move {
        let asked = timeout(RESPONSE_TIMEOUT, node.look(v1::LookRequest { epoch: None }));
        let reply = asked.await.ok()?.ok()?.into_inner();
        (reply.cluster[..] == cluster && reply.node == id.0).then_some(reply)
    });
    join_all(asked).await.into_iter().flatten().collect()
}

/// Returns the incarnations of the node's stores in which a leader reports a member.
pub(super) fn stores_with_members(node: NodeId, replies: &[v1::LookReply]) -> BTreeSet<u64> {
    let members = replies.iter().flat_map(|reply| &reply.led).flat_map(|shard| &shard.members);
    members.filter(|member| member.node == node.0).map(|member| member.incarnation).collect()
}

pub fn release(here: NodeId, replies: &[v1::LookReply]) -> Release {
    let record = replies.iter().filter_map(|it| it.record.as_ref()).max_by_key(|it| it.epoch);
    let Some(record) = record.filter(|record| record.epoch > 0) else { return Release::Needed };
    let Some(own) = record.nodes.iter().find(|it| it.node == here.0) else {
        return Release::Needed;
    };
    let stores = stores_with_members(here, replies);
    // A shard without a leader may depend on this very store.
    let reported: BTreeSet<u32> =
        replies.iter().flat_map(|reply| &reply.led).map(|shard| shard.shard).collect();
    let discarded = &own.discarded_stores;
    if stores.is_empty() && reported.len() == record.placements.len() {
        Release::Released(record.clone())
    } else if !discarded.is_empty() && stores.iter().all(|store| discarded.contains(store)) {
        Release::Pending
    } else {
        Release::Needed
    }
}

/// Returns true if damaged data is the reason why the node stopped, or could not start.
pub(crate) fn is_damage(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        cause.downcast_ref::<store::Error>().is_some_and(store::Error::is_damage)
            || cause.downcast_ref::<Fault>().is_some_and(Fault::is_damage)
    })
}

/// Returns true if a check or an earlier stop has recorded damaged files.
pub(crate) fn has_known_damage(config: &Config) -> bool {
    Findings::load(&config.data).files.is_some()
}

/// Records the damage that stopped the node, since the next start may not meet it. Returns the error for the operator.
pub(crate) fn explain(config: &Config, error: anyhow::Error) -> anyhow::Error {
    Findings { files: Some(format!("{error:#}")), ..Findings::load(&config.data) }
        .save(&config.data);
    let (node, command) = (config.node, command(config.node));
    error.context(format!(
        "the store of node {node} is damaged. Don't delete any of its files. Run `{command}`, then start the node \
         again: it gets a new copy from the other nodes. If no other node has its shards, restore a backup. Cause"
    ))
}

/// Asks if a node that stopped on damage may replace its store. Waits for a while if a repair is under way.
pub(crate) async fn await_release(config: &Config) -> anyhow::Result<Release> {
    let map = Map::load(config)?;
    let (tls, mut others) = (Access::open(config)?.tls, Vec::new());
    for (node, addr) in map.others(config.node) {
        others.push((node, MembersClient::new(net::channel(addr, tls.as_ref())?)));
    }
    let deadline = Instant::now() + RELEASE_WAIT_MAX;
    loop {
        match ask(config.node, config.cluster.0, others.clone()).await {
            Release::Pending if Instant::now() < deadline => sleep(PAUSE).await,
            release @ (Release::Pending | Release::Needed) => return Ok(release),
            Release::Released(record) => {
                // Without a record, the new store would begin with the ids of the founding replicas.
                if record.epoch > map.record.epoch {
                    meta::save_record(&config.data, &record).context("save the cluster record")?;
                }
                return Ok(Release::Released(record));
            }
        }
    }
}

/// Deletes a kept store. It is renamed first, so that a crash leaves no part of it under its name.
pub(super) fn delete(data: &Path, kept: &Path) -> io::Result<()> {
    delete_discarded(data)?;
    fs::rename(kept, data.join(DISCARDED))?;
    File::open(data)?.sync_all()?;
    delete_discarded(data)
}

/// Finishes a deletion that a crash may have interrupted.
pub(crate) fn delete_discarded(data: &Path) -> io::Result<()> {
    match fs::remove_dir_all(data.join(DISCARDED)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        deleted => deleted,
    }
}
