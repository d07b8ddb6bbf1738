//! Operation ids, from which client generators derive method names.

/// Operation ids that don't follow from method and path alone.
pub const OVERRIDES: &[(&str, &str, &str)] = &[
    ("get", "/openapi.json", "getDocument"),
    ("get", "/openapi-engine.json", "getEngineDocument"),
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
    ("post", "/events/{eventId}/bookings/import", "importOrders"),
    ("post", "/events/{eventId}/read-guests", "readGuests"),
    ("post", "/events/{eventId}/dates", "addEventDates"),
    ("post", "/events/{eventId}/dates/apply", "applyToEventDates"),
    ("post", "/seasons/{seasonId}/bookings", "holdSeasonTicket"),
    ("post", "/seasons/{seasonId}/desk-bookings", "holdSeasonTicketAtDesk"),
    ("post", "/seasons/{seasonId}/read-subscribers", "readSubscribers"),
    ("post", "/seasons/{seasonId}/reminders", "remindSubscribers"),
    ("post", "/seasons/{seasonId}/renewal-lists", "offerRenewalList"),
    ("post", "/seasons/{seasonId}/renewals", "offerRenewals"),
    ("patch", "/seasons/{seasonId}/renewals", "extendRenewals"),
    ("patch", "/bookings/{bookingId}/renewal", "changeRenewal"),
    ("delete", "/bookings/{bookingId}/season", "releaseSeasonTicket"),
    ("get", "/bookings/{bookingId}/season-cards.pdf", "downloadSeasonCards"),
    ("get", "/bookings/{bookingId}/season-pass", "downloadSeasonPass"),
    ("get", "/events/{eventId}/dates/fields", "listEventFields"),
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
    ("get", "/bookings/{bookingId}/statement.pdf", "downloadStatement"),
    ("post", "/bookings/{bookingId}/confirm-direct", "confirmBookingDirectly"),
    ("post", "/bookings/{bookingId}/judgement", "judgeBooking"),
    ("post", "/bookings/{bookingId}/new-codes", "renewTicketCodes"),
    ("post", "/bookings/{bookingId}/payment", "payBooking"),
    ("post", "/bookings/{bookingId}/promotion", "applyPromotion"),
    ("delete", "/bookings/{bookingId}/promotion", "takeOffPromotion"),
    ("post", "/tickets/redeem", "redeemTicket"),
    ("get", "/tickets/{ticketId}/download", "downloadTicket"),
    ("get", "/ticket-links/{token}", "getLinkedTickets"),
    ("get", "/ticket-links/{token}/download", "downloadLinkedTickets"),
    ("get", "/reports/sales", "getSalesReport"),
    ("get", "/reports/treasurer", "getTreasurerReport"),
    ("post", "/events/{eventId}/holds", "createHold"),
    ("post", "/bookings/{bookingId}/checkout", "advanceCheckout"),
    ("post", "/bookings/{bookingId}/attempts", "beginAttempt"),
    ("put", "/bookings/{bookingId}/attempts/{attempt}/intent", "attachIntent"),
    ("post", "/bookings/{bookingId}/attempts/{attempt}/authorize", "authorizeAttempt"),
    ("post", "/bookings/{bookingId}/attempts/{attempt}/confirm", "confirmAttempt"),
    ("post", "/bookings/{bookingId}/attempts/{attempt}/fail", "failAttempt"),
    ("get", "/events/{eventId}/attempts", "listEventAttempts"),
    ("get", "/organisations/{organisationId}/attempts", "listOrganisationAttempts"),
    ("get", "/organisations/{organisationId}/late-charges", "listLateCharges"),
    ("get", "/organisations/{organisationId}/owed-refunds", "listOwedRefunds"),
    ("get", "/organisations/{organisationId}/orders/{reference}", "getOrderByReference"),
    ("get", "/operations", "listOperations"),
    ("get", "/organisations/{organisationId}/operations", "listOrganisationOperations"),
    ("get", "/shifts", "listShifts"),
    ("post", "/shifts", "openShift"),
    ("post", "/shifts/close", "closeShift"),
    ("post", "/webhooks/stripe", "receiveStripeWebhook"),
    ("post", "/webhooks/paypal", "receivePaypalWebhook"),
];

/// Returns a verb and its object: `publishEvent` for `post /events/{eventId}/publish`,
/// `createBooking` for `post /bookings`.
pub fn operation_id(method: &str, path: &str) -> String {
    let overridden = OVERRIDES
        .iter()
        .find(|(other_method, other_path, _)| (*other_method, *other_path) == (method, path));
    match overridden {
        Some((.., name)) => (*name).to_owned(),
        None => derive_from_path(method, path),
    }
}

fn derive_from_path(method: &str, path: &str) -> String {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let mut words = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let next = parts.get(at + 1).copied().unwrap_or_default();
        match *part {
            // These path segments add nothing to the name.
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
        let mut chars = word.chars();
        match chars.next() {
            Some(first) if !name.is_empty() => name.extend(first.to_uppercase()),
            first => name.extend(first),
        }
        name.push_str(chars.as_str());
    }
    name
}

fn singular(word: &str) -> &str {
    word.strip_suffix('s').unwrap_or(word)
}
