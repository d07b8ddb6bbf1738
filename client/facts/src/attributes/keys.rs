//! The table of all attributes that API servers and `rowctl` use. A row has these columns:
//!
//! ```text
//! CONSTANT: Key<Value> = (stored name, encoding), erasure, copying, restoring,
//!     golden value => "stored name=stored text";
//! CONSTANT: Family<Id, Value> = (prefix of the names, encoding of a name, encoding), erasure, copying, restoring,
//!     (golden id, golden value) => "stored name=stored text";
//! ```
//!
//! [`Erasure`], [`Copying`] and [`Restoring`] list the choices. Never edit the golden text of a released row: if its test
//! fails, the code has broken the format.

use rowlock_client::{attributes, shared_attributes as shared};
use rowlock_proto::{BookingId, BookingReference, EventId, OrganisationId, SeatMapHash, UserId};
use serde_json::{Map, Value};

use super::encoding::{
    CONCESSIONS_JSON, DATES_CHANGE_JSON, FOLLOWED, HALL_CHANGE, HEX, HEX_LIST, IDENTITY_JSON,
    JSON_OBJECT, MAP_HASH, NAME_CLAIM, OFF, ONE, PADDED_HEX, PAUSE_PREFIX, PAUSED_WEBHOOK_ID,
    REFUND_NUMBER, REFUND_REFUSAL, REFUSAL_PREFIX, RGB, RUN_CHANGE, SHARD_BACKLOG, TEXTS_JSON,
    TRUE, WEBHOOK_ID, WEBHOOK_PREFIX, list, plain,
};
use super::key::{Family, Key};
use super::names;
use super::row::{Copying, Erasure, Restoring, Row, table};
use super::values::{
    Concession, DatesChange, Followed, HallChange, Identity, NameClaim, RefundRefusal, RunChange,
    ShardBacklog,
};
#[cfg(test)]
use super::values::{RefusalKind, UnresolvedPayment};

/// Begins the id of every season.
pub const SEASON_ID_PREFIX: &str = shared::SEASON_ID_PREFIX;

table! {
    mod organisation for OrganisationId {
        /// Set if owners create API keys without their password.
        KEYS_WITHOUT_PASSWORD: Key<()> = ("api-keys.without-password", TRUE), Kept, NotCopied, Unchanged,
            () => "api-keys.without-password=true";
        ABOUT: Key<String> = ("brand.about", plain()), Kept, NotCopied, Unchanged,
            "Since 1904".into() => "brand.about=Since 1904";
        COLOUR: Key<[u8; 3]> = ("brand.colour", RGB), Kept, NotCopied, Unchanged,
            [0x7a, 0x1f, 0x3d] => "brand.colour=#7a1f3d";
        /// The short names that were replaced, the newest first.
        FORMER_SLUGS: Key<Vec<String>> = ("brand.former-slugs", list()), Kept, NotCopied, Reconciled,
            vec!["pier".into(), "dock".into()] => "brand.former-slugs=pier dock";
        HEADER_COLOUR: Key<[u8; 3]> = ("brand.header-colour", RGB), Kept, NotCopied, Unchanged,
            [0xff, 0, 0x0a] => "brand.header-colour=#ff000a";
        HOST: Key<String> = ("brand.host", plain()), Kept, NotCopied, Reconciled,
            "tickets.example.org".into() => "brand.host=tickets.example.org";
        /// The name of a stored picture.
        LOGO: Key<String> = ("brand.logo", plain()), Kept, NotCopied, Unchanged,
            "0123456789abcdef0123456789abcdef-64x32.png".into() => "brand.logo=0123456789abcdef0123456789abcdef-64x32.png";
        SLUG: Key<String> = ("brand.slug", plain()), Kept, NotCopied, Reconciled,
            "quay".into() => "brand.slug=quay";
        WEBSITE: Key<String> = ("brand.website", plain()), Kept, NotCopied, Unchanged,
            "https://example.org".into() => "brand.website=https://example.org";
        /// The shortest grace period of a cancellation, in seconds.
        MIN_GRACE: Key<u64> = ("cancellation.min-grace", plain()), Kept, NotCopied, Unchanged,
            900 => "cancellation.min-grace=900";
        /// The minimum before it was last lowered, and the time until which that still applies.
        FORMER_MIN_GRACE: Key<u64> = ("cancellation.former-min-grace", plain()), Kept, NotCopied, Unchanged,
            3_600 => "cancellation.former-min-grace=3600";
        FORMER_MIN_GRACE_UNTIL: Key<u64> = ("cancellation.former-until", plain()), Kept, NotCopied, Unchanged,
            1_500 => "cancellation.former-until=1500";
        /// Set if desk sales keep their codes when the email address changes.
        KEEP_CODES: Key<()> = ("desk.keep-codes", TRUE), Kept, NotCopied, Unchanged,
            () => "desk.keep-codes=true";
        ACCESSIBILITY: Key<String> = ("legal.accessibility", plain()), Kept, NotCopied, Unchanged,
            "No steps".into() => "legal.accessibility=No steps";
        PRIVACY: Key<String> = ("legal.privacy", plain()), Kept, NotCopied, Unchanged,
            "Two\nlines".into() => "legal.privacy=Two\nlines";
        /// The number of messages that each webhook wants at once, if that is more than one.
        WEBHOOK_CONCURRENCY: Family<u128, u8> = (WEBHOOK_PREFIX, WEBHOOK_ID, plain()), Kept, NotCopied, Unchanged,
            (0xab, 16) => "webhook-concurrency.000000000000000000000000000000ab=16";
        /// The time before which each webhook has asked not to be called, in milliseconds since 1970.
        WEBHOOK_PAUSED_UNTIL: Family<u128, u64> = (PAUSE_PREFIX, PAUSED_WEBHOOK_ID, plain()), Kept, NotCopied, Unchanged,
            (0xab, 1_500) => "webhook-paused-until.000000000000000000000000000000ab=1500";
    }

    mod event for EventId {
        /// The map whose labels the ticket holders know. The client crate sets it before the first change of the plan.
        ANNOUNCED_MAP: Key<SeatMapHash> = (shared::ANNOUNCED_MAP, MAP_HASH), Kept, NotCopied, Unchanged,
            SeatMapHash([0x0a; 32]) => &format!("announced-map={}", "0a".repeat(32));
        /// The changes of the hall's plan that the event has followed.
        HALL_FOLLOWED: Key<Followed> = ("hall-followed", FOLLOWED), Kept, NotCopied, Unchanged,
            Followed { count: 3, map: SeatMapHash([0x0a; 32]), last: Some(SeatMapHash([0x0b; 32])) }
                => &format!("hall-followed=3 {} {}", "0a".repeat(32), "0b".repeat(32));
        /// The channel that sells online after the event has begun.
        LATE_SALE_CHANNEL: Key<String> = ("late-sale.channel", plain()), Kept, NotCopied, Unchanged,
            "Late sale 0A1B2C3D".into() => "late-sale.channel=Late sale 0A1B2C3D";
        /// The access code of that channel.
        LATE_SALE_CODE: Key<String> = ("late-sale.code", plain()), Kept, NotCopied, Unchanged,
            "late-sale-0a1b2c3d".into() => "late-sale.code=late-sale-0a1b2c3d";
        /// The map that the event had before its seats were first renamed without those of its hall.
        RENAMED_FROM: Key<SeatMapHash> = ("renamed-from", MAP_HASH), Kept, NotCopied, Unchanged,
            SeatMapHash([0x0a; 32]) => &format!("renamed-from={}", "0a".repeat(32));
        /// A hash of the last change of plan that `rowctl` has begun for this event alone, and of the map that it leads to.
        PLAN_CHANGE: Key<u64> = ("plan-change", plain()), Kept, NotCopied, Unchanged,
            7 => "plan-change=7";
        LAST_RUN_CHANGE: Key<RunChange> = ("run-change", RUN_CHANGE), Kept, NotCopied, Unchanged,
            RunChange { begun_ms: 1_500, source: EventId(7), next: EventId(8) }
                => "run-change=1500 evt-00000000000000000000000007 evt-00000000000000000000000008";
        /// The event's run, which has the id of the event that was copied first.
        RUN: Key<EventId> = (shared::RUN, plain()), Kept, NotCopied, Reconciled,
            EventId(7) => "run=evt-00000000000000000000000007";
        /// The time that was last claimed for this date of a run. The core refuses to move it to any other.
        RUN_CLAIMED_TIME: Key<u64> = (shared::RUN_CLAIMED_TIME, plain()), Kept, NotCopied, Unchanged,
            1_500 => "run.claimed-time=1500";
        /// Set if only the organiser's own shop sells the event online. The client crate sets it too.
        SOLD_BY_API: Key<()> = (attributes::SOLD_BY_API, TRUE), Kept, WithDetails, Unchanged,
            () => "sold-by-api=true";
        /// The name of each season that has this date, by the season's id. The client crate reads the ids too.
        SEASONS: Family<String, String> = (SEASON_ID_PREFIX, plain(), plain()), Kept, NotCopied, Unchanged,
            ("ssn-0a1b".into(), "Sundays".into()) => "ssn-0a1b=Sundays";
        TRANSFERS_OFF: Key<()> = (shared::TRANSFERS_OFF, OFF), Kept, WithTransfers, Unchanged,
            () => "transfers=off";
    }

    mod booking for BookingId {
        /// The latest refund or exchange of the purchase's remaining dates that has come to this date.
        DATES_CHANGE: Key<DatesChange> = ("dates-change", DATES_CHANGE_JSON), Kept, NotCopied, Reconciled,
            DatesChange { key: 7, dates: vec![1, 2], ..DatesChange::default() } => concat!(
                r#"dates-change={"key":7,"by":0,"decided_ms":0,"kind":"Amount","named":0,"#,
                r#""given":[],"dates":[1,2],"is_skipped":false}"#,
            );
        /// The tag of the purchase's language. Most bookings lack it, since they have their organisation's.
        LANGUAGE: Key<String> = ("language", plain()), Kept, NotCopied, Unchanged,
            "de".into() => "language=de";
        /// The number of the last attempt that an API server began at PayPal.
        OWN_ATTEMPT: Key<u32> = ("own-attempt", plain()), Kept, NotCopied, Unchanged,
            12 => "own-attempt=12";
        /// The payment provider's last refusal of each refund, by the refund's number.
        REFUND_REFUSALS: Family<u32, RefundRefusal> = (REFUSAL_PREFIX, REFUND_NUMBER, REFUND_REFUSAL), Kept, NotCopied, Unchanged,
            (2, RefundRefusal { at_ms: 1_500, kind: RefusalKind::Temporary, reason: "charge_disputed".into() })
                => "refusal.2=1500 temporary charge_disputed";
        /// An own shop's id of its customer.
        CUSTOMER: Key<String> = ("shop.customer", plain()), Kept, NotCopied, Unchanged,
            "c-17".into() => "shop.customer=c-17";
        METADATA: Key<Map<String, Value>> = ("shop.metadata", JSON_OBJECT), Kept, NotCopied, Unchanged,
            Map::from_iter([("cart".into(), 5.into())]) => r#"shop.metadata={"cart":5}"#;
        /// An own shop's id of the order.
        REFERENCE: Key<String> = ("shop.reference", plain()), Kept, NotCopied, Reconciled,
            "o-42".into() => "shop.reference=o-42";
        /// The area of each standing place of a subscription.
        SUBSCRIPTION_AREAS: Key<Vec<u32>> = ("subscription.areas", list()), Kept, NotCopied, Unchanged,
            vec![0, 0] => "subscription.areas=0 0";
        /// Set in the root of a season ticket once staff have changed its subscription: the date whose plan numbers the
        /// seats and areas. With neither, the subscription has ended.
        SUBSCRIPTION_DATE: Key<EventId> = ("subscription.date", plain()), Kept, NotCopied, Unchanged,
            EventId(7) => "subscription.date=evt-00000000000000000000000007";
        /// The time of the latest change of the remaining dates that the subscription has followed, or that staff have overruled.
        SUBSCRIPTION_FOLLOWED: Key<u64> = ("subscription.followed", plain()), Kept, NotCopied, Updated,
            1_500 => "subscription.followed=1500";
        SUBSCRIPTION_SEATS: Key<Vec<u32>> = ("subscription.seats", list()), Kept, NotCopied, Unchanged,
            vec![4, 5] => "subscription.seats=4 5";
        /// The concession of each of those places, seats first. Missing if all have the full price.
        SUBSCRIPTION_TYPES: Key<Vec<String>> = ("subscription.types", TEXTS_JSON), Kept, NotCopied, Unchanged,
            vec![String::new(), "Child".into()] => r#"subscription.types=["","Child"]"#;
    }

    mod brand_name for names::BrandName {
        CLAIM: Key<NameClaim> = ("claim", NAME_CLAIM), Kept, NotCopied, Reconciled,
            NameClaim { organisation: OrganisationId(7), since_ms: 1_500 } => "claim=org-00000000000000000000000007 1500";
    }

    mod edit_lock for names::EditLock {
        /// A random number of the request that has the lock.
        OWNER: Key<u128> = ("owner", HEX), Kept, NotCopied, Unchanged,
            0xab => "owner=ab";
        /// The time from which another request may take the lock.
        UNTIL: Key<u64> = ("until", plain()), Kept, NotCopied, Unchanged,
            1_500 => "until=1500";
    }

    mod email_backlog for names::EmailBacklog {
        /// A time on the last day on which an email had to wait for the budget.
        DELAYED: Key<u64> = ("delayed", plain()), Kept, NotCopied, Unchanged,
            1_500 => "delayed=1500";
        /// A time on the last day on which an email was dropped.
        DROPPED: Key<u64> = ("dropped", plain()), Kept, NotCopied, Unchanged,
            1_500 => "dropped=1500";
    }

    mod former_friend for names::FormerFriend {
        /// The user who sent the ticket, and can take it back.
        SENDER: Key<UserId> = ("sender", plain()), Kept, NotCopied, Unchanged,
            UserId(7) => "sender=usr-00000000000000000000000007";
    }

    mod friend_index for names::FriendIndex {
        FRIENDS: Family<UserId, ()> = ("", plain(), ONE), WithUser, NotCopied, Unchanged,
            (UserId(7), ()) => "usr-00000000000000000000000007=1";
    }

    mod hall for names::HallRecord {
        /// The latest changes of the hall's plan, by their numbers.
        CHANGES: Family<u32, HallChange> = ("", plain(), HALL_CHANGE), Kept, NotCopied, Unchanged,
            (12, HallChange {
                at_ms: 1_500,
                request: rowlock_proto::RequestKey(7),
                before: SeatMapHash([0x0a; 32]),
                after: SeatMapHash([0x0b; 32]),
            }) => &format!("12=1500 7 {} {}", "0a".repeat(32), "0b".repeat(32));
    }

    mod identity_link for names::IdentityLink {
        /// Set if the link was made on an address that the issuer had not verified.
        UNVERIFIED: Key<()> = ("unverified", ONE), WithUser, NotCopied, Unchanged,
            () => "unverified=1";
        USER: Key<UserId> = ("user", plain()), WithUser, NotCopied, Unchanged,
            UserId(7) => "user=usr-00000000000000000000000007";
    }

    mod identity_list for names::IdentityList {
        IDENTITIES: Family<u128, Identity> = ("", PADDED_HEX, IDENTITY_JSON), WithUser, NotCopied, Unchanged,
            (0xab, Identity { subject: Some("ann".into()), linked_ms: Some(1_500), ..Identity::default() }) => concat!(
                "000000000000000000000000000000ab=",
                r#"{"issuer":null,"subject":"ann","email":null,"linked_ms":1500,"passwords":0,"is_removed":false}"#,
            );
    }

    mod key_quotas for names::KeyQuotas {
        /// The quota of each API key that has its own, in the syntax of the rate limits' settings.
        QUOTAS: Family<u128, String> = ("", PADDED_HEX, plain()), Kept, NotCopied, Unchanged,
            (0xab, "5000/1m".into()) => "000000000000000000000000000000ab=5000/1m";
    }

    mod lost_charge for names::LostCharge {
        /// The event that the provider has stored with the charge.
        PAID_EVENT: Key<EventId> = ("event", plain()), Kept, NotCopied, Unchanged,
            EventId(7) => "event=evt-00000000000000000000000007";
        /// The order that the lost one was moved to.
        MOVED_TO: Key<BookingReference> = ("moved-to", plain()), Kept, NotCopied, Updated,
            "BKG-0123456789AB".parse().unwrap() => "moved-to=BKG-0123456789AB";
    }

    mod lost_sale_searches for names::LostSaleSearches {
        /// The time at which the last search began to read the provider's payments.
        SEARCHED: Key<u64> = ("searched-ms", plain()), Kept, NotCopied, Unchanged,
            1_500 => "searched-ms=1500";
    }

    mod moves_checked for names::MovesChecked {
        /// The number of restores that the shard had when it was last checked.
        RESTORES: Key<u64> = ("restores", plain()), Kept, NotCopied, Updated,
            12 => "restores=12";
        /// The name of the last search for which the shard was checked.
        SEARCH: Key<String> = ("search", plain()), Kept, NotCopied, Unchanged,
            "1500-2500".into() => "search=1500-2500";
    }

    mod notified for names::Notified {
        /// The revision up to which waitlist offers and paid refunds are announced.
        AUTOMATIC: Key<u64> = ("automatic", plain()), Kept, NotCopied, Unchanged,
            1_500 => "automatic=1500";
        /// The revision up to which mass mailings are sent.
        MASS: Key<u64> = ("mass", plain()), Kept, NotCopied, Unchanged,
            1_500 => "mass=1500";
        /// The number of the last booking that has heard of the last new date. It is absent once all have.
        NEW_DATE_AFTER: Key<u32> = ("new-date.after", plain()), Kept, NotCopied, Unchanged,
            256 => "new-date.after=256";
        /// The revision of the last new date whose mailing has begun.
        NEW_DATE_REVISION: Key<u64> = ("new-date.revision", plain()), Kept, NotCopied, Unchanged,
            1_500 => "new-date.revision=1500";
        /// The revision up to which tickets and other personal notifications are sent.
        PERSONAL: Key<u64> = ("personal", plain()), Kept, NotCopied, Unchanged,
            1_500 => "personal=1500";
    }

    mod payments for names::Payments {
        /// The time since which all servers set [`booking::OWN_ATTEMPT`].
        MARKED_SINCE: Key<u64> = ("marked-since-ms", plain()), Kept, NotCopied, Unchanged,
            1_500 => "marked-since-ms=1500";
    }

    mod reconciler_backlog for names::ReconcilerBacklog {
        /// The backlog of each shard that has one, by the shard's number.
        SHARDS: Family<u32, ShardBacklog> = ("", plain(), SHARD_BACKLOG), Kept, NotCopied, Updated,
            (12, ShardBacklog {
                refunds_owed: 3,
                payments_unresolved: 2,
                oldest_unresolved: Some(UnresolvedPayment { booking: BookingId(7), attempt: 1, noticed_ms: 1_500 }),
            }) => "12=3 2 bkg-00000000000000000000000007 1 1500";
    }

    mod renewal for names::RenewalRecord {
        /// The time for which the latest automatic email was due: the reminder, or the news of the lapse. Until then,
        /// it is 1 once the offer's email is written, and 0 if the renewal was withdrawn before that.
        NOTIFIED: Key<u64> = ("notified", plain()), Kept, NotCopied, Unchanged,
            1_500 => "notified=1500";
        /// The price of all dates in minor units, by category, if staff have given the renewal its own.
        PRICES: Key<Vec<u64>> = ("prices", list()), Kept, NotCopied, Unchanged,
            vec![18_000, 0, 9_000] => "prices=18000 0 9000";
        /// The season's concessions at the time when the renewal got its own price.
        CONCESSIONS: Key<Vec<Concession>> = ("concessions", CONCESSIONS_JSON), Kept, NotCopied, Unchanged,
            vec![Concession { name: "Child".into(), prices: vec![900] }] => r#"concessions=[{"name":"Child","prices":[900]}]"#;
        /// Three numbers for each substitute: the date's position in the season, the subscriber's seat, and the substitute.
        SUBSTITUTES: Key<Vec<u32>> = ("substitutes", list()), Kept, NotCopied, Unchanged,
            vec![2, 0, 14] => "substitutes=2 0 14";
        /// The subscriber's `reference` in the list that was offered.
        REFERENCE: Key<String> = ("reference", plain()), WithBuyer, NotCopied, Unchanged,
            "c-17".into() => "reference=c-17";
        /// The renewal was declined or withdrawn. A cancellation releases its holds too, so they can't always tell.
        DECLINED: Key<()> = ("declined", TRUE), Kept, NotCopied, Unchanged,
            () => "declined=true";
        /// Staff have ended the renewal.
        WITHDRAWN: Key<()> = ("withdrawn", TRUE), Kept, NotCopied, Unchanged,
            () => "withdrawn=true";
        /// The date on which it is offered again, since the date of its lead was cancelled.
        NEXT_DATE: Key<EventId> = ("next-date", plain()), Kept, NotCopied, Unchanged,
            EventId(7) => "next-date=evt-00000000000000000000000007";
    }

    mod restores for names::Restores {
        /// The time at which API servers first saw each restore, by its number.
        FIRST_SEEN: Family<u64, u64> = ("", plain(), plain()), Kept, NotCopied, Updated,
            (12, 1_500) => "12=1500";
    }

    mod run_time_claim for names::RunTimeClaim {
        /// Differs for each claim, so that a comparison notices every replacement.
        ATTEMPT: Key<u128> = ("attempt", HEX), Kept, NotCopied, Unchanged,
            0xab => "attempt=ab";
        EVENT: Key<EventId> = ("event", plain()), Kept, NotCopied, Unchanged,
            EventId(7) => "event=evt-00000000000000000000000007";
        PENDING_UNTIL: Key<u64> = ("pending-until", plain()), Kept, NotCopied, Unchanged,
            1_500 => "pending-until=1500";
    }

    mod season for names::SeasonRecord {
        /// The number of areas in the plan that all dates had.
        AREAS: Key<u32> = ("areas", plain()), Kept, NotCopied, Unchanged,
            0 => "areas=0";
        /// The ticket types that have prices of their own.
        CONCESSIONS: Key<Vec<Concession>> = ("concessions", CONCESSIONS_JSON), Kept, NotCopied, Unchanged,
            vec![Concession { name: "Child".into(), prices: vec![900] }] => r#"concessions=[{"name":"Child","prices":[900]}]"#;
        DATES: Key<Vec<EventId>> = ("dates", list()), Kept, NotCopied, Unchanged,
            vec![EventId(7), EventId(2)] => "dates=evt-00000000000000000000000007 evt-00000000000000000000000002";
        /// The time until which seats are kept for subscribers, or 0.
        KEPT_UNTIL: Key<u64> = ("kept-until", plain()), Kept, NotCopied, Unchanged,
            1_500 => "kept-until=1500";
        NAME: Key<String> = ("name", plain()), Kept, NotCopied, Unchanged,
            "Sundays".into() => "name=Sundays";
        /// The start of the online sale, or 0.
        OPENS: Key<u64> = ("opens", plain()), Kept, NotCopied, Unchanged,
            1_500 => "opens=1500";
        PAUSED: Key<()> = ("paused", TRUE), Kept, NotCopied, Unchanged,
            () => "paused=true";
        /// The price of all dates in minor units, by category.
        PRICES: Key<Vec<u64>> = ("prices", list()), Kept, NotCopied, Unchanged,
            vec![18_000, 0, 9_000] => "prices=18000 0 9000";
        /// The number of days before a renewal's deadline at which its subscriber is reminded.
        REMIND_DAYS: Key<u32> = ("remind-days", plain()), Kept, NotCopied, Unchanged,
            3 => "remind-days=3";
        /// The latest deadline of the renewals.
        RENEW_UNTIL: Key<u64> = ("renew-until", plain()), Kept, NotCopied, Unchanged,
            1_500 => "renew-until=1500";
        /// The date that holds the renewals.
        RENEWAL_DATE: Key<EventId> = ("renewal-date", plain()), Kept, NotCopied, Unchanged,
            EventId(7) => "renewal-date=evt-00000000000000000000000007";
        /// The organiser's words in the offer of a renewal.
        RENEWAL_MESSAGE: Key<String> = ("renewal-message", plain()), Kept, NotCopied, Unchanged,
            "Welcome back".into() => "renewal-message=Welcome back";
        /// All automatic emails about renewals that were due until this time are queued.
        RENEWALS_NOTIFIED: Key<u64> = ("renewals-notified", plain()), Kept, NotCopied, Unchanged,
            1_500 => "renewals-notified=1500";
        /// The id of the request that created the season.
        REQUEST: Key<u128> = ("request", plain()), Kept, NotCopied, Unchanged,
            171 => "request=171";
        /// The number of seats in the plan that all dates had.
        SEATS: Key<u32> = ("seats", plain()), Kept, NotCopied, Unchanged,
            480 => "seats=480";
    }

    mod season_list for names::SeasonList {
        /// The time of the last date of each of an organisation's seasons, by the season's id.
        LAST_DATES: Family<String, u64> = (SEASON_ID_PREFIX, plain(), plain()), Kept, NotCopied, Unchanged,
            ("ssn-0a1b".into(), 1_500) => "ssn-0a1b=1500";
    }

    mod seasons_migrated for names::SeasonsMigrated {
        /// The number of restores that the shard had when all its seasons were found to have their records.
        RESTORES: Key<u64> = ("restores", plain()), Kept, NotCopied, Updated,
            12 => "restores=12";
    }

    mod shop_customer for names::ShopCustomer {
        /// The shop's id of the customer.
        ID: Key<String> = ("shop.customer", plain()), Kept, NotCopied, Unchanged,
            "c-17".into() => "shop.customer=c-17";
    }

    mod shop_reference for names::ShopReference {
        BOOKING: Key<BookingId> = ("booking", plain()), Kept, NotCopied, Reconciled,
            BookingId(7) => "booking=bkg-00000000000000000000000007";
        /// The orders for other dates that share the reference with `BOOKING`, the oldest first.
        OTHER_DATES: Key<Vec<BookingId>> = ("other-dates", list()), Kept, NotCopied, Reconciled,
            vec![BookingId(7), BookingId(2)] => "other-dates=bkg-00000000000000000000000007 bkg-00000000000000000000000002";
        /// The keys of the latest requests that have claimed the reference, the newest first.
        REQUESTS: Key<Vec<u128>> = ("requests", HEX_LIST), Kept, NotCopied, Unchanged,
            vec![0xab, 0x10] => "requests=ab 10";
    }
}
