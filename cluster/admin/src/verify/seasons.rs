//! Finds seasons whose facts differ from the records on their coming dates. The cluster protects a season by those records.
//!
//! These cases are no problems:
//! - The season has neither facts nor records, because it still awaits its migration from an earlier release.
//! - A change is in progress: the season has an open operation.
//! - It ends during the check: both sides are read again after the operations.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::seasons::{DateSeason, SeasonFacts};
use rowlock_client::types::EventId;
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::Holder as _;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::names::SeasonRecord;

use super::{ComingDates, Finding, is_busy};

pub(super) const ADVICE: &str = "API servers give the dates the facts of their season after a restore, and after finalising an upgrade. \
                      Start one, and verify again a minute later.";

/// Returns a finding for each season that differs from its dates.
pub async fn divided(client: &Client, coming: &ComingDates) -> Result<Vec<Finding>, Error> {
    let mut dates_of = BTreeMap::<String, BTreeSet<EventId>>::new();
    for (&date, stored) in &coming.attributes {
        for season in stored.ids(SEASONS)? {
            dates_of.entry(season).or_default().insert(date);
        }
    }

    let mut found = Vec::new();
    for (season, dates) in &dates_of {
        let holder = SeasonRecord::of(season).stored();
        let subject = (holder.slot(), holder.row().map_or(0, |(_, id)| id));
        if compare(client, season, dates, coming).await?.is_empty()
            || is_busy(client, subject).await?
        {
            continue;
        }

        let finding = compare(client, season, dates, coming).await?;
        found.extend((!finding.is_empty()).then_some(finding));
    }
    Ok(found)
}

/// `named` has the dates whose attributes name the season.
async fn compare(
    client: &Client,
    season: &str,
    named: &BTreeSet<EventId>,
    coming: &ComingDates,
) -> Result<Finding, Error> {
    let facts = client.season(season).await?.value;
    let listed = facts.iter().flat_map(|facts| &facts.dates);
    let mut dates = named.clone();
    dates.extend(listed.filter(|date| coming.attributes.contains_key(date)));

    let mut lines = Vec::new();
    for date in dates {
        let records = client.date_seasons(date).await?.value;
        let record = records.iter().find(|record| record.season == season);
        let own = facts.as_ref().filter(|facts| facts.dates.contains(&date));

        let fault = match (own, record) {
            (Some(facts), Some(record)) if !agrees(facts, record) => "has other terms than",
            (Some(_), None) => "lacks the record of",
            (None, Some(_)) => "has the record, but is no date, of",
            (Some(_), Some(_)) | (None, None) => continue,
        };
        lines.push(format!("event {date} {fault} season {season}"));
    }
    Ok(lines)
}

fn agrees(facts: &SeasonFacts, record: &DateSeason) -> bool {
    // A concession without prices was removed.
    let sold = facts.concessions.iter().filter(|concession| !concession.prices.is_empty());
    sold.map(|concession| &concession.name).eq(&record.concessions)
        && (&record.channel, record.is_closed) == (&facts.name, facts.is_being_deleted)
}
