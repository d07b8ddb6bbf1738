//! The waitlist. The model scans it from the first entry after every request and every tick of the clock.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::error_code::ErrorCode;

use super::terms::Purpose;
use crate::data::{
    Adjacency, Booking, BookingState, BookingTerms, Cart, CheckIns, Criteria, Entry, EntryView,
    Event, EventState, Exchanges, Ledger, Model, Outcome, Party, PastRequests, Place, Purchase,
    Response, Waitlist, WaitlistRequest, refuse,
};

const PARTY_SIZE_MAX: u32 = 32;
const ENTRIES_PER_USER_MAX: usize = 32;

impl Default for Waitlist {
    fn default() -> Self {
        Self { offer_ms: 1_800_000, closed: false, entries: Vec::new() }
    }
}

/// Area, count and unit price.
type AreaLines = Vec<(u16, u32, u64)>;

impl Event {
    fn is_selling(&self, now_ms: u64) -> bool {
        self.visible_state() == EventState::OnSale
            && (self.opens_ms..self.date_ms).contains(&now_ms)
    }

    fn sale_has_closed(&self, now_ms: u64) -> bool {
        matches!(self.state, EventState::Cancelled | EventState::Ended) || self.date_ms <= now_ms
    }

    /// Returns free places that meet the criteria, with their ticket type: seats, or else places in one area.
    fn places_for(
        &self,
        criteria: &Criteria,
        now_ms: u64,
    ) -> Option<(Vec<u32>, AreaLines, String)> {
        let adjacency = if criteria.adjacent { Adjacency::Adjacent } else { Adjacency::Preferred };
        let mut ticket_types = self.waitlist_ticket_types(criteria.size);
        ticket_types.retain(|name| !self.has_expired(name, now_ms));
        let first = ticket_types.first()?;
        let (categories, accessible) = (criteria.categories.clone(), criteria.accessible);
        let party = Party {
            size: criteria.size,
            categories,
            sections: Vec::new(),
            price_max: None,
            adjacency,
            accessible,
        };
        if let Ok(seats) = self.best_seats(&party, (&[], &[]), "") {
            return Some((seats, Vec::new(), first.clone()));
        }
        let fits = |&(area, (category, _)): &(u16, &(usize, u32))| {
            !accessible
                && (criteria.categories.is_empty() || criteria.categories.contains(category))
                && self.is_free(Place::Area(area), criteria.size)
                && self.check_quotas(&[], &[(area, criteria.size)], "").is_none()
        };
        let mut areas = (0_u16..).zip(&self.areas).filter(fits);
        areas.find_map(|(area, (category, _))| {
            let all = |ticket_type: &String| {
                vec![(Place::Area(area), ticket_type.clone()); criteria.size as usize]
            };
            let ticket_type = ticket_types
                .iter()
                .find(|ticket_type| self.check_capacities(&all(ticket_type)).is_none())?;
            let line = (area, criteria.size, self.prices[*category]);
            Some((Vec::new(), vec![line], ticket_type.clone()))
        })
    }

    pub(super) fn was_offered(&self, booking: usize) -> bool {
        self.waitlist.entries.iter().any(|entry| entry.outcome == Outcome::Offered(booking))
    }

    fn would_exceed_limit(&self, user: u64, more: u32) -> bool {
        self.limit != 0 && self.places_owned_by(user) + more as usize > self.limit as usize
    }

    /// Returns true if `more` places exceed the user's limits only because of unpaid holds.
    fn is_blocked_by_unpaid_holds(&self, user: u64, more: u32) -> bool {
        let exceeds = |event: &Self| {
            event.would_exceed_limit(user, more)
                || event.check_limits(user, more, Purpose::NewHold).is_some()
        };
        let unpaid = [BookingState::Held, BookingState::Paying, BookingState::Capturing];
        let without = || {
            let mut event = self.clone();
            event
                .bookings
                .retain(|booking| booking.user != user || !unpaid.contains(&booking.state));
            event
        };
        exceeds(self) && !exceeds(&without())
    }

    fn status_of(&self, entry: &Entry, now_ms: u64) -> &'static str {
        match entry.outcome {
            Outcome::Waiting if self.sale_has_closed(now_ms) => "closed",
            Outcome::Waiting => "waits",
            Outcome::Left => "left",
            Outcome::Skipped => "passed",
            Outcome::Offered(at) => match self.bookings[at].state {
                BookingState::Held | BookingState::Paying | BookingState::Capturing => "offered",
                BookingState::Confirmed | BookingState::Refunded => "bought",
                BookingState::Released => "declined",
                BookingState::Expired | BookingState::RefundDue => "ran out",
            },
        }
    }

    pub fn entry_view(&self, event_no: usize, entry_no: usize, now_ms: u64) -> EntryView {
        let entry = &self.waitlist.entries[entry_no];
        let status = self.status_of(entry, now_ms);
        let before = &self.waitlist.entries[..entry_no];
        let ahead = before.iter().filter(|entry| entry.outcome == Outcome::Waiting).count();
        let (number, until_ms) = match entry.outcome {
            Outcome::Offered(at) => (u32::try_from(at + 1).ok(), self.bookings[at].expires_ms),
            Outcome::Waiting | Outcome::Left | Outcome::Skipped => (None, 0),
        };
        let position = if status == "waits" { u32::try_from(ahead + 1).unwrap_or(0) } else { 0 };
        let (user, criteria, joined_ms) = (entry.user, entry.criteria.clone(), entry.joined_ms);
        let entry_no = u32::try_from(entry_no).unwrap_or(u32::MAX);
        (event_no, user, entry_no, criteria, joined_ms, status, position, number, until_ms)
    }

    pub fn latest_entry(&self, user: u64) -> Option<usize> {
        self.waitlist.entries.iter().rposition(|entry| entry.user == user)
    }

    /// Makes the next offer, or skips a user who is over a limit. Returns false if there is nothing to do.
    fn serve_next(&mut self, now_ms: u64) -> bool {
        let is_waiting = |entry: &&Entry| entry.outcome == Outcome::Waiting;
        if !self.is_selling(now_ms) || !self.waitlist.entries.iter().any(|entry| is_waiting(&entry))
        {
            return false;
        }
        let entries =
            self.waitlist.entries.iter().enumerate().filter(|(_, entry)| is_waiting(entry));
        let entries = entries
            .filter(|(_, entry)| !self.is_blocked_by_unpaid_holds(entry.user, entry.criteria.size));
        let found = entries
            .into_iter()
            .find_map(|(at, entry)| Some((at, self.places_for(&entry.criteria, now_ms)?)));
        let Some((at, (seats, areas, ticket_type))) = found else { return false };
        let entry = self.waitlist.entries[at].clone();
        let exceeds = self.would_exceed_limit(entry.user, entry.criteria.size)
            || self.check_limits(entry.user, entry.criteria.size, Purpose::NewHold).is_some();
        if exceeds {
            self.waitlist.entries[at].outcome = Outcome::Skipped;
            return true;
        }
        self.waitlist.entries[at].outcome = Outcome::Offered(self.bookings.len());
        let open = areas.iter().flat_map(|&(area, count, _)| {
            std::iter::repeat_n(self.areas[usize::from(area)].0, count as usize)
        });
        let categories = seats.iter().map(|&seat| self.seats[seat as usize]).chain(open).collect();
        let (fees, refund_policy) = (self.terms.fees.clone(), self.terms.refund_policy);
        let ticket_types = vec![ticket_type.clone(); entry.criteria.size as usize];
        let taxes = self.terms.taxes.clone();
        let terms = BookingTerms {
            categories,
            ticket_types,
            fees,
            taxes,
            price_rules: self.terms.price_rules.clone(),
            refund_policy,
            ..BookingTerms::default()
        };
        let price = |place: Place| self.price_of(place, &ticket_type);
        let prices = seats.iter().map(|&seat| price(Place::Seat(seat))).collect();
        let areas = areas.iter().map(|&(area, count, _)| (area, count, price(Place::Area(area))));
        let areas = areas.collect();
        self.bookings.push(Booking {
            terms,
            user: entry.user,
            // Count down from the maximum, so that the key can't collide with a user's request key.
            key: u64::MAX - at as u64,
            state: BookingState::Held,
            prices,
            seats,
            created_ms: now_ms,
            // An offer expires no later than the sale ends.
            expires_ms: [self.date_ms, self.ends_ms]
                .into_iter()
                .filter(|&end| end != 0)
                .fold(now_ms + self.waitlist.offer_ms, u64::min),
            payment_until_ms: 0,
            attempt: 0,
            intent: String::new(),
            confirmed_ms: 0,
            decline_reason: String::new(),
            areas,
            removed: BTreeSet::new(),
            extended_from_ms: 0,
            refunds: Vec::new(),
            tickets: BTreeMap::new(),
            check_ins: CheckIns::default(),
            ledger: Ledger::default(),
            exchanges: Exchanges::default(),
            collected: false,
            address: None,
            deleted_address: None,
            link_version: 0,
            purchase: Purchase::default(),
            cart: Cart {
                seats_only: true,
                seats: Vec::new(),
                party: None,
                areas: Vec::new(),
                ticket_types: Vec::new(),
                access_code: String::new(),
                desk: false,
                season: None,
            },
            past_requests: PastRequests::default(),
        });
        true
    }
}

impl Model {
    /// Frees the places of closed channels, then makes every possible offer.
    pub(super) fn serve_waitlists(&mut self) {
        let now_ms = self.clock_ms;
        for event in &mut self.events {
            event.release_closed_channels(now_ms);
            while event.serve_next(now_ms) {}
        }
    }

    pub(super) fn apply_waitlist(
        &mut self,
        event_no: usize,
        request: &WaitlistRequest,
    ) -> Response {
        let now_ms = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        match request {
            WaitlistRequest::Set { offer_ms, closed } => {
                (event.waitlist.offer_ms, event.waitlist.closed) = (*offer_ms, *closed);
                Response::Done
            }
            WaitlistRequest::Join { user, key, criteria } => {
                self.join(event_no, *user, *key, criteria)
            }
            WaitlistRequest::Leave { user, entry_no } => {
                let Some(entry) = own_entry(event, *user, *entry_no) else {
                    return refuse(ErrorCode::WaitlistNotJoined);
                };
                match entry.outcome {
                    Outcome::Waiting => entry.outcome = Outcome::Left,
                    Outcome::Offered(at) => {
                        let booking = &mut event.bookings[at];
                        if matches!(booking.state, BookingState::Paying | BookingState::Capturing) {
                            return refuse(ErrorCode::BookingStateConflict);
                        }
                        if booking.state == BookingState::Held {
                            booking.state = BookingState::Released;
                        }
                    }
                    Outcome::Left | Outcome::Skipped => {}
                }
                Response::WaitlistEntry(event.entry_view(event_no, *entry_no as usize, now_ms))
            }
            WaitlistRequest::Accept { user, entry_no } => {
                let Some(entry) = own_entry(event, *user, *entry_no) else {
                    return refuse(ErrorCode::WaitlistNotJoined);
                };
                let Outcome::Offered(at) = entry.outcome else { return refuse(ErrorCode::NoOffer) };
                let number = u32::try_from(at + 1).unwrap_or(0);
                match event.bookings[at].state {
                    BookingState::Held if event.bookings[at].extended_from_ms == 0 => {
                        self.extend(event_no, number, 0, 0)
                    }
                    BookingState::Held
                    | BookingState::Paying
                    | BookingState::Capturing
                    | BookingState::Confirmed => Response::Booking(self.snapshot(event_no, number)),
                    BookingState::Released
                    | BookingState::Expired
                    | BookingState::RefundDue
                    | BookingState::Refunded => refuse(ErrorCode::NoOffer),
                }
            }
        }
    }

    fn join(&mut self, event_no: usize, user: u64, key: u64, criteria: &Criteria) -> Response {
        let now_ms = self.clock_ms;
        let event = &mut self.events[event_no];
        if criteria.size == 0 || criteria.size > PARTY_SIZE_MAX {
            return refuse(ErrorCode::Invalid);
        }
        let categories: BTreeSet<usize> = criteria.categories.iter().copied().collect();
        if categories.iter().any(|&category| category >= event.prices.len()) {
            return refuse(ErrorCode::Invalid);
        }
        let any = categories.len() == event.prices.len();
        let categories = if any { Vec::new() } else { categories.into_iter().collect() };
        let criteria = Criteria { categories, ..criteria.clone() };
        let same = |entry_no: usize, other: ErrorCode| {
            let same = event.waitlist.entries[entry_no].criteria == criteria;
            if same {
                Response::WaitlistEntry(event.entry_view(event_no, entry_no, now_ms))
            } else {
                refuse(other)
            }
        };
        let repeats = |entry: &Entry| entry.user == user && entry.key == key;
        if let Some(entry_no) = event.waitlist.entries.iter().position(repeats) {
            return same(entry_no, ErrorCode::IdempotencyKeyReused);
        }
        if let Some(entry_no) = event.latest_entry(user) {
            let status = event.status_of(&event.waitlist.entries[entry_no], now_ms);
            if matches!(status, "waits" | "offered") {
                return same(entry_no, ErrorCode::WaitlistJoined);
            }
        }
        if event.needs_queue_pass(user) {
            return refuse(ErrorCode::QueuePassNeeded);
        }
        let closed = Response::Refused(ErrorCode::SaleClosed, Vec::new(), event.date_ms);
        match event.state {
            EventState::Draft => return refuse(ErrorCode::EventStateConflict),
            EventState::Cancelled | EventState::Ended => return refuse(ErrorCode::SaleClosed),
            EventState::OnSale | EventState::Paused if now_ms < event.opens_ms => {
                return Response::Refused(ErrorCode::SaleNotOpen, Vec::new(), event.opens_ms);
            }
            EventState::OnSale | EventState::Paused if event.date_ms <= now_ms => return closed,
            EventState::OnSale | EventState::Paused => {}
        }
        if event.waitlist.closed {
            return refuse(ErrorCode::WaitlistClosed);
        }
        let bound = |bound: u64| Response::Refused(ErrorCode::LimitExceeded, Vec::new(), bound);
        if event.waitlist.entries.iter().filter(|entry| entry.user == user).count()
            >= ENTRIES_PER_USER_MAX
        {
            return bound(ENTRIES_PER_USER_MAX as u64);
        }
        if event.would_exceed_limit(user, criteria.size) {
            return bound(event.limit.into());
        }
        if let Some(refused) = event.check_limits(user, criteria.size, Purpose::Waitlist) {
            return refused;
        }
        if event.places_for(&criteria, now_ms).is_some() {
            return refuse(ErrorCode::WaitlistNotNeeded);
        }
        let entry = Entry { user, key, criteria, joined_ms: now_ms, outcome: Outcome::Waiting };
        event.waitlist.entries.push(entry);
        Response::WaitlistEntry(event.entry_view(
            event_no,
            event.waitlist.entries.len() - 1,
            now_ms,
        ))
    }
}

/// Returns an entry if it belongs to the user, or if the cluster asks.
fn own_entry(event: &mut Event, user: u64, entry_no: u32) -> Option<&mut Entry> {
    let entry = event.waitlist.entries.get_mut(entry_no as usize)?;
    (entry.user == user || user == 0).then_some(entry)
}
