//! Ids and error codes, which the client re-exports from `rowlock-proto`.

use super::*;

structs! {
    ParseIdError: [Data, Display, std::error::Error] { kind: &'static str }
}

newtypes! {
    BookingId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    BookingReference(BookingLocator): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    EventId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    NodeId(u64): [Data, Copy, Display, Hash, Ord];
    OrganisationId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    ReplicaId(u64): [Data, Copy, Display, Hash, Ord];
    RequestKey(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    SeatMapHash([u8; 32]): [Data, Copy, Display, Hash, Ord];
    ShardId(u32): [Data, Copy, Display, Hash, Ord];
    TicketId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    UserId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    VenueId(u128): [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
}

enums! {
    BookingState: [Data, Copy, Ord] {
        Held, Paying, Confirmed, Released, Expired, RefundDue, Refunded, Capturing,
    }
}

implements! {
    BookingLocator: [Data, Copy, Hash, Ord];
    ErrorCode: [Data, Copy, Display, Hash, Ord];
    SeatId: [Data, Copy, Display, FromStr<Err = ParseIdError>, Hash, Ord];
    Slot: [Data, Copy, Display, Hash, Ord];
}

constants! {
    ErrorCode::ALL: &[ErrorCode];
}

functions! { key:
    fn seed(seed: Option<u64>);
    fn request_key() -> RequestKey;
    fn event_id() -> EventId;
    fn venue_id() -> VenueId;
    fn organisation_id() -> OrganisationId;
    fn normal_email(email: &str) -> String;
    fn email_slot(email: &str) -> Slot;
    fn user_id_for_email(email: &str) -> UserId;
}

functions! { subject:
    fn user_id(subject: &str) -> UserId;
}

functions! { BookingId:
    const to_bytes(it: BookingId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> BookingId;
    fn from_slice(bytes: &[u8]) -> Option<BookingId>;
    const new(locator: BookingLocator, tag: u128) -> BookingId;
    const locator(it: BookingId) -> BookingLocator;
    const slot(it: BookingId) -> Slot;
    const reference(it: BookingId) -> BookingReference;
    const ticket(it: BookingId, item: u8) -> TicketId;
}

functions! { BookingLocator:
    const new(slot: Slot, event_no: u32, seq: u32) -> Option<BookingLocator>;
    const slot(it: BookingLocator) -> Slot;
    const event_no(it: BookingLocator) -> u32;
    const seq(it: BookingLocator) -> u32;
    const to_bits(it: BookingLocator) -> u64;
    const from_bits(bits: u64) -> BookingLocator;
}

functions! { BookingState:
    const was_paid(it: BookingState) -> bool;
    const was_sold(it: BookingState) -> bool;
    const owns_seats(it: BookingState) -> bool;
}

functions! { ErrorCode:
    const from_number(number: u32) -> Option<ErrorCode>;
    const number(it: ErrorCode) -> u16;
    const as_str(it: ErrorCode) -> &'static str;
    const http_status(it: ErrorCode) -> u16;
    const title(it: ErrorCode) -> &'static str;
}

functions! { EventId:
    const to_bytes(it: EventId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> EventId;
    fn from_slice(bytes: &[u8]) -> Option<EventId>;
    const slot(it: EventId) -> Slot;
    const tag(it: EventId) -> u64;
}

functions! { OrganisationId:
    const to_bytes(it: OrganisationId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> OrganisationId;
    fn from_slice(bytes: &[u8]) -> Option<OrganisationId>;
    const slot(it: OrganisationId) -> Slot;
}

functions! { RequestKey:
    const to_bytes(it: RequestKey) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> RequestKey;
    fn from_slice(bytes: &[u8]) -> Option<RequestKey>;
}

functions! { SeatId:
    const new(event: EventId, index: u32) -> SeatId;
    const index_in(it: SeatId, event: EventId) -> Option<u32>;
}

functions! { SeatMapHash:
    fn from_slice(bytes: &[u8]) -> Option<SeatMapHash>;
}

functions! { Slot:
    const new(number: u16) -> Option<Slot>;
    const of(bytes: &[u8]) -> Slot;
    const number(it: Slot) -> u16;
}

functions! { TicketId:
    const to_bytes(it: TicketId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> TicketId;
    fn from_slice(bytes: &[u8]) -> Option<TicketId>;
    const locator(it: TicketId) -> BookingLocator;
    const slot(it: TicketId) -> Slot;
    const item(it: TicketId) -> u8;
}

functions! { UserId:
    const to_bytes(it: UserId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> UserId;
    fn from_slice(bytes: &[u8]) -> Option<UserId>;
    const new(slot: Slot, rest: u128) -> UserId;
    const slot(it: UserId) -> Slot;
    const of_subject_digest(digest: [u8; 16]) -> UserId;
}

functions! { VenueId:
    const to_bytes(it: VenueId) -> [u8; 16];
    const from_bytes(bytes: [u8; 16]) -> VenueId;
    fn from_slice(bytes: &[u8]) -> Option<VenueId>;
    const slot(it: VenueId) -> Slot;
}

open_enum! { ErrorCode:
    Malformed, Invalid, TooLarge, NotFound, NotSignedIn, NotAllowed, RateLimited, Overloaded,
    DiskLow,
    AlreadyExists,
    RequestFinished,
    Unavailable, UnknownOutcome, IdempotencyKeyReused, MethodNotAllowed, UnsupportedMediaType,
    Internal, CardNumberRefused, IdempotencyKeyInFlight, NotAcceptable, VenueNotFound,
    UpgradeNotFinalized,
    EventNotFound, SeatMapNotFound, SeatMapInvalid, EventExists, EventStateConflict,
    PricesInUse, EventLimitReached, ChannelNotFound, ChannelExists, ChannelClosed, CodeExists,
    TermsFull, SeatTaken, SeatUnknown, SeatOfAnotherEvent, SeatRepeated, NoSeats, TooManySeats,
    SaleNotOpen, SaleClosed, LimitExceeded, NotEnoughSeats, NotTogether, HoldAlreadyExtended,
    AreaUnknown, SeatNotBlocked, PlaceUnknown, SeatKept, QuotaKept, OrderLimitExceeded,
    HeldLimitExceeded, TooManyLapsedHolds, SingleSeatLeft, AccessCodeUnknown, AccessCodeUsedUp,
    ChannelFull, SalePaused, BookingNotFound, BookingExpired, BookingStateConflict,
    BookingLimitReached, AmountMismatch, PaymentInProgress, PaymentFenced, CardDeclined,
    PaymentMethodUnknown, PaymentProviderDown, PaymentActionRequired, RefundNotFound,
    PaymentNotCaptured, ChargebackNotFound, ChargebackTooMuch, ChargebackLimitReached,
    CancellationPending, CancellationFinal,
    OrderDiffers, BarcodeTaken, ImportIncomplete,
    ExchangeDearer, ExchangeLimitReached, BookingDisputed, NotReturnable, ReturnTooLate,
    RefundTooMuch, RefundLimitReached,
    TicketTypeExpired,
    SeatMapChanged,
    ChangedMeanwhile,
    SeasonNotFound,
    SeasonIndivisible,
    PaymentNotFound,
    PromotionUnknown, PromotionUsedUp, PromotionNotNow, PromotionDoesNotFit, TicketTypeUnknown,
    TicketTypeLimit, CapacityReached, CapacityInUse, EmailTaken, UserNotFound, WrongCredentials,
    CredentialsChanged, LinkUnknown, ApiKeyLimitReached, ApiKeyNotFound, SessionEnded,
    OrganisationNotFound, MemberNotFound, LastOwner, OrganisationFull, InvitationUnknown,
    ShiftOpen, ShiftNotOpen, TicketNotFound, TicketVoid, TicketReplaced, TicketRedeemed,
    TicketNotRedeemed, TicketPassedOn, TicketOfAnotherEvent, OrderUnderReview, TicketNotToday,
    OrderRefused, QueueNotFound, QueueExists, QueueNotOpen, QueueClosed, QueuePassNeeded,
    QueueNotJoined, QueueStateConflict, QueueSecretWrong, QueueFull, ConsumerNotFound,
    ConsumerLeased, ConsumerFenced, ConsumerPositionAhead, ConsumerLimitReached,
    WaitlistNotJoined, WaitlistJoined, WaitlistNotNeeded, WaitlistClosed, WaitlistFull,
    WaitlistFirst, NoOffer, ProofNeeded,
}
