//! The lifecycle of an event, and the refunds after a cancellation.

use rowlock_proto::error_code::ErrorCode;

use super::{BookingState, Event, EventState, Model, Response, refuse};

/// An organiser's action on an event.
#[derive(Clone, Debug)]
pub enum LifecycleAction {
    Pause { reason: String },
    Resume,
    End,
    SetEnd { ends_ms: u64 },
    CancelAfter { grace_ms: u64 },
    Uncancel,
}

/// An update of an event. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, Default)]
pub struct EventUpdate {
    pub opens_ms: Option<u64>,
    pub date_ms: Option<u64>,
    pub ttl_ms: Option<u64>,
    pub limit: Option<u32>,
}

impl Event {
    /// Ends the sale when its time is over.
    pub(super) fn end_sale_if_due(&mut self, now_ms: u64) {
        let selling = matches!(self.state, EventState::OnSale | EventState::Paused);
        if selling && self.ends_ms != 0 && self.ends_ms <= now_ms {
            self.state = EventState::Ended;
            self.end_unannounced = true;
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
        event.prices = prices.to_vec();
        Response::Done
    }

    pub(super) fn update_event(&mut self, event_no: usize, update: &EventUpdate) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        event.opens_ms = update.opens_ms.unwrap_or(event.opens_ms);
        event.date_ms = update.date_ms.unwrap_or(event.date_ms);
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
                event.state = EventState::Ended;
                event.end_unannounced = false;
                event.pause_reason.clear();
            }
            LifecycleAction::SetEnd { ends_ms } if event.ends_ms == *ends_ms => {}
            LifecycleAction::SetEnd { ends_ms } if selling || event.state == EventState::Draft => {
                event.ends_ms = *ends_ms;
                event.end_sale_if_due(now_ms);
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
                event.pause_reason.clear();
                continue;
            };
            event.refund_cursor = event.refund_cursor.max(at + 1);
            if let Some(booking) = event.bookings.get_mut(at)
                && booking.state == BookingState::Confirmed
            {
                booking.record_refund_taxes(&booking.tax_lines(&[]), &[]);
                booking.add_refund(0, booking.total());
                // A refund of zero is not sent to the provider.
                if let Some((_, 0, name)) = booking.refunds.last_mut() {
                    "nothing to pay".clone_into(name);
                }
                booking.state = BookingState::Refunded;
            }
        }
        Response::Processed(steps, self.next_event().is_some())
    }
}
