//! The network between simulated machines: it loses, delays, repeats and reorders messages, and can be cut.
//!
//! A message may get lost on its way, or its answer on the way back; a repeated one arrives a second time, later, and
//! its answer is dropped. Messages arrive even if nobody waits for the answer any more. A caller hears nothing until
//! its timeout, unless the other machine is off: then it is sometimes refused at once.
//!
//! A caller that is told that nothing was proposed may give up, sure that its call was not done. So the second copy of
//! a call comes after the answer to the first, and not at all after such an answer: the stream between a client and a
//! node can lose an answer, but can't deliver a call that its node has already turned away.

mod feeds;

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::RngExt;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_node::simulated::{Reply, Request, SimulatedNetwork};
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, v1};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::coverage::CommandId;
use super::plan::Sabotage;
use super::world::World;

/// Timeout for another node's answer.
const PATIENCE: Duration = Duration::from_millis(800);
/// Timeout for a snapshot, which is installed before it is answered.
const SNAPSHOT_PATIENCE: Duration = Duration::from_secs(5);
/// Longest delay of a message's second copy.
const REPEAT_AFTER_US_MAX: u64 = 300_000;

/// Network conditions for all messages.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NetworkFaults {
    /// Of a thousand messages, the number that are lost on the way.
    pub lost: u32,
    /// Of a thousand messages, the number that come twice.
    pub twice: u32,
    /// Replaces `twice` for the calls of clients, if it is greater.
    pub calls_twice: u32,
    /// Of a thousand messages, the number that are late, which lets later ones overtake them.
    pub late: u32,
    pub delay_us_max: u64,
    pub late_us_max: u64,
    /// Directions, from one node to another, in which nothing comes through. A client is where its node is.
    pub cut: BTreeSet<(NodeId, NodeId)>,
    /// A node, and the delay of all messages to and from it.
    pub slow: Option<(NodeId, Duration)>,
}

impl NetworkFaults {
    /// Cuts both ways between everybody in `left` and everybody in `right`.
    pub fn part(&mut self, left: &[NodeId], right: &[NodeId]) {
        for &one in left {
            for &other in right {
                self.cut.insert((one, other));
                self.cut.insert((other, one));
            }
        }
    }
}

/// Fate of one message.
struct Delivery {
    arrives: bool,
    delay: Duration,
    again: Option<Duration>,
}

impl World {
    fn delivery(&self, from: NodeId, to: NodeId, client: bool) -> Delivery {
        let network_faults = self.network_faults();
        let mut random = self.random();
        let mut chance = |of_1000: u32| random.random_range(0..1_000) < of_1000;
        // A client reaches the node beside it whatever is cut between nodes.
        let cut = network_faults.cut.contains(&(from, to)) && !(client && from == to);
        let lost = chance(network_faults.lost) || cut;
        let twice = network_faults.twice.max(if client { network_faults.calls_twice } else { 0 });
        let (twice, late) = (chance(twice), chance(network_faults.late));
        let mut delay_us = random.random_range(20..=network_faults.delay_us_max.max(21));
        if late {
            delay_us += random.random_range(0..=network_faults.late_us_max);
        }
        let again_us = random.random_range(0..REPEAT_AFTER_US_MAX);
        let slow = network_faults.slow.filter(|(node, _)| from == *node || to == *node);
        let delay = Duration::from_micros(delay_us) + slow.map_or(Duration::ZERO, |(_, by)| by);
        let again = (twice && !cut).then(|| Duration::from_micros(again_us));
        Delivery { arrives: !lost, delay, again }
    }
}

/// Sender of a request.
#[derive(Clone, Copy, Debug)]
struct Asker {
    /// The asking node, or the node beside the asking client.
    at: NodeId,
    client: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Silence {
    /// The other machine is off and said so.
    Refused,
    Nothing,
}

fn tag(request: &Request) -> u8 {
    match request {
        Request::Frame { frame, .. } => u8::try_from(frame.kind).unwrap_or(u8::MAX),
        Request::Snapshot { .. } => 100,
        Request::WallTime => 101,
        Request::Call(_) => 102,
        Request::Map => 103,
        // 104 is the tag of feeds.
        Request::Hello(_) => 105,
    }
}

/// Sends a request, and waits for its answer until `until`.
async fn ask(
    world: Arc<World>,
    asker: Asker,
    to: NodeId,
    request: Request,
    until: Instant,
) -> Result<Reply, Silence> {
    let mut way = world.delivery(asker.at, to, asker.client);
    way.arrives &= asker.client || !world.lasting().cut.contains(&(asker.at, to));
    world.trace(&[asker.at.0, to.0, u64::from(tag(&request)), u64::from(way.arrives)]);
    // The exchange continues even if the asking machine dies or gives up, as in a real network.
    let exchange = tokio::spawn(carry(Arc::clone(&world), asker, to, request, way));
    let answer = match tokio::time::timeout_at(until, exchange).await {
        Ok(Ok(Err(Silence::Nothing)) | Err(_)) => {
            tokio::time::sleep_until(until).await;
            Err(Silence::Nothing)
        }
        Ok(Ok(response)) => response,
        Err(_) => Err(Silence::Nothing),
    };
    world.trace(&[to.0, asker.at.0, u64::from(answer.is_ok())]);
    answer
}

/// Carries a request to a node, and its answer back.
async fn carry(
    world: Arc<World>,
    asker: Asker,
    to: NodeId,
    request: Request,
    way: Delivery,
) -> Result<Reply, Silence> {
    tokio::time::sleep(way.delay).await;
    if !way.arrives {
        return Err(Silence::Nothing);
    }
    let Some(answer) = deliver(&world, to, request.clone()) else {
        let refused = world.random().random_bool(0.5);
        return Err(if refused { Silence::Refused } else { Silence::Nothing });
    };
    let (tell, turned_away) = oneshot::channel();
    if let Some(after) = way.again {
        let world = Arc::clone(&world);
        drop(tokio::spawn(async move {
            tokio::time::sleep(after).await;
            if matches!(request, Request::Call(_)) && turned_away.await.unwrap_or(false) {
                return;
            }
            if let Some(answer) = deliver(&world, to, request) {
                drop(answer.await);
            }
        }));
    }
    let reply = answer.await.ok().flatten();
    // The receiver may be gone.
    tell.send(reply.as_ref().is_some_and(proposed_nothing)).ok();
    let Some(reply) = reply else { return Err(Silence::Nothing) };
    let back = world.delivery(to, asker.at, asker.client);
    tokio::time::sleep(back.delay).await;
    if back.arrives { Ok(reply) } else { Err(Silence::Nothing) }
}

/// Returns true if the answer lets the caller conclude that its call was not done.
fn proposed_nothing(reply: &Reply) -> bool {
    use v1::retry::Kind as Retry;
    let Reply::Answer(answer) = reply else { return false };
    let Some(v1::answer::Body::Retry(retry)) = &answer.body else { return false };
    match retry.kind() {
        Retry::NotLeader | Retry::WrongNode | Retry::Overloaded | Retry::Unavailable => true,
        Retry::UnknownOutcome | Retry::Unspecified => false,
    }
}

/// Hands a request to a node, which answers through the channel. `None`: its machine is off.
fn deliver(
    world: &Arc<World>,
    to: NodeId,
    request: Request,
) -> Option<oneshot::Receiver<Option<Reply>>> {
    let (machine, node) = world.running(to)?;
    let (sender, answer) = oneshot::channel();
    let (world, command) = (Arc::downgrade(world), CommandId::of(&request));
    drop(tokio::spawn(machine.run(async move {
        let reply = node.serve(request).await;
        if let (Some(world), Some(reply)) = (world.upgrade(), &reply) {
            world.meter().reply(command, reply);
        }
        // The caller may have stopped waiting.
        drop(sender.send(reply));
    })));
    Some(answer)
}

/// The network as a node sees it.
#[derive(Clone, Debug)]
pub struct NodeNet {
    pub world: Weak<World>,
    pub here: NodeId,
}

impl SimulatedNetwork for NodeNet {
    fn ask(&self, to: NodeId, request: Request) -> BoxFuture<'_, Option<Reply>> {
        Box::pin(self.carry(to, request))
    }
}

impl NodeNet {
    async fn carry(&self, to: NodeId, request: Request) -> Option<Reply> {
        let world = self.world.upgrade()?;
        let patience =
            if matches!(request, Request::Snapshot { .. }) { SNAPSHOT_PATIENCE } else { PATIENCE };
        let asker = Asker { at: self.here, client: false };
        let until = Instant::now() + patience;
        let instead = match &request {
            Request::Frame { hello, frame } if world.sabotage == Some(Sabotage::LearnerCounted) => {
                learner(&world, hello, frame)
            }
            _ => None,
        };
        let answer = ask(Arc::clone(&world), asker, to, request, until).await.ok();
        match instead {
            Some((learner, request)) if answer.is_none() => {
                ask(world, asker, learner, request, Instant::now() + patience).await.ok()
            }
            Some(_) | None => answer,
        }
    }
}

/// Returns the same entries for the spare machine, if it is a learner.
fn learner(world: &World, hello: &v1::Hello, frame: &v1::Frame) -> Option<(NodeId, Request)> {
    let spare = world.spare();
    let (_, node) = world.running(spare)?;
    let standing = node.replica_statuses().into_iter().find(|it| it.shard.0 == frame.group)?;
    let learns = standing.last.is_some() && !standing.voters.contains(&standing.replica);
    if frame.kind() != Kind::Append || !learns || hello.to_node == spare.0 {
        return None;
    }
    let hello = v1::Hello { to_node: spare.0, ..hello.clone() };
    let (to_replica, to_incarnation) = (standing.replica.0, node.incarnation().0);
    let frame = v1::Frame { to_replica, to_incarnation, ..frame.clone() };
    Some((spare, Request::Frame { hello, frame }))
}

/// The network as a client beside a node sees it.
#[derive(Clone, Debug)]
pub struct ClientNet {
    pub world: Arc<World>,
    pub beside: NodeId,
}

fn node_of(addr: &str) -> Option<NodeId> {
    addr.strip_prefix("node-")?.split(':').next()?.parse().ok().map(NodeId)
}

impl Transport for ClientNet {
    fn call(
        &self,
        addr: &str,
        mut call: v1::Call,
        deadline: Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        let to = node_of(addr);
        if self.world.sabotage == Some(Sabotage::StaleReads)
            && let Some(v1::call::Body::Query(query)) = &mut call.body
        {
            query.stale = true;
        }
        Box::pin(async move {
            let to = to.ok_or(Broken::Unsent)?;
            let asker = Asker { at: self.beside, client: true };
            let world = Arc::clone(&self.world);
            match ask(world, asker, to, Request::Call(Box::new(call)), deadline).await {
                Ok(Reply::Answer(answer)) => Ok(*answer),
                Err(Silence::Nothing)
                    if self.world.sabotage == Some(Sabotage::LostCalledUnsent) =>
                {
                    Err(Broken::Unsent)
                }
                Ok(_) | Err(Silence::Nothing) => Err(Broken::Sent),
                Err(Silence::Refused) => Err(Broken::Unsent),
            }
        })
    }

    fn map(&self, addr: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        let to = node_of(addr);
        Box::pin(async move {
            let asker = Asker { at: self.beside, client: true };
            let world = Arc::clone(&self.world);
            match ask(world, asker, to?, Request::Map, Instant::now() + PATIENCE).await {
                Ok(Reply::Map(map)) => Some(map),
                _ => None,
            }
        })
    }

    fn watch(&self, addr: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        let to = node_of(addr);
        Box::pin(async move {
            let to = to.ok_or_else(|| Status::unavailable("no such node"))?;
            feeds::open(Arc::clone(&self.world), self.beside, to, request).await
        })
    }
}
