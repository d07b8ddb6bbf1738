//! Paying by card, without the card's number ever reaching this shop: the form is the provider's own, in the
//! provider's frame, and so is the question of the customer's bank.
//!
//! ```text
//!   card --frame--> provider --its name, pm_…--> form of ours --> the fence: create, attach, confirm
//!                                                                   '--asks--> frame of the bank --> the same
//!                                                                              form again: how did it end?
//! ```

use api_app::layers::CONTENT_SECURITY_POLICY;
use api_base::i18n::t;
use api_base::money;
use api_payments::provider::{Action, CardForm};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::Booking;

use crate::visitor::{Sent, Visitor};
use crate::{frame, web};

/// Loads the provider's script, then ours, which uses it. Both run once the page is complete.
fn scripts(cards: &CardForm) -> Markup {
    html! {
        script src=(cards.script_url) defer {}
        script type="module" src=(web::Links::current().to("shop/cards.js")) {}
        noscript {
            p.notice { (t!("Cards are entered in a form of the payment provider's, which needs scripts.")) }
        }
    }
}

/// The form in which a card is entered, beside other methods.
pub(crate) fn pay_form(visitor: &Visitor, booking: &Booking, cards: &CardForm) -> Markup {
    html! {
        form.pay.stack method="post" action={ "/bookings/" (booking.id) "/pay" }
            data-card-key=(cards.key) data-amount=(cards.amount)
            data-currency=(booking.currency.to_ascii_lowercase()) data-capture=(cards.capture) {
            (frame::form_token(visitor))
            (frame::nonce())
            input type="hidden" name="method" value="";
            div #card {}
            p.error role="alert" {}
            button.main type="submit" disabled {
                (t!("Pay {0}", money::display(booking.total, &booking.currency)))
            }
        }
        (scripts(cards))
    }
}

/// The page on which the customer's bank asks its question.
pub(crate) fn question(
    sent: &Sent,
    booking: &Booking,
    action: &Action,
    cards: &CardForm,
) -> Response {
    let title = t!("One more step");
    let content = html! {
        p { (t!("Your bank asks you to confirm the payment. Your seats are kept meanwhile.")) }
        form method="post" action={ "/bookings/" (booking.id) "/pay" }
            data-card-key=(cards.key) data-secret=(action.client_secret.reveal()) {
            (frame::form_token(&sent.visitor))
            // Sends the same payment again, to learn how it ended.
            input type="hidden" name="nonce" value=(sent.get("nonce"));
            input type="hidden" name="method" value=(sent.get("method"));
            p.error role="alert" {}
            button type="submit" { (t!("I have answered")) }
        }
        (scripts(cards))
    };
    let page = frame::page(&sent.visitor, StatusCode::OK, title, &frame::card(title, &content));
    with_policy(page, cards)
}

/// The page may load what the provider's form needs, and nothing else besides our own.
pub(crate) fn with_policy(mut page: Response, cards: &CardForm) -> Response {
    if let Ok(policy) =
        HeaderValue::from_str(&format!("{CONTENT_SECURITY_POLICY}; {}", cards.policy))
    {
        page.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    page
}
