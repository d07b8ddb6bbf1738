//! The organiser's switch for all transfers of an event's tickets.
//!
//! Most requests about an order don't need it, so it is added to the tickets' context only on demand.

use api_base::problem::Problem;
use api_domain::order::Order;
use api_domain::ticket::Context;
use rowlock_client::Error;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::TRANSFERS_OFF;

use crate::app::{App, Call};

/// Returns true unless the organiser has turned transfers off.
pub async fn is_allowed(app: &App, event: EventId) -> Result<bool, Error> {
    Ok(app.fresh_attributes(event).await?.get(TRANSFERS_OFF)?.is_none())
}

/// Returns the order's context with the current rule, to decide a transfer.
pub(crate) async fn fresh_context(app: &App, order: &Order) -> Result<Context, Error> {
    let is_allowed = is_allowed(app, order.event).await?;
    Ok(order.context.clone().with_transfers(is_allowed))
}

/// Returns the order's context with the cached rule, to offer a transfer. A page does without a rule that it can't read.
pub async fn cached_context(app: &App, order: &Order) -> Context {
    let attributes = app.attributes_or_empty(order.event).await;
    order.context.clone().with_transfers(attributes.get_or_log(TRANSFERS_OFF).is_none())
}

pub async fn set(call: &Call, event: EventId, is_allowed: bool) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let wanted = (!is_allowed).then_some(());

    if app.fresh_attributes(event).await?.get(TRANSFERS_OFF) == Ok(wanted) {
        return Ok(());
    }

    let patch = Patch::default().set_or_remove(TRANSFERS_OFF, wanted);
    Ok(app.set_attributes(event, patch, caller.user, request.key()).await?)
}
