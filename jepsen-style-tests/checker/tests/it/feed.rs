//! Tests of `src/feed.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::{Function, Operation, Outcome, Position, Value};
use rowlock_jepsen_checker::feed::{Line, RELEASE_STEP, check};
use rowlock_proto::RequestKey;

fn key(number: u128) -> String {
    RequestKey(number).to_string()
}

fn line(watcher: u64, revision: u64, number: u128) -> Line {
    let (session, shard, after) = (watcher, 0, 0);
    let digest = format!("{number:016x}");
    let (index, key) = (revision, Some(key(number)));
    let (expired, time_ms) = (false, revision);
    Line {
        watcher,
        session,
        shard,
        after,
        revision,
        index,
        time_ms,
        expired,
        key,
        part: String::new(),
        digest,
    }
}

fn hold(number: u128, outcome: Outcome, revision: u64) -> Operation {
    let (term, log_time_ms) = (1, 1);
    let at = Position { shard: 0, term, index: revision, revision, log_time_ms };
    Operation {
        process: 1,
        f: Function::Hold,
        key: "evt".to_owned(),
        invoke_ns: 0,
        return_ns: Some(1),
        outcome,
        value: Value { request_id: Some(key(number)), ..Value::default() },
        at: (outcome == Outcome::Done).then_some(at),
    }
}

fn wrong(lines: &[Line], operations: &[Operation]) -> Vec<String> {
    let ends = BTreeMap::from([(0, 3)]);
    let found = check(lines, operations, &ends);
    assert!(found.iter().all(|it| it.undecided || !it.state.is_empty()), "no state: {found:?}");
    found.into_iter().map(|found| found.what).collect()
}

fn good() -> (Vec<Line>, Vec<Operation>) {
    let lines =
        vec![line(1, 1, 70), line(1, 2, 80), line(2, 1, 70), line(2, 2, 80), line(1, 3, 90)];
    let done = [hold(70, Outcome::Done, 1), hold(80, Outcome::Done, 2)];
    let others = [hold(90, Outcome::Unknown, 0), hold(60, Outcome::Refused, 0)];
    (lines, done.into_iter().chain(others).collect())
}

#[track_caller]
fn refused(lines: &[Line], operations: &[Operation], what: &str) {
    let found = wrong(lines, operations);
    assert!(found.iter().any(|found| found.contains(what)), "{found:?}");
}

#[test]
fn a_right_feed_passes() {
    let (lines, operations) = good();
    assert_eq!(wrong(&lines, &operations), Vec::<String>::new());
}

/// Asserts that the good feed is refused after `change`.
#[track_caller]
fn feed_refused(change: impl FnOnce(&mut Vec<Line>), what: &str) {
    let (mut lines, operations) = good();
    change(&mut lines);
    refused(&lines, &operations, what);
}

/// Asserts that the good feed is refused if the second caller was told `answer` instead.
#[track_caller]
fn answer_refused(answer: Operation, what: &str) {
    let (lines, mut operations) = good();
    operations[1] = answer;
    refused(&lines, &operations, what);
}

#[test]
fn a_revision_that_is_left_out() {
    feed_refused(|lines| lines.retain(|line| line.revision != 2), "after revision 1 came");
}

#[test]
fn p3_an_acknowledged_hold_that_is_not_in_the_feed() {
    feed_refused(|lines| lines.retain(|line| line.revision != 2), "not in the feed");
}

#[test]
fn a_revision_that_is_shown_twice() {
    feed_refused(|lines| lines.insert(1, line(1, 1, 70)), "after revision 1 came");
}

#[test]
fn revisions_out_of_order() {
    feed_refused(|lines| lines.swap(0, 1), "after revision 0 came");
}

#[test]
fn followers_who_are_shown_different_changes() {
    let change = |lines: &mut Vec<Line>| lines[3].digest = "else".to_owned();
    feed_refused(change, "two changes of one revision");
}

#[test]
fn p4_a_request_that_changes_something_twice() {
    feed_refused(|lines| lines.push(line(1, 4, 80)), "took effect in 2 entries");
    let (mut lines, operations) = good();
    lines.push(Line { index: 2, ..line(1, 4, 80) });
    assert_eq!(wrong(&lines, &operations), Vec::<String>::new(), "two changes of one entry");
}

#[test]
fn p4_key_acts_again_only_as_another_part_of_a_known_request() {
    let passes = |parts: &[&str]| {
        let entry = |(revision, part): (u64, &&str)| Line {
            part: (*part).to_owned(),
            ..line(1, revision, 90)
        };
        check(&Vec::from_iter((1..).zip(parts).map(entry)), &[], &BTreeMap::new()).is_empty()
    };
    assert!(passes(&["confirm-direct", "move-out"]));
    assert!(passes(&["refund-places", "judge-order"]));
    assert!(passes(&["transfer-ticket a 0", "transfer-ticket a 1"]));
    assert!(passes(&["mark-chargeback a", "mark-chargeback b"]));
    assert!(!passes(&["hold-seats", "hold-cart"]));
    assert!(!passes(&["refund-places", "refund-booking"]));
    assert!(!passes(&["mark-chargeback a", "reverse-chargeback a"]));
    assert!(!passes(&["exchange-places a 0", "exchange-places a 1"]));
    assert!(!passes(&["confirm-direct", "move-out", "move-out"]));
    assert!(!passes(&["register-consumer", "register-consumer"]));
}

#[test]
fn a_feed_that_ends_before_its_shard() {
    feed_refused(|lines| lines.truncate(4), "was followed to 2");
}

#[test]
fn a_hold_at_another_revision_than_was_said() {
    answer_refused(hold(80, Outcome::Done, 1), "not in the feed");
}

#[test]
fn a_release_that_is_in_the_feed_after_its_answer() {
    let release =
        |at| Operation { f: Function::Release, ..hold(80 ^ RELEASE_STEP, Outcome::Done, at) };
    answer_refused(release(1), "not in the feed");
    let (lines, mut operations) = good();
    operations[1] = release(3);
    assert_eq!(wrong(&lines, &operations), Vec::<String>::new(), "it was sent again");
}

#[test]
fn a_refused_hold_that_is_in_the_feed() {
    answer_refused(hold(80, Outcome::Refused, 0), "a refused request is in the feed");
    answer_refused(hold(80, Outcome::Undecided, 0), "a refused request is in the feed");
    let (mut lines, mut operations) = good();
    operations[1] = hold(80, Outcome::Refused, 0);
    lines.iter_mut().filter(|line| line.revision == 2).for_each(|line| line.expired = true);
    assert_eq!(wrong(&lines, &operations), Vec::<String>::new(), "it met a hold that was over");
}

#[test]
fn compacted_changes_are_not_reported_as_missing() {
    let (mut lines, operations) = good();
    lines.retain(|line| line.revision != 2);
    for line in lines.iter_mut().filter(|line| line.revision == 3) {
        (line.session, line.after) = (7, 2);
    }
    let found = check(&lines, &operations, &BTreeMap::from([(0, 3)]));
    assert!(found.len() == 1 && found[0].undecided, "{found:?}");
    assert!(found[0].what.contains("followed revision 1 was gone"), "{found:?}");
}
