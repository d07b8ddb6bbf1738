//! The models keep their promises, and injected bugs are found.

use rowlock_core::fault_injection::{self, Bug};
use rowlock_jepsen_model::combined::{self, Combined};
use rowlock_jepsen_model::date_change::{self, DateChange};
use rowlock_jepsen_model::explore::{Explored, explore};
use rowlock_jepsen_model::moving::{self, Moving};
use rowlock_jepsen_model::payment::{self, Payment, Word};
use rowlock_jepsen_model::purchase_change::{self, PurchaseChange};
use rowlock_jepsen_model::{MODELS, Named, Search, by_stateright};

use crate::machine;

const STATES_MAX: usize = 4_000_000;
const WORDS: &[Word] = &[Word::Pays, Word::Refuses, Word::Asks];

#[track_caller]
fn holds(name: &str, ends: &[&str]) {
    let _machine = machine::beside_others();
    let model: Named = *MODELS.iter().find(|model| model.name == name).unwrap();
    let report = model.explore(Search::Own);
    println!("{report}");
    assert!(report.holds(), "{report}");
    // A model in which little can happen proves little.
    let met: Vec<&str> = report.explored.ends.keys().copied().collect();
    assert_eq!(met, ends);
}

/// stateright visits the same number of states and steps, and finds no violation either.
#[test]
fn another_search_sees_the_same() {
    let _machine = machine::beside_others();
    for model in MODELS.iter().filter(|model| ["payment-broken", "moving"].contains(&model.name)) {
        let (own, other) = (model.explore(Search::Own), model.explore(Search::Stateright));
        println!("{own}{other}");
        assert!(other.holds(), "{other}");
        let seen = |explored: &Explored| (explored.states, explored.steps);
        assert_eq!(seen(&own.explored), seen(&other.explored), "{}", model.name);
    }
}

#[test]
fn another_search_finds_the_injected_bug() {
    let mut model = Payment::new(false, WORDS, 2, 1);
    model.bug = Some(payment::Bug::ChargedUnlogged);
    found(&by_stateright::explore(model, STATES_MAX * 10), payment::KNOWN);
}

/// A charge that comes too late for its seats would be refunded, but the fence prevents such charges.
const PAYMENT_ENDS: &[&str] = &["not sold, and not charged", "sold, and charged once"];

#[test]
fn p6_a_payment_comes_right_whatever_happens() {
    holds("payment", PAYMENT_ENDS);
}

#[test]
fn p6_a_payment_that_is_captured_apart_comes_right_whatever_happens() {
    holds("payment-apart", PAYMENT_ENDS);
}

#[test]
fn p6_a_payment_comes_right_though_two_things_go_wrong() {
    holds("payment-broken", PAYMENT_ENDS);
}

#[test]
fn p6_date_change_keeps_tickets_and_money_whatever_happens() {
    let ends = [
        "moved",
        "moved, and refunded to the card",
        "not moved",
        "not moved, and refunded to the card",
    ];
    holds("date-dearer", &ends);
    holds("date-cheaper", &ends);
}

#[test]
fn p11_order_sells_all_dates_or_none_whatever_happens() {
    let ends = [
        "charged late, and refunded whole",
        "not charged",
        "sold",
        "sold, and a cancelled date refunded",
    ];
    holds("order", &ends);
    holds("order-twice", &ends);
}

#[test]
fn order_that_lacks_any_of_its_five_invariants_is_found() {
    use combined::{ALL, Bug, NONE};
    for (bug, promise) in [
        (Bug::EarlyIntent, ALL),
        (Bug::FailureNotFinal, ALL),
        (Bug::StateFollowed, NONE),
        (Bug::AttemptUnmatched, ALL),
        (Bug::PartUnfenced, ALL),
    ] {
        found(&explore(&Combined::new(2, 2, Some(bug)), STATES_MAX), promise);
    }
}

#[test]
fn date_change_that_skips_a_step_is_found() {
    use date_change::Bug::{AbandonAssumed, RefusalIsFinal, Unprepared};
    for bug in [RefusalIsFinal, AbandonAssumed, Unprepared] {
        found(&explore(&DateChange::new(2_500, Some(bug)), STATES_MAX), date_change::KEPT);
    }
}

#[test]
fn operations_end_whole_whoever_runs_them() {
    holds("operations", &["changed once", "changed twice", "unchanged"]);
}

#[test]
fn operation_that_breaks_the_protocol_is_found() {
    use rowlock_jepsen_model::operations::{Bug, ORDERED, Operations, RELEASED, WHOLE};
    for (bug, promise) in [
        (Bug::IgnoresFence, WHOLE),
        (Bug::ReleasesUndecided, WHOLE),
        (Bug::ReservesLate, RELEASED),
        (Bug::NotExclusive, ORDERED),
    ] {
        found(&explore(&Operations::new(Some(bug)), STATES_MAX), promise);
    }
}

#[test]
fn purchase_change_reaches_all_dates_whatever_happens() {
    holds("purchase", &["corrected", "new codes", "new codes, and then corrected", "unchanged"]);
}

#[test]
fn purchase_change_that_skips_a_step_is_found() {
    use purchase_change::{Bug, CARD, LINK, REACHED};
    for (bug, promise) in [
        (Bug::NoSecondReading, REACHED),
        (Bug::EpochNotCompared, LINK),
        (Bug::StaleReadingAccepted, LINK),
        (Bug::CardReadEarly, CARD),
        (Bug::LaterCardLeftBehind, CARD),
        (Bug::BuyerReadLate, CARD),
    ] {
        found(&explore(&PurchaseChange::new(Some(bug)), STATES_MAX), promise);
    }
}

#[test]
fn p10_a_replica_moves_whatever_happens() {
    holds("moving", &["moved", "moved, and the lost replica replaced"]);
}

#[test]
fn p10_a_replica_is_moved_by_two_at_once() {
    holds("moving-twice", &["moved", "moved, and the lost replica replaced"]);
}

#[track_caller]
fn found(explored: &Explored, promise: &str) {
    let broken = explored.broken.as_ref().expect("the bug is found");
    println!("| {promise} | {} states, {} steps |", explored.states, broken.way.len());
    assert_eq!(broken.promise, promise, "{:#?}", broken.way);
}

#[track_caller]
fn found_in_payment(apart: bool, bug: payment::Bug, promise: &str) {
    let mut model = Payment::new(apart, WORDS, 2, 1);
    model.bug = Some(bug);
    found(&explore(&model, STATES_MAX), promise);
}

#[test]
fn a_charge_before_its_intent_is_logged_is_found() {
    found_in_payment(false, payment::Bug::ChargedUnlogged, payment::KNOWN);
}

#[test]
fn a_silent_charge_that_is_taken_for_a_refusal_is_found() {
    found_in_payment(false, payment::Bug::SilenceIsNo, payment::KEPT);
}

#[test]
fn a_refused_intent_that_is_not_cancelled_is_found() {
    found_in_payment(false, payment::Bug::RefusalIsFinal, payment::KEPT);
}

#[test]
fn a_capture_before_the_commit_is_found() {
    found_in_payment(true, payment::Bug::CaptureUncommitted, payment::COMMITTED);
}

#[test]
fn an_attempt_that_is_given_up_while_its_server_may_wake_is_found() {
    found_in_payment(false, payment::Bug::AbandonedOpen, payment::KEPT);
}

#[track_caller]
fn found_in_the_core(bug: fault_injection::RuleBug, promise: &str) {
    fault_injection::inject(Some(Bug::Rule(bug)));
    let explored = explore(&Payment::new(false, WORDS, 2, 1), STATES_MAX);
    fault_injection::inject(None);
    found(&explored, promise);
}

#[test]
fn a_sweeper_that_ignores_the_fence_is_found() {
    found_in_the_core(fault_injection::RuleBug::FenceIgnored, payment::SOUND);
}

#[test]
fn an_overtaken_attempt_that_is_obeyed_is_found() {
    found_in_the_core(fault_injection::RuleBug::StaleAttemptAccepted, payment::KEPT);
}

#[track_caller]
fn found_in_a_move(bug: moving::Bug, promise: &str) {
    // A second driver adds as many states as an election. Each bug can be found with one of the two.
    let (drivers, elections) = if bug == moving::Bug::Unconditional { (2, 0) } else { (1, 1) };
    let bug = Some(bug);
    let model = Moving { drivers, losses: 1, elections, bug, ..Moving::default() };
    found(&explore(&model, STATES_MAX), promise);
}

#[test]
fn two_members_that_change_in_a_single_step_are_found() {
    found_in_a_move(moving::Bug::AtOnce, moving::MEET);
}

#[test]
fn a_vote_before_the_snapshot_is_found() {
    found_in_a_move(moving::Bug::Hasty, moving::GOES_ON);
}

#[test]
fn an_old_replica_that_is_deleted_early_is_found() {
    found_in_a_move(moving::Bug::DeletedEarly, moving::GOES_ON);
}

#[test]
fn a_wiped_machine_under_its_old_id_is_found() {
    found_in_a_move(moving::Bug::IdReused, moving::KEPT);
}

#[test]
fn a_replica_that_leads_the_change_by_which_it_goes_is_found() {
    found_in_a_move(moving::Bug::LedByTheOld, moving::GOES_ON);
}

#[test]
fn a_change_of_other_members_than_were_seen_is_found() {
    found_in_a_move(moving::Bug::Unconditional, moving::GOES_ON);
}
