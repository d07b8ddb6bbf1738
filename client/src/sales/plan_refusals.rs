//! Finds the reasons for which the cluster would refuse a change of plan, before anything is uploaded.
//!
//! These are the rules of the command `replace-map`, in its order. The cluster checks them again, since a sale may come
//! between. A rule here must never be stricter than the cluster's.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

use rowlock_plan::change::PlanChange;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{BookingId, ErrorCode, SeatMapHash};
use rowlock_types::SEATS_PER_HOLD_MAX;

use super::buyers::Order;
use crate::inventory::terms::{Day, EventTerms};
use crate::model::error::Refusal;
use crate::model::types::{Booking, Event, EventState};

/// The state of an event that a change of its plan must fit.
pub(super) struct Sales<'a> {
    pub(super) event: &'a Event,
    /// The map that the change was computed from, and its hash.
    pub(super) map: &'a SeatMap,
    pub(super) from: SeatMapHash,
    pub(super) terms: &'a EventTerms,
    pub(super) blocked: &'a BTreeSet<u32>,
    /// May be empty unless [`needs_bookings`] is true.
    pub(super) orders: &'a [Order],
}

/// A booked seat that prevents a change.
pub(super) struct Conflict {
    pub(super) seat: u32,
    pub(super) booking: BookingId,
    pub(super) is_renewal: bool,
}

/// True if the counts of an event can't decide whether the change fits.
pub(super) fn needs_bookings(map: &SeatMap, terms: &EventTerms, change: &PlanChange) -> bool {
    let areas = || map.areas.iter().zip(&change.map.areas);
    let shrinks = areas().any(|(old, new)| new.capacity < old.capacity);
    let takes_places = shrinks || !change.removed.is_empty() || !change.recategorised.is_empty();

    areas().any(|(old, new)| old.category != new.category)
        || (shrinks && !days(terms).is_empty())
        || (takes_places && terms.channels.iter().any(|(it, ..)| !it.quotas.is_empty()))
}

fn days(terms: &EventTerms) -> Vec<&Day> {
    let mut days = Vec::new();
    for day in terms.capacities.iter().filter_map(|(it, _)| it.day.as_ref()) {
        if !days.contains(&day) {
            days.push(day);
        }
    }
    days
}

pub(super) fn refusal(code: ErrorCode, detail: impl Into<String>) -> Refusal {
    Refusal { code, seats: Vec::new(), limit: 0, detail: detail.into(), at: None }
}

impl Sales<'_> {
    /// Returns all refusals. The cluster would answer with the first.
    pub(super) fn refusals(
        &self,
        change: &PlanChange,
        removed: &[Conflict],
        recategorised: &[Conflict],
    ) -> Vec<Refusal> {
        let mut all = Vec::from_iter(self.check_state());
        if self.event.spec.map != self.from {
            // The other rules would compare the change with the counts of another map.
            let detail = "the event's plan has changed meanwhile; read it, and edit it again";
            all.push(refusal(ErrorCode::SeatMapChanged, detail));
            return all;
        }

        all.extend(self.check_removed(removed));
        all.extend(recategorised.first().map(|first| {
            let label = self.label(first.seat);
            let detail = format!("{label} is or was booked, so it can't get another category");
            Refusal { seats: seats_of(recategorised), ..refusal(ErrorCode::PricesInUse, detail) }
        }));
        all.extend(self.check_area_categories(&change.map));
        all.extend(self.check_area_sizes(&change.map));
        all.extend(self.check_quotas(change));
        all
    }

    fn check_state(&self) -> Option<Refusal> {
        let Event { state, cancellation, can_reopen, .. } = *self.event;
        if state == EventState::Cancelled || (state == EventState::Ended && !can_reopen) {
            let detail = "the event is cancelled or over, so its plan can't change";
            return Some(refusal(ErrorCode::EventStateConflict, detail));
        }
        cancellation.map(|pending| {
            let detail = "the event is being cancelled; take that back first";
            Refusal {
                limit: pending.deadline_ms,
                ..refusal(ErrorCode::CancellationPending, detail)
            }
        })
    }

    fn check_removed(&self, removed: &[Conflict]) -> Option<Refusal> {
        let first = removed.first()?;
        let (label, reference) = (self.label(first.seat), first.booking.reference());
        let detail = if first.is_renewal {
            format!("{label} is kept for renewal {reference}; cancel that first")
        } else {
            format!("{label} is held or sold in order {reference}; exchange or refund it first")
        };
        Some(Refusal { seats: seats_of(removed), ..refusal(ErrorCode::SeatTaken, detail) })
    }

    fn check_area_categories(&self, new: &SeatMap) -> Vec<Refusal> {
        let lines = self.orders.iter().flat_map(|it| &it.booking.extras.areas);
        let mut booked: BTreeSet<u32> = lines.map(|line| line.area).collect();
        // A booking's lines lack the places that were refunded while it kept others.
        let former = self.orders.iter().flat_map(|it| &it.ledger.former_places);
        booked.extend(former.filter(|it| !it.is_seat).map(|it| it.index));

        let areas = (0_u32..).zip(self.map.areas.iter().zip(&new.areas));
        areas
            .filter(|(area, (old, new))| old.category != new.category && booked.contains(area))
            .map(|(_, (old, _))| {
                let detail =
                    format!("{} is or was booked, so it can't get another category", old.name);
                refusal(ErrorCode::PricesInUse, detail)
            })
            .collect()
    }

    fn check_area_sizes(&self, new: &SeatMap) -> Vec<Refusal> {
        let mut refusals = Vec::new();
        let sizes = self.map.areas.iter().zip(&new.areas);
        for ((area, counts), (old, new)) in (0..).zip(&self.event.areas).zip(sizes) {
            if new.capacity >= old.capacity {
                continue;
            }

            let open = old.capacity.saturating_sub(counts.blocked);
            let free_by_day = days(self.terms)
                .into_iter()
                .map(|day| open.saturating_sub(self.count_tickets(area, day)));
            let needed = old.capacity.saturating_sub(free_by_day.fold(counts.free(), u32::min));
            if new.capacity < needed {
                let detail = format!(
                    "{} would have {} places, but {needed} are held, sold or blocked",
                    old.name, new.capacity
                );
                let limit = needed.into();
                refusals.push(Refusal { limit, ..refusal(ErrorCode::CapacityInUse, detail) });
            }
        }
        refusals
    }

    /// Counts the held and sold tickets of an area that are valid on `day`.
    fn count_tickets(&self, area: u32, day: &Day) -> u32 {
        let mut count = 0;
        for booking in self.live_bookings() {
            for (at, _) in (booking.seats.len()..).zip(areas_of(booking)).filter(|it| it.1 == area)
            {
                let name = booking.extras.types.get(at);
                let days = name.map(|it| self.terms.days_of(it)).unwrap_or_default();
                count += u32::from(days.is_empty() || days.contains(day));
            }
        }
        count
    }

    /// Quotas may promise more than is free already. A change is refused only if it takes a promised place away.
    fn check_quotas(&self, change: &PlanChange) -> Vec<Refusal> {
        let has_quotas = self.terms.channels.iter().any(|(it, ..)| !it.quotas.is_empty());
        if !has_quotas || !needs_bookings(self.map, self.terms, change) {
            return Vec::new();
        }

        let allocated = self.terms.channels.iter().flat_map(|(_, _, seats)| seats);
        let allocated: BTreeSet<u32> = allocated.copied().collect();
        let promised = self.unused_quotas(&allocated);

        let mut taken: BTreeSet<u32> = allocated.union(self.blocked).copied().collect();
        taken.extend(self.live_bookings().flat_map(|it| &it.seats));
        let before = self.count_free(self.map, &taken);
        taken.extend(&change.removed);
        let after = self.count_free(&change.map, &taken);

        let mut refusals = Vec::new();
        for (index, category) in (0_u32..).zip(&self.map.categories) {
            let [before, after, promised] =
                [&before, &after, &promised].map(|it| it.get(&index).copied().unwrap_or(0));
            let promised = promised.min(before);
            if after < promised {
                let detail = format!(
                    "{} would have {after} free places, but the quotas of channels keep {promised}; lower them first",
                    category.name
                );
                let limit = before - promised;
                refusals.push(Refusal { limit, ..refusal(ErrorCode::QuotaKept, detail) });
            }
        }
        refusals
    }

    /// Returns the places of each category that channels may still sell from their quotas.
    fn unused_quotas(&self, allocated: &BTreeSet<u32>) -> BTreeMap<u32, u64> {
        let mut unused = BTreeMap::<(&str, u32), u64>::new();
        for (channel, ..) in &self.terms.channels {
            for &(category, count) in &channel.quotas {
                *unused.entry((channel.name.as_str(), category)).or_default() += u64::from(count);
            }
        }

        let categories = Vec::from_iter(self.map.seats().map(|(.., seat)| seat.category));
        for booking in self.live_bookings() {
            let seats = booking.seats.iter().filter(|&seat| !allocated.contains(seat));
            let seats = seats.filter_map(|&seat| categories.get(seat as usize).copied());
            let areas = areas_of(booking).filter_map(|area| self.map.areas.get(area as usize));
            for category in seats.chain(areas.map(|it| it.category)) {
                let quota = (booking.extras.channel.as_str(), u32::from(category));
                unused.entry(quota).and_modify(|left| *left = left.saturating_sub(1));
            }
        }

        let mut by_category = BTreeMap::<u32, u64>::new();
        for ((_, category), left) in unused {
            *by_category.entry(category).or_default() += left;
        }
        by_category
    }

    /// Counts the places of each category from which quotas could be filled if the event had this map.
    fn count_free(&self, map: &SeatMap, taken: &BTreeSet<u32>) -> BTreeMap<u32, u64> {
        let mut free = BTreeMap::<u32, u64>::new();
        for (.., seat) in map.seats().filter(|(index, ..)| !taken.contains(index)) {
            *free.entry(seat.category.into()).or_default() += 1;
        }

        let day_count = days(self.terms).len().max(1) as u64;
        for (at, area) in map.areas.iter().enumerate() {
            let taken = self.event.areas.get(at).map_or(0, |it| it.capacity - it.free());
            let left = (u64::from(area.capacity) * day_count).saturating_sub(taken.into());
            *free.entry(area.category.into()).or_default() += left;
        }
        free
    }

    fn live_bookings(&self) -> impl Iterator<Item = &Booking> {
        self.orders.iter().map(|it| &it.booking).filter(|it| it.state.owns_seats())
    }

    fn label(&self, index: u32) -> String {
        match self.map.seats().nth(index as usize) {
            Some((_, section, row, seat)) => {
                format!("{}, row {}, seat {}", section.name, row.label, seat.label)
            }
            None => "a seat".to_owned(),
        }
    }
}

/// Returns the area of each of a booking's standing places.
fn areas_of(booking: &Booking) -> impl Iterator<Item = u32> {
    booking.extras.areas.iter().flat_map(|line| repeat_n(line.area, line.count as usize))
}

fn seats_of(conflicts: &[Conflict]) -> Vec<u32> {
    let seats: BTreeSet<u32> = conflicts.iter().map(|it| it.seat).collect();
    seats.into_iter().take(SEATS_PER_HOLD_MAX).collect()
}
