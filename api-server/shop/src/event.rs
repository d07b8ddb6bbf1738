//! An event's page: its details, its seats, and the form for placing a hold.

use api_app::app::App;
use api_app::http::Path;
use api_app::layout::Layout;
use api_app::max_age::MaxAge;
use api_app::seller::Seller;
use api_app::taxes::Taxes;
use api_app::{bill, buyers, find};
use api_base::i18n::{number, t};
use api_base::places::{AreaId, PlaceKind};
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use api_base::{events, money, place_counts, time};
use api_routes::seats;
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Event, EventId, SeatState, Seats};

use crate::order_summary::place_label;
use crate::seat_picker;
use crate::selection::Selection;
use crate::template::{self, Notice};
use crate::visitor::Visitor;
use crate::waiting_room::WaitingRoom;

pub(crate) async fn show(
    State(app): State<App>,
    visitor: Visitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    render(&app, &visitor, &id, &Selection::of_query(&query), None).await
}

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    id: &str,
    selection: &Selection,
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let id = find::event_id(id)?;
    // Read fresh seat states after a form was refused, so that the page shows the visitor why.
    let reads = MaxAge::default_for(visitor.needs_fresh_reads || notice.is_some()).reads(app, id);
    let found = seats::find(&reads, visitor.caller.as_ref()).await?;
    let seats = &found.seats.value;
    let event = &seats.event;
    let layout = app.layouts.get(&app.inventory, event.id.slot(), event.spec.map).await?;
    let room = WaitingRoom::find_open(&reads, visitor, event).await?;
    let seller = Seller::of(app, event).await;
    let terms =
        reads.read(|client| async move { client.terms_with_price_rules(id, 0, 0).await }).await;
    // If the fees and taxes can't be read, the page omits them and the sale continues.
    let notes = terms.map(|found| {
        let fees = bill::fee_note(&found.value.0.fees, &layout, &event.spec.currency);
        [fees, Taxes::of(&found.value).note(&layout)]
    });
    let notes = notes.unwrap_or_default();
    let now_ms = time::now_ms();
    let state = events::status(event, place_counts::places_left(event, now_ms), now_ms);
    // With an access code, a visitor can buy before the public sale opens and after it sells out.
    let has_presale = matches!(state, "UPCOMING" | "SOLD_OUT");
    let may_hold = (state == "ON_SALE" || (has_presale && !selection.code.is_empty()))
        && room.as_ref().is_none_or(WaitingRoom::is_admitted);
    let section = selection.section.as_deref();
    let held = visitor.held.filter(|(_, event)| *event == seats.event.id);
    let (takes_guests, requirement) = requirement_notice(app, visitor, event.id).await;
    let unavailable = unavailable_places(selection, seats, &layout);
    let content = html! {
        @if let Some((booking, _)) = held {
            p.notice.above {
                span { (t!("You hold places for this event. "))
                    a href={ "/bookings/" (booking) } { (t!("Go on to the checkout")) } }
            }
        }
        @if unavailable.is_empty() {
            (template::optional_notice(notice))
        } @else {
            (template::notice(&t!(
                "Someone was quicker. No longer free: {0}. Whatever else you chose is still chosen.",
                unavailable.join("; ")
            )))
        }
        (render_heading(event, state, seller.as_ref()))
        @if let Some(room) = &room { (room.banner(event.id)) }
        @if may_hold {
            (requirement)
            (seat_form(visitor, (seats, &layout), selection, visitor.caller.is_some() || takes_guests))
        } @else {
            @if has_presale {
                form method="get" action={ "/events/" (event.id) } {
                    @if let Some(section) = section { input type="hidden" name="section" value=(section); }
                    details {
                        summary { (t!("Do you have an access code?")) }
                        (access_code_field(""))
                        button type="submit" { (t!("Choose seats")) }
                    }
                }
            }
            (seat_picker::render(event, &layout, &seats.states, section, None))
        }
        (render_details(event, &notes, may_hold))
    };
    Ok(reads.with_age_header(template::page(
        visitor,
        Notice::status_of(notice),
        &event.spec.name,
        &content,
    )))
}

/// Returns whether the event sells to guests, and a notice if the visitor can't buy yet.
async fn requirement_notice(app: &App, visitor: &Visitor, event: EventId) -> (bool, Markup) {
    let rules = buyers::rules_best_effort(app, event).await;
    let is_unconfirmed = match visitor.account.as_ref().filter(|_| rules.verified_only) {
        Some(account) => buyers::is_verified(app, account).await.is_ok_and(|is| !is),
        None => false,
    };
    let notice = html! {
        @if is_unconfirmed {
            p.notice.warn {
                span { (t!("Tickets for this event need a confirmed email address. Open the link in our email.")) " "
                    a href="/account" { (t!("Send it again")) } }
            }
        } @else if rules.accounts_only && visitor.account.is_none() {
            @let next = encode(&visitor.here);
            p.notice {
                span {
                    @if rules.verified_only {
                        (t!("Tickets for this event need an account with a confirmed email address."))
                    } @else {
                        (t!("Tickets for this event need an account."))
                    }
                    " " a href={ "/sign-in?next=" (next) } { (t!("Sign in")) }
                    " · " a href={ "/register?next=" (next) } { (t!("Register")) }
                }
            }
        }
    };
    (!rules.accounts_only, notice)
}

/// Renders the name, date, venue, seller and sale status.
fn render_heading(event: &Event, state: &str, seller: Option<&Seller>) -> Markup {
    let spec = &event.spec;
    let places = place_counts::count_places(event);
    let image = Some(&spec.image_url).filter(|url| url.starts_with("https://"));
    html! {
        header.event-head {
            @if let Some(image) = image { img.poster src=(image) alt=""; }
            div.stack.tight {
                h1 { (spec.name) }
                p.strong { (time::display_at_venue(spec.date_ms, &spec.time_zone)) }
                p.soft { (spec.venue_name) ", " (spec.city)
                    @if let Some(seller) = seller { " · " (seller.name()) }
                }
                @match state {
                    "ON_SALE" => {
                        // The number of free places is shown only when fewer than a quarter are left.
                        @if places.on_public_sale().saturating_mul(4) < places.total {
                            p { span.badge.warn { (t!("{0} of {1} tickets left", number(places.on_public_sale()), number(places.total))) } }
                        }
                    }
                    "UPCOMING" => {
                        p.notice { (t!("The sale opens on {0}.", time::display(spec.sale_start_ms, &spec.time_zone))) }
                    }
                    "SOLD_OUT" => {
                        p.notice.warn {
                            span { strong { (t!("Sold out")) } " · "
                                a href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) } }
                        }
                    }
                    "PAUSED" => {
                        p.notice.warn {
                            span { strong { (t!("The sale is paused")) }
                                @if !event.life.pause_reason.is_empty() { ": " (event.life.pause_reason) } }
                        }
                    }
                    "CANCELLED" => { p.notice.danger { strong { (t!("Cancelled")) } } }
                    "DRAFT" => { p.notice.warn { (t!("Draft: only organisers see this.")) } }
                    _ => { p.notice { (t!("This event is over.")) } }
                }
            }
        }
    }
}

/// Renders the event's details that the heading omits. They go below the seats, so that the seats
/// come first on a phone.
fn render_details(event: &Event, [fees, taxes]: &[String; 2], may_hold: bool) -> Markup {
    let (spec, lifecycle) = (&event.spec, &event.life);
    let clock = |ms| time::display_time(ms, &spec.time_zone);
    let place = format!("{}, {}, {}", spec.venue_name, spec.city, spec.country);
    let map = match spec.position_e6 {
        Some((latitude, longitude)) => {
            let (latitude, longitude) = (format_degrees(latitude), format_degrees(longitude));
            format!("?mlat={latitude}&mlon={longitude}#map=17/{latitude}/{longitude}")
        }
        None => format!("search?query={}", encode(&place)),
    };
    html! {
        section.about.stack {
            @if may_hold {
                p { (t!("Not enough seats together? "))
                    a href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) } }
            }
            @if !fees.is_empty() { p #fees { (fees) } }
            @if !taxes.is_empty() { p #taxes { (taxes) } }
            h2 { (t!("About the event")) }
            @if !spec.description.is_empty() { p.lines { (spec.description) } }
            dl.facts {
                @if lifecycle.doors_before_ms != 0 {
                    dt { (t!("Doors")) } dd { (clock(spec.date_ms.saturating_sub(lifecycle.doors_before_ms))) }
                }
                dt { (t!("Begins")) } dd { (time::display(spec.date_ms, &spec.time_zone)) }
                @if lifecycle.lasts_ms != 0 {
                    dt { (t!("Ends")) } dd { (clock(spec.date_ms.saturating_add(lifecycle.lasts_ms))) }
                }
                dt { (t!("Where")) }
                dd { (place) " · "
                    a href={ "https://www.openstreetmap.org/" (map) } target="_blank" rel="noopener noreferrer" { (t!("Map")) } }
            }
        }
    }
}

/// Formats microdegrees as decimal degrees.
fn format_degrees(millionths: i64) -> String {
    let sign = if millionths < 0 { "-" } else { "" };
    let millionths = millionths.unsigned_abs();
    format!("{sign}{}.{:06}", millionths / 1_000_000, millionths % 1_000_000)
}

fn access_code_field(code: &str) -> Markup {
    html! {
        label { (t!("Access code")) input name="code" maxlength="64" value=(code) autocomplete="off"; }
    }
}

/// Renders the seat selection form. `may_hold` is false if the visitor must sign in first.
fn seat_form(
    visitor: &Visitor,
    (seats, layout): (&Seats, &Layout),
    selection: &Selection,
    may_hold: bool,
) -> Markup {
    let (event, section) = (&seats.event, selection.section.as_deref());
    let shows_areas = section.is_none() && !layout.map.areas.is_empty();
    html! {
        form.seats method="post" action={ "/events/" (event.id) "/hold" } {
            (template::form_token_field(visitor))
            (template::nonce_field())
            @if let Some(section) = section { input type="hidden" name="section" value=(section); }
            div.choosing {
                @if layout.map.seat_count() > 0 {
                    (seat_picker::render(event, layout, &seats.states, section, Some(selection)))
                }
                @if shows_areas {
                    (standing_fields(event, layout, &selection.areas))
                } @else {
                    @for (area, count) in &selection.areas {
                        input type="hidden" name=(AreaId::new(event.id, *area)) value=(count);
                    }
                }
                details open[!selection.code.is_empty()] {
                    summary { (t!("Do you have an access code?")) }
                    (access_code_field(&selection.code))
                }
            }
            // Hide the submit bar while the page offers no places to select, as on the list of sections without
            // scripts.
            div.bar hidden[!shows_areas && !seat_picker::shows_seats(layout, section) && selection.seats.is_empty()] {
                output #chosen { (t!("Choose your seats")) }
                button.main type="submit" {
                    @if may_hold { (t!("Go to checkout")) } @else { (t!("Sign in to hold seats")) }
                }
            }
            @if may_hold && visitor.caller.is_none() {
                noscript { button.text type="submit" name="account" value="1" { (t!("Sign in first")) } }
            }
        }
    }
}

/// Renders a quantity field for each standing area.
fn standing_fields(event: &Event, layout: &Layout, chosen: &[(u32, u32)]) -> Markup {
    let areas = (0..).zip(layout.map.areas.iter().zip(&event.areas));
    html! {
        fieldset.standing {
            legend { (t!("Standing")) }
            @for (index, (area, counts)) in areas {
                @let price = event.spec.prices.get(usize::from(area.category)).copied().unwrap_or(0);
                @let requested = chosen.iter().find(|(area, _)| *area == index).map_or(0, |(_, count)| *count);
                label {
                    span { (area.name) " · " (money::display(price, &event.spec.currency)) " · "
                        (t!("{0} left", number(counts.available()))) }
                    input type="number" name=(AreaId::new(event.id, index)) min="0" inputmode="numeric"
                        max=(counts.available()) value=(requested.min(counts.available()))
                        data-area=(index) data-price=(price);
                }
            }
        }
    }
}

/// Returns the labels of selected places that are no longer available.
fn unavailable_places(selection: &Selection, seats: &Seats, layout: &Layout) -> Vec<String> {
    let state = |seat: u32| usize::try_from(seat).ok().and_then(|seat| seats.states.get(seat));
    let taken = |seat: &&u32| state(**seat).is_some_and(|it| *it != SeatState::Available);
    let taken = selection.seats.iter().filter(taken);
    let taken = taken.map(|&seat| place_label(layout, PlaceKind::Seat(seat)));
    let full = selection.areas.iter().filter_map(|&(area, requested)| {
        let left = seats.event.areas.get(usize::try_from(area).ok()?)?.available();
        (left < requested).then(|| t!("{0} (only {1} left)", layout.area_name(area), left))
    });
    taken.chain(full).collect()
}
