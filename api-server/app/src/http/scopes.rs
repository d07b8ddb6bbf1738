//! Permissions of API keys: each route needs a scope, or can't be called with a key at all.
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
pub(crate) enum Requirement {
    /// The route is public, or only returns the caller's own profile.
    Nothing,
    Scope(Scope),
    /// The route refuses all API keys, as the account routes do.
    Person,
}

/// Returns what a key needs for `route`, which is named as in the router, without the API's base.
pub(crate) fn requirement(method: &Method, route: &str) -> Requirement {
    let reads = *method == Method::GET || *method == Method::HEAD;
    let either = |read, write| Requirement::Scope(if reads { read } else { write });
    let parts: Vec<&str> = route.trim_matches('/').split('/').collect();
    match parts.as_slice() {
        ["openapi.json"] => Requirement::Nothing,
        ["users", "me"] if reads => Requirement::Nothing,
        ["users", "me", "bookings"] if reads => Requirement::Scope(Scope::BookingsRead),
        ["bookings", _, "refund" | "refunds" | "chargebacks" | "judgement", ..] => {
            Requirement::Scope(Scope::RefundsWrite)
        }
        ["bookings" | "payments", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["tickets", "redeem" | "leave"]
        | ["tickets", _, "unredeem"]
        | ["events", _, "scans" | "admissions" | "door-list"] => {
            Requirement::Scope(Scope::TicketsRedeem)
        }
        ["tickets", _, "void"] => Requirement::Scope(Scope::EventsWrite),
        ["tickets", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["events", _, "waitlist"] if *method == Method::PUT => {
            Requirement::Scope(Scope::EventsWrite)
        }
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
            Requirement::Scope(Scope::EventsRead)
        }
        ["reports", ..] => Requirement::Scope(Scope::EventsRead),
        ["shifts", ..] => either(Scope::BookingsRead, Scope::BookingsWrite),
        ["events" | "venues", ..] if reads => Requirement::Nothing,
        ["events" | "venues", ..] => Requirement::Scope(Scope::EventsWrite),
        _ => Requirement::Person,
    }
}

/// True if the route requires an active session in addition to a valid token. That applies to requests that can't be
/// undone or that others rely on, and to responses with ticket codes, since anybody who has seen a code can use it at
/// the door.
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
        _ => matches!(
            requirement(method, route),
            Requirement::Scope(Scope::EventsWrite | Scope::RefundsWrite)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn irreversible_routes_require_an_active_session() {
        let needs = |method: Method, route: &str| needs_session(&method, route);
        for route in [
            "/bookings/{bookingId}/payment",
            "/bookings/{bookingId}/refund",
            "/tickets/{ticketId}/transfer",
            // The response for a paid offer contains its tickets.
            "/events/{eventId}/waitlist/accept",
            "/events/{eventId}/cancel",
            "/organisations/{organisationId}/api-keys",
        ] {
            assert!(needs(Method::POST, route), "{route}");
        }
        // Changing the buyer changes who gets the tickets.
        for method in [Method::PUT, Method::DELETE] {
            assert!(needs(method, "/bookings/{bookingId}/buyer"));
        }
        // Holds need no session check: there are thousands of them, and they expire by themselves.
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
    fn unlisted_routes_refuse_api_keys() {
        for (method, route) in [
            (Method::POST, "/users/me/api-keys"),
            (Method::GET, "/users/me/api-keys"),
            (Method::PATCH, "/users/me"),
            (Method::DELETE, "/users/me"),
            (Method::POST, "/auth/logout"),
            (Method::GET, "/something/new"),
            (Method::GET, ""),
        ] {
            assert_eq!(requirement(&method, route), Requirement::Person, "{method} {route}");
        }
        assert_eq!(requirement(&Method::GET, "/events/{eventId}/seats"), Requirement::Nothing);
        let refund = requirement(&Method::POST, "/bookings/{bookingId}/refund");
        assert_eq!(refund, Requirement::Scope(Scope::RefundsWrite));
        for scope in Scope::ALL {
            assert_eq!(Scope::parse(scope.as_str()), Some(scope));
        }
    }
}
