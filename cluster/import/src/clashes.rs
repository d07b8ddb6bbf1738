//! Finds imported events that overlap with another in their hall, so that a seat can have two owners.

use std::collections::BTreeMap;

use rowlock_client::types::{Event, EventSpec, EventState};
use rowlock_facts::assumed_length;

use super::draft::EventDraft;

/// Returns pairs of overlapping events, the earlier first, of which at least one is in `drafts`.
pub fn find<'a>(drafts: &'a [EventDraft], stored: &'a [Event]) -> Vec<[&'a EventSpec; 2]> {
    let mut all: BTreeMap<_, _> = drafts.iter().map(|it| (it.id, (&it.spec, 0, true))).collect();
    for event in stored {
        // An event of an earlier import may have been moved or cancelled since.
        let is_imported = all.remove(&event.id).is_some();
        if event.state != EventState::Cancelled {
            all.insert(event.id, (&event.spec, event.life.lasts_ms, is_imported));
        }
    }
    let mut all = Vec::from_iter(all.into_values());
    all.sort_by_key(|(spec, ..)| (spec.venue, spec.date_ms));
    let pairs = all.iter().enumerate().filter_map(|(at, &(spec, lasts_ms, is_imported))| {
        let ends_ms = spec.date_ms.saturating_add(if lasts_ms == 0 {
            assumed_length::SHORTEST_MS
        } else {
            lasts_ms
        });
        let mut during = all[at + 1..]
            .iter()
            .take_while(|it| it.0.venue == spec.venue && it.0.date_ms < ends_ms);
        during.find(|it| is_imported || it.2).map(|it| [spec, it.0])
    });
    pairs.collect()
}
