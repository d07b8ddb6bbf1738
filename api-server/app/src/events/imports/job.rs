//! The steps that imports of JSON and of tables share: the operation that creates their events.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::operations::GOAL_BYTES_MAX;
use rowlock_client::types::{EventState, OrganisationId};
use rowlock_proto::{ErrorCode, EventId};
use serde::{Deserialize, Serialize};

use super::results::ImportedEvent;
use crate::app::Call;
use crate::events::batch::{self, Batch, Effect, EventResult, Results};
use crate::events::drafts::Draft;
use crate::operations::{Goal, Next, Run, Subject, fingerprint};

pub(super) const EVENTS_MAX: usize = 500;
/// Limit of the events that are checked at once.
pub(super) const CONCURRENT_CHECKS_MAX: usize = 8;
/// The events of one operation leave room for the rest of its goal.
const EVENT_BYTES_MAX: usize = GOAL_BYTES_MAX - (32 << 10);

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

/// The settings of a whole import.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) struct Options {
    pub(super) publishes: bool,
    /// True if an id follows from the event's line, so that another import may have created the event.
    pub(super) is_table: bool,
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
                    drafts.push((position, *draft));
                }
            }
        }

        for (number, drafts) in split(drafts).into_iter().enumerate() {
            let positions = Vec::from_iter(drafts.iter().map(|(position, _)| *position));
            let goal = ImportEvents { import: self.call.request.id(), options, drafts };
            let mut results =
                batch::perform(self.call, fingerprint(&(body, options, number)), goal).await?;

            for position in positions {
                answers[position] = ImportedEvent::of(results.take(&position.to_string())?);
            }
        }
        Ok(answers)
    }
}

/// Divides a list that is too large for one operation.
fn split(drafts: Vec<(usize, Draft)>) -> Vec<Vec<(usize, Draft)>> {
    let mut parts: Vec<Vec<(usize, Draft)>> = Vec::new();
    let mut room = 0;
    for draft in drafts {
        let bytes = serde_json::to_vec(&draft).map_or(0, |stored| stored.len());
        match parts.last_mut() {
            Some(part) if bytes <= room => part.push(draft),
            Some(_) | None => {
                parts.push(vec![draft]);
                room = EVENT_BYTES_MAX;
            }
        }
        room = room.saturating_sub(bytes);
    }
    parts
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct ImportEvents {
    /// An id that follows from the request, since the events have no common subject.
    import: u128,
    options: Options,
    /// Each event with its position in the request.
    drafts: Vec<(usize, Draft)>,
}

impl ImportEvents {
    async fn import(&self, draft: &Draft, run: &Run) -> Result<EventResult, Problem> {
        let id = draft.id();
        let (effect, is_draft) = match Box::pin(self.create(draft, run)).await {
            Ok(created) => created,
            Err(problem) => return EventResult::refused(None, problem),
        };

        let result = EventResult::of(id, effect);
        if self.options.publishes
            && is_draft
            && let Err(error) =
                run.app.inventory.publish_event(id, run.by, run.request.step_key()).await
        {
            return result.with_refusal(Problem::of_event(error, id));
        }
        Ok(result)
    }

    /// Also returns false if the event is known to be past its draft.
    async fn create(&self, draft: &Draft, run: &Run) -> Result<(Effect, bool), Problem> {
        let (inventory, id) = (&run.app.inventory, draft.id());

        if self.options.is_table {
            match inventory.event(id).await {
                Ok(found) => {
                    let is_draft = found.value.state == EventState::Draft;
                    if inventory.request_key_of(id.slot(), id.0).await? != Some(draft.key()) {
                        return Ok((Effect::Exists, is_draft));
                    }
                    Box::pin(draft.set_attributes(run)).await?;
                    return Ok((Effect::Created, is_draft));
                }
                Err(error) if error.code() == Some(ErrorCode::EventNotFound) => {}
                Err(error) => return Err(error.into()),
            }
        }

        match Box::pin(draft.create_whole(run)).await {
            Ok(()) => Ok((Effect::Created, true)),
            // Another import of the same line was faster.
            Err(problem)
                if self.options.is_table && problem.code() == ErrorCode::IdempotencyKeyReused =>
            {
                Ok((Effect::Exists, true))
            }
            Err(problem) => Err(problem),
        }
    }
}

impl Goal for ImportEvents {
    const KIND: &'static str = "import-events";
    type State = Results;
    type Outcome = Results;

    fn subject(&self) -> Subject {
        EventId(self.import).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        // The outcome names all events, so only an organisation that has them all may see it.
        let first = self.drafts.first()?.1.organisation();
        first.filter(|_| self.drafts.iter().all(|(_, draft)| draft.organisation() == first))
    }

    fn is_exclusive(&self) -> bool {
        false
    }

    fn waits_for_upgrade(&self) -> bool {
        self.drafts.len() > 1
    }

    fn advance<'a>(
        &'a self,
        results: &'a mut Results,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Results>, Problem>> {
        let names = Vec::from_iter(self.drafts.iter().map(|(position, _)| position.to_string()));
        let import = move |next: usize| self.import(&self.drafts[next].1, run).boxed();
        async move { results.advance(&names, import).await }.boxed()
    }
}

impl Batch for ImportEvents {
    fn drop_succeeded(&mut self, results: &Results) -> bool {
        self.drafts.retain(|(position, _)| !results.has_succeeded(&position.to_string()));
        !self.drafts.is_empty()
    }
}
