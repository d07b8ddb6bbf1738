//! Applies the waitlist's commands.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_types::waitlist::{ENTRIES_MAX, ENTRIES_PER_USER_MAX, WISHES_MAX, WaitlistRules, Wish};
use rowlock_types::{Answer, ChangeKind, EventState, Refusal, Reply, SYSTEM, WaitlistChange};

use super::wish;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::window::{check_sale, check_sale_period_for_code};
use crate::events::waitlist::{WAITERS_PER_BLOCK, WaiterStatus};
use crate::outbox::Outbox;
use crate::record_key::{EventNo, RecordKey};
use crate::request::refuse;
use crate::sales::hold::check_user_limit;

impl Outbox {
    pub(super) fn note_waitlist(&mut self, change: WaitlistChange) {
        self.note(ChangeKind::Waitlist(change));
    }
    fn touch_waiter(&mut self, no: EventNo, entry: u32) {
        self.touch(RecordKey::Waiters(no, entry / WAITERS_PER_BLOCK));
    }
}

/// Refuses to join the waitlist unless the event can still sell places that are returned.
fn check_waitlist_joinable(event: &Event, now_ms: u64) -> Result<(), Refusal> {
    match event.state_at(now_ms) {
        EventState::Published | EventState::Paused => {
            check_sale_period_for_code(event, now_ms, "").map(|_| ())
        }
        EventState::Draft | EventState::Cancelled | EventState::Ended => {
            check_sale(event, now_ms, "").map(|_| ())
        }
    }
}

impl Context<'_> {
    pub(crate) fn set_waitlist(&mut self, rules: WaitlistRules) -> Answer {
        let before = self.event.waitlist.as_deref().map(|list| list.rules).unwrap_or_default();
        if before != rules {
            self.event.waitlist.get_or_insert_default().rules = rules;
            self.outbox.touch(RecordKey::Waitlist(self.event.no()));
            self.outbox.note_waitlist(WaitlistChange::RulesSet { event: self.event.id, rules });
        }
        Ok(Reply::Done)
    }

    /// Puts `user` on the waitlist, and returns their entry.
    pub(crate) fn join_waitlist(
        &mut self,
        user: UserId,
        key: RequestKey,
        wish: &Wish,
    ) -> Result<u32, Refusal> {
        let now_ms = self.outbox.clock.now_ms;
        wish.check()?;
        let wish = wish.normalised(self.event.layout.category_count)?;
        if let Some(list) = self.event.waitlist.as_deref() {
            if let Some((entry, known)) = list.entries_of(user).find(|(_, it)| it.key == key) {
                let same = *known.wish == wish;
                return if same { Ok(entry) } else { refuse_reused_key() };
            }
            let latest = list.entries_of(user).next();
            if let Some((entry, known)) =
                latest.filter(|(_, it)| self.event.is_live(self.outbox.clock, it))
            {
                let same = *known.wish == wish;
                let other = || Err(Refusal::of(ErrorCode::WaitlistJoined));
                return if same { Ok(entry) } else { other() };
            }
        }
        // Joining needs a pass. Otherwise users could bypass the waiting room and get returned places first.
        self.check_pass(user)?;
        check_waitlist_joinable(self.event, now_ms)?;
        check_waitlist_has_room(self.event, user, &wish)?;
        self.retire_due_over_limit(user, wish.quantity)?;
        self.retire_for_buyer(user, &[])?;
        check_user_limit(self.event, user, wish.quantity)?;
        self.event.check_waitlist_limits(user, wish.quantity)?;
        if self.is_available_now(&wish)? {
            return Err(Refusal::of(ErrorCode::WaitlistNotNeeded));
        }
        let no = self.event.no();
        let list = self.event.waitlist.get_or_insert_default();
        let entry = list.add_entry(user, key, wish.clone(), now_ms);
        self.event.refresh_blocked_user(user);
        self.outbox.touch(RecordKey::Waitlist(no));
        self.outbox.touch_waiter(no, entry);
        self.outbox.note_waitlist(WaitlistChange::Joined {
            event: self.event.id,
            user,
            entry,
            wish,
        });
        self.mark_waitlist_dirty();
        Ok(entry)
    }

    /// Returns true if the wish can be held now, so that there is no need to wait. Serves the waitlist and retires due
    /// holds first.
    fn is_available_now(&mut self, wish: &Wish) -> Result<bool, Refusal> {
        if self.serve_waitlist_first().is_err() {
            return Ok(false);
        }
        let cutoff_ms = self.days_cutoff_ms();
        loop {
            if wish::find_fitting_places(wish, self.event, cutoff_ms).is_some() {
                return Ok(true);
            }
            if !self.retire_some_due() {
                return self.check_no_due_holds().map(|()| false);
            }
        }
    }

    pub(crate) fn leave_waitlist(&mut self, by: UserId, entry: u32) -> Result<(), Refusal> {
        let (user, status) = self.authorised_waiter(by, entry)?;
        match status {
            WaiterStatus::Waiting => {
                self.end_waiting(entry, WaiterStatus::Left);
                self.outbox.note_waitlist(WaitlistChange::Left {
                    event: self.event.id,
                    user,
                    entry,
                });
            }
            WaiterStatus::Offered(seq) => {
                let booking = self.event.booking(seq);
                let pays = |state| matches!(state, BookingState::Paying | BookingState::Capturing);
                let paying = booking.is_some_and(|it| pays(it.state()));
                if paying {
                    return Err(Refusal::of(ErrorCode::BookingStateConflict));
                }
                let held = booking.filter(|it| it.state() == BookingState::Held);
                if held.is_some_and(|it| !it.is_due(self.outbox.clock)) {
                    self.end_single_hold(seq, BookingState::Released);
                }
            }
            WaiterStatus::Left | WaiterStatus::PassedOver => {}
        }
        Ok(())
    }

    pub(crate) fn accept_offer(&mut self, by: UserId, entry: u32) -> Answer {
        let (_, status) = self.authorised_waiter(by, entry)?;
        let no_offer = refuse(ErrorCode::NoOffer);
        let WaiterStatus::Offered(seq) = status else { return no_offer };
        let booking = self.event.booking(seq);
        let Some(booking) = booking else { return no_offer };
        let extended = booking.extras.as_ref().is_some_and(|it| it.extended_from_ms != 0);
        let of = booking.id;
        match booking.state() {
            BookingState::Held if booking.is_due(self.outbox.clock) => no_offer,
            BookingState::Held if !extended => self.extend_hold(SYSTEM, RequestKey(0), of),
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed => self.booking_answer(of),
            BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => no_offer,
        }
    }

    /// Returns the owner and the status of an entry that `by` may act on.
    fn authorised_waiter(&self, by: UserId, entry: u32) -> Result<(UserId, WaiterStatus), Refusal> {
        let waiter = self.event.waitlist.as_deref().and_then(|list| list.entry(entry));
        match waiter.filter(|waiter| by == waiter.user || by == SYSTEM) {
            Some(waiter) => Ok((waiter.user, waiter.status)),
            None => Err(Refusal::of(ErrorCode::WaitlistNotJoined)),
        }
    }

    /// Takes an entry out of the line and sets its new status.
    pub(super) fn end_waiting(&mut self, entry: u32, status: WaiterStatus) {
        let no = self.event.no();
        if let Some(list) = self.event.waitlist.as_deref_mut() {
            list.finish_entry(entry, status);
            self.outbox.touch_waiter(no, entry);
        }
        self.schedule_waitlist();
    }

    pub(crate) fn waiter_answer(&self, entry: u32) -> Answer {
        self.outbox.answer(|| match self.event.waiter_view(self.outbox.clock, entry) {
            Some(view) => Ok(Reply::Waiter(Box::new(view))),
            None => refuse(ErrorCode::WaitlistNotJoined),
        })
    }
}

fn refuse_reused_key() -> Result<u32, Refusal> {
    Err(Refusal::of(ErrorCode::IdempotencyKeyReused))
}

/// Refuses a new entry if the waitlist is closed, or at its limit of entries, entries per user or distinct wishes.
fn check_waitlist_has_room(event: &Event, user: UserId, wish: &Wish) -> Result<(), Refusal> {
    let Some(list) = event.waitlist.as_deref() else { return Ok(()) };
    if list.rules.closed {
        return Err(Refusal::of(ErrorCode::WaitlistClosed));
    }
    let of_user = list.entries_of(user).count();
    if of_user >= ENTRIES_PER_USER_MAX {
        let limit = ENTRIES_PER_USER_MAX as u64;
        return Err(Refusal { limit, ..Refusal::of(ErrorCode::LimitExceeded) });
    }
    if list.total() >= ENTRIES_MAX {
        let limit = ENTRIES_MAX.into();
        return Err(Refusal { limit, ..Refusal::of(ErrorCode::WaitlistFull) });
    }
    if list.lines.len() >= WISHES_MAX && !list.lines.contains_key(wish) {
        let detail = "too many different wishes are waited for".to_owned();
        let limit = WISHES_MAX as u64;
        return Err(Refusal { limit, detail, ..Refusal::of(ErrorCode::WaitlistFull) });
    }
    Ok(())
}
