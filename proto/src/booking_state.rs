//! The states of a booking, and the rules that nodes and callers share about them.

/// State of a booking. Wire messages and stored data have their own numbers for the states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(feature = "grpc", derive(crate::wire::FromWire, crate::wire::IntoWire))]
#[cfg_attr(feature = "grpc", wire(enumeration = BookingState))]
pub enum BookingState {
    Held,
    Paying,
    Confirmed,
    Released,
    Expired,
    /// The payment succeeded after the seats were gone: the money must go back.
    RefundDue,
    /// All of the booking was refunded.
    Refunded,
    /// The payment is authorised, and not captured yet: the booking owns its seats, but its tickets are not valid yet.
    Capturing,
}

impl BookingState {
    /// True if money was taken for the booking, even if it has to be refunded or was refunded.
    pub const fn was_paid(self) -> bool {
        match self {
            Self::Confirmed | Self::RefundDue | Self::Refunded => true,
            Self::Held | Self::Paying | Self::Capturing | Self::Released | Self::Expired => false,
        }
    }

    /// True if the booking's seats were sold, whatever became of them since.
    pub const fn was_sold(self) -> bool {
        match self {
            Self::Confirmed | Self::Refunded => true,
            Self::Held
            | Self::Paying
            | Self::Capturing
            | Self::Released
            | Self::Expired
            | Self::RefundDue => false,
        }
    }

    /// True if a booking in this state owns its seats.
    pub const fn owns_seats(self) -> bool {
        match self {
            Self::Held | Self::Paying | Self::Capturing | Self::Confirmed => true,
            Self::Released | Self::Expired | Self::RefundDue | Self::Refunded => false,
        }
    }
}
