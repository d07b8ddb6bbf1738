//! The operation that creates a list of events. API servers and `rowctl` both begin it, and either can finish it.
//!
//! A list that is too large for one goal is stored as several operations, and storing the last one decides them all. The
//! code handles these failures:
//! - The program dies before it has stored the last: the others create nothing, and give up after ten minutes.
//! - It dies later: each event is created under a key that the goal has, so the next runner recognises and completes it.
//! - The hall gets a new plan meanwhile: the event follows that change before it is published.
//! - The cluster refuses an event or a hall: the others go on.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use rowlock_client::key::request_key;
use rowlock_client::operations::{GOAL_BYTES_MAX, OperationId};
use rowlock_client::types::{EventId, EventSpec, EventState, Venue, VenueId};
use rowlock_client::{Client, Error};
use rowlock_proto::{ErrorCode, OrganisationId, RequestKey, SeatMapHash, UserId};
use serde::{Deserialize, Serialize};

use crate::attributes::keys::event::SOLD_BY_API;
use crate::attributes::{self, Patch};
use crate::{hall_changes, hall_operation};

pub const KIND: &str = "import-events";
/// Limit of the events of one operation, so that it can store their results.
pub const EVENTS_MAX: usize = 500;
/// The events of one operation leave room for the rest of its goal, with a new hall for each.
const EVENT_BYTES_MAX: usize = GOAL_BYTES_MAX - (256 << 10);
const DECISION_WAIT_MS: u64 = 10 * 60 * 1_000;

/// An event that is to be created. Its venue's slot must have its map.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct NewEvent {
    id: u128,
    /// The key of the creation, by which a repeat recognises its own event.
    key: u128,
    #[serde(with = "StoredSpec")]
    pub spec: EventSpec,
    pub is_sold_by_api: bool,
}

impl NewEvent {
    pub const fn new(id: EventId, key: RequestKey, spec: EventSpec) -> Self {
        Self { id: id.0, key: key.0, spec, is_sold_by_api: false }
    }

    pub const fn id(&self) -> EventId {
        EventId(self.id)
    }

    pub const fn key(&self) -> RequestKey {
        RequestKey(self.key)
    }

    /// Takes the steps that follow the event's creation. Safe to repeat.
    pub async fn complete(&self, client: &Client, user: UserId) -> Result<(), Error> {
        let (id, spec) = (self.id(), &self.spec);
        if self.is_sold_by_api {
            let patch = Patch::default().set_flag(SOLD_BY_API, true);
            attributes::write(client, id, patch, user, request_key()).await?;
        }

        let date = (id, spec.venue, spec.map);
        Box::pin(hall_changes::record_new_date(client, date, user.into(), request_key())).await?;
        Box::pin(hall_operation::catch_up(client, date, user)).await
    }
}

/// A hall that is to be created. Its slot must have its map.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct NewHall {
    #[serde(with = "StoredVenueId")]
    pub id: VenueId,
    #[serde(with = "StoredVenue")]
    pub venue: Venue,
}

/// The settings of a whole import.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Options {
    pub publishes: bool,
    /// True if an id follows from the event's line, so that another import may have created the event.
    pub is_table: bool,
}

/// A map, and its bytes.
type KnownMap = (SeatMapHash, Arc<[u8]>);

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Goal {
    /// The subject of all operations of an import, since its events have no common one.
    subject: u128,
    options: Options,
    halls: Vec<NewHall>,
    /// Each event with its position in the import.
    pub events: Vec<(usize, NewEvent)>,
    /// The key of the operation that decides this one, and the time until which it is awaited.
    awaits: Option<(u128, u64)>,
    /// Most events have the map of the event before.
    #[serde(skip)]
    latest_map: Arc<Mutex<Option<KnownMap>>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Made,
    Awaited,
    Abandoned,
}

/// An event that exists after its step.
#[derive(Clone, Debug)]
pub struct Imported {
    /// False if another import has created it.
    pub is_new: bool,
    /// True if it was a draft that had to be published.
    pub was_due: bool,
    /// The cluster's refusal to publish it.
    pub refusal: Option<Error>,
}

impl Goal {
    /// Divides an import into goals, which must be stored in this order. `key_of` returns the key of a goal's operation
    /// for its position.
    pub fn all_of(
        subject: EventId,
        options: Options,
        (halls, events): (&[NewHall], Vec<(usize, NewEvent)>),
        key_of: impl Fn(usize) -> RequestKey,
        now_ms: u64,
    ) -> Vec<Self> {
        let parts = split(events);
        let last = parts.len().saturating_sub(1);

        let mut goals = Vec::new();
        for (position, events) in parts.into_iter().enumerate() {
            let used = BTreeSet::from_iter(events.iter().map(|(_, event)| event.spec.venue));
            goals.push(Self {
                subject: subject.0,
                options,
                halls: halls.iter().filter(|hall| used.contains(&hall.id)).cloned().collect(),
                events,
                awaits: (position < last).then(|| (key_of(last).0, now_ms + DECISION_WAIT_MS)),
                latest_map: Arc::default(),
            });
        }
        goals
    }

    pub const fn subject(&self) -> EventId {
        EventId(self.subject)
    }

    pub const fn publishes(&self) -> bool {
        self.options.publishes
    }

    /// The outcome names all events, so only an organisation that has them all may see it.
    pub fn organisation(&self) -> Option<OrganisationId> {
        let first = self.events.first()?.1.spec.organisation;
        first.filter(|_| self.events.iter().all(|(_, event)| event.spec.organisation == first))
    }

    /// A runner must see that the decision is made before it takes any step.
    pub async fn decision(&self, client: &Client, now_ms: u64) -> Result<Decision, Error> {
        let Some((key, until_ms)) = self.awaits else { return Ok(Decision::Made) };
        let last = OperationId::new(self.subject().slot(), self.subject, RequestKey(key));

        Ok(match client.operation(last).await?.value {
            Some(_) => Decision::Made,
            None if now_ms < until_ms => Decision::Awaited,
            None => Decision::Abandoned,
        })
    }

    /// Creates the new halls, which is the first step. Returns the name of each that the cluster refuses, with the reason.
    pub async fn put_halls(
        &self,
        client: &Client,
        user: UserId,
    ) -> Result<Vec<(&str, Error)>, Error> {
        let mut refused = Vec::new();
        for NewHall { id, venue } in &self.halls {
            // A hall that an earlier runner has created may have been edited since.
            match client.venue(*id).await {
                Ok(_) => continue,
                Err(error) if is_refusal(&error) => {}
                Err(error) => return Err(error),
            }

            match client.put_venue(*id, venue.clone(), user, request_key()).await {
                Ok(_) => {}
                Err(error) if is_refusal(&error) => refused.push((venue.name.as_str(), error)),
                Err(error) => return Err(error),
            }
        }
        Ok(refused)
    }

    /// Creates one of the events, and publishes it if the import does so. Safe to repeat.
    pub async fn import(
        &self,
        client: &Client,
        event: &NewEvent,
        user: UserId,
    ) -> Result<Imported, Error> {
        let id = event.id();
        let (is_new, state) = match client.event(id).await {
            Ok(found) => (self.is_own(client, event).await?, found.value.state),
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => {
                (Box::pin(self.create(client, event, user)).await?, EventState::Draft)
            }
            Err(error) => return Err(error),
        };

        // An event that is past its draft was complete, and may have been edited since.
        let is_draft = state == EventState::Draft;
        if is_new && is_draft {
            Box::pin(event.complete(client, user)).await?;
        }

        let was_due = self.options.publishes && is_draft;
        let mut refusal = None;
        if was_due && let Err(error) = client.publish_event(id, user, request_key()).await {
            if !is_refusal(&error) {
                return Err(error);
            }
            refusal = Some(error);
        }
        Ok(Imported { is_new, was_due, refusal })
    }

    /// Returns false if another import was faster.
    async fn create(&self, client: &Client, event: &NewEvent, user: UserId) -> Result<bool, Error> {
        let id = event.id();
        client.put_seat_map(id.slot(), &self.map_of(client, &event.spec).await?, user).await?;

        match client.create_event(id, event.spec.clone(), user, event.key()).await {
            Ok(_) => Ok(true),
            Err(error) if error.code() == Some(ErrorCode::EventExists) => {
                self.is_own(client, event).await
            }
            Err(error) => Err(error),
        }
    }

    /// True if this import has created an event that exists. Only the line of a table may be another import's.
    async fn is_own(&self, client: &Client, event: &NewEvent) -> Result<bool, Error> {
        let first = client.request_key_of(event.id().slot(), event.id).await?;
        if self.options.is_table {
            return Ok(first == Some(event.key()));
        }

        if first.is_some_and(|first| first != event.key()) {
            let detail = "this Idempotency-Key was used for a request with another body";
            return Err(hall_operation::refusal(ErrorCode::IdempotencyKeyReused, detail));
        }
        Ok(true)
    }

    async fn map_of(&self, client: &Client, spec: &EventSpec) -> Result<Arc<[u8]>, Error> {
        let latest = self.latest_map.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some((_, bytes)) = latest.filter(|(map, _)| *map == spec.map) {
            return Ok(bytes);
        }

        let bytes = Arc::<[u8]>::from(&client.seat_map(spec.venue.slot(), spec.map).await?[..]);
        *self.latest_map.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((spec.map, Arc::clone(&bytes)));
        Ok(bytes)
    }
}

/// True if the cluster has refused a command for good. Any other error calls for another try.
pub fn is_refusal(error: &Error) -> bool {
    error.code().is_some_and(|code| code.http_status() < 500)
}

fn split(events: Vec<(usize, NewEvent)>) -> Vec<Vec<(usize, NewEvent)>> {
    let mut parts: Vec<Vec<(usize, NewEvent)>> = Vec::new();
    let mut room = 0;
    for event in events {
        let bytes = serde_json::to_vec(&event).map_or(0, |stored| stored.len());
        match parts.last_mut() {
            Some(part) if bytes <= room && part.len() < EVENTS_MAX => part.push(event),
            Some(_) | None => {
                parts.push(vec![event]);
                room = EVENT_BYTES_MAX;
            }
        }
        room = room.saturating_sub(bytes);
    }
    parts
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "Venue")]
struct StoredVenue {
    name: String,
    city: String,
    country: String,
    address: String,
    position_e6: Option<(i64, i64)>,
    #[serde(with = "StoredMap")]
    map: SeatMapHash,
    capacity: u32,
    time_zone: String,
    #[serde(with = "stored_organisation")]
    organisation: Option<OrganisationId>,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "EventSpec")]
struct StoredSpec {
    name: String,
    description: String,
    category: String,
    #[serde(with = "StoredVenueId")]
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
struct StoredVenueId(u128);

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
