//! Tickets: transfers, scans, voids, offline scans and check-in counts.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingState, CheckIns, DoorRequest, Event, EventState, Model, OfflineScan, Response,
    ScanOutcome, Ticket, refuse,
};

impl CheckIns {
    fn last_visit(&self, place: u32) -> Option<&(String, u64)> {
        self.visits.get(&place)?.iter().max_by_key(|(_, at_ms)| *at_ms)
    }

    pub(super) fn was_undone(&self, place: u32, scan: u64) -> bool {
        self.undone.get(&place).is_some_and(|all| all.iter().any(|(of, _)| *of == scan))
    }

    pub(super) fn was_undone_by(&self, place: u32, key: u64) -> bool {
        self.undone.get(&place).is_some_and(|all| all.iter().any(|(_, by)| *by == key))
    }
}

impl Booking {
    /// Returns true if somebody came in with the ticket, even if they have left since.
    pub(super) fn is_used(&self, place: u32) -> bool {
        self.tickets.get(&place).is_some_and(|ticket| ticket.2.is_some())
            || self.check_ins.visits.contains_key(&place)
    }
}

impl Event {
    /// Returns the numbers of people who came and who are inside, by door.
    pub fn attendance_by_door(&self, now_ms: u64) -> BTreeMap<String, (u32, u32)> {
        let mut counts: BTreeMap<String, (u32, u32)> = BTreeMap::new();
        for booking in &self.bookings {
            for (&place, (_, _, scan)) in &booking.tickets {
                let (door, is_inside) = match (scan, booking.check_ins.last_visit(place)) {
                    (Some((door, at_ms, _)), _) => {
                        let ticket_type = &booking.terms.ticket_types[place as usize];
                        let today = self.validity_day(ticket_type, now_ms);
                        let is_today = today.is_ok_and(|day| day.is_none_or(|it| *at_ms >= it.0));
                        let is_sold = booking.state == BookingState::Confirmed;
                        (door, is_today && is_sold && !booking.removed.contains(&place))
                    }
                    (None, Some((door, _))) => (door, false),
                    (None, None) => continue,
                };
                let (came, inside) = counts.entry(door.clone()).or_default();
                *came += 1;
                *inside += u32::from(is_inside);
            }
        }
        counts
    }

    /// Returns the number of redeemed tickets, by door.
    pub fn check_ins_by_door(&self) -> BTreeMap<String, u32> {
        let mut counts = BTreeMap::new();
        let tickets = self.bookings.iter().flat_map(|booking: &Booking| booking.tickets.values());
        for (door, ..) in tickets.filter_map(|ticket| ticket.2.as_ref()) {
            *counts.entry(door.clone()).or_default() += 1;
        }
        counts
    }
}

impl Model {
    /// Returns the holder and the ticket of a place. A ticket that was never changed has default values.
    fn ticket(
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

    fn store_ticket(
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
        // A friend can replace their own code whatever its use, and during a chargeback.
        let of_friend = self.ticket_with_code((event_no, number, place)).filter(|ticket| {
            ticket.0 == Some(to) && self.known_booking((event_no, number)).user != to
        });
        let is_friends_renewal = of_friend.is_some();
        let found =
            of_friend.map_or_else(|| self.ticket(event_no, number, place), |it| Ok((to, it)));
        let (holder, ticket) = match found {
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
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        let visited_ms = booking.check_ins.last_visit(place).map(|(_, at_ms)| *at_ms);
        for at_ms in ticket.2.iter().map(|scan| scan.1).chain(visited_ms) {
            if !is_friends_renewal
                && !self.scan_is_from_earlier_day((event_no, number, place), at_ms)
            {
                return Response::Refused(ErrorCode::TicketRedeemed, Vec::new(), at_ms);
            }
        }
        let are_transfers_off = self.events[event_no].terms.are_transfers_off;
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        let is_taken_back = user == 0 && holder != booking.user;
        if are_transfers_off && to != holder && !is_taken_back {
            return refuse(ErrorCode::NotAllowed);
        }
        if to == holder && to == booking.user {
            if booking.is_part_of_purchase() {
                return refuse(ErrorCode::NotAllowed);
            }
            booking.link_version += 1;
            booking.end_cards_with_code_of(place);
        }
        self.store_ticket(event_no, number, place, (Some(to), version + 1, ticket.2))
    }

    /// Returns a ticket unless it is void. A chargeback does not count, since it can be reversed.
    fn ticket_with_code(&mut self, (event_no, number, place): (usize, u32, u32)) -> Option<Ticket> {
        let is_cancelled = self.events.get(event_no)?.state == EventState::Cancelled;
        let booking = self.find_booking(event_no, number, 0)?;
        let has_ended =
            booking.removed.contains(&place) || booking.check_ins.voids.contains_key(&place);
        let is_void = is_cancelled || has_ended || booking.state != BookingState::Confirmed;
        (!is_void).then(|| booking.tickets.get(&place).cloned().unwrap_or_default())
    }

    /// Gives a ticket to `holder` with a new code, unless it is void. Its admission stays.
    pub(super) fn reissue(&mut self, (event_no, number, place): (usize, u32, u32), holder: u64) {
        if let Some((_, version, scan)) = self.ticket_with_code((event_no, number, place)) {
            self.store_ticket(event_no, number, place, (Some(holder), version + 1, scan));
        }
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
        if booking.is_wholly_charged_back() {
            return refuse(ErrorCode::TicketVoid);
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
            Some(before) => self.supersede_scan((event_no, number, place), before, key),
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

    /// Returns the ticket's validity day that contains `at_ms`, or `None` if it is not limited to days. The error is
    /// the start of its next validity day.
    fn ticket_validity_day(
        &mut self,
        (event_no, number, place): (usize, u32, u32),
        at_ms: u64,
    ) -> Result<Option<(u64, u64)>, u64> {
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        let ticket_type = booking.terms.ticket_types[place as usize].clone();
        self.events[event_no].validity_day(&ticket_type, at_ms)
    }

    /// Returns true if a scan at `at_ms` was on an earlier day, and the ticket is valid today or on a later day.
    fn scan_is_from_earlier_day(&mut self, ticket: (usize, u32, u32), at_ms: u64) -> bool {
        match self.ticket_validity_day(ticket, self.clock_ms) {
            Ok(today) => today.is_some_and(|(from_ms, _)| at_ms < from_ms),
            Err(next_ms) => next_ms != 0,
        }
    }

    /// Turns a scan into a visit, which the request `by` has ended: a check-out, or a request of another day.
    pub(super) fn supersede_scan(
        &mut self,
        (event_no, number, place): (usize, u32, u32),
        (door, at_ms, scan): (String, u64, u64),
        by: u64,
    ) {
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        booking.check_ins.undone.entry(place).or_default().push((scan, by));
        booking.check_ins.visits.entry(place).or_default().push((door, at_ms));
    }

    pub(super) fn apply_door(&mut self, request: &DoorRequest) -> Response {
        match request {
            DoorRequest::Void { event_no, number, key, place } => {
                self.void_ticket(*event_no, *number, *key, *place)
            }
            DoorRequest::CheckOut { event_no, number, key, place, seen_ms } => {
                self.check_out((*event_no, *number, *place), *key, *seen_ms)
            }
            DoorRequest::Merge { event_no, scans } => {
                Response::Scans(scans.iter().map(|scan| self.merge_scan(*event_no, scan)).collect())
            }
        }
    }

    fn check_out(&mut self, id: (usize, u32, u32), key: u64, seen_ms: u64) -> Response {
        let (event_no, number, place) = id;
        let booking = self.find_booking(event_no, number, 0);
        if booking.is_some_and(|booking| booking.check_ins.was_undone_by(place, key)) {
            return Response::Booking(self.snapshot(event_no, number));
        }
        let (holder, version, scan) = match self.ticket(event_no, number, place) {
            Err(code) => return refuse(code),
            Ok((_, (_, _, None))) => return refuse(ErrorCode::TicketNotRedeemed),
            Ok((_, (holder, version, Some(scan)))) => (holder, version, scan),
        };
        let left_ms = if seen_ms == 0 { self.clock_ms } else { seen_ms.min(self.clock_ms) };
        let is_of_later_day =
            matches!(self.ticket_validity_day(id, left_ms), Ok(Some((_, to))) if scan.1 >= to);
        // An exit ends no admission of a later second.
        if is_of_later_day || scan.1 / 1_000 > left_ms / 1_000 {
            return refuse(ErrorCode::TicketNotRedeemed);
        }
        self.supersede_scan(id, scan, key);
        self.store_ticket(event_no, number, place, (holder, version, None))
    }

    fn void_ticket(&mut self, event_no: usize, number: u32, key: u64, place: u32) -> Response {
        let known = self
            .find_booking(event_no, number, 0)
            .and_then(|booking| booking.check_ins.voids.get(&place));
        if known == Some(&key) {
            return Response::Booking(self.snapshot(event_no, number));
        }
        let (holder, version, redeemed) = match self.ticket(event_no, number, place) {
            Err(code) => return refuse(code),
            Ok((_, ticket)) => ticket,
        };
        if let Some((door, at_ms, scan)) = redeemed {
            let id = (event_no, number, place);
            if !self.scan_is_from_earlier_day(id, at_ms) {
                return Response::Refused(ErrorCode::TicketRedeemed, Vec::new(), at_ms);
            }
            self.supersede_scan(id, (door, at_ms, scan), key);
            self.store_ticket(event_no, number, place, (holder, version, None));
        }
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        booking.check_ins.voids.insert(place, key);
        Response::Booking(self.snapshot(event_no, number))
    }

    fn merge_scan(&mut self, event_no: usize, scan: &OfflineScan) -> ScanOutcome {
        let now = self.clock_ms;
        let &(key, number, place, version, ref door, seen_ms) = scan;
        let Some(booking) = self.find_booking(event_no, number, 0) else {
            return ScanOutcome::Unknown;
        };
        if place as usize >= booking.all_places().len() {
            return ScanOutcome::Unknown;
        }
        let redeemed = booking.tickets.get(&place).and_then(|ticket| ticket.2.clone());
        let same = |by: &u64| *by == key;
        if booking.check_ins.merged.get(&place).is_some_and(same)
            || redeemed.as_ref().is_some_and(|(_, _, by)| same(by))
            || booking.check_ins.was_undone(place, key)
        {
            return ScanOutcome::Repeat;
        }
        if booking.is_wholly_charged_back() {
            return ScanOutcome::Void;
        }
        let (holder, known_version) = match self.ticket(event_no, number, place) {
            Err(_) => return ScanOutcome::Void,
            Ok((_, (holder, known_version, _))) => (holder, known_version),
        };
        let id = (event_no, number, place);
        let Ok(today) = self.ticket_validity_day(id, seen_ms.min(now)) else {
            return ScanOutcome::Void;
        };
        let is_other_day = |at_ms: u64| today.is_some_and(|(from, to)| at_ms < from || at_ms >= to);
        match redeemed {
            Some((door, at_ms, _)) if !is_other_day(at_ms) => {
                return ScanOutcome::Conflict(door, at_ms);
            }
            Some(_) | None if known_version != version => return ScanOutcome::Replaced,
            // The ticket was used again on a later day, and that scan is known already.
            Some((_, at_ms, by)) if at_ms > seen_ms => {
                self.supersede_scan(id, (door.clone(), seen_ms.min(now), key), by);
                return ScanOutcome::Accepted;
            }
            Some(before) => self.supersede_scan(id, before, key),
            None => {}
        }
        let redeemed = Some((door.clone(), seen_ms.min(now), key));
        self.store_ticket(event_no, number, place, (holder, known_version, redeemed));
        let booking = self.find_booking(event_no, number, 0).expect("its ticket was found");
        booking.check_ins.merged.insert(place, key);
        ScanOutcome::Accepted
    }
}
