//! Injected faults, one at a time: the simulation has to find each of them.
//!
//! Each test replays the seed that [`RUNS`] records, with the kinds of faults that reveal the bug. A change to the
//! simulation or to the nodes' timing can move that seed: `UPDATE=1` then searches up to [`SEEDS_MAX`] and records it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::time::Duration;

use rowlock_core::fault_injection::{self, Bug, RuleBug};
use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::{Kind, Plan, Sabotage, simulate};
use rowlock_raft_store::engine::memory::SilentFault;
use rowlock_raft_store::keys::Space;

use crate::machine;

const SEEDS_MAX: u64 = 300;
/// No plan is longer.
const WHOLE_SECONDS: u64 = 30;
/// A search cuts the plan to the first of these lengths that still reveals the fault.
const SHORT_SECONDS: [u64; 2] = [4, 9];
/// A line for each injected fault: the seed that reveals it, the seconds of its plan, and the fault's name.
const RUNS: &str = "tests/system/injected_bugs.txt";
/// Last byte of the keys of a vote and of an applied record.
const VOTE: u8 = 1;
const APPLIED: u8 = 3;

const CRASHES: &[Kind] = &[Kind::PowerCut, Kind::PowerCutAll, Kind::Kill];
const PARTITIONS: &[Kind] = &[Kind::IsolateLeader, Kind::PartitionHalves, Kind::Pause];
const RETRIES: &[Kind] = &[Kind::Reorder, Kind::PacketLoss, Kind::Kill];
const SNAPSHOTS: &[Kind] = &[Kind::Snapshot, Kind::LostDisk, Kind::Kill];
const CLOCKS: &[Kind] = &[Kind::ClockJump, Kind::LeaderTransfer];
const STRANGERS: &[Kind] = &[Kind::WipedDisk, Kind::Pause, Kind::PartitionHalves, Kind::SlowLink];
const PAYMENTS: &[Kind] = &[Kind::Reorder, Kind::PauseApi, Kind::SlowLink];
/// Faults that delay an update of a list until somebody else has gone on.
const STRAGGLERS: &[Kind] = &[Kind::Pause, Kind::SlowLink, Kind::Reorder];
const MOVES: &[Kind] = &[Kind::ShardMove, Kind::IsolateLeader, Kind::PacketLoss, Kind::Pause];

/// Participants that must be there for a bug to be made.
#[derive(Clone, Copy)]
enum Who {
    Workers,
    Part(Part),
    Shoppers(u32),
    /// An operator who upgrades, and callers of new commands.
    Upgrade,
    /// Users whose rows are evicted all the time.
    TinyUserCache,
}

/// The first seconds of a seed's plan.
#[derive(Clone, Copy, Debug)]
struct Run {
    seed: u64,
    seconds: u64,
}

/// Returns the recorded runs by name, and a lock that keeps other tests from writing them.
fn recorded_runs() -> (BTreeMap<String, Run>, File) {
    let lock = File::open(RUNS).unwrap();
    lock.lock().unwrap();
    let parse = |line: &str| {
        let [seed, seconds, name] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{RUNS}: {line}")
        };
        (name.to_owned(), Run { seed: seed.parse().unwrap(), seconds: seconds.parse().unwrap() })
    };
    (fs::read_to_string(RUNS).unwrap().lines().map(parse).collect(), lock)
}

fn record_run(name: &str, run: Run) {
    let (mut runs, _lock) = recorded_runs();
    runs.insert(name.to_owned(), run);
    let line = |(name, run): (String, Run)| format!("{} {} {name}\n", run.seed, run.seconds);
    fs::write(RUNS, runs.into_iter().map(line).collect::<String>()).unwrap();
}

fn plan_of(Run { seed, seconds }: Run, kinds: &[Kind], who: Who) -> Plan {
    let mut plan = Plan::about(seed, kinds);
    match who {
        Who::Workers => {}
        Who::Part(part) => plan.parts = vec![part],
        Who::Shoppers(count) => plan.shoppers = count,
        Who::Upgrade => plan = plan.with_upgrade(seed),
        Who::TinyUserCache => plan = plan.with_tiny_user_cache(seed),
    }
    plan.length = plan.length.min(Duration::from_secs(seconds));
    plan.steps.retain(|step| step.at < plan.length);
    plan
}

/// Asserts that a run has a violation with the injected fault and none without, and prints the violation.
fn found(name: &str, kinds: &[Kind], who: Who, bug: Option<Bug>, sabotage: Option<Sabotage>) {
    let _machine = machine::beside_others();
    let without_fault = |run: Run| simulate(run.seed, &plan_of(run, kinds, who)).violations;
    // With this bug replicas differ too, but callers must notice even if all of them are wrong alike.
    let needs_callers = matches!(bug, Some(Bug::Rule(RuleBug::EvictedRowsReadAsAbsent)));
    let reveal = |run: Run| {
        fault_injection::inject(bug);
        let outcome = simulate(run.seed, &Plan { sabotage, ..plan_of(run, kinds, who) });
        fault_injection::inject(None);
        let mut violations = outcome.violations.into_iter();
        Some((run, violations.find(|it| !needs_callers || it.check == "accounts")?))
    };
    let recorded = recorded_runs().0.remove(name);
    let (run, violation) = recorded.and_then(reveal).unwrap_or_else(|| {
        let searches = std::env::var_os("UPDATE").is_some();
        assert!(searches, "no run in {RUNS} reveals {name:?}: UPDATE=1 searches for one");
        let mut seeds = recorded.map(|run| run.seed).into_iter().chain(1..=SEEDS_MAX);
        let whole = seeds.find_map(|seed| reveal(Run { seed, seconds: WHOLE_SECONDS }));
        let (whole, first) =
            whole.unwrap_or_else(|| panic!("{name} was not found in {SEEDS_MAX} seeds"));
        let (run, violation) = SHORT_SECONDS
            .into_iter()
            .filter_map(|seconds| reveal(Run { seconds, ..whole }))
            .find(|(run, it)| it.check == first.check && without_fault(*run).is_empty())
            .unwrap_or((whole, first));
        record_run(name, run);
        (run, violation)
    });
    assert_eq!(without_fault(run), [], "{run:?}");
    let what: String = violation.what.chars().take(120).collect();
    println!("| {name} | {} | {} | {what}", run.seed, violation.check);
}

fn product(name: &str, kinds: &[Kind], bug: Bug) {
    found(name, kinds, Who::Workers, Some(bug), None);
}

fn core(name: &str, kinds: &[Kind], bug: RuleBug) {
    product(name, kinds, Bug::Rule(bug));
}

fn part(name: &str, kinds: &[Kind], who: Part, bug: RuleBug) {
    found(name, kinds, Who::Part(who), Some(Bug::Rule(bug)), None);
}

fn world(name: &str, kinds: &[Kind], sabotage: Sabotage) {
    found(name, kinds, Who::Workers, None, Some(sabotage));
}

#[test]
fn a_sync_that_is_skipped_is_found() {
    world("sync skipped", CRASHES, Sabotage::Disk(SilentFault::SyncSkipped));
}

#[test]
fn a_vote_that_is_not_kept_is_found() {
    let lie = SilentFault::Lost { space: Space::Meta, end: VOTE };
    world("vote not kept", &[Kind::PowerCutAll, Kind::Reorder], Sabotage::Disk(lie));
}

#[test]
fn an_applied_index_apart_from_its_data_is_found() {
    let lie = SilentFault::NonAtomic { space: Space::Meta, end: APPLIED };
    world("applied index apart from its data", CRASHES, Sabotage::Disk(lie));
}

#[test]
fn stale_reads_are_found() {
    world("stale read", PARTITIONS, Sabotage::StaleReads);
}

#[test]
fn a_vote_that_is_written_behind_an_append_is_found() {
    let lie = SilentFault::Delayed { space: Space::Meta, end: VOTE };
    world("vote behind an append", &[Kind::PowerCutAll, Kind::Reorder], Sabotage::Disk(lie));
}

#[test]
fn who_comes_back_under_an_old_id_on_an_empty_disk_is_found() {
    product("empty disk under an old id", STRANGERS, Bug::StrangerTrusted);
}

#[test]
fn a_learner_whose_word_counts_is_found() {
    world("learner's word counted", MOVES, Sabotage::LearnerCounted);
}

#[test]
fn a_new_leader_that_renews_holds_is_found() {
    product("holds renewed by a new leader", PARTITIONS, Bug::HoldsRenewed);
}

#[test]
fn request_keys_that_a_snapshot_loses_are_found() {
    product("request keys lost in a snapshot", SNAPSHOTS, Bug::SnapshotKeysLost);
}

#[test]
fn a_hold_that_is_granted_in_part_is_found() {
    core("hold granted in part", &[Kind::Kill], RuleBug::PartialGrant);
}

#[test]
fn an_overtaken_attempt_that_is_obeyed_is_found() {
    let bug = Some(Bug::Rule(RuleBug::StaleAttemptAccepted));
    found("overtaken attempt obeyed", PAYMENTS, Who::Shoppers(24), bug, None);
}

#[test]
fn a_late_listing_that_passes_for_a_new_one_is_found() {
    part("late listing taken", STRAGGLERS, Part::Lists, RuleBug::StaleListingAccepted);
}

#[test]
fn a_vote_that_counts_early_is_found() {
    product("vote not awaited", &[Kind::PowerCutAll, Kind::SlowDisk], Bug::VoteNotAwaited);
}

#[test]
fn an_append_that_counts_early_is_found() {
    product("append not awaited", CRASHES, Bug::AppendNotAwaited);
}

#[test]
fn a_read_that_is_not_confirmed_is_found() {
    product("read not confirmed", PARTITIONS, Bug::ReadUnconfirmed);
}

#[test]
fn a_lost_request_that_is_called_unsent_is_found() {
    world("lost request called unsent", PARTITIONS, Sabotage::LostCalledUnsent);
}

#[test]
fn an_unchecked_clock_is_found() {
    product("clock not checked", CLOCKS, Bug::ClockUnchecked);
}

#[test]
fn entries_that_are_applied_again_are_found() {
    product("applied again after a restart", CRASHES, Bug::AppliedBehind);
}

#[test]
fn a_row_that_a_snapshot_loses_is_found() {
    product("row of a snapshot lost", SNAPSHOTS, Bug::SnapshotRowLost);
}

#[test]
fn members_that_a_snapshot_forgets_are_found() {
    product("members forgotten with a snapshot", SNAPSHOTS, Bug::MembersForgotten);
}

#[test]
fn a_taken_seat_that_is_given_again_is_found() {
    core("taken seat given again", &[Kind::Kill], RuleBug::TakenSeatGranted);
}

#[test]
fn a_forgotten_key_is_found() {
    core("request key forgotten", RETRIES, RuleBug::IdempotencyKeyForgotten);
}

#[test]
fn a_hold_that_ends_early_is_found() {
    core("hold ends early", CLOCKS, RuleBug::ClockBoundIgnored);
}

#[test]
fn a_hold_that_is_swept_before_its_time_is_found() {
    core("hold swept before its time", &[Kind::Kill], RuleBug::LiveHoldSwept);
}

#[test]
fn an_answer_before_its_commit_is_found() {
    product("answer before its commit", PARTITIONS, Bug::SilenceCounted);
}

#[test]
fn a_leader_that_forgets_the_cluster_version_is_found() {
    found("version gate forgotten", &[Kind::Kill], Who::Upgrade, Some(Bug::GateForgotten), None);
}

#[test]
fn a_row_that_is_evicted_before_it_is_written_is_found() {
    let bug = Some(Bug::Rule(RuleBug::RowEvictedUnwritten));
    found("row evicted before it is written", CRASHES, Who::TinyUserCache, bug, None);
}

#[test]
fn an_undeclared_row_is_found_although_it_is_cached() {
    found("row not declared", &[], Who::Part(Part::Accounts), Some(Bug::RowUndeclared), None);
}

#[test]
fn an_evicted_row_that_counts_as_absent_is_found() {
    let bug = Some(Bug::Rule(RuleBug::EvictedRowsReadAsAbsent));
    found("evicted row read as absent", SNAPSHOTS, Who::TinyUserCache, bug, None);
}

#[test]
fn a_fence_that_is_ignored_is_found() {
    core("payment fence ignored", PARTITIONS, RuleBug::FenceIgnored);
}

#[test]
fn a_failed_sync_that_is_tried_again_is_found() {
    product("failed sync tried again", &[Kind::DiskError], Bug::SyncRetried);
}

#[test]
fn a_gap_in_the_feed_is_found() {
    product("gap in the feed after a snapshot", SNAPSHOTS, Bug::FeedGapped);
}

#[test]
fn a_ticket_that_is_let_in_twice_is_found() {
    part("ticket let in twice", RETRIES, Part::Crowd, RuleBug::TicketRedeemedTwice);
}

#[test]
fn a_redemption_that_is_not_written_is_found() {
    part("redemption forgotten by a restart", CRASHES, Part::Crowd, RuleBug::ExtrasNotWritten);
}

#[test]
fn who_is_served_out_of_turn_is_found() {
    part("last in line served first", RETRIES, Part::Waitlist, RuleBug::WaitlistReversed);
}

#[test]
fn a_buyer_who_overtakes_those_who_wait_is_found() {
    part("buyer before those who wait", RETRIES, Part::Waitlist, RuleBug::BuyerOvertakesWaitlist);
}

#[test]
fn who_shops_without_a_pass_is_found() {
    part("holds without a pass", RETRIES, Part::Room, RuleBug::PassUnchecked);
}

#[test]
fn a_promotion_that_too_many_have_is_found() {
    part("promotion used too often", RETRIES, Part::Terms, RuleBug::PromotionOverused);
}

#[test]
fn a_user_with_too_many_places_is_found() {
    part("places in areas not counted", RETRIES, Part::Terms, RuleBug::AreasUncounted);
}

#[test]
fn a_hold_while_the_sale_rests_is_found() {
    part("holds while the sale is paused", RETRIES, Part::Office, RuleBug::PauseIgnored);
}

#[test]
fn an_exchange_that_is_done_again_is_found() {
    part("exchange done again", RETRIES, Part::Office, RuleBug::ExchangeRepeated);
}
