//! Finds the open renewals that hold only their first date.
//!
//! Stored data has offers that were made so, and an interrupted offer or a restore can leave one. The cluster protects only
//! places that are held. An API server therefore holds the other dates before it takes places away from one of them.
//! `rowctl` can't make those holds, so it refuses such a change.

use rowlock_client::buyers::Order;
use rowlock_client::plan::change::PlanChange;
use rowlock_client::plan_changes::PlanPreview;
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::{Client, Error, Refusal};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{BookingState, ErrorCode, EventId};

use crate::attributes::names::SeasonRecord;
use crate::attributes::{self, keys};

/// Returns the leads of such renewals that are yet to hold `date`, with the id of each season that has any.
pub async fn of_date(client: &Client, date: EventId) -> Result<Vec<(String, Vec<Order>)>, Error> {
    let seasons = match attributes::read(client, date).await {
        Err(error) if error.code() == Some(ErrorCode::EventNotFound) => return Ok(Vec::new()),
        stored => stored?.ids(keys::event::SEASONS)?,
    };

    let mut found = Vec::new();
    for season in seasons {
        let first = renewal_date(client, &season).await?;
        let Some(first) = first.filter(|&first| first != date) else { continue };

        let leads = incomplete_leads(client, &season, first).await?;
        if !leads.is_empty() {
            found.push((season, leads));
        }
    }
    Ok(found)
}

/// Returns the date that has the leads of a season's renewals. A season without a typed record has it as an attribute.
async fn renewal_date(client: &Client, season: &str) -> Result<Option<EventId>, Error> {
    if let Some(facts) = client.season(season).await?.value {
        return Ok(facts.renewal_date);
    }
    attributes::read(client, SeasonRecord::of(season)).await?.get(keys::season::RENEWAL_DATE)
}

async fn incomplete_leads(
    client: &Client,
    season: &str,
    date: EventId,
) -> Result<Vec<Order>, Error> {
    let filter = SeasonHoldFilter {
        season: season.to_owned(),
        only_leads: true,
        only_open_renewals: true,
        persons: Vec::new(),
    };
    let is_incomplete = |lead: &Order| {
        lead.state == BookingState::Held
            && lead.ledger.season.as_ref().is_some_and(|record| record.parts.is_empty())
    };

    let mut leads = Vec::new();
    let mut next = Some(0);
    while let Some(after) = next {
        let page;
        (page, next) = match client.season_holds(date, &filter, after, 0).await {
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => break,
            found => found?.value,
        };
        leads.extend(page.into_iter().map(|found| found.order).filter(is_incomplete));
    }
    Ok(leads)
}

/// True if a change of the map `current` removes places, or gives some another category.
pub fn may_lose_places(current: &SeatMap, change: &PlanChange) -> bool {
    let mut areas = current.areas.iter().zip(&change.map.areas);
    !change.removed.is_empty()
        || !change.recategorised.is_empty()
        || areas.any(|(old, new)| new.capacity < old.capacity || new.category != old.category)
}

/// Adds a refusal to the preview of a change that could take a place from such a renewal.
pub async fn check_plan(
    client: &Client,
    current: &SeatMap,
    preview: &mut PlanPreview,
) -> Result<(), Error> {
    if !may_lose_places(current, &preview.change) {
        return Ok(());
    }
    let found = Box::pin(of_date(client, preview.event)).await?;
    let Some(lead) = found.iter().flat_map(|(_, leads)| leads).next() else { return Ok(()) };

    let detail = format!(
        "the renewal {} does not hold its places on this date yet; make this change at the desk or through the HTTP API, \
         which holds them first",
        lead.id
    );
    let code = ErrorCode::SeasonIndivisible;
    preview.refusals.push(Refusal { code, seats: Vec::new(), limit: 0, detail, at: None });
    Ok(())
}
