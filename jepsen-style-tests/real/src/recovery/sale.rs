//! Starts an API server on a restored cluster, buys from it, and waits until it has repaired the divided orders.
//!
//! Invariant: the server has a payment provider and a mail server of its own, and calls no webhook. Otherwise its
//! refunds and messages would reach the workloads of the old cluster, which goes on selling.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use anyhow::ensure;
use rowlock_client::Client;
use rowlock_client::types::{Booking, BookingState};
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_checker::restore::sales::{
    Arranged, Line, Orders, Purchase, Sale, Seats, Share,
};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::web::{Web, buyer};
use rowlock_proto::EventId;
use tokio::time::{Instant, sleep};

use super::markers::{self, API_SEAT, Markers};
use super::restore::{Restored, Source, has_only_divided_moves};
use crate::api_tier::{ApiOptions, ApiTier};

/// Longest time for the server to get the leases of the old ones, and to look through all events.
const REPAIR_MAX: Duration = Duration::from_secs(240);
/// Pause between two runs of `rowctl verify`, which reads all data.
const VERIFY_PAUSE: Duration = Duration::from_secs(3);
/// Start of the messages with which the server leaves an order or a move to an operator.
const GIVEN_UP: &str = "can't repair ";

/// Returns what the server did, or `None` if this restore needs none. `carts` are events of the old cluster's workload.
pub(super) async fn sell(
    restored: &Restored,
    source: &Source,
    env: &WorkloadEnv,
    markers: &[Markers],
    carts: &[EventId],
) -> anyhow::Result<Option<Line>> {
    let unmatched_before = unmatched_shares(restored).await?;
    if unmatched_before.is_empty() && !source.always_sells {
        return Ok(None);
    }

    let own_events = Vec::from_iter(markers.iter().map(Markers::event));
    let events = [&own_events[..], carts].concat();
    let sold_before = sold_seats(&restored.client, &events).await?;
    let wanted = wanted_seats(&sold_before, &own_events, &events);

    // The folder is not within that of the cluster, so that the server's log is kept if the run fails.
    let dir = source.dir.with_extension("api");
    fs::create_dir_all(&dir)?;
    let options = ApiOptions {
        dir,
        endpoints: restored.cluster.client_addresses().values().map(ToString::to_string).collect(),
        flags: restored.cluster.credentials().api_flags(),
        is_copy: true,
        ..ApiOptions::default()
    };
    let server = Box::pin(ApiTier::start(env, &options)).await?;

    let purchases = Box::pin(buy_all(&server.web, wanted)).await;
    let mut orders = Orders { unmatched_before, ..Orders::default() };
    await_repairs(restored, &server, &mut orders).await?;
    let findings = server.close().await;
    ensure!(findings.is_empty(), findings.join("; "));

    if let Some([lead, part]) = &source.divided {
        orders.arranged = Some(read_arranged(&restored.client, lead, part).await?);
    }
    let sold_after = sold_seats(&restored.client, &events).await?;
    Ok(Some(Line {
        restore: source.name.clone(),
        at_ns: env.clock.now_ns(),
        seats: Seats { sold_before, purchases, sold_after },
        orders,
    }))
}

/// Runs `rowctl verify`, which must find nothing but divided orders and purchases.
async fn unmatched_shares(restored: &Restored) -> anyhow::Result<Vec<Share>> {
    let verified = restored.rowctl.run(&["verify"]).await?;
    if !has_only_divided_moves(&verified.json) {
        verified.ok()?;
        return Ok(Vec::new());
    }

    let report = verified.json;
    let problems = report["problems"].as_array().into_iter().flatten();
    let shares = Vec::from_iter(problems.filter_map(|it| Share::of_problem(it.as_str()?)));
    ensure!(
        report["unmatched_shares"] == 0 || !shares.is_empty(),
        "`rowctl verify` does not name its unmatched shares: {report}"
    );
    Ok(shares)
}

async fn sold_seats(client: &Client, events: &[EventId]) -> anyhow::Result<BTreeSet<Sale>> {
    let mut sold = BTreeSet::new();
    for &event in events {
        let mut bookings = markers::bookings(client, event).await?;
        bookings.retain(|booking| booking.state == BookingState::Confirmed);

        for booking in bookings {
            for &seat in &booking.seats {
                sold.insert(Sale {
                    event: event.to_string(),
                    seat,
                    booking: booking.id.to_string(),
                });
            }
        }
    }
    Ok(sold)
}

/// Returns a sold seat of each event that has one, and then twice a free seat of each of `own_events`.
fn wanted_seats(
    sold: &BTreeSet<Sale>,
    own_events: &[EventId],
    events: &[EventId],
) -> Vec<(EventId, u32)> {
    let mut wanted = Vec::new();
    for &event in events {
        let id = event.to_string();
        wanted.extend(sold.iter().rfind(|sale| sale.event == id).map(|sale| (event, sale.seat)));
    }
    for &event in own_events {
        wanted.extend([(event, API_SEAT); 2]);
    }
    wanted
}

async fn buy_all(web: &Web, wanted: Vec<(EventId, u32)>) -> Vec<Purchase> {
    let mut purchases = Vec::new();
    for (event, seat) in wanted {
        let subject = format!("after-restore-{}", purchases.len());
        let end = Box::pin(buyer::buy(web, &subject, event, seat)).await;
        let is_unanswered = end == End::Unknown;
        purchases.push(Purchase { event: event.to_string(), seat, end });

        // Each further buyer would wait as long.
        if is_unanswered {
            break;
        }
    }
    purchases
}

/// Verifies the cluster until each unmatched share is repaired or left to an operator, or the time is up.
async fn await_repairs(
    restored: &Restored,
    server: &ApiTier,
    orders: &mut Orders,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + REPAIR_MAX;
    loop {
        orders.unmatched_after = unmatched_shares(restored).await?;
        orders.given_up = server.logged(GIVEN_UP).await;
        if orders.neglected().is_empty() || Instant::now() >= deadline {
            return Ok(());
        }
        sleep(VERIFY_PAUSE).await;
    }
}

async fn read_arranged(
    client: &Client,
    lead: &Booking,
    part: &Booking,
) -> anyhow::Result<Arranged> {
    let bookings = markers::bookings(client, lead.event).await?;
    let found = bookings.iter().find(|booking| booking.id == lead.id);
    let refunds = found.into_iter().flat_map(|booking| &booking.extras.refunds);

    Ok(Arranged {
        share: Share { from: lead.id.to_string(), to: part.id.to_string() },
        lost_amount: part.total,
        refunded: refunds.map(|refund| refund.amount).sum(),
    })
}
