//! The latest changes of a hall's seating plan. With them, the seats of a past date can be named as the hall names them today.
//!
//! A change is recorded just before the hall gets its plan. If the program fails between the two, the hall still has the
//! plan that the record replaces. Such a record is ignored, and the next one overwrites it.

use rowlock_client::types::VenueId;
use rowlock_client::{Client, Error, Principal};
use rowlock_proto::{RequestKey, SeatMapHash};

use crate::attributes::keys::hall::CHANGES;
use crate::attributes::names::HallRecord;
use crate::attributes::values::HallChange;
use crate::attributes::{self, Patch};

/// Older changes are dropped. With the limit of skipped maps, this keeps the attributes within their size.
pub const CHANGES_MAX: usize = 24;
const SKIPPED_MAX: usize = 16;

/// Returns the changes that have led to the plan `current`, with their numbers, the oldest first.
async fn numbered(
    client: &Client,
    hall: VenueId,
    current: SeatMapHash,
) -> Result<Vec<(u32, HallChange)>, Error> {
    let mut changes = attributes::read(client, HallRecord::of(hall)).await?.entries(CHANGES)?;
    changes.sort_by_key(|(number, _)| *number);
    if changes.last().is_some_and(|(_, change)| change.before == current) {
        changes.pop();
    }
    Ok(changes)
}

/// Returns the changes that have led to the plan `current`, the oldest first.
pub async fn read(
    client: &Client,
    hall: VenueId,
    current: SeatMapHash,
) -> Result<Vec<HallChange>, Error> {
    let changes = numbered(client, hall, current).await?;
    Ok(changes.into_iter().map(|(_, change)| change).collect())
}

/// Records a change. The hall must get its new plan afterwards.
pub async fn record(
    client: &Client,
    hall: VenueId,
    mut change: HallChange,
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    change.skipped.sort_unstable();
    change.skipped.dedup();
    change.skipped.truncate(SKIPPED_MAX);

    let earlier = numbered(client, hall, change.before).await?;
    let number = earlier.last().map_or(0, |(number, _)| number + 1);
    let mut patch = Patch::default().set(CHANGES.of(&number), change);
    for (dropped, _) in earlier.iter().rev().skip(CHANGES_MAX - 1) {
        patch = patch.remove(CHANGES.of(dropped));
    }

    match attributes::write(client, HallRecord::of(hall), patch, principal, key).await {
        // Cluster version 1 has no attributes, and no seasons that would need them.
        Err(error) if error.code() == Some(rowlock_proto::ErrorCode::UpgradeNotFinalized) => Ok(()),
        written => written,
    }
}
