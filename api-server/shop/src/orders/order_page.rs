//! The page of an order that was paid: its tickets, its bill and its refunds.
//!
//! The page of a season ticket's first date stands for the whole purchase, and begins with the cards. Every other page
//! begins with the tickets of its own date.

use api_app::app::App;
use api_app::events::refund_rule;
use api_app::identity::caller::Caller;
use api_app::money::bill::Bill;
use api_app::money::receipts::{Subject, subjects};
use api_app::seasons::cards::SeasonCards;
use api_app::tickets::printed::Printer;
use api_app::tickets::{friends, transfer_rule};
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_domain::movements;
use api_domain::order::Order;
use api_domain::owner::buyer_email;
use api_domain::ticket::Action;
use axum::response::Response;
use futures_util::future::join;
use maud::{Markup, html};
use rowlock_client::types::{BookingState, Event, EventState};
use tokio::time::timeout;

use crate::layout::order_summary::{self, Covers};
use crate::layout::template::{self, Notice};
use crate::orders::dates::OrderDates;
use crate::orders::history::{History, OTHER_DATES_TIME_MAX};
use crate::orders::season_cards;
use crate::orders::ticket_cards::{self, Card, Tickets};
use crate::session::visitor::Visitor;

/// Time for which a purchase or a refund is announced above the tickets. Later the page is opened for its codes.
const NEWS_MS: u64 = 5 * 60 * 1_000;

/// The parts of a page that are about its own booking. Those that don't apply are empty.
#[derive(Default)]
struct Parts {
    /// The tickets, or the reason why there are none.
    tickets: Markup,
    directions: Markup,
    sent_to: Markup,
    bill: Markup,
    receipts: Markup,
    returns: Markup,
    has_codes: bool,
}

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    (order, event): (&Order, Event),
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let dates = Box::pin(OrderDates::read(app, (visitor, caller), order));
    let history = Box::pin(History::read(app, caller, (order, &event)));
    let (dates, history) = join(timeout(OTHER_DATES_TIME_MAX, dates), history).await;
    let (dates, history) = (dates.ok().flatten(), history?);
    let covers = if dates.is_some() { Covers::OneDate } else { Covers::WholeOrder };

    let name = event.spec.name.clone();
    let has_statement =
        order.ledger.combined.is_some() && !subjects(app, order, &order.ledger, &event).is_empty();
    let is_confirmed = order.state == BookingState::Confirmed;
    let (mut title, parts) = if is_confirmed {
        let printer = Box::pin(Printer::read(app, event, order.booking.clone())).await?;
        let parts = Box::pin(confirmed(app, visitor, caller, order, &printer, covers)).await?;
        (t!("Your tickets"), parts)
    } else {
        refunded(app, order, &event, &history)
    };

    let changed_ms = order.confirmed_ms.max(history.changed_ms.unwrap_or(0));
    let is_news = !order.context.now().has_reached(changed_ms.saturating_add(NEWS_MS));
    let page = OrderPage { app, visitor, caller, order, parts, history, is_news, has_statement };
    let subscription = dates.as_ref().and_then(|it| Some((it, it.as_subscription()?)));
    let content = if let Some((dates, season)) = subscription {
        title = t!("Your season ticket");
        page.of_season(dates, season)
    } else if is_confirmed {
        page.with_tickets(dates.as_ref())
    } else {
        page.without_tickets(&name, dates.as_ref())
    };
    let content = html! { (template::optional_notice(notice)) (content) };
    Ok(template::page(visitor, Notice::status_of(notice), title, &content))
}

struct OrderPage<'a> {
    app: &'a App,
    visitor: &'a Visitor,
    caller: &'a Caller,
    order: &'a Order,
    parts: Parts,
    history: History,
    /// True if the purchase or its latest refund was a moment ago.
    is_news: bool,
    has_statement: bool,
}

impl OrderPage<'_> {
    /// Thanks the buyer for an order of a moment ago.
    fn thanks(&self) -> Markup {
        let order = self.order;
        let is_new = !order.context.now().has_reached(order.confirmed_ms.saturating_add(NEWS_MS));
        html! {
            @if is_new && order.extras.refunds.is_empty() {
                p.notice role="status" { (t!("Thank you. Your order is confirmed.")) }
            }
        }
    }

    fn of_season(&self, dates: &OrderDates, season: &SeasonCards) -> Markup {
        let Self { visitor, caller, order, parts, history, .. } = self;
        let first_date = html! {
            @if !self.is_news { (history.moves) }
            (parts.tickets)
            (parts.bill)
            (parts.receipts)
            (parts.directions)
            (parts.returns)
        };
        let cancelled = dates.render_cancelled(&order.currency);
        html! {
            div.paid.subscription {
                div.stack {
                    h1 { (season.ticket.name()) }
                    @if let Some(cancelled) = &cancelled { (cancelled) }
                    // The thanks for the order would jar beside a cancellation.
                    @if cancelled.is_none() { (self.thanks()) }
                    @if self.is_news { (history.moves) (history.refunds) }
                    (dates.render_next())
                    (season_cards::render(self.app, (*visitor, *caller), order, season))
                }
                div.stack {
                    (dates.render_list(Some(&first_date)))
                    section.card.stack {
                        h2 { (t!("Order {0}", order.id.reference())) }
                        @if !self.is_news { (history.refunds) }
                        (parts.sent_to)
                        (dates.render_bill(&order.currency))
                        (self.statement_link())
                    }
                    (self.further_links(true))
                }
            }
        }
    }

    fn with_tickets(&self, dates: Option<&OrderDates>) -> Markup {
        let Self { order, parts, history, .. } = self;
        html! {
            (self.folded_cards(dates))
            div.paid {
                div.stack {
                    h1 { (t!("Your tickets")) }
                    (self.thanks())
                    @if self.is_news { (history.moves) (history.refunds) }
                    (parts.tickets)
                }
                div.stack {
                    @if let Some(dates) = dates { (dates.render_list(None)) }
                    (parts.directions)
                    section.card.stack {
                        h2 { (t!("Order {0}", order.id.reference())) }
                        @if !self.is_news { (history.moves) (history.refunds) }
                        (parts.sent_to)
                        @if let Some(dates) = dates {
                            (dates.render_bill(&order.currency))
                            details { summary { (t!("Prices of this date")) } (parts.bill) }
                        } @else {
                            (parts.bill)
                        }
                        (parts.receipts)
                        (self.statement_link())
                    }
                    (parts.returns)
                    (self.further_links(parts.has_codes))
                }
            }
        }
    }

    fn without_tickets(&self, event_name: &str, dates: Option<&OrderDates>) -> Markup {
        let content = html! {
            (self.history.moves)
            (self.history.refunds)
            (self.parts.tickets)
            (self.parts.receipts)
            (self.statement_link())
            @if self.caller.order.is_some() { (self.further_links(false)) }
        };
        html! {
            (self.folded_cards(dates))
            (template::card(event_name, &content))
            @if let Some(dates) = dates { div.paid { (dates.render_list(None)) } }
        }
    }

    /// Renders a subscriber's cards on the page of one date, where they must not be taken for its tickets.
    fn folded_cards(&self, dates: Option<&OrderDates>) -> Markup {
        let season = dates.and_then(|it| it.season.as_ref());
        html! {
            @if let Some(season) = season.filter(|it| !it.shown_to(self.caller).is_empty()) {
                details.season {
                    summary { (t!("Your season ticket")) ": " (season.ticket.name()) }
                    div.stack { (season_cards::render(self.app, (self.visitor, self.caller), self.order, season)) }
                }
            }
        }
    }

    fn statement_link(&self) -> Markup {
        html! {
            @if self.has_statement {
                p { a href={ "/bookings/" (self.order.id) "/statement.pdf" } { (t!("Statement for all dates (PDF)")) } }
            }
        }
    }

    fn further_links(&self, has_codes: bool) -> Markup {
        html! {
            p.line.small {
                @if has_codes { a href={ "/bookings/" (self.order.id) "/new-codes" } { (t!("Get new codes")) } }
                (data_link(self.caller))
            }
        }
    }
}

async fn confirmed(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    order: &Order,
    printer: &Printer,
    covers: Covers,
) -> Result<Parts, Problem> {
    let booking = &order.booking;
    let Printer { event, layout, .. } = printer;
    let bill = Bill::of_printer(app, printer).await;
    let context = transfer_rule::cached_context(app, order).await;
    let mut cards = Vec::new();
    for ticket in order.tickets() {
        let mut card = Card::new(app, ticket.in_context(&context), layout, booking.user);
        card.sent_to = friends::sent_by_buyer(app, ticket).await;
        cards.push(card);
    }
    // The codes to show at the door come first.
    cards.sort_by_key(|card| card.code.is_none());
    let actions = |card: &Card<'_>| ticket_cards::transfer_action(visitor, card);
    let has_codes = cards.iter().any(|card| card.code.is_some());
    let is_desk = caller.order.is_some() && order.owner.is_changed_at_desk(order);
    let can_return = order.tickets().any(|it| it.allows(Action::Return));
    let path = format!("/bookings/{}", booking.id);
    let tickets = Tickets { app, printer, cards: &cards, path: &path };
    Ok(Parts {
        tickets: tickets.render(visitor, actions),
        directions: tickets.directions(),
        sent_to: html! {
            @if let Some(email) = buyer_email(booking).filter(|_| has_codes) {
                p.small.soft { (t!("We have also sent your tickets to {0}.", email)) }
            }
        },
        bill: order_summary::render_bill(booking, layout, &bill, covers),
        receipts: receipt_links(app, order, event),
        returns: html! {
            @if !is_desk {
                section.card.stack {
                    h2 { @if can_return { (t!("Can't come?")) } @else { (t!("Refunds")) } }
                    p { (refund_rule::text(booking, event)) }
                    @if can_return { a.button href={ (path) "/return" } { (t!("Return tickets")) } }
                }
            }
        },
        // New codes also end the link, with which a stranger could take back the tickets of friends.
        has_codes: has_codes || order.tickets().any(|it| it.allows(Action::Show)),
    })
}

/// Returns the title and the parts for an order that has no tickets any more.
fn refunded(app: &App, booking: &Order, event: &Event, history: &History) -> (&'static str, Parts) {
    let is_cancelled = event.state == EventState::Cancelled;
    let is_owed = movements::refunds(booking).any(|refund| refund.is_owed());
    // The order may have other dates, whose tickets still work.
    let is_whole = history.is_last_with_tickets;
    let (title, text) = if booking.state == BookingState::RefundDue {
        (t!("Refunded"), t!("Your payment arrived too late, and will be refunded."))
    } else if history.ends_with_move && is_whole {
        (t!("Moved"), t!("The tickets of this order were replaced, and no longer work."))
    } else if history.ends_with_move {
        (t!("Moved"), t!("The tickets for this date were replaced, and no longer work."))
    } else if is_cancelled && is_owed {
        (t!("Cancelled"), t!("This event was cancelled, and its tickets no longer work."))
    } else if is_cancelled {
        (t!("Cancelled"), t!("This event was cancelled, and your tickets were refunded."))
    } else if is_whole {
        (t!("Refunded"), t!("All tickets of this order were returned, and no longer work."))
    } else {
        (t!("Refunded"), t!("The tickets for this date were returned, and no longer work."))
    };
    let tickets = html! {
        p { (text) }
        @if history.valid_dates > 0 {
            p { (many!(history.valid_dates, "The tickets for {0} other date stay valid.", "The tickets for {0} other dates stay valid.")) }
        }
        @if !is_cancelled {
            a.button href={ "/events/" (event.id) } { (t!("Back to the event")) }
        } @else if booking.state == BookingState::Refunded {
            a.button href={ "/bookings/" (booking.id) "/visit.ics" } { (t!("Update your calendar")) }
        }
    };
    let receipts = receipt_links(app, booking, event);
    (title, Parts { tickets, receipts, ..Parts::default() })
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
