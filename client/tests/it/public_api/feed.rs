//! Consumers of the change feed, their messages, and audit chains.

use super::*;

structs! {
    audit::BookingAsOf: [Data] {
        user: Option<UserId>, state: BookingState, seats: BTreeSet<u32>, areas: BTreeMap<u32, u32>,
        tickets: BTreeMap<u32, audit::TicketAsOf>, refunds: BTreeMap<u32, audit::RefundAsOf>,
    }
    audit::EventAsOf: [Data, Default] {
        revision: u64, time_ms: u64, state: Option<EventState>,
        bookings: BTreeMap<BookingId, audit::BookingAsOf>, blocked: BTreeSet<u32>,
        blocked_places: BTreeMap<(u32, String), u32>, kept: BTreeMap<u32, String>,
    }
    audit::RefundAsOf: [Data, Copy] { amount: u64, paid: bool }
    audit::TicketAsOf: [Data, Default] { holder: Option<UserId>, door: Option<String>, void: bool }
    audit::AuditHead: [Data, Copy, Default] { head: [u8; 32], changes: u64, revision: u64 }
    consume::Consumer: [Data] { name: String, holder: String, lease: Duration }
    consumers::Consumer: [Data] {
        name: String, position: u64, moved_ms: u64, lease: Option<consumers::Lease>,
    }
    consumers::Lease: [Data] { number: u64, holder: String, until_ms: u64 }
    messages::Message: [Plain, Clone, PartialEq] {
        kind: &'static str, about: messages::About, data: serde_json::Value,
    }
}

enums! {
    audit::AsOfError: [
        Debug, Display, From<Error>, From<std::io::Error>, Send, Sync, Unpin, std::error::Error,
    ] {
        Compacted { oldest: u64 },
        Ahead { newest: u64 },
        Kind(u64),
        Kept(std::io::Error),
        Feed(WatchError),
        Cluster(Error),
    }
    audit::SeatAsOf: [Data, Copy] {
        Held(BookingId),
        Sold(BookingId),
        Blocked,
        Kept,
    }
    audit::Until: [Data, Copy] {
        Revision(u64),
        Time(u64),
    }
    audit::Unverifiable: [Data, Display, std::error::Error] {
        Kind(u64),
        Gap { after: u64, found: u64 },
        Encoded(u64),
    }
    messages::About: [Data, Copy] {
        Event(EventId),
        Booking(BookingId),
        Exchange(BookingId),
    }
}

implements! {
    audit::Chain: [Data];
    messages::Reader: [Debug, Send, Sync, Unpin];
}

functions! { audit::EventAsOf:
    fn take(it: &mut audit::EventAsOf, event: EventId, kind: &ChangeKind);
    fn seats(it: &audit::EventAsOf) -> BTreeMap<u32, audit::SeatAsOf>;
}

functions! { audit::Chain:
    const from(event: EventId, event_no: u32, head: audit::AuditHead) -> audit::Chain;
    const head(it: &audit::Chain) -> audit::AuditHead;
    fn take(it: &mut audit::Chain, change: &Change) -> Result<bool, audit::Unverifiable>;
}

functions! { messages:
    fn id(shard: u32, revision: u64, nth: usize) -> String;
    fn time(ms: u64) -> String;
    fn all(change: &Change) -> Vec<messages::Message>;
    fn of_sale(change: &Change) -> Option<messages::Message>;
}

functions! { messages::Reader:
    const new(client: Client) -> messages::Reader;
    async event_of(
        it: &mut messages::Reader, change: &Change, about: messages::About,
    ) -> Result<Option<EventId>, Error>;
    async data(
        it: &messages::Reader, change: &Change, message: messages::Message, event: EventId,
    ) -> Result<Option<serde_json::Value>, Error>;
}

implements! {
    restores::ReceiptNumber: [Data, Copy, Display];
    restores::Restores: [Data, Default];
}

public_fields! {
    restores::ReceiptNumber { place: u32, series: u64, year: u32, number: u32 }
    restores::Restores { backup_revisions: Vec<u64>, head: Option<audit::AuditHead> }
}

functions! { restores::Restores:
    fn is_lost(it: &restores::Restores, revision: u64) -> bool;
    fn continues_after(it: &restores::Restores, revision: u64) -> u64;
}
