//! Tells a visitor which of their chosen places have gone, and offers the nearest seats instead.

use api_app::events::prices::PriceList;
use api_app::layout::{Layout, Place};
use api_app::places::SEATS_MAX;
use api_base::i18n::t;
use api_base::money;
use maud::{Markup, html};
use rowlock_client::types::{SeatState, Seats};
use rowlock_proto::seat_map::Seat;

use crate::selection::Selection;
use crate::session::visitor::Visitor;

/// Longer lists of seats are shortened.
const NAMED_MAX: usize = 4;
/// Neighbours in a row that are this many times further apart than its closest two have an aisle between them.
const AISLE: f64 = 1.5;

fn is_available(states: &[SeatState], seat: u32) -> bool {
    states.get(seat as usize) == Some(&SeatState::Available)
}

fn distance(one: &Seat, other: &Seat) -> f64 {
    (f64::from(one.x_mm) - f64::from(other.x_mm)).hypot(f64::from(one.y_mm) - f64::from(other.y_mm))
}

/// Returns the `count` seats side by side that `fit` and are nearest to the middle of `near`.
fn nearest(
    layout: &Layout,
    near: &[Place<'_>],
    count: usize,
    fits: impl Fn(u32, &Seat) -> bool,
) -> Option<Vec<u32>> {
    let (first, last) = (near.first()?.seat, near.last()?.seat);
    let mut best: Option<(f64, u32)> = None;
    let mut indexes = 0_u32..;
    for row in layout.map.sections.iter().flat_map(|section| &section.rows) {
        let steps = row.seats.windows(2).map(|pair| distance(&pair[0], &pair[1]));
        let step_max = steps.fold(f64::INFINITY, f64::min) * AISLE;
        let mut run = 0;
        for ((at, seat), index) in row.seats.iter().enumerate().zip(&mut indexes) {
            let is_beside = at > 0 && distance(&row.seats[at - 1], seat) <= step_max;
            run = match (fits(index, seat), is_beside) {
                (false, _) => 0,
                (true, false) => 1,
                (true, true) => run + 1,
            };
            if run >= count {
                let way = distance(&row.seats[at + 1 - count], first) + distance(seat, last);
                if best.is_none_or(|(least, _)| way < least) {
                    best = Some((way, index));
                }
            }
        }
    }
    let mut seats: Vec<u32> = (0..=best?.1).rev().take(count).collect();
    seats.reverse();
    Some(seats)
}

/// Returns the seats that stay of `chosen`, which is sorted, and those to take for the others. Seats that were chosen
/// side by side are replaced together. The same category comes first.
pub fn replacement(
    layout: &Layout,
    states: &[SeatState],
    chosen: &[u32],
) -> Option<(Vec<u32>, Vec<u32>)> {
    let row = |seat: &u32| layout.place(*seat).map(|place| std::ptr::from_ref(place.row));
    let is_group =
        chosen.windows(2).all(|pair| pair[1] - pair[0] == 1 && row(&pair[0]) == row(&pair[1]));
    let (kept, lost): (Vec<u32>, Vec<u32>) =
        chosen.iter().partition(|seat| !is_group && is_available(states, **seat));
    let near: Vec<Place<'_>> = lost.iter().filter_map(|&seat| layout.place(seat)).collect();
    let category = near.first()?.seat.category;
    // Nobody is offered a wheelchair place or a restricted view without having chosen one.
    let flags = near.iter().fold(0, |all, place| all | place.seat.flags);
    let fits = |index: u32, seat: &Seat| {
        is_available(states, index) && !kept.contains(&index) && seat.flags & !flags == 0
    };
    let alike = |index: u32, seat: &Seat| seat.category == category && fits(index, seat);
    let found = nearest(layout, &near, near.len(), alike);
    let found = found.or_else(|| nearest(layout, &near, near.len(), fits))?;
    Some((kept, found))
}

/// Returns the ticket types for the `kept` seats, then for those that replace the others, and then for standing places.
fn types_after_replacement(selection: &Selection, kept: &[u32]) -> Vec<String> {
    let mut seats = Vec::from_iter(selection.seats.iter().zip(&selection.types));
    seats.sort_by_key(|&(seat, _)| (!kept.contains(seat), *seat));

    let standing = selection.types.iter().skip(selection.seats.len());
    seats.into_iter().map(|(_, name)| name).chain(standing).cloned().collect()
}

/// Names a seat as people do: `A6`, or with words if its row and number would run together.
fn seat_name(place: Place<'_>) -> String {
    let (row, number) = (&place.row.label, &place.seat.label);
    let is_short = row.len() <= 2 && row.chars().all(char::is_alphabetic);
    if is_short && number.starts_with(|it: char| it.is_ascii_digit()) {
        format!("{row}{number}")
    } else {
        t!("row {0}, seat {1}", row, number)
    }
}

fn seat_names(layout: &Layout, seats: &[u32]) -> String {
    let names: Vec<String> =
        seats.iter().filter_map(|&seat| layout.place(seat)).map(seat_name).collect();
    match names.as_slice() {
        [] => String::new(),
        [only] => only.clone(),
        [first, ..] if names.len() > NAMED_MAX => t!("{0} and {1} more", first, names.len() - 1),
        [others @ .., last] => t!("{0} and {1}", others.join(", "), last),
    }
}

/// Renders the notice, or returns `None` if all chosen places are available. It contains a form of its own.
pub(crate) fn notice(
    visitor: &Visitor,
    selection: &Selection,
    (seats, layout): (&Seats, &Layout),
    prices: &PriceList,
) -> Option<Markup> {
    let mut chosen = selection.seats.clone();
    chosen.retain(|&seat| layout.place(seat).is_some());
    chosen.sort_unstable();
    chosen.dedup();
    let gone: Vec<u32> =
        chosen.iter().copied().filter(|&seat| !is_available(&seats.states, seat)).collect();
    let left = |area: u32| seats.event.areas.get(area as usize).map(|it| it.available());
    let full = selection.areas.iter().filter_map(|&(area, wanted)| {
        Some((layout.area_name(area), left(area).filter(|left| *left < wanted)?))
    });
    let full: Vec<(&str, u32)> = full.collect();
    if gone.is_empty() && full.is_empty() {
        return None;
    }
    let can_offer = !gone.is_empty() && full.is_empty();
    let offer = can_offer.then(|| replacement(layout, &seats.states, &chosen)).flatten();
    let section = |seats: &[u32]| Some(&layout.place(*seats.first()?)?.section.name);
    let offer = offer.map(|(kept, new)| {
        let names = match section(&new).filter(|it| Some(*it) != section(&gone)) {
            Some(section) => format!("{section} {}", seat_names(layout, &new)),
            None => seat_names(layout, &new),
        };
        let types = types_after_replacement(selection, &kept);
        let all = Selection { seats: [kept, new].concat(), types, ..selection.clone() };
        let type_names = all.types.iter().map(String::as_str).chain(std::iter::repeat(""));
        let tickets = all.places().take(SEATS_MAX).zip(type_names);
        let total = prices.total(
            tickets.filter_map(|(kind, name)| Some((layout.category_of(kind)? as usize, name))),
        );
        let label = t!("Take {0} · {1}", names, money::display(total, &seats.event.spec.currency));
        all.form(visitor, seats.event.id, &label)
    });
    let names = seat_names(layout, &gone);
    Some(html! {
        div.notice.warn.above.alternative {
            p role="alert" {
                @match gone.len() {
                    0 => {}
                    1 => { (t!("Sorry, {0} has just gone.", names)) " " }
                    _ => { (t!("Sorry, {0} have just gone.", names)) " " }
                }
                @for (area, left) in &full { (t!("{0}: only {1} left.", area, left)) " " }
                @if offer.is_none() { (t!("Please choose again.")) }
            }
            @if let Some(offer) = &offer { (offer) }
        }
    })
}
