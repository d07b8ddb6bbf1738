//! Sales reports for organisers.

use api_app::app::{Call, Unchecked};
use api_app::money::csv::Csv;
use api_app::money::sales::{self, GroupBy, Report, Sums, to_csv};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::parameters::TableParams;
use crate::schema::values;
use crate::views::moves::MovedSums;
use crate::views::terms::TaxLineView;

endpoints! {
    report: ReportReader, Scope(EventsRead), NoBody, Safe;
}

/// Maximum events per report.
const EVENTS_MAX: usize = 100;

#[derive(Serialize, ToSchema)]
#[schema(as = SalesReport)]
struct SalesView {
    events: Vec<EventSalesView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct EventSalesView {
    event_id: String,
    name: String,
    currency: String,
    total: SumsView,
    /// Ordered by name. They add up to `total`. Empty in a report by event or tax.
    rows: Vec<RowView>,
    /// Price of the currently sold bookings, by tax rate. Amounts that have no rate, such as return fees, are in a line
    /// without a name. An amount with several taxes is in the line of each, and the negative line `(taxed more than
    /// once)` takes that back. Chargebacks are not deducted. Missing if the event has no taxes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    taxes: Vec<TaxLineView>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = SalesRow)]
struct RowView {
    /// A day such as 2026-11-24, a price category, a ticket type, or a channel or season (empty for the public sale).
    name: String,
    #[serde(flatten)]
    sums: SumsView,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SalesSums)]
struct SumsView {
    /// Number of bookings sold, including those refunded later. This field and `complimentary` are missing in rows by
    /// category or ticket type.
    #[serde(skip_serializing_if = "Option::is_none")]
    bookings: Option<u64>,
    /// Number of complimentary bookings.
    #[serde(skip_serializing_if = "Option::is_none")]
    complimentary: Option<u64>,
    /// Valid tickets.
    tickets: u64,
    /// Total income. In rows by category or ticket type: the price of the places that are sold now, with their share
    /// of discounts, fees and taxes.
    #[schema(value_type = f64)]
    gross: Amount,
    /// Only in rows by category or ticket type: total income, including what was refunded since. It adds up to `gross`
    /// of the total.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    income: Option<Amount>,
    /// Only in rows by category or ticket type: the price of the places that are sold now, before discounts, fees and
    /// added taxes. Bookings that paid nothing count as 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    list_price: Option<Amount>,
    /// Refunds, paid or still owed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    refunded: Option<Amount>,
    /// Chargebacks that were not reversed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    charged_back: Option<Amount>,
    /// Total income less `refunded` and `chargedBack`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    net: Option<Amount>,
    /// Fees charged for places that customers returned. They are included in `net`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    return_fees: Option<Amount>,
    /// Amount that another system took for imported orders. It is part of the income, and missing if it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    imported: Option<Amount>,
    #[serde(flatten)]
    moved: MovedSums,
}

impl SumsView {
    fn of(sums: &Sums, currency: &str, by_place: bool) -> Self {
        let amount = |minor| Some(Amount::new(minor, currency));
        Self {
            bookings: (!by_place).then_some(sums.bookings),
            complimentary: (!by_place).then_some(sums.complimentary),
            tickets: sums.tickets,
            gross: Amount::new(if by_place { sums.still_sold } else { sums.gross }, currency),
            income: amount(sums.gross).filter(|_| by_place),
            list_price: amount(sums.list_price).filter(|_| by_place),
            refunded: amount(sums.refunded),
            charged_back: amount(sums.charged_back),
            net: Some(Amount::signed(sums.net(), currency)),
            return_fees: amount(sums.return_fees),
            imported: amount(sums.imported).filter(|_| sums.imported != 0),
            moved: MovedSums::of(sums.moved_in, sums.moved_out, currency),
        }
    }
}

impl EventSalesView {
    fn of(report: Report, by: GroupBy) -> Self {
        let currency = report.currency;
        let row = |(name, sums): (String, Sums)| RowView {
            name,
            sums: SumsView::of(
                &sums,
                &currency,
                matches!(by, GroupBy::Category | GroupBy::TicketType),
            ),
        };
        let rows =
            if matches!(by, GroupBy::Event | GroupBy::Tax) { Vec::new() } else { report.rows };
        let is_taxed = report.taxes.iter().any(|((name, ..), _)| !name.is_empty());
        let taxes = if is_taxed { report.taxes } else { Vec::new() };
        Self {
            taxes: taxes
                .iter()
                .map(|(rate, sums)| TaxLineView::of(rate, sums, &currency))
                .collect(),
            rows: rows.into_iter().map(row).collect(),
            total: SumsView::of(&report.total, &currency, false),
            event_id: report.event,
            name: report.name,
            currency,
        }
    }
}

/// Get a sales report.
///
/// The report is grouped by event, day, channel, category, ticket type or tax rate, and is available as JSON or CSV.
///
/// Its totals match those of `GET /events/{eventId}/money`. In a report by day, each sale, refund and chargeback counts
/// on the day on which it happened, in the venue's time zone.
#[utoipa::path(get, path = "/reports/sales", tag = "events",
    params(("events" = String, Query, description = "1 to 100 event ids, separated by commas"),
        ("by" = Option<values::SalesGroup>, Query, description = "event by default"), TableParams),
    responses((status = 200, description = "The report", content(
            (SalesView = "application/json"), (String = "text/csv"))),
        (status = 404, description = "event-not-found")))]
pub(crate) async fn report(call: Call<Unchecked>, query: Query) -> Result<Response, Problem> {
    let by = match query.get("by") {
        None | Some("event") => GroupBy::Event,
        Some("day") => GroupBy::Day,
        Some("channel") => GroupBy::Channel,
        Some("category") => GroupBy::Category,
        Some("ticket-type") => GroupBy::TicketType,
        Some("tax") => GroupBy::Tax,
        Some(_) => {
            let detail = "must be event, day, channel, category, ticket-type or tax";
            return Err(Problem::field("by", detail));
        }
    };
    let csv = Csv::from_query(&query)?;
    let ids: Vec<&str> = query.get("events").unwrap_or("").split(',').map(str::trim).collect();
    let ids: Vec<&str> = ids.into_iter().filter(|id| !id.is_empty()).collect();
    if ids.is_empty() || ids.len() > EVENTS_MAX {
        return Err(Problem::field("events", format!("must name 1 to {EVENTS_MAX} events")));
    }
    let mut reports = Vec::with_capacity(ids.len());
    for id in ids {
        reports.push(sales::report(&call, id, by).await?);
    }
    if let Some(csv) = csv {
        return Ok(reply::csv(to_csv(csv, &reports, by), "sales.csv"));
    }
    let events = reports.into_iter().map(|report| EventSalesView::of(report, by)).collect();
    Ok(reply::private(reply::json(StatusCode::OK, &SalesView { events })))
}
