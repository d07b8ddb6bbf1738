//! Reads an event's bookings page by page. Permissions are checked in `access`, not here.

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder};
use api_domain::status::BookingStatus;
use rowlock_client::Error;
use rowlock_client::types::{Booking, EventId, Page};

use crate::app::App;

/// Bookings per read when filtering or exporting.
pub const PAGE_BOOKINGS: usize = 1_000;

/// A page of bookings, and the sequence number to continue after.
#[derive(Debug)]
pub struct BookingPage {
    pub bookings: Vec<Booking>,
    pub next: Option<u32>,
}

/// Returns up to `limit` orders after sequence number `after`, and the number to continue after.
pub(crate) async fn read_orders(
    app: &App,
    event: EventId,
    after: u32,
    limit: u32,
) -> Result<(Vec<StoredOrder>, Option<u32>), Error> {
    let Page { items, more } = app.inventory.orders(event, after, limit).await?.value;
    let next = items.last().filter(|_| more).map(|it| it.id.locator().seq());
    Ok((items, next))
}

/// Returns up to `max` bookings after sequence number `after`, optionally filtered by status.
pub async fn read_page(
    app: &App,
    event: EventId,
    status_filter: Option<BookingStatus>,
    mut after: u32,
    max: usize,
) -> Result<BookingPage, Problem> {
    let size = if status_filter.is_some() { PAGE_BOOKINGS } else { max };
    let size = u32::try_from(size).unwrap_or(u32::MAX);
    let mut bookings = Vec::new();
    let has_more = loop {
        let Page { items, more } = app.inventory.orders(event, after, size).await?.value;
        let is_empty = items.is_empty();
        let mut items = items.into_iter().map(without_clerk);
        while bookings.len() < max
            && let Some(booking) = items.next()
        {
            after = booking.id.locator().seq();
            if status_filter
                .is_none_or(|status_filter| status_filter == BookingStatus::of(booking.state))
            {
                bookings.push(booking);
            }
        }
        let rest = more || items.next().is_some();
        if !rest || is_empty || bookings.len() >= max {
            break rest && !is_empty;
        }
    };
    Ok(BookingPage { bookings, next: has_more.then_some(after) })
}

/// Gives an empty buyer to a desk sale that has none, so that lists don't name the clerk in its place.
pub(crate) fn without_clerk(order: StoredOrder) -> Booking {
    let owner = Owner::of(&order);
    let mut booking = order.booking;
    if owner.is_organiser() {
        booking.extras.buyer.get_or_insert_default();
    }
    booking
}
