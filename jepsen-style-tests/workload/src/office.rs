//! A box office. Staff and customers of one event after the other sell, reserve, block, exchange, return and admit
//! places, and change whatever else can be changed. Clerks look after accounts and organisations.
//!
//! Owns: what they ask, and its record in `history.office.jsonl`. Must not: check answers.
//!
//! Invariants:
//! - A request is sent once or twice at a time, each time over any node, and again while its outcome is unknown. It
//!   always keeps its key.
//! - All events lie in one shard, whose feed is followed from its beginning.

mod clerk;
mod customer;
mod follow;
mod last;
mod staff;

use std::fmt::Display;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::join_all;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::returns::RefundPolicy;
use rowlock_client::terms::{Channel, Sum};
use rowlock_client::types::{Booking, BookingState, Exchanged};
use rowlock_client::{Answered, Client, Error, Principal};
use rowlock_jepsen_checker::office::{Ask, Claim, Held, Request, Response};
use rowlock_proto::{EventId, RequestKey, UserId};
use tokio::time::Instant;

use super::crowd::hall;
use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::retry::{PAUSE, insist};
use super::stage::{self, MAKE_MAX, PRICE};
use clerk::Managed;

const NAME: &str = "office";
/// Concurrent callers, not counting clerks.
const CALLERS: usize = 6;
const ROWS: i32 = 2;
const SEATS_PER_ROW: i32 = 10;
const SEATS: u32 = ROWS.unsigned_abs() * SEATS_PER_ROW.unsigned_abs();
const CAPACITY: u32 = 12;
const AREA: u32 = 0;
/// Sales after which the next event is opened.
const SOLD_MAX: u32 = 25;
const PACE: Pace = Pace::After(20..250);
/// Most attempts at a request whose outcome is unknown.
const TRIES_MAX: u32 = 4;
const COPIES_WITHIN_MS: std::ops::Range<u64> = 0..25;
const PROMOTION: &str = "HALF";
const CHANNEL: &str = "friends";
const ACCESS: &str = "ANNA";
/// The user that all staff act as.
const STAFF: UserId = UserId(77);

/// Accounts and organisations that clerks look after.
type Office = Mutex<Vec<Managed>>;
type Shared = driver::Shared<Office>;
/// A caller at the office, who serves, buys and manages at random.
type Caller = driver::Caller<Office>;

/// Opens the first event and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record(NAME)?, 0x6f66_6669_6365, Office::default());
    let client = driver.follow(follow::pick());
    driver.shared.open(&client, &mut driver.random).await?;
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    driver.spawn(1, &PACE, |clerk| Box::pin(clerk.look_after()));
    Ok(driver.ending_with(Shared::read_last))
}

const fn nothing<V>(_: &V, is_first: bool) -> Response {
    if is_first { Response::Nothing } else { Response::Again }
}

/// Converts a booking from an answer. A repeated answer shows a hold as it was, so its seats are left out.
fn shown(changed: &Exchanged, is_first: bool) -> Response {
    let Exchanged { booking, refund } = changed;
    let owns = match booking.state {
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed => is_first,
        BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => false,
    };
    let seats = owns.then(|| booking.seats.clone());
    Response::Booking(Held { id: booking.id.to_string(), refund: *refund, seats })
}

/// Converts the answer to a change that leads to no refund.
fn plain(answer: Result<Answered<Booking>, Error>) -> Result<Answered<Exchanged>, Error> {
    answer.map(|answered| answered.map(|booking| Exchanged { booking, refund: None }))
}

impl Shared {
    /// Publishes an event with a little of everything that can be changed later.
    async fn open(&self, client: &Client, random: &mut StdRng) -> Result<(), Error> {
        let event = self.announce(random);
        stage::publish(client, &hall(ROWS, SEATS_PER_ROW, CAPACITY), event.0).await?;
        let deadline = Instant::now() + MAKE_MAX;
        let key = |number: u128| RequestKey(event.0.wrapping_add(number));
        let policy = Some(RefundPolicy { notice_ms: 0, fee: Sum::PerPlace(100) });
        insist(deadline, || client.set_refund_policy(event, policy, STAFF, key(8))).await?;
        insist(deadline, || client.set_fees(event, stage::fees(150), STAFF, key(9))).await?;
        let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() };
        insist(deadline, || client.put_channel(event, channel.clone(), STAFF, key(10))).await?;
        let codes = vec![ACCESS.to_owned()];
        let add = || client.add_codes(event, CHANNEL, 0, codes.clone(), STAFF, key(11));
        insist(deadline, add).await?;
        let promotion = stage::promotion(PROMOTION, 5_000);
        let add = || client.add_promotion(event, promotion.clone(), STAFF, key(12));
        let ask = Ask::Open { prices: vec![PRICE] };
        self.record.call(event, ask, insist(deadline, add), |()| Response::Nothing).await?;
        self.events.add(event);
        Ok(())
    }
}

impl Caller {
    async fn step(&mut self) -> Result<(), Error> {
        if self.shared.events.is_used_up(SOLD_MAX) {
            let client = self.any_client();
            let opened = self.shared.open(&client, &mut self.random).await;
            // The event counts as used up again, so that another caller tries.
            return opened.inspect_err(|_| self.shared.events.use_up(SOLD_MAX));
        }
        let Some(event) = self.shared.events.last() else { return Ok(()) };
        if self.random.random_bool(0.6) {
            Box::pin(self.serve(event)).await
        } else {
            Box::pin(self.manage(event)).await
        }
    }

    fn any_client(&mut self) -> Client {
        self.shared.env.any_client(&mut self.random)
    }

    /// Returns a seller, whose role was checked already.
    const fn seller() -> Principal {
        Principal::seller(STAFF)
    }

    /// Sends a request until its outcome is known, or its attempts are used up, and records each answer.
    async fn ask<V, F: Future<Output = Result<Answered<V>, Error>>>(
        &mut self,
        of: impl Display + Copy,
        request: Request,
        send: impl Fn(Client) -> F,
        shows: impl Fn(&V, bool) -> Response + Copy,
    ) -> Result<V, Error> {
        let mut tries = 0;
        loop {
            tries += 1;
            let mut copies = vec![(self.any_client(), 0)];
            if self.random.random_bool(0.3) {
                copies.push((self.any_client(), self.random.random_range(COPIES_WITHIN_MS)));
            }
            let record = &self.shared.record;
            let calls = copies.into_iter().map(|(client, wait_ms)| {
                let (answer, ask) = (send(client), Ask::Do(request.clone()));
                async move {
                    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                    let answer = answer.map_ok(|answered| {
                        let is_first = answered.at.first_index == 0;
                        answered.map(|value| (value, is_first))
                    });
                    record.call(of, ask, answer, |(value, first)| shows(value, *first)).await
                }
            });
            let response = join_all(calls).await.into_iter().reduce(better);
            match response {
                Some(Ok((value, _))) => return Ok(value),
                Some(Err(Error::Unknown | Error::Unavailable { .. })) if tries < TRIES_MAX => {
                    tokio::time::sleep(PAUSE).await;
                }
                Some(Err(error)) => return Err(error),
                None => return Err(Error::Unknown),
            }
        }
    }

    /// Changes a booking. `known` is true if the cluster recognises the repeated request.
    async fn change<F: Future<Output = Result<Answered<Exchanged>, Error>>>(
        &mut self,
        event: EventId,
        (what, known): (&str, bool),
        send: impl Fn(Client, RequestKey) -> F,
    ) -> Result<Exchanged, Error> {
        let (key, claim) = (self.key(), Claim::Nothing);
        let request = Request { what: what.to_owned(), key: key.to_string(), known, claim };
        self.ask(event, request, |client| send(client, key), shown).await
    }

    /// Sends a request that sets a state. The cluster does not recognise a repeated one, but sets the same state
    /// again.
    async fn order<V, F: Future<Output = Result<Answered<V>, Error>>>(
        &mut self,
        of: impl Display + Copy,
        (what, claim): (&str, Claim),
        send: impl Fn(Client, RequestKey) -> F,
    ) -> Result<V, Error> {
        let key = self.key();
        let request = Request { what: what.to_owned(), key: key.to_string(), known: false, claim };
        self.ask(of, request, |client| send(client, key), nothing).await
    }

    /// Sends a request that sets a state of an event. The cluster recognises a repeated one.
    async fn admin_command<F: Future<Output = Result<Answered<()>, Error>>>(
        &mut self,
        event: EventId,
        (what, claim): (&str, Claim),
        send: impl Fn(Client, RequestKey) -> F,
    ) -> Result<(), Error> {
        let key = self.key();
        let request = Request { what: what.to_owned(), key: key.to_string(), known: true, claim };
        self.ask(event, request, |client| send(client, key), nothing).await
    }
}

/// Returns the better outcome of two copies of one request.
fn better<V>(one: Result<V, Error>, other: Result<V, Error>) -> Result<V, Error> {
    let rank = |response: &Result<V, Error>| match response {
        Ok(_) => 0,
        Err(Error::Refused(_)) => 1,
        Err(Error::Unknown) => 2,
        Err(Error::Unavailable { .. }) => 3,
    };
    if rank(&other) < rank(&one) { other } else { one }
}
