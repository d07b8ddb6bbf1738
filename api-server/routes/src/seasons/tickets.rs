//! Season tickets: holds on all dates of a season, and their cards.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::identity::caller::Caller;
use api_app::layout::SeatLabel;
use api_app::orders::holds::Customer;
use api_app::orders::renewals::changes::{self, RenewalChange};
use api_app::orders::season_sales::{self, Sold};
use api_app::seasons::cards::{Card, SeasonCards};
use api_app::seasons::holds::{self, SeasonTicket};
use api_app::seasons::{Season, concessions, no_season_ticket};
use api_app::tickets::downloads::WalletPass;
use api_app::tickets::{season_cards, season_passes};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::places::AreaId;
use api_domain::status::BookingStatus;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Cart;
use rowlock_proto::{ErrorCode, SeatId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::orders::buyers::NewBuyer;
use crate::places::areas::AreaRequest;
use crate::places::cart::parse_cart;
use crate::schema::file::FileBytes;
use crate::schema::values;

endpoints! {
    hold: Buyer, Scope(BookingsWrite), KiB(64), Keyed, rate_limit: Guests, compares_bodies: false, on_repeat: ByHandler;
    hold_at_desk: SeasonSeller, Scope(BookingsWrite), KiB(64), Keyed, on_repeat: ByHandler;
    get: OwnerOrSeller, Scope(BookingsRead), NoBody, Safe;
    release: OwnerOrSeller, Scope(BookingsWrite), NoBody, Keyed, on_repeat: ByHandler;
    change_renewal: OwnerOrSeller, Scope(BookingsWrite), KiB(64), Keyed, on_repeat: ByHandler;
    download: OwnerOrSeller, Scope(BookingsRead), NoBody, Safe;
    download_pass: OwnerOrSeller, Scope(BookingsRead), NoBody, Safe;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewSeasonTicket {
    /// From `GET /seasons/{seasonId}/seats`.
    #[schema(min_items = 1, max_items = 100)]
    seat_ids: Option<Vec<String>>,
    /// For each seat, one of the season's concessions, or the dates' first ticket type for the full price.
    #[schema(max_items = 100)]
    ticket_types: Option<Vec<String>>,
    /// Their ticket types are named in the same way.
    #[schema(max_items = 100)]
    areas: Option<Vec<AreaRequest>>,
    /// A guest must give an email address.
    buyer: Option<NewBuyer>,
}

impl NewSeasonTicket {
    async fn cart(&self, call: &Call, season: &Season) -> Result<Cart, Problem> {
        if self.seat_ids.is_none() && self.areas.is_none() {
            return Err(Problem::new(ErrorCode::NoSeats, "give seatIds or areas"));
        }
        // The ids may be those of any date, since the next one changes.
        let seat = self.seat_ids.iter().flatten().next().and_then(|it| it.parse::<SeatId>().ok());
        let area =
            self.areas.iter().flatten().next().and_then(|it| it.area_id.parse::<AreaId>().ok());
        let has_ids =
            |&date: &_| seat.map_or_else(|| area?.index_in(date), |it| it.index_in(date)).is_some();
        let date = season.dates.iter().map(|it| it.id).find(has_ids).unwrap_or(season.next().id);
        let mut cart = parse_cart(
            &call.app,
            date,
            self.seat_ids.as_deref(),
            self.ticket_types.as_deref(),
            None,
            self.areas.as_deref(),
        )
        .await?;
        let has_types = cart.types.iter().any(|it| !it.is_empty());
        if has_types && self.ticket_types.is_none() && season.concessions.is_empty() {
            return Err(Problem::field(
                "areas",
                "must have no ticket types in a season without concessions",
            ));
        }
        if has_types {
            concessions::clear_full_price(&call.app, date, &mut cart.types).await?;
        }
        Ok(cart)
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeasonTicket)]
struct TicketView {
    /// The booking of the first date. Paying for it, with `totalAmount`, pays for all dates.
    booking_id: String,
    booking_reference: String,
    season_id: String,
    name: String,
    renewal: bool,
    /// The end of the holds, unless they are paid.
    expires_at: String,
    #[schema(value_type = f64)]
    total_amount: Amount,
    total_minor: u64,
    currency: String,
    dates: Vec<DateView>,
    /// One for each place, once it is paid. Sellers see only those that were paid at the desk.
    cards: Vec<CardView>,
    /// For a guest: the bearer token of the first date's booking.
    #[serde(skip_serializing_if = "Option::is_none")]
    order_token: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeasonBooking)]
struct DateView {
    booking_id: String,
    event_id: String,
    name: String,
    date: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    total_minor: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeasonCard)]
struct CardView {
    /// Names the card in `GET /bookings/{bookingId}/season-pass`.
    number: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
    /// The seat that it stands for on most of the dates to come.
    seat: SeatLabel,
    /// The content of its QR code. Doors send it with their `eventId`. New codes for the order replace it.
    code: String,
    /// The dates on which it is valid, also those to which its tickets were moved.
    event_ids: Vec<String>,
}

impl TicketView {
    fn of(ticket: &SeasonTicket, cards: &[&Card]) -> Self {
        let lead = ticket.lead();
        let cards = cards.iter().map(|card| CardView {
            number: card.number,
            ticket_type: (!card.ticket_type.is_empty()).then(|| card.ticket_type.clone()),
            seat: card.seat.clone(),
            code: card.code.clone(),
            event_ids: card.dates.iter().map(|event| event.id.to_string()).collect(),
        });
        let dates = ticket.dates.iter().map(|(order, event)| DateView {
            booking_id: order.id.to_string(),
            event_id: event.id.to_string(),
            name: event.spec.name.clone(),
            date: time::rfc3339(event.spec.date_ms),
            status: BookingStatus::of(order.state),
            total_minor: order.total,
        });
        Self {
            booking_id: lead.id.to_string(),
            booking_reference: lead.id.reference().to_string(),
            season_id: ticket.record.season.clone(),
            name: ticket.name().to_owned(),
            renewal: ticket.record.renewal,
            expires_at: time::rfc3339(lead.expires_ms),
            total_amount: Amount::new(ticket.total(), &lead.currency),
            total_minor: ticket.total(),
            currency: lead.currency.clone(),
            dates: dates.collect(),
            cards: cards.collect(),
            order_token: None,
        }
    }
}

fn held_response(held: &Answered<SeasonTicket>, order_token: Option<String>) -> Response {
    let view = TicketView::of(&held.value, &[]);
    let path = format!("/bookings/{}/season", view.booking_id);
    reply::created(held.at, &TicketView { order_token, ..view }, &path)
}

/// Hold a season ticket.
///
/// Holds the places on all remaining dates, or on none. Pay with `POST /bookings/{bookingId}/payment`. Guests and limits
/// are as in `POST /bookings`, on each date.
#[utoipa::path(post, path = "/seasons/{seasonId}/bookings", tag = "bookings", request_body = NewSeasonTicket,
    responses((status = 201, description = "All dates are held", body = TicketView),
        (status = 401, description = "not-signed-in"),
        (status = 403, description = "not-allowed, order-refused, queue-pass-needed"),
        (status = 409, description = "seat-taken, seat-kept, quota-kept, not-enough-seats, capacity-reached, sale-not-open, \
            sale-paused, sale-closed, limit-exceeded, order-limit-exceeded, held-limit-exceeded, too-many-lapsed-holds, \
            single-seat-left, waitlist-first, ticket-type-limit"),
        (status = 422, description = "invalid, seat-unknown, seat-of-another-event, seat-repeated, no-seats, area-unknown, \
            too-many-seats, ticket-type-unknown, idempotency-key-reused")))]
pub(crate) async fn hold(
    call: Call<Option<Caller>>,
    Path(id): Path<String>,
    body: Json<NewSeasonTicket>,
) -> Result<Response, Problem> {
    let mut new = body.value;
    let customer = Customer::identify(call, new.buyer.take().map(NewBuyer::validate).transpose()?)?;
    let call = &customer.call;
    call.app.recent_requests.check(&call.request, body.fingerprint)?;
    let season = Season::visible(&call.app, &id, Some(&call.caller)).await?.value;
    let (held, token) =
        Box::pin(customer.hold_season(&season, &new.cart(call, &season).await?)).await?;
    Ok(held_response(&held, token))
}

/// Hold a season ticket at the desk.
///
/// Works also before the online sale, while it is paused, and after a date's online sale has ended. Sell it with `POST /bookings/{bookingId}/confirm-direct`.
#[utoipa::path(post, path = "/seasons/{seasonId}/desk-bookings", tag = "bookings", request_body = NewSeasonTicket,
    responses((status = 201, description = "All dates are held", body = TicketView),
        (status = 409, description = "seat-taken, seat-kept, quota-kept, not-enough-seats, capacity-reached, sale-paused, \
            sale-closed, order-limit-exceeded, single-seat-left, waitlist-first, ticket-type-limit"),
        (status = 422, description = "invalid, seat-unknown, seat-of-another-event, seat-repeated, no-seats, area-unknown, \
            too-many-seats, ticket-type-unknown, idempotency-key-reused")))]
pub(crate) async fn hold_at_desk(
    call: Call,
    season: Answered<Season>,
    body: Json<NewSeasonTicket>,
) -> Result<Response, Problem> {
    let cart = body.value.cart(&call, &season.value).await?;
    let buyer = body.value.buyer.map(NewBuyer::validate).transpose()?;
    let held =
        Box::pin(season_sales::hold(&call, &season.value, &cart, buyer, Sold::AtDesk)).await?;
    Ok(held_response(&held, None))
}

/// Get the season ticket of a booking.
///
/// The booking may be that of any date, also one to which a card was moved.
#[utoipa::path(get, path = "/bookings/{bookingId}/season", tag = "bookings",
    responses((status = 200, description = "Its dates and cards", body = TicketView),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "seat-taken, sale-closed: a date of a renewal can't be held")))]
pub(crate) async fn get(call: Call, access: OrderAccess) -> Result<Response, Problem> {
    let Answered { value: own, at } = &access.order;
    let view = if own.state.was_paid() {
        let season = SeasonCards::read(&call.app, own, &own.ledger).await?;
        season.map(|season| TicketView::of(&season.ticket, &season.shown_to(&call.caller)))
    } else {
        SeasonTicket::open(&call.app, own).await?.map(|ticket| TicketView::of(&ticket, &[]))
    };

    let view = view.ok_or_else(no_season_ticket)?;
    Ok(reply::private(reply::json_at(StatusCode::OK, *at, &view)))
}

/// Release an unpaid season ticket.
///
/// Frees its places on all dates, as when a subscriber declines a renewal. If staff withdraw one, its subscriber is emailed.
#[utoipa::path(delete, path = "/bookings/{bookingId}/season", tag = "bookings",
    responses((status = 204, description = "The places are free again"),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-expired, booking-state-conflict")))]
pub(crate) async fn release(call: Call, access: OrderAccess) -> Result<Response, Problem> {
    let ticket =
        SeasonTicket::read(&call.app, &access.order.value).await?.ok_or_else(no_season_ticket)?;
    Ok(reply::no_content(holds::release(&call, &ticket).await?))
}

/// Change a renewal.
///
/// Changes all dates of an open renewal, which keeps its id and its link. The subscriber may drop places, or choose other
/// free ones. If staff change it, the subscriber is emailed.
#[utoipa::path(patch, path = "/bookings/{bookingId}/renewal", tag = "bookings", request_body = RenewalChange,
    responses((status = 200, description = "The renewal as it is now", body = TicketView),
        (status = 403, description = "not-allowed"),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "seat-taken, seat-kept, quota-kept, not-enough-seats, capacity-reached, sale-closed, \
            ticket-type-limit, waitlist-first, booking-expired, booking-state-conflict, payment-in-progress"),
        (status = 422, description = "invalid, seat-unknown, no-seats, too-many-seats, ticket-type-unknown")))]
pub(crate) async fn change_renewal(
    call: Call,
    access: OrderAccess,
    body: Json<RenewalChange>,
) -> Result<Response, Problem> {
    let ticket = Box::pin(changes::change(&call, access, body.value)).await?;
    Ok(reply::private(reply::json(StatusCode::OK, &TicketView::of(&ticket, &[]))))
}

/// Download season cards.
///
/// Sellers get only those that were paid at the desk.
#[utoipa::path(get, path = "/bookings/{bookingId}/season-cards.pdf", tag = "bookings",
    responses((status = 200, description = "A page for each card", content((FileBytes = "application/pdf"), (FileBytes = "application/octet-stream"))),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-state-conflict")))]
pub(crate) async fn download(call: Call, access: OrderAccess) -> Result<Response, Problem> {
    let own = &access.order.value;
    Box::pin(season_cards::download(&call.app, (own, &own.ledger), &call.caller))
        .await
        .map(reply::download)
}

/// Download a season card's wallet pass.
///
/// Wallets only work where they are set up. Sellers get only cards that were paid at the desk.
#[utoipa::path(get, path = "/bookings/{bookingId}/season-pass", tag = "bookings",
    params(("format" = values::WalletFormat, Query, description = "apple-wallet for a pass, or google-wallet for an object with a `saveUrl`"),
        ("card" = Option<u32>, Query, description = "The card's `number`; 0 by default")),
    responses((status = 200, description = "The pass", content(
            (FileBytes = "application/vnd.apple.pkpass"), (serde_json::Value = "application/json"))),
        (status = 404, description = "booking-not-found, season-not-found"),
        (status = 409, description = "booking-state-conflict"),
        (status = 422, description = "invalid")))]
pub(crate) async fn download_pass(
    call: Call,
    access: OrderAccess,
    query: Query,
) -> Result<Response, Problem> {
    let own = &access.order.value;
    Ok(
        match Box::pin(season_passes::pass(&call.app, (own, &own.ledger), &call.caller, &query))
            .await?
        {
            WalletPass::File(file) => reply::download(file),
            WalletPass::Link(link) => {
                reply::private(reply::json(StatusCode::OK, &serde_json::json!({"saveUrl": link})))
            }
        },
    )
}
