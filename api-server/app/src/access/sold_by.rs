//! Events that only an organiser's own shop sells, through the API or the client crate.
//!
//! Owns: the setting, and its three effects: no public sale, no pages, and no notifications. The search index reads
//! the attribute itself. The desk still sells, and the API still shows the event and its seats, for the shop's pages
//! and their seat picker.
//!
//! The code handles these cases:
//! - A server dies between creating an event and storing the setting: both are steps of one operation.
//! - The setting can't be read: the hold fails. Pages rely on the index, so that they outlast an outage.
//! - The setting changes during a sale: holds can still be paid, and buyers who paid here keep getting emails.
//! - It changes while renewals are open: they are holds too. Their subscribers keep getting emails, and can give up places,
//!   but not take others.

use std::time::Duration;

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::types::{Booking, EventId, RequestKey, UserId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::SOLD_BY_API;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use crate::app::App;
use crate::identity::caller::Caller;

/// Longest wait of a page for the setting of an event that the index does not know.
const READ_TIME_MAX: Duration = Duration::from_millis(250);

/// The event's online seller. `shop`, the default, is anybody: Rowlock's pages and every caller of the API. With `api`,
/// only the organiser's own shop and the desk can hold places, and the event has no page, search hit or emails to
/// buyers. Its embed works only with `mode="select"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub enum SoldBy {
    Shop,
    Api,
}

async fn is_api(app: &App, event: EventId) -> Result<bool, Error> {
    Ok(app.attributes(event).await?.has(SOLD_BY_API))
}

/// Returns the setting for display. It may be a moment old, and does not wait for a leader.
pub async fn shown(app: &App, event: EventId) -> SoldBy {
    let is_api = match app.index.is_sold_by_api(event) {
        Some(is_api) => is_api,
        None => tokio::time::timeout(READ_TIME_MAX, is_api(app, event)).await == Ok(Ok(true)),
    };
    if is_api { SoldBy::Api } else { SoldBy::Shop }
}

/// Stores the setting, after the rest of a request has taken effect.
pub(crate) async fn store(
    app: &App,
    event: EventId,
    wanted: Option<SoldBy>,
    user: UserId,
    key: RequestKey,
) -> Result<(), Problem> {
    let Some(wanted) = wanted else { return Ok(()) };
    let patch = Patch::default().set_flag(SOLD_BY_API, wanted == SoldBy::Api);
    let stored = app.set_attributes(event, patch, user, key).await;
    stored.map_err(|error| Problem::from(error).after_side_effect())
}

/// Refuses a buyer who asks for places, or for a turn at them, unless the organiser's shop acts for them.
pub(crate) async fn require_open_to(
    app: &App,
    caller: &Caller,
    event: EventId,
) -> Result<(), Problem> {
    if caller.shop.is_some() || !is_api(app, event).await? {
        return Ok(());
    }
    let detail =
        "only the organiser's own shop sells this event, with POST /events/{eventId}/holds";
    Err(Problem::new(ErrorCode::NotAllowed, detail).with("soldBy", json!(SoldBy::Api)))
}

/// Refuses an event that has no pages in Rowlock's shop.
pub async fn require_page(app: &App, event: EventId) -> Result<(), Problem> {
    match shown(app, event).await {
        SoldBy::Shop => Ok(()),
        SoldBy::Api => Err(Problem::event_not_found()),
    }
}

/// False if the organiser's own shop writes to the buyer of this booking, so that Rowlock must not.
pub(crate) async fn notifies(app: &App, booking: &Booking) -> Result<bool, Error> {
    let was_paid_here = super::shop::is_paid_here(booking) && app.provider.owns(&booking.intent);
    Ok(was_paid_here
        || !is_api(app, booking.event).await?
        || Box::pin(is_unpaid_renewal(app, booking)).await?)
}

/// An own shop can't sell season tickets, so it would never write to a subscriber about a renewal.
async fn is_unpaid_renewal(app: &App, booking: &Booking) -> Result<bool, Error> {
    if booking.state.was_sold() || booking.extras.channel.is_empty() {
        return Ok(false);
    }
    let found = super::find::optional(app.inventory.order(booking.id).await)?;
    Ok(found.is_some_and(|order| order.value.ledger.season.as_ref().is_some_and(|it| it.renewal)))
}
