//! "A lost majority" of docs/operate/disasters.md.
//!
//! A survivor may lack acknowledged writes, which would leave little to check. So a minority is lost first, and each
//! shard sells once more: all other replicas then have every acknowledged write. The next node is lost in mid-sale.
//!
//! The survivor's last changes are in no feed, so this comes after the workloads' end, and has buyers of its own. The
//! lost disks are never read, but stay for the study of a failed run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::try_join_all;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rowlock_client::Client;
use rowlock_client::types::BookingState;
use rowlock_proto::EventId;
use tokio::time::{Instant, sleep};

use super::{Operator, STEP_MAX, Site, buy, found, open, succeeded};
use crate::checker::recovery::Line;
use crate::real::admin;
use crate::real::nemesis::{Error, Targets};
use crate::real::recovery::restore::DONE_ALREADY;
use crate::real::recovery::tool::Rowctl;
use crate::real::supervisor::Cluster;
use crate::sync::lock;
use crate::workload::retry::insist;

const SALT: u64 = 0x6d61_6a6f_7269_7479;
const SEATS: u32 = 400;
const SALE_MS: std::ops::Range<u64> = 200..1_000;

/// Paid bookings by event.
type Sales = BTreeMap<EventId, BTreeSet<String>>;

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
            stopped.push(format!("--node-data={}", cluster.disk(node)?.data().display()));
        }
    }
    let mut create = vec!["backup", "create", "--from-survivor", "--add", &location];
    create.extend(stopped.iter().map(String::as_str));
    succeeded(at_old.run_interrupted(&create, &mut operator.random).await)?;
    succeeded(at_old.run(&["backup", "verify", &location]).await)?;
    for node in cluster.ids() {
        cluster.kill(node).await?;
    }

    let new = operator.start_successor(cluster).await?;
    let (at_new, restore) = (at_old.at(&new), ["backup", "restore", &location]);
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

impl Operator<'_> {
    /// Loses a majority of the first shard's nodes. Adds the sales that were acknowledged meanwhile.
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

async fn paid(client: &Client, event: EventId) -> Result<BTreeSet<String>, Error> {
    let all = insist(Instant::now() + STEP_MAX, || client.all_bookings(event)).await;
    let all = all.map_err(|error| found(format!("read the bookings of event {event}: {error}")))?;
    let paid = all.iter().filter(|it| it.state == BookingState::Confirmed);
    Ok(paid.map(|it| it.id.to_string()).collect())
}
