//! Edits a venue, and gives its coming events the new location.
//!
//! The code handles these failures:
//! - The venue's plan is being changed: that is an operation with the same subject, and the venue is read after it.
//! - An event was cancelled, or is gone: it keeps its location.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use rowlock_client::types::{EventId, EventPatch, OrganisationId, Venue, VenueId};
use serde::{Deserialize, Serialize};

use crate::caches::idempotency::venue_edit_key;
use crate::events::edit::venue_location;
use crate::operations::{Goal, Next, Run, Subject};

/// Number of events that one step changes, all at once.
const EVENTS_PER_STEP: usize = 16;

/// The new values of a venue. A field without one stays as it is.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Details {
    pub(super) name: Option<String>,
    pub(super) city: Option<String>,
    pub(super) country: Option<String>,
    pub(super) address: Option<String>,
    pub(super) position_e6: Option<(i64, i64)>,
    pub(super) time_zone: Option<String>,
}

impl Details {
    pub(super) fn applied_to(&self, venue: Venue) -> Venue {
        Venue {
            name: self.name.clone().unwrap_or(venue.name),
            city: self.city.clone().unwrap_or(venue.city),
            country: self.country.clone().unwrap_or(venue.country),
            address: self.address.clone().unwrap_or(venue.address),
            position_e6: self.position_e6.or(venue.position_e6),
            time_zone: self.time_zone.clone().unwrap_or(venue.time_zone),
            ..venue
        }
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct EditVenue {
    pub(super) venue: u128,
    pub(super) organisation: Option<u128>,
    pub(super) details: Details,
    pub(super) events: Vec<u128>,
}

impl EditVenue {
    async fn put_venue(&self, run: &Run) -> Result<(), Problem> {
        let (app, id) = (&run.app, VenueId(self.venue));
        let venue = self.details.applied_to(app.inventory.venue(id).await?.value.venue);

        let put =
            app.inventory.put_venue(id, venue, run.by, venue_edit_key(run.request.key())).await;
        app.streets.invalidate(id);
        Ok(put.map(drop)?)
    }

    async fn relocate(&self, events: &[u128], run: &Run) -> Result<(), Problem> {
        let Run { app, by, request, .. } = run;
        let venue = app.inventory.venue(VenueId(self.venue)).await?.value.venue;
        let patch = &EventPatch { place: Some(venue_location(venue)), ..EventPatch::default() };

        let update = |id: EventId| async move {
            let send = |key| app.inventory.update_event(id, patch.clone(), *by, key);
            request.once("place", send).await.map_err(Problem::from)
        };
        let updates = Vec::from_iter(events.iter().copied().map(EventId).map(update));

        let mut problems = join_all(updates).await.into_iter().filter_map(Result::err);
        problems.find(|problem| problem.status().is_server_error()).map_or(Ok(()), Err)
    }

    async fn take_step(&self, done: &mut usize, run: &Run) -> Result<Next<()>, Problem> {
        if *done == 0 {
            self.put_venue(run).await?;
        }

        let end = self.events.len().min(*done + EVENTS_PER_STEP);
        if *done < end {
            self.relocate(&self.events[*done..end], run).await?;
        }

        *done = end;
        if end == self.events.len() {
            return Ok(Next::Finished(()));
        }
        let count = |events: usize| u32::try_from(events).unwrap_or(u32::MAX);
        Ok(Next::Continue { done: count(end), total: count(self.events.len()) })
    }
}

impl Goal for EditVenue {
    const KIND: &'static str = "edit-venue";
    /// The number of events that have the new location.
    type State = usize;
    type Outcome = ();

    fn subject(&self) -> Subject {
        VenueId(self.venue).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn waits_for_upgrade(&self) -> bool {
        !self.events.is_empty()
    }

    fn advance<'a>(
        &'a self,
        done: &'a mut usize,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        // Only a venue that a restore has lost is refused.
        async move { self.take_step(done, run).await.or_else(Next::refused_unless_outage) }.boxed()
    }
}
