//! Tests of `src/shop.rs`.

use rowlock_client::{Answered, Error};
use rowlock_jepsen_base::history;
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_workload::shop::heard;
use rowlock_jepsen_workload::web::Answer;
use rowlock_proto::ErrorCode;
use serde_json::{Value, json};

const AT: history::Position =
    history::Position { shard: 1, term: 2, index: 3, revision: 4, log_time_ms: 5 };

fn response(end: End<Value>, at: Option<history::Position>) -> Result<Answered<Value>, Error> {
    heard(Answer { end, problem: Value::Null, at })
}

#[test]
fn http_answers_convert_to_client_types() {
    let done = response(End::Done(json!(7)), Some(AT)).unwrap();
    assert_eq!((done.value, history::Position::from(done.at)), (json!(7), AT));
    let refused = response(End::Refused("seat-taken".to_owned()), Some(AT)).unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::SeatTaken));
    let nothing = response(End::Undecided, None);
    assert!(matches!(nothing, Err(Error::Unavailable { .. })), "{nothing:?}");
    assert_eq!(response(End::Unknown, None), Err(Error::Unknown));
}

#[test]
fn ambiguous_http_answer_is_unknown() {
    assert_eq!(response(End::Done(json!(7)), None), Err(Error::Unknown), "it says not where");
    assert_eq!(response(End::Refused("no code".to_owned()), Some(AT)), Err(Error::Unknown));
}
