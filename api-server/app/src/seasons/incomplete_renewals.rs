//! Holds the further dates of renewals that hold only their first.
//!
//! An interrupted offer leaves such a renewal, and stored data has some that were offered so. The cluster protects only
//! seats that are held. So every request that can take a kept seat from a date calls [`complete_for`] first, and leaves
//! the refusal to the cluster.
//!
//! The code handles these cases:
//! - A date has lost the seat already: the other dates are held, and the request goes on.
//! - The cluster does not answer, or the request runs out of time: it changes nothing, and a repeat has less to do.
//! - A later offer is interrupted: its renewal has a higher number than the bookings that are skipped.

use api_base::problem::{Problem, is_outage};
use api_domain::owner::{StoredOrder, buyer_email};
use futures_util::{StreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::keys::{self, season as key};
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_proto::ErrorCode;

use super::subscribers::PAGE_BOOKINGS;
use super::{Season, holds};
use crate::access::booking_pages::read_orders;
use crate::app::App;

/// Each renewal sends the holds of all its dates at once. Other buyers wait behind these.
pub(crate) const CONCURRENT_RENEWALS_MAX: usize = 16;

/// True for the lead of an open renewal that names no further dates.
pub(crate) fn is_incomplete(lead: &StoredOrder) -> bool {
    holds::is_open_renewal(lead)
        && lead.ledger.season.as_ref().is_some_and(|it| it.parts.is_empty())
}

/// Lets the subscriber find a renewal by its email address, and lets an export or an erasure reach it.
pub(crate) async fn list_under_address(app: &App, lead: &StoredOrder) -> Result<(), Error> {
    if buyer_email(lead).is_none() {
        return Ok(());
    }
    // Subscribers who share an address may create its list at the same moment.
    match app.inventory.list_again(lead.id).await {
        Err(Error::Refused(_)) => app.inventory.list_again(lead.id).await,
        listed => listed,
    }
}

/// The listing comes first, since a complete renewal is not visited again.
pub(crate) async fn complete(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<(), Problem> {
    list_under_address(app, lead).await?;
    Box::pin(holds::complete(app, season, lead)).await.map(drop)
}

/// Completes the open renewals of every season that has `event` as a later date.
pub(crate) async fn complete_for(app: &App, event: EventId) -> Result<(), Problem> {
    if app.is_replay() {
        return Ok(());
    }

    for id in app.attributes(event).await?.ids(keys::event::SEASONS)? {
        // Another server may have made the season's first offer a moment ago, so the cache won't do.
        let stored = app.fresh_attributes(SeasonRecord::of(&id)).await?;
        let renewals = stored.get(key::RENEWAL_DATE)?.zip(stored.get(key::RENEW_UNTIL)?);
        let Some((date, until_ms)) = renewals else { continue };

        if date != event && until_ms > app.index.now().ms() {
            // The holds are no effect of the request, which may be a preview, or be refused.
            let outside_request = app.for_attempt(None);
            Box::pin(complete_on(&outside_request, &id, date)).await?;
        }
    }
    Ok(())
}

/// Completes the renewals of one season, whose leads are on `date`.
async fn complete_on(app: &App, id: &str, date: EventId) -> Result<(), Problem> {
    let skipped = app.complete_renewals.get(date, || last_before_incomplete(app, date)).await?;

    let mut next = Some(skipped);
    while let Some(after) = next {
        let mut leads;
        (leads, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
        leads.retain(|lead| {
            is_incomplete(lead) && lead.ledger.season.as_ref().is_some_and(|it| it.season == id)
        });
        if leads.is_empty() {
            continue;
        }

        let season = Season::read(app, id).await?.value;
        let work = Vec::from_iter(leads.iter().map(|lead| Box::pin(complete(app, &season, lead))));
        let outcomes: Vec<_> = stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
        if outcomes.iter().any(|outcome| outcome.as_ref().is_err_and(is_temporary)) {
            return Err(Problem::new(
                ErrorCode::Unavailable,
                "the seats of this date's open renewals could not be held; try again shortly",
            ));
        }
        if outcomes.iter().any(Result::is_ok) {
            // The next request can skip more.
            app.complete_renewals.invalidate(date);
        }
    }
    Ok(())
}

fn is_temporary(problem: &Problem) -> bool {
    problem.status().is_server_error() || is_outage(problem.code())
}

/// Returns the sequence number up to which no booking of `date` is an incomplete renewal.
///
/// Only a change of a renewal makes an earlier one incomplete again. That renewal still holds seats on every date.
async fn last_before_incomplete(app: &App, date: EventId) -> Result<u32, Error> {
    let (mut last, mut next) = (0, Some(0));
    while let Some(after) = next {
        let orders;
        (orders, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
        for order in &orders {
            if is_incomplete(order) {
                return Ok(last);
            }
            last = order.id.locator().seq();
        }
    }
    Ok(last)
}
