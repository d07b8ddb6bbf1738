//! Independent audit of the change feed: it adds up the changes, and knows nothing else.
//!
//! Owns: the feed of each shard as its replicas have it ([`ReplicaFeeds`]), and sums over its changes. Must not: ask a state
//! for its content, or share code with what made the changes.
//!
//! - A seat belongs to one booking; an area, a user and a promotion never exceed their limits (P1).
//! - `deadlines`: by the clock of the log, no hold ends before its time, and none can be used after it (P5).
//! - Only the last attempt to pay for a booking counts, and only an intent on record can sell it (P6).
//! - A ticket is admitted only once, across leaders, restarts and snapshots (P7).
//! - `waitlist`: of the users whose wish fits the free places, the longest waiting one is served, before anybody
//!   buys.
//! - `room`: admissions and their rate (P8).

mod deadlines;
pub mod replica_feeds;
mod room;
mod waitlist;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_checker::{Fields, Findings, Violation};
use rowlock_proto::{BookingId, BookingState, EventId, ShardId, UserId};
use rowlock_types::{Change, ChangeKind, SeatsReturned, TermsChange};

use deadlines::Deadlines;
pub use replica_feeds::ReplicaFeeds;
use room::Room;
use waitlist::Waitlist;

/// Commands that sell without a payment of their own.
const BY_HAND: &[&str] = &["confirm-direct", "exchange-places", "import-orders"];

/// Limits that the organiser of an event has set; 0: not checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rules {
    /// Number of places of an event whose waitlist is checked.
    pub seats: usize,
    pub per_user_max: usize,
    /// Most live bookings that may have its promotion.
    pub uses_max: usize,
}

/// User and places of a booking.
#[derive(Debug, Default)]
struct Taken {
    user: Option<UserId>,
    seats: usize,
    in_areas: usize,
}

#[derive(Debug, Default)]
struct Event {
    rules: Rules,
    owners: BTreeMap<u32, BookingId>,
    bookings: BTreeMap<BookingId, Taken>,
    promoted: BTreeSet<BookingId>,
    waitlist: Waitlist,
    room: Room,
}

/// Running totals of one shard.
#[derive(Debug, Default)]
struct Ledger {
    events: BTreeMap<EventId, Event>,
    let_in: BTreeSet<(BookingId, u32)>,
    /// The last attempt to pay for a booking, and the intent on record for it.
    attempts: BTreeMap<BookingId, (u32, String)>,
    deadlines: Deadlines,
}

/// Returns everything impossible in the changes of one shard from its beginning; `whole`: up to now, so that nobody
/// may be left waiting for free places.
pub fn verify(
    shard: ShardId,
    changes: &[Change],
    rules: &BTreeMap<EventId, Rules>,
    whole: bool,
) -> Vec<Violation> {
    let mut ledger = Ledger::default();
    for (&event, &rules) in rules {
        ledger.events.insert(event, Event { rules, ..Event::default() });
    }
    let mut findings = Findings::new("ledger", format!("shard {shard}"));
    for (place, change) in changes.iter().enumerate() {
        let mut tell =
            |what: String| findings.tell()(format!("revision {}: {what}", change.revision));
        ledger.enter(change, changes.get(place + 1), &mut tell);
        findings.explain(None, || ledger.fields(change));
    }
    for (id, event) in ledger.events.iter().filter(|_| whole) {
        event
            .waitlist
            .end(event.free(), &mut |what| findings.tell()(format!("event {id}: {what}")));
        findings.explain(None, || event.fields());
    }
    findings.found
}

impl Ledger {
    /// Returns a change and the state of the event that it mentions, for a report.
    fn fields<'a>(&'a self, change: &'a Change) -> Fields<'a> {
        let text = format!("{:?}", change.kind);
        let event = self.events.iter().find(|(id, _)| text.contains(&format!("{id:?}")));
        let mut fields: Fields<'a> = vec![("change", &change.kind)];
        fields.extend(event.into_iter().flat_map(|(_, event)| event.fields()));
        fields
    }

    fn enter(&mut self, change: &Change, next: Option<&Change>, tell: &mut impl FnMut(String)) {
        let now_ms = change.time_ms;
        match &change.kind {
            ChangeKind::SeatsHeld { event, booking, user, seats, expires_ms } => {
                self.deadlines.promised(*booking, *expires_ms);
                let event = self.events.entry(*event).or_default();
                event.waitlist.held(*booking, event.free(), next, tell);
                event.room.held(*user, tell);
                event.take(*booking, *user, seats, tell);
            }
            ChangeKind::HoldExtended { booking, expires_ms } => {
                self.deadlines.promised(*booking, *expires_ms);
            }
            ChangeKind::PaymentStarted { booking, attempt, .. } => {
                self.deadlines.used(*booking, now_ms, tell);
                self.attempts.insert(*booking, (*attempt, String::new()));
            }
            ChangeKind::IntentAttached { booking, attempt, intent } => {
                self.attempt(*booking, *attempt, tell).clone_from(intent);
            }
            ChangeKind::PaymentFailed { booking, attempt, .. } => {
                self.attempt(*booking, *attempt, tell);
            }
            ChangeKind::SeatsSold { event, booking, user, seats, intent, .. } => {
                let known = self.attempts.get(booking).map(|(_, intent)| intent.as_str());
                // Sales at the desk and exchanges of paid places need no provider.
                let by_hand = intent.is_empty() && BY_HAND.contains(&change.command.name());
                // The intent of a move or of a part was attached in another shard. Its workload checks the shares.
                let is_moved = known == Some("")
                    && [rowlock_client::moves::SETTLE_COMMAND, "settle-part"]
                        .contains(&change.command.name());
                if known != Some(intent.as_str()) && !by_hand && !is_moved {
                    tell(format!(
                        "P6: {booking} is sold for intent {intent:?}, expected {known:?}"
                    ));
                }
                self.events.entry(*event).or_default().take(*booking, *user, seats, tell);
            }
            ChangeKind::SeatsReturned(returned) => self.give_back(returned, now_ms, tell),
            ChangeKind::HoldsExpired { holds } => {
                holds.iter().for_each(|returned| self.give_back(returned, now_ms, tell));
            }
            ChangeKind::PlacesChanged { event, booking, areas, state } => {
                let event = self.events.entry(*event).or_default();
                let count = areas.iter().map(|&(_, count)| count as usize).sum();
                event.bookings.entry(*booking).or_default().in_areas = match state {
                    BookingState::Held
                    | BookingState::Paying
                    | BookingState::Capturing
                    | BookingState::Confirmed => count,
                    BookingState::Released
                    | BookingState::Expired
                    | BookingState::RefundDue
                    | BookingState::Refunded => 0,
                };
            }
            ChangeKind::TicketRedeemed { booking, place, door } => {
                if !self.let_in.insert((*booking, *place)) {
                    tell(format!("P7: ticket {place} of {booking} is admitted again, at {door}"));
                }
            }
            ChangeKind::TicketUnredeemed { booking, place } => {
                self.let_in.remove(&(*booking, *place));
            }
            ChangeKind::Waitlist(of) => {
                self.events.entry(of.event()).or_default().waitlist.enter(of, tell);
            }
            ChangeKind::Queue { event, change: of } => {
                self.events.entry(*event).or_default().room.enter(of, now_ms, tell);
            }
            ChangeKind::Terms {
                event,
                change: TermsChange::PromotionApplied { booking, code },
            } => {
                self.events.entry(*event).or_default().promote(*booking, !code.is_empty(), tell);
            }
            ChangeKind::EventChanged { .. }
            | ChangeKind::RefundOwed { .. }
            | ChangeKind::VenuePut { .. }
            | ChangeKind::UserChanged { .. }
            | ChangeKind::SeatMapSealed { .. }
            | ChangeKind::SeatsBlocked { .. }
            | ChangeKind::SeatsUnblocked { .. }
            | ChangeKind::PlacesBlocked { .. }
            | ChangeKind::PlacesRefunded { .. }
            | ChangeKind::RefundSettled { .. }
            | ChangeKind::TicketTransferred { .. }
            | ChangeKind::Door(_)
            | ChangeKind::Money(_)
            | ChangeKind::Consumer(_)
            | ChangeKind::Organisation(_)
            | ChangeKind::Terms { .. } => {}
        }
    }

    /// Checks that a change is about the last attempt to pay. Returns the intent on record for it.
    fn attempt(
        &mut self,
        booking: BookingId,
        attempt: u32,
        tell: &mut impl FnMut(String),
    ) -> &mut String {
        let (last, intent) = self.attempts.entry(booking).or_default();
        if *last != attempt {
            tell(format!("P6: attempt {attempt} of {booking} is accepted after attempt {last}"));
        }
        intent
    }

    fn give_back(&mut self, returned: &SeatsReturned, now_ms: u64, tell: &mut impl FnMut(String)) {
        self.deadlines.ended(returned, now_ms, tell);
        let event = self.events.entry(returned.event).or_default();
        event.bookings.remove(&returned.booking);
        event.promoted.remove(&returned.booking);
        // Some may stay.
        event
            .owners
            .retain(|seat, owner| *owner != returned.booking || !returned.seats.contains(seat));
    }
}

impl Event {
    fn fields(&self) -> Fields<'_> {
        vec![
            ("rules", &self.rules),
            ("owners", &self.owners),
            ("promoted", &self.promoted),
            ("waitlist", &self.waitlist),
            ("waiting room", &self.room),
        ]
    }

    fn free(&self) -> usize {
        self.rules.seats.saturating_sub(self.owners.len())
    }

    fn take(
        &mut self,
        booking: BookingId,
        user: UserId,
        seats: &[u32],
        tell: &mut impl FnMut(String),
    ) {
        for &seat in seats {
            match self.owners.insert(seat, booking) {
                Some(other) if other != booking => {
                    tell(format!("P1: seat {seat} of {other} is also given to {booking}"));
                }
                Some(_) | None => {}
            }
        }
        let taken = self.bookings.entry(booking).or_default();
        (taken.user, taken.seats) = (Some(user), seats.len());
        let max = self.rules.per_user_max;
        if max == 0 {
            return;
        }
        let of_user = self.bookings.values().filter(|taken| taken.user == Some(user));
        let places: usize = of_user.map(|taken| taken.seats + taken.in_areas).sum();
        if places > max {
            tell(format!("user {user} has {places} places; the limit is {max}"));
        }
    }

    fn promote(&mut self, booking: BookingId, with: bool, tell: &mut impl FnMut(String)) {
        if !with {
            self.promoted.remove(&booking);
            return;
        }
        self.promoted.insert(booking);
        let (uses, max) = (self.promoted.len(), self.rules.uses_max);
        if max > 0 && uses > max {
            tell(format!("{uses} bookings have a promotion whose limit is {max}"));
        }
    }
}
