//! Tests of `src/web.rs`.

mod words;

use hyper::StatusCode;
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_workload::web::Answer;
use serde_json::json;

#[test]
fn what_a_server_says_of_a_request_is_taken_at_its_word() {
    let end = |status: u16, code: &str| {
        let status = StatusCode::from_u16(status).unwrap();
        Answer::of(status, json!({"code": code}), None).end
    };
    assert_eq!(end(503, "unavailable"), End::Undecided);
    assert_eq!(end(503, "overloaded"), End::Undecided);
    assert_eq!(end(429, "rate-limited"), End::Undecided);
    assert_eq!(end(503, "unknown-outcome"), End::Unknown);
    assert_eq!(end(503, "payment-provider-down"), End::Unknown);
    assert_eq!(end(500, "internal"), End::Unknown);
    assert_eq!(end(409, "seat-taken"), End::Refused("seat-taken".to_owned()));
    assert!(end(201, "").done().is_some());
}
