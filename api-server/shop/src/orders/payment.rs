//! Takes the checkout's form: stores the buyer and the ticket types, pays, and redirects to the customer's bank.
//!
//! The code handles these failures:
//! - The order has changed since the page was shown: the form carries a digest of its places, prices and date, and stops
//!   on any difference. Places and buyer are compared again once the payment has begun, when no form can change them.
//!   A free order has no such step, so the command that confirms it compares them.
//! - The form's own ticket types change the total: it carries the total that it showed, and no other is charged.
//! - A code was typed or seats were ticked, but their button was not pressed: the total lacks them, so the page asks.
//! - Another tab has paid: the buyer gets to the tickets. If that tab is still paying, for another address, this stops.
//! - A step before the payment is refused: nothing is charged, and the page keeps what was entered.
//! - The form is sent twice: its nonce makes it the same payment.
//! - The answer is lost, and with it the guest's new token, which depends on the email address: the form is accepted
//!   again with the same address, but only from the browser that made the hold. Having seen the checkout is not enough,
//!   since a website with the embed can open it too.

use api_app::access::find;
use api_app::app::App;
use api_app::auth::orders;
use api_app::money::payment::pay::{self, Paid, Payment};
use api_app::orders::buyers;
use api_app::orders::checkout::{self, PaymentMethods};
use api_base::i18n::t;
use api_base::money::Decimal;
use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::buyer_email;
use api_http::audience;
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;
use rowlock_client::Answered;
use rowlock_client::key::normal_email;
use rowlock_client::types::{Booking, BookingState};
use rowlock_proto::ErrorCode;

use crate::checkout::cart::{Cart, OtherDate};
use crate::checkout::{buyer, card_form, promotion, shown, ticket_types};
use crate::layout::feedback::{self, Part};
use crate::layout::{email_field, template};
use crate::orders::extractors::{BookingForm, OwnOrder};
use crate::session::flash::Flash;
use crate::session::redirects::{RETURN_PATH, redirect};
use crate::session::visitor::SubmittedForm;

audience! {
    /// The owner of the booking, or the guest who repeats its payment form.
    pub(crate) PayerForm: Optional, |incoming| -> Result<(App, BookingForm), Response> {
        let form_data = SubmittedForm::of_page(incoming).await?;
        let mut caller = form_data.visitor.caller.clone();
        if caller.as_ref().is_none_or(|caller| caller.order.is_none())
            && let Some(email) = form_data.find("email")
        {
            let app = &incoming.app;
            let has_made = |hold| form_data.visitor.has_made(app, hold);
            let guest = checkout::repeating_guest(app, incoming.parameter("bookingId"), email, has_made);
            caller = Box::pin(guest).await.or(caller);
        }
        BookingForm::admit(incoming, form_data, caller).await
    }
}

pub(crate) async fn pay(app: App, mut order: BookingForm) -> Response {
    let mut cart = Cart::default();
    let mut response = Box::pin(complete_and_pay(&app, &mut order, &mut cart)).await;
    for OtherDate { hold, owner, .. } in &cart.0 {
        if let Some(email) = buyer_email(hold).filter(|_| owner.order == Some(hold.id)) {
            order.form_data.visitor.replace_order_token(orders::token(&app, hold.id, email));
        }
    }
    let sender = (&order.form_data.visitor, &order.caller);
    buyer::store_token(&app, sender, &order.booking, &mut response);
    response
}

async fn complete_and_pay(app: &App, order: &mut BookingForm, cart: &mut Cart) -> Response {
    match Box::pin(Cart::of_form(app, &order.form_data, (&order.booking, &order.caller))).await {
        Ok(Some(named)) => *cart = named,
        Ok(None) => return order.show(changed_order(&order.booking)),
        failed => return order.respond(Part::Payment, failed),
    }
    match stale_form(app, order).await {
        Ok(None) => {}
        Ok(Some(flash)) => return order.show(flash),
        failed => return order.respond(Part::Payment, failed),
    }
    let mut known = None;
    if order.booking.state == BookingState::Held {
        if let Some(question) = email_field::question(&order.form_data) {
            return order
                .show(Flash::new(StatusCode::UNPROCESSABLE_ENTITY, question).in_part(Part::Buyer));
        }
        match Box::pin(complete(app, order)).await {
            Ok(saved) => known = saved,
            Err((part, problem)) => return refusal(app, order, part, problem).await,
        }
        for date in &mut cart.0 {
            let call = order.call_for(app, date);
            if let Err(problem) =
                Box::pin(checkout::share_buyer(&call, &order.booking, &mut date.hold)).await
            {
                return refusal(app, order, Part::Buyer, problem).await;
            }
        }
        if let Some(question) = unapplied_choice(&order.form_data) {
            return order.show(question);
        }
    }
    let BookingForm { booking, caller, form_data, .. } = &*order;
    let (booking, method) = (booking.id, form_data.get("method").to_owned());
    let request = form_data.request.for_choice(&method);
    let (user, amount) = (caller.user, form_data.find("total").map(Decimal::from_text));
    let shown = Some(Box::new(order.booking.clone()));
    let parts = cart.holds().cloned().collect();
    let payment = Payment {
        booking,
        parts,
        user,
        method,
        amount,
        shown,
        known,
        request,
        fingerprint: [0; 32],
    };
    match pay::pay(app, payment).await {
        Ok(Paid::Action { action, .. }) if action.redirect_url.starts_with('/') => {
            redirect(&action.redirect_url)
        }
        Ok(Paid::Action { action, .. }) => {
            let flash = Flash::success("").keeping(form_data, &["nonce", "method"]);
            let flash = flash
                .with("url", &action.redirect_url)
                .with("secret", action.client_secret.reveal());
            flash.at(&format!("{}/bank", order.path()))
        }
        Ok(Paid::Done(_)) => redirect(&order.path()),
        Err(problem) => {
            match cart.0.iter().find(|it| problem.extra("bookingId") == it.hold.id.to_string()) {
                Some(OtherDate { event, .. }) => {
                    let date = time::display_at_venue(event.spec.date_ms, &event.spec.time_zone);
                    let text = t!(
                        "Your tickets for {0} can't be paid for, so nothing was charged. {1}",
                        date,
                        feedback::of_payment(&problem).text
                    );
                    order.show(Flash::new(problem.status(), &text).in_part(Part::Payment))
                }
                None => refusal(app, order, Part::Payment, problem).await,
            }
        }
    }
}

/// Returns the question about a choice that the form has, and its total does not include. Paying does not apply it, since
/// seats that are given up can't be taken back, and codes have their own rate limit.
fn unapplied_choice(form_data: &SubmittedForm) -> Option<Flash> {
    let (part, text) = if form_data.find("drop").is_some() {
        let text = t!(
            "You haven't been charged yet, because you have ticked seats. Press “Give up the ticked seats”, or untick them. Then pay."
        );
        (Part::TickedSeats, text)
    } else if promotion::is_only_typed(form_data) {
        let text = t!(
            "You haven't been charged yet, because your code is not applied. Press “Apply”, or clear the field. Then pay."
        );
        (Part::Promotion, text)
    } else {
        return None;
    };
    Some(Flash::new(StatusCode::UNPROCESSABLE_ENTITY, text).in_part(part))
}

/// Explains a refusal. After a conflict with another tab, the words depend on what that tab has done.
async fn refusal(app: &App, order: &mut BookingForm, part: Part, problem: Problem) -> Response {
    if problem.code() == ErrorCode::BookingStateConflict
        && let Ok(now) = Box::pin(find::order(app, &order.booking.id.to_string())).await
        && now.value.state != BookingState::Released
    {
        if buyer_email(&now.value) != buyer_email(&order.booking) {
            // The token of the former address must not replace the one that the other tab has stored.
            order.booking.extras.buyer = None;
        }
        return order.show(changed_order(&now.value));
    }
    order.respond::<()>(part, Err(problem))
}

/// Returns the answer to a form that showed another order than the booking is now.
async fn stale_form(app: &App, order: &BookingForm) -> Result<Option<Flash>, Problem> {
    let BookingForm { booking, form_data, .. } = order;
    // Once a payment has begun, the form can no longer set the address.
    let fixed = buyer_email(booking).filter(|_| booking.state != BookingState::Held);
    let entered = form_data.find("email").filter(|it| !it.is_empty());
    let has_other_address =
        fixed.zip(entered).is_some_and(|(fixed, it)| normal_email(fixed) != normal_email(it));
    let event = find::event_unless_known(app, booking, order.event.as_deref()).await?;
    if !has_other_address && !shown::order(booking, &event).differs_from(form_data) {
        return Ok(None);
    }
    Ok(Some(changed_order(booking)))
}

fn changed_order(booking: &Booking) -> Flash {
    if booking.state == BookingState::Confirmed {
        return Flash::success(t!(
            "This order is already paid, as shown here. You were charged only once."
        ));
    }
    let text = if booking.state == BookingState::Held {
        t!("Your order has changed, and you haven't been charged. Check it, then pay.")
    } else {
        t!("Your order has changed since that page was shown. Please check it.")
    };
    Flash::new(StatusCode::CONFLICT, text).in_part(Part::ChangedOrder)
}

/// Applies the form's ticket types and buyer to the hold, and prepares its payment. Returns the hold as it is now, if
/// its buyer was changed.
async fn complete(
    app: &App,
    order: &mut BookingForm,
) -> Result<Option<Box<Answered<Booking>>>, (Part, Problem)> {
    let call = order.call(app);
    let BookingForm { booking, caller, form_data, .. } = order;
    let types = form_data.get_all("type");
    if !types.is_empty() {
        let set = ticket_types::set(&call, booking, &types).await;
        *booking = set.map_err(|problem| (Part::Tickets, problem))?;
    }
    let of_buyer = |problem| (Part::Buyer, problem);
    let saved = match form_data.find("email") {
        Some(_) => buyer::save(app, caller, booking, form_data).await.map_err(of_buyer)?,
        None => None,
    };
    if let Some(saved) = &saved {
        // The places stay those that were compared with the form.
        booking.extras.buyer.clone_from(&saved.value.extras.buyer);
    }
    if caller.order.is_some() && buyer_email(booking).is_none() {
        return Err(of_buyer(Problem::field("buyer.email", "is required")));
    }
    buyers::before_purchase(&call, booking).await.map_err(of_buyer)?;
    Ok(saved)
}

/// Sends the customer to their bank. An external URL gets a link instead of a redirect, because the
/// content security policy restricts forms to our own pages.
pub(crate) async fn bank(
    app: App,
    OwnOrder { order, visitor, caller }: OwnOrder,
) -> Result<Response, Problem> {
    let booking = &order.value.booking;
    let Some(flash) = visitor.flash.as_deref().filter(|_| booking.state == BookingState::Paying)
    else {
        return Ok(redirect(&format!("{RETURN_PATH}?booking={}", booking.id)));
    };
    let url = flash.get("url");
    if let Some(cards) = PaymentMethods::of(&app, order.value.amount_due(), &booking.currency)
        .cards
        .filter(|_| url.is_empty())
    {
        let event = find::event_of(&app, booking).await?;
        let cart = Box::pin(Cart::of_page(
            &app,
            (&visitor, &caller),
            (booking, &event),
            order.value.as_lead(),
        ))
        .await?;
        return Ok(card_form::challenge_page(&visitor, flash, (booking, &event, &cart), &cards));
    }
    let content = html! {
        p { (t!("You still have to confirm the payment. Your seats stay reserved meanwhile.")) }
        @if url.is_empty() {
            p { (t!("Confirm the payment in your bank's app, then come back to your order.")) }
        } @else {
            p { a.button.main href=(url) rel="noreferrer" { (t!("Confirm the payment")) } }
        }
        p { a href={ "/bookings/" (booking.id) } { (t!("Back to your order")) } }
    };
    let title = t!("One more step");
    Ok(template::page(&visitor, StatusCode::OK, title, &template::card(title, &content)))
}
