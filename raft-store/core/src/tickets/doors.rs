//! Doors: tickets that were voided, how many were admitted, and scans that a door made offline.
//!
//! An offline door admits tickets that look valid, and sends its scans later. The code handles these failures:
//! - A scan arrives twice, in any batch: each scan has its own key, and a known one changes nothing (P4). An online
//!   scan whose answer was lost has the same key offline, so it causes no conflict.
//! - Two doors admit the same ticket: the first scan to arrive is the redemption (P7). The other gets its door and
//!   time, and adds a conflict to the feed. A retry gets the same answer without another change.
//! - A redemption was undone: resending its scan, online or offline, does not restore it. Resending the undo request
//!   does not undo a later redemption.
//! - The door's clock is ahead: the time on the ticket is capped at the replicated clock.
//! - Friday's offline scan of a multi-day pass arrives after Saturday's online scan: it is accepted as a visit, and
//!   Saturday's admission stays.
//! - The scan is of another event, or of a place that was refunded: each scan gets its own outcome, so the rest of the
//!   batch is not affected.
//!
//! Voiding a ticket is permanent, and its place stays sold until it is refunded. A ticket can't be voided while its
//! visitor is inside. A multi-day pass can be voided on a later day, which also ends its earlier admission.

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, RequestKey};
use rowlock_types::doors::{Scan, Visit, Void};
use rowlock_types::{Answer, ChangeKind, DoorChange, EventState, Redeemed, Reply, ScanOutcome};

use crate::events::context::Context;
use crate::events::door_log::{DoorLog, Merged, Note, Undone};
use crate::events::event::Event;
use crate::record_key::RecordKey;

impl Context<'_> {
    pub(crate) fn void_ticket(
        &mut self,
        key: RequestKey,
        id: BookingId,
        place: u32,
        reason: &str,
    ) -> Answer {
        let seq = id.locator().seq();
        if self.event.doors.void(seq, place).is_some_and(|void| void.key == key) {
            return self.booking_answer(id);
        }
        let over = self.check_ticket_unused(id, place)?;
        if let Some(entry) = over {
            self.end_visit((id, place), &entry, 0, key);
        }
        let void = Void { key, at_ms: self.outbox.clock.now_ms, reason: reason.to_owned() };
        self.change_door_note(seq, place, |note| note.void = Some(void));
        let reason = reason.to_owned();
        let change = DoorChange::TicketVoided { booking: id, place, reason };
        self.outbox.note(ChangeKind::Door(change));
        self.booking_answer(id)
    }

    /// Merges the scans that a door made offline.
    pub(crate) fn merge_scans(&mut self, scans: &[Scan]) -> Answer {
        Ok(Reply::Scans(scans.iter().map(|scan| self.merge_scan(scan)).collect()))
    }

    fn merge_scan(&mut self, scan: &Scan) -> ScanOutcome {
        let &Scan { key, booking: id, place, version, seen_ms, .. } = scan;
        // A booking of another event is not found here.
        let Ok(booking) = self.event.find_booking(id) else { return ScanOutcome::Unknown };
        if place >= booking.place_count() {
            return ScanOutcome::Unknown;
        }
        let seq = id.locator().seq();
        let note = self.event.doors.note(seq, place);
        let ticket = booking.extras.as_ref().and_then(|extras| extras.tickets.get(&place));
        let redeemed = ticket.and_then(|ticket| ticket.redeemed.as_ref());
        let merged = note.and_then(|note| note.merged.as_ref());
        if merged.is_some_and(|merged| merged.key == key)
            || redeemed.is_some_and(|redeemed| redeemed.key == key)
            || self.event.doors.undone(seq, place).iter().any(|undone| undone.scan == key)
        {
            return ScanOutcome::Repeat;
        }
        if booking.state() != BookingState::Confirmed
            || self.event.state == EventState::Cancelled
            || booking.is_gone(place)
            || booking.is_voided_by_chargeback()
            || self.is_wholly_charged_back(booking)
            || note.is_some_and(|note| note.void.is_some())
        {
            // Only a booking that was sold ever had tickets. For any other booking nobody can have been admitted, so
            // there is no conflict to record.
            if matches!(booking.state(), BookingState::Confirmed | BookingState::Refunded) {
                self.note_conflict(scan, None);
            }
            return ScanOutcome::Void;
        }
        let at_ms = seen_ms.min(self.outbox.clock.now_ms);
        let Ok(today) = self.event.valid_day(booking.type_of(place), at_ms) else {
            self.note_conflict(scan, None);
            return ScanOutcome::Void;
        };
        let entry = redeemed.cloned();
        if let Some(Redeemed { door, at_ms, .. }) =
            entry.clone().filter(|it| !it.is_before(today) && !it.is_after(today))
        {
            self.note_conflict(scan, Some((&door, at_ms)));
            return ScanOutcome::Conflict { door, at_ms };
        }
        if ticket.map_or(0, |ticket| ticket.version) != version {
            self.note_conflict(scan, None);
            return ScanOutcome::Replaced;
        }
        if let Some(later) = entry.as_ref().filter(|it| it.is_after(today)) {
            self.note_undone(seq, place, Undone { scan: key, by: later.key });
            let visit = Visit { door: scan.door.clone(), entered_ms: at_ms, left_ms: 0 };
            self.note_visit(seq, place, visit);
            return ScanOutcome::Taken;
        }
        if let Some(entry) = entry.filter(|it| it.is_before(today)) {
            self.end_visit((id, place), &entry, 0, key);
        }
        let redeemed = Redeemed { door: scan.door.clone(), at_ms, key };
        self.change_extras(seq, |extras| {
            extras.tickets.entry(place).or_default().redeemed = Some(redeemed);
        });
        let merged = Merged { key, seen_ms };
        self.change_door_note(seq, place, |note| note.merged = Some(merged));
        self.count_admission(&scan.door);
        let door = scan.door.clone();
        self.outbox.note(ChangeKind::TicketRedeemed { booking: id, place, door });
        ScanOutcome::Taken
    }

    /// Records that somebody was admitted with an invalid ticket: another scan had used it before, or it was void or
    /// replaced. Each scan is recorded once, however often it arrives.
    fn note_conflict(&mut self, scan: &Scan, before: Option<(&str, u64)>) {
        let &Scan { key, booking, place, seen_ms, .. } = scan;
        let seq = booking.locator().seq();
        let note = self.event.doors.note(seq, place);
        if note.is_some_and(|note| note.conflicts.contains(&key)) {
            return;
        }
        self.change_door_note(seq, place, |note| note.add_conflict(key));
        let (first_door, first_ms) = before.unwrap_or_default();
        let (door, first_door) = (scan.door.clone(), first_door.to_owned());
        let change =
            DoorChange::ScanConflict { booking, place, door, seen_ms, first_door, first_ms };
        self.outbox.note(ChangeKind::Door(change));
    }

    pub(super) fn change_door_note(
        &mut self,
        seq: u32,
        place: u32,
        change: impl FnOnce(&mut Note),
    ) {
        change(self.event.doors.note_mut(seq, place));
        let no = self.event.no();
        self.outbox.touch(RecordKey::Doors(no, DoorLog::block(seq)));
    }

    /// Remembers that a scan's admission was ended, so that a retry of the scan changes nothing.
    pub(crate) fn note_undone(&mut self, seq: u32, place: u32, undone: Undone) {
        let rules = self.outbox.rules();
        self.change_door_note(seq, place, |note| note.add_undone(undone, rules));
    }

    /// Counts an admission at a door.
    pub(crate) fn count_admission(&mut self, door: &str) {
        self.event.doors.add_admission(door);
    }

    /// Subtracts an admission that was undone.
    pub(crate) fn uncount_admission(&mut self, door: &str) {
        self.event.doors.remove_admission(door);
    }
}

/// Checks that the counts and notes agree with the tickets.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let mut counted = event.doors.clone();
    counted.rebuild_counts(event.bookings());
    if counted != event.doors {
        found.push(format!("{}: its door counts do not match its tickets", event.id));
    }
    for (&(seq, place), note) in event.doors.notes() {
        let booking = event.booking(seq).filter(|booking| place < booking.place_count());
        let Some(booking) = booking else {
            found.push(format!(
                "{}: invalid door record for place {place} of booking {seq}",
                event.id
            ));
            continue;
        };
        let tickets = booking.extras.as_ref().map(|extras| &extras.tickets);
        let ticket = tickets.and_then(|tickets| tickets.get(&place));
        if note.void.is_some() && ticket.is_some_and(|ticket| ticket.redeemed.is_some()) {
            found.push(format!("booking {}: ticket {place} is both void and admitted", booking.id));
        }
    }
}
