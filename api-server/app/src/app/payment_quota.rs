//! Divides the payment provider's quota among the background work of all servers. Time is an argument.
//!
//! The unit is one payment or refund, which is a turn of `api_payments::traffic`. Every server reads all feeds, so all
//! compute nearly the same division without talking to each other:
//!
//! ```text
//! quota - payments of the last second, and at least a fifth of the quota
//!   1/5  webhooks, in equal parts for each server
//!   4/5  reconcilers, by shard; a comparison after a restore takes half of this
//! ```
//!
//! The shards' part goes mostly to those whose feeds show payments and refunds, so that one cancelled date can use it.
//! The rest is divided equally, since no feed shows the refunds that a provider refuses or puts off.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_payments::token_bucket::TokenBucket;
use rowlock_client::types::{Change, ChangeKind, ShardId};
use rowlock_client::{combined, moves};
use tokio::time::Instant;

use crate::app::duties::{Duties, Duty};

/// Stripe allows 100 requests a second by default, and a payment or refund takes up to four.
pub const PER_SECOND_DEFAULT: u16 = 25;
const SECOND: Duration = Duration::from_secs(1);
/// Background work gets at least the quota divided by this.
const FLOOR_DIVISOR: u32 = 5;
const WEBHOOK_PART: f64 = 0.2;
/// The part of the reconcilers' quota that is divided equally among the shards.
const EQUAL_PART: f64 = 0.2;
/// A change counts towards its shard's activity with a weight that falls by the factor e in this time.
const ACTIVITY_DECAY: Duration = Duration::from_secs(30);
/// A cancellation decides all its refunds at once, and must not outweigh an on-sale in another shard for minutes.
const ACTIVITY_MAX: f64 = 300.0;
/// Unused quota is kept for this long. Webhooks come in groups, whereas a backlog can wait.
const BURST: Duration = Duration::from_millis(250);
const WEBHOOK_BURST: Duration = SECOND;

/// A kind of background work with a part of the quota to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    Reconciler,
    Webhooks,
    Restore,
}

/// The facts besides the feeds that a server's part depends on.
#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    pub servers: u32,
    pub shards: u32,
    pub reconciled_shards: &'a Duties,
    pub is_restore_pending: bool,
    /// True if a provider has recently answered this server with 429.
    pub is_rate_limited: bool,
}

#[derive(Debug)]
pub struct PaymentQuota {
    per_second: AtomicU16,
    demand: Mutex<Demand>,
    reconciler: Arc<TokenBucket>,
    webhooks: Arc<TokenBucket>,
    restore: Arc<TokenBucket>,
}

#[derive(Debug, Default)]
struct Demand {
    /// Times at which the payments of the last second began.
    payments: VecDeque<Instant>,
    /// The activity of each shard, and the time at which it had that value.
    activity: BTreeMap<ShardId, (f64, Instant)>,
}

impl Demand {
    fn forget_old_payments(&mut self, now: Instant) {
        let is_old = |at: &mut Instant| now.saturating_duration_since(*at) >= SECOND;
        while self.payments.pop_front_if(is_old).is_some() {}
    }

    fn activity_of(&self, shard: ShardId, now: Instant) -> f64 {
        self.activity.get(&shard).map_or(0.0, |(activity, at)| {
            let age = now.saturating_duration_since(*at);
            activity * (-age.div_duration_f64(ACTIVITY_DECAY)).exp()
        })
    }

    fn add_activity(&mut self, shard: ShardId, now: Instant) {
        let activity = (self.activity_of(shard, now) + 1.0).min(ACTIVITY_MAX);
        self.activity.insert(shard, (activity, now));
    }

    /// Returns this server's part of the reconcilers' quota, from 0 to 1.
    fn own_part(&self, situation: &Situation<'_>, now: Instant) -> f64 {
        let shards = (0..situation.shards).map(ShardId);
        let equal = 1.0 / f64::from(situation.shards.max(1));
        // Each shard has a little activity to begin with, so that idle shards have equal parts.
        let weight = |shard| self.activity_of(shard, now) + equal;
        let total_weight: f64 = shards.clone().map(weight).sum();

        let own_part_of = |shard| {
            let part = EQUAL_PART * equal + (1.0 - EQUAL_PART) * weight(shard) / total_weight;
            match situation.reconciled_shards.of(shard) {
                Duty::Alone => part,
                Duty::Shared => part / f64::from(situation.servers.max(1)),
                Duty::Off => 0.0,
            }
        };
        shards.map(own_part_of).sum()
    }
}

impl Default for PaymentQuota {
    fn default() -> Self {
        Self {
            per_second: AtomicU16::new(PER_SECOND_DEFAULT),
            demand: Mutex::default(),
            reconciler: Arc::new(TokenBucket::new(BURST)),
            webhooks: Arc::new(TokenBucket::new(WEBHOOK_BURST)),
            restore: Arc::new(TokenBucket::new(BURST)),
        }
    }
}

impl PaymentQuota {
    /// Sets the number of payments and refunds that the provider allows, for all servers together.
    pub fn set_per_second(&self, per_second: u16) {
        self.per_second.store(per_second.max(1), Ordering::Relaxed);
    }

    fn demand(&self) -> MutexGuard<'_, Demand> {
        self.demand.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn observe(&self, shard: ShardId, change: &Change) {
        if is_start_of_charge(change) {
            self.note_payment(shard, Instant::now());
        } else if matches!(
            change.kind,
            ChangeKind::RefundOwed { .. }
                | ChangeKind::PlacesRefunded { .. }
                | ChangeKind::RefundSettled { .. }
        ) {
            self.note_refund(shard, Instant::now());
        }
    }

    pub fn note_payment(&self, shard: ShardId, now: Instant) {
        let mut demand = self.demand();
        demand.forget_old_payments(now);
        demand.payments.push_back(now);
        demand.add_activity(shard, now);
    }

    pub fn note_refund(&self, shard: ShardId, now: Instant) {
        self.demand().add_activity(shard, now);
    }

    pub(crate) const fn bucket(&self, lane: Lane) -> &Arc<TokenBucket> {
        match lane {
            Lane::Reconciler => &self.reconciler,
            Lane::Webhooks => &self.webhooks,
            Lane::Restore => &self.restore,
        }
    }

    /// Returns the turns a second that this server may take in a lane.
    pub fn rate(&self, lane: Lane, situation: &Situation<'_>, now: Instant) -> f64 {
        let mut demand = self.demand();
        demand.forget_old_payments(now);

        let quota = u32::from(self.per_second.load(Ordering::Relaxed));
        let payments = u32::try_from(demand.payments.len()).unwrap_or(u32::MAX);
        let unused = if situation.is_rate_limited { 0 } else { quota.saturating_sub(payments) };
        let background = f64::from(unused.max(quota.div_ceil(FLOOR_DIVISOR)));

        let of_reconcilers = background * (1.0 - WEBHOOK_PART);
        let of_restore = of_reconcilers / 2.0;
        match lane {
            Lane::Webhooks => background * WEBHOOK_PART / f64::from(situation.servers.max(1)),
            Lane::Restore => of_restore,
            Lane::Reconciler if situation.is_restore_pending => {
                (of_reconcilers - of_restore) * demand.own_part(situation, now)
            }
            Lane::Reconciler => of_reconcilers * demand.own_part(situation, now),
        }
    }
}

/// True if a payment begins that has a charge of its own. Moves, and the other dates of an order, have none.
pub(crate) fn is_start_of_charge(change: &Change) -> bool {
    let without_charge =
        [moves::BEGIN_COMMAND, moves::BEGIN_REDUCED_COMMAND, combined::JOIN_COMMAND];
    matches!(change.kind, ChangeKind::PaymentStarted { .. })
        && !without_charge.contains(&&*change.command)
}
