//! The caller's bookings across all events, and tickets transferred to them. With `details`, each
//! booking on the page is also read from its own shard.

use api_app::access::{find, load};
use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_app::orders::details::shows_manager_details;
use api_app::orders::own::{self, CONCURRENT_READS_MAX};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::places::ticket_item;
use api_domain::status::{BookingRole, BookingStatus};
use api_domain::ticket::Ticket;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::stream::{self, StreamExt};
use rowlock_client::types::BookingId;
use rowlock_client::user_lists::{Listing, ListingAge};
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::views::booking::BookingView;
use crate::views::ticket::{TicketView, ticket_views};

endpoints! {
    list: SignedIn, Scope(BookingsRead), NoBody, Safe;
}

const LIMIT: u32 = 20;
const LIMIT_MAX: u32 = 100;
/// Largest page number, far beyond the end of any list.
const PAGE_MAX: u32 = 1_000_000;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MyBookings)]
struct UserBookingsView {
    /// The bookings, newest first.
    bookings: Vec<BookingSummaryView>,
    pagination: CursorPagination,
    /// Present, and true, only while part of the cluster is unreachable. Bookings from the last few days may then be
    /// missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    incomplete: Option<bool>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct CursorPagination {
    total: u64,
    /// Missing if `cursor` was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    page: Option<u32>,
    pages: u64,
    /// The same as the answer's `nextCursor`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MyBooking)]
pub(crate) struct BookingSummaryView {
    booking_id: String,
    booking_reference: String,
    event_id: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    #[schema(value_type = values::BookingRole)]
    role: BookingRole,
    /// Number of places in the booking.
    places: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    total_amount: Option<Amount>,
    currency: String,
    created_at: String,
    /// Tickets that the caller holds.
    ticket_ids: Vec<String>,
    /// The same as `GET /bookings/{bookingId}`. Only with `details=true`, for the buyer.
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<BookingView>,
    /// The caller's tickets of somebody else's booking. Only with `details=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    tickets: Option<Vec<TicketView>>,
}

impl BookingSummaryView {
    pub(crate) fn of(listing: &Listing) -> Self {
        let Listing { booking, currency, .. } = listing;
        let tickets = listing.tickets.iter();
        Self {
            booking_id: booking.to_string(),
            booking_reference: booking.reference().to_string(),
            event_id: listing.event.to_string(),
            status: BookingStatus::of(listing.state),
            role: if listing.buyer { BookingRole::Buyer } else { BookingRole::Holder },
            places: listing.places,
            total_amount: listing.buyer.then(|| Amount::new(listing.total, currency)),
            currency: currency.clone(),
            created_at: time::rfc3339(listing.created_ms),
            ticket_ids: tickets
                .map(|&place| booking.ticket(ticket_item(place)).to_string())
                .collect(),
            details: None,
            tickets: None,
        }
    }
}

/// Returns the cursor that continues after this entry.
pub fn format_cursor(age: ListingAge) -> String {
    format!("{}.{}", age.created_ms, age.booking)
}

pub fn parse_cursor(text: &str) -> Result<ListingAge, Problem> {
    let read = || {
        let (created_ms, booking) = text.split_once('.')?;
        let booking: BookingId = booking.parse().ok()?;
        Some(ListingAge { created_ms: created_ms.parse().ok()?, booking })
    };
    read().ok_or_else(Query::unknown_cursor)
}

/// Parameters of the request.
struct ListParams {
    after: Option<ListingAge>,
    page: u32,
    limit: u32,
    details: bool,
}

impl ListParams {
    fn of(query: &Query) -> Result<Self, Problem> {
        let after = query.get("cursor").map(parse_cursor).transpose()?;
        let page: Option<u32> = query.number("page")?;
        let limit = query.limit(LIMIT, LIMIT_MAX)?;
        if after.is_some() && page.is_some() {
            return Err(Problem::field("page", "can't be combined with cursor"));
        }
        let page = page.unwrap_or(1);
        if !(1..=PAGE_MAX).contains(&page) {
            return Err(Problem::field("page", format!("must be 1 to {PAGE_MAX}")));
        }
        let details = query.flag("details")?;
        Ok(Self { after, page, limit, details })
    }
}

/// List my bookings.
///
/// Includes other users' bookings from which a ticket was transferred to the caller.
#[utoipa::path(get, path = "/users/me/bookings", tag = "accounts",
    params(
        ("page" = Option<u32>, Query, minimum = 1, maximum = 1000000, description = "From 1. Can't be combined with `cursor`"),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("atDesk" = Option<bool>, Query, description = "List the caller's sales at the desk instead, for events where the caller may still sell. `page` and `total` cover the next 1,000 of the caller's bookings; `nextCursor` leads further, also from an empty page"),
        ("details" = Option<bool>, Query, description = "Include `details` of each booking")),
    responses((status = 200, description = "One page, the newest first", body = UserBookingsView),
        (status = 401, description = "not-signed-in")))]
pub(crate) async fn list(
    Call { app, caller, .. }: Call,
    query: Query,
) -> Result<Response, Problem> {
    let ListParams { after, page, limit, details } = ListParams::of(&query)?;
    let skip = (page - 1).saturating_mul(limit);
    let (found, next) = if query.flag("atDesk")? {
        Box::pin(own::desk_sales(&app, &caller, after, skip as usize, limit as usize)).await?
    } else {
        own::bookings(&app, &caller, after, skip, limit).await?
    };
    let list = found.value;
    let incomplete = (!list.silent.is_empty()).then_some(true);
    let next_cursor = next.map(format_cursor);
    let pagination = CursorPagination {
        total: list.total,
        page: after.is_none().then_some(page),
        pages: list.total.div_ceil(limit.into()),
        next_cursor: next_cursor.clone(),
    };
    let bookings = if details {
        let ids: Vec<BookingId> = list.items.iter().map(|listing| listing.booking).collect();
        let reads = ids.into_iter().map(|id| read_details(&app, &caller, id));
        let read: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).collect().await;
        read.into_iter().filter_map(Result::transpose).collect::<Result<_, _>>()?
    } else {
        list.items.iter().map(BookingSummaryView::of).collect()
    };
    Ok(reply::json_at(
        StatusCode::OK,
        found.at,
        &UserBookingsView { bookings, pagination, incomplete, next_cursor },
    ))
}

/// Builds the full view of a listed booking, unless it is no longer the caller's.
async fn read_details(
    app: &App,
    caller: &Caller,
    id: BookingId,
) -> Result<Option<BookingSummaryView>, Problem> {
    let Some((found, now)) = own::current(app, caller, id).await? else { return Ok(None) };
    let layout = find::layout_of(app, now.event).await?;
    let now_ms = time::now(found.at).ms();
    let mut view = BookingSummaryView::of(&now);
    let context = load::context_best_effort(app, &found.value).await;
    if now.buyer {
        let is_manager = shows_manager_details(app, caller, &found.value).await;
        let details =
            BookingView::of(app, caller, &found.value, &context, &layout, now_ms, is_manager);
        view.details = Some(details.with_ledger(app, &found.value).await);
    } else {
        let held = Ticket::all(&found.value, &context).filter(|it| it.holder() == caller.user);
        view.tickets = Some(ticket_views(app, held, &layout, caller.user));
    }
    Ok(Some(view))
}
