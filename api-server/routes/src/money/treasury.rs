//! The treasurer's report, as JSON and as CSV.

use std::collections::BTreeMap;

use api_app::app::{Call, Unchecked};
use api_app::money::csv::Csv;
use api_app::money::treasury::events::{self, EventSummary, Selection};
use api_app::money::treasury::unmatched::{self, UnmatchedMoney};
use api_app::money::treasury::{self, Line, Means, Period, Tables, TaxGroup};
use api_base::i18n::{decimal, t};
use api_base::money::{self, Amount};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::EventId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::parameters::TableParams;
use crate::schema::values;
use crate::views::moves::MovedSums;

endpoints! {
    report: ReportReader, Scope(EventsRead), NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TreasurerReport)]
struct ReportView {
    /// The first day, if the request named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// The last day, if the request named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<String>,
    /// The time zone of all days.
    time_zone: String,
    /// One entry for each currency in which something happened. Amounts are never converted.
    currencies: Vec<CurrencyView>,
    /// Money of these events that no booking takes, and that the tables therefore lack: all that is open, and all that
    /// was resolved in the period. The field is left out if there is none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unmatched: Vec<UnmatchedRow>,
    /// True if the list of unmatched money could not be read, so that `unmatched` may lack entries. The tables are
    /// complete. The field is left out otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    unmatched_incomplete: Option<bool>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TreasurerUnmatchedMoney)]
struct UnmatchedRow {
    #[schema(value_type = values::UnmatchedMoneyKind)]
    kind: &'static str,
    /// True if an operator has settled it outside Rowlock.
    resolved: bool,
    event_id: String,
    /// The provider's id of the payment, refund or dispute.
    reference: String,
    currency: String,
    /// The money that the provider's account has more than the tables show. It is negative for a refund or a dispute.
    #[schema(value_type = f64)]
    amount: Amount,
}

impl UnmatchedRow {
    fn of(money: &UnmatchedMoney) -> Self {
        let entry = &money.entry;
        Self {
            kind: money.kind().as_str(),
            resolved: entry.state.is_settled(),
            event_id: money.event.to_string(),
            reference: money.provider_id().to_owned(),
            currency: entry.currency.clone(),
            amount: Amount::signed(money.difference(), &entry.currency),
        }
    }
}

/// The tables of one currency. The amounts of each add up to `total`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TreasurerTables)]
struct CurrencyView {
    currency: String,
    total: SumsView,
    tenders: Vec<TenderRow>,
    taxes: Vec<TaxRow>,
    ticket_types: Vec<TypeRow>,
    /// In the order of their dates.
    events: Vec<EventRow>,
    days: Vec<DayRow>,
}

/// Amounts include fees and taxes. Rows by tender and by tax count no tickets, and rows by tender and by ticket type
/// have no taxes.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TreasurerSums)]
struct SumsView {
    /// Tickets that were sold in the period, also if they were returned since. Those of guests are not included.
    #[serde(skip_serializing_if = "Option::is_none")]
    tickets_sold: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tickets_returned: Option<i64>,
    /// Complimentary tickets that were issued, less those that were withdrawn.
    #[serde(skip_serializing_if = "Option::is_none")]
    guest_tickets: Option<i64>,
    #[schema(value_type = f64)]
    sales: Amount,
    #[schema(value_type = f64)]
    refunds: Amount,
    /// Chargebacks, less those that were reversed.
    #[schema(value_type = f64)]
    chargebacks: Amount,
    /// `sales` less `refunds` and `chargebacks`.
    #[schema(value_type = f64)]
    total: Amount,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    tax_on_sales: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    tax_on_refunds: Option<Amount>,
    /// The tax in `total`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    tax: Option<Amount>,
    /// `total` less `tax`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    total_without_tax: Option<Amount>,
    #[serde(flatten)]
    moved: MovedSums,
}

#[derive(Serialize, ToSchema)]
#[schema(as = TreasurerTender)]
struct TenderRow {
    #[schema(value_type = values::ReportTender)]
    tender: &'static str,
    #[serde(flatten)]
    sums: SumsView,
}

#[derive(Serialize, ToSchema)]
#[schema(as = TreasurerTax)]
struct TaxRow {
    #[schema(value_type = values::ReportTaxKind)]
    kind: &'static str,
    /// The tax's name. This field and `percent` are present if `kind` is rate.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    percent: Option<Amount>,
    #[serde(flatten)]
    sums: SumsView,
}

#[derive(Serialize, ToSchema)]
#[schema(as = TreasurerTicketType)]
struct TypeRow {
    /// Empty for events without ticket types.
    name: String,
    #[serde(flatten)]
    sums: SumsView,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TreasurerEvent)]
struct EventRow {
    event_id: String,
    name: String,
    date: String,
    /// The time zone of the event's venue.
    time_zone: String,
    #[serde(flatten)]
    sums: SumsView,
}

#[derive(Serialize, ToSchema)]
#[schema(as = TreasurerDay)]
struct DayRow {
    /// Such as 2027-03-27.
    day: String,
    #[serde(flatten)]
    sums: SumsView,
}

/// The optional columns of a table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Columns {
    All,
    Tickets,
    Taxes,
    None,
}

impl SumsView {
    fn of(line: &Line, currency: &str, columns: Columns) -> Self {
        let amount = |minor| Amount::signed(minor, currency);
        let count = |count| matches!(columns, Columns::All | Columns::Tickets).then_some(count);
        let tax = |minor| matches!(columns, Columns::All | Columns::Taxes).then(|| amount(minor));
        Self {
            tickets_sold: count(line.sold),
            tickets_returned: count(line.returned),
            guest_tickets: count(line.guests),
            sales: amount(line.sales),
            refunds: amount(line.refunds),
            chargebacks: amount(line.chargebacks),
            total: amount(line.total()),
            tax_on_sales: tax(line.sales_tax),
            tax_on_refunds: tax(line.refunds_tax),
            tax: tax(line.tax()),
            total_without_tax: tax(line.total() - line.tax()),
            moved: MovedSums::of(line.moved_in, line.moved_out, currency),
        }
    }

    fn csv_cells(&self, csv: Csv) -> Vec<String> {
        let counts = [self.tickets_sold, self.tickets_returned, self.guest_tickets];
        let amounts = [&self.sales, &self.refunds, &self.chargebacks, &self.total].map(Some);
        let taxes = [&self.tax_on_sales, &self.tax_on_refunds, &self.tax, &self.total_without_tax];
        let amounts = amounts.into_iter().chain(taxes.map(Option::as_ref));
        let amounts = amounts.map(|it| it.map(|it| csv.amount(it.digits().to_owned())));
        let counts = counts.into_iter().map(|it| it.map(|it| it.to_string()));
        counts.chain(amounts).map(Option::unwrap_or_default).collect()
    }
}

type EventsById<'a> = BTreeMap<EventId, &'a EventSummary>;

impl CurrencyView {
    fn of(currency: &str, tables: &Tables, events: &EventsById<'_>) -> Self {
        let sums = |line: &Line, columns| SumsView::of(line, currency, columns);
        let tender = |(means, line): (&Means, &Line)| TenderRow {
            tender: means.as_str(),
            sums: sums(line, Columns::None),
        };
        let tax = |(group, line): (&TaxGroup, &Line)| {
            let (kind, name, percent) = match group {
                TaxGroup::Rate(rate, name) => {
                    ("rate", Some(name.clone()), Some(Amount::rate(*rate)))
                }
                TaxGroup::Untaxed => ("untaxed", None, None),
                TaxGroup::Overlap => ("overlap", None, None),
                TaxGroup::Imported => ("imported", None, None),
            };
            TaxRow { kind, name, percent, sums: sums(line, Columns::Taxes) }
        };
        let ticket_type = |(name, line): (&String, &Line)| TypeRow {
            name: name.clone(),
            sums: sums(line, Columns::Tickets),
        };
        let event = |(&(date_ms, id), line): (&(u64, EventId), &Line)| {
            let event = events.get(&id)?;
            Some(EventRow {
                event_id: id.to_string(),
                name: event.name.clone(),
                date: time::rfc3339(date_ms),
                time_zone: time::zone_name(&event.time_zone),
                sums: sums(line, Columns::All),
            })
        };
        let day = |(day, line): (&String, &Line)| DayRow {
            day: day.clone(),
            sums: sums(line, Columns::All),
        };
        Self {
            currency: currency.to_owned(),
            total: sums(&tables.total, Columns::All),
            tenders: tables.tenders.iter().map(tender).collect(),
            taxes: tables.taxes.iter().map(tax).collect(),
            ticket_types: tables.ticket_types.iter().map(ticket_type).collect(),
            events: tables.events.iter().filter_map(event).collect(),
            days: tables.days.iter().map(day).collect(),
        }
    }
}

fn tender_name(means: Means) -> &'static str {
    match means {
        Means::Online => t!("Online"),
        Means::Cash => t!("Cash"),
        Means::Card => t!("Card at the desk"),
        Means::Invoice => t!("Invoice or bank transfer"),
        Means::Imported => t!("Imported orders"),
        Means::Owed => t!("Refunds not paid yet"),
    }
}

fn tax_name(group: &TaxGroup) -> String {
    match group {
        TaxGroup::Rate(rate, name) => format!("{name} {} %", decimal(&money::rate(*rate))),
        TaxGroup::Untaxed => t!("No tax").to_owned(),
        TaxGroup::Overlap => t!("Counted at several rates").to_owned(),
        TaxGroup::Imported => t!("Imported orders").to_owned(),
    }
}

/// Returns all tables as one, in the language of the request. The first column names the table of a row.
fn to_csv(
    csv: Csv,
    report: &BTreeMap<String, Tables>,
    unmatched: Option<&[UnmatchedRow]>,
    events: &EventsById<'_>,
) -> String {
    let mut names = vec![
        t!("Table"),
        t!("Name"),
        t!("Currency"),
        t!("Tickets sold"),
        t!("Tickets returned"),
        t!("Guest tickets"),
        t!("Sales"),
        t!("Refunds"),
        t!("Chargebacks"),
        t!("Total"),
        t!("Tax on sales"),
        t!("Tax on refunds"),
        t!("Tax"),
        t!("Total without tax"),
    ];
    let total_column = names.iter().position(|name| *name == t!("Total"));
    let has_moves = report.values().any(|it| it.total.moved_in != 0 || it.total.moved_out != 0);
    if has_moves {
        names.extend([t!("Moved in"), t!("Moved out")]);
    }
    let mut out = csv.header(&names);
    for (currency, tables) in report {
        let mut row = |table: &str, name: &str, line: &Line, columns| {
            let mut cells = vec![csv.text(table), csv.text(name), currency.clone()];
            cells.extend(SumsView::of(line, currency, columns).csv_cells(csv));
            if has_moves {
                cells.extend(
                    [line.moved_in, line.moved_out]
                        .map(|it| csv.amount(money::signed(it, currency))),
                );
            }
            out.push_str(&csv.line(&cells));
        };
        row(t!("Total"), "", &tables.total, Columns::All);
        for (group, line) in &tables.taxes {
            row(t!("Tax rate"), &tax_name(group), line, Columns::Taxes);
        }
        for (means, line) in &tables.tenders {
            row(t!("Payment method"), tender_name(*means), line, Columns::None);
        }
        for (name, line) in &tables.ticket_types {
            let name = if name.is_empty() { t!("No ticket type") } else { name.as_str() };
            row(t!("Ticket type"), name, line, Columns::Tickets);
        }
        for ((date_ms, id), line) in &tables.events {
            let Some(event) = events.get(id) else { continue };
            let date = time::display_at_venue(*date_ms, &event.time_zone);
            row(t!("Event"), &format!("{} ({date})", event.name), line, Columns::All);
        }
        for (day, line) in &tables.days {
            row(t!("Day"), day, line, Columns::All);
        }
    }

    if unmatched.is_none() {
        let note = t!("This list is incomplete. Request the report again later.");
        let mut cells = vec![csv.text(t!("Unmatched money")), csv.text(note)];
        cells.resize(names.len(), String::new());
        out.push_str(&csv.line(&cells));
    }
    for row in unmatched.unwrap_or_default() {
        let table = if row.resolved { t!("Resolved money") } else { t!("Unmatched money") };
        let mut cells = vec![csv.text(table), csv.text(&row.reference), row.currency.clone()];
        cells.resize(total_column.unwrap_or(cells.len()), String::new());
        cells.push(csv.amount(row.amount.digits().to_owned()));
        cells.resize(names.len(), String::new());
        out.push_str(&csv.line(&cells));
    }
    out
}

fn parse_day(query: &Query, field: &str) -> Result<Option<String>, Problem> {
    let parse = |text: &str| {
        let at_ms = time::parse_bound(text, false).filter(|_| time::is_day(text));
        let day = at_ms.map(|at_ms| time::day(at_ms, ""));
        day.ok_or_else(|| Problem::field(field, "must be a day such as 2027-03-01"))
    };
    query.get(field).map(parse).transpose()
}

fn parse_selection(query: &Query) -> Result<Selection<'_>, Problem> {
    match (query.get("organisationId"), query.get("run"), query.get("event")) {
        (named, None, None) => Ok(Selection::Organisation(named)),
        (None, Some(id), None) => Ok(Selection::Run(id)),
        (None, None, Some(id)) => Ok(Selection::Event(id)),
        (_, run, _) => {
            let detail =
                "can't be combined with another filter; use one of organisationId, run and event";
            Err(Problem::field(if run.is_some() { "run" } else { "event" }, detail))
        }
    }
}

/// Get the treasurer's report.
///
/// Adds up the money of an organisation, a run or an event in a period: by currency, and in each by tender, rate of
/// tax, ticket type, event and day. Archived events are included.
///
/// A payment or chargeback counts on its own day, and a refund on the day on which it was decided. Amounts and taxes are
/// those of the receipts and credit notes. Cash, card and invoice are those of the shifts, plus what was taken outside
/// any shift. The headers of the CSV are in the language of `Accept-Language`.
#[utoipa::path(get, path = "/reports/treasurer", tag = "events",
    params(("organisationId" = Option<String>, Query, description = "All events of this organisation. Without this, `run` and \
            `event`, the report covers the events that belong to no organisation"),
        ("run" = Option<String>, Query, description = "Only the dates of a run: its `runId`, or the id of any of them"),
        ("event" = Option<String>, Query, description = "Only this event"),
        ("from" = Option<String>, Query, description = "The first day, such as 2027-03-01. By default there is none"),
        ("to" = Option<String>, Query, description = "The last day, which is included. By default there is none"),
        ("timeZone" = Option<String>, Query, description = "Such as Europe/London. By default that of most of the \
            organisation's events; with `run` or `event`, that of its venue"),
        ("unmatched" = Option<bool>, Query, description = "true: a CSV file also has rows of unmatched money, which are in \
            no total. JSON always has it"), TableParams),
    responses((status = 200, description = "The report", content(
            (ReportView = "application/json"), (String = "text/csv"))),
        (status = 403, description = "not-allowed: needs the role organiser, or manager in the organisation"),
        (status = 404, description = "organisation-not-found, event-not-found")))]
pub(crate) async fn report(call: Call<Unchecked>, query: Query) -> Result<Response, Problem> {
    let csv = Csv::from_query(&query)?;
    let (from, to) = (parse_day(&query, "from")?, parse_day(&query, "to")?);
    if from.as_ref().zip(to.as_ref()).is_some_and(|(from, to)| to < from) {
        return Err(Problem::field("to", "must not be before the first day"));
    }
    let unknown = || Problem::field("timeZone", "must be an IANA time zone such as Europe/London");
    let zone = query.get("timeZone").map(|name| time::canonical_zone(name).ok_or_else(unknown));
    let zone = zone.transpose()?;
    let (events, usual_zone) = Box::pin(events::find(&call, parse_selection(&query)?)).await?;
    let period = Period { from, to, time_zone: zone.unwrap_or(usual_zone) };
    time::canonical_zone(&time::zone_name(&period.time_zone)).ok_or_else(unknown)?;
    let report = Box::pin(treasury::report(&call.app, &events, &period)).await?;

    // A program that adds up the rows of a file would take these for takings.
    let unmatched = if query.flag("unmatched")? || csv.is_none() {
        Box::pin(unmatched::read(&call.app, &events, &period)).await
    } else {
        Some(Vec::new())
    };
    let unmatched = unmatched.map(|all| Vec::from_iter(all.iter().map(UnmatchedRow::of)));

    let events: EventsById<'_> = events.iter().map(|event| (event.id, event)).collect();
    if let Some(csv) = csv {
        return Ok(reply::csv(to_csv(csv, &report, unmatched.as_deref(), &events), "report.csv"));
    }
    let currencies =
        report.iter().map(|(currency, tables)| CurrencyView::of(currency, tables, &events));
    let view = ReportView {
        time_zone: time::zone_name(&period.time_zone),
        from: period.from,
        to: period.to,
        currencies: currencies.collect(),
        unmatched_incomplete: unmatched.is_none().then_some(true),
        unmatched: unmatched.unwrap_or_default(),
    };
    Ok(reply::private(reply::json(StatusCode::OK, &view)))
}
