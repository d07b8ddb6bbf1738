//! The record of a season. It is read from disk on demand, and has the slot and the ID of the season's attributes.
//!
//! The code handles these failures:
//! - Two servers change one season: the second has seen another record, and is refused.
//! - A change arrives twice: it finds its own result, and succeeds.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::EventId;
use rowlock_types::money::season_records::{ConcessionPrice, SeasonFacts};
use rowlock_types::{Answer, Reply};

use super::State;
use crate::cached::{Weigh, allocation};
use crate::record_key::RecordKey;
use crate::request::require;

/// Estimates the memory of a list of concessions.
pub(super) fn concession_bytes(concessions: &[ConcessionPrice]) -> usize {
    let own = |it: &ConcessionPrice| {
        allocation(it.name.len()) + allocation(it.prices.len() * size_of::<u64>())
    };
    allocation(size_of_val(concessions)) + concessions.iter().map(own).sum::<usize>()
}

impl Weigh for SeasonFacts {
    fn heap_bytes(&self) -> usize {
        allocation(self.name.len())
            + allocation(self.dates.len() * size_of::<EventId>())
            + allocation(self.prices.len() * size_of::<u64>())
            + concession_bytes(&self.concessions)
    }
}

impl State {
    /// Adds no change to the feed, which has no kind for objects that belong to no event.
    pub(super) fn put_season(
        &mut self,
        id: u128,
        seen: Option<&SeasonFacts>,
        new: Option<&SeasonFacts>,
    ) -> Answer {
        let stored = self.seasons.get(&id);
        if stored == new {
            return Ok(Reply::Done);
        }
        require(stored == seen, ErrorCode::AlreadyExists)?;

        if let Some(facts) = new {
            self.seasons.insert(id, facts.clone());
        } else {
            self.seasons.remove(&id);
        }
        self.outbox.touch(RecordKey::Season(id));
        Ok(Reply::Done)
    }
}
