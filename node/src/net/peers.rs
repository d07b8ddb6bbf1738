//! Connections to the other nodes in the current cluster map.
//!
//! A connection is opened when a node is added, and closed when the node is removed or changes its address.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::v1::repair_client::RepairClient;
use rowlock_proto::{NodeId, v1};
use rowlock_tls::Tls;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use super::handshake::{LocalNode, Memberships};
use super::peer::{Peer, channel};
use super::transport::{Transport, Transports};
use crate::base::meta::Map;
use crate::base::panics::Panics;

const LOOK_WAIT_MAX: Duration = Duration::from_secs(2);
/// Longer than the pause between two attempts to connect.
const RECONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
struct PeerEntry {
    addr: String,
    channel: Channel,
    peer: Arc<Peer>,
    /// Ends the connection.
    stop: CancellationToken,
}

/// The connections to all other nodes.
#[derive(Debug)]
pub(crate) struct Peers {
    here: LocalNode,
    tls: Option<Tls>,
    groups: Arc<dyn Memberships>,
    transports: Arc<Transports>,
    panics: Panics,
    shutdown: CancellationToken,
    others: RwLock<BTreeMap<NodeId, PeerEntry>>,
}

impl Peers {
    pub(crate) fn new(
        here: LocalNode,
        tls: Option<Tls>,
        groups: Arc<dyn Memberships>,
        transports: Arc<Transports>,
        panics: Panics,
        shutdown: CancellationToken,
    ) -> Self {
        Self { here, tls, groups, transports, panics, shutdown, others: RwLock::default() }
    }

    /// Connects to nodes that are new in the map, and disconnects from those that are not in it any more.
    pub(crate) fn update(&self, map: &Map) {
        let mut others = self.others.write().unwrap_or_else(PoisonError::into_inner);

        // A node whose address has changed is disconnected here, and connected again below.
        let stays = |node: NodeId, other: &PeerEntry| map.addr(node) == Some(other.addr.as_str());
        for (node, other) in others.extract_if(.., |&node, other| !stays(node, other)) {
            self.transports.set(node, None);
            other.stop.cancel();
        }

        for (node, addr) in map.others(self.here.node) {
            if others.contains_key(&node) {
                continue;
            }
            match channel(addr, self.tls.as_ref()) {
                Ok(channel) => {
                    others.insert(node, self.connect(node, addr, channel));
                }
                Err(error) => tracing::error!(%node, addr, %error, "a node has an invalid address"),
            }
        }

        for (&node, other) in others.iter() {
            other.peer.set_discarded(map.discarded_stores(node));
        }
    }

    fn connect(&self, node: NodeId, addr: &str, channel: Channel) -> PeerEntry {
        let here = self.here.clone();
        let tls = self.tls.clone();
        let peer = Peer::new(here, node, addr.to_owned(), tls, channel.clone());
        self.transports.set(node, Some(Arc::clone(&peer) as Arc<dyn Transport>));

        let stop = self.shutdown.child_token();
        let run = (Arc::clone(&peer), Arc::clone(&self.groups), stop.clone(), self.panics.clone());
        let transports = Arc::clone(&self.transports);
        tokio::spawn(async move {
            let (peer, groups, stop, panics) = run;
            let set_closed = |is_closed| transports.set_port_closed(node, is_closed);
            let connected =
                || Arc::clone(&peer).run(Arc::clone(&groups), &set_closed, stop.clone());
            while panics.catch("peer", connected()).await {}
        });

        PeerEntry { addr: addr.to_owned(), channel, peer, stop }
    }

    pub(crate) const fn here(&self) -> NodeId {
        self.here.node
    }

    /// Returns the handshake message for a request to the node `there`.
    pub(crate) fn hello(&self, there: NodeId) -> v1::Hello {
        self.here.hello(there)
    }

    fn channels(&self) -> Vec<(NodeId, Channel)> {
        let others = self.others.read().unwrap_or_else(PoisonError::into_inner);
        others.iter().map(|(&node, other)| (node, other.channel.clone())).collect()
    }

    fn channel(&self, node: NodeId) -> Option<Channel> {
        let others = self.others.read().unwrap_or_else(PoisonError::into_inner);
        others.get(&node).map(|other| other.channel.clone())
    }

    /// Returns a client for each other node, to read its clock.
    pub(crate) fn clusters(&self) -> Vec<(NodeId, ClusterClient<Channel>)> {
        let all = self.channels().into_iter();
        all.map(|(node, channel)| (node, ClusterClient::new(channel))).collect()
    }

    pub(crate) fn cluster(&self, node: NodeId) -> Option<ClusterClient<Channel>> {
        self.channel(node).map(ClusterClient::new)
    }

    pub(crate) fn repair(&self, node: NodeId) -> Option<RepairClient<Channel>> {
        self.channel(node).map(RepairClient::new)
    }

    pub(crate) fn all_members(&self) -> Vec<(NodeId, MembersClient<Channel>)> {
        let all = self.channels().into_iter();
        all.map(|(node, channel)| (node, MembersClient::new(channel))).collect()
    }

    pub(crate) fn members(&self, node: NodeId) -> Option<MembersClient<Channel>> {
        self.channel(node).map(MembersClient::new)
    }

    /// Returns true if another node says that the cluster was reconfigured, and `None` if none does but some are silent.
    pub(crate) async fn know_a_record(&self) -> Option<bool> {
        let asked = self.all_members().into_iter().map(|(_, mut node)| async move {
            let asked = node.look(v1::LookRequest { epoch: Some(0) });
            let reply = tokio::time::timeout(LOOK_WAIT_MAX, asked).await.ok()?.ok()?.into_inner();
            (reply.cluster[..] == self.here.layout.cluster.0).then(|| reply.record.is_some())
        });
        let answers = join_all(asked).await;

        let is_known = answers.contains(&Some(true));
        (is_known || !answers.contains(&None)).then_some(is_known)
    }

    /// Waits briefly for the connections to these nodes. A node that has just started answers calls before it connects.
    pub(crate) async fn await_connections(&self, nodes: impl Iterator<Item = NodeId>) {
        let peers: Vec<Arc<Peer>> = {
            let others = self.others.read().unwrap_or_else(PoisonError::into_inner);
            nodes.filter_map(|node| Some(Arc::clone(&others.get(&node)?.peer))).collect()
        };

        drop(
            tokio::time::timeout(
                RECONNECT_WAIT_MAX,
                join_all(peers.iter().map(|peer| peer.await_handshake())),
            )
            .await,
        );
    }

    /// Returns true if the two nodes are connected.
    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        let others = self.others.read().unwrap_or_else(PoisonError::into_inner);
        others.get(&node).is_some_and(|other| other.peer.is_connected())
    }

    /// Returns the nodes with which the handshake was refused by either side.
    pub(crate) fn refused(&self) -> Vec<v1::RefusedNode> {
        let others = self.others.read().unwrap_or_else(PoisonError::into_inner);
        others.values().filter_map(|other| other.peer.refused()).collect()
    }
}
