//! The cluster as its nodes describe it: its members, and how far the replicas are from where they should be.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::join_all;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::placement::{fullest_zone, gather, is_leaving, most_in_one_zone, zone_of};
use rowlock_proto::v1;

use crate::majority::{self, Lost};

const PAUSE: Duration = Duration::from_millis(500);
/// A wait says what it is waiting for after this time, and again when that changes, but not more often.
const NOTE_INTERVAL: Duration = Duration::from_secs(2);

/// View of the cluster, from all nodes that answer.
#[derive(Clone, Debug, Default)]
pub struct View {
    pub cluster: String,
    /// The newest record that any node has, with the zones that nodes report now.
    pub record: v1::ClusterRecord,
    /// Nodes that answer.
    pub up: BTreeSet<u64>,
    /// Nodes that those nodes have just reached in turn.
    pub reached: BTreeSet<u64>,
    /// Nodes that are to lead no shards, of those that answer.
    pub leaders_drained: BTreeSet<u64>,
    /// Nodes that run with `--leaders-together`, of those that answer.
    pub leaders_together: BTreeSet<u64>,
    /// The leader of each shard, and the shard's members as its leader sees them. Missing if there is no leader, or
    /// while the members are being changed.
    pub shards: BTreeMap<u32, (u64, v1::ShardMembers)>,
    /// Shards without a majority.
    pub lost: Vec<Lost>,
    /// Nodes that have data of each shard whose members no leader reports.
    pub leaderless: BTreeMap<u32, BTreeSet<u64>>,
}

/// State of the replicas of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// All replicas are where they should be.
    Sound,
    /// A replica is moving to another node, and still lacks this number of log entries.
    Moving(Option<u64>),
    /// A node that should have a replica does not answer.
    NodeDown(u64),
    NoLeader,
}

impl View {
    /// Returns true if nothing of the shard is left to move.
    pub fn is_sound(&self, shard: u32) -> bool {
        self.standing(shard) == Standing::Sound
    }

    pub async fn read(endpoints: &[String]) -> anyhow::Result<Self> {
        let map = crate::map(endpoints).await?;
        let asked = join_all(map.nodes.iter().map(|node| crate::look(&node.addr))).await;
        let (said, silent): (Vec<_>, Vec<_>) = asked.into_iter().partition(Result::is_ok);
        let said: Vec<v1::LookReply> = said.into_iter().flatten().collect();
        if said.is_empty() {
            let error = silent.into_iter().find_map(Result::err);
            return Err(error.unwrap_or_else(|| anyhow::anyhow!("the cluster has no nodes")));
        }
        let mut view = Self::of(&map, said);
        if view.all().any(|shard| !view.shards.contains_key(&shard)) {
            let known = crate::statuses(&map).await;
            view.lost = majority::lost(&map, &known);
            for (node, status) in known {
                let replicas = status.into_iter().flat_map(|status| status.replicas);
                for replica in replicas.filter(majority::has_begun) {
                    if !view.shards.contains_key(&replica.shard) {
                        view.leaderless.entry(replica.shard).or_default().insert(node);
                    }
                }
            }
        }
        Ok(view)
    }

    /// Merges the answers of the nodes.
    pub fn of(map: &v1::ClusterMap, said: Vec<v1::LookReply>) -> Self {
        let cluster = map.cluster.iter().map(|byte| format!("{byte:02x}")).collect();
        let mut view = Self { cluster, ..Self::default() };
        let mut zones = BTreeMap::new();
        for reply in said {
            zones.insert(reply.node, reply.zone);
            view.up.insert(reply.node);
            view.reached.extend(reply.reached);
            view.leaders_drained.extend(reply.leaders_drained.then_some(reply.node));
            view.leaders_together.extend(reply.leaders_together.then_some(reply.node));
            if let Some(record) = reply.record
                && (view.record.nodes.is_empty() || record.epoch > view.record.epoch)
            {
                view.record = record;
            }
            for members in reply.led {
                let known = view.shards.get(&members.shard).map(|(_, known)| known.index);
                if known < Some(members.index) {
                    view.shards.insert(members.shard, (reply.node, members));
                }
            }
        }
        for node in &mut view.record.nodes {
            if let Some(zone) = zones.remove(&node.node) {
                node.zone = zone;
            }
        }
        view
    }

    pub fn zone(&self, node: u64) -> Option<String> {
        zone_of(&self.record, node).map(str::to_owned)
    }

    /// Returns the nodes that do not answer.
    pub fn down(&self) -> BTreeSet<u64> {
        self.record.nodes.iter().map(|it| it.node).filter(|it| !self.up.contains(it)).collect()
    }

    /// Returns the new nodes that get their share once they have reported their zone.
    pub fn awaited(&self) -> impl Iterator<Item = &u64> {
        self.record.nodes.iter().filter(|it| it.awaited && !is_leaving(it)).map(|it| &it.node)
    }

    pub fn leader(&self, shard: u32) -> Option<u64> {
        self.shards.get(&shard).map(|(leader, _)| *leader)
    }

    /// Returns true if the cluster keeps its leaders together, which all nodes that answer must agree to.
    pub fn keeps_leaders_together(&self) -> bool {
        !self.up.is_empty() && self.up == self.leaders_together
    }

    /// Returns the node that should lead each shard once the replicas are on `placements`.
    pub fn wanted_leaders(&self, placements: &[v1::Placement]) -> BTreeMap<u32, u64> {
        if self.keeps_leaders_together() {
            let leaders = self.shards.iter().map(|(&shard, &(leader, _))| (shard, leader));
            return gather(placements, &leaders.collect(), &self.up);
        }

        // The first node of a placement is the shard's preferred leader.
        let shards = (0..).zip(placements);
        shards.filter_map(|(shard, placement)| Some((shard, *placement.nodes.first()?))).collect()
    }

    /// Returns the node that should lead the shard.
    pub fn wanted_leader(&self, shard: u32) -> Option<u64> {
        if self.keeps_leaders_together() {
            self.wanted_leaders(&self.record.placements).get(&shard).copied()
        } else {
            self.wanted(shard).first().copied()
        }
    }

    /// Returns the nodes that have a vote in the shard. Empty if no leader reports them.
    pub fn voters(&self, shard: u32) -> Vec<u64> {
        let members = self.shards.get(&shard).into_iter().flat_map(|(_, led)| &led.members);
        members.filter(|member| member.votes).map(|member| member.node).collect()
    }

    /// Returns true if the shard's voters are on the nodes that should have them.
    pub fn is_placed(&self, shard: u32) -> bool {
        let (voters, wanted) = (self.voters(shard), self.wanted(shard));
        voters.len() == wanted.len() && wanted.iter().all(|node| voters.contains(node))
    }

    /// Says why these shards are not where they should be.
    pub fn obstacle(&self, shards: &[u32]) -> String {
        if let Some(advice) = majority::advice(&self.lost) {
            return advice;
        }
        let wanted = shards.iter().flat_map(|&shard| self.wanted(shard));
        let down: Vec<_> =
            wanted.chain(self.awaited()).filter(|node| !self.up.contains(node)).collect();
        let waiting = format!("waiting for {}", majority::named("shard", shards));
        match down.is_empty() {
            true => waiting,
            false => format!("{waiting}: no answer from {}", majority::named("node", down)),
        }
    }

    /// Every shard, by number.
    pub fn all(&self) -> impl Iterator<Item = u32> {
        0..u32::try_from(self.record.placements.len()).unwrap_or(u32::MAX)
    }

    /// Nodes that should have a replica of the shard.
    pub fn wanted(&self, shard: u32) -> &[u64] {
        let placement = usize::try_from(shard).ok().and_then(|it| self.record.placements.get(it));
        placement.map_or(&[], |placement| &placement.nodes)
    }

    pub fn standing(&self, shard: u32) -> Standing {
        let wanted = self.wanted(shard);
        let Some((_, members)) = self.shards.get(&shard) else { return Standing::NoLeader };
        if let Some(&down) = wanted.iter().find(|node| !self.up.contains(node)) {
            Standing::NodeDown(down)
        } else if self.is_placed(shard) {
            Standing::Sound
        } else {
            let learners = members.members.iter().filter(|member| !member.votes);
            Standing::Moving(learners.map(|learner| learner.missing).max())
        }
    }

    /// Returns true if a node has a replica of the shard, or may have one.
    pub fn is_on(&self, shard: u32, node: u64) -> bool {
        let members = self.shards.get(&shard).map(|(_, members)| &members.members);
        members.is_none_or(|members| members.iter().any(|member| member.node == node))
    }
}

/// Asks the leader of a shard to hand it over, unless `to` leads it already.
pub async fn transfer(view: &View, shard: u32, to: u64) -> anyhow::Result<()> {
    let (leader, _) = view.shards.get(&shard).with_context(|| match view.all().last() {
        Some(last) if shard <= last => format!("shard {shard} has no leader now"),
        Some(_) | None => format!("there is no shard {shard}"),
    })?;
    if *leader == to {
        return Ok(());
    }
    // The leader learns of a drain up to a second later.
    anyhow::ensure!(
        !view.leaders_drained.contains(&to),
        "the leaders of node {to} are drained: first run `rowctl node drain {to} --leaders-only --undo`"
    );
    let known = view.record.nodes.iter().find(|node| node.node == *leader);
    let addr = &known.with_context(|| format!("node {leader} has no address"))?.addr;
    let request = v1::TransferLeaderRequest { shard, to_node: to };
    let asked = crate::node(addr).await?.transfer_leader(request).await;
    asked.map_err(crate::status_error)?;
    Ok(())
}

/// Warns if a change has put more replicas of a shard into one zone than `before` had.
pub fn warn_of_zones(before: &View, changed: &v1::ChangeReply, reporter: Reporter) {
    let record = &before.record;
    let mut worse = BTreeMap::<&str, Vec<u32>>::new();
    for (shard, after) in (0..).zip(changed.record.iter().flat_map(|it| &it.placements)) {
        let most = most_in_one_zone(record, before.wanted(shard));
        if let Some((zone, _)) = fullest_zone(record, &after.nodes).filter(|it| it.1 > most) {
            worse.entry(zone).or_default().push(shard);
        }
    }
    for (zone, shards) in worse {
        let shards = majority::named("shard", &shards);
        reporter.note(&format!(
            "warning: zone {zone} gets more than one replica of {shards}, so its failure may stop sales: see rowctl doctor"
        ));
    }
}

/// Waits until `is_done` holds for every shard, and shows how many are left and why.
pub async fn wait(
    endpoints: &[String],
    what: &'static str,
    is_done: impl Fn(&View, u32) -> bool,
    reporter: Reporter,
) -> anyhow::Result<View> {
    let bar = reporter.progress(what);
    let (mut noted, mut noted_at) = (String::new(), Instant::now());
    loop {
        let note = match View::read(endpoints).await {
            Ok(view) => {
                let left: Vec<u32> = view.all().filter(|&shard| !is_done(&view, shard)).collect();
                let all = view.all().count();
                bar.set_length(all as u64);
                bar.set_position((all - left.len()) as u64);
                if left.is_empty() {
                    bar.finish_and_clear();
                    return Ok(view);
                }
                view.obstacle(&left)
            }
            // A node that was asked may have gone meanwhile: the next try asks the others.
            Err(error) => format!("waiting for the cluster: {error:#}"),
        };
        if note != noted && noted_at.elapsed() >= NOTE_INTERVAL {
            bar.suspend(|| reporter.note(&note));
            (noted, noted_at) = (note, Instant::now());
        }
        tokio::time::sleep(PAUSE).await;
    }
}
