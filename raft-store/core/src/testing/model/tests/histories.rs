//! Runs the random histories, and checks that they find every injected bug.

use super::*;
use crate::fault_injection::{Bug, RuleBug, inject};

type Histories = BoxedStrategy<Vec<(i64, Op)>>;

pub(super) fn runner(cases: u32, seed: u64) -> TestRunner {
    TestRunner::new(ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        ..ProptestConfig::default()
    })
}

/// Runs histories until `commands_min` commands were compared, or a fifth of them without `LONG=1`. A seed always gives
/// the same histories, of which the short run takes the first.
pub(super) fn compare_histories(seed: u64, commands_min: u64, history: impl Fn() -> Histories) {
    let divisor = if std::env::var_os("LONG").is_some() { 1 } else { 5 };
    let (cases, commands_min) = (CASES / divisor, commands_min / u64::from(divisor));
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
fn random_user_lists_match_the_model() {
    compare_histories(0x115_7ed, 50_000, user_lists::user_list_history);
}

#[test]
fn random_accounts_match_the_model() {
    compare_histories(0xacc_0047, 50_000, accounts::account_history);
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
}

#[test]
fn p4_p6_random_garbage_collections_match_the_model() {
    compare_histories(0x0dd_ba11, 100_000, retention::retention_history);
}

/// The model would be useless if it did not notice bugs.
#[test]
fn model_finds_each_injected_bug_of_the_first_half() {
    assert_all_found(RuleBug::ALL.iter().step_by(2));
}

/// The bugs are split over two tests so that they run in parallel.
#[test]
fn model_finds_each_injected_bug_of_the_second_half() {
    assert_all_found(RuleBug::ALL.iter().skip(1).step_by(2));
}

/// Maximum number of seeds to try for one bug. Most bugs show at once, but some only in one history of ten thousand.
const SEEDS_MAX: u64 = 1_000;

/// Returns the one kind of history that finds a rare bug. Searching all kinds would take minutes.
fn histories_for(bug: RuleBug) -> Option<fn() -> Histories> {
    match bug {
        RuleBug::DeskSaleUnfenced
        | RuleBug::LateSaleNotRefunded
        | RuleBug::CaptureNotAwaited
        | RuleBug::ExchangeUnfenced
        | RuleBug::RefundedAfterChargeback
        | RuleBug::DeskRefundSentToProvider
        | RuleBug::ChargedBackTicketAdmitted
        | RuleBug::ComplimentaryTicketCharged => Some(payments::payment_history),
        RuleBug::ArchivedWithUnpaidRefund => Some(retention::retention_history),
        RuleBug::BuyerOvertakesWaitlist => Some(waitlists::waitlist_history),
        RuleBug::LinkUsedAgain | RuleBug::ResetKeepsApiKeys | RuleBug::RevokedApiKeyReissued => {
            Some(accounts::account_history)
        }
        RuleBug::PromotionKept => Some(terms::group_promotion_history),
        RuleBug::CapacityExceeded
        | RuleBug::CapacityNotFreed
        | RuleBug::DailyAreaCapacityExceeded
        | RuleBug::TicketDayIgnored => Some(terms::multi_day_history),
        _ => None,
    }
}

/// Returns the seed that showed a rare bug, to be tried first. If the histories change, the search goes on with the
/// other seeds.
fn first_seed(bug: RuleBug) -> u64 {
    match bug {
        RuleBug::LapsedUncounted
        | RuleBug::ReleasedPlacesCharged
        | RuleBug::LeaversNotWritten
        | RuleBug::CollectedEarly => 1,
        RuleBug::ComplimentaryTicketCharged
        | RuleBug::DeskRefundSentToProvider
        | RuleBug::RefundedAfterChargeback
        | RuleBug::ReturnDeadlineIgnored
        | RuleBug::ChargedBackTicketAdmitted
        | RuleBug::AllocatedSeatSold
        | RuleBug::QuotaCountsSoldSeats => 2,
        RuleBug::VoidTicketAdmitted
        | RuleBug::UpgradeUncharged
        | RuleBug::QuotaIgnored
        | RuleBug::ExtensionIgnored
        | RuleBug::StaleAttemptAccepted
        | RuleBug::WaitlistReversed
        | RuleBug::InvitationUsedAgain
        | RuleBug::RefundOmitsTax => 3,
        RuleBug::ExchangeBypassesRefundPolicy => 4,
        RuleBug::DrawSkipped => 6,
        RuleBug::OldTicketCodeAccepted => 7,
        RuleBug::ReturnFeeForgotten => 11,
        RuleBug::LinkUsedAgain => 14,
        RuleBug::DeskSaleUnfenced => 15,
        RuleBug::ExchangeSurplusKept => 17,
        RuleBug::RejoinAddsDrawEntry => 18,
        RuleBug::PaymentCollected | RuleBug::BuyerOvertakesWaitlist => 19,
        RuleBug::LateSaleNotRefunded => 31,
        RuleBug::OfferIgnoresLimits => 48,
        RuleBug::CaptureNotAwaited => 52,
        RuleBug::DailyAreaCapacityExceeded => 68,
        RuleBug::ExchangeUnfenced => 96,
        RuleBug::ArchivedWithUnpaidRefund => 198,
        _ => 0,
    }
}

fn assert_all_found<'a>(bugs: impl Iterator<Item = &'a RuleBug>) {
    let mut missed = Vec::new();
    for &bug in bugs {
        inject(Some(Bug::Rule(bug)));
        let first = first_seed(bug);
        let found = (first..SEEDS_MAX).chain(0..first).find(|&seed| {
            if let Some(history) = histories_for(bug) {
                return finds_bug(&[history], 20, 0xbad_5eed + seed * 1_000);
            }
            // Some features have histories of their own, in which their bugs are looked for.
            let of_events = [
                history,
                waiting_rooms::waiting_room_history,
                doors::door_history,
                payments::payment_history,
                waitlists::waitlist_history,
                terms::terms_history,
                retention::retention_history,
                idempotency::idempotency_history,
            ];
            // Consumers, user lists, accounts, organisations and scarce promotions need fewer histories.
            let others = [
                consumers::consumer_history,
                user_lists::user_list_history,
                accounts::account_history,
                organisations::organisation_history,
                terms::promotion_history,
            ];
            finds_bug(&of_events, 12, 0xbad_5eed + seed * 1_000)
                || finds_bug(&others, 8, 0xc0_5e00 + seed)
        });
        inject(None);
        match found {
            Some(seed) => println!("{bug:?} is found with seed {seed}"),
            None => missed.push(bug),
        }
    }
    assert_eq!(missed, [], "these bugs are not found");
}

/// Returns true if the injected bug is found within `each` histories of each strategy.
fn finds_bug(strategies: &[fn() -> Histories], each: usize, seed: u64) -> bool {
    // No shrinking: it is enough to find the bug.
    let mut random = runner(1, seed);
    let mut all = (0..each).flat_map(|_| strategies);
    all.any(|history| {
        let history = history().new_tree(&mut random).unwrap().current();
        std::panic::catch_unwind(|| run(history, Some(EvictingReplica::new()))).is_err()
    })
}
