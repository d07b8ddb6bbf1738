//! Creates an event. That is one command, unless the event also needs attributes: then it is an operation.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{EventId, EventSpec, OrganisationId, RequestKey, UserId, VenueId};
use rowlock_facts::hall_changes::{self, History};
use rowlock_proto::{ErrorCode, SeatMapHash};
use serde::{Deserialize, Serialize};

use crate::access::sold_by::{self, SoldBy};
use crate::app::{App, Call};
use crate::layout::encode_map;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

/// An event that is to be created.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Draft {
    id: u128,
    /// The key of the creation, by which a repeat recognises its own event.
    key: u128,
    #[serde(with = "StoredSpec")]
    spec: EventSpec,
    sold_by: Option<SoldBy>,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "EventSpec")]
struct StoredSpec {
    name: String,
    description: String,
    category: String,
    #[serde(with = "StoredVenue")]
    venue: VenueId,
    venue_name: String,
    city: String,
    country: String,
    date_ms: u64,
    sale_start_ms: u64,
    currency: String,
    prices: Vec<u64>,
    image_url: String,
    hold_ttl_ms: u64,
    max_seats_per_user: u32,
    #[serde(with = "StoredMap")]
    map: SeatMapHash,
    position_e6: Option<(i64, i64)>,
    time_zone: String,
    #[serde(with = "stored_organisation")]
    organisation: Option<OrganisationId>,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "VenueId")]
struct StoredVenue(u128);

#[derive(Deserialize, Serialize)]
#[serde(remote = "SeatMapHash")]
struct StoredMap([u8; 32]);

mod stored_organisation {
    use rowlock_client::types::OrganisationId;
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub(super) fn serialize<S: Serializer>(
        id: &(impl Copy + Into<Option<OrganisationId>>),
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let id: Option<OrganisationId> = (*id).into();
        id.map(|id| id.0).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<OrganisationId>, D::Error> {
        Ok(Option::<u128>::deserialize(from)?.map(OrganisationId))
    }
}

impl Draft {
    /// The venue's slot must have the map of `spec`.
    pub(crate) fn new(
        id: EventId,
        key: RequestKey,
        spec: EventSpec,
        seller: Option<SoldBy>,
    ) -> Self {
        Self { id: id.0, key: key.0, spec, sold_by: seller.filter(|it| *it == SoldBy::Api) }
    }

    pub(crate) const fn id(&self) -> EventId {
        EventId(self.id)
    }

    pub(crate) const fn key(&self) -> RequestKey {
        RequestKey(self.key)
    }

    pub(crate) async fn create(self, call: &Call) -> Result<(), Problem> {
        let Call { app, caller, .. } = call;
        let has_hall_changed =
            !History::read(&app.inventory, self.spec.venue).await?.changes.is_empty();
        if self.sold_by.is_none() && !has_hall_changed {
            return self.create_event(app, caller.user).await;
        }

        let origin = Origin { key: self.key(), by: caller.user };
        operations::perform(app, origin, self).await
    }

    /// Creates the event with its attributes.
    pub(crate) async fn create_whole(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.create_event(&run.app, run.by)).await?;
        self.set_attributes(run).await
    }

    pub(crate) async fn set_attributes(&self, run: &Run) -> Result<(), Problem> {
        let Run { app, by, request, .. } = run;
        sold_by::store(app, self.id(), self.sold_by, *by, request.step_key()).await?;

        let date = (self.id(), self.spec.venue, self.spec.map);
        let key = request.step_key();
        Ok(Box::pin(hall_changes::record_new_date(&app.inventory, date, (*by).into(), key)).await?)
    }

    async fn create_event(&self, app: &App, user: UserId) -> Result<(), Problem> {
        let (id, spec) = (self.id(), &self.spec);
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
        let subject = (self.id().slot(), self.id);
        let known =
            app.idempotency_cache.is_request_of(&app.inventory, subject, self.key(), existing.at);

        // If the first key is unknown, the bodies are compared in what no edit can change.
        let (first, own) = (&existing.value.spec, &self.spec);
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
        self.spec.organisation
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
