//! Logs the failures of provider calls that are retried for each booking until they succeed.

use api_base::fault_log::Fault;
use api_payments::provider::Error;
use rowlock_proto::BookingId;

use crate::app::App;

const ALL_BOOKINGS: &str = "all bookings";

impl App {
    pub(crate) fn log_provider_failure(&self, fault: Fault, booking: BookingId, error: &Error) {
        // A pause is not the booking's fault, and would otherwise be logged for each of thousands. Its length is left
        // out, since that differs at every call.
        if matches!(error, Error::Down(_)) {
            self.faults.failed(fault, ALL_BOOKINGS, "calls to the payment provider are paused");
        } else {
            self.faults.failed(fault, booking, error);
        }
    }

    pub(crate) fn log_provider_success(&self, fault: Fault, booking: BookingId) {
        self.faults.succeeded(fault, ALL_BOOKINGS);
        self.faults.succeeded(fault, booking);
    }
}
