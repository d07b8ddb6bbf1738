//! Buyer details for bookings whose buyer has no account: desk and telephone sales, and guest
//! checkout.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::auth::orders;
use api_app::orders::corrections::Choice;
use api_app::orders::{buyer_changes, buyer_details};
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::Buyer;
use rowlock_client::{Answered, key};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::orders::user_bookings::{BookingSummaryView, format_cursor, parse_cursor};
use crate::views::booking::{BookingView, build_view};

endpoints! {
    send_links: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::Mail);
    list_guest_bookings: SignedIn, NoKeys, NoBody, Safe;
    set: OwnerOrSeller, Scope(BookingsWrite), KiB(64), KeyedWithBody;
    resend: OwnerOrSeller, Scope(BookingsWrite), NoBody, KeyedWithBody, on_repeat: FirstResponse;
    remove: OwnerOrSeller, Scope(BookingsWrite), NoBody, KeyedWithBody, order_links: OrderLinks::AlsoDesk;
}

/// Default and largest number of guest bookings on a page.
const LIMIT: usize = 50;
const LIMIT_MAX: usize = 100;

/// The buyer, for tickets, receipts and emails.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schema(as = Buyer)]
pub(crate) struct NewBuyer {
    /// Email address to which the secret link to the tickets is sent. Required if the request has no token.
    #[schema(max_length = 254)]
    email: Option<String>,
    #[schema(max_length = 100)]
    name: Option<String>,
    #[schema(max_length = 20)]
    phone: Option<String>,
    /// The postal address, with line breaks as on an envelope.
    #[schema(max_length = 500)]
    address: Option<String>,
    /// Only in `PUT /bookings/{bookingId}/buyer`, for desk sales: a new email address leaves the codes valid, also those
    /// that went to the old one. The default is the organisation's `keepCodes`.
    keep_codes: Option<bool>,
    /// Only in `PUT /bookings/{bookingId}/buyer`, for managers: tickets that were sent on return to the buyer, and
    /// all get new codes. Their holders are told. If the tickets go to an account, send its address or none.
    recall_tickets: Option<bool>,
}

impl NewBuyer {
    pub(crate) fn validate(self) -> Result<Buyer, Problem> {
        if self.keep_codes.or(self.recall_tickets).is_some() {
            return Err(Problem::field(
                "buyer",
                "takes keepCodes and recallTickets only in PUT /bookings/{bookingId}/buyer",
            ));
        }
        let trimmed = |text: Option<String>| text.unwrap_or_default().trim().to_owned();
        buyer_details::validate(Buyer {
            email: key::normal_email(&self.email.unwrap_or_default()),
            name: trimmed(self.name),
            phone: trimmed(self.phone),
            address: trimmed(self.address),
        })
    }
}

/// Set the buyer of a booking.
///
/// Applies to guest bookings and to bookings sold at the desk or by telephone. The buyer's details are visible only to
/// the event's sellers and the buyer, are not part of the audit trail, and can be deleted. If an email address is added
/// after the sale, the tickets are sent to it. If it replaces another, or an account's unverified one, the buyer's tickets
/// get new codes, and the link in earlier emails stops working. An address that is removed from the booking is told so.
/// The other bookings of the purchase change too, if they have the same buyer. If a further date of an unpaid renewal has no
/// buyer, the booking of its first date is changed and returned.
///
/// Guests can correct their own details before they pay. The response then has a new `orderToken`. While transfers
/// are off, only staff can set another name or email address after the payment.
#[utoipa::path(put, path = "/bookings/{bookingId}/buyer", tag = "bookings", request_body = NewBuyer,
    responses((status = 200, description = "The booking", body = BookingView),
        (status = 403, description = "not-allowed: the booking belongs to a customer with an account, transfers are \
            off, or the caller may not recall tickets"),
        (status = 409, description = "limit-exceeded, held-limit-exceeded, too-many-lapsed-holds: the hold would put \
            the address over a limit per user; for several dates upgrade-not-finalized"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn set(
    call: Call,
    access: OrderAccess,
    mut body: Json<NewBuyer>,
) -> Result<Response, Problem> {
    let choice = Choice {
        keep_codes: body.value.keep_codes.take(),
        recall_tickets: body.value.recall_tickets.take() == Some(true),
    };
    let (updated, token) =
        buyer_changes::set(&call, access, body.value.validate()?, choice).await?;
    let mut view =
        build_view(&call.app, &call.caller, &updated).await.map_err(Problem::after_side_effect)?;
    view.order_token = token;
    Ok(reply::json_at(StatusCode::OK, updated.at, &view))
}

/// Send the tickets of a booking again.
///
/// Emails the buyer the tickets that they hold, for all dates of the purchase.
/// The caller doesn't need to know the address. Sellers can do this five
/// times a day for a booking, within their organisation's budget of emails.
#[utoipa::path(post, path = "/bookings/{bookingId}/resend", tag = "bookings",
    responses((status = 202, description = "The email is on its way"),
        (status = 409, description = "booking-state-conflict: it has no tickets, or its buyer no email address"),
        (status = 429, description = "rate-limited"),
        (status = 503, description = "unavailable: this server sends no email")))]
pub(crate) async fn resend(call: Call, access: OrderAccess) -> Result<StatusCode, Problem> {
    buyer_details::resend_tickets(&call, access).await?;
    Ok(StatusCode::ACCEPTED)
}

/// Delete the buyer from a booking.
///
/// The booking and its tickets stay as they are, and so do receipts that were issued. The link in the buyer's emails
/// stops working. Guests and buyers at the desk can call this with their `orderToken`. If somebody else does, the buyer
/// is told. The same buyer is deleted from the other bookings of the purchase.
#[utoipa::path(delete, path = "/bookings/{bookingId}/buyer", tag = "bookings",
    responses((status = 204, description = "Nothing is known of the buyer any more"),
        (status = 409, description = "for several dates upgrade-not-finalized")))]
pub(crate) async fn remove(call: Call, access: OrderAccess) -> Result<Response, Problem> {
    Ok(reply::no_content(buyer_changes::delete(&call, access).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BookingLinksRequest {
    #[schema(max_length = 254)]
    email: String,
}

/// Send a guest the links of their bookings.
///
/// For people who bought without an account and can't find the email. The answer is the same whether or not there are
/// any bookings.
#[utoipa::path(post, path = "/auth/booking-links", tag = "accounts", request_body = BookingLinksRequest,
    responses((status = 202, description = "If somebody has bought with this address, the links are on their way there"),
        (status = 422, description = "invalid, idempotency-key-reused"),
        (status = 429, description = "rate-limited"),
        (status = 503, description = "unavailable: this server sends no email")))]
pub(crate) async fn send_links(
    Call { app, .. }: Call<()>,
    body: Json<BookingLinksRequest>,
) -> Result<StatusCode, Problem> {
    buyer_details::send_links(&app, &body.value.email).await?;
    Ok(StatusCode::ACCEPTED)
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = GuestBookings)]
struct GuestBookingsView {
    /// The bookings, newest first.
    bookings: Vec<GuestBookingView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = GuestBooking)]
struct GuestBookingView {
    #[serde(flatten)]
    booking: BookingSummaryView,
    /// Send it as `Authorization: Bearer` for requests about this booking and its tickets.
    order_token: String,
}

/// List what I bought without signing in.
///
/// Bookings with the email address of the caller's account. The list is empty until the address is verified.
#[utoipa::path(get, path = "/users/me/guest-bookings", tag = "accounts",
    params(("includeRenewals" = Option<bool>, Query, description = "true: also the open renewals of season tickets, which are not paid"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100, description = "How many a page has; 50 by default")),
    responses((status = 200, description = "The bookings", body = GuestBookingsView)))]
pub(crate) async fn list_guest_bookings(
    Call { app, caller, .. }: Call,
    query: Query,
) -> Result<Response, Problem> {
    let includes_renewals = query.flag("includeRenewals")?;
    let after = query.get("cursor").map(parse_cursor).transpose()?;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;

    let Answered { value, at } =
        orders::guest_bookings_of_account(&app, &caller, after, limit, includes_renewals).await?;
    let bookings = value.bookings.iter().map(|(listing, token)| GuestBookingView {
        booking: BookingSummaryView::of(listing),
        order_token: token.clone(),
    });
    let view = GuestBookingsView {
        bookings: bookings.collect(),
        next_cursor: value.next.map(format_cursor),
    };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}
