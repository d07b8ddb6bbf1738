//! The work on renewals that no request begins: reminders, and `next_date.rs` or `season_end.rs` after a cancellation.
//!
//! The server that reconciles the shard of a season's leads does it in rounds. Each reads what is due from the season, so
//! it stores no progress.

use std::collections::BTreeSet;
use std::time::Duration;

use api_base::fault_log::Fault;
use api_base::problem::{Problem, with_cause};
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use rowlock_client::types::{OrganisationId, ShardId};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{next_date, reminders, season_end};
use crate::app::App;
use crate::app::supervisor::supervise;
use crate::seasons::{self, Season};

const UPKEEP: Fault =
    Fault::warning("the upkeep of renewals failed", "the upkeep of renewals works again");
const QUEUEING: Fault = Fault::warning(
    "queueing emails about renewals failed",
    "queueing emails about renewals works again",
);

const ROUND_INTERVAL: Duration = Duration::from_secs(60);
/// A round may read every lead. After a long one, the pause is this multiple of its duration, up to a limit.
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
        let done = with_cause(round(app, shard).boxed()).await;
        app.faults.record(UPKEEP, format_args!("shard {}", shard.0), &done);

        let pause = (began.elapsed() * PAUSE_FACTOR).clamp(ROUND_INTERVAL, PAUSE_MAX);
        tokio::time::sleep(pause).await;
    }
}

/// Returns the organisers of a shard's events that are not archived. `None` stands for the events that have none.
pub(super) async fn sellers_in(
    app: &App,
    shard: ShardId,
) -> Result<BTreeSet<Option<OrganisationId>>, Problem> {
    let mut sellers = BTreeSet::new();
    let mut after = None;
    loop {
        let page = app.inventory.events_of(shard, after, PAGE_EVENTS).await?.value;
        sellers.extend(page.items.iter().map(|event| event.spec.organisation));
        after = page.items.last().map(|event| event.id).filter(|_| page.more);
        if after.is_none() {
            return Ok(sellers);
        }
    }
}

/// Returns the seasons whose renewals have their leads in this shard, as they were a moment ago.
pub(super) async fn seasons_in(app: &App, shard: ShardId) -> Result<Vec<Season>, Problem> {
    let mut found = Vec::new();
    for seller in sellers_in(app, shard).await? {
        found.extend(seasons::of_seller(app, seller).await?);
    }
    found.retain(|season| {
        season.renewals.is_some_and(|(date, _)| app.inventory.shard_of(date.slot()) == shard)
    });
    Ok(found)
}

/// Does the work that is due for the renewals whose lead is in this shard.
pub async fn round(app: &App, shard: ShardId) -> Result<(), Problem> {
    for listed in seasons_in(app, shard).await? {
        if listed.renewal_deadline_ms().is_some() {
            Box::pin(follow_cancellations(app, &listed)).await?;
        }
        let queued = with_cause(reminders::queue_due(app, &listed).boxed()).await;
        app.faults.record(QUEUEING, listed.id.as_str(), &queued);
        Box::pin(seasons::deadline::settle(app, &listed)).await?;
    }
    Ok(())
}

async fn follow_cancellations(app: &App, listed: &Season) -> Result<(), Problem> {
    let Some(season) = Season::read_if_exists(app, &listed.id).await? else { return Ok(()) };
    if season_end::is_due(&season) {
        return Box::pin(season_end::end_all(app, &season)).await;
    }

    // If the season has recorded another date meanwhile, the server of that shard goes on.
    let date_of = |season: &Season| season.renewals.map(|(date, _)| date);
    if next_date::is_due(&season) && date_of(&season) == date_of(listed) {
        Box::pin(next_date::offer_all(app, &season)).await?;
    }
    Ok(())
}
