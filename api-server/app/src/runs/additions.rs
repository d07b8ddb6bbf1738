//! The operations that copy an event: to further dates of its run, or to one draft outside it.

use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{EventId, EventState, OrganisationId};
use serde::{Deserialize, Serialize};

use super::original::Original;
use super::{reindex, subject_of_run};
use crate::access::find;
use crate::events::batch::{Batch, Effect, EventResult, Results};
use crate::operations::{Goal, Next, Run, Subject};

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct AddDates {
    pub(super) event: u128,
    pub(super) run: u128,
    pub(super) organisation: Option<u128>,
    /// When each date begins.
    pub(super) dates_ms: Vec<u64>,
    pub(super) publishes: bool,
    pub(super) moves_sale: bool,
    pub(super) keeps_code_dates: bool,
}

impl AddDates {
    async fn read_original(&self, run: &Run) -> Result<Original, Problem> {
        let original =
            Box::pin(Original::read(&run.app, EventId(self.event), self.keeps_code_dates)).await?;
        original.join_run(run).await?;
        Ok(original)
    }

    async fn add(
        &self,
        original: Result<&Original, &Problem>,
        date_ms: u64,
        run: &Run,
    ) -> Result<EventResult, Problem> {
        let adding = async {
            let original = original.map_err(Problem::clone)?;
            Box::pin(original.add_date(run, EventId(self.run), date_ms, self.moves_sale)).await
        };
        let (id, is_new) = match adding.await {
            Ok(added) => added,
            Err(problem) => return EventResult::refused(None, problem),
        };

        let published = if self.publishes { Original::publish(run, id).await } else { Ok(()) };
        reindex(&run.app, id).await;

        let result = EventResult::of(id, if is_new { Effect::Created } else { Effect::Exists });
        match published {
            Ok(()) => Ok(result),
            Err(problem) => result.with_refusal(problem),
        }
    }
}

impl Goal for AddDates {
    const KIND: &'static str = "add-dates";
    type State = Results;
    type Outcome = Results;

    fn skipped(results: &Results) -> Option<String> {
        results.first_reason()
    }

    fn subject(&self) -> Subject {
        subject_of_run(EventId(self.run))
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn advance<'a>(
        &'a self,
        results: &'a mut Results,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Results>, Problem>> {
        let step = async move {
            // If the original is gone, each remaining date fails with that problem.
            let original = Box::pin(self.read_original(run)).await;
            let original = original.as_ref();

            let names = Vec::from_iter(self.dates_ms.iter().copied().map(time::rfc3339));
            let add = move |next: usize| self.add(original, self.dates_ms[next], run).boxed();
            results.advance(&names, add).await
        };
        step.boxed()
    }
}

impl Batch for AddDates {
    fn drop_succeeded(&mut self, results: &Results) -> bool {
        self.dates_ms.retain(|&date_ms| !results.has_succeeded(&time::rfc3339(date_ms)));
        !self.dates_ms.is_empty()
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct CopyEvent {
    pub(super) event: u128,
    pub(super) copy: u128,
    pub(super) organisation: Option<u128>,
    pub(super) date_ms: u64,
    pub(super) name: Option<String>,
    pub(super) moves_sale: bool,
    pub(super) keeps_code_dates: bool,
}

impl CopyEvent {
    async fn copy(&self, run: &Run) -> Result<(), Problem> {
        let mut original =
            Box::pin(Original::read(&run.app, EventId(self.event), self.keeps_code_dates)).await?;
        if let Some(name) = &self.name {
            original.rename(name.clone());
        }

        let (id, spec) = (EventId(self.copy), original.spec_on(self.date_ms, self.moves_sale)?);
        let Err(problem) = Box::pin(original.copy(run, id, spec, run.key)).await else {
            return Ok(());
        };

        // Only a draft that somebody changes meanwhile refuses what was checked. No command deletes an event, so it is
        // cancelled, and nobody can sell it with settings missing.
        let inventory = &run.app.inventory;
        if problem.status().is_client_error()
            && let Some(found) = find::optional(inventory.event(id).await)?
            && found.value.state == EventState::Draft
        {
            find::optional(inventory.cancel_event(id, run.by, run.request.step_key()).await)?;
        }
        Err(problem)
    }
}

impl Goal for CopyEvent {
    const KIND: &'static str = "copy-event";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        EventId(self.copy).into()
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
        let copying = Box::pin(self.copy(run));
        async move { copying.await.map(Next::Finished).or_else(Next::refused_unless_outage) }
            .boxed()
    }
}
