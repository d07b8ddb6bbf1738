//! Finds the ended renewals that a season ticket or a later renewal has replaced.
//!
//! Each is a purchase of its own, with a copy of the subscriber's details. The table of subscribers leaves them out, so
//! staff can't find them there. Only the subscriber's name and address connect them with their replacement, so they must be
//! found before those change.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;

use super::has_ended;
use super::other_tickets::leads_of;
use crate::app::App;
use crate::auth::orders::all_bookings_of_address;
use crate::seasons::subscriptions::holder_of;
use crate::seasons::{Season, table};

fn is_ended_offer(order: &StoredOrder) -> bool {
    let record = order.ledger.season.as_deref();
    has_ended(order) && record.is_some_and(|it| it.renewal && it.lead.is_none())
}

/// Returns the ended offers to a subscriber who has no email address.
async fn offers_to_name(
    app: &App,
    season: &Season,
    name: &str,
) -> Result<Vec<StoredOrder>, Problem> {
    let mut offers = Vec::new();
    for date in &season.dates {
        let leads = Box::pin(leads_of(app, season, (date.id, 0), vec![name.to_owned()])).await?;
        offers.extend(leads.into_iter().map(|lead| lead.order));
    }

    offers.retain(|order| {
        let buyer = order.extras.buyer.as_deref();
        is_ended_offer(order) && buyer.is_some_and(|it| it.email.is_empty() && it.name == name)
    });
    Ok(offers)
}

/// True if the offer is of this season, or of a deleted one that its organiser had in the same hall.
async fn belongs_to(app: &App, season: &Season, offer: &StoredOrder) -> Result<bool, Problem> {
    let Some(record) = offer.ledger.season.as_deref() else { return Ok(false) };
    if record.season == season.id {
        return Ok(true);
    }

    let (date, next) = (app.cached_event(offer.event).await?, season.next());
    Ok(date.spec.organisation == next.spec.organisation
        && date.spec.venue == next.spec.venue
        && Season::read_if_exists(app, &record.season).await?.is_none())
}

/// Returns the leads of the offers that `root` has replaced. Other bookings than a season ticket's first cost no query.
pub(crate) async fn find(app: &App, root: &StoredOrder) -> Result<Vec<StoredOrder>, Problem> {
    // Anybody can enter another's address for a hold, so that replaces nothing.
    let record = root.ledger.season.as_deref();
    let record = record.filter(|it| it.lead.is_none() && (it.renewal || root.state.was_sold()));
    let Some(record) = record else { return Ok(Vec::new()) };

    let holder = Box::pin(holder_of(app, root)).await?;
    let mut candidates: Vec<StoredOrder> = Vec::new();
    if !holder.email.is_empty() {
        let listed = all_bookings_of_address(app, &holder.email, usize::MAX).await?;
        candidates.extend(listed.into_iter().map(|(_, order)| order));
        candidates.retain(|order| order.id != root.id && is_ended_offer(order));
    }
    let is_known_by_name = holder.email.is_empty() && !holder.name.is_empty();
    if candidates.is_empty() && !is_known_by_name {
        return Ok(Vec::new());
    }

    let Some(season) = Season::read_if_exists(app, &record.season).await? else {
        return Ok(Vec::new());
    };
    if is_known_by_name {
        candidates = Box::pin(offers_to_name(app, &season, &holder.name)).await?;
    }
    let mut offers = Vec::new();
    for offer in candidates {
        if Box::pin(belongs_to(app, &season, &offer)).await? {
            offers.push(offer);
        }
    }

    let replaced = Box::pin(table::replaced_by(app, &season, root, &offers)).await?;
    offers.retain(|offer| replaced.contains(&offer.id));
    Ok(offers)
}
