//! A node loses synced writes, at the one moment at which that can sell a seat twice.
//!
//! ```text
//! laggards   stopped ..................... started ---------------------------
//! victim     ------ a seat is sold, killed, started without that sale, twice --> repaired
//! witnesses  ------ a seat is sold, killed ........................ started --
//!                                           the seat is asked for again
//! ```
//!
//! The laggards and the victim are a majority in which nobody has the sale. So the victim must take no part, and the
//! shard must wait for a witness.

use std::time::Duration;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rowlock_client::Client;
use rowlock_jepsen_workload::stage;
use rowlock_proto::{BookingId, EventId, ShardId, UserId};
use tokio::time::sleep;

use super::{Operator, Site, buy, buy_as, found, open, paid, repair};
use crate::nemesis::loss::{Folder, Loss};
use crate::nemesis::refusal::{Refusal, await_refusal};
use crate::nemesis::{Aim, Error, Targets};
use crate::supervisor::Cluster;

const SEAT: u32 = 0;
/// Longest time for the victim to start and meet a peer, even on a busy machine.
const REFUSE_MAX: Duration = Duration::from_secs(30);
/// A first start that changed the store could make the second one accept it.
const STARTS: usize = 2;

/// Plays the schedule on one shard, and has the victim repaired.
pub(in crate::nemesis) async fn lose(
    cluster: &mut Cluster,
    site: &Site,
    aim: &Aim,
    loss: Loss,
) -> Targets {
    let Operator { mut random, .. } = Operator::new(site, aim.pick);
    let shard = random.random_range(0..cluster.shards());
    let places = repair::await_peers(cluster).await?;
    let mut voters = Vec::from_iter(places.led[&shard].nodes.iter().copied());
    voters.shuffle(&mut random);
    let (laggards, majority) = voters.split_at(voters.len() / 2);
    let victim = majority[0];

    let client = &site.clients[0];
    let event = stage::id_in(client, ShardId(shard), || random.random());
    open(client, event, 1).await.map_err(found)?;

    // The restart moves all earlier writes into tables, and lets the laggards meet a later store than the copy.
    let copy = cluster.layout().data.join("node-copy");
    let folder = Folder { loss, data: cluster.disk(victim)?.data(), copy };
    cluster.stop(victim).await?;
    folder.save()?;
    cluster.restart(victim)?;
    repair::await_peers(cluster).await?;

    for &node in laggards {
        cluster.stop(node).await?;
    }
    let before_sale = folder.ends()?;
    let sale = buy(client, event, SEAT).await.map_err(found)?;

    for &node in majority {
        cluster.kill(node).await?;
    }
    folder.lose(&before_sale)?;
    let repairs_itself = repair::is_automatic(&folder.data);
    tracing::info!(node = victim, shard, ?loss, "lost synced writes");

    for &node in laggards {
        cluster.restart(node)?;
    }
    let rival = UserId(random.random());
    let refusal = tokio::select! {
        Ok(second) = Box::pin(buy_as(client, event, SEAT, rival)) => {
            let what = format!("seat {SEAT} of event {event} was sold twice, as {sale} and {second}");
            return Err(found(format!("{what}, after {loss:?} on node {victim}")));
        }
        refusal = Box::pin(expect_refusals(cluster, victim, loss, aim.lasts)) => refusal?,
    };

    for &node in &majority[1..] {
        cluster.restart(node)?;
    }
    if refusal == Refusal::InDoubt && repairs_itself {
        repair::await_automatic(cluster, victim).await?;
    }
    Box::pin(repair::rebuild(cluster, site, &[victim], aim.pick)).await?;

    expect_only_sale(client, event, sale).await?;
    Ok(vec![victim])
}

/// Starts the victim repeatedly, and leaves it beside the laggards for `lasts`. Returns its last refusal.
async fn expect_refusals(
    cluster: &mut Cluster,
    victim: u64,
    loss: Loss,
    lasts: Duration,
) -> Result<Refusal, Error> {
    let mut refusal = Refusal::InDoubt;
    for start in 1..=STARTS {
        cluster.kill(victim).await?;
        cluster.restart(victim)?;

        let ignored = || found(format!("node {victim} ignored {loss:?} at start {start}"));
        refusal = await_refusal(cluster, victim, REFUSE_MAX).await?.ok_or_else(ignored)?;
    }

    sleep(lasts).await;
    Ok(refusal)
}

async fn expect_only_sale(client: &Client, event: EventId, sale: BookingId) -> Result<(), Error> {
    let sales = paid(client, event).await?;
    if sales.len() == 1 && sales.contains(&sale.to_string()) {
        return Ok(());
    }
    Err(found(format!("event {event} has the sales {sales:?}, and not only {sale}")))
}
