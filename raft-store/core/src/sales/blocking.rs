//! Takes places off sale, such as house seats, broken seats or seats behind a camera. Seats are blocked by name, places
//! in areas by count.
//!
//! The code handles these failures:
//! - The command arrives twice: it names the seats, or gives an area's total of blocked places, so a repeat changes
//!   nothing.
//! - Due holds hide free places: they are retired first.
//! - A place in an area is free on only one day: it can't be blocked, since a block covers all days. A refunded place
//!   can.
//! - Every refund gives another reason: beyond [`REASONS_MAX`] reasons, its places are blocked under a common reason.
//! - Somebody types the reason of removed seats, or gives a removed seat another: from version 4, only a change of the
//!   plan removes a seat, and only unblocking brings it back.

use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::seat_map::REMOVED_REASON;
use rowlock_types::stored_texts::RESERVED_REASON;
use rowlock_types::{Answer, ChangeKind, Refusal, Reply};

use super::hold::check_seats_free;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::seats::blocked::{AreaReason, Blocked};
use crate::seats::booking::{Place, Places};

/// Maximum number of (area, reason) pairs in one event. Beyond it, an area can only add `COMMON_REASON`.
const REASONS_MAX: usize = 1_000;
const COMMON_REASON: &str = "refunded";

impl Blocked {
    fn has_room_for(&self, reason: &AreaReason) -> bool {
        self.places.len() < REASONS_MAX || self.places.contains_key(reason)
    }
}

impl Context<'_> {
    /// Blocks free seats, all or none. Seats that are blocked already take the new reason, unless they were removed.
    pub(crate) fn block_seats(&mut self, seats: &[u32], reason: &str) -> Answer {
        if !self.outbox.rules().only_plan_change_removes_seats() {
            return self.block_as(seats, reason, reason == REMOVED_REASON);
        }

        let removed = &self.event.blocked().removed;
        let in_plan: Vec<u32> =
            seats.iter().copied().filter(|seat| !removed.contains(seat)).collect();
        self.block_as(&in_plan, reason, false)
    }

    /// Blocks the seats that a change of the plan removes.
    pub(super) fn remove_seats(&mut self, seats: &[u32]) -> Answer {
        self.block_as(seats, REMOVED_REASON, true)
    }

    fn block_as(&mut self, seats: &[u32], reason: &str, is_removed: bool) -> Answer {
        self.retire_due_owners(seats);
        self.check_seats_unreserved(seats)?;
        let blocked = self.event.blocked();
        let fresh: Vec<u32> =
            seats.iter().copied().filter(|seat| !blocked.seats.contains_key(seat)).collect();
        check_seats_free(self.event, &fresh)?;

        let reason: Arc<str> = reason.into();
        let is_unchanged = |seat: &u32| {
            blocked.seats.get(seat) == Some(&reason) && blocked.removed.contains(seat) == is_removed
        };
        if seats.iter().all(is_unchanged) {
            return Ok(Reply::Done);
        }

        for &seat in seats {
            self.event.block(seat, Arc::clone(&reason));
            self.event.set_removed(seat, is_removed);
        }
        self.outbox.touch(RecordKey::Blocked(self.event.no()));
        let (seats, reason) = (seats.to_vec(), reason.as_ref().to_owned());
        self.outbox.note(ChangeKind::SeatsBlocked { event: self.event.id, seats, reason });
        Ok(Reply::Done)
    }

    /// Puts blocked seats back on sale. Seats that are already free are ignored, so that a retry succeeds.
    pub(crate) fn unblock_seats(&mut self, seats: &[u32]) -> Answer {
        self.retire_due_owners(seats);
        let unknown: Vec<u32> =
            seats.iter().copied().filter(|&seat| self.event.owner(seat).is_none()).collect();
        if !unknown.is_empty() {
            return Err(Refusal { seats: unknown, ..Refusal::of(ErrorCode::SeatUnknown) });
        }
        let owned: Vec<u32> =
            seats.iter().copied().filter(|&seat| self.event.owner(seat) != Some(0)).collect();
        if !owned.is_empty() {
            return Err(Refusal { seats: owned, ..Refusal::of(ErrorCode::SeatNotBlocked) });
        }
        self.check_seats_unreserved(seats)?;
        let freed: Vec<u32> =
            seats.iter().copied().filter(|&seat| self.event.unblock(seat)).collect();
        if !freed.is_empty() {
            self.outbox.touch(RecordKey::Blocked(self.event.no()));
            self.outbox.note(ChangeKind::SeatsUnblocked { event: self.event.id, seats: freed });
            self.mark_waitlist_dirty();
        }
        Ok(Reply::Done)
    }

    /// Sets the number of an area's places that are blocked for this reason.
    pub(crate) fn block_places(&mut self, area: u16, count: u32, reason: &str) -> Answer {
        self.check_unreserved(|_, place| reason == RESERVED_REASON && place == Place::Area(area))?;
        let reason: AreaReason = (area, reason.into());
        let before = self.event.blocked().places_for(&reason);
        let more = count.saturating_sub(before);
        let has_room =
            |it: &Event| it.count_free_on_every_day(area).is_some_and(|free| free >= more);
        while !has_room(self.event) && self.retire_some_due() {}
        let Some(free) = self.event.count_free_on_every_day(area) else {
            return Err(Refusal { limit: area.into(), ..Refusal::of(ErrorCode::AreaUnknown) });
        };
        let most = free.saturating_add(before);
        if count > most {
            let refusal = Refusal { limit: most.into(), ..Refusal::of(ErrorCode::NotEnoughSeats) };
            return Err(self.overloaded_if_holds_due(refusal));
        }
        if count == before {
            return Ok(Reply::Done);
        }
        if !self.event.blocked().has_room_for(&reason) {
            return refuse(ErrorCode::TermsFull);
        }
        self.change_blocked(reason, count);
        if count < before {
            self.mark_waitlist_dirty();
        }
        Ok(Reply::Done)
    }

    /// Blocks places that a refund has just freed. They need no checks, since they exist and are free.
    pub(crate) fn block_returned(&mut self, places: &Places, reason: &str) {
        if !places.seats.is_empty() {
            self.block_seats(&places.seats, reason).ok();
        }
        for &(area, more) in &places.areas {
            let mut reason: AreaReason = (area, reason.into());
            if !self.event.blocked().has_room_for(&reason) {
                reason.1 = COMMON_REASON.into();
            }
            let count = self.event.blocked().places_for(&reason).saturating_add(more);
            self.change_blocked(reason, count);
        }
    }

    fn change_blocked(&mut self, reason: AreaReason, count: u32) {
        let (area, why) = (reason.0, reason.1.as_ref().to_owned());
        self.event.set_blocked(reason, count);
        self.outbox.touch(RecordKey::Blocked(self.event.no()));
        self.outbox.note(ChangeKind::PlacesBlocked {
            event: self.event.id,
            area,
            count,
            reason: why,
        });
    }
}
