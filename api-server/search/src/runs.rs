//! Runs of dates: the events that were copied from one another, such as the evenings of a play.
//!
//! The cluster knows no runs. Each date names its run in an attribute, and the dates lie in different shards, so only
//! the index can list them. It keeps them in memory, where they need no commit to be found.

use std::collections::{BTreeSet, HashMap};

use rowlock_client::types::{EventId, EventState};

/// The dates of a run that a search found, of which it shows the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunHit {
    pub dates: usize,
    pub first_ms: u64,
    pub last_ms: u64,
}

/// The times and the state of a date.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub(crate) run: EventId,
    pub(crate) date_ms: u64,
    pub(crate) state: EventState,
    pub(crate) sale_start_ms: u64,
    /// The event's start, or the end of its sale if that is later.
    pub(crate) ends_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Runs {
    members: HashMap<EventId, Member>,
    dates: HashMap<EventId, BTreeSet<EventId>>,
}

impl Runs {
    pub(crate) fn run_of(&self, event: EventId) -> Option<EventId> {
        self.members.get(&event).map(|member| member.run)
    }

    /// Replaces what is known of an event. `None` takes it out of its run.
    pub(crate) fn put(&mut self, event: EventId, member: Option<Member>) {
        if let Some(Member { run, .. }) = self.members.remove(&event)
            && let Some(dates) = self.dates.get_mut(&run)
        {
            dates.remove(&event);
            if dates.is_empty() {
                self.dates.remove(&run);
            }
        }
        if let Some(member) = member {
            self.members.insert(event, member);
            self.dates.entry(member.run).or_default().insert(event);
        }
    }

    /// Returns the members of the run that has this event, or this id.
    pub(crate) fn members(&self, event: EventId) -> impl Iterator<Item = (EventId, &Member)> {
        let dates = self.dates.get(&self.run_of(event).unwrap_or(event)).into_iter().flatten();
        dates.filter_map(|id| Some((*id, self.members.get(id)?)))
    }
}
