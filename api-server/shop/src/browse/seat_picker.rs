//! The seat picker for browsers without scripts.
//!
//! Each seat is a positioned checkbox. Large halls show their sections first. A script
//! (`web/shop/choosing.js`) replaces all of it with the map.

use std::collections::{BTreeMap, BTreeSet};

use api_app::availability::Availability;
use api_app::layout::{Layout, Place};
use api_base::i18n::{number, t};
use api_base::money;
use maud::{Markup, html};
use rowlock_client::types::{Event, SeatState, Seats};
use rowlock_proto::SeatId;
use rowlock_proto::seat_map::{Row, Seat};

use crate::selection::Selection;

/// A venue with more seats than this shows a list of its sections before any seats.
const PAGE_SEATS_MAX: usize = 1_200;
/// Pixels from one seat to the next.
const PITCH_PX: f64 = 26.0;
const WIDTH_PX_MIN: f64 = 300.0;
const WIDTH_PX_MAX: f64 = 6_000.0;
/// Fallback distance between seats, used if no row has two seats to measure.
const PITCH_MM: f64 = 500.0;

/// Returns true if the page shows individual seats, and false if it shows the list of sections.
pub(crate) fn shows_seats(layout: &Layout, section: Option<&str>) -> bool {
    section.is_some() || layout.seat_count() <= PAGE_SEATS_MAX
}

/// Renders the seats or the list of sections. `prices` has the full price of each category.
/// `selection` is `None` if nothing can be selected now.
pub(crate) fn render(
    (seats, available): (&Seats, &Availability),
    layout: &Layout,
    prices: &[u64],
    section: Option<&str>,
    selection: Option<&Selection>,
) -> Markup {
    let event = &seats.event;
    html! {
        div #seat-list {
            @if shows_seats(layout, section) {
                @if let Some(section) = section {
                    p.crumbs { (all_sections_link(event, selection)) strong { (section) } }
                }
                (seat_checkboxes(seats, layout, prices, section, selection))
            } @else {
                (section_list(event, available, layout, prices, selection))
            }
            @if let Some(selection) = selection { (selected_in_other_sections(event, layout, section, selection)) }
        }
    }
}

/// Renders the link back to all sections. While seats can be selected it is a submit button, so
/// that the selection survives.
fn all_sections_link(event: &Event, selection: Option<&Selection>) -> Markup {
    html! {
        @if selection.is_some() {
            button.text type="submit" name="to" value="" { (t!("← All sections")) }
        } @else {
            a href={ "/events/" (event.id) } { (t!("← All sections")) }
        }
    }
}

/// Renders the selected seats of sections that are not on the page.
fn selected_in_other_sections(
    event: &Event,
    layout: &Layout,
    section: Option<&str>,
    selection: &Selection,
) -> Markup {
    let is_shown = |place: Place<'_>| {
        shows_seats(layout, section) && section.is_none_or(|section| place.section.name == section)
    };
    let places = selection.seats.iter().filter_map(|&seat| Some((seat, layout.place(seat)?)));
    let others: Vec<_> = places.filter(|(_, place)| !is_shown(*place)).collect();
    html! {
        @if !others.is_empty() {
            fieldset {
                legend { (t!("Also chosen")) }
                @for (seat, place) in others {
                    label.check {
                        input type="checkbox" name="seat" value=(SeatId::new(event.id, seat)) checked;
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

/// Returns the typical distance between neighbouring seats in a row.
fn seat_spacing(layout: &Layout, section: Option<&str>) -> f64 {
    let shown_sections = layout
        .map
        .sections
        .iter()
        .filter(|candidate| section.is_none_or(|section| candidate.name == section));
    let mut steps: Vec<f64> = shown_sections
        .flat_map(|section| &section.rows)
        .flat_map(|row| row.seats.windows(2))
        .map(|pair| {
            let (dx, dy) = (pair[1].x_mm - pair[0].x_mm, pair[1].y_mm - pair[0].y_mm);
            f64::from(dx).hypot(f64::from(dy))
        })
        .filter(|step| *step > 1.0)
        .collect();
    steps.sort_by(f64::total_cmp);
    // Use the 10th percentile: with the minimum, one close pair would enlarge the whole map.
    steps.get(steps.len() / 10).copied().unwrap_or(PITCH_MM)
}

fn seat_checkboxes(
    Seats { event, states, .. }: &Seats,
    layout: &Layout,
    prices: &[u64],
    section: Option<&str>,
    selection: Option<&Selection>,
) -> Markup {
    let selection = selection.map(|selection| &*selection.seats);
    let step = seat_spacing(layout, section);
    let margin = step * 1.7;
    let bounds = Bounds::of(layout.seats_in(section).map(|(_, place)| place), margin);
    let width = (bounds.width / step * PITCH_PX).clamp(WIDTH_PX_MIN, WIDTH_PX_MAX);
    let height = width * bounds.height / bounds.width;
    html! {
        div.hall tabindex="-1" {
            fieldset.map style={ "width:" (format!("{width:.0}")) "px;height:" (format!("{height:.0}")) "px" } {
                legend.unseen { (t!("Seats")) }
                @for candidate in layout.map.sections.iter().filter(|candidate| section.is_none_or(|section| candidate.name == section)) {
                    @for row in &candidate.rows { (row_label(row, bounds, step)) }
                }
                @for (index, place) in layout.seats_in(section) {
                    @let state = states.get(index as usize).copied().unwrap_or(SeatState::Blocked);
                    (seat_checkbox(event, (layout, prices), (index, place), state, bounds, section.is_none(), selection))
                }
            }
        }
    }
}

/// Draws the row's label, one seat spacing before the row's first seat.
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

fn seat_checkbox(
    event: &Event,
    (layout, prices): (&Layout, &[u64]),
    (index, place): (u32, Place<'_>),
    state: SeatState,
    bounds: Bounds,
    name_section: bool,
    selection: Option<&[u32]>,
) -> Markup {
    let category = usize::from(place.seat.category);
    let price = prices.get(category).copied().unwrap_or(0);
    let colour = layout.map.categories.get(category).map_or(0, |category| category.colour);
    let x = (f64::from(place.seat.x_mm) - bounds.left) / bounds.width * 100.0;
    let y = (f64::from(place.seat.y_mm) - bounds.top) / bounds.height * 100.0;
    let price_text = money::display(price, &event.spec.currency);
    let free = state == SeatState::Available;
    let (row, number) = (&place.row.label, place.number_with_notes());
    let label = if name_section {
        t!("{0}, row {1}, seat {2}, {3}", place.section.name, row, number, price_text)
    } else {
        t!("row {0}, seat {1}, {2}", row, number, price_text)
    };
    let style = format!("left:{x:.2}%;top:{y:.2}%;--c:#{colour:06x}");
    html! {
        label.seat.gone[!free] title=(label) style=(style) {
            input type="checkbox" name="seat" value=(SeatId::new(event.id, index)) aria-label=(label)
                disabled[selection.is_none() || !free]
                checked[free && selection.is_some_and(|selection| selection.contains(&index))];
            span { (place.seat.label) }
        }
    }
}

/// Available seats and prices of one section.
#[derive(Clone, Debug, Default)]
struct SectionSummary {
    available: u32,
    prices: BTreeSet<u64>,
}

fn section_list(
    event: &Event,
    available: &Availability,
    layout: &Layout,
    prices: &[u64],
    selection: Option<&Selection>,
) -> Markup {
    let mut summaries: BTreeMap<&str, SectionSummary> = BTreeMap::new();
    let counts = available.by_section.iter().zip(&available.section_categories);
    for ((section, seats), (count, categories)) in layout.sections().zip(counts) {
        if seats.indexes.is_empty() {
            continue;
        }
        let entry = summaries.entry(&section.name).or_default();
        entry.available += count;
        entry.prices.extend(categories.iter().filter_map(|&it| prices.get(usize::from(it))));
    }
    html! {
        h2 { (t!("Choose a section")) }
        ul.plain.sections {
            @for (section, here) in layout.map.sections.iter().filter_map(|it| Some((it, summaries.remove(it.name.as_str())?))) {
                li { a href=(section_link(event, &section.name, selection)) {
                    strong { (section.name) }
                    span { (t!("{0} available", number(here.available))) }
                    @if let Some((&min, &max)) = here.prices.first().zip(here.prices.last()) {
                        span {
                            (money::display(min, &event.spec.currency))
                            @if max > min { " – " (money::display(max, &event.spec.currency)) }
                        }
                    }
                } }
            }
        }
    }
}

fn section_link(event: &Event, name: &str, selection: Option<&Selection>) -> String {
    let section = Some(name.to_owned());
    let selection = selection.cloned().unwrap_or_default();
    Selection { section, ..selection }.path(event.id)
}
