//! Tests of `src/grpc/exchange.rs`.

use prost::Message as _;
use rowlock_node::group::{self, Answer, Retry};
use rowlock_node::grpc::exchange::take_fitting;
use rowlock_proto::{batch, v1};

/// Many ask for the seats of a stadium at once, and are answered at once.
#[test]
fn large_answers_come_in_messages_that_a_client_reads() {
    let answer = |id| Answer { id, at: None, body: group::Body::Retry(Retry::WrongNode) };
    let mut ready: Vec<Answer> = (0..10).map(answer).collect();
    let large = |Answer { id, .. }, batch: &mut batch::Outgoing| {
        let refusal = v1::Refusal { detail: "x".repeat(1 << 20), ..v1::Refusal::default() };
        let body = Some(v1::answer::Body::Refusal(refusal));
        batch.push(&v1::Answer { id, at: None, body }, &[]);
    };
    let mut seen = Vec::new();
    while !ready.is_empty() {
        let batch = v1::AnswerBatch::decode(take_fitting(&mut ready, large).as_bytes());
        seen.push(Vec::from_iter(batch.unwrap().answers.iter().map(|answer| answer.id)));
    }
    assert_eq!(seen, [vec![0, 1, 2, 3], vec![4, 5, 6, 7], vec![8, 9]]);
}
