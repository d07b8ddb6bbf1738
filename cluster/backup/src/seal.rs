//! `rowctl backup seal`: ends the writes of a cluster for good, and completes its log archive, so that a successor can
//! take over without a loss. `switch.rs` has the protocol and its failures.
//!
//! Invariant: whatever can be checked or waited for while the cluster sells is done before the pause.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures_util::future::{join_all, try_join, try_join_all};
use jiff::Timestamp;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_facts::job_consumers::is_job_consumer;
use rowlock_location::Location;
use rowlock_proto::backup::{RESTORE_CONSUMER, changes_between};
use rowlock_proto::v1;
use rowlock_proto::v1::seal::Stage;
use serde::Serialize;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::keys::{RecipientArgs, Recipients};
use super::lineage::succession::{give_up, successors_of_sealed};
use super::lineage::{self, History, cluster_of};
use super::log_archive::follow::Archiver;
use super::switch::{End, Seal, Standby, Successor, Switch};

const POLL: Duration = Duration::from_millis(50);
/// Time for a node to finish its entries in flight, and to answer.
const NODE_WAIT_MAX: Duration = Duration::from_secs(10);
/// Time for a take-over to answer, and to replay the last entries before the pause.
const STANDBY_WAIT_MAX: Duration = Duration::from_secs(30);
/// Sales stop only if the consumers' backlog takes this many times less than `--drain-seconds`.
const BACKLOG_SHARE: u32 = 3;
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);
/// This consumer of the API servers only retains the feed for webhook endpoints that lag.
const WEBHOOK_RETRIES: &str = "webhook-retries";
/// Likewise while the consumer `user-lists` reads the whole state.
const LISTS_READING: &str = "user-lists.reading";
const LEFT_TO_SUCCESSOR: &str = "The successor then sends the remaining messages, provided that this cluster has finalised version 5";
const PAGE_ORGANISATIONS: u32 = 200;

#[derive(Clone, Debug, clap::Args)]
#[group(id = "sealing", multiple = true)]
pub struct Args {
    /// Time for the consumers of the feeds to catch up: first while the cluster sells, until they are at most a third of
    /// it behind, and again in the pause.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    drain_seconds: u64,
    /// Don't wait for this consumer (see `rowctl feed consumers`). From cluster version 5, it gets its remaining changes
    /// from the successor, unless it is a feed archive or an export. Repeatable.
    #[arg(long, value_name = "CONSUMER")]
    abandon: Vec<String>,
    /// Seal although no `restore --take-over` is ready. The pause then lasts for a whole restore.
    #[arg(long)]
    no_standby: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct Sealed {
    pub cluster: String,
    /// Time of the last sale.
    pub paused: Timestamp,
    pub shards: Vec<End>,
    /// Number of changes that each consumer has not handled in this cluster.
    pub unhandled: BTreeMap<String, u64>,
}

/// The old cluster, and its records in the location.
#[derive(Debug)]
pub struct Sealer {
    endpoints: Vec<String>,
    map: v1::ClusterMap,
    location: Location,
    history: String,
    switch: Switch,
    reporter: Reporter,
}

impl Sealer {
    pub async fn open(
        endpoints: Vec<String>,
        location: Location,
        reporter: Reporter,
    ) -> anyhow::Result<Self> {
        let map = admin::map(&endpoints).await?;
        check_not_superseded(&map).await?;
        let history = Box::pin(lineage::history_of(&location, &map)).await?;
        let switch = Switch::of(&location, &history)?;
        Ok(Self { endpoints, map, location, history, switch, reporter })
    }

    /// Seals the cluster, or continues the seal that it has.
    pub async fn seal(
        &self,
        client: &Client,
        recipients: Recipients,
        args: &Args,
    ) -> anyhow::Result<Sealed> {
        let begun = self.begun().await?;
        let is_new = begun.is_none();
        let (id, mut seal) =
            begun.unwrap_or_else(|| (hex::encode(rand::random::<[u8; 16]>()), Seal::default()));
        if seal.ends.is_empty() {
            let (location, endpoints) = (self.location.clone(), self.endpoints.clone());
            let archiver = Archiver::open(location, recipients, endpoints).await?;
            if is_new && let Err(error) = self.prepare(&id, client, &archiver, args).await {
                self.switch.delete::<Seal>(&id).await.ok();
                bail!("{error:#}. The cluster was not sealed, and is still selling");
            }
            if let Err(error) = self.pause(&id, &mut seal, client, &archiver, args).await {
                bail!(match Box::pin(self.reopen(None, is_new)).await {
                    Ok(_) => format!("{error:#}. The seal is undone, and the cluster sells again"),
                    Err(second) => format!("{error:#}. Undoing the seal failed too: {second:#}"),
                });
            }
        }
        // Only a report: the take-over does not wait for it.
        let unhandled = lags(client, None, &[]).await.map(|(_, lags)| lags).unwrap_or_default();
        let (cluster, paused) = (hex::encode(&self.map.cluster), seal.paused.unwrap_or_default());
        Ok(Sealed { cluster, paused, shards: seal.ends, unhandled })
    }

    /// Returns the seal that an earlier run has given to the nodes.
    async fn begun(&self) -> anyhow::Result<Option<(String, Seal)>> {
        let asked = self.map.nodes.iter().map(|node| self.ask(node, None));
        let found = try_join_all(asked).await.context(
            "all nodes must be up, since an unsealed node could resume sales. Start the missing node, or remove it first",
        )?;
        let Some(set) = found.iter().find(|it| it.stage() != Stage::Open) else { return Ok(None) };
        let (id, mut records) = (hex::encode(&set.id), self.switch.read().await?);
        ensure!(
            !records.undone.contains(&id),
            "undoing an earlier seal was interrupted: run this with --undo first"
        );
        let seal = records.seals.remove(&id).ok_or_else(|| self.elsewhere(set))?;
        ensure!(
            seal.ends.is_empty() || found.iter().all(|it| it == set),
            "a node has lost its seal, and may have sold since: stop the old nodes if a successor serves, and otherwise \
             run this with --undo first"
        );
        Ok(Some((id, seal)))
    }

    fn elsewhere(&self, seal: &v1::Seal) -> anyhow::Error {
        let (here, there) = (&self.location, &seal.location);
        anyhow!(
            "{here} has no record of the cluster's seal, which was made with {there}: name that location"
        )
    }

    /// Checks all that the pause depends on, while the cluster sells.
    async fn prepare(
        &self,
        id: &str,
        client: &Client,
        archiver: &Archiver,
        args: &Args,
    ) -> anyhow::Result<()> {
        let location = &self.location;
        let has_staged = |standby: &Standby| !standby.passed.is_empty();
        ensure!(
            args.no_standby || self.switch.read().await?.standbys.values().any(has_staged),
            "no new cluster is ready: run `rowctl backup restore --take-over {location}` against the new \
             cluster, and wait until it reports ready. Or use --no-standby, which pauses sales for the whole restore"
        );
        self.reporter.note("checking the consumers, the log archive and the new cluster");
        check_webhooks(client, args).await?;
        keep_up(client, args).await?;
        let ends = catch_up(archiver).await?;
        self.switch.put(id, &Seal::default()).await?;
        let is_ready = |standby: &Standby| {
            standby.seen.contains(id)
                && standby.passed.iter().zip(&ends).all(|(&it, end)| it >= end.index)
        };
        let began = Instant::now();
        while !args.no_standby && !self.switch.read().await?.standbys.values().any(is_ready) {
            ensure!(
                began.elapsed() < STANDBY_WAIT_MAX,
                "`rowctl backup restore --take-over` has ended, or is still behind: look at its output"
            );
            sleep(POLL).await;
        }
        Ok(())
    }

    async fn pause(
        &self,
        id: &str,
        seal: &mut Seal,
        client: &Client,
        archiver: &Archiver,
        args: &Args,
    ) -> anyhow::Result<()> {
        seal.paused.get_or_insert_with(Timestamp::now);
        self.switch.put(id, seal).await?;
        self.reporter.note("stopping sales; waiting for the feed consumers to catch up");
        // Consumers can't acknowledge anything at a node that an earlier run has sealed.
        if !self.set(id, Stage::Draining).await? {
            drain(client, None, Instant::now(), args).await?;
        }
        self.set(id, Stage::Sealed).await?;
        let nodes = |map: &v1::ClusterMap| map.nodes.iter().map(|it| it.node).collect::<Vec<_>>();
        for node in &self.map.nodes {
            let map = admin::map(std::slice::from_ref(&node.addr)).await?;
            ensure!(
                nodes(&map) == nodes(&self.map),
                "the cluster's membership changed during the seal: run this again"
            );
        }
        self.reporter.note("all nodes are sealed; copying the last entries");
        let (ends, ()) =
            Box::pin(try_join(catch_up(archiver), check_finished(client, args))).await?;
        seal.ends = ends;
        self.switch.put(id, seal).await
    }

    fn wanted(&self, id: &str, stage: Stage) -> anyhow::Result<v1::Seal> {
        let (id, location) = (hex::decode(id)?.into(), self.location.to_string());
        Ok(v1::Seal { id, stage: stage.into(), location })
    }

    /// Moves all nodes to `stage` at least. Returns true if one is sealed.
    async fn set(&self, id: &str, stage: Stage) -> anyhow::Result<bool> {
        let wanted = self.wanted(id, stage)?;
        let asked = self.map.nodes.iter().map(|node| self.ask(node, Some(wanted.clone())));
        // All answers are awaited, so that no request arrives after an undo.
        let found = join_all(asked).await.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
        ensure!(
            found.iter().all(|it| it.id == wanted.id && it.stage() >= stage),
            "another `rowctl backup seal` is in progress"
        );
        Ok(found.iter().any(|it| it.stage() == Stage::Sealed))
    }

    async fn ask(&self, node: &v1::NodeEntry, seal: Option<v1::Seal>) -> anyhow::Result<v1::Seal> {
        let request = v1::SetSealRequest { cluster: self.map.cluster.clone(), seal };
        let asked = timeout(NODE_WAIT_MAX, async {
            let reply = admin::log_archive(&node.addr).await?.set_seal(request).await;
            anyhow::Ok(reply.map_err(admin::status_error)?.into_inner())
        });
        asked.await.context("no answer").flatten().with_context(|| format!("node {}", node.node))
    }

    /// Lets the cluster sell again, unless it has a successor other than `discard`. Returns the nodes that were sealed.
    pub async fn undo(&self, discard: Option<&str>) -> anyhow::Result<Vec<u64>> {
        Box::pin(self.reopen(discard.map(cluster_of), false)).await
    }

    /// With `was_selling`, this run has stopped the sales itself. Only a take-over then keeps them stopped, so that a
    /// forgotten copy does not turn a failed seal into an outage.
    async fn reopen(&self, discard: Option<&str>, was_selling: bool) -> anyhow::Result<Vec<u64>> {
        let found = join_all(self.map.nodes.iter().map(|node| self.ask(node, None))).await;
        let records = self.switch.read().await?;
        let mut seals: BTreeSet<String> = records.seals.keys().cloned().collect();
        for set in found.iter().flatten().filter(|it| it.stage() != Stage::Open) {
            let id = hex::encode(&set.id);
            if !seals.contains(&id) && !records.undone.contains(&id) {
                return Err(self.elsewhere(set));
            }
            seals.insert(id);
        }
        // Checked twice: a refusal should leave the seal valid, and a successor may appear meanwhile.
        let heeds_lineage = !was_selling && !seals.is_empty();
        self.check_successors(&records.successors, heeds_lineage, discard).await?;
        let successors = self.switch.undo(&seals).await?;
        let restored = self.check_successors(&successors, heeds_lineage, discard).await?;

        for history in &restored {
            give_up(&self.location, history).await?;
        }
        for cluster in successors.keys() {
            lineage::discard(&self.location, cluster).await?;
            self.switch.delete::<Successor>(cluster).await?;
        }
        let (mut opened, mut failures) = (Vec::new(), Vec::new());
        for (node, found) in self.map.nodes.iter().zip(found) {
            let asked = match found {
                Ok(set) if set.stage() == Stage::Open => continue,
                Ok(set) => {
                    self.ask(node, Some(v1::Seal { stage: Stage::Open.into(), ..set })).await
                }
                Err(error) => Err(error),
            };
            match asked {
                Ok(_) => opened.push(node.node),
                Err(error) => failures.push(format!("{error:#}")),
            }
        }
        ensure!(
            failures.is_empty(),
            "{}. The other nodes are unsealed; run `rowctl backup seal --undo` again when all are up",
            failures.join("; ")
        );
        for id in &seals {
            self.switch.delete::<Seal>(id).await?;
        }
        Ok(opened)
    }

    /// Checks the successors from take-overs and from plain restores alike. Returns those in the lineage.
    async fn check_successors(
        &self,
        taken_over: &BTreeMap<String, Successor>,
        heeds_lineage: bool,
        discard: Option<&str>,
    ) -> anyhow::Result<Vec<History>> {
        let restored = if heeds_lineage {
            successors_of_sealed(&self.location, &self.history).await?
        } else {
            Vec::new()
        };

        let mut nodes: BTreeMap<String, Vec<String>> =
            taken_over.iter().map(|(cluster, it)| (cluster.clone(), it.nodes.clone())).collect();
        for history in &restored {
            // This cluster may have got a successor's machines back.
            let is_foreign = |addr: &&String| self.map.nodes.iter().all(|it| it.addr != **addr);
            let addresses = history.identity.nodes.iter().filter(is_foreign).cloned();
            nodes.entry(cluster_of(&history.name).to_owned()).or_default().extend(addresses);
        }

        check_discarded(&nodes, discard).await?;
        Ok(restored)
    }
}

/// Fails if the nodes have sealed themselves. That seal has no record of a switch, by which it could be finished or undone.
async fn check_not_superseded(map: &v1::ClusterMap) -> anyhow::Result<()> {
    let statuses = admin::statuses(map).await;
    let is_superseded =
        |it: &&v1::StatusReply| it.alarms.iter().any(|alarm| alarm.kind == "superseded");
    let Some(status) = statuses.values().flatten().find(is_superseded) else { return Ok(()) };

    let successor = printable(&status.successor);
    bail!(
        "this cluster has sealed itself, since cluster {successor} was restored in its place. To go back and LOSE all \
         that it has sold, stop it for good, and run `rowctl backup abandon LOCATION {successor}`"
    )
}

/// Fails unless the operator has given every successor up, and stopped it. Takes the nodes' addresses by cluster.
async fn check_discarded(
    successors: &BTreeMap<String, Vec<String>>,
    discard: Option<&str>,
) -> anyhow::Result<()> {
    let others = match successors.len() {
        0 | 1 => "",
        _ => {
            ". There are several successors: stop all, and first give up the later ones with `rowctl backup abandon`"
        }
    };
    for (cluster, nodes) in successors {
        ensure!(
            discard == Some(cluster.as_str()),
            "cluster {cluster} has taken over, so this one stays sealed. To go back and LOSE all that it has sold, \
             stop its nodes, delete their data, and add --discard {cluster}{others}"
        );
        for addr in nodes {
            let connected = timeout(CONNECT_WAIT_MAX, TcpStream::connect(addr)).await;
            ensure!(
                !matches!(connected, Ok(Ok(_))),
                "the successor's node at {addr} still listens, so both clusters would sell: stop all its nodes"
            );
        }
    }
    Ok(())
}

/// Archives all that was acknowledged, and returns where each shard's leader has confirmed its log to end.
async fn catch_up(archiver: &Archiver) -> anyhow::Result<Vec<End>> {
    archiver.catch_up().await?;
    let summary = archiver.summary();
    if let Some(problem) = summary.problem {
        bail!(problem);
    }
    let ends = summary.shards.iter().map(|it| End {
        shard: it.shard,
        index: it.next - 1,
        revision: it.revision,
    });
    Ok(ends.collect())
}

/// Returns true if a consumer that lags at the seal would leave work undone.
pub fn needs_every_change(consumer: &str) -> bool {
    ![WEBHOOK_RETRIES, LISTS_READING].contains(&consumer)
        && !consumer.starts_with(RESTORE_CONSUMER)
        && !is_job_consumer(consumer)
}

/// Returns the revision of each shard, and the number of changes that each consumer lacks up to `targets`, or else up to
/// the ends of the feeds.
async fn lags(
    client: &Client,
    targets: Option<&[u64]>,
    abandoned: &[String],
) -> anyhow::Result<(Vec<u64>, BTreeMap<String, u64>)> {
    let asked = (0..client.shard_count()).map(|shard| client.consumers(ShardId(shard)));
    let found = try_join_all(asked).await.context("list the feed consumers")?;
    let revisions: Vec<u64> = found.iter().map(|it| it.at.revision).collect();
    let mut lags = BTreeMap::new();
    for (consumers, target) in found.into_iter().zip(targets.unwrap_or(&revisions)) {
        for consumer in consumers.value.into_iter().filter(|it| it.position < *target) {
            let name = consumer.name;
            if needs_every_change(&name) && !abandoned.contains(&name) {
                // A consumer that has yet to pass a restore is behind, even if no change is left.
                *lags.entry(name).or_default() +=
                    changes_between(consumer.position, *target).max(1);
            }
        }
    }
    Ok((revisions, lags))
}

/// Waits until the consumers need only a part of `--drain-seconds` for their backlog. One that is slower than the sales
/// reaches any revision in the end, but would prolong the pause.
async fn keep_up(client: &Client, args: &Args) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let (asked, (revisions, _)) = (Instant::now(), lags(client, None, &[]).await?);
        drain(client, Some(&revisions), began, args).await?;
        let allowed = Duration::from_secs(args.drain_seconds);
        if asked.elapsed() <= allowed / BACKLOG_SHARE {
            return Ok(());
        }
        ensure!(began.elapsed() < allowed, "the consumers are too slow: increase --drain-seconds");
    }
}

/// Waits until the consumers have reached `targets`, or else the ends of feeds that stand still.
async fn drain(
    client: &Client,
    targets: Option<&[u64]>,
    began: Instant,
    args: &Args,
) -> anyhow::Result<()> {
    let mut before = Vec::new();
    loop {
        let (revisions, lags) = lags(client, targets, &args.abandon).await?;
        // A consumer of one shard writes to the others, which may have been asked a moment earlier.
        if lags.is_empty() && (targets.is_some() || revisions == before) {
            return Ok(());
        }
        if began.elapsed().as_secs() >= args.drain_seconds {
            ensure!(!lags.is_empty(), "the change feeds are still growing");
            bail!(
                "consumers are behind: {}. Keep the API servers and `rowctl feed` services running, increase \
                 --drain-seconds, or skip a consumer with --abandon NAME. {LEFT_TO_SUCCESSOR}",
                described(&lags)
            );
        }
        before = revisions;
        sleep(POLL).await;
    }
}

/// Fails if the sealed cluster still owes a message. An endpoint may have failed since the first check. Even a
/// consumer's last command can make changes, since it cancels the events whose grace period is over.
async fn check_finished(client: &Client, args: &Args) -> anyhow::Result<()> {
    check_no_lags(&lags(client, None, &args.abandon).await?.1)?;
    check_webhooks(client, args).await
}

pub fn check_no_lags(lags: &BTreeMap<String, u64>) -> anyhow::Result<()> {
    ensure!(
        lags.is_empty(),
        "the cluster was sealed before the consumers had finished ({}): run this again",
        described(lags)
    );
    Ok(())
}

fn described(lags: &BTreeMap<String, u64>) -> String {
    let each = lags.iter().map(|(name, changes)| format!("{name} lacks {changes} changes"));
    each.collect::<Vec<_>>().join(", ")
}

/// Fails if a webhook endpoint lags, unless the operator leaves its messages to the successor.
async fn check_webhooks(client: &Client, args: &Args) -> anyhow::Result<()> {
    if args.abandon.iter().any(|name| name == WEBHOOK_RETRIES) {
        return Ok(());
    }
    let late = late_endpoints(client).await?;
    ensure!(
        late.is_empty(),
        "webhook endpoints of {} have yet to accept messages. Wait for them, or go on with --abandon \
         {WEBHOOK_RETRIES}. {LEFT_TO_SUCCESSOR}",
        late.into_iter().collect::<Vec<_>>().join(", ")
    );
    Ok(())
}

/// Returns the organisations with a webhook endpoint that lags.
async fn late_endpoints(client: &Client) -> anyhow::Result<BTreeSet<String>> {
    let mut late = BTreeSet::new();
    for shard in (0..client.shard_count()).map(ShardId) {
        let mut after = None;
        loop {
            let page = client.organisations_of(shard, after, PAGE_ORGANISATIONS).await?.value;
            let lagging = page
                .items
                .iter()
                .filter(|it| it.webhooks.iter().any(|(_, hook)| !hook.late.is_empty()));
            late.extend(lagging.map(|it| it.id.to_string()));
            after = page.items.last().map(|last| last.id);
            if !page.more || after.is_none() {
                break;
            }
        }
    }
    Ok(late)
}

/// Seals the cluster whose backups and log archive are in `location`.
pub async fn seal(
    context: &Context,
    location: &Path,
    recipients: &RecipientArgs,
    args: &Args,
    yes: bool,
) -> anyhow::Result<Sealed> {
    let sealer = sealer(context, location).await?;
    let warning = format!(
        "cluster {} at {} will stop selling, and once its successor has begun, that is permanent",
        hex::encode(&sealer.map.cluster),
        sealer.endpoints.join(",")
    );
    context.reporter.confirm(&warning, "Seal it?", yes)?;
    let recipients = Recipients::read(recipients)?;
    sealer.seal(&context.connect().await?, recipients, args).await
}

/// Lets a sealed cluster sell again, and returns the nodes that were sealed.
pub async fn undo(
    context: &Context,
    location: &Path,
    discard: Option<&str>,
) -> anyhow::Result<Vec<u64>> {
    sealer(context, location).await?.undo(discard).await
}

async fn sealer(context: &Context, location: &Path) -> anyhow::Result<Sealer> {
    let location = Location::open(location)?;
    Sealer::open(context.endpoints()?, location, context.reporter).await
}
