//! Finds divided halls: those whose change of the seating plan has reached some coming dates, but not the hall itself.
//! The dates change first, so an earlier release leaves one when its server or `rowctl` dies.
//!
//! These cases are no problems:
//! - The change is in progress: the hall has an open operation.
//! - It ends during the check: the hall's history is read after its operations, and so has the change.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::{Event, EventId, EventState, VenueId};
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::event::HALL_FOLLOWED;
use rowlock_facts::attributes::values::Followed;
use rowlock_facts::{attributes, hall_changes};
use rowlock_proto::version::ClusterVersion;

use super::shares::PROBLEMS_MAX;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_READS_MAX: usize = 16;
const ADVICE: &str = "The dates of such a hall name their seats differently. Send the same plan again, with \
                      `rowctl venue change-plan` or at the desk.";

#[derive(Clone, Debug)]
pub(crate) struct Divided {
    hall: VenueId,
    /// The coming dates that have the change.
    ahead: Vec<EventId>,
}

/// Returns the first of the divided halls, and what to do about them.
pub(crate) fn problems(divided: &[Divided]) -> Vec<String> {
    let describe = |Divided { hall, ahead }: &Divided| {
        let ahead = Vec::from_iter(ahead.iter().map(ToString::to_string)).join(", ");
        format!("a change of the plan of hall {hall} has reached only {ahead}")
    };
    let advice = (!divided.is_empty()).then(|| ADVICE.to_owned());
    divided.iter().map(describe).take(PROBLEMS_MAX).chain(advice).collect()
}

pub(crate) async fn divided(endpoints: &[String], now_ms: u64) -> anyhow::Result<Vec<Divided>> {
    let client = Box::pin(crate::client(endpoints.to_vec(), CALL_TIMEOUT)).await?;

    let mut coming = client.events().await?;
    coming.retain(|date| date.spec.date_ms >= now_ms && date.state != EventState::Cancelled);
    let reads = Vec::from_iter(coming.iter().map(|date| followed_by(&client, date)));
    let records: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;

    let mut by_hall: BTreeMap<VenueId, Vec<(EventId, Followed)>> = BTreeMap::new();
    for (date, record) in coming.iter().zip(records) {
        if let Some(followed) = record {
            by_hall.entry(date.spec.venue).or_default().push((date.id, followed));
        }
    }

    let mut found = Vec::new();
    for (hall, dates) in by_hall {
        found.extend(Box::pin(compare(&client, hall, &dates)).await?);
    }
    Ok(found)
}

async fn followed_by(client: &Client, date: &Event) -> Result<Option<Followed>, Error> {
    attributes::read(client, date.id).await?.get(HALL_FOLLOWED)
}

async fn compare(
    client: &Client,
    hall: VenueId,
    dates: &[(EventId, Followed)],
) -> Result<Option<Divided>, Error> {
    let shard = client.shard_of(hall.slot());
    let of_hall = OperationFilter { subject: Some(hall.0), ..OperationFilter::default() };
    if client.cluster_version(shard).await? >= ClusterVersion::V5
        && !client.operations(shard, &of_hall).await?.is_empty()
    {
        return Ok(None);
    }

    // A hall that a restore has lost has no plan to finish.
    let history = hall_changes::History::read(client, hall).await?;
    let Some(plan) = history.plan else { return Ok(None) };

    let next_count = history.with_next(plan, plan).count;
    let ahead = dates.iter().filter(|(_, followed)| followed.count >= next_count);
    let ahead = Vec::from_iter(ahead.map(|&(date, _)| date));
    Ok((!ahead.is_empty()).then_some(Divided { hall, ahead }))
}
