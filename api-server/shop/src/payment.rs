//! Paying on a booking's page: takes the form, and redirects to the customer's bank.

use api_app::app::App;
use api_app::auth::orders;
use api_app::buyers;
use api_app::http::IdempotencyKey;
use api_app::payment::pay::{self, Paid, Payment};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_payments::provider::Action;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;
use rowlock_client::types::Booking;

use crate::extractors::BookingForm;
use crate::redirects::redirect;
use crate::visitor::Visitor;
use crate::{card_form, template};

pub(crate) async fn pay(State(app): State<App>, order: BookingForm) -> Result<Response, Problem> {
    let BookingForm { booking, caller, form_data } = &order;
    if caller.order.is_some() && orders::buyer_email(booking).is_none() {
        let problem = Problem::invalid("say first where your tickets go");
        return order.respond(&app, Err::<(), _>(problem)).await;
    }
    if let Err(problem) = buyers::before_purchase(&app, caller, booking).await {
        return order.respond(&app, Err::<(), _>(problem)).await;
    }
    let (booking, method) = (booking.id, form_data.get("method").to_owned());
    let key = IdempotencyKey(Some(format!("page-{}-{method}", form_data.get("nonce"))));
    let request = key.request(&caller.subject, &format!("POST /bookings/{booking}/payment"));
    let (user, fingerprint) = (caller.user, [0; 32]);
    let payment = Payment { booking, user, method, amount: None, request, fingerprint };
    match pay::pay(&app, payment).await {
        Ok(Paid::Action { booking, action }) => {
            let booking = &booking.value;
            let cards = app.provider.card_form(booking.total, &booking.currency);
            Ok(match cards.filter(|_| action.redirect_url.is_empty()) {
                Some(cards) => card_form::challenge_page(form_data, booking, &action, &cards),
                None => redirect_to_bank(&form_data.visitor, booking, &action),
            })
        }
        done => order.respond(&app, done).await,
    }
}

/// Sends the customer to their bank. An external URL gets a link instead of a redirect, because the
/// content security policy restricts forms to our own pages.
fn redirect_to_bank(visitor: &Visitor, booking: &Booking, action: &Action) -> Response {
    if action.redirect_url.starts_with('/') {
        return redirect(&action.redirect_url);
    }
    let content = html! {
        p { (t!("You still have to confirm the payment. Your seats are kept meanwhile.")) }
        @if action.redirect_url.is_empty() {
            p { (t!("Confirm the payment in your bank's app, then come back to this booking.")) }
        } @else {
            p { a.button.main href=(action.redirect_url) rel="noreferrer" { (t!("Confirm the payment")) } }
        }
        p { a href={ "/bookings/" (booking.id) } { (t!("Back to the booking")) } }
    };
    let title = t!("One more step");
    template::page(visitor, StatusCode::OK, title, &template::card(title, &content))
}
