//! Decides how one date follows a change of its hall's plan.
//!
//! - A date that has the edited plan already is compared without the renames, so no row is renamed twice.
//! - A date with a plan of its own gets no change, since the hall's plan would undo that date's changes.

use std::collections::BTreeSet;

use rowlock_proto::seat_map::SeatMap;

use super::{PlanChange, Renames};
use crate::PlanErrors;

/// The map of a date, compared with the hall's plan and the edited one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateComparison {
    /// The seats that the hall lacks, if the maps differ in nothing else.
    beyond_hall: Option<BTreeSet<u32>>,
    /// The seats that the hall lacks; `None` if it has none of them.
    not_in_hall: Option<BTreeSet<u32>>,
    /// The change without renames, if the date has all the edited plan's seats, alike.
    same_seats: Option<PlanChange>,
    with_renames: Result<PlanChange, PlanErrors>,
}

/// True if the change can only remove seats, or alter details such as colours.
fn keeps_places(change: &PlanChange, current: &SeatMap) -> bool {
    let areas = |map: &SeatMap| {
        Vec::from_iter(map.areas.iter().map(|it| (it.name.clone(), it.category, it.capacity)))
    };
    let lists = [&change.renamed, &change.moved, &change.recategorised, &change.remarked];
    change.added.is_empty()
        && lists.iter().all(|it| it.is_empty())
        && areas(&change.map) == areas(current)
}

fn removed_by(change: &PlanChange) -> BTreeSet<u32> {
    change.removed.iter().copied().collect()
}

impl DateComparison {
    /// Compares the date's map `current` with the plan that its `hall` has, and with the one that the hall is to get.
    pub fn new(current: &SeatMap, hall: &SeatMap, edited: &SeatMap, renames: &Renames) -> Self {
        let to = |plan: &SeatMap| PlanChange::between(current, plan, &Renames::default()).ok();
        let is_alike = |change: &PlanChange| keeps_places(change, current);

        let to_hall = to(hall);
        let not_in_hall = to_hall.as_ref().map(removed_by);
        let beyond_hall = to_hall.filter(is_alike).as_ref().map(removed_by);
        let same_seats = to(edited).filter(is_alike);
        let with_renames = PlanChange::between(current, edited, renames);
        Self { beyond_hall, not_in_hall, same_seats, with_renames }
    }

    /// Returns the change for a date with these removed seats, or `None` if it has a plan of its own.
    pub fn choose(&self, removed: &BTreeSet<u32>) -> Option<Result<PlanChange, PlanErrors>> {
        if let Some(change) = self.same_seats.as_ref().filter(|it| removed_by(it) == *removed) {
            return Some(Ok(change.clone()));
        }
        if self.beyond_hall.as_ref() == Some(removed) {
            return Some(self.with_renames.clone());
        }

        // A change that was interrupted before its last step has yet to put some seats back on sale.
        let change = self.same_seats.as_ref()?;
        let unwanted = removed_by(change);
        let is_new = |seat: &u32| self.not_in_hall.as_ref().is_none_or(|it| it.contains(seat));
        let is_interrupted =
            unwanted.is_subset(removed) && removed.difference(&unwanted).all(is_new);
        is_interrupted.then(|| Ok(change.clone()))
    }
}
