//! Prepares changes of a date for the core's rules about seasons.
//!
//! These rules need the season's record on the date, and the holds of its renewals there. A season of an earlier release
//! may lack both, so it gets them first. A change of several commands also asks beforehand whether the core would refuse
//! one of them, since it must not stop halfway. The core has the last word.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::terms::TicketType;
use rowlock_client::types::{Event, EventId};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_proto::ErrorCode;

use crate::app::App;

const PAGE_BOOKINGS: u32 = 500;

/// Returns the time from which no season ticket can include this date: its start, or an earlier end of its sale.
pub(crate) fn season_sale_end_ms(date: &Event) -> u64 {
    match date.life.sale_ends_ms {
        0 => date.spec.date_ms,
        ends_ms => ends_ms.min(date.spec.date_ms),
    }
}

/// Migrates the date's seasons, so that the core can protect them. Refuses if that has to wait for finalising.
pub(crate) async fn require_records(app: &App, date: EventId) -> Result<(), Problem> {
    if app.migrate_seasons_of(date).await? {
        return Ok(());
    }

    let detail = "this change of a season's date needs the upgrade of the cluster to be finalised";
    Err(Problem::new(ErrorCode::UpgradeNotFinalized, detail))
}

/// Like [`require_records`], if a season of the date has the name of this channel.
pub(crate) async fn require_records_for_channel(
    app: &App,
    date: EventId,
    channel: &str,
) -> Result<(), Problem> {
    let seasons = app.fresh_attributes(date).await?.entries(SEASONS)?;
    if seasons.iter().any(|(_, name)| name == channel) {
        require_records(app, date).await?;
    }
    Ok(())
}

/// Returns the core's refusal of a start or an end of sale at `ends_ms`, with the deadline by the hall's clock. 0 stands for
/// an end by hand.
pub(crate) async fn foresee_sale_end(app: &App, id: EventId, ends_ms: u64) -> Result<(), Problem> {
    let seasons = app.fresh_attributes(id).await?.entries(SEASONS)?;
    if seasons.is_empty() {
        return Ok(());
    }

    let found = app.inventory.event(id).await?;
    let (date, now_ms) = (&found.value, time::now(found.at).ms());
    let old_end_ms = if ends_ms == 0 { date.spec.date_ms } else { season_sale_end_ms(date) };
    if old_end_ms <= ends_ms.max(now_ms) {
        return Ok(());
    }
    app.hold_renewals_on(id).await?;

    for (season, name) in seasons {
        let deadline_ms = Box::pin(latest_deadline_ms(app, id, season)).await?;
        if deadline_ms > ends_ms.max(now_ms) {
            let deadline = time::display(deadline_ms, &date.spec.time_zone);
            let detail = format!(
                "{name} can be renewed until {deadline}; this date can't take place or end its sale before that"
            );
            return Err(Problem::new(ErrorCode::EventStateConflict, detail));
        }
    }
    Ok(())
}

/// Returns the latest deadline of the season's open renewals on this date, or 0.
async fn latest_deadline_ms(app: &App, date: EventId, season: String) -> Result<u64, Problem> {
    let filter =
        SeasonHoldFilter { season, only_open_renewals: true, ..SeasonHoldFilter::default() };

    let mut latest_ms = 0;
    let mut next = Some(0);
    while let Some(after) = next {
        let holds;
        (holds, next) =
            app.inventory.season_holds(date, &filter, after, PAGE_BOOKINGS).await?.value;
        latest_ms = holds.iter().map(|hold| hold.order.expires_ms).fold(latest_ms, u64::max);
    }
    Ok(latest_ms)
}

/// Returns the core's refusal of these ticket types for a coming date.
pub(crate) async fn foresee_ticket_types(
    app: &App,
    date: EventId,
    types: &[TicketType],
) -> Result<(), Problem> {
    require_records(app, date).await?;

    let seasons = app.inventory.date_seasons(date).await?.value;
    let checked = seasons.iter().try_for_each(|season| season.check_ticket_types(types));
    checked.map_err(|refusal| Problem::new(refusal.code, refusal.detail))
}
