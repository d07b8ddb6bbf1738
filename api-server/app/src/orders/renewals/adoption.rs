//! Finds the seasons of a shard that an earlier release or a restore has left without their records, or unfinished.
//!
//! Seasons are found through their dates, archived ones too, since an organiser's list drops the oldest. That reads every
//! event, so the shard records that it is done. The code handles these failures:
//! - The server crashes, or a season is busy: nothing is recorded, and the next search passes over the migrated seasons.
//! - A restore has put shards back to different moments, or divided them: the record counts only until the next restore.
//! - The upgrade is not finalised: open renewals get their missing dates at once, and the rest waits.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{EventId, OrganisationId, ShardId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::keys::seasons_migrated::RESTORES;
use rowlock_facts::attributes::names::{SeasonList, SeasonsMigrated};
use rowlock_proto::ErrorCode;
use rowlock_proto::backup::REVISIONS_SKIPPED;

use super::upkeep;
use crate::app::App;
use crate::operations;
use crate::seasons::records::migration::{self, MigrateSeason};
use crate::seasons::{Season, subject_of, unless_refused};

const PAGE_EVENTS: u32 = 500;
const CONCURRENT_READS_MAX: usize = 16;

/// The places at which a search has found a season's id.
#[derive(Debug, Default)]
struct Traces {
    organisation: Option<OrganisationId>,
    dates: Vec<EventId>,
}

pub(crate) async fn adopt(app: App, shard: ShardId) -> Result<(), Problem> {
    let app = &app;
    if !operations::shard_has_operations(app, shard).await? {
        for listed in upkeep::seasons_in(app, shard).await? {
            if listed.renewal_deadline_ms().is_some() {
                Box::pin(complete_renewals(app, shard, &listed.id)).await?;
            }
        }
        return Ok(());
    }

    let record = SeasonsMigrated::of(shard, |slot| app.inventory.shard_of(slot));
    let revision = app.inventory.event_ids_of(shard, None, 1).await?.at.revision;
    let restores = revision / REVISIONS_SKIPPED;
    if app.fresh_attributes(record).await?.get(RESTORES)? == Some(restores) {
        return Ok(());
    }

    // One season may have a date whose shard is down, which must not hold up the others.
    let mut all_adopted = Ok(());
    for (id, traces) in Box::pin(search(app, shard)).await? {
        all_adopted = all_adopted.and(Box::pin(adopt_season(app, shard, &id, &traces)).await);
    }
    all_adopted?;

    let done = Patch::default().set(RESTORES, restores);
    Ok(app.set_attributes(record, done, CLUSTER, request_key()).await?)
}

/// Returns the seasons that the shard's events name, or that their organisers list.
async fn search(app: &App, shard: ShardId) -> Result<BTreeMap<String, Traces>, Problem> {
    let mut found = BTreeMap::<String, Traces>::new();
    let mut after = None;
    loop {
        let page = app.inventory.event_ids_of(shard, after, PAGE_EVENTS).await?.value;
        let reads = Vec::from_iter(page.items.iter().map(|&event| app.fresh_attributes(event)));
        let attributes: Vec<_> =
            stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;

        for (&event, attributes) in page.items.iter().zip(attributes) {
            for id in attributes.ids(SEASONS)? {
                let organisation = app.inventory.event(event).await?.value.spec.organisation;
                let traces = found.entry(id).or_default();
                traces.organisation = organisation;
                traces.dates.push(event);
            }
        }

        after = page.items.last().copied().filter(|_| page.more);
        if after.is_none() {
            break;
        }
    }

    // A creation began with the list, and a deletion left it after the dates.
    for organisation in upkeep::sellers_in(app, shard).await? {
        for id in app.fresh_attributes(SeasonList::of(organisation)).await?.ids(LAST_DATES)? {
            found.entry(id).or_default().organisation = organisation;
        }
    }
    Ok(found)
}

async fn adopt_season(app: &App, shard: ShardId, id: &str, traces: &Traces) -> Result<(), Problem> {
    // The open operation may be one that only this server's own loop will finish, so the search doesn't wait for it.
    let subject = subject_of(id);
    if migration::busy_subjects(app, subject.slot).await?.contains(&subject.id) {
        return Err(Problem::new(ErrorCode::Unavailable, "the season is being changed"));
    }

    // A refusal would come again each time: a restore has lost one of the season's dates.
    if unless_refused(migration::is_current(app, id).await)? == Some(true) {
        return unless_refused(Box::pin(complete_renewals(app, shard, id)).await).map(drop);
    }
    let goal = MigrateSeason::new(id, traces.organisation, &traces.dates);
    if unless_refused(goal.perform(app).await)? == Some(false) {
        return Err(Problem::new(ErrorCode::Unavailable, "another shard is not finalised yet"));
    }
    Ok(())
}

/// Completes the open renewals of a season, if their leads are in this shard.
async fn complete_renewals(app: &App, shard: ShardId, id: &str) -> Result<(), Problem> {
    let Some(season) = Season::read_if_exists(app, id).await? else { return Ok(()) };
    if season.renewals.is_none_or(|(date, _)| app.inventory.shard_of(date.slot()) != shard) {
        return Ok(());
    }

    let mut next = Some(0);
    while let Some(after) = next {
        next = Box::pin(migration::complete_renewals(app, &season, after)).await?;
    }
    Ok(())
}
