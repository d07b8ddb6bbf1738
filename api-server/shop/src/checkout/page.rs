//! The checkout: one page with the order, its ticket types, the buyer's details and the payment.
//!
//! `web/shop/checkout.js` sends the forms and buttons that are marked `data-quiet` in the background, and replaces the elements
//! that are marked `data-changes` by those of the answer. So nothing that was typed is lost.

use api_app::app::App;
use api_app::events::refund_rule;
use api_app::identity::caller::Caller;
use api_app::money::bill::Bill;
use api_app::money::payment::order_outline::check_refund_limits;
use api_app::money::payment::pay::declined_problem;
use api_app::orders::checkout::{Checkout, PaymentMethods};
use api_app::seasons::holds::SeasonTicket;
use api_base::i18n::{t, translate};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::{money, time};
use api_domain::order::{Order, remaining_s};
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingState, Event};

use crate::checkout::cart::{Cart, change_label};
use crate::checkout::{bill, buyer, card_form, lapsed, other_dates, promotion, season, shown};
use crate::layout::feedback::{self, Feedback, Part};
use crate::layout::order_summary::{self, Covers};
use crate::layout::template::{self, Notice, Page};
use crate::session::visitor::Visitor;
use crate::site::notices;

pub(crate) async fn render(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    (found, event): (&Answered<Order>, Event),
    feedback: Feedback<'_>,
) -> Result<Response, Problem> {
    let Order { booking, ledger, .. } = &found.value;
    let status = Notice::status_of(feedback.notice);
    // The buyer may come back from a bank that refused, with nothing but the booking to say so.
    let is_declined = booking.state == BookingState::Held && !booking.decline_reason.is_empty();
    let declined = (is_declined && feedback.notice.is_none())
        .then(|| feedback::of_payment(&declined_problem(&booking.decline_reason, booking)));
    let feedback = match &declined {
        Some(notice) => Feedback { notice: Some(notice), part: Part::Payment, ..feedback },
        None => feedback,
    };
    let checkout = Checkout::read(app, booking, found.at, event).await?;
    let Checkout { event, seller, .. } = &checkout;
    let ticket = Box::pin(SeasonTicket::open(app, booking)).await?;

    // Opening a renewal may have changed the price of its lead.
    let opened = ticket.as_ref().map(|it| &it.lead().booking);
    let booking =
        opened.filter(|it| (it.id, it.state) == (booking.id, booking.state)).unwrap_or(booking);

    let is_renewal = ticket.as_ref().is_some_and(|it| it.record.renewal);
    let cart = &match &ticket {
        Some(ticket) => Cart::of_season(ticket, caller),
        None => {
            Box::pin(Cart::of_page(
                app,
                (visitor, caller),
                (booking, event),
                ledger.combined.as_deref(),
            ))
            .await?
        }
    };
    let total = cart.total_with(booking);
    let order = match &ticket {
        Some(ticket) => {
            let choices = Box::pin(season::choices(app, ticket)).await?;
            let saving = Box::pin(season::saving(app, ticket)).await;
            season::order(ticket, &checkout, (choices.as_ref(), saving), feedback)
        }
        None => Box::pin(render_order(app, visitor, (booking, cart), &checkout, feedback)).await?,
    };
    let first_due = cart
        .holds()
        .fold(booking, |first, it| if it.expires_ms < first.expires_ms { it } else { first });
    let buyer_fields = buyer::fields(app, (visitor, caller), booking, feedback).await;
    let mut ways = PaymentMethods::of(app, total, &booking.currency);
    let mut starts_ms = vec![event.spec.date_ms];
    starts_ms.extend(cart.0.iter().map(|date| date.event.spec.date_ms));
    ways.offered.retain(|(method, _)| {
        check_refund_limits(app, method, &starts_ms, ticket.is_some()).is_ok()
    });
    let title = if is_renewal { t!("Renew your season ticket") } else { t!("Checkout") };
    let (path, left_s) =
        (format!("/bookings/{}", booking.id), remaining_s(first_due, checkout.now.ms()));
    let other_dates = other_dates::questions(app, visitor, booking, event, cart).await;
    // This is read after the cart, so that a hold which expires in between is in both, and not in neither.
    let lapsed_dates = match &ticket {
        Some(_) => html! {},
        None => Box::pin(lapsed::render_at_checkout(app, visitor, (booking, event))).await?,
    };
    let subscriber = booking.extras.buyer.as_deref().map_or("", |buyer| buyer.name.as_str());
    // Each of several dates has its own rule, which stands in its bill.
    let has_one_rule = ticket.is_some() || cart.0.is_empty();
    let content = html! {
        div.checkout.renewal[is_renewal] {
            @if !is_renewal { (extend_form(visitor, booking, cart)) }
            header.line.apart {
                h1 { (title) }
                @if is_renewal {
                    p {
                        @if !subscriber.is_empty() { strong { (t!("Welcome back, {0}.", subscriber)) } " " }
                        (t!("We are keeping your seats until {0}. After that, they go on sale.", time::display(booking.expires_ms, &event.spec.time_zone)))
                    }
                } @else {
                    p.clock #clock data-changes {
                        (t!("Your seats are reserved for "))
                        (template::countdown(first_due.expires_ms, &event.spec.time_zone, left_s, &path))
                    }
                }
            }
            (feedback.render(Part::Page))
            (feedback.render(Part::NewHold))
            (lapsed_dates)
            (other_dates)
            div.steps {
                (order)
                form.card.pay #pay method="post" action={ (path) "/pay" } {
                    (template::form_token_field(visitor))
                    section.stack.buyer {
                        (buyer_fields)
                        @if visitor.account.is_none() && booking.state == BookingState::Held {
                            p.small.soft { (t!("You need no account. If you have one: "))
                                a href={ "/sign-in?next=" (encode(&path)) } { (t!("Sign in")) } }
                        }
                    }
                    section.stack {
                        (payment_fields(booking, event, cart, &ways, feedback))
                        div.stack.tight {
                            @if has_one_rule { (refund_rules(booking, event, cart)) }
                            (notices::at_checkout(visitor))
                            @if let Some(seller) = seller { (seller.terms()) }
                        }
                    }
                }
                form.cancel #cancel method="post" action={ (path) "/release" } data-changes {
                    (shown::places(booking))
                    (template::form_token_field(visitor))
                    @if let Some(ticket) = &ticket {
                        (season::cancel(ticket))
                    } @else if let Some(other) = cart.holds().next() {
                        // Its button is in the order, where each other date has one too.
                        input type="hidden" name="next" value={ "/bookings/" (other.id) };
                    } @else {
                        button.text type="submit" { (t!("Cancel order")) }
                    }
                }
            }
        }
    };
    let clock = html! { (t!("Reserved")) " " strong.number data-clock { (template::clock_digits(left_s)) } };
    let page = Page::new(title).style("shop/checkout.css").script("shop/checkout.js");
    let page = if is_renewal { page } else { page.clock(clock) }.render(visitor, status, &content);
    Ok(match &ways.cards {
        Some(cards) => card_form::with_content_security_policy(page, cards),
        None => page,
    })
}

/// Renders the refund rule of an order or a season ticket. If its dates differ in that, each is named with its own.
fn refund_rules(booking: &Booking, event: &Event, cart: &Cart) -> Markup {
    let mut rules = vec![(event, refund_rule::text(booking, event))];
    rules.extend(cart.0.iter().map(|it| (&it.event, refund_rule::text(&it.hold, &it.event))));
    html! {
        @if rules.iter().all(|(_, rule)| *rule == rules[0].1) {
            p.small.soft { (rules[0].1) }
        } @else {
            @for (date, rule) in &rules {
                p.small.soft { (time::short_day(date.spec.date_ms, &date.spec.time_zone)) ": " (rule) }
            }
        }
    }
}

/// Renders each date with its bill, the earliest first, and one total.
async fn render_order(
    app: &App,
    visitor: &Visitor,
    (booking, cart): (&Booking, &Cart),
    checkout: &Checkout,
    feedback: Feedback<'_>,
) -> Result<Markup, Problem> {
    let Checkout { event, seller, layout, prices, fees, days, .. } = checkout;
    let (is_held, has_others) = (booking.state == BookingState::Held, !cart.0.is_empty());
    let has_one_venue = cart.0.iter().all(|it| it.event.spec.venue_name == event.spec.venue_name);

    // Several dates name their fees and taxes once, with the total.
    let mut own_bill = Bill::new(booking, layout, prices.clone(), fees);
    let mut included = if has_others { std::mem::take(&mut own_bill.included) } else { Vec::new() };
    let mut dates = cart.render(app, visitor, booking, !has_one_venue, &mut included).await?;

    let messages = html! { (feedback.render(Part::Tickets)) (feedback.render(Part::ChangedOrder)) };
    let codes = promotion::render(visitor, (booking, event), cart, feedback);
    let change_seats = html! { p { a href={ "/events/" (event.id) } { (t!("Change seats")) } } };
    let is_changing = feedback.part == Part::Tickets;
    let own = html! {
        @if has_others {
            (order_summary::render_date_heading(event, days, !has_one_venue))
            (messages)
            (bill::render(booking, layout, prices, &own_bill, Covers::OneDate))
            p.small.soft.refund-rule { (refund_rule::text(booking, event)) }
            div.line.apart.date-actions {
                @if is_held {
                    details #change-tickets open[is_changing] { summary { (change_label(booking)) } div.extras { (change_seats) } }
                }
                button.text type="submit" form="cancel" { (t!("Remove this date")) }
            }
        } @else {
            (order_summary::render_heading_with_poster(event, days, seller.as_ref()))
            (messages)
            (bill::render(booking, layout, prices, &own_bill, Covers::WholeOrder))
            @if is_held { div.extras { (codes) (change_seats) } }
        }
    };
    dates.push((event.spec.date_ms, own));
    dates.sort_by_key(|(starts_ms, _)| *starts_ms);

    let has_more_dates = is_held && app.index.dates_of_run(booking.event).len() > 1;
    Ok(html! {
        section.card.order.stack.several[has_others] #order data-changes
            data-types={ "/bookings/" (booking.id) "/ticket-types" } aria-label=(t!("Your order")) {
            @if has_others {
                div.total {
                    (t!("Total for {0} dates", dates.len())) span.number { (money::display(cart.total_with(booking), &booking.currency)) }
                }
                (bill::included(included, &booking.currency))
                @if is_held { div.extras { (codes) } }
            }
            @for (_, date) in &dates { div.stack.order-date { (date) } }
            @if has_more_dates { p { a href={ "/events/" (booking.event) "?add=date" } { (t!("Add another date")) } } }
            @if has_others {
                p.small.soft {
                    @if has_one_venue { (event.spec.venue_name) ", " (event.spec.city) }
                    @if let Some(seller) = seller { @if has_one_venue { " · " } (seller.name()) }
                }
            }
        }
    })
}

/// Renders the button that extends the hold. The page's script hides it until little time is left, and then announces
/// it to screen readers.
fn extend_form(visitor: &Visitor, booking: &Booking, cart: &Cart) -> Markup {
    let can_extend = cart
        .holds()
        .chain([booking])
        .any(|it| it.state == BookingState::Held && !it.extras.extended);
    html! {
        div #late role="status" data-changes {
            @if can_extend {
                form method="post" action={ "/bookings/" (booking.id) "/extend" } data-quiet {
                    (template::form_token_field(visitor))
                    (cart.fields())
                    button type="submit" { (t!("I need more time")) }
                }
            }
        }
    }
}

/// Renders the ways to pay. The form also sends the order and the total that it shows, so that no other is charged.
fn payment_fields(
    booking: &Booking,
    event: &Event,
    cart: &Cart,
    ways: &PaymentMethods,
    feedback: Feedback<'_>,
) -> Markup {
    let total = cart.total_with(booking);
    html! {
        @if total != 0 { h2 #payment data-changes { (t!("Payment")) } }
        @if ways.is_test {
            p.notice.warn.small {
                (t!("This shop takes play money: no card is charged, and the tickets are marked TEST."))
            }
        }
        @if let Some(cards) = &ways.cards { (card_form::fields(cards)) }
        div.stack #methods data-changes {
            (template::nonce_field())
            (shown::order(booking, event))
            (shown::places(booking))
            (shown::promotions(booking, cart))
            (cart.fields())
            input type="hidden" name="total" value=(money::decimal(total, &booking.currency));
            @if total == 0 {
                (feedback.render(Part::Payment))
                div.pay-bar { button.main type="submit" { (t!("Get the free tickets")) } }
            } @else {
                (methods(total, &booking.currency, ways, feedback))
            }
        }
    }
}

fn methods(total: u64, currency: &str, ways: &PaymentMethods, feedback: Feedback<'_>) -> Markup {
    let PaymentMethods { cards, offered, refused, .. } = ways;
    let price = money::display(total, currency);
    let tried = feedback.entered("method");
    let chosen = offered.iter().position(|(method, _)| tried == Some(*method)).unwrap_or(0);
    let has_list = cards.is_none() && offered.len() > 1;
    html! {
        @if has_list {
            fieldset.methods {
                legend.unseen { (t!("Pay with")) }
                @for (index, (method, name)) in offered.iter().enumerate() {
                    label {
                        input type="radio" name="method" value=(method) required checked[index == chosen];
                        (translate(name))
                    }
                }
            }
        }
        (feedback.render(Part::Payment))
        @if let Some(cards) = cards { div.pay-bar { (card_form::button(total, currency, cards)) } }
        @if has_list {
            div.pay-bar { button.main type="submit" { (t!("Pay {0}", price)) } }
        } @else {
            @for (method, name) in offered {
                div.stack.pay-bar[cards.is_none()] {
                    button.main[cards.is_none()] type="submit" name="method" value=(method) {
                        (t!("Pay {0} with {1}", price, name))
                    }
                }
            }
        }
        @for &(name, minimum) in refused {
            p {
                @if total < minimum {
                    (t!("{0} takes {1} or more.", name, money::display(minimum, currency)))
                } @else {
                    (t!("{0} can't take exactly {1}.", name, price))
                }
            }
        }
        @if offered.is_empty() && refused.is_empty() && cards.is_none() {
            p.error {
                (t!("This shop can't take {0} online. Nothing was charged: please tell the organiser.", price))
            }
        }
    }
}
