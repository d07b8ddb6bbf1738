//! Blocked seats and places: kept for the house, broken, behind a camera. Seats by name, places of areas by number.
//!
//! The code handles these failures:
//! - The command arrives twice: seats are named, and of an area it is said how many places are blocked, not how
//!   many more.
//! - Due holds hide free places: they are retired first.
//! - An area's place is free on Saturday alone: it is not blocked, since it would be on Friday too. A place that comes
//!   back with a refund is.
//! - Every refund gives another reason: past [`REASONS_MAX`] its places are blocked under a common one.
//!
//! Invariants: a blocked seat has no owner; no number of places is 0, and an area has room for them all.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::EventId;
use rowlock_types::{Answer, AreaCounts, ChangeKind, Refusal, Reply};

use super::hold::{event_no, judge_seats};
use super::terms::capacity::day_count;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::seats::booking::Places;
use crate::{State, refuse};

/// Limit of reasons for blocked places in one event, counted for each area. Past it each area gets only one more, the
/// common reason.
const REASONS_MAX: usize = 1_000;
const COMMON_REASON: &str = "refunded";

/// An area, and why some of its places are not for sale.
pub(crate) type AreaReason = (u16, Arc<str>);

/// Blocked seats and places of an event, with the reasons.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocked {
    pub seats: BTreeMap<u32, Arc<str>>,
    pub places: BTreeMap<AreaReason, u32>,
}

impl Blocked {
    fn has_room_for(&self, reason: &AreaReason) -> bool {
        self.places.len() < REASONS_MAX || self.places.contains_key(reason)
    }

    fn places_for(&self, reason: &AreaReason) -> u32 {
        self.places.get(reason).copied().unwrap_or(0)
    }
}

impl Event {
    /// Returns the counts of the areas as if nobody had a place in them.
    pub(crate) fn areas_without_owners(&self) -> Vec<AreaCounts> {
        let mut areas = self.layout.no_places_taken();
        // A place that is taken on Friday is free for others on Saturday.
        let days = self.terms.as_deref().map_or(1, |terms| day_count(&terms.capacities));
        areas.iter_mut().for_each(|area| area.capacity = area.capacity.saturating_mul(days));
        for ((area, _), count) in &self.blocked.places {
            if let Some(area) = areas.get_mut(usize::from(*area)) {
                area.blocked += count;
            }
        }
        areas
    }

    /// Sets the number of places that are blocked for a reason. The caller has checked that there is room.
    fn set_blocked(&mut self, reason: AreaReason, count: u32) {
        let before = self.blocked.places.remove(&reason).unwrap_or(0);
        if let Some(area) = self.areas.get_mut(usize::from(reason.0)) {
            area.blocked = area.blocked - before + count;
        }
        if count > 0 {
            self.blocked.places.insert(reason, count);
        }
    }
}

impl State {
    /// Blocks free seats, all or none. Seats that are blocked already take the new reason.
    pub(crate) fn block_seats(&mut self, id: EventId, seats: &[u32], reason: &str) -> Answer {
        self.retire_due_owners(id, seats);
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let fresh: Vec<u32> =
            seats.iter().copied().filter(|seat| !event.blocked.seats.contains_key(seat)).collect();
        judge_seats(event, &fresh)?;
        let reason: Arc<str> = reason.into();
        let same = |seat: &u32| event.blocked.seats.get(seat) == Some(&reason);
        if seats.iter().all(same) {
            return Ok(Reply::Done);
        }
        for &seat in seats {
            event.block(seat, Arc::clone(&reason));
        }
        self.log.touch(RecordKey::Blocked(event_no(event)));
        let (seats, reason) = (seats.to_vec(), reason.as_ref().to_owned());
        self.log.note(ChangeKind::SeatsBlocked { event: id, seats, reason });
        Ok(Reply::Done)
    }

    /// Puts blocked seats back on sale. Seats that are free already count as a repeated request.
    pub(crate) fn unblock_seats(&mut self, id: EventId, seats: &[u32]) -> Answer {
        self.retire_due_owners(id, seats);
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let unknown: Vec<u32> =
            seats.iter().copied().filter(|&seat| event.owner(seat).is_none()).collect();
        if !unknown.is_empty() {
            return Err(Refusal { seats: unknown, ..Refusal::of(ErrorCode::SeatUnknown) });
        }
        let owned: Vec<u32> =
            seats.iter().copied().filter(|&seat| event.owner(seat) != Some(0)).collect();
        if !owned.is_empty() {
            return Err(Refusal { seats: owned, ..Refusal::of(ErrorCode::SeatNotBlocked) });
        }
        let freed: Vec<u32> = seats.iter().copied().filter(|&seat| event.unblock(seat)).collect();
        if !freed.is_empty() {
            self.log.touch(RecordKey::Blocked(event_no(event)));
            self.log.note(ChangeKind::SeatsUnblocked { event: id, seats: freed });
            self.stir(id);
        }
        Ok(Reply::Done)
    }

    /// Sets the number of an area's places that are blocked for this reason.
    pub(crate) fn block_places(
        &mut self,
        id: EventId,
        area: u16,
        count: u32,
        reason: &str,
    ) -> Answer {
        let reason: AreaReason = (area, reason.into());
        let before = self.events.get(&id).map_or(0, |event| event.blocked.places_for(&reason));
        let more = count.saturating_sub(before);
        let has_room = |state: &Self| {
            let event = state.events.get(&id);
            event.is_none_or(|it| it.free_on_each_day(area).is_some_and(|free| free >= more))
        };
        while !has_room(self) && self.retire_some_due(id) {}
        let Some(event) = self.events.get(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let Some(free) = event.free_on_each_day(area) else {
            return Err(Refusal { limit: area.into(), ..Refusal::of(ErrorCode::AreaUnknown) });
        };
        let most = free.saturating_add(before);
        if count > most {
            let refusal = Refusal { limit: most.into(), ..Refusal::of(ErrorCode::NotEnoughSeats) };
            return Err(self.unless_more_is_due(id, refusal));
        }
        if count == before {
            return Ok(Reply::Done);
        }
        if !event.blocked.has_room_for(&reason) {
            return refuse(ErrorCode::TermsFull);
        }
        self.change_blocked(id, reason, count);
        if count < before {
            self.stir(id);
        }
        Ok(Reply::Done)
    }

    /// Blocks places that were just returned, so they exist and are free.
    pub(crate) fn block_returned(&mut self, id: EventId, places: &Places, reason: &str) {
        if !places.seats.is_empty() {
            self.block_seats(id, &places.seats, reason).ok();
        }
        for &(area, more) in &places.areas {
            let Some(event) = self.events.get(&id) else { return };
            let mut reason: AreaReason = (area, reason.into());
            if !event.blocked.has_room_for(&reason) {
                reason.1 = COMMON_REASON.into();
            }
            let count = event.blocked.places_for(&reason).saturating_add(more);
            self.change_blocked(id, reason, count);
        }
    }

    fn change_blocked(&mut self, id: EventId, reason: AreaReason, count: u32) {
        let Some(event) = self.events.get_mut(&id) else { return };
        let (area, why) = (reason.0, reason.1.as_ref().to_owned());
        event.set_blocked(reason, count);
        self.log.touch(RecordKey::Blocked(event_no(event)));
        self.log.note(ChangeKind::PlacesBlocked { event: id, area, count, reason: why });
    }

    /// Returns the blocked seats and places of an event, with the reasons.
    pub fn blocked(&self, id: EventId) -> Option<&Blocked> {
        let event = self.events.get(&id)?;
        event.assert_whole();
        Some(&event.blocked)
    }
}
