//! The lifecycle of an event, and the refunds after a cancellation.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    BookingState, Event, EventState, EventUpdate, LifecycleAction, Model, Response, refuse,
};

const HOUR_MS: u64 = 60 * 60 * 1_000;
const DAY_MS: u64 = 24 * HOUR_MS;

impl Event {
    /// Ends the sale when its time is over.
    pub(super) fn end_sale_if_due(&mut self, now_ms: u64) {
        let selling = matches!(self.state, EventState::OnSale | EventState::Paused);
        if selling && self.ends_ms != 0 && self.ends_ms <= now_ms {
            self.before_end = Some(self.state);
            self.state = EventState::Ended;
            self.end_unannounced = true;
        }
    }

    /// Returns true if the clock has ended the online sale, but the desk may still sell.
    pub(super) fn is_desk_only(&self) -> bool {
        self.state == EventState::Ended
            && self.before_end.is_some()
            && self.retention.archived_ms == 0
    }

    pub(super) fn is_closed_for_good(&self) -> bool {
        matches!(self.state, EventState::Cancelled | EventState::Ended) && !self.is_desk_only()
    }

    /// Returns the refusal for extending or selling an existing hold, if the sale is closed.
    pub(super) fn closed_for_holds(&self, at_desk: bool, now_ms: u64) -> Option<Response> {
        if self.is_closed_for_good() || (self.is_desk_only() && !at_desk) {
            return Some(refuse(ErrorCode::SaleClosed));
        }
        (at_desk && (1..=now_ms).contains(&self.desk_ends_ms))
            .then(|| Response::Refused(ErrorCode::SaleClosed, Vec::new(), self.desk_ends_ms))
    }

    /// Returns the time at which the desk stops selling through a channel.
    pub(super) fn desk_closes_ms_for(&self, channel: &str) -> u64 {
        let known = self.terms.channels.iter().filter(|known| known.name == channel);
        let set = known.map(|known| known.closes_ms).chain([self.desk_ends_ms]);
        let days = self.terms.capacities.iter().filter_map(|it| it.day).map(|day| day.1);
        let over_ms = days.fold(self.date_ms.saturating_add(6 * HOUR_MS), u64::max);
        set.filter(|&at_ms| at_ms != 0).min().unwrap_or(over_ms.max(self.ends_ms))
    }

    /// Sets the end of the online sale, which can reopen it or end it.
    fn set_end(&mut self, ends_ms: u64, now_ms: u64) {
        self.ends_ms = ends_ms;
        if self.state == EventState::Ended && (ends_ms == 0 || ends_ms > now_ms) {
            self.state = self.before_end.take().expect("the clock has ended the sale");
            self.end_unannounced = false;
        }
        self.end_sale_if_due(now_ms);
    }

    /// Sets the date, and moves the times that depend on it.
    fn move_to(&mut self, date_ms: u64, now_ms: u64) {
        let was_ms = std::mem::replace(&mut self.date_ms, date_ms);
        let shifted = |at_ms: u64| {
            let moved = (i128::from(at_ms) + i128::from(date_ms) - i128::from(was_ms)).max(1);
            if at_ms == 0 { 0 } else { u64::try_from(moved).unwrap_or(u64::MAX) }
        };
        for channel in self.terms.channels.iter_mut().filter(|it| !it.released) {
            if channel.closes_ms == 0 || channel.closes_ms >= was_ms {
                channel.closes_ms = shifted(channel.closes_ms);
                if channel.opens_ms > now_ms && channel.opens_ms >= was_ms.saturating_sub(DAY_MS) {
                    channel.opens_ms = shifted(channel.opens_ms);
                }
            }
        }
        for promotion in &mut self.terms.promotions {
            if !promotion.closed && promotion.until_ms >= was_ms {
                promotion.until_ms = shifted(promotion.until_ms);
            }
        }
        self.move_days(was_ms);
        if date_ms.max(self.retention.created_ms).saturating_add(30 * DAY_MS) > now_ms {
            self.retention.archived_ms = 0;
        }
        if !self.is_closed_for_good() {
            self.desk_ends_ms = shifted(self.desk_ends_ms);
            self.set_end(shifted(self.ends_ms), now_ms);
        }
    }

    /// Moves the days as far as the date has moved from `was_ms`, counted in days that begin like the first one.
    fn move_days(&mut self, was_ms: u64) {
        let days = || self.terms.capacities.iter().filter_map(|it| it.day);
        let Some((first_ms, _)) = days().next() else { return };
        let begin = |at_ms: u64| {
            let since = i128::from(at_ms) - i128::from(first_ms);
            since - since.rem_euclid(DAY_MS.into())
        };
        let by_ms = begin(self.date_ms) - begin(was_ms);
        let shifted = |at_ms: u64| u64::try_from(i128::from(at_ms) + by_ms).ok();
        if days().all(|(from_ms, until_ms)| shifted(from_ms).and(shifted(until_ms)).is_some()) {
            for capacity in &mut self.terms.capacities {
                capacity.day = capacity.day.and_then(|day| shifted(day.0).zip(shifted(day.1)));
            }
        }
    }

    pub(super) fn cancel(&mut self) {
        if self.state != EventState::Cancelled {
            self.retention.archived_ms = 0;
        }
        (self.state, self.end_unannounced, self.grace) = (EventState::Cancelled, false, None);
        for booking in &mut self.bookings {
            if booking.state == BookingState::Held {
                booking.state = BookingState::Released;
            }
        }
        self.close_waiting_room();
    }

    /// Returns the state that readers see.
    pub fn visible_state(&self) -> EventState {
        match self.state {
            EventState::OnSale if self.grace.is_some() => EventState::Paused,
            state => state,
        }
    }

    /// Returns the next booking of a cancelled event to process. Bookings that were paid after the cursor passed them
    /// come first.
    fn next_to_refund(&self) -> Option<usize> {
        if self.state != EventState::Cancelled {
            return None;
        }
        let late = self.bookings.iter().take(self.refund_cursor);
        let late = late.into_iter().position(|booking| booking.state == BookingState::Confirmed);
        late.or((self.refund_cursor < self.bookings.len()).then_some(self.refund_cursor))
    }

    pub fn refunding(&self) -> bool {
        self.next_to_refund().is_some()
    }
}

impl Model {
    pub(super) fn publish(&mut self, event_no: usize) -> Response {
        let now_ms = self.clock_ms;
        match self.events.get_mut(event_no) {
            None => refuse(ErrorCode::EventNotFound),
            Some(event) if matches!(event.state, EventState::Cancelled | EventState::Ended) => {
                refuse(ErrorCode::EventStateConflict)
            }
            Some(event) if event.state == EventState::Paused => Response::Done,
            Some(event) if event.state == EventState::Draft && event.grace.is_some() => {
                refuse(ErrorCode::EventStateConflict)
            }
            Some(event) => {
                event.state = EventState::OnSale;
                event.end_sale_if_due(now_ms);
                Response::Done
            }
        }
    }

    pub(super) fn reprice(&mut self, event_no: usize, prices: &[u64]) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        let in_use =
            event.bookings.iter().any(|booking| booking.is_live() && !booking.places().is_empty());
        if prices != event.prices && in_use {
            return refuse(ErrorCode::PricesInUse);
        }
        event.set_prices(prices.to_vec());
        Response::Done
    }

    pub(super) fn update_event(&mut self, event_no: usize, update: &EventUpdate) -> Response {
        let now_ms = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        if let Some(date_ms) = update.date_ms.filter(|&it| it != event.date_ms) {
            let mut moved = event.clone();
            moved.move_to(date_ms, now_ms);
            if let Some(refusal) = event.check_new_times(&moved, now_ms) {
                return refusal;
            }
            if event.terms.run_time_ms.is_some_and(|claimed_ms| claimed_ms != date_ms) {
                return refuse(ErrorCode::EventStateConflict);
            }
            *event = moved;
        }
        event.opens_ms = update.opens_ms.unwrap_or(event.opens_ms);
        event.ttl_ms = update.ttl_ms.unwrap_or(event.ttl_ms);
        event.limit = update.limit.unwrap_or(event.limit);
        Response::Done
    }

    pub(super) fn apply_lifecycle(
        &mut self,
        event_no: usize,
        action: &LifecycleAction,
    ) -> Response {
        let now_ms = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let selling = matches!(event.state, EventState::OnSale | EventState::Paused);
        match action {
            LifecycleAction::Pause { reason } if selling => {
                event.state = EventState::Paused;
                event.pause_reason.clone_from(reason);
            }
            LifecycleAction::Resume if selling && event.grace.is_none() => {
                event.state = EventState::OnSale;
                event.pause_reason.clear();
            }
            LifecycleAction::End if selling || event.state == EventState::Ended => {
                if let Some(refusal) = event.check_renewals_end_by(now_ms, now_ms) {
                    return refusal;
                }
                event.state = EventState::Ended;
                (event.end_unannounced, event.before_end) = (false, None);
                event.pause_reason.clear();
            }
            LifecycleAction::SetEnd { ends_ms } if event.ends_ms == *ends_ms => {}
            LifecycleAction::SetEnd { ends_ms } if !event.is_closed_for_good() => {
                let mut changed = event.clone();
                changed.set_end(*ends_ms, now_ms);
                if let Some(refusal) = event.check_new_times(&changed, now_ms) {
                    return refusal;
                }
                *event = changed;
            }
            LifecycleAction::SetDeskEnd { ends_ms }
                if event.desk_ends_ms == *ends_ms || !event.is_closed_for_good() =>
            {
                event.desk_ends_ms = *ends_ms;
            }
            LifecycleAction::CancelAfter { .. } if event.state == EventState::Cancelled => {}
            LifecycleAction::CancelAfter { grace_ms } => {
                let (length_ms, end_ms) =
                    *event.grace.get_or_insert((*grace_ms, now_ms + grace_ms));
                if length_ms != *grace_ms {
                    return Response::Refused(ErrorCode::CancellationPending, Vec::new(), end_ms);
                }
                event.retention.archived_ms = 0;
            }
            LifecycleAction::Uncancel if event.state == EventState::Cancelled => {
                return refuse(ErrorCode::CancellationFinal);
            }
            LifecycleAction::Uncancel => event.grace = None,
            LifecycleAction::Pause { .. }
            | LifecycleAction::Resume
            | LifecycleAction::End
            | LifecycleAction::SetDeskEnd { .. }
            | LifecycleAction::SetEnd { .. } => {
                return refuse(ErrorCode::EventStateConflict);
            }
        }
        Response::Done
    }

    /// Returns the event to process next: cancelled ones first, then by the end of their sale.
    fn next_event(&self) -> Option<usize> {
        let cancelled = self.events.iter().position(Event::refunding);
        let ended = |at: &usize| self.events.get(*at).is_some_and(|event| event.end_unannounced);
        cancelled.or_else(|| {
            let ended = (0..self.events.len()).filter(ended);
            ended.min_by_key(|&at| self.events.get(at).map(|event| event.ends_ms))
        })
    }

    pub(super) fn process_lifecycle(&mut self, max: u32) -> Response {
        let mut steps = 0;
        while steps < max {
            let Some(event_no) = self.next_event() else { break };
            steps += 1;
            let Some(event) = self.events.get_mut(event_no) else { break };
            let Some(at) = event.next_to_refund() else {
                event.end_unannounced = false;
                continue;
            };
            event.refund_cursor = event.refund_cursor.max(at + 1);
            if let Some(booking) = event.bookings.get_mut(at)
                && booking.state == BookingState::Confirmed
            {
                booking.record_refund_taxes(&booking.tax_lines(&[]), &[]);
                booking.add_refund(0, booking.total());
                booking.settle_last_refund_if_zero();
                booking.state = BookingState::Refunded;
            }
        }
        Response::Processed(steps, self.next_event().is_some())
    }
}
