//! Terms of sale, waiting rooms, waitlists, money and doors.

use super::*;

structs! {
    blocked::Blocked: [Data, Default] {
        seats: Vec<blocked::BlockedSeats>, places: Vec<blocked::BlockedPlaces>,
    }
    blocked::BlockedSeats: [Data] { reason: String, seats: Vec<u32> }
    blocked::BlockedPlaces: [Data] { reason: String, area: u32, count: u32 }
    doors::Scan: [Data] {
        key: RequestKey, booking: BookingId, place: u32, version: u32, door: String, seen_ms: u64,
    }
    doors::DoorCounts: [Data, Default] { total: u32, doors: Vec<(String, u32)> }
    exchange::ExchangeOrder: [Data, Default] {
        give: Vec<u32>, give_seats: Vec<u32>, take: Cart, paid: Option<money::DirectSale>,
    }
    exchange::Exchanged: [Data] { booking: Booking, refund: Option<u32> }
    life::EventLife: [Data, Default] {
        pause_reason: String, sale_ends_ms: u64, sold_out: bool, refunding: bool, archived_ms: u64,
        doors_before_ms: u64, lasts_ms: u64,
    }
    life::RefundLine: [Data] {
        booking: BookingId, user: UserId, refund: Option<u32>, amount: u64, decided_ms: u64,
        reason: String, reference: String, intent: String,
    }
    life::RefundPage: [Data] { lines: Vec<life::RefundLine>, next_seq: Option<u32> }
    money::DirectSale: [Data] {
        tender: money::Tender, amount: u64, reference: String, reason: String,
    }
    money::Receipt: [Data] {
        tender: money::Tender, amount: u64, reference: String, reason: String, at_ms: u64,
    }
    money::ChargebackOrder: [Data] { reference: String, amount: u64, reason: String, void: bool }
    money::Paper: [Data] { place: u32, content: Vec<u8> }
    money::Chargeback: [Data] {
        order: money::ChargebackOrder, at_ms: u64, reversed_ms: Option<u64>,
    }
    money::BookingMoney: [Data, Default] {
        direct: bool, receipts: Vec<money::Receipt>, desk_refunds: Vec<u32>,
        chargebacks: Vec<money::Chargeback>, return_fees: u64,
    }
    money::EventMoney: [Data, Copy, Default] {
        provider: u64, cash: u64, card: u64, invoice: u64, refunded: u64, owed: u64,
        charged_back: u64, chargebacks: u64, sold: u64, complimentary: u64,
    }
    queue::QueueRules: [Data] {
        draw_opens_ms: u64, opens_ms: u64, reveal_by_ms: u64, commitment: [u8; 32],
        public_source: String, token_ms: u64, admission: queue::Admission,
    }
    queue::Admission: [Data, Copy, Default] {
        rate_per_minute: u32, shopping_max: u32, pass_ms: u64, paused: bool,
    }
    queue::Queue: [Data] {
        event: EventId, rules: queue::QueueRules, phase: queue::QueuePhase, drawn: u32,
        public_value: Vec<u8>, secret: Option<[u8; 32]>, seed: Option<[u8; 32]>, entries: u32,
        waiting: u32, shopping: u32, admitted: u64,
    }
    queue::QueuePlace: [Data] {
        event: EventId, user: UserId, entry: u32, standing: queue::QueueStanding, position: u32,
        ahead: u32, wait_ms: Option<u64>, admitted_until_ms: u64,
    }
    returns::RefundPolicy: [Data, Copy] { notice_ms: u64, fee: terms::Sum }
    risk::RiskLimits: [Data, Copy, Default] { look_from: u32, refuse_from: u32 }
    risk::Reason: [Data] { rule: String, points: u32 }
    risk::RiskNote: [Data, Default] {
        reasons: Vec<risk::Reason>, look: bool, judged: Option<(bool, u64)>,
    }
    risk::RiskPage: [Data, Default] {
        limits: risk::RiskLimits, orders: Vec<(BookingId, risk::RiskNote)>, next_seq: u32,
    }
    terms::Capacity: [Data, Default] {
        name: String, places: u32, ticket_types: Vec<String>, day: Option<terms::Day>,
    }
    terms::Day: [Data, Copy] { from_ms: u64, until_ms: u64 }
    terms::Tax: [Data] {
        name: String, rate: u32, included: bool, categories: Vec<u32>, fees: Vec<String>,
    }
    terms::TicketType: [Data] {
        name: String, condition: String, price: terms::TypePrice, per_booking_max: u32,
        companion: bool,
    }
    terms::Limits: [Data, Copy, Default] {
        places_per_order_max: u32, held_places_max: u32, lapsed_holds_max: u32,
        no_single_seats: bool,
    }
    terms::Fee: [Data] { name: String, sum: terms::Sum, categories: Vec<u32> }
    terms::Promotion: [Data] {
        code: String, discount: terms::Sum, categories: Vec<u32>, uses_max: u32,
        uses_per_user_max: u32, places_min: u32, from_ms: u64, until_ms: u64, closed: bool,
    }
    terms::Channel: [Data, Default] {
        name: String, opens_ms: u64, closes_ms: u64, places_max: u32, quotas: Vec<(u32, u32)>,
        released: bool,
    }
    terms::AccessCode: [Data] {
        code: String, channel: String, uses_max: u32, uses: u32, revoked: bool,
    }
    terms::EventTerms: [Data] {
        limits: terms::Limits, fees: Vec<terms::Fee>, taxes: Vec<terms::Tax>,
        ticket_types: Vec<(terms::TicketType, Vec<u64>)>, capacities: Vec<(terms::Capacity, u32)>,
        refund_policy: Option<returns::RefundPolicy>, promotions: Vec<(terms::Promotion, u32)>,
        channels: Vec<(terms::Channel, u32, Vec<u32>)>, codes: Vec<terms::AccessCode>,
        more_codes: bool,
    }
    waitlist::WaitlistRules: [Data, Copy] { offer_ms: u64, closed: bool }
    waitlist::Wish: [Data, Default] {
        quantity: u32, categories: Vec<u32>, adjacent: bool, accessible: bool,
    }
    waitlist::Waiter: [Data] {
        event: EventId, user: UserId, entry: u32, wish: waitlist::Wish, joined_ms: u64,
        standing: waitlist::WaitStanding, position: u32, booking: Option<BookingId>, until_ms: u64,
    }
    waitlist::WaiterPage: [Data] { items: Vec<waitlist::Waiter>, next: Option<u32> }
    waitlist::Waitlist: [Data] {
        event: EventId, rules: waitlist::WaitlistRules, entries: u32, waiting: u32, offered: u32,
    }
}

enums! {
    doors::ScanOutcome: [Data] {
        Taken,
        Repeat,
        Conflict { door: String, at_ms: u64 },
        Replaced,
        Void,
        Unknown,
    }
    money::Tender: [Data, Copy] { Free, Complimentary, Cash, Card, Invoice }
    money::MoneyChange: [Data] {
        SoldDirect(money::DirectSale),
        DeskRefundOwed { refund: u32, amount: u64 },
        PaymentCommitted { attempt: u32, intent: String },
        ChargedBack(money::ChargebackOrder),
        ChargebackReversed { reference: String },
        RefundCut { refund: u32, amount: u64 },
        PlacesExchanged { gone: Vec<u32>, came: Vec<u32>, amount: u64 },
    }
    queue::QueuePhase: [Data, Copy] { Entering, Drawing, Admitting, Closed }
    queue::QueueStanding: [Data, Copy] { InDraw, Waiting, Admitted, Over, Left }
    queue::QueueChange: [Data] {
        Opened(Box<queue::QueueRules>),
        AdmissionSet(queue::Admission),
        Joined(queue::QueueEntry),
        Left(queue::QueueEntry),
        EntriesClosed(u32),
        PublicValueFixed(Vec<u8>),
        Drawn { secret: Option<[u8; 32]>, public_value: Vec<u8>, seed: [u8; 32] },
        Admitted { entries: Vec<queue::QueueEntry>, until_ms: u64 },
        PassesEnded { entries: Vec<queue::QueueEntry>, why: queue::PassEnd },
        Closed,
    }
    queue::PassEnd: [Data, Copy] { TimeOver, GivenBack, Bought }
    terms::TypePrice: [Data] {
        Fixed(Vec<u64>),
        Share(u32),
    }
    terms::Sum: [Data, Copy] {
        PerPlace(u64),
        PerBooking(u64),
        Share(u32),
        RoundedShare(u32),
    }
    terms::TermsChange: [Data] {
        LimitsSet(terms::Limits),
        FeesSet(u32),
        RefundPolicySet(Option<returns::RefundPolicy>),
        DateMoved { from_ms: u64, to_ms: u64 },
        ChannelPut(String),
        SeatsKept { channel: String, seats: Vec<u32> },
        SeatsFreed(Vec<u32>),
        ChannelReleased(String),
        CodesAdded { channel: String, count: u32 },
        CodesRevoked(u32),
        PromotionAdded(String),
        PromotionClosed(String),
        PromotionApplied { booking: BookingId, code: String },
    }
    waitlist::WaitStanding: [Data, Copy] {
        Waiting, Offered, Bought, Declined, RanOut, PassedOver, Left, EventOver,
    }
    waitlist::WaitlistChange: [Data] {
        RulesSet(waitlist::WaitlistRules),
        Joined { user: UserId, entry: u32, wish: waitlist::Wish },
        Left { user: UserId, entry: u32 },
        Offered { user: UserId, entry: u32, booking: BookingId, until_ms: u64 },
        PassedOver { user: UserId, entry: u32 },
    }
}

constants! {
    exchange::COMMAND: &str;
    life::LATE_REFUND: u32;
}

aliases! {
    queue::QueueEntry = (UserId, u32);
}

reexports! {
    types::ExchangeOrder = exchange::ExchangeOrder;
    types::Exchanged = exchange::Exchanged;
    types::EventLife = life::EventLife;
    types::RefundLine = life::RefundLine;
    types::RefundPage = life::RefundPage;
    types::Tender = money::Tender;
    types::DirectSale = money::DirectSale;
    types::Receipt = money::Receipt;
    types::ChargebackOrder = money::ChargebackOrder;
    types::Chargeback = money::Chargeback;
    types::BookingMoney = money::BookingMoney;
    types::EventMoney = money::EventMoney;
    types::MoneyChange = money::MoneyChange;
    types::RefundPolicy = returns::RefundPolicy;
}

functions! { risk::RiskNote:
    fn score(it: &risk::RiskNote) -> u32;
    fn bars_tickets(it: &risk::RiskNote) -> bool;
}

functions! { terms::EventTerms:
    fn tickets_left(it: &terms::EventTerms, ticket_type: &str) -> Option<u32>;
    fn days_of(it: &terms::EventTerms, ticket_type: &str) -> Vec<terms::Day>;
}
