//! Carts over HTTP: callers who hold, pay, give back, look and read through API servers.
//! Owns: what is asked, and its record in `history.web.jsonl`, in the format of the run's own history. Must not:
//! check answers.
//!
//! Invariants:
//! - Each hold has an owner and a key of its own, so a booking at the end names its request.
//! - An outcome that a server does not state clearly is unknown, and its caller goes on under a new process number.

use std::sync::Arc;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rowlock_client::subject;
use rowlock_client::types::SeatId;
use rowlock_jepsen_base::history::workloads::WEB_CARTS;
use rowlock_jepsen_base::history::{
    BookingState, Function, Kind, Observed, Position, SeatState, Value,
};
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_checker::refusals::{BOOKING_EXPIRED, BOOKING_STATE_CONFLICT, SEAT_TAKEN};
use rowlock_proto::EventId;
use serde_json::Value as Json;

use super::cart::{Carts, booking_state};
use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::record::Record;
use super::stage::{Bounds, HOLD_TTL_MS, SEATS, Stage, Stages};
use super::web::{Answer, Ask, CARD, Held, Web, words};

const CALLERS: usize = 6;
const SEATS_MAX: u32 = 3;
const HOLDS_MAX: usize = 4;
const PACE: Pace = Pace::After(10..150);
/// Refusals that the checkers understand. Other refusals may have had an effect, so they count as unknown.
const MODELLED: [&str; 3] = [SEAT_TAKEN, BOOKING_EXPIRED, BOOKING_STATE_CONFLICT];
/// Few events, so that callers meet.
const BOUNDS: Bounds = Bounds { operations: 300, unknowns: 12, open: 3, seats: SEATS };

struct Hold {
    stage: Arc<Stage>,
    seats: Vec<u32>,
    held: Held,
}

/// State of one caller.
struct Session {
    carts: Arc<Carts>,
    process: u64,
    holds: Vec<Hold>,
}

type Caller = driver::Caller<Arc<Web>, Session>;

/// Opens the first events, and lets the callers in. Also returns a way to list their events.
pub(super) async fn start(
    env: &WorkloadEnv,
    web: &Arc<Web>,
) -> Result<(RunningWorkload, impl Fn() -> Vec<EventId> + use<>), Failed> {
    let record = Record::in_memory(env.clock);
    let mut driver = Driver::new(env, record, 0x7765_6263_6172_7400, Arc::clone(web));
    let stages = Stages::prepare(env.client(0), BOUNDS, &mut driver.random).await?;
    let carts = Carts::new(env.recorder(WEB_CARTS)?, stages);
    for number in 0..CALLERS {
        let process = carts.new_process();
        let session = Session { carts: Arc::clone(&carts), process, holds: Vec::new() };
        let caller = driver.caller(number, session);
        driver.callers.spawn(caller.run(PACE, |caller| Box::pin(caller.step())));
    }
    let listed = Arc::clone(&carts);
    let finish = |_, client, deadline| async move { carts.finish(&client, deadline).await };
    Ok((driver.ending_with(finish), move || {
        listed.stages.all().iter().map(|it| it.event).collect()
    }))
}

impl Caller {
    async fn step(&mut self) {
        let (place, fresh) = (self.random.random_range(0..64), self.random.random());
        let Ok(stage) = self.local.carts.stages.pick(&self.client, place, fresh).await else {
            return;
        };
        match (self.random.random_range(0..100), self.local.holds.is_empty()) {
            (0..45, _) if self.local.holds.len() < HOLDS_MAX => self.hold(stage).await,
            (0..70, _) | (_, true) => self.read(stage).await,
            (70..80, _) => self.look().await,
            (80..88, _) => self.pay().await,
            _ => self.release().await,
        }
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
            self.local.carts.recorder.record(process, kind, f, &stage.key, value, at);
        };
        record(self.local.process, Kind::Invoke, value.clone(), None);
        let Answer { end, problem, at } = self.shared.state.ask(ask).await;
        let taken = |ids: &Json| -> Vec<u32> {
            let ids = ids.as_array().into_iter().flatten().filter_map(Json::as_str);
            ids.filter_map(|id| id.parse::<SeatId>().ok()?.index_in(stage.event)).collect()
        };
        let is_sure = end.done().is_some_and(|response| shows(response, &mut value));
        let response = match end {
            End::Done(response) if is_sure => {
                stage.end(false);
                record(self.local.process, Kind::Ok, value, at);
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
        record(self.local.process, response, value, at.filter(|_| response == Kind::Fail));
        if response == Kind::Info {
            self.local.process = self.local.carts.new_process();
        }
        None
    }

    async fn hold(&mut self, stage: Arc<Stage>) {
        let count = self.random.random_range(1..=SEATS_MAX);
        let from = self.random.random_range(0..SEATS - SEATS_MAX);
        let seats: Vec<u32> = (from..from + count).collect();
        let (subject, key) = (format!("caller-{}", self.name()), self.name());
        let value = Value {
            seats: seats.clone(),
            owner: Some(subject::user_id(&subject).to_string()),
            request_id: Some(format!("web-{key}")),
            ttl_ms: Some(HOLD_TTL_MS),
            ..Value::default()
        };
        let ask = Ask::hold(&subject, key, words::order_of_seats(stage.event, &seats));
        let shows = |response: &Json, value: &mut Value| {
            value.booking = response["bookingId"].as_str().map(str::to_owned);
            value.booking.is_some()
        };
        let mut response = self.ask(&stage, Function::Hold, value.clone(), &ask, shows).await;
        if response.is_none() && self.random.random_bool(0.3) {
            // Repeats the request at any server: it must have one effect and one answer.
            response = self.ask(&stage, Function::Hold, value, &ask, shows).await;
        }
        let held = response.and_then(|response| Held::of(stage.event, subject, &response));
        self.local.holds.extend(held.map(|held| Hold { stage, seats, held }));
    }

    async fn read(&mut self, stage: Arc<Stage>) {
        let ask = Ask::get(format!("/events/{}/seats", stage.event), "reader", self.name());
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
        let key = self.name();
        let asks = matches!(f, Function::Confirm | Function::Release);
        let value = Value {
            seats: if asks { hold.seats.clone() } else { Vec::new() },
            owner: Some(subject::user_id(&hold.held.subject).to_string()),
            booking: Some(hold.held.booking.clone()),
            request_id: asks.then(|| format!("web-{key}")),
            ..Value::default()
        };
        (value, key)
    }

    async fn look(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Expire);
        let ask = hold.held.read(key);
        let shows = |response: &Json, value: &mut Value| {
            let state = words::state(response).map(booking_state);
            value.state = state.map(Observed::Booking);
            state.is_some()
        };
        let response = self.ask(&hold.stage, Function::Expire, value, &ask, shows).await;
        if response.is_none_or(|response| response["status"] == "PENDING") {
            self.local.holds.push(hold);
        }
    }

    async fn pay(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Confirm);
        let ask = hold.held.pay(CARD, key);
        let shows = |response: &Json, value: &mut Value| {
            value.state = Some(Observed::Booking(BookingState::Confirmed));
            response["status"] == "CONFIRMED"
        };
        self.ask(&hold.stage, Function::Confirm, value, &ask, shows).await;
    }

    async fn release(&mut self) {
        let Some(hold) = self.take() else { return };
        let (value, key) = self.about(&hold, Function::Release);
        let ask = hold.held.release(key);
        let shows = |_: &Json, value: &mut Value| {
            value.state = Some(Observed::Booking(BookingState::Released));
            true
        };
        self.ask(&hold.stage, Function::Release, value, &ask, shows).await;
    }

    fn take(&mut self) -> Option<Hold> {
        let places: Vec<usize> = (0..self.local.holds.len()).collect();
        let &place = places.choose(&mut self.random)?;
        Some(self.local.holds.swap_remove(place))
    }
}
