//! The purchase that a booking belongs to.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::orders::purchase_overview::{self, Date};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::time;
use api_domain::status::BookingStatus;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;

endpoints! {
    get: OwnerOrSeller, Scope(BookingsRead), NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Purchase)]
struct PurchaseView {
    /// The earliest date first. Only sellers see the bookings of other buyers.
    bookings: Vec<DateView>,
    /// For sellers: true if dates that were paid together have different email addresses. Correct the wrong one.
    divided: bool,
    /// True if sellers can download the tickets of the booking in the path, and replace their codes.
    served_by_desk: bool,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = PurchaseBooking)]
struct DateView {
    booking_id: String,
    booking_reference: String,
    event_id: String,
    /// The event's name, start and time zone.
    name: String,
    date: String,
    time_zone: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    #[schema(value_type = f64)]
    total_amount: Amount,
    total_minor: u64,
    currency: String,
    /// True if it has the buyer of the booking in the path, so that a change of that buyer reaches it.
    same_buyer: bool,
    /// True if a refund or an exchange with `"dates": "remaining"` concerns it.
    remaining: bool,
}

impl DateView {
    fn of(Date { booking, event, has_same_buyer, is_remaining }: Date) -> Self {
        Self {
            booking_id: booking.id.to_string(),
            booking_reference: booking.id.reference().to_string(),
            event_id: event.id.to_string(),
            name: event.spec.name.clone(),
            date: time::rfc3339(event.spec.date_ms),
            time_zone: event.spec.time_zone.clone(),
            status: BookingStatus::of(booking.state),
            total_amount: Amount::new(booking.total, &booking.currency),
            total_minor: booking.total,
            currency: booking.currency,
            same_buyer: has_same_buyer,
            remaining: is_remaining,
        }
    }
}

/// List the bookings of a purchase.
///
/// A purchase is all bookings that one payment, one season ticket and moves to other dates connect. Most have just one.
#[utoipa::path(get, path = "/bookings/{bookingId}/purchase", tag = "bookings",
    params(Paging),
    responses((status = 200, description = "The purchase", body = PurchaseView)))]
pub(crate) async fn get(
    call: Call,
    access: OrderAccess,
    paging: Paging,
) -> Result<Response, Problem> {
    let found = purchase_overview::read(&call, access).await?;
    let all = found.value.dates.into_iter().map(DateView::of);
    let (bookings, next_cursor) = paging.page(all, |date| date.booking_id.clone())?;
    let view = PurchaseView {
        bookings,
        divided: found.value.is_divided,
        served_by_desk: found.value.is_served_by_desk,
        next_cursor,
    };
    Ok(reply::json_at(StatusCode::OK, found.at, &view))
}
