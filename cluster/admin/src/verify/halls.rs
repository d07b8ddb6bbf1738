//! Finds divided halls: those whose change of the seating plan has reached some coming dates, but not the hall itself.
//! The dates change first, so an earlier release leaves one when its server or `rowctl` dies.
//!
//! These cases are no problems:
//! - The change is in progress: the hall has an open operation.
//! - It ends during the check: the hall's history is read after its operations, and so has the change.

use std::collections::BTreeMap;

use rowlock_client::types::{EventId, VenueId};
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::event::HALL_FOLLOWED;
use rowlock_facts::attributes::values::Followed;
use rowlock_facts::hall_changes;

use super::{ComingDates, Finding, is_busy};

pub(super) const ADVICE: &str = "The dates of such a hall name their seats differently. Send the same plan again, with \
                      `rowctl venue change-plan` or at the desk.";

/// Returns a finding for each divided hall.
pub(super) async fn divided(client: &Client, coming: &ComingDates) -> Result<Vec<Finding>, Error> {
    let mut by_hall: BTreeMap<VenueId, Vec<(EventId, Followed)>> = BTreeMap::new();
    for date in &coming.events {
        if let Some(followed) = coming.attributes[&date.id].get(HALL_FOLLOWED)? {
            by_hall.entry(date.spec.venue).or_default().push((date.id, followed));
        }
    }

    let mut found = Vec::new();
    for (hall, dates) in by_hall {
        found.extend(Box::pin(compare(client, hall, &dates)).await?);
    }
    Ok(found)
}

async fn compare(
    client: &Client,
    hall: VenueId,
    dates: &[(EventId, Followed)],
) -> Result<Option<Finding>, Error> {
    if is_busy(client, (hall.slot(), hall.0)).await? {
        return Ok(None);
    }

    // A hall that a restore has lost has no plan to finish.
    let history = hall_changes::History::read(client, hall).await?;
    let Some(plan) = history.plan else { return Ok(None) };

    let next_count = history.with_next(plan, plan).count;
    let ahead = dates.iter().filter(|(_, followed)| followed.count >= next_count);
    let ahead = Vec::from_iter(ahead.map(|(date, _)| date.to_string())).join(", ");
    let line = format!("a change of the plan of hall {hall} has reached only {ahead}");
    Ok((!ahead.is_empty()).then(|| vec![line]))
}
