//! The statuses that the API shows, each with its published names and the rule that yields it.

use rowlock_client::queue::{Queue, QueuePhase, QueueStanding};
use rowlock_client::risk::RiskNote;
use rowlock_client::types::{BookingState, Event, EventState, SeatState};
use rowlock_client::waitlist::WaitStanding;
use serde::{Serialize, Serializer};

macro_rules! statuses {
    ($($name:ident { $($variant:ident = $text:literal),+ $(,)? })+) => {$(
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant),+
        }

        impl $name {
            /// The names in the API, in the order of the OpenAPI document.
            pub const NAMES: [&'static str; [$($text),+].len()] = [$($text),+];

            pub const fn as_str(self) -> &'static str {
                Self::NAMES[self as usize]
            }

            /// Returns the value with this name, ignoring case.
            pub fn parse(name: &str) -> Option<Self> {
                [$(Self::$variant),+].into_iter().find(|it| it.as_str().eq_ignore_ascii_case(name))
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }
    )+};
}

statuses! {
    BookingStatus {
        Pending = "PENDING", Confirmed = "CONFIRMED", Cancelled = "CANCELLED", Expired = "EXPIRED",
        Refunded = "REFUNDED",
    }
    BookingRole { Buyer = "BUYER", Holder = "HOLDER" }
    OperationStatus {
        Running = "RUNNING", Waiting = "WAITING", Overdue = "OVERDUE", Finished = "FINISHED",
        Refused = "REFUSED",
    }
    TicketStatus {
        Valid = "VALID", Redeemed = "REDEEMED", Void = "VOID", Transferred = "TRANSFERRED",
        UnderReview = "UNDER_REVIEW",
    }
    AdmissionStatus { Redeemed = "REDEEMED", Valid = "VALID" }
    RefundStatus { Owed = "OWED", Paid = "PAID" }
    RefundPayer { Provider = "PROVIDER", Desk = "DESK" }
    AuthenticationStatus {
        Succeeded = "SUCCEEDED", Declined = "DECLINED", Canceled = "CANCELED",
        Processing = "PROCESSING",
    }
    RiskStatus { Noted = "NOTED", Waiting = "WAITING", Fine = "FINE", Fraud = "FRAUD" }
    EventStatus {
        Draft = "DRAFT", Upcoming = "UPCOMING", OnSale = "ON_SALE", SoldOut = "SOLD_OUT",
        Paused = "PAUSED", Ended = "ENDED", Cancelled = "CANCELLED",
    }
    SeatStatus {
        Available = "AVAILABLE", Reserved = "RESERVED", Sold = "SOLD", Blocked = "BLOCKED",
    }
    QueueStatus {
        Upcoming = "UPCOMING", Entering = "ENTERING", Drawing = "DRAWING", Admitting = "ADMITTING",
        Closed = "CLOSED",
    }
    QueuePlaceStatus {
        InDraw = "IN_DRAW", Waiting = "WAITING", Admitted = "ADMITTED", Over = "OVER",
        Left = "LEFT",
    }
    WaitlistStatus {
        Waiting = "WAITING", Offered = "OFFERED", Bought = "BOUGHT", Declined = "DECLINED",
        Expired = "EXPIRED", PassedOver = "PASSED_OVER", Left = "LEFT", Closed = "CLOSED",
    }
}

impl BookingStatus {
    pub const fn of(state: BookingState) -> Self {
        match state {
            BookingState::Held | BookingState::Paying | BookingState::Capturing => Self::Pending,
            BookingState::Confirmed => Self::Confirmed,
            BookingState::Released => Self::Cancelled,
            BookingState::Expired => Self::Expired,
            BookingState::RefundDue | BookingState::Refunded => Self::Refunded,
        }
    }
}

impl RiskStatus {
    pub const fn of(note: &RiskNote) -> Self {
        match note.judged {
            Some((true, _)) => Self::Fine,
            Some((false, _)) => Self::Fraud,
            None if note.look => Self::Waiting,
            None => Self::Noted,
        }
    }
}

impl EventStatus {
    /// Returns the status of an event with `available` places left.
    pub const fn of(event: &Event, available: u32, now_ms: u64) -> Self {
        // An event counts as ended once it has begun and its sale has closed.
        let (begins_ms, sale_ends_ms) = (event.spec.date_ms, event.life.sale_ends_ms);
        let ends_ms = if sale_ends_ms > begins_ms { sale_ends_ms } else { begins_ms };
        Self::of_parts(event.state, event.spec.sale_start_ms, ends_ms, available, now_ms)
    }

    /// Returns the status for a state, the start of the sale, the end of the event, and the number of places left.
    pub const fn of_parts(
        state: EventState,
        sale_start_ms: u64,
        ends_ms: u64,
        available: u32,
        now_ms: u64,
    ) -> Self {
        match state {
            EventState::Draft => Self::Draft,
            EventState::Cancelled => Self::Cancelled,
            EventState::Ended => Self::Ended,
            EventState::Published | EventState::Paused if now_ms >= ends_ms => Self::Ended,
            EventState::Paused => Self::Paused,
            EventState::Published if available == 0 => Self::SoldOut,
            EventState::Published if now_ms < sale_start_ms => Self::Upcoming,
            EventState::Published => Self::OnSale,
        }
    }
}

impl SeatStatus {
    pub const fn of(state: SeatState) -> Self {
        match state {
            SeatState::Available => Self::Available,
            SeatState::Held => Self::Reserved,
            SeatState::Sold => Self::Sold,
            SeatState::Blocked => Self::Blocked,
        }
    }
}

impl QueueStatus {
    pub const fn of(queue: &Queue, now_ms: u64) -> Self {
        match queue.phase {
            QueuePhase::Entering if now_ms < queue.rules.draw_opens_ms => Self::Upcoming,
            QueuePhase::Entering => Self::Entering,
            QueuePhase::Drawing => Self::Drawing,
            QueuePhase::Admitting => Self::Admitting,
            QueuePhase::Closed => Self::Closed,
        }
    }
}

impl QueuePlaceStatus {
    pub const fn of(standing: QueueStanding) -> Self {
        match standing {
            QueueStanding::InDraw => Self::InDraw,
            QueueStanding::Waiting => Self::Waiting,
            QueueStanding::Admitted => Self::Admitted,
            QueueStanding::Over => Self::Over,
            QueueStanding::Left => Self::Left,
        }
    }
}

impl WaitlistStatus {
    pub const fn of(standing: WaitStanding) -> Self {
        match standing {
            WaitStanding::Waiting => Self::Waiting,
            WaitStanding::Offered => Self::Offered,
            WaitStanding::Bought => Self::Bought,
            WaitStanding::Declined => Self::Declined,
            WaitStanding::RanOut => Self::Expired,
            WaitStanding::PassedOver => Self::PassedOver,
            WaitStanding::Left => Self::Left,
            WaitStanding::EventOver => Self::Closed,
        }
    }
}

impl RefundStatus {
    /// A refund gets its reference when it is paid.
    pub const fn of(reference: &str) -> Self {
        if reference.is_empty() { Self::Owed } else { Self::Paid }
    }
}

/// True if an event has not begun, and is not cancelled.
pub fn is_upcoming(event: &Event, now: crate::now::Now) -> bool {
    event.state != EventState::Cancelled && !now.has_reached(event.spec.date_ms)
}
