//! Wishes of waiting users, and the search for free places that fit them.

use rowlock_types::waitlist::Wish;
use rowlock_types::{AreaLine, Together, Wanted};

use crate::events::event::Event;
use crate::sales::cart::check_areas;
use crate::sales::terms::search::search_within_quotas;
use crate::sales::terms::ticket_type::places_with_types;

/// Free places that fit a wish.
pub(crate) struct Fit {
    pub(super) seats: Vec<u32>,
    pub(super) areas: Vec<AreaLine>,
    /// One ticket type number per place. Empty if the event has no types.
    pub(super) types: Vec<u8>,
}

/// Returns free places for the wish: the best seats, or else room in one area without seats.
pub(super) fn find_fitting_places(wish: &Wish, event: &mut Event, cutoff_ms: u64) -> Option<Fit> {
    let types = event.types_to_offer(wish.quantity, cutoff_ms);
    let &first = types.first()?;
    // Skip the search if there are too few free seats in total, which is usual for a sold-out event.
    if event.counts().available >= wish.quantity {
        let together = if wish.adjacent { Together::Adjacent } else { Together::Preferred };
        let wanted = Wanted {
            quantity: wish.quantity,
            categories: wish.categories.clone(),
            together,
            accessible: wish.accessible,
            ..Wanted::default()
        };
        if let Ok(seats) = search_within_quotas(event, &wanted, (&[], &[]), 0) {
            return Some(Fit {
                seats,
                areas: Vec::new(),
                types: repeat_type_per_place(wish, first),
            });
        }
    }
    fitting_area(wish, event, &types)
}

/// Returns `ticket_type` once per place of the wish. Type 0 means that the event has no types, and gives an empty list.
fn repeat_type_per_place(wish: &Wish, ticket_type: u8) -> Vec<u8> {
    (0..wish.quantity).filter(|_| ticket_type != 0).map(|_| ticket_type).collect()
}

/// Finds places for the wish in a single standing area, using the first of `types` that has capacity there.
fn fitting_area(wish: &Wish, event: &Event, types: &[u8]) -> Option<Fit> {
    if wish.accessible {
        return None;
    }
    let areas = (0..=u16::MAX).zip(&event.layout.areas);
    let mut areas = areas.filter(|(_, (category, _))| wish.accepts_category(*category));
    areas.find_map(|(area, _)| {
        let wanted = [(area, wish.quantity)];
        event.check_quotas(&[], &wanted, 0).ok()?;
        let areas = check_areas(event, &wanted).ok()?;
        let fits = |no: &&u8| {
            let all = places_with_types(&[], &areas, &repeat_type_per_place(wish, **no));
            event.check_capacities(&all).is_ok()
        };
        let types = repeat_type_per_place(wish, *types.iter().find(fits)?);
        Some(Fit { seats: Vec::new(), areas, types })
    })
}

/// Returns true if free places fit the wish. Scans every seat, as the audit's cross-check of the search. Always false
/// for accessible wishes and for events with quotas, which the scan does not cover.
pub(crate) fn fits_by_full_scan(wish: &Wish, event: &Event, cutoff_ms: u64) -> bool {
    use crate::seats::free_index::runs;
    use crate::seats::layout::SeatKind;
    let types = event.types_to_offer(wish.quantity, cutoff_ms);
    let has_quotas = event.terms.as_ref().is_some_and(|terms| terms.has_quotas());
    if wish.accessible || has_quotas || types.is_empty() {
        return false;
    }
    let layout = &event.layout;
    let zone = |zone: u32| layout.zones.get(zone as usize);
    let stretches = layout.stretches.iter().filter(|stretch| {
        zone(stretch.zone).is_some_and(|zone| {
            zone.kind != SeatKind::Accessible && wish.accepts_category(zone.category)
        })
    });
    let is_free = |seat| event.is_free_for(seat, 0);
    let free = stretches.flat_map(|stretch| {
        runs(stretch, &is_free).map(|run| run.end - run.start).collect::<Vec<u32>>()
    });
    let seats = if wish.adjacent { free.max() } else { Some(free.sum()) };
    seats.unwrap_or(0) >= wish.quantity || fitting_area(wish, event, &types).is_some()
}
