//! Imports the orders that another system has sold.

use api_app::app::Call;
use api_app::orders::imports::{self, Job};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::body::Upload;
use api_http::repeats::unfinished_if;
use api_http::reply;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::imports::Import;
use rowlock_client::plan::orders::{self, BYTES_MAX, FIELDS};
use rowlock_client::plan::table::Mapping;
use rowlock_client::types::Event;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::imports::{encoding_of, is_csv};

endpoints! {
    import: EventManager, Scope(BookingsImport), MiB(BYTES_MAX >> 20), Keyed, cards: Cards::Whole, on_repeat: AfterHandler;
}

const PARAMETERS: [&str; 4] = ["dryRun", "columns", "encoding", "limit"];

/// A table of orders inside JSON, for callers that can't send `text/csv`.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct OrderImport {
    /// The text of the table.
    order_list: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct OrderImportResult {
    dry_run: bool,
    /// Orders in the file. This and the next three sums don't include the lines that are left out.
    orders: usize,
    tickets: usize,
    /// Tickets that have an old barcode.
    barcodes: usize,
    #[schema(value_type = f64)]
    total_amount: Amount,
    currency: String,
    /// Lines that were left out because their status says that they are cancelled.
    cancelled_lines: usize,
    /// Other lines that were left out: unpaid, for another date, or no tickets. `warnings` names them.
    left_out_lines: usize,
    /// Orders that this request imported.
    imported: usize,
    /// Orders that were imported before, and are unchanged.
    already_imported: usize,
    /// Orders that are not imported yet.
    remaining: usize,
    /// The columns that were read.
    columns: Vec<OrderImportColumn>,
    /// Headers of the other columns.
    unused_columns: Vec<String>,
    /// Things to look at that don't prevent the import.
    notes: Vec<String>,
    /// The notes that may mean wrong tickets or money. Each is about one column.
    warnings: Vec<String>,
    problem_count: usize,
    /// At most 10,000, by line. Nothing is imported while there is one.
    problems: Vec<OrderImportProblem>,
}

#[derive(Serialize, ToSchema)]
struct OrderImportColumn {
    /// The column's name in `columns`, such as `barcode`.
    meaning: String,
    /// The column's letter in a spreadsheet.
    column: String,
    header: String,
}

#[derive(Serialize, ToSchema)]
struct OrderImportProblem {
    /// The line of the file, from 1, which is the row in a spreadsheet.
    line: u64,
    /// The column's letter. It and `header` are missing if the problem is not in one cell.
    #[serde(skip_serializing_if = "Option::is_none")]
    column: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    header: Option<String>,
    /// An error code, such as `seat-unknown`, `seat-taken`, `barcode-taken`, `order-differs` or `invalid`.
    code: String,
    detail: String,
}

impl OrderImportResult {
    fn of(Import { list, counts, .. }: Import, currency: String, dry_run: bool) -> Self {
        let column = |orders::Column { field, letter, header, .. }| OrderImportColumn {
            meaning: field.to_owned(),
            column: letter,
            header,
        };
        let problem = |it: orders::Problem| {
            let (column, header) = it.column.map(|column| (column.letter, column.header)).unzip();
            let code = it.code.as_str().to_owned();
            OrderImportProblem { line: it.line, column, header, code, detail: it.reason }
        };
        Self {
            dry_run,
            orders: counts.orders,
            tickets: counts.tickets,
            barcodes: counts.barcodes,
            total_amount: Amount::new(counts.total, &currency),
            currency,
            cancelled_lines: list.cancelled,
            left_out_lines: list.left_out,
            imported: counts.imported,
            already_imported: counts.already_imported,
            remaining: counts.remaining(),
            columns: list.columns.into_iter().map(column).collect(),
            unused_columns: list.unused,
            notes: list.notes,
            warnings: list.warnings,
            problem_count: list.problem_count,
            problems: list.problems.into_iter().map(problem).collect(),
        }
    }

    /// Returns a problem document that has all fields of the result.
    fn into_problem(self, problem: Problem) -> Problem {
        let fields = json!(self).as_object_mut().map(std::mem::take).unwrap_or_default();
        fields.into_iter().fold(problem, |it, (name, value)| it.with(&name, value))
    }
}

/// Import orders that another system has sold.
///
/// The body is a table with a line for each ticket: its old order number, section, row and seat or its standing area,
/// the price that was paid, and its old barcode. The buyer, the ticket type and a status are optional. Headers are
/// recognised in several languages, and `columns` names the others. A file may have 32 MiB and 100,000 tickets.
///
/// The whole file is checked first, and nothing is imported while it has a problem. `dryRun=true` only checks, and
/// lists the problems by line and column. Orders are recognised by their old numbers, so the same file can be sent
/// again at any time: imported orders stay as they are, and the others are added.
///
/// Each order becomes a confirmed booking that belongs to the organiser, like a sale at the desk. No email or receipt is
/// made. The old barcodes admit at `POST /tickets/redeem`, if the request has `eventId`.
#[utoipa::path(post, path = "/events/{eventId}/bookings/import", tag = "bookings",
    request_body(content((OrderImport = "application/json"), (String = "text/csv"))),
    params(("Idempotency-Key" = Option<String>, Header, description = "Not needed: the order numbers make repeats safe"),
        ("dryRun" = Option<bool>, Query, description = "Check the file, and change nothing"),
        ("columns" = Option<String>, Query, description = "Columns by hand, as `order=Ref,barcode=#7,email=-`: a header, \
            a column's number, or `-` for none. The meanings are order, barcode, price, section, row, seat, area, \
            quantity, type, status, currency, event, date, name, firstname, lastname, email, phone, address, postcode, \
            city, country, attendee, time and ignore. In place of price, unitprice, total or ordertotal say that the \
            amount is for one ticket, its line or its order. fixedprice=AMOUNT prices every ticket of a file \
            without prices. paidstatus=WORD, unpaidstatus=WORD and cancelledstatus=WORD say what a status means"),
        ("encoding" = Option<String>, Query, description = "Of a `text/csv` body, such as windows-1252. The default is \
            the Content-Type's charset, or else UTF-8. A byte order mark overrides all three"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100000, description = "Import at most this many orders, \
            to show progress: send the file again until `remaining` is 0. Without it, status 200 means that all are \
            imported")),
    responses((status = 200, description = "What was imported; of a dry run, also its problems", body = OrderImportResult),
        (status = 403, description = "not-allowed: needs the role organiser, or manager in the event's organisation"),
        (status = 409, description = "import-incomplete (with the fields of the result): places were taken meanwhile, \
            or time ran out; event-state-conflict"),
        (status = 413, description = "too-large"),
        (status = 422, description = "invalid (with the fields of the result, if lines have problems; with headers, if the columns are not understood), \
            idempotency-key-reused")))]
pub(crate) async fn import(
    call: Call,
    event: Answered<Event>,
    query: Query,
    uri: Uri,
    headers: HeaderMap,
    mut body: Upload,
) -> Result<Response, Problem> {
    let started = Instant::now();
    let event = event.value;
    refuse_unknown_parameters(uri.query().unwrap_or(""))?;
    let (dry_run, limit) =
        (query.flag("dryRun")?, query.limit(orders::TICKETS_MAX, orders::TICKETS_MAX)?);
    let mapping = query.get("columns").map(|text| Mapping::parse(text, FIELDS)).transpose();
    let mapping =
        mapping.map_err(|reason| Problem::field("columns", format!("is invalid: {reason}")))?;
    let (encoding, bytes): (_, Vec<u8>) = if is_csv(&headers) {
        (encoding_of(&query, &headers)?, body.bytes().await?.into())
    } else {
        (None, body.json::<OrderImport>().await?.value.order_list.into())
    };
    let limit = query.get("limit").map(|_| limit);
    let job =
        Job { bytes, encoding, mapping: mapping.unwrap_or_default(), dry_run, limit, started };
    let (import, problem) = imports::import(&call, &event, job).await?;
    let is_unfinished = dry_run || import.counts.remaining() > 0;
    let result = OrderImportResult::of(import, event.spec.currency, dry_run);
    match problem {
        Some(problem) => Err(result.into_problem(problem)),
        None => Ok(unfinished_if(is_unfinished, reply::json(StatusCode::OK, &result))),
    }
}

/// Other routes ignore a parameter that they don't know. Here a misspelt `dryRun` would sell seats.
fn refuse_unknown_parameters(query: &str) -> Result<(), Problem> {
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if name == "dryRun" && value.is_empty() {
            return Err(Problem::field(name, "must be true or false"));
        }
        if !PARAMETERS.contains(&name) {
            return Err(Problem::field(name, format!("is not one of {}", PARAMETERS.join(", "))));
        }
    }
    Ok(())
}
