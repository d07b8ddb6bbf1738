//! Reads and writes a season's facts: its typed record, or the attributes that stand in for it.
//!
//! The code handles these failures:
//! - Two servers write at once: each write requires what was read, and the loser reads again.
//! - The upgrade is finalised during a write of attributes, and the migration has read them before: the writer looks at
//!   the version again, and gives the typed record its change too.
//! - A season is deleted while a slow server converts its attributes: the deletion leaves a record without dates, so that
//!   the server's write is refused.

use rowlock_client::key::request_key;
use rowlock_client::seasons::SeasonFacts;
use rowlock_client::{Error, Principal};
use rowlock_facts::attributes::keys::season as key;
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::{ErrorCode, RequestKey};

use super::{plain_concessions, typed_concessions};
use crate::app::App;
use crate::operations;
use crate::seasons::subject_of;

/// Limit of the writes that other servers may overtake. Each of those has made progress.
const WRITE_TRIES: usize = 32;

/// Returns a season's facts with every acknowledged change, or `None` if there is no such season.
pub async fn read(app: &App, id: &str) -> Result<Option<SeasonFacts>, Error> {
    if let Some(record) = app.inventory.season(id).await?.value {
        return Ok(Some(record).filter(exists));
    }
    from_attributes(&app.fresh_attributes(SeasonRecord::of(id)).await?)
}

/// Returns the facts as they were a few seconds ago, mostly without a read. A new season is found at once.
pub async fn cached(app: &App, id: &str) -> Result<Option<SeasonFacts>, Error> {
    let cache_key = subject_of(id).id;
    let found = app.season_facts.get(cache_key, || read(app, id)).await?;
    if found.is_some() { Ok(found) } else { Box::pin(read(app, id)).await }
}

/// Changes a season's facts, unless it was deleted. `change` may be called again, also on its own result.
pub async fn update(
    app: &App,
    id: &str,
    by: Principal,
    change: impl Fn(&mut SeasonFacts) + Send + Sync,
) -> Result<(), Error> {
    update_once(app, id, (by, request_key()), change).await
}

/// Like [`update`], under a key that all attempts of a request share. A repeat then undoes no later change.
pub async fn update_once(
    app: &App,
    id: &str,
    (by, key): (Principal, RequestKey),
    change: impl Fn(&mut SeasonFacts) + Send + Sync,
) -> Result<(), Error> {
    let written = Box::pin(write_until_accepted(app, id, (by, key), &change)).await;

    // A write with an unknown outcome may have been applied, too.
    forget(app, id);
    written
}

type Change<'a> = &'a (dyn Fn(&mut SeasonFacts) + Send + Sync);

async fn write_until_accepted(
    app: &App,
    id: &str,
    (by, key): (Principal, RequestKey),
    change: Change<'_>,
) -> Result<(), Error> {
    for _ in 0..WRITE_TRIES {
        let was_typed = is_typed(app, id).await?;
        let written = if was_typed {
            change_record(app, id, (by, key), change).await
        } else {
            change_attributes(app, id, (by, key), change).await
        };

        match written {
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {}
            Ok(()) if !was_typed && is_typed(app, id).await? => {}
            written => return written,
        }
    }
    Err(Error::Unavailable { reason: "other changes to the season keep coming first".to_owned() })
}

async fn change_record(
    app: &App,
    id: &str,
    (by, key): (Principal, RequestKey),
    change: Change<'_>,
) -> Result<(), Error> {
    let seen = app.inventory.season(id).await?.value;
    let current = match &seen {
        Some(record) => Some(record.clone()).filter(exists),
        None => from_attributes(&app.fresh_attributes(SeasonRecord::of(id)).await?)?,
    };
    let Some(mut facts) = current else { return Ok(()) };

    change(&mut facts);
    app.inventory.put_season(id, seen, Some(facts), by, key).await.map(drop)
}

async fn change_attributes(
    app: &App,
    id: &str,
    (by, key): (Principal, RequestKey),
    change: Change<'_>,
) -> Result<(), Error> {
    let seen = app.fresh_attributes(SeasonRecord::of(id)).await?;
    let Some(old) = from_attributes(&seen)? else { return Ok(()) };
    let mut new = old.clone();
    change(&mut new);

    let patch = Patch::between(&to_attributes(&old), &to_attributes(&new))
        .only_if_unchanged(key::REQUEST, &seen)
        .only_if_unchanged(key::PRICES, &seen)
        .only_if_unchanged(key::CONCESSIONS, &seen)
        .only_if_unchanged(key::KEPT_UNTIL, &seen)
        .only_if_unchanged(key::RENEWAL_DATE, &seen)
        .only_if_unchanged(key::RENEW_UNTIL, &seen);
    app.set_attributes(SeasonRecord::of(id), patch, by, key).await
}

/// Stores the facts of a new season. Fails with `already-exists` if the id has others.
pub(crate) async fn create(
    app: &App,
    id: &str,
    by: Principal,
    facts: &SeasonFacts,
) -> Result<(), Error> {
    if !is_typed(app, id).await? {
        let patch = Patch::between(&AttributesOf::default(), &to_attributes(facts));
        let patch = patch.only_if(key::REQUEST, None);
        let written = app.set_attributes(SeasonRecord::of(id), patch, by, request_key()).await;
        forget(app, id);
        return written;
    }

    let deleted = app.inventory.season(id).await?.value.filter(|record| !exists(record));
    let written =
        app.inventory.put_season(id, deleted, Some(facts.clone()), by, request_key()).await;
    forget(app, id);
    written.map(drop)
}

/// Deletes a season's facts and all its attributes. Its shard must have typed records.
pub(crate) async fn delete(app: &App, id: &str, by: Principal) -> Result<(), Error> {
    let attributes = app.fresh_attributes(SeasonRecord::of(id)).await?;
    let seen = app.inventory.season(id).await?.value;

    // The record comes first, since readers would fall back on the attributes without it.
    let remainder = attributes.has(key::DATES).then(SeasonFacts::default);
    if seen.as_ref().map_or(remainder.is_some(), exists) {
        let written = app.inventory.put_season(id, seen, remainder, by, request_key()).await;
        forget(app, id);
        written.map_err(retry_after_conflict)?;
    }

    let erase = Patch::between(&attributes, &AttributesOf::default());
    app.set_attributes(SeasonRecord::of(id), erase, by, request_key()).await
}

/// Turns a lost race into an error after which an operation repeats its step.
fn retry_after_conflict(error: Error) -> Error {
    if error.code() != Some(ErrorCode::AlreadyExists) {
        return error;
    }
    Error::Unavailable { reason: "the season was changed meanwhile".to_owned() }
}

/// True if the shard of a season stores typed records.
pub(crate) async fn is_typed(app: &App, id: &str) -> Result<bool, Error> {
    operations::is_available(app, subject_of(id).slot).await
}

/// False for the record that a deleted season leaves.
pub(super) fn exists(facts: &SeasonFacts) -> bool {
    !facts.dates.is_empty()
}

fn forget(app: &App, id: &str) {
    app.season_facts.invalidate(subject_of(id).id);
}

fn from_attributes(stored: &AttributesOf<SeasonRecord>) -> Result<Option<SeasonFacts>, Error> {
    let Some(dates) = stored.get(key::DATES)? else { return Ok(None) };
    let (common_seats, common_areas) =
        stored.get(key::SEATS)?.zip(stored.get(key::AREAS)?).unwrap_or_default();
    let renewals = stored.get(key::RENEWAL_DATE)?.zip(stored.get(key::RENEW_UNTIL)?);

    Ok(Some(SeasonFacts {
        name: stored.get(key::NAME)?.unwrap_or_default(),
        dates,
        prices: stored.get(key::PRICES)?.unwrap_or_default(),
        concessions: typed_concessions(&stored.get(key::CONCESSIONS)?.unwrap_or_default()),
        common_seats,
        common_areas,
        opens_ms: stored.get(key::OPENS)?.unwrap_or(0),
        kept_until_ms: stored.get(key::KEPT_UNTIL)?.unwrap_or(0),
        is_paused: stored.has(key::PAUSED),
        is_being_deleted: false,
        renewal_date: renewals.map(|(date, _)| date),
        renew_until_ms: renewals.map_or(0, |(_, until_ms)| until_ms),
        request: RequestKey(stored.get(key::REQUEST)?.unwrap_or(0)),
    }))
}

fn to_attributes(facts: &SeasonFacts) -> AttributesOf<SeasonRecord> {
    let mut stored = AttributesOf::default()
        .with(key::NAME, facts.name.clone())
        .with(key::DATES, facts.dates.clone())
        .with(key::PRICES, facts.prices.clone())
        .with(key::SEATS, facts.common_seats)
        .with(key::AREAS, facts.common_areas)
        .with(key::OPENS, facts.opens_ms)
        .with(key::KEPT_UNTIL, facts.kept_until_ms)
        .with(key::REQUEST, facts.request.0);

    if !facts.concessions.is_empty() {
        stored = stored.with(key::CONCESSIONS, plain_concessions(&facts.concessions));
    }
    if facts.is_paused {
        stored = stored.with(key::PAUSED, ());
    }
    if let Some(date) = facts.renewal_date {
        stored = stored.with(key::RENEWAL_DATE, date).with(key::RENEW_UNTIL, facts.renew_until_ms);
    }
    stored
}
