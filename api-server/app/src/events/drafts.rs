//! Creates an event. That is one command, unless the event also needs attributes: then it is an operation.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{EventId, EventSpec, OrganisationId, RequestKey, UserId};
use rowlock_facts::hall_changes::History;
use rowlock_facts::hall_operation;
use rowlock_facts::import_operation::NewEvent;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::access::sold_by::SoldBy;
use crate::app::{App, Call};
use crate::layout::encode_map;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct Draft(pub(super) NewEvent);

impl Draft {
    /// The venue's slot must have the map of `spec`.
    pub(crate) fn new(
        id: EventId,
        key: RequestKey,
        spec: EventSpec,
        seller: Option<SoldBy>,
    ) -> Self {
        let mut event = NewEvent::new(id, key, spec);
        event.is_sold_by_api = seller == Some(SoldBy::Api);
        Self(event)
    }

    pub(crate) const fn id(&self) -> EventId {
        self.0.id()
    }

    pub(crate) const fn key(&self) -> RequestKey {
        self.0.key()
    }

    pub(crate) async fn create(self, call: &Call) -> Result<(), Problem> {
        let (Call { app, caller, .. }, spec) = (call, &self.0.spec);
        let has_hall_changed = !History::read(&app.inventory, spec.venue).await?.changes.is_empty();
        if self.0.is_sold_by_api || has_hall_changed {
            let origin = Origin { key: self.key(), by: caller.user };
            return operations::perform(app, origin, self).await;
        }

        // The hall may be getting its first new plan in these moments.
        self.create_event(app, caller.user).await?;
        let date = (self.id(), spec.venue, spec.map);
        let followed = Box::pin(hall_operation::catch_up(&app.inventory, date, caller.user)).await;
        followed.map_err(|error| Problem::from(error).after_side_effect())
    }

    async fn create_whole(&self, Run { app, by, .. }: &Run) -> Result<(), Problem> {
        Box::pin(self.create_event(app, *by)).await?;
        Box::pin(self.0.complete(&app.inventory, *by)).await?;
        Ok(())
    }

    async fn create_event(&self, app: &App, user: UserId) -> Result<(), Problem> {
        let (id, spec) = (self.id(), &self.0.spec);
        let layout = app.layout(spec.venue.slot(), spec.map).await?;
        app.inventory.put_seat_map(id.slot(), &encode_map(&layout.map)?, user).await?;

        match app.inventory.create_event(id, spec.clone(), user, self.key()).await {
            Ok(_) => Ok(()),
            Err(error) if error.code() == Some(ErrorCode::EventExists) => {
                self.require_own(app).await
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The id is taken. Either this is a retry and the event was edited since, or the key was reused with another body.
    async fn require_own(&self, app: &App) -> Result<(), Problem> {
        let existing = app.inventory.event(self.id()).await?;
        let subject = (self.id().slot(), self.id().0);
        let known =
            app.idempotency_cache.is_request_of(&app.inventory, subject, self.key(), existing.at);

        // If the first key is unknown, the bodies are compared in what no edit can change.
        let (first, own) = (&existing.value.spec, &self.0.spec);
        let is_alike = (first.venue, first.organisation, &first.currency)
            == (own.venue, own.organisation, &own.currency);
        if known.await?.unwrap_or(is_alike) { Ok(()) } else { Err(Problem::key_reused()) }
    }
}

impl Goal for Draft {
    const KIND: &'static str = "create-event";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.id().into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.0.spec.organisation
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        (): &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        // Only the creation can be refused, since a new event has room for its attributes.
        async move {
            self.create_whole(run).await.map(Next::Finished).or_else(Next::refused_unless_outage)
        }
        .boxed()
    }
}
