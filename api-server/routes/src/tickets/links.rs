//! The tickets behind a link from an email, which needs no password.

use api_app::access::find;
use api_app::app::App;
use api_app::layout::Layout;
use api_app::tickets::downloads::{self, Document};
use api_app::tickets::links::LinkedTickets;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::file::FileBytes;
use crate::schema::values;
use crate::views::ticket::{TicketView, ticket_view};

endpoints! {
    get: LinkReader, NoKeys, NoBody, Safe;
    download: LinkReader, NoKeys, NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = LinkedTickets)]
struct LinkedTicketsView {
    event_id: String,
    booking_reference: String,
    /// The link's tickets whose codes are valid.
    tickets: Vec<TicketView>,
    /// True while the organiser checks the order. `tickets` is empty until then.
    under_review: bool,
    /// Number of the link's tickets that were returned, exchanged, transferred or voided, or have new codes.
    no_longer_valid: u32,
}

impl LinkedTicketsView {
    fn of(app: &App, linked: &LinkedTickets, layout: &Layout) -> Self {
        let booking = &linked.order;
        let tickets = linked.valid().into_iter().map(|ticket| {
            let mut view = ticket_view(app, ticket, layout, ticket.holder());
            // The download route needs a bearer token, which the reader of a link lacks.
            view.download_url = None;
            view
        });
        let tickets: Vec<_> = tickets.collect();

        Self {
            event_id: booking.event.to_string(),
            booking_reference: booking.id.reference().to_string(),
            tickets,
            under_review: linked.is_under_review(),
            no_longer_valid: u32::try_from(linked.no_longer_valid()).unwrap_or(u32::MAX),
        }
    }
}

/// Get the tickets of a link from an email.
///
/// Emails to accounts and to friends link to `/t/{token}`. The token shows the tickets of that email while their codes
/// are valid, and gives no other access to the booking.
#[utoipa::path(get, path = "/ticket-links/{token}", tag = "tickets",
    params(("token" = String, Path, description = "The last part of the link")),
    responses((status = 200, description = "The tickets", body = LinkedTicketsView),
        (status = 404, description = "ticket-not-found")))]
pub(crate) async fn get(app: App, found: Answered<LinkedTickets>) -> Result<Response, Problem> {
    let layout = find::layout_for(&app, &found.value.order).await?;
    let view = LinkedTicketsView::of(&app, &found.value, &layout);
    // Without an Authorization header, shared caches could keep the codes.
    Ok(reply::private(reply::json_at(StatusCode::OK, found.at, &view)))
}

/// Download the tickets of a link from an email.
#[utoipa::path(get, path = "/ticket-links/{token}/download", tag = "tickets",
    params(("token" = String, Path, description = "The last part of the link"),
        ("format" = Option<values::BookingFormat>, Query, description = "pdf by default"),
        ("paper" = Option<values::Paper>, Query, description = "a4 by default")),
    responses((status = 200, description = "The tickets", content(
            (FileBytes = "application/pdf"), (String = "text/calendar"))),
        (status = 404, description = "ticket-not-found: also if none of its tickets is valid"),
        (status = 422, description = "invalid: unknown format or paper size")))]
pub(crate) async fn download(
    app: App,
    found: Answered<LinkedTickets>,
    query: Query,
) -> Result<Response, Problem> {
    downloads::of_link(&app, &found.value, Document::from_query(&query)?).await.map(reply::download)
}
