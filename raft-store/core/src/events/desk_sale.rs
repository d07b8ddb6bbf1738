//! The period in which the desk sells, from cluster version 2 on. Under version 1 it ends with the online sale.
//!
//! The desk sells until the time that the organiser has set for it, or else until the event is over. The end of the
//! online sale does not stop it. An end by hand, a cancellation and its grace period do.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Answer, BookingTerms, EventState, Refusal, Reply};

use super::context::Context;
use super::event::Event;
use super::terms::window::check_state;
use crate::request::refuse;
use crate::seats::booking::Booking;

/// Assumed duration of an event whose end is not set.
const ASSUMED_DURATION_MS: u64 = 6 * 60 * 60 * 1_000;

impl Event {
    /// Returns the time at which the event is over: its end, or else that of its last day or its assumed duration.
    fn over_at(&self) -> u64 {
        let begins_ms = self.spec.date_ms;
        if self.lifecycle.lasts_ms != 0 {
            return begins_ms.saturating_add(self.lifecycle.lasts_ms);
        }
        let capacities = self.terms.iter().flat_map(|terms| &terms.capacities);
        let ends = capacities.filter_map(|it| Some(it.day?.until_ms));
        ends.fold(begins_ms.saturating_add(ASSUMED_DURATION_MS), u64::max)
    }

    /// Refuses a desk hold if the event's state allows none.
    pub(crate) fn check_desk_state(&self, clock_ms: u64) -> Result<(), Refusal> {
        if self.is_ended_by_clock(clock_ms) {
            return self.check_no_grace_period();
        }
        check_state(self, clock_ms, true)
    }

    /// Refuses a desk hold after the end of the desk's sale, or of the channel through which it is made.
    pub(crate) fn check_desk_period(&self, clock_ms: u64, channel: u8) -> Result<(), Refusal> {
        self.check_channel_open(channel, clock_ms)?;
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(channel));
        let ends = [self.lifecycle.desk_ends_ms, channel.map_or(0, |it| it.closes_ms)];
        let set_ms = ends.into_iter().filter(|&ends_ms| ends_ms != 0).min();
        let ends_ms = set_ms.unwrap_or_else(|| self.over_at().max(self.lifecycle.sale_ends_ms));
        check_before(clock_ms, ends_ms)
    }

    /// Refuses a new desk hold unless the desk sells now. Returns the terms for a buyer with `code`.
    pub(crate) fn check_desk_sale(
        &self,
        clock_ms: u64,
        code: &str,
    ) -> Result<BookingTerms, Refusal> {
        self.check_desk_state(clock_ms)?;
        let under = BookingTerms { desk: true, ..self.terms_for(code)? };
        self.check_desk_period(clock_ms, under.channel)?;
        Ok(under)
    }
}

fn check_before(clock_ms: u64, ends_ms: u64) -> Result<(), Refusal> {
    if clock_ms < ends_ms {
        return Ok(());
    }
    Err(Refusal { limit: ends_ms, ..Refusal::of(ErrorCode::SaleClosed) })
}

impl Context<'_> {
    pub(crate) fn set_desk_end(&mut self, ends_ms: u64) -> Answer {
        if self.event.lifecycle.desk_ends_ms != ends_ms {
            if self.is_closed_for_good() {
                return refuse(ErrorCode::EventStateConflict);
            }
            self.enter_state(self.event.state, |lifecycle| lifecycle.desk_ends_ms = ends_ms);
        }
        Ok(Reply::Done)
    }

    /// Refuses to extend or sell an existing hold after the end of the online sale or, if `at_desk`, of the desk's, and
    /// after the last day of one of its tickets.
    pub(crate) fn check_sale_continues(
        &self,
        hold: &Booking,
        at_desk: bool,
    ) -> Result<(), Refusal> {
        let clock_ms = self.outbox.clock.now_ms;
        let at_desk = at_desk && self.outbox.rules().desk_has_own_end();
        match self.event.state_at(clock_ms) {
            EventState::Draft | EventState::Published | EventState::Paused => {}
            EventState::Ended if at_desk && self.event.is_ended_by_clock(clock_ms) => {}
            EventState::Cancelled | EventState::Ended => {
                return Err(Refusal::of(ErrorCode::SaleClosed));
            }
        }
        let ends_ms = self.event.lifecycle.desk_ends_ms;
        if at_desk && ends_ms != 0 {
            check_before(clock_ms, ends_ms)?;
        }
        match self.event.terms.as_deref().filter(|terms| !terms.capacities.is_empty()) {
            Some(terms) => {
                let types = hold.typed_places_without(&[]).into_iter().map(|(_, no)| no);
                terms.check_none_expired(types, self.days_cutoff_ms())
            }
            None => Ok(()),
        }
    }
}
