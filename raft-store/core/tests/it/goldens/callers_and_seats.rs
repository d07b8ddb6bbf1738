//! Batches in which a command names its caller, or names sold places by their seats. Both have a newer layout.

use rowlock_core::codec;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::money::ReturnOrder;
use rowlock_types::{Batch, Command, CommandKind, MoneyCommand, RefundOrder, SYSTEM};

use super::file::{hex, unhex};

const BYTES: &str = concat!(
    "02fb1027",
    "02",
    "0000000000000000000000000000000700000000000000000000000000000001",
    "01000000000000000000000000000000b0",
    "0000000000000000000000000000000000000000000000000000000000000002",
    "01000000000000000000000000000000b0",
    "0101000000000000000000000000000000aa",
);

fn batch() -> Batch {
    let kind = CommandKind::ReleaseHold { booking: BookingId(0xb0) };
    let own = Command { principal: UserId(7), by: None, key: RequestKey(1), kind: kind.clone() };
    let by = Some(UserId(0xaa));
    let named = Command { principal: SYSTEM, by, key: RequestKey(2), kind };
    Batch { stamp_ms: 10_000, commands: vec![own, named] }
}

#[test]
fn callers_are_appended_after_the_commands() {
    let batch = batch();
    let bytes = codec::encode_batch(batch.stamp_ms, batch.commands.iter());
    assert_eq!(hex(&bytes), BYTES);
    assert_eq!(codec::decode_batch(&bytes).unwrap(), batch);
}

#[test]
fn batch_with_invalid_list_of_callers_is_refused() {
    let bytes = unhex(BYTES);
    let behind = bytes.len() - 18;
    for end in 1..bytes.len() {
        codec::decode_batch(&bytes[..end]).expect_err("cut short");
    }
    let mut longer = bytes.clone();
    longer.push(0);
    let mut nobody = bytes[..behind].to_vec();
    nobody.push(0);
    let mut nowhere = bytes.clone();
    nowhere[behind + 1] = 2;
    let mut twice = bytes;
    twice[behind] = 2;
    twice.extend_from_within(behind + 1..);
    for wrong in [longer, nobody, nowhere, twice] {
        codec::decode_batch(&wrong).expect_err("no batch is written so");
    }
}

const BY_SEAT: &str = concat!(
    "01fb1027",
    "02",
    "0000000000000000000000000000000000000000000000000000000000000001",
    "28000000000000000000000000000000b0",
    "01010205fb2c0103696c6c01",
    "0000000000000000000000000000000700000000000000000000000000000002",
    "1d06000000000000000000000000000000b0",
    "00010600",
);

#[test]
fn refund_of_named_seats_has_its_own_tag() {
    let booking = BookingId(0xb0);
    let (places, seats) = (vec![1], vec![5, 300]);
    let refund = Box::new(RefundOrder { places, seats, reason: "ill".to_owned(), block: true });
    let refund = CommandKind::RefundPlaces { booking, refund };
    let order = Box::new(ReturnOrder { seats: vec![6], ..ReturnOrder::default() });
    let back = CommandKind::Money(MoneyCommand::ReturnPlaces { booking, order });
    let commands = vec![
        Command { principal: SYSTEM, by: None, key: RequestKey(1), kind: refund },
        Command { principal: UserId(7), by: None, key: RequestKey(2), kind: back },
    ];
    let batch = Batch { stamp_ms: 10_000, commands };
    let bytes = codec::encode_batch(batch.stamp_ms, batch.commands.iter());
    assert_eq!(hex(&bytes), BY_SEAT);
    assert_eq!(codec::decode_batch(&bytes).unwrap(), batch);
}
