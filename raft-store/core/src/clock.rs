//! The replicated clock, and the time at which a hold, a pass or a lease expires (P5).

/// Settings that never change in the life of a shard, and must be the same on all its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Greatest error of a node's clock against true time (P5).
    pub clock_bound_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self { clock_bound_ms: 250 }
    }
}

/// The replicated clock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock {
    /// The greatest timestamp of any applied entry, in milliseconds since 1970. It never decreases.
    pub now_ms: u64,
    pub config: Config,
}

impl Clock {
    /// Returns the time by which two nodes' clocks can differ.
    pub(crate) const fn grace_ms(self) -> u64 {
        2 * self.config.clock_bound_ms
    }

    /// Returns the time at which a hold is due: the promised end, plus twice the clock bound.
    pub(crate) fn due_at(self, expires_ms: u64) -> u64 {
        expires_ms.saturating_add(self.grace_ms())
    }
}
