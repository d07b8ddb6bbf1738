//! Events to sell: made when one is needed, and retired before they have too many operations for a checker.
//!
//! Invariants:
//! - An event takes new requests until it has had as many operations or unknown outcomes as its [`Bounds`] say. Holds
//!   that it has by then are still finished, within the limits of a search.
//! - No seat has more than [`OPERATIONS_PER_SEAT_MAX`], and no event more unknown outcomes than [`UNKNOWNS_MAX`].
//! - Every event is read completely at the end of the run.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::terms::{Fee, Promotion, Sum};
use rowlock_client::types::{Best, Cart, EventSpec};
use rowlock_client::{Client, Error};
use rowlock_jepsen_base::sync::lock;
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::{EventId, RequestKey, ShardId, UserId, VenueId};
use tokio::time::Instant;

use super::retry::insist;

/// Most operations on one seat: with more, a search may not decide. The final reads don't count, since nothing changes
/// then.
pub const OPERATIONS_PER_SEAT_MAX: u32 = 250;
/// Most unknown outcomes of one event, for the same reason.
pub const UNKNOWNS_MAX: u32 = 40;

/// Size of events, and the limits after which one is replaced by a new one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// Operations of one event.
    pub operations: u32,
    /// Unknown outcomes of one event: each doubles what a search may have to try.
    pub unknowns: u32,
    /// Events that take requests at the same time. The fewer there are, the more callers meet at each.
    pub open: usize,
    /// Seats of an event.
    pub seats: u32,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { operations: 400, unknowns: 20, open: 12, seats: SEATS }
    }
}

pub const SEATS: u32 = 80;
pub const PRICE: u64 = 2_500;
/// Lifetime of a hold: short, so that many end within a run.
pub const HOLD_TTL_MS: u64 = 6_000;
/// Time until every hold has ended: its lifetime, and the delay that P5 allows.
pub const HOLDS_END: Duration = Duration::from_millis(HOLD_TTL_MS + 3_500);
const YEAR_2100_MS: u64 = 4_102_444_800_000;
/// Longest time to set up an event, whatever is broken.
pub const MAKE_MAX: Duration = Duration::from_secs(40);

/// An event on sale.
#[derive(Debug)]
pub struct Stage {
    pub event: EventId,
    pub key: String,
    pub seats: u32,
    bounds: Bounds,
    had: Mutex<Had>,
    replaced: AtomicBool,
}

/// Operations on an event so far.
#[derive(Debug)]
struct Had {
    operations: u32,
    /// By seat.
    of_seats: Vec<u32>,
    unknowns: u32,
    /// Calls without an answer yet. Each may still end as unknown.
    under_way: u32,
}

impl Had {
    const fn may_lose_one(&self) -> bool {
        self.unknowns + self.under_way < UNKNOWNS_MAX
    }

    /// Returns true if one of the seats that `is_meant` selects has reached its limit of operations.
    fn is_full(&self, is_meant: impl Fn(u32) -> bool) -> bool {
        let mut seats = (0..).zip(&self.of_seats);
        seats.any(|(seat, &count)| count >= OPERATIONS_PER_SEAT_MAX && is_meant(seat))
    }
}

impl Stage {
    pub fn new(event: EventId, bounds: Bounds) -> Self {
        let of_seats = (0..bounds.seats).map(|_| 0).collect();
        Self {
            event,
            key: event.to_string(),
            seats: bounds.seats,
            bounds,
            had: Mutex::new(Had { operations: 0, of_seats, unknowns: 0, under_way: 0 }),
            replaced: AtomicBool::new(false),
        }
    }

    fn had(&self) -> MutexGuard<'_, Had> {
        lock(&self.had)
    }

    /// Counts an operation on `seats`, or on all seats if that is empty. Returns false if that would be too much for a
    /// search: then the request must not be sent.
    #[must_use]
    pub fn begin(&self, seats: &[u32]) -> bool {
        let mut had = self.had();
        let is_meant = |seat: u32| seats.is_empty() || seats.contains(&seat);
        if !had.may_lose_one() || had.is_full(is_meant) {
            return false;
        }
        for (_, count) in (0..).zip(&mut had.of_seats).filter(|(seat, _)| is_meant(*seat)) {
            *count += 1;
        }
        had.operations += 1;
        had.under_way += 1;
        true
    }

    /// Counts the outcome of an operation that was begun.
    pub fn end(&self, is_unknown: bool) {
        let mut had = self.had();
        had.under_way = had.under_way.saturating_sub(1);
        had.unknowns += u32::from(is_unknown);
    }

    pub fn open(&self) -> bool {
        let had = self.had();
        had.operations < self.bounds.operations
            && had.unknowns < self.bounds.unknowns
            && had.may_lose_one()
            && !had.is_full(|_| true)
    }
}

/// All events of a run.
#[derive(Debug, Default)]
pub struct Stages {
    bounds: Bounds,
    open: Mutex<Vec<Arc<Stage>>>,
    all: Mutex<Vec<Arc<Stage>>>,
}

impl Stages {
    /// Makes the first events.
    pub async fn prepare(
        client: &Client,
        bounds: Bounds,
        random: &mut StdRng,
    ) -> Result<Self, Error> {
        let stages = Self { bounds, ..Self::default() };
        for _ in 0..bounds.open {
            stages.add(make(client, bounds, random.random()).await?, None);
        }
        Ok(stages)
    }

    /// Every event that was made.
    pub fn all(&self) -> Vec<Arc<Stage>> {
        lock(&self.all).clone()
    }

    /// Returns an event to request seats of. If it is used up, one caller replaces it first, while the others use
    /// other events.
    pub async fn pick(
        &self,
        client: &Client,
        place: usize,
        random: u128,
    ) -> Result<Arc<Stage>, Error> {
        let chosen = {
            let open = lock(&self.open);
            let from = place % open.len().max(1);
            let turned = open[from..].iter().chain(&open[..from]);
            let mut turned = turned.cloned();
            match turned
                .clone()
                .find(|stage| !stage.open() && !stage.replaced.load(Ordering::Relaxed))
            {
                Some(stage) => stage,
                None => turned.find(|stage| stage.open()).ok_or_else(|| Error::Unavailable {
                    reason: "every event is being replaced".to_owned(),
                })?,
            }
        };
        if chosen.open() || chosen.replaced.swap(true, Ordering::Relaxed) {
            return Ok(chosen);
        }
        match make(client, self.bounds, random).await {
            Ok(stage) => Ok(self.add(stage, Some(&chosen))),
            Err(error) => {
                chosen.replaced.store(false, Ordering::Relaxed);
                Err(error)
            }
        }
    }

    fn add(&self, stage: Stage, instead: Option<&Arc<Stage>>) -> Arc<Stage> {
        let stage = Arc::new(stage);
        lock(&self.all).push(Arc::clone(&stage));
        let mut open = lock(&self.open);
        open.retain(|old| instead.is_none_or(|instead| !Arc::ptr_eq(old, instead)));
        open.push(Arc::clone(&stage));
        stage
    }
}

/// Returns an event id that belongs to `shard`.
pub fn id_in(client: &Client, shard: ShardId, mut random: impl FnMut() -> u128) -> EventId {
    loop {
        let event = EventId(random());
        if client.shard_of(event.slot()) == shard {
            return event;
        }
    }
}

/// Returns a map with one row of equal seats.
pub fn plain_map(seats: u32) -> SeatMap {
    let seat = |number: u32| Seat {
        label: (number + 1).to_string(),
        x_mm: i32::try_from(number).unwrap_or(0) * 500,
        y_mm: 0,
        category: 0,
        flags: 0,
    };
    SeatMap {
        width_mm: seats * 500,
        height_mm: 1_000,
        focus_mm: None,
        categories: vec![Category { name: "Stalls".to_owned(), colour: 0x22_88_cc }],
        sections: vec![Section {
            name: "Stalls".to_owned(),
            rows: vec![Row {
                label: "A".to_owned(),
                shape: Shape::Line,
                seats: (0..seats).map(seat).collect(),
            }],
        }],
        areas: Vec::new(),
    }
}

fn spec(map: rowlock_proto::SeatMapHash) -> EventSpec {
    EventSpec {
        name: "Fault run".to_owned(),
        description: String::new(),
        category: "test".to_owned(),
        venue: VenueId(1),
        venue_name: "Proving ground".to_owned(),
        city: "Nowhere".to_owned(),
        country: "XX".to_owned(),
        // The sale has begun and lasts, whatever the shard's clock shows.
        date_ms: YEAR_2100_MS,
        sale_start_ms: 1,
        currency: "EUR".to_owned(),
        prices: vec![PRICE],
        image_url: String::new(),
        hold_ttl_ms: HOLD_TTL_MS,
        max_seats_per_user: 0,
        map,
        position_e6: None,
        time_zone: String::new(),
        organisation: None,
    }
}

/// Returns an event for callers that apply commands without a client.
pub fn core_spec(map: rowlock_proto::SeatMapHash, hold_ttl_ms: u64) -> rowlock_types::EventSpec {
    rowlock_types::EventSpec {
        name: "Fault run".to_owned(),
        description: String::new(),
        category: "test".to_owned(),
        venue: VenueId(1),
        venue_name: "Proving ground".to_owned(),
        city: "Nowhere".to_owned(),
        country: "XX".to_owned(),
        position_e6: None,
        date_ms: YEAR_2100_MS,
        sale_start_ms: 0,
        currency: *b"EUR",
        prices: vec![PRICE],
        image_url: String::new(),
        hold_ttl_ms,
        max_seats_per_user: 0,
        time_zone: String::new(),
        organisation: None,
        map,
    }
}

/// Creates and opens an event. Retries while faults are active.
pub async fn make(client: &Client, bounds: Bounds, random: u128) -> Result<Stage, Error> {
    Ok(Stage::new(publish(client, &plain_map(bounds.seats), random).await?, bounds))
}

/// Like [`make`], with any map.
pub async fn publish(client: &Client, map: &SeatMap, random: u128) -> Result<EventId, Error> {
    publish_with_ttl(client, map, HOLD_TTL_MS, random).await
}

/// Like [`publish`], with any duration of holds.
pub async fn publish_with_ttl(
    client: &Client,
    map: &SeatMap,
    hold_ttl_ms: u64,
    random: u128,
) -> Result<EventId, Error> {
    let event = EventId(random);
    let owner = UserId(random ^ 1);
    let key = |number: u128| RequestKey(random.wrapping_add(number));
    let bytes = map.encode().map_err(|error| Error::Unavailable { reason: error.to_string() })?;
    let deadline = Instant::now() + MAKE_MAX;
    let spec = spec(insist(deadline, || client.put_seat_map(event.slot(), &bytes, owner)).await?);
    let spec = EventSpec { hold_ttl_ms, ..spec };
    insist(deadline, || client.create_event(event, spec.clone(), owner, key(1))).await?;
    insist(deadline, || client.publish_event(event, owner, key(2))).await?;
    Ok(event)
}

/// Returns a promotion without limits. `share` is its discount, in hundredths of a percent.
pub fn promotion(code: &str, share: u32) -> Promotion {
    Promotion {
        code: code.to_owned(),
        discount: Sum::Share(share),
        categories: Vec::new(),
        uses_max: 0,
        uses_per_user_max: 0,
        places_min: 0,
        from_ms: 0,
        until_ms: 0,
        closed: false,
    }
}

/// Returns a service fee for each place.
pub fn fees(amount: u64) -> Vec<Fee> {
    vec![Fee { name: "service".to_owned(), sum: Sum::PerPlace(amount), categories: Vec::new() }]
}

/// Returns a cart of the best available seats.
pub fn best(quantity: u32) -> Cart {
    Cart { best: Some(Best { quantity, ..Best::default() }), ..Cart::default() }
}
