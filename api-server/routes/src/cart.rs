//! Places that a booking asks for: seats by their ids, the best available, places in areas.

use api_app::app::App;
use api_base::problem::Problem;
use rowlock_client::types::{Cart, EventId};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::areas::{self, AreaRequest, named_types};
use crate::best_available::BestAvailable;
use crate::seat_ids::{SEATS_MAX, seats_of};

/// Returns the places that a request asks for, or the problem with it.
pub(crate) async fn cart_of(
    app: &App,
    event: EventId,
    seat_ids: Option<&[String]>,
    ticket_types: Option<&[String]>,
    best: Option<BestAvailable>,
    areas: Option<&[AreaRequest]>,
) -> Result<Cart, Problem> {
    let mut cart = Cart::default();
    if let Some(ids) = seat_ids {
        cart.seats = seats_of(event, ids)?;
    } else if best.is_none() && areas.is_none() {
        let what = "at least one of seatIds, bestAvailable and areas is required";
        return Err(Problem::new(ErrorCode::Malformed, what));
    }
    let seats = u32::try_from(cart.seats.len()).unwrap_or(u32::MAX);
    let mut types = named_types("ticketTypes", ticket_types, seats)?;
    if let Some(best) = best {
        let its_types = best.types();
        cart.best = Some(best.read(app, event).await?);
        types.extend(its_types?);
    }
    for (area, count, its_types) in areas::read(event, areas.unwrap_or_default())? {
        cart.areas.push((area, count));
        types.extend(its_types);
    }
    if types.iter().any(|name| !name.is_empty()) {
        cart.types = types;
    }
    let best = cart.best.as_ref().map_or(0, |best| best.quantity as usize);
    let areas: usize = cart.areas.iter().map(|(_, count)| *count as usize).sum();
    match cart.seats.len() + best + areas {
        0 => Err(Problem::new(ErrorCode::NoSeats, "areas is empty")),
        count if count > SEATS_MAX => {
            let what = format!("{count} places are requested; one booking can have {SEATS_MAX}");
            let problem = Problem::new(ErrorCode::TooManySeats, what);
            Err(problem.with("maxSeats", json!(SEATS_MAX)))
        }
        _ => Ok(cart),
    }
}
