//! Sets the ends of an event's online sale and of its desk's, together with the channel of a late sale.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{EventId, EventState, OrganisationId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::late_sales;
use super::managed::position_of;
use crate::operations::{Goal, Next, Run, Subject};

/// The refusals that mean that the late sale's channel, or the whole sale, was closed for good.
const CLOSED_CODES: [ErrorCode; 3] =
    [ErrorCode::ChannelExists, ErrorCode::ChannelClosed, ErrorCode::EventStateConflict];

/// An end without a value stays as it is, and 0 stands for its default.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SetSaleEnd {
    pub(super) event: u128,
    pub(super) organisation: Option<u128>,
    pub(super) online_ms: Option<u64>,
    pub(super) desk_ms: Option<u64>,
}

impl SetSaleEnd {
    async fn apply(&self, run: &Run) -> Result<(), Problem> {
        let Run { app, by, request, .. } = run;
        let id = EventId(self.event);
        let event = app.inventory.event(id).await?.value;
        let Some(online_ms) = self.online_ms else { return self.set_desk_end(run).await };
        let late_sale = Box::pin(late_sales::prepare_end(run, &event, online_ms)).await?;

        // The command that can be refused comes first. An ended sale may be closed to the desk's change, and a running
        // one may have renewals that outlast its new end.
        if event.state == EventState::Ended {
            self.set_desk_end(run).await?;
        }
        position_of(id, app.inventory.set_sale_end(id, online_ms, *by, request.step_key()).await)?;
        self.set_desk_end(run).await?;

        // The end is stored, so a closing that has come since the check counts as the later change.
        match late_sales::set_end(run, &event, late_sale, online_ms).await {
            Err(error) if error.code().is_some_and(|code| CLOSED_CODES.contains(&code)) => Ok(()),
            opened => opened.map_err(|error| Problem::of_event(error, id)),
        }
    }

    async fn set_desk_end(&self, run: &Run) -> Result<(), Problem> {
        let (inventory, id) = (&run.app.inventory, EventId(self.event));
        let Some(desk_ms) = self.desk_ms else { return Ok(()) };

        if desk_ms != inventory.event(id).await?.value.desk_ends_ms {
            let key = run.request.step_key();
            position_of(id, inventory.set_desk_sale_end(id, desk_ms, run.by, key).await)?;
        }
        Ok(())
    }
}

impl Goal for SetSaleEnd {
    const KIND: &'static str = "set-sale-end";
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
