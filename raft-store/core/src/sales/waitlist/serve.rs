//! Offers free places to the users on a waitlist, in order.
//!
//! `State::serve_waitlists` runs this before and after every command.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_proto::shard::{hash64, mix64};
use rowlock_types::waitlist::OFFERS_MAX;
use rowlock_types::{Command, CommandKind, Refusal, WaitlistChange, WaitlistCommand};

use super::wish;
use super::wish::Fit;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::keys::KeyOwner;
use crate::events::terms::window::check_sale;
use crate::events::waitlist::WaiterStatus;
use crate::fault_injection::hooks;
use crate::record_key::RecordKey;
use crate::request::fingerprint;
use crate::sales::hold::check_user_limit;

impl Event {
    /// Returns the expiry time of a hold that a command of `kind` makes. A waitlist offer may last for days, so it is
    /// capped at the event's current date and end of sale. This prevents payments for an event that is over.
    pub(crate) fn hold_expiry_ms(&self, kind: &CommandKind, now_ms: u64) -> u64 {
        let list = self.waitlist.as_deref().filter(|_| matches!(kind, CommandKind::Waitlist(_)));
        let Some(list) = list else { return now_ms.saturating_add(self.spec.hold_ttl_ms) };
        let ends =
            [self.spec.date_ms, self.lifecycle.sale_ends_ms].into_iter().filter(|&end| end != 0);
        ends.fold(now_ms.saturating_add(list.rules.offer_ms), u64::min)
    }
}

impl Context<'_> {
    /// Serves the waitlist before anybody else gets places of the event. Refuses if one command can't serve the whole
    /// waitlist.
    pub(crate) fn serve_waitlist_first(&mut self) -> Result<(), Refusal> {
        if !self.is_waitlist_behind() {
            return Ok(());
        }
        self.retire_some_due();
        if self.due_holds().next().is_none() {
            self.serve_waitlist(&mut { OFFERS_MAX });
        }
        if self.is_waitlist_behind() { Err(Refusal::of(ErrorCode::WaitlistFirst)) } else { Ok(()) }
    }

    /// Returns true if free places, or those of due holds, may have to be offered to the waitlist.
    fn is_waitlist_behind(&self) -> bool {
        let now_ms = self.outbox.clock.now_ms;
        let due = self.event.reserves_for_waitlist(now_ms) && self.due_holds().next().is_some();
        due || self.event.is_waitlist_pending(now_ms)
    }

    /// Offers the free places to waiting users whose wishes they fit, in order. Each offer decrements `offers`; stops
    /// at 0.
    pub(crate) fn serve_waitlist(&mut self, offers: &mut u32) {
        self.close_channels();
        let (now_ms, cutoff_ms) = (self.outbox.clock.now_ms, self.days_cutoff_ms());
        // This loop never frees places, so an entry that did not fit need not be checked again.
        let mut from = 0;
        while check_sale(self.event, now_ms, "").is_ok() {
            let Some(list) = self.event.waitlist.as_deref() else { break };
            let Some((&entry, wish)) = hooks::first_in_line(list.heads.range(from..)) else {
                self.finish_serving();
                break;
            };
            let wish = wish.clone();
            if *offers == 0 {
                break;
            }
            from = entry;
            match wish::find_fitting_places(&wish, self.event, cutoff_ms) {
                None => from += 1,
                Some(fit) => {
                    *offers -= 1;
                    self.as_system(|context| context.make_offer(entry, &fit));
                }
            }
        }
        self.schedule_waitlist();
    }

    /// Ends the pending state: the free places fit no waiting user.
    fn finish_serving(&mut self) {
        let no = self.event.no();
        if let Some(list) = self.event.waitlist.as_deref_mut().filter(|list| list.pending) {
            list.pending = false;
            self.outbox.touch(RecordKey::Waitlist(no));
        }
    }

    /// Holds free places for an entry whose turn it is.
    fn make_offer(&mut self, entry: u32, fit: &Fit) {
        let Some(waiter) = self.event.waitlist.as_deref().and_then(|list| list.entry(entry)) else {
            return;
        };
        let (user, wish) = (waiter.user, waiter.wish.as_ref().clone());
        let key = offer_key(self.event, user, waiter.key);
        let under = check_user_limit(self.event, user, wish.quantity)
            .and_then(|()| self.event.check_offer(user, wish.quantity));
        let granted = under.and_then(|under| {
            // The hold is recorded as if the user's `Join` command had made it.
            let kind = CommandKind::Waitlist(WaitlistCommand::Join { event: self.event.id, wish });
            let command = Command { principal: user, by: None, key, kind };
            let print = fingerprint(3, std::iter::once(entry.into()));
            let places = (&fit.seats[..], &fit.areas[..], &fit.types[..]);
            let booking = self.create_hold(&command, print, places, under)?;
            Ok((booking, self.event.find_booking(booking)?.expires_ms))
        });
        let Ok((booking, until_ms)) = granted else {
            self.end_waiting(entry, WaiterStatus::PassedOver);
            self.outbox.note_waitlist(WaitlistChange::PassedOver {
                event: self.event.id,
                user,
                entry,
            });
            return;
        };
        self.end_waiting(entry, WaiterStatus::Offered(booking.locator().seq()));
        self.outbox.note_waitlist(WaitlistChange::Offered {
            event: self.event.id,
            user,
            entry,
            booking,
            until_ms,
        });
    }
}

/// Returns the idempotency key of an offer's booking. It is derived from the random key of the join request, so it is
/// as hard to guess. It differs from the keys of the user's other bookings.
fn offer_key(event: &Event, user: UserId, joined: RequestKey) -> RequestKey {
    let low = hash64(&joined.to_bytes()) ^ mix64(hash64(&user.to_bytes()));
    let key = |salt: u64| {
        let high = mix64(low.rotate_left(17) ^ salt);
        RequestKey(u128::from(mix64(high)) << 64 | u128::from(mix64(low ^ !salt)))
    };
    let is_used =
        |key: &RequestKey| matches!(event.key_owner((user, *key)), Some(KeyOwner::Booking(_)));
    (0..).map(key).find(|key| !is_used(key)).unwrap_or(joined)
}
