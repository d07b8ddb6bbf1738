//! The organiser's commands to update, publish and cancel an event.

use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Answer, ChangeKind, EXPIRE_MAX, EventPatch, EventState, Refusal, Reply};

use super::context::Context;
use super::reschedule::Move;
use crate::record_key::RecordKey;
use crate::request::refuse;

pub(crate) fn price_count_mismatch(expected: usize, given: usize) -> Answer {
    let detail = format!("the seat map has {expected} categories and {given} prices are given");
    Err(Refusal { detail, ..Refusal::of(ErrorCode::Invalid) })
}

impl Context<'_> {
    pub(crate) fn update_event(&mut self, patch: &EventPatch) -> Answer {
        let in_use = !patch.prices.is_empty() && self.seats_in_use();
        if self.event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        let mut spec = self.event.spec.clone();
        if !patch.prices.is_empty() {
            if patch.prices.len() != spec.prices.len() {
                return price_count_mismatch(spec.prices.len(), patch.prices.len());
            }
            // Prices can't change while places are held or sold. Due holds don't count.
            if patch.prices != spec.prices && in_use {
                return refuse(ErrorCode::PricesInUse);
            }
            spec.prices.clone_from(&patch.prices);
        }
        if let Some(to_ms) = patch.date_ms.filter(|&to_ms| to_ms != spec.date_ms) {
            self.check_move(Move { from_ms: spec.date_ms, to_ms })?;
        }

        let text = |old: &mut String, new: &Option<String>| {
            if let Some(new) = new {
                old.clone_from(new);
            }
        };
        text(&mut spec.name, &patch.name);
        text(&mut spec.description, &patch.description);
        text(&mut spec.category, &patch.category);
        text(&mut spec.image_url, &patch.image_url);
        spec.date_ms = patch.date_ms.unwrap_or(spec.date_ms);
        spec.sale_start_ms = patch.sale_start_ms.unwrap_or(spec.sale_start_ms);
        spec.hold_ttl_ms = patch.hold_ttl_ms.unwrap_or(spec.hold_ttl_ms);
        spec.max_seats_per_user = patch.max_seats_per_user.unwrap_or(spec.max_seats_per_user);
        if let Some(place) = &patch.place {
            spec.venue_name.clone_from(&place.venue_name);
            spec.city.clone_from(&place.city);
            spec.country.clone_from(&place.country);
            spec.position_e6 = place.position_e6;
            spec.time_zone.clone_from(&place.time_zone);
        }
        if spec != self.event.spec {
            let (from_ms, to_ms) = (self.event.spec.date_ms, spec.date_ms);
            let limit_changes = self.event.spec.max_seats_per_user != spec.max_seats_per_user;
            self.event.spec = spec;
            if limit_changes {
                self.event.refresh_blocked_users();
            }
            if from_ms != to_ms {
                let moved = Move { from_ms, to_ms };
                if self.outbox.rules().times_follow_date() {
                    self.follow_date_by_whole_days(moved);
                }
                self.note_new_date(moved);
            }
            self.event_changed();
        }
        Ok(Reply::Done)
    }

    pub(crate) fn publish_event(&mut self) -> Answer {
        let clock_ms = self.outbox.clock.now_ms;
        match self.event.state_at(clock_ms) {
            // A repeated request succeeds, and does not resume a paused sale.
            EventState::Published | EventState::Paused => Ok(Reply::Done),
            EventState::Cancelled | EventState::Ended => refuse(ErrorCode::EventStateConflict),
            EventState::Draft => {
                self.event.check_sale_may_start()?;
                self.event.state = EventState::Published;
                self.event_changed();
                self.schedule_lifecycle();
                Ok(Reply::Done)
            }
        }
    }

    /// Cancels an event, which ends its sale and its holds. Later `Tend` commands refund the sold bookings, and end the
    /// remaining holds if there were too many for this command.
    pub(crate) fn cancel_event(&mut self) {
        if self.event.state == EventState::Cancelled {
            return;
        }
        self.event.state = EventState::Cancelled;
        // Its bookings must be refunded, so the event can't stay archived.
        self.leave_archive();
        // Find the live holds through their deadlines, since scanning all bookings would take far longer.
        let held = self.event.held_deadlines().take(EXPIRE_MAX as usize);
        let held: BTreeSet<u32> = held.map(|deadline| deadline.seq).collect();
        let holds: Vec<_> = held
            .into_iter()
            .filter_map(|seq| self.end_hold(seq, self.cancelled_hold_state(seq)?))
            .collect();
        if !holds.is_empty() {
            self.outbox.note(ChangeKind::HoldsExpired { holds });
        }
        // Fails only if the event has no waiting room.
        self.close_waiting_room().ok();
        self.event_changed();
        self.schedule_lifecycle();
    }

    /// Returns the state in which a hold of a cancelled event ends. Returns `None` if the booking is not held.
    pub(crate) fn cancelled_hold_state(&self, seq: u32) -> Option<BookingState> {
        let booking = self.event.booking(seq)?;
        let is_held = booking.state() == BookingState::Held;
        let over = booking.is_due(self.outbox.clock);
        is_held.then_some(if over { BookingState::Expired } else { BookingState::Released })
    }

    fn seats_in_use(&self) -> bool {
        let clock = self.outbox.clock;
        let (counts, areas) = (self.event.counts_now(clock), self.event.areas_now(clock));
        counts.held + counts.sold > 0 || areas.iter().any(|area| area.held + area.sold > 0)
    }

    pub(crate) fn event_changed(&mut self) {
        let state = self.event.announced_state();
        self.outbox.note(ChangeKind::EventChanged { event: self.event.id, state });
        self.event.revision = self.outbox.revision;
        self.outbox.touch(RecordKey::Event(self.event.no()));
        self.schedule_collection();
        self.mark_waitlist_dirty();
    }
}
