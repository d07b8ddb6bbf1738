//! Carries out the faults of a plan, and ends each at its time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::engine::memory::{StepFault, Surviving};
use tokio::time::Instant;

use super::lasting::Lasting;
use super::lost_writes;
use super::money::Desk;
use super::network::NetworkFaults;
use super::plan::{Clocks, Kind, Plan, Step};
use super::upgrade::PREVIOUS_PROGRAM;
use super::variant::HOUR;
use super::world::{SYNC_US_MAX, World};

/// Timeout of a change of members, which is given up for now.
const CHANGE_MAX: Duration = Duration::from_secs(4);
/// Longest time for the spare to join every shard, once all faults are over.
const REPLACED_MAX: Duration = Duration::from_secs(30);
const ASK_MAX: Duration = Duration::from_millis(50);
const JUMP_US_MAX: i64 = 120_000_000;
/// Most free space that a disk is left with.
const ROOM_BYTES_MAX: usize = 20_000;
/// Lifetime of the driver of a shard's move.
const DRIVER_LIFETIME_MS: std::ops::Range<u64> = 1..400;
/// An API server is paused this many times as long as other faults last, so that others give it up meanwhile.
const API_SLEEPS: u32 = 12;
const RATE_PPM: std::ops::RangeInclusive<u64> = 900_000..=1_100_000;

/// Action that undoes a fault.
#[derive(Debug)]
enum Undo {
    Nothing,
    /// The fault disturbed the cluster, but was given up before its main step.
    Abandoned,
    Start(Vec<(NodeId, Surviving)>),
    /// Repairs the disk that was to fail at one of its next writes.
    Mend(NodeId, Surviving),
    Resume(NodeId),
    Disk(NodeId),
    /// Gives the disk room again.
    Free(NodeId),
    /// Restores the cuts, losses and delays of the plan.
    NetworkFaults,
    /// Like [`Self::NetworkFaults`], and lets two nodes connect again.
    Link(NodeId, NodeId),
    Clocks(Vec<NodeId>),
    StartApi(usize),
    /// The spare takes the place of the lost machine.
    Replace,
    /// The spare gives its vote back. True if it had one before the fault.
    Leave(bool),
    /// Another driver continues the move.
    Move(ShardId),
}

/// A fault that was carried out, in the time of the simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Done {
    /// Number of its step in the plan.
    pub number: usize,
    pub kind: Kind,
    pub from: Duration,
    pub to: Duration,
    /// True if the fault did what its kind says: a requested change may never be made.
    pub happened: bool,
}

struct Nemesis<'a> {
    world: &'a Arc<World>,
    desk: Option<&'a Desk>,
    calm: NetworkFaults,
    clocks: Clocks,
    start: Instant,
}

/// Carries out the plan, and ends all its faults but a lasting one.
/// Lost machines are still to be replaced, and moves to be finished.
/// Returns the faults, and the time at which the last of them was over.
pub async fn play(
    world: &Arc<World>,
    desk: Option<&Desk>,
    plan: &Plan,
    start: Instant,
) -> (Vec<Done>, Instant) {
    let (calm, clocks) = (plan.network_faults.clone(), plan.clocks);
    let nemesis = Nemesis { world, desk, calm, clocks, start };
    let mut done = Vec::new();
    // Faults to undo, by time; those that end together are undone in the order of the plan.
    let mut open: BTreeMap<(Duration, usize), (Kind, Duration, Undo)> = BTreeMap::new();
    let mut steps = plan.steps.iter().peekable();
    loop {
        world.meter().is_fault_active = !open.is_empty() || world.lasting().has_begun();
        let next_step = steps.peek().map(|step| step.at);
        let next_end = open.keys().next().map(|&(at, _)| at);
        match (next_step, next_end) {
            (Some(at), end) if end.is_none_or(|end| at <= end) => {
                tokio::time::sleep_until(start + at).await;
                let Some(step) = steps.next() else { continue };
                let from = start.elapsed();
                if let Some(undo) = nemesis.begin(step).await {
                    world.trace(&[step.number as u64]);
                    let end = (at + step.lasts).min(plan.length);
                    open.insert((end, step.number), (step.kind, from, undo));
                }
            }
            (_, Some(_)) => {
                let Some(((at, number), (kind, from, undo))) = open.pop_first() else { continue };
                tokio::time::sleep_until(start + at).await;
                let happened = nemesis.end(undo).await;
                done.push(Done { number, kind, from, to: start.elapsed(), happened });
            }
            _ => break,
        }
    }
    tokio::time::sleep_until(start + plan.length).await;
    let calm = Instant::now();
    nemesis.heal().await;
    (done, calm)
}

impl Nemesis<'_> {
    fn any(&self, random: &mut StdRng) -> NodeId {
        self.world.nodes().choose(random).copied().unwrap_or(NodeId(1))
    }

    /// Returns a node that believes that it leads a shard, or else any node.
    fn leader(&self, random: &mut StdRng) -> NodeId {
        let leads = |id: &NodeId| {
            let running = self.world.running(*id);
            running.is_some_and(|(_, node)| node.replica_statuses().iter().any(|shard| shard.leads))
        };
        let leaders: Vec<NodeId> = self.world.nodes().into_iter().filter(leads).collect();
        leaders.choose(random).copied().unwrap_or_else(|| self.any(random))
    }

    fn surviving(random: &mut StdRng) -> Surviving {
        match random.random_range(0..4) {
            0 => Surviving::Nothing,
            1 => Surviving::AllButTheLastByte,
            2 => Surviving::Everything,
            _ => Surviving::Part(random.random_range(0..1_000)),
        }
    }

    /// Begins a fault. `None`: there was nothing to break.
    async fn begin(&self, step: &Step) -> Option<Undo> {
        let mut random = StdRng::seed_from_u64(step.pick);
        let world = self.world;
        let nodes = world.nodes();
        Some(match step.kind {
            Kind::Kill => {
                let id = self.leader(&mut random);
                world.running(id)?;
                world.kill(id);
                Undo::Start(vec![(id, Surviving::Everything)])
            }
            Kind::PowerCut => {
                let id = self.leader(&mut random);
                world.running(id)?;
                world.order(id, random.random_range(1..12), StepFault::PowerCut);
                Undo::Start(vec![(id, Self::surviving(&mut random))])
            }
            Kind::PowerCutAll => {
                nodes.iter().for_each(|&id| world.cut_power(id));
                Undo::Start(nodes.iter().map(|&id| (id, Self::surviving(&mut random))).collect())
            }
            Kind::DiskError => {
                let id = self.leader(&mut random);
                world.running(id)?;
                world.order(id, random.random_range(1..12), StepFault::Failure);
                Undo::Mend(id, Self::surviving(&mut random))
            }
            Kind::DiskFull => {
                let id = self.leader(&mut random);
                world.running(id)?;
                world.set_free_bytes(id, Some(random.random_range(0..ROOM_BYTES_MAX)));
                if random.random() {
                    world.cut_power(id);
                    world.start(id, Surviving::Everything).await;
                }
                Undo::Free(id)
            }
            Kind::SlowDisk => {
                let id = self.leader(&mut random);
                world.set_sync_us_max(id, random.random_range(20_000..500_000));
                Undo::Disk(id)
            }
            Kind::Pause => {
                let id = self.leader(&mut random);
                world.running(id)?.0.pause();
                Undo::Resume(id)
            }
            Kind::PartitionHalves => {
                let mut nodes = self.voters()?;
                nodes.shuffle(&mut random);
                let middle = random.random_range(1..nodes.len());
                let (left, right) = nodes.split_at(middle);
                world.network_faults().part(left, right);
                Undo::NetworkFaults
            }
            Kind::IsolateLeader => {
                let id = self.leader(&mut random);
                let others: Vec<NodeId> = nodes.into_iter().filter(|&other| other != id).collect();
                world.network_faults().part(&[id], &others);
                Undo::NetworkFaults
            }
            Kind::PartitionOneWay => {
                let from = self.leader(&mut random);
                let (from_voter, others): (Vec<NodeId>, Vec<NodeId>) =
                    self.voters()?.into_iter().partition(|&voter| voter == from);
                let (from, to) = (*from_voter.first()?, *others.choose(&mut random)?);
                world.network_faults().cut.insert(if random.random() {
                    (from, to)
                } else {
                    (to, from)
                });
                Undo::NetworkFaults
            }
            Kind::PartitionBridge => {
                let mut nodes = self.voters()?;
                nodes.shuffle(&mut random);
                world.network_faults().part(&nodes[..1], &nodes[1..2]);
                // A firewall may reject connections, which looks like a process that is gone.
                let is_rejected = random.random();
                world.set_port_closed(nodes[0], nodes[1], is_rejected);
                world.set_port_closed(nodes[1], nodes[0], is_rejected);
                Undo::Link(nodes[0], nodes[1])
            }
            Kind::PartitionRing => {
                let nodes = self.voters().filter(|voters| voters.len() > 2)?;
                world
                    .network_faults()
                    .cut
                    .extend(rowlock_jepsen_base::history::faults::ring_cuts(&nodes));
                Undo::NetworkFaults
            }
            Kind::PacketLoss => {
                world.network_faults().lost = random.random_range(20..=300);
                Undo::NetworkFaults
            }
            Kind::Reorder => {
                let mut network_faults = world.network_faults();
                network_faults.twice = random.random_range(0..=500);
                network_faults.late = random.random_range(100..=500);
                Undo::NetworkFaults
            }
            Kind::SlowLink => {
                let by = Duration::from_millis(random.random_range(20..150));
                world.network_faults().slow = Some((self.any(&mut random), by));
                Undo::NetworkFaults
            }
            Kind::ClockJump => {
                let (victims, by_us) =
                    (self.clock_victims(), random.random_range(-JUMP_US_MAX..=JUMP_US_MAX));
                victims.iter().for_each(|&id| world.time(id).jump(by_us));
                Undo::Clocks(victims)
            }
            Kind::ClockRate => {
                let (victims, ppm) = (self.clock_victims(), random.random_range(RATE_PPM));
                victims.iter().for_each(|&id| world.time(id).run_at(ppm));
                Undo::Clocks(victims)
            }
            Kind::LeaderTransfer => {
                let id = self.leader(&mut random);
                let (_, node) = world.running(id)?;
                let others: Vec<NodeId> =
                    self.voters()?.into_iter().filter(|&other| other != id).collect();
                let to = *others.choose(&mut random)?;
                let mut began = false;
                for shard in 0..world.shape().shards {
                    began |= self.in_time(node.transfer_leadership(ShardId(shard), to)).await;
                }
                began.then_some(Undo::Nothing)?
            }
            Kind::Snapshot => {
                let (_, node) = world.running(self.any(&mut random))?;
                let mut began = false;
                for shard in 0..world.shape().shards {
                    began |= self.in_time(node.compact(ShardId(shard))).await;
                }
                began.then_some(Undo::Nothing)?
            }
            Kind::LostDisk | Kind::WipedDisk => {
                let spare = world.spare();
                let id =
                    if random.random() { self.leader(&mut random) } else { self.any(&mut random) };
                let used = self.votes(spare) || !world.moves().is_empty();
                if world.lost().is_some() || id == spare || used {
                    return None;
                }
                if step.kind == Kind::WipedDisk {
                    world.wipe(id).await;
                } else {
                    world.lose(id);
                }
                Undo::Replace
            }
            Kind::MembershipChange => {
                let spare = world.spare();
                if world.lost().is_some() {
                    return None;
                }
                let had_one = self.votes(spare);
                drop(tokio::spawn(change_all(Arc::clone(world), Some(spare), None)));
                Undo::Leave(had_one)
            }
            Kind::ShardMove => {
                let shard = ShardId(random.random_range(0..world.shape().shards));
                let voters: Vec<NodeId> =
                    world.members(shard).1.into_iter().map(|(id, _)| id).collect();
                let from = *voters.choose(&mut random)?;
                let moved = world.moves().contains_key(&shard);
                if world.lost().is_some() || moved || from == world.spare() {
                    return None;
                }
                world.moves().insert(shard, from);
                let lives = Duration::from_millis(random.random_range(DRIVER_LIFETIME_MS));
                let driver = move_replica(Arc::clone(world), shard, from);
                drop(tokio::spawn(tokio::time::timeout(lives, driver)));
                Undo::Move(shard)
            }
            Kind::RollingUpgrade => {
                let machines = world.shape().nodes + 1;
                let (id, is_rollback) =
                    (NodeId(1 + step.pick % machines), step.pick / machines == 1);
                let program = if is_rollback { PREVIOUS_PROGRAM } else { ClusterVersion::NEWEST };
                world.install(id, program);
                // A node that is down or lost starts with the program when its fault ends.
                world.running(id).filter(|_| nodes.contains(&id))?;
                world.cut_power(id);
                Undo::Start(vec![(id, Surviving::Everything)])
            }
            Kind::ZoneOutage => {
                let zone = world.shape().zone_with(self.leader(&mut random));
                let (zone, others): (Vec<_>, Vec<_>) =
                    nodes.into_iter().partition(|id| zone.contains(id));
                if random.random() {
                    world.network_faults().part(&zone, &others);
                    return Some(Undo::NetworkFaults);
                }
                zone.iter().for_each(|&id| world.cut_power(id));
                Undo::Start(zone.iter().map(|&id| (id, Self::surviving(&mut random))).collect())
            }
            Kind::SkipDays => {
                world.skip(HOUR * u32::try_from(step.pick).ok()?);
                Undo::Nothing
            }
            Kind::LostWrites => {
                world.meter().is_fault_active = true;
                let has_lost = Box::pin(lost_writes::play(world, &mut random)).await;
                if has_lost { Undo::Replace } else { Undo::Abandoned }
            }
            Kind::LastingKill
            | Kind::LastingPartition
            | Kind::LastingOneWay
            | Kind::LastingBridge
            | Kind::LastingSlowDisk => {
                let first =
                    if random.random() { self.leader(&mut random) } else { self.any(&mut random) };
                let first = if first == world.spare() { NodeId(1) } else { first };
                let lasting = Lasting::new(step.kind, world.shape(), first, &mut random);
                nodes
                    .iter()
                    .filter(|&&id| lasting.keeps_down(id))
                    .for_each(|&id| world.cut_power(id));
                *world.lasting() = lasting;
                Undo::Nothing
            }
            Kind::KillApi => {
                let number = random.random_range(0..nodes.len());
                if !self.desk?.kill(number) {
                    return None;
                }
                Undo::StartApi(number)
            }
            Kind::PauseApi => {
                let machine = self.desk?.pause(random.random_range(0..nodes.len()))?;
                let sleeps = step.lasts * API_SLEEPS;
                drop(tokio::spawn(async move {
                    tokio::time::sleep(sleeps).await;
                    machine.resume();
                }));
                Undo::Nothing
            }
        })
    }

    /// Returns true if the node has a vote anywhere, or may have got one.
    fn votes(&self, id: NodeId) -> bool {
        let Some((_, node)) = self.world.running(id) else { return true };
        node.replica_statuses().iter().any(|standing| standing.last.is_some())
    }

    /// Returns the machines that have a vote in a shard: cutting off the spare one breaks nothing. `None`: there are
    /// fewer than two.
    fn voters(&self) -> Option<Vec<NodeId>> {
        let voters = self.world.nodes().into_iter().filter(|&id| self.votes(id));
        Some(voters.collect::<Vec<_>>()).filter(|voters| voters.len() > 1)
    }

    /// Waits only briefly for a node's answer, since the node may be paused. Returns true if the request was done.
    async fn in_time(&self, asked: impl Future<Output = bool>) -> bool {
        tokio::time::timeout(ASK_MAX, asked).await.unwrap_or(false)
    }

    /// Returns the machines whose clocks are wrong, all in the same way. They are always the same ones, so that a
    /// majority is right at all times unless the plan says otherwise.
    fn clock_victims(&self) -> Vec<NodeId> {
        let nodes = self.world.shape().nodes;
        let count = match self.clocks {
            Clocks::One => 1,
            Clocks::Any => nodes / 2 + 1,
        };
        (0..count).map(|next| NodeId(1 + (self.calm.delay_us_max + next) % nodes)).collect()
    }

    /// Undoes a fault. Returns false if the fault never happened.
    async fn end(&self, undo: Undo) -> bool {
        let mut happened = true;
        match undo {
            Undo::Nothing => {}
            Undo::Abandoned => happened = false,
            Undo::Mend(id, kept) => {
                happened = self.world.running(id).is_none();
                self.world.cut_power(id);
                self.world.start(id, kept).await;
            }
            Undo::Start(nodes) => {
                for (id, kept) in nodes {
                    // If an ordered power cut was not reached yet, the power goes now.
                    self.world.cut_power(id);
                    self.world.start(id, kept).await;
                }
            }
            Undo::Resume(id) => {
                if let Some((machine, _)) = self.world.running(id) {
                    machine.resume();
                }
            }
            Undo::Disk(id) => self.world.set_sync_us_max(id, SYNC_US_MAX),
            Undo::Free(id) => {
                self.world.cut_power(id);
                self.world.set_free_bytes(id, None);
                self.world.start(id, Surviving::Everything).await;
            }
            Undo::NetworkFaults => *self.world.network_faults() = self.calm.clone(),
            Undo::Link(one, other) => {
                *self.world.network_faults() = self.calm.clone();
                self.world.set_port_closed(one, other, false);
                self.world.set_port_closed(other, one, false);
            }
            Undo::Clocks(victims) => {
                victims.into_iter().for_each(|id| self.world.repair_clock(id));
            }
            Undo::Replace => drop(tokio::spawn(replace(Arc::clone(self.world)))),
            Undo::Leave(had_one) => {
                let spare = self.world.spare();
                happened = !had_one && self.votes(spare);
                if self.world.lost().is_none() {
                    drop(tokio::spawn(change_all(Arc::clone(self.world), None, Some(spare))));
                }
            }
            Undo::Move(shard) => {
                let from = self.world.moves().get(&shard).copied();
                if let Some(from) = from {
                    drop(tokio::spawn(move_replica(Arc::clone(self.world), shard, from)));
                }
            }
            Undo::StartApi(number) => {
                if let Some(desk) = self.desk {
                    desk.start(number);
                }
            }
        }
        happened
    }

    /// Restores the network and the disks' speed, and resumes or starts all nodes and API servers.
    async fn heal(&self) {
        *self.world.network_faults() =
            NetworkFaults { delay_us_max: 1_000, ..NetworkFaults::default() };
        for id in self.world.nodes() {
            self.world.set_sync_us_max(id, SYNC_US_MAX);
            // A plan that was shrunk may leave a node with the previous program.
            if self.world.install(id, ClusterVersion::NEWEST) != ClusterVersion::NEWEST {
                self.world.cut_power(id);
            }
            if let Some((machine, _)) = self.world.running(id) {
                machine.resume();
            }
            self.world.start(id, Surviving::Everything).await;
        }
        if let Some(desk) = self.desk {
            desk.start_all();
        }
        tracing::debug!(at = ?self.start.elapsed(), "healed");
    }
}

/// Waits until the spare machine has every place that it is to take. Returns true if there was any.
pub async fn replace_all(world: &Arc<World>) -> bool {
    let is_needed = world.lost().is_some() || !world.moves().is_empty();
    let deadline = Instant::now() + REPLACED_MAX;
    while !(replace(Arc::clone(world)).await && move_all(world).await) {
        if Instant::now() >= deadline {
            world.find(format!("the spare has not joined {REPLACED_MAX:?} after the last fault"));
            break;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    is_needed
}

/// Asks every leader for the change of its members, except in shards with a move. Returns true if all of them made it.
async fn change_all(world: Arc<World>, join: Option<NodeId>, leave: Option<NodeId>) -> bool {
    let mut all = true;
    for shard in (0..world.shape().shards).map(ShardId) {
        if !world.moves().contains_key(&shard) {
            all &= change(&world, shard, join, leave).await;
        }
    }
    all
}

/// Asks the leader of the shard for a change of its members. Returns true if it was made.
async fn change(
    world: &World,
    shard: ShardId,
    join: Option<NodeId>,
    leave: Option<NodeId>,
) -> bool {
    let incarnation = |id| Some((id, world.running(id)?.1.incarnation()));
    let joining = join.and_then(incarnation);
    if join.is_some() && joining.is_none() {
        return false;
    }
    let mut changed = false;
    for id in world.nodes() {
        let Some((_, node)) = world.running(id) else { continue };
        let asked = node.change_members(shard, joining, leave);
        changed |= tokio::time::timeout(CHANGE_MAX, asked).await.unwrap_or(false);
    }
    changed
}

/// Replaces the lost machine by the spare one. Returns true if this is done in every shard.
async fn replace(world: Arc<World>) -> bool {
    let Some(lost) = world.lost() else { return true };
    let spare = world.spare();
    change_all(world, Some(spare), Some(lost)).await
}

/// Moves the replica of `from` to the spare machine, where it learns, then votes. Steps that were done before are not
/// repeated.
async fn move_replica(world: Arc<World>, shard: ShardId, from: NodeId) -> bool {
    let spare = world.spare();
    change(&world, shard, Some(spare), Some(from)).await
}

/// Finishes every move that was begun.
async fn move_all(world: &Arc<World>) -> bool {
    let moves = world.moves().clone();
    let mut all = true;
    for (shard, from) in moves {
        all &= move_replica(Arc::clone(world), shard, from).await;
    }
    all
}
