//! Reads a table of guests for the desk, which then gives each their tickets.

use api_app::app::Call;
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::plan::orders::guests::{self, Guest};
use rowlock_client::plan::table::{Mapping, likely_headers};
use rowlock_client::types::Event;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    read_table: EventSeller, Scope(BookingsWrite), MiB(1), Keyed, cards: Cards::Whole, on_repeat: ByHandler;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct GuestTable {
    /// CSV with a line for each guest, 5,000 at most. Headers are recognised as in an import of orders.
    table: String,
    /// Columns by hand, as `name=Who,quantity=#3`.
    columns: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct ListedGuest {
    name: String,
    email: String,
    quantity: usize,
}

#[derive(Serialize, ToSchema)]
struct GuestsRead {
    guests: Vec<ListedGuest>,
    headers: Vec<String>,
    /// The columns that were read, as `name=Who`.
    columns: Vec<String>,
    /// Lines that are left out, and unread columns that may matter.
    warnings: Vec<String>,
}

fn parse(table: &str, mapping: &Mapping) -> Result<GuestsRead, Problem> {
    let list = guests::read(table, mapping).map_err(|errors| {
        let headers = likely_headers(table);
        let problem = Problem::invalid(errors.to_string()).with("field", "table".into());
        problem.with("headers", headers.iter().collect())
    })?;

    let listed = |Guest { name, email, quantity, .. }| ListedGuest { name, email, quantity };
    Ok(GuestsRead {
        guests: list.guests.into_iter().map(listed).collect(),
        headers: list.headers,
        columns: list.columns.iter().map(|it| format!("{}={}", it.field, it.header)).collect(),
        warnings: list.warnings,
    })
}

/// Read a table of guests.
///
/// Returns the name, the email address and the number of tickets of each guest. It changes nothing.
#[utoipa::path(post, path = "/events/{eventId}/read-guests", tag = "bookings", request_body = GuestTable,
    responses((status = 200, description = "The guests, and warnings about the table", body = GuestsRead),
        (status = 422, description = "invalid (with headers, if the columns are not understood)")))]
pub(crate) async fn read_table(
    call: Call,
    _event: Answered<Event>,
    body: Json<GuestTable>,
) -> Result<Response, Problem> {
    let GuestTable { table, columns } = body.value;
    let mapping = columns.map(|it| Mapping::parse(&it, guests::FIELDS)).transpose();
    let mapping = mapping
        .map_err(|reason| Problem::field("columns", format!("is invalid: {reason}")))?
        .unwrap_or_default();

    let read = call.app.parse_import(move || parse(&table, &mapping)).await?;
    Ok(reply::json(StatusCode::OK, &read))
}
