//! Holds the places that a visitor has selected on an event's page. The checkout asks for everything else.

use api_app::access::find;
use api_app::app::App;
use api_app::auth::orders;
use api_app::orders::buyers;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::owner::buyer_email;
use api_http::Path;
use axum::response::Response;
use rowlock_client::types::{Booking, EventId};
use rowlock_proto::ErrorCode;

use crate::layout::feedback;
use crate::selection::Selection;
use crate::selection::reservation::Reservation;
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
    let caller = visitor.caller.clone().unwrap_or_else(|| visitor.guest(app, nonce));
    let (booking, is_new) =
        reservation.replace(app, &caller, event, &form_data.request, selection).await?;
    Ok(to_checkout(app, visitor, &booking, is_new))
}

/// Redirects to the checkout of a hold, with the cookies that open it.
pub(super) fn to_checkout(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    is_new: bool,
) -> Response {
    let mut response = redirect(&format!("/bookings/{}", booking.id));
    if is_new && visitor.caller.is_none() {
        let email = buyer_email(booking).unwrap_or_default();
        visitor.store_order_token(&mut response, &orders::token(app, booking.id, email));
        visitor.note_made(app, &mut response, booking.id);
    }
    let mut visitor = visitor.clone();
    visitor.note_hold(booking, app.index.now());
    visitor.store_holds(&mut response);
    response
}
