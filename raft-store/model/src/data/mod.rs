//! The model's state, requests and responses. They refer to one another, and know no rule.

mod booking;
mod directory;
mod event;
mod imports;
mod moves;
mod orders;
mod purchases;
mod seasons;
mod terms;
mod waiting;

use rowlock_proto::error_code::ErrorCode;

pub use self::booking::*;
pub use self::directory::*;
pub use self::event::*;
pub use self::imports::*;
pub use self::moves::*;
pub use self::orders::*;
pub use self::purchases::*;
pub use self::seasons::*;
pub use self::terms::*;
pub use self::waiting::*;

/// Durations and limits, taken from the documented promises instead of the real constants.
pub const REFUSAL_TTL_MS: u64 = 600_000;
pub const REFUSALS_PER_USER_MAX: usize = 32;
pub const PAYMENT_EXTRA_MS: u64 = 300_000;
/// Number of payment attempts before the latest whose keys are remembered.
pub const EARLIER_ATTEMPTS_MAX: u32 = 8;
/// Attached in place of an intent, so that the attempt can't get one.
pub const NO_INTENT: &str = "none";
pub const SEATS_PER_HOLD_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Done,
    Booking(BookingSnapshot),
    PaymentBegun(BookingSnapshot, u32),
    RefundDue(BookingSnapshot),
    Refund(BookingSnapshot, u32),
    QueuePosition(PositionView),
    /// Number of users who were admitted from the waiting room.
    Admitted(u32),
    /// Number of background steps that were taken, and whether more are due.
    Processed(u32, bool),
    Scans(Vec<ScanOutcome>),
    /// For each order, whether it was imported before, or its refusal.
    Imported(Vec<Result<bool, Box<Self>>>),
    Consumer(Consumer),
    WaitlistEntry(EntryView),
    LoginAlive(bool),
    /// Error code, the seats concerned, and the limit or other number that the refusal reports.
    Refused(ErrorCode, Vec<u32>, u64),
}

/// What is remembered of a request of several steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalEntry {
    pub id: u64,
    pub until_ms: u64,
    pub steps: Vec<String>,
    pub is_finished: bool,
}

/// A request. It names a booking by event number and booking number, which may not exist.
#[derive(Clone, Debug)]
pub enum Request {
    Door(DoorRequest),
    Payment(PaymentRequest),
    Seller { booking: BookingNo, user: u64, action: SellerAction },
    Terms { event_no: usize, request: TermsRequest },
    Idempotent { key: u64, request: Box<Request> },
    Step { id: u64, attempt: u64, is_replay: bool, key: u64, request: Box<Request> },
    Finish { id: u64 },
    Publish { event_no: usize },
    Cancel { event_no: usize },
    Lifecycle { event_no: usize, action: LifecycleAction },
    ProcessLifecycle { max: u32 },
    CollectGarbage { event_no: usize, max: u32 },
    Reprice { event_no: usize, prices: Vec<u64> },
    UpdateEvent { event_no: usize, to: EventUpdate },
    Hold { event_no: usize, user: u64, key: u64, cart: Cart },
    HoldForSeason { event_no: usize, sender: u64, hold: Box<SeasonHold> },
    Import { event_no: usize, user: u64, orders: Vec<ImportedOrder> },
    Block { event_no: usize, seats: Vec<u32> },
    Unblock { event_no: usize, seats: Vec<u32> },
    ChangePlan { event_no: usize, from: Box<SeatingPlan>, to: Box<SeatingPlan>, removed: Vec<u32> },
    BlockPlaces { event_no: usize, area: u16, count: u32, reason: String },
    Extend { event_no: usize, number: u32, user: u64, key: u64 },
    ReleasePlaces { event_no: usize, number: u32, user: u64, key: u64, places: Vec<u32> },
    Refund { event_no: usize, number: u32, user: u64, key: u64, places: Vec<u32>, block: bool },
    SettleRefund { event_no: usize, number: u32, user: u64, refund: u32, name: String },
    Transfer { event_no: usize, number: u32, user: u64, place: u32, version: u32, to: u64 },
    Scan { event_no: usize, number: u32, key: u64, place: u32, version: u32, door: String },
    Unscan { event_no: usize, number: u32, key: u64, place: u32 },
    Release { event_no: usize, number: u32, user: u64 },
    BeginPayment { event_no: usize, number: u32, user: u64, key: u64, amount: u64 },
    AttachIntent { event_no: usize, number: u32, user: u64, attempt: u32, intent: String },
    ConfirmPayment { event_no: usize, number: u32, user: u64, attempt: u32, intent: String },
    FailPayment { event_no: usize, number: u32, user: u64, attempt: u32, reason: String },
    WaitingRoom { event_no: usize, request: WaitingRoomRequest },
    Consumer(ConsumerRequest),
    Email(EmailRequest),
    UserList(UserListRequest),
    Account(AccountRequest),
    Organisation(OrganisationRequest),
    Waitlist { event_no: usize, request: WaitlistRequest },
}

#[derive(Clone, Debug, Default)]
pub struct Model {
    pub journal: Vec<JournalEntry>,
    pub clock_ms: u64,
    pub bound_ms: u64,
    pub events: Vec<Event>,
    pub consumers: Consumers,
    pub emails: Vec<Email>,
    pub user_lists: UserLists,
    pub accounts: Vec<Account>,
    pub api_keys: Vec<UserApiKey>,
    /// User and number of each revoked API key.
    pub revoked_api_keys: Vec<(u64, u8)>,
    pub organisations: Vec<Organisation>,
    pub memberships: Vec<Membership>,
}

pub fn refuse(code: ErrorCode) -> Response {
    Response::Refused(code, Vec::new(), 0)
}
