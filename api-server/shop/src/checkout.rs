//! The forms of the checkout: where the tickets go, and the payment methods that are offered.

use api_app::app::App;
use api_app::auth::orders;
use api_base::i18n::{t, translate};
use api_base::money;
use api_base::query::encode;
use api_payments::provider::CardForm;
use maud::{Markup, html};
use rowlock_client::types::Booking;

use crate::visitor::Visitor;
use crate::{cards, frame};

/// All ways to pay the booking, each as a form.
pub(crate) fn ways(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    cards: Option<&CardForm>,
) -> Markup {
    html! {
        @if let Some(email) = orders::buyer_email(booking) {
            p { (t!("Your tickets go to ")) strong { (email) } "." }
        }
        @if booking.total == 0 {
            (free(visitor, booking))
        } @else {
            @if let Some(cards) = cards { (cards::pay_form(visitor, booking, cards)) }
            (choice(app, visitor, booking, cards.is_some()))
        }
    }
}

fn free(visitor: &Visitor, booking: &Booking) -> Markup {
    html! {
        form.pay.stack method="post" action={ "/bookings/" (booking.id) "/pay" } {
            (frame::form_token(visitor))
            (frame::nonce())
            button.main type="submit" { (t!("Get the free tickets")) }
        }
    }
}

/// Methods for which no card is entered here.
fn choice(app: &App, visitor: &Visitor, booking: &Booking, takes_cards: bool) -> Markup {
    let takes = |method: &str| app.provider.can_charge(method, booking.total, &booking.currency);
    let (offered, refused): (Vec<_>, Vec<_>) =
        app.provider.offered_methods().iter().partition(|(method, _)| takes(method));
    let price = money::display(booking.total, &booking.currency);
    let why = html! {
        @for (method, name) in &refused {
            @let least = app.provider.minimum_charge(method, &booking.currency);
            p {
                @if booking.total < least {
                    (t!("{0} takes {1} or more.", name, money::display(least, &booking.currency)))
                } @else {
                    (t!("{0} can't take exactly {1}.", name, price))
                }
            }
        }
        @if offered.is_empty() && refused.is_empty() && !takes_cards {
            p.error {
                (t!("This shop can't take {0} online. Nothing was charged: please tell the organiser.", price))
            }
        }
    };
    let alone = if let [alone] = offered[..] { Some(alone) } else { None };
    if offered.is_empty() {
        return why;
    }
    html! {
        (why)
        form.pay.stack method="post" action={ "/bookings/" (booking.id) "/pay" } {
            (frame::form_token(visitor))
            (frame::nonce())
            @if let Some((method, _)) = alone {
                input type="hidden" name="method" value=(method);
            } @else {
                fieldset {
                    legend { (t!("Pay with")) }
                    div.stack.tight {
                        @for (place, (method, name)) in offered.iter().enumerate() {
                            label.choice {
                                input type="radio" name="method" value=(method) required checked[place == 0];
                                (translate(name))
                            }
                        }
                    }
                }
            }
            button.main type="submit" {
                @match alone {
                    Some((_, name)) => (t!("Pay {0} with {1}", price, name)),
                    None => (t!("Pay {0}", price)),
                }
            }
        }
    }
}

/// Asks where the tickets go. A visitor who has signed in meanwhile only has to confirm.
pub(crate) async fn introduction(app: &App, visitor: &Visitor, booking: &Booking) -> Markup {
    let user = match &visitor.account {
        Some(account) => app.inventory.user(account.user).await.ok().map(|found| found.value.user),
        None => None,
    };
    let (name, email) = user.map_or_else(Default::default, |user| {
        (format!("{} {}", user.first_name, user.last_name).trim().to_owned(), user.email)
    });
    let here = encode(&format!("/bookings/{}", booking.id));
    html! {
        form.stack method="post" action={ "/bookings/" (booking.id) "/buyer" } {
            (frame::form_token(visitor))
            h2 { (t!("Where do your tickets go?")) }
            label { (t!("Email")) input type="email" name="email" required autocomplete="email" value=(email); }
            label { (t!("Name")) (frame::optional())
                input name="name" maxlength="100" autocomplete="name" value=(name); }
            button.main type="submit" { (t!("Continue to payment")) }
        }
        @if visitor.account.is_none() {
            p.small { (t!("You need no account. If you have one: "))
                a href={ "/sign-in?next=" (here) } { (t!("Sign in")) } }
        }
    }
}
