//! The places of a booking, and changes to a hold: extension and partial release.

use rowlock_proto::error_code::ErrorCode;

use super::{
    BookingState, Event, EventState, Model, PAYMENT_EXTRA_MS, Place, Response, Ticket,
    check_seats_free, refuse,
};

/// Reason under which places from a refund are blocked.
pub(super) const HOUSE_REASON: &str = "house";

/// Keys of the requests that were applied to a booking, to recognise retries.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(super) struct PastRequests {
    /// Request key of each payment attempt.
    payment_keys: Vec<u64>,
    /// Request key of the extension; 0 if there is none.
    extension_key: u64,
    /// Key and contents of each request that removed places.
    removals: Vec<(u64, Removal)>,
}

/// A request that removes places from a booking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    Release { places: Vec<u32> },
    Refund { places: Vec<u32>, reason: &'static str, block: bool },
}

impl PastRequests {
    /// Returns whether the request matches an earlier one with this key, or `None` if the key is new.
    pub(super) fn matches(&self, key: u64, removal: &Removal) -> Option<bool> {
        let under_key: Vec<&Removal> = self
            .removals
            .iter()
            .filter(|(its, _)| *its == key)
            .map(|(_, removal)| removal)
            .collect();
        (!under_key.is_empty()).then(|| under_key.contains(&removal))
    }

    pub(super) fn record(&mut self, key: u64, removal: Removal) {
        if key != 0 {
            self.removals.push((key, removal));
        }
    }
}

impl Event {
    fn block_refunded(&mut self, places: &[Place]) {
        for &place in places {
            match place {
                Place::Seat(seat) => {
                    self.blocked.insert(seat);
                }
                Place::Area(area) => {
                    *self.blocked_places.entry((area, HOUSE_REASON.to_owned())).or_default() += 1;
                }
            }
        }
    }
}

impl Model {
    pub(super) fn begin_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        amount: u64,
    ) -> Response {
        let closed = self.events.get(event_no).map(|event| event.state);
        let closed =
            closed.is_some_and(|it| matches!(it, EventState::Cancelled | EventState::Ended));
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let total = booking.total();
        let before = (1_u32..).zip(&booking.past_requests.payment_keys).find(|(_, of)| **of == key);
        let before = before.map(|(attempt, _)| attempt);
        let begun = match booking.state {
            BookingState::Confirmed => None,
            BookingState::Held if before.is_some() => before,
            BookingState::Paying | BookingState::Capturing if before == Some(booking.attempt) => {
                before
            }
            BookingState::Paying | BookingState::Capturing => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                return refuse(ErrorCode::BookingStateConflict);
            }
            BookingState::Held if closed => return refuse(ErrorCode::SaleClosed),
            BookingState::Held if amount != total => {
                return Response::Refused(ErrorCode::AmountMismatch, Vec::new(), total);
            }
            BookingState::Held => {
                booking.state = BookingState::Paying;
                booking.attempt += 1;
                booking.past_requests.payment_keys.push(key);
                booking.payment_until_ms = booking.expires_ms + PAYMENT_EXTRA_MS;
                booking.intent.clear();
                booking.ledger.requested = total;
                booking.decline_reason.clear();
                Some(booking.attempt)
            }
        };
        let snapshot = self.snapshot(event_no, number);
        begun.map_or(Response::Booking(snapshot.clone()), |attempt| {
            Response::PaymentBegun(snapshot, attempt)
        })
    }

    pub(super) fn fail_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        attempt: u32,
        reason: &str,
    ) -> Response {
        let (now, bound) = (self.clock_ms, self.bound_ms);
        let cancelled =
            self.events.get(event_no).is_some_and(|event| event.state == EventState::Cancelled);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let paid = matches!(booking.state, BookingState::Confirmed | BookingState::Refunded);
        if attempt == 0 || booking.attempt != attempt || paid {
            return refuse(ErrorCode::PaymentFenced);
        }
        if matches!(booking.state, BookingState::Paying | BookingState::Capturing) {
            reason.clone_into(&mut booking.decline_reason);
            booking.state = if booking.expires_ms + 2 * bound <= now {
                BookingState::Expired
            } else if cancelled {
                BookingState::Released
            } else {
                BookingState::Held
            };
        }
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn block(&mut self, event_no: usize, seats: &[u32]) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let new: Vec<u32> =
            seats.iter().copied().filter(|seat| !event.blocked.contains(seat)).collect();
        if let Some(response) = check_seats_free(event, &new) {
            return response;
        }
        event.blocked.extend(seats);
        Response::Done
    }

    pub(super) fn unblock(&mut self, event_no: usize, seats: &[u32]) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        let exists = |seat: u32| (seat as usize) < event.seats.len();
        let unknown: Vec<u32> = seats.iter().copied().filter(|&seat| !exists(seat)).collect();
        if !unknown.is_empty() {
            return Response::Refused(ErrorCode::SeatUnknown, unknown, 0);
        }
        let owned: Vec<u32> =
            seats.iter().copied().filter(|&seat| event.owner(seat).is_some()).collect();
        if !owned.is_empty() {
            return Response::Refused(ErrorCode::SeatNotBlocked, owned, 0);
        }
        event.blocked.retain(|seat| !seats.contains(seat));
        Response::Done
    }

    pub(super) fn block_places(
        &mut self,
        event_no: usize,
        area: u16,
        count: u32,
        reason: &str,
    ) -> Response {
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if usize::from(area) >= event.areas.len() {
            return Response::Refused(ErrorCode::AreaUnknown, Vec::new(), area.into());
        }
        let block = (area, reason.to_owned());
        let max =
            event.free_on_every_day(area) + event.blocked_places.get(&block).copied().unwrap_or(0);
        if count > max {
            return Response::Refused(ErrorCode::NotEnoughSeats, Vec::new(), max.into());
        }
        event.blocked_places.insert(block, count);
        event.blocked_places.retain(|_, count| *count > 0);
        Response::Done
    }

    pub(super) fn extend(&mut self, event_no: usize, number: u32, user: u64, key: u64) -> Response {
        let now = self.clock_ms;
        let Some((ttl_ms, state)) =
            self.events.get(event_no).map(|event| (event.ttl_ms, event.state))
        else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        match booking.state {
            _ if key != 0 && booking.past_requests.extension_key == key => {}
            BookingState::Held if state == EventState::Ended => {
                return refuse(ErrorCode::SaleClosed);
            }
            BookingState::Held if booking.extended_from_ms != 0 => {
                return refuse(ErrorCode::HoldAlreadyExtended);
            }
            BookingState::Held => {
                booking.past_requests.extension_key = key;
                booking.extended_from_ms = booking.expires_ms;
                booking.expires_ms = booking.expires_ms.max(now + ttl_ms);
            }
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::Released
            | BookingState::RefundDue
            | BookingState::Refunded => return refuse(ErrorCode::BookingStateConflict),
        }
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn release_places(
        &mut self,
        (event_no, number): (usize, u32),
        user: u64,
        key: u64,
        places: &[u32],
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let removal = Removal::Release { places: places.to_vec() };
        match booking.past_requests.matches(key, &removal) {
            Some(true) => return Response::Booking(self.snapshot(event_no, number)),
            Some(false) => return refuse(ErrorCode::IdempotencyKeyReused),
            None => {}
        }
        match booking.state {
            BookingState::Held => {}
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::Released
            | BookingState::RefundDue
            | BookingState::Refunded => return refuse(ErrorCode::BookingStateConflict),
        }
        let granted = booking.all_places().len();
        if let Some(&invalid) = places.iter().find(|&&place| place as usize >= granted) {
            return Response::Refused(ErrorCode::PlaceUnknown, Vec::new(), invalid.into());
        }
        let new = places.iter().filter(|place| !booking.removed.contains(place)).count();
        if new == booking.places().len() {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let seats = |all: bool| -> Vec<u32> {
            let current = booking.places().into_iter();
            let kept = current.filter(|(number, ..)| all || !places.contains(number));
            let seat = |place| match place {
                Place::Seat(seat) => Some(seat),
                Place::Area(_) => None,
            };
            kept.filter_map(|(_, place, _)| seat(place)).collect()
        };
        let (had, remaining, channel) = (seats(true), seats(false), booking.terms.channel.clone());
        let (before, left) = (booking.typed_places(&[]), booking.typed_places(places));
        let over_type_limit = self.events[event_no].check_ticket_type_limits(&before, &left);
        let refusal = || {
            over_type_limit
                .or_else(|| self.events[event_no].check_partial_release(&had, &remaining, &channel))
        };
        if let Some(response) = (new > 0).then(refusal).flatten() {
            return response;
        }
        let booking = self.find_booking(event_no, number, user).expect("was found before");
        if new > 0 {
            booking.intent.clear();
            booking.past_requests.record(key, removal);
        }
        booking.removed.extend(places);
        booking.drop_promotion_below_minimum();
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn refund(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        places: &[u32],
        block: bool,
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let removal = Removal::Refund { places: places.to_vec(), reason: HOUSE_REASON, block };
        if let Some(before) = booking.refunds.iter().position(|(its_key, ..)| *its_key == key) {
            if booking.past_requests.matches(key, &removal) == Some(false) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            let snapshot = self.snapshot(event_no, number);
            return Response::Refund(snapshot, u32::try_from(before).unwrap_or(u32::MAX));
        }
        if booking.state != BookingState::Confirmed {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let current = booking.places();
        let all: Vec<u32> = current.iter().map(|(place, ..)| *place).collect();
        let wanted = if places.is_empty() { all.clone() } else { places.to_vec() };
        if let Some(&invalid) = wanted.iter().find(|place| !all.contains(place)) {
            return Response::Refused(ErrorCode::PlaceUnknown, Vec::new(), invalid.into());
        }
        let scanned =
            |place: &&u32| booking.tickets.get(place).is_some_and(|ticket| ticket.2.is_some());
        if let Some(&invalid) = wanted.iter().find(scanned) {
            return Response::Refused(ErrorCode::TicketRedeemed, Vec::new(), invalid.into());
        }
        let removed = current.iter().filter(|(place, ..)| wanted.contains(place));
        let refund = u32::try_from(booking.refunds.len()).unwrap_or(u32::MAX);
        let left = if wanted.len() == current.len() { 0 } else { booking.total_without(&wanted) };
        let amount = booking.total() - left;
        let removed: Vec<Place> = removed.map(|(_, place, _)| *place).collect();
        let left =
            if wanted.len() == current.len() { Vec::new() } else { booking.tax_lines(&wanted) };
        booking.record_refund_taxes(&booking.tax_lines(&[]), &left);
        if wanted.len() == current.len() {
            booking.state = BookingState::Refunded;
        } else {
            booking.removed.extend(&wanted);
        }
        booking.add_refund(key, amount);
        booking.past_requests.record(key, removal);
        if block {
            self.events[event_no].block_refunded(&removed);
        }
        let snapshot = self.snapshot(event_no, number);
        Response::Refund(snapshot, refund)
    }

    pub(super) fn settle_refund(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        refund: u32,
        name: &str,
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if booking.owes_full_refund() && refund == 0 {
            booking.refunds.push((0, booking.total(), String::new()));
        }
        let Some((_, _, known)) = booking.refunds.get_mut(refund as usize) else {
            return refuse(ErrorCode::RefundNotFound);
        };
        if !known.is_empty() && known != name {
            return refuse(ErrorCode::BookingStateConflict);
        }
        name.clone_into(known);
        Response::Booking(self.snapshot(event_no, number))
    }

    /// Returns the holder and the ticket of a place. A ticket that was never changed has default values.
    pub(super) fn ticket(
        &mut self,
        event_no: usize,
        number: u32,
        place: u32,
    ) -> Result<(u64, Ticket), ErrorCode> {
        let cancelled =
            self.events.get(event_no).is_some_and(|event| event.state == EventState::Cancelled);
        let Some(booking) = self.find_booking(event_no, number, 0) else {
            return Err(ErrorCode::BookingNotFound);
        };
        if place as usize >= booking.all_places().len() {
            return Err(ErrorCode::TicketNotFound);
        }
        if !cancelled
            && booking.state == BookingState::Capturing
            && !booking.removed.contains(&place)
        {
            return Err(ErrorCode::PaymentNotCaptured);
        }
        if cancelled || booking.state != BookingState::Confirmed || booking.removed.contains(&place)
        {
            return Err(ErrorCode::TicketVoid);
        }
        if booking.check_ins.voids.contains_key(&place) || booking.ledger.voids_tickets() {
            return Err(ErrorCode::TicketVoid);
        }
        let ticket = booking.tickets.get(&place).cloned().unwrap_or_default();
        Ok((ticket.0.unwrap_or(booking.user), ticket))
    }

    pub(super) fn store_ticket(
        &mut self,
        event_no: usize,
        number: u32,
        place: u32,
        ticket: Ticket,
    ) -> Response {
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        booking.tickets.insert(place, ticket);
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn transfer(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        place: u32,
        version: u32,
        to: u64,
    ) -> Response {
        let (holder, ticket) = match self.ticket(event_no, number, place) {
            Ok(found) => found,
            Err(code) => return refuse(code),
        };
        if holder == to && ticket.1 == version + 1 {
            return Response::Booking(self.snapshot(event_no, number));
        }
        if user != holder && user != 0 {
            return refuse(ErrorCode::TicketNotFound);
        }
        if ticket.1 != version {
            return refuse(ErrorCode::TicketReplaced);
        }
        if let Some((_, at_ms, _)) = ticket.2
            && !self.scan_is_from_earlier_day((event_no, number, place), at_ms)
        {
            return Response::Refused(ErrorCode::TicketRedeemed, Vec::new(), at_ms);
        }
        self.store_ticket(event_no, number, place, (Some(to), version + 1, ticket.2))
    }

    pub(super) fn scan(
        &mut self,
        event_no: usize,
        number: u32,
        key: u64,
        place: u32,
        version: u32,
        door: &str,
    ) -> Response {
        let (holder, known, scan) = match self.ticket(event_no, number, place) {
            Ok((_, ticket)) => ticket,
            Err(code) => return refuse(code),
        };
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        if booking.check_ins.was_undone(place, key) || scan.as_ref().is_some_and(|it| it.2 == key) {
            return Response::Booking(self.snapshot(event_no, number));
        }
        let today = match self.ticket_validity_day((event_no, number, place), self.clock_ms) {
            Ok(today) => today,
            Err(next) => return Response::Refused(ErrorCode::TicketNotToday, Vec::new(), next),
        };
        match scan {
            Some((_, at_ms, _)) if today.is_none_or(|(from_ms, _)| at_ms >= from_ms) => {
                return Response::Refused(ErrorCode::TicketRedeemed, Vec::new(), at_ms);
            }
            Some(_) | None if known != version => return refuse(ErrorCode::TicketReplaced),
            Some((_, _, before)) => self.supersede_scan((event_no, number, place), before, key),
            None => {}
        }
        let scan = Some((door.to_owned(), self.clock_ms, key));
        self.store_ticket(event_no, number, place, (holder, known, scan))
    }

    pub(super) fn unscan(
        &mut self,
        event_no: usize,
        number: u32,
        key: u64,
        place: u32,
    ) -> Response {
        let booking = self.find_booking(event_no, number, 0);
        if booking.is_some_and(|booking| booking.check_ins.was_undone_by(place, key)) {
            return Response::Booking(self.snapshot(event_no, number));
        }
        match self.ticket(event_no, number, place) {
            Err(code) => refuse(code),
            Ok((_, (_, _, None))) => refuse(ErrorCode::TicketNotRedeemed),
            Ok((_, (holder, version, Some((_, _, scan))))) => {
                let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
                booking.check_ins.undone.entry(place).or_default().push((scan, key));
                self.store_ticket(event_no, number, place, (holder, version, None))
            }
        }
    }
}
