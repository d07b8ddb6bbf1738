//! "A lost majority" of docs/operate/disasters.md.
//!
//! A survivor may lack acknowledged writes, which would leave little to check. So a minority is lost first, and each
//! shard sells once more: all other replicas then have every acknowledged write. The next node is lost in mid-sale.
//!
//! The survivor's last changes are in no feed, so this comes after the workloads' end, and has buyers of its own. The
//! restored backup reads no lost disk. Further backups add those of the minority, as survivors that lag.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::try_join_all;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::recovery::Line;
use rowlock_proto::EventId;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::sleep;

use super::{Operator, STEP_MAX, Site, buy, found, open, paid, succeeded};
use crate::admin;
use crate::nemesis::{Error, Targets};
use crate::recovery::restore::DONE_ALREADY;
use crate::recovery::tool::Rowctl;
use crate::supervisor::Cluster;

const SALT: u64 = 0x6d61_6a6f_7269_7479;
const SEATS: u32 = 400;
const SALE_MS: std::ops::Range<u64> = 200..1_000;

/// Paid bookings by event.
type Sales = BTreeMap<EventId, BTreeSet<String>>;

/// The last entry of a shard in a backup. Later entries compare as greater.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize)]
struct End {
    shard: u32,
    term: u64,
    index: u64,
}

/// Loses a majority, restores the rest into a new cluster, and records the sales of `events` and of its own in both.
pub async fn lose(cluster: &mut Cluster, site: &Site, events: &[EventId], seed: u64) -> Targets {
    let mut operator = Operator::new(site, seed ^ SALT);
    let mut sales = Sales::new();
    for &event in events {
        sales.insert(event, paid(&site.clients[0], event).await?);
    }
    let lost = operator.lose_in_mid_sale(cluster, &mut sales).await?;

    let at_old = Rowctl::of(cluster)?;
    let location = cluster.layout().data.join("survivor").display().to_string();
    let mut stopped = Vec::new();
    for node in cluster.ids() {
        if !lost.contains(&node) && operator.random.random() {
            cluster.kill(node).await?;
            stopped.push(node_data(cluster, node)?);
        }
    }
    let mut create = vec!["backup", "create", "--from-survivor", "--add", &location];
    create.extend(stopped.iter().map(String::as_str));
    let created = succeeded(at_old.run_interrupted(&create, &mut operator.random).await)?;
    succeeded(at_old.run(&["backup", "verify", &location]).await)?;
    for node in cluster.ids() {
        cluster.kill(node).await?;
    }
    check_ranking(cluster, &at_old, &lost, &ends(&created)?).await?;

    let new = operator.start_successor(cluster).await?;
    let (at_new, restore) = (at_old.at(&new), ["backup", "restore", "--yes", &location]);
    let restored = at_new.run_interrupted(&restore, &mut operator.random).await;
    if !restored.as_ref().is_ok_and(|exit| exit.stderr.contains(DONE_ALREADY)) {
        succeeded(restored)?;
    }
    succeeded(at_new.run(&["verify"]).await)?;
    let client = new.client(0).await?;
    for (event, acknowledged) in sales {
        let restored = paid(&client, event).await?;
        site.record.append(|_| Line::Survived { event: event.to_string(), acknowledged, restored });
    }
    operator.expect_sales_to(&client, "after the restore of a survivor").await;
    cluster.give_way_to(new).await?;
    fs::remove_dir_all(location)?;
    Ok(lost)
}

fn node_data(cluster: &mut Cluster, node: u64) -> Result<String, Error> {
    Ok(format!("--node-data={}", cluster.disk(node)?.data().display()))
}

fn ends(created: &Value) -> Result<Vec<End>, Error> {
    serde_json::from_value(created["shards"].clone()).map_err(found)
}

/// Fails if more survivors, listed first or last, make a backup end before `expected`. The nodes that were lost first
/// lag: by a term in the shards that they led, and within the term in the others.
async fn check_ranking(
    cluster: &mut Cluster,
    rowctl: &Rowctl,
    lost: &[u64],
    expected: &[End],
) -> Result<(), Error> {
    let location = cluster.layout().data.join("lagging").display().to_string();
    let mut nodes = cluster.ids();
    nodes.retain(|node| !lost.contains(node));
    nodes.extend_from_slice(&lost[1..]);
    for _ in 0..2 {
        nodes.reverse();
        let dirs =
            nodes.iter().map(|&node| node_data(cluster, node)).collect::<Result<Vec<_>, _>>()?;
        let mut create = vec!["backup", "create", "--from-survivor", &location];
        create.extend(dirs.iter().map(String::as_str));
        let saved = ends(&succeeded(rowctl.run(&create).await)?)?;
        if let Some((end, best)) = saved.iter().zip(expected).find(|(end, best)| end < best) {
            let what = format!("the backup of nodes {nodes:?} has {end:?}, but one has {best:?}");
            return Err(found(what));
        }
        fs::remove_dir_all(&location)?;
    }
    Ok(())
}

impl Operator<'_> {
    /// Loses a majority of the first shard's nodes, and returns them with the last one lost in front. Adds the sales
    /// that were acknowledged meanwhile.
    async fn lose_in_mid_sale(&mut self, cluster: &mut Cluster, sales: &mut Sales) -> Targets {
        let places = admin::moved(&cluster.direct_addresses(), 0, STEP_MAX).await.map_err(found)?;
        let mut lost = Vec::from_iter(places.led[&0].nodes.iter().copied());
        lost.shuffle(&mut self.random);
        lost.truncate(lost.len() / 2 + 1);
        for &node in &lost[1..] {
            cluster.kill(node).await?;
        }
        let client = &self.site.clients[0];
        let (events, sales) = (self.events(client), Mutex::new(sales));
        let sell = async |event, seats: std::ops::Range<u32>| {
            for seat in seats {
                let booking = buy(client, event, seat).await.map_err(found)?;
                lock(&sales).entry(event).or_default().insert(booking.to_string());
            }
            Ok::<(), Error>(())
        };
        for &event in &events {
            open(client, event, SEATS).await.map_err(found)?;
            sell(event, 0..1).await?;
        }
        let lasts = Duration::from_millis(self.random.random_range(SALE_MS));
        tokio::select! {
            sold = try_join_all(events.iter().map(|&it| sell(it, 1..SEATS))) => drop(sold?),
            () = sleep(lasts) => {}
        }
        cluster.kill(lost[0]).await?;
        Ok(lost)
    }
}
