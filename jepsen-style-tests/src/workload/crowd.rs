//! A crowd that takes the best available seats and places in an area, pays, and comes to the doors.
//!
//! Owns: what it asks for, and its record in `history.crowd.jsonl`. Must not: check answers.
//!
//! Invariants:
//! - One event is sold at a time. The next is opened when there is little left to fight for.
//! - Each ticket is shown once, at two doors at the same time.

pub(crate) mod over_http;

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rowlock_client::types::{Best, Booking, BookingState, Cart, Confirmed};
use rowlock_client::{Answered, Client, Error};
use rowlock_proto::seat_map::{Area, Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::{EventId, RequestKey, UserId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::harness::{
    Events, Failed, Record, RunningWorkload, WorkloadEnv, insist, last, place_of,
};
use super::pay::pay;
use super::stage::{self, HOLD_TTL_MS};
use crate::checker::crowd::{Function, Line, Outcome};
use crate::checker::refusals::REFUND_DUE;

const NAME: &str = "crowd";
/// Callers at once.
const CALLERS: u64 = 6;
/// Average pause of one caller between actions.
const PACE: Duration = Duration::from_millis(120);
const ROWS: i32 = 3;
const SEATS_PER_ROW: i32 = 20;
pub(super) const SEATS: u32 = ROWS.unsigned_abs() * SEATS_PER_ROW.unsigned_abs();
/// Capacity of the area.
pub(super) const CAPACITY: u32 = 40;
const AREA: u32 = 0;
/// Refusals in a row after which an event counts as sold out.
const REFUSALS_MAX: u32 = 40;
const PAGE: u32 = 500;
const DOORS: [&str; 2] = ["north", "south"];

#[derive(Debug)]
struct Shared {
    record: Arc<Record>,
    events: Events,
}

pub(super) fn map() -> SeatMap {
    hall(ROWS, SEATS_PER_ROW, CAPACITY)
}

/// Returns a map of rows of adjacent seats, and of an area if `capacity` is not 0.
pub(crate) fn hall(rows: i32, seats_per_row: i32, capacity: u32) -> SeatMap {
    let seat = |row: i32, number: i32| Seat {
        label: (number + 1).to_string(),
        x_mm: number * 500,
        y_mm: row * 800,
        category: 0,
        flags: 0,
    };
    let row = |row: i32| Row {
        label: (row + 1).to_string(),
        shape: Shape::Line,
        seats: (0..seats_per_row).map(|number| seat(row, number)).collect(),
    };
    let area = Area {
        name: "Standing".to_owned(),
        category: 0,
        capacity,
        x_mm: 0,
        y_mm: 3_000,
        width_mm: 10_000,
        height_mm: 3_000,
    };
    SeatMap {
        width_mm: 10_000,
        height_mm: 6_000,
        focus_mm: None,
        categories: vec![Category { name: "All".to_owned(), colour: 0x22_88_cc }],
        sections: vec![Section { name: "Stalls".to_owned(), rows: (0..rows).map(row).collect() }],
        areas: (capacity > 0).then_some(area).into_iter().collect(),
    }
}

impl Shared {
    fn line(&self, f: Function, event: EventId, booking: Option<String>) -> Line {
        let now_ns = self.record.clock().now_ns();
        Line {
            f,
            event: event.to_string(),
            booking,
            seats: Vec::new(),
            places: 0,
            ttl_ms: HOLD_TTL_MS,
            door: None,
            sold: false,
            outcome: Outcome::Done,
            refused: None,
            start_ns: now_ns,
            end_ns: now_ns,
            at: None,
        }
    }

    fn write(&self, mut line: Line) {
        line.end_ns = self.record.clock().now_ns();
        self.record.write(&line);
    }

    /// Records the outcome of a call, and returns its value if it succeeded.
    fn ended<T>(&self, mut line: Line, answer: Result<Answered<T>, Error>) -> Option<T> {
        let (outcome, refused) = match &answer {
            Ok(_) => (Outcome::Done, None),
            Err(Error::Refused(refusal)) => {
                (Outcome::Refused, Some(refusal.code.as_str().to_owned()))
            }
            Err(Error::Unavailable { .. }) => (Outcome::Undecided, None),
            Err(Error::Unknown) => (Outcome::Unknown, None),
        };
        (line.outcome, line.refused) = (outcome, refused);
        line.at = place_of(&answer);
        self.write(line);
        answer.ok().map(|answered| answered.value)
    }

    async fn open(&self, client: &Client, random: u128) -> Result<(), Error> {
        let event = stage::publish(client, &map(), random).await?;
        self.write(Line { places: CAPACITY, ..self.line(Function::Open, event, None) });
        self.events.add(event);
        Ok(())
    }

    /// Returns the event to ask for. `None` if it is full: then this call has opened the next event, or tried to.
    async fn event(&self, client: &Client, random: &mut StdRng) -> Option<EventId> {
        let event = self.events.last()?;
        if !self.events.is_used_up(REFUSALS_MAX) {
            return Some(event);
        }
        if let Err(error) = self.open(client, random.random()).await {
            tracing::debug!(%error, "no event for the crowd");
        }
        None
    }

    /// Reads every booking of every event, by `deadline`.
    async fn read_last(&self, client: &Client, deadline: Instant) -> Result<(), Failed> {
        for event in self.events.all() {
            let mut after = 0;
            loop {
                let page = insist(deadline, || client.bookings(event, after, PAGE)).await?.value;
                for booking in &page.items {
                    after = booking.id.locator().seq();
                    self.last(booking);
                }
                if !page.more || page.items.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }

    fn last(&self, booking: &Booking) {
        let line = self.line(Function::Last, booking.event, Some(booking.id.to_string()));
        let redeemed = booking.extras.tickets.iter().find_map(|ticket| ticket.redeemed.as_ref());
        self.write(Line {
            seats: booking.seats.clone(),
            places: places(booking),
            sold: booking.state == BookingState::Confirmed,
            door: redeemed.map(|(_, door)| door.clone()),
            ..line
        });
    }
}

pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    open(env.record(NAME)?, &env.clients, env.seed, env.until).await
}

/// Opens the first event, and runs the crowd until `until`.
pub async fn open(
    record: Arc<Record>,
    clients: &[Client],
    seed: u64,
    until: Duration,
) -> Result<RunningWorkload, Failed> {
    let shared = Arc::new(Shared { record: Arc::clone(&record), events: Events::default() });
    let mut random = StdRng::seed_from_u64(seed ^ 0x6372_6f77_6400_0000);
    if let Some(client) = clients.first() {
        shared.open(client, random.random()).await?;
    }
    let mut callers = JoinSet::new();
    for (_, client) in (0..CALLERS).zip(clients.iter().cycle()) {
        let caller = Caller {
            shared: Arc::clone(&shared),
            client: client.clone(),
            random: StdRng::seed_from_u64(random.random()),
        };
        callers.spawn(caller.run(until));
    }
    let last =
        last(move |client, deadline| async move { shared.read_last(&client, deadline).await });
    Ok(RunningWorkload { record: Some(record), callers, follower: None, last: Some(last) })
}

pub(super) fn places(booking: &Booking) -> u32 {
    booking.extras.areas.iter().map(|line| line.count).sum()
}

struct Caller {
    shared: Arc<Shared>,
    client: Client,
    random: StdRng,
}

impl Caller {
    async fn run(mut self, until: Duration) {
        while self.shared.record.clock().elapsed() < until {
            Box::pin(self.step()).await;
            let pace = PACE.mul_f64(self.random.random_range(0.2..1.8));
            tokio::time::sleep(pace).await;
        }
    }

    async fn step(&mut self) {
        let Some(event) = self.shared.event(&self.client, &mut self.random).await else { return };
        let (owner, key) = (UserId(self.random.random()), RequestKey(self.random.random()));
        let count = self.random.random_range(1..=4);
        let cart = if self.random.random_bool(0.6) {
            let best = Best { quantity: count, ..Best::default() };
            Cart { best: Some(best), ..Cart::default() }
        } else {
            Cart { areas: vec![(AREA, count)], ..Cart::default() }
        };
        let line = self.shared.line(Function::Hold, event, None);
        let held = self.client.hold_cart(event, cart, owner, key).await;
        match held {
            Err(Error::Refused(_)) => self.shared.events.use_up(1),
            Ok(_) | Err(_) => self.shared.events.renew(),
        }
        let line = match &held {
            Ok(held) => Line {
                booking: Some(held.value.id.to_string()),
                seats: held.value.seats.clone(),
                places: places(&held.value),
                ..line
            },
            Err(_) => line,
        };
        let Some(held) = self.shared.ended(line, held) else { return };
        match self.random.random_range(0..100) {
            0..35 => self.buy(held, owner, key).await,
            35..75 => {
                let id = held.id;
                let line = self.shared.line(Function::Release, event, Some(id.to_string()));
                let released = self.client.release(id, owner, RequestKey(key.0 ^ 1)).await;
                self.shared.ended(line, released);
            }
            // Left to expire.
            _ => {}
        }
    }

    async fn buy(&mut self, held: Booking, owner: UserId, key: RequestKey) {
        let line = self.shared.line(Function::Confirm, held.event, Some(held.id.to_string()));
        let paid = pay(&self.client, &held, owner, key).await;
        // A caller whose payment is due for a refund has no seats.
        if let Ok(Answered { value: Confirmed::RefundDue(_), .. }) = &paid {
            let refused = Some(REFUND_DUE.to_owned());
            return self.shared.write(Line { outcome: Outcome::Refused, refused, ..line });
        }
        if self.shared.ended(line, paid).is_none() {
            return;
        }
        let scan = |door: &'static str, key: RequestKey| {
            let (shared, client) = (Arc::clone(&self.shared), self.client.clone());
            let (id, event) = (held.id, held.event);
            async move {
                let line = shared.line(Function::Redeem, event, Some(id.to_string()));
                let line = Line { door: Some(door.to_owned()), ..line };
                let let_in = client.redeem_ticket(id, 0, 0, door, owner, key).await;
                shared.ended(line, let_in);
            }
        };
        let [north, south] = DOORS;
        tokio::join!(scan(north, RequestKey(key.0 ^ 16)), scan(south, RequestKey(key.0 ^ 32)));
    }
}
