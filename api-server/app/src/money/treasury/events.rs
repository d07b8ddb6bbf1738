//! Finds the events of a report.
//!
//! Lists and the search index leave out archived events, which a report on last year needs. So reports have an
//! index of their own, which the first one fills.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::types::{Event, EventId, OrganisationId, ShardId};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::keys::event::RUN;
use rowlock_proto::ErrorCode;

use crate::access::{self, Permission};
use crate::app::{App, Call, Unchecked};
pub use crate::caches::report_index::EventSummary;

const PAGE_EVENTS: u32 = 500;
/// Events that are read at once.
const READS_MAX: usize = 8;

/// The events that a report covers, by an id.
#[derive(Clone, Copy, Debug)]
pub enum Selection<'a> {
    Organisation(Option<&'a str>),
    Run(&'a str),
    Event(&'a str),
}

/// Returns the selected events and their usual time zone, if the caller manages them.
pub async fn find(
    call: &Call<Unchecked>,
    selection: Selection<'_>,
) -> Result<(Vec<EventSummary>, String), Problem> {
    let call = &call.to_check();
    let Call { app, caller, .. } = call;
    let (owner, run) = match selection {
        Selection::Organisation(named) => {
            (access::authorise_organisation(app, caller, Permission::Manage, named).await?, None)
        }
        Selection::Run(id) => {
            let date = access::event(app, id, caller, Permission::Manage).await?.value;
            (date.spec.organisation, Some(date.id))
        }
        Selection::Event(id) => {
            let event = access::event(app, id, caller, Permission::Manage).await?.value;
            let zone = event.spec.time_zone.clone();
            return Ok((Vec::from_iter(read_summary(app, event.id).await?), zone));
        }
    };
    let mut all = of_all_shards(app, owner).await?;
    if let Some(date) = run {
        // An event in no run is a run of its own.
        let run = all.iter().find(|it| it.id == date).and_then(|it| it.run.clone());
        all.retain(|it| it.id == date || (run.is_some() && it.run == run));
    }
    let zone = usual_time_zone(&all);
    Ok((all, zone))
}

/// Returns the events of an organisation, or those that belong to none.
pub(crate) async fn of_all_shards(
    app: &App,
    owner: Option<OrganisationId>,
) -> Result<Vec<EventSummary>, Problem> {
    let shards =
        (0..app.inventory.shard_count()).map(|shard| of_organisation(app, ShardId(shard), owner));
    Ok(futures_util::future::try_join_all(Vec::from_iter(shards)).await?.concat())
}

/// Returns a shard's events of an organisation, or those that belong to none.
pub(crate) async fn of_organisation(
    app: &App,
    shard: ShardId,
    owner: Option<OrganisationId>,
) -> Result<Vec<EventSummary>, Problem> {
    let index = &app.report_index;
    let revision = app.inventory.event_ids_of(shard, None, 1).await?.at.revision;
    index.catch_up(shard, revision).await;
    if !index.with(shard, |it| it.is_listed()) {
        list_events(app, shard).await?;
        index.with(shard, |it| it.mark_listed(revision));
    }
    let unread = stream::iter(index.with(shard, |it| it.unread())).map(Ok);
    unread
        .try_for_each_concurrent(READS_MAX, |id| async move { read_event(app, id).await.map(drop) })
        .await?;
    let summaries =
        stream::iter(index.with(shard, |it| it.events_of(owner))).map(|id| async move {
            match index.with(shard, |it| it.summary(id)) {
                None => Box::pin(read_summary(app, id)).await,
                known => Ok(known),
            }
        });
    let summaries: Vec<_> = summaries.buffered(READS_MAX).try_collect().await?;
    Ok(summaries.into_iter().flatten().collect())
}

async fn list_events(app: &App, shard: ShardId) -> Result<(), Error> {
    let mut after = None;
    loop {
        let ids = app.inventory.event_ids_of(shard, after, PAGE_EVENTS).await?.value;
        // The same page without archived events, which are read one by one.
        let events = app.inventory.events_of(shard, after, PAGE_EVENTS).await?.value;
        app.report_index.with(shard, |index| {
            events.items.iter().for_each(|event| index.add(event));
            ids.items.iter().for_each(|&id| index.add_id(id));
        });
        after = ids.items.last().copied();
        if !ids.more || after.is_none() {
            return Ok(());
        }
    }
}

/// Reads an event into the index; `None` if a restore has lost it.
async fn read_event(app: &App, id: EventId) -> Result<Option<Answered<Event>>, Error> {
    let found = match app.inventory.event(id).await {
        Err(error) if error.code() == Some(ErrorCode::EventNotFound) => return Ok(None),
        found => found?,
    };
    app.report_index.with(ShardId(found.at.shard), |it| it.add(&found.value));
    Ok(Some(found))
}

async fn read_summary(app: &App, id: EventId) -> Result<Option<EventSummary>, Problem> {
    let Some(Answered { value: event, at }) = read_event(app, id).await? else { return Ok(None) };
    let summary = EventSummary {
        id,
        name: event.spec.name,
        date_ms: event.spec.date_ms,
        time_zone: event.spec.time_zone,
        currency: event.spec.currency,
        created_ms: event.created_ms,
        run: app.fresh_attributes(id).await?.get(RUN)?.map(|run| run.to_string()),
        active_hours_ms: None,
        revision: at.revision,
    };
    app.report_index.with(ShardId(at.shard), |it| it.store(summary.clone()));
    Ok(Some(summary))
}

/// Returns the time zone of most events. It stands for that of their organisation, which has none of its own.
pub(crate) fn usual_time_zone(events: &[EventSummary]) -> String {
    let mut counts = BTreeMap::<&str, usize>::new();
    for event in events {
        *counts.entry(&event.time_zone).or_default() += 1;
    }
    let most = counts.into_iter().max_by_key(|&(_, count)| count);
    most.map(|(zone, _)| zone.to_owned()).unwrap_or_default()
}
