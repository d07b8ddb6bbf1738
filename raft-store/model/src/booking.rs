//! The places of a booking, and changes to a hold: extension and partial release.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Booking, BookingState, Model, PastRequests, Place, Removal, Response, refuse};

impl Booking {
    /// Returns every place that was granted or added by an exchange, with its price.
    pub(super) fn all_places(&self) -> Vec<(Place, u64)> {
        let mut all: Vec<(Place, u64)> = self
            .seats
            .iter()
            .zip(&self.prices)
            .map(|(&seat, &price)| (Place::Seat(seat), price))
            .collect();
        for &(area, count, price) in &self.areas {
            all.extend((0..count).map(|_| (Place::Area(area), price)));
        }
        all.extend(&self.exchanges.added);
        all
    }

    /// Returns the number, place and price of each place that the booking still has.
    pub(super) fn places(&self) -> Vec<(u32, Place, u64)> {
        let all = (0_u32..).zip(self.all_places());
        all.filter(|(number, _)| !self.removed.contains(number))
            .map(|(number, (place, price))| (number, place, price))
            .collect()
    }

    pub fn total(&self) -> u64 {
        self.total_without(&[])
    }

    pub(super) fn is_live(&self) -> bool {
        match self.state {
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed => true,
            BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => false,
        }
    }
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

impl Model {
    /// Returns the refusal for extending or selling this hold, if the sale is closed for it.
    pub(super) fn closed_for_hold(
        &self,
        event_no: usize,
        number: u32,
        by_seller: bool,
    ) -> Option<Response> {
        let event = self.events.get(event_no)?;
        let booking = event.bookings.get((number as usize).checked_sub(1)?)?;
        let has_expired = booking.places().into_iter().any(|(place, ..)| {
            let ticket_type = booking.terms.ticket_types.get(place as usize);
            ticket_type.is_some_and(|it| event.has_expired(it, self.clock_ms))
        });
        let closed = event.closed_for_holds(by_seller || booking.cart.desk, self.clock_ms);
        closed.or_else(|| has_expired.then(|| refuse(ErrorCode::TicketTypeExpired)))
    }

    pub(super) fn extend(&mut self, event_no: usize, number: u32, user: u64, key: u64) -> Response {
        let now = self.clock_ms;
        let Some(ttl_ms) = self.events.get(event_no).map(|event| event.ttl_ms) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let closed = self.closed_for_hold(event_no, number, false);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        match booking.state {
            _ if key != 0 && booking.past_requests.extension_key == key => {}
            BookingState::Held if closed.is_some() => return closed.expect("it is some"),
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
            BookingState::Held if booking.is_season() => {
                return refuse(ErrorCode::SeasonIndivisible);
            }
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
}
