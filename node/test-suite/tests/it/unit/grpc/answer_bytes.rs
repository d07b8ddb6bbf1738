//! Tests of `src/grpc/answer_bytes.rs`.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use prost::Message as _;
use rowlock_node::group::{Answer, Body, Position};
use rowlock_node::grpc::answer_bytes::answer_bytes;
use rowlock_node::grpc::reply;
use rowlock_proto::wire::IntoWire as _;
use rowlock_proto::{ErrorCode, ShardId, UserId, v1};
use rowlock_types::{AreaLine, BookingView, Refusal, Reply, SeatsReturned};

use crate::unit::base::change_bytes::{id, number, returned, small_number};

fn text() -> impl Strategy<Value = String> {
    prop_oneof![Just(String::new()), ".{1,140}"]
}

fn position() -> impl Strategy<Value = Position> {
    let parts = (vec(number(), 7), small_number(), small_number(), option::of(small_number()));
    parts.prop_map(|(numbers, shard, offset, age_ms)| Position {
        shard: ShardId(shard),
        term: numbers[0],
        index: numbers[1],
        offset,
        revision: numbers[2],
        log_time_ms: numbers[3],
        first_index: numbers[4],
        queued_us: numbers[5],
        applied_us: numbers[6],
        age_ms,
    })
}

fn flat_booking() -> impl Strategy<Value = BookingView> {
    let places = (vec(number(), 0..4), vec(small_number(), 0..3), vec(small_number(), 0..3));
    let small = (small_number(), option::of(small_number()), any::<(bool, bool, [u8; 3])>());
    let parts = (returned(), id(), vec(number(), 8), vec(text(), 4), places, small);
    parts.prop_map(|(held, user, amounts, texts, places, small)| {
        let SeatsReturned { event, booking, seats, state } = held;
        let (prices, gone, numbers) = places;
        let (attempt, waiter, (extended, desk, currency)) = small;
        BookingView {
            booking,
            event,
            user: UserId(user),
            state,
            seats,
            prices,
            total: amounts[0],
            currency,
            created_ms: amounts[1],
            expires_ms: amounts[2],
            payment_deadline_ms: amounts[3],
            attempt,
            intent: texts[0].clone(),
            confirmed_ms: amounts[4],
            decline_reason: texts[1].clone(),
            areas: Vec::new(),
            gone,
            numbers,
            types: Vec::new(),
            extended,
            refunds: Vec::new(),
            tickets: Vec::new(),
            voids: Vec::new(),
            money: None,
            ledger: None,
            waiter,
            discount: amounts[5],
            fees: amounts[6],
            taxes: Vec::new(),
            promotion: texts[2].clone(),
            channel: texts[3].clone(),
            refund_policy: None,
            charged: amounts[7],
            buyer: None,
            desk,
            access: None,
            purchase: None,
            pending_change: None,
            risk: None,
        }
    })
}

fn written(id: u64, at: Option<Position>, body: Body) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    answer_bytes(&Answer { id, at, body }, &mut out).then_some(out)
}

fn generated(id: u64, at: Option<Position>, body: v1::answer::Body) -> Vec<u8> {
    v1::Answer { id, at: at.map(reply::position), body: Some(body) }.encode_to_vec()
}

proptest! {
        #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn written_booking_has_the_bytes_of_the_prost_message(
            call in number(),
            at in option::of(position()),
            booking in flat_booking(),
        ) {
            let done = Reply::Booking(Box::new(booking));
            let wire = v1::answer::Body::Reply(v1::Reply { kind: done.clone().into_wire() });
            assert_eq!(written(call, at, Body::Reply(done)), Some(generated(call, at, wire)));
        }

        #[test]
        fn written_refusal_has_the_bytes_of_the_prost_message(
            (call, limit) in (number(), number()),
            at in option::of(position()),
            seats in vec(small_number(), 0..70),
            detail in text(),
        ) {
            let refusal = Refusal { code: ErrorCode::Invalid, seats, limit, detail };
            let wire = v1::answer::Body::Refusal(refusal.clone().into_wire());
            assert_eq!(written(call, at, Body::Refusal(refusal)), Some(generated(call, at, wire)));
        }

        #[test]
        fn other_replies_are_left_to_prost(flat in flat_booking()) {
            let area = AreaLine { area: 0, count: 1, price: 2 };
            for booking in [
                BookingView { areas: vec![area], ..flat.clone() },
                BookingView { types: vec![String::new()], ..flat.clone() },
                BookingView { money: Some(Box::default()), ..flat.clone() },
                BookingView { ledger: Some(Box::default()), ..flat.clone() },
                BookingView { buyer: Some(Box::default()), ..flat.clone() },
                BookingView { access: Some(Box::default()), ..flat.clone() },
BookingView { risk: Some(Box::default()), ..flat },
            ] {
                assert_eq!(written(1, None, Body::Reply(Reply::Booking(Box::new(booking)))), None);
            }
            assert_eq!(written(1, None, Body::Reply(Reply::Done)), None);
        }
    }
