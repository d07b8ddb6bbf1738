//! The random histories themselves, and whether they would find a bug.

use super::*;

type Histories = BoxedStrategy<Vec<(i64, Wish)>>;

pub(super) fn runner(cases: u32, seed: u64) -> TestRunner {
    TestRunner::new(ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        ..ProptestConfig::default()
    })
}

/// The same histories at every run; another seed, other histories.
fn check(seed: u64, commands_min: u64, steps: impl Fn() -> Histories) {
    let mut commands = 0;
    for round in 0.. {
        let counted = Cell::new(0);
        let outcome = runner(CASES, seed + round).run(&steps(), |steps| {
            counted.set(counted.get() + run(steps, None).0);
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

/// Histories of one seed.
const CASES: u32 = 500;
/// Commands of one test, at least. There are two tests, for two cores.
const COMMANDS_MIN: u64 = 500_000;

#[test]
fn p1_p2_p4_p5_p6_p7_half_a_million_random_commands_match_the_model() {
    check(0x5eed, COMMANDS_MIN, steps);
}

#[test]
fn p1_p2_p4_p5_p6_p7_another_half_million_match_the_model() {
    check(0xfeed_0000, COMMANDS_MIN, steps);
}

#[test]
fn p8_random_waiting_rooms_match_the_model() {
    check(0x11ee, 100_000, waiting_rooms::line_steps);
}

#[test]
fn random_consumers_match_the_model() {
    check(0xc0_5e, 50_000, consumers::reader_steps);
}

#[test]
fn random_lists_of_users_match_the_model() {
    check(0x115_7ed, 50_000, user_lists::shelf_steps);
}

#[test]
fn random_accounts_match_the_model() {
    check(0xacc_0047, 50_000, accounts::key_steps);
}

#[test]
fn random_organisations_match_the_model() {
    check(0x0f_f1ce, 50_000, organisations::firm_steps);
}

#[test]
fn random_waitlists_match_the_model() {
    check(0x3a17, 100_000, waitlists::wait_steps);
}

#[test]
fn p1_p4_p6_random_terms_match_the_model() {
    check(0x7e45, 100_000, terms::terms_steps);
    check(0x9a47, 50_000, terms::party_steps);
    check(0x9e5a, 50_000, terms::presale_steps);
    check(0xda45, 50_000, terms::days_steps);
}

#[test]
fn p4_random_orders_match_the_model() {
    check(0x0_4de4, 50_000, idempotency::order_steps);
}

#[test]
fn p4_p6_random_collections_match_the_model() {
    check(0x0dd_ba11, 100_000, retention::keep_steps);
}

/// The model would be useless if it did not notice bugs.
#[test]
fn every_injected_bug_is_found() {
    find(fault_injection::tests::ALL.iter().step_by(2));
}

/// The other half, for the other core.
#[test]
fn every_other_injected_bug_is_found() {
    find(fault_injection::tests::ALL.iter().skip(1).step_by(2));
}

/// Most bugs show in the first histories, some in one of ten thousand.
const SEEDS_MAX: u64 = 1_000;

/// Returns the histories to search for a bug that is so rare that all kinds of histories would take minutes.
fn shown_by(bug: fault_injection::RuleBug) -> Option<fn() -> Histories> {
    use fault_injection::RuleBug;
    match bug {
        RuleBug::LateChargeKept
        | RuleBug::LateSaleKept
        | RuleBug::CaptureNotAwaited
        | RuleBug::ExchangeUnfenced
        | RuleBug::PaidTwice
        | RuleBug::DeskRefundSent
        | RuleBug::ChargedBackLetIn
        | RuleBug::GiftIsCharged => Some(payments::money_steps),
        RuleBug::ArchivedOwing => Some(retention::keep_steps),
        RuleBug::BuyerFirst => Some(waitlists::wait_steps),
        RuleBug::PromotionKept => Some(terms::party_steps),
        RuleBug::CapacityPassed
        | RuleBug::CapacityKept
        | RuleBug::DayCrowded
        | RuleBug::DayIgnored => Some(terms::days_steps),
        _ => None,
    }
}

/// Returns the seed that showed a rare bug, to be tried first. If the histories change, the search goes on with the
/// other seeds.
fn first_seed(bug: fault_injection::RuleBug) -> u64 {
    use fault_injection::RuleBug;
    match bug {
        RuleBug::FormerHolderStays
        | RuleBug::KeptSold
        | RuleBug::KeyComesBack
        | RuleBug::ReturnedByExchange
        | RuleBug::VoidLetIn => 2,
        RuleBug::AttemptUnchecked
        | RuleBug::LastFirst
        | RuleBug::LeftOverKept
        | RuleBug::LinkUsedAgain
        | RuleBug::ReturnFeeForgotten => 3,
        RuleBug::RejoinedTwice => 11,
        RuleBug::OfferUnlimited => 19,
        RuleBug::CaptureNotAwaited => 20,
        RuleBug::LateSaleKept => 21,
        RuleBug::ExchangeUnfenced => 41,
        RuleBug::ArchivedOwing => 158,
        _ => 0,
    }
}

fn find<'a>(bugs: impl Iterator<Item = &'a fault_injection::RuleBug>) {
    for &bug in bugs {
        fault_injection::tests::inject(Some(bug));
        let first = first_seed(bug);
        let found = (first..SEEDS_MAX).chain(0..first).any(|seed| {
            if let Some(steps) = shown_by(bug) {
                return shows(&[steps], 20, 0xbad_5eed + seed * 1_000);
            }
            // Some features have histories of their own, in which their bugs are looked for.
            let of_events = [
                steps,
                waiting_rooms::line_steps,
                doors::door_steps,
                payments::money_steps,
                waitlists::wait_steps,
                terms::terms_steps,
                retention::keep_steps,
                idempotency::order_steps,
            ];
            // Consumers, lists of users, accounts and organisations have nothing to do with events.
            let apart = [
                consumers::reader_steps,
                user_lists::shelf_steps,
                accounts::key_steps,
                organisations::firm_steps,
                terms::promotion_steps,
            ];
            shows(&of_events, 12, 0xbad_5eed + seed * 1_000) || shows(&apart, 8, 0xc0_5e00 + seed)
        });
        fault_injection::tests::inject(None);
        assert!(found, "{bug:?} is not found");
    }
}

/// Returns true if the injected bug shows in one of so many histories of each kind.
fn shows(kinds: &[fn() -> Histories], each: usize, seed: u64) -> bool {
    // No shrinking: it is enough to find the bug.
    let mut random = runner(1, seed);
    let mut all = (0..each).flat_map(|_| kinds);
    all.any(|steps| {
        let steps = steps().new_tree(&mut random).unwrap().current();
        std::panic::catch_unwind(|| run(steps, Some(Sleeper::new()))).is_err()
    })
}
