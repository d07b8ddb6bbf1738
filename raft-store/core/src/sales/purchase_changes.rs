//! Changes of a purchase's buyer or codes, whose bookings lie in several shards. From cluster version 4 on.
//!
//! An operation whose subject is the purchase's root decides a change, and sends `FollowChange` to each booking. That
//! applies buyer, codes, links and cards together, and raises the booking's epoch to that of the change.
//!
//! Release 0.3.0 has no operations, and stores the change on the root instead. Its logs and its unfinished changes need
//! these commands:
//!
//! ```text
//! root  BeginChange n     decides: stores the change, if no other is pending and the root's epoch is as it was read
//! root  FinishChange n    removes it, once a new reading of the purchase shows no booking below n
//! ```
//!
//! Invariants:
//! 1. A root has at most one pending change, so all bookings see the changes of their purchase in one order.
//! 2. A booking's epoch never falls, and it follows each change at most once.
//! 3. No limit and no state of a ticket refuses `FollowChange`, so a decided change can always be finished.
//! 4. An event with a pending change is not archived, since nobody looks for changes in the archive.
//!
//! The code handles these failures:
//! - The server crashes at any step: the feed and `pending_changes` show the root, and any server goes on from there.
//! - Two requests begin at once: one is refused. It finishes the other's change, and decides again.
//! - A request is repeated, even after later changes: the root remembers its key.
//! - A delayed `FollowChange` or `FinishChange` arrives during a later change: it has no effect.
//! - Places are moved meanwhile: the old booking notes its epoch (`events/purchases/cards.rs`), so the server knows whether the new
//!   one still has to follow. That refuses until its move is finished.
//!
//! The feed gets no buyer. It shows the beginning as `IntentAttached`, with the booking's attempt and intent as they are.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::BookingId;
use rowlock_types::access::ReplacementCause;
use rowlock_types::purchases::{ChangeAction, NO_EPOCH, NewCard, PendingChange};
use rowlock_types::{Answer, Buyer, ChangeKind, Refusal, invalid};

use super::buyers::{BuyerChange, Codes, SentTickets};
use crate::events::context::Context;
use crate::record_key::RecordKey;
use crate::request::{refuse, require};

/// Limit of an event's pending changes. They are one record, and stay in memory.
const PENDING_MAX: usize = 256;
/// Keys of changes that a root remembers.
const KEYS_MAX: usize = 8;

impl Context<'_> {
    pub(crate) fn begin_change(
        &mut self,
        id: BookingId,
        seen: u32,
        change: &PendingChange,
    ) -> Answer {
        let root = self.event.find_booking(id)?;
        let seq = root.seq();
        let record = self.event.purchases.get(seq);
        if record.is_some_and(|record| record.change_keys.contains(&change.key)) {
            return self.booking_answer(id);
        }

        require(root.state().was_paid(), ErrorCode::BookingStateConflict)?;
        let is_unchanged = self.event.purchases.epoch_of(seq) == seen
            && !self.event.pending_changes.contains_key(&seq);
        require(is_unchanged, ErrorCode::PaymentFenced)?;
        require(self.event.pending_changes.len() < PENDING_MAX, ErrorCode::Overloaded)?;

        let attempt = root.attempt();
        let intent =
            root.payment.as_ref().map(|payment| payment.intent.clone()).unwrap_or_default();
        self.outbox.note(ChangeKind::IntentAttached { booking: id, attempt, intent });

        self.change_purchase(seq, |record| {
            if record.change_keys.len() >= KEYS_MAX {
                record.change_keys.remove(0);
            }
            record.change_keys.push(change.key);
        });
        self.event.pending_changes.insert(seq, change.clone());
        self.outbox.touch(RecordKey::PendingChanges(self.event.no()));

        if self.event.retention.is_archived() {
            self.leave_archive();
            self.event_changed();
        }
        self.booking_answer(id)
    }

    pub(crate) fn follow_change(
        &mut self,
        (id, epoch): (BookingId, u32),
        action: ChangeAction,
        buyer: Option<&Buyer>,
        cards: &[NewCard],
    ) -> Answer {
        let booking = self.event.find_booking(id)?;
        let seq = booking.seq();
        match booking.state() {
            BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue => {}
            BookingState::Paying | BookingState::Capturing => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            BookingState::Held | BookingState::Released | BookingState::Expired => {
                return refuse(ErrorCode::BookingStateConflict);
            }
        }
        if (epoch, action) == (NO_EPOCH, ChangeAction::Erase)
            && self.outbox.rules().purchase_changes_as_whole()
        {
            self.apply_action(id, action, None)?;
            return self.booking_answer(id);
        }
        if self.event.purchases.epoch_of(seq) >= epoch {
            return self.booking_answer(id);
        }

        // A root that follows a later change than its own must not wait for that one any more.
        if self.event.pending_changes.get(&seq).is_some_and(|pending| pending.epoch < epoch) {
            self.remove_pending_change(seq);
        }

        if self.apply_action(id, action, buyer)? {
            // A moved booking may have this change's cards already.
            self.end_cards_before(seq, epoch);
            self.issue_cards(seq, cards);
        }
        self.change_purchase(seq, |record| {
            record.epoch = epoch;
            if action == ChangeAction::Erase {
                record.erased_in = epoch;
            } else if action.sets_buyer() {
                record.erased_in = 0;
            }
        });
        self.booking_answer(id)
    }

    /// Returns true if the action has ended the booking's codes.
    fn apply_action(
        &mut self,
        id: BookingId,
        action: ChangeAction,
        buyer: Option<&Buyer>,
    ) -> Result<bool, Refusal> {
        let (buyer, codes) = match action {
            ChangeAction::Skip | ChangeAction::Unspecified => return Ok(false),
            ChangeAction::NewCodes => {
                let reaches_all = self.outbox.rules().renews_every_code();
                let sent = if reaches_all { SentTickets::Renew } else { SentTickets::Keep };
                self.renew_codes(id, ReplacementCause::Renewed, sent)?;
                self.end_links(id.locator().seq(), Some(self.outbox.key));
                return Ok(true);
            }
            ChangeAction::SetBuyer => (buyer, Codes::FollowAddress),
            ChangeAction::SetBuyerKeepingCodes => (buyer, Codes::Keep),
            ChangeAction::SetBuyerAndRecall => (buyer, Codes::Recall),
            ChangeAction::SetBuyerAndRenew => (buyer, Codes::Renew),
            ChangeAction::Erase => (None, Codes::FollowAddress),
            _ => return Err(invalid("unknown action of a change")),
        };

        // Limits by address apply only before the sale, so nothing here can refuse.
        self.replace_buyer(id, BuyerChange { buyer, codes })
    }

    pub(crate) fn finish_change(&mut self, id: BookingId, epoch: u32) -> Answer {
        let seq = self.event.find_booking(id)?.seq();
        if self.event.pending_changes.get(&seq).is_some_and(|pending| pending.epoch == epoch) {
            // Otherwise a request that had read the root before this change could still begin.
            require(self.event.purchases.epoch_of(seq) == epoch, ErrorCode::BookingStateConflict)?;
            self.remove_pending_change(seq);
        }
        self.booking_answer(id)
    }

    fn remove_pending_change(&mut self, seq: u32) {
        self.event.pending_changes.remove(&seq);
        self.outbox.touch(RecordKey::PendingChanges(self.event.no()));
    }
}
