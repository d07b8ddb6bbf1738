//! Refunds that a provider paid and a restore lost. They are facts, so neither a scan nor a deadline refuses them.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Booking, BookingNo, BookingState, Model, Removal, Response, refuse};

impl Booking {
    /// Returns the return fee that explains why the provider paid only `paid` for places worth `price`.
    fn fee_of_lost_refund(&self, price: u64, paid: u64) -> u64 {
        // If the provider paid all that it had, the desk owes the rest.
        if self.terms.refund_policy.is_none() || paid >= self.left_at_provider(|_| true) {
            return 0;
        }

        let charged_back = self.ledger.deductible(None) - self.ledger.chargeback_offset;
        price.saturating_sub(charged_back + paid)
    }
}

impl Model {
    pub(crate) fn record_lost_refund(
        &mut self,
        (event_no, number): BookingNo,
        key: u64,
        places: &[u32],
        paid: u64,
    ) -> Response {
        let booking = self.find_booking(event_no, number, 0).expect("was found before");
        let request = Removal::LostRefund { places: places.to_vec(), amount: paid };
        if let Some(before) = booking.refunds.iter().position(|(its_key, ..)| *its_key == key) {
            if booking.past_requests.matches(key, &request) == Some(false) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            let snapshot = self.snapshot(event_no, number);
            return Response::Refund(snapshot, u32::try_from(before).unwrap_or(u32::MAX));
        }

        if booking.state != BookingState::Confirmed {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let owned: Vec<u32> = booking.places().iter().map(|(place, ..)| *place).collect();
        if let Some(&unknown) = places.iter().find(|place| !owned.contains(place)) {
            return Response::Refused(ErrorCode::PlaceUnknown, Vec::new(), unknown.into());
        }

        let price = booking.value_of(places);
        let fee = booking.fee_of_lost_refund(price, paid);
        let taxes = booking.tax_lines(&[]);
        if places.is_empty() || places.len() == owned.len() {
            booking.record_refund_taxes(&taxes, &[]);
            booking.state = BookingState::Refunded;
        } else {
            booking.record_refund_taxes(&taxes, &booking.tax_lines(places));
            booking.removed.extend(places);
        }

        let refund = booking.next_refund();
        booking.add_refund(key, price - fee);
        booking.settle_last_refund_if_zero();
        booking.ledger.return_fees += fee;
        booking.past_requests.record(key, request);
        Response::Refund(self.snapshot(event_no, number), refund)
    }
}
