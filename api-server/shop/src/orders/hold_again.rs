//! Holds the places of lapsed holds again, with all that the buyer had chosen for them.
//!
//! The code handles these cases:
//! - One date is refused: the others are held, and the checkout names that date with the reason.
//! - The form is sent twice, or its answer is lost: its nonce makes them the same holds.
//! - Another tab has held seats for a date since: those stay as they are.

use api_app::app::{App, Call};
use api_base::problem::Problem;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::types::{Booking, BookingState};

use crate::checkout::carry_over;
use crate::checkout::date_notes::DateNotes;
use crate::checkout::lapsed::DATE_FIELD;
use crate::layout::feedback::{self, Part};
use crate::layout::shown::Shown;
use crate::orders::extractors::BookingForm;
use crate::selection::Selection;
use crate::selection::reservation::{Reservation, has_lapsed};
use crate::session::flash::Flash;
use crate::session::visitor::{ORDERS_MAX, SubmittedForm, Visitor};

pub(crate) async fn submit(app: App, order: BookingForm) -> Result<Response, Problem> {
    let form_data = &order.form_data;
    let ids = form_data.get_all(DATE_FIELD);
    let mut dates = Vec::new();
    for id in ids.iter().take(ORDERS_MAX) {
        let own = match id.parse() {
            Ok(id) => Box::pin(Reservation::own(&app, &form_data.visitor, id, None)).await,
            Err(_) => None,
        };
        let Some((old, _)) = own.filter(|(old, _)| has_lapsed(old)) else {
            return Ok(Shown::refusal().in_part(Part::NewHold).at(&order.path()));
        };
        dates.push((app.cached_event(old.event).await?, old));
    }

    let mut visitor = form_data.visitor.clone();
    let mut checkout = (order.booking.state == BookingState::Held).then_some(order.booking.id);
    let (mut notes, mut status) = (DateNotes::default(), StatusCode::OK);
    for (event, old) in &dates {
        match Box::pin(hold_again(&app, form_data, &mut visitor, old)).await {
            Ok((new, changes)) => {
                checkout.get_or_insert(new.id);
                for change in &changes {
                    notes.add(event, change);
                }
            }
            Err(problem) => {
                status = problem.status();
                notes.add(event, &feedback::of_change(&problem).text);
            }
        }
    }

    let path = format!("/bookings/{}", checkout.unwrap_or(order.booking.id));
    let mut response = Flash::new(status, &notes.text()).in_part(Part::NewHold).unless_empty(&path);
    visitor.store_new_holds(&mut response);
    Ok(response)
}

/// Returns the visitor's hold for the date of `old`, and a sentence for each thing that it could not keep.
async fn hold_again(
    app: &App,
    form_data: &SubmittedForm,
    visitor: &mut Visitor,
    old: &Booking,
) -> Result<(Booking, Vec<String>), Problem> {
    let reservation = Reservation::find(app, visitor, old.event).await;
    if let Some((newer, _)) = reservation.get() {
        return Ok((newer.clone(), Vec::new()));
    }
    visitor.require_room_for(old.event)?;

    // Each hold of a guest has a user of its own.
    let guest = || visitor.guest(app, &format!("{} {}", form_data.get("nonce"), old.id));
    let caller = visitor.account.clone().unwrap_or_else(guest);
    let call = Call { app: app.clone(), caller, request: form_data.request.for_part(old.id) };
    let selection = Selection::of_booking(old);
    let (mut new, _) =
        reservation.replace(app, &call.caller, old.event, &call.request, &selection).await?;

    let changes = Box::pin(carry_over::from_old_hold(&call, old, &mut new)).await;
    Box::pin(carry_over::code_of_other_dates(&call, &form_data.visitor, &mut new)).await;
    visitor.note_new_hold(app, &new);
    Ok((new, changes))
}
