//! Runs the random histories.

use super::*;

pub(super) type Histories = BoxedStrategy<Vec<(i64, Op)>>;

pub(super) fn runner(cases: u32, seed: u64) -> TestRunner {
    TestRunner::new(ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        ..ProptestConfig::default()
    })
}

/// The histories of each test are divided into this many parts, with a seed for each.
pub(super) const PARTS: u32 = 10;

/// Returns the seeds of the parts in the `SLICE`, or else that of the first part.
pub(super) fn seeds_of_parts(first: u64) -> Vec<u64> {
    // Each round of a part takes the next seed, so the parts' seeds lie far apart.
    let all = (0..u64::from(PARTS)).map(|part| first + (part << 40));
    rowlock_testing::slices::or_usual(all, [first])
}

/// Runs histories until `commands_min` commands were compared in all parts together. A seed always gives the same ones.
pub(super) fn compare_histories(seed: u64, commands_min: u64, history: impl Fn() -> Histories) {
    for seed in seeds_of_parts(seed) {
        compare_part(seed, commands_min / u64::from(PARTS), &history);
    }
}

fn compare_part(seed: u64, commands_min: u64, history: &dyn Fn() -> Histories) {
    let cases = CASES / PARTS;
    let mut commands = 0;
    for round in 0.. {
        let counted = Cell::new(0);
        let outcome = runner(cases, seed + round).run(&history(), |history| {
            counted.set(counted.get() + run(history, None).0);
            Ok(())
        });
        if let Err(error) = outcome {
            panic!("seed {}: {error}", seed + round);
        }
        commands += counted.get();
        if commands >= commands_min {
            return;
        }
    }
}

/// Checks that these histories have each of the commands accepted, and each refused.
pub(super) fn check_accepted_and_refused(histories: &Histories, commands: &[&'static str]) {
    let mut missing: BTreeSet<(&'static str, bool)> =
        commands.iter().flat_map(|&name| [(name, true), (name, false)]).collect();

    let mut random = runner(1, 0xacce);
    for _ in 0..CASES {
        let outcomes = play(histories.new_tree(&mut random).unwrap().current(), None).outcomes;
        missing.retain(|outcome| !outcomes.contains(outcome));
        if missing.is_empty() {
            return;
        }
    }
    panic!("these commands were never accepted (true) or never refused (false): {missing:?}");
}

/// Number of histories for each seed.
const CASES: u32 = 500;
/// Minimum number of commands in each of the two long tests. There are two so that they run in parallel.
const COMMANDS_MIN: u64 = 500_000;

#[test]
fn p1_p2_p4_p5_p6_p7_random_commands_match_the_model() {
    compare_histories(0x5eed, COMMANDS_MIN, history);
}

#[test]
fn p1_p2_p4_p5_p6_p7_more_random_commands_match_the_model() {
    compare_histories(0xfeed_0000, COMMANDS_MIN, history);
}

#[test]
fn p8_random_waiting_rooms_match_the_model() {
    compare_histories(0x11ee, 100_000, waiting_rooms::waiting_room_history);
}

#[test]
fn random_consumers_match_the_model() {
    compare_histories(0xc0_5e, 50_000, consumers::consumer_history);
}

#[test]
fn random_email_queues_match_the_model() {
    compare_histories(0xe3a11, 20_000, email_queue::email_history);
}

#[test]
fn random_user_lists_match_the_model() {
    compare_histories(0x115_7ed, 50_000, user_lists::user_list_history);
}

#[test]
fn random_accounts_match_the_model() {
    compare_histories(0xacc_0047, 50_000, accounts::account_history);
    compare_histories(0x9e57, 20_000, accounts::guest_history);
}

#[test]
fn p4_p6_random_moves_match_the_model() {
    compare_histories(0x30fe, 100_000, moves::move_history);
}

#[test]
fn random_changes_of_purchases_match_the_model() {
    compare_histories(0xca4d, 100_000, purchases::purchase_history);
}

#[test]
fn p6_random_refund_reports_match_the_model() {
    compare_histories(0xfa11, 100_000, payments::refund_reports::report_history);
}

#[test]
fn random_organisations_match_the_model() {
    compare_histories(0x0f_f1ce, 50_000, organisations::organisation_history);
}

#[test]
fn random_waitlists_match_the_model() {
    compare_histories(0x3a17, 100_000, waitlists::waitlist_history);
}

#[test]
fn p1_p4_p6_random_terms_match_the_model() {
    compare_histories(0x7e45, 100_000, terms::terms_history);
    compare_histories(0x9a47, 50_000, terms::group_promotion_history);
    compare_histories(0x9e5a, 50_000, terms::presale_history);
    compare_histories(0xda45, 50_000, terms::multi_day_history);
}

#[test]
fn p4_random_idempotent_requests_match_the_model() {
    compare_histories(0x0_4de4, 50_000, idempotency::idempotency_history);
    compare_histories(0x57e9, 20_000, idempotency::journal_history);
}

#[test]
fn p4_p6_random_garbage_collections_match_the_model() {
    compare_histories(0x0dd_ba11, 100_000, retention::retention_history);
}
