//! The page of an order that was paid: its tickets, its bill and its refunds.

use std::time::Duration;

use api_app::access::purchases;
use api_app::app::App;
use api_app::events::refund_rule;
use api_app::identity::caller::Caller;
use api_app::money::bill::Bill;
use api_app::money::receipts::{Subject, subjects};
use api_app::tickets::printed::Printer;
use api_app::tickets::{friends, transfer_rule};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use api_domain::order::Order;
use api_domain::owner::buyer_email;
use api_domain::ticket::Action;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{BookingState, Event, EventState};
use tokio::time::timeout;

use crate::layout::order_summary;
use crate::layout::template::{self, Notice};
use crate::orders::history::History;
use crate::orders::season_cards;
use crate::orders::ticket_cards::{self, Card, Tickets};
use crate::session::visitor::Visitor;

/// Time for which a purchase or a refund is announced above the tickets. Later the page is opened for its codes.
const NEWS_MS: u64 = 5 * 60 * 1_000;
const OTHER_DATES_TIME_MAX: Duration = Duration::from_secs(1);

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    (order, event): (&Order, Event),
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let booking = &order.booking;
    let (title, content) = if booking.state == BookingState::Confirmed {
        let printer = Box::pin(Printer::read(app, event, booking.clone())).await?;
        (t!("Your tickets"), confirmed(app, visitor, caller, order, &printer).await?)
    } else {
        refunded(app, caller, order, &event, &Box::pin(History::read(app, caller, order)).await?)
    };
    // The tickets must show even if another date's shard does not answer.
    let dates =
        timeout(OTHER_DATES_TIME_MAX, Box::pin(other_dates(app, (visitor, caller), order))).await;
    let dates = dates.ok().flatten().unwrap_or_default();
    let content = html! { (template::optional_notice(notice)) (dates) (content) };
    Ok(template::page(visitor, Notice::status_of(notice), title, &content))
}

/// Lists the dates that were paid together. A guest's link opens only one, so the others need their own.
async fn other_dates(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    order: &Order,
) -> Option<Markup> {
    let season = Box::pin(season_cards::render(app, (visitor, caller), order)).await;
    if season.is_some() || order.ledger.season.is_some() {
        return season;
    }
    order.ledger.combined.as_ref()?;
    let mut dates = Vec::new();
    let purchase = purchases::read(app, order.id).await.ok()?;
    for it in purchase.paid_together().collect::<Vec<_>>() {
        dates.push((it.id, app.cached_event(it.event).await.ok()?));
    }
    dates.sort_by_key(|(_, event)| event.spec.date_ms);
    Some(html! {
        nav.card.stack.tight.order-dates aria-label=(t!("Dates of this order")) {
            p.strong { (t!("Dates of this order")) }
            ul.plain.stack.tight {
                @for (id, event) in dates {
                    @let words = format!("{} · {}", time::display_at_venue(event.spec.date_ms, &event.spec.time_zone), event.spec.name);
                    @if id == order.id {
                        li aria-current="page" { (words) }
                    } @else if caller.order.is_none() || visitor.order_token(id).is_some() {
                        li { a href={ "/bookings/" (id) } { (words) } }
                    } @else {
                        li.soft { (t!("{0}: the link is in your email", words)) }
                    }
                }
            }
        }
    })
}

async fn confirmed(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    order: &Order,
    printer: &Printer,
) -> Result<Markup, Problem> {
    let booking = &order.booking;
    let Printer { event, layout, .. } = printer;
    let bill = Bill::of_printer(app, printer).await;
    let context = transfer_rule::cached_context(app, order).await;
    let mut cards = Vec::new();
    for ticket in order.tickets() {
        let mut card = Card::new(app, ticket.in_context(&context), layout, booking.user);
        card.sent_to = friends::address_sent_to(app, ticket).await;
        cards.push(card);
    }
    // The codes to show at the door come first.
    cards.sort_by_key(|card| card.code.is_none());
    let actions = |card: &Card<'_>| ticket_cards::transfer_action(visitor, card);
    let has_codes = cards.iter().any(|card| card.code.is_some());
    let is_desk = caller.order.is_some() && order.owner.is_changed_at_desk(order);
    let history = Box::pin(History::read(app, caller, order)).await?;
    let can_return = order.tickets().any(|it| it.allows(Action::Return));
    let path = format!("/bookings/{}", booking.id);
    let tickets = Tickets { app, printer, cards: &cards, path: &path };
    let changed_ms =
        booking.extras.refunds.iter().map(|it| it.decided_ms).fold(booking.confirmed_ms, u64::max);
    let is_news = !order.context.now().has_reached(changed_ms.saturating_add(NEWS_MS));
    Ok(html! {
        div.paid {
            div.stack {
                h1 { (t!("Your tickets")) }
                @if is_news && booking.extras.refunds.is_empty() {
                    p.notice role="status" { (t!("Thank you. Your order is confirmed.")) }
                }
                @if is_news { (history.notice) }
                (tickets.render(visitor, actions))
            }
            div.stack {
                (tickets.directions())
                section.card.stack {
                    h2 { (t!("Order {0}", booking.id.reference())) }
                    @if !is_news { (history.notice) }
                    @if let Some(email) = buyer_email(booking).filter(|_| has_codes) {
                        p.small.soft { (t!("We have also sent your tickets to {0}.", email)) }
                    }
                    (order_summary::render_bill(booking, layout, &bill))
                    (receipt_links(app, order, event))
                }
                @if !is_desk {
                    section.card.stack {
                        h2 { @if can_return { (t!("Can't come?")) } @else { (t!("Refunds")) } }
                        p { (refund_rule::text(booking, event)) }
                        @if can_return { a.button href={ (path) "/return" } { (t!("Return tickets")) } }
                    }
                }
                p.line.small {
                    @if has_codes { a href={ (path) "/new-codes" } { (t!("Get new codes")) } }
                    (data_link(caller))
                }
            }
        }
    })
}

/// Returns the title and the content for an order that has no tickets any more.
fn refunded(
    app: &App,
    caller: &Caller,
    booking: &Order,
    event: &Event,
    history: &History,
) -> (&'static str, Markup) {
    let is_cancelled = event.state == EventState::Cancelled;
    let (title, text) = if booking.state == BookingState::RefundDue {
        (t!("Refunded"), t!("Your payment arrived too late, and will be refunded."))
    } else if history.ends_with_move {
        (t!("Moved"), t!("The tickets of this order were replaced, and no longer work."))
    } else if is_cancelled {
        (t!("Cancelled"), t!("This event was cancelled, and your tickets were refunded."))
    } else {
        (t!("Refunded"), t!("All tickets of this order were returned, and no longer work."))
    };
    let content = html! {
        (history.notice)
        p { (text) }
        @if !is_cancelled {
            a.button href={ "/events/" (event.id) } { (t!("Back to the event")) }
        } @else if booking.state == BookingState::Refunded {
            a.button href={ "/bookings/" (booking.id) "/visit.ics" } { (t!("Update your calendar")) }
        }
        (receipt_links(app, booking, event))
        @if caller.order.is_some() { p.small { (data_link(caller)) } }
    };
    (title, template::card(&event.spec.name, &content))
}

/// Links to the receipt and the credit notes, if there are any.
fn receipt_links(app: &App, booking: &Order, event: &Event) -> Markup {
    let text = |subject| match subject {
        Subject::Sale => t!("Receipt (PDF)"),
        Subject::Payment(_) => t!("Receipt for the difference (PDF)"),
        Subject::Refund(_) => t!("Credit note (PDF)"),
    };
    let subjects = subjects(app, booking, &booking.ledger, event);
    html! {
        @if !subjects.is_empty() {
            p.line {
                @for subject in subjects {
                    a href={ "/bookings/" (booking.id) "/" (subject.pdf_path()) } { (text(subject)) }
                }
                @if booking.ledger.combined.is_some() {
                    a href={ "/bookings/" (booking.id) "/statement.pdf" } { (t!("Statement for all dates (PDF)")) }
                }
            }
        }
    }
}

/// Links to a guest's data. That of other buyers is on the account's page.
fn data_link(caller: &Caller) -> Markup {
    html! {
        @if let Some(order) = caller.order { a href={ "/bookings/" (order) "/data" } { (t!("Your data")) } }
    }
}
