//! Clients that buy, give back and read, and record the answers.
//!
//! Owns: what is asked, and its record. Must not: check answers.
//!
//! Invariants:
//! - Each hold has an owner and a key of its own, so a booking at the end names its request.
//! - A worker that gets no answer goes on under a new process number.
//! - A request that is sent several times under one key is recorded with a process for each copy.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::types::{Booking, Confirmed, SeatState as ClientSeat, Seats};
use rowlock_client::{Answered, Client, Error};
use rowlock_jepsen_base::history::recorder::Recorder;
use rowlock_jepsen_base::history::{
    BookingState, Function, Kind, Observed, Position, SeatState, Value,
};
use rowlock_proto::{BookingId, ErrorCode, RequestKey, UserId};
use tokio::time::Instant;

use super::stage::{HOLD_TTL_MS, Stage, Stages};

/// Holds that one worker keeps at a time.
const HOLDS_MAX: usize = 6;
/// A hold that is left to expire is read from this long before its end until this long after it.
const LOOK_BEFORE_MS: u64 = 1_000;
const LOOK_AFTER_MS: u64 = 6_000;
/// A hold that has still not ended this long after its end is not read any more.
const GIVE_UP_MS: u64 = 12_000;
/// A request whose outcome is unknown is sent again after up to this long, if at all.
const AGAIN_AFTER_MAX: Duration = Duration::from_secs(2);
/// Copies of one request are sent within this time: some before the first is answered, some after.
const COPIES_WITHIN_MS: std::ops::Range<u64> = 0..25;
/// One read in this many may be answered by any replica.
const STALE_EVERY: u32 = 4;
/// If each seat is a register of its own, so many payments are left out: sold seats are never free again.
const UNPAID: f64 = 0.97;

/// Behaviour of workers: their requests, and how they send them.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CallerProfile {
    /// Most seats in one hold. If it is 1, reads are of one seat too, and each seat is a register of its own.
    pub seats_max: u32,
    /// Requests that change something are sent up to so many times under one key, each time over any node.
    pub sent_max: u32,
    /// Share of holds that are left to expire, and only read.
    pub left_alone: f64,
}

impl Default for CallerProfile {
    fn default() -> Self {
        Self { seats_max: 4, sent_max: 1, left_alone: 0.3 }
    }
}

/// State that all workers share.
#[derive(Debug)]
pub struct Carts {
    pub recorder: Recorder,
    pub stages: Stages,
    /// The next unused process number.
    processes: AtomicU64,
}

impl Carts {
    pub fn new(recorder: Recorder, stages: Stages) -> Arc<Self> {
        Arc::new(Self { recorder, stages, processes: AtomicU64::new(0) })
    }

    pub(super) fn new_process(&self) -> u64 {
        self.processes.fetch_add(1, Ordering::Relaxed)
    }

    fn invoke(&self, process: u64, stage: &Stage, f: Function, value: &Value) {
        self.recorder.record(process, Kind::Invoke, f, &stage.key, value.clone(), None);
    }

    fn complete<T>(
        &self,
        (process, stage, f): (u64, &Stage, Function),
        mut value: Value,
        answer: Result<Answered<T>, Error>,
        show: impl Fn(&T, &mut Value),
    ) -> CallResult<T> {
        let (kind, at, result) = match answer {
            Ok(answered) => {
                show(&answered.value, &mut value);
                let at = position(&answered.at, &mut value);
                (Kind::Ok, Some(at), CallResult::Done(answered.value))
            }
            Err(Error::Refused(refusal)) => {
                value.refused = Some(refusal.code.as_str().to_owned());
                value.taken = refusal.seats;
                (Kind::Fail, refusal.at.map(|at| position(&at, &mut value)), CallResult::No)
            }
            Err(Error::Unavailable { .. }) => (Kind::Fail, None, CallResult::No),
            Err(Error::Unknown) => (Kind::Info, None, CallResult::Unknown),
        };
        stage.end(kind == Kind::Info);
        self.recorder.record(process, kind, f, &stage.key, value, at);
        result
    }
}

struct Hold {
    stage: Arc<Stage>,
    owner: UserId,
    key: RequestKey,
    seats: Vec<u32>,
    booking: BookingId,
    total: u64,
    /// End of the hold as it was promised, in run time.
    due_ns: u64,
    /// True if the hold is left to expire, and only read.
    watched: bool,
}

/// A request to send again under the same key.
enum Again {
    Hold { stage: Arc<Stage>, owner: UserId, key: RequestKey, seats: Vec<u32> },
    Confirm(Hold),
    Release(Hold),
}

/// One worker: asks one thing at a time.
#[expect(missing_debug_implementations, reason = "its record shows what it did")]
pub struct Worker {
    shared: Arc<Carts>,
    profile: CallerProfile,
    /// One per node, which connects to that node first.
    clients: Vec<Client>,
    random: StdRng,
    process: u64,
    /// Calls since the last pause.
    sent: u32,
    /// Reads so far.
    reads: u32,
    holds: Vec<Hold>,
    again: Vec<(u64, Again)>,
}

/// Outcome of an operation, for the worker.
enum CallResult<T> {
    Done(T),
    /// Refused, or nothing was decided.
    No,
    Unknown,
}

impl<T> CallResult<T> {
    /// Combines the outcomes of two copies of one request.
    fn or(self, other: Self) -> Self {
        match (self, other) {
            (Self::Done(value), _) | (_, Self::Done(value)) => Self::Done(value),
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            (Self::No, Self::No) => Self::No,
        }
    }
}

impl Worker {
    /// `clients` must not be empty.
    pub fn new(
        shared: &Arc<Carts>,
        profile: CallerProfile,
        clients: Vec<Client>,
        seed: u64,
    ) -> Self {
        let shared = Arc::clone(shared);
        let process = shared.new_process();
        let random = StdRng::seed_from_u64(seed ^ (process << 32));
        let (holds, again) = (Vec::new(), Vec::new());
        Self { shared, profile, clients, random, process, sent: 0, reads: 0, holds, again }
    }

    /// Works until `until`, and pauses for `pace` on average after each operation.
    pub async fn run(mut self, pace: Duration, until: Instant) {
        while Instant::now() < until {
            self.sent = 0;
            Box::pin(self.step()).await;
            let pace = pace.as_secs_f64() * self.random.random_range(0.2..1.8);
            let pace = pace * f64::from(self.sent.max(1));
            tokio::time::sleep(Duration::from_secs_f64(pace)).await;
        }
    }

    /// Returns a random client. If there is only one, no random number is drawn.
    fn client(&mut self) -> Client {
        let count = self.clients.len();
        let place = if count > 1 { self.random.random_range(0..count) } else { 0 };
        self.clients[place].clone()
    }

    /// Sends a request, and records it with its answer, once for each copy of a change. It is about `seats`, or about
    /// all seats if that is empty. Does nothing if these seats have reached their limit of operations.
    async fn ask<T, F: Future<Output = Result<Answered<T>, Error>>>(
        &mut self,
        (stage, seats): (&Stage, &[u32]),
        f: Function,
        value: &Value,
        ask: impl Fn(Client) -> F,
        show: impl Fn(&T, &mut Value) + Copy,
    ) -> CallResult<T> {
        let most = self.profile.sent_max;
        let once = most == 1 || matches!(f, Function::Read | Function::Expire);
        let count = if once { 1 } else { self.random.random_range(1..=most) };
        self.sent += count;
        let mut copies = vec![(self.process, Duration::ZERO, self.client())];
        for _ in 1..count {
            let wait = Duration::from_millis(self.random.random_range(COPIES_WITHIN_MS));
            copies.push((self.shared.new_process(), wait, self.client()));
        }
        let shared = &self.shared;
        let calls = copies.into_iter().map(|(process, wait, client)| {
            let answer = ask(client);
            async move {
                if !wait.is_zero() {
                    tokio::time::sleep(wait).await;
                }
                if !stage.begin(seats) {
                    return CallResult::No;
                }
                shared.invoke(process, stage, f, value);
                shared.complete((process, stage, f), value.clone(), answer.await, show)
            }
        });
        let mut result = join_all(calls).await.into_iter();
        let first = result.next().unwrap_or(CallResult::No);
        if matches!(first, CallResult::Unknown) {
            self.process = self.shared.new_process();
        }
        result.fold(first, CallResult::or)
    }

    async fn step(&mut self) {
        let now_ns = self.shared.recorder.clock().now_ns();
        if let Some(due) = self.again.iter().position(|(at_ns, _)| *at_ns <= now_ns) {
            let (_, again) = self.again.swap_remove(due);
            return self.repeat(again).await;
        }
        let window = |hold: &Hold| {
            let (from, to) = (millis(LOOK_BEFORE_MS), millis(LOOK_AFTER_MS));
            hold.watched && now_ns + from >= hold.due_ns && now_ns <= hold.due_ns + to
        };
        self.holds.retain(|hold| now_ns <= hold.due_ns + millis(GIVE_UP_MS));
        let pays = self.profile.seats_max > 1 || !self.random.random_bool(UNPAID);
        let near: Vec<usize> =
            (0..self.holds.len()).filter(|&index| window(&self.holds[index])).collect();
        let free: Vec<usize> =
            (0..self.holds.len()).filter(|&index| !self.holds[index].watched).collect();
        match self.random.random_range(0..100) {
            0..50 if self.holds.len() < HOLDS_MAX => self.hold().await,
            0..62 => self.read().await,
            62..70 if pays => match free.choose(&mut self.random) {
                Some(&index) => self.confirm(index).await,
                None => self.read().await,
            },
            62..90 => match free.choose(&mut self.random) {
                Some(&index) => self.release(index).await,
                None => self.hold().await,
            },
            _ => match near.choose(&mut self.random) {
                Some(&index) => self.look(index).await,
                None => self.read().await,
            },
        }
    }

    async fn repeat(&mut self, again: Again) {
        match again {
            Again::Hold { stage, owner, key, seats } => {
                self.ask_hold(stage, owner, key, seats).await
            }
            Again::Confirm(hold) => {
                self.holds.push(hold);
                self.confirm(self.holds.len() - 1).await;
            }
            Again::Release(hold) => {
                self.holds.push(hold);
                self.release(self.holds.len() - 1).await;
            }
        }
    }

    fn later(&mut self, again: Again) {
        let wait = Duration::from_secs_f64(self.random.random_range(0.0..1.0))
            .mul_f64(AGAIN_AFTER_MAX.as_secs_f64());
        let at_ns = self.shared.recorder.clock().now_ns() + nanos(wait);
        self.again.push((at_ns, again));
    }

    async fn pick(&mut self) -> Option<Arc<Stage>> {
        let (place, fresh) = (self.random.random_range(0..64), self.random.random());
        let client = self.client();
        let picked = self.shared.stages.pick(&client, place, fresh).await;
        picked.inspect_err(|error| tracing::debug!(%error, "no event is on sale")).ok()
    }

    async fn hold(&mut self) {
        let Some(stage) = self.pick().await else { return };
        let count = self.random.random_range(1..=self.profile.seats_max);
        let mut seats: Vec<u32> = Vec::new();
        while seats.len() < usize::try_from(count).unwrap_or(1) {
            let seat = self.random.random_range(0..stage.seats);
            if !seats.contains(&seat) {
                seats.push(seat);
            }
        }
        let (owner, key) = (UserId(self.random.random()), RequestKey(self.random.random()));
        self.ask_hold(stage, owner, key, seats).await;
    }

    async fn ask_hold(
        &mut self,
        stage: Arc<Stage>,
        owner: UserId,
        key: RequestKey,
        seats: Vec<u32>,
    ) {
        let value = Value {
            seats: seats.clone(),
            owner: Some(owner.to_string()),
            request_id: Some(key.to_string()),
            ttl_ms: Some(HOLD_TTL_MS),
            ..Value::default()
        };
        let (event, wanted) = (stage.event, &seats);
        let ask = |client: Client| async move { client.hold(event, wanted, owner, key).await };
        let about = (&*stage, &seats[..]);
        match self.ask(about, Function::Hold, &value, ask, booking_value).await {
            CallResult::Done(booking) => {
                if self.random.random_bool(0.06) {
                    let seats = seats.clone();
                    self.later(Again::Hold { stage: Arc::clone(&stage), owner, key, seats });
                }
                if self.holds.iter().any(|hold| hold.booking == booking.id) {
                    return;
                }
                let watched = self.random.random_bool(self.profile.left_alone);
                let now_ns = self.shared.recorder.clock().now_ns();
                self.holds.push(Hold {
                    stage,
                    owner,
                    key,
                    seats,
                    booking: booking.id,
                    total: booking.total,
                    due_ns: now_ns + millis(HOLD_TTL_MS),
                    watched,
                });
            }
            CallResult::No if self.random.random_bool(0.05) => {
                self.later(Again::Hold { stage, owner, key, seats });
            }
            CallResult::Unknown if self.random.random_bool(0.7) => {
                self.later(Again::Hold { stage, owner, key, seats });
            }
            CallResult::No | CallResult::Unknown => {}
        }
    }

    async fn read(&mut self) {
        let Some(stage) = self.pick().await else { return };
        let is_register = self.profile.seats_max == 1;
        let one = is_register.then(|| self.random.random_range(0..stage.seats));
        let event = stage.event;
        self.reads = self.reads.wrapping_add(1);
        let stale = self.reads.is_multiple_of(STALE_EVERY);
        let ask = |client: Client| async move {
            if stale { client.seats_stale(event).await } else { client.seats(event).await }
        };
        let show = |seats: &Seats, value: &mut Value| seats_value(&seats.states, one, value);
        let about = (&*stage, one.as_slice());
        let value = Value { stale, ..Value::default() };
        self.ask(about, Function::Read, &value, ask, show).await;
    }

    async fn look(&mut self, index: usize) {
        let hold = &self.holds[index];
        let (stage, seats, booking) = (Arc::clone(&hold.stage), hold.seats.clone(), hold.booking);
        let value = Value {
            booking: Some(booking.to_string()),
            owner: Some(hold.owner.to_string()),
            ..Value::default()
        };
        let ask = |client: Client| async move { client.booking(booking).await };
        let about = (&*stage, &seats[..]);
        let result = self.ask(about, Function::Expire, &value, ask, booking_value).await;
        if let CallResult::Done(booking) = result
            && booking.state != rowlock_client::types::BookingState::Held
        {
            // Some ended holds are kept and read again: they must stay ended.
            if self.random.random_bool(0.7) {
                self.holds.retain(|hold| hold.booking != booking.id);
            }
        }
    }

    async fn release(&mut self, index: usize) {
        let hold = self.holds.swap_remove(index);
        let value = change_value(&hold, "release");
        let (id, owner, key) = (hold.booking, hold.owner, RequestKey(hold.key.0 ^ 1));
        let ask = |client: Client| async move { client.release(id, owner, key).await };
        let show = |_: &(), value: &mut Value| {
            value.state = Some(Observed::Booking(BookingState::Released));
        };
        let about = (&*hold.stage, &hold.seats[..]);
        let result = self.ask(about, Function::Release, &value, ask, show).await;
        if matches!(result, CallResult::Unknown) && self.random.random_bool(0.7) {
            self.later(Again::Release(hold));
        }
    }

    async fn confirm(&mut self, index: usize) {
        let hold = self.holds.swap_remove(index);
        let value = change_value(&hold, "confirm");
        let (id, owner, total, key) = (hold.booking, hold.owner, hold.total, hold.key);
        let ask = |client: Client| pay(client, id, owner, total, key);
        let about = (&*hold.stage, &hold.seats[..]);
        let result = self.ask(about, Function::Confirm, &value, ask, booking_value).await;
        if matches!(result, CallResult::Unknown) && self.random.random_bool(0.7) {
            self.later(Again::Confirm(hold));
        }
    }
}

/// Runs the payment fence from begin to confirm, as one operation.
async fn pay(
    client: Client,
    id: BookingId,
    owner: UserId,
    total: u64,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let step = |step: u128| RequestKey(key.0 ^ step);
    let begun = client.begin_payment(id, total, owner, step(2)).await?;
    if begun.value.booking.state == rowlock_client::types::BookingState::Confirmed {
        return Ok(begun.map(|begun| begun.booking));
    }
    let attempt = begun.value.attempt;
    let intent = format!("intent-{key}");
    // From here on the booking is in payment, so even a failed request has had an effect.
    let in_payment = |error| match error {
        Error::Unavailable { .. } => Error::Unknown,
        Error::Refused(_) | Error::Unknown => error,
    };
    match client.attach_intent(id, attempt, &intent, owner, step(4)).await {
        Ok(_) => {}
        // A copy of this request may be ahead, and have sold the booking.
        Err(error) if error.code() == Some(ErrorCode::PaymentFenced) => {}
        Err(error) => return Err(in_payment(error)),
    }
    let confirmed = client.confirm_payment(id, attempt, &intent, owner, step(8)).await;
    let confirmed = confirmed.map_err(in_payment)?;
    Ok(confirmed.map(|outcome| match outcome {
        Confirmed::Sold(booking) | Confirmed::RefundDue(booking) => booking,
    }))
}

fn change_value(hold: &Hold, what: &str) -> Value {
    Value {
        seats: hold.seats.clone(),
        owner: Some(hold.owner.to_string()),
        booking: Some(hold.booking.to_string()),
        request_id: Some(format!("{}-{what}", hold.key)),
        ..Value::default()
    }
}

pub(super) fn position(at: &rowlock_client::Position, value: &mut Value) -> Position {
    value.offset = Some(at.offset);
    value.first_index = (at.first_index != 0).then_some(at.first_index);
    Position::from(*at)
}

/// Converts a booking's state to that of the records.
pub(crate) fn booking_state(state: rowlock_client::types::BookingState) -> BookingState {
    use rowlock_client::types::BookingState as Client;
    match state {
        Client::Held => BookingState::Held,
        Client::Paying => BookingState::Paying,
        Client::Confirmed => BookingState::Confirmed,
        Client::Released => BookingState::Released,
        Client::Expired => BookingState::Expired,
        Client::RefundDue => BookingState::RefundDue,
        Client::Refunded => BookingState::Refunded,
        Client::Capturing => BookingState::Capturing,
    }
}

pub fn booking_value(booking: &Booking, value: &mut Value) {
    value.seats.clone_from(&booking.seats);
    value.owner = Some(booking.user.to_string());
    value.booking = Some(booking.id.to_string());
    value.expires_ms = Some(booking.expires_ms);
    value.state = Some(Observed::Booking(booking_state(booking.state)));
}

/// Sets `value` to what a read of all seats shows: of all, or of one that its reader asked about.
pub(super) fn seats_value(states: &[ClientSeat], one: Option<u32>, value: &mut Value) {
    let shown = (0..).zip(states).filter(|(seat, _)| one.is_none_or(|one| one == *seat));
    let (seats, states): (Vec<u32>, Vec<&ClientSeat>) = shown.unzip();
    value.seats = seats;
    value.state = Some(Observed::Seats(states.into_iter().map(seat_state).collect()));
}

pub(super) fn seat_state(state: &ClientSeat) -> SeatState {
    match state {
        ClientSeat::Available => SeatState::Available,
        ClientSeat::Held => SeatState::Held,
        ClientSeat::Sold => SeatState::Sold,
        ClientSeat::Blocked => SeatState::Blocked,
    }
}

fn millis(ms: u64) -> u64 {
    ms * 1_000_000
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
