//! The `custom_id` of an order: `request:fingerprint:previous`, and `:booking` if that fits.
//!
//! PayPal copies it to the order's authorisation and capture, whose webhooks name the booking nowhere else. Earlier
//! releases ignore the fourth part.

use crate::provider::NewIntent;

/// The lower of the limits that versions of PayPal's API state. The booking fits unless there is a previous attempt.
const CHARS_MAX: usize = 127;

pub(super) fn of(new: &NewIntent) -> String {
    let required = format!("{}:{}:{}", new.request, new.fingerprint, new.previous);
    let with_booking = format!("{required}:{}", new.booking);
    if with_booking.len() <= CHARS_MAX { with_booking } else { required }
}

/// Returns true if an API server has written this id.
pub(super) fn is_own(custom_id: &str) -> bool {
    custom_id.split(':').count() >= 3
}

pub(super) fn booking(custom_id: &str) -> Option<&str> {
    custom_id.split(':').nth(3)
}

#[cfg(test)]
mod tests {
    use rowlock_proto::{BookingId, RequestKey};

    use super::*;

    #[test]
    fn booking_is_left_out_only_if_it_does_not_fit() {
        let id = BookingId(1).to_string();
        for (previous, expected) in [("", Some(id.as_str())), ("5O190127TN364715T", None)] {
            let custom_id = of(&NewIntent {
                key: String::new(),
                booking: id.clone(),
                event: String::new(),
                user: String::new(),
                reference: String::new(),
                description: String::new(),
                amount: 1,
                currency: "USD".to_owned(),
                method: "paypal".to_owned(),
                request: RequestKey(2).to_string(),
                fingerprint: hex::encode([3_u8; 32]),
                previous: previous.to_owned(),
            });

            assert!(is_own(&custom_id) && custom_id.len() <= CHARS_MAX, "{custom_id}");
            assert_eq!(custom_id.split(':').nth(2), Some(previous));
            assert_eq!(booking(&custom_id), expected);
        }
    }
}
