//! The `Members` service: the cluster's own record, and how operators change it.
//!
//! The record is replaced by a command in the log of the first shard, which is refused if another change came first.
//! So a change is based on the latest record, or is not made at all. It takes effect as nodes learn of it
//! (`map_sync.rs`, `moves`).

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::ReadPolicy;
use rowlock_proto::failure::FailureCode;
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::v1::{self, ClusterRecord, LookRequest};
use rowlock_proto::{NodeId, ShardId};
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use super::service::serve;
use super::status::check_addressee;
use crate::base::meta::{CurrentMap, Map};
use crate::group::{Group, Groups};
use crate::health::Health;
use crate::health::integrity::{Integrity, repair};
use crate::membership::map_sync::{RECORD_SHARD, own_record, poll_peers, record_of};
use crate::membership::moves::{Replicas, committed_members};
use crate::membership::record::{self, Refused};
use crate::membership::record_keeper::{CHANGE_WAIT_MAX, off_thread, propose};
use crate::net::access::is_removal_of;
use crate::net::{LocalNode, Peers};

/// Timeout of a change that is passed on to another node.
const PASS_ON_WAIT_MAX: Duration = Duration::from_secs(10);
/// Attempts at a change: others may change the record at the same time.
const TRIES: u32 = 10;

#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) here: LocalNode,
    pub(crate) map: CurrentMap,
    pub(crate) groups: Arc<Groups>,
    pub(crate) replicas: Arc<Replicas>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) health: Arc<Health>,
    pub(crate) integrity: Arc<Integrity>,
}

serve! {
    v1::members_server::Members;

    look(LookRequest) -> v1::LookReply;
    change(v1::ChangeRequest) -> v1::ChangeReply;
    open_replica(v1::OpenReplicaRequest) -> v1::OpenReplicaReply;
}

impl Service {
    async fn look(&self, request: Request<LookRequest>) -> Result<Response<v1::LookReply>, Status> {
        let known_epoch = request.into_inner().epoch;
        let map = Arc::clone(&self.map.borrow());

        // The local replica may be ahead of the map, and a caller that has just made a change should see it.
        let own = own_record(&self.groups).filter(|own| own.epoch > map.record.epoch);
        let record = own.unwrap_or_else(|| map.record.clone());

        Ok(Response::new(v1::LookReply {
            node: self.here.node.0,
            record: (known_epoch < Some(record.epoch)).then_some(record),
            led: self.groups.iter().filter_map(|group| committed_members(&group)).collect(),
            cluster: Bytes::copy_from_slice(&map.layout.cluster.0),
            shards: map.layout.shards,
            replicas: map.layout.replicas,
            clock_bound_ms: map.layout.clock_bound_ms,
            store: Some(self.integrity.store_health()),
            zone: map.zone(self.here.node).unwrap_or_default().to_owned(),
            leaders_drained: self.health.is_drained(),
            leaders_together: map.leaders_together.contains(&self.here.node),
            reached: map.zones.keys().map(|node| node.0).collect(),
        }))
    }

    async fn change(
        &self,
        request: Request<v1::ChangeRequest>,
    ) -> Result<Response<v1::ChangeReply>, Status> {
        let v1::ChangeRequest { change, from } = request.into_inner();
        let change = change.ok_or_else(|| {
            FailureCode::UnknownChange.attach(Status::invalid_argument("no change is named"))
        })?;
        if let Some(from) = &from {
            check_addressee(&self.here, Some(from))?;
        }

        let keeper = self.groups.get(RECORD_SHARD);
        let leader = keeper.as_ref().and_then(|group| group.leader());
        match keeper.as_ref().filter(|group| group.is_leader()) {
            Some(group) => self.replace(group, &change).await.map(Response::new),
            // Another node has passed this change on. Passing it on again could make a loop.
            None if from.is_some() => Err(Status::unavailable(
                "this node does not lead shard 0, which stores the cluster record",
            )),
            None => self.pass_on(leader, change).await,
        }
    }

    async fn open_replica(
        &self,
        request: Request<v1::OpenReplicaRequest>,
    ) -> Result<Response<v1::OpenReplicaReply>, Status> {
        let v1::OpenReplicaRequest { from, shard, members, index } = request.into_inner();
        check_addressee(&self.here, from.as_ref())?;
        let leader = NodeId(from.unwrap_or_default().from_node);

        // The caller's record may be older or newer than this node's. They will soon agree, so it can try again.
        if !self.map.borrow().wanted(ShardId(shard)).contains(&self.here.node.0) {
            return Err(Status::unavailable(
                "this node's cluster record does not place the shard on it",
            ));
        }
        if self.map.borrow().discarded_stores(self.here.node).contains(&self.here.incarnation.0) {
            return Err(Status::unavailable("the store is being replaced"));
        }
        if self.here.is_suspended() {
            return Err(Status::unavailable("the store is in doubt"));
        }

        // Opening runs in a task of its own, so that it is not cancelled half-way if the caller disconnects.
        let replicas = Arc::clone(&self.replicas);
        let opened = tokio::spawn(async move {
            let opened = replicas.open(ShardId(shard), &members, index, leader).await;
            opened.map_err(|error| Status::unavailable(format!("{error:#}")))
        });

        let (replica, incarnation) =
            opened.await.map_err(|error| Status::internal(error.to_string()))??;
        Ok(Response::new(v1::OpenReplicaReply { replica: replica.0, incarnation: incarnation.0 }))
    }
}

impl Service {
    /// Passes a change on to the nodes that keep the record, the leader first.
    async fn pass_on(
        &self,
        leader: Option<NodeId>,
        change: Change,
    ) -> Result<Response<v1::ChangeReply>, Status> {
        let map = Arc::clone(&self.map.borrow());
        let places = map.shards.first().map(|shard| map.known_replicas(shard)).unwrap_or_default();
        let keepers = leader.into_iter().chain(places.iter().map(|replica| replica.node));

        let mut last_error = Status::unavailable(
            "no node of shard 0, which stores the cluster record, is reachable",
        );
        let keepers = keepers.filter_map(|node| Some((node, self.peers.members(node)?)));
        for (id, mut node) in keepers {
            let from = Some(self.peers.hello(id));
            let request = v1::ChangeRequest { change: Some(change.clone()), from };
            match timeout(PASS_ON_WAIT_MAX, node.change(request)).await {
                Ok(Err(status)) if status.code() == Code::Unavailable => last_error = status,
                // The connection broke, or this node was just removed: the caller should ask another node.
                Ok(Err(status))
                    if status.source().is_some() || is_removal_of(&status, self.here.node) =>
                {
                    last_error = Status::unavailable(status.message());
                }
                Ok(answer) => return answer,
                Err(_) => {
                    last_error = Status::unavailable(
                        "timed out waiting for a node of shard 0, which stores the cluster record",
                    )
                }
            }
        }

        Err(last_error)
    }

    fn is_up(&self, node: NodeId) -> bool {
        node == self.here.node || self.peers.is_up(node)
    }

    /// Polls all nodes, and lets those that answer connect, so that they count towards a majority without `lost`.
    async fn poll_without(&self, map: &Map, lost: NodeId) -> Map {
        let map = poll_peers(map, &self.groups, &self.peers).await;
        self.peers.await_connections(map.stores.keys().copied().filter(|&node| node != lost)).await;
        map
    }

    /// Makes a change on this node, which leads the record's shard.
    async fn replace(&self, group: &Group, change: &Change) -> Result<v1::ChangeReply, Status> {
        for _ in 0..TRIES {
            let current = self.latest(group).await?;
            let mut next = current.clone();

            // Epoch 0 means that no record is stored yet.
            if current.epoch == 0 {
                let map = Arc::clone(&self.map.borrow());
                let polled = poll_peers(&map, &self.groups, &self.peers).await;
                check_all_begun(&polled, change)?;

                // Only the first record places a new cluster's replicas by zone. An operator's change that comes before
                // the record keeper's has to do that too.
                off_thread(&mut next, move |next| record::observe(next, &polled.zones)).await?;
            }

            let node = self.decide(change, &mut next).await?;
            if next == current {
                return Ok(v1::ChangeReply { record: Some(current), node });
            }

            // If another change came first, the next attempt decides again from the new record.
            if propose(group, current.epoch, &next).await? {
                next.epoch = current.epoch + 1;
                tracing::info!(?change, epoch = next.epoch, "an operator changed the cluster");
                return Ok(v1::ChangeReply { record: Some(next), node });
            }
        }

        Err(Status::aborted("the cluster was changed concurrently: try again"))
    }

    /// Returns the current record, after a majority has confirmed this leader.
    async fn latest(&self, group: &Group) -> Result<ClusterRecord, Status> {
        let confirmed = group.raft().ensure_linearizable(ReadPolicy::ReadIndex);
        let confirmed = timeout(CHANGE_WAIT_MAX, confirmed).await;
        if !matches!(confirmed, Ok(Ok(_))) {
            return Err(Status::unavailable(
                "shard 0, which stores the cluster record, has no majority",
            ));
        }

        let kept = group.state().read(record_of);
        let kept = kept.map_err(|halted| Status::unavailable(halted.to_string()))?;
        Ok(kept.unwrap_or_else(|| self.map.borrow().record.clone()))
    }

    /// Applies a change to the record, or returns why it can't. Returns the id of the node that was added or took
    /// another's place, and 0 for other changes.
    async fn decide(&self, change: &Change, next: &mut ClusterRecord) -> Result<u64, Status> {
        let decided = match change {
            Change::Add(v1::AddNode { addr }) => {
                let addr = addr.clone();
                off_thread(next, move |next| record::add(next, &addr)).await?
            }
            &Change::Drain(v1::DrainNode { node, undo }) => {
                off_thread(next, move |next| record::drain(next, node, undo)).await?.map(|()| 0)
            }
            Change::Remove(v1::RemoveNode { node }) => {
                let map = Arc::clone(&self.map.borrow());
                let map = poll_peers(&map, &self.groups, &self.peers).await;
                repair::check_fork(&map, NodeId(*node)).map_err(Status::failed_precondition)?;

                let shards = shards_on(&map, *node)?;
                let is_unused = shards == 0 && !self.is_up(NodeId(*node));
                let node = *node;
                let removed = match is_unused {
                    true => off_thread(next, move |next| record::remove_unused(next, node)).await?,
                    false => record::remove(next, node, shards),
                };
                removed.map(|()| 0)
            }
            Change::Replace(v1::ReplaceNode { node, addr }) => {
                if self.is_up(NodeId(*node)) {
                    return Err(Status::failed_precondition(format!(
                        "node {node} is up, and only a lost node can be replaced: use rowctl node add, then \
                         drain and remove {node}"
                    )));
                }

                if next.nodes.iter().any(|known| known.node == *node) {
                    let map = Arc::clone(&self.map.borrow());
                    let map = self.poll_without(&map, NodeId(*node)).await;
                    repair::check_fork(&map, NodeId(*node)).map_err(Status::failed_precondition)?;
                    check_without(&map, NodeId(*node), |node| self.is_up(node))?;
                }

                let node = *node;
                let addr = addr.clone();
                off_thread(next, move |next| record::replace(next, node, &addr)).await?
            }
            Change::Repair(v1::RepairNode { node, stores })
            | Change::RepairAutomatically(v1::RepairNode { node, stores }) => {
                let map = Map { record: next.clone(), ..Map::clone(&self.map.borrow()) };
                let mut map = self.poll_without(&map, NodeId(*node)).await;
                map.stores.insert(self.here.node, self.integrity.store_health());

                repair::check_fork(&map, NodeId(*node)).map_err(Status::failed_precondition)?;
                repair::check_peers(&map, NodeId(*node), |node| self.is_up(node))
                    .map_err(Status::failed_precondition)?;
                if matches!(change, Change::RepairAutomatically(_)) {
                    repair::check_sender(&map, NodeId(*node), stores)
                        .map_err(Status::failed_precondition)?;
                    repair::check_automatic(&map, NodeId(*node))
                        .map_err(Status::failed_precondition)?;
                }

                record::discard(next, *node, stores).map(|()| 0)
            }
            Change::Move(v1::MoveReplica { shard, from, to }) => {
                record::move_replica(next, *shard, *from, *to).map(|()| 0)
            }
            Change::Place(v1::PlaceShards { shards }) => {
                shards.iter().try_for_each(|shard| record::place(next, shard)).map(|()| 0)
            }
            Change::SetAddress(v1::SetAddress { node, addr }) => {
                record::set_address(next, *node, addr).map(|()| 0)
            }
        };

        decided.map_err(|refused: Refused| {
            if matches!(refused, Refused::Changed(_)) {
                FailureCode::PlacementChanged.attach(Status::aborted(refused.to_string()))
            } else {
                Status::failed_precondition(refused.to_string())
            }
        })
    }
}

/// Refuses to replace a node if a shard would have no majority without it. Once a node is replaced, the others refuse
/// it, and without a majority the data on its disk would still be needed.
fn check_without(map: &Map, lost: NodeId, is_up: impl Fn(NodeId) -> bool) -> Result<(), Status> {
    for shard in &map.shards {
        let nodes: Vec<NodeId> =
            map.known_replicas(shard).iter().map(|replica| replica.node).collect();
        let (up, down): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().filter(|&&node| node != lost).partition(|&&node| is_up(node));

        if nodes.contains(&lost) && up.len() * 2 <= nodes.len() {
            let down = down.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
            let why = if down.is_empty() {
                "has no other replicas".to_owned()
            } else {
                format!("has replicas on nodes that do not answer either: {down}")
            };
            return Err(Status::failed_precondition(format!(
                "shard {} {why}. Start one of its nodes with its data first. If their disks are lost, so is the majority: \
                 make a backup with `rowctl backup create --from-survivor`, and restore it into a new cluster",
                shard.id
            )));
        }
    }
    Ok(())
}

/// Returns the number of shards that actually have a replica on a node, as their leaders say.
fn shards_on(map: &Map, node: u64) -> Result<usize, Status> {
    if let Some(unknown) = map.shards.iter().find(|shard| shard.replicas.is_empty()) {
        return Err(Status::unavailable(format!(
            "shard {} has no leader, so its replicas are unknown: try again later",
            unknown.id
        )));
    }

    Ok(map.shards.iter().filter(|shard| shard.replica_on(NodeId(node)).is_some()).count())
}

/// Delays the cluster's first record until every shard has had a leader, since no shard begins once there is a record.
/// Changes that bring a node back can't wait: a shard may have no leader without them.
pub fn check_all_begun(map: &Map, change: &Change) -> Result<(), Status> {
    if matches!(change, Change::Replace(_) | Change::Repair(_) | Change::SetAddress(_)) {
        return Ok(());
    }

    match map.shards.iter().find(|shard| shard.index.is_none()) {
        Some(shard) => Err(Status::unavailable(format!("shard {} has no leader yet", shard.id))),
        None => Ok(()),
    }
}
