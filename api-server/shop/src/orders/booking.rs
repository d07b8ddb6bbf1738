//! Handlers for a booking's forms.

use api_app::app::App;
use api_app::orders::holds;
use api_base::problem::Problem;
use api_base::time;
use axum::response::Response;
use rowlock_proto::ErrorCode;

use crate::checkout::cart::Cart;
use crate::checkout::{shown, ticket_types};
use crate::layout::feedback::Part;
use crate::orders::extractors::BookingForm;
use crate::selection::reservation::has_lapsed;
use crate::session::flash::Flash;
use crate::session::redirects::{redirect, safe_next_path};

pub(crate) async fn set_ticket_types(app: App, order: BookingForm) -> Response {
    if let Some(refusal) = order.refuse_if_stale(&shown::places(&order.booking)) {
        return refusal;
    }
    let types = order.form_data.get_all("type");
    let set = ticket_types::set(&order.call(&app), &order.booking, &types).await;
    // Without scripts, Enter in the field for a code presses this form's button. The code must not get lost.
    if set.is_ok() && !order.form_data.get("code").is_empty() {
        return order.show(Flash::success(""));
    }
    order.respond(Part::Tickets, set)
}

pub(crate) async fn release(app: App, order: BookingForm) -> Response {
    if let Some(refusal) = order.refuse_if_stale(&shown::places(&order.booking)) {
        return refusal;
    }
    // A date that has lapsed is only taken out of the checkout. A season ticket may still hold its other dates.
    let has_ended = has_lapsed(&order.booking) && order.ledger.season.is_none();
    let call = order.call(&app);
    if !has_ended && let Err(error) = holds::release(&call, &order.booking).await {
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
    let mut visitor = order.form_data.visitor.clone();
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
                Err(problem) => return Err(problem),
                Ok(hold) if visitor.held.iter().any(|held| held.booking == id) => {
                    visitor.note_hold(&hold.value, time::now(hold.at));
                }
                Ok(_) => {}
            }
        }
        Ok(())
    };
    let mut response = order.respond(Part::Tickets, Box::pin(extended).await);
    visitor.store_holds(&mut response);
    response
}
