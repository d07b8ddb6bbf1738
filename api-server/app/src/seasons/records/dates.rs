//! Writes the record that each date has of its season, and the season's channel there.
//!
//! A write replaces the whole record, so only an operation that has the season to itself may send one.

use api_base::problem::Problem;
use futures_util::future::try_join_all;
use rowlock_client::seasons::{DateSeason, SeasonChannel, SeasonFacts};
use rowlock_client::terms::Channel;
use rowlock_client::types::EventId;
use rowlock_client::{Error, Principal};

use super::facts;
use crate::app::App;
use crate::operations::Run;

/// Returns the record that each date of a season with these facts must have.
pub(crate) fn record_of(id: &str, facts: &SeasonFacts) -> DateSeason {
    // A concession without prices was removed.
    let sold = facts.concessions.iter().filter(|concession| !concession.prices.is_empty());
    DateSeason {
        season: id.to_owned(),
        channel: facts.name.clone(),
        concessions: sold.map(|concession| concession.name.clone()).collect(),
        is_closed: facts.is_being_deleted,
    }
}

/// Returns `None` if the date is not migrated, or is not one of the season's.
pub(crate) async fn read(app: &App, date: EventId, id: &str) -> Result<Option<DateSeason>, Error> {
    let records = app.inventory.date_seasons(date).await?.value;
    Ok(records.into_iter().find(|record| record.season == id))
}

pub(crate) async fn put(run: &Run, date: EventId, record: &DateSeason) -> Result<(), Error> {
    let (by, key) = (Principal::seller(run.by), run.request.step_key());
    let inventory = &run.app.inventory;
    inventory
        .put_date_season(date, record.clone(), SeasonChannel::Unchanged, by, key)
        .await
        .map(drop)
}

pub(crate) async fn remove(run: &Run, date: EventId, id: &str) -> Result<(), Error> {
    if read(&run.app, date, id).await?.is_some() {
        let (by, key) = (Principal::seller(run.by), run.request.step_key());
        run.app.inventory.remove_date_season(date, id, by, key).await?;
    }
    Ok(())
}

/// Brings the records of a season's dates up to date with its facts. A date without one is left to the migration.
pub(crate) async fn follow_facts(run: &Run, id: &str) -> Result<(), Problem> {
    let Some(facts) = facts::read(&run.app, id).await? else { return Ok(()) };
    let wanted = record_of(id, &facts);

    let updates = Vec::from_iter(facts.dates.iter().map(|&date| replace(run, date, &wanted)));
    try_join_all(updates).await?;
    Ok(())
}

async fn replace(run: &Run, date: EventId, wanted: &DateSeason) -> Result<(), Error> {
    if read(&run.app, date, &wanted.season).await?.is_some_and(|stored| stored != *wanted) {
        put(run, date, wanted).await?;
    }
    Ok(())
}

/// Changes a season's channel on one date. On a date without the season's record, it is an ordinary channel.
pub(crate) async fn change_channel(
    run: &Run,
    date: EventId,
    (id, name): (&str, &str),
    change: SeasonChannel,
) -> Result<(), Error> {
    let (inventory, key) = (&run.app.inventory, run.request.step_key());
    if let Some(record) = read(&run.app, date, id).await? {
        let by = Principal::seller(run.by);
        return inventory.put_date_season(date, record, change, by, key).await.map(drop);
    }

    match change {
        SeasonChannel::Unchanged => Ok(()),
        SeasonChannel::KeepUntil { closes_ms } => {
            let channel = Channel { name: name.to_owned(), closes_ms, ..Channel::default() };
            inventory.put_channel(date, channel, run.by, key).await.map(drop)
        }
        SeasonChannel::Release => {
            inventory.release_channel(date, name, run.by, key).await.map(drop)
        }
    }
}
