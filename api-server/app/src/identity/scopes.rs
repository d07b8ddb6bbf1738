//! Scopes of API keys. Each route declares the one that it needs.

/// The scope of an API key: a part of what its user may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    EventsRead,
    /// Grants `EventsEdit` and the three after it. No route asks for it.
    EventsWrite,
    BookingsRead,
    BookingsWrite,
    RefundsWrite,
    TicketsRedeem,
    EventsEdit,
    BookingsImport,
    MessagesSend,
    TicketsVoid,
    CustomersAct,
    PaymentsWrite,
}

impl Scope {
    pub const ALL: [Self; 12] = [
        Self::EventsRead,
        Self::EventsWrite,
        Self::BookingsRead,
        Self::BookingsWrite,
        Self::RefundsWrite,
        Self::TicketsRedeem,
        Self::EventsEdit,
        Self::BookingsImport,
        Self::MessagesSend,
        Self::TicketsVoid,
        Self::CustomersAct,
        Self::PaymentsWrite,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::EventsRead => "events:read",
            Self::EventsWrite => "events:write",
            Self::BookingsRead => "bookings:read",
            Self::BookingsWrite => "bookings:write",
            Self::RefundsWrite => "refunds:write",
            Self::TicketsRedeem => "tickets:redeem",
            Self::EventsEdit => "events:edit",
            Self::BookingsImport => "bookings:import",
            Self::MessagesSend => "messages:send",
            Self::TicketsVoid => "tickets:void",
            Self::CustomersAct => "customers:act",
            Self::PaymentsWrite => "payments:write",
        }
    }

    /// Returns the scopes of which a key needs one to have this scope, the widest first.
    pub fn granted_by(self) -> impl Iterator<Item = Self> {
        let is_part = matches!(
            self,
            Self::EventsEdit | Self::BookingsImport | Self::MessagesSend | Self::TicketsVoid
        );
        is_part.then_some(Self::EventsWrite).into_iter().chain([self])
    }

    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|scope| scope.as_str() == text)
    }
}
