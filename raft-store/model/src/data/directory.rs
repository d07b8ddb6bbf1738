//! Accounts, organisations, users' lists and consumers.

use super::BookingState;

/// A login session. The model uses small numbers as secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    pub number: u8,
    pub secrets: Vec<u8>,
    pub started_ms: u64,
    pub rotated_ms: u64,
    pub until_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub is_reset: bool,
    pub secret: u8,
    pub until_ms: u64,
    pub used: bool,
}

/// An account. A deleted one stays, with `deleted` set.
#[derive(Clone, Debug, Default)]
pub struct Account {
    pub user: u64,
    pub email: u8,
    pub password: String,
    pub password_version: u32,
    pub verified_ms: u64,
    pub logins: Vec<Login>,
    /// Numbers of this account's revoked logins.
    pub revoked_logins: Vec<u8>,
    pub links: Vec<Link>,
    pub deleted: bool,
    /// True if the profile has a phone number.
    pub has_phone: bool,
    /// True if the user opted in to SMS.
    pub sms_enabled: bool,
    pub kind: UserKind,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UserKind {
    #[default]
    Account,
    Guest,
    Friend {
        sender: u64,
    },
}

/// A user's API key: user, key number, secret and expiry. The user need not have an account.
pub type UserApiKey = (u64, u8, (u8, u64));

#[derive(Clone, Copy, Debug)]
pub enum Proof {
    PasswordVersion(u32),
    Link(u8),
}

#[derive(Clone, Debug)]
pub enum AccountAction {
    Register {
        email: u8,
        password: String,
    },
    /// Adds a user without a password. Names and addresses share one index.
    Add {
        name: u8,
        kind: UserKind,
    },
    LogIn {
        number: u8,
        secret: u8,
        ttl_ms: u64,
        password_version: u32,
    },
    Rotate {
        number: u8,
        from: u8,
        to: u8,
        ttl_ms: u64,
        idempotent: bool,
    },
    LogOut {
        number: Option<u8>,
    },
    SetPassword {
        password: String,
        proof: Proof,
    },
    IssueLink {
        is_reset: bool,
        secret: u8,
        ttl_ms: u64,
    },
    VerifyEmail {
        secret: u8,
    },
    Delete,
    /// Collects the garbage of this account and of another one.
    Collect {
        other: u64,
    },
    SetSms(bool),
    /// Creates an API key with a secret and an expiry, or revokes it.
    SetApiKey {
        number: u8,
        grant: Option<(u8, u64)>,
    },
}

#[derive(Clone, Debug)]
pub struct AccountRequest {
    pub user: u64,
    /// The acting user; 0: the cluster itself.
    pub by: u64,
    pub action: AccountAction,
}

/// A consumer: its name, its position in the feed, and its lease (worker, number and expiry).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumer {
    pub name: u8,
    pub position: u64,
    pub lease: Option<(u8, u64, u64)>,
}

/// A request about a consumer. `newest` is the shard's revision at the time of the request.
#[derive(Clone, Debug)]
pub enum ConsumerRequest {
    Register { key: u64, name: u8, after: Option<u64>, newest: u64 },
    Lease { name: u8, worker: u8, ttl_ms: u64 },
    Acknowledge { name: u8, worker: u8, lease: u64, revision: u64, newest: u64 },
    Yield { name: u8, worker: u8, lease: u64 },
    Unregister { key: u64, name: u8 },
}

/// All consumers, and the number of leases that were granted.
#[derive(Clone, Debug, Default)]
pub struct Consumers {
    pub all: Vec<Consumer>,
    pub leases: u64,
    /// Key and name of each registration and removal. No history has so many that a shard forgets one.
    pub registered: Vec<(u64, u8)>,
    pub removed: Vec<(u64, u8)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Owner,
    Manager,
    Seller,
    Door,
}

/// An invitation to join an organisation. The model uses small numbers as secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    pub number: u8,
    pub secret: u8,
    pub role: Role,
    pub until_ms: u64,
    pub pending: bool,
    pub author: u64,
}

/// An organisation's API key: its number, its secret and its expiry.
pub type ApiKey = (u8, (u8, u64));

#[derive(Clone, Debug)]
pub struct Organisation {
    pub number: u64,
    pub name: String,
    pub language: String,
    pub created_ms: u64,
    pub members: Vec<(u64, Role)>,
    pub api_keys: Vec<ApiKey>,
    pub webhooks: Vec<Webhook>,
    /// Numbers of revoked API keys and removed webhooks, which are never reused.
    pub revoked_api_keys: Vec<u8>,
    pub removed_webhooks: Vec<u8>,
    pub invitations: Vec<Invitation>,
}

/// User, organisation, and the revision of the organisation's shard at which the user was a member.
pub type Membership = (u64, u64, u64);

#[derive(Clone, Debug)]
pub enum OrganisationAction {
    Create { owner: u64, name: String },
    Rename { name: String },
    SetLanguage(String),
    Invite { number: u8, secret: u8, role: Role, ttl_ms: u64 },
    Withdraw { number: u8 },
    Accept { number: u8, secret: u8, user: u64 },
    SetRole { user: u64, role: Role },
    Remove { user: u64 },
    SetApiKey { number: u8, grant: Option<(u8, u64)> },
    NoteMembership { user: u64, revision: u64, is_member: bool },
    SetWebhook { number: u8, endpoint: Option<Endpoint> },
    ReportDeliveries { number: u8, shard: u32, progress: Progress, deliveries: Vec<Delivery> },
}

#[derive(Clone, Debug)]
pub struct OrganisationRequest {
    pub organisation: u64,
    /// The acting user; 0: the cluster itself.
    pub by: u64,
    pub action: OrganisationAction,
}

/// Snapshot of one booking for one user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    pub user: u64,
    pub booking: u64,
    pub revision: u64,
    pub created_ms: u64,
    pub state: BookingState,
    pub buyer: bool,
    pub total: u64,
    pub tickets: Vec<u32>,
}

#[derive(Clone, Debug)]
pub enum UserListRequest {
    /// Listings from a shard. They are refused if `stranger` is set, since only the cluster may send them.
    Put {
        stranger: bool,
        shard: u32,
        listings: Vec<Listing>,
    },
    Forget {
        user: u64,
    },
}

/// All current listings, each with its shard.
#[derive(Clone, Debug, Default)]
pub struct UserLists {
    pub all: Vec<(u32, Listing)>,
    pub evicted: Vec<Listing>,
    pub forgotten: Vec<u64>,
}

/// A webhook's endpoint: its version, a number that stands for its URL, and whether it is enabled.
pub type Endpoint = (u32, u8, bool);

/// One delivery: shard, revision and HTTP status.
pub type Delivery = (u32, u64, u32);

#[derive(Clone, Debug)]
pub struct Webhook {
    pub number: u8,
    pub endpoint: Endpoint,
    pub delivered_ms: u64,
    pub deliveries: Vec<Delivery>,
    pub backlogs: Vec<Backlog>,
}

/// Changes of one shard that the webhook has not accepted yet.
#[derive(Clone, Debug)]
pub struct Backlog {
    pub shard: u32,
    pub from: u64,
    pub to: u64,
    pub since_ms: u64,
    pub attempted_ms: u64,
    pub failures: u32,
}

#[derive(Clone, Copy, Debug)]
pub enum Progress {
    Delivered,
    Missed { from: u64, to: u64 },
    CaughtUp { to: u64 },
}

/// A queued email. The fields are in the order in which emails are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Email {
    pub priority: u8,
    pub due_ms: u64,
    /// Recipient and id.
    pub key: (u64, u64),
    pub token: u64,
    pub bytes: u8,
}

#[derive(Clone, Copy, Debug)]
pub enum EmailRequest {
    Queue { email: Email, bytes_max: u64 },
    Postpone { to: Email, expected: u64 },
    Remove { key: (u64, u64), expected: u64 },
    Erase { recipient: u64 },
}
