//! Desk shifts: a clerk opens one with a cash float and closes it with a cash count.

use std::collections::BTreeMap;

use api_app::app::{Call, Unchecked};
use api_app::fields::parse_time;
use api_app::money::csv::Csv;
use api_app::money::shifts::{self, Balance, Drawer};
use api_app::tickets::people::PersonView;
use api_base::money::{Amount, Decimal};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::UserId;
use rowlock_client::{Answered, subject};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::parameters::TableParams;

endpoints! {
    list: Clerk, Scope(BookingsRead), NoBody, Safe;
    open: Clerk, Scope(BookingsWrite), KiB(64), Keyed, compares_bodies: false;
    close: Clerk, Scope(BookingsWrite), KiB(64), Keyed, compares_bodies: false;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewShift {
    /// The organisation whose events the clerk sells. If omitted, the shift is for events that belong to no
    /// organisation.
    organisation_id: Option<String>,
    /// ISO 4217, such as EUR.
    #[schema(min_length = 3, max_length = 3)]
    currency: String,
    /// Cash in the drawer at the start of the shift.
    #[schema(value_type = f64, minimum = 0)]
    cash_float: Decimal,
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ShiftCount {
    organisation_id: Option<String>,
    #[schema(min_length = 3, max_length = 3)]
    currency: String,
    /// Cash counted in the drawer, including the opening float.
    #[schema(value_type = f64, minimum = 0)]
    counted: Decimal,
    /// The clerk whose shift to close, if a manager closes it for them. Defaults to the caller.
    user_id: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Shift)]
struct ShiftView {
    clerk: PersonView,
    /// True if the caller is the clerk.
    mine: bool,
    currency: String,
    opened_at: String,
    /// When the shift was closed. This field, `counted` and `difference` are missing while it is open.
    #[serde(skip_serializing_if = "Option::is_none")]
    closed_at: Option<String>,
    /// Cash in the drawer at the beginning.
    #[schema(value_type = f64)]
    cash_float: Amount,
    /// Number of bookings paid at the desk, including exchanges for more expensive places.
    sales: u64,
    #[schema(value_type = f64)]
    cash: Amount,
    #[schema(value_type = f64)]
    card: Amount,
    #[schema(value_type = f64)]
    invoice: Amount,
    /// Refunds that the clerk paid in cash.
    #[schema(value_type = f64)]
    cash_refunds: Amount,
    /// Refunds that the clerk settled in another way.
    #[schema(value_type = f64)]
    other_refunds: Amount,
    /// Cash that must be in the drawer: `cashFloat` and `cash`, less `cashRefunds`.
    #[schema(value_type = f64)]
    expected: Amount,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    counted: Option<Amount>,
    /// `counted` less `expected`: negative if cash is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    difference: Option<Amount>,
}

/// Totals of a clerk's closed shifts.
#[derive(Serialize, ToSchema)]
#[schema(as = ClerkShifts)]
struct ClerkView {
    clerk: PersonView,
    currency: String,
    shifts: u64,
    #[schema(value_type = f64)]
    expected: Amount,
    #[schema(value_type = f64)]
    counted: Amount,
    #[schema(value_type = f64)]
    difference: Amount,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Shifts)]
struct ShiftsView {
    /// The shifts, newest first.
    shifts: Vec<ShiftView>,
    /// Totals of the closed shifts of all pages, by clerk and currency.
    clerks: Vec<ClerkView>,
    /// The time zone of most of the organisation's events. The CSV has its offsets.
    time_zone: String,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl ShiftView {
    fn of(balance: &Balance, clerk: PersonView, caller: UserId) -> Self {
        let Balance { shift, revenue } = balance;
        let currency = &shift.currency;
        let expected = balance.expected_cash();
        let amount = |minor| Amount::new(minor, currency);
        let difference = |counted: u64| Amount::signed(i128::from(counted) - expected, currency);
        Self {
            clerk,
            mine: shift.clerk == caller,
            opened_at: time::rfc3339(shift.opened_ms),
            closed_at: shift.end.map(|end| time::rfc3339(end.at_ms)),
            cash_float: amount(shift.float),
            sales: revenue.sales,
            cash: amount(revenue.cash),
            card: amount(revenue.card),
            invoice: amount(revenue.invoice),
            cash_refunds: amount(revenue.cash_refunds),
            other_refunds: amount(revenue.other_refunds),
            expected: Amount::signed(expected, currency),
            counted: shift.end.map(|end| amount(end.counted)),
            difference: shift.end.map(|end| difference(end.counted)),
            currency: currency.clone(),
        }
    }

    fn csv_cells(&self, csv: Csv, time_zone: &str) -> Vec<String> {
        let text = |text: &Option<String>| csv.text(text.as_deref().unwrap_or(""));
        let mut cells = vec![csv.text(&self.clerk.user_id), text(&self.clerk.name)];
        let local = |at: &str| time::parse(at).map(|ms| time::exported(ms, time_zone));
        let times = [local(&self.opened_at), self.closed_at.as_deref().and_then(local)];
        cells.extend(times.map(Option::unwrap_or_default));
        cells.push(self.currency.clone());
        cells.push(self.sales.to_string());
        let sums = [&self.cash_float, &self.cash, &self.card, &self.invoice, &self.cash_refunds];
        let sums = sums.into_iter().chain([&self.other_refunds, &self.expected]).map(Some);
        let all = sums.chain([self.counted.as_ref(), self.difference.as_ref()]);
        let amount = |it: Option<&Amount>| it.map(|it| csv.amount(it.digits().to_owned()));
        cells.extend(all.map(|it| amount(it).unwrap_or_default()));
        cells
    }
}

const COLUMNS: [&str; 15] = [
    "clerk",
    "name",
    "opened",
    "closed",
    "currency",
    "sales",
    "float",
    "cash",
    "card",
    "invoice",
    "cash_refunds",
    "other_refunds",
    "expected",
    "counted",
    "difference",
];

/// Builds the response to a request that opened or closed a shift.
async fn shift_response(
    call: &Call<Unchecked>,
    status: StatusCode,
    found: Answered<Balance>,
) -> Result<Response, Problem> {
    let clerk = PersonView::of(&call.app, found.value.shift.clerk).await?;
    Ok(reply::json_at(status, found.at, &ShiftView::of(&found.value, clerk, call.caller.user())))
}

/// Open a shift.
///
/// Opens a shift for the caller, with the cash that is in the drawer. The caller's desk payments and refunds are
/// totalled from then on. A clerk can have one open shift per currency.
#[utoipa::path(post, path = "/shifts", tag = "bookings", request_body = NewShift,
    responses((status = 201, description = "The shift", body = ShiftView),
        (status = 403, description = "not-allowed: needs the role organiser, or seller in the organisation"),
        (status = 404, description = "organisation-not-found"),
        (status = 409, description = "shift-open"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn open(call: Call<Unchecked>, body: Json<NewShift>) -> Result<Response, Problem> {
    let NewShift { organisation_id, currency, cash_float: cash } = body.value;
    let drawer = Drawer { organisation_id, currency, cash, fingerprint: body.fingerprint };
    shift_response(&call, StatusCode::CREATED, shifts::open(&call, &drawer).await?).await
}

/// Close a shift.
///
/// Send the amount of cash counted in the drawer. The response has the expected amount and the difference.
#[utoipa::path(post, path = "/shifts/close", tag = "bookings", request_body = ShiftCount,
    responses((status = 200, description = "The shift", body = ShiftView),
        (status = 403, description = "not-allowed: needs the role organiser, or seller in the organisation; only \
            managers close the shifts of others"),
        (status = 409, description = "shift-not-open"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn close(
    call: Call<Unchecked>,
    body: Json<ShiftCount>,
) -> Result<Response, Problem> {
    let ShiftCount { organisation_id, currency, counted: cash, user_id } = body.value;
    let clerk = user_id.as_deref().map_or(call.caller.user(), subject::user_id);
    let drawer = Drawer { organisation_id, currency, cash, fingerprint: body.fingerprint };
    shift_response(&call, StatusCode::OK, shifts::close(&call, clerk, &drawer).await?).await
}

/// List shifts at the desk.
///
/// Each shift shows the clerk's revenue, the expected cash and the counted cash. Managers see the shifts of all clerks,
/// and sellers see only their own.
#[utoipa::path(get, path = "/shifts", tag = "bookings",
    params(("organisationId" = Option<String>, Query, description = "Events that belong to no organisation unless given"),
        ("from" = Option<String>, Query, description = "Only shifts that were opened since then, such as \
            2026-11-24T00:00:00+01:00"),
        ("to" = Option<String>, Query, description = "Only shifts that were opened before."),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 1000, description = "How many a page has; 1,000 by default. CSV has all"),
        TableParams),
    responses((status = 200, description = "The shifts", content(
            (ShiftsView = "application/json"), (String = "text/csv"))),
        (status = 403, description = "not-allowed: needs the role organiser, or seller in the organisation"),
        (status = 404, description = "organisation-not-found")))]
pub(crate) async fn list(call: Call<Unchecked>, query: Query) -> Result<Response, Problem> {
    let csv = Csv::from_query(&query)?;
    let paging = Paging::of(&query)?.bounded();
    let time =
        |name: &str, default| query.get(name).map_or(Ok(default), |text| parse_time(name, text));
    let opened_ms = time("from", 0)?..time("to", u64::MAX)?;
    let all = shifts::list(&call, query.get("organisationId"), opened_ms).await?;
    let time_zone = Box::pin(shifts::time_zone(&call, query.get("organisationId"))).await?;
    let mut people: BTreeMap<UserId, PersonView> = BTreeMap::new();
    // For each clerk and currency: number of shifts, expected cash, counted cash.
    let mut sums: BTreeMap<(UserId, &str), (u64, i128, i128)> = BTreeMap::new();
    let mut shifts = Vec::with_capacity(all.len());
    for balance @ Balance { shift, .. } in &all {
        let person = match people.get(&shift.clerk) {
            Some(known) => known.clone(),
            None => PersonView::of(&call.app, shift.clerk).await?,
        };
        people.insert(shift.clerk, person.clone());
        shifts.push(ShiftView::of(balance, person, call.caller.user()));
        if let Some(end) = shift.end {
            let sum = sums.entry((shift.clerk, &shift.currency)).or_default();
            let expected = balance.expected_cash();
            *sum = (sum.0 + 1, sum.1 + expected, sum.2 + i128::from(end.counted));
        }
    }
    if let Some(csv) = csv {
        let mut out = csv.header(&COLUMNS);
        shifts.iter().for_each(|shift| out.push_str(&csv.line(&shift.csv_cells(csv, &time_zone))));
        return Ok(reply::csv(out, "shifts.csv"));
    }
    let clerks = sums.into_iter().map(|((clerk, currency), (shifts, expected, counted))| {
        let amount = |minor| Amount::signed(minor, currency);
        ClerkView {
            clerk: people.get(&clerk).cloned().unwrap_or_default(),
            currency: currency.to_owned(),
            shifts,
            expected: amount(expected),
            counted: amount(counted),
            difference: amount(counted - expected),
        }
    });
    let (page, next_cursor) =
        paging.page(all.iter().zip(shifts), |(it, _)| it.shift.id.to_string())?;
    let shifts = page.into_iter().map(|(_, view)| view).collect();
    let view = ShiftsView {
        clerks: clerks.collect(),
        shifts,
        time_zone: time::zone_name(&time_zone),
        next_cursor,
    };
    Ok(reply::private(reply::json(StatusCode::OK, &view)))
}
