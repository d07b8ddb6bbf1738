//! Histories that a correct cluster produces, and that must not be refused.

use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::{BookingState, Function};

use crate::script::{Script, calm, move_to};

#[test]
fn a_booking_from_hold_to_sale() {
    let mut h = Script::default();
    h.read("AA", 0, 10);
    h.hold("ann", &[0, 1], 20, 30);
    h.taken("bob", &[1], &[1], 40, 50);
    h.confirm("ann", 60, 70);
    h.end();
    h.read("SS", 80, 90);
    h.look("ann", &[0, 1], BookingState::Confirmed, 100, 110);
    h.accepted();
}

#[test]
fn a_released_seat_is_held_again() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 30);
    h.hold("bob", &[0], 40, 50);
    h.accepted();
}

#[test]
fn concurrent_requests_in_either_order() {
    let mut h = Script::default();
    h.hold("ann", &[0, 1], 0, 100);
    h.taken("bob", &[1], &[1], 0, 100);
    move_to(h.read("AA", 50, 60), 0);
    h.accepted();
}

#[test]
fn an_unknown_hold_that_happened() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.read("A", 10, 20);
    h.taken("bob", &[0], &[0], 30, 40);
    h.look("ann", &[0], BookingState::Held, 50, 60);
    h.accepted();
}

#[test]
fn an_unknown_hold_that_never_happened() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.hold("bob", &[0], 30, 40);
    h.confirm("bob", 50, 60);
    h.accepted();
}

#[test]
fn an_unknown_release_that_happened_late() {
    let mut h = Script::held_by_ann(&[0]);
    h.release("ann", 20, 0);
    h.taken("bob", &[0], &[0], 30, 40);
    h.hold("cat", &[0], 50, 60);
    h.accepted();
}

#[test]
fn p4_a_repetition_learns_what_was_decided() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    h.read("H", 10, 20);
    h.hold("ann", &[0], 30, 40);
    h.release("ann", 50, 60);
    h.hold("bob", &[0], 70, 80);
    // The answer is that of the first time, although the seat is bob's by now.
    h.hold("ann", &[0], 90, 100);
    h.accepted();
}

#[test]
fn p4_a_refusal_is_repeated_although_the_seat_is_free_again() {
    let mut h = Script::held_by_ann(&[0]);
    h.hold("bob", &[0], 20, 0);
    h.release("ann", 40, 50);
    h.taken("bob", &[0], &[0], 60, 70);
    h.accepted();
}

#[test]
fn p5_a_hold_lapses_after_its_time() {
    let mut h = Script::default();
    h.hold("ann", &[0, 1], 0, 10).value.expires_ms = Some(6_010);
    h.hold("bob", &[1], 6_600, 6_610);
    h.look("ann", &[0, 1], BookingState::Expired, 6_700, 6_710);
    h.refused(Function::Confirm, "ann", "booking-expired", 6_800, 6_810);
    h.read("AH", 6_900, 6_910);
    h.accepted();
}

#[test]
fn p5_lateness_is_not_judged_during_a_fault() {
    let mut h = Script::held_by_ann(&[0]);
    h.look("ann", &[0], BookingState::Held, 9_900, 9_910);
    let mut faults = calm();
    let fault = |start_ns, end_ns| Fault {
        kind: Kind::IsolateLeader,
        target: "1".to_owned(),
        start_ns,
        end_ns,
    };
    faults.faults = vec![fault(7_000_000_000, 8_000_000_000)];
    assert_eq!(h.violations_with(&faults), []);
    faults.faults = vec![fault(0, 500_000_000)];
    assert_eq!(h.violations_with(&faults).len(), 1);
}

#[test]
fn a_payment_that_got_stuck_keeps_the_seats() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 0);
    h.refused(Function::Release, "ann", "booking-state-conflict", 100, 110);
    h.look("ann", &[0], BookingState::Paying, 9_500, 9_510);
    h.read("H", 9_600, 9_610);
    h.accepted();
}

#[test]
fn a_payment_sent_again_sells_once() {
    let mut h = Script::held_by_ann(&[0]);
    h.confirm("ann", 20, 0);
    h.confirm("ann", 100, 110);
    h.confirm("ann", 200, 210);
    h.look("ann", &[0], BookingState::Confirmed, 300, 310);
    h.accepted();
}

#[test]
fn p2_a_read_beside_a_hold_sees_all_of_it_or_nothing() {
    for seen in ["AA", "HH"] {
        let mut h = Script::default();
        move_to(h.hold("ann", &[0, 1], 0, 90), 2);
        move_to(h.read(seen, 10, 90), if seen == "AA" { 1 } else { 2 });
        h.accepted();
    }
}

#[test]
fn p4_an_answer_that_was_lost_and_repeated_within_a_call() {
    let mut h = Script::default();
    h.read("AA", 0, 10);
    let hold = h.hold("ann", &[0, 1], 20, 3_000);
    move_to(hold, 9);
    hold.value.first_index = Some(2);
    h.read("HH", 100, 110);
    move_to(h.release("ann", 3_100, 5_000), 12);
    move_to(h.read("AA", 4_000, 4_010), 11);
    h.accepted();
}

#[test]
fn p5_the_promise_runs_from_the_first_call_of_a_request() {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 0);
    let hold = h.hold("ann", &[0], 2_500, 2_510);
    hold.value.first_index = Some(1);
    h.look("ann", &[0], BookingState::Expired, 7_000, 7_010);
    h.accepted();
}

#[test]
fn p5_seats_stay_taken_while_somebody_may_have_them() {
    let late = 60_000;
    // Seat 0 may be sold, seat 1 was held again, and seat 2 has a hold with an unknown outcome. Below, a refusal is
    // repeated.
    let mut h = Script::held_by_ann(&[0]);
    h.hold("bob", &[1], 20, 30);
    h.hold("dan", &[2], 40, 50);
    h.confirm("ann", 60, 0);
    h.hold("eve", &[2], 20_000, 0);
    h.hold("cat", &[1], late - 1_000, late - 900);
    h.taken("fay", &[0, 1, 2], &[0, 1, 2], late, late + 10);
    h.accepted();
    let mut h = Script::held_by_ann(&[0]);
    h.taken("bob", &[0], &[0], 1_000, 1_010);
    h.taken("bob", &[0], &[0], late, late + 10);
    h.accepted();
}

#[test]
fn p9_many_holds_of_one_seat_each_whose_outcome_is_unknown() {
    const SEATS: u32 = 24;
    let mut h = Script::default();
    for seat in 0..SEATS {
        h.hold(&format!("caller-{seat}"), &[seat], 0, 0);
    }
    // Only the last hold took effect. If all seats were searched together, nearly every subset of the holds would have
    // to be tried.
    for (seat, from) in (0..SEATS).rev().zip((100..).step_by(10)) {
        let letter = if seat == SEATS - 1 { "H" } else { "A" };
        h.read(letter, from, from + 5).value.seats = vec![seat];
    }
    h.accepted();
}
