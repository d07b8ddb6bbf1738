//! Finds changes of a run that a restore has kept on only some dates. Each date that a change has come to names the next,
//! and the last names the first, so a change is whole if no date names one that lacks it.
//!
//! These cases are no problems:
//! - The change is in progress: the run has an open operation.
//! - It ends during the check: the date that is behind is read again after the operations.
//! - That date has had a later change, has begun, or is cancelled.

use rowlock_client::types::EventId;
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::event::{LAST_RUN_CHANGE, RUN};
use rowlock_facts::attributes::values::RunChange;
use rowlock_facts::attributes::{self, AttributesOf};

use super::{ComingDates, Finding, is_busy};

pub(super) const ADVICE: &str = "A restore can do that, and later dates may lack the change too. Apply that date's settings to its run \
                      again, at the desk or with POST /events/{eventId}/dates/apply.";

fn lacks(stored: &AttributesOf<EventId>, change: RunChange) -> bool {
    stored.get_or_log(LAST_RUN_CHANGE).is_none_or(|own| own.begun_ms < change.begun_ms)
}

/// Returns a finding for each gap in a change.
pub async fn divided(client: &Client, coming: &ComingDates) -> Result<Vec<Finding>, Error> {
    let mut found = Vec::new();
    for (&date, stored) in &coming.attributes {
        let Some(change) = stored.get_or_log(LAST_RUN_CHANGE) else { continue };
        let RunChange { source, next, .. } = change;
        if !coming.attributes.get(&next).is_some_and(|stored| lacks(stored, change)) {
            continue;
        }

        // The subject of a run's operations is the complement of its id.
        let run = stored.get_or_log(RUN).unwrap_or(source);
        if !is_busy(client, (run.slot(), !run.0)).await?
            && lacks(&attributes::read(client, next).await?, change)
        {
            found.push(vec![format!(
                "event {next} has missed a change of its run, which {date} has taken from {source}"
            )]);
        }
    }
    Ok(found)
}
