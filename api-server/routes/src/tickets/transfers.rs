//! Tickets that are sent to an email address and taken back, and the organiser's switch for transfers.

use api_app::access;
use api_app::access::holding::NamedTicket;
use api_app::app::Call;
use api_app::identity::caller::Caller;
use api_app::orders::one_date::transfers;
use api_app::tickets::transfer_rule;
use api_base::problem::Problem;
use api_domain::status::TicketStatus;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::tickets::details;
use crate::views::ticket::TicketView;

endpoints! {
    create: TicketSender, Scope(BookingsWrite), KiB(64), Keyed, order_links: OrderLinks::AlsoDesk;
    delete: TicketSender, Scope(BookingsWrite), NoBody, KeyedWithBody, order_links: OrderLinks::AlsoDesk;
    get_rule: Viewer, AnyKey, NoBody, Safe;
    set_rule: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TicketRecipient {
    /// The friend's email address. It needs no account.
    email: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SentTicket)]
struct SentView {
    ticket_id: String,
    #[schema(value_type = values::TicketStatus)]
    status: TicketStatus,
    sent_to: String,
    /// True if the address has no account, so that the sender can take the ticket back until it is used.
    can_take_back: bool,
}

/// Send a ticket to a friend.
///
/// The friend gets the ticket by email, with a new code, and the old code stops working. If an account has verified the
/// address, the ticket goes into that account for good, as with `transfer`. Guests call this with their `orderToken`.
#[utoipa::path(post, path = "/tickets/{ticketId}/send", tag = "tickets", request_body = TicketRecipient,
    responses((status = 200, description = "The ticket has a new holder", body = SentView),
        (status = 403, description = "not-allowed: the organiser has turned transfers off"),
        (status = 409, description = "ticket-redeemed, ticket-void, ticket-replaced, order-under-review, \
            payment-not-captured"),
        (status = 422, description = "invalid, idempotency-key-reused"),
        (status = 429, description = "rate-limited"),
        (status = 503, description = "unavailable: this server sends no email")))]
pub(crate) async fn create(
    call: Call,
    named: NamedTicket,
    body: Json<TicketRecipient>,
) -> Result<Response, Problem> {
    let Answered { value: sent, at } = transfers::send(&call, &named, &body.value.email).await?;
    let view = SentView {
        ticket_id: named.id.to_string(),
        status: TicketStatus::Transferred,
        sent_to: sent.address,
        can_take_back: sent.can_take_back,
    };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}

/// Take back a ticket that I sent.
///
/// Works until the ticket is used, if it went to an address without an account. The ticket gets a new code, and the
/// friend is told by email. Nothing changes if the caller holds the ticket already.
#[utoipa::path(post, path = "/tickets/{ticketId}/take-back", tag = "tickets",
    responses((status = 200, description = "The ticket", body = TicketView),
        (status = 404, description = "ticket-not-found: also if the ticket is in somebody's account"),
        (status = 409, description = "ticket-redeemed, ticket-void, ticket-replaced")))]
pub(crate) async fn delete(call: Call, named: NamedTicket) -> Result<Response, Problem> {
    transfers::take_back(&call, &named).await?;
    let now = NamedTicket::find_held(&call.app, &named.id.to_string(), &call.caller, None).await;
    details::get(call, now.map_err(Problem::after_side_effect)?)
        .await
        .map_err(Problem::after_side_effect)
}

/// The organiser's rule for giving tickets to others.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TransferRule {
    /// If false, tickets can be neither sent nor transferred.
    allowed: bool,
}

/// Find out whether tickets of an event can be sent to others.
#[utoipa::path(get, path = "/events/{eventId}/transfers", tag = "terms",
    responses((status = 200, description = "The rule", body = TransferRule)))]
pub(crate) async fn get_rule(
    Call { app, caller, .. }: Call<Option<Caller>>,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let found = access::visible_event(&app, &id, caller.as_ref()).await?;
    let allowed = transfer_rule::is_allowed(&app, found.value.id).await?;
    Ok(reply::json_at(StatusCode::OK, found.at, &TransferRule { allowed }))
}

/// Allow or forbid sending tickets to others.
///
/// It is allowed by default. The rule also covers tickets that are sold already. Tickets that were sent stay with
/// their holders, and can still be taken back.
#[utoipa::path(put, path = "/events/{eventId}/transfers", tag = "terms", request_body = TransferRule,
    responses((status = 200, description = "The rule", body = TransferRule)))]
pub(crate) async fn set_rule(
    call: Call,
    event: Answered<Event>,
    body: Json<TransferRule>,
) -> Result<Response, Problem> {
    transfer_rule::set(&call, event.value.id, body.value.allowed).await?;
    Ok(reply::json(StatusCode::OK, &body.value))
}
