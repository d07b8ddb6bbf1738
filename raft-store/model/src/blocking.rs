//! Blocked seats, and blocked places in general admission areas.

use rowlock_proto::error_code::ErrorCode;

use super::hold::check_seats_free;
use crate::data::{Event, Model, Place, Response, refuse};

/// Reason under which places from a refund are blocked.
pub(super) const HOUSE_REASON: &str = "house";

impl Event {
    pub(super) fn block_refunded(&mut self, places: &[Place]) {
        for &place in places {
            match place {
                Place::Seat(seat) => {
                    self.blocked.insert(seat);
                }
                Place::Area(area) => {
                    *self.blocked_places.entry((area, HOUSE_REASON.to_owned())).or_default() += 1;
                }
            }
        }
    }
}

impl Model {
    pub(super) fn block(&mut self, event_no: usize, seats: &[u32]) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let new: Vec<u32> =
            seats.iter().copied().filter(|seat| !event.blocked.contains(seat)).collect();
        if let Some(response) = check_seats_free(event, &new) {
            return response;
        }
        event.blocked.extend(seats);
        Response::Done
    }

    pub(super) fn unblock(&mut self, event_no: usize, seats: &[u32]) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let exists = |seat: u32| (seat as usize) < event.seats.len();
        let unknown: Vec<u32> = seats.iter().copied().filter(|&seat| !exists(seat)).collect();
        if !unknown.is_empty() {
            return Response::Refused(ErrorCode::SeatUnknown, unknown, 0);
        }
        let owned: Vec<u32> =
            seats.iter().copied().filter(|&seat| event.owner(seat).is_some()).collect();
        if !owned.is_empty() {
            return Response::Refused(ErrorCode::SeatNotBlocked, owned, 0);
        }
        event.blocked.retain(|seat| !seats.contains(seat));
        event.removed.retain(|seat| !seats.contains(seat));
        Response::Done
    }

    pub(super) fn block_places(
        &mut self,
        event_no: usize,
        area: u16,
        count: u32,
        reason: &str,
    ) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if usize::from(area) >= event.areas.len() {
            return Response::Refused(ErrorCode::AreaUnknown, Vec::new(), area.into());
        }
        let block = (area, reason.to_owned());
        let max =
            event.free_on_every_day(area) + event.blocked_places.get(&block).copied().unwrap_or(0);
        if count > max {
            return Response::Refused(ErrorCode::NotEnoughSeats, Vec::new(), max.into());
        }
        event.blocked_places.insert(block, count);
        event.blocked_places.retain(|_, count| *count > 0);
        Response::Done
    }
}
