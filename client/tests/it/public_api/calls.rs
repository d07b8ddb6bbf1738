//! The client, its configuration and its errors, with every call.
#![allow(unused_qualifications, reason = "every public path of a type is checked")]

use super::*;

structs! {
    Position: [Data, Copy, Default] {
        shard: u32, term: u64, index: u64, offset: u32, revision: u64, log_time_ms: u64,
        first_index: u64, age_ms: Option<u32>,
    }
    Answered<String>: [Data] { value: String, at: Position }
    Config: [Plain, Clone, Default] {
        endpoints: Vec<String>, call_timeout: Duration, connect_timeout: Duration,
    }
    Refusal: [Data, Display] {
        code: ErrorCode, seats: Vec<u32>, limit: u64, detail: String, at: Option<Box<Position>>,
    }
    Principal: [Data, Copy, From<UserId>] { rights_of: UserId, by: Option<UserId> }
}

enums! {
    Error: [Data, Display, std::error::Error] {
        Refused(Refusal),
        Unknown,
        Unavailable { reason: String },
    }
    WatchError: [Data, Display, std::error::Error] {
        Compacted { oldest: Option<u64> },
        NoShard(u32),
        Unreadable(String),
    }
}

implements! {
    Client: [Clone, Debug, Send, Sync, Unpin];
    SharedBatch: [Clone, Debug, Send, Sync, Unpin];
    Watch: [Debug, Send, Sync, Unpin];
}

constants! {
    CLUSTER: UserId;
}

reexports! {
    types::Position = Position;
    types::Answered<String> = Answered<String>;
}

functions! { Answered:
    fn map[U](it: Answered<String>, f: impl FnOnce(String) -> U) -> Answered<U>;
}

functions! { Client:
    async account(it: &Client, user: UserId) -> Answer<accounts::Account>;
    async start_session(
        it: &Client, user: UserId, session: u128, secret: accounts::SecretHash, ttl_ms: u64,
        passwords: u32,
    ) -> Answer<()>;
    async rotate_session(
        it: &Client, user: UserId, session: u128, rotation: accounts::Rotation,
    ) -> Answer<bool>;
    async end_sessions(it: &Client, user: UserId, session: Option<u128>) -> Answer<()>;
    async set_password(
        it: &Client, user: UserId, password_hash: String, proof: accounts::PasswordProof,
    ) -> Answer<()>;
    async issue_link(
        it: &Client, user: UserId, purpose: accounts::LinkPurpose, secret: accounts::SecretHash,
        ttl_ms: u64,
    ) -> Answer<()>;
    async verify_email(it: &Client, user: UserId, secret: accounts::SecretHash) -> Answer<()>;
    async delete_user(it: &Client, user: UserId) -> Answer<()>;
    async set_api_key(
        it: &Client, user: UserId, key: u128, grant: Option<accounts::ApiKey>,
    ) -> Answer<()>;
    async set_texts(it: &Client, user: UserId, wanted: bool) -> Answer<()>;
    async event_as_of(
        it: &Client, event: EventId, until: audit::Until,
    ) -> Result<audit::EventAsOf, audit::AsOfError>;
    async event_as_of_with(
        it: &Client, event: EventId, until: audit::Until,
        kept: impl Iterator<Item = std::io::Result<Change>> + Send,
    ) -> Result<audit::EventAsOf, audit::AsOfError>;
    async audit_head(it: &Client, event: EventId) -> Answer<(audit::AuditHead, u32)>;
    async restores(it: &Client, event: EventId) -> Answer<restores::Restores>;
    async spend_budget(
        it: &Client, seller: OrganisationId, charges: &[rowlock_client::budgets::Charge],
    ) -> Answer<()>;
    async receipt_numbers(
        it: &Client, seller: OrganisationId, booking: BookingId,
    ) -> Answer<Vec<restores::ReceiptNumber>>;
    async record_lost_refund(
        it: &Client, id: BookingId, places: &[u32], amount: u64, reason: &str, key: RequestKey,
    ) -> Answer<RefundDecided>;
    async request_key_of(it: &Client, slot: Slot, subject: u128) -> Result<Option<RequestKey>, Error>;
    async block_seats(
        it: &Client, event: EventId, seats: &[u32], reason: &str, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async unblock_seats(
        it: &Client, event: EventId, seats: &[u32], principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async block_places(
        it: &Client, event: EventId, area: u32, count: u32, reason: &str, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async replace_map(
        it: &Client, event: EventId, from: SeatMapHash, to: SeatMapHash, removed: &[u32],
        principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async blocked(it: &Client, event: EventId) -> Answer<blocked::Blocked>;
    async put_seat_map(
        it: &Client, slot: Slot, bytes: &[u8], principal: UserId,
    ) -> Result<SeatMapHash, Error>;
    async put_venue(
        it: &Client, venue: VenueId, doc: Venue, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async create_event(
        it: &Client, event: EventId, spec: EventSpec, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async update_event(
        it: &Client, event: EventId, patch: EventPatch, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async publish_event(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async cancel_event(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async hold(
        it: &Client, event: EventId, seats: &[u32], principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async release(it: &Client, id: BookingId, principal: UserId, key: RequestKey) -> Answer<()>;
    async begin_payment(
        it: &Client, id: BookingId, amount: u64, principal: UserId, key: RequestKey,
    ) -> Answer<PaymentBegun>;
    async attach_intent(
        it: &Client, id: BookingId, attempt: u32, intent: &str, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async confirm_payment(
        it: &Client, id: BookingId, attempt: u32, intent: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Confirmed>;
    async fail_payment(
        it: &Client, id: BookingId, attempt: u32, reason: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async register_user(
        it: &Client, user: UserId, doc: User, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async update_user(
        it: &Client, user: UserId, patch: UserPatch, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async set_capacities(
        it: &Client, event: EventId, capacities: Vec<terms::Capacity>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async connect(config: Config) -> Result<Client, Error>;
    async connect_with(config: Config, tls: Option<tls::Tls>) -> Result<Client, Error>;
    async over(
        transport: Arc<dyn transport::Transport>, config: Config, seed: u32,
    ) -> Result<Client, Error>;
    fn with_call_timeout(it: &Client, call_timeout: Duration) -> Client;
    fn from_replicas(it: &Client, age_max: Duration) -> Client;
    fn not_before(it: &Client, at: Position) -> Client;
    fn since_write(it: &Client, slot: Slot) -> Option<Duration>;
    fn set_fleet_position(it: &Client, position: u32);
    fn map(it: &Client) -> ClusterMap;
    fn certificate_expiry(it: &Client) -> Option<tls::Expiry>;
    fn shard_count(it: &Client) -> u32;
    fn shard_of(it: &Client, slot: Slot) -> ShardId;
    async consume[H: consume::Handle](
        it: &Client, shard: ShardId, consumer: &consume::Consumer, handler: &mut H,
        stop: impl Future<Output = ()> + Send,
    );
    async register_consumer(
        it: &Client, shard: ShardId, name: &str, after: Option<u64>,
    ) -> Answer<consumers::Consumer>;
    async lease_consumer(
        it: &Client, shard: ShardId, name: &str, holder: &str, ttl: Duration,
    ) -> Answer<consumers::Consumer>;
    async acknowledge(
        it: &Client, shard: ShardId, name: &str, holder: &str, lease: u64, revision: u64,
    ) -> Answer<consumers::Consumer>;
    async yield_consumer(
        it: &Client, shard: ShardId, name: &str, holder: &str, lease: u64,
    ) -> Answer<()>;
    async unregister_consumer(it: &Client, shard: ShardId, name: &str) -> Answer<()>;
    async consumers(it: &Client, shard: ShardId) -> Answer<Vec<consumers::Consumer>>;
    async void_ticket(
        it: &Client, id: BookingId, place: u32, reason: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async merge_scans(
        it: &Client, event: EventId, scans: Vec<doors::Scan>, principal: UserId, key: RequestKey,
    ) -> Answer<Vec<doors::ScanOutcome>>;
    async exchange_places(
        it: &Client, id: BookingId, event: EventId, order: exchange::ExchangeOrder,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<exchange::Exchanged>;
    async exchange_with_shared_seats(
        it: &Client, id: BookingId, event: EventId, order: exchange::ExchangeOrder, channels: Vec<String>,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<exchange::Exchanged>;
    async guest(it: &Client, email: &str) -> Result<Option<UserId>, Error>;
    async pause_sales(
        it: &Client, event: EventId, reason: &str, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async resume_sales(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async end_sales(it: &Client, event: EventId, principal: UserId, key: RequestKey) -> Answer<()>;
    async set_sale_end(
        it: &Client, event: EventId, ends_ms: u64, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async link_sale_ends(it: &Client) -> Answer<()>;
    async has_linked_sale_ends(it: &Client) -> Result<bool, Error>;
    async set_desk_sale_end(
        it: &Client, event: EventId, ends_ms: u64, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async reschedule_event(
        it: &Client, event: EventId, dates: (u64, u64), days: Vec<life::DayMove>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async event_details(it: &Client, event: EventId) -> Answer<life::EventDetails>;
    async set_event_times(
        it: &Client, event: EventId, value: (u64, u64), principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async schedule_cancellation(
        it: &Client, event: EventId, grace_ms: u64, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async revoke_cancellation(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async event_with_cancellation(
        it: &Client, event: EventId,
    ) -> Answer<(Event, Option<life::PendingCancellation>)>;
    async refunds(
        it: &Client, event: EventId, after_seq: u32, limit: u32, owed_only: bool,
    ) -> Answer<life::RefundPage>;
    async hold_at_desk(
        it: &Client, event: EventId, cart: Cart, code: &str, seller: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async confirm_direct(
        it: &Client, id: BookingId, sale: money::DirectSale, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<Booking>;
    async commit_authorized(
        it: &Client, id: BookingId, attempt: u32, intent: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async mark_chargeback(
        it: &Client, id: BookingId, order: money::ChargebackOrder,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<Booking>;
    async reverse_chargeback(
        it: &Client, id: BookingId, reference: &str, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<Booking>;
    async keep_paper(it: &Client, id: BookingId, paper: money::Paper) -> Answer<()>;
    async papers(it: &Client, id: BookingId) -> Answer<Vec<money::Paper>>;
    async event_money(it: &Client, event: EventId) -> Answer<money::EventMoney>;
    async create_organisation(
        it: &Client, organisation: OrganisationId, name: &str, owner: UserId,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<()>;
    async change_organisation(
        it: &Client, organisation: OrganisationId, order: organisations::OrganisationOrder,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<()>;
    async organisation(
        it: &Client, organisation: OrganisationId,
    ) -> Answer<organisations::Organisation>;
    async organisations_of(
        it: &Client, shard: ShardId, after: Option<OrganisationId>, limit: u32,
    ) -> Answer<Page<organisations::Organisation>>;
    async number_paper(
        it: &Client, seller: OrganisationId, value: (BookingId, u32), year: u32,
    ) -> Answer<()>;
    async paper_numbers(
        it: &Client, seller: OrganisationId, booking: BookingId,
    ) -> Answer<Vec<organisations::PaperNumber>>;
    async note_membership(
        it: &Client, user: UserId, organisation: OrganisationId, revision: u64, member: bool,
    ) -> Answer<()>;
    async memberships(it: &Client, user: UserId) -> Answer<Vec<OrganisationId>>;
    async hold_cart(
        it: &Client, event: EventId, cart: Cart, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async extend_hold(
        it: &Client, id: BookingId, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async release_places(
        it: &Client, id: BookingId, places: &[u32], principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async refund_places(
        it: &Client, id: BookingId, named: Named<'_>, reason: &str, block: bool,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<RefundDecided>;
    async settle_refund(
        it: &Client, id: BookingId, refund: u32, reference: &str,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<Booking>;
    async transfer_ticket(
        it: &Client, id: BookingId, place: u32, version: u32, to: UserId, principal: UserId,
        key: RequestKey,
    ) -> Answer<Booking>;
    async redeem_ticket(
        it: &Client, id: BookingId, place: u32, version: u32, door: &str, principal: UserId,
        key: RequestKey,
    ) -> Answer<Booking>;
    async set_buyer(
        it: &Client, id: BookingId, buyer: Option<Buyer>, principal: impl Into<Principal> + Send,
    ) -> Answer<Booking>;
    async unredeem_ticket(
        it: &Client, id: BookingId, place: u32, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async event(it: &Client, event: EventId) -> Answer<Event>;
    async events_of(
        it: &Client, shard: ShardId, after: Option<EventId>, limit: u32,
    ) -> Answer<Page<Event>>;
    async event_ids_of(
        it: &Client, shard: ShardId, after: Option<EventId>, limit: u32,
    ) -> Answer<Page<EventId>>;
    async events(it: &Client) -> Result<Vec<Event>, Error>;
    async seats(it: &Client, event: EventId) -> Answer<Seats>;
    async seats_stale(it: &Client, event: EventId) -> Answer<Seats>;
    async has_seat_map(it: &Client, slot: Slot, map: SeatMapHash) -> Answer<bool>;
    async seat_map(it: &Client, slot: Slot, map: SeatMapHash) -> Result<Vec<u8>, Error>;
    async booking(it: &Client, id: BookingId) -> Answer<Booking>;
    async booking_by_locator(it: &Client, locator: BookingLocator) -> Answer<Booking>;
    async bookings(
        it: &Client, event: EventId, after_seq: u32, limit: u32,
    ) -> Answer<Page<Booking>>;
    async all_bookings(it: &Client, event: EventId) -> Result<Vec<Booking>, Error>;
    async venue(it: &Client, venue: VenueId) -> Answer<VenueEntry>;
    async venues_of(
        it: &Client, shard: ShardId, after: Option<VenueId>, limit: u32,
    ) -> Answer<Page<VenueEntry>>;
    async venues(it: &Client) -> Result<Vec<VenueEntry>, Error>;
    async user(it: &Client, user: UserId) -> Answer<UserEntry>;
    async user_by_email(it: &Client, email: &str) -> Answer<UserEntry>;
    async stats(it: &Client, shard: ShardId) -> Answer<ShardStats>;
    async cluster_version(it: &Client, shard: ShardId) -> Result<rowlock_proto::version::ClusterVersion, Error>;
    async doors(it: &Client, event: EventId) -> Answer<doors::DoorCounts>;
    async open_queue(
        it: &Client, event: EventId, rules: queue::QueueRules, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async set_queue_admission(
        it: &Client, event: EventId, admission: queue::Admission, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async join_queue(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<queue::QueuePlace>;
    async leave_queue(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<queue::QueuePlace>;
    async fix_public_value(
        it: &Client, event: EventId, value: &[u8], principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async reveal_secret(
        it: &Client, event: EventId, secret: [u8; 32], principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async close_queue(
        it: &Client, event: EventId, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async queue(it: &Client, event: EventId) -> Answer<queue::Queue>;
    async queue_place(
        it: &Client, event: EventId, user: UserId, stale: bool,
    ) -> Answer<queue::QueuePlace>;
    async set_refund_policy(
        it: &Client, event: EventId, policy: Option<returns::RefundPolicy>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async return_places(
        it: &Client, id: BookingId, named: Named<'_>, reason: &str, principal: UserId,
        key: RequestKey,
    ) -> Answer<RefundDecided>;
    async set_risk_limits(
        it: &Client, event: EventId, limits: risk::RiskLimits,
        principal: impl Into<Principal> + Send, key: RequestKey,
    ) -> Answer<()>;
    async note_risk(
        it: &Client, id: BookingId, reasons: Vec<risk::Reason>, look: bool,
        principal: impl Into<Principal> + Send,
    ) -> Answer<Booking>;
    async judge_order(
        it: &Client, id: BookingId, fine: bool, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<Booking>;
    async risk(it: &Client, event: EventId, after_seq: u32, limit: u32) -> Answer<risk::RiskPage>;
    async seat_map_of(it: &Client, event: &Event) -> Result<seat_map::SeatMap, Error>;
    async tills(it: &Client, seller: OrganisationId) -> Result<shifts::Tills, Error>;
    async open_shift(
        it: &Client, seller: OrganisationId, clerk: UserId, currency: &str, float: u64,
        key: RequestKey,
    ) -> Answer<()>;
    async close_shift(
        it: &Client, seller: OrganisationId, shift: &shifts::Shift, counted: u64, key: RequestKey,
    ) -> Answer<()>;
    async shifts(
        it: &Client, seller: OrganisationId, clerk: Option<UserId>, opened_ms: Range<u64>,
    ) -> Answer<Vec<shifts::Shift>>;
    async set_taxes(
        it: &Client, event: EventId, taxes: Vec<terms::Tax>, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async set_limits(
        it: &Client, event: EventId, limits: terms::Limits, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async set_fees(
        it: &Client, event: EventId, fees: Vec<terms::Fee>, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async reprice(
        it: &Client, event: EventId, prices: Vec<u64>, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async put_channel(
        it: &Client, event: EventId, channel: terms::Channel, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async keep_seats(
        it: &Client, event: EventId, channel: &str, seats: &[u32], principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async free_seats(
        it: &Client, event: EventId, seats: &[u32], principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async release_channel(
        it: &Client, event: EventId, channel: &str, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async add_codes(
        it: &Client, event: EventId, channel: &str, uses_max: u32, codes: Vec<String>,
        principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async revoke_codes(
        it: &Client, event: EventId, codes: Vec<String>, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async add_promotion(
        it: &Client, event: EventId, promotion: terms::Promotion, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async close_promotion(
        it: &Client, event: EventId, code: &str, principal: UserId, key: RequestKey,
    ) -> Answer<()>;
    async apply_promotion(
        it: &Client, id: BookingId, code: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async hold_with_code(
        it: &Client, event: EventId, cart: Cart, code: &str, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async terms(
        it: &Client, event: EventId, after_code: u32, limit: u32,
    ) -> Answer<terms::EventTerms>;
    async set_ticket_types(
        it: &Client, event: EventId, types: Vec<terms::TicketType>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async keep_user_lists(
        it: &Client, shard: ShardId, holder: &str, stop: impl Future<Output = ()> + Send,
    );
    async list_again(it: &Client, id: BookingId) -> Result<(), Error>;
    async user_list(
        it: &Client, user: UserId, after: Option<user_lists::ListingAge>, skip: u32, limit: u32,
    ) -> Answer<user_lists::UserList>;
    async desk_sale_candidates(
        it: &Client, user: UserId, after: Option<user_lists::ListingAge>,
    ) -> Answer<user_lists::UserList>;
    async orders_by_id(it: &Client, ids: &[BookingId]) -> Answer<Vec<rowlock_client::buyers::Order>>;
    async user_bookings(it: &Client, shard: ShardId, user: UserId) -> Answer<Vec<Booking>>;
    async bookings_by_id(it: &Client, ids: &[BookingId]) -> Answer<Vec<Booking>>;
    async apply_listings(
        it: &Client, to: ShardId, source: ShardId, listings: &[user_lists::Listing],
    ) -> Answer<()>;
    async forget_user_list(it: &Client, user: UserId) -> Answer<()>;
    async old_listings(
        it: &Client, of: ShardId, source: ShardId, revision: u64,
        after: Option<user_lists::ListingKey>,
    ) -> Answer<(Vec<user_lists::ListingKey>, Option<user_lists::ListingKey>)>;
    async set_waitlist(
        it: &Client, event: EventId, rules: waitlist::WaitlistRules, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async join_waitlist(
        it: &Client, event: EventId, wish: waitlist::Wish, principal: UserId, key: RequestKey,
    ) -> Answer<waitlist::Waiter>;
    async leave_waitlist(
        it: &Client, event: EventId, entry: u32, principal: UserId, key: RequestKey,
    ) -> Answer<waitlist::Waiter>;
    async accept_offer(
        it: &Client, event: EventId, entry: u32, principal: UserId, key: RequestKey,
    ) -> Answer<Booking>;
    async waitlist(it: &Client, event: EventId) -> Answer<waitlist::Waitlist>;
    async waiter(it: &Client, event: EventId, user: UserId) -> Answer<waitlist::Waiter>;
    async waiters(
        it: &Client, event: EventId, from: u32, limit: u32, live_only: bool,
    ) -> Answer<waitlist::WaiterPage>;
    fn watch(it: &Client, shard: ShardId, after: u64) -> Watch;
}

functions! { Error:
    fn code(it: &Error) -> Option<ErrorCode>;
    fn is_disk_low(it: &Error) -> bool;
}

functions! { Principal:
    const seller(by: UserId) -> Principal;
}

functions! { SharedBatch:
    fn changes(it: &SharedBatch) -> &[Change];
    const revision(it: &SharedBatch) -> u64;
    fn log_time_ms(it: &SharedBatch) -> u64;
}

functions! { Watch:
    fn with_encoded(it: Watch) -> Watch;
    fn after(it: &Watch) -> u64;
    async next(it: &mut Watch) -> Result<WatchBatch, WatchError>;
    async next_shared(it: &mut Watch) -> Result<SharedBatch, WatchError>;
}
