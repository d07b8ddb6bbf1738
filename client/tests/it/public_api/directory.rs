//! Accounts, organisations and what belongs to them.

use super::*;

structs! {
    accounts::Account: [Data, Default] {
        passwords: u32, verified_ms: u64, deleted: bool, sessions: Vec<accounts::Session>,
        api_keys: Vec<(u128, accounts::ApiKey)>, texts: bool,
    }
    accounts::ApiKey: [Data] {
        secret: accounts::SecretHash, name: String, role: String, scopes: Vec<String>,
        until_ms: u64,
    }
    accounts::Session: [Data] { session: u128, started_ms: u64, used_ms: u64, until_ms: u64 }
    accounts::Rotation: [Data, Copy] {
        from: accounts::SecretHash, to: accounts::SecretHash, ttl_ms: u64, keyed: bool,
    }
    organisations::Organisation: [Data] {
        id: OrganisationId, name: String, created_ms: u64,
        members: Vec<(UserId, organisations::MemberRole)>,
        invitations: Vec<organisations::Invitation>, api_keys: Vec<(u128, accounts::ApiKey)>,
        webhooks: Vec<(u128, webhooks::Webhook)>, legal: organisations::Legal, language: String,
    }
    organisations::Legal: [Data, Default] {
        name: String, address: String, tax_id: String, email: String, terms_url: String,
    }
    organisations::PaperNumber: [Data, Copy] { place: u32, year: u32, number: u32 }
    organisations::Invitation: [Data] {
        id: u128, email: String, role: organisations::MemberRole, until_ms: u64,
    }
    shifts::Till: [Data, Copy, Default] {
        sales: u64, cash: u64, card: u64, invoice: u64, cash_refunds: u64, other_refunds: u64,
    }
    shifts::Shift: [Data] {
        id: RequestKey, clerk: UserId, currency: String, opened_ms: u64, float: u64,
        before: shifts::Till, end: Option<shifts::ShiftEnd>,
    }
    shifts::ShiftEnd: [Data, Copy] {
        key: RequestKey, at_ms: u64, after: shifts::Till, counted: u64,
    }
    user_lists::Listing: [Data] {
        user: UserId, booking: BookingId, event: EventId, revision: u64, created_ms: u64,
        state: BookingState, buyer: bool, places: u32, total: u64, currency: String,
        tickets: Vec<u32>,
    }
    user_lists::UserList: [Data, Default] {
        items: Vec<user_lists::Listing>, total: u64, more: bool, silent: Vec<ShardId>,
    }
    user_lists::ListingAge: [Data, Copy, Ord] { created_ms: u64, booking: BookingId }
    webhooks::Endpoint: [Data] {
        edition: u32, url: String, kinds: Vec<String>, enabled: bool, secrets: Vec<(u128, u64)>,
    }
    webhooks::Webhook: [Data] {
        endpoint: webhooks::Endpoint, late: Vec<(u32, webhooks::Late)>, taken_ms: u64,
        deliveries: Vec<webhooks::Delivery>,
    }
    webhooks::Late: [Data, Copy] {
        after: u64, until: u64, since_ms: u64, tried_ms: u64, tries: u32,
    }
    webhooks::Delivery: [Data] { shard: u32, revision: u64, kind: String, at_ms: u64, status: u32 }
    webhooks::Report: [Data] {
        shard: u32, progress: webhooks::Progress, deliveries: Vec<webhooks::Delivery>,
    }
}

enums! {
    accounts::LinkPurpose: [Data, Copy] { Verify, Reset }
    accounts::PasswordProof: [Data, Copy] {
        Passwords(u32),
        Link(accounts::SecretHash),
    }
    organisations::MemberRole: [Data, Copy, Ord] { Owner, Manager, Seller, Door }
    organisations::OrganisationOrder: [Plain, Clone] {
        Rename(String),
        SetLegal(Box<organisations::Legal>),
        SetLanguage(String),
        Invite {
            invitation: u128, email: String, role: organisations::MemberRole,
            secret: accounts::SecretHash, ttl_ms: u64,
        },
        Withdraw(u128),
        Accept { invitation: u128, secret: accounts::SecretHash, user: UserId },
        SetRole(UserId, organisations::MemberRole),
        Remove(UserId),
        SetApiKey(u128, Option<accounts::ApiKey>),
        SetWebhook(u128, Option<webhooks::Endpoint>),
        ReportWebhook(u128, webhooks::Report),
    }
    organisations::OrganisationChange: [Data, Copy] {
        Changed { organisation: OrganisationId },
        MemberSet {
            organisation: OrganisationId, user: UserId, role: Option<organisations::MemberRole>,
        },
    }
    webhooks::Progress: [Data, Copy] {
        Taken,
        Missed { after: u64, until: u64 },
        CaughtUp { to: u64 },
    }
}

implements! {
    user_lists::UserLists: [Debug, Send, Sync, Unpin, consume::Handle<Error = Error>];
}

constants! {
    user_lists::CONSUMER: &str;
    user_lists::LISTINGS_MAX: usize;
    webhooks::DELIVERIES_MAX: usize;
    webhooks::SECRETS_MAX: usize;
}

aliases! {
    accounts::SecretHash = [u8; 32];
    shifts::Tills = BTreeMap<(UserId, String), shifts::Till>;
    user_lists::ListingKey = (UserId, BookingId);
}

functions! { organisations::Organisation:
    fn role_of(it: &organisations::Organisation, user: UserId) -> Option<organisations::MemberRole>;
    fn needs(it: &organisations::Organisation, user: UserId) -> bool;
}

functions! { shifts::Till:
    fn since(it: shifts::Till, before: shifts::Till) -> shifts::Till;
}

functions! { user_lists::UserLists:
    const new(client: Client) -> user_lists::UserLists;
}

functions! { user_lists:
    fn listings(
        booking: &Booking, revision: u64, others: &BTreeSet<UserId>,
    ) -> Vec<user_lists::Listing>;
    fn touched(change: &Change, out: &mut BTreeMap<BookingId, BTreeSet<UserId>>);
}

functions! { user_lists::Listing:
    const age(it: &user_lists::Listing) -> user_lists::ListingAge;
}

functions! { webhooks::Delivery:
    const was_taken(it: &webhooks::Delivery) -> bool;
}
