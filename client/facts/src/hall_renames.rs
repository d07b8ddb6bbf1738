//! Decides which renames a change of a hall's plan can carry out.
//!
//! A date that has the seats and labels of the edited plan counts as changed, since staff may have changed it. If the hall
//! itself has them, as when two labels are swapped, a date that awaits the renames looks like one that has got them. Such
//! renames are refused: a repeat of the request would apply them twice.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rowlock_client::plan::change::{DateComparison, PlanChange, Renames};
use rowlock_proto::seat_map::SeatMap;

/// Section, row and number of a seat. An area has only the first.
pub type Label<'a> = [&'a str; 3];

/// The refusal of renames that would not reach the hall's dates. Its text follows the name of the field or flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SameLabels;

impl fmt::Display for SameLabels {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(
            "can't be applied, because the hall already has the seats and labels of this plan. \
             To swap labels, change the plan twice, with a temporary label in between. \
             If the hall got this plan without its renames, give it its previous plan, and then this one with them. \
             If the seats are renamed already, leave the renames out",
        )
    }
}

/// Refuses renames that a change from `hall` to `edited` would drop. Call it on a blocking thread.
///
/// `latest` has the plans before and after the hall's latest change. It is needed only if `hall` equals `edited`.
pub fn check(
    hall: &SeatMap,
    edited: &SeatMap,
    renames: &Renames,
    latest: Option<&[SeatMap; 2]>,
) -> Result<(), SameLabels> {
    if *renames == Renames::default() {
        return Ok(());
    }

    let renamed_from = |plan: &SeatMap| PlanChange::between(plan, edited, renames).ok();
    let is_repeat = hall == edited
        && latest.is_some_and(|[before, after]| {
            renamed_from(before).is_some_and(|change| change.map == *after)
        });
    if is_repeat {
        return Ok(());
    }

    // A date that has the hall's plan must get the same change as the hall.
    let of_date = DateComparison::new(hall, hall, edited, renames).choose(&BTreeSet::new());
    let is_dropped = of_date.and_then(Result::ok) != renamed_from(hall);
    if is_dropped { Err(SameLabels) } else { Ok(()) }
}

/// Returns the labels of all seats, and then those of all areas.
pub fn labels(map: &SeatMap) -> [Vec<Label<'_>>; 2] {
    let seats = map.seats().map(|(_, section, row, seat)| {
        [section.name.as_str(), row.label.as_str(), seat.label.as_str()]
    });
    let areas = map.areas.iter().map(|area| [area.name.as_str(), "", ""]);
    [seats.collect(), areas.collect()]
}

/// Returns the new label for each old one that differs. Both maps must give each place the same index.
pub fn renamed<'a>(before: &'a SeatMap, after: &'a SeatMap) -> BTreeMap<Label<'a>, Label<'a>> {
    let kinds = labels(before).into_iter().zip(labels(after));
    kinds.flat_map(|(old, new)| old.into_iter().zip(new)).filter(|(old, new)| old != new).collect()
}
