//! The cart of a booking request: seats by id, best-available seats, and standing places.

use api_app::app::App;
use api_app::orders::buyers::cart_size;
use api_app::places::{PlaceCount, SEATS_MAX, parse_seat_ids};
use api_base::problem::Problem;
use rowlock_client::types::{Cart, EventId};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::places::areas::{self, AreaRequest, ticket_types_per_place};
use crate::places::best_available::BestAvailable;

/// Validates the requested places and returns them as a cart.
pub(crate) async fn parse_cart(
    app: &App,
    event: EventId,
    seat_ids: Option<&[String]>,
    ticket_types: Option<&[String]>,
    best: Option<BestAvailable>,
    areas: Option<&[AreaRequest]>,
) -> Result<Cart, Problem> {
    let mut cart = Cart::default();
    if let Some(ids) = seat_ids {
        cart.seats = parse_seat_ids(event, ids)?;
    } else if best.is_none() && areas.is_none() {
        let detail = "at least one of seatIds, bestAvailable and areas is required";
        return Err(Problem::new(ErrorCode::Malformed, detail));
    }
    let seats = PlaceCount::of_seats(&cart.seats);
    let mut types = ticket_types_per_place("ticketTypes", ticket_types, seats)?;
    if let Some(best) = best {
        let (best, part_types) = Box::pin(best.validate(app, event)).await?;
        cart.best = Some(best);
        types.extend(part_types);
    }
    for (area, count, part_types) in areas::parse_requests(event, areas.unwrap_or_default())? {
        cart.areas.push((area, count));
        types.extend(part_types);
    }
    if types.iter().any(|name| !name.is_empty()) {
        cart.types = types;
    }
    match cart_size(&cart) as usize {
        0 => Err(Problem::new(ErrorCode::NoSeats, "areas is empty")),
        count if count > SEATS_MAX => {
            let detail =
                format!("{count} places are requested; a booking can have at most {SEATS_MAX}");
            let problem = Problem::new(ErrorCode::TooManySeats, detail);
            Err(problem.with("maxSeats", json!(SEATS_MAX)))
        }
        _ => Ok(cart),
    }
}
