use std::collections::BTreeSet;

use rowlock_api_server_routes::openapi::operation_ids::{OVERRIDES, operation_id};

#[test]
fn operation_ids_are_unique_and_camel_case() {
    let document = rowlock_api_server_routes::openapi::openapi();
    let (mut names, mut overridden) = (BTreeSet::new(), 0);
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let name = operation["operationId"].as_str().unwrap();
            let is_plain = name.chars().all(|character| character.is_ascii_alphanumeric());
            assert!(is_plain && name.starts_with(|it: char| it.is_ascii_lowercase()), "{name}");
            assert!(names.insert(name), "{method} {path} has the name of another: {name}");
            overridden += OVERRIDES.iter().filter(|it| it.0 == method && it.1 == path).count();
        }
    }
    assert_eq!(overridden, OVERRIDES.len(), "a name was written for a route that is not there");
}

#[test]
fn names_come_from_method_and_path() {
    for (method, path, name) in [
        ("post", "/auth/login", "login"),
        ("post", "/auth/password-reset/confirm", "confirmPasswordReset"),
        ("patch", "/users/me", "updateMe"),
        ("delete", "/users/me/api-keys/{keyId}", "deleteMyApiKey"),
        ("post", "/events", "createEvent"),
        ("get", "/events/{eventId}", "getEvent"),
        ("get", "/events/{eventId}/seats", "getEventSeats"),
        ("post", "/events/{eventId}/publish", "publishEvent"),
        ("put", "/events/{eventId}/channels/{channel}", "setEventChannel"),
        ("post", "/bookings/{bookingId}/chargebacks", "createBookingChargeback"),
    ] {
        assert_eq!(operation_id(method, path), name);
    }
}
