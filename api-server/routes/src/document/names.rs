//! Operation ids, after which client generators name their methods.

/// Operation ids that don't follow from method and path alone.
const WRITTEN: &[(&str, &str, &str)] = &[
    ("get", "/openapi.json", "getDocument"),
    ("post", "/auth/refresh", "refreshTokens"),
    ("post", "/auth/password-reset", "requestPasswordReset"),
    ("post", "/users/me/password", "changePassword"),
    ("post", "/users/me/verification", "requestEmailVerification"),
    ("post", "/invitations/accept", "acceptInvitation"),
    (
        "post",
        "/organisations/{organisationId}/webhooks/{webhookId}/rotate-secret",
        "rotateOrganisationWebhookSecret",
    ),
    ("get", "/events/search", "searchEvents"),
    ("get", "/events/{eventId}/seats/stream", "streamEventSeats"),
    ("get", "/events/{eventId}/seats/socket", "openEventSeatsSocket"),
    ("post", "/events/{eventId}/bookings", "holdAtDesk"),
    ("post", "/events/{eventId}/scans", "mergeScans"),
    ("post", "/events/{eventId}/channels/{channel}/seats", "keepSeatsForChannel"),
    ("post", "/events/{eventId}/channels/{channel}/codes", "addAccessCodes"),
    ("post", "/events/{eventId}/free-seats", "freeKeptSeats"),
    ("post", "/events/{eventId}/revoke-codes", "revokeAccessCodes"),
    ("post", "/events/{eventId}/block-seats", "blockSeats"),
    ("post", "/events/{eventId}/unblock-seats", "unblockSeats"),
    ("get", "/events", "listMyEvents"),
    ("post", "/users/me/phone-code", "requestPhoneCode"),
    ("post", "/events/{eventId}/queue", "openQueue"),
    ("delete", "/events/{eventId}/queue", "closeQueue"),
    ("put", "/events/{eventId}/queue/admission", "setQueueAdmission"),
    ("put", "/events/{eventId}/queue/public-value", "fixQueuePublicValue"),
    ("post", "/events/{eventId}/queue/reveal", "revealQueueSecret"),
    ("post", "/events/{eventId}/queue/place", "joinQueue"),
    ("get", "/events/{eventId}/queue/place", "getMyQueuePlace"),
    ("delete", "/events/{eventId}/queue/place", "leaveQueue"),
    ("get", "/events/{eventId}/queue/stream", "streamMyQueuePlace"),
    ("get", "/events/{eventId}/queue/socket", "openMyQueuePlaceSocket"),
    ("post", "/events/{eventId}/waitlist", "joinWaitlist"),
    ("get", "/events/{eventId}/waitlist", "getMyWaitlistEntry"),
    ("delete", "/events/{eventId}/waitlist", "leaveWaitlist"),
    ("put", "/events/{eventId}/waitlist", "setWaitlistRules"),
    ("post", "/events/{eventId}/waitlist/accept", "acceptWaitlistOffer"),
    ("delete", "/bookings/{bookingId}", "releaseBooking"),
    ("post", "/bookings/{bookingId}/release", "releaseBookingPlaces"),
    ("get", "/bookings/{bookingId}/download", "downloadBooking"),
    ("get", "/bookings/{bookingId}/receipt.pdf", "downloadReceipt"),
    ("post", "/bookings/{bookingId}/confirm-direct", "confirmBookingDirectly"),
    ("post", "/bookings/{bookingId}/judgement", "judgeBooking"),
    ("post", "/bookings/{bookingId}/payment", "payBooking"),
    ("post", "/bookings/{bookingId}/promotion", "applyPromotion"),
    ("delete", "/bookings/{bookingId}/promotion", "takeOffPromotion"),
    ("post", "/tickets/redeem", "redeemTicket"),
    ("get", "/tickets/{ticketId}/download", "downloadTicket"),
    ("get", "/reports/sales", "getSalesReport"),
    ("get", "/shifts", "listShifts"),
    ("post", "/shifts", "openShift"),
    ("post", "/shifts/close", "closeShift"),
    ("post", "/webhooks/stripe", "receiveStripeWebhook"),
    ("post", "/webhooks/paypal", "receivePaypalWebhook"),
];

/// `publishEvent` for `post /events/{eventId}/publish`, `createBooking` for `post /bookings`: a verb and its object.
pub(super) fn operation_id(method: &str, path: &str) -> String {
    let written =
        WRITTEN.iter().find(|(its_method, its_path, _)| (*its_method, *its_path) == (method, path));
    match written {
        Some((.., name)) => (*name).to_owned(),
        None => of_path(method, path),
    }
}

fn of_path(method: &str, path: &str) -> String {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let mut words = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let next = parts.get(at + 1).copied().unwrap_or_default();
        match *part {
            // Parts that say where the resource is, not what it is.
            "auth" => {}
            "users" if next == "me" => {}
            "me" if !next.is_empty() => words.push("my"),
            part if part.starts_with('{') => {}
            part if next.starts_with('{') => words.push(singular(part)),
            part => words.push(part),
        }
    }
    let verb = match method {
        "get" => "get",
        "put" => "set",
        "patch" => "update",
        "delete" => "delete",
        // A POST to a collection creates an item; any other POST is an action.
        _ => match words.pop() {
            Some(last) if singular(last) != last => {
                words.push(singular(last));
                "create"
            }
            last => last.unwrap_or(method),
        },
    };
    let mut name = String::new();
    for word in std::iter::once(verb).chain(words).flat_map(|part| part.split('-')) {
        let mut letters = word.chars();
        match letters.next() {
            Some(first) if !name.is_empty() => name.extend(first.to_uppercase()),
            first => name.extend(first),
        }
        name.push_str(letters.as_str());
    }
    name
}

fn singular(word: &str) -> &str {
    word.strip_suffix('s').unwrap_or(word)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_operation_has_a_name_of_its_own_that_speaks() {
        let document = crate::document::openapi();
        let (mut names, mut written) = (BTreeSet::new(), 0);
        for (path, item) in document["paths"].as_object().unwrap() {
            for (method, operation) in item.as_object().unwrap() {
                let name = operation["operationId"].as_str().unwrap();
                let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric());
                assert!(is_plain && name.starts_with(|it: char| it.is_ascii_lowercase()), "{name}");
                assert!(names.insert(name), "{method} {path} has the name of another: {name}");
                written += WRITTEN.iter().filter(|it| it.0 == method && it.1 == path).count();
            }
        }
        assert_eq!(written, WRITTEN.len(), "a name was written for a route that is not there");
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
}
