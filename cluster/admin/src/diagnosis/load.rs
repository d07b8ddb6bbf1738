//! Load by node, shard and event: rates between two rounds of answers.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rowlock_proto::{EventId, v1};
use serde::Serialize;

use super::facts::{Reading, Round};
use super::findings::Summary;
use super::metrics::Series;
use super::printable;
use crate::status;

/// A value is `None` if its node did not report it, or if nothing happened to take the mean of.
#[derive(Debug, Serialize)]
pub struct Load {
    pub time: Timestamp,
    pub nodes: Vec<Node>,
    /// The busiest comes first.
    pub shards: Vec<Shard>,
    /// The busiest comes first.
    pub events: Vec<Event>,
    /// The API servers, and the faults.
    #[serde(flatten)]
    pub summary: Option<Summary>,
}

#[derive(Debug, Default, Serialize)]
pub struct Node {
    pub id: u64,
    pub addr: String,
    pub alive: bool,
    pub leads: usize,
    /// 100 is one core.
    pub cpu_percent: Option<f64>,
    pub memory_bytes: Option<u64>,
    pub disk_free_bytes: Option<u64>,
    pub disk_total_bytes: Option<u64>,
    /// Mean time of a sync of the log, or the time of the running one if that is longer.
    pub sync_ms: Option<f64>,
    pub commands_per_s: Option<f64>,
    pub alarms: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct Shard {
    pub id: u32,
    pub leader: Option<u64>,
    pub commands_per_s: Option<f64>,
    /// Commands that were turned away by a full queue.
    pub overloaded_per_s: Option<f64>,
    pub queue: Option<u64>,
    /// Mean time that the first command of an entry waited.
    pub queue_wait_ms: Option<f64>,
    /// Log entries that the slowest follower lacks, as the leader knows it.
    pub lag_entries: Option<u64>,
    pub lag_node: Option<u64>,
}

#[derive(Debug, PartialEq, Serialize)]
pub struct Event {
    pub id: String,
    pub name: String,
    pub shard: u32,
    pub commands_per_s: f64,
}

/// Two readings of one run of a node.
struct Interval<'a> {
    earlier: &'a Reading,
    later: &'a Reading,
    seconds: f64,
}

impl<'a> Interval<'a> {
    /// Returns `None` if a reading has no metrics, or if the node restarted and so reset its counters.
    fn of(node: u64, earlier: &'a Round, later: &'a Round) -> Option<Self> {
        let (earlier, later) = (earlier.get(node)?, later.get(node)?);
        let start = |it: &Reading| it.metrics.sum("process_start_time_seconds").unwrap_or(0.0);
        let seconds = later.sampled.checked_sub(earlier.sampled)?.as_secs_f64();
        // The start time follows the wall clock's steps, so it is not compared exactly.
        let is_same_run = (start(later) - start(earlier)).abs() < 2.0;
        (is_same_run && !earlier.sampled.is_zero() && seconds > 0.0).then_some(Self {
            earlier,
            later,
            seconds,
        })
    }

    fn rate(&self, name: &str) -> Option<f64> {
        let increase = self.later.metrics.sum(name)? - self.earlier.metrics.sum(name)?;
        Some(increase.max(0.0) / self.seconds)
    }

    fn rates(&self, name: &str, wanted: fn(&Series) -> bool) -> BTreeMap<u32, f64> {
        let before = self.earlier.metrics.by_shard(name, wanted);
        let mut rates = self.later.metrics.by_shard(name, wanted);
        for (shard, value) in &mut rates {
            *value = (*value - before.get(shard).unwrap_or(&0.0)).max(0.0) / self.seconds;
        }
        rates
    }
}

const COMMANDS: &str = "rowlock_commands_total";

fn is_answered(series: &Series) -> bool {
    matches!(series.label("outcome"), "done" | "refused")
}

fn rounded(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the metric is a count"
)]
const fn whole(value: f64) -> u64 {
    value as u64
}

fn mean_ms(seconds: Option<f64>, count: Option<f64>) -> Option<f64> {
    Some(rounded(1e3 * seconds? / count.filter(|count| *count > 0.0)?))
}

impl Load {
    /// Computes the load of nodes and shards. `events` stays empty: nodes compute those rates themselves.
    pub fn between(map: &v1::ClusterMap, earlier: &Round, later: &Round, time: Timestamp) -> Self {
        let status = status::build(map, &later.known());
        let intervals: BTreeMap<u64, Interval<'_>> = later
            .0
            .keys()
            .filter_map(|&id| Some((id, Interval::of(id, earlier, later)?)))
            .collect();
        // Leadership may have moved during the interval, so a shard's rates are summed over all nodes.
        let by_shard = |name: &str, wanted: fn(&Series) -> bool| {
            let mut sums = BTreeMap::<u32, f64>::new();
            for (shard, rate) in intervals.values().flat_map(|it| it.rates(name, wanted)) {
                *sums.entry(shard).or_default() += rate;
            }
            sums
        };
        let commands = by_shard(COMMANDS, is_answered);
        let overloaded = by_shard(COMMANDS, |series| series.label("outcome") == "overloaded");
        let entries = by_shard("rowlock_shard_entries_total", |_| true);
        let waited = by_shard("rowlock_shard_queue_wait_seconds_total", |_| true);
        let lags = largest_lags(later);
        let shards = status.shards.iter().map(|shard| {
            let of = |rates: &BTreeMap<u32, f64>| rates.get(&shard.id).copied();
            // The zeros of followers say nothing about a shard whose leader reports no metrics.
            let is_measured = shard.leader.is_none_or(|leader| intervals.contains_key(&leader));
            let leader = shard.replicas.iter().find(|replica| Some(replica.node) == shard.leader);
            let lag = shard.leader.and_then(|leader| lags.get(&(leader, shard.id)));
            Shard {
                id: shard.id,
                leader: shard.leader,
                commands_per_s: of(&commands).filter(|_| is_measured).map(rounded),
                overloaded_per_s: of(&overloaded).filter(|_| is_measured).map(rounded),
                queue: leader.and_then(|leader| leader.queue),
                queue_wait_ms: mean_ms(of(&waited), of(&entries)),
                lag_entries: lag.map(|(entries, _)| whole(*entries)),
                lag_node: lag.filter(|(entries, _)| *entries > 0.0).map(|(_, node)| *node),
            }
        });
        let mut shards: Vec<_> = shards.collect();
        let busy = |shard: &Shard| shard.commands_per_s.unwrap_or(0.0);
        shards.sort_by(|one, other| busy(other).total_cmp(&busy(one)));
        let nodes = status.nodes.iter().map(|node| Node {
            id: node.id,
            addr: printable(&node.addr),
            leads: node.leads,
            ..later.get(node.id).map(|it| measure(it, intervals.get(&node.id))).unwrap_or_default()
        });
        Self { time, nodes: nodes.collect(), shards, events: Vec::new(), summary: None }
    }
}

fn measure(reading: &Reading, interval: Option<&Interval<'_>>) -> Node {
    let (rate, value) = (|name| interval?.rate(name), |name| reading.metrics.sum(name));
    let syncs = rate("rowlock_log_sync_seconds_count");
    let mean = mean_ms(rate("rowlock_log_sync_seconds_sum"), syncs);
    let running = value("rowlock_log_sync_running_seconds").filter(|seconds| *seconds > 0.0);
    let commands = interval.map(|it| it.rates(COMMANDS, is_answered));
    let mut alarms: Vec<_> = reading.status.alarms.iter().map(|it| printable(&it.kind)).collect();
    alarms.dedup();
    Node {
        alive: true,
        cpu_percent: rate("process_cpu_seconds_total").map(|cores| rounded(100.0 * cores)),
        memory_bytes: value("process_resident_memory_bytes").map(whole),
        disk_free_bytes: value("rowlock_disk_free_bytes").map(whole),
        disk_total_bytes: value("rowlock_disk_bytes").map(whole),
        sync_ms: mean.into_iter().chain(running.map(|it| rounded(1e3 * it))).reduce(f64::max),
        commands_per_s: commands.map(|it| rounded(it.values().fold(0.0, |sum, rate| sum + rate))),
        alarms,
        ..Node::default()
    }
}

/// Returns the lag and the node of the slowest follower, by leader and shard.
fn largest_lags(round: &Round) -> BTreeMap<(u64, u32), (f64, u64)> {
    let mut largest = BTreeMap::new();
    for (leader, reading) in round.readings() {
        for series in reading.metrics.series("rowlock_follower_lag_entries") {
            if let (Ok(shard), Ok(node)) =
                (series.label("shard").parse(), series.label("node").parse())
            {
                let known = largest.entry((leader, shard)).or_insert((series.value, node));
                if series.value > known.0 {
                    *known = (series.value, node);
                }
            }
        }
    }
    largest
}

/// Merges the nodes' busiest events. After a change of leader, two nodes report the same one.
pub fn busiest(reported: impl Iterator<Item = v1::BusyEvent>, limit: usize) -> Vec<Event> {
    let mut events = BTreeMap::new();
    for v1::BusyEvent { event, shard, name, commands_per_s } in reported {
        let Some(id) = EventId::from_slice(&event) else { continue };
        let new =
            || Event { id: id.to_string(), name: printable(&name), shard, commands_per_s: 0.0 };
        let event = events.entry(id).or_insert_with(new);
        event.commands_per_s = rounded(event.commands_per_s + commands_per_s);
    }
    let mut events: Vec<Event> = events.into_values().collect();
    events.sort_by(|one, other| other.commands_per_s.total_cmp(&one.commands_per_s));
    events.truncate(limit);
    events
}
