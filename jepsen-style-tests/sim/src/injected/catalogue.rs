//! The bugs that can be injected. Each needs a test in the fault suite's `tests/system/injected_bugs.rs`.

use rowlock_core::fault_injection::{Bug, RuleBug};
use rowlock_raft_store::engine::memory::SilentFault;
use rowlock_raft_store::keys::Space;

use super::{Callers, InjectedBug};
use crate::parts::Part;
use crate::plan::{Kind, Sabotage};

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

pub const BUGS: &[InjectedBug] = &[
    // Storage.
    InjectedBug {
        name: "sync-skipped",
        effect: "Disks confirm a sync without doing it.",
        sabotage: Sabotage::Disk(SilentFault::SyncSkipped),
        faults: CRASHES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "failed-sync-retried",
        effect: "A node retries a failed sync, and trusts the result.",
        sabotage: Sabotage::Code(Bug::SyncRetried),
        faults: &[Kind::DiskError],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "vote-not-kept",
        effect: "Disks lose votes.",
        sabotage: Sabotage::Disk(SilentFault::Lost { space: Space::Meta, end: VOTE }),
        faults: &[Kind::PowerCutAll, Kind::Reorder],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "vote-written-late",
        effect: "A vote reaches the disk after later log entries.",
        sabotage: Sabotage::Disk(SilentFault::Delayed { space: Space::Meta, end: VOTE }),
        // The power must fail between a vote and the next write, and a slow disk makes that time longer.
        faults: &[Kind::PowerCutAll, Kind::SlowDisk],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "flush-not-atomic",
        effect: "The applied index is written apart from the data.",
        sabotage: Sabotage::Disk(SilentFault::NonAtomic { space: Space::Meta, end: APPLIED }),
        faults: CRASHES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "applied-twice",
        effect: "A node applies entries again after a restart.",
        sabotage: Sabotage::Code(Bug::AppliedBehind),
        faults: CRASHES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "row-evicted-unwritten",
        effect: "The cache evicts a user before it is written.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::RowEvictedUnwritten)),
        faults: CRASHES,
        callers: Callers::TinyUserCache,
    },
    InjectedBug {
        name: "evicted-row-read-as-absent",
        effect: "A user who is not in the cache counts as absent.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::EvictedRowsReadAsAbsent)),
        faults: SNAPSHOTS,
        callers: Callers::TinyUserCache,
    },
    InjectedBug {
        name: "row-not-declared",
        effect: "A command uses a row that it has not asked to load.",
        sabotage: Sabotage::Code(Bug::RowUndeclared),
        faults: &[],
        callers: Callers::Part(Part::Accounts),
    },
    // Consensus.
    InjectedBug {
        name: "vote-not-awaited",
        effect: "A vote counts before it is on disk.",
        sabotage: Sabotage::Code(Bug::VoteNotAwaited),
        faults: &[Kind::PowerCutAll, Kind::SlowDisk],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "append-not-awaited",
        effect: "A log entry counts before it is on disk.",
        sabotage: Sabotage::Code(Bug::AppendNotAwaited),
        faults: CRASHES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "answer-before-commit",
        effect: "A silent follower counts towards the majority.",
        sabotage: Sabotage::Code(Bug::SilenceCounted),
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "learner-counted",
        effect: "A learner counts towards the majority.",
        sabotage: Sabotage::LearnerCounted,
        faults: MOVES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "wiped-disk-trusted",
        effect: "A node with a wiped disk is accepted under its old id.",
        sabotage: Sabotage::Code(Bug::StrangerTrusted),
        faults: STRANGERS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "stale-read",
        effect: "Any replica answers reads, however far behind it is.",
        sabotage: Sabotage::StaleReads,
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "read-not-confirmed",
        effect: "A leader answers reads without confirming that it leads.",
        sabotage: Sabotage::Code(Bug::ReadUnconfirmed),
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "cluster-version-ignored",
        effect: "A leader accepts new commands before an upgrade is final.",
        sabotage: Sabotage::Code(Bug::GateForgotten),
        faults: &[Kind::Kill],
        callers: Callers::Upgrade,
    },
    // Snapshots.
    InjectedBug {
        name: "snapshot-loses-rows",
        effect: "Each part of a snapshot loses its last row.",
        sabotage: Sabotage::Code(Bug::SnapshotRowLost),
        faults: SNAPSHOTS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "snapshot-loses-keys",
        effect: "A snapshot lacks the idempotency keys.",
        sabotage: Sabotage::Code(Bug::SnapshotKeysLost),
        faults: SNAPSHOTS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "snapshot-loses-members",
        effect: "A snapshot lacks the shard's membership.",
        sabotage: Sabotage::Code(Bug::MembersForgotten),
        faults: SNAPSHOTS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "gap-in-feed",
        effect: "The change feed skips changes after a snapshot.",
        sabotage: Sabotage::Code(Bug::FeedGapped),
        faults: SNAPSHOTS,
        callers: Callers::Drawn,
    },
    // Time.
    InjectedBug {
        name: "clock-not-checked",
        effect: "A leader trusts its own clock.",
        sabotage: Sabotage::Code(Bug::ClockUnchecked),
        faults: CLOCKS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "hold-ends-early",
        effect: "Holds expire without allowing for clock error.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::ClockBoundIgnored)),
        faults: CLOCKS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "live-hold-swept",
        effect: "The clean-up of expired holds also takes live ones.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::LiveHoldSwept)),
        faults: &[Kind::Kill],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "holds-renewed",
        effect: "A new leader gives each hold its full time again.",
        sabotage: Sabotage::Code(Bug::HoldsRenewed),
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    // Retries.
    InjectedBug {
        name: "idempotency-key-forgotten",
        effect: "A retried request is carried out again.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::IdempotencyKeyForgotten)),
        faults: RETRIES,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "lost-request-called-unsent",
        effect: "A request without an answer is reported as never sent.",
        sabotage: Sabotage::LostCalledUnsent,
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "exchange-repeated",
        effect: "A retried exchange of seats is carried out again.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::ExchangeRepeated)),
        faults: RETRIES,
        callers: Callers::Part(Part::Office),
    },
    InjectedBug {
        name: "stale-listing-accepted",
        effect: "A delayed update overwrites a user's list of bookings.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::StaleListingAccepted)),
        faults: STRAGGLERS,
        callers: Callers::Part(Part::Lists),
    },
    // The rules of a sale.
    InjectedBug {
        name: "taken-seat-given-again",
        effect: "A hold gets a seat that is taken.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::TakenSeatGranted)),
        faults: &[Kind::Kill],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "hold-granted-in-part",
        effect: "A hold gets only some of its seats.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::PartialGrant)),
        faults: &[Kind::Kill],
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "payment-fence-ignored",
        effect: "A payment in progress does not protect its hold.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::FenceIgnored)),
        faults: PARTITIONS,
        callers: Callers::Drawn,
    },
    InjectedBug {
        name: "stale-payment-accepted",
        effect: "A payment attempt counts although a later one has begun.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::StaleAttemptAccepted)),
        faults: PAYMENTS,
        callers: Callers::Shoppers(24),
    },
    InjectedBug {
        name: "ticket-let-in-twice",
        effect: "A used ticket admits again.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::TicketRedeemedTwice)),
        faults: RETRIES,
        callers: Callers::Part(Part::Crowd),
    },
    InjectedBug {
        name: "redemption-not-written",
        effect: "A restart forgets that a ticket was used.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::ExtrasNotWritten)),
        faults: CRASHES,
        callers: Callers::Part(Part::Crowd),
    },
    InjectedBug {
        name: "waitlist-reversed",
        effect: "A waitlist serves its last user first.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::WaitlistReversed)),
        faults: RETRIES,
        callers: Callers::Part(Part::Waitlist),
    },
    InjectedBug {
        name: "waitlist-overtaken",
        effect: "A buyer gets seats that are due to the waitlist.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::BuyerOvertakesWaitlist)),
        faults: RETRIES,
        callers: Callers::Part(Part::Waitlist),
    },
    InjectedBug {
        name: "waiting-room-ignored",
        effect: "A hold needs no pass from the waiting room.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::PassUnchecked)),
        faults: RETRIES,
        callers: Callers::Part(Part::Room),
    },
    InjectedBug {
        name: "promotion-used-too-often",
        effect: "A promotion can be used beyond its limit.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::PromotionOverused)),
        faults: RETRIES,
        callers: Callers::Part(Part::Terms),
    },
    InjectedBug {
        name: "areas-not-counted",
        effect: "Standing places don't count towards a buyer's limit.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::AreasUncounted)),
        faults: RETRIES,
        callers: Callers::Part(Part::Terms),
    },
    InjectedBug {
        name: "pause-ignored",
        effect: "A paused sale grants holds.",
        sabotage: Sabotage::Code(Bug::Rule(RuleBug::PauseIgnored)),
        faults: RETRIES,
        callers: Callers::Part(Part::Office),
    },
];
