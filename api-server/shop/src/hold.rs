//! Holds the places that a visitor has selected on an event's page.

use api_app::app::App;
use api_app::auth::orders;
use api_app::http::Path;
use api_app::{buyers, find};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_routes::seat_ids::SEATS_MAX;
use axum::extract::State;
use axum::response::Response;
use rowlock_proto::ErrorCode;

use crate::event::render;
use crate::redirects::{redirect, redirect_to_sign_in};
use crate::selection::Selection;
use crate::template::Notice;
use crate::ticket_types;
use crate::visitor::SubmittedForm;

/// Holds the selection and redirects to the checkout.
pub(crate) async fn submit(
    State(app): State<App>,
    Path(id): Path<String>,
    form_data: SubmittedForm,
) -> Result<Response, Problem> {
    let (visitor, nonce) = (&form_data.visitor, form_data.get("nonce"));
    let event = find::event_id(&id)?;
    let (selection, checked) = Selection::of_form(&form_data, event);
    if let Some(section) = form_data.find("to") {
        // The visitor is switching sections, and keeps the selection.
        let section = Some(section.to_owned()).filter(|section| !section.is_empty());
        return Ok(redirect(&Selection { section, ..selection }.path(event)));
    }
    let count = selection.places().take(SEATS_MAX + 1).count();
    if checked.is_ok()
        && selection.types.is_empty()
        && (1..=SEATS_MAX).contains(&count)
        && let Some(page) =
            ticket_types::prompt(&app, visitor, &id, (&selection, nonce), None).await?
    {
        return Ok(page);
    }
    let held = match (checked, &visitor.caller) {
        (Err(problem), _) => Err(problem),
        (Ok(()), None)
            if buyers::rules(&app, event).await?.accounts_only
                || !form_data.get("account").is_empty() =>
        {
            return Ok(redirect_to_sign_in(&selection.path_to_hold(&app, visitor, event, nonce)));
        }
        // For a guest, hold the seats first. The checkout then asks who the buyer is.
        (Ok(()), None) => selection.hold(&app, &visitor.guest(&app, nonce), event, nonce).await,
        (Ok(()), Some(caller)) => selection.hold(&app, caller, event, nonce).await,
    };
    match held {
        Ok(held) => {
            let mut response = redirect(&format!("/bookings/{}", held.value.id));
            if visitor.caller.is_none() {
                // If this form was submitted before, the hold may already have a buyer.
                let now = app.inventory.booking(held.value.id).await;
                let now = now.map_err(|error| Problem::from(error).after_side_effect())?.value;
                let email = orders::buyer_email(&now).unwrap_or_default();
                visitor.store_order_token(&mut response, &orders::token(&app, now.id, email));
            }
            Ok(response)
        }
        Err(problem)
            if matches!(
                problem.code,
                ErrorCode::TicketTypeLimit
                    | ErrorCode::TicketTypeUnknown
                    | ErrorCode::TicketTypeExpired
                    | ErrorCode::CapacityReached
            ) =>
        {
            let again = (&selection, nonce);
            match ticket_types::prompt(&app, visitor, &id, again, Some(&problem)).await? {
                Some(page) => Ok(page),
                None => render(&app, visitor, &id, &selection, Some(&Notice::from(&problem))).await,
            }
        }
        Err(problem) => {
            let text = match problem.code {
                ErrorCode::SeatTaken => {
                    t!("Someone was quicker, and gave the seats back: try again.")
                }
                ErrorCode::NoSeats => t!("Choose at least one seat."),
                ErrorCode::NotAllowed => t!("Confirm your email address first."),
                ErrorCode::QueuePassNeeded => t!("It is not your turn, or not any more."),
                ErrorCode::SingleSeatLeft => {
                    t!("Please don't leave a single empty seat: try the seat next to it.")
                }
                ErrorCode::SeatKept | ErrorCode::QuotaKept => {
                    t!("These seats are reserved for people with an access code.")
                }
                _ => "",
            };
            let mut notice = Notice::from(&problem);
            if !text.is_empty() {
                text.clone_into(&mut notice.text);
            }
            render(&app, visitor, &id, &selection, Some(&notice)).await
        }
    }
}
