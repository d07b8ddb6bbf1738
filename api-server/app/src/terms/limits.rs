//! Sets an event's limits together with its rules for buyers, which are two commands.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::terms::Limits;
use rowlock_client::types::{EventId, OrganisationId};
use serde::{Deserialize, Serialize};

use crate::events::managed::position_of;
use crate::operations::{Goal, Next, Run, Subject};

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SetLimits {
    pub(super) event: u128,
    pub(super) organisation: Option<u128>,
    #[serde(with = "StoredLimits")]
    pub(super) limits: Limits,
    #[serde(with = "StoredRules")]
    pub(super) rules: BuyerRules,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "Limits")]
struct StoredLimits {
    places_per_order_max: u32,
    held_places_max: u32,
    lapsed_holds_max: u32,
    no_single_seats: bool,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "BuyerRules")]
struct StoredRules {
    accounts_only: bool,
    verified_only: bool,
}

impl SetLimits {
    async fn apply(&self, run: &Run) -> Result<(), Problem> {
        let Run { app, by, request, .. } = run;
        let id = EventId(self.event);

        // Only the limits can be refused, as they are once the sale is closed for good.
        position_of(id, app.inventory.set_limits(id, self.limits, *by, request.key()).await)?;
        if app.inventory.buyer_rules(id).await? == self.rules {
            return Ok(());
        }

        let set = request
            .once("rules", |key| app.inventory.set_buyer_rules(id, self.rules, *by, key))
            .await;
        app.buyer_rules.invalidate(id);
        position_of(id, set).map(drop)
    }
}

impl Goal for SetLimits {
    const KIND: &'static str = "set-limits";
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
