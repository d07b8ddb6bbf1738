//! New codes for tickets whose old ones were lost, or seen by others.

use api_app::access::holding::Holding;
use api_app::app::Call;
use api_app::orders::new_codes;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;

use crate::endpoint::endpoints;
use crate::views::booking::{BookingView, order_view};

endpoints! {
    create: BookingHolder, Scope(BookingsWrite), NoBody, Keyed, order_links: OrderLinks::Renewal, shops: AsCustomer;
}

/// Get new codes for my tickets of a booking.
///
/// The tickets that the caller holds get new codes, and the old ones stop admitting. The holder is told by email. A visitor
/// who is inside stays admitted, and can leave with the old code. Sellers can do this for desk sales.
/// In the change feed and in webhooks, it is a transfer to the same holder.
///
/// New codes for the buyer reach all dates of the purchase, and the tickets that friends hold, who are told too.
/// They also end the secret links, and the email has new ones. A caller with an `orderToken`
/// gets a new one in the response. The old token can only repeat this request, with an `Idempotency-Key` of at least 16
/// characters.
///
/// For an open renewal, it replaces the link and emails the offer again. The old token can't repeat it.
#[utoipa::path(post, path = "/bookings/{bookingId}/new-codes", tag = "tickets",
    params(("atDesk" = Option<bool>, Query, description = "For sellers: act on the buyer's tickets, even if the caller holds other tickets of the booking")),
    responses((status = 200, description = "The booking with its tickets", body = BookingView),
        (status = 409, description = "booking-state-conflict: the booking has no code or link that could be replaced; \
            for several dates upgrade-not-finalized"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn create(
    call: Call,
    mut holding: Holding,
    query: Query,
) -> Result<Response, Problem> {
    if query.flag("atDesk")? {
        Box::pin(holding.serve_buyer(&call.app, &call.caller)).await?;
    }

    let renewed = new_codes::renew(&call, &holding).await?;
    let mut view = order_view(&call.app, &call.caller, &renewed.order)
        .await
        .map_err(Problem::after_side_effect)?;
    view.order_token = renewed.order_token;
    Ok(reply::json_at(StatusCode::OK, renewed.order.booking.at, &view))
}
