//! Holds the places that a visitor has selected on an event's page. The checkout asks for everything else.

use api_app::access::find;
use api_app::app::{App, Call};
use api_app::orders::buyers;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_http::Path;
use axum::response::Response;
use rowlock_client::types::{Booking, EventId};
use rowlock_proto::ErrorCode;

use crate::checkout::carry_over;
use crate::layout::feedback::{self, Part};
use crate::selection::Selection;
use crate::selection::reservation::Reservation;
use crate::session::flash::Flash;
use crate::session::redirects::{redirect, redirect_to_sign_in};
use crate::session::visitor::{SubmittedForm, Visitor};

/// Holds the selection and redirects to the checkout.
pub(crate) async fn submit(
    app: App,
    form_data: SubmittedForm,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let event = find::event_id(&id)?;
    let (selection, checked) = Selection::of_form(&form_data, event);
    if let Some(section) = form_data.find("to") {
        // The visitor is switching sections, and keeps the selection.
        let section = Some(section.to_owned()).filter(|section| !section.is_empty());
        return Ok(redirect(&Selection { section, ..selection }.path(event)));
    }
    let held = match checked {
        Ok(()) => Box::pin(hold(&app, &form_data, event, &selection)).await,
        Err(problem) => Err(problem),
    };
    let Err(problem) = held else { return held };
    let mut notice = feedback::of_change(&problem);
    if problem.code == ErrorCode::NotAllowed {
        t!("Confirm your email address first.").clone_into(&mut notice.text);
    }
    Ok(notice.flash().at(&selection.path(event)))
}

async fn hold(
    app: &App,
    form_data: &SubmittedForm,
    event: EventId,
    selection: &Selection,
) -> Result<Response, Problem> {
    let (visitor, nonce) = (&form_data.visitor, form_data.get("nonce"));
    let reservation = Reservation::find(app, visitor, event).await;
    if visitor.caller.is_none()
        && reservation.is_empty()
        && (buyers::rules(app, event).await?.accounts_only || !form_data.get("account").is_empty())
    {
        return Ok(redirect_to_sign_in(&selection.path_to_hold(app, visitor, event, nonce)));
    }
    visitor.require_room_for(event)?;
    let caller = visitor.caller.clone().unwrap_or_else(|| visitor.guest(app, nonce));
    let request = form_data.request.clone();
    let (mut booking, is_new) =
        reservation.replace(app, &caller, event, &request, selection).await?;

    // An exchanged hold stays with its owner, who may be a guest although the visitor has signed in since.
    let owner = reservation.get().filter(|_| !is_new).map(|(_, owner)| owner.clone());
    let call = Call { app: app.clone(), caller: owner.unwrap_or(caller), request };
    let mut changes = Vec::new();
    if let Some(old) = reservation.replaced() {
        changes = Box::pin(carry_over::from_old_hold(&call, old, &mut booking)).await;
    }
    if is_new {
        Box::pin(carry_over::code_of_other_dates(&call, visitor, &mut booking)).await;
    }
    Ok(to_checkout(app, visitor, &booking, is_new, &changes))
}

/// Redirects to the checkout of a hold, with the cookies that open it. The checkout shows the sentences in `changes`.
pub(super) fn to_checkout(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    is_new: bool,
    changes: &[String],
) -> Response {
    let flash = Flash::success(&changes.join(" ")).in_part(Part::NewHold);
    let mut response = flash.unless_empty(&format!("/bookings/{}", booking.id));

    let mut visitor = visitor.clone();
    if is_new {
        visitor.note_new_hold(app, booking);
        visitor.store_new_holds(&mut response);
    } else {
        visitor.note_hold(booking, app.index.now());
        visitor.store_holds(&mut response);
    }
    response
}
