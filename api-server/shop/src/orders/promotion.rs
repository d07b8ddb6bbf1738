//! Applies or removes the promotion code of a checkout, on each of its dates.

use api_app::access::find;
use api_app::app::App;
use api_app::orders::holds;
use api_app::terms::codes::normalise;
use api_base::i18n::t;
use api_base::problem::Problem;
use axum::response::Response;
use rowlock_client::types::Booking;
use rowlock_proto::ErrorCode;

use crate::checkout::cart::Cart;
use crate::checkout::date_notes::DateNotes;
use crate::checkout::promotion::REFUSED_FIELD;
use crate::checkout::shown;
use crate::layout::feedback::{self, Part};
use crate::orders::extractors::BookingForm;
use crate::session::flash::Flash;

/// Applies the form's `code`. A form without that field removes the code that it names, or else all codes.
pub(crate) async fn submit(app: App, order: BookingForm) -> Response {
    let changed = Box::pin(change(&app, &order)).await;
    changed.unwrap_or_else(|problem| refuse(&order, feedback::of_change(&problem).flash()))
}

fn refuse(order: &BookingForm, mut flash: Flash) -> Response {
    // After an outage, the code may well be valid.
    if flash.status().is_client_error() {
        flash = flash.with(REFUSED_FIELD, order.form_data.get("code"));
    }
    order.show(flash.in_part(Part::Promotion))
}

async fn change(app: &App, order: &BookingForm) -> Result<Response, Problem> {
    let BookingForm { booking: lead, caller, form_data, .. } = order;
    let typed = form_data.find("code");
    if typed == Some("") {
        return Ok(order.show_done(Flash::success("")));
    }

    let event = find::event_unless_known(app, lead, order.event.as_deref()).await?;
    let buyer = (&form_data.visitor, caller);
    let cart = Box::pin(Cart::of_page(app, buyer, (lead, &event), None)).await?;
    let mut dates = vec![(order.call(app), lead, &event)];
    dates.extend(cart.0.iter().map(|date| (order.call_for(app, date), &date.hold, &date.event)));

    // A form that is sent twice finds its own change, which does not make its page out of date.
    let has_code =
        |hold: &Booking, code: &str| normalise(&hold.extras.promotion) == normalise(code);
    let was_applied = typed.is_some_and(|code| dates.iter().any(|date| has_code(date.1, code)));
    let is_to_change = |hold: &Booking| match (typed, form_data.find("remove")) {
        (Some(_), _) => hold.extras.promotion.is_empty(),
        (None, Some(code)) => has_code(hold, code),
        (None, None) => !hold.extras.promotion.is_empty(),
    };
    dates.retain(|date| is_to_change(date.1));
    let is_repeat = was_applied || (typed.is_none() && dates.is_empty());
    if !is_repeat {
        if let Some(refusal) = order.refuse_if_stale(&shown::promotions(lead, &cart)) {
            return Ok(refusal);
        }
        if dates.is_empty() {
            return Err(Problem::invalid(
                "your order has a code already: remove it to use another",
            ));
        }
    }

    let mut refusals = Vec::new();
    for (call, hold, event) in &dates {
        if let Err(problem) = Box::pin(holds::set_promotion(call, hold, typed.unwrap_or(""))).await
        {
            refusals.push((*event, problem));
        }
    }
    if refusals.is_empty() {
        return Ok(order.show_done(Flash::success("")));
    }

    let is_unknown = |problem: &Problem| problem.code == ErrorCode::PromotionUnknown;
    let fits_no_date = refusals.len() == dates.len() && !was_applied;
    if fits_no_date && (cart.0.is_empty() || refusals.iter().all(|refusal| is_unknown(&refusal.1)))
    {
        return Err(refusals.swap_remove(0).1);
    }

    let mut notes = DateNotes::default();
    for (event, problem) in &refusals {
        if is_unknown(problem) {
            notes.add(event, t!("That code is for other dates."));
        } else {
            notes.add(event, &feedback::of_change(problem).text);
        }
    }
    Ok(if fits_no_date {
        refuse(order, Flash::new(refusals[0].1.status(), &notes.text()))
    } else {
        order.show_done(Flash::success(&notes.text()).in_part(Part::Promotion))
    })
}
