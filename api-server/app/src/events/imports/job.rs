//! The steps that imports of JSON and of tables share: the operation that creates their events.

use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::OrganisationId;
use rowlock_facts::import_operation::{self, Decision, Imported, NewEvent};
pub(super) use rowlock_facts::import_operation::{EVENTS_MAX, Options};
use rowlock_proto::{ErrorCode, EventId};
use serde::{Deserialize, Serialize};

use super::results::ImportedEvent;
use crate::app::Call;
use crate::events::batch::{self, Batch, Effect, EventResult, Results};
use crate::events::drafts::Draft;
use crate::operations::{self, Goal, Next, Origin, Run, Subject, fingerprint};

/// Limit of the events that are checked at once.
pub(super) const CONCURRENT_CHECKS_MAX: usize = 8;
/// Interval at which a part of a large import looks for its decision.
const DECISION_INTERVAL_MS: u64 = 1_000;

#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    pub call: &'a Call,
    pub is_dry_run: bool,
}

/// An event of a list after its check.
pub(super) enum Checked {
    /// It was refused, or the request is a dry run.
    Answered(Box<ImportedEvent>),
    Accepted(Box<Draft>),
}

impl Checked {
    pub(super) fn answered(result: ImportedEvent) -> Self {
        Self::Answered(Box::new(result))
    }
}

impl Job<'_> {
    /// Refuses a key that was used with another body. A dry run does not use up its key.
    pub(super) fn check_key(self, fingerprint: [u8; 32]) -> Result<(), Problem> {
        if self.is_dry_run {
            return Ok(());
        }
        self.call.app.recent_requests.check(&self.call.request, fingerprint)
    }

    /// Returns the answer for an event whose check has failed. An outage refuses the whole import, which has not begun.
    pub(super) fn refuse(self, problem: Problem) -> Result<Checked, Problem> {
        if !self.is_dry_run && problem.status().is_server_error() {
            return Err(problem);
        }
        Ok(Checked::answered(ImportedEvent::refused(&problem)))
    }

    /// Creates the accepted events, and returns a result for each of `events`. `body` is the request's fingerprint.
    pub(super) async fn create(
        self,
        events: Vec<Checked>,
        options: Options,
        body: [u8; 32],
    ) -> Result<Vec<ImportedEvent>, Problem> {
        let (mut answers, mut drafts) = (Vec::new(), Vec::new());
        for (position, event) in events.into_iter().enumerate() {
            match event {
                Checked::Answered(answer) => answers.push(*answer),
                Checked::Accepted(draft) => {
                    answers.push(ImportedEvent::default());
                    drafts.push((position, draft.0));
                }
            }
        }

        let Call { app, caller, request } = self.call;
        let input_of = |number: usize| fingerprint(&(body, options, number));
        let key_of = |number: usize| batch::key_of(self.call, input_of(number), 0);
        let (subject, now_ms) = (EventId(request.id()), time::now_ms());
        let goals = import_operation::Goal::all_of(subject, options, (&[], drafts), key_of, now_ms);

        // The last operation decides the others, so those are stored before it, and awaited after it.
        let mut goals = Vec::from_iter(goals.into_iter().map(ImportEvents).enumerate());
        for (number, goal) in goals.iter().rev().skip(1) {
            let origin = Origin { key: key_of(*number), by: caller.user };
            operations::start(app, origin, goal.clone()).await?;
        }
        goals.reverse();

        for (number, goal) in goals {
            let positions = Vec::from_iter(goal.0.events.iter().map(|(position, _)| *position));
            let mut results = batch::perform(self.call, input_of(number), goal).await?;

            for position in positions {
                answers[position] = ImportedEvent::of(results.take(&position.to_string())?);
            }
        }
        Ok(answers)
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct ImportEvents(import_operation::Goal);

impl ImportEvents {
    async fn take_step(&self, results: &mut Results, run: &Run) -> Result<Next<Results>, Problem> {
        let (client, now_ms) = (&run.app.inventory, time::now_ms());
        if results.is_empty() {
            match self.0.decision(client, now_ms).await? {
                Decision::Made => drop(self.0.put_halls(client, run.by).await?),
                Decision::Awaited => {
                    return Ok(Next::WaitUntil { due_ms: now_ms + DECISION_INTERVAL_MS });
                }
                Decision::Abandoned => {
                    let detail = "the import was interrupted before it had begun; send it again";
                    return Ok(Next::Refused(Problem::new(ErrorCode::Unavailable, detail)));
                }
            }
        }

        let names = Vec::from_iter(self.0.events.iter().map(|(position, _)| position.to_string()));
        let import = move |next: usize| self.import(&self.0.events[next].1, run).boxed();
        results.advance(&names, import).await
    }

    async fn import(&self, event: &NewEvent, run: &Run) -> Result<EventResult, Problem> {
        let imported = Box::pin(self.0.import(&run.app.inventory, event, run.by)).await;
        let Imported { is_new, refusal, .. } = match imported {
            Ok(imported) => imported,
            Err(error) => return EventResult::refused(None, error.into()),
        };

        let id = event.id();
        let result = EventResult::of(id, if is_new { Effect::Created } else { Effect::Exists });
        match refusal {
            Some(error) => result.with_refusal(Problem::of_event(error, id)),
            None => Ok(result),
        }
    }
}

impl Goal for ImportEvents {
    const KIND: &'static str = import_operation::KIND;
    type State = Results;
    type Outcome = Results;

    fn skipped(results: &Results) -> Option<String> {
        results.first_reason()
    }

    fn subject(&self) -> Subject {
        self.0.subject().into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.0.organisation()
    }

    fn is_exclusive(&self) -> bool {
        false
    }

    fn waits_for_upgrade(&self) -> bool {
        self.0.events.len() > 1
    }

    fn advance<'a>(
        &'a self,
        results: &'a mut Results,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Results>, Problem>> {
        self.take_step(results, run).boxed()
    }
}

impl Batch for ImportEvents {
    fn drop_succeeded(&mut self, results: &Results) -> bool {
        self.0.events.retain(|(position, _)| !results.has_succeeded(&position.to_string()));
        !self.0.events.is_empty()
    }
}
