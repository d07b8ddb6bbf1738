//! The end of a history: a restore looks whether it still runs and records its successor, or an operator gives it up.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{bail, ensure};
use futures_util::future::join_all;
use jiff::{SignedDuration, Timestamp};
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::diagnosis::succession::Succession;
use rowlock_cluster_base::context::Context;
use rowlock_location::Location;
use rowlock_proto::v1;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::member::Observed;
use super::{Abandoned, History, Restore, Stores, cluster_of, member, records, superseded};
use crate::catalog::{self, Catalog};
use crate::log_archive::Archive;
use crate::source::ShardEnd;
use crate::switch::Switch;
use crate::{Manifest, time};

/// An archive whose end is older is not watched. It allows for a clock that is wrong.
const RECENT: SignedDuration = SignedDuration::from_mins(5);
/// More than two intervals of an archiver with the default settings.
const GROWTH_WAIT: Duration = Duration::from_millis(2_500);
/// The limit of `rowctl backup archive --every`.
const INTERVAL_MAX_S: u64 = 120;
/// A slower archiver that is this late has stopped.
const LATE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(250);
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(1);

/// Returns the facts in a location that forbid starting `cluster`. Fails if a record that can't be read may be one.
///
/// Only the nodes could say which history with that id is theirs, so a successor of any counts.
pub fn succession_of(catalog: &Catalog, cluster: &str) -> anyhow::Result<Succession> {
    let histories = &catalog.lineage.histories;
    let own: Vec<&History> =
        histories.iter().filter(|it| cluster_of(&it.name) == cluster).collect();

    let mut successors = own.iter().filter_map(|it| superseded::successor(catalog, &it.name));
    let successor = successors.find(|name| cluster_of(name) != cluster);
    let is_sealed = own.last().is_some_and(|it| it.identity.is_sealed);
    let abandoned_as = own.last().filter(|it| it.is_abandoned).map(|it| printable(&it.name));
    if successor.is_none()
        && !is_sealed
        && abandoned_as.is_none()
        && let Some(problem) = catalog.lineage.problems.first()
    {
        bail!("{problem}");
    }

    Ok(Succession {
        successor: successor.map(|name| printable(&name)),
        is_sealed,
        is_unknown: own.is_empty(),
        abandoned_as,
        abandoned: catalog.lineage.abandoned.clone(),
    })
}

/// Returns the successors that keep the sealed history `name` from selling again. Fails if it is abandoned itself.
pub(crate) async fn successors_of_sealed(
    location: &Location,
    name: &str,
) -> anyhow::Result<Vec<History>> {
    let catalog = Box::pin(Catalog::of_backups(location)).await?;
    let Some(own) = catalog.lineage.get(name) else { return Ok(Vec::new()) };

    ensure!(
        !own.is_abandoned,
        "this cluster is abandoned, so it stays sealed: another may sell in its place. To use it again, stop the \
         other for good, and run `rowctl backup abandon --undo {location} {name}`"
    );
    Ok(superseded::successors(&catalog, own).into_iter().cloned().collect())
}

/// Returns true if the history `name` has a complete seal, and no cluster has taken its place.
pub async fn awaits_take_over(catalog: &Catalog, name: &str) -> bool {
    let Ok(switch) = Switch::of(&catalog.location, name) else { return false };
    let Ok(records) = switch.read().await else { return false };

    records.complete_seal().is_some()
        && records.successors.is_empty()
        && superseded::successor(catalog, name).is_none()
}

/// Opens `place`, or the location around it if it is one backup's folder.
fn location_of(place: &Path) -> anyhow::Result<Location> {
    // A link such as `latest` may lead to that folder.
    let name =
        rowlock_location::name_of(&place.canonicalize().unwrap_or_else(|_| place.to_owned()))?;
    Location::open(parent_of_backup(&name).map_or(place, Path::new))
}

/// Returns the location around `name`, if that is one backup's folder.
pub(super) fn parent_of_backup(name: &str) -> Option<&str> {
    let (parent, last) = name.rsplit_once('/')?;
    catalog::time_of(last).map(|_| parent)
}

/// Reads the location around `place`, or else `place` alone: the parent of a backup's folder need not be readable.
pub(super) async fn catalog_around(place: &Path) -> anyhow::Result<Catalog> {
    if let Ok(location) = location_of(place)
        && let Ok(catalog) = Box::pin(Catalog::without_segments(&location)).await
    {
        return Ok(catalog);
    }
    Box::pin(Catalog::without_segments(&Location::open(place)?)).await
}

pub(super) fn history_of<'a>(catalog: &'a Catalog, chosen: &Manifest) -> Option<&'a History> {
    match catalog.backups.iter().find(|it| it.manifest == *chosen) {
        Some(backup) => catalog.lineage.get(&backup.history),
        // It was pruned meanwhile, or is from another place.
        None => {
            let stores =
                chosen.lineage.as_ref().map_or_else(Stores::default, |it| it.stores.clone());
            catalog.lineage.candidates(&chosen.cluster, &stores).first().copied()
        }
    }
}

/// Describes the signs that the cluster of the backup, or a relative of it, still runs. Writes nothing.
///
/// `ignored` are addresses that the operator knows to have another use by now.
pub async fn still_runs(
    place: &Path,
    chosen: &Manifest,
    new: Option<&v1::ClusterMap>,
    ignored: &[String],
) -> anyhow::Result<Option<String>> {
    let catalog = Box::pin(catalog_around(place)).await?;
    Ok(Box::pin(still_runs_in(&catalog, chosen, new, ignored)).await)
}

/// Like [`still_runs`], for a location that was read already.
pub async fn still_runs_in(
    catalog: &Catalog,
    chosen: &Manifest,
    new: Option<&v1::ClusterMap>,
    ignored: &[String],
) -> Option<String> {
    let (lineage, own) = (&catalog.lineage, history_of(catalog, chosen)?);
    let related = lineage.histories.iter().filter(|it| lineage.root(it) == lineage.root(own));
    let look = async |history: &History| {
        let is_chosen = history.name == own.name;
        if !is_chosen && (history.is_abandoned || history.is_copy()) {
            return None;
        }

        // The location may be outdated: a seal can be undone, and a replaced cluster can be switched on again.
        let has_ended = history.identity.is_sealed
            || (!is_chosen && catalog.state(history) < super::State::Branch);

        // If the restore is repeated, the new cluster's own archive may grow.
        let is_new = new.is_some_and(|map| hex::encode(&map.cluster) == cluster_of(&history.name));
        let evidence = match answers(history, has_ended, new, ignored).await {
            Some(evidence) => evidence,
            None if is_new || has_ended => return None,
            None => grows(catalog, history).await?,
        };
        Some(format!("cluster {} is still running: {evidence}", history.name))
    };
    let found: Vec<_> = join_all(related.map(look)).await.into_iter().flatten().collect();
    (!found.is_empty()).then(|| {
        format!(
            "{}. Both clusters would sell the same seats, and the new one lacks the later sales. Stop all nodes of the \
             old one first, or use --take-over. To try a restore, use `rowctl cluster init --restore --rehearsal` or \
             `rowctl playground --restore`",
            found.join("; ")
        )
    })
}

/// Asks the history's nodes. An idle cluster shows no other sign of life, and neither does one without an archiver.
///
/// A node counts even without a leader, since the cluster sells again as soon as a majority is back.
///
/// If the location says that the history `has_ended`, only a node that proves the opposite counts. Its addresses may
/// have any other use by now, and its nodes may well run under a seal.
async fn answers(
    history: &History,
    has_ended: bool,
    new: Option<&v1::ClusterMap>,
    ignored: &[String],
) -> Option<String> {
    let ask = async |addr: &String| {
        let connection = timeout(CONNECT_WAIT_MAX, TcpStream::connect(addr)).await.ok()?.ok()?;
        // A node waits for its caller, while a proxy in front of a stopped one hangs up.
        let first_bytes = timeout(CONNECT_WAIT_MAX, connection.peek(&mut [0])).await;
        let has_hung_up = matches!(first_bytes, Ok(Ok(0) | Err(_)));
        drop(connection);

        // The old nodes refuse the certificate of a new CA.
        let Ok(status) = admin::status(addr).await else {
            let evidence = format!("its node's address {addr} accepts connections");
            return (!has_ended && !has_hung_up && !ignored.contains(addr)).then_some(evidence);
        };
        let store = admin::look(addr).await.ok().and_then(|it| it.store);
        let stores = Stores::of(store.map(|it| (status.node, it.incarnation)));
        let is_own = hex::encode(&status.cluster) == cluster_of(&history.name)
            && history.identity.stores.matches(&stores) != Some(false);
        let is_sealed = member::is_sealed([&status])
            || (has_ended && status.alarms.iter().any(|it| it.kind == "superseded"));
        (is_own && !is_sealed).then(|| format!("its node at {addr} answers"))
    };
    let is_reused =
        |addr: &String| new.is_some_and(|map| map.nodes.iter().any(|it| it.addr == *addr));
    let asked = history.identity.nodes.iter().filter(|addr| !is_reused(addr)).map(ask);
    join_all(asked).await.into_iter().flatten().next()
}

/// Returns how long to watch an archive whose end is `age` old.
fn growth_wait(interval_s: Option<u64>, age: SignedDuration) -> Duration {
    let two_intervals = Duration::from_secs(2 * interval_s.unwrap_or(0).min(INTERVAL_MAX_S));
    let is_late = age.is_positive() && age.unsigned_abs() > two_intervals + LATE;
    if is_late { GROWTH_WAIT } else { GROWTH_WAIT.max(two_intervals) }
}

pub async fn grows(catalog: &Catalog, history: &History) -> Option<String> {
    // In a shared folder, `covered` is that of the later history.
    let own =
        catalog.archives.get(&history.name).filter(|_| catalog.sharing(&history.name).is_empty());
    let before = own?.end_ms();
    let age = Timestamp::now().duration_since(time::from_ms(before));
    let is_recent = age < RECENT;

    let wait = growth_wait(history.identity.archive_interval_s, age);
    if wait > GROWTH_WAIT {
        tracing::warn!(
            "watching the log archive of cluster {} for up to {} s, to see whether it still runs",
            history.name,
            wait.as_secs()
        );
    }

    let deadline = Instant::now() + wait;
    while is_recent && Instant::now() < deadline {
        sleep(POLL).await;
        if Archive::covered_only(&catalog.location, &history.name).await.ok()?.end_ms() > before {
            return Some("its log archive grows".to_owned());
        }
    }
    None
}

/// Records that the cluster of `map` takes the place of the one in `chosen`, which seals itself when it reads that. The
/// new cluster needs no leaders yet. With `is_repeated`, a record that exists stays as it is.
///
/// Returns false for a single backup, which is no location that a cluster reads.
pub async fn record_restore(
    place: &Path,
    chosen: &Manifest,
    ends: &[ShardEnd],
    map: &v1::ClusterMap,
    is_repeated: bool,
) -> anyhow::Result<bool> {
    let catalog = Box::pin(Catalog::without_segments(&location_of(place)?)).await?;
    if catalog.archives.is_empty() && catalog.backups.iter().all(|it| it.name == ".") {
        return Ok(false);
    }

    let lineage = &catalog.lineage;
    let new = Box::pin(Observed::of(map)).await.history(&catalog);
    let has_record = lineage.get(&new.name).is_some_and(|it| it.restore.is_some());
    if new.restore.is_some() || (is_repeated && has_record) {
        return Ok(true);
    }

    // Of two restores, the later one seals the other. So this computer's clock must not make the new one the earlier.
    let latest = lineage.histories.iter().filter_map(|it| Some(it.restore.as_ref()?.at)).max();
    let at = Timestamp::now().max(latest.unwrap_or_default() + SignedDuration::from_millis(1));

    let predecessor = history_of(&catalog, chosen).map_or(chosen.history(), |it| it.name.as_str());
    let record = Restore {
        id: new.identity.id,
        predecessor: predecessor.to_owned(),
        at,
        is_fork: ends.iter().any(|end| end.left_behind > 0),
        nodes: new.identity.nodes,
    };
    records::put(&catalog.location, &new.name, &record).await?;
    Ok(true)
}

/// Lifts the seals that abandoned histories have caused, in the context's cluster if it has one, and in the relatives of
/// the history `name`. Returns the addresses of the nodes that had one.
pub async fn lift_seals(
    place: &Path,
    name: &str,
    context: &Context,
) -> anyhow::Result<Vec<String>> {
    let catalog = Box::pin(Catalog::of_backups(&Location::open(place)?)).await?;
    let lineage = &catalog.lineage;
    if let Some(problem) = lineage.problems.first() {
        bail!("{problem}");
    }

    let root = lineage.get(name).map(|it| lineage.root(it));
    let relatives = lineage.histories.iter().filter(|it| Some(lineage.root(it)) == root);
    let mut nodes: BTreeSet<String> = relatives.flat_map(|it| it.identity.nodes.clone()).collect();
    let endpoints = context.endpoints().unwrap_or_default();
    if let Ok(Ok(map)) = timeout(member::ANSWER_WAIT_MAX, admin::map(&endpoints)).await {
        nodes.extend(map.nodes.into_iter().map(|node| node.addr));
    }
    Ok(Box::pin(superseded::lift_all(&catalog, &nodes)).await)
}

/// Gives a history up, or takes that back. Returns its name.
pub async fn abandon(
    place: &Path,
    wanted: &str,
    undo: bool,
    confirm: impl FnOnce(&str) -> anyhow::Result<()>,
) -> anyhow::Result<String> {
    let (location, wanted) = (Location::open(place)?, wanted.to_ascii_lowercase());
    let catalog = Catalog::without_segments(&location).await?;
    let all = &catalog.lineage.histories;
    let found: Vec<_> =
        all.iter().filter(|it| !wanted.is_empty() && it.starts_with(&wanted)).collect();
    let history = match (catalog.lineage.get(&wanted), &found[..]) {
        (Some(history), _) | (None, &[history]) => history,
        (None, []) => {
            bail!("{location} has no history {wanted:?}: `rowctl backup list` shows them")
        }
        (None, _) => bail!(
            "several histories begin with {wanted}: give the whole name from `rowctl backup list`"
        ),
    };
    let name = &history.name;
    if undo {
        let root = catalog.lineage.root(history);
        let is_rival = |it: &&History| {
            history.is_abandoned && it.name != *name && catalog.lineage.root(it) == root
        };
        let signs = join_all(all.iter().filter(is_rival).map(may_sell)).await;
        let running = signs.into_iter().flatten().next().map(|sign| {
            format!("{sign}. Stop it before you start {name}, or both sell the same seats")
        });
        let is_successor =
            history.is_abandoned && history.predecessor.is_some() && !history.is_copy();
        let sealing = is_successor.then(|| {
            format!("the cluster that {name} has replaced will seal itself, and sell nothing")
        });

        let warnings: Vec<String> = sealing.into_iter().chain(running).collect();
        if !warnings.is_empty() {
            confirm(&warnings.join(". Besides, "))?;
        }

        records::delete::<Abandoned>(&location, name).await?;
        return Ok(name.clone());
    }
    let has_backup = |it: &History| catalog.newest_of(&it.name).is_some();
    let remains = |it: &History| {
        it.name != *name
            && !it.is_abandoned
            && has_backup(it)
            && (history.identity.is_empty || !it.identity.is_empty)
    };
    ensure!(
        !has_backup(history) || all.iter().any(remains),
        "{name} has the only backups with data in {location}, so it can't be abandoned: back up the cluster that replaces it \
         first, with `rowctl backup create` and that cluster's --context. If that one is stopped, start only its nodes \
         for this, with `systemctl`"
    );

    let running = Box::pin(may_sell(history)).await.map(|sign| {
        format!(
            ". Besides, {sign}. Abandoning does not stop it, but lets its predecessor sell again, and both would sell \
             the same seats: stop it first"
        )
    });
    confirm(&format!(
        "restores will pass over {name}, and `rowctl backup prune` may delete all its backups{}",
        running.unwrap_or_default()
    ))?;
    give_up(&location, history).await?;
    Ok(name.clone())
}

/// Describes a sign that the cluster of `history` runs without a seal.
async fn may_sell(history: &History) -> Option<String> {
    let evidence = Box::pin(answers(history, history.identity.is_sealed, None, &[])).await?;
    Some(format!("cluster {} seems to be running: {evidence}", history.name))
}

/// Gives up the successor `cluster`, whose take-over is undone.
pub async fn discard(location: &Location, cluster: &str) -> anyhow::Result<()> {
    let lineage = Catalog::of_backups(location).await?.lineage;
    let Some(history) = lineage.histories.iter().rfind(|it| cluster_of(&it.name) == cluster) else {
        return Ok(());
    };
    give_up(location, history).await
}

pub(crate) async fn give_up(location: &Location, history: &History) -> anyhow::Result<()> {
    records::put(location, &history.name, &Abandoned { at: Timestamp::now().max(history.began()) })
        .await
}
