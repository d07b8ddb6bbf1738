//! Lists the dates of a purchase for its buyer or for the desk.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_domain::status::is_upcoming;
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingState, Event};

use crate::access::order::OrderAccess;
use crate::access::{Permission, purchases};
use crate::app::Call;

#[derive(Debug)]
pub struct Overview {
    /// The earliest first.
    pub dates: Vec<Date>,
    /// Only staff learn this.
    pub is_divided: bool,
    /// True if sellers may print the named booking's tickets, and replace their codes.
    pub is_served_by_desk: bool,
}

#[derive(Debug)]
pub struct Date {
    pub booking: Booking,
    pub event: Arc<Event>,
    pub has_same_buyer: bool,
    pub is_remaining: bool,
}

pub async fn read(call: &Call, access: OrderAccess) -> Result<Answered<Overview>, Problem> {
    let Call { app, caller, .. } = call;
    let (Answered { value: named, at }, is_staff) = access.resolve(false)?;
    let purchase = purchases::of(app, named).await?;
    let actor = purchases::actor(app, caller, &purchase, (Permission::Sell, is_staff)).await?;

    let own: Vec<_> = purchase.open_to(&actor).map(|order| order.id).collect();
    let visible: Vec<_> = purchase
        .bookings()
        .filter(|order| own.contains(&order.id) || actor.is_staff_of(order))
        .collect();

    let mut dates = Vec::new();
    for order in visible {
        let event = app.cached_event(order.event).await?;
        let has_same_buyer = own.contains(&order.id);
        let has_tickets = has_same_buyer && order.state == BookingState::Confirmed;
        let is_remaining = has_tickets && is_upcoming(&event, time::now(at));
        dates.push(Date { booking: order.booking.clone(), event, has_same_buyer, is_remaining });
    }
    dates.sort_by_key(|date| date.event.spec.date_ms);

    let is_divided = is_staff && purchase.is_divided();
    let is_served_by_desk = Box::pin(purchases::is_purchase_served_by_desk(app, &purchase)).await?;
    Ok(Answered { value: Overview { dates, is_divided, is_served_by_desk }, at })
}
