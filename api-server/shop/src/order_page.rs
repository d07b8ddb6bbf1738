//! The page of an order that was paid: its tickets, its bill and its refunds.

use api_app::app::App;
use api_app::auth::orders;
use api_app::http::Caller;
use api_app::layout::Layout;
use api_app::receipts::{Subject, subjects};
use api_app::seller::Seller;
use api_app::{bill, find};
use api_base::i18n::t;
use api_base::places::places;
use api_base::problem::Problem;
use api_base::ticket_days::DaysByType;
use api_routes::tickets::ticket_views;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::buyers::Order;
use rowlock_client::types::{Booking, BookingState, Event, EventState};

use crate::template::{self, Notice};
use crate::visitor::Visitor;
use crate::{order_summary, returns};

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    order: &Order,
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let booking = &order.booking;
    let event = app.inventory.event(booking.event).await?.value;
    let layout = find::layout_of(app, booking.event).await?;
    let fees = bill::load_fees_for_bill(&app.inventory, booking).await;
    let seller = Seller::of(app, &event).await;
    let days = DaysByType::read(&app.inventory, booking).await?.of(places(booking));
    let head = order_summary::render_heading(&event, &days, seller.as_ref());
    let bill = order_summary::render_bill(booking, &layout, &fees);
    let receipts = || receipt_links(app, booking, &event);
    let (title, content) = match booking.state {
        BookingState::Confirmed => {
            let is_desk = caller.order.is_some() && orders::is_changed_at_desk(order);
            let returns =
                (!is_desk).then(|| returns::return_form(visitor, booking, &event, &layout));
            let content = html! {
                (render_tickets(app, booking, &layout, &head))
                section.card.narrow.stack {
                    h2 { (t!("Your booking")) }
                    (bill)
                    (returns::refund_lines(booking))
                    div.line { (receipts()) }
                }
                @if let Some(returns) = returns { (returns) }
            };
            (t!("Your tickets"), content)
        }
        BookingState::RefundDue => {
            let text = t!("The payment came too late and is given back.");
            (t!("Refunded"), ended_card(text, &event))
        }
        BookingState::Refunded if event.state == EventState::Cancelled => {
            (t!("Cancelled"), cancelled_card(booking, &event, &receipts()))
        }
        _ => {
            let content = html! {
                (ended_card(t!("These tickets were refunded."), &event))
                div.line.narrow { (receipts()) }
            };
            (t!("Refunded"), content)
        }
    };
    let content = html! {
        (template::optional_notice(notice))
        (content)
        @if booking.state.was_paid() {
            p.line.narrow.small {
                @if booking.state == BookingState::Confirmed {
                    a href={ "/bookings/" (booking.id) "/new-codes" } { (t!("Get new codes")) }
                }
                @if caller.order.is_some() {
                    a href={ "/bookings/" (booking.id) "/data" } { (t!("Your data")) }
                }
            }
        }
    };
    let mut page = template::page(visitor, Notice::status_of(notice), title, &content);
    visitor.update_hold_cookie(&mut page, booking);
    Ok(page)
}

/// Links to the receipt and the credit notes, if there are any.
fn receipt_links(app: &App, booking: &Booking, event: &Event) -> Markup {
    let text = |subject| match subject {
        Subject::Sale => t!("Receipt (PDF)"),
        Subject::Payment(_) => t!("Receipt for the difference (PDF)"),
        Subject::Refund(_) => t!("Credit note (PDF)"),
    };
    html! {
        @for subject in subjects(app, booking, event) {
            a.button href={ "/bookings/" (booking.id) "/" (subject.pdf_path()) } { (text(subject)) }
        }
    }
}

fn render_tickets(app: &App, booking: &Booking, layout: &Layout, head: &Markup) -> Markup {
    let path = format!("/bookings/{}", booking.id);
    let views = ticket_views(app, booking, layout);
    html! {
        section.card.narrow.stack {
            h1 { (t!("Your tickets")) }
            p {
                (t!("Thank you. Booking ")) strong.nowrap { (booking.id.reference()) } (t!(" is confirmed."))
                @if let Some(email) = orders::buyer_email(booking) {
                    " " (t!("The tickets are on their way to {0}, too.", email))
                }
            }
            (head)
            @if views.iter().any(|view| view.qr_code.is_some()) {
                p.notice { (t!("Show these codes at the door, on your phone or on paper.")) }
            }
            div.line {
                a.button href={ (path) "/tickets.pdf" } { (t!("Print (PDF)")) }
                a.button href={ (path) "/tickets.pdf?paper=phone" } { (t!("Phone (PDF)")) }
                a.button href={ (path) "/visit.ics" } { (t!("Add to calendar")) }
            }
        }
        ul.plain.tickets {
            @for view in &views {
                li.ticket {
                    @if let Some(code) = &view.qr_code {
                        img src=(code) alt=(t!("Code of the ticket for {0}", view.seat.display_text())) width="220" height="220";
                    }
                    div {
                        @if view.test { p.test { "TEST" } }
                        p.strong { (view.seat.section) }
                        @if !view.seat.row.is_empty() {
                            p { (t!("Row {0} · Seat {1}", view.seat.row, view.seat.seat_number)) }
                        }
                        @if view.qr_code.is_some() {
                            p { a href={ "/tickets/" (view.ticket_id) } { (t!("View ticket")) } }
                        } @else {
                            p { (t!("You passed this ticket on.")) }
                        }
                    }
                }
            }
        }
    }
}

fn cancelled_card(booking: &Booking, event: &Event, receipts: &Markup) -> Markup {
    let content = html! {
        p { (t!("This event was cancelled, and your tickets were refunded.")) }
        div.line {
            a.button href={ "/bookings/" (booking.id) "/visit.ics" } { (t!("Update your calendar")) }
            (receipts)
        }
    };
    template::card(&event.spec.name, &content)
}

fn ended_card(text: &str, event: &Event) -> Markup {
    let content = html! {
        p { (text) }
        p { a.button.main href={ "/events/" (event.id) } { (t!("Choose other seats")) } }
    };
    template::card(&event.spec.name, &content)
}
