//! Lists, searches and exports an event's bookings with their buyers.

use std::collections::BTreeMap;
use std::sync::Arc;

use api_app::access::booking_pages::{PAGE_BOOKINGS, read_page};
use api_app::access::find;
use api_app::app::{App, Call};
use api_app::layout::{Layout, SeatLabel};
use api_app::money::csv::Csv;
use api_app::orders::search::{
    OrderSearch, leads_of, moved_among, search_bookings, season_leads_of, with_buyers,
};
use api_app::tickets::people::PersonView;
use api_base::money::{Amount, decimal};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::movements::Owed;
use api_domain::places::places;
use api_domain::status::BookingStatus;
use api_http::reply;
use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::stream::{self, StreamExt};
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingId, Event, EventId, SeatId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::places::areas::{self, BookedAreaView};
use crate::schema::parameters::TableParams;
use crate::schema::values;
use crate::views::booking::BookedSeatView;
use crate::views::payment_method::PaymentMethod;

endpoints! {
    list: EventSeller, Scope(BookingsRead), NoBody, Safe;
}

/// Default and largest number of bookings on a page.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;
/// File name of the CSV export.
const FILE_NAME: &str = "bookings.csv";

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct EventBookingsView {
    /// The bookings, oldest first.
    bookings: Vec<EventBookingView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct EventBookingView {
    booking_id: String,
    booking_reference: String,
    /// The number of the whole order, if the booking is paid together with other dates.
    #[serde(skip_serializing_if = "Option::is_none")]
    lead_booking_reference: Option<String>,
    /// The number of the season ticket that the booking is a date of, and the name of its season.
    #[serde(skip_serializing_if = "Option::is_none")]
    season_ticket_reference: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    season_name: Option<String>,
    /// The order's number in the system that sold it. Only imported bookings have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    old_order_number: Option<String>,
    /// The order's number in the organisation's own shop.
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    /// Present, and true, if the booking is REFUNDED because its places were moved to another date.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    moved: bool,
    buyer: PersonView,
    seats: Vec<BookedSeatView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    areas: Vec<BookedAreaView>,
    #[schema(value_type = f64)]
    total_amount: Amount,
    /// The ways in which the booking was paid. An exchange can add a second. Missing if it was never sold.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    payment_methods: Vec<PaymentMethod>,
    /// The sum of the refunds that are not paid yet. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    refund_owed: Option<Amount>,
    /// The part of `refundOwed` that you pay yourself. A payment provider pays the rest.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    refund_owed_at_desk: Option<Amount>,
    currency: String,
    created_at: String,
}

impl EventBookingView {
    fn of(
        (booking, buyer): (Booking, PersonView),
        moved: &[BookingId],
        leads: &BTreeMap<BookingId, BookingId>,
        season_leads: &BTreeMap<BookingId, BookingId>,
        layout: &Layout,
    ) -> Self {
        let season_lead = season_leads.get(&booking.id);
        let owed = Owed::of(&booking);
        let if_any = |minor: u64| (minor > 0).then(|| Amount::new(minor, &booking.currency));
        Self {
            booking_id: booking.id.to_string(),
            booking_reference: booking.id.reference().to_string(),
            lead_booking_reference: leads.get(&booking.id).map(|it| it.reference().to_string()),
            season_ticket_reference: season_lead.map(|lead| lead.reference().to_string()),
            season_name: season_lead.map(|_| booking.extras.channel.clone()),
            old_order_number: booking.old_order_number().map(str::to_owned),
            status: BookingStatus::of(booking.state),
            moved: moved.contains(&booking.id),
            reference: buyer.order_reference.clone(),
            buyer,
            seats: BookedSeatView::list_of_booking(&booking, layout),
            areas: areas::of_booking(&booking, layout),
            total_amount: Amount::new(booking.total, &booking.currency),
            payment_methods: PaymentMethod::list_of_booking(&booking),
            refund_owed: if_any(owed.total),
            refund_owed_at_desk: if_any(owed.at_desk),
            created_at: time::rfc3339(booking.created_ms),
            currency: booking.currency,
        }
    }
}

const COLUMNS: [&str; 13] = [
    "reference",
    "status",
    "created",
    "email",
    "firstName",
    "lastName",
    "places",
    "seats",
    "amount",
    "currency",
    "name",
    "phone",
    "address",
];

fn csv_line(
    csv: Csv,
    (booking, buyer): &(Booking, PersonView),
    further_cells: impl Iterator<Item = String>,
    layout: &Layout,
    time_zone: &str,
) -> String {
    let seats = places(booking).map(|place| {
        let label = SeatLabel::of_place(layout, place.kind);
        if label.row.is_empty() {
            label.section
        } else {
            format!("{} {}", label.section, label.display_text())
        }
    });
    let seats: Vec<String> = seats.collect();
    let cell = |text: &Option<String>| csv.text(text.as_deref().unwrap_or(""));
    let cells = [
        booking.id.reference().to_string(),
        BookingStatus::of(booking.state).as_str().to_owned(),
        time::exported(booking.created_ms, time_zone),
        cell(&buyer.email),
        cell(&buyer.first_name),
        cell(&buyer.last_name),
        seats.len().to_string(),
        csv.text(&seats.join("; ")),
        csv.amount(decimal(booking.total, &booking.currency)),
        booking.currency.clone(),
        cell(&buyer.name),
        cell(&buyer.phone),
        cell(&buyer.address),
    ];
    csv.line(&Vec::from_iter(cells.into_iter().chain(further_cells)))
}

const PAYMENT_COLUMNS: [&str; 3] = ["paymentMethod", "refundOwed", "refundOwedAtDesk"];

fn payment_cells(csv: Csv, booking: &Booking) -> [String; 3] {
    let methods = PaymentMethod::list_of_booking(booking);
    let methods: Vec<&str> = methods.into_iter().map(PaymentMethod::as_str).collect();

    let owed = Owed::of(booking);
    let amount = |minor: u64| csv.amount(decimal(minor, &booking.currency));
    [csv.text(&methods.join(" + ")), amount(owed.total), amount(owed.at_desk)]
}

/// A CSV export of all bookings of an event. It is streamed, so it starts at once and keeps only
/// one page in memory.
struct CsvExport {
    app: App,
    csv: Csv,
    event: EventId,
    status_filter: Option<BookingStatus>,
    layout: Arc<Layout>,
    time_zone: String,
    with_leads: bool,
    with_shop_references: bool,
    with_payments: bool,
}

impl CsvExport {
    fn header(&self) -> String {
        let mut names = COLUMNS.to_vec();
        names.extend(self.with_leads.then_some("leadReference"));
        names.extend(self.with_shop_references.then_some("shopReference"));
        if self.with_payments {
            names.extend(PAYMENT_COLUMNS);
        }
        self.csv.header(&names)
    }

    async fn lines(&self, bookings: Vec<Booking>) -> Result<String, Problem> {
        let bookings = with_buyers(&self.app, bookings).await?;
        let leads =
            if self.with_leads { Some(leads_of(&self.app, &bookings).await?) } else { None };
        let lead_of = |id| {
            Some(leads.as_ref()?.get(&id).map(|it| it.reference().to_string()).unwrap_or_default())
        };

        let mut lines = String::new();
        for order in &bookings {
            let (booking, buyer) = order;
            let reference = buyer.order_reference.as_deref().unwrap_or("");
            let reference = self.with_shop_references.then(|| self.csv.text(reference));
            let payment = self.with_payments.then(|| payment_cells(self.csv, booking));
            let further_cells = lead_of(booking.id)
                .into_iter()
                .chain(reference)
                .chain(payment.into_iter().flatten());
            lines.push_str(&csv_line(
                self.csv,
                order,
                further_cells,
                &self.layout,
                &self.time_zone,
            ));
        }
        Ok(lines)
    }

    /// Returns the CSV lines of one page of bookings, and the sequence number to continue after.
    async fn read_csv_page(&self, after: u32) -> Result<(String, Option<u32>), Problem> {
        // Filter after reading: matching bookings may be far apart, and a page must stay bounded.
        let found = read_page(&self.app, self.event, None, after, PAGE_BOOKINGS).await?;
        let mut bookings = found.bookings;
        bookings.retain(|it| {
            self.status_filter
                .is_none_or(|status_filter| status_filter == BookingStatus::of(it.state))
        });
        Ok((self.lines(bookings).await?, found.next))
    }

    async fn into_streamed_response(self, after: u32) -> Result<Response, Problem> {
        // An error on the first page gets a normal error response. A later error aborts the
        // transfer, so that a partial file can't be mistaken for a complete one.
        let (first, next) = self.read_csv_page(after).await?;
        let head = self.header();
        let rest = stream::try_unfold((self, next), |(table, next)| async move {
            let Some(after) = next else { return Ok(None) };
            let part = table.read_csv_page(after).await;
            match part {
                Ok((lines, next)) => Ok(Some((lines, (table, next)))),
                Err(problem) => {
                    let code = problem.code().as_str();
                    tracing::warn!(event = %table.event, code, "CSV export of bookings aborted");
                    Err(std::io::Error::other(code))
                }
            }
        });
        let parts = stream::iter([Ok(head + &first)]).chain(rest);
        Ok(reply::csv(Body::from_stream(parts), FILE_NAME))
    }
}

/// List the bookings of an event.
///
/// Available to the event's sellers. Returns one page as JSON, or all bookings as CSV.
///
/// The CSV is streamed. If a read fails partway, the transfer is aborted, so that the client sees an error.
#[utoipa::path(get, path = "/events/{eventId}/bookings", tag = "events",
    params(("status" = Option<values::BookingStatus>, Query, description = "Only bookings in this state"),
        ("q" = Option<String>, Query, description = "Only bookings that have each of these words, or a part of it, in their \
            reference, the reference of a desk payment, a shop's `reference` or `customer`, \
            or their buyer's name, email address or postal address. Case, \
            accents, punctuation and order don't matter. A phone number is found by its digits, in national or \
            international form; that of an account only whole. A page can have fewer than `limit`, or none, and more may follow"),
        ("seatId" = Option<String>, Query, description = "Only bookings that have this seat. Pages are as for `q`"),
        ("owed" = Option<bool>, Query, description = "true: only bookings with a refund that is not paid yet. Pages are as for `q`"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 500, description = "How many bookings a page has; 100 by default. Without it a CSV has all"),
        ("leadReference" = Option<bool>, Query, description = "Adds a column to the CSV with the number of each order for several dates"),
        ("shopReference" = Option<bool>, Query, description = "Adds a column to the CSV with each order's `reference` in your own shop"),
        ("payments" = Option<bool>, Query, description = "Adds the last columns `paymentMethod`, `refundOwed` and `refundOwedAtDesk` to the CSV"),
        TableParams),
    responses((status = 200, description = "The bookings, the oldest first", content(
            (EventBookingsView = "application/json"), (String = "text/csv"))),
        (status = 403, description = "not-allowed: for those who sell for the event")))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    event: Answered<Event>,
    query: Query,
) -> Result<Response, Problem> {
    let (event, time_zone) = (event.value.id, event.value.spec.time_zone);
    let status_filter = query.one_of("status", &BookingStatus::NAMES, BookingStatus::parse)?;
    let csv = Csv::from_query(&query)?;
    let with_leads = query.flag("leadReference")?;
    let with_shop_references = query.flag("shopReference")?;
    let with_payments = query.flag("payments")?;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let unknown = |_| Problem::field("cursor", "must be the nextCursor of an earlier answer");
    let after: u32 = query.get("cursor").map_or(Ok(0), |cursor| cursor.parse().map_err(unknown))?;
    let layout = find::layout_of(&app, event).await?;
    let needle = query.get("q").map(str::trim).filter(|needle| !needle.is_empty());
    let search = match (needle, query.get("seatId")) {
        (Some(_), Some(_)) => return Err(Problem::field("seatId", "can't be combined with q")),
        (Some(needle), None) => Some(("q", OrderSearch::new(needle))),
        (None, Some(id)) => {
            let seat = id.parse::<SeatId>().ok().and_then(|id| id.index_in(event));
            let seat =
                seat.ok_or_else(|| Problem::field("seatId", "is not a seat of this event"))?;
            Some(("seatId", OrderSearch::of_seat(seat)))
        }
        (None, None) => None,
    };
    let search = if query.flag("owed")? {
        let (field, search) = search.unwrap_or_else(|| ("owed", OrderSearch::new("")));
        Some((field, search.among_owed()))
    } else {
        search
    };
    if let Some((field, search)) = search {
        if csv.is_some() {
            return Err(Problem::field(field, "can't be combined with format=csv"));
        }
        let found = search_bookings(&app, event, status_filter, &search, after, limit).await?;
        return list_response(&app, found, &layout).await;
    }
    if let Some(csv) = csv {
        let export = CsvExport {
            app,
            csv,
            event,
            status_filter,
            layout,
            time_zone,
            with_leads,
            with_shop_references,
            with_payments,
        };
        if query.get("limit").is_none() {
            return export.into_streamed_response(after).await;
        }
        let found = read_page(&export.app, event, status_filter, after, limit).await?;
        return Ok(reply::csv(export.header() + &export.lines(found.bookings).await?, FILE_NAME));
    }
    let found = read_page(&app, event, status_filter, after, limit).await?;
    let bookings = with_buyers(&app, found.bookings).await?;
    list_response(&app, (bookings, found.next), &layout).await
}

async fn list_response(
    app: &App,
    (bookings, next): (Vec<(Booking, PersonView)>, Option<u32>),
    layout: &Layout,
) -> Result<Response, Problem> {
    let moved = moved_among(app, &bookings).await?;
    let leads = leads_of(app, &bookings).await?;
    let season_leads = season_leads_of(app, &bookings).await?;
    let bookings = bookings
        .into_iter()
        .map(|it| EventBookingView::of(it, &moved, &leads, &season_leads, layout))
        .collect();
    let next_cursor = next.map(|next| next.to_string());
    Ok(reply::private(reply::json(StatusCode::OK, &EventBookingsView { bookings, next_cursor })))
}
