//! Exchanges places of a booking for others.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::money::tender::NewSale;
use api_app::orders::one_date::{exchanges, quotes};
use api_app::orders::remaining_dates;
use api_app::places::parse_seat_ids;
use api_base::problem::Problem;
use api_domain::purchase::Dates;
use api_http::Json;
use axum::response::Response;
use rowlock_client::types::{Cart, ExchangeOrder};
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::places::areas::AreaRequest;
use crate::places::best_available::BestAvailable;
use crate::places::cart::parse_cart;
use crate::places::dates::PurchaseDates;
use crate::views::booking::{BookingView, booking_response, dates_response, quote_response};

endpoints! {
    exchange: OwnerOrSeller, Scope(BookingsWrite), KiB(512), Keyed;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewExchange {
    /// New seats, by id. Seats that are given back can be among them.
    #[schema(min_items = 1, max_items = 100)]
    seat_ids: Option<Vec<String>>,
    /// Names of ticket types, one for each of `seatIds`. If omitted, each seat gets the type of the place that it replaces.
    ticket_types: Option<Vec<String>>,
    /// Lets the server choose new seats.
    best_available: Option<BestAvailable>,
    /// New places in standing areas.
    #[schema(min_items = 0, max_items = 100)]
    areas: Option<Vec<AreaRequest>>,
    /// Ids of the seats to give back. If neither `give` nor `givePlaces` is present, all places of the booking are
    /// given back.
    #[schema(min_items = 1, max_items = 100)]
    give: Option<Vec<String>>,
    /// Places to give back, by their number in the booking.
    #[serde(alias = "places")]
    #[schema(min_items = 1, max_items = 100)]
    give_places: Option<Vec<u32>>,
    /// Payment of the price difference at the desk: cash, card or invoice. Only for organisers.
    paid: Option<NewSale>,
    /// With `remaining`, the buyer gets the seats with the labels of `seatIds` on all remaining dates. They must be as many
    /// as the old ones, and of the same categories. Only `give` can be added. Only for organisers.
    dates: Option<PurchaseDates>,
    /// If true, nothing changes, and the answer has a `quote` with the sums. It does not check that the new places are
    /// free. Only for a paid booking, and not with `bestAvailable` or for the `remaining` dates.
    #[serde(default)]
    dry_run: bool,
}

impl NewExchange {
    const fn names_only_seats(&self) -> bool {
        self.seat_ids.is_some()
            && self.ticket_types.is_none()
            && self.best_available.is_none()
            && self.areas.is_none()
            && self.give_places.is_none()
            && self.paid.is_none()
    }
}

/// Exchange places of a booking for others.
///
/// The exchange is atomic. `seatIds`, `bestAvailable` and `areas` name the new places. `give` and `givePlaces` name the
/// places to give back, which by default are all of them.
///
/// A new place of the same category and ticket type as an old one keeps the price that was paid for it, whatever it
/// costs now. Such a place can also keep a ticket type that the event has removed.
///
/// If the new places of a paid booking cost less, the difference is refunded. For customers the booking's
/// `refundPolicy` applies, and its fee is charged for each place given back. If the new places cost more, the exchange
/// is refused and `difference` has the amount, unless an organiser states in `paid` how the difference was paid at the
/// desk.
///
/// A new place without a ticket type gets the type of the place that it replaces: the same seat, or else the next one that
/// is given back. If the number of places changes, and their types don't follow from the old ones, `ticketTypes` is
/// required. To change the ticket type of a seat, exchange it for the same seat with another value in `ticketTypes`.
///
/// The tickets of the old places become void, and the new places get new tickets. If an old ticket was transferred, its
/// holder gets the new one. A hold keeps its expiry time. Only organisers can exchange complimentary tickets or other
/// users' places, and they can do so even while nothing is on sale. An exchange for fewer places counts as a refund,
/// and requires permission to refund. If somebody else makes the exchange, the buyer gets the new tickets by email.
#[utoipa::path(post, path = "/bookings/{bookingId}/exchange", tag = "bookings", request_body = NewExchange,
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 400, description = "malformed: also if seatIds, bestAvailable and areas are all missing"),
        (status = 403, description = "not-allowed: only organisers can send `paid`, and exchange tickets that were given\
             away; queue-pass-needed: more places than before, of an event with a waiting room"),
        (status = 409, description = "seat-taken, not-enough-seats, not-together, limit-exceeded, \
            exchange-dearer, exchange-limit-reached, booking-expired, booking-state-conflict, \
            booking-disputed, payment-in-progress, ticket-redeemed, ticket-void, ticket-passed-on, \
            ticket-type-limit, ticket-type-expired, capacity-reached, not-returnable, return-too-late, sale-paused, sale-closed; \
            for the remaining dates upgrade-not-finalized"),
        (status = 422, description = "seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            area-unknown, place-unknown, ticket-type-unknown, too-many-seats, amount-mismatch, invalid, \
            idempotency-key-reused")))]
pub(crate) async fn exchange(
    call: Call,
    access: OrderAccess,
    body: Json<NewExchange>,
) -> Result<Response, Problem> {
    let event = access.order.value.event;
    let new = body.value;
    let dates = PurchaseDates::resolve(new.dates);
    if dates == Dates::Remaining && !new.names_only_seats() {
        return Err(Problem::field("dates", "can be remaining only with seatIds and give"));
    }

    let (seats, types, areas) =
        (new.seat_ids.as_deref(), new.ticket_types.as_deref(), new.areas.as_deref());
    let take: Cart = parse_cart(&call.app, event, seats, types, new.best_available, areas).await?;
    // Pass seat ids rather than place numbers: by the time of a retry, the exchange has changed or removed the numbers.
    let give_seats =
        new.give.map(|ids| parse_seat_ids(event, &ids)).transpose()?.unwrap_or_default();
    let named = new.give_places.is_some();
    let give = new.give_places.unwrap_or_default();
    if named && give.is_empty() && give_seats.is_empty() {
        // Refuse an empty list, which the cluster would take to mean all places.
        return Err(Problem::field("givePlaces", "must have at least one place, or be left out"));
    }
    let order = ExchangeOrder { give, give_seats, take, paid: None };
    let done = match dates {
        Dates::Remaining if new.dry_run => {
            return Err(Problem::field("dryRun", "is only for one date"));
        }
        Dates::One if new.dry_run => {
            let quoted = Box::pin(quotes::exchange(&call, access, order)).await?;
            return Box::pin(quote_response(&call.app, &call.caller, quoted)).await;
        }
        Dates::One => exchanges::exchange(&call, access, order, new.paid).await?,
        Dates::Remaining => {
            let changed = Box::pin(remaining_dates::reseat(&call, access, order)).await?;
            return Box::pin(dates_response(&call.app, &call.caller, changed)).await;
        }
    };
    booking_response(&call.app, &call.caller, done).await
}
