//! Tickets of confirmed bookings: views and transfers.

use api_app::access::find;
use api_app::access::holding::{Holding, NamedTicket};
use api_app::app::Call;
use api_app::orders::one_date::transfers::{self, Recipient};
use api_base::problem::Problem;
use api_domain::status::TicketStatus;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::views::ticket::{TicketView, ticket_view};

endpoints! {
    get: TicketHolder, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
    transfer: TicketSender, Scope(BookingsWrite), KiB(64), Keyed;
}

/// Get one of my tickets.
#[utoipa::path(get, path = "/tickets/{ticketId}", tag = "tickets",
    responses((status = 200, description = "The ticket", body = TicketView)))]
pub(crate) async fn get(Call { app, .. }: Call, named: NamedTicket) -> Result<Response, Problem> {
    let Holding { order, holder, at, .. } = &named.holding;
    let layout = find::layout_for(&app, order).await?;
    Ok(reply::json_at(StatusCode::OK, *at, &ticket_view(&app, named.ticket()?, &layout, *holder)))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TicketTransfer {
    /// User id of the recipient. Either this or `email` is required.
    pub(crate) user_id: Option<String>,
    /// Verified email address of the recipient's account.
    pub(crate) email: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct TransferView {
    ticket_id: String,
    #[schema(value_type = values::TicketStatus)]
    status: TicketStatus,
}

/// Transfer a ticket to another user.
///
/// The ticket's old QR code stops working. For a friend who may have no account, use `send` instead. Do so too for
/// the clerk who sold the ticket at the desk, whose account gets `user-not-found`.
#[utoipa::path(post, path = "/tickets/{ticketId}/transfer", tag = "tickets", request_body = TicketTransfer,
    responses((status = 200, description = "The ticket has a new holder", body = TransferView),
        (status = 403, description = "not-allowed: the organiser has turned transfers off"),
        (status = 404, description = "ticket-not-found, user-not-found"),
        (status = 409, description = "ticket-redeemed, ticket-void, ticket-replaced, \
            payment-not-captured"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn transfer(
    call: Call,
    named: NamedTicket,
    body: Json<TicketTransfer>,
) -> Result<Response, Problem> {
    let recipient = match (&body.value.user_id, &body.value.email) {
        (Some(id), None) => Recipient::UserId(id),
        (None, Some(email)) => Recipient::VerifiedEmail(email),
        _ => return Err(Problem::invalid("exactly one of userId and email is required")),
    };
    let at = transfers::transfer(&call, &named, recipient).await?;
    let view = TransferView { ticket_id: named.id.to_string(), status: TicketStatus::Transferred };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}
