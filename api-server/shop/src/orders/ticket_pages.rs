//! Pages about one ticket: it is shown to its holder, sent to a friend, and taken back.

use api_app::access::find;
use api_app::access::holding::{Holding, NamedTicket};
use api_app::app::Call;
use api_app::identity::caller::Caller;
use api_app::orders::one_date::transfers;
use api_app::tickets::printed::Printer;
use api_app::tickets::{downloads, transfer_rule};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::ticket_days::TicketDays;
use api_domain::ticket::{Action, Ticket};
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;
use rowlock_client::types::Booking;
use rowlock_proto::ErrorCode;

use crate::layout::order_summary;
use crate::layout::shown::Shown;
use crate::layout::template::{self, Notice};
use crate::orders::ticket_audience::With;
use crate::orders::ticket_cards::{self, Card, Tickets};
use crate::session::flash::Flash;
use crate::session::redirects::redirect;
use crate::session::visitor::{SubmittedForm, Visitor};

/// Returns the page with the caller's tickets of an order. Only its buyer can open the order's own page.
fn tickets_path(caller: &Caller, booking: &Booking) -> String {
    if booking.user == caller.user {
        format!("/bookings/{}", booking.id)
    } else {
        "/bookings".to_owned()
    }
}

/// Shows a ticket, and after it the others of its order that the visitor holds.
pub(crate) async fn show(
    call: Call,
    With(mut visitor, named): With<Visitor, NamedTicket>,
) -> Result<Response, Problem> {
    if let Some(friend) = transfers::friend_of(&call.app, &named).await? {
        return sent_page(&call, visitor, &named, friend.address.as_deref()).await;
    }
    let ticket = downloads::to_show(&call.app, &named).await?.id();
    let Holding { order: ref booking, holder, .. } = named.holding;
    let app = call.app;
    let event = find::event_unless_known(&app, booking, named.holding.event.as_deref()).await?;
    let printer = &Box::pin(Printer::read(&app, event, booking.booking.clone())).await?;
    let Printer { layout, brand, .. } = printer;
    visitor.brand = brand.clone();
    let mut held: Vec<_> = booking.tickets_of(holder).collect();
    held.sort_by_key(|it| it.id() != ticket);
    let context = transfer_rule::cached_context(&app, booking).await;
    let card = |ticket| Card::new(&app, Ticket::in_context(ticket, &context), layout, holder);
    let cards: Vec<_> = held.into_iter().map(card).collect();
    let actions = |card: &Card<'_>| ticket_cards::transfer_action(&visitor, card);
    let path = format!("/bookings/{}", booking.id);
    let tickets = Tickets { app: &app, printer, cards: &cards, path: &path };
    let content = html! {
        div.paid {
            div.stack {
                h1 { (t!("Your tickets")) }
                (tickets.render(&visitor, actions))
            }
            div.stack {
                (tickets.directions())
                p.small { a href={ (path) "/new-codes" } { (t!("Get new codes")) } }
            }
        }
    };
    Ok(template::page(&visitor, StatusCode::OK, t!("Your tickets"), &content))
}

pub(crate) async fn send_form(
    call: Call,
    With(visitor, named): With<Visitor, NamedTicket>,
) -> Result<Response, Problem> {
    if let Some(friend) = transfers::friend_of(&call.app, &named).await? {
        return sent_page(&call, visitor, &named, friend.address.as_deref()).await;
    }
    send_page(&call, visitor, &named).await
}

async fn send_page(
    Call { app, caller, .. }: &Call,
    mut visitor: Visitor,
    named: &NamedTicket,
) -> Result<Response, Problem> {
    let ticket @ Ticket { booking, place, .. } = named.ticket_for(Action::Send)?;
    let event = app.cached_event(booking.event).await?;
    visitor.brand = app.brand(event.spec.organisation).await;
    let layout = find::layout_for(app, booking).await?;
    let days = TicketDays::of([ticket]);
    let context = transfer_rule::cached_context(app, &named.holding.order).await;
    let title = t!("Send to a friend");
    let card = html! {
        div.about-ticket {
            p.strong { (event.spec.name) }
            p { (days.display_at_venue(&event)) }
            p { (order_summary::place_label(&layout, place.kind)) }
        }
        @if ticket.in_context(&context).allows(Action::Transfer) {
            form.stack method="post" action={ "/tickets/" (named.id) "/send" } {
                (template::form_token_field(&visitor))
                (template::nonce_field())
                label { (t!("Your friend's email address"))
                    input type="email" name="email" required autocomplete="off" value=[visitor.entered("email")]; }
                p { (t!("Your friend gets the ticket by email, with a new code, and needs no account. Your own code stops working.")) }
                button.main type="submit" { (t!("Send ticket")) }
                p.small.soft { (t!("You can take it back until it is used, unless your friend has an account here.")) }
            }
        } @else {
            p { (t!("The organiser does not allow tickets for this event to be sent to others.")) }
        }
        p { a href=(tickets_path(caller, booking)) { (t!("Back to your tickets")) } }
    };
    Ok(template::page(&visitor, StatusCode::OK, title, &template::card(title, &card)))
}

pub(crate) async fn send(
    call: Call,
    With(form_data, named): With<SubmittedForm, NamedTicket>,
) -> Result<Response, Problem> {
    let (order, page) = (&named.holding.order, format!("/tickets/{}/send", named.id));
    let event = call.app.cached_event(order.event).await?;
    Ok(match Box::pin(transfers::send(&call, &named, form_data.get("email"))).await {
        Ok(sent) if sent.value.can_take_back => redirect(&page),
        // The sender can no longer open the ticket's pages.
        Ok(sent) => {
            let sent =
                t!("We have sent your ticket for {0} to {1}.", event.spec.name, sent.value.address);
            let text =
                [&sent, t!("It has a new code. The one that you had no longer works.")].join("\n");
            Flash::success(&text).on_own_page(
                t!("Ticket sent"),
                t!("Back to your tickets"),
                &tickets_path(&call.caller, order),
            )
        }
        Err(problem) if problem.code() == ErrorCode::TicketNotFound => {
            Shown::refusal().at(&tickets_path(&call.caller, order))
        }
        Err(problem) => Notice::from(&problem).flash().keeping(&form_data, &["email"]).at(&page),
    })
}

async fn sent_page(
    Call { app, caller, .. }: &Call,
    mut visitor: Visitor,
    named: &NamedTicket,
    address: Option<&str>,
) -> Result<Response, Problem> {
    let booking = &named.holding.order;
    let event = app.cached_event(booking.event).await?;
    visitor.brand = app.brand(event.spec.organisation).await;
    let title = t!("Ticket sent");
    let card = html! {
        @if let Some(address) = address {
            p.notice role="status" { (t!("We have sent your ticket for {0} to {1}.", event.spec.name, address)) }
        }
        p { (t!("It has a new code. The one that you had no longer works.")) }
        a.button.main href=(tickets_path(caller, booking)) { (t!("Back to your tickets")) }
        (ticket_cards::take_back_form(&visitor, &named.ticket()?))
    };
    Ok(template::page(&visitor, StatusCode::OK, title, &template::card(title, &card)))
}

pub(crate) async fn take_back(
    call: Call,
    With(form_data, named): With<SubmittedForm, NamedTicket>,
) -> Result<Response, Problem> {
    let order = &named.holding.order;
    let page = if order.user == call.caller.user {
        tickets_path(&call.caller, order)
    } else {
        format!("/tickets/{}", named.id)
    };
    // The ticket may have been taken back, and sent to another friend.
    let ticket = named.ticket()?;
    if ticket.holder() != call.caller.user
        && Shown::of(&ticket.place.version()).differs_from(&form_data)
    {
        return Ok(Shown::refusal().at(&page));
    }
    Box::pin(transfers::take_back(&call, &named)).await?;
    Ok(redirect(&page))
}
