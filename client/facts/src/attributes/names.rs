//! Holders that are no object, but the hash of a kind and a text. Both are part of the stored format.

use rowlock_client::attributes as stored;
use rowlock_client::shared_attributes as shared;
use rowlock_client::types::{ShardId, VenueId};
use rowlock_proto::{EventId, OrganisationId, Slot, UserId};

use super::key::Holder;

macro_rules! names {
    ($($(#[$doc:meta])* $name:ident = $kind:expr;)+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub struct $name(stored::Holder);

        impl Holder for $name {
            const KIND: &str = $kind;

            fn stored(self) -> stored::Holder {
                self.0
            }
        }
    )+};
}

names! {
    /// A short name or a host name, which one organisation can claim.
    BrandName = "slug or host";
    /// The lock of an object that is being edited.
    EditLock = "edit-lock";
    /// The emails of an event, or those of a seller that name no event.
    EmailBacklog = "email-backlog";
    /// A friend whose address was deleted while they held a ticket.
    FormerFriend = "former-friend";
    /// A part of the index from an email address to the friends who have it.
    FriendIndex = "friends";
    /// The latest changes of a hall's seating plan, or a page of earlier ones.
    HallRecord = "hall";
    /// The link from a user of an OpenID Connect issuer to an account.
    IdentityLink = "oidc";
    /// The list of such links that an account has.
    IdentityList = "oidc-links";
    /// The quotas of one owner's API keys.
    KeyQuotas = "key-quotas";
    /// A charge whose order a restore may have lost.
    LostCharge = "lost-sale";
    LostSaleSearches = "lost-sale-searches";
    /// The progress of checking a shard's moved orders.
    MovesChecked = "moves-checked";
    /// The progress of one consumer's notifications in a shard.
    Notified = "notified";
    Payments = "payments";
    /// The backlogs of a range of shards, as the reconcilers with one consumer have counted them.
    ReconcilerBacklog = "reconciler-backlog";
    /// The terms that staff have agreed with one subscriber.
    RenewalRecord = "renewal";
    Restores = "restores";
    /// One time in the calendar of a run, which one date can claim.
    RunTimeClaim = "run-time";
    SeasonList = "seasons";
    SeasonRecord = shared::SEASON_KIND;
    /// The progress of giving the seasons of a shard's events their typed records.
    SeasonsMigrated = "seasons-migrated";
    /// The customer of an organiser's own shop who has joined a waitlist.
    ShopCustomer = "shop-customer";
    /// Such a shop's id of an order, which one booking can claim.
    ShopReference = "shop-reference";
}

fn hash(kind: &str, text: impl ToString) -> stored::Holder {
    stored::Holder::name(kind, &text.to_string())
}

/// Returns the first of a series of names whose slot belongs to `shard`.
fn hash_into(
    kind: &str,
    text: &str,
    shard: ShardId,
    shard_of: impl Fn(Slot) -> ShardId,
) -> stored::Holder {
    /// Even a shard with a single slot is found long before. One without slots has nothing to record.
    const TRIES_MAX: u32 = 1 << 20;

    let name = |number: u32| hash(kind, format!("{text} {number}"));
    let found = (0..TRIES_MAX).map(name).find(|holder| shard_of(holder.slot()) == shard);
    found.unwrap_or_else(|| name(0))
}

impl BrandName {
    pub fn slug(slug: &str) -> Self {
        Self(hash("slug", slug))
    }

    pub fn host(host: &str) -> Self {
        Self(hash("host", host))
    }
}

impl EditLock {
    /// `object` is an id as the API writes it.
    pub fn of(object: &str) -> Self {
        Self(hash(Self::KIND, object))
    }
}

impl FormerFriend {
    pub fn of(friend: UserId) -> Self {
        Self(hash(Self::KIND, friend))
    }
}

impl FriendIndex {
    /// Each part holds 64 friends.
    const PARTS: u128 = 16;

    /// Returns the part that lists this friend.
    pub fn of(address: &str, friend: UserId) -> Self {
        Self::part(address, friend.0 % Self::PARTS)
    }

    pub fn all_parts(address: &str) -> Vec<Self> {
        (0..Self::PARTS).map(|part| Self::part(address, part)).collect()
    }

    fn part(address: &str, part: u128) -> Self {
        Self(hash(Self::KIND, format!("{part} {address}")))
    }
}

impl HallRecord {
    /// Number of changes on each page of a hall's earlier ones.
    const PAGE_CHANGES: u32 = 64;

    pub fn of(hall: VenueId) -> Self {
        Self(hash(Self::KIND, hall))
    }

    /// Returns the page that has the change with this number, once that has left the hall's own record.
    pub fn earlier(hall: VenueId, number: u32) -> Self {
        Self(hash(Self::KIND, format!("{hall} {}", number / Self::PAGE_CHANGES)))
    }
}

impl IdentityLink {
    /// Returns the id of an issuer's user, whose `subject` includes the issuer.
    pub fn id_of(subject: &str) -> u128 {
        let stored::Holder::Name(hash) = hash(Self::KIND, subject) else {
            unreachable!("it is a name")
        };
        u128::from_be_bytes(hash)
    }

    pub const fn of(id: u128) -> Self {
        Self(stored::Holder::Name(id.to_be_bytes()))
    }
}

impl KeyQuotas {
    pub fn of_user(user: UserId) -> Self {
        Self(hash(Self::KIND, user))
    }

    pub fn of_organisation(organisation: OrganisationId) -> Self {
        Self(hash(Self::KIND, organisation))
    }
}

impl EmailBacklog {
    pub fn of(event_or_seller: u128) -> Self {
        Self(hash(Self::KIND, format!("{event_or_seller:x}")))
    }
}

impl IdentityList {
    pub fn of(user: UserId) -> Self {
        Self(hash(Self::KIND, user))
    }
}

impl LostCharge {
    pub fn of(payment: &str) -> Self {
        Self(hash(Self::KIND, payment))
    }
}

impl LostSaleSearches {
    pub fn of_cluster() -> Self {
        Self(hash(Self::KIND, ""))
    }
}

impl MovesChecked {
    pub fn of(shard: ShardId) -> Self {
        Self(hash(Self::KIND, shard.0))
    }
}

impl Notified {
    /// Returns a name that lies in `shard` itself.
    pub fn of(consumer: &str, shard: ShardId, shard_of: impl Fn(Slot) -> ShardId) -> Self {
        Self(hash_into(Self::KIND, &format!("{consumer} {}", shard.0), shard, shard_of))
    }
}

impl Payments {
    pub fn of_cluster() -> Self {
        Self(hash(Self::KIND, ""))
    }
}

impl ReconcilerBacklog {
    /// A holder has at most 64 keys.
    const SHARDS: u32 = 64;

    /// Returns the holder that has the backlog of `shard`.
    pub fn of(consumer: &str, shard: ShardId) -> Self {
        Self(hash(Self::KIND, format!("{consumer} {}", shard.0 / Self::SHARDS)))
    }

    pub fn all(consumer: &str, shard_count: u32) -> Vec<Self> {
        let parts = 0..shard_count.div_ceil(Self::SHARDS);
        parts.map(|part| Self::of(consumer, ShardId(part * Self::SHARDS))).collect()
    }
}

impl Restores {
    pub fn of_cluster() -> Self {
        Self(hash(Self::KIND, ""))
    }
}

impl RunTimeClaim {
    pub fn of(run: EventId, date_ms: u64) -> Self {
        Self(hash(Self::KIND, format!("{run} {date_ms}")))
    }
}

impl RenewalRecord {
    /// Each renewal is offered to a guest of its own, whose id is known before its bookings exist.
    pub fn of(guest: UserId) -> Self {
        Self(hash(Self::KIND, guest))
    }
}

impl SeasonList {
    pub fn of(organisation: Option<OrganisationId>) -> Self {
        Self(hash(Self::KIND, organisation.map(|id| id.to_string()).unwrap_or_default()))
    }
}

impl SeasonRecord {
    pub fn of(season: &str) -> Self {
        Self(shared::season_holder(season))
    }
}

impl SeasonsMigrated {
    /// Returns a name that lies in `shard` itself, so that a restore puts it back together with the shard's events.
    pub fn of(shard: ShardId, shard_of: impl Fn(Slot) -> ShardId) -> Self {
        Self(hash_into(Self::KIND, &shard.to_string(), shard, shard_of))
    }
}

impl ShopCustomer {
    pub fn of(user: UserId) -> Self {
        Self(hash(Self::KIND, user))
    }
}

impl ShopReference {
    pub fn of(organisation: OrganisationId, reference: &str) -> Self {
        Self(hash(Self::KIND, format!("{organisation}/{reference}")))
    }
}
