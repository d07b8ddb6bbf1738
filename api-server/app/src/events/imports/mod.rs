//! Imports many events at once, such as a season from another system.

mod job;
mod results;
pub mod table;

use std::collections::BTreeSet;

use api_base::problem::Problem;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde::Deserialize;
use utoipa::ToSchema;

use self::job::{CONCURRENT_CHECKS_MAX, Checked, EVENTS_MAX, Options};
use self::results::ImportedEvent;
use crate::access;
use crate::app::Call;
use crate::events::details::{NewEvent, check_draft, draft_of, given_prices};

pub(crate) use self::job::ImportEvents;
pub use self::job::Job;
pub use self::results::EventImportResult;

#[derive(Debug, Deserialize, ToSchema)]
pub struct EventImport {
    /// The events to create, each in the format of `POST /events`.
    #[schema(min_items = 1, max_items = 500)]
    events: Vec<NewEvent>,
    /// Publish each event after it is created.
    #[serde(default)]
    publish: bool,
}

/// Creates a list of events, each independently of the others.
pub async fn import(
    job: Job<'_>,
    new: EventImport,
    fingerprint: [u8; 32],
) -> Result<EventImportResult, Problem> {
    let Call { app, caller, request } = job.call;
    let EventImport { events, publish } = new;
    if events.is_empty() || events.len() > EVENTS_MAX {
        return Err(Problem::field("events", format!("must have 1 to {EVENTS_MAX} items")));
    }
    // Like any other missing field, missing prices refuse the whole list.
    events.iter().try_for_each(|new| given_prices(new).map(|_| ()))?;
    // Check access to every organisation first, so that one forbidden event stops the whole import.
    let owners: BTreeSet<Option<&str>> =
        events.iter().map(|new| new.organisation_id.as_deref()).collect();
    for owner in owners {
        access::authorise_owner(app, caller, owner).await?;
    }
    job.check_key(fingerprint)?;

    let checks = (0_usize..).zip(events).map(|(number, new)| async move {
        let checking = async {
            if job.is_dry_run {
                let (spec, layout) = check_draft(app, caller, new).await?;
                return Ok(Checked::answered(ImportedEvent::preview(&spec, &layout)));
            }
            let part = Call { request: request.for_part(number), ..job.call.clone() };
            Ok(Checked::Accepted(Box::new(draft_of(&part, &fingerprint, new).await?)))
        };
        checking.await.or_else(|problem: Problem| job.refuse(problem))
    });
    let checked = stream::iter(checks).buffered(CONCURRENT_CHECKS_MAX).try_collect().await?;

    let options = Options { publishes: publish, is_table: false };
    let results = Box::pin(job.create(checked, options, fingerprint)).await?;
    Ok(EventImportResult::of(results, job).await)
}
