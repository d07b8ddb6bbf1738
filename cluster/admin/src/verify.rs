//! Brings the replicas of each shard to one revision, compares them, and audits them.

pub mod chargebacks;
pub mod dates;
mod halls;
pub mod purchases;
pub mod renewals;
pub mod runs;
pub mod seasons;
pub mod shares;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::operations::{Operation, OperationFilter};
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_client::{Client, Error};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;
use rowlock_facts::attributes::{self, AttributesOf};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::wire::FromWire as _;
use rowlock_proto::{BookingId, Slot, v1};
use serde::Serialize;

use crate::{integrity, majority, operations};

/// Timeout for the replicas of a shard to reach one revision.
const AGREE_WAIT: Duration = Duration::from_secs(30);
/// Shorter timeout for a node at whose address nothing listens. A node that is starting listens at once.
const LISTEN_WAIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(200);
/// Timeout of one digest while its replica catches up.
const DIGEST_WAIT_MS: u32 = 2_000;
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_READS_MAX: usize = 16;

/// The lines that describe one divided change.
pub type Finding = Vec<String>;

#[derive(Debug, Default, Serialize)]
pub struct Report {
    pub ok: bool,
    pub shards: Vec<Shard>,
    pub problems: Vec<String>,
    /// Shares of moves and combined orders that only one booking has. They are compared only if there is no other problem.
    pub unmatched_shares: usize,
    /// Purchases in which a change has reached only some bookings. They are compared together with the shares.
    pub divided_purchases: usize,
    /// Chargebacks that only some dates of their payment have, or that only some have reversed.
    pub divided_chargebacks: usize,
    /// Open renewals that lack dates, or whose dates have different seats.
    pub divided_renewals: usize,
    /// Halls whose change of the seating plan has reached only some dates.
    pub divided_halls: usize,
    /// Purchases in which a refund or an exchange of the remaining dates has reached only some.
    pub divided_dates: usize,
    /// Gaps in the dates that a change of a run has reached.
    pub divided_runs: usize,
    /// Seasons whose facts differ from the records on their dates.
    pub divided_seasons: usize,
    pub overdue_operations: usize,
}

#[derive(Debug, Default, Serialize)]
pub struct Shard {
    pub id: u32,
    pub revision: Option<u64>,
    pub digest: Option<String>,
    pub events: u64,
    pub bookings: u64,
    pub seats_held: u64,
    pub seats_sold: u64,
}

pub async fn run(context: &Context) -> anyhow::Result<Report> {
    let deadline = Instant::now() + AGREE_WAIT;
    let endpoints = context.endpoints()?;
    // Nodes that were just started listen before they have loaded what they store.
    let map = loop {
        match crate::map(&endpoints).await {
            Ok(map) => break map,
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => tokio::time::sleep(POLL).await,
        }
    };
    let mut report = Report::default();
    let checking = Instant::now();
    // First, since an audit that reads a damaged block stops its node.
    report.problems = integrity::check_now(&map.nodes).await;

    // A suspended node has no replicas, so there is nothing to wait for.
    let statuses = Vec::from_iter(crate::statuses(&map).await.into_values().flatten());
    let suspended = statuses.iter().filter(|status| status.suspension.is_some());
    let suspended: Vec<u64> = suspended.map(|status| status.node).collect();
    let findings = integrity::findings(&map.nodes).await;
    if findings.is_empty() && !suspended.is_empty() {
        report
            .problems
            .push("a node's store was replaced during the check: run it again".to_owned());
    }
    report.problems.extend(findings);

    let deadline = if suspended.is_empty() {
        deadline + checking.elapsed()
    } else {
        Instant::now() + LISTEN_WAIT
    };

    let checks =
        map.shards.iter().map(|shard| check(&endpoints, &map, shard.shard, &suspended, deadline));
    for (shard, problems) in futures_util::future::join_all(checks).await {
        report.shards.push(shard);
        report.problems.extend(problems);
    }
    // A shard that is missing or damaged would make the shares of the others look wrong.
    if report.problems.is_empty() {
        let purchases = match Box::pin(compare_bookings(&endpoints, &mut report)).await {
            Ok(purchases) => purchases,
            Err(error) => {
                report.problems.push(causes(&error));
                Vec::new()
            }
        };

        // A sealed cluster answers no queries about its events, and its successor has the same halls.
        let mut alarms = statuses.iter().flat_map(|status| &status.alarms);
        if !alarms.any(|alarm| ["sealed", "superseded"].contains(&alarm.kind.as_str())) {
            // Unlike the other checks, these need leaders. The replicas are sound without them, so a failure is only noted.
            if let Err(error) = Box::pin(compare_dates(&endpoints, &purchases, &mut report)).await {
                let cause = causes(&error);
                context.reporter.note(&format!("halls, runs and dates were not compared: {cause}"));
            }
        }
    }
    report.ok = report.problems.is_empty();
    if !report.ok {
        report.problems.extend(majority::advice(&majority::find(&endpoints).await));
    }
    Ok(report)
}

/// The differences that one round of reads shows between bookings that belong together.
#[derive(Debug)]
struct Differences {
    shares: BTreeSet<String>,
    purchases: BTreeSet<purchases::Divided>,
    chargebacks: BTreeSet<chargebacks::Divided>,
    renewals: BTreeSet<renewals::Divided>,
}

impl Differences {
    fn of(lists: &[v1::SharesReply], now_ms: u64) -> Self {
        Self {
            shares: shares::differences(lists),
            purchases: purchases::divided(lists),
            chargebacks: chargebacks::divided(lists),
            renewals: renewals::divided(lists, now_ms),
        }
    }

    fn is_empty(&self) -> bool {
        self.shares.is_empty()
            && self.purchases.is_empty()
            && self.chargebacks.is_empty()
            && self.renewals.is_empty()
    }

    fn keep_those_in(&mut self, later: &Self) {
        self.shares.retain(|share| later.shares.contains(share));
        self.purchases.retain(|purchase| later.purchases.contains(purchase));
        self.chargebacks.retain(|chargeback| later.chargebacks.contains(chargeback));
        self.renewals.retain(|renewal| later.renewals.contains(renewal));
    }
}

/// Compares the bookings that belong together across shards. They are not read at one moment, so a difference counts
/// only if a second round shows it too. Returns the purchases that [`dates`] has to read.
async fn compare_bookings(
    endpoints: &[String],
    report: &mut Report,
) -> anyhow::Result<Vec<Vec<BookingId>>> {
    // Reading a large shard takes minutes. By a later time, an operation that was fresh when it was listed would be overdue.
    let now_ms = now_ms();
    let round = |replicas_max| async move {
        let lists = shares::read(endpoints, replicas_max).await?;
        let (found, purchases) = (Differences::of(&lists, now_ms), dates::with_parts(&lists));

        let open = lists.into_iter().flat_map(|list| list.operations);
        let open = open.filter_map(|operation| Operation::from_wire(operation).ok());
        anyhow::Ok((found, operations::overdue_among(open, now_ms), purchases))
    };

    let (mut found, mut overdue, with_parts) = round(1).await?;
    if !found.is_empty() || !overdue.is_empty() {
        let (later, still_overdue, _) = round(usize::MAX).await?;
        found.keep_those_in(&later);
        overdue = still_overdue;
    }
    operations::look_up_subjects(endpoints, &mut overdue).await;

    report.overdue_operations = overdue.len();
    report.unmatched_shares = found.shares.len();
    report.divided_purchases = found.purchases.len();
    report.divided_chargebacks = found.chargebacks.len();
    report.divided_renewals = found.renewals.len();

    report.problems.extend(operations::problems(&overdue, now_ms));
    report.problems.extend(shares::problems(found.shares));
    report.problems.extend(purchases::problems(&found.purchases));
    report.problems.extend(chargebacks::problems(&found.chargebacks));
    report.problems.extend(renewals::problems(&found.renewals));
    Ok(with_parts)
}

/// The events that have not begun and are not cancelled, each with its attributes.
#[derive(Debug)]
pub struct ComingDates {
    pub events: Vec<Event>,
    attributes: BTreeMap<EventId, AttributesOf<EventId>>,
}

impl ComingDates {
    pub async fn read(client: &Client, now_ms: u64) -> Result<Self, Error> {
        let mut events = client.events().await?;
        events.retain(|date| date.spec.date_ms >= now_ms && date.state != EventState::Cancelled);

        let reads = Vec::from_iter(events.iter().map(|date| attributes::read(client, date.id)));
        let read: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
        let attributes = events.iter().map(|date| date.id).zip(read).collect();
        Ok(Self { events, attributes })
    }
}

/// Compares the dates of each hall, purchase, run and season.
async fn compare_dates(
    endpoints: &[String],
    purchases: &[Vec<BookingId>],
    report: &mut Report,
) -> anyhow::Result<()> {
    let client = &Box::pin(crate::client(endpoints.to_vec(), CALL_TIMEOUT)).await?;
    let coming = &ComingDates::read(client, now_ms()).await?;

    let found = Box::pin(halls::divided(client, coming)).await?;
    report.divided_halls = report.add(found, halls::ADVICE);

    let found = Box::pin(dates::divided(client, purchases, &coming.events)).await?;
    report.divided_dates = report.add(found, dates::ADVICE);

    let found = Box::pin(runs::divided(client, coming)).await?;
    report.divided_runs = report.add(found, runs::ADVICE);

    let found = Box::pin(seasons::divided(client, coming)).await?;
    report.divided_seasons = report.add(found, seasons::ADVICE);
    Ok(())
}

impl Report {
    /// Lists the first of the findings, and what to do about them. Returns their number.
    fn add(&mut self, found: Vec<Finding>, advice: &str) -> usize {
        let count = found.len();
        self.problems.extend(found.into_iter().flatten().take(shares::PROBLEMS_MAX));
        self.problems.extend((count > 0).then(|| advice.to_owned()));
        count
    }
}

/// True if a subject has an open operation, so that its records may differ.
async fn is_busy(client: &Client, (slot, subject): (Slot, u128)) -> Result<bool, Error> {
    let shard = client.shard_of(slot);
    let filter = OperationFilter { subject: Some(subject), ..OperationFilter::default() };
    Ok(client.cluster_version(shard).await? >= ClusterVersion::V5
        && !client.operations(shard, &filter).await?.is_empty())
}

fn now_ms() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0)
}

struct Place {
    node: u64,
    addr: String,
    /// The replica did not answer the last request for its digest.
    is_silent: bool,
}

/// Returns where the replicas of a shard are, without those of suspended nodes.
fn places(map: &v1::ClusterMap, shard: u32, suspended: &[u64]) -> Vec<Place> {
    let addr = |node| map.nodes.iter().find(|known| known.node == node).map(|it| it.addr.clone());
    let entry = map.shards.iter().find(|entry| entry.shard == shard);
    let replicas = entry.map_or(&[][..], |entry| &entry.replicas);
    let place = |it: &v1::ReplicaEntry| Place {
        node: it.node,
        addr: addr(it.node).unwrap_or_default(),
        is_silent: false,
    };
    replicas.iter().filter(|replica| !suspended.contains(&replica.node)).map(place).collect()
}

async fn check(
    endpoints: &[String],
    map: &v1::ClusterMap,
    id: u32,
    suspended: &[u64],
    deadline: Instant,
) -> (Shard, Vec<String>) {
    let mut shard = Shard { id, ..Shard::default() };
    let mut places = places(map, id, suspended);
    let (digest, mut problems) = agree(endpoints, id, &mut places, suspended, deadline).await;
    if let Some(digest) = digest {
        shard.revision = Some(digest.revision);
        shard.digest = Some(hex::encode(&digest.digest));
    }
    for place in &places {
        match audit(&place.addr, id).await {
            Ok(reply) => {
                let at = format!("shard {id} on node {}", place.node);
                problems.extend(reply.violations.iter().map(|what| format!("{at}: {what}")));
                shard.events = reply.events;
                shard.bookings = reply.bookings;
                shard.seats_held = reply.seats_held;
                shard.seats_sold = reply.seats_sold;
            }
            // The comparison has named this replica already.
            Err(_) if place.is_silent => {}
            Err(error) => problems.push(unreachable(id, place, &error)),
        }
    }
    (shard, problems)
}

fn unreachable(shard: u32, place: &Place, error: &anyhow::Error) -> String {
    format!("replica of shard {shard} on node {} ({}): {}", place.node, place.addr, causes(error))
}

fn is_not_listening(error: &anyhow::Error) -> bool {
    let cause = error.root_cause().downcast_ref::<std::io::Error>();
    cause.is_some_and(|cause| cause.kind() == std::io::ErrorKind::ConnectionRefused)
}

/// Returns the digest at one revision, if all replicas that answer agree on it, and the problems that remain when time
/// is up.
async fn agree(
    endpoints: &[String],
    shard: u32,
    places: &mut Vec<Place>,
    suspended: &[u64],
    deadline: Instant,
) -> (Option<v1::DigestReply>, Vec<String>) {
    let (mut min_index, began) = (0, Instant::now());
    loop {
        let asked = places.iter().map(|place| digest(&place.addr, shard, min_index));
        let answers = futures_util::future::join_all(asked).await;
        let down = answers.iter().filter(|it| it.as_ref().is_err_and(is_not_listening)).count();
        let mut digests = Vec::new();
        let mut problems = Vec::new();
        for (place, answer) in places.iter_mut().zip(answers) {
            place.is_silent = answer.is_err();
            match answer {
                Ok(digest) => digests.push((place.node, digest)),
                Err(error) => problems.push(unreachable(shard, place, &error)),
            }
        }
        let compared = compare(shard, &digests);
        match &compared {
            Compared::Equal(digest) if problems.is_empty() => {
                return (Some(digest.clone()), problems);
            }
            // Replicas that differ after the same log entries will not agree later, either.
            Compared::Differ { problem, for_good: true } => {
                problems.push(problem.clone());
                return (None, problems);
            }
            Compared::Equal(_) | Compared::Differ { .. } | Compared::Nothing => {}
        }
        // The remaining replicas agree, or lack the majority that could make them agree.
        let is_final = down * 2 >= places.len()
            || (down == problems.len() && matches!(compared, Compared::Equal(_)));
        if Instant::now() >= deadline || (is_final && began.elapsed() >= LISTEN_WAIT) {
            return match compared {
                Compared::Equal(digest) => (Some(digest), problems),
                Compared::Nothing => (None, problems),
                Compared::Differ { problem, .. } => {
                    problems.push(problem);
                    (None, problems)
                }
            };
        }
        min_index = digests.iter().map(|(_, digest)| digest.applied_index).max().unwrap_or(0);
        tokio::time::sleep(POLL).await;
        // A replica may just have moved, and not every node has heard of it.
        if let Ok(map) = crate::map(endpoints).await {
            *places = self::places(&map, shard, suspended);
        }
    }
}

#[derive(Debug, PartialEq)]
pub enum Compared {
    /// Nobody answered.
    Nothing,
    Equal(v1::DigestReply),
    /// `for_good`: they have applied the same entries, and will never be equal.
    Differ {
        problem: String,
        for_good: bool,
    },
}

/// Compares the digests of those replicas that answered, by node.
pub fn compare(shard: u32, digests: &[(u64, v1::DigestReply)]) -> Compared {
    let Some((_, first)) = digests.first() else { return Compared::Nothing };
    let is_same = |what: fn(&v1::DigestReply) -> u64| {
        digests.iter().all(|(_, digest)| what(digest) == what(first))
    };
    let one_revision = is_same(|digest| digest.revision);
    if one_revision && digests.iter().all(|(_, digest)| digest.digest == first.digest) {
        return Compared::Equal(first.clone());
    }
    let each = digests.iter().map(|(node, digest)| {
        let hash = hex::encode(digest.digest.get(..8).unwrap_or_default());
        format!("node {node}: revision {} digest {hash}", digest.revision)
    });
    let each = each.collect::<Vec<_>>().join(", ");
    let problem = format!("replicas of shard {shard} differ: {each}");
    let for_good = one_revision && is_same(|digest| digest.applied_index);
    Compared::Differ { problem, for_good }
}

pub async fn digest(addr: &str, shard: u32, min_index: u64) -> anyhow::Result<v1::DigestReply> {
    let request = v1::DigestRequest { shard, min_index, timeout_ms: DIGEST_WAIT_MS };
    let reply = crate::node(addr).await?.replica_digest(request).await;
    Ok(reply.map_err(crate::status_error)?.into_inner())
}

async fn audit(addr: &str, shard: u32) -> anyhow::Result<v1::AuditReply> {
    let reply = crate::node(addr).await?.audit(v1::AuditRequest { shard }).await;
    Ok(reply.map_err(crate::status_error)?.into_inner())
}
