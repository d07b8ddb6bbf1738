//! Carts over HTTP: callers who hold, pay, give back, look and read through API servers.
//! Owns: what is asked, and its record in `history.web.jsonl`, in the format of the run's own history. Must not:
//! check answers.
//!
//! Invariants:
//! - Each hold has an owner and a key of its own, so a booking at the end names its request.
//! - An outcome that a server does not state clearly is unknown, and its caller goes on under a new process number.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use api_app::tokens::Role;
use hyper::Method;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use rowlock_client::types::SeatId;
use rowlock_client::{Client, subject};
use rowlock_proto::EventId;
use serde_json::{Value as Json, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::harness::{Failed, WorkloadEnv, rest};
use super::stage::{Bounds, HOLD_TTL_MS, SEATS, Stage, Stages};
use super::web::{Answer, Ask, Web, words};
use super::{booking_state, final_read};
use crate::checker::record::End;
use crate::checker::refusals::{BOOKING_EXPIRED, BOOKING_STATE_CONFLICT, SEAT_TAKEN};
use crate::history::{BookingState, Function, Kind, Observed, Position, SeatState, Value};
use crate::recorder::Recorder;

const CALLERS: u64 = 6;
const SEATS_MAX: u32 = 3;
const HOLDS_MAX: usize = 4;
const PACE_MS: std::ops::Range<u64> = 10..150;
const READ_MAX: Duration = Duration::from_secs(60);
/// Refusals that the checkers understand. Other refusals may have had an effect, so they count as unknown.
const MODELLED: [&str; 3] = [SEAT_TAKEN, BOOKING_EXPIRED, BOOKING_STATE_CONFLICT];
/// Few events, so that callers meet.
const BOUNDS: Bounds = Bounds { operations: 300, unknowns: 12, open: 3, seats: SEATS };

struct Shared {
    recorder: Recorder,
    stages: Stages,
    processes: AtomicU64,
    web: Arc<Web>,
}

/// The running carts.
pub(super) struct Carts(Arc<Shared>);

impl Carts {
    /// Opens the first events, and lets the callers in.
    pub(super) async fn start(
        env: &WorkloadEnv,
        web: &Arc<Web>,
        path: &Path,
        callers: &mut JoinSet<()>,
    ) -> Result<Self, Failed> {
        let mut random = StdRng::seed_from_u64(env.seed ^ 0x7765_6263_6172_7400);
        let recorder = Recorder::create(path, env.clock);
        let recorder = recorder.map_err(|error| Failed::Other(error.to_string()))?;
        let client = env.clients.first();
        let client = client.ok_or_else(|| Failed::Other("there is no node".to_owned()))?;
        let stages = Stages::prepare(client, BOUNDS, &mut || random.random()).await?;
        let (processes, web) = (AtomicU64::new(0), Arc::clone(web));
        let shared = Arc::new(Shared { recorder, stages, processes, web });
        for (_, client) in (0..CALLERS).zip(env.clients.iter().cycle()) {
            let caller = Caller {
                shared: Arc::clone(&shared),
                client: client.clone(),
                random: StdRng::seed_from_u64(random.random()),
                process: shared.processes.fetch_add(1, Ordering::Relaxed),
                holds: Vec::new(),
            };
            callers.spawn(caller.run(env.until));
        }
        Ok(Self(shared))
    }

    pub(super) fn events(&self) -> Vec<EventId> {
        self.0.stages.all().iter().map(|stage| stage.event).collect()
    }

    /// Reads all of every event, and closes the record.
    pub(super) async fn finish(self, client: &Client) -> Result<(), Failed> {
        let deadline = Instant::now() + READ_MAX;
        let Shared { recorder, stages, processes, .. } = &*self.0;
        final_read::read_all(client, recorder, stages, processes, deadline).await?;
        let shared = Arc::try_unwrap(self.0);
        let shared = shared.map_err(|_| Failed::Other("a caller is left".to_owned()))?;
        shared.recorder.finish().map_err(|error| Failed::Other(error.to_string()))
    }
}

struct Hold {
    stage: Arc<Stage>,
    subject: String,
    booking: String,
    seats: Vec<u32>,
    total: Json,
}

struct Caller {
    shared: Arc<Shared>,
    client: Client,
    random: StdRng,
    process: u64,
    holds: Vec<Hold>,
}

impl Caller {
    async fn run(mut self, until: Duration) {
        while self.shared.recorder.clock().elapsed() < until {
            self.step().await;
            rest(&mut self.random, PACE_MS).await;
        }
    }

    async fn step(&mut self) {
        let (place, fresh) = (self.random.random_range(0..64), self.random.random());
        let Ok(stage) = self.shared.stages.pick(&self.client, place, fresh).await else { return };
        match (self.random.random_range(0..100), self.holds.is_empty()) {
            (0..45, _) if self.holds.len() < HOLDS_MAX => self.hold(stage).await,
            (0..70, _) | (_, true) => self.read(stage).await,
            (70..80, _) => self.look().await,
            (80..88, _) => self.pay().await,
            _ => self.release().await,
        }
    }

    fn number(&mut self) -> String {
        format!("{:032x}", self.random.random::<u128>())
    }

    /// Runs and records one operation. `shows` copies the answer into the record, and returns false if the answer is
    /// not clear. Does nothing if the seats have reached their limit of operations.
    async fn ask(
        &mut self,
        stage: &Stage,
        f: Function,
        mut value: Value,
        ask: &Ask<'_>,
        shows: impl FnOnce(&Json, &mut Value) -> bool,
    ) -> Option<Json> {
        if !stage.begin(&value.seats) {
            return None;
        }
        let record = |process: u64, kind: Kind, value: Value, at: Option<Position>| {
            self.shared.recorder.record(process, kind, f, &stage.key, value, at);
        };
        record(self.process, Kind::Invoke, value.clone(), None);
        let answer = self.shared.web.ask(self.random.random_range(0..16), ask).await;
        let Answer { end, problem, at } = answer;
        let taken = |ids: &Json| -> Vec<u32> {
            let ids = ids.as_array().into_iter().flatten().filter_map(Json::as_str);
            ids.filter_map(|id| id.parse::<SeatId>().ok()?.index_in(stage.event)).collect()
        };
        let is_sure = end.done().is_some_and(|response| shows(response, &mut value));
        let response = match end {
            End::Done(response) if is_sure => {
                stage.end(false);
                record(self.process, Kind::Ok, value, at);
                return Some(response);
            }
            End::Refused(code) if MODELLED.contains(&code.as_str()) => {
                value.taken = taken(&problem["seatIds"]);
                value.refused = Some(code);
                Kind::Fail
            }
            // A payment has several steps. One that was interrupted did not sell, but may have extended the hold.
            End::Undecided if f == Function::Confirm && !problem.is_null() => Kind::Info,
            End::Undecided => Kind::Fail,
            End::Done(_) | End::Refused(_) | End::Unknown => Kind::Info,
        };
        stage.end(response == Kind::Info);
        record(self.process, response, value, at.filter(|_| response == Kind::Fail));
        if response == Kind::Info {
            self.process = self.shared.processes.fetch_add(1, Ordering::Relaxed);
        }
        None
    }

    async fn hold(&mut self, stage: Arc<Stage>) {
        let count = self.random.random_range(1..=SEATS_MAX);
        let from = self.random.random_range(0..SEATS - SEATS_MAX);
        let seats: Vec<u32> = (from..from + count).collect();
        let (subject, key) = (format!("caller-{}", self.number()), self.number());
        let value = Value {
            seats: seats.clone(),
            owner: Some(subject::user_id(&subject).to_string()),
            request_id: Some(format!("web-{key}")),
            ttl_ms: Some(HOLD_TTL_MS),
            ..Value::default()
        };
        let ids: Vec<String> =
            seats.iter().map(|&seat| SeatId::new(stage.event, seat).to_string()).collect();
        let ask = Ask {
            method: Method::POST,
            path: "/bookings".to_owned(),
            subject: &subject,
            role: Role::Customer,
            key,
            body: Some(json!({"eventId": stage.event.to_string(), "seatIds": ids})),
        };
        let shows = |response: &Json, value: &mut Value| {
            value.booking = response["bookingId"].as_str().map(str::to_owned);
            value.booking.is_some()
        };
        let mut response = self.ask(&stage, Function::Hold, value.clone(), &ask, shows).await;
        if response.is_none() && self.random.random_bool(0.3) {
            // Repeats the request at any server: it must have one effect and one answer.
            response = self.ask(&stage, Function::Hold, value, &ask, shows).await;
        }
        let Some(response) = response else { return };
        let booking = response["bookingId"].as_str().unwrap_or_default().to_owned();
        let total = response["totalAmount"].clone();
        self.holds.push(Hold { stage, subject, booking, seats, total });
    }

    async fn read(&mut self, stage: Arc<Stage>) {
        let ask = Ask {
            method: Method::GET,
            path: format!("/events/{}/seats", stage.event),
            subject: "reader",
            role: Role::Customer,
            key: self.number(),
            body: None,
        };
        let shows = |response: &Json, value: &mut Value| {
            let state = |seat: &Json| match seat["status"].as_str()? {
                "AVAILABLE" => Some(SeatState::Available),
                "RESERVED" => Some(SeatState::Held),
                "SOLD" => Some(SeatState::Sold),
                "BLOCKED" => Some(SeatState::Blocked),
                _ => None,
            };
            let seats = response["seats"].as_array().into_iter().flatten();
            let states: Vec<SeatState> = seats.filter_map(state).collect();
            value.seats = (0..).take(states.len()).collect();
            value.state = Some(Observed::Seats(states));
            value.seats.len() == SEATS as usize
        };
        self.ask(&stage, Function::Read, Value::default(), &ask, shows).await;
    }

    /// Returns the record of an owner's request about a hold, and the request's key.
    fn about(&mut self, hold: &Hold, f: Function) -> (Value, String) {
        let key = self.number();
        let asks = matches!(f, Function::Confirm | Function::Release);
        let value = Value {
            seats: if asks { hold.seats.clone() } else { Vec::new() },
            owner: Some(subject::user_id(&hold.subject).to_string()),
            booking: Some(hold.booking.clone()),
            request_id: asks.then(|| format!("web-{key}")),
            ..Value::default()
        };
        (value, key)
    }

    async fn look(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Expire);
        let ask = Ask {
            method: Method::GET,
            path: format!("/bookings/{}", hold.booking),
            subject: &hold.subject,
            role: Role::Customer,
            key,
            body: None,
        };
        let shows = |response: &Json, value: &mut Value| {
            let state = words::state(response).map(booking_state);
            value.state = state.map(Observed::Booking);
            state.is_some()
        };
        let response = self.ask(&hold.stage, Function::Expire, value, &ask, shows).await;
        if response.is_none_or(|response| response["status"] == "PENDING") {
            self.holds.push(hold);
        }
    }

    async fn pay(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Confirm);
        let ask = Ask {
            method: Method::POST,
            path: format!("/bookings/{}/payment", hold.booking),
            subject: &hold.subject,
            role: Role::Customer,
            key,
            body: Some(json!({"paymentMethodId": "pm_card_visa", "amount": hold.total})),
        };
        let shows = |response: &Json, value: &mut Value| {
            value.state = Some(Observed::Booking(BookingState::Confirmed));
            response["status"] == "CONFIRMED"
        };
        self.ask(&hold.stage, Function::Confirm, value, &ask, shows).await;
    }

    async fn release(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Release);
        let ask = Ask {
            method: Method::DELETE,
            path: format!("/bookings/{}", hold.booking),
            subject: &hold.subject,
            role: Role::Customer,
            key,
            body: None,
        };
        let shows = |_: &Json, value: &mut Value| {
            value.state = Some(Observed::Booking(BookingState::Released));
            true
        };
        self.ask(&hold.stage, Function::Release, value, &ask, shows).await;
    }

    fn take(&mut self) -> Option<Hold> {
        let places: Vec<usize> = (0..self.holds.len()).collect();
        let &place = places.choose(&mut self.random)?;
        Some(self.holds.swap_remove(place))
    }
}
