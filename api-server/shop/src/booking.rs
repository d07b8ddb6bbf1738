//! Handlers for a booking's page, forms and downloads.

use api_app::app::App;
use api_app::http::Path;
use api_base::problem::Problem;
use api_base::query::Query;
use api_documents::tickets::pdf::PageSize;
use api_routes::{bookings, promotions, receipts, ticket_downloads};
use axum::extract::State;
use axum::response::Response;
use rowlock_client::key;
use rowlock_proto::ErrorCode;

use crate::booking_page::render;
use crate::extractors::{BookingForm, IdentifiedVisitor};
use crate::redirects::redirect;

pub(crate) async fn show(
    State(app): State<App>,
    IdentifiedVisitor { visitor, caller }: IdentifiedVisitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    render(&app, &visitor, &caller, &id, None).await
}

/// Applies the promotion code from the form. An empty code removes the hold's promotion.
pub(crate) async fn set_promotion(
    State(app): State<App>,
    order: BookingForm,
) -> Result<Response, Problem> {
    let (id, code) = (order.booking.id.to_string(), order.form_data.get("code"));
    let set =
        promotions::set_hold_promotion(&app, &order.caller, &id, code, key::request_key()).await;
    order.respond(&app, set).await
}

pub(crate) async fn release(
    State(app): State<App>,
    BookingForm { booking, caller, form_data }: BookingForm,
) -> Result<Response, Problem> {
    bookings::release_hold(&app, booking.id, caller.user).await?;
    let mut response = redirect(&format!("/events/{}", booking.event));
    form_data.visitor.clear_hold_cookie(&mut response);
    Ok(response)
}

pub(crate) async fn tickets_pdf(
    State(app): State<App>,
    identified: IdentifiedVisitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    ticket_downloads::booking_file(
        &app,
        &identified.caller,
        &id,
        "pdf",
        ticket_downloads::parse_paper_size(&query)?,
    )
    .await
}

pub(crate) async fn receipt(
    State(app): State<App>,
    identified: IdentifiedVisitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    receipts::pdf_download(&app, &identified.caller, &id, &query).await
}

pub(crate) async fn calendar_entry(
    State(app): State<App>,
    identified: IdentifiedVisitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    ticket_downloads::booking_file(&app, &identified.caller, &id, "ics", PageSize::A4).await
}

pub(crate) async fn extend(
    State(app): State<App>,
    order: BookingForm,
) -> Result<Response, Problem> {
    let (booking, user) = (&order.booking, order.caller.user);
    let extended = match app.inventory.extend_hold(booking.id, user, key::request_key()).await {
        Ok(_) => Ok(()),
        // The hold is extended already, as when the button is pressed twice, so this is no error.
        Err(error) if error.code() == Some(ErrorCode::HoldAlreadyExtended) => Ok(()),
        Err(error) => Err(Problem::of_booking(error, booking)),
    };
    order.respond(&app, extended).await
}
