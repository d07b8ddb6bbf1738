//! A running cluster's place in the lineage of a location.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_client::types::ShardId;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_location::Location;
use rowlock_proto::backup::restores;
use rowlock_proto::v1;
use tokio::time::{sleep, timeout};

use super::records::{self, Records};
use super::superseded::Reading;
use super::{History, Identity, Origin, Stores, cluster_of};
use crate::catalog::Catalog;
use crate::log_archive::{Archive, continuity};
use crate::{origin, time};

pub(super) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(3);
/// Time for a cluster that has just started to elect its leaders.
const LEADERS_WAIT_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Interval at which the manifests are read for a successor, and the nodes asked for changes of the identity.
const REVIEW_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// A store that is down must not hold up the archiver's reports.
const REVIEW_WAIT_MAX: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Backup,
    Archive,
}

/// A running cluster, as far as it answers.
#[derive(Debug)]
pub struct Observed {
    pub cluster: String,
    pub identity: Identity,
    /// Log index and revision by shard; `None` for one without a leader.
    pub shards: Vec<Option<(u64, u64)>>,
    /// Histories whose archives end with other entries than the cluster has at those indexes.
    pub diverged_from: Vec<String>,
}

async fn looks(map: &v1::ClusterMap) -> Vec<v1::LookReply> {
    let replies = join_all(map.nodes.iter().map(|node| admin::look(&node.addr))).await;
    replies.into_iter().flatten().filter(|it| it.cluster == map.cluster).collect()
}

/// Takes the leaders' word, since a node with a wiped disk is no member.
fn stores_of(looks: &[v1::LookReply]) -> Stores {
    let members = looks.iter().flat_map(|it| &it.led).flat_map(|it| &it.members);
    let members: BTreeMap<_, _> = members.map(|it| (it.node, it.incarnation)).collect();
    let nodes = looks.iter().flat_map(|it| &it.record).flat_map(|it| &it.nodes);
    let nodes = nodes.filter(|it| members.contains_key(&it.node));
    let discarded = nodes.flat_map(|it| it.discarded_stores.iter().map(|&store| (it.node, store)));
    Stores::of(discarded.chain(members.clone()))
}

fn accepted_loss(look: &v1::LookReply) -> Option<Timestamp> {
    Some(look.store.as_ref()?.accepted_loss_ms).filter(|&ms| ms > 0).map(time::from_ms)
}

/// Returns the state that the nodes were restored from. Nodes that were added later don't know it.
pub async fn origin_of(map: &v1::ClusterMap) -> Option<Origin> {
    for node in &map.nodes {
        let asked = timeout(ANSWER_WAIT_MAX, async {
            let mut client = admin::backup(&node.addr).await.ok()?;
            client.claim_restore(v1::ClaimRestoreRequest::default()).await.ok()?.into_inner().backup
        });
        if let Ok(Some(it)) = asked.await {
            return Some(Origin {
                is_copy: origin::is_copy(&it),
                cluster: hex::encode(it.cluster),
                moment: time::from_ms(it.began_unix_ms),
            });
        }
    }
    None
}

/// Returns true if an operator has sealed these nodes, which means that the location has all their sales. A cluster that
/// has sealed itself may have sold after its successor's restore, so it must not count: its backups would expire.
pub(crate) fn is_sealed<'a>(statuses: impl IntoIterator<Item = &'a v1::StatusReply>) -> bool {
    let alarms = statuses.into_iter().flat_map(|status| &status.alarms);
    let kinds: Vec<&str> = alarms.map(|alarm| alarm.kind.as_str()).collect();
    kinds.contains(&"sealed") && !kinds.contains(&"superseded")
}

impl Observed {
    pub(super) async fn of(map: &v1::ClusterMap) -> Self {
        let nodes: Vec<_> = map.nodes.iter().map(|node| node.addr.clone()).collect();
        let connecting = admin::client(nodes.clone(), ANSWER_WAIT_MAX);
        let (looks, statuses, client) =
            tokio::join!(looks(map), admin::statuses(map), Box::pin(connecting));
        let ask = async |entry: &v1::ShardEntry| {
            looks.iter().flat_map(|it| &it.led).find(|it| it.shard == entry.shard)?;
            client.as_ref().ok()?.stats(ShardId(entry.shard)).await.ok()
        };
        let stats = join_all(map.shards.iter().map(ask)).await;
        let (cluster, mut stores) = (hex::encode(&map.cluster), stores_of(&looks));
        if stores == Stores::default() {
            // Without a leader, the nodes that have data speak for themselves.
            let has_data = |it: &&v1::LookReply| {
                let status = statuses.get(&it.node).into_iter().flatten();
                status.flat_map(|it| &it.replicas).any(admin::majority::has_begun)
            };
            let is_new = !looks.iter().any(|it| has_data(&it));
            let own = looks.iter().filter(|it| is_new || has_data(it));
            stores =
                Stores::of(own.filter_map(|it| Some((it.node, it.store.as_ref()?.incarnation))));
        }
        let identity = Identity {
            id: stores.id(&cluster),
            first_seen: Timestamp::now(),
            stores,
            nodes,
            is_empty: stats
                .iter()
                .flatten()
                .all(|it| it.value.events + it.value.archived + it.value.venues == 0),
            events: Some(
                stats.iter().flatten().map(|it| it.value.events + it.value.archived).sum(),
            ),
            is_sealed: is_sealed(statuses.values().flatten()),
            accepted_loss: looks.iter().filter_map(accepted_loss).max(),
            ..Identity::default()
        };
        let shards =
            stats.into_iter().map(|it| it.map(|it| (it.at.index, it.at.revision))).collect();
        Self { cluster, identity, shards, diverged_from: Vec::new() }
    }

    async fn compare_archives(&mut self, map: &v1::ClusterMap, catalog: &Catalog) {
        for history in catalog.lineage.candidates(&self.cluster, &self.identity.stores) {
            let Some(archive) = catalog.archives.get(&history.name) else { continue };

            let ends = (0..).zip(archive.covered.iter().copied()).zip(&self.shards);
            let with_leader = ends.filter_map(|(end, position)| position.and(Some(end))).collect();
            if continuity::any_differs(map, with_leader).await {
                self.diverged_from.push(history.name.clone());
            }
        }
    }

    async fn ask_origin(&mut self, map: &v1::ClusterMap) {
        if self.shards.iter().flatten().any(|(_, revision)| restores(*revision) > 0) {
            self.identity.predecessor = origin_of(map).await;
        }
    }

    /// Waits until all shards answer or `is_enough` holds. In the end one shard will do.
    async fn settled(
        map: &v1::ClusterMap,
        is_enough: impl Fn(&Self) -> bool,
    ) -> anyhow::Result<Self> {
        let deadline = Instant::now() + LEADERS_WAIT_MAX;
        loop {
            let (mut seen, is_late) = (Box::pin(Self::of(map)).await, Instant::now() > deadline);
            let answered = seen.shards.iter().flatten().count();
            if answered == seen.shards.len() || is_enough(&seen) || (is_late && answered > 0) {
                seen.ask_origin(map).await;
                return Ok(seen);
            }
            ensure!(!is_late, "no shard has a leader with a majority: see `rowctl doctor`");
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns false if the cluster lacks something that the location had of `history` before it was asked.
    fn continues(&self, history: &History, catalog: &Catalog) -> bool {
        let covered = catalog.archives.get(&history.name).map_or(&[][..], |it| &it.covered);
        let has_saved = self.shards.iter().zip(&history.shards).all(|(now, saved)| {
            now.is_none_or(|(index, revision)| {
                index >= saved.index
                    && revision >= saved.revision
                    && restores(revision) == restores(saved.revision)
            })
        });
        has_saved
            && !self.diverged_from.contains(&history.name)
            && !self.identity.has_lost_writes_of(&history.identity)
            && (history.shards.is_empty() || history.shards.len() == self.shards.len())
            && self
                .shards
                .iter()
                .zip(covered)
                .all(|(now, it)| now.is_none_or(|(index, _)| index >= it.index))
    }

    /// Returns the cluster's history, which may be a new one.
    pub fn history(&self, catalog: &Catalog) -> History {
        let candidates = catalog.lineage.candidates(&self.cluster, &self.identity.stores);
        let mut history =
            match candidates.into_iter().find(|it| self.continues(it, catalog)).cloned() {
                Some(mut known) => {
                    known.identity.update(&self.identity);
                    known
                }
                None => {
                    let new = catalog.lineage.new_history(&self.cluster, self.identity.clone());
                    History { predecessor: catalog.lineage.predecessor_of(&new), ..new }
                }
            };
        history.identity.name = Some(history.name.clone());
        history
    }
}

/// Returns the identity of a cluster, for a backup outside of any location.
pub async fn observe(map: &v1::ClusterMap) -> anyhow::Result<Identity> {
    Ok(Observed::settled(map, |_| false).await?.identity)
}

/// Returns the catalog without segments, and the history of a running cluster. Writes nothing.
pub(crate) async fn identify(
    location: &Location,
    map: &v1::ClusterMap,
    purpose: Purpose,
) -> anyhow::Result<(Catalog, History)> {
    // The location is read first, so that its own cluster can't seem to be behind it.
    let mut catalog = Box::pin(Catalog::without_segments(location)).await?;
    catalog.recover_ends(&hex::encode(&map.cluster), u32::try_from(map.shards.len())?).await?;

    let is_clear = |seen: &Observed| {
        let stores = &seen.identity.stores;
        let candidates = catalog.lineage.candidates(&seen.cluster, stores);
        // An archiver must not wait for a shard that has stopped. A backup needs all shards anyway.
        purpose == Purpose::Archive
            && candidates.first().is_none_or(|it| it.identity.stores.matches(stores).is_some())
    };
    let mut seen = Observed::settled(map, is_clear).await?;
    Box::pin(seen.compare_archives(map, &catalog)).await;

    let history = seen.history(&catalog);
    Ok((catalog, history))
}

/// Returns the name of a running cluster's history. Writes nothing.
pub async fn history_of(location: &Location, map: &v1::ClusterMap) -> anyhow::Result<String> {
    Ok(identify(location, map, Purpose::Archive).await?.1.name)
}

/// A cluster that writes to a location. Its cells are never borrowed across an await.
#[derive(Debug)]
pub struct Member {
    location: Location,
    name: String,
    identity: RefCell<Identity>,
    warning: Option<String>,
    predecessor: Option<String>,
    /// It holds for as long as the location has the same `records`.
    reading: RefCell<Reading>,
    /// The records as they were read last.
    records: RefCell<Records>,
    reviewed: Cell<Instant>,
}

impl Member {
    /// Finds the cluster's history, and seals its nodes if it has a successor. For an archive, also records the history.
    pub async fn join(
        location: &Location,
        map: &v1::ClusterMap,
        purpose: Purpose,
    ) -> anyhow::Result<Self> {
        let (catalog, history) = identify(location, map, purpose).await?;

        // A successor may have been abandoned during the wait for the cluster's leaders.
        let mut reading = Reading::of(&catalog, &history);
        if reading.successor.is_some() {
            reading = Reading::of(&Box::pin(Catalog::of_backups(location)).await?, &history);
        }
        Box::pin(reading.report(map, location)).await;

        let cluster = cluster_of(&history.name);
        let candidates = catalog.lineage.candidates(cluster, &history.identity.stores);
        let follows_loss = candidates
            .first()
            .is_some_and(|last| history.identity.has_lost_writes_of(&last.identity));
        let is_new_bootstrap = !follows_loss
            && catalog.lineage.get(&history.name).is_none()
            && history.identity.predecessor.is_none();
        if purpose == Purpose::Archive && is_new_bootstrap && catalog.archives.contains_key(cluster)
        {
            let own = candidates.iter().find_map(|it| catalog.archives.get(&it.name));
            report_lost_writes(map, location, own.unwrap_or(&catalog.archives[cluster])).await;
            bail!(
                "{location} belongs to an earlier cluster with the same id, whose data this one lacks. Restore it into \
                 a new cluster, or begin a separate history with `rowctl backup create {location}`"
            );
        }
        let member = Self {
            location: location.clone(),
            warning: warning(&catalog, &history, reading.successor.as_deref()),
            reading: RefCell::new(reading),
            predecessor: history.predecessor,
            name: history.name,
            identity: RefCell::new(history.identity),
            records: RefCell::default(),
            reviewed: Cell::new(Instant::now()),
        };
        if purpose == Purpose::Archive {
            member.warning.iter().for_each(|warning| tracing::warn!("{warning}"));
            member.watch(map).await;
        }
        Ok(member)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn identity(&self) -> Identity {
        self.identity.borrow().clone()
    }

    /// Has the next review record the archiver's interval, so that a restore watches the archive for long enough.
    pub fn set_archive_interval(&self, interval: Duration) {
        self.identity.borrow_mut().archive_interval_s =
            Some(interval.as_secs()).filter(|&it| it > 1);
    }

    /// Returns the reason why this may be the wrong cluster to save.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// Fails if the node at `addr` knows of a later loss, or has a new store while the leaders belong to another history.
    pub async fn check(&self, addr: &str, map: &v1::ClusterMap) -> anyhow::Result<()> {
        let Ok(look) = admin::look(addr).await else { return Ok(()) };
        ensure!(
            accepted_loss(&look) <= self.identity.borrow().accepted_loss,
            "an operator has accepted a loss, so the log no longer continues the archive. The next start begins a new history"
        );

        let own = Stores::of(look.store.iter().map(|store| (look.node, store.incarnation)));
        if self.identity.borrow().stores.matches(&own) != Some(false) {
            return Ok(());
        }
        let stores = stores_of(&looks(map).await);
        ensure!(
            self.identity.borrow().stores.matches(&stores) != Some(false),
            "the nodes were bootstrapped again, and {} belongs to an earlier cluster with the same id. Restore it into \
             a new cluster",
            self.location
        );
        // The node was repaired. If it survives alone, the record must know its new store.
        let repaired = Identity { stores, ..self.identity() };
        self.identity.borrow_mut().update(&repaired);
        Ok(())
    }

    /// Looks for a successor, and keeps the record up to date. Writes only after a change.
    pub async fn watch(&self, map: &v1::ClusterMap) {
        let reviewed = timeout(REVIEW_WAIT_MAX, Box::pin(self.review(map))).await;
        if let Err(error) = reviewed.context("timed out").flatten() {
            tracing::warn!(error = format!("{error:#}"), "could not update the lineage");
        }
    }

    async fn review(&self, map: &v1::ClusterMap) -> anyhow::Result<()> {
        let (mut identity, records) = (self.identity(), Records::read(&self.location).await?);
        // A restore may be a take-over. The identity must then record the seal, whose own record is pruned with the log.
        let is_due = self.reviewed.get().elapsed() > REVIEW_INTERVAL
            || self.records.borrow().restores != records.restores;
        if is_due || identity.is_empty {
            let mut seen = Observed::of(map).await;
            // The nodes log that call for audits, so it is not repeated without need.
            if identity.predecessor.is_none() {
                seen.ask_origin(map).await;
            }
            let seen = seen.identity;
            if identity.stores.matches(&seen.stores) != Some(false) {
                identity.update(&seen);
                self.identity.replace(identity.clone());
            }
        }
        // Merged, so that two archivers don't overwrite each other in turn.
        let stored = records.identities.get(&self.name).cloned();
        let mut merged = stored.clone().unwrap_or_else(|| identity.clone());
        merged.update(&Identity { nodes: Vec::new(), ..identity.clone() });
        if is_due {
            merged.update(&identity);
        }
        let has_changed = *self.records.borrow() != records;
        if is_due || has_changed {
            let reading = Reading::of(&Catalog::of_backups(&self.location).await?, &self.history());
            if let Some(successor) = reading.successor.as_ref().filter(|_| !identity.is_sealed) {
                tracing::error!("{}", superseded(successor));
            }
            self.reading.replace(reading);
            self.records.replace(records);
            self.reviewed.set(Instant::now());
        }

        // The nodes hear only of what was just read, so a location that is away neither seals nor lifts a seal.
        let reading = self.reading.borrow().clone();
        Box::pin(reading.report(map, &self.location)).await;

        if stored.as_ref() != Some(&merged) {
            records::put(&self.location, &self.name, &merged).await?;
        }
        Ok(())
    }

    fn history(&self) -> History {
        let (name, predecessor) = (self.name.clone(), self.predecessor.clone());
        History { name, identity: self.identity(), predecessor, ..History::default() }
    }
}

/// Tells all nodes that they lack archived entries. That replaces the report which an old copy brings along, and lasts
/// until an archiver accepts the cluster.
async fn report_lost_writes(map: &v1::ClusterMap, location: &Location, archive: &Archive) {
    let covered_unix_ms = archive.covered.iter().map(|end| end.until_ms).min().unwrap_or(0);
    // The start fails as well, since no archiver accepts the cluster.
    let tasks = [task::CONTINUITY, task::START]
        .map(|name| v1::BackupTask { name: name.to_owned(), is_failing: true });
    let report = v1::ArchiveReport {
        location: location.to_string(),
        // The logs stay pinned, since their entries are the evidence that the histories differ.
        archived: vec![0; map.shards.len()],
        covered_unix_ms,
        is_broken: true,
        restorable_unix_ms: Some(covered_unix_ms),
        tasks: tasks.into(),
    };

    let tell = async |addr| admin::log_archive(addr).await.ok()?.report(report.clone()).await.ok();
    join_all(map.nodes.iter().map(|node| timeout(ANSWER_WAIT_MAX, tell(&node.addr)))).await;
}

fn superseded(successor: &str) -> String {
    format!(
        "cluster {successor} was restored in place of this one, which is therefore sealed. To sell here again, stop \
         that one for good, and run `rowctl backup abandon LOCATION {successor}`"
    )
}

fn warning(catalog: &Catalog, history: &History, successor: Option<&str>) -> Option<String> {
    let (History { name, identity, .. }, location) = (history, &catalog.location);
    let mut others =
        catalog.lineage.histories.iter().filter(|it| it.name != *name && !it.is_abandoned);
    let real = others.rfind(|it| !it.identity.is_empty && !it.shards.is_empty()).map(|it| &it.name);
    let is_new = catalog.lineage.get(name).is_none() && identity.predecessor.is_none();
    let possible_successor = super::superseded::successor(catalog, name);
    Some(match (successor, real) {
        _ if identity.is_sealed => {
            "this cluster is sealed, and sells nothing: back up its successor instead".to_owned()
        }
        (Some(successor), _) => superseded(successor),
        _ if history.is_abandoned => format!(
            "this cluster is abandoned in {location}, so its backups are neither chosen nor protected: see `rowctl \
             backup abandon --undo`"
        ),
        (None, Some(real)) if identity.is_empty => format!(
            "this cluster is empty, and {location} has the data of cluster {real}. If the disks were lost, restore that \
             into a new cluster. This one is kept apart as {name}"
        ),
        (None, Some(real)) if is_new => format!(
            "this cluster does not continue cluster {real} in {location}, and is kept apart as {name}"
        ),
        (None, _) => {
            let other = possible_successor?;
            format!(
                "cluster {other} was restored from the backups of this one, and both may sell the same seats. Stop one \
                 of them. If that one was a trial, run `rowctl backup abandon {location} {other}`"
            )
        }
    })
}
