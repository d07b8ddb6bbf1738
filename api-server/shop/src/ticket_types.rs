//! Asks for the ticket type of each place (adult, child, carer), if an event has types to choose from: before places
//! are held, or for those that the waitlist holds.

use api_app::app::App;
use api_app::http::{Caller, Path};
use api_app::layout::Layout;
use api_app::{access, find};
use api_base::i18n::t;
use api_base::places::{AreaId, PlaceKind, places};
use api_base::problem::Problem;
use api_base::{money, time};
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::key;
use rowlock_client::terms::{EventTerms, TicketType};
use rowlock_client::types::{Booking, BookingState, Cart, Event, EventId, ExchangeOrder};
use rowlock_proto::SeatId;

use crate::choice::Choice;
use crate::forms::{Known, Order};
use crate::frame::{self, Notice};
use crate::order::{self, place_words};
use crate::redirects::go_to;
use crate::visitor::Visitor;

/// Returns the page that asks. `None`: there is nothing to choose.
pub(crate) async fn ask(
    app: &App,
    visitor: &Visitor,
    id: &str,
    (choice, nonce): (&Choice, &str),
    refused: Option<&Problem>,
) -> Result<Option<Response>, Problem> {
    let event = access::visible_event(app, id, visitor.caller.as_ref()).await?.value;
    let terms = app.inventory.terms(event.id, 0, 0).await?.value;
    if terms.ticket_types.len() < 2 {
        return Ok(None);
    }
    let layout = app.layouts.get(&app.inventory, event.id.slot(), event.spec.map).await?;
    let notice = refused.map(Notice::from);
    let card = html! {
        div.stack.tight {
            h2 { a.quiet href=(choice.path(event.id)) { (event.spec.name) } }
            p.strong { (time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)) }
        }
        (conditions(&terms))
        form.stack method="post" action={ "/events/" (event.id) "/hold" } {
            (frame::form_token(visitor))
            input type="hidden" name="nonce" value=(nonce);
            (chosen(&event, choice))
            @for (index, kind) in choice.places().enumerate() {
                label {
                    (place_words(&layout, kind))
                    @let wanted = choice.types.get(index).map(String::as_str);
                    (prices(&event, &terms, &layout, kind, wanted.filter(|it| terms.tickets_left(it) != Some(0))))
                }
            }
            button.main type="submit" { (t!("Go to checkout")) }
        }
    };
    let content = html! {
        (frame::told(notice.as_ref()))
        (frame::card(t!("Who are the tickets for?"), &card))
    };
    let status = Notice::status_of(notice.as_ref());
    Ok(Some(frame::page(visitor, status, &event.spec.name, &content)))
}

/// Returns the page to go to after an offered hold was accepted. Its places all have the same ticket type, which
/// nobody has chosen.
pub(crate) async fn after_offer(app: &App, event: EventId, booking: &Booking) -> String {
    // If the ticket types can't be read, the checkout goes on with that type.
    let terms = app.inventory.terms(event, 0, 0).await;
    let asks = terms.is_ok_and(|terms| terms.value.ticket_types.len() > 1);
    let end = if asks { "/ticket-types" } else { "" };
    format!("/bookings/{}{end}", booking.id)
}

/// Asks for the ticket types of held places.
pub(crate) async fn show(
    State(app): State<App>,
    Path(id): Path<String>,
    known: Known,
) -> Result<Response, Problem> {
    of_hold(&app, &known.visitor, &known.caller, &id, None).await
}

async fn of_hold(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    id: &str,
    refused: Option<&Problem>,
) -> Result<Response, Problem> {
    let booking = access::own_booking(app, id, caller).await?.value;
    let path = format!("/bookings/{}", booking.id);
    let terms = app.inventory.terms(booking.event, 0, 0).await?.value;
    if booking.state != BookingState::Held || terms.ticket_types.len() < 2 {
        return Ok(go_to(&path));
    }
    let event = app.inventory.event(booking.event).await?.value;
    let layout = find::layout_of(app, booking.event).await?;
    let notice = refused.map(Notice::from);
    let card = html! {
        (order::head(&event, None))
        (conditions(&terms))
        form.stack method="post" action={ (path) "/ticket-types" } {
            (frame::form_token(visitor))
            @for place in places(&booking) {
                label {
                    (place_words(&layout, place.kind))
                    (prices(&event, &terms, &layout, place.kind, Some(place.ticket_type)))
                }
            }
            button.main type="submit" { (t!("Go to checkout")) }
        }
    };
    let content = html! {
        (frame::told(notice.as_ref()))
        (frame::card(t!("Who are the tickets for?"), &card))
    };
    let status = Notice::status_of(notice.as_ref());
    Ok(frame::page(visitor, status, &event.spec.name, &content))
}

/// Changes the ticket types, by exchanging the places for themselves.
pub(crate) async fn set(State(app): State<App>, order: Order) -> Result<Response, Problem> {
    let Order { booking, caller, sent } = &order;
    let types = sent.all("type");
    if places(booking).map(|place| place.ticket_type).eq(types.iter()) {
        return Ok(go_to(&order.path()));
    }
    let mut take = Cart { seats: booking.seats.clone(), types, ..Cart::default() };
    for line in &booking.extras.areas {
        match take.areas.last_mut().filter(|(area, _)| *area == line.area) {
            Some((_, count)) => *count += line.count,
            None => take.areas.push((line.area, line.count)),
        }
    }
    let change = ExchangeOrder { take, ..ExchangeOrder::default() };
    let (event, key) = (booking.event, key::request_key());
    match app.inventory.exchange_places(booking.id, event, change, caller.user, key).await {
        Ok(_) => Ok(go_to(&order.path())),
        Err(error) => {
            let (problem, id) = (Problem::of_booking(error, booking), booking.id.to_string());
            let page = of_hold(&app, &sent.visitor, caller, &id, Some(&problem)).await;
            page.or(Err(problem))
        }
    }
}

fn conditions(terms: &EventTerms) -> Markup {
    let types = terms.ticket_types.iter().map(|(it, _)| it);
    let told: Vec<_> =
        types.map(|it| (it, condition(it))).filter(|(_, it)| !it.is_empty()).collect();
    html! {
        @if !told.is_empty() {
            ul { @for (it, condition) in told { li { strong { (it.name) } ": " (condition) } } }
        }
    }
}

fn condition(it: &TicketType) -> String {
    let most = match it.per_booking_max {
        0 => String::new(),
        most => t!("{0} at most", most),
    };
    let companion = if it.companion { t!("one for each wheelchair place") } else { "" };
    let parts = [it.condition.as_str(), &most, companion];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
}

/// Returns the choice as hidden fields, so that it comes back with the ticket types.
fn chosen(event: &Event, choice: &Choice) -> Markup {
    html! {
        @if let Some(section) = &choice.section { input type="hidden" name="section" value=(section); }
        input type="hidden" name="code" value=(choice.code);
        @for &seat in &choice.seats {
            input type="hidden" name="seat" value=(SeatId::new(event.id, seat));
        }
        @for &(area, count) in &choice.areas {
            input type="hidden" name=(AreaId::new(event.id, area)) value=(count);
        }
    }
}

/// Returns the prices of a place by ticket type. A type that is sold out can only be kept.
fn prices(
    event: &Event,
    terms: &EventTerms,
    layout: &Layout,
    kind: PlaceKind,
    wanted: Option<&str>,
) -> Markup {
    let category = layout.category_of(kind).and_then(|it| usize::try_from(it).ok()).unwrap_or(0);
    html! {
        select name="type" {
            @for (it, prices) in &terms.ticket_types {
                @let price = prices.get(category).copied().unwrap_or(0);
                @let is_wanted = wanted == Some(it.name.as_str());
                @let is_out = !is_wanted && terms.tickets_left(&it.name) == Some(0);
                option value=(it.name) selected[is_wanted] disabled[is_out] {
                    (it.name) " · " (money::display(price, &event.spec.currency))
                    @if is_out { " · " (t!("Sold out")) }
                }
            }
        }
    }
}
