//! Creates venues and events. Their ids are derived from keys, so a repeat completes what a crash has interrupted.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::{Duration, SystemTime};

use rowlock_proto::seat_map::{self, Area, Category, Row, SeatMap, Section, Shape};
use sha2::{Digest as _, Sha256};

use super::connect::Engine;
use super::error::{Error, Pending, Raw, Work};
use super::event::Event;
use super::identity::Key;
use crate::inventory::attributes::SOLD_BY_API;
use crate::inventory::shared_attributes::set_flag;
use crate::model::error::Error as CallError;
use crate::model::key::request_key;
use crate::model::principal::CLUSTER;
use crate::model::types::{
    ErrorCode, EventId, EventSpec, EventState, OrganisationId, SeatMapHash, Venue, VenueId,
};
use crate::transport::client::Client;
use crate::transport::retry::Retry;

const HOLD_TIME: Duration = Duration::from_secs(600);
const SEAT_WIDTH_MM: u32 = 550;
const ROW_DEPTH_MM: u32 = 900;
const AREA_SIDE_MM: u32 = 5_000;
const COLOURS: [u32; 4] = [0x3b_6e_a5, 0xc2_6a_2b, 0x3f_8f_5f, 0x8a_5a_a8];

/// A venue for [`Engine::create_venue`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub struct NewVenue {
    pub name: String,
    /// An IANA name, such as `Europe/Paris`.
    pub time_zone: String,
    /// Add to it with [`Self::row`] and [`Self::area`], or set it to a map that the module `plan` has read.
    pub map: SeatMap,
    pub city: String,
    pub country: String,
    /// The organisation whose staff manage the venue and its events in `rowlock-api`.
    pub organisation: Option<OrganisationId>,
}

impl NewVenue {
    /// Begins a venue without places.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// let mut hall = NewVenue::new("Odeon", "Europe/Paris").row("Stalls", "A", 1..=20);
    /// hall.city = "Paris".to_owned();
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None here: [`Engine::create_venue`] checks it.
    pub fn new(name: impl Into<String>, time_zone: impl Into<String>) -> Self {
        let (name, time_zone, map) = (name.into(), time_zone.into(), SeatMap::default());
        Self {
            name,
            time_zone,
            map,
            city: String::new(),
            country: String::new(),
            organisation: None,
        }
    }

    /// Adds a row behind the earlier ones, with these seats from left to right. Their price category is named after
    /// the section.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A", 1..=20).row("Box", "1", ["a", "b"]);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Engine::create_venue`] is refused with `seat-map-invalid` if a seat appears twice.
    pub fn row(
        mut self,
        section: &str,
        row: &str,
        numbers: impl IntoIterator<Item: Display>,
    ) -> Self {
        let (category, y_mm) = (self.category(section), self.add_depth(ROW_DEPTH_MM));
        let (map, mut seats) = (&mut self.map, Vec::new());
        // One more than a map may have, so that an endless range is refused.
        for (place, number) in (1..).zip(numbers).take(seat_map::SEATS_MAX + 1) {
            let x_mm = (place * SEAT_WIDTH_MM).cast_signed();
            seats.push(seat_map::Seat {
                label: number.to_string(),
                x_mm,
                y_mm,
                category,
                flags: 0,
            });
            map.width_mm = map.width_mm.max((place + 1) * SEAT_WIDTH_MM);
        }
        let row = Row { label: row.to_owned(), shape: Shape::Line, seats };
        match map.sections.iter_mut().find(|it| it.name == section) {
            Some(section) => section.rows.push(row),
            None => map.sections.push(Section { name: section.to_owned(), rows: vec![row] }),
        }
        self
    }

    /// Adds an area without seats. Its price category is named after it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// let club = NewVenue::new("Cellar", "Europe/London").area("Floor", 300);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Engine::create_venue`] is refused with `seat-map-invalid` if two areas have one name.
    pub fn area(mut self, name: &str, capacity: u32) -> Self {
        let (category, y_mm) = (self.category(name), self.add_depth(AREA_SIDE_MM + ROW_DEPTH_MM));
        let (name, width_mm, height_mm) = (name.to_owned(), AREA_SIDE_MM, AREA_SIDE_MM);
        self.map.areas.push(Area { name, category, capacity, x_mm: 0, y_mm, width_mm, height_mm });
        self.map.width_mm = self.map.width_mm.max(width_mm);
        self
    }

    /// Makes room at the back, and returns where it begins.
    fn add_depth(&mut self, depth_mm: u32) -> i32 {
        let y_mm = self.map.height_mm.max(ROW_DEPTH_MM);
        self.map.height_mm = y_mm.saturating_add(depth_mm);
        y_mm.cast_signed()
    }

    fn category(&mut self, name: &str) -> u8 {
        let all = &mut self.map.categories;
        let index = all.iter().position(|it| it.name == name).unwrap_or(all.len());
        if index == all.len() {
            all.push(Category { name: name.to_owned(), colour: COLOURS[index % COLOURS.len()] });
        }
        // A map with that many categories is refused.
        u8::try_from(index).unwrap_or(u8::MAX)
    }
}

/// An event for [`Engine::create_event`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub struct NewEvent {
    pub name: String,
    pub starts_at: SystemTime,
    /// ISO 4217 code, such as `EUR`.
    pub currency: String,
    /// The price of each category of the venue's map, in minor units.
    pub prices: BTreeMap<String, u64>,
    /// Length of a hold, from one second to two hours. The default is ten minutes.
    pub hold_time: Duration,
    /// Most places that one customer may have. The default is no limit.
    pub seats_per_customer_max: Option<u32>,
    /// The default is at once.
    pub sale_starts_at: Option<SystemTime>,
    /// If true, nothing is sold until [`Client::publish_event`], so that fees or a waiting room can be set first.
    pub is_draft: bool,
    /// If true, `rowlock-api` also sells it to the public, through its own pages and provider. The default is that of
    /// `soldBy: "api"`.
    pub is_public: bool,
}

impl NewEvent {
    /// Begins an event without prices.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(starts_at: std::time::SystemTime) -> Result<(), BoxError> {
    /// let mut show = NewEvent::new("Hamlet", starts_at, "EUR").price("Stalls", 4500);
    /// show.seats_per_customer_max = Some(6);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None here: [`Engine::create_event`] checks it.
    pub fn new(name: impl Into<String>, starts_at: impl Into<SystemTime>, currency: &str) -> Self {
        Self {
            name: name.into(),
            starts_at: starts_at.into(),
            currency: currency.to_owned(),
            prices: BTreeMap::new(),
            hold_time: HOLD_TIME,
            seats_per_customer_max: None,
            sale_starts_at: None,
            is_draft: false,
            is_public: false,
        }
    }

    /// Sets the price of a category, in minor units.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: NewEvent) -> Result<(), BoxError> {
    /// let show = show.price("Stalls", 4500).price("Pit", 1950);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Engine::create_event`] is refused with `invalid` unless exactly the venue's categories have prices.
    pub fn price(mut self, category: &str, amount: u64) -> Self {
        self.prices.insert(category.to_owned(), amount);
        self
    }

    /// Checks what the cluster does not, and returns the event's definition.
    fn spec(&self, id: VenueId, venue: Venue, map: &SeatMap) -> Raw<EventSpec> {
        let names: Vec<&String> = map.categories.iter().map(|it| &it.name).collect();
        if let Some(unknown) = self.prices.keys().find(|it| !names.contains(it)) {
            return Err(invalid(format!(
                "the venue has no category {unknown:?}; it has {names:?}"
            )));
        }
        if self.sale_starts_at.is_some_and(|at| at >= self.starts_at) {
            return Err(invalid("sale_starts_at must be before starts_at"));
        }
        if self.seats_per_customer_max == Some(0) {
            return Err(invalid("seats_per_customer_max is 0; use None for no limit"));
        }
        let price = |name: &String| {
            self.prices
                .get(name)
                .copied()
                .ok_or_else(|| invalid(format!("category {name:?} has no price")))
        };
        Ok(EventSpec {
            name: self.name.clone(),
            description: String::new(),
            category: String::new(),
            venue: id,
            venue_name: venue.name,
            city: venue.city,
            country: venue.country,
            date_ms: epoch_ms("starts_at", self.starts_at)?,
            sale_start_ms: self
                .sale_starts_at
                .map_or(Ok(0), |at| epoch_ms("sale_starts_at", at))?,
            currency: self.currency.clone(),
            prices: names.into_iter().map(price).collect::<Raw<_>>()?,
            image_url: String::new(),
            hold_ttl_ms: u64::try_from(self.hold_time.as_millis()).unwrap_or(u64::MAX),
            max_seats_per_user: self.seats_per_customer_max.unwrap_or(0),
            map: venue.map,
            position_e6: venue.position_e6,
            time_zone: venue.time_zone,
            organisation: venue.organisation,
        })
    }
}

fn invalid(detail: impl Into<String>) -> CallError {
    CallError::refused(ErrorCode::Invalid, detail.into())
}

fn invalid_map(error: &seat_map::Error) -> CallError {
    CallError::refused(ErrorCode::SeatMapInvalid, error.to_string())
}

fn epoch_ms(field: &str, time: SystemTime) -> Raw<u64> {
    let ms =
        jiff::Timestamp::try_from(time).ok().and_then(|it| it.as_millisecond().try_into().ok());
    ms.ok_or_else(|| invalid(format!("{field} is not between the years 1970 and 9999")))
}

impl Engine {
    /// Creates a venue, or returns the one that this key has created. These keys are shared by the whole cluster, so
    /// begin them with your shop's name.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine) -> Result<(), BoxError> {
    /// let hall = NewVenue::new("Odeon", "Europe/Paris").row("Stalls", "A", 1..=20).area("Pit", 50);
    /// let hall = engine.create_venue(Key::of("my-shop/odeon"), hall).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `invalid` for an empty name or an unknown time zone; `seat-map-invalid`;
    ///   `organisation-not-found`; or `idempotency-key-reused` if the key's venue has another name, zone, map or owner.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn create_venue(&self, key: Key, venue: NewVenue) -> Result<VenueId, Error> {
        let id = VenueId(Key::internal(&format!("venue:{}", key.0)).0.0);
        Setup::Venue(id, venue).run(self, Retry::new(), self.timeout).await.map(|()| id)
    }

    /// Creates an event and puts it on sale, or returns the one that this key has created at this venue.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, hall: rowlock_client::types::VenueId, starts_at: std::time::SystemTime) -> Result<(), BoxError> {
    /// let show = NewEvent::new("Hamlet", starts_at, "EUR").price("Stalls", 4500);
    /// let show = engine.create_event(hall, Key::of("opening night"), show).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `venue-not-found`; `invalid` for a date in the past, or a wrong currency, price or hold time; or
    ///   `idempotency-key-reused` if the key's event has another name, date, currency or prices.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn create_event(
        &self,
        venue: VenueId,
        key: Key,
        event: NewEvent,
    ) -> Result<Event, Error> {
        let id = key.event_id(venue);
        let setup = Setup::Event(id, venue, event);
        setup.run(self, Retry::new(), self.timeout).await?;
        self.event(id).await.map_err(|_| setup.failure(self, CallError::Unknown))
    }
}

impl Key {
    /// Returns the id of the event that [`Engine::create_event`] creates with this key at `venue`.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, hall: rowlock_client::types::VenueId) -> Result<(), BoxError> {
    /// let show = engine.event(Key::of("opening night").event_id(hall)).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn event_id(self, venue: VenueId) -> EventId {
        EventId(Self::internal(&format!("event:{venue}:{}", self.0)).0.0)
    }
}

#[derive(Clone, Debug)]
pub(super) enum Setup {
    Venue(VenueId, NewVenue),
    Event(EventId, VenueId, NewEvent),
}

impl Setup {
    pub(super) async fn run(
        &self,
        engine: &Engine,
        mut retry: Retry,
        limit: Duration,
    ) -> Result<(), Error> {
        let send = || async {
            match self {
                Self::Venue(id, new) => put_venue(&engine.client, *id, new).await,
                Self::Event(id, venue, new) => put_event(&engine.client, *id, *venue, new).await,
            }
        };
        Box::pin(retry.run(limit, send)).await.map_err(|error| self.failure(engine, error))
    }

    fn failure(&self, engine: &Engine, error: CallError) -> Error {
        let (Self::Venue(VenueId(id), _) | Self::Event(EventId(id), ..)) = self;
        match engine.keep_doubt(Key::internal(&id.to_string()), error) {
            CallError::Unknown => {
                Error::InDoubt(Pending(Box::new(Work::Setup(engine.clone(), self.clone()))))
            }
            error => Error::from_query(error),
        }
    }
}

fn check_repeat(is_same: bool, id: impl Display, fields: &str) -> Raw<()> {
    let detail =
        format!("this key has created {id}, with another {fields}; use that id, or a new key");
    is_same.then_some(()).ok_or_else(|| CallError::refused(ErrorCode::IdempotencyKeyReused, detail))
}

async fn put_venue(client: &Client, id: VenueId, new: &NewVenue) -> Raw<()> {
    let NewVenue { name, time_zone, map, city, country, organisation } = new.clone();
    let zone = rowlock_zones::find(&time_zone).map_err(|error| invalid(error.to_string()))?;
    let time_zone = zone.iana_name().unwrap_or(&time_zone).to_owned();
    let bytes = map.encode().map_err(|error| invalid_map(&error))?;
    let mut areas = BTreeMap::new();
    if let Some(twice) = map.areas.iter().find(|it| areas.insert(&it.name, it.capacity).is_some()) {
        return Err(invalid_map(&seat_map::Error::Repeated(format!("area {:?}", twice.name))));
    }
    let seats = u32::try_from(map.seat_count()).unwrap_or(u32::MAX);
    let capacity = areas.into_values().fold(seats, u32::saturating_add);
    let map = SeatMapHash(Sha256::digest(&bytes).into());
    match client.venue(id).await.map(|found| found.value.venue) {
        Ok(old) => {
            let is_same = (old.name, old.time_zone, old.map, old.organisation)
                == (name, time_zone, map, organisation);
            return check_repeat(is_same, id, "name, time zone, map or organisation");
        }
        Err(error) if error.code() == Some(ErrorCode::VenueNotFound) => {}
        Err(error) => return Err(error),
    }
    if let Some(organisation) = organisation {
        client.organisation(organisation).await?;
    }
    client.put_seat_map(id.slot(), &bytes, CLUSTER).await?;
    let (address, position_e6) = (String::new(), None);
    let venue =
        Venue { name, city, country, address, position_e6, map, capacity, time_zone, organisation };
    client.put_venue(id, venue, CLUSTER, request_key()).await.map(|_| ())
}

async fn put_event(client: &Client, id: EventId, venue: VenueId, new: &NewEvent) -> Raw<()> {
    let found = client.venue(venue).await?.value.venue;
    let bytes = client.seat_map(venue.slot(), found.map).await?;
    let spec =
        new.spec(venue, found, &SeatMap::decode(&bytes).map_err(|error| invalid_map(&error))?)?;
    match client.event(id).await.map(|found| (found.value.spec, found.value.state)) {
        Ok((old, state)) => {
            let terms = |it: EventSpec| (it.name, it.date_ms, it.currency, it.prices);
            check_repeat(terms(old) == terms(spec), id, "name, date, currency or price")?;
            if state != EventState::Draft {
                return Ok(());
            }
        }
        Err(error) if error.code() == Some(ErrorCode::EventNotFound) => {
            if new.starts_at <= SystemTime::now() {
                return Err(invalid("starts_at is in the past"));
            }
            client.put_seat_map(id.slot(), &bytes, CLUSTER).await?;
            client.create_event(id, spec, CLUSTER, request_key()).await?;
        }
        Err(error) => return Err(error),
    }
    // The draft exists, so an outage from here on must not be reported as "not done".
    let partly = |error: CallError| if error.code().is_some() { error } else { CallError::Unknown };
    if !new.is_public {
        let patch = set_flag(SOLD_BY_API);
        client.set_attributes(id.into(), patch, CLUSTER, request_key()).await.map_err(partly)?;
    }
    if !new.is_draft {
        client.publish_event(id, CLUSTER, request_key()).await.map_err(partly)?;
    }
    Ok(())
}
