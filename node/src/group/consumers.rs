//! Lag of a group's named consumers. `lease_filter` answers those that wait for a lease.

mod lease_filter;

use rowlock_proto::backup::changes_between;
use rowlock_types::ConsumerView;

pub(super) use self::lease_filter::LeaseFilter;
use super::Group;

/// Lag of a consumer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ConsumerLag {
    pub(crate) name: String,
    /// Changes that the consumer has not acknowledged.
    pub(crate) changes: u64,
    /// Age of the oldest of them by the replicated clock.
    pub(crate) ms: u64,
}

impl Group {
    /// Returns the lag of every consumer if this node leads, and otherwise nothing: only one replica reports it.
    pub(crate) fn consumer_lags(&self) -> Vec<ConsumerLag> {
        if !self.is_leader() {
            return Vec::new();
        }
        let found =
            self.state().read(|state| (state.consumers(), state.revision(), state.clock_ms()));
        let Ok((consumers, revision, clock_ms)) = found else { return Vec::new() };
        let lag = |consumer: ConsumerView| {
            let changes = changes_between(consumer.position, revision);
            let next = || self.state().feed_after(consumer.position, 1).ok()?.first().cloned();
            // If the next change is compacted, the consumer's last acknowledgement bounds its age.
            let oldest = || next().map_or(consumer.moved_ms, |change| change.time_ms);
            let ms = if changes > 0 { clock_ms.saturating_sub(oldest()) } else { 0 };
            ConsumerLag { name: consumer.name, changes, ms }
        };
        consumers.into_iter().map(lag).collect()
    }
}
