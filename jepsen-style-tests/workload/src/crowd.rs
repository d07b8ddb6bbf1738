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

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::types::{Booking, BookingState, Cart, Confirmed};
use rowlock_client::{Answered, Client, Error};
use rowlock_jepsen_base::history::Outcome;
use rowlock_jepsen_checker::crowd::{Function, Line};
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_checker::refusals::REFUND_DUE;
use rowlock_proto::seat_map::{Area, Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::{EventId, RequestKey, UserId};
use tokio::time::Instant;

use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::pay::pay;
use super::record::{end_of, place_of};
use super::retry::insist;
use super::stage::{self, HOLD_TTL_MS};

const NAME: &str = "crowd";
/// Callers at once.
const CALLERS: usize = 6;
const PACE: Pace = Pace::Around(Duration::from_millis(120));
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

/// The API servers, if the crowd comes over HTTP.
pub(super) struct Crowd<W>(W);
type Shared<W> = driver::Shared<Crowd<W>>;
type Caller = driver::Caller<Crowd<()>>;

pub(super) fn map() -> SeatMap {
    hall(ROWS, SEATS_PER_ROW, CAPACITY)
}

/// Returns a map of rows of adjacent seats, and of an area if `capacity` is not 0.
pub fn hall(rows: i32, seats_per_row: i32, capacity: u32) -> SeatMap {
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

impl<W> Shared<W> {
    fn line(&self, f: Function, event: EventId, booking: Option<String>) -> Line {
        let start_ns = self.record.clock().now_ns();
        Line { booking, ttl_ms: HOLD_TTL_MS, start_ns, ..Line::new(f, event) }
    }

    fn write(&self, mut line: Line) {
        line.end_ns = self.record.clock().now_ns();
        self.record.write(&line);
    }

    /// Records the outcome of a call, and returns its value if it succeeded.
    fn ended<T>(&self, line: Line, answer: Result<Answered<T>, Error>) -> Option<T> {
        self.write_end(Line { at: place_of(&answer), ..line }, &end_of(&answer, |_| ()));
        answer.ok().map(|answered| answered.value)
    }

    fn write_end<T>(&self, line: Line, end: &End<T>) {
        let refused = if let End::Refused(code) = end { Some(code.clone()) } else { None };
        self.write(Line { outcome: end.outcome(), refused, ..line });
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
            tracing::debug!(%error, "failed to create an event for the crowd");
        }
        None
    }

    /// Reads every booking of every event, by `deadline`.
    async fn read_last(self: Arc<Self>, client: Client, deadline: Instant) -> Result<(), Failed> {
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

/// Opens the first event and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record(NAME)?, 0x6372_6f77_6400_0000, Crowd(()));
    driver.shared.open(env.client(0), driver.random.random()).await?;
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    Ok(driver.ending_with(Shared::<()>::read_last))
}

pub(super) fn places(booking: &Booking) -> u32 {
    booking.extras.areas.iter().map(|line| line.count).sum()
}

impl Caller {
    async fn step(&mut self) {
        let Some(event) = self.shared.event(&self.client, &mut self.random).await else { return };
        let (owner, key) = (UserId(self.random.random()), RequestKey(self.random.random()));
        let count = self.random.random_range(1..=4);
        let cart = if self.random.random_bool(0.6) {
            stage::best(count)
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
