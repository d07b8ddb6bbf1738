//! Lets a server that can't do a consumer's job leave its leases to others.
//!
//! A withdrawn server announces the consumer with no shards, so it is preferred for none of its leases. It still takes a
//! lease that stays free, and hands one over only to a preferred server that waits. So every lease has a holder, even if
//! all servers have withdrawn.

use rowlock_proto::v1;

use super::Fleet;

/// A server's part in the sharing of one consumer's leases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Standing {
    #[default]
    Usual,
    /// The server is not preferred, but keeps its leases.
    Withdrawn,
    /// The server is not preferred, and hands its leases over.
    Resigning,
    /// The server can be preferred again, and keeps its leases while other servers return too.
    Returning,
}

impl Standing {
    pub(super) const fn is_candidate(self) -> bool {
        matches!(self, Self::Usual | Self::Returning)
    }

    pub(super) const fn hands_over(self) -> bool {
        matches!(self, Self::Usual | Self::Resigning)
    }
}

pub(super) const fn is_withdrawn(consumer: &v1::ApiServerConsumer) -> bool {
    consumer.shards == 0
}

impl Fleet {
    pub(crate) fn standing(&self, consumer: &str) -> Standing {
        self.lock().standings.get(consumer).copied().unwrap_or_default()
    }

    pub(crate) fn set_standing(&self, consumer: &str, standing: Standing) {
        self.lock().standings.insert(consumer.to_owned(), standing);
    }

    /// Returns the number of servers that have withdrawn from a consumer, as last heard. This server may be one of them.
    pub(crate) fn withdrawn_servers(&self, consumer: &str) -> u32 {
        let state = self.lock();
        let announced = state.view.iter().flat_map(|view| view.roster.values().flatten());
        let count = announced.filter(|it| it.name == consumer && is_withdrawn(it)).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    }
}
