//! A change of an event's seating plan. It is tried on a copy of the event, which is kept if every rule holds.

use std::collections::BTreeSet;

use rowlock_proto::error_code::ErrorCode;

use super::count_of;
use crate::data::{Booking, Event, Place, Response, SeatingPlan, refuse};

impl Event {
    pub(crate) fn plan(&self) -> SeatingPlan {
        let areas = (0..).zip(&self.areas).map(|(area, it)| (it.0, self.area_size(area)));
        SeatingPlan {
            seats: self.seats.clone(),
            seat_info: self.seat_info.clone(),
            areas: areas.collect(),
        }
    }

    pub(crate) fn change_plan(
        &mut self,
        from: &SeatingPlan,
        to: &SeatingPlan,
        removed: &[u32],
    ) -> Response {
        if self.is_closed_for_good() {
            return refuse(ErrorCode::EventStateConflict);
        }
        if let Some((_, until_ms)) = self.grace {
            return Response::Refused(ErrorCode::CancellationPending, Vec::new(), until_ms);
        }
        if *from != self.plan() {
            return refuse(ErrorCode::SeatMapChanged);
        }
        if to.seats.len() < from.seats.len() {
            return refuse(ErrorCode::SeatMapInvalid);
        }
        let (known, unknown): (Vec<u32>, Vec<u32>) =
            removed.iter().partition(|&&seat| (seat as usize) < self.seats.len());
        let owned = known.into_iter().filter(|&seat| self.owner(seat).is_some()).collect();
        for (code, seats) in [(ErrorCode::SeatUnknown, unknown), (ErrorCode::SeatTaken, owned)] {
            if !seats.is_empty() {
                return Response::Refused(code, seats, 0);
            }
        }

        let days = count_of(self.days().len().max(1));
        let mut new = Self {
            seats: to.seats.clone(),
            seat_info: to.seat_info.clone(),
            areas: to.areas.iter().map(|&(category, size)| (category, size * days)).collect(),
            ..self.clone()
        };
        new.blocked.extend(removed);
        new.removed.extend(removed);

        let named = self.bookings.iter().filter(|it| !it.collected).flat_map(Booking::all_places);
        let repriced: Vec<Place> = named
            .map(|it| it.0)
            .filter(|&it| new.category_of(it) != self.category_of(it))
            .collect();
        if !repriced.is_empty() {
            let seat = |place| if let Place::Seat(seat) = place { Some(seat) } else { None };
            let seats: BTreeSet<u32> = repriced.into_iter().filter_map(seat).collect();
            return Response::Refused(ErrorCode::PricesInUse, Vec::from_iter(seats), 0);
        }
        for (area, &(_, size)) in (0..).zip(&from.areas) {
            let needed = size - self.free_on_every_day(area);
            if new.area_size(area) < needed {
                return Response::Refused(ErrorCode::CapacityInUse, Vec::new(), needed.into());
            }
        }
        for category in 0..self.prices.len() {
            let lost =
                self.free_unallocated(category).saturating_sub(new.free_unallocated(category));
            if let Some(spare) = self.left_for_channel(category, "").filter(|&spare| lost > spare) {
                return Response::Refused(ErrorCode::QuotaKept, Vec::new(), spare.into());
            }
        }
        *self = new;
        Response::Done
    }
}
