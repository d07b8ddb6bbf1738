//! Memory pressure: the node says how much memory is to spare, and the caches of its groups shrink by what is lacking.
//!
//! The store never measures memory itself. Unless the node reports a shortage, only the limits in `Tuning` apply, so
//! simulations stay deterministic. All sizes of caches here are the core's estimates.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// A shortage is divided among the caches by size. Events with holds can't give their part, so each cache is asked for
/// this many times as much.
const SHORTAGE_FACTOR: u128 = 2;
/// A state takes up to this many times its estimate.
const ESTIMATE_FACTOR_MAX: u64 = 3;

/// Sizes below which a shortage does not shrink a group's caches. Without them, a node that is full of holds would read
/// its busiest events and users from disk again and again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Floors {
    /// For events that could be evicted.
    pub event_bytes: u64,
    pub user_bytes: u64,
}

/// The figures that a node and the groups of its store exchange. No method blocks.
#[derive(Debug)]
pub struct Pressure {
    cached_bytes: AtomicU64,
    spare_bytes: AtomicI64,
}

impl Default for Pressure {
    fn default() -> Self {
        Self { cached_bytes: AtomicU64::new(0), spare_bytes: AtomicI64::new(i64::MAX) }
    }
}

impl Pressure {
    /// Returns the size of the events and users that all groups have in memory, including states that are being loaded.
    pub fn cached_bytes(&self) -> u64 {
        self.cached_bytes.load(Ordering::Relaxed)
    }

    /// Sets the memory that is left for the caches. If it is negative, they shrink at each eviction.
    pub fn set_spare_bytes(&self, bytes: i64) {
        self.spare_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn is_short(&self) -> bool {
        self.spare_bytes.load(Ordering::Relaxed) < 0
    }

    /// Returns true if another state with events of this estimated size would cause no shortage.
    pub(crate) fn has_room_for(&self, bytes: u64) -> bool {
        let spare = u64::try_from(self.spare_bytes.load(Ordering::Relaxed));
        spare.is_ok_and(|spare| spare >= bytes.saturating_mul(ESTIMATE_FACTOR_MAX))
    }

    /// Returns the size to which a cache of `bytes` should shrink, or `None` if there is no shortage.
    pub(crate) fn aim(&self, bytes: u64) -> Option<u64> {
        let spare = self.spare_bytes.load(Ordering::Relaxed);
        if spare >= 0 {
            return None;
        }

        let wanted = u128::from(spare.unsigned_abs()) * SHORTAGE_FACTOR;
        let all = u128::from(self.cached_bytes().max(1));
        let part = u128::from(bytes).saturating_mul(wanted).div_ceil(all);
        Some(bytes.saturating_sub(u64::try_from(part).unwrap_or(u64::MAX)))
    }
}

/// One state's part of [`Pressure::cached_bytes`], until this is dropped.
#[derive(Debug)]
pub(crate) struct Share {
    pressure: Arc<Pressure>,
    bytes: u64,
}

impl Share {
    pub(crate) fn new(pressure: &Arc<Pressure>) -> Self {
        Self { pressure: Arc::clone(pressure), bytes: 0 }
    }

    pub(crate) fn report(&mut self, state: &rowlock_core::State) {
        self.set(state.resident_bytes() + state.cached_rows().bytes);
    }

    fn set(&mut self, bytes: u64) {
        // The addition wraps, so one step serves for both directions, and no reader sees a sum without this share.
        self.pressure.cached_bytes.fetch_add(bytes.wrapping_sub(self.bytes), Ordering::Relaxed);
        self.bytes = bytes;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// The limits of one group's caches.
#[derive(Clone, Debug)]
pub(crate) struct CacheLimits {
    pub(crate) event_bytes: u64,
    pub(crate) user_bytes: u64,
    pub(crate) floors: Floors,
    pub(crate) pressure: Arc<Pressure>,
}

impl CacheLimits {
    /// Returns the limit for users and other rows, of which `bytes` are in memory.
    pub(crate) fn user_bytes_now(&self, bytes: u64) -> u64 {
        let aim = self.pressure.aim(bytes).unwrap_or(u64::MAX);
        aim.max(self.floors.user_bytes).min(self.user_bytes)
    }
}
