//! The pages of a return: the buyer chooses tickets, is told the sum, and confirms.

use api_app::access::{self, find, load};
use api_app::app::App;
use api_app::events::refund_rule;
use api_app::money::refunds::quote;
use api_app::orders::one_date::refunds;
use api_app::places::SEATS_MAX;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::{money, time};
use api_domain::owner::Owner;
use api_domain::places::places;
use api_domain::ticket::{Action, Ticket};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::Booking;

use crate::layout::order_summary::place_label;
use crate::layout::template::{self, Notice};
use crate::orders::extractors::{BookingForm, OwnOrder};
use crate::session::flash::Flash;
use crate::session::redirects::redirect;
use crate::session::visitor::{SubmittedForm, Visitor};

/// Returns the numbers of the ticked places. Refuses an empty list, which the cluster would take to mean all places.
fn chosen_places(form_data: &SubmittedForm) -> Result<Vec<u32>, Problem> {
    let named = form_data.get_all("place");
    let numbers = named.iter().map(|place| place.parse().ok()).collect::<Option<Vec<u32>>>();
    let numbers = numbers.filter(|numbers| !numbers.is_empty());
    numbers.ok_or_else(|| Problem::invalid("choose the tickets that you want to return"))
}

fn keep_link(booking: &Booking) -> Markup {
    html! { a.button href={ "/bookings/" (booking.id) } { (t!("Keep my tickets")) } }
}

pub(crate) async fn choose(
    app: App,
    OwnOrder { order, caller, visitor }: OwnOrder,
    query: Query,
) -> Result<Response, Problem> {
    let order = order.value;
    if caller.order.is_some() && Owner::of(&order).is_changed_at_desk(&order) {
        return Ok(redirect(&format!("/bookings/{}", order.id)));
    }
    let named = query.get("places").unwrap_or("").split('.').take(SEATS_MAX);
    let numbers: Vec<u32> = named.filter_map(|it| it.parse().ok()).collect();
    if numbers.is_empty() {
        return choice_page(&app, &visitor, &order).await;
    }
    let asked = question_page(&app, &visitor, &order, &numbers).await;
    Ok(asked
        .unwrap_or_else(|problem| Notice::from(&problem).flash().at(&question_path(&order, &[]))))
}

async fn choice_page(app: &App, visitor: &Visitor, booking: &Booking) -> Result<Response, Problem> {
    let event = access::visible_event(app, &booking.event.to_string(), visitor.caller.as_ref())
        .await?
        .value;
    let layout = find::layout_for(app, booking).await?;
    let context = load::context(app, std::slice::from_ref(booking)).await?;
    let returnable = Ticket::all(booking, &context).filter(|it| it.allows(Action::Return));
    let returnable: Vec<_> = returnable.map(|it| it.place).collect();
    if returnable.is_empty() {
        return Ok(redirect(&format!("/bookings/{}", booking.id)));
    }
    if let [only] = returnable.as_slice() {
        return question_page(app, visitor, booking, &[only.number]).await;
    }
    let title = t!("Return tickets");
    let card = html! {
        p { (refund_rule::text(booking, &event)) }
        form.stack method="post" action={ "/bookings/" (booking.id) "/return-sum" } {
            (template::form_token_field(visitor))
            fieldset {
                legend { (t!("Which tickets do you want to return?")) }
                div.stack.tight {
                    @for place in &returnable {
                        label.choice {
                            input type="checkbox" name="place" value=(place.number);
                            (place_label(&layout, place.kind))
                            @if !place.ticket_type.is_empty() { " · " (place.ticket_type) }
                        }
                    }
                }
            }
            button.main type="submit" { (t!("Show my refund")) }
            (keep_link(booking))
        }
    };
    Ok(template::page(visitor, StatusCode::OK, title, &template::card(title, &card)))
}

/// Returns the path of the page that asks about these places, or lets the buyer choose if there are none.
fn question_path(booking: &Booking, numbers: &[u32]) -> String {
    let numbers: Vec<String> = numbers.iter().map(u32::to_string).collect();
    format!("/bookings/{}/return?places={}", booking.id, numbers.join("."))
}

pub(crate) async fn ask(_: App, order: BookingForm) -> Response {
    match chosen_places(&order.form_data) {
        Ok(numbers) => redirect(&question_path(&order.booking, &numbers)),
        Err(problem) => Notice::from(&problem).flash().at(&question_path(&order.booking, &[])),
    }
}

async fn question_page(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    numbers: &[u32],
) -> Result<Response, Problem> {
    let sum = quote(app, booking, numbers).await?.value;
    let event = app.cached_event(booking.event).await?;
    let layout = find::layout_for(app, booking).await?;
    let amount = |minor: u64| money::display(minor, &booking.currency);
    let (title, button) = match numbers.len() {
        1 => (t!("Return this ticket?"), t!("Yes, return it")),
        _ => (t!("Return these tickets?"), t!("Yes, return them")),
    };
    let card = html! {
        div.about-ticket {
            p.strong { (event.spec.name) }
            p { (time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)) }
            @for place in places(booking).filter(|place| numbers.contains(&place.number)) {
                p { (place_label(&layout, place.kind)) }
            }
        }
        div.stack.tight {
            p.refund-sum { (t!("You get {0} back.", amount(sum.amount))) }
            @if sum.fee != 0 {
                p.soft { (t!("That is {0}, minus a return fee of {1}.", amount(sum.amount + sum.fee), amount(sum.fee))) }
            }
        }
        p {
            @if sum.amount != 0 { (t!("The money goes back the way you paid.")) " " }
            (t!("Returned tickets stop working, and this can't be undone."))
        }
        form.stack.tight method="post" action={ "/bookings/" (booking.id) "/return" } {
            (template::form_token_field(visitor))
            (template::nonce_field())
            @for number in numbers { input type="hidden" name="place" value=(number); }
            input type="hidden" name="amount" value=(sum.amount);
            button.main type="submit" { (button) }
            (keep_link(booking))
        }
    };
    Ok(template::page(visitor, StatusCode::OK, title, &template::card(title, &card)))
}

pub(crate) async fn confirm(app: App, order: BookingForm) -> Response {
    let BookingForm { booking, ledger, form_data, .. } = &order;
    let numbers = match chosen_places(form_data) {
        Ok(numbers) => numbers,
        Err(problem) => return order.show(Notice::from(&problem).flash()),
    };
    // A form that is sent twice has no quote any more, and is answered by its key below.
    if let Ok(shown) = form_data.get("amount").parse::<u64>()
        && quote(&app, booking, &numbers).await.is_ok_and(|now| now.value.amount != shown)
    {
        let text = t!("Your order has changed, and so has the refund. Please check the new sum.");
        return Flash::new(StatusCode::CONFLICT, text).at(&question_path(booking, &numbers));
    }
    let returned =
        refunds::return_places(&order.call(&app), (booking, ledger.as_ref()), &numbers).await;
    returned.map_or_else(
        |problem| order.show(Notice::from(&problem).flash()),
        |_| redirect(&order.path()),
    )
}
