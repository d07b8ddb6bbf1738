//! Handlers for a booking's forms.

use api_app::app::App;
use api_app::orders::holds;
use api_app::terms::codes::normalise;
use api_base::problem::Problem;
use axum::response::Response;
use rowlock_proto::ErrorCode;

use crate::checkout::cart::Cart;
use crate::checkout::{buyer, shown, ticket_types};
use crate::layout::feedback::Part;
use crate::orders::extractors::BookingForm;
use crate::session::redirects::{redirect, safe_next_path};

/// Applies the promotion code from the form. An empty code removes the hold's promotion.
pub(crate) async fn set_promotion(app: App, order: BookingForm) -> Response {
    let is_repeat =
        normalise(order.form_data.get("code")) == normalise(&order.booking.extras.promotion);
    if !is_repeat && let Some(refusal) = order.refuse_if_stale(&shown::promotion(&order.booking)) {
        return refusal;
    }
    let set =
        holds::set_promotion(&order.call(&app), &order.booking, order.form_data.get("code")).await;
    order.respond(Part::Promotion, set)
}

pub(crate) async fn set_ticket_types(app: App, order: BookingForm) -> Response {
    if let Some(refusal) = order.refuse_if_stale(&shown::places(&order.booking)) {
        return refusal;
    }
    let types = order.form_data.get_all("type");
    let set = ticket_types::set(&order.call(&app), &order.booking, &types).await;
    order.respond(Part::Tickets, set)
}

/// Stores the buyer's details without paying.
pub(crate) async fn set_buyer(app: App, order: BookingForm) -> Response {
    let BookingForm { booking, caller, form_data, .. } = &order;
    let saved = buyer::save(&app, caller, booking, form_data).await;
    let Ok(changed) = &saved else { return order.respond(Part::Buyer, saved) };
    let booking = changed.as_ref().map_or(booking, |it| &it.value);
    let mut response = redirect(&order.path());
    buyer::store_token(&app, (&form_data.visitor, caller), booking, &mut response);
    response
}

pub(crate) async fn release(app: App, order: BookingForm) -> Response {
    if let Some(refusal) = order.refuse_if_stale(&shown::places(&order.booking)) {
        return refusal;
    }
    let call = order.call(&app);
    if let Err(error) = holds::release(&call, &order.booking).await {
        return order.respond::<()>(Part::Page, Err(Problem::of_booking(error, &order.booking)));
    }
    let BookingForm { booking, mut form_data, .. } = order;
    let event = format!("/events/{}", booking.event);
    let mut response = redirect(form_data.find("next").map_or(&event, safe_next_path));
    form_data.visitor.held.retain(|it| it.booking != booking.id);
    form_data.visitor.store_holds(&mut response);
    response
}

pub(crate) async fn extend(app: App, order: BookingForm) -> Response {
    let extended = async {
        let cart = Cart::of_form(&app, &order.form_data, (&order.booking, &order.caller))
            .await?
            .unwrap_or_default();
        let others = cart.0.iter().map(|it| (it.hold.id, order.call_for(&app, it)));
        for (id, call) in
            Vec::from_iter([(order.booking.id, order.call(&app))].into_iter().chain(others))
        {
            match holds::extend(&call, id).await {
                // The hold is extended already, as when the button is pressed twice, so this is no error.
                Err(problem) if problem.code() == ErrorCode::HoldAlreadyExtended => {}
                extended => drop(extended?),
            }
        }
        Ok(())
    };
    order.respond(Part::Tickets, Box::pin(extended).await)
}
