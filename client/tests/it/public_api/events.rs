//! Events, bookings, users and changes.

use super::*;

structs! {
    EventPatch: [Data, Default] {
        name: Option<String>, description: Option<String>, category: Option<String>,
        date_ms: Option<u64>, sale_start_ms: Option<u64>, prices: Vec<u64>,
        image_url: Option<String>, hold_ttl_ms: Option<u64>, max_seats_per_user: Option<u32>,
        place: Option<EventPlace>,
    }
    EventPlace: [Data, Default] {
        venue_name: String, city: String, country: String, position_e6: Option<(i64, i64)>,
        time_zone: String,
    }
    UserPatch: [Data, Default] {
        first_name: Option<String>, last_name: Option<String>, phone: Option<String>,
        password_hash: Option<String>,
    }
    AreaCounts: [Data, Copy, Default] {
        capacity: u32, held: u32, sold: u32, blocked: u32, kept: u32,
    }
    Named<'static>: [Data, Copy, Default] { places: &'static [u32], seats: &'static [u32] }
    TaxLine: [Data] { name: String, rate: u32, included: bool, gross: i64, tax: i64 }
    Venue: [Data] {
        name: String, city: String, country: String, address: String,
        position_e6: Option<(i64, i64)>, map: SeatMapHash, capacity: u32, time_zone: String,
        organisation: Option<OrganisationId>,
    }
    VenueEntry: [Data] { id: VenueId, venue: Venue }
    EventSpec: [Data] {
        name: String, description: String, category: String, venue: VenueId, venue_name: String,
        city: String, country: String, date_ms: u64, sale_start_ms: u64, currency: String,
        prices: Vec<u64>, image_url: String, hold_ttl_ms: u64, max_seats_per_user: u32,
        map: SeatMapHash, position_e6: Option<(i64, i64)>, time_zone: String,
        organisation: Option<OrganisationId>,
    }
    SeatCounts: [Data, Copy, Default] {
        total: u32, available: u32, held: u32, sold: u32, blocked: u32,
    }
    Event: [Data] {
        id: EventId, spec: EventSpec, state: EventState, counts: SeatCounts, event_no: u32,
        created_ms: u64, revision: u64, areas: Vec<AreaCounts>, kept: Option<u32>,
        life: life::EventLife,
    }
    Seats: [Data] { states: Vec<SeatState>, event: Event }
    Booking: [Data] {
        id: BookingId, event: EventId, user: UserId, state: BookingState, seats: Vec<u32>,
        prices: Vec<u64>, total: u64, currency: String, created_ms: u64, expires_ms: u64,
        payment_deadline_ms: u64, attempt: u32, intent: String, confirmed_ms: u64,
        decline_reason: String, extras: BookingExtras,
    }
    BookingExtras: [Data, Default] {
        areas: Vec<AreaLine>, gone: Vec<u32>, numbers: Vec<u32>, extended: bool,
        refunds: Vec<Refund>, tickets: Vec<Ticket>, voids: Vec<VoidedTicket>,
        money: Option<Box<money::BookingMoney>>, waiter: Option<u32>, discount: u64, fees: u64,
        promotion: String, channel: String, refund_policy: Option<returns::RefundPolicy>,
        charged: u64, types: Vec<String>, taxes: Vec<TaxLine>, buyer: Option<Box<Buyer>>,
        risk: Option<Box<risk::RiskNote>>,
    }
    Buyer: [Data, Default] { name: String, email: String, phone: String, address: String }
    AreaLine: [Data, Copy] { area: u32, count: u32, price: u64 }
    Refund: [Data] {
        amount: u64, decided_ms: u64, reason: String, reference: String, taxes: Vec<TaxLine>,
    }
    Ticket: [Data] {
        place: u32, holder: Option<UserId>, version: u32, redeemed: Option<(u64, String)>,
    }
    VoidedTicket: [Data] { place: u32, at_ms: u64, reason: String }
    Cart: [Data, Default] {
        seats: Vec<u32>, best: Option<Best>, areas: Vec<(u32, u32)>, types: Vec<String>,
    }
    Best: [Data, Default] {
        quantity: u32, categories: Vec<u32>, sections: Vec<u32>, price_max: Option<u64>,
        together: Together, accessible: bool,
    }
    RefundDecided: [Data] { booking: Booking, refund: u32 }
    PaymentBegun: [Data] { booking: Booking, attempt: u32 }
    User: [Data] {
        email: String, password_hash: String, first_name: String, last_name: String, phone: String,
        created_ms: u64,
    }
    UserEntry: [Data] { id: UserId, user: User }
    Page<String>: [Data] { items: Vec<String>, more: bool }
    ShardStats: [Data, Copy, Default] {
        events: u64, bookings: u64, holds_live: u64, holds_due: u64, next_deadline_ms: u64,
        users: u64, venues: u64, archived: u64,
    }
    Change: [Data] {
        revision: u64, index: u64, time_ms: u64, principal: Option<UserId>, command: String,
        key: Option<RequestKey>, encoded: Option<Vec<u8>>, kind: ChangeKind,
    }
    SeatsReturned: [Data] {
        event: EventId, booking: BookingId, seats: Vec<u32>, state: BookingState,
    }
    WatchBatch: [Data, Default] { changes: Vec<Change>, revision: u64, log_time_ms: u64 }
    ClusterMap: [Data] {
        cluster: [u8; 16], epoch: u64, nodes: Vec<NodeEntry>, shards: Vec<ShardEntry>,
    }
    NodeEntry: [Data] { id: NodeId, addr: String, metrics_addr: String }
    ShardEntry: [Data] { id: ShardId, replicas: Vec<(ReplicaId, NodeId)> }
}

enums! {
    EventState: [Data, Copy] { Draft, Published, Cancelled, Paused, Ended }
    SeatState: [Data, Copy] { Available, Held, Sold, Blocked }
    Together: [Data, Copy, Default] { Preferred, SameRow, Adjacent }
    Confirmed: [Data] {
        Sold(Booking),
        RefundDue(Booking),
    }
    ChangeKind: [Data] {
        EventChanged { event: EventId, state: EventState },
        SeatsHeld {
            event: EventId, booking: BookingId, user: UserId, seats: Vec<u32>, expires_ms: u64,
        },
        SeatsReturned(SeatsReturned),
        HoldsExpired(Vec<SeatsReturned>),
        PaymentStarted { booking: BookingId, attempt: u32, amount: u64 },
        IntentAttached { booking: BookingId, attempt: u32, intent: String },
        PaymentFailed { booking: BookingId, attempt: u32, reason: String },
        SeatsSold {
            event: EventId, booking: BookingId, user: UserId, seats: Vec<u32>, amount: u64,
            intent: String,
        },
        RefundOwed { booking: BookingId, intent: String, amount: u64 },
        VenuePut { venue: VenueId },
        UserChanged { user: UserId },
        SeatMapSealed { map: SeatMapHash, seats: u32 },
        PlacesChanged {
            event: EventId, booking: BookingId, areas: Vec<(u32, u32)>, state: BookingState,
        },
        HoldExtended { booking: BookingId, expires_ms: u64 },
        SeatsBlocked { event: EventId, seats: Vec<u32>, reason: String },
        SeatsUnblocked { event: EventId, seats: Vec<u32> },
        PlacesBlocked { event: EventId, area: u32, count: u32, reason: String },
        PlacesRefunded { booking: BookingId, refund: u32, places: Vec<u32>, amount: u64 },
        RefundSettled { booking: BookingId, refund: u32, reference: String },
        TicketTransferred { booking: BookingId, place: u32, to: UserId, version: u32 },
        TicketRedeemed { booking: BookingId, place: u32, door: String },
        TicketUnredeemed { booking: BookingId, place: u32 },
        Queue { event: EventId, change: queue::QueueChange },
        Waitlist { event: EventId, change: waitlist::WaitlistChange },
        Terms { event: EventId, change: terms::TermsChange },
        TicketVoided { booking: BookingId, place: u32, reason: String },
        ScanConflict {
            booking: BookingId, place: u32, door: String, seen_ms: u64, first_door: String,
            first_ms: u64,
        },
        Money { booking: BookingId, change: money::MoneyChange },
        Consumer { name: String, position: Option<u64> },
        Organisation(organisations::OrganisationChange),
        Other,
    }
}

functions! { AreaCounts:
    const free(it: &AreaCounts) -> u32;
    const available(it: &AreaCounts) -> u32;
}

functions! { Booking:
    fn owes_late(it: &Booking) -> bool;
}

functions! { Change:
    fn decode(encoded: &[u8]) -> Result<Change, WatchError>;
}

constants! {
    load_test::CATEGORY: &str;
    load_test::COUNTRY: &str;
}

functions! { load_test:
    fn is_load_test(spec: &EventSpec) -> bool;
}
