//! Tests of `src/analysis.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::workloads::{WEB_CARTS, WEB_CROWD, Workload};
use rowlock_jepsen_base::history::{self, Asked, Entry, Function, Kind, Outcome, Position, Value};
use rowlock_jepsen_checker::analysis::{Analysis, analyze};
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::{self, Call, End, Line};
use rowlock_jepsen_checker::{conservation, coverage, crowd, money, queue, user_list, waitlist};
use serde::Serialize;

/// An empty history, and records beside it.
struct Run(tempfile::TempDir);

impl Run {
    fn new() -> Self {
        let run = Self(tempfile::tempdir().unwrap());
        std::fs::write(run.history(), "").unwrap();
        run
    }

    fn history(&self) -> std::path::PathBuf {
        self.0.path().join("history.jsonl")
    }

    fn write(&self, name: &str, lines: &[impl Serialize]) {
        history::write(&record::path_of(&self.history(), name), lines).unwrap();
    }

    fn checked(&self) -> Analysis {
        analyze(&self.history(), &BTreeMap::new()).unwrap()
    }
}

fn response<A, T>(ask: A, response: T) -> Line<A, T, ()> {
    let (of, end) = ("evt".to_owned(), End::Done(response));
    Line::Call(Call { of, ask, end, start_ns: 1, end_ns: 2, at: None, way: Way::default() })
}

#[test]
fn opening_and_reading_events_is_not_counted_as_work() {
    let run = Run::new();
    let crowd = |f| crowd::Line { start_ns: 1, end_ns: 2, ..crowd::Line::new(f, "evt") };
    run.write("crowd", &[crowd(crowd::Function::Open), crowd(crowd::Function::Last)]);
    let (opened, entries) = (waitlist::Ask::Open { seats: 1 }, Vec::<waitlist::Entry>::new());
    run.write(
        "waitlist",
        &[response(opened, entries.clone()), response(waitlist::Ask::Last, entries)],
    );
    run.write("queue", &[response(queue::Ask::Last, None::<queue::Place>)]);
    let (bookings, accounts) = (Vec::new(), BTreeMap::new());
    let books = money::Response::Books { bookings, accounts };
    run.write("money", &[response(money::Ask::Books, books)]);
    let opened = conservation::Ask::Open(conservation::Terms::default());
    run.write("conservation", &[response(opened, conservation::Response::Nothing)]);
    let (bookings, lists) = (Vec::new(), BTreeMap::new());
    let last = user_list::Response::Last { bookings, lists };
    run.write("user-list", &[response(user_list::Ask::Last, last)]);
    let last = |kind| Entry {
        process: 1,
        kind,
        f: Function::Read,
        key: "evt".to_owned(),
        value: Value { last: kind == Kind::Ok, ..Value::default() },
        time_ns: 1,
        at: None,
    };
    run.write("seat-register", &[last(Kind::Invoke), last(Kind::Ok)]);
    run.write("web", &[last(Kind::Invoke), last(Kind::Ok)]);
    let checked = run.checked();
    assert_eq!(checked.counts.total, 0);
    let idle = coverage::idle(Workload::OTHERS, &checked.answered);
    assert_eq!(idle.len(), Workload::OTHERS.len(), "{idle:?}");
}

#[test]
fn p7_doors_over_http_are_checked_too() {
    let run = Run::new();
    let scan = |door: &str| {
        serde_json::json!({
            "f": "redeem", "event": "evt", "booking": "bkg", "door": door, "outcome": "done",
            "start_ns": 1, "end_ns": 2
        })
    };
    run.write(WEB_CROWD, &[scan("north"), scan("south")]);
    let found = run.checked().violations;
    assert!(found.iter().any(|it| it.what.contains("admitted 2 times")), "{found:?}");
}

#[test]
fn requests_of_every_workload_are_shown() {
    let run = Run::new();
    let look = queue::Ask::Look { user: "ann".to_owned() };
    run.write("queue", &[response(look, None::<queue::Place>)]);
    let asked = Asked { start_ns: 1, end_ns: 2, outcome: Outcome::Done };
    assert_eq!(run.checked().asked, [asked]);
}

const fn at(index: u64) -> Position {
    Position { shard: 0, term: 1, index, revision: index, log_time_ms: index }
}

#[test]
fn p9_positions_over_http_must_follow_real_time() {
    let wrong = |indexes: [u64; 2]| {
        let run = Run::new();
        let mut lines = Vec::new();
        for (process, index) in (1_u64..).zip(indexes) {
            let key = format!("evt-{process}");
            let line = |kind, time_ns, at| Entry {
                process,
                kind,
                f: Function::Hold,
                key: key.clone(),
                value: Value { seats: vec![1], request_id: Some(key.clone()), ..Value::default() },
                time_ns,
                at,
            };
            lines.push(line(Kind::Invoke, process * 10, None));
            lines.push(line(Kind::Ok, process * 10 + 5, Some(at(index))));
        }
        run.write("web", &lines);
        run.checked().violations
    };
    assert_eq!(wrong([4, 5]), []);
    let found = wrong([5, 4]);
    assert!(found[0].what.contains("out of real-time order"), "{found:?}");
}

#[test]
fn p9_positions_of_every_workload_must_follow_real_time() {
    let run = Run::new();
    let call = |start_ns, index| {
        let (ask, end) = (queue::Ask::Look { user: "ann".to_owned() }, End::Done(None));
        let call = Call { at: Some(at(index)), ..Call::new("evt", ask, end) };
        queue::Line::Call(Call { start_ns, end_ns: start_ns + 5, ..call })
    };
    run.write("queue", &[call(10, 5), call(20, 4)]);
    let found = run.checked().violations;
    assert!(found.iter().any(|it| it.what.contains("out of real-time order")), "{found:?}");
}

#[test]
fn lists_of_users_need_no_positions() {
    let run = Run::new();
    let appear = |booking: u32| {
        response(
            user_list::Ask::Appear { booking: booking.to_string() },
            user_list::Response::Nothing,
        )
    };
    run.write("user-list", &(0..200).map(appear).collect::<Vec<_>>());
    assert_eq!(run.checked().violations, []);
}

#[test]
fn no_call_of_any_workload_may_outlive_its_deadline() {
    const LATE_NS: u64 = 20_000_000_000;
    let late = |name: &str, lines: &[serde_json::Value]| {
        let run = Run::new();
        run.write(name, lines);
        let found = run.checked().violations;
        assert!(found.iter().any(|it| it.check == "deadline"), "{name}: {found:?}");
    };
    let look = queue::Ask::Look { user: "ann".to_owned() };
    let (of, end) = ("evt".to_owned(), End::<Option<queue::Place>>::Unknown);
    let call =
        Call { of, ask: look, end, start_ns: 0, end_ns: LATE_NS, at: None, way: Way::default() };
    late("queue", &[serde_json::to_value(queue::Line::Call(call)).unwrap()]);
    let hold = serde_json::json!({
        "f": "hold", "event": "evt", "outcome": "unknown", "start_ns": 0, "end_ns": LATE_NS
    });
    late("crowd", std::slice::from_ref(&hold));
    late(WEB_CROWD, &[hold]);
    let line = |kind: &str, time_ns: u64| serde_json::json!({"process": 1, "type": kind, "f": "read", "key": "evt", "time_ns": time_ns});
    late(WEB_CARTS, &[line("invoke", 0), line("info", LATE_NS)]);
}
