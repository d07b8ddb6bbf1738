//! Every code that a refusal or an HTTP problem can carry, in one table.
//!
//! A code is a stable string for programs, and has a number on the wire. Neither is ever used again for something
//! else. The reason for a node's *retry* (not leader, overloaded, unknown outcome) is not a code: nothing was decided
//! there.

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal, $text:literal, $http:literal, $title:literal;)*) => {
        /// Reason why a request was refused.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[repr(u16)]
        pub enum ErrorCode {
            $($(#[$doc])* $name = $number,)*
        }

        impl ErrorCode {
            /// Every code, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            pub const fn from_number(number: u32) -> Option<Self> {
                match number {
                    $($number => Some(Self::$name),)*
                    _ => None,
                }
            }
            pub const fn number(self) -> u16 {
                self as u16
            }
            /// The stable string: `code` in problem documents and in JSON output.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
            pub const fn http_status(self) -> u16 {
                match self { $(Self::$name => $http,)* }
            }
            /// A short sentence for people, the same for every case of the code.
            pub const fn title(self) -> &'static str {
                match self { $(Self::$name => $title,)* }
            }
        }
    };
}

codes! {
    // Errors of any request, whatever it is about: 1 to 29.
    /// Not well-formed: JSON, types, a missing field.
    Malformed = 1, "malformed", 400, "The request can't be read";
    /// Well-formed, but a value is not allowed. `detail` says which.
    Invalid = 2, "invalid", 422, "A value is not allowed";
    TooLarge = 3, "too-large", 413, "The body is too large";
    NotFound = 4, "not-found", 404, "Not found";
    NotSignedIn = 5, "not-signed-in", 401, "A valid bearer token is needed";
    NotAllowed = 6, "not-allowed", 403, "This caller may not do that";
    RateLimited = 7, "rate-limited", 429, "Too many requests";
    /// Also the answer of a shard that can't tell its free seats yet, because thousands of holds have ended together.
    Overloaded = 8, "overloaded", 503, "The service is overloaded";
    /// This try was not carried out. An earlier one with an unknown outcome still may be.
    Unavailable = 9, "unavailable", 503, "The cluster can't answer now";
    /// The outcome of a command is not known. Send the same key again until it succeeds or is refused.
    UnknownOutcome = 10, "unknown-outcome", 503, "The outcome is not known yet";
    IdempotencyKeyReused = 11, "idempotency-key-reused", 422, "The key was used for another request";
    MethodNotAllowed = 12, "method-not-allowed", 405, "The method is not allowed for this path";
    UnsupportedMediaType = 13, "unsupported-media-type", 415, "The body is not JSON";
    Internal = 14, "internal", 500, "Internal server error";
    /// A card number or something that looks like one.
    CardNumberRefused = 15, "card-number-refused", 422, "Card numbers are not accepted";
    IdempotencyKeyInFlight = 16, "idempotency-key-in-flight", 409, "A request with this key is being worked on";
    NotAcceptable = 17, "not-acceptable", 406, "The requested media type is not available";
    /// The request needs a later cluster version than the one in force. `rowctl upgrade finalize` raises it.
    UpgradeNotFinalized = 18, "upgrade-not-finalized", 409, "The cluster's upgrade is not finalised";
    /// The shard's disks are almost full, and it takes nothing new. Nothing was decided.
    DiskLow = 20, "disk-low", 503, "The cluster is short of disk space";
    /// A name belongs to somebody else: the condition of a change to attributes does not hold.
    AlreadyExists = 21, "already-exists", 409, "The name is taken";
    /// An edit names a field that no longer has its `original` value. Nothing was changed, and `conflicts` has the new
    /// values.
    ChangedMeanwhile = 26, "changed-meanwhile", 409, "A field was changed meanwhile";
    /// Another attempt of the same request has succeeded. Over HTTP, its response is sent instead.
    RequestFinished = 29, "request-finished", 409, "The request was carried out already";

    // Venues, maps, events: 30 to 59.
    VenueNotFound = 30, "venue-not-found", 404, "There is no such venue";
    EventNotFound = 31, "event-not-found", 404, "There is no such event";
    SeatMapNotFound = 32, "seat-map-not-found", 422, "The seat map was not found";
    SeatMapInvalid = 33, "seat-map-invalid", 422, "The seat map can't be used";
    EventExists = 34, "event-exists", 409, "There is an event with this id";
    /// The event is in another state than the request needs.
    EventStateConflict = 35, "event-state-conflict", 409, "The event's state does not allow this operation";
    /// Prices can't change while seats are held or sold.
    PricesInUse = 36, "prices-in-use", 409, "Seats are held or sold at the old prices";
    EventLimitReached = 37, "event-limit-reached", 409, "The limit of events is reached";
    /// `detail` names the channel.
    ChannelNotFound = 38, "channel-not-found", 404, "There is no such channel";
    /// The quotas of a channel, and its limit of places, can't be changed.
    ChannelExists = 39, "channel-exists", 409, "There is another channel of this name";
    /// The channel is closed, and what was reserved for it is free again.
    ChannelClosed = 40, "channel-closed", 409, "The channel is closed";
    /// An access code or a promotion with this name exists already, and means something else. `detail` names it.
    CodeExists = 41, "code-exists", 409, "This code already exists";
    TermsFull = 42, "terms-full", 409, "A limit of the event is reached";
    /// A cancellation is in its grace period. `limit` says until when, in milliseconds since 1970.
    CancellationPending = 43, "cancellation-pending", 409, "The event is about to be cancelled";
    /// The event is cancelled, and that can no longer be taken back.
    CancellationFinal = 44, "cancellation-final", 409, "The cancellation can't be taken back";
    /// All days of a ticket type are over. `detail` names the type.
    TicketTypeExpired = 46, "ticket-type-expired", 409, "The days of this ticket type are over";
    /// The event has another seat map than the one that a change was made for. Read it, and make the change again.
    SeatMapChanged = 47, "seat-map-changed", 409, "The seat map was changed meanwhile";
    SeasonNotFound = 48, "season-not-found", 404, "Season not found";
    /// The hold is a date of a season ticket. It is paid with all other dates, and keeps its places and prices.
    SeasonIndivisible = 49, "season-indivisible", 409, "A season ticket is bought as a whole";

    // Holds: 60 to 89.
    /// At least one seat is held or sold. The answer names those.
    SeatTaken = 60, "seat-taken", 409, "Seats are taken";
    SeatUnknown = 61, "seat-unknown", 422, "There is no such seat";
    SeatOfAnotherEvent = 62, "seat-of-another-event", 422, "A seat belongs to another event";
    SeatRepeated = 63, "seat-repeated", 422, "A seat is named twice";
    NoSeats = 64, "no-seats", 422, "No seats are named";
    TooManySeats = 65, "too-many-seats", 422, "More seats than one booking may have";
    SaleNotOpen = 66, "sale-not-open", 409, "The sale has not begun";
    SaleClosed = 67, "sale-closed", 409, "The sale is over";
    /// The caller would pass the event's limit per user.
    LimitExceeded = 68, "limit-exceeded", 409, "More seats than one user may have";
    /// Fewer seats of the wanted kind are free than are wanted. `limit` says how many there are.
    NotEnoughSeats = 74, "not-enough-seats", 409, "Not that many seats are free";
    /// There are enough seats, but not as near to one another as was asked. `limit` says how many
    /// can be had side by side.
    NotTogether = 75, "not-together", 409, "No adjacent seats are available";
    HoldAlreadyExtended = 76, "hold-already-extended", 409, "A hold can be extended only once";
    AreaUnknown = 77, "area-unknown", 422, "There is no such area";
    /// At least one seat is not blocked. The answer names those.
    SeatNotBlocked = 78, "seat-not-blocked", 409, "Seats are not blocked";
    /// The booking has no such place, or it was given back.
    PlaceUnknown = 79, "place-unknown", 422, "The booking has no such place";
    /// At least one seat is kept for another channel. The answer names those.
    SeatKept = 80, "seat-kept", 409, "Seats are reserved for others";
    /// Fewer places of a category are left for this buyer than wanted, since the others are reserved by quotas.
    /// `limit` says how many are left.
    QuotaKept = 81, "quota-kept", 409, "The last places are reserved for others";
    /// `limit` says how many places an order may have.
    OrderLimitExceeded = 82, "order-limit-exceeded", 409, "More places than one order may have";
    /// `limit` says how many places one user may have on hold at one time.
    HeldLimitExceeded = 83, "held-limit-exceeded", 409, "Too many places on hold";
    /// Too many holds of this user ended unpaid. `limit` says how many may.
    TooManyLapsedHolds = 84, "too-many-lapsed-holds", 409, "Too many holds were not paid";
    /// The answer names the single seats that would be left over.
    SingleSeatLeft = 85, "single-seat-left", 409, "A single seat would be left over";
    AccessCodeUnknown = 86, "access-code-unknown", 403, "There is no such access code";
    AccessCodeUsedUp = 87, "access-code-used-up", 409, "The access code is used up";
    ChannelFull = 88, "channel-full", 409, "The channel is sold out";
    /// No more holds for now. `detail` says why.
    SalePaused = 69, "sale-paused", 409, "The sale is paused";
    BookingNotFound = 70, "booking-not-found", 404, "There is no such booking";
    BookingExpired = 71, "booking-expired", 409, "The booking has expired";
    /// The booking is in another state than the request needs.
    BookingStateConflict = 72, "booking-state-conflict", 409, "The booking's state does not allow this operation";
    BookingLimitReached = 73, "booking-limit-reached", 409, "The limit of bookings is reached";

    // Payment: 90 to 119.
    AmountMismatch = 90, "amount-mismatch", 422, "The amount does not match the booking's total";
    PaymentInProgress = 91, "payment-in-progress", 409, "Another payment of this booking is running";
    /// The attempt or intent is not the booking's current one.
    PaymentFenced = 92, "payment-fenced", 409, "Another payment has replaced this one";
    CardDeclined = 93, "card-declined", 402, "The card was declined";
    PaymentMethodUnknown = 94, "payment-method-unknown", 422, "There is no such payment method";
    PaymentProviderDown = 95, "payment-provider-down", 503, "The payment provider does not answer";
    PaymentActionRequired = 96, "payment-action-required", 402, "The customer must authenticate the payment";

    RefundNotFound = 97, "refund-not-found", 404, "There is no such refund";
    /// Authorised, and not captured yet: nothing can be done with its tickets.
    PaymentNotCaptured = 98, "payment-not-captured", 409, "The payment is not captured yet";
    ChargebackNotFound = 99, "chargeback-not-found", 404, "There is no such chargeback";
    /// `limit` says how much can still be charged back.
    ChargebackTooMuch = 100, "chargeback-too-much", 422, "The chargeback is more than is left of the payment";
    ChargebackLimitReached = 101, "chargeback-limit-reached", 409, "The booking has too many chargebacks";
    /// The places that an exchange takes cost more than those it gives up. `limit` says by how much.
    ExchangeDearer = 102, "exchange-dearer", 409, "The other places cost more";
    /// `limit` says how many exchanges a booking may have, or how many places in all.
    ExchangeLimitReached = 103, "exchange-limit-reached", 409, "The booking was exchanged too often";
    /// A bank took money back, and the dispute is not settled.
    BookingDisputed = 104, "booking-disputed", 409, "The payment is disputed";
    /// The places were sold on terms by which their customer can't give them back.
    NotReturnable = 105, "not-returnable", 409, "These places can't be returned";
    /// `limit` says until when it was possible, in milliseconds since 1970.
    ReturnTooLate = 106, "return-too-late", 409, "It is too late to return places";
    /// `limit` says how much can still be refunded.
    RefundTooMuch = 107, "refund-too-much", 422, "The refund is more than is left of the payment";
    /// `limit` says how many refunds of an amount a booking may have, or how often one refund may fail.
    RefundLimitReached = 108, "refund-limit-reached", 409, "The booking has too many refunds";
    /// The ID is unknown to the shop's provider, or belongs to another order. Nothing was changed.
    PaymentNotFound = 109, "payment-not-found", 404, "The provider has no such payment for this order";
    PromotionUnknown = 110, "promotion-unknown", 422, "There is no such promotion";
    PromotionUsedUp = 111, "promotion-used-up", 409, "The promotion is used up";
    /// The promotion is not valid yet, or not any more.
    PromotionNotNow = 112, "promotion-not-now", 409, "The promotion is not valid now";
    /// The booking has too few places that the promotion is for. `limit` says how many it needs.
    PromotionDoesNotFit = 113, "promotion-does-not-fit", 409, "The promotion needs other or more places";
    /// The event has no such type on sale. `detail` names it.
    TicketTypeUnknown = 114, "ticket-type-unknown", 422, "There is no such ticket type";
    /// `limit` says how many tickets of the type that `detail` names the booking may have.
    TicketTypeLimit = 115, "ticket-type-limit", 409, "The booking may not have so many tickets of this type";
    /// `detail` names the capacity that the tickets count towards, and `limit` says how many it has left.
    CapacityReached = 116, "capacity-reached", 409, "Not that many tickets are left";
    /// A capacity can't be less than its tickets. `detail` names it, and `limit` says how many are held or sold.
    CapacityInUse = 117, "capacity-in-use", 409, "The capacity is below the number of tickets held or sold";

    // Users: 120 to 149.
    EmailTaken = 120, "email-taken", 409, "An account with this email address exists";
    UserNotFound = 121, "user-not-found", 404, "There is no such user";
    WrongCredentials = 122, "wrong-credentials", 401, "Email address or password is wrong";
    /// The password was changed since it was read.
    CredentialsChanged = 123, "credentials-changed", 409, "The password was changed meanwhile";
    /// The link from an email was used or replaced, is too old, or never existed.
    LinkUnknown = 124, "link-unknown", 422, "The link is no longer valid";
    /// `limit` says how many a user may have.
    ApiKeyLimitReached = 126, "api-key-limit-reached", 409, "The limit of API keys is reached";
    ApiKeyNotFound = 127, "api-key-not-found", 404, "There is no such API key";
    /// The user signed out, the session was not used for too long, or its secret was used twice.
    SessionEnded = 125, "session-ended", 401, "The session has ended";
    OrganisationNotFound = 128, "organisation-not-found", 404, "There is no such organisation";
    MemberNotFound = 129, "member-not-found", 404, "There is no such member";
    /// An organisation that has members must keep an owner.
    LastOwner = 130, "last-owner", 409, "The organisation needs an owner";
    /// `limit` says how many members or invitations an organisation may have.
    OrganisationFull = 131, "organisation-full", 409, "A limit of the organisation is reached";
    /// The invitation was accepted or withdrawn, is too old, or never existed.
    InvitationUnknown = 132, "invitation-unknown", 422, "The invitation is no longer valid";
    /// A clerk has one drawer for each currency.
    ShiftOpen = 133, "shift-open", 409, "The clerk has an open shift";
    ShiftNotOpen = 134, "shift-not-open", 409, "The clerk has no open shift";

    // Tickets: 150 to 179.
    TicketNotFound = 150, "ticket-not-found", 404, "There is no such ticket";
    /// The ticket was not paid, was given back, or was refunded.
    TicketVoid = 151, "ticket-void", 409, "The ticket is not valid";
    /// The ticket was passed on, and this is the code from before.
    TicketReplaced = 152, "ticket-replaced", 409, "The ticket has a newer code";
    /// `limit` says when, in milliseconds since 1970, and `detail` at which door.
    TicketRedeemed = 153, "ticket-redeemed", 409, "The ticket was used";
    TicketNotRedeemed = 154, "ticket-not-redeemed", 409, "The ticket was not used";
    /// Another user has the ticket, and would be left without a place. `limit` names the place.
    TicketPassedOn = 155, "ticket-passed-on", 409, "Another user has the ticket";
    /// The caller named an event, and the ticket is for another one. Nothing was changed.
    TicketOfAnotherEvent = 156, "ticket-of-another-event", 409, "The ticket is for another event";
    /// The order may be fraud, and the organiser has to look at it first.
    OrderUnderReview = 157, "order-under-review", 409, "The order is being checked";
    /// The ticket is for other days. `limit` says from when on it lets in next, in milliseconds since 1970; 0: never
    /// again.
    TicketNotToday = 159, "ticket-not-today", 409, "The ticket is for another day";
    /// An order with this number was imported before, with other tickets or another buyer.
    OrderDiffers = 165, "order-differs", 409, "The order differs from its earlier import";
    BarcodeTaken = 166, "barcode-taken", 409, "Another imported ticket has this barcode";
    /// The event changed during an import, so that some orders were refused. The others are imported.
    ImportIncomplete = 167, "import-incomplete", 409, "Some orders were not imported";
    /// Too many signs of a robot or of fraud.
    OrderRefused = 158, "order-refused", 403, "The order is not accepted";

    // Queues and waitlists: 180 to 209.
    QueueNotFound = 180, "queue-not-found", 404, "The event has no queue";
    QueueExists = 181, "queue-exists", 409, "The event has another queue";
    /// `limit` says when entries open, in milliseconds since 1970.
    QueueNotOpen = 182, "queue-not-open", 409, "The queue takes no entries yet";
    QueueClosed = 183, "queue-closed", 409, "The queue is closed";
    /// The event is guarded by a queue, and the caller was not admitted, or not any more.
    QueuePassNeeded = 184, "queue-pass-needed", 403, "Only admitted users can hold places";
    QueueNotJoined = 185, "queue-not-joined", 404, "The caller is not in the queue";
    /// The draw is in another state than the request needs.
    QueueStateConflict = 186, "queue-state-conflict", 409, "The queue's state does not allow this operation";
    QueueSecretWrong = 187, "queue-secret-wrong", 422, "The secret is not the one that was committed to";
    QueueFull = 188, "queue-full", 409, "The queue is full";

    // Named consumers of the feed: 210 to 219.
    ConsumerNotFound = 210, "consumer-not-found", 404, "There is no such consumer";
    /// Another holder works for the consumer. `limit` says from when on the lease can be had, in
    /// milliseconds since 1970.
    ConsumerLeased = 211, "consumer-leased", 409, "Another holder has the lease";
    /// The lease is not the latest one of the consumer.
    ConsumerFenced = 212, "consumer-fenced", 409, "The lease was lost";
    /// The revision does not exist yet. `limit` says which is the newest.
    ConsumerPositionAhead = 213, "consumer-position-ahead", 422, "There is no such revision yet";
    ConsumerLimitReached = 214, "consumer-limit-reached", 409, "The limit of consumers is reached";
    WaitlistNotJoined = 190, "waitlist-not-joined", 404, "The caller is not on the waitlist";
    /// The caller waits for something else already: leave the waitlist first, and join again at its end.
    WaitlistJoined = 191, "waitlist-joined", 409, "The caller is already on the waitlist for other places";
    WaitlistNotNeeded = 192, "waitlist-not-needed", 409, "Matching places are still available";
    WaitlistClosed = 193, "waitlist-closed", 409, "The waitlist takes no entries";
    WaitlistFull = 194, "waitlist-full", 409, "The waitlist is full";
    /// Places came back, and those who wait for them are not all served yet. Worth a retry.
    WaitlistFirst = 195, "waitlist-first", 409, "People on the waitlist are served first";
    NoOffer = 196, "no-offer", 409, "There is no offer to accept";
    /// So many people want to enter that each has to do a small calculation first. The answer has its `challenge`.
    ProofNeeded = 197, "proof-needed", 403, "A proof of work is needed";
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn codes_are_distinct_and_found_by_number() {
        let texts: BTreeSet<_> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(texts.len(), ErrorCode::ALL.len());
        for &code in ErrorCode::ALL {
            assert_eq!(ErrorCode::from_number(code.number().into()), Some(code));
            assert!((400..=599).contains(&code.http_status()), "{code}");
        }
        assert_eq!(ErrorCode::from_number(0), None);
    }
}
