use std::path::Path;

use rowlock_proto::{BookingId, BookingState, EventId, RequestKey, UserId};
use rowlock_types::{ChangeKind, CommandCode, SeatsReturned};

use self::goldens_file::{LINES, hex, unhex};
use super::*;

// The same samples pin the stored bytes of changes.
#[path = "../../../../raft-store/core/tests/it/goldens/every_change.rs"]
mod every_change;
#[path = "../../../../raft-store/core/tests/it/goldens/file.rs"]
pub(crate) mod goldens_file;
#[path = "../../../../raft-store/core/tests/it/goldens/samples.rs"]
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
    hex(&change_bytes(&change))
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
    let entry = |(name, change)| (name, hex(&change_bytes(&change)));
    let entries: Vec<_> = every_change::changes().into_iter().map(entry).collect();
    goldens_file::check(Path::new("tests/goldens/wire-changes.txt"), &LINES, &entries);
    // Readers of the feed decode a change and hash it encoded again.
    for (name, bytes) in entries {
        let decoded = v1::Change::decode(&unhex(&bytes)[..]).expect(&name);
        assert_eq!(hex(&decoded.encode_to_vec()), bytes, "{name}");
    }
}
