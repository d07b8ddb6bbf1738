//! Histories that no correct cluster produces, each refused by the checks that should see it.

use rowlock_jepsen_base::history::{BookingState, Function, Observed, Outcome, Value};
use rowlock_jepsen_checker::feed::{Evidence, Line};
use rowlock_jepsen_checker::{Violation, blind, witness};
use rowlock_proto::RequestKey;

use crate::script::{Script, move_to};

#[test]
fn p1_double_hold() {
    let mut h = Script::held_by_ann(&[1]);
    h.hold("bob", &[1], 20, 30);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p1_double_hold_of_concurrent_requests() {
    let mut h = Script::default();
    h.hold("ann", &[1, 2], 0, 30);
    h.hold("bob", &[2, 3], 0, 30);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p3_lost_confirm_after_its_acknowledgement() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 30);
    h.end();
    h.read("A", 40, 50);
    h.look("ann", &[0], BookingState::Expired, 60, 70);
    h.refused_by(&["blind", "witness", "final"]);
}

#[test]
fn p3_lost_hold_after_its_acknowledgement() {
    let mut h = Script::held_by_ann(&[0]);
    h.end();
    h.read("A", 40, 50);
    h.refused_by(&["blind", "witness", "final"]);
}

#[test]
fn p9_stale_read() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 30);
    h.read("H", 40, 50);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p9_stale_read_that_admits_its_index() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 30);
    // The read names the log index of the hold: right in log order, wrong in real time.
    move_to(h.read("H", 40, 50), 1);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p2_torn_hold_of_several_seats() {
    let mut h = Script::held_by_ann(&[0, 1]);
    h.read("HA", 20, 30);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p2_torn_expiry_of_several_seats() {
    let mut h = Script::held_by_ann(&[0, 1]);
    h.read("AH", 7_000, 7_010);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p5_early_expiry_seen_on_the_booking() {
    let mut h = Script::held_by_ann(&[0]);
    h.look("ann", &[0], BookingState::Expired, 5_900, 5_990);
    h.refused_by(&["expiry", "blind", "witness"]);
}

#[test]
fn p5_early_expiry_seen_by_a_refused_confirm() {
    let mut h = Script::held_by_ann(&[0]);
    h.refused(Function::Confirm, "ann", "booking-expired", 3_000, 3_010);
    h.refused_by(&["expiry", "blind", "witness"]);
}

#[test]
fn p5_early_expiry_seen_by_another_hold() {
    let mut h = Script::held_by_ann(&[0]);
    h.hold("bob", &[0], 5_000, 5_990);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p5_early_expiry_in_log_time() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 10).value.expires_ms = Some(2_000_000);
    h.look("ann", &[0], BookingState::Expired, 7_000, 7_010);
    h.refused_by(&["witness"]);
    // By real time alone the hold was over, whatever the servers' clocks show.
    assert_eq!(blind::check(&h.operations), []);
}

#[test]
fn p5_late_expiry_in_calm() {
    let mut h = Script::held_by_ann(&[0]);
    h.look("ann", &[0], BookingState::Held, 9_100, 9_110);
    h.refused_by(&["lateness"]);
}

#[test]
fn resurrected_release() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 30);
    h.end();
    h.read("H", 32, 36);
    h.look("ann", &[0], BookingState::Held, 40, 50);
    h.refused_by(&["blind", "witness", "final"]);
}

#[test]
fn p1_two_confirms_of_a_seat() {
    let mut h = Script::held_by_ann(&[0]);
    h.hold("bob", &[0], 6_100, 6_200);
    h.confirm("bob", 6_300, 6_400);
    h.confirm("ann", 6_500, 6_600);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p4_retry_with_two_effects() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.hold("ann", &[0], 100, 110);
    h.look("ann", &[0], BookingState::Held, 200, 210).value.booking = Some("bkg-ann2".to_owned());
    h.refused_by(&["retry", "blind"]);
}

#[test]
fn p4_retry_with_two_answers() {
    let mut h = Script::held_by_ann(&[0]);
    h.taken("ann", &[0], &[0], 20, 30);
    h.refused_by(&["retry", "blind"]);
}

#[test]
fn p4_retry_that_names_another_origin() {
    let mut h = Script::held_by_ann(&[0]);
    h.hold("ann", &[0], 20, 30).value.first_index = Some(7);
    h.refused_by(&["retry"]);
}

#[test]
fn reply_out_of_real_time_order() {
    let mut h = Script::default();
    move_to(h.hold("ann", &[0], 0, 10), 9);
    move_to(h.hold("bob", &[1], 20, 30), 3);
    let found = h.violations();
    assert!(found.iter().all(|violation| violation.check == "witness"), "{found:?}");
    h.refused_by(&["witness"]);
}

#[test]
fn log_time_that_falls() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 10).at.as_mut().unwrap().log_time_ms = 5_000;
    h.hold("bob", &[1], 20, 30).at.as_mut().unwrap().log_time_ms = 4_000;
    h.refused_by(&["witness"]);
}

#[test]
fn two_commands_in_one_place() {
    let mut h = Script::default();
    move_to(h.hold("ann", &[0], 0, 50), 4);
    move_to(h.hold("bob", &[1], 0, 50), 4);
    h.refused_by(&["witness"]);
}

#[test]
fn unknown_hold_applied_twice() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.read("H", 20, 30);
    h.release("ann", 40, 50);
    h.read("A", 60, 70);
    h.read("H", 80, 90);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn read_of_an_owner_who_never_held() {
    let mut h = Script::held_by_ann(&[0]);
    h.look("eve", &[0], BookingState::Held, 20, 30);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn confirm_by_another() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 30).value.owner = Some("eve".to_owned());
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn refusal_over_a_seat_that_is_free() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 30);
    h.taken("bob", &[0, 1], &[0], 40, 50);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn refusal_that_hides_a_taken_seat() {
    let mut h = Script::held_by_ann(&[0, 1]);
    h.taken("bob", &[0, 1], &[0], 40, 50);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p1_two_owners_at_the_end() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.hold("bob", &[0], 0, 0);
    h.end();
    h.read("H", 100, 110);
    h.look("ann", &[0], BookingState::Held, 120, 130);
    h.look("bob", &[0], BookingState::Held, 140, 150);
    h.refused_by(&["final", "blind", "witness"]);
}

#[test]
fn seats_that_do_not_add_up_at_the_end() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 30);
    h.end();
    h.read("SS", 100, 110);
    h.look("ann", &[0], BookingState::Confirmed, 120, 130);
    h.refused_by(&["final", "blind", "witness"]);
}

#[test]
fn event_served_by_two_shards() {
    let mut h = Script::held_by_ann(&[0]);
    h.hold("bob", &[1], 20, 30).at.as_mut().unwrap().shard = 2;
    h.refused_by(&["witness"]);
}

#[test]
fn release_of_what_was_sold() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 30);
    h.release("ann", 40, 50);
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p3_an_acknowledged_booking_that_nobody_knows() {
    for f in [Function::Confirm, Function::Release] {
        let mut h = Script::held_by_ann(&[0]);
        h.refused(f, "ann", "booking-not-found", 20, 30);
        h.refused_by(&["blind", "witness"]);
    }
}

#[test]
fn p3_an_event_that_is_gone() {
    let mut h = Script::held_by_ann(&[0]);
    h.taken("bob", &[1], &[], 20, 30);
    h.operations[1].value.refused = Some("event-not-found".to_owned());
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p6_a_payment_that_is_answered_by_a_booking_without_seats() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 30).value.state = Some(Observed::Booking(BookingState::RefundDue));
    h.refused_by(&["blind", "witness"]);
}

#[test]
fn p5_a_hold_sold_long_after_its_end() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 60_000, 60_010);
    h.refused_by(&["lateness"]);
}

#[test]
fn p5_a_seat_refused_for_a_hold_that_is_long_over() {
    let mut h = Script::held_by_ann(&[0]);
    h.taken("bob", &[0, 1], &[0], 60_000, 60_010);
    h.refused_by(&["lateness"]);
}

#[test]
fn p5_a_seat_shown_as_held_long_after_its_hold() {
    let mut h = Script::held_by_ann(&[0]);
    h.read("H", 60_000, 60_010);
    h.refused_by(&["lateness"]);
}

#[test]
fn p9_a_stale_read_of_one_register_among_many() {
    let mut h = Script::default();
    for seat in 0..6 {
        h.hold(&format!("owner-{seat}"), &[seat], 0, 10);
    }
    h.release("owner-3", 20, 30);
    // A refusal that names no seat must not join the searches of all seats into one.
    let early = h.op(Function::Read, "", 0, 5);
    early.outcome = Outcome::Refused;
    early.value =
        Value { stale: true, refused: Some("event-not-found".to_owned()), ..Value::default() };
    let read = h.read("H", 40, 50);
    read.value.seats = vec![3];
    let found = h.violations();
    let alone =
        |found: &Violation| found.check == "blind" && found.what.contains("seat 3: no order");
    assert!(found.iter().any(alone), "{found:?}");
    h.refused_by(&["blind", "witness"]);
}

/// Returns a feed of the script's shard, from the revision and request key of each change.
fn feed(changes: &[(u64, u128)]) -> Evidence {
    let line = |&(revision, key): &(u64, u128)| Line {
        watcher: 1,
        session: 1,
        shard: 1,
        after: 0,
        revision,
        index: revision,
        time_ms: 1_000_000 + revision,
        expired: false,
        key: Some(RequestKey(key).to_string()),
        part: String::new(),
        digest: String::new(),
    };
    Evidence::of(&changes.iter().map(line).collect::<Vec<_>>())
}

/// Ann's request gets no answer, and then somebody reads the seat.
fn asked_and_seen(seen: &str) -> Script {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0).value.request_id = Some(RequestKey(7).to_string());
    move_to(h.read(seen, 20, 30), 2);
    h
}

#[test]
fn an_unknown_hold_that_the_feed_does_not_have_and_somebody_saw() {
    let h = asked_and_seen("H");
    assert_eq!(witness::check(&h.operations), []);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 7), (2, 9)])), []);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 9), (2, 9)])).len(), 1);
}

#[test]
fn an_unknown_hold_that_the_feed_has_and_nobody_saw() {
    let h = asked_and_seen("A");
    assert_eq!(witness::check(&h.operations), []);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 9), (2, 9)])), []);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 7), (2, 9)])).len(), 1);
    // A feed that was followed only up to an earlier revision proves nothing.
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 7)])), []);
}

/// Bob has the seat when Ann asks. She gets no answer, and asks again when the seat is free.
#[test]
fn an_unknown_hold_that_the_feed_does_not_have_and_that_was_refused() {
    let mut h = Script::default();
    h.hold("bob", &[0], 0, 10).value.request_id = Some(RequestKey(8).to_string());
    h.hold("ann", &[0], 20, 0).value.request_id = Some(RequestKey(7).to_string());
    h.release("bob", 40, 50);
    h.taken("ann", &[0], &[0], 60, 70);
    let again = h.operations.last_mut().unwrap();
    again.value.request_id = Some(RequestKey(7).to_string());
    again.value.first_index = Some(2);
    let feed = feed(&[(1, 8), (2, 1), (3, 24), (4, 2)]);
    assert_eq!(witness::check_with(&h.operations, &feed), []);
    // Without the first request, the second has nothing to repeat.
    h.operations.remove(1);
    assert_eq!(witness::check_with(&h.operations, &feed).len(), 1);
}

#[test]
fn an_unknown_payment_that_the_feed_does_not_have_and_that_sold() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 10).value.request_id = Some(RequestKey(16).to_string());
    let paid = h.confirm("ann", 20, 0);
    paid.value.request_id = Some(format!("{}-confirm", RequestKey(16)));
    move_to(h.read("S", 40, 50), 3);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 16), (2, 24), (3, 1)])), []);
    assert_eq!(witness::check_with(&h.operations, &feed(&[(1, 16), (2, 9), (3, 1)])).len(), 1);
}
