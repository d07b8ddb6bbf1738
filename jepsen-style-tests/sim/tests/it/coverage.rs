//! Tests of `src/coverage.rs`.

use bytes::Bytes;
use rowlock_jepsen_sim::coverage::{CommandId, DONE, Meter, REFUSED, REPEATED};
use rowlock_node::simulated::Reply;
use rowlock_proto::v1;
use rowlock_proto::v1::answer::Body;
use rowlock_types::CommandCode;

#[test]
fn answers_count_only_from_the_log_and_during_a_fault() {
    let (done, refused) =
        (Body::Reply(v1::Reply::default()), Body::Refusal(v1::Refusal::default()));
    let mut meter = Meter::default();
    for (is_fault_active, key, index, body, expected) in [
        (false, "a", 1, &done, [0, 0, 0]),
        (true, "a", 2, &done, [0, 0, 1]),
        (true, "b", 0, &refused, [0, 0, 1]),
        (true, "b", 3, &refused, [0, 1, 1]),
        (true, "b", 4, &refused, [0, 1, 2]),
        (true, "c", 5, &done, [1, 1, 2]),
    ] {
        let id =
            CommandId { code: CommandCode(1), slot: 0, principal: Bytes::new(), key: key.into() };
        let at = Some(v1::Position { index, ..v1::Position::default() });
        let answer = v1::Answer { id: 0, at, body: Some(body.clone()) };
        meter.is_fault_active = is_fault_active;
        meter.reply(Some(id), &Reply::Answer(Box::new(answer)));
        assert_eq!(
            [DONE, REFUSED, REPEATED].map(|it| meter.coverage.0["hold-seats"][it]),
            expected
        );
    }
}
