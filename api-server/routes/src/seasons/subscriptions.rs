//! Subscriptions: a season's table of them, and the one that an order belongs to.

use api_app::app::Call;
use api_app::layout::SeatLabel;
use api_app::money::csv::Csv;
use api_app::seasons::subscribers::{REFERENCE_HEADER, SubscribedPlace};
use api_app::seasons::subscriptions::{SubscriberRow, SubscriptionDoubt, SubscriptionStatus};
use api_app::seasons::table::{self, Filter};
use api_app::seasons::{Season, subscriptions};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{Booking, Buyer};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::parameters::TableParams;

endpoints! {
    list: SeasonSeller, Scope(BookingsRead), NoBody, Safe;
    get: BookingSeller, Scope(BookingsRead), NoBody, Safe;
    set: BookingSeller, Scope(BookingsWrite), KiB(64), KeyedWithBody;
}

/// Default and largest number of rows on a page.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;

const COLUMNS: [&str; 11] = [
    "name",
    "email",
    "phone",
    "address",
    "section",
    "row",
    "seat",
    "status",
    REFERENCE_HEADER,
    "doubts",
    "ticketType",
];

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SubscriptionPlace)]
struct PlaceView {
    #[serde(flatten)]
    label: SeatLabel,
    /// Its concession; omitted for the full price.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Subscription)]
struct SubscriptionView {
    /// The booking of its first date.
    booking_id: String,
    booking_reference: String,
    status: SubscriptionStatus,
    /// The holder's details. Each may be empty.
    name: String,
    email: String,
    phone: String,
    address: String,
    /// The places that next year's list has, or that a renewal offers.
    places: Vec<PlaceView>,
    /// Only a season's table reports `DOUBLE_CLAIM`.
    doubts: Vec<SubscriptionDoubt>,
    /// The deadline of a renewal that is not paid.
    #[serde(skip_serializing_if = "Option::is_none")]
    renew_until: Option<String>,
}

impl SubscriptionView {
    fn of(row: &SubscriberRow) -> Self {
        let Buyer { name, email, phone, address } = row.holder.clone();
        let was_paid = matches!(row.status, SubscriptionStatus::Paid | SubscriptionStatus::Ended);
        let places = row.places.iter().enumerate().map(|(index, label)| PlaceView {
            label: label.clone(),
            ticket_type: row.ticket_types.get(index).filter(|name| !name.is_empty()).cloned(),
        });

        Self {
            booking_id: row.root.to_string(),
            booking_reference: row.root.reference().to_string(),
            status: row.status,
            name,
            email,
            phone,
            address,
            places: places.collect(),
            doubts: row.doubts.clone(),
            renew_until: (!was_paid).then(|| time::rfc3339(row.expires_ms)),
        }
    }
}

/// The numbers of the whole season, whatever the filter.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SubscriptionCounts {
    paid: usize,
    open: usize,
    declined: usize,
    lapsed: usize,
    ended: usize,
    /// Paid subscriptions that have a doubt.
    doubtful: usize,
    /// The places of the paid subscriptions, and those of the open renewals.
    paid_places: usize,
    open_places: usize,
}

impl SubscriptionCounts {
    fn of(rows: &[SubscriberRow]) -> Self {
        let mut counts = Self::default();
        for row in rows {
            counts.doubtful += usize::from(!row.doubts.is_empty());
            match row.status {
                SubscriptionStatus::Paid => {
                    counts.paid += 1;
                    counts.paid_places += row.places.len();
                }
                SubscriptionStatus::Open => {
                    counts.open += 1;
                    counts.open_places += row.places.len();
                }
                SubscriptionStatus::Declined => counts.declined += 1,
                SubscriptionStatus::Lapsed => counts.lapsed += 1,
                SubscriptionStatus::Ended => counts.ended += 1,
            }
        }
        counts
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SubscriptionTable {
    subscriptions: Vec<SubscriptionView>,
    /// The number of rows that match, on all pages.
    total: usize,
    counts: SubscriptionCounts,
    /// Send it as `cursor` for the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Writes a line for each place, which `read-subscribers` can read. An ended subscription gets one without a place.
fn csv_of(csv: Csv, rows: &[&SubscriberRow]) -> String {
    let no_place = [SeatLabel::default()];
    let mut text = csv.header(&COLUMNS);
    for row in rows {
        let Buyer { name, email, phone, address } = &row.holder;
        let doubts = Vec::from_iter(row.doubts.iter().map(|doubt| doubt.name())).join(" ");
        let facts = [row.status.name().to_owned(), row.root.reference().to_string(), doubts];

        let places = if row.places.is_empty() { no_place.as_slice() } else { &row.places };
        for (index, place) in places.iter().enumerate() {
            let texts =
                [name, email, phone, address, &place.section, &place.row, &place.seat_number];
            let cells = texts.into_iter().map(|cell| csv.text(cell)).chain(facts.iter().cloned());
            let ticket_type = csv.text(row.ticket_types.get(index).map_or("", String::as_str));
            text.push_str(&csv.line(&Vec::from_iter(cells.chain([ticket_type]))));
        }
    }
    text
}

/// List the subscriptions and renewals of a season.
///
/// A person whose renewal was offered again appears once. Returns one page as JSON, or all matching rows as CSV, with a
/// line for each place.
#[utoipa::path(get, path = "/seasons/{seasonId}/subscriptions", tag = "bookings",
    params(("status" = Option<SubscriptionStatus>, Query, description = "Only rows in this state"),
        ("doubtful" = Option<bool>, Query, description = "true: only rows that have a doubt"),
        ("q" = Option<String>, Query, description = "Only rows that have each of these words in their holder's details or their reference"),
        ("cached" = Option<bool>, Query, description = "Has no effect: every page is current"),
        ("cursor" = Option<String>, Query, description = "`nextCursor` of the page before"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 500, description = "How many rows a page has; 100 by default"),
        TableParams),
    responses((status = 200, description = "The rows, ordered by name", content(
            (SubscriptionTable = "application/json"), (String = "text/csv"))),
        (status = 422, description = "invalid")))]
pub(crate) async fn list(
    call: Call,
    season: Answered<Season>,
    query: Query,
) -> Result<Response, Problem> {
    let filter = Filter {
        status: query.one_of("status", &SubscriptionStatus::NAMES, SubscriptionStatus::parse)?,
        only_doubtful: query.flag("doubtful")?,
        words: query.get("q").map(str::trim).filter(|words| !words.is_empty()),
    };
    let csv = Csv::from_query(&query)?;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let skipped: usize = query.number("cursor")?.unwrap_or(0);

    let rows = Box::pin(table::read(&call.app, &season.value)).await?;
    let found = filter.apply(&rows);
    if let Some(csv) = csv {
        return Ok(reply::private(reply::csv(csv_of(csv, &found), "subscribers.csv")));
    }

    let end = skipped.saturating_add(limit);
    let page = found.iter().copied().skip(skipped).take(limit);
    let view = SubscriptionTable {
        subscriptions: page.map(SubscriptionView::of).collect(),
        total: found.len(),
        counts: SubscriptionCounts::of(&rows),
        next_cursor: (end < found.len()).then(|| end.to_string()),
    };
    Ok(reply::private(reply::json(StatusCode::OK, &view)))
}

/// Get the subscription of a booking.
///
/// The booking may be that of any date of a paid season ticket.
#[utoipa::path(get, path = "/bookings/{bookingId}/subscription", tag = "bookings",
    responses((status = 200, description = "Its holder and places", body = SubscriptionView),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-state-conflict")))]
pub(crate) async fn get(call: Call, booking: Answered<Booking>) -> Result<Response, Problem> {
    let found = Box::pin(subscriptions::read(&call.app, booking.value.id)).await?;
    Ok(reply::private(reply::json(StatusCode::OK, &SubscriptionView::of(&found))))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SubscriptionPlaces {
    /// An empty list ends the subscription. A place without `ticketType` keeps its own, or gets that of the
    /// place which it replaces. For the full price, name the first ticket type of the season's dates.
    #[schema(max_items = 100)]
    places: Vec<SubscribedPlace>,
}

/// Set the places of a subscription, or end it.
///
/// Decides what next year's list has. It changes no ticket and no money, and sends no email.
#[utoipa::path(put, path = "/bookings/{bookingId}/subscription", tag = "bookings", request_body = SubscriptionPlaces,
    responses((status = 200, description = "The subscription", body = SubscriptionView),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-state-conflict"),
        (status = 422, description = "invalid, seat-unknown, ticket-type-unknown")))]
pub(crate) async fn set(
    call: Call,
    booking: Answered<Booking>,
    body: Json<SubscriptionPlaces>,
) -> Result<Response, Problem> {
    let mut places = Vec::new();
    for SubscribedPlace { section, row, seat_number, ticket_type } in &body.value.places {
        places.push([section.as_str(), row.as_str(), seat_number.as_str(), ticket_type.as_str()]);
    }

    let changed = Box::pin(subscriptions::set(&call, booking.value.id, &places)).await?;
    Ok(reply::private(reply::json(StatusCode::OK, &SubscriptionView::of(&changed))))
}
