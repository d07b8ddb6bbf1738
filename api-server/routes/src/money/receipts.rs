//! Receipts and credit notes of a booking.

use api_app::app::{App, Call};
use api_app::money::receipts::{self, Issued, Subject};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::owner::StoredOrder;
use api_http::path::BASE;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::file::FileBytes;
use crate::schema::values;

endpoints! {
    download: ReceiptReader, Scope(BookingsRead), NoBody, Safe;
    statement: ReceiptReader, Scope(BookingsRead), NoBody, Safe;
    list: ReceiptReader, Scope(BookingsRead), NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = BookingPaperView)]
pub(crate) struct IssuedReceiptView {
    /// The document's number: the year and a sequence number. A seller's numbers have no gaps within a year.
    number: String,
    #[schema(value_type = values::PaperKind)]
    kind: &'static str,
    issued_at: String,
    /// Amount that was paid, or refunded.
    #[schema(value_type = f64)]
    amount: Amount,
    currency: String,
    /// In a credit note, the number of the receipt that it corrects.
    #[serde(skip_serializing_if = "Option::is_none")]
    corrects: Option<String>,
    /// Present if the tickets were moved from or to another date.
    #[serde(skip_serializing_if = "Option::is_none")]
    moved: Option<MovedView>,
    download_url: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ReceiptMove)]
struct MovedView {
    /// The other order.
    booking_reference: String,
    /// The part of the document's amount that was set against that order, and so was neither paid nor refunded.
    #[schema(value_type = f64)]
    amount: Amount,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = BookingPapersView)]
pub(crate) struct IssuedReceiptsView {
    receipts: Vec<IssuedReceiptView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl IssuedReceiptView {
    fn of(app: &App, booking: &str, issued: &Issued) -> Self {
        let kind = match issued.subject {
            Subject::Sale | Subject::Payment(_) => values::RECEIPT,
            Subject::Refund(_) => values::CREDIT_NOTE,
        };
        let (content, file) = (&issued.content, issued.subject.pdf_path());
        Self {
            number: issued.number.clone(),
            kind,
            issued_at: time::rfc3339(content.issued_ms),
            amount: Amount::signed(content.total.into(), &content.currency),
            currency: content.currency.clone(),
            corrects: issued.corrects.clone(),
            moved: content.moved.as_ref().map(|it| MovedView {
                booking_reference: it.order.clone(),
                amount: Amount::signed(it.amount.into(), &content.currency),
            }),
            download_url: app.link(&format!("{BASE}/bookings/{booking}/{file}")),
        }
    }
}

/// List receipts and credit notes.
///
/// A receipt or credit note gets its number when it is first requested, and never changes after that. The list
/// is empty for free and complimentary tickets.
#[utoipa::path(get, path = "/bookings/{bookingId}/receipts", tag = "bookings",
    params(Paging),
    responses((status = 200, description = "All of them", body = IssuedReceiptsView),
        (status = 409, description = "booking-state-conflict: the booking is not sold, or this server has no name of a seller")))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    found: Answered<StoredOrder>,
    paging: Paging,
) -> Result<Response, Problem> {
    // Reading the list issues the receipts that are due, which a refused request must not do.
    paging.check_cursor()?;

    let (all, id) = (receipts::of_order(&app, &found).await?, found.value.id.to_string());
    let all = all.iter().map(|issued| IssuedReceiptView::of(&app, &id, issued));
    let (receipts, next_cursor) = paging.page(all, |receipt| receipt.number.clone())?;
    Ok(reply::json(StatusCode::OK, &IssuedReceiptsView { receipts, next_cursor }))
}

/// Download a receipt.
///
/// Available to the buyer and to the event's sellers. With `refund` or `payment`, returns one of the booking's credit
/// notes or further receipts, as listed by `GET /bookings/{bookingId}/receipts`.
#[utoipa::path(get, path = "/bookings/{bookingId}/receipt.pdf", tag = "bookings",
    params(("refund" = Option<u16>, Query, minimum = 0, maximum = 65535,
            description = "The credit note for this refund, counted from 0"),
        ("payment" = Option<u16>, Query, minimum = 0, maximum = 65535,
            description = "The receipt for this payment at the desk, counted from 0")),
    responses((status = 200, description = "The receipt",
            // openapi-python-client reads no other type as bytes, and would leave the answer out.
            content((FileBytes = "application/pdf"), (FileBytes = "application/octet-stream"))),
        (status = 404, description = "booking-not-found, refund-not-found"),
        (status = 409, description = "booking-state-conflict: nothing was paid, or this server has no name of a seller")))]
pub(crate) async fn download(
    Call { app, .. }: Call,
    found: Answered<StoredOrder>,
    query: Query,
) -> Result<Response, Problem> {
    receipts::download(&app, &found, &query).await.map(reply::download)
}

/// Download the statement of a payment.
///
/// Each date of a payment for several has its own receipt. The statement lists them, with their sum and its taxes. Any
/// booking of the purchase gives the same one.
#[utoipa::path(get, path = "/bookings/{bookingId}/statement.pdf", tag = "bookings",
    responses((status = 200, description = "The statement",
            content((FileBytes = "application/pdf"), (FileBytes = "application/octet-stream"))),
        (status = 409, description = "booking-state-conflict: nothing was paid, or this server has no name of a seller")))]
pub(crate) async fn statement(
    Call { app, .. }: Call,
    found: Answered<StoredOrder>,
) -> Result<Response, Problem> {
    receipts::statement::download(&app, &found).await.map(reply::download)
}
