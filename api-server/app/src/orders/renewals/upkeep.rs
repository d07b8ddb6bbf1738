//! Holds the further dates of renewals that lack them, and starts `next_date.rs` or `season_end.rs` after a cancellation.
//!
//! An offer or a change that was interrupted leaves the lead without parts, and stored data has renewals that were
//! offered with only their first date. The server that reconciles the lead's shard looks for such leads while the season
//! can be renewed. It stores no progress, since a lead with parts is done.

use std::collections::BTreeSet;
use std::time::Duration;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingState, EventId, EventState, ShardId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal::WITHDRAWN;
use rowlock_facts::attributes::names::RenewalRecord;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{CONCURRENT_RENEWALS_MAX, next_date, reminders, season_end};
use crate::access::booking_pages::read_orders;
use crate::app::App;
use crate::app::supervisor::supervise;
use crate::notify::renewals::is_lead_in;
use crate::seasons::holds::was_taken_back;
use crate::seasons::incomplete_renewals::{complete, is_incomplete};
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::{self, Season};

const ROUND_INTERVAL: Duration = Duration::from_secs(60);
/// A round reads every lead. After a long one, the pause is this multiple of its duration, up to a limit.
const PAUSE_FACTOR: u32 = 50;
const PAUSE_MAX: Duration = Duration::from_secs(5 * 60);
const PAGE_EVENTS: u32 = 100;

pub fn run(app: &App, stop: &CancellationToken) -> BoxFuture<'static, ()> {
    let (own, stop) = (app.clone(), stop.clone());
    supervise(app.clone(), "renewals", move |_| {
        let (app, stop) = (own.clone(), stop.clone());
        let work = async move {
            let shards = (0..app.inventory.shard_count()).map(ShardId);
            let rounds = Vec::from_iter(shards.map(|shard| run_rounds(&app, shard).boxed()));
            join_all(rounds).await;
        };
        stop.run_until_cancelled_owned(work).map(drop).boxed()
    })
}

/// The first round begins as soon as this server reconciles the shard, since the previous one may have left work.
async fn run_rounds(app: &App, shard: ShardId) {
    loop {
        app.reconciled_shards.until_on_duty(shard).await;

        let began = Instant::now();
        if let Err(problem) = complete_in_shard(app, shard).boxed().await {
            let code = problem.code().as_str();
            tracing::warn!(shard = shard.0, code, "completing renewals failed");
        }

        let pause = (began.elapsed() * PAUSE_FACTOR).clamp(ROUND_INTERVAL, PAUSE_MAX);
        tokio::time::sleep(pause).await;
    }
}

/// Completes the renewals whose lead is in this shard, and queues the automatic emails that are due for them.
pub async fn complete_in_shard(app: &App, shard: ShardId) -> Result<(), Problem> {
    let mut sellers = BTreeSet::new();
    let mut after = None;
    loop {
        let page = app.inventory.events_of(shard, after, PAGE_EVENTS).await?.value;
        sellers.extend(page.items.iter().map(|event| event.spec.organisation));
        after = page.items.last().map(|event| event.id).filter(|_| page.more);
        if after.is_none() {
            break;
        }
    }

    for seller in sellers {
        for listed in seasons::of_seller(app, seller).await? {
            let Some((date, until_ms)) = listed.renewals else { continue };
            if app.inventory.shard_of(date.slot()) != shard {
                continue;
            }
            if until_ms > listed.now_ms {
                Box::pin(complete_season(app, &listed.id, date)).await?;
            }
            if let Err(problem) = Box::pin(reminders::queue_due(app, &listed)).await {
                let (season, code) = (listed.id.as_str(), problem.code().as_str());
                tracing::warn!(season, code, "queueing emails about renewals failed");
            }
            Box::pin(seasons::deadline::settle(app, &listed)).await?;
        }
    }
    Ok(())
}

async fn complete_season(app: &App, id: &str, date: EventId) -> Result<(), Problem> {
    let season = Season::read(app, id).await?.value;
    if season_end::is_due(&season) {
        return Box::pin(season_end::end_all(app, &season)).await;
    }
    if season.dates.iter().any(|it| it.id == date && it.state == EventState::Cancelled) {
        let is_current = season.renewals.is_some_and(|(stored, _)| stored == date);
        if is_current && next_date::is_due(&season) {
            Box::pin(next_date::offer_all(app, &season)).await?;
        }
        return Ok(());
    }

    let mut refused = 0_usize;
    let mut next = Some(0);
    while let Some(after) = next {
        let mut leads;
        (leads, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
        leads.retain(|lead| is_lead_in(lead, &season.id));

        let incomplete = leads.iter().filter(|lead| is_incomplete(lead));
        let work = Vec::from_iter(incomplete.map(|lead| Box::pin(complete(app, &season, lead))));
        let outcomes: Vec<_> = stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
        refused += outcomes.iter().filter(|outcome| outcome.is_err()).count();

        if let Err(problem) = Box::pin(mark_declined(app, date, &leads)).await {
            let code = problem.code().as_str();
            tracing::warn!(season = id, code, "marking declined renewals failed");
        }
    }

    if refused > 0 {
        tracing::warn!(season = id, refused, "some renewals can't be held on all dates");
    }
    Ok(())
}

/// Marks the released leads that name no parts. Once their date is cancelled, nothing else tells them from open ones.
async fn mark_declined(app: &App, date: EventId, leads: &[StoredOrder]) -> Result<(), Problem> {
    let declined = Vec::from_iter(leads.iter().filter(|lead| {
        let has_no_parts = lead.ledger.season.as_ref().is_some_and(|it| it.parts.is_empty());
        lead.state == BookingState::Released && has_no_parts && !was_taken_back(lead)
    }));
    // The date is read after the leads, since a cancellation in between would have released the open ones too.
    if declined.is_empty() || app.inventory.event(date).await?.value.state == EventState::Cancelled
    {
        return Ok(());
    }

    for lead in declined {
        if !app.fresh_attributes(RenewalRecord::of(lead.user)).await?.has(WITHDRAWN) {
            let patch = Patch::default().set_flag(WITHDRAWN, true);
            app.set_attributes(RenewalRecord::of(lead.user), patch, CLUSTER, request_key()).await?;
        }
    }
    Ok(())
}
