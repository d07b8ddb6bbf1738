//! Refunds by the organiser, and returns by customers under the refund policy of their booking.

mod desk;
mod lost;
mod reports;

use rowlock_proto::error_code::ErrorCode;

use super::blocking::HOUSE_REASON;
use crate::data::{
    Amount, Booking, BookingState, Cart, EventState, Exchange, Model, Place, RefundPolicy, Removal,
    Response, refuse,
};

/// Returns the booking's refund policy, unless it has none or its deadline has passed.
pub(super) fn applicable_refund_policy(
    now: u64,
    date_ms: u64,
    booking: &Booking,
) -> Result<RefundPolicy, Box<Response>> {
    let Some(refund_policy) = booking.terms.refund_policy else {
        return Err(Box::new(refuse(ErrorCode::NotReturnable)));
    };
    let until_ms = date_ms.saturating_sub(refund_policy.0);
    if now >= until_ms {
        return Err(Box::new(Response::Refused(ErrorCode::ReturnTooLate, Vec::new(), until_ms)));
    }
    Ok(refund_policy)
}

pub(super) fn return_fee((_, amount): RefundPolicy, price: u64, places: usize) -> u64 {
    let fee = match amount {
        Amount::PerPlace(fee) => fee * places as u64,
        Amount::PerBooking(fee) => fee,
        Amount::Share(share) => (price * share + 5_000) / 10_000,
    };
    fee.min(price)
}

impl Model {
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
        if let Some(&invalid) = wanted.iter().find(|&&place| booking.is_used(place)) {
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

    pub(super) fn refund_amount(
        &mut self,
        (event_no, number): (usize, u32),
        user: u64,
        key: u64,
        amount: u64,
    ) -> Response {
        let state = self.events.get(event_no).map(|event| event.state);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if user != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        let request = Removal::Amount(amount);
        if let Some(before) = booking.refunds.iter().position(|(its_key, ..)| *its_key == key) {
            if booking.past_requests.matches(key, &request) == Some(false) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            let snapshot = self.snapshot(event_no, number);
            return Response::Refund(snapshot, u32::try_from(before).unwrap_or(u32::MAX));
        }
        let is_valid = booking.state == BookingState::Confirmed;
        if !is_valid && booking.state != BookingState::Refunded {
            return refuse(ErrorCode::BookingStateConflict);
        }
        if is_valid && state == Some(EventState::Cancelled) {
            return refuse(ErrorCode::EventStateConflict);
        }
        if booking.ledger.open_chargebacks() > 0 {
            return refuse(ErrorCode::BookingDisputed);
        }
        let price = if is_valid { booking.total() } else { 0 };
        let limit = price + booking.ledger.return_fees;
        if amount > limit {
            return Response::Refused(ErrorCode::RefundTooMuch, Vec::new(), limit);
        }
        let refund = u32::try_from(booking.refunds.len()).unwrap_or(u32::MAX);
        let before = booking.tax_lines(&[]);
        booking.ledger.reduction += amount.min(price);
        booking.ledger.return_fees -= amount.saturating_sub(price);
        booking.record_refund_taxes(&before, &booking.tax_lines(&[]));
        booking.add_refund(key, amount);
        booking.past_requests.record(key, request);
        Response::Refund(self.snapshot(event_no, number), refund)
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
        if booking.ledger.failed_refunds.contains(&(refund, name.to_owned())) {
            return refuse(ErrorCode::BookingStateConflict);
        }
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
        booking.ledger.pending_refunds.remove(&refund);
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn return_places(
        &mut self,
        (event_no, number): (usize, u32),
        user: u64,
        key: u64,
        places: &[u32],
    ) -> Response {
        let now = self.clock_ms;
        let event = self.events.get(event_no).map(|event| (event.state, event.date_ms));
        let in_grace = self.events.get(event_no).is_some_and(|event| event.grace.is_some());
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let removal = Removal::Refund { places: places.to_vec(), reason: "", block: false };
        if let Some(before) = booking.refunds.iter().position(|(its_key, ..)| *its_key == key) {
            if booking.past_requests.matches(key, &removal) == Some(false) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            let snapshot = self.snapshot(event_no, number);
            return Response::Refund(snapshot, u32::try_from(before).unwrap_or(u32::MAX));
        }
        let (state, date_ms) = event.expect("its booking was found");
        if booking.state != BookingState::Confirmed {
            return refuse(ErrorCode::BookingStateConflict);
        }
        if state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        if in_grace {
            return refuse(ErrorCode::SalePaused);
        }
        if booking.ledger.open_chargebacks() > 0 {
            return refuse(ErrorCode::BookingDisputed);
        }
        let refund_policy = match applicable_refund_policy(now, date_ms, booking) {
            Ok(refund_policy) => refund_policy,
            Err(response) => return *response,
        };
        let (seats, areas, access_code) = (Vec::new(), Vec::new(), String::new());
        let ticket_types = Vec::new();
        let empty = Cart {
            seats_only: true,
            seats,
            party: None,
            areas,
            ticket_types,
            access_code,
            desk: false,
            season: None,
        };
        let exchange =
            Exchange { give: places.to_vec(), give_seats: Vec::new(), cart: empty, paid: None };
        let removed = match booking.places_to_remove(&exchange) {
            Ok(removed) => removed,
            Err(response) => return *response,
        };
        let all = removed.len() == booking.places().len();
        let mut after = booking.clone();
        after.removed.extend(&removed);
        if let Some(response) = booking.check_promotion_minimum(&after).filter(|_| !all) {
            return response;
        }
        let (before, left) = (booking.typed_places(&[]), after.typed_places(&[]));
        if let Some(response) =
            self.events[event_no].check_ticket_type_limits(&before, &left).filter(|_| !all)
        {
            return response;
        }
        let booking = self.find_booking(event_no, number, user).expect("was found before");
        let price = booking.total() - if all { 0 } else { booking.total_without(&removed) };
        let fee = return_fee(refund_policy, price, removed.len());
        let refund = u32::try_from(booking.refunds.len()).unwrap_or(u32::MAX);
        let left = if all { Vec::new() } else { booking.tax_lines(&removed) };
        booking.record_refund_taxes(&booking.tax_lines(&[]), &left);
        if all {
            booking.state = BookingState::Refunded;
        } else {
            booking.removed.extend(&removed);
        }
        booking.add_refund(key, price - fee);
        booking.past_requests.record(key, removal);
        booking.ledger.return_fees += fee;
        let snapshot = self.snapshot(event_no, number);
        Response::Refund(snapshot, refund)
    }
}
