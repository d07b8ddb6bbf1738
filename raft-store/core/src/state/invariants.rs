//! Checks of the state's invariants, shared by tests, by the simulation, and by `rowctl verify`.
//!
//! - A seat has one owner at most; each live booking and its seats point at one another (`audit_seats`).
//! - Counts of seats and areas are the sums of what bookings have, and areas are not overfull.
//! - The indexes by key and by user match the bookings (`audit_keys`). Organisers' requests are stored in order
//!   (`requests.rs`).
//! - The index of free seats matches the owners (`best_available.rs`).
//! - Deadlines are those of live holds. Revisions and event numbers have no gaps.
//! - A waiting room's positions have no gaps (`waiting_room/audit.rs`). Waitlist entries are indexed by their wish
//!   (`waitlist/audit.rs`).
//! - A ticket was admitted once, and doors count what they admitted (`doors.rs`).
//! - The amount charged, less refunds, is the price of the places owned (`events/revenue.rs`).
//! - Promotions, codes, channels and quotas are used as often as live bookings say (`sales/terms/audit.rs`).
//! - The index of events by user has the users of all bookings that are in memory (`events/by_user.rs`).
//! - User lists, accounts, organisations and consumers have their invariants in their own modules.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::{About, AreaCounts, EventState, SeatCounts};

use super::State;
use crate::events::deadlines::Deadline;
use crate::events::event::{Event, UserCounts};
use crate::events::keys::{KeyEntry, KeyOwner};
use crate::events::requests;
use crate::events::terms::window::check_sale;
use crate::payments;
use crate::sales::terms::audit::audit_terms;
use crate::sales::terms::ticket_type::days_cutoff_ms;
use crate::sales::waiting_room::audit::audit_waiting_room;
use crate::sales::waitlist::audit::audit_waitlist;
use crate::sales::waitlist::wish::fits_by_full_scan;
use crate::sales::{best_available, buyers, risk};
use crate::seats::booking::{Places, is_lapsed, seat_count};
use crate::tickets::doors;

/// Maximum number of violations reported for one shard.
pub(super) const VIOLATIONS_MAX: usize = 100;
/// Number of commands between two full audits, when continuous checking is on.
pub const AUDIT_EVERY: usize = 1_000;

impl State {
    /// Checks the events that the latest commands changed. Call it before `take_changes`, which clears that list.
    pub fn audit_changed(&self) -> Vec<String> {
        let mut events: BTreeSet<EventId> = BTreeSet::new();
        for change in &self.outbox.changes {
            match change.kind.about() {
                About::Nothing => {}
                About::Event(event) => events.extend([event]),
                About::Booking(booking) => events.extend(self.event_of(booking.locator())),
                About::Holds(holds) => events.extend(holds.iter().map(|hold| hold.event)),
            }
        }
        let events = events.iter().filter_map(|id| self.events.get(id));
        let whole = events.filter(|event| !event.residency.is_cold());
        whole.flat_map(audit_event).take(VIOLATIONS_MAX).collect()
    }

    /// Checks every invariant of the shard, except in what is on disk only. Returns an empty list if all hold.
    pub fn audit(&self) -> Vec<String> {
        let mut found = Vec::new();
        for event in self.events.ids() {
            found.extend(self.audit_one(event));
            found.truncate(VIOLATIONS_MAX);
        }
        found.extend(self.audit_shared());
        found.truncate(VIOLATIONS_MAX);
        found
    }

    /// Returns the events that [`Self::audit_one`] can check.
    pub fn audited_events(&self) -> Vec<EventId> {
        self.events.ids()
    }

    /// Checks one event. For a cold event, only checks that it has no holds.
    pub fn audit_one(&self, event: EventId) -> Vec<String> {
        let Some(event) = self.events.get(&event) else { return Vec::new() };
        let kept: BTreeSet<Deadline> = event.held_deadlines().collect();
        if event.residency.is_cold() {
            let has_holds = format!("{}: evicted from memory although it has holds", event.id);
            return if kept.is_empty() { Vec::new() } else { vec![has_holds] };
        }
        let mut found = audit_event(event);
        let held = event.seats().numbered();
        let held = held.filter(|(_, booking)| booking.state() == BookingState::Held);
        let held: BTreeSet<Deadline> = held
            .map(|(seq, booking)| Deadline {
                at_ms: self.outbox.clock.due_at(booking.expires_ms),
                event: event.id,
                seq,
            })
            .collect();
        for odd in held.symmetric_difference(&kept) {
            found.push(format!(
                "booking {} of {}: its deadline and its state disagree",
                odd.seq, odd.event
            ));
        }
        found
    }

    /// Checks the invariants across events, and those outside of events.
    pub fn audit_shared(&self) -> Vec<String> {
        let mut found = Vec::new();
        self.audit_lifecycles(&mut found);
        self.audit_grace_periods(&mut found);
        self.audit_retention(&mut found);
        self.consumers.audit(self.outbox.revision, &mut found);
        self.audit_waitlist_schedule(&mut found);
        self.directory.audit(&mut found);
        let whole = self.events.values().filter(|event| !event.residency.is_cold());
        if !self.indexes.by_user.matches(whole) {
            found.push("the index of events by user disagrees with the bookings".to_owned());
        }
        let unfinished = self.events.values().filter(|event| event.has_unfinished_money());
        if !unfinished.map(|event| &event.id).eq(&self.indexes.unfinished_money) {
            found.push("the index of unfinished money disagrees with the events".to_owned());
        }
        let first = |event: &Event| Some((event.held_deadlines().next()?.at_ms, event.id));
        if *self.indexes.deadlines.earliest() != self.events.values().filter_map(first).collect() {
            found.push("the index of earliest deadlines disagrees with the events".to_owned());
        }
        for event in self.events.values() {
            let (id, no) = (event.id, event.no());
            if !self.exists(no) || self.event_at(no).map(|found| found.id) != Some(id) {
                found.push(format!("event {id} is not number {} of slot {}", no.1, no.0));
            }
        }
        let revisions = self.outbox.changes.windows(2);
        if revisions.into_iter().any(|pair| match pair {
            [a, b] => a.revision + 1 != b.revision,
            _ => false,
        }) {
            found.push("revisions are not consecutive".to_owned());
        }
        found.truncate(VIOLATIONS_MAX);
        found
    }

    /// Checks the derived lifecycle data.
    fn audit_lifecycles(&self, found: &mut Vec<String>) {
        for event in self.events.values() {
            let id = &event.id;
            if event.lifecycle.late != event.late_sales() {
                found.push(format!("{id}: the index of late sales does not match its bookings"));
            }
            let at = event.lifecycle_due_at();
            let named = at.is_none_or(|at| self.indexes.lifecycle_due.contains(&(at, *id)));
            if event.lifecycle.due_ms != at || !named {
                found.push(format!("{id}: its next lifecycle step is not scheduled"));
            }
        }
        let known = self.events.values().filter(|event| event.lifecycle.due_ms.is_some()).count();
        if known != self.indexes.lifecycle_due.len() {
            found.push("a lifecycle step is scheduled for an event that needs none".to_owned());
        }
    }

    /// Checks that every pending cancellation can be carried out at its deadline.
    fn audit_grace_periods(&self, found: &mut Vec<String>) {
        let mut pending = BTreeSet::new();
        for event in self.events.values() {
            let id = event.id;
            let Some(grace) = event.grace_period else { continue };
            pending.insert((grace.deadline_ms, id));
            if grace.deadline_ms <= self.outbox.clock.now_ms {
                found.push(format!("{id}: its cancellation is overdue"));
            }
            let is_away = event.residency.is_cold() || event.retention.is_archived();
            if is_away || event.state == EventState::Cancelled {
                found.push(format!("{id}: has a grace period, but is cold, archived or cancelled"));
            }
        }
        if pending != self.indexes.cancellations {
            found.push("the index of pending cancellations disagrees with the events".to_owned());
        }
    }

    /// Checks the derived data for garbage collection, channel closing and the archive.
    fn audit_retention(&self, found: &mut Vec<String>) {
        for event in self.events.values() {
            let id = &event.id;
            let of = &event.retention;
            let is_counted =
                event.residency.is_cold() || event.count_collectable() == (of.lapsed, of.refused);
            if !is_counted {
                found.push(format!("{id}: its garbage collection counters are wrong"));
            }
            if !event.residency.is_cold() && of.closes_ms != event.channel_closes_at() {
                found.push(format!("{id}: the closing of a channel is not scheduled"));
            }
            let at = event.next_collection_ms();
            if of.due_ms != at || !at.is_none_or(|at| self.indexes.collecting.contains(&(at, *id)))
            {
                found.push(format!("{id}: its garbage collection is not scheduled"));
            }
            if of.is_archived() && !self.indexes.archived_here.contains(id) {
                found.push(format!("{id}: the index of archived events in memory is wrong"));
            }
            if of.is_archived() && event.revenue.owed > 0 {
                found.push(format!("{id}: archived although refunds are unpaid"));
            }
        }
        let known = self.events.values().filter(|event| event.retention.due_ms.is_some()).count();
        if known != self.indexes.collecting.len() {
            found.push("garbage collection is scheduled for an event that needs none".to_owned());
        }
    }

    /// Checks that no waitlist entry fits places that are free now, and that the schedule of due offers matches the
    /// waitlists.
    fn audit_waitlist_schedule(&self, found: &mut Vec<String>) {
        let now_ms = self.outbox.clock.now_ms;
        let mut noted = 0;
        for event in self.events.values() {
            let id = &event.id;
            let Some(list) = event.waitlist.as_deref() else { continue };
            noted += usize::from(list.due_at.is_some());
            if list.due_at.is_some_and(|at| !self.indexes.offers_due.contains(&(at, *id)))
                || list.has_waiting_entries() != self.indexes.deadlines.is_watched(*id)
            {
                found.push(format!("waitlist of {id}: its next offer is not scheduled"));
            }
            let settled = !list.pending && event.due_holds(now_ms).next().is_none();
            if !settled || check_sale(event, now_ms, "").is_err() {
                continue;
            }
            let cutoff_ms = days_cutoff_ms(now_ms, self.outbox.rules());
            for wish in list.heads.values().filter(|wish| fits_by_full_scan(wish, event, cutoff_ms))
            {
                found
                    .push(format!("waitlist of {id}: {wish:?} waits although its places are free"));
            }
        }
        if noted != self.indexes.offers_due.len() {
            found.push("offers are scheduled for a waitlist that does not exist".to_owned());
        }
    }
}

/// Checks the invariants of one event that is fully in memory.
pub(crate) fn audit_event(event: &Event) -> Vec<String> {
    let mut found = Vec::new();
    audit_seats(event, &mut found);
    audit_keys(event, &mut found);
    best_available::audit(event, &mut found);
    requests::audit(event, &mut found);
    audit_waiting_room(event, &mut found);
    doors::audit(event, &mut found);
    payments::audit(event, &mut found);
    payments::imports::audit(event, &mut found);
    buyers::audit(event, &mut found);
    crate::events::purchases::audit(event, &mut found);
    crate::events::seasons::audit(event, &mut found);
    risk::audit(event, &mut found);
    audit_waitlist(event, &mut found);
    audit_terms(event, &mut found);
    found
}

/// P1 and P2: each seat and each live booking point at one another; the counts are the sums.
fn audit_seats(event: &Event, found: &mut Vec<String>) {
    if !event.blocked().removed.is_subset(&event.blocked().with_removed_reason()) {
        found.push(format!("{}: a removed seat is not blocked as removed", event.id));
    }

    let mut counts = SeatCounts { total: event.counts().total, ..SeatCounts::default() };
    let mut owned: BTreeMap<u32, u32> = BTreeMap::new();
    for (seat, owner) in (0_u32..).zip(event.seats().owners()) {
        let blocked = event.blocked().seats.contains_key(&seat);
        if owner == 0 {
            let place = if blocked { &mut counts.blocked } else { &mut counts.available };
            *place += 1;
            continue;
        }
        if blocked {
            found.push(format!("seat {seat} of {}: blocked, and has an owner", event.id));
        }
        *owned.entry(owner).or_default() += 1;
        match event.booking(owner) {
            Some(booking)
                if booking.state().owns_seats()
                    && booking.current_seats().any(|its| its == seat) =>
            {
                if booking.state() == BookingState::Confirmed {
                    counts.sold += 1;
                } else {
                    counts.held += 1;
                }
            }
            Some(_) => {
                found.push(format!("seat {seat} of {}: booking {owner} is not its owner", event.id))
            }
            None => found.push(format!("seat {seat} of {}: there is no booking {owner}", event.id)),
        }
    }
    if counts != event.counts() {
        found.push(format!("{}: counts {:?}, seats say {counts:?}", event.id, event.counts()));
    }
    let taken = event.seats().count_taken();
    if (0..taken.len().max(event.seats().taken().len()))
        .any(|at| taken.get(at).unwrap_or(&0) != event.seats().taken().get(at).unwrap_or(&0))
    {
        found.push(format!("{}: taken {:?}, seats say {taken:?}", event.id, event.seats().taken()));
    }
    let mut per_user: BTreeMap<_, UserCounts> = BTreeMap::new();
    let mut areas = event.seats().areas_without_owners(event.days());
    let numbered = event.seats().numbered().filter(|(_, booking)| !booking.is_collected());
    for (seq, booking) in numbered {
        let has = owned.get(&seq).copied().unwrap_or(0);
        let places =
            if booking.state().owns_seats() { booking.places() } else { Places::default() };
        let due = seat_count(&places.seats);
        if has != due {
            found.push(format!("booking {}: owns {has} seats instead of {due}", booking.id));
        }
        if !booking.terms.desk {
            let counts = per_user.entry(booking.user).or_default();
            let sold = booking.state() == BookingState::Confirmed;
            counts.seats += places.count();
            counts.held += if sold { 0 } else { places.count() };
            counts.lapsed += u32::from(is_lapsed(booking.state()));
        }
        for &(area, count) in &places.areas {
            if let Some(area) = areas.get_mut(usize::from(area)) {
                let sold = booking.state() == BookingState::Confirmed;
                *(if sold { &mut area.sold } else { &mut area.held }) += count;
            }
        }
        let pays = matches!(booking.state(), BookingState::Paying | BookingState::Capturing);
        if pays && booking.payment.is_none() {
            found.push(format!("booking {}: paying without a payment", booking.id));
        }
    }
    let taken = |area: &AreaCounts| area.held + area.sold + area.blocked;
    if areas != event.areas() || areas.iter().any(|area| taken(area) > area.capacity) {
        found.push(format!("{}: areas {:?}, bookings say {areas:?}", event.id, event.areas()));
    }
    per_user.retain(|_, counts| *counts != UserCounts::default());
    let own = event.per_user.sorted().into_iter();
    let own = own.map(|(user, it)| (user, UserCounts { refusals: 0, ..it }));
    let kept: BTreeMap<_, _> = own.filter(|(_, it)| *it != UserCounts::default()).collect();
    if kept != per_user {
        found.push(format!("{}: counts of users do not add up", event.id));
    }
}

/// P4: every booking is found by its key, and no key leads to one that was collected.
fn audit_keys(event: &Event, found: &mut Vec<String>) {
    let numbered = event.seats().numbered().filter(|(_, booking)| !booking.is_collected());
    let mut of_users: BTreeMap<UserId, BTreeSet<BookingId>> = BTreeMap::new();
    for (seq, booking) in numbered {
        of_users.entry(booking.user).or_default().insert(booking.id);
        let owner = event.key_owner(booking.hold_request());
        if owner != Some(KeyOwner::Booking(seq)) {
            found.push(format!("booking {}: its idempotency key does not point to it", booking.id));
        }
    }
    for (user, bookings) in of_users {
        if !event.bookings().of_user(user).map(|booking| booking.id).eq(bookings.into_iter().rev())
        {
            found.push(format!("{}: the index of bookings is wrong for user {user}", event.id));
        }
    }
    for seq in event.by_key.sorted().into_keys().filter_map(KeyEntry::booking) {
        if event.booking(seq).is_none() {
            found.push(format!("{}: an idempotency key points to deleted booking {seq}", event.id));
        }
    }
}
