//! Reports that a refund is pending at the provider, or has failed there.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Booking, BookingNo, BookingState, Model, Response, refuse};

impl Booking {
    /// Returns the name of the attempt that is pending or has settled the refund; empty if there is none.
    fn current_attempt(&self, refund: u32) -> &str {
        let settled = self.refunds.get(refund as usize).map_or("", |it| it.2.as_str());
        self.ledger.pending_refunds.get(&refund).map_or(settled, String::as_str)
    }

    fn owe_again(&mut self, refund: u32, name: &str) {
        self.ledger.pending_refunds.remove(&refund);
        self.ledger.failed_refunds.push((refund, name.to_owned()));
        if self.state == BookingState::RefundDue {
            self.refunds.clear();
        } else {
            self.refunds[refund as usize].2.clear();
            self.cut_owed_refunds();
        }
    }
}

impl Model {
    pub(crate) fn report_refund(
        &mut self,
        (event_no, number): BookingNo,
        user: u64,
        (refund, name, is_failed): (u32, &str, bool),
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let recorded = booking.refunds.get(refund as usize);
        if recorded.is_none() && !(booking.owes_full_refund() && refund == 0) {
            return refuse(ErrorCode::RefundNotFound);
        }
        if booking.ledger.desk_refunds.contains(&refund) {
            return refuse(ErrorCode::BookingStateConflict);
        }

        let failures = booking.ledger.failed_refunds.iter().filter(|it| it.0 == refund);
        let failures: Vec<&str> = failures.map(|it| it.1.as_str()).collect();
        let current = booking.current_attempt(refund);
        let paid_nothing = recorded.is_some_and(|it| it.1 == 0 && !it.2.is_empty());
        let is_replaced = paid_nothing || booking.is_paid_out(refund);
        let is_other = is_replaced || !(current.is_empty() || current == name);

        match is_failed {
            _ if failures.contains(&name) => {}
            false if is_other => return refuse(ErrorCode::BookingStateConflict),
            false if current.is_empty() => {
                booking.ledger.pending_refunds.insert(refund, name.to_owned());
            }
            true if !is_other && failures.len() == 8 => {
                return Response::Refused(ErrorCode::RefundLimitReached, Vec::new(), 8);
            }
            true if !is_other => booking.owe_again(refund, name),
            false | true => {}
        }
        Response::Booking(self.snapshot(event_no, number))
    }
}
