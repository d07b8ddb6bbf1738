//! Holding seats, all or nothing, and letting them go.
//!
//! The code handles these failures:
//! - Two buyers, one seat: the second command finds an owner and is refused whole (P1, P2).
//! - The command arrives twice: its key names the booking or the refusal it led to (P4).
//! - A hold is due but nobody has swept: it is retired here, before its seats are judged.
//! - A refusal is repeated after ten minutes: it is judged afresh, which changes nothing until it is
//!   granted.

use std::borrow::Cow;
use std::ops::Range;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, BookingLocator, EventId, UserId};
use rowlock_proto::shard::{hash64, mix64};
use rowlock_types::{
    Answer, AreaLine, BookingTerms, ChangeKind, Command, EventState, Refusal, Reply, Returned,
    SYSTEM, check_seats,
};

use super::terms::ticket_type::typed;
use super::terms::validate::Asked;
use crate::events::deadlines::Deadline;
use crate::events::event::{
    Event, KeyOwner, REFUSAL_MEMORY_MS, REFUSALS_PER_BLOCK, Remembered, Taker, seat_count,
};
use crate::events::terms::usage::is_lapsed;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::RecordKey;
use crate::seats::booking::{Booking, Extras, Places};
use crate::state::query;
use crate::{Outbox, State, fingerprint, refuse};

impl State {
    pub(crate) fn hold(&mut self, command: &Command, id: EventId, seats: &[u32]) -> (Answer, u64) {
        let fingerprint = fingerprint(1, seats.iter().map(|&seat| u64::from(seat)));
        let clock_ms = self.log.clock_ms;
        let Some(event) = self.events.get(&id) else {
            return (refuse(ErrorCode::EventNotFound), 0);
        };
        if let Some(repeated) = self.repeated(event, command, fingerprint) {
            return repeated;
        }
        if let Err(refusal) = check_seats(seats) {
            return (Err(refusal), 0);
        }
        // Not remembered: the same request is good once there is a pass.
        if let Err(refusal) = self.judge_pass(event, command.principal) {
            return (Err(refusal), 0);
        }
        if let Err(refusal) = self.serve_before(id) {
            return (Err(refusal), 0);
        }
        self.retire_due_owners(id, seats);
        let user = command.principal;
        let retired = self
            .retire_due_over_limit(id, user, seat_count(seats))
            .and_then(|()| self.retire_for_buyer(id, user, seats));
        if let Err(refusal) = retired {
            return (Err(refusal), 0);
        }
        let Some(event) = self.events.get(&id) else {
            return (refuse(ErrorCode::EventNotFound), 0);
        };
        let seats = wanted(event, seats);
        match judge(event, clock_ms, user, &seats) {
            Ok((under, types)) => {
                (self.give(command, id, fingerprint, (&seats, &[], &types), under), 0)
            }
            Err(refusal) => {
                let refusal = self.unless_more_is_due(id, refusal);
                (self.refuse_hold(command, id, fingerprint, refusal), 0)
            }
        }
    }

    /// Gives free places to a new booking. The caller has seen that each of them is free.
    pub(crate) fn give(
        &mut self,
        command: &Command,
        id: EventId,
        fingerprint: u64,
        places: Granted<'_>,
        under: BookingTerms,
    ) -> Answer {
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        match grant(event, &mut self.log, command, places, fingerprint, under) {
            Some((seq, expires_ms)) => {
                let at_ms = self.config.due_at(expires_ms);
                self.deadlines.insert(Deadline { at_ms, event: id, seq });
                if seq == 1 {
                    self.booked.insert(id);
                }
                let view = event.booking(seq).map(|booking| query::granted(event, booking));
                let view = view.expect("the booking was added just now");
                Ok(Reply::Booking(Box::new(view)))
            }
            None => refuse(ErrorCode::BookingLimitReached),
        }
    }

    /// Refuses a hold and remembers it for the repeats of its request (P4).
    pub(crate) fn refuse_hold(
        &mut self,
        command: &Command,
        id: EventId,
        fingerprint: u64,
        refusal: Refusal,
    ) -> Answer {
        // Nothing was decided.
        if refusal.code == ErrorCode::Overloaded {
            return Err(refusal);
        }
        let at_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let (gone, kept) = event.remember_refusal(Remembered {
            user: command.principal,
            key: command.key,
            fingerprint,
            index: self.log.index,
            at_ms,
            refusal: refusal.clone(),
        });
        self.touch_refusals(id, gone, kept);
        self.refusals_changed(id);
        Err(refusal)
    }

    /// Marks the records of forgotten refusals, and of one that was kept, as dirty.
    pub(crate) fn touch_refusals(&mut self, id: EventId, gone: Range<u64>, kept: Option<u64>) {
        let Some(no) = self.events.get(&id).map(event_no) else { return };
        if !gone.is_empty() {
            // The event's record has the number of the first remembered refusal.
            self.log.touch(RecordKey::Event(no));
        }
        let last = gone.end.saturating_sub(1);
        let dropped = gone.start / REFUSALS_PER_BLOCK..=last / REFUSALS_PER_BLOCK;
        let dropped = dropped.filter(|_| !gone.is_empty());
        for block in dropped.chain(kept.map(|number| number / REFUSALS_PER_BLOCK)) {
            self.log.touch(RecordKey::Refusals(no, block));
        }
    }

    /// The first answer to this key, if it was used and is remembered (P4).
    pub(crate) fn repeated(
        &self,
        event: &Event,
        command: &Command,
        print: u64,
    ) -> Option<(Answer, u64)> {
        let owner = event.by_key.get((command.principal, command.key))?;
        let reused = || Some((refuse(ErrorCode::IdempotencyKeyReused), 0));
        match owner {
            KeyOwner::Booking(_) if injected(RuleBug::KeyForgotten) => None,
            KeyOwner::Booking(seq) => {
                let booking = event.booking(seq)?;
                if booking.fingerprint != print {
                    return reused();
                }
                let view = query::granted(event, booking);
                Some((Ok(Reply::Booking(Box::new(view))), booking.index))
            }
            KeyOwner::Refusal(number) => {
                let place = usize::try_from(number.checked_sub(event.refusals_from)?).ok()?;
                let remembered = event.refusals.get(place)?;
                if remembered.at_ms.saturating_add(REFUSAL_MEMORY_MS) < self.log.clock_ms {
                    return None;
                }
                if remembered.fingerprint != print {
                    return reused();
                }
                Some((Err(remembered.refusal.clone()), remembered.index))
            }
        }
    }

    pub(crate) fn release(&mut self, principal: UserId, id: BookingId) -> Answer {
        let Some((event, booking)) = self.owned_booking(principal, id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let (event, seq) = (event.id, booking.id.locator().seq());
        match booking.state {
            BookingState::Released => Ok(Reply::Done),
            BookingState::Expired => refuse(ErrorCode::BookingExpired),
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::RefundDue
            | BookingState::Refunded => refuse(ErrorCode::BookingStateConflict),
            BookingState::Held if self.is_due(booking) => {
                self.end_hold_alone(event, seq, BookingState::Expired);
                refuse(ErrorCode::BookingExpired)
            }
            BookingState::Held => {
                self.end_hold_alone(event, seq, BookingState::Released);
                Ok(Reply::Done)
            }
        }
    }

    /// Returns the booking if `principal` may act on it. Another user's booking is answered as if there were none.
    pub(crate) fn owned_booking(
        &self,
        principal: UserId,
        id: BookingId,
    ) -> Option<(&Event, &Booking)> {
        self.find_booking(id).filter(|(_, booking)| {
            principal == booking.user || principal == SYSTEM || injected(RuleBug::OwnerUnchecked)
        })
    }

    /// Ends a `Held` booking and gives its seats back.
    pub(crate) fn end_hold(
        &mut self,
        id: EventId,
        seq: u32,
        into: BookingState,
    ) -> Option<Returned> {
        let event = self.events.get_mut(&id)?;
        let booking = event.booking_mut(seq)?;
        if booking.state != BookingState::Held {
            return None;
        }
        booking.state = into;
        let (by, places) = (Taker::of(booking, false), booking.places());
        let (booking, at_ms) = (booking.id, self.config.due_at(booking.expires_ms));
        self.deadlines.remove(&Deadline { at_ms, event: id, seq });
        if is_lapsed(into) {
            event.count_lapsed(by, true);
        }
        event.give_back(&places, seq, by);
        event.count_booking(by.terms, by.user, false);
        let no = event_no(event);
        self.log.touch_seats(no, &places.seats);
        self.log.touch_booking(no, seq);
        if !places.areas.is_empty() {
            let areas = places.areas;
            self.log.note(ChangeKind::PlacesChanged { event: id, booking, areas, state: into });
        }
        self.offer_closed(id, seq);
        self.littered(id, seq);
        self.stir(id);
        Some(Returned { event: id, booking, seats: places.seats, state: into })
    }

    /// Ends a hold, and adds a change for it alone. If the hold expired, the change names no request.
    pub(crate) fn end_hold_alone(&mut self, id: EventId, seq: u32, into: BookingState) {
        let end = |state: &mut Self| {
            if let Some(returned) = state.end_hold(id, seq, into) {
                state.log.note(ChangeKind::SeatsReturned(returned));
            }
        };
        if into == BookingState::Expired { self.by_itself(end) } else { end(self) }
    }

    /// Retires the due holds that own any of `seats`.
    pub(crate) fn retire_due_owners(&mut self, id: EventId, seats: &[u32]) {
        if !self.is_any_due() {
            return;
        }
        let Some(event) = self.events.get(&id) else { return };
        let mut due: Vec<u32> = seats
            .iter()
            .filter_map(|&seat| event.owner(seat).filter(|&owner| owner != 0))
            .filter(|&owner| event.booking(owner).is_some_and(|booking| self.is_due(booking)))
            .collect();
        due.sort_unstable();
        due.dedup();
        for seq in due {
            self.end_hold_alone(id, seq, BookingState::Expired);
        }
    }

    /// Retires the due holds of one user in one event, if they are what puts it over its limit.
    pub(crate) fn retire_due_over_limit(
        &mut self,
        id: EventId,
        user: UserId,
        more: u32,
    ) -> Result<(), Refusal> {
        let is_over = |event: &Event| over_limit(event, user, more);
        if self.is_any_due() && self.events.get(&id).is_some_and(is_over) {
            self.retire_due_of_user(id, user)?;
        }
        Ok(())
    }
}

pub(crate) const fn event_no(event: &Event) -> (u16, u32) {
    (event.slot.number(), event.event_no)
}

fn over_limit(event: &Event, user: UserId, more: u32) -> bool {
    let limit = event.spec.max_seats_per_user;
    if limit == 0 {
        return false;
    }
    let owned = event.per_user.get(user).map_or(0, |counts| counts.seats);
    owned.saturating_add(more) > limit
}

/// Seats, places in areas, and the number of the ticket type of each place; no types: the event has none.
pub(crate) type Granted<'a> = (&'a [u32], &'a [AreaLine], &'a [u8]);

/// P2: all that was asked for, or nothing.
pub(crate) fn wanted<'a>(event: &Event, seats: &'a [u32]) -> Cow<'a, [u32]> {
    if injected(RuleBug::GrantedInPart) && seats.iter().any(|&seat| event.is_free(seat)) {
        return seats.iter().copied().filter(|&seat| event.is_free(seat)).collect();
    }
    Cow::Borrowed(seats)
}

/// Refuses unless `user` may have all of `seats` now. Returns the terms, and the ticket types.
fn judge(
    event: &Event,
    clock_ms: u64,
    user: UserId,
    seats: &[u32],
) -> Result<(BookingTerms, Vec<u8>), Refusal> {
    let under = judge_sale(event, clock_ms, "")?;
    judge_seats(event, seats)?;
    let count = seat_count(seats);
    judge_limit(event, user, count)?;
    event.judge_terms(&Asked { user, under, seats, areas: &[], count, stays: None })?;
    Ok((under, event.judge_new_types(&[], seats, &[])?))
}

/// Refuses unless something is on sale now with this access code, or with none. Returns the terms.
pub(crate) fn judge_sale(
    event: &Event,
    clock_ms: u64,
    code: &str,
) -> Result<BookingTerms, Refusal> {
    judge_state(event, clock_ms, false)?;
    judge_window(event, clock_ms, code)
}

/// Refuses unless the event is in a state in which anything is sold. A pause is for those who buy on their own: the
/// desk goes on.
pub(crate) fn judge_state(event: &Event, clock_ms: u64, desk: bool) -> Result<(), Refusal> {
    match event.state_at(clock_ms) {
        EventState::Published => Ok(()),
        EventState::Paused if desk || injected(RuleBug::PauseIgnored) => Ok(()),
        EventState::Paused => {
            let detail = event.life.pause_reason.clone();
            Err(Refusal { detail, ..Refusal::of(ErrorCode::SalePaused) })
        }
        EventState::Draft => Err(Refusal::of(ErrorCode::EventStateConflict)),
        EventState::Cancelled | EventState::Ended => Err(Refusal::of(ErrorCode::SaleClosed)),
    }
}

/// Refuses outside the sale period for this access code, whatever state the event is in.
pub(crate) fn judge_window(
    event: &Event,
    clock_ms: u64,
    code: &str,
) -> Result<BookingTerms, Refusal> {
    judge_times(event, clock_ms, event.terms_for(code)?)
}

/// Refuses outside the sale period for these terms. The desk may begin before all others.
pub(crate) fn judge_times(
    event: &Event,
    clock_ms: u64,
    under: BookingTerms,
) -> Result<BookingTerms, Refusal> {
    event.judge_channel_open(under.channel, clock_ms)?;
    let (opens_ms, closes_ms) = event.window_for(under);
    if clock_ms < opens_ms && !under.desk {
        return Err(Refusal { limit: opens_ms, ..Refusal::of(ErrorCode::SaleNotOpen) });
    }
    if clock_ms >= closes_ms {
        return Err(Refusal { limit: closes_ms, ..Refusal::of(ErrorCode::SaleClosed) });
    }
    Ok(under)
}

/// Refuses unless all of `seats` exist and are free.
pub(crate) fn judge_seats(event: &Event, seats: &[u32]) -> Result<(), Refusal> {
    if seats.iter().all(|&seat| event.is_free(seat)) {
        return Ok(());
    }
    let with = |code, seats: Vec<u32>| Err(Refusal { seats, ..Refusal::of(code) });
    let unknown: Vec<u32> =
        seats.iter().copied().filter(|&seat| event.owner(seat).is_none()).collect();
    if !unknown.is_empty() {
        return with(ErrorCode::SeatUnknown, unknown);
    }
    let taken: Vec<u32> = seats.iter().copied().filter(|&seat| !event.is_free(seat)).collect();
    if !taken.is_empty() && !injected(RuleBug::TakenIsFree) {
        return with(ErrorCode::SeatTaken, taken);
    }
    Ok(())
}

/// Refuses if `more` places would put `user` over the limit.
pub(crate) fn judge_limit(event: &Event, user: UserId, more: u32) -> Result<(), Refusal> {
    if over_limit(event, user, more) {
        let limit = u64::from(event.spec.max_seats_per_user);
        return Err(Refusal { limit, ..Refusal::of(ErrorCode::LimitExceeded) });
    }
    Ok(())
}

/// Adds the booking. Returns `None` if the event has no booking numbers left.
fn grant(
    event: &mut Event,
    log: &mut Outbox,
    command: &Command,
    (seats, areas, types): Granted<'_>,
    fingerprint: u64,
    terms: BookingTerms,
) -> Option<(u32, u64)> {
    let seq = u32::try_from(event.bookings.len()).ok()?.checked_add(1)?;
    let locator = BookingLocator::new(event.slot, event.event_no, seq)?;
    let user = command.principal;
    let expires_ms = event.holds_until(&command.kind, log.clock_ms);
    // The key is the caller's own random number: without it the tag can't be guessed.
    let low = hash64(&command.key.to_bytes()) ^ mix64(hash64(&user.to_bytes()));
    let tag = u128::from(mix64(low)) | (u128::from(mix64(low ^ u64::from(seq))) << 64);
    let id = BookingId::new(locator, tag);
    let counts: Vec<(u16, u32)> = areas.iter().map(|line| (line.area, line.count)).collect();
    let typed = if types.is_empty() { Vec::new() } else { typed(seats, areas, types) };
    let (prices, areas) = event.price_types(seats, areas, types);
    let has_extras = !areas.is_empty() || !types.is_empty();
    let extras = has_extras.then(|| Extras { areas, types: types.to_vec(), ..Extras::default() });
    let places = Places { seats: seats.to_vec(), areas: counts, typed };
    event.take(&places, seq, Taker { user, terms, sold: false });
    event.count_booking(terms, user, true);
    let Places { seats: taken, areas: counts, .. } = places;
    event.by_key.insert((user, command.key), KeyOwner::Booking(seq));
    event.bookings.push(Booking {
        id,
        user,
        state: BookingState::Held,
        seats: taken.into_boxed_slice(),
        prices: prices.into_boxed_slice(),
        key: command.key,
        fingerprint,
        index: log.index,
        created_ms: log.clock_ms,
        expires_ms,
        payment: None,
        terms,
        extras: extras.map(Box::new),
        money: None,
    });
    let no = event_no(event);
    log.touch_seats(no, seats);
    log.touch_booking(no, seq);
    if terms != BookingTerms::default() {
        log.touch_terms(no, seq);
    }
    if has_extras {
        log.touch_extras(no, seq);
    }
    if !counts.is_empty() {
        let (event, state) = (event.id, BookingState::Held);
        log.note(ChangeKind::PlacesChanged { event, booking: id, areas: counts, state });
    }
    log.note(ChangeKind::SeatsHeld {
        event: event.id,
        booking: id,
        user,
        seats: seats.to_vec(),
        expires_ms,
    });
    Some((seq, expires_ms))
}
