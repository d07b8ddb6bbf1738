//! Lists of the payments and refunds that a shop has to finish.

use api_app::access::shop::Shop;
use api_app::app::{App, Call};
use api_app::shops::payments::{Attempt, CustomerOrder, OwedRefund};
use api_app::shops::recovery::{self, Filter};
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::EventId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;

endpoints! {
    of_event: EventShop, Scope(PaymentsWrite), NoBody, Safe;
    of_organisation: OrganisationShop, Scope(PaymentsWrite), NoBody, Safe;
    late_charges: OrganisationShop, Scope(PaymentsWrite), NoBody, Safe;
    owed_refunds: OrganisationShop, Scope(PaymentsWrite), NoBody, Safe;
}

const LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;

#[derive(utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "describes what `read_page` reads")]
struct PageParams {
    /// Most bookings on a page; 100 by default
    #[param(minimum = 1, maximum = 500)]
    limit: Option<u32>,
    /// nextCursor of the previous page
    cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Attempts {
    attempts: Vec<Attempt>,
    /// Send this value as `cursor` to get the next page, even if this one is empty. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct OwedRefunds {
    refunds: Vec<OwedRefund>,
    /// Send this value as `cursor` to get the next page, even if this one is empty. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

async fn read_page(
    app: &App,
    events: &[EventId],
    filter: Filter,
    query: &Query,
) -> Result<(Vec<CustomerOrder>, Option<String>), Problem> {
    let from = query.get("cursor").map(str::parse).transpose()?;
    let (found, next) =
        Box::pin(recovery::page(app, events, filter, from, query.limit(LIMIT, LIMIT_MAX)?)).await?;
    Ok((found, next.map(|it| it.to_string())))
}

fn attempts_filter(query: &Query) -> Result<Filter, Problem> {
    Ok(if query.flag("open")? { Filter::OpenAttempts } else { Filter::Attempts })
}

async fn attempts(
    app: &App,
    events: &[EventId],
    filter: Filter,
    query: &Query,
) -> Result<Response, Problem> {
    let (found, next_cursor) = read_page(app, events, filter, query).await?;
    let attempts = found.iter().map(|it| Attempt::of(&it.order, &it.facts)).collect();
    Ok(reply::json(StatusCode::OK, &Attempts { attempts, next_cursor }))
}

/// List your shop's payment attempts for an event.
///
/// Has the latest attempt of each booking. Ask your provider about each open one, and confirm or fail it.
#[utoipa::path(get, path = "/events/{eventId}/attempts", tag = "shops",
    params(("open" = Option<bool>, Query, description = "true: only those that are OPEN or AUTHORIZED"), PageParams),
    responses((status = 200, description = "One page", body = Attempts)))]
pub(crate) async fn of_event(
    call: Call,
    event: EventId,
    query: Query,
) -> Result<Response, Problem> {
    let filter = attempts_filter(&query)?;
    let may_match = Box::pin(recovery::may_match(&call.app, event, filter)).await?;
    attempts(&call.app, may_match.then_some(event).as_slice(), filter, &query).await
}

/// List your shop's payment attempts for all events.
///
/// Has the latest attempt of each booking. Ask your provider about each open one, and confirm or fail it.
#[utoipa::path(get, path = "/organisations/{organisationId}/attempts", tag = "shops",
    params(("organisationId" = String, Path, description = "The id, or `me` for the API key's organisation"),
        ("open" = Option<bool>, Query, description = "true: only those that are OPEN or AUTHORIZED"), PageParams),
    responses((status = 200, description = "One page", body = Attempts)))]
pub(crate) async fn of_organisation(
    call: Call,
    shop: Shop,
    query: Query,
) -> Result<Response, Problem> {
    let filter = attempts_filter(&query)?;
    let events = recovery::events_of(&call.app, shop, filter).await?;
    attempts(&call.app, &events, filter, &query).await
}

/// List the refunds that your shop has to pay.
///
/// They come from refunds, returns, cancelled events and late charges. Pay each with the goal `refund` of
/// `POST /bookings/{bookingId}/checkout`, or under its `key` and with `POST /bookings/{bookingId}/refunds/{number}/settle`.
#[utoipa::path(get, path = "/organisations/{organisationId}/owed-refunds", tag = "shops",
    params(("organisationId" = String, Path, description = "The id, or `me` for the API key's organisation"), PageParams),
    responses((status = 200, description = "One page", body = OwedRefunds)))]
pub(crate) async fn owed_refunds(
    call: Call,
    shop: Shop,
    query: Query,
) -> Result<Response, Problem> {
    let events = recovery::events_of(&call.app, shop, Filter::OwedRefunds).await?;
    let (found, next_cursor) = read_page(&call.app, &events, Filter::OwedRefunds, &query).await?;
    let refunds = found.iter().flat_map(|it| OwedRefund::all(&it.order, &it.facts)).collect();
    Ok(reply::json(StatusCode::OK, &OwedRefunds { refunds, next_cursor }))
}

/// A charge that came too late to buy its booking, and is in none of its refunds.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct LateCharge {
    booking_id: String,
    provider: String,
    /// The provider's id of the payment.
    intent: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct LateCharges {
    charges: Vec<LateCharge>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the late charges whose refunds are not paid yet.
///
/// For each, run `POST /bookings/{bookingId}/checkout` with the goal `recover` and its `intent`.
#[utoipa::path(get, path = "/organisations/{organisationId}/late-charges", tag = "shops",
    params(("organisationId" = String, Path, description = "The id, or `me` for the API key's organisation"), Paging),
    responses((status = 200, description = "The whole list", body = LateCharges)))]
pub(crate) async fn late_charges(
    call: Call,
    shop: Shop,
    paging: Paging,
) -> Result<Response, Problem> {
    let found = recovery::late_charges(&call.app, shop).await?;
    let charges = found.into_iter().map(|charge| LateCharge {
        booking_id: charge.order.to_string(),
        provider: charge.provider,
        intent: charge.payment,
    });
    let (charges, next_cursor) =
        paging.page(charges, |it| format!("{} {}", it.booking_id, it.intent))?;
    Ok(reply::json(StatusCode::OK, &LateCharges { charges, next_cursor }))
}
