//! Counts the standing places of a list of renewals against those that are free on every date.
//!
//! A season keeps no standing places, and they have no numbers that would show two claims of the same one.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Answered;
use rowlock_proto::ErrorCode;

use super::batch::Batch;
use super::has_ended;
use super::other_tickets::OtherTickets;
use super::verdict::{OfferOptions, Renewal};
use crate::app::App;
use crate::seasons::{CONCURRENT_RENEWALS_MAX, Season, holds};

/// True if the offer would hold new standing places. A subscriber who was offered them before may have them already.
async fn needs_places(
    app: &App,
    (season, others): (&Season, &OtherTickets),
    renewal: &Renewal,
    options: OfferOptions,
) -> Result<bool, Problem> {
    if renewal.hold.date.standing.is_empty() || renewal.obstacle.is_some() {
        return Ok(false);
    }

    let earlier = Box::pin(renewal.earlier_leads(app, season)).await?;
    if earlier.last().is_some_and(|lead| !has_ended(lead)) {
        return Ok(false);
    }
    let Some(ended) = earlier.iter().rfind(|lead| !holds::was_taken_back(lead)) else {
        return Ok(true);
    };

    let dry_run = OfferOptions { is_dry_run: true, ..options };
    match Box::pin(renewal.follow_ended(app, (season, others), ended, dry_run)).await {
        Err(problem) if problem.status().is_server_error() => Err(problem),
        followed => Ok(matches!(followed, Ok(None))),
    }
}

/// Adds a subscriber's places to the `claimed` ones of each area, unless a date has too few. `wanted` has the area of
/// each place.
fn claim(batch: &Batch<'_>, claimed: &mut [u32], wanted: &[u32]) -> Result<(), Problem> {
    let count_in = |area: u32| wanted.iter().map(|&other| u32::from(other == area)).sum::<u32>();

    for Answered { value: date, .. } in &batch.dates {
        for (area, (counts, &taken)) in (0_u32..).zip(date.event.areas.iter().zip(&*claimed)) {
            let (needed, left) = (count_in(area), counts.available().saturating_sub(taken));
            if needed > left {
                let name = batch.plans.next.area_name(area);
                let detail =
                    format!("{name} has too few standing places: {needed} needed, {left} left");
                let problem = Problem::new(ErrorCode::NotEnoughSeats, detail);
                return Err(holds::on_date(problem, &date.event));
            }
        }
    }

    for (area, taken) in (0_u32..).zip(claimed) {
        *taken = taken.saturating_add(count_in(area));
    }
    Ok(())
}

/// Gives out the standing places in the order of the list, and sets the obstacle of each renewal that finds too few.
/// `claimed` has the places of each area that earlier batches of a dry run need. Returns it with those of this batch.
pub(super) async fn claim_all(
    app: &App,
    (batch, others): (&Batch<'_>, &OtherTickets),
    renewals: &mut [Result<Renewal, Problem>],
    mut claimed: Vec<u32>,
    options: OfferOptions,
) -> Result<Vec<u32>, Problem> {
    let mut reads = Vec::new();
    for renewal in renewals.iter().flatten() {
        reads.push(Box::pin(needs_places(app, (batch.season, others), renewal, options)));
    }
    let needs: Vec<bool> =
        stream::iter(reads).buffered(CONCURRENT_RENEWALS_MAX).try_collect().await?;

    claimed.resize(batch.plans.next.map.areas.len(), 0);
    let mut served = BTreeSet::new();
    for (renewal, is_needed) in renewals.iter_mut().flatten().zip(needs) {
        // A subscriber who is listed twice gets one offer.
        if is_needed && !served.contains(&renewal.identity) {
            renewal.obstacle = claim(batch, &mut claimed, &renewal.hold.date.standing).err();
            if renewal.obstacle.is_none() {
                served.insert(renewal.identity.clone());
            }
        }
    }
    Ok(claimed)
}
