//! The checkout's forms: buyer details, payment methods, and extending the hold.

use api_app::app::App;
use api_app::auth::orders;
use api_base::i18n::{t, translate};
use api_base::money;
use api_base::query::encode;
use api_payments::provider::CardForm;
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState};

use crate::visitor::Visitor;
use crate::{card_form, template};

/// Renders a form for each way to pay the booking.
pub(crate) fn payment_forms(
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
            (free_form(visitor, booking))
        } @else {
            @if booking.state == BookingState::Held { (address_form(visitor, booking)) }
            @if let Some(cards) = cards { (card_form::pay_form(visitor, booking, cards)) }
            (other_method_forms(app, visitor, booking, cards.is_some()))
        }
    }
}

fn free_form(visitor: &Visitor, booking: &Booking) -> Markup {
    html! {
        form.pay.stack method="post" action={ "/bookings/" (booking.id) "/pay" } {
            (template::form_token_field(visitor))
            (template::nonce_field())
            button.main type="submit" { (t!("Get the free tickets")) }
        }
    }
}

/// Renders the payment methods other than the card form.
fn other_method_forms(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    takes_cards: bool,
) -> Markup {
    let can_charge =
        |method: &str| app.provider.can_charge(method, booking.total, &booking.currency);
    let (offered, refused): (Vec<_>, Vec<_>) =
        app.provider.offered_methods().iter().partition(|(method, _)| can_charge(method));
    let price = money::display(booking.total, &booking.currency);
    let explanations = html! {
        @for (method, name) in &refused {
            @let minimum = app.provider.minimum_charge(method, &booking.currency);
            p {
                @if booking.total < minimum {
                    (t!("{0} takes {1} or more.", name, money::display(minimum, &booking.currency)))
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
    let only = if let [only] = offered[..] { Some(only) } else { None };
    if offered.is_empty() {
        return explanations;
    }
    html! {
        (explanations)
        form.pay.stack method="post" action={ "/bookings/" (booking.id) "/pay" } {
            (template::form_token_field(visitor))
            (template::nonce_field())
            @if let Some((method, _)) = only {
                input type="hidden" name="method" value=(method);
            } @else {
                fieldset {
                    legend { (t!("Pay with")) }
                    div.stack.tight {
                        @for (index, (method, name)) in offered.iter().enumerate() {
                            label.choice {
                                input type="radio" name="method" value=(method) required checked[index == 0];
                                (translate(name))
                            }
                        }
                    }
                }
            }
            button.main type="submit" {
                @match only {
                    Some((_, name)) => (t!("Pay {0} with {1}", price, name)),
                    None => (t!("Pay {0}", price)),
                }
            }
        }
    }
}

/// Renders the form for the buyer's email and name, prefilled if the visitor has signed in since
/// the hold.
pub(crate) async fn buyer_form(app: &App, visitor: &Visitor, booking: &Booking) -> Markup {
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
            (template::form_token_field(visitor))
            h2 { (t!("Where do your tickets go?")) }
            label { (t!("Email")) input type="email" name="email" required autocomplete="email" value=(email); }
            label { (t!("Name")) (template::optional_marker())
                input name="name" maxlength="100" autocomplete="name" value=(name); }
            button.main type="submit" { (t!("Continue to payment")) }
        }
        @if visitor.account.is_none() {
            p.small { (t!("You need no account. If you have one: "))
                a href={ "/sign-in?next=" (here) } { (t!("Sign in")) } }
        }
    }
}

/// Renders the button that extends the hold. When little time is left, the page's script shows the
/// button and announces it to screen readers.
pub(crate) fn extend_form(visitor: &Visitor, booking: &Booking) -> Markup {
    let can_extend = booking.state == BookingState::Held && !booking.extras.extended;
    html! {
        div #late role="status" {
            @if can_extend {
                form method="post" action={ "/bookings/" (booking.id) "/extend" } {
                    (template::form_token_field(visitor))
                    button type="submit" { (t!("I need more time")) }
                }
            }
        }
    }
}

fn address_form(visitor: &Visitor, booking: &Booking) -> Markup {
    let buyer = booking.extras.buyer.as_deref().cloned().unwrap_or_default();
    let lines: Vec<&str> = std::iter::once(&*buyer.name).chain(buyer.address.lines()).collect();
    html! {
        form method="post" action={ "/bookings/" (booking.id) "/address" } {
            (template::form_token_field(visitor))
            details {
                summary {
                    @if buyer.address.is_empty() {
                        (t!("Do you need an address on the receipt?"))
                    } @else {
                        (t!("On the receipt: {0}", lines.join(", ")))
                    }
                }
                div.stack {
                    label { (t!("Name or company"))
                        input name="name" maxlength="100" required autocomplete="name" value=(buyer.name); }
                    label { (t!("Postal address"))
                        textarea name="address" maxlength="500" rows="3" autocomplete="street-address" {
                            (buyer.address)
                        }
                    }
                    button type="submit" { (t!("Save")) }
                }
            }
        }
    }
}
