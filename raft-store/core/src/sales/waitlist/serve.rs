//! Serving of the waitlist: in which order, and when.
//!
//! `settle` runs at the beginning and the end of every command. If there is nothing to do, it only looks twice at the
//! first element of an ordered set.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::shard::{hash64, mix64};
use rowlock_types::waitlist::OFFERS_MAX;
use rowlock_types::{
    Command, CommandKind, EXPIRE_MAX, EventState, Refusal, Reply, WaitlistChange, WaitlistCommand,
};

use super::wish;
use super::wish::Fit;
use crate::events::event::{Event, KeyOwner};
use crate::events::waitlist::Kept;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::RecordKey;
use crate::sales::hold::{event_no, judge_limit, judge_sale};
use crate::{State, fingerprint};

impl Event {
    /// Returns true if nothing of it is going to be sold any more.
    pub(crate) fn is_over(&self, now_ms: u64) -> bool {
        match self.state_at(now_ms) {
            EventState::Cancelled | EventState::Ended => true,
            EventState::Draft | EventState::Published | EventState::Paused => {
                self.spec.date_ms <= now_ms
            }
        }
    }

    /// Returns from when the waitlist is to be served, if free places may fit it: from the start of the sale.
    fn serve_at(&self, now_ms: u64) -> Option<u64> {
        let pending = self.waitlist.as_deref().is_some_and(|list| list.waits() && list.pending);
        let on_sale = self.state_at(now_ms) == EventState::Published && !self.is_over(now_ms);
        (pending && on_sale).then_some(self.spec.sale_start_ms)
    }

    /// Returns true if places that come back are for those who wait.
    pub(crate) fn keeps_for_waitlist(&self, now_ms: u64) -> bool {
        let waits = self.waitlist.as_deref().is_some_and(|list| list.waits());
        waits && judge_sale(self, now_ms, "").is_ok()
    }

    /// Returns true if the waitlist must be served before any free place may be sold.
    pub(crate) fn is_pending(&self, now_ms: u64) -> bool {
        self.serve_at(now_ms).is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns the end of a hold made by `kind`. An offer may last for days, but ends with the sale as it was when the
    /// offer was made: nobody pays for an event that is over.
    pub(crate) fn holds_until(&self, kind: &CommandKind, now_ms: u64) -> u64 {
        let list = self.waitlist.as_deref().filter(|_| matches!(kind, CommandKind::Waitlist(_)));
        let Some(list) = list else { return now_ms.saturating_add(self.spec.hold_ttl_ms) };
        let ends = [self.spec.date_ms, self.life.sale_ends_ms].into_iter().filter(|&end| end != 0);
        ends.fold(now_ms.saturating_add(list.rules.offer_ms), u64::min)
    }
}

impl State {
    pub(super) fn is_over(&self, event: &Event) -> bool {
        event.is_over(self.log.clock_ms)
    }

    /// Marks the event for serving its waitlist: places came back, or the event was changed.
    pub(crate) fn stir(&mut self, id: EventId) {
        let now_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else { return };
        let (no, over) = (event_no(event), event.is_over(now_ms));
        let Some(list) = event.waitlist.as_deref_mut() else { return };
        if list.waits() && !list.pending && !over {
            list.pending = true;
            self.log.touch(RecordKey::Waitlist(no));
        }
        self.retime(id);
    }

    /// Updates the time at which the event's waitlist is to be served.
    pub(crate) fn retime(&mut self, id: EventId) {
        let now_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else { return };
        let at = event.serve_at(now_ms);
        let Some(list) = event.waitlist.as_deref_mut() else { return };
        self.deadlines.watch(id, list.waits());
        let before = std::mem::replace(&mut list.due_at, at);
        if before != at {
            before.map(|before| self.offers_due.remove(&(before, id)));
            self.offers_due.extend(at.map(|at| (at, id)));
        }
    }

    /// Returns the next event whose waitlist is due to be served.
    fn next_to_serve(&self) -> Option<EventId> {
        let first = self.offers_due.first().copied();
        first.filter(|&(at_ms, _)| at_ms <= self.log.clock_ms).map(|(_, id)| id)
    }

    /// Serves the waitlists of all events to which places came back, with a limited number of offers.
    pub(crate) fn settle(&mut self) {
        let mut holds = EXPIRE_MAX.min(self.may_retire());
        while holds > 0
            && let Some(id) = self.deadlines.first_watched(self.log.clock_ms)
        {
            let retired = self.retire_due_of(id, holds);
            // Otherwise this would loop for ever: a halted group is noticed, one that spins is not.
            assert!(retired > 0, "a hold with a deadline can be ended");
            holds -= retired;
        }
        let mut offers = OFFERS_MAX;
        // A waiting user may have a hold that is over and not retired yet. It would count against them, and others
        // would come first: the rest of the due holds is retired before, with a later command.
        while offers > 0
            && let Some(id) = self.next_to_serve()
            && self.due_of(id).next().is_none()
        {
            self.serve(id, &mut offers);
        }
    }

    /// Serves the waitlist before anybody else gets places of the event. Refuses if one command can't serve all of it.
    pub(crate) fn serve_before(&mut self, id: EventId) -> Result<(), Refusal> {
        let now_ms = self.log.clock_ms;
        let is_behind = |state: &Self| {
            state.events.get(&id).is_some_and(|event| {
                let due = event.keeps_for_waitlist(now_ms) && state.due_of(id).next().is_some();
                due || event.is_pending(now_ms)
            })
        };
        if !is_behind(self) || injected(RuleBug::BuyerFirst) {
            return Ok(());
        }
        self.retire_some_due(id);
        if self.due_of(id).next().is_none() {
            self.serve(id, &mut { OFFERS_MAX });
        }
        if is_behind(self) { Err(Refusal::of(ErrorCode::WaitlistFirst)) } else { Ok(()) }
    }

    /// Offers the free places to waiting users whose wishes they fit, in order, `offers` at most.
    fn serve(&mut self, id: EventId, offers: &mut u32) {
        self.close_channels(id);
        let now_ms = self.log.clock_ms;
        // Places only become fewer in this loop, so an entry that did not fit won't fit later.
        let mut from = 0;
        while let Some(event) = self.events.get_mut(&id) {
            if judge_sale(event, now_ms, "").is_err() {
                break;
            }
            let Some(list) = event.waitlist.as_deref() else { break };
            let next = if injected(RuleBug::LastFirst) {
                list.heads.range(from..).next_back()
            } else {
                list.heads.range(from..).next()
            };
            let Some((&entry, wish)) = next else {
                self.through(id);
                break;
            };
            let wish = wish.clone();
            if *offers == 0 {
                break;
            }
            from = entry;
            match wish::fit(&wish, event) {
                None => from += 1,
                Some(fit) => {
                    *offers -= 1;
                    self.by_itself(|state| state.offer(id, entry, &fit));
                }
            }
        }
        self.retime(id);
    }

    /// Ends the pending state: the free places fit no waiting user.
    fn through(&mut self, id: EventId) {
        let Some(event) = self.events.get_mut(&id) else { return };
        let no = event_no(event);
        if let Some(list) = event.waitlist.as_deref_mut().filter(|list| list.pending) {
            list.pending = false;
            self.log.touch(RecordKey::Waitlist(no));
        }
    }

    /// Holds free places for an entry whose turn it is.
    fn offer(&mut self, id: EventId, entry: u32, fit: &Fit) {
        let Some(event) = self.events.get(&id) else { return };
        let Some(waiter) = event.waitlist.as_deref().and_then(|list| list.entry(entry)) else {
            return;
        };
        let (user, wish) = (waiter.user, waiter.wish.as_ref().clone());
        let key = offer_key(event, user, waiter.key);
        let under = judge_limit(event, user, wish.quantity)
            .and_then(|()| event.judge_offer(user, wish.quantity));
        let granted = under.and_then(|under| {
            // The hold counts as the result of the join.
            let kind = CommandKind::Waitlist(WaitlistCommand::Join { event: id, wish });
            let command = Command { principal: user, by: None, key, kind };
            let print = fingerprint(3, std::iter::once(entry.into()));
            self.give(&command, id, print, (&fit.seats, &fit.areas, &fit.types), under)
        });
        let Ok(Reply::Booking(view)) = granted else {
            self.end_waiting(id, entry, Kept::PassedOver);
            self.log.note_waitlist(WaitlistChange::PassedOver { event: id, user, entry });
            return;
        };
        let booking = view.booking;
        self.end_waiting(id, entry, Kept::Offered(booking.locator().seq()));
        let until_ms = view.expires_ms;
        self.log.note_waitlist(WaitlistChange::Offered {
            event: id,
            user,
            entry,
            booking,
            until_ms,
        });
    }

    /// Notes that an offer's booking is paid or over.
    pub(crate) fn offer_closed(&mut self, id: EventId, seq: u32) {
        let event = self.events.get_mut(&id);
        if let Some(list) = event.and_then(|event| event.waitlist.as_deref_mut()) {
            list.offer_closed(seq);
        }
    }
}

/// Returns the key of an offer's booking. It is made from the caller's own random number, so that it is as hard to
/// guess, and differs from the keys of the user's bookings.
fn offer_key(event: &Event, user: UserId, joined: RequestKey) -> RequestKey {
    let low = hash64(&joined.to_bytes()) ^ mix64(hash64(&user.to_bytes()));
    let key = |salt: u64| {
        let high = mix64(low.rotate_left(17) ^ salt);
        RequestKey(u128::from(mix64(high)) << 64 | u128::from(mix64(low ^ !salt)))
    };
    let is_used =
        |key: &RequestKey| matches!(event.by_key.get((user, *key)), Some(KeyOwner::Booking(_)));
    (0..).map(key).find(|key| !is_used(key)).unwrap_or(joined)
}
