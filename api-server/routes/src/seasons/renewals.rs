//! Subscribers, and the renewal of their season tickets.

use std::collections::BTreeMap;

use api_app::app::Call;
use api_app::orders::renewals::extensions::{self, ExtendedRenewals, RenewalExtension};
use api_app::orders::renewals::reminders::{self, NewReminders};
use api_app::orders::renewals::{
    self, NewRenewals, RenewalResults, SubstituteSeat, details, lists,
};
use api_app::seasons::Season;
use api_app::seasons::subscribers::{self, SubscribedPlace, SubscriberList, SubscriberTable};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::rules::ValueLimit;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use rowlock_client::Answered;
use rowlock_client::types::Booking;
use serde::Serialize;
use utoipa::ToSchema;

use super::by_category;
use crate::endpoint::endpoints;
use crate::paging::Paging;

const PAGE_ROWS: usize = 500;
/// One page can have the longest list that can be offered.
const PAGE_ROWS_MAX: usize = 25_000;
/// Enough for the longest list, with six places for each subscriber.
const LIST_VALUES: ValueLimit = ValueLimit { total: 1_000_000, ..ValueLimit::USUAL };

endpoints! {
    list: SeasonSeller, Scope(BookingsRead), NoBody, Safe;
    get: BookingSeller, Scope(BookingsRead), NoBody, Safe;
    read_table: SeasonManager, Scope(BookingsImport), MiB(16), Keyed, cards: Cards::Whole, on_repeat: ByHandler;
    offer: SeasonManager, Scope(BookingsImport), MiB(4), Keyed, on_repeat: ByHandler;
    offer_list: SeasonManager, Scope(BookingsImport), MiB(16), Keyed, values: LIST_VALUES, on_repeat: FirstResponse;
    offered_lists: SeasonSeller, Scope(BookingsRead), NoBody, Safe;
    extend: SeasonManager, Scope(BookingsImport), KiB(64), Keyed, on_repeat: ByHandler;
    remind: SeasonSeller, Scope(BookingsWrite), KiB(64), Keyed;
}

/// List the subscribers of a season.
///
/// This is next year's list: each paid subscription with its holder and places. It leaves out those that staff have ended,
/// and those that are wholly refunded or charged back.
#[utoipa::path(get, path = "/seasons/{seasonId}/subscribers", tag = "bookings",
    params(("renewing" = Option<bool>, Query, description = "true: instead, those whose renewal is still open"),
        ("cursor" = Option<String>, Query, description = "`nextCursor` of the page before"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 25_000, description = "The rows of a page of next year's list; 500 by default. Each page reads the whole season, so ask for a long list at once")),
    responses((status = 200, description = "A page of subscribers", body = SubscriberList),
        (status = 422, description = "invalid")))]
pub(crate) async fn list(
    call: Call,
    season: Answered<Season>,
    query: Query,
) -> Result<Response, Problem> {
    let (app, season) = (&call.app, &season.value);
    let list = if query.flag("renewing")? {
        Box::pin(subscribers::renewing(app, season, query.number("cursor")?.unwrap_or(0))).await?
    } else {
        let after = query.number("cursor")?.unwrap_or(0);
        let limit = query.limit(PAGE_ROWS, PAGE_ROWS_MAX)?;
        Box::pin(subscribers::paid(app, season, after, limit)).await?
    };
    Ok(reply::json(StatusCode::OK, &list))
}

/// Read a table of subscribers.
///
/// Matches its seats with the season's plan, and joins the lines of one customer number or email address. It changes nothing.
#[utoipa::path(post, path = "/seasons/{seasonId}/read-subscribers", tag = "bookings", request_body = SubscriberTable,
    responses((status = 200, description = "The subscribers, ready for their renewals", body = SubscriberList),
        (status = 422, description = "invalid")))]
pub(crate) async fn read_table(
    call: Call,
    season: Answered<Season>,
    body: Json<SubscriberTable>,
) -> Result<Response, Problem> {
    Ok(reply::json(
        StatusCode::OK,
        &subscribers::read_table(&call.app, &season.value, body.value).await?,
    ))
}

/// Offer renewals.
///
/// Holds each subscriber's places on all dates until the deadline, and emails them a link to pay. Nobody is charged automatically. Send
/// more than 500 subscribers to `renewal-lists`. A subscriber who is sent again gets no second offer, also after a correction
/// of their row. The season's `keepUntil` is raised to the deadline, unless `ownDeadline` is true.
#[utoipa::path(post, path = "/seasons/{seasonId}/renewals", tag = "bookings", request_body = NewRenewals,
    params(("dryRun" = Option<bool>, Query, description = "true: only check the subscribers and their seats")),
    responses((status = 200, description = "The outcome of the batch", body = RenewalResults),
        (status = 409, description = "sale-closed, channel-closed, seat-taken, event-state-conflict"),
        (status = 422, description = "invalid, seat-unknown, idempotency-key-reused")))]
pub(crate) async fn offer(
    call: Call,
    season: Answered<Season>,
    query: Query,
    body: Json<NewRenewals>,
) -> Result<Response, Problem> {
    let results =
        Box::pin(renewals::offer(&call, &season.value, body.value, query.flag("dryRun")?)).await?;
    Ok(reply::json(StatusCode::OK, &results))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct AcceptedRenewalList {
    /// `GET /operations/{operationId}` has the progress, and at the end the `outcome`: see `RenewalListResults`.
    operation_id: String,
}

/// Offer a whole list of renewals.
///
/// Offers renewals to up to 25,000 subscribers in the background, as `POST /seasons/{seasonId}/renewals` does for a batch.
/// Once the list is accepted, the servers finish it by themselves. A list that is not accepted offers nothing.
#[utoipa::path(post, path = "/seasons/{seasonId}/renewal-lists", tag = "bookings", request_body = NewRenewals,
    responses((status = 202, description = "The list is stored", body = AcceptedRenewalList),
        (status = 409, description = "sale-closed, channel-closed, event-state-conflict, upgrade-not-finalized"),
        (status = 422, description = "invalid, seat-unknown, idempotency-key-reused")))]
pub(crate) async fn offer_list(
    call: Call,
    season: Answered<Season>,
    body: Json<NewRenewals>,
) -> Result<Response, Problem> {
    let id = Box::pin(lists::start(&call, &season.value, body.value)).await?;
    Ok(reply::json(StatusCode::ACCEPTED, &AcceptedRenewalList { operation_id: id.to_string() }))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RenewalList {
    /// `GET /operations/{operationId}` has the progress, and at the end the `outcome`.
    operation_id: String,
    created_at: String,
    /// The number of its subscribers.
    length: u32,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RenewalLists {
    lists: Vec<RenewalList>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the offered lists of renewals.
///
/// These are the lists that are being offered in the background, and for up to 30 days those that are finished.
#[utoipa::path(get, path = "/seasons/{seasonId}/renewal-lists", tag = "bookings", params(Paging),
    responses((status = 200, description = "One page, the latest first", body = RenewalLists)))]
pub(crate) async fn offered_lists(
    call: Call,
    season: Answered<Season>,
    paging: Paging,
) -> Result<Response, Problem> {
    let operations = Box::pin(lists::of_season(&call.app, &season.value)).await?;
    let all = operations.into_iter().map(|operation| RenewalList {
        operation_id: operation.id.to_string(),
        created_at: time::rfc3339(operation.begun_ms),
        length: operation.standing.total,
    });

    let (lists, next_cursor) = paging.page(all, |list| list.operation_id.clone())?;
    Ok(reply::json(StatusCode::OK, &RenewalLists { lists, next_cursor }))
}

/// Extend the open renewals.
///
/// Moves the deadline of up to 500 renewals, and that of the season. Repeat it with `nextCursor` until the answer has none.
/// Each subscriber whose deadline moves is emailed.
#[utoipa::path(patch, path = "/seasons/{seasonId}/renewals", tag = "bookings", request_body = RenewalExtension,
    responses((status = 200, description = "The outcome of the page", body = ExtendedRenewals),
        (status = 409, description = "booking-expired, channel-closed"),
        (status = 422, description = "invalid")))]
pub(crate) async fn extend(
    call: Call,
    season: Answered<Season>,
    body: Json<RenewalExtension>,
) -> Result<Response, Problem> {
    let results = Box::pin(extensions::extend_all(&call, &season.value, body.value)).await?;
    Ok(reply::json(StatusCode::OK, &results))
}

/// Remind subscribers.
///
/// Emails the offer again, as a reminder: for one open renewal, or for all. The emails count against the organisation's budget.
/// By default, one subscriber can be reminded five times a day, and so can all at once.
#[utoipa::path(post, path = "/seasons/{seasonId}/reminders", tag = "bookings", request_body = NewReminders,
    responses((status = 202, description = "The reminders are queued"),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-expired, booking-state-conflict"),
        (status = 429, description = "rate-limited: today's budget of the booking or the season is used up")))]
pub(crate) async fn remind(
    call: Call,
    season: Answered<Season>,
    body: Json<NewReminders>,
) -> Result<Response, Problem> {
    Box::pin(reminders::send(&call, &season.value, body.value)).await?;
    Ok(StatusCode::ACCEPTED.into_response())
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Renewal)]
struct RenewalView {
    /// The booking of its first date.
    booking_id: String,
    /// The subscriber's `reference` in the list that was offered, or an empty text. Send it with a second offer, so that
    /// the list still recognises the subscriber.
    reference: String,
    places: Vec<SubscribedPlace>,
    /// The substitutes of the remaining dates.
    substitutes: Vec<SubstituteSeat>,
    currency: String,
    /// The full price of one place for all dates, by category.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    prices_minor: BTreeMap<String, u64>,
    /// False if the prices are those of the season.
    has_own_prices: bool,
    renew_until: String,
}

/// Get the terms of a renewal.
///
/// The booking may be that of any date of an unpaid renewal, also of one that has lapsed.
#[utoipa::path(get, path = "/bookings/{bookingId}/renewal", tag = "bookings",
    responses((status = 200, description = "Its places, substitutes, prices and deadline", body = RenewalView),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-state-conflict")))]
pub(crate) async fn get(call: Call, booking: Answered<Booking>) -> Result<Response, Problem> {
    let found = Box::pin(details::read(&call.app, &booking.value)).await?;
    let prices = by_category(&found.layout, &found.prices, |it| Amount::new(it, &found.currency));
    let view = RenewalView {
        booking_id: found.lead.to_string(),
        reference: found.reference,
        places: found.places,
        substitutes: found.substitutes,
        currency: found.currency,
        prices,
        prices_minor: by_category(&found.layout, &found.prices, |it| it),
        has_own_prices: found.has_own_prices,
        renew_until: time::rfc3339(found.until_ms),
    };
    Ok(reply::private(reply::json(StatusCode::OK, &view)))
}
