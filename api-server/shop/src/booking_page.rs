//! Renders a booking's page by its state: checkout, tickets, or a notice that it has ended.

use api_app::app::App;
use api_app::auth::orders;
use api_app::http::Caller;
use api_app::seller::Seller;
use api_app::{access, bill, find, refund_rule};
use api_base::i18n::t;
use api_base::places::places;
use api_base::problem::Problem;
use api_base::ticket_days::DaysByType;
use api_base::time;
use api_routes::booking_view::remaining_s;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState, Event};

use crate::template::{self, Notice};
use crate::visitor::Visitor;
use crate::{card_form, checkout, order_page, order_summary};

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    id: &str,
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let found = access::own_order(app, id, caller).await?;
    let booking = &found.value.booking;
    if booking.state.was_paid() {
        return Box::pin(order_page::render(app, visitor, caller, &found.value, notice)).await;
    }
    let event = app.inventory.event(booking.event).await?.value;
    let layout = find::layout_of(app, booking.event).await?;
    let fees = bill::load_fees_for_bill(&app.inventory, booking).await;
    let seller = Seller::of(app, &event).await;
    let days = DaysByType::read(&app.inventory, booking).await?.of(places(booking));
    let head = order_summary::render_heading(&event, &days, seller.as_ref());
    let bill = order_summary::render_bill(booking, &layout, &fees);
    // A free booking needs no card, and providers reject a payment of 0.
    let cards = (booking.total != 0)
        .then(|| app.provider.card_form(booking.total, &booking.currency))
        .flatten();
    let (title, content) = match booking.state {
        BookingState::Held | BookingState::Paying | BookingState::Capturing => {
            let needs_buyer = caller.order.is_some() && orders::buyer_email(booking).is_none();
            let payment = if needs_buyer {
                checkout::buyer_form(app, visitor, booking).await
            } else {
                checkout::payment_forms(app, visitor, booking, cards.as_ref())
            };
            let order = html! {
                (head) (bill) (promotion_form(visitor, booking))
                div.stack.tight {
                    p.small.soft { (refund_rule::text(booking, &event)) }
                    @if let Some(seller) = &seller { (seller.terms()) }
                }
            };
            (t!("Checkout"), render_checkout(app, visitor, (booking, &event), (&order, &payment)))
        }
        BookingState::Released => {
            (t!("Given back"), ended_card(t!("You gave these seats back."), &event))
        }
        // Paid orders have their own page, above.
        BookingState::Expired
        | BookingState::Confirmed
        | BookingState::RefundDue
        | BookingState::Refunded => {
            let text = t!("The time for these seats is over; nothing was charged.");
            (t!("Time is over"), ended_card(text, &event))
        }
    };
    let content = html! {
        (template::optional_notice(notice))
        (content)
    };
    let mut page = template::page(visitor, Notice::status_of(notice), title, &content);
    visitor.update_hold_cookie(&mut page, booking);
    Ok(match &cards {
        Some(cards) => card_form::with_content_security_policy(page, cards),
        None => page,
    })
}

fn render_checkout(
    app: &App,
    visitor: &Visitor,
    (booking, event): (&Booking, &Event),
    (order, payment): (&Markup, &Markup),
) -> Markup {
    let left = remaining_s(booking, time::now_ms());
    let path = format!("/bookings/{}", booking.id);
    html! {
        section.card.checkout {
            div.stack {
                h1 { (t!("Checkout")) }
                p.clock {
                    (t!("Seats held for "))
                    (template::countdown(booking.expires_ms, &event.spec.time_zone, left, &path))
                    "."
                }
                (checkout::extend_form(visitor, booking))
            }
            div.stack.order { (order) }
            div.stack {
                @if app.provider.is_test() {
                    p.notice.warn.small {
                        (t!("This shop takes play money: no card is charged, and the tickets are marked TEST."))
                    }
                }
                (payment)
                form method="post" action={ (path) "/release" } {
                    (template::form_token_field(visitor))
                    button.text type="submit" { (t!("Cancel, and give up the seats")) }
                }
            }
        }
    }
}

fn promotion_form(visitor: &Visitor, booking: &Booking) -> Markup {
    let code = &booking.extras.promotion;
    html! {
        form method="post" action={ "/bookings/" (booking.id) "/promotion" } {
            (template::form_token_field(visitor))
            @if code.is_empty() {
                details {
                    summary { (t!("Do you have a promotion code?")) }
                    div.line {
                        label.grow { (t!("Promotion code"))
                            input name="code" maxlength="64" required autocomplete="off"; }
                        button type="submit" { (t!("Apply")) }
                    }
                }
            } @else {
                (t!("Promotion code")) " " strong { (code) } " · "
                button.text type="submit" { (t!("Remove")) }
            }
        }
    }
}

fn ended_card(text: &str, event: &Event) -> Markup {
    let content = html! {
        p { (text) }
        p { a.button.main href={ "/events/" (event.id) } { (t!("Choose other seats")) } }
    };
    template::card(&event.spec.name, &content)
}
