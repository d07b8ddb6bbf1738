//! Tests of `src/auth/orders.rs`.

use rowlock_api_server_app::auth::orders::is_path_of_booking;
use rowlock_client::types::BookingId;

#[test]
fn order_token_covers_only_its_booking_and_tickets() {
    let (booking, other) = (BookingId(0x10 << 100), BookingId(0x20 << 100));
    let ticket = booking.ticket(1);
    for (path, about) in [
        (format!("/bookings/{booking}"), true),
        (format!("/bookings/{booking}/payment"), true),
        (format!("/tickets/{ticket}/download"), true),
        (format!("/bookings/{other}"), false),
        (format!("/tickets/{}", other.ticket(1)), false),
        ("/bookings".to_owned(), false),
        ("/users/me".to_owned(), false),
        (format!("/events/{booking}"), false),
    ] {
        assert_eq!(is_path_of_booking(&path, booking), about, "{path}");
    }
}
