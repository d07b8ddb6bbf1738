//! The page that asks for each place's ticket type (adult, child, carer), if the event has several.
//! It comes before the hold, or after a waitlist offer is accepted.

use api_app::app::App;
use api_app::http::{Caller, Path};
use api_app::layout::Layout;
use api_app::{access, find};
use api_base::i18n::t;
use api_base::places::{AreaId, PlaceKind, places};
use api_base::problem::Problem;
use api_base::ticket_days::{TicketDays, remove_expired_types};
use api_base::{money, time};
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::key;
use rowlock_client::terms::{EventTerms, TicketType};
use rowlock_client::types::{Booking, BookingState, Cart, Event, EventId, ExchangeOrder};
use rowlock_proto::SeatId;

use crate::extractors::{BookingForm, IdentifiedVisitor};
use crate::order_summary::{self, place_label};
use crate::redirects::redirect;
use crate::selection::Selection;
use crate::template::{self, Notice};
use crate::visitor::Visitor;

/// Renders the page, or returns `None` if there is nothing to choose.
pub(crate) async fn prompt(
    app: &App,
    visitor: &Visitor,
    id: &str,
    (selection, nonce): (&Selection, &str),
    refused: Option<&Problem>,
) -> Result<Option<Response>, Problem> {
    let event = access::visible_event(app, id, visitor.caller.as_ref()).await?.value;
    let Some(terms) = terms_with_choice(app, event.id).await? else { return Ok(None) };
    let layout = app.layouts.get(&app.inventory, event.id.slot(), event.spec.map).await?;
    let notice = refused.map(Notice::from);
    let card = html! {
        div.stack.tight {
            h2 { a.quiet href=(selection.path(event.id)) { (event.spec.name) } }
            p.strong { (time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)) }
        }
        (render_conditions(&terms))
        form.stack method="post" action={ "/events/" (event.id) "/hold" } {
            (template::form_token_field(visitor))
            input type="hidden" name="nonce" value=(nonce);
            (hidden_fields(&event, selection))
            @for (index, kind) in selection.places().enumerate() {
                label {
                    (place_label(&layout, kind))
                    @let selected_type = selection.types.get(index).map(String::as_str);
                    (type_select(&event, &terms, &layout, kind, selected_type.filter(|it| terms.tickets_left(it) != Some(0))))
                }
            }
            button.main type="submit" { (t!("Go to checkout")) }
        }
    };
    let content = html! {
        (template::optional_notice(notice.as_ref()))
        (template::card(t!("Who are the tickets for?"), &card))
    };
    let status = Notice::status_of(notice.as_ref());
    Ok(Some(template::page(visitor, status, &event.spec.name, &content)))
}

/// Returns the event's terms without the ticket types whose days are over, or `None` if it has no types to choose from.
async fn terms_with_choice(app: &App, event: EventId) -> Result<Option<EventTerms>, Problem> {
    let found = app.inventory.terms(event, 0, 0).await?;
    let (mut terms, now_ms) = (found.value, found.at.log_time_ms.max(time::now_ms()));
    let has_several = terms.ticket_types.len() > 1;
    remove_expired_types(&mut terms, now_ms);
    Ok((has_several && !terms.ticket_types.is_empty()).then_some(terms))
}

/// Returns the path to redirect to after a waitlist offer is accepted. The offer's places have the
/// default ticket type, so the visitor may still have to choose.
pub(crate) async fn path_after_offer(app: &App, event: EventId, booking: &Booking) -> String {
    // If the ticket types can't be read, the checkout continues with the default type.
    let has_choice = terms_with_choice(app, event).await.is_ok_and(|terms| terms.is_some());
    let end = if has_choice { "/ticket-types" } else { "" };
    format!("/bookings/{}{end}", booking.id)
}

/// Asks for the ticket types of held places.
pub(crate) async fn show(
    State(app): State<App>,
    Path(id): Path<String>,
    identified: IdentifiedVisitor,
) -> Result<Response, Problem> {
    page_for_hold(&app, &identified.visitor, &identified.caller, &id, None).await
}

async fn page_for_hold(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    id: &str,
    refused: Option<&Problem>,
) -> Result<Response, Problem> {
    let booking = access::own_booking(app, id, caller).await?.value;
    let path = format!("/bookings/{}", booking.id);
    let terms = terms_with_choice(app, booking.event).await?;
    let Some(terms) = terms.filter(|_| booking.state == BookingState::Held) else {
        return Ok(redirect(&path));
    };
    let event = app.inventory.event(booking.event).await?.value;
    let layout = find::layout_of(app, booking.event).await?;
    let notice = refused.map(Notice::from);
    let card = html! {
        (order_summary::render_heading(&event, &TicketDays::default(), None))
        (render_conditions(&terms))
        form.stack method="post" action={ (path) "/ticket-types" } {
            (template::form_token_field(visitor))
            @for place in places(&booking) {
                label {
                    (place_label(&layout, place.kind))
                    (type_select(&event, &terms, &layout, place.kind, Some(place.ticket_type)))
                }
            }
            button.main type="submit" { (t!("Go to checkout")) }
        }
    };
    let content = html! {
        (template::optional_notice(notice.as_ref()))
        (template::card(t!("Who are the tickets for?"), &card))
    };
    let status = Notice::status_of(notice.as_ref());
    Ok(template::page(visitor, status, &event.spec.name, &content))
}

/// Changes the ticket types by exchanging each place for the same place with the new type.
pub(crate) async fn set(State(app): State<App>, order: BookingForm) -> Result<Response, Problem> {
    let BookingForm { booking, caller, form_data } = &order;
    let types = form_data.get_all("type");
    if places(booking).map(|place| place.ticket_type).eq(types.iter()) {
        return Ok(redirect(&order.path()));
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
        Ok(_) => Ok(redirect(&order.path())),
        Err(error) => {
            let (problem, id) = (Problem::of_booking(error, booking), booking.id.to_string());
            let page = page_for_hold(&app, &form_data.visitor, caller, &id, Some(&problem)).await;
            page.or(Err(problem))
        }
    }
}

fn render_conditions(terms: &EventTerms) -> Markup {
    let types = terms.ticket_types.iter().map(|(it, _)| it);
    let described: Vec<_> =
        types.map(|it| (it, condition_text(it))).filter(|(_, it)| !it.is_empty()).collect();
    html! {
        @if !described.is_empty() {
            ul { @for (it, condition) in described { li { strong { (it.name) } ": " (condition) } } }
        }
    }
}

fn condition_text(it: &TicketType) -> String {
    let max = match it.per_booking_max {
        0 => String::new(),
        max => t!("{0} at most", max),
    };
    let companion = if it.companion { t!("one for each wheelchair place") } else { "" };
    let parts = [it.condition.as_str(), &max, companion];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
}

/// Renders the selection as hidden fields, so that it is submitted with the ticket types.
fn hidden_fields(event: &Event, selection: &Selection) -> Markup {
    html! {
        @if let Some(section) = &selection.section { input type="hidden" name="section" value=(section); }
        input type="hidden" name="code" value=(selection.code);
        @for &seat in &selection.seats {
            input type="hidden" name="seat" value=(SeatId::new(event.id, seat));
        }
        @for &(area, count) in &selection.areas {
            input type="hidden" name=(AreaId::new(event.id, area)) value=(count);
        }
    }
}

/// Renders a drop-down of ticket types and prices. A sold-out type is disabled unless it is already
/// selected.
fn type_select(
    event: &Event,
    terms: &EventTerms,
    layout: &Layout,
    kind: PlaceKind,
    selected_type: Option<&str>,
) -> Markup {
    let category = layout.category_of(kind).and_then(|it| usize::try_from(it).ok()).unwrap_or(0);
    html! {
        select name="type" {
            @for (it, prices) in &terms.ticket_types {
                @let price = prices.get(category).copied().unwrap_or(0);
                @let is_selected = selected_type == Some(it.name.as_str());
                @let is_sold_out = !is_selected && terms.tickets_left(&it.name) == Some(0);
                option value=(it.name) selected[is_selected] disabled[is_sold_out] {
                    (it.name) " · " (money::display(price, &event.spec.currency))
                    @if is_sold_out { " · " (t!("Sold out")) }
                }
            }
        }
    }
}
