//! Fraud review: the score thresholds for reviewing and refusing orders, and the review itself.

use api_app::app::Call;
use api_app::orders::fraud::{self, PAGE_RECORDS, Summary};
use api_app::risk::rules::RULES;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::risk::{RiskLimits, RiskPage};
use rowlock_client::types::{Booking, Event};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::cursor_or_after;
use crate::views::booking::{BookingView, booking_response};
use crate::views::risk::RiskView;

endpoints! {
    get: EventManager, Scope(EventsRead), NoBody, Safe;
    set: EventManager, Scope(EventsEdit), KiB(64), Keyed;
    orders: EventManager, Scope(EventsRead), NoBody, Safe;
    review: BookingManager, Scope(RefundsWrite), KiB(64), Keyed;
}

const LIMIT: u32 = 100;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewRiskLimits {
    /// Orders with at least this fraud score must be reviewed before their tickets are valid. If omitted, no orders are
    /// reviewed.
    #[schema(minimum = 1, maximum = 10000)]
    look_from: Option<u32>,
    /// Orders with at least this fraud score are refused. If omitted, no orders are refused.
    #[schema(minimum = 1, maximum = 10000)]
    refuse_from: Option<u32>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct EventRisk {
    #[serde(skip_serializing_if = "Option::is_none")]
    look_from: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refuse_from: Option<u32>,
    /// Number of orders that await a review.
    waiting: u32,
    rules: Vec<RuleView>,
}

/// Statistics of one fraud rule for this event.
#[derive(Serialize, ToSchema)]
#[schema(as = RiskRule)]
struct RuleView {
    rule: &'static str,
    description: &'static str,
    /// Number of orders that the rule flagged.
    orders: u32,
    /// Number of flagged orders that a review found to be legitimate (false positives).
    fine: u32,
    fraud: u32,
}

/// Get the fraud rules of an event.
///
/// Includes the event's score thresholds, and each rule's number of false positives.
#[utoipa::path(get, path = "/events/{eventId}/risk", tag = "events",
    responses((status = 200, description = "Limits and rules", body = EventRisk)))]
pub(crate) async fn get(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    fraud::summary(&call.app, event.value.id).await.map(risk_response)
}

/// Set which orders are reviewed or refused.
///
/// A limit that is left out is switched off. The limits apply to orders from now on, on all servers within ten
/// seconds.
#[utoipa::path(put, path = "/events/{eventId}/risk", tag = "events", request_body = NewRiskLimits,
    responses((status = 200, description = "Limits and rules", body = EventRisk),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn set(
    call: Call,
    event: Answered<Event>,
    body: Json<NewRiskLimits>,
) -> Result<Response, Problem> {
    let NewRiskLimits { look_from, refuse_from } = body.value;
    fraud::set_limits(&call, event.value.id, look_from, refuse_from).await.map(risk_response)
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RiskyOrder {
    booking_id: String,
    booking_reference: String,
    #[serde(flatten)]
    risk: RiskView,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RiskyOrders {
    /// The orders, oldest first. A page may be empty although more pages follow.
    orders: Vec<RiskyOrder>,
    /// `nextCursor` as a number, for `after`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u32>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List orders that may be fraud.
///
/// Lists every order that at least one rule has flagged, whether or not it is paid.
#[utoipa::path(get, path = "/events/{eventId}/risk/orders", tag = "events",
    params(("waiting" = Option<bool>, Query, description = "true: only orders that await a review"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("after" = Option<u32>, Query, description = "`next` of the previous page. Can't be combined with `cursor`"),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 500, description = "How many a page has; 100 by default")),
    responses((status = 200, description = "A page of orders", body = RiskyOrders)))]
pub(crate) async fn orders(
    Call { app, .. }: Call,
    event: Answered<Event>,
    query: Query,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let (limit, waiting) = (query.limit(LIMIT, PAGE_RECORDS)?, query.flag("waiting")?);
    let after = cursor_or_after(&query)?;
    let Answered { value, at } = fraud::flagged(&app, event, after, limit, waiting).await?;
    let RiskPage { orders, next_seq, .. } = value;

    let orders = orders.into_iter().map(|(booking, note)| RiskyOrder {
        booking_id: booking.to_string(),
        booking_reference: booking.reference().to_string(),
        risk: RiskView::of(&note),
    });
    let next = Some(next_seq).filter(|next| *next != 0);
    let view =
        RiskyOrders { orders: orders.collect(), next, next_cursor: next.map(|it| it.to_string()) };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Judgement)]
pub(crate) struct RiskReview {
    /// If true, the order is legitimate, and its tickets become valid and are sent. If false, the order is fraud, so
    /// its places go back on sale and the money is refunded.
    fine: bool,
}

/// Review an order that may be fraud.
///
/// Repeating the request changes nothing. A verdict can be changed later, but a refund can't be undone.
#[utoipa::path(post, path = "/bookings/{bookingId}/judgement", tag = "bookings", request_body = RiskReview,
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 409, description = "booking-state-conflict: it is not paid, or no fraud rule has flagged it; ticket-redeemed"),
        (status = 422, description = "idempotency-key-reused")))]
pub(crate) async fn review(
    call: Call,
    booking: Answered<Booking>,
    body: Json<RiskReview>,
) -> Result<Response, Problem> {
    let reviewed = fraud::review(&call, booking.value, body.value.fine).await?;
    booking_response(&call.app, &call.caller, reviewed).await
}

fn risk_response(found: Answered<Summary>) -> Response {
    let Summary { limits: RiskLimits { look_from, refuse_from }, waiting, counts } = found.value;
    let rule = |rule: &api_app::risk::rules::Rule| {
        let [orders, fine, fraud] = counts.get(rule.name).copied().unwrap_or_default();
        RuleView { rule: rule.name, description: rule.description, orders, fine, fraud }
    };
    let limit = |points: u32| Some(points).filter(|points| *points != 0);
    let view = EventRisk {
        look_from: limit(look_from),
        refuse_from: limit(refuse_from),
        waiting,
        rules: RULES.iter().map(rule).collect(),
    };
    reply::json_at(StatusCode::OK, found.at, &view)
}
