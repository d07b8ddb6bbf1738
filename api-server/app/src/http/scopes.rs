//! Permissions of programs with keys: each route needs a scope, or can't be called with a key at all.
//!
//! Routes that are missing here are for people only, so that forgetting one opens nothing to programs.

use axum::http::Method;

/// The scope of an API key: a part of what its user may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    EventsRead,
    EventsWrite,
    BookingsRead,
    BookingsWrite,
    RefundsWrite,
    TicketsRedeem,
}

impl Scope {
    pub const ALL: [Self; 6] = [
        Self::EventsRead,
        Self::EventsWrite,
        Self::BookingsRead,
        Self::BookingsWrite,
        Self::RefundsWrite,
        Self::TicketsRedeem,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::EventsRead => "events:read",
            Self::EventsWrite => "events:write",
            Self::BookingsRead => "bookings:read",
            Self::BookingsWrite => "bookings:write",
            Self::RefundsWrite => "refunds:write",
            Self::TicketsRedeem => "tickets:redeem",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|scope| scope.as_str() == text)
    }
}

/// Permission that a key needs for a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// The route is public, or only says who the caller is.
    Nothing,
    Scope(Scope),
    /// Accounts are for people only, not for programs.
    Person,
}

/// Returns what a key needs for `route`, which is named as in the router, without the API's base.
pub(crate) fn needed(method: &Method, route: &str) -> Need {
    let reads = *method == Method::GET || *method == Method::HEAD;
    let either = |read, write| Need::Scope(if reads { read } else { write });
    let parts: Vec<&str> = route.trim_matches('/').split('/').collect();
    match parts.as_slice() {
        ["openapi.json"] => Need::Nothing,
        ["users", "me"] if reads => Need::Nothing,
        ["users", "me", "bookings"] if reads => Need::Scope(Scope::BookingsRead),
        ["bookings", _, "refund" | "refunds" | "chargebacks" | "judgement", ..] => {
            Need::Scope(Scope::RefundsWrite)
        }
        ["bookings" | "payments", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["tickets", "redeem" | "leave"]
        | ["tickets", _, "unredeem"]
        | ["events", _, "scans" | "admissions" | "door-list"] => Need::Scope(Scope::TicketsRedeem),
        ["tickets", _, "void"] => Need::Scope(Scope::EventsWrite),
        ["tickets", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["events", _, "waitlist"] if *method == Method::PUT => Need::Scope(Scope::EventsWrite),
        ["events", _, "waitlist"]
        | ["events", _, "waitlist", "accept"]
        | ["events", _, "queue", "place" | "stream" | "socket"] => {
            either(Scope::BookingsRead, Scope::BookingsWrite)
        }
        ["events", _, "bookings"] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["events" | "venues"]
        | ["organisations", _, "events"]
        | ["events", _, "terms" | "money" | "refunds" | "blocked" | "risk", ..]
        | ["events", _, "waitlist", "entries"]
            if reads =>
        {
            Need::Scope(Scope::EventsRead)
        }
        ["reports", ..] => Need::Scope(Scope::EventsRead),
        ["shifts", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["events" | "venues", ..] if reads => Need::Nothing,
        ["events" | "venues", ..] => Need::Scope(Scope::EventsWrite),
        _ => Need::Person,
    }
}

/// True if a valid token is not enough, and its session must not have ended: for requests that can't be undone or that
/// others rely on, and for answers with codes of tickets. Anybody who has seen a code can get in with it.
pub(crate) fn needs_session(method: &Method, route: &str) -> bool {
    let parts: Vec<&str> = route.trim_matches('/').split('/').collect();
    let reads = *method == Method::GET || *method == Method::HEAD;
    if reads {
        return matches!(
            parts.as_slice(),
            ["bookings" | "tickets", _]
                | [_, _, "download"]
                | ["users", "me", "bookings" | "guest-bookings"]
        );
    }
    match parts.as_slice() {
        ["bookings", _, "payment" | "exchange" | "confirm-direct" | "buyer"]
        | ["events", _, "waitlist", "accept"]
        | ["tickets", _, "transfer"]
        | ["organisations" | "invitations", ..] => true,
        _ => matches!(needed(method, route), Need::Scope(Scope::EventsWrite | Scope::RefundsWrite)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lasts_needs_a_session_that_goes_on() {
        let needs = |method: Method, route: &str| needs_session(&method, route);
        for route in [
            "/bookings/{bookingId}/payment",
            "/bookings/{bookingId}/refund",
            "/tickets/{ticketId}/transfer",
            // An offer that was paid is answered with its tickets.
            "/events/{eventId}/waitlist/accept",
            "/events/{eventId}/cancel",
            "/organisations/{organisationId}/api-keys",
        ] {
            assert!(needs(Method::POST, route), "{route}");
        }
        // The tickets are sent to the buyer.
        for method in [Method::PUT, Method::DELETE] {
            assert!(needs(method, "/bookings/{bookingId}/buyer"));
        }
        // There are thousands of holds, and they end by themselves.
        for route in ["/bookings", "/events/{eventId}/queue/place", "/tickets/redeem"] {
            assert!(!needs(Method::POST, route), "{route}");
        }
        for route in ["/tickets/{ticketId}", "/bookings/{bookingId}/download", "/users/me/bookings"]
        {
            assert!(needs(Method::GET, route), "{route}");
        }
        for route in ["/events/{eventId}/terms", "/events/{eventId}", "/users/me"] {
            assert!(!needs(Method::GET, route), "{route}");
        }
    }

    #[test]
    fn what_is_not_known_is_for_people() {
        for (method, route) in [
            (Method::POST, "/users/me/api-keys"),
            (Method::GET, "/users/me/api-keys"),
            (Method::PATCH, "/users/me"),
            (Method::DELETE, "/users/me"),
            (Method::POST, "/auth/logout"),
            (Method::GET, "/something/new"),
            (Method::GET, ""),
        ] {
            assert_eq!(needed(&method, route), Need::Person, "{method} {route}");
        }
        assert_eq!(needed(&Method::GET, "/events/{eventId}/seats"), Need::Nothing);
        let refund = needed(&Method::POST, "/bookings/{bookingId}/refund");
        assert_eq!(refund, Need::Scope(Scope::RefundsWrite));
        for scope in Scope::ALL {
            assert_eq!(Scope::parse(scope.as_str()), Some(scope));
        }
    }
}
