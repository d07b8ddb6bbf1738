//! Events as the organiser shapes them: created as drafts, published, changed, cancelled.

use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EVENTS_PER_SLOT_MAX, EventId};
use rowlock_types::{
    Answer, ChangeKind, EXPIRE_MAX, EventPatch, EventSpec, EventState, Refusal, Reply, TermsChange,
};

use super::event::Event;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::RecordKey;
use crate::sales::hold::event_no;
use crate::{State, refuse};

pub(crate) fn wrong_prices(expected: usize, given: usize) -> Answer {
    let detail = format!("the seat map has {expected} categories and {given} prices are given");
    Err(Refusal { detail, ..Refusal::of(ErrorCode::Invalid) })
}

impl State {
    pub(crate) fn create_event(&mut self, id: EventId, spec: &EventSpec) -> Answer {
        if let Some(event) = self.events.get(&id) {
            // Ids are made from the request, so the same id and content is the same request again.
            let same = event.spec == *spec;
            return if same { Ok(Reply::Done) } else { refuse(ErrorCode::EventExists) };
        }
        let Some(map) = self.maps.get(&spec.map).and_then(|map| map.sealed.as_ref()) else {
            return refuse(ErrorCode::SeatMapNotFound);
        };
        if spec.prices.len() != map.layout.category_count {
            return wrong_prices(map.layout.category_count, spec.prices.len());
        }
        let slot = id.slot();
        let created = self.events_created.get(&slot.number()).copied().unwrap_or(0);
        if created + 1 >= EVENTS_PER_SLOT_MAX {
            return refuse(ErrorCode::EventLimitReached);
        }
        let event_no = created + 1;
        self.events_created.insert(slot.number(), event_no);
        let mut event = Event::new(id, event_no, spec.clone(), map.layout.clone());
        event.created_ms = self.log.clock_ms;
        self.by_no.insert((slot.number(), event_no), id);
        self.events.insert(id, event);
        self.event_changed(id);
        Ok(Reply::Done)
    }

    pub(crate) fn update_event(&mut self, id: EventId, patch: &EventPatch) -> Answer {
        let in_use = !patch.prices.is_empty() && self.seats_in_use(id);
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        let mut spec = event.spec.clone();
        if !patch.prices.is_empty() {
            if patch.prices.len() != spec.prices.len() {
                return wrong_prices(spec.prices.len(), patch.prices.len());
            }
            // A booking keeps the prices that it was made at, but a due hold is none any more.
            if patch.prices != spec.prices && in_use {
                return refuse(ErrorCode::PricesInUse);
            }
            spec.prices.clone_from(&patch.prices);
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
        if spec != event.spec {
            let (from_ms, to_ms) = (event.spec.date_ms, spec.date_ms);
            let limit_changes = event.spec.max_seats_per_user != spec.max_seats_per_user;
            event.spec = spec;
            if limit_changes {
                event.rebar_holders();
            }
            // Nobody has been told the date of a draft yet.
            if from_ms != to_ms && event.state != EventState::Draft {
                let change = TermsChange::DateMoved { from_ms, to_ms };
                self.log.note(ChangeKind::Terms { event: id, change });
            }
            self.event_changed(id);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn publish_event(&mut self, id: EventId) -> Answer {
        let clock_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        match event.state_at(clock_ms) {
            // The event was published already, whatever came after.
            EventState::Published | EventState::Paused => Ok(Reply::Done),
            EventState::Cancelled | EventState::Ended => refuse(ErrorCode::EventStateConflict),
            EventState::Draft => {
                event.state = EventState::Published;
                self.event_changed(id);
                self.retend(id);
                Ok(Reply::Done)
            }
        }
    }

    /// Cancels an event: ends its sale and its holds. Refunds of sold bookings follow step by step, and so do the ends
    /// of holds beyond the limit of one command.
    pub(crate) fn cancel_event(&mut self, id: EventId) -> Answer {
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if event.state == EventState::Cancelled {
            return Ok(Reply::Done);
        }
        event.state = EventState::Cancelled;
        // Its bookings are to be refunded, so the event is not finished any more.
        self.leave_archive(id);
        // Uses the deadlines, which only live holds have, and not the bookings, which become many more over time.
        let held = self.deadlines.of(id);
        let held = held.filter(|_| !injected(RuleBug::HoldsKept)).take(EXPIRE_MAX as usize);
        let held: BTreeSet<u32> = held.map(|deadline| deadline.seq).collect();
        let holds: Vec<_> = held
            .into_iter()
            .filter_map(|seq| self.end_hold(id, seq, self.end_of_cancelled(id, seq)?))
            .collect();
        if !holds.is_empty() {
            self.log.note(ChangeKind::HoldsExpired { holds });
        }
        // Nobody need wait any more; an event without a queue has none to close.
        self.close_queue(id).ok();
        self.event_changed(id);
        self.retend(id);
        Ok(Reply::Done)
    }

    /// Returns the state in which a hold of a cancelled event ends. `None`: it is no hold.
    pub(crate) fn end_of_cancelled(&self, id: EventId, seq: u32) -> Option<BookingState> {
        let booking = self.events.get(&id)?.booking(seq)?;
        let is_held = booking.state == BookingState::Held;
        let over = self.is_due(booking);
        is_held.then_some(if over { BookingState::Expired } else { BookingState::Released })
    }

    fn seats_in_use(&self, id: EventId) -> bool {
        let Some(event) = self.events.get(&id) else { return false };
        let counts = self.counts_now(event);
        let areas = self.areas_now(event);
        counts.held + counts.sold > 0 || areas.iter().any(|area| area.held + area.sold > 0)
    }

    pub(crate) fn event_changed(&mut self, id: EventId) {
        let Some(event) = self.events.get_mut(&id) else { return };
        self.log.note(ChangeKind::EventChanged { event: id, state: event.state });
        event.revision = self.log.revision;
        self.log.touch(RecordKey::Event(event_no(event)));
        self.recollect(id);
        self.stir(id);
    }
}
