//! Tests of `src/base/change_bytes.rs`.

use std::path::Path;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use prost::Message as _;
use rowlock_node::base::change_bytes::change_bytes;
use rowlock_proto::wire::IntoWire as _;
use rowlock_proto::{BookingId, BookingState, EventId, RequestKey, UserId, v1};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_types::{Change, ChangeKind, CommandCode, SeatsReturned};

use self::goldens_file::{LINES, hex, unhex};

// The same samples pin the stored bytes of changes.
#[path = "../../../../../../raft-store/core/tests/it/goldens/every_change.rs"]
mod every_change;
#[path = "../../../../../../raft-store/core/tests/it/goldens/file.rs"]
pub(crate) mod goldens_file;
#[path = "../../../../../../raft-store/core/tests/it/goldens/samples.rs"]
mod samples;

fn bytes_of(kind: ChangeKind) -> String {
    let change = Change {
        revision: 70_000,
        index: 300,
        time_ms: 1_800_000_000_000,
        principal: UserId(0xaa),
        command: CommandCode(1),
        key: RequestKey(0xbb),
        kind,
    };
    hex(&ChangeBytes(change_bytes).of(&change))
}

const HEAD: &str = "08f0a20410ac021880a0f1c2b1342210000000000000000000000000000000aa\
    2a0a686f6c642d73656174733210000000000000000000000000000000bb";

/// Audit chains are made of these bytes: they never change.
#[test]
fn the_bytes_of_a_change_on_the_wire_are_what_they_were() {
    let (event, booking) = (EventId(1), BookingId(2));
    let ids = "0a1000000000000000000000000000000001121000000000000000000000000000000002";
    let held = bytes_of(ChangeKind::SeatsHeld {
        event,
        booking,
        user: UserId(3),
        seats: vec![1, 300],
        expires_ms: 5,
    });
    let user = "1a1000000000000000000000000000000003";
    assert_eq!(held, format!("{HEAD}5a3d{ids}{user}220301ac022805"));
    let hold = SeatsReturned { event, booking, seats: vec![7], state: BookingState::Expired };
    let expired = bytes_of(ChangeKind::HoldsExpired { holds: vec![hold] });
    assert_eq!(expired, format!("{HEAD}aa012b0a29{ids}1a01072005"));
}

/// Stored audit chains hash these bytes, so even an added field with a value would break them.
#[test]
fn every_change_encodes_to_its_golden_wire_bytes() {
    let entry = |(name, change)| (name, hex(&ChangeBytes(change_bytes).of(&change)));
    let entries: Vec<_> = every_change::changes().into_iter().map(entry).collect();
    goldens_file::check(Path::new("../tests/goldens/wire-changes.txt"), &LINES, &entries);
    // Readers of the feed decode a change and hash it encoded again.
    for (name, bytes) in entries {
        let decoded = v1::Change::decode(&unhex(&bytes)[..]).expect(&name);
        assert_eq!(hex(&decoded.encode_to_vec()), bytes, "{name}");
    }
}

/// Numbers of every encoded length, and 0, which is left out.
pub(crate) fn number() -> impl Strategy<Value = u64> {
    prop_oneof![1 => Just(0), 4 => (any::<u64>(), 0..64_u32).prop_map(|(bits, shift)| bits >> shift)]
}

pub(crate) fn small_number() -> impl Strategy<Value = u32> {
    prop_oneof![1 => Just(0), 4 => (any::<u32>(), 0..32_u32).prop_map(|(bits, shift)| bits >> shift)]
}

pub(crate) fn id() -> impl Strategy<Value = u128> {
    prop_oneof![1 => Just(0), 4 => any::<u128>()]
}

pub(crate) fn returned() -> impl Strategy<Value = SeatsReturned> {
    use BookingState::*;
    let states = vec![Held, Paying, Confirmed, Released, Expired, RefundDue, Refunded, Capturing];
    let seats = prop_oneof![vec(small_number(), 0..3), vec(small_number(), 0..70)];
    (id(), id(), seats, select(states)).prop_map(|(event, booking, seats, state)| SeatsReturned {
        event: EventId(event),
        booking: BookingId(booking),
        seats,
        state,
    })
}

#[track_caller]
fn assert_same_as_prost(change: &Change) {
    let message: v1::Change = change.clone().into_wire();
    let mut out = vec![0xff];
    let length = change_bytes(change, &mut out);
    assert_eq!(length, message.encoded_len(), "{change:?}");
    let batch = v1::WatchBatch { changes: vec![message], ..v1::WatchBatch::default() };
    assert_eq!(out, [vec![0xff], batch.encode_to_vec()].concat(), "{change:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn directly_written_change_has_the_bytes_of_the_prost_message(
        (revision, index, time_ms, amount) in (number(), number(), number(), number()),
        (user, key, command, attempt) in (id(), id(), 0..40_u16, small_number()),
        (hold, holds) in (returned(), vec(returned(), 0..4)),
        areas in vec((prop_oneof![Just(0), any::<u16>()], small_number()), 0..4),
        intent in prop_oneof![Just(String::new()), ".{1,140}"],
    ) {
        let (SeatsReturned { event, booking, seats, state }, user) = (hold.clone(), UserId(user));
        let (command, key) = (CommandCode(command), RequestKey(key));
        for kind in [
            ChangeKind::SeatsHeld { event, booking, user, seats: seats.clone(), expires_ms: amount },
            ChangeKind::SeatsReturned(hold),
            ChangeKind::PaymentStarted { booking, attempt, amount },
            ChangeKind::SeatsSold { event, booking, user, seats, amount, intent: intent.clone() },
            ChangeKind::IntentAttached { booking, attempt, intent: intent.clone() },
            ChangeKind::HoldsExpired { holds },
            ChangeKind::PlacesChanged { event, booking, areas, state },
            ChangeKind::PaymentFailed { booking, attempt, reason: intent },
        ] {
            let change = Change { revision, index, time_ms, principal: user, command, key, kind };
            assert_same_as_prost(&change);
        }
    }
}

#[test]
fn length_at_the_limit_of_a_varint_has_the_bytes_of_the_prost_message() {
    let (_, sample) = every_change::changes().into_iter().next().unwrap();
    for length in (0..140).chain(16_250..16_400) {
        let (event, booking, state) = (EventId(1), BookingId(2), BookingState::Released);
        let seats = vec![1; length];
        let kind = ChangeKind::SeatsReturned(SeatsReturned { event, booking, seats, state });
        assert_same_as_prost(&Change { kind, ..sample.clone() });
    }
}
