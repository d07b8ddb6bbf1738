//! Seats to choose from. A seat is a check box at its place in the hall, so that choosing needs
//! neither script nor mouse. Big halls show their sections first.
//!
//! A script draws the whole hall above the check boxes (`web/shop`), and keeps both in step.

use std::collections::BTreeMap;

use api_app::layout::{Layout, Place};
use api_base::i18n::t;
use api_base::money;
use api_routes::values::word;
use maud::{Markup, html};
use rowlock_client::types::{Event, SeatState};
use rowlock_proto::SeatId;
use rowlock_proto::seat_map::{Row, Seat};

use crate::choice::Choice;
use crate::web;

/// Halls with more seats show their sections first.
const SEATS_AT_ONCE_MAX: usize = 1_200;
/// Modules that the map's script imports.
const MAP_SCRIPTS: [&str; 8] = [
    "shared/dom.js",
    "shared/format.js",
    "shared/gestures.js",
    "shared/places.js",
    "shared/seat-map.js",
    "shared/texts.js",
    "shop/hall.js",
    "shop/list.js",
];
/// Pixels from one seat to the next.
const PITCH_PX: f64 = 26.0;
const WIDTH_PX_MIN: f64 = 300.0;
const WIDTH_PX_MAX: f64 = 6_000.0;
/// Distance between seats when a plan says nothing usable.
const PITCH_MM: f64 = 500.0;

/// Returns true if single seats are shown, false if sections are.
pub(crate) fn shows_seats(layout: &Layout, section: Option<&str>) -> bool {
    section.is_some() || layout.map.seat_count() <= SEATS_AT_ONCE_MAX
}

/// Returns the map, and below it the seats of the chosen section or of the whole hall, or the list of sections.
/// `chosen`: places that are chosen already; `None`: nothing can be chosen now.
pub(crate) fn view(
    event: &Event,
    layout: &Layout,
    states: &[SeatState],
    section: Option<&str>,
    chosen: Option<&Choice>,
) -> Markup {
    html! {
        (map(event, states, section, chosen))
        div #seat-list {
            @if shows_seats(layout, section) {
                @if let Some(section) = section {
                    p.crumbs { (all_sections(event, chosen)) strong { (section) } }
                }
                (legend(event, layout, section))
                (hall(event, layout, states, section, chosen))
            } @else {
                (sections(event, layout, states, chosen))
            }
            @if let Some(chosen) = chosen { (elsewhere(event, layout, section, chosen)) }
        }
    }
}

/// The element in which the script draws the hall.
fn map(
    event: &Event,
    states: &[SeatState],
    section: Option<&str>,
    chosen: Option<&Choice>,
) -> Markup {
    let spec = &event.spec;
    let list = |numbers: Vec<String>, between: &str| numbers.join(between);
    let prices = list(spec.prices.iter().map(u64::to_string).collect(), " ");
    let chosen = chosen.map(|chosen| chosen.seats.iter().map(u32::to_string).collect());
    let stage = match &*spec.category.to_lowercase() {
        "sport" | "sports" | "fußball" => t!("Field"),
        "film" | "cinema" | "movies" | "kino" => t!("Screen"),
        _ => t!("Stage"),
    };
    let links = web::Links::current();
    html! {
        // Preloaded, so that the modules are fetched at once and not one after the other.
        @for script in MAP_SCRIPTS { link rel="modulepreload" href=(links.to(script)); }
        div #map hidden data-map=(crate::hall::path(event)) data-live={ "/api/v1/events/" (event.id) "/seats/stream" }
            data-states=(crate::hall::letters(states)) data-prices=(prices) data-currency=(spec.currency)
            data-section=[section] data-stage=(stage)
            data-chosen=(list(chosen.unwrap_or_default(), ".")) {}
        script type="module" src=(links.to("shop/choosing.js")) {}
    }
}

/// Leads back to all sections. Where seats can be chosen it is a button, which keeps the chosen ones.
fn all_sections(event: &Event, chosen: Option<&Choice>) -> Markup {
    html! {
        @if chosen.is_some() {
            button.text type="submit" name="to" value="" { (t!("← All sections")) }
        } @else {
            a href={ "/events/" (event.id) } { (t!("← All sections")) }
        }
    }
}

/// Shows the chosen seats of sections that are not on the page.
fn elsewhere(event: &Event, layout: &Layout, section: Option<&str>, chosen: &Choice) -> Markup {
    let is_shown = |place: Place<'_>| {
        shows_seats(layout, section) && section.is_none_or(|section| place.section.name == section)
    };
    let places = chosen.seats.iter().filter_map(|&seat| Some((seat, layout.place(seat)?)));
    let others: Vec<_> = places.filter(|(_, place)| !is_shown(*place)).collect();
    html! {
        @if !others.is_empty() {
            fieldset {
                legend { (t!("Also chosen")) }
                @for (seat, place) in others {
                    label.check {
                        input type="checkbox" name="seat" value=(SeatId::new(event.id, seat)) checked data-place=(seat);
                        (t!("{0}, row {1}, seat {2}", place.section.name, place.row.label, place.number_with_notes()))
                    }
                }
            }
        }
    }
}

/// Bounding box of some seats, in millimetres.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    left: f64,
    top: f64,
    width: f64,
    height: f64,
}

impl Bounds {
    fn of<'a>(places: impl Iterator<Item = Place<'a>>, margin: f64) -> Self {
        let (mut left, mut top) = (f64::MAX, f64::MAX);
        let (mut right, mut bottom) = (f64::MIN, f64::MIN);
        for place in places {
            let (x, y) = (f64::from(place.seat.x_mm), f64::from(place.seat.y_mm));
            (left, right) = (left.min(x), right.max(x));
            (top, bottom) = (top.min(y), bottom.max(y));
        }
        if left > right {
            return Self { left: 0.0, top: 0.0, width: 1.0, height: 1.0 };
        }
        Self {
            left: left - margin,
            top: top - margin,
            width: right - left + 2.0 * margin,
            height: bottom - top + 2.0 * margin,
        }
    }
}

/// The usual distance between neighbours in a row.
fn pitch(layout: &Layout, section: Option<&str>) -> f64 {
    let wanted = layout
        .map
        .sections
        .iter()
        .filter(|known| section.is_none_or(|section| known.name == section));
    let mut steps: Vec<f64> = wanted
        .flat_map(|section| &section.rows)
        .flat_map(|row| row.seats.windows(2))
        .map(|pair| {
            let (dx, dy) = (pair[1].x_mm - pair[0].x_mm, pair[1].y_mm - pair[0].y_mm);
            f64::from(dx).hypot(f64::from(dy))
        })
        .filter(|step| *step > 1.0)
        .collect();
    steps.sort_by(f64::total_cmp);
    // Not the smallest distance: one crowded pair would blow up the whole hall.
    steps.get(steps.len() / 10).copied().unwrap_or(PITCH_MM)
}

fn legend(event: &Event, layout: &Layout, section: Option<&str>) -> Markup {
    let mut used = vec![false; layout.map.categories.len()];
    for (_, place) in layout.seats() {
        if section.is_none_or(|section| place.section.name == section)
            && let Some(used) = used.get_mut(usize::from(place.seat.category))
        {
            *used = true;
        }
    }
    let all = layout.map.categories.iter().zip(&event.spec.prices).zip(used);
    html! {
        ul.legend {
            @for ((category, &price), _) in all.filter(|(_, used)| *used) {
                li {
                    span.swatch style={ "background:#" (format!("{:06x}", category.colour)) } {}
                    (category.name) " · " (money::display(price, &event.spec.currency))
                }
            }
            li { span.swatch.gone {} (t!("Taken")) }
        }
    }
}

fn hall(
    event: &Event,
    layout: &Layout,
    states: &[SeatState],
    section: Option<&str>,
    chosen: Option<&Choice>,
) -> Markup {
    let chosen = chosen.map(|chosen| &*chosen.seats);
    let inside = |place: &Place<'_>| section.is_none_or(|section| place.section.name == section);
    let step = pitch(layout, section);
    let margin = step * 1.7;
    let bounds = Bounds::of(layout.seats().map(|(_, place)| place).filter(inside), margin);
    let width = (bounds.width / step * PITCH_PX).clamp(WIDTH_PX_MIN, WIDTH_PX_MAX);
    let height = width * bounds.height / bounds.width;
    html! {
        div.hall tabindex="-1" {
            fieldset.map style={ "width:" (format!("{width:.0}")) "px;height:" (format!("{height:.0}")) "px" } {
                legend.unseen { (t!("Seats")) }
                @for known in layout.map.sections.iter().filter(|known| section.is_none_or(|section| known.name == section)) {
                    @for row in &known.rows { (row_label(row, bounds, step)) }
                }
                @for ((index, place), &state) in layout.seats().zip(states).filter(|((_, place), _)| inside(place)) {
                    (seat(event, layout, index, place, state, bounds, section.is_none(), chosen))
                }
            }
        }
    }
}

/// Draws the row's label, one seat before the first seat.
fn row_label(row: &Row, bounds: Bounds, step: f64) -> Markup {
    let at = |seat: &Seat| (f64::from(seat.x_mm), f64::from(seat.y_mm));
    let Some((x, y)) = row.seats.first().map(at) else { return html! {} };
    let (dx, dy) = row.seats.get(1).map(at).map_or((step, 0.0), |(next_x, next_y)| {
        let length = (next_x - x).hypot(next_y - y).max(1.0);
        ((next_x - x) / length * step, (next_y - y) / length * step)
    });
    let left = (x - dx - bounds.left) / bounds.width * 100.0;
    let top = (y - dy - bounds.top) / bounds.height * 100.0;
    html! { span.row aria-hidden="true" style={ "left:" (format!("{left:.2}")) "%;top:" (format!("{top:.2}")) "%" } { (row.label) } }
}

#[expect(clippy::too_many_arguments, reason = "one seat, seen from all sides")]
fn seat(
    event: &Event,
    layout: &Layout,
    index: u32,
    place: Place<'_>,
    state: SeatState,
    bounds: Bounds,
    name_section: bool,
    chosen: Option<&[u32]>,
) -> Markup {
    let category = usize::from(place.seat.category);
    let price = event.spec.prices.get(category).copied().unwrap_or(0);
    let colour = layout.map.categories.get(category).map_or(0, |category| category.colour);
    let x = (f64::from(place.seat.x_mm) - bounds.left) / bounds.width * 100.0;
    let y = (f64::from(place.seat.y_mm) - bounds.top) / bounds.height * 100.0;
    let price_words = money::display(price, &event.spec.currency);
    let free = state == SeatState::Available;
    let (row, number) = (&place.row.label, place.number_with_notes());
    let label = if name_section {
        t!("{0}, row {1}, seat {2}, {3}", place.section.name, row, number, price_words)
    } else {
        t!("row {0}, seat {1}, {2}", row, number, price_words)
    };
    let style = format!("left:{x:.2}%;top:{y:.2}%;--c:#{colour:06x}");
    html! {
        label.seat data-status=(word(state)) title=(label) style=(style) {
            input type="checkbox" name="seat" value=(SeatId::new(event.id, index)) aria-label=(label)
                data-place=(index) data-price=(price) disabled[chosen.is_none() || !free]
                checked[free && chosen.is_some_and(|chosen| chosen.contains(&index))];
            span { (place.seat.label) }
        }
    }
}

/// Free seats and price range of one section.
#[derive(Clone, Copy, Debug, Default)]
struct Left {
    total: u32,
    available: u32,
    min: u64,
    max: u64,
}

fn sections(
    event: &Event,
    layout: &Layout,
    states: &[SeatState],
    chosen: Option<&Choice>,
) -> Markup {
    let mut left: BTreeMap<&str, Left> = BTreeMap::new();
    for ((_, place), &state) in layout.seats().zip(states) {
        let price = event.spec.prices.get(usize::from(place.seat.category)).copied().unwrap_or(0);
        let entry = left.entry(&place.section.name).or_insert(Left {
            min: price,
            max: price,
            ..Left::default()
        });
        entry.total += 1;
        entry.available += u32::from(state == SeatState::Available);
        entry.min = entry.min.min(price);
        entry.max = entry.max.max(price);
    }
    html! {
        h2 { (t!("Choose a section")) }
        (legend(event, layout, None))
        ul.plain.sections {
            @for section in &layout.map.sections {
                @let here = left.get(section.name.as_str()).copied().unwrap_or_default();
                li { a href=(section_link(event, &section.name, chosen)) {
                    strong { (section.name) }
                    span { (t!("{0} of {1} left", here.available, here.total)) }
                    span {
                        (money::display(here.min, &event.spec.currency))
                        @if here.max > here.min { " – " (money::display(here.max, &event.spec.currency)) }
                    }
                } }
            }
        }
    }
}

fn section_link(event: &Event, name: &str, chosen: Option<&Choice>) -> String {
    let section = Some(name.to_owned());
    let chosen = chosen.cloned().unwrap_or_default();
    Choice { section, ..chosen }.path(event.id)
}
