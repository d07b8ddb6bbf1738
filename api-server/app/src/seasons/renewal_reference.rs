//! Exports and erases a renewal's `reference`. It names the subscriber in the organiser's list, so it is personal data.

use api_domain::owner::StoredOrder;
use rowlock_client::key::request_key;
use rowlock_client::types::Booking;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal::REFERENCE;
use rowlock_facts::attributes::names::RenewalRecord;

use super::holds::may_be_of_season;
use crate::app::App;

fn leads_renewal(order: &StoredOrder) -> bool {
    order.ledger.season.as_ref().is_some_and(|it| it.renewal && it.lead.is_none())
}

/// Returns the reference if the booking leads a renewal, paid or not. Another date may have another buyer.
pub(crate) async fn read(app: &App, booking: &Booking) -> Result<Option<String>, Error> {
    if !may_be_of_season(booking) {
        return Ok(None);
    }
    let order = app.inventory.order(booking.id).await?.value;
    if !leads_renewal(&order) {
        return Ok(None);
    }
    app.fresh_attributes(RenewalRecord::of(order.user)).await?.get(REFERENCE)
}

/// Removes the reference if the order leads a renewal. It must precede the erasure of the buyer, since a repeat finds
/// its bookings by that buyer.
pub(crate) async fn erase(app: &App, order: &StoredOrder) -> Result<(), Error> {
    if !leads_renewal(order)
        || !app.fresh_attributes(RenewalRecord::of(order.user)).await?.has(REFERENCE)
    {
        return Ok(());
    }
    let patch = Patch::default().remove(REFERENCE);
    app.set_attributes(RenewalRecord::of(order.user), patch, CLUSTER, request_key()).await
}
