//! Injected bugs, one at a time: the simulation has to find each of them.
//!
//! Each test replays the seed that [`RUNS`] records, with the kinds of faults that reveal the bug. A change to the
//! simulation or to the nodes' timing can move that seed: `UPDATE=1` then searches up to [`SEEDS_MAX`] and records it.

use std::fs::{self, File};

use rowlock_jepsen_sim::injected::{InjectedBug, Run};
use rowlock_jepsen_sim::{Plan, simulate};

use crate::machine;

const SEEDS_MAX: u64 = 300;
/// A search cuts the plan to the first of these lengths that still reveals the bug.
const SHORT_SECONDS: [u64; 2] = [4, 9];
const RUNS: &str = "sim/src/injected/seeds.txt";

fn record_run(name: &str, run: Run) {
    // Other tests may be recording their runs too.
    let lock = File::open(RUNS).unwrap();
    lock.lock().unwrap();

    let text = fs::read_to_string(RUNS).unwrap();
    let mut runs = Run::parse_all(&text);
    runs.insert(name, run);
    let line = |(name, run): (&str, Run)| format!("{} {} {name}\n", run.seed, run.seconds);
    fs::write(RUNS, runs.into_iter().map(line).collect::<String>()).unwrap();
}

/// Asserts that a run has a violation with the injected bug and none without, and prints the violation.
fn found(name: &str) {
    let _machine = machine::beside_others();
    let bug = InjectedBug::named(name).unwrap();
    let without_bug =
        |run: Run| simulate(run.seed, &Plan { sabotage: None, ..bug.plan(run) }).violations;
    // With this bug replicas differ too, but callers must notice even if all of them are wrong alike.
    let needs_callers = name == "evicted-row-read-as-absent";
    let reveal = |run: Run| {
        let mut violations = simulate(run.seed, &bug.plan(run)).violations.into_iter();
        Some((run, violations.find(|it| !needs_callers || it.check == "accounts")?))
    };

    let recorded = bug.recorded_run();
    let (run, violation) = recorded.and_then(reveal).unwrap_or_else(|| {
        let searches = std::env::var_os("UPDATE").is_some();
        assert!(searches, "no run in {RUNS} reveals {name:?}: UPDATE=1 searches for one");
        let mut seeds = recorded.map(|run| run.seed).into_iter().chain(1..=SEEDS_MAX);
        let whole = seeds.find_map(|seed| reveal(Run::whole(seed)));
        let (whole, first) =
            whole.unwrap_or_else(|| panic!("{name} was not found in {SEEDS_MAX} seeds"));
        let (run, violation) = SHORT_SECONDS
            .into_iter()
            .filter_map(|seconds| reveal(Run { seconds, ..whole }))
            .find(|(run, it)| it.check == first.check && without_bug(*run).is_empty())
            .unwrap_or((whole, first));
        record_run(name, run);
        (run, violation)
    });

    assert_eq!(without_bug(run), [], "{run:?}");
    let what: String = violation.what.chars().take(120).collect();
    println!("| {name} | {} | {} | {what}", run.seed, violation.check);
}

#[test]
fn a_sync_that_is_skipped_is_found() {
    found("sync-skipped");
}

#[test]
fn a_vote_that_is_not_kept_is_found() {
    found("vote-not-kept");
}

#[test]
fn an_applied_index_apart_from_its_data_is_found() {
    found("flush-not-atomic");
}

#[test]
fn stale_reads_are_found() {
    found("stale-read");
}

#[test]
fn a_vote_that_is_written_behind_an_append_is_found() {
    found("vote-written-late");
}

#[test]
fn who_comes_back_under_an_old_id_on_an_empty_disk_is_found() {
    found("wiped-disk-trusted");
}

#[test]
fn a_learner_whose_word_counts_is_found() {
    found("learner-counted");
}

#[test]
fn a_new_leader_that_renews_holds_is_found() {
    found("holds-renewed");
}

#[test]
fn request_keys_that_a_snapshot_loses_are_found() {
    found("snapshot-loses-keys");
}

#[test]
fn a_hold_that_is_granted_in_part_is_found() {
    found("hold-granted-in-part");
}

#[test]
fn an_overtaken_attempt_that_is_obeyed_is_found() {
    found("stale-payment-accepted");
}

#[test]
fn a_late_listing_that_passes_for_a_new_one_is_found() {
    found("stale-listing-accepted");
}

#[test]
fn a_vote_that_counts_early_is_found() {
    found("vote-not-awaited");
}

#[test]
fn an_append_that_counts_early_is_found() {
    found("append-not-awaited");
}

#[test]
fn a_read_that_is_not_confirmed_is_found() {
    found("read-not-confirmed");
}

#[test]
fn a_lost_request_that_is_called_unsent_is_found() {
    found("lost-request-called-unsent");
}

#[test]
fn an_unchecked_clock_is_found() {
    found("clock-not-checked");
}

#[test]
fn entries_that_are_applied_again_are_found() {
    found("applied-twice");
}

#[test]
fn a_row_that_a_snapshot_loses_is_found() {
    found("snapshot-loses-rows");
}

#[test]
fn members_that_a_snapshot_forgets_are_found() {
    found("snapshot-loses-members");
}

#[test]
fn a_taken_seat_that_is_given_again_is_found() {
    found("taken-seat-given-again");
}

#[test]
fn a_forgotten_key_is_found() {
    found("idempotency-key-forgotten");
}

#[test]
fn a_hold_that_ends_early_is_found() {
    found("hold-ends-early");
}

#[test]
fn a_hold_that_is_swept_before_its_time_is_found() {
    found("live-hold-swept");
}

#[test]
fn an_answer_before_its_commit_is_found() {
    found("answer-before-commit");
}

#[test]
fn a_leader_that_forgets_the_cluster_version_is_found() {
    found("cluster-version-ignored");
}

#[test]
fn a_row_that_is_evicted_before_it_is_written_is_found() {
    found("row-evicted-unwritten");
}

#[test]
fn an_undeclared_row_is_found_although_it_is_cached() {
    found("row-not-declared");
}

#[test]
fn an_evicted_row_that_counts_as_absent_is_found() {
    found("evicted-row-read-as-absent");
}

#[test]
fn a_fence_that_is_ignored_is_found() {
    found("payment-fence-ignored");
}

#[test]
fn a_failed_sync_that_is_tried_again_is_found() {
    found("failed-sync-retried");
}

#[test]
fn a_gap_in_the_feed_is_found() {
    found("gap-in-feed");
}

#[test]
fn a_ticket_that_is_let_in_twice_is_found() {
    found("ticket-let-in-twice");
}

#[test]
fn a_redemption_that_is_not_written_is_found() {
    found("redemption-not-written");
}

#[test]
fn who_is_served_out_of_turn_is_found() {
    found("waitlist-reversed");
}

#[test]
fn a_buyer_who_overtakes_those_who_wait_is_found() {
    found("waitlist-overtaken");
}

#[test]
fn who_shops_without_a_pass_is_found() {
    found("waiting-room-ignored");
}

#[test]
fn a_promotion_that_too_many_have_is_found() {
    found("promotion-used-too-often");
}

#[test]
fn a_user_with_too_many_places_is_found() {
    found("areas-not-counted");
}

#[test]
fn a_hold_while_the_sale_rests_is_found() {
    found("pause-ignored");
}

#[test]
fn an_exchange_that_is_done_again_is_found() {
    found("exchange-repeated");
}
