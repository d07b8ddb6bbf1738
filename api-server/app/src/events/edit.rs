//! Edits an event's details. Most edits are one command. One that has a date or a seller is an operation.
//!
//! The cluster moves the times that follow a date. It knows no time zones, so the new periods of a festival's days are
//! computed here. The code handles these failures:
//! - The other fields are refused: they come first, so no buyer has been told of a new date.
//! - The days change between the two commands: the step is tried again with a fresh reading.
//! - The event is cancelled between them: it needs no new date any more.

use api_base::problem::Problem;
use api_base::ticket_days::move_days;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::life::DayMove;
use rowlock_client::terms::Day;
use rowlock_client::types::{
    Event, EventId, EventPatch, EventPlace, EventSpec, EventState, OrganisationId, Venue,
};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::code_dates::{self, MovedEnd};
use super::run_times;
use super::season_rules::{foresee_sale_end, season_sale_end_ms};
use crate::access::sold_by::{self, SoldBy};
use crate::app::{App, Call};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

/// The new values of an event. A field without one stays as it is.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Edit {
    pub(super) event: u128,
    pub(super) organisation: Option<u128>,
    pub(super) name: Option<String>,
    pub(super) description: Option<String>,
    pub(super) category: Option<String>,
    pub(super) date_ms: Option<u64>,
    pub(super) sale_start_ms: Option<u64>,
    pub(super) prices: Vec<u64>,
    pub(super) image_url: Option<String>,
    pub(super) hold_ttl_ms: Option<u64>,
    pub(super) max_seats_per_user: Option<u32>,
    pub(super) sold_by: Option<SoldBy>,
}

pub(crate) fn venue_location(venue: Venue) -> EventPlace {
    let Venue { name, city, country, position_e6, time_zone, .. } = venue;
    EventPlace { venue_name: name, city, country, position_e6, time_zone }
}

fn event_location(spec: &EventSpec) -> EventPlace {
    let EventSpec { venue_name, city, country, position_e6, time_zone, .. } = spec.clone();
    EventPlace { venue_name, city, country, position_e6, time_zone }
}

impl Edit {
    /// Makes the edit, and returns warnings about what has moved with the event's date.
    pub(super) async fn make(
        mut self,
        call: &Call,
        event: &Event,
    ) -> Result<Vec<MovedEnd>, Problem> {
        let Call { app, caller, request } = call;

        // The body alone decides this, so that a repeat meets the record of its first attempt.
        if self.date_ms.is_none() && self.sold_by.is_none() {
            let patch = self.patch(app, event).await?;
            let send = |key| app.inventory.update_event(event.id, patch.clone(), caller.user, key);
            request.once("update", send).await?;
            return Ok(Vec::new());
        }

        // Sending the date that was read could undo a concurrent move.
        self.date_ms = self.date_ms.filter(|&ms| ms != event.spec.date_ms);
        let Some(date_ms) = self.date_ms else {
            operations::perform(app, Origin::of(call), self).await?;
            return Ok(Vec::new());
        };

        // The end of the sale moves with the date.
        let ends_ms = date_ms.saturating_sub(event.spec.date_ms - season_sale_end_ms(event));
        Box::pin(foresee_sale_end(app, event.id, ends_ms)).await?;

        let before = app.inventory.terms_summary(event.id).await?.value;
        operations::perform(app, Origin::of(call), self).await?;
        let after = app.inventory.terms_summary(event.id).await?.value;

        Ok(code_dates::warnings(event, &before, |kind, name, _| {
            let (.., (_, ends_ms)) =
                code_dates::periods(&after).find(|it| (it.0, it.1) == (kind, name))?;
            Some(ends_ms)
        }))
    }

    async fn patch(&self, app: &App, event: &Event) -> Result<EventPatch, Problem> {
        // The venue's details may have changed since the event was created.
        let place = venue_location(app.inventory.venue(event.spec.venue).await?.value.venue);

        Ok(EventPatch {
            name: self.name.clone(),
            description: self.description.clone(),
            category: self.category.clone(),
            date_ms: self.date_ms.filter(|&ms| ms != event.spec.date_ms),
            sale_start_ms: self.sale_start_ms,
            prices: self.prices.clone(),
            image_url: self.image_url.clone(),
            hold_ttl_ms: self.hold_ttl_ms,
            max_seats_per_user: self.max_seats_per_user,
            place: Some(place).filter(|place| *place != event_location(&event.spec)),
        })
    }

    async fn apply(&self, run: &Run) -> Result<(), Problem> {
        let event = run.app.inventory.event(EventId(self.event)).await?.value;
        let patch = self.patch(&run.app, &event).await?;

        let date_ms = patch.date_ms;
        let updating = Box::pin(update(run, &event, patch));
        match date_ms {
            Some(date_ms) => Box::pin(run_times::move_date(run, &event, date_ms, updating)).await?,
            None => updating.await?,
        }

        sold_by::store(&run.app, event.id, self.sold_by, run.by, run.request.step_key()).await
    }
}

impl Goal for Edit {
    const KIND: &'static str = "edit-event";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        EventId(self.event).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        (): &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        async move { self.apply(run).await.map(Next::Finished).or_else(Next::refused_unless_outage) }
            .boxed()
    }
}

async fn update(run: &Run, event: &Event, mut patch: EventPatch) -> Result<(), Problem> {
    let Run { app, by, request, .. } = run;
    let (inventory, id) = (&app.inventory, event.id);

    let moves = day_moves(app, event, &patch).await?;
    if moves.is_some() {
        patch.date_ms = None;
    }
    request.once("update", |key| inventory.update_event(id, patch.clone(), *by, key)).await?;

    let Some((to_ms, days)) = moves else { return Ok(()) };
    let dates = (event.spec.date_ms, to_ms);
    let send = |key| inventory.reschedule_event(id, dates, days.clone(), *by, key);
    match request.once("reschedule", send).await {
        Ok(_) => Ok(()),
        // A refusal with a limit names the deadline of open renewals, which no further try would pass.
        Err(Error::Refused(refusal))
            if refusal.code == ErrorCode::EventStateConflict && refusal.limit == 0 =>
        {
            if inventory.event(id).await?.value.state == EventState::Cancelled {
                return Ok(());
            }
            let detail = "the event's date or days have changed meanwhile; try again";
            Err(Problem::new(ErrorCode::Unavailable, detail))
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the new date and the moves of the event's days. `None` if the date stays, or the event has no days.
async fn day_moves(
    app: &App,
    event: &Event,
    patch: &EventPatch,
) -> Result<Option<(u64, Vec<DayMove>)>, Problem> {
    let (inventory, spec) = (&app.inventory, &event.spec);
    let Some(to_ms) = patch.date_ms else { return Ok(None) };
    let capacities = inventory.terms_summary(event.id).await?.value.capacities;
    let days: Vec<Day> = capacities.iter().filter_map(|(it, _)| it.day).collect();
    if days.is_empty() {
        return Ok(None);
    }

    let new_zone = patch.place.as_ref().map_or(&spec.time_zone, |place| &place.time_zone);
    let Some(moves) = move_days(days, (spec.date_ms, &spec.time_zone), (to_ms, new_zone)) else {
        return Err(Problem::field("date", "would move a day of the event out of range"));
    };

    // The cluster would refuse this only after the other fields have changed, and for ever.
    let merges =
        |one: &DayMove| moves.iter().any(|it| it.after == one.after && it.before != one.before);
    if moves.iter().any(merges) {
        let detail = "two days of the event would become one; change its capacities first";
        return Err(Problem::new(ErrorCode::EventStateConflict, detail));
    }
    Ok(Some((to_ms, moves)))
}
