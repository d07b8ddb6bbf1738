//! Holds for a shop's own customers, and orders by the shop's reference.

use std::sync::Arc;

use api_app::access::shop::{Shop, ShopOrder};
use api_app::app::Call;
use api_app::layout::{Layout, SeatLabel, indexes_of_names};
use api_app::places::SEATS_MAX;
use api_app::shops::holds::{self, CheckedCart};
use api_app::shops::references::{self, ReferencedOrder};
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::places::AreaId;
use api_http::path::Item;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::{Cart, Event, EventId, SeatId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::orders::buyers::NewBuyer;
use crate::places::areas::AreaRequest;
use crate::places::best_available::BestAvailable;
use crate::places::cart::parse_cart;
use crate::views::booking::{BookingView, build_view};

endpoints! {
    create: ShopCustomer, Scope(CustomersAct), KiB(64), Keyed, shops: AsCustomer, on_repeat: ByHandler,
        compares_bodies: false;
    find: OrganisationShop, Scope(CustomersAct), NoBody, Safe;
}

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewHold {
    /// The shop's own id of the customer. It is stored with the order for good, so don't use an email address.
    #[schema(min_length = 1, max_length = 128)]
    customer: String,
    #[schema(max_items = 100)]
    seats: Option<Vec<NamedSeat>>,
    /// Seat ids from `GET /events/{eventId}/seats`. They get the event's first ticket type.
    #[schema(max_items = 100)]
    seat_ids: Option<Vec<String>>,
    best_available: Option<BestAvailable>,
    #[schema(max_items = 100)]
    areas: Option<Vec<NamedArea>>,
    /// Gives access to a channel, such as a presale.
    #[schema(min_length = 1, max_length = 64)]
    access_code: Option<String>,
    /// The shop's own order number. It is unique in the organisation, and free again if the hold ends unpaid.
    #[schema(min_length = 1, max_length = 128)]
    reference: Option<String>,
    /// If true, the same customer's orders for other events may have this `reference` too, up to 32 orders in all.
    shares_reference: Option<bool>,
    /// Any JSON object of at most 640 bytes, without personal data.
    #[schema(value_type = Option<std::collections::HashMap<String, Value>>)]
    metadata: Option<Map<String, Value>>,
    /// Details for the desk and the door. With an email address, Rowlock sends its emails, unless `soldBy` is `api`.
    buyer: Option<NewBuyer>,
}

/// A seat, by its labels in the seating plan.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NamedSeat {
    section: String,
    row: String,
    number: String,
    /// The event's first ticket type by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
}

/// Places in a standing area, which is given by either `name` or `areaId`.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NamedArea {
    name: Option<String>,
    area_id: Option<String>,
    #[schema(minimum = 1, maximum = 100)]
    quantity: u32,
    /// Names of ticket types, one for each place.
    ticket_types: Option<Vec<String>>,
}

impl NamedArea {
    fn validate(self, event: EventId, layout: &Layout) -> Result<AreaRequest, Problem> {
        let area_id = match (self.name, self.area_id) {
            (None, Some(id)) => id,
            (Some(name), None) => {
                let names = layout.map.areas.iter().map(|area| area.name.as_str());
                let found = indexes_of_names("areas", &[name], names).map_err(|mut problem| {
                    problem.code = ErrorCode::AreaUnknown;
                    problem
                })?;
                AreaId::new(event, found[0]).to_string()
            }
            _ => return Err(Problem::field("areas", "needs either name or areaId for each area")),
        };
        Ok(AreaRequest { area_id, quantity: self.quantity, ticket_types: self.ticket_types })
    }
}

fn ids_of(seats: &[NamedSeat], event: EventId, layout: &Layout) -> Result<Vec<String>, Problem> {
    if seats.len() > SEATS_MAX {
        let detail = format!("seats has {} seats; at most {SEATS_MAX} are allowed", seats.len());
        return Err(
            Problem::new(ErrorCode::TooManySeats, detail).with("maxSeats", json!(SEATS_MAX))
        );
    }
    let (mut ids, mut unknown) = (Vec::new(), Vec::new());
    for seat in seats {
        match layout.find(&seat.section, &seat.row, &seat.number) {
            Some(index) => ids.push(SeatId::new(event, index).to_string()),
            None => unknown.push(seat),
        }
    }
    let Some(NamedSeat { section, row, number, .. }) = unknown.first() else { return Ok(ids) };
    let detail =
        format!("the seating plan has no seat {number:?} in row {row:?} of section {section:?}");
    Err(Problem::new(ErrorCode::SeatUnknown, detail).with("seats", json!(unknown)))
}

/// Adds the labels of the seats that a refusal names.
fn with_labels(problem: Problem, event: EventId, layout: &Layout) -> Problem {
    let ids: Vec<String> = serde_json::from_str(&problem.extra("seatIds")).unwrap_or_default();
    let label = |id: &String| {
        let SeatLabel { section, row, seat_number, .. } =
            SeatLabel::of(layout, id.parse::<SeatId>().ok()?.index_in(event)?);
        Some(NamedSeat { section, row, number: seat_number, ticket_type: None })
    };
    let seats: Vec<_> = ids.iter().filter_map(label).collect();
    if seats.is_empty() { problem } else { problem.with("seats", json!(seats)) }
}

/// Gives the first seats of the cart their ticket types.
fn set_types(cart: &mut Cart, seats: Vec<NamedSeat>) {
    for (place, seat) in seats.into_iter().enumerate() {
        if let Some(name) = seat.ticket_type {
            let size = api_app::orders::buyers::cart_size(cart);
            cart.types.resize(size as usize, String::new());
            cart.types[place] = name;
        }
    }
}

impl NewHold {
    /// Refuses a key that was used for another hold. Libraries differ in whether they send fields that say nothing.
    fn refuse_reused_key(&self, call: &Call) -> Result<(), Problem> {
        let mut body = json!(self);
        if let Some(fields) = body.as_object_mut() {
            let defaults = [Value::Null, json!(false), json!([])];
            fields.retain(|_, value| !defaults.contains(value));
        }
        call.app.recent_requests.check_value(&call.request, &body)
    }

    async fn validate(
        self,
        call: &Call,
        event: EventId,
        layout: &Layout,
    ) -> Result<CheckedCart, Problem> {
        let seats = self.seats.unwrap_or_default();
        let ids = [ids_of(&seats, event, layout)?, self.seat_ids.unwrap_or_default()].concat();
        let areas: Vec<_> = self
            .areas
            .into_iter()
            .flatten()
            .map(|it| it.validate(event, layout))
            .collect::<Result<_, _>>()?;
        if ids.is_empty() && areas.is_empty() && self.best_available.is_none() {
            return Err(Problem::new(
                ErrorCode::NoSeats,
                "one of seats, seatIds, bestAvailable and areas is required",
            ));
        }
        let ids = (!ids.is_empty()).then_some(ids.as_slice());
        let mut cart =
            parse_cart(&call.app, event, ids, None, self.best_available, Some(&areas)).await?;
        set_types(&mut cart, seats);
        Ok(CheckedCart {
            cart,
            access_code: self.access_code,
            buyer: self.buyer.map(NewBuyer::validate).transpose()?,
            facts: ShopOrder {
                customer: self.customer,
                reference: self.reference,
                metadata: self.metadata,
            },
            shares_reference: self.shares_reference.unwrap_or_default(),
        })
    }
}

/// Hold seats for a customer of your shop.
///
/// Holds all places or none. The event's limits per user, its pause and its waiting room apply to the customer. Prices
/// and the hold's time are the event's. Pay with `POST /bookings/{bookingId}/attempts`.
///
/// The Idempotency-Key belongs to the customer, so it outlasts a change of API key. A repeat shows the booking as it is
/// now, so check its `status`. Its JSON may differ in spacing, escapes, the order of members, and fields that are null.
#[utoipa::path(post, path = "/events/{eventId}/holds", tag = "shops", request_body = NewHold,
    responses((status = 201, description = "The hold", body = BookingView),
        (status = 403, description = "not-allowed, access-code-unknown, queue-pass-needed, order-refused"),
        (status = 404, description = "event-not-found: also if it is a draft, or another organisation's"),
        (status = 409, description = "already-exists: the order `bookingId` has the reference; seat-taken, not-enough-seats, \
            not-together, sale-not-open, sale-paused, sale-closed, booking-limit-reached, limit-exceeded, \
            order-limit-exceeded, held-limit-exceeded, too-many-lapsed-holds, ticket-type-limit, ticket-type-expired, \
            capacity-reached, single-seat-left, seat-kept, quota-kept, channel-full, channel-closed, access-code-used-up, \
            waitlist-first"),
        (status = 422, description = "invalid, seat-unknown, seat-of-another-event, seat-repeated, no-seats, \
            area-unknown, ticket-type-unknown, too-many-seats, idempotency-key-reused")))]
pub(crate) async fn create(
    call: Call,
    (shop, event): (Shop, Arc<Event>),
    body: Json<NewHold>,
) -> Result<Response, Problem> {
    body.value.refuse_reused_key(&call)?;

    let layout = call.app.layout_of(&event).await?;
    let labelled = |problem| with_labels(problem, event.id, &layout);
    let order = body.value.validate(&call, event.id, &layout).await.map_err(labelled)?;
    let held = holds::hold(&call, shop, &event, order).await.map_err(labelled)?;
    let view = build_view(&call.app, &call.caller, &held).await?;
    Ok(reply::created(held.at, &view, &format!("/bookings/{}", held.value.id)))
}

/// Get an order by your shop's reference.
///
/// Returns the latest hold that was made with it. If several dates share it, returns the first that has not ended
/// unpaid, and names the others in `sharesReferenceWith`. If the desk has moved it to another date, follow `movedTo`.
#[utoipa::path(get, path = "/organisations/{organisationId}/orders/{reference}", tag = "shops",
    params(("organisationId" = String, Path, description = "The id, or `me` for the API key's organisation"),
        ("customer" = Option<String>, Query, description = "Refuses the order of any other customer with 404")),
    responses((status = 200, description = "The order, with the codes of its tickets", body = BookingView),
        (status = 404, description = "organisation-not-found, booking-not-found")))]
pub(crate) async fn find(
    call: Call,
    shop: Shop,
    Item(reference): Item,
    query: Query,
) -> Result<Response, Problem> {
    let named = query.restriction("customer")?;
    let ReferencedOrder { booking, customer, other_dates } =
        references::look_up(&call.app, shop, &reference).await?;
    if named.is_some_and(|named| named != customer) {
        return Err(Problem::booking_not_found());
    }

    let mut view = build_view(&call.app, &shop.act_for(&customer)?, &booking).await?;
    view.shares_reference_with = other_dates.iter().map(ToString::to_string).collect();
    Ok(reply::json_at(StatusCode::OK, booking.at, &view))
}
