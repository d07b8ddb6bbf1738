//! Gives one event its new seat map, and then puts the seats that the plan has again back on sale.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::plan_changes::{PlanPreview, SEATS_MAX};
use rowlock_client::types::{Event, EventId, OrganisationId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::ANNOUNCED_MAP;
use rowlock_proto::{ErrorCode, SeatMapHash};
use serde::{Deserialize, Serialize};

use crate::app::Call;
use crate::layout::encode_map;
use crate::operations::{Goal, Next, Run, Subject};

pub(super) const CLOSED: &str = "the event is cancelled or over, so its plan can't change";

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ReplaceMap {
    event: u128,
    organisation: Option<u128>,
    from: [u8; 32],
    to: [u8; 32],
    removed: Vec<u32>,
    restored: Vec<u32>,
}

impl ReplaceMap {
    /// Stores the new map, which nobody sees before the event has it.
    pub(super) async fn prepare(
        call: &Call,
        event: &Event,
        plan: PlanPreview,
    ) -> Result<Self, Problem> {
        let bytes = encode_map(&plan.change.map)?;
        let to = call.app.inventory.put_seat_map(event.id.slot(), &bytes, call.caller.user).await?;

        Ok(Self {
            event: event.id.0,
            organisation: event.spec.organisation.map(|id| id.0),
            from: plan.from.0,
            to: to.0,
            removed: plan.change.removed,
            restored: plan.restored,
        })
    }

    async fn replace(&self, run: &Run) -> Result<(), Error> {
        let Run { app, by, key, request, .. } = run;
        let (id, from, to) = (EventId(self.event), SeatMapHash(self.from), SeatMapHash(self.to));
        if run.is_resumed && from != to && app.inventory.event(id).await?.value.spec.map == to {
            return Ok(());
        }

        // Holders are told of the labels that differ from this map.
        if !app.fresh_attributes(id).await?.has(ANNOUNCED_MAP) {
            let patch = Patch::default().only_if(ANNOUNCED_MAP, None).set(ANNOUNCED_MAP, from);
            match app.set_attributes(id, patch, *by, request.step_key()).await {
                Err(error) if error.code() != Some(ErrorCode::AlreadyExists) => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }

        let replaced = app.inventory.replace_map(id, from, to, &self.removed, *by, *key).await;
        app.events.evict(id);
        replaced.map(drop)
    }

    async fn restore(&self, run: &Run) -> Result<(), Error> {
        let (inventory, id) = (&run.app.inventory, EventId(self.event));
        if self.restored.is_empty() {
            return Ok(());
        }

        // After an earlier try, some may be sold.
        let removed = inventory.removed_seats(id).await?;
        let seats = Vec::from_iter(self.restored.iter().copied().filter(|it| removed.contains(it)));
        for seats in seats.chunks(SEATS_MAX) {
            inventory.unblock_seats(id, seats, run.by, run.request.step_key()).await?;
        }
        Ok(())
    }

    /// Explains the refusal of a change whose preview had none, as when a sale has come between.
    fn problem_of(&self, error: Error) -> Problem {
        let mut problem = Problem::of_event(error, EventId(self.event));
        let detail = match problem.code() {
            ErrorCode::SeatTaken => "a removed seat is held or sold; exchange or refund it first",
            ErrorCode::PricesInUse => "a place that is or was booked can't get another category",
            ErrorCode::CapacityInUse => {
                "a standing area would have fewer places than are held, sold or blocked"
            }
            ErrorCode::EventStateConflict => CLOSED,
            _ => return problem,
        };
        detail.clone_into(&mut problem.detail);
        problem
    }
}

impl Goal for ReplaceMap {
    const KIND: &'static str = "change-event-plan";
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
        let step = async move {
            if let Err(error) = Box::pin(self.replace(run)).await {
                return Next::refused_unless_outage(self.problem_of(error));
            }

            // A refusal means that a seat has changed since the reading, so the next try leaves it out.
            self.restore(run).await?;
            Ok(Next::Finished(()))
        };
        step.boxed()
    }
}
