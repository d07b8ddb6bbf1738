//! Card payments. Card numbers never reach the shop: the card form and the 3-D Secure challenge run
//! in the provider's iframes.
//!
//! ```text
//!   card --iframe--> provider --pm_… id--> our form --> payment fence: create, attach, confirm
//!                                                         '--3-D Secure--> bank's iframe --> our form again,
//!                                                                                            to get the result
//! ```

use api_base::i18n::t;
use api_base::money;
use api_http::exchange::CONTENT_SECURITY_POLICY;
use api_payments::provider::CardForm;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Booking, Event};

use crate::checkout::cart::Cart;
use crate::checkout::shown;
use crate::layout::template;
use crate::session::flash::Flash;
use crate::session::visitor::Visitor;
use crate::web;

/// Loads the provider's script and then ours, which depends on it. Both are deferred.
fn script_tags(cards: &CardForm) -> Markup {
    html! {
        script src=(cards.script_url) defer {}
        script type="module" src=(web::Links::current().to("shop/cards.js")) {}
        noscript {
            p.notice { (t!("Cards are entered in a form of the payment provider's, which needs scripts.")) }
        }
    }
}

/// Renders the place of the provider's fields, for the payment's form.
pub(crate) fn fields(cards: &CardForm) -> Markup {
    html! {
        div #card data-card-key=(cards.key) {}
        p.error #card-error role="alert" {}
        (script_tags(cards))
    }
}

/// Renders the button that pays by card. The script enables it.
pub(crate) fn button(total: u64, currency: &str, cards: &CardForm) -> Markup {
    html! {
        button.main type="submit" disabled data-amount=(cards.amount)
            data-currency=(currency.to_ascii_lowercase()) data-capture=(cards.capture) {
            (t!("Pay {0}", money::display(total, currency)))
        }
    }
}

/// Renders the page that hosts the 3-D Secure challenge.
pub(crate) fn challenge_page(
    visitor: &Visitor,
    flash: &Flash,
    (booking, event, cart): (&Booking, &Event, &Cart),
    cards: &CardForm,
) -> Response {
    let title = t!("One more step");
    let content = html! {
        p { (t!("Your bank asks you to confirm the payment. Your seats stay reserved meanwhile.")) }
        form method="post" action={ "/bookings/" (booking.id) "/pay" }
            data-card-key=(cards.key) data-secret=(flash.get("secret")) {
            (template::form_token_field(visitor))
            (shown::order(booking, event))
            (cart.fields())
            // Submitting this form repeats the same payment request, which returns the payment's outcome.
            input type="hidden" name="nonce" value=(flash.get("nonce"));
            input type="hidden" name="method" value=(flash.get("method"));
            p.error #card-error role="alert" {}
            button type="submit" { (t!("I have answered")) }
        }
        (script_tags(cards))
    };
    let page = template::page(visitor, StatusCode::OK, title, &template::card(title, &content));
    with_content_security_policy(page, cards)
}

/// Extends the page's content security policy with the sources that the provider's form needs.
pub(crate) fn with_content_security_policy(mut page: Response, cards: &CardForm) -> Response {
    if let Ok(policy) =
        HeaderValue::from_str(&format!("{CONTENT_SECURITY_POLICY}; {}", cards.policy))
    {
        page.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    page
}
