//! Asks all nodes at once, each call within a deadline, and keeps their answers or the reasons for their silence.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use jiff::Timestamp;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;
use rowlock_registry::presence;
use tokio::time::{Instant, timeout, timeout_at};

use super::api_servers;
use super::metrics::Metrics;
use super::printable;
use super::reach::{self, Ages};
use super::succession::Succession;
use super::target::Target;
use crate::integrity;
use crate::members::View;
use crate::operations::{self, Overdue};
use crate::status::{self, Known, Status};

/// Deadline of one question, with its connection.
const ANSWER_WAIT: Duration = Duration::from_millis(1_900);
/// Time that other endpoints have after the first map, which may come from a node that is cut off.
const MAP_GRACE: Duration = Duration::from_millis(300);
/// Pause between the two rounds. A condition that lasts through both is more than an election or a busy moment.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// Time in which a server announces itself to a node that has just come within its reach.
const ANNOUNCEMENT_WAIT: Duration = Duration::from_secs(3);
/// Stores up to this size are checked for damage between the rounds. Reading a larger one at full speed would slow sales
/// down, so its alarm comes from the node's background check.
const CHECKED_STORE_BYTES_MAX: u64 = 256 << 20;

/// Reason why a node gave no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Silence {
    #[error("nothing listens at its address")]
    Refused,
    #[error("no answer came in time")]
    TimedOut,
    #[error("{0}")]
    Other(String),
}

impl Silence {
    fn of(error: &anyhow::Error) -> Self {
        let kinds: Vec<_> = error
            .chain()
            .filter_map(|it| Some(it.downcast_ref::<std::io::Error>()?.kind()))
            .collect();
        if kinds.contains(&ErrorKind::ConnectionRefused) {
            Self::Refused
        } else if kinds.contains(&ErrorKind::TimedOut) {
            Self::TimedOut
        } else {
            let root = error.root_cause();
            let status = root.downcast_ref::<tonic::Status>();
            Self::Other(printable(
                &status.map_or_else(|| root.to_string(), |it| it.message().into()),
            ))
        }
    }
}

/// Gives a call to a node at most `wait`.
pub(crate) fn within<T>(
    wait: Duration,
    call: impl Future<Output = anyhow::Result<T>>,
) -> impl Future<Output = Result<T, Silence>> {
    // The future of a connection is large, and callers join several.
    timeout(wait, Box::pin(call))
        .map(|answer| answer.map_err(|_| Silence::TimedOut)?.map_err(|error| Silence::of(&error)))
}

/// Sets the deadline of a call that a node answers from memory.
pub fn ask<T>(
    call: impl Future<Output = anyhow::Result<T>>,
) -> impl Future<Output = Result<T, Silence>> {
    within(ANSWER_WAIT, call)
}

/// Returns the newest map that the endpoints give, or else why each was silent.
pub async fn map(endpoints: &[String]) -> Result<v1::ClusterMap, Vec<(String, Silence)>> {
    map_with_source(endpoints).await.map(|(_, map)| map)
}

/// Like [`map`], and also returns the endpoint that gave the map.
async fn map_with_source(
    endpoints: &[String],
) -> Result<(String, v1::ClusterMap), Vec<(String, Silence)>> {
    let asked = endpoints.iter().map(|addr| async move {
        let answer = ask(crate::map(std::slice::from_ref(addr))).await;
        answer.map(|map| (addr.clone(), map)).map_err(|why| (addr.clone(), why))
    });
    let mut asked: FuturesUnordered<_> = asked.collect();
    let (mut maps, mut silent) = (Vec::new(), Vec::new());
    let mut deadline = Instant::now() + 2 * ANSWER_WAIT;
    while let Ok(Some(answer)) = timeout_at(deadline, asked.next()).await {
        match answer {
            Ok(map) => {
                maps.push(map);
                deadline = deadline.min(Instant::now() + MAP_GRACE);
            }
            Err(silence) => silent.push(silence),
        }
    }
    silent.sort_by(|one, other| one.0.cmp(&other.0));

    // An older map may have arrived last.
    let (source, map) = maps.into_iter().max_by_key(|(_, map)| map.epoch).ok_or(silent)?;
    crate::learn_routes(&map, &[]);
    Ok((source, map))
}

/// Returns the error for a command that needs a map.
pub(crate) fn no_answer(silent: &[(String, Silence)]) -> anyhow::Error {
    let each: Vec<_> = silent.iter().map(|(addr, why)| format!("{addr}: {why}")).collect();
    anyhow::anyhow!("no node answers ({}); run rowctl doctor", each.join("; "))
}

/// One node's answers at one moment.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    pub status: v1::StatusReply,
    /// Empty if the node is old, or did not send them in time.
    pub metrics: Metrics,
    /// The node's uptime when it sampled the metrics.
    pub sampled: Duration,
    /// Time since the node learned of the last change of members or placement.
    pub record_age: Duration,
    /// 0 if it is not known.
    pub store_bytes: u64,
}

/// The answers of all nodes to one round of questions.
#[derive(Clone, Debug, Default)]
pub struct Round(pub BTreeMap<u64, Result<Reading, Silence>>);

impl Round {
    /// Returns true if a node has sent its metrics, and they have no archive at `location`.
    pub fn lacks_archive(&self, node: u64, location: &str) -> bool {
        let Some(Ok(Reading { metrics, .. })) = self.0.get(&node) else { return false };
        let archives = metrics.series("rowlock_log_archive_broken");
        metrics.sum("rowlock_last_backup_timestamp_seconds").is_some()
            && archives.iter().all(|it| it.label("location") != location)
    }

    pub async fn ask(map: &v1::ClusterMap) -> Self {
        let asked = map.nodes.iter().map(|node| async { (node.node, read(map, node).await) });
        Self(join_all(asked).await.into_iter().collect())
    }

    pub fn get(&self, node: u64) -> Option<&Reading> {
        self.0.get(&node)?.as_ref().ok()
    }

    /// Returns the nodes that answered.
    pub(crate) fn readings(&self) -> impl Iterator<Item = (u64, &Reading)> {
        self.0.iter().filter_map(|(node, reading)| Some((*node, reading.as_ref().ok()?)))
    }

    pub(crate) fn known(&self) -> Known {
        self.0.keys().map(|&node| (node, self.get(node).map(|it| it.status.clone()))).collect()
    }
}

async fn read(map: &v1::ClusterMap, node: &v1::NodeEntry) -> Result<Reading, Silence> {
    let metrics = async {
        let mut client = crate::diagnosis(&node.addr).await?;
        Ok(client.metrics(v1::MetricsRequest {}).await?.into_inner())
    };
    let (status, metrics) = tokio::join!(ask(crate::status(&node.addr)), ask(metrics));
    let (status, metrics) = (status?, metrics.unwrap_or_default());
    if (status.node, &status.cluster) != (node.node, &map.cluster) {
        let (id, cluster) = (status.node, hex::encode(&status.cluster));
        return Err(Silence::Other(format!("node {id} of cluster {cluster} has its address")));
    }
    Ok(Reading {
        status,
        metrics: Metrics::parse(&metrics.text),
        sampled: Duration::from_micros(metrics.uptime_us),
        record_age: Duration::from_millis(metrics.record_age_ms),
        store_bytes: metrics.store_bytes,
    })
}

/// Brings the alarms about damage up to date, if that is cheap.
async fn check_small_stores(map: &v1::ClusterMap, round: &Round) {
    let is_small = |it: &Reading| (1..=CHECKED_STORE_BYTES_MAX).contains(&it.store_bytes);
    // A leader's check has its followers compute checksums too, so all stores must be small.
    if round.readings().all(|(_, reading)| is_small(reading)) {
        let nodes = map.nodes.iter().filter(|it| round.get(it.node).is_some());
        // A check that takes longer is finished by its node, and shows in the next run.
        timeout(ANSWER_WAIT, integrity::check_now(&nodes.cloned().collect::<Vec<_>>())).await.ok();
    }
}

/// Returns the overdue operations, as far as the nodes that have just answered know them.
async fn overdue_operations(map: &v1::ClusterMap, round: &Round, now_ms: u64) -> Vec<Overdue> {
    // Nodes of earlier releases refuse the query, and their shards have no operations.
    let mut replicas = round.readings().flat_map(|(_, reading)| &reading.status.replicas);
    if !replicas.any(|replica| replica.cluster_version >= ClusterVersion::V5.number()) {
        return Vec::new();
    }

    let answering = map.nodes.iter().filter(|node| round.get(node.node).is_some());
    let endpoints = Vec::from_iter(answering.map(|node| node.addr.clone()));
    let read = Box::pin(operations::read_overdue(&endpoints, now_ms));
    timeout(2 * ANSWER_WAIT, read).await.unwrap_or_default()
}

fn millis_of(time: Timestamp) -> u64 {
    u64::try_from(time.as_millisecond()).unwrap_or(0)
}

/// Returns `word` as one word of a shell command.
pub fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|it| it.is_ascii_alphanumeric() || "/._-:,=+@%".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// The result of reading a location of backups.
#[derive(Clone, Debug, Default)]
pub struct Restorable {
    pub location: String,
    /// Its files restore every shard up to this time; 0 if they restore nothing.
    pub until_ms: u64,
    /// Idle time after that which an archiver may not have recorded yet.
    pub idle_ms_max: u64,
    pub is_broken: bool,
    /// True if it has an unrelated history with data, or the cluster's own is abandoned.
    pub is_contested: bool,
    /// True if the newest key does not restore the latest state by itself.
    pub needs_earlier_key: bool,
}

/// Everything that findings are made of.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    pub now: Timestamp,
    pub target: Target,
    /// The endpoints with their errors, if none answered. The remaining facts are empty then.
    pub silent: Vec<(String, Silence)>,
    pub map: v1::ClusterMap,
    /// The endpoint that gave the map. `None` after a quick look.
    pub map_source: Option<String>,
    pub view: View,
    /// Empty after a quick look, which leaves out the findings that take two rounds.
    pub earlier: Round,
    /// Asked a second after the last answer of `earlier`.
    pub later: Round,
    /// The last announcement of each API server, also of those that have stopped.
    pub api_servers: Vec<v1::ApiServer>,
    /// The ages of the announcements at each node that has sent its own.
    pub announcement_ages: BTreeMap<u64, Ages>,
    /// True if no node has sent its announcements, so that nothing is known of API servers.
    pub lacks_announcements: bool,
    /// The expected API servers that answer, although they don't announce themselves.
    pub answering_urls: BTreeSet<String>,
    /// The oldest comes first. Empty after a quick look.
    pub overdue_operations: Vec<Overdue>,
    /// Set by a caller that has read a location, or tried to.
    pub restorable: Option<Result<Restorable, String>>,
    /// Set by a caller that has read the folder's location.
    pub succession: Succession,
}

impl Facts {
    pub async fn collect(context: &Context) -> anyhow::Result<Self> {
        let (target, now) = (Target::of(context), Timestamp::now());
        if let Ok(target) = &target
            && target.is_locked_out(now)
        {
            let why = Silence::Other("your certificate has expired".to_owned());
            let silent = context.endpoints.iter().map(|addr| (addr.clone(), why.clone()));
            return Ok(Self::without_answers(target.clone(), silent.collect()));
        }

        let (endpoints, target) = (context.endpoints()?, target?);
        let (map_source, map) = match map_with_source(&endpoints).await {
            Ok((source, map)) => (Some(source), map),
            Err(silent) => return Ok(Self::without_answers(target, silent)),
        };
        let earlier = Round::ask(&map).await;
        let ((), (), overdue_operations) = tokio::join!(
            tokio::time::sleep(ROUND_PAUSE),
            check_small_stores(&map, &earlier),
            overdue_operations(&map, &earlier, millis_of(now))
        );

        let facts = Box::pin(Self::after(earlier, target, map)).await;
        let facts = Self { overdue_operations, map_source, ..facts };
        if api_servers::list(&facts).iter().all(|server| server.unreached_nodes.is_empty()) {
            return Ok(facts);
        }

        // A node that was frozen, or a server that has just started, may only need the next announcement.
        let Self { later, target, map, overdue_operations, map_source, .. } = facts;
        tokio::time::sleep(ANNOUNCEMENT_WAIT).await;
        let facts = Box::pin(Self::after(later, target, map)).await;
        Ok(Self { overdue_operations, map_source, ..facts })
    }

    pub(crate) fn now_ms(&self) -> u64 {
        millis_of(self.now)
    }

    fn without_answers(target: Target, silent: Vec<(String, Silence)>) -> Self {
        Self { now: Timestamp::now(), target, silent, lacks_announcements: true, ..Self::default() }
    }

    /// Asks the nodes for the round after `earlier`, and for all that is asked only once.
    pub(crate) async fn after(earlier: Round, target: Target, map: v1::ClusterMap) -> Self {
        let now = Timestamp::now();
        let looks = join_all(map.nodes.iter().map(|node| ask(crate::look(&node.addr))));
        let lists = join_all(map.nodes.iter().map(|node| ask(crate::api_servers(&node.addr))));
        let (later, looks, lists) = tokio::join!(Round::ask(&map), looks, lists);
        let view = View::of(&map, looks.into_iter().flatten().collect());

        let mut announcement_ages = BTreeMap::new();
        for (entry, list) in map.nodes.iter().zip(&lists) {
            announcement_ages
                .extend(list.as_ref().ok().map(|list| (entry.node, reach::ages(list))));
        }
        let lacks_announcements = lists.iter().all(Result::is_err);
        let announced = presence::newest(lists.into_iter().flatten());
        let answering_urls = Box::pin(api_servers::probe(&target, &announced)).await;

        Self {
            now,
            target,
            silent: Vec::new(),
            map,
            map_source: None,
            view,
            api_servers: announced,
            announcement_ages,
            lacks_announcements,
            answering_urls,
            earlier,
            later,
            overdue_operations: Vec::new(),
            restorable: None,
            succession: Succession::default(),
        }
    }

    /// Returns what `rowctl status` would show. A replica's lag is what it still lacked a second later.
    pub fn status(&self) -> Status {
        status::build(&self.map, &self.later.known())
            .with_lag_behind(&self.earlier.known())
            .with_zones(&self.view)
    }
}
