//! A few users who ask for more than they may have, through several concurrent callers, some of them over HTTP.
//!
//! Owns: what they ask, and its record in `history.conservation.jsonl`. Must not: check answers.

use std::sync::Arc;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rowlock_client::terms::{Channel, Limits, Promotion};
use rowlock_client::types::{Booking as Held, BookingState, EventPatch};
use rowlock_client::{Answered, Client, Error};
use rowlock_jepsen_checker::conservation::{Ask, Booking, Counts, Response, Terms};
use rowlock_proto::{EventId, RequestKey, UserId};
use tokio::time::Instant;

use super::cart::booking_state;
use super::crowd;
use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::pay::{buy, refund};
use super::retry::{PAUSE, insist};
use super::shop::{Shop, Wanted};
use super::stage::{self, HOLD_TTL_MS, MAKE_MAX, PRICE};

const NAME: &str = "conservation";
const USERS: usize = 6;
const CALLERS_PER_USER: usize = 3;
const CODE: &str = "HALF";
const CHANNEL: &str = "friends";
/// Access codes for the channel.
const ACCESS: &[&str] = &["ANNA", "BERT"];
const CODES_PAGE: u32 = 10;
/// Half, in hundredths of a percent.
const HALF: u32 = 5_000;
const PACE: Pace = Pace::After(20..250);
/// Paid bookings after which the next event is opened.
const PAID_MAX: u32 = 25;

const TERMS: Terms = Terms {
    seats: crowd::SEATS,
    capacity: crowd::CAPACITY,
    order_max: 4,
    held_max: 6,
    user_max: 14,
    uses_max: 8,
    uses_per_user_max: 2,
    channel_max: 9,
    code_uses_max: 3,
    price: PRICE,
    fee: 150,
    ttl_ms: HOLD_TTL_MS,
};

struct Conservation;
type Shared = driver::Shared<Conservation>;
type Caller = driver::Caller<Conservation, UserId>;

/// Opens the first event and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record(NAME)?, 0x636f_6e73_6572_7665, Conservation);
    driver.shared.open(env.client(0), driver.random.random()).await?;
    for number in 0..USERS * CALLERS_PER_USER {
        let mut caller = driver.caller(number, UserId((number % USERS) as u128 + 1));
        // The first caller of every user goes over HTTP.
        caller.shop = Shop::of(number / USERS, &caller.client, env.web.as_ref());
        driver.callers.spawn(caller.run(PACE, |caller| Box::pin(caller.step())));
    }
    Ok(driver.ending_with(Shared::read_last))
}

fn shown(booking: &Held) -> Booking {
    Booking {
        id: booking.id.to_string(),
        user: booking.user.to_string(),
        state: booking_state(booking.state),
        seats: u32::try_from(booking.seats.len()).unwrap_or(u32::MAX),
        places: crowd::places(booking),
        total: booking.total,
        promoted: !booking.extras.promotion.is_empty(),
        by_code: !booking.extras.channel.is_empty(),
    }
}

fn nothing<V>(_: &V) -> Response {
    Response::Nothing
}

impl Shared {
    /// Publishes an event, and sets the terms of its sale before anybody can buy.
    async fn open(&self, client: &Client, random: u128) -> Result<(), Error> {
        let event = stage::publish(client, &crowd::map(), random).await?;
        let (owner, deadline) = (UserId(random ^ 1), Instant::now() + MAKE_MAX);
        let key = |number: u128| RequestKey(random.wrapping_add(number));
        let limits = Limits {
            places_per_order_max: TERMS.order_max,
            held_places_max: TERMS.held_max,
            ..Limits::default()
        };
        insist(deadline, || client.set_limits(event, limits, owner, key(8))).await?;
        let user_max = Some(TERMS.user_max);
        let patch = EventPatch { max_seats_per_user: user_max, ..EventPatch::default() };
        insist(deadline, || client.update_event(event, patch.clone(), owner, key(9))).await?;
        let fees = || client.set_fees(event, stage::fees(TERMS.fee), owner, key(10));
        insist(deadline, fees).await?;
        let channel = Channel {
            name: CHANNEL.to_owned(),
            places_max: TERMS.channel_max,
            ..Channel::default()
        };
        insist(deadline, || client.put_channel(event, channel.clone(), owner, key(12))).await?;
        let codes: Vec<String> = ACCESS.iter().map(|&code| code.to_owned()).collect();
        let uses_max = TERMS.code_uses_max;
        let add = || client.add_codes(event, CHANNEL, uses_max, codes.clone(), owner, key(13));
        insist(deadline, add).await?;
        let promotion = Promotion {
            uses_max: TERMS.uses_max,
            uses_per_user_max: TERMS.uses_per_user_max,
            ..stage::promotion(CODE, HALF)
        };
        let add = || client.add_promotion(event, promotion.clone(), owner, key(11));
        let added = insist(deadline, add);
        self.record.call(event, Ask::Open(TERMS), added, nothing).await?;
        self.events.add(event);
        Ok(())
    }

    async fn read_last(self: Arc<Self>, client: Client, deadline: Instant) -> Result<(), Failed> {
        for event in self.events.all() {
            loop {
                let before = self.counts(&client, event, deadline).await?;
                let bookings = client.all_bookings(event).await;
                let after = self.counts(&client, event, deadline).await?;
                let calm = |bookings: &[Held]| {
                    before.value == after.value
                        && bookings.iter().all(|booking| booking.state != BookingState::Held)
                };
                match bookings {
                    Ok(bookings) if calm(&bookings) || Instant::now() >= deadline => {
                        let shows = |counts: &Counts| Response::Last {
                            counts: *counts,
                            bookings: bookings.iter().map(shown).collect(),
                        };
                        self.record.call(event, Ask::Last, async { Ok(after) }, shows).await?;
                        break;
                    }
                    Err(error) if Instant::now() >= deadline => return Err(error.into()),
                    Ok(_) | Err(_) => tokio::time::sleep(PAUSE).await,
                }
            }
        }
        Ok(())
    }

    async fn counts(
        &self,
        client: &Client,
        event: EventId,
        deadline: Instant,
    ) -> Result<Answered<Counts>, Error> {
        let found = insist(deadline, || client.event(event)).await?;
        let terms = insist(deadline, || client.terms(event, 0, CODES_PAGE)).await?.value;
        let area = found.value.areas.first().copied().unwrap_or_default();
        let seats = found.value.counts;
        Ok(found.map(|_| Counts {
            available: seats.available,
            held: seats.held,
            sold: seats.sold,
            places_held: area.held,
            places_sold: area.sold,
            uses: terms.promotions.first().map_or(0, |(_, uses)| *uses),
            code_uses: terms.codes.iter().map(|code| code.uses).sum(),
        }))
    }
}

impl Caller {
    async fn step(&mut self) -> Result<(), Error> {
        if self.shared.events.is_used_up(PAID_MAX) {
            let opened = self.shared.open(&self.client, self.random.random()).await;
            // The event counts as used up again, so that another caller tries.
            return opened.inspect_err(|_| self.shared.events.use_up(PAID_MAX));
        }
        let Some(event) = self.shared.events.last() else { return Ok(()) };
        let count = |random: &mut StdRng| random.random_range(0..=3);
        let (seats, places) = (count(&mut self.random), count(&mut self.random));
        let key = self.key();
        let user = self.local;
        let code = ACCESS.choose(&mut self.random).filter(|_| self.random.random_bool(0.3));
        let code = code.copied();
        let ask = Ask::Hold { user: user.to_string(), code: code.map(str::to_owned) };
        let held = self.shop.hold(event, Wanted { seats, places, code }, user, key);
        let held = self.call(event, ask, held, |held| Response::Booking(shown(held))).await?;
        let booking = held.id.to_string();
        let mut price = held;
        if self.random.random_bool(0.5) {
            let ask = Ask::Promote { booking: booking.clone() };
            let again = self.key();
            let promoted = self.shop.apply_promotion(price.id, CODE, user, again);
            match self.call(event, ask, promoted, nothing).await {
                Ok(promoted) => price = promoted,
                Err(Error::Refused(_)) => {}
                // The present price is not known.
                Err(error) => return Err(error),
            }
        }
        self.decide(&price, key).await
    }

    async fn decide(&mut self, held: &Held, key: RequestKey) -> Result<(), Error> {
        let (event, user, record) = (held.event, self.local, Arc::clone(&self.shared.record));
        let booking = held.id.to_string();
        match self.random.random_range(0..100) {
            0..30 => {
                let paid = buy(&self.client, held, user, key);
                record.call(event, Ask::Pay { booking: booking.clone() }, paid, nothing).await?;
                self.shared.events.use_up(1);
                // Half of the payments are refunded: otherwise soon nobody could buy any more.
                if self.random.random_bool(0.5) {
                    let back = self.key();
                    let back = refund(&self.client, held.id, user, back);
                    record.call(event, Ask::Refund { booking }, back, nothing).await?;
                }
            }
            30..80 => {
                let released = self.shop.release(held.id, user, RequestKey(key.0 ^ 1));
                self.call(event, Ask::Release { booking }, released, nothing).await?;
            }
            // Left to expire.
            _ => {}
        }
        Ok(())
    }
}
