//! Histories from other sources: seats, owners, states and request ids, without the ids of bookings.

use rowlock_jepsen_base::history;
use rowlock_jepsen_checker as checker;

use crate::script::calm;

/// Returns the checks that refuse a history of `lines`: process, function, outcome and value.
fn refused(lines: &[(u64, &str, &str, &str)]) -> Vec<&'static str> {
    let mut text = String::new();
    for (at, (process, f, ended, value)) in (1_u64..).zip(lines) {
        let (asked, answered) = (at * 1_000_000, at * 1_000_000 + 500_000);
        let line = |kind: &str, time: u64, position: &str| {
            format!(
                r#"{{"process":{process},"type":"{kind}","f":"{f}","key":"evt-1","value":{value},"time_ns":{time}{position}}}"#
            ) + "\n"
        };
        let position =
            format!(r#","shard":1,"term":1,"index":{at},"revision":{at},"log_time_ms":{at}"#);
        text += &line("invoke", asked, "");
        text += &line(ended, answered, if *ended == "ok" { &position } else { "" });
    }
    let operations = history::operations(&history::parse(text.as_bytes()).unwrap()).unwrap();
    checker::check(&operations, &calm()).into_iter().map(|violation| violation.check).collect()
}

const ANN: &str = r#"{"seats":[1,2],"owner":"ann","state":"HELD","requestId":"r1"}"#;
const ANN_PAID: &str = r#"{"seats":[1,2],"owner":"ann","state":"CONFIRMED","requestId":"r2"}"#;
const ANN_LEFT: &str = r#"{"seats":[1,2],"owner":"ann","state":"RELEASED","requestId":"r3"}"#;
const BOB: &str = r#"{"seats":[2],"owner":"bob","state":"HELD","requestId":"r4"}"#;

#[test]
fn a_sale_and_a_seat_given_back() {
    let sold = r#"{"seats":[1,2],"state":"SOLD"}"#;
    assert!(
        refused(&[(1, "hold", "ok", ANN), (1, "confirm", "ok", ANN_PAID), (2, "read", "ok", sold)])
            .is_empty()
    );
    let held = r#"{"seats":[2],"state":"HELD"}"#;
    assert!(
        refused(&[
            (1, "hold", "ok", ANN),
            (1, "release", "ok", ANN_LEFT),
            (2, "hold", "ok", BOB),
            (3, "read", "ok", held),
        ])
        .is_empty()
    );
}

#[test]
fn p1_a_seat_held_twice() {
    assert!(!refused(&[(1, "hold", "ok", ANN), (2, "hold", "ok", BOB)]).is_empty());
    let sold = [(1, "hold", "ok", ANN), (1, "confirm", "ok", ANN_PAID), (2, "hold", "ok", BOB)];
    assert!(!refused(&sold).is_empty());
}

#[test]
fn a_sale_that_a_read_does_not_show() {
    let free = r#"{"seats":[1,2],"state":"AVAILABLE"}"#;
    let lost = [(1, "hold", "ok", ANN), (1, "confirm", "ok", ANN_PAID), (2, "read", "ok", free)];
    assert!(!refused(&lost).is_empty());
}
