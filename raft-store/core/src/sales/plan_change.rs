//! Replaces the seat map of an event that may have sold tickets (decision 0095).
//!
//! Bookings and signed codes name seats and areas by index, so a map can only grow, and a removed seat stays in it,
//! blocked. The core has no labels: the caller makes sure that each index still means the same seat.
//!
//! The code handles these failures, and a refusal changes nothing:
//! - Another change came first: `from` is no longer the event's map.
//! - A removed seat was held or sold since the caller looked. A payment that arrives for it later is refunded.
//! - A place changes its category while a booking names it. Fees, discounts and taxes are computed from categories, even
//!   for refunded places and for lapsed holds that may still be paid.
//! - An area becomes too small for one of its days, or a category for its quotas.
//! - Due holds hide free places: they are retired first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Answer, MapChange, Refusal, Reply, SEATS_PER_HOLD_MAX};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::{reject, require};
use crate::seats::booking::{Booking, Place};
use crate::seats::layout::Layout;

impl Context<'_> {
    /// `layout` is that of the new map, if the shard has it.
    pub(crate) fn replace_map(
        &mut self,
        change: &MapChange,
        layout: Option<Arc<Layout>>,
    ) -> Answer {
        let &MapChange { from, to, ref removed } = change;
        require(!self.is_closed_for_good(), ErrorCode::EventStateConflict)?;
        if let Some(pending) = &self.event.grace_period {
            let limit = pending.view().deadline_ms;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::CancellationPending) });
        }
        require(self.event.spec.map == from, ErrorCode::SeatMapChanged)?;
        let layout = layout.ok_or_else(|| Refusal::of(ErrorCode::SeatMapNotFound))?;
        check_indexes(&self.event.layout, &layout)?;
        while self.retire_some_due() {}
        self.check_no_due_holds()?;
        check_removed(self.event, removed)?;
        check_categories(self.event, &layout)?;
        check_areas(self.event, &layout)?;
        check_quotas(self.event, &layout, removed)?;
        self.check_unreserved(|event, place| layout.category(place) != event.category(place))?;

        self.remove_seats(removed)?;
        if to != from {
            // The last record of owners becomes longer.
            let last = self.event.counts().total.checked_sub(1);
            self.touch_seats(last.as_slice());
            self.event.set_map(to, layout);
            self.event_changed();
        }
        Ok(Reply::Done)
    }
}

fn check_indexes(old: &Layout, new: &Layout) -> Result<(), Refusal> {
    let detail = if new.category_count != old.category_count {
        "the new map has another number of categories"
    } else if new.categories.len() < old.categories.len() {
        "the new map has fewer seats; keep them in it, and list them as removed"
    } else if new.areas.len() < old.areas.len() {
        "the new map has fewer areas; keep them in it, with a capacity of 0"
    } else {
        return Ok(());
    };
    reject(Refusal { detail: detail.to_owned(), ..Refusal::of(ErrorCode::SeatMapInvalid) })
}

/// Refuses if there are any `seats`. It names no more of them than a stored refusal does, so a retry gets the same answer.
fn refuse_any(code: ErrorCode, seats: impl Iterator<Item = u32>) -> Result<(), Refusal> {
    let seats: Vec<u32> = seats.take(SEATS_PER_HOLD_MAX).collect();
    if seats.is_empty() { Ok(()) } else { reject(Refusal { seats, ..Refusal::of(code) }) }
}

fn check_removed(event: &Event, removed: &[u32]) -> Result<(), Refusal> {
    let seats = || removed.iter().copied();
    refuse_any(ErrorCode::SeatUnknown, seats().filter(|&seat| event.owner(seat).is_none()))?;
    refuse_any(ErrorCode::SeatTaken, seats().filter(|&seat| event.owner(seat) != Some(0)))
}

fn check_categories(event: &Event, new: &Layout) -> Result<(), Refusal> {
    let (mut seats, mut has_area) = (BTreeSet::new(), false);
    let stored = event.bookings().iter().filter(|booking| !booking.is_collected());
    for (_, place, _) in stored.flat_map(Booking::all_places) {
        if new.category(place) != event.category(place) {
            match place {
                Place::Seat(seat) => _ = seats.insert(seat),
                Place::Area(_) => has_area = true,
            }
        }
    }
    refuse_any(ErrorCode::PricesInUse, seats.into_iter())?;
    require(!has_area, ErrorCode::PricesInUse)
}

fn check_areas(event: &Event, new: &Layout) -> Result<(), Refusal> {
    let sizes = event.layout.areas.iter().zip(&new.areas);
    for (area, (&(_, before), &(_, after))) in (0..=u16::MAX).zip(sizes) {
        let needed = before.saturating_sub(event.count_free_on_every_day(area).unwrap_or(0));
        if after < needed {
            let limit = needed.into();
            return reject(Refusal { limit, ..Refusal::of(ErrorCode::CapacityInUse) });
        }
    }
    Ok(())
}

/// Quotas may promise more than is free already. A change is refused only if it takes a promised place away.
fn check_quotas(event: &Event, new: &Layout, removed: &[u32]) -> Result<(), Refusal> {
    let Some(terms) = event.terms.as_deref().filter(|terms| terms.has_quotas()) else {
        return Ok(());
    };
    let after = free_by_category(event, new, &removed.iter().copied().collect());
    for (category, before) in free_by_category(event, &event.layout, &BTreeSet::new()) {
        let promised = before.min(terms.promised_to_others(category, 0).into());
        if after.get(&category).copied().unwrap_or(0) < promised {
            let limit = before - promised;
            return reject(Refusal { limit, ..Refusal::of(ErrorCode::QuotaKept) });
        }
    }
    Ok(())
}

/// Counts the places from which quotas could be filled if the event had this layout.
fn free_by_category(event: &Event, layout: &Layout, removed: &BTreeSet<u32>) -> BTreeMap<u8, u64> {
    let mut free = BTreeMap::new();
    for (seat, &category) in (0..).zip(&layout.categories) {
        let is_new = event.owner(seat).is_none();
        if is_new || (event.is_free_for(seat, 0) && !removed.contains(&seat)) {
            *free.entry(category).or_default() += 1;
        }
    }
    for (area, &(category, places)) in layout.areas.iter().enumerate() {
        let taken = event.areas().get(area).map_or(0, |it| it.capacity - it.available());
        let left = places.saturating_mul(event.days()).saturating_sub(taken);
        *free.entry(category).or_default() += u64::from(left);
    }
    free
}
