//! Runs the operation that gives one event its new seat map ([`plan_operation`]).

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::plan_changes::PlanPreview;
use rowlock_client::types::{Event, OrganisationId};
use rowlock_facts::plan_operation;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::app::Call;
use crate::operations::{Goal, Next, Run, Subject};

pub(super) const CLOSED: &str = "the event is cancelled or over, so its plan can't change";

#[derive(Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct ReplaceMap(plan_operation::Goal);

impl ReplaceMap {
    pub(super) async fn prepare(
        Call { app, caller, .. }: &Call,
        event: &Event,
        plan: PlanPreview,
    ) -> Result<Self, Problem> {
        Ok(Self(plan_operation::Goal::prepare(&app.inventory, event, plan, caller.user).await?))
    }

    /// Explains the refusal of a change whose preview had none, as when a sale has come between.
    fn problem_of(&self, error: Error) -> Problem {
        let mut problem = Problem::of_event(error, self.0.event());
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
    const KIND: &'static str = plan_operation::KIND;
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.0.event().into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.0.organisation()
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
            let changed = self.0.carry_out(&run.app.inventory, run.by, run.key).await;
            run.app.events.evict(self.0.event());

            match changed {
                Ok(()) => Ok(Next::Finished(())),
                Err(error) => Next::refused_unless_outage(self.problem_of(error)),
            }
        };
        step.boxed()
    }
}
