//! The dates that a customer's order was moved to, and the ways to their orders.

use std::sync::Arc;

use api_domain::owner::{Owner, buyer_email};
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingId, Event};

use super::overview::Relation;
use crate::access::moves;
use crate::app::App;
use crate::auth::orders;

#[expect(missing_debug_implementations, reason = "secret links must not be printed")]
pub struct NewDate {
    pub order: BookingId,
    pub event: Arc<Event>,
    /// `None` if the new order has got new codes or another address since.
    pub relation: Option<Relation>,
}

/// `by_link` is true if the visitor has the old order by its secret link.
pub async fn new_dates(
    app: &App,
    (old, ledger, owner): (&Booking, &Ledger, Owner),
    by_link: bool,
) -> Result<Vec<NewDate>, Error> {
    let mut dates = Vec::new();
    for moves::Destination { order, event, has_ended_link, .. } in
        Box::pin(moves::destinations(app, old, ledger)).await?
    {
        let relation = if !by_link && order.user == old.user {
            Some(Relation::Buyer)
        } else {
            let address = Box::pin(moves::address_of(app, owner, old)).await?;
            // New codes must lock out whoever has only the old order's link.
            let address = address.filter(|it| !has_ended_link && buyer_email(&order) == Some(it));
            address.map(|it| Relation::Link(orders::token(app, order.id, &it)))
        };
        dates.push(NewDate { order: order.id, event, relation });
    }
    Ok(dates)
}
