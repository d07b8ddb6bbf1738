//! Users who buy, return and transfer tickets for events of all shards, some over HTTP, and the updaters of their
//! lists.
//!
//! Owns: what users ask, the updaters' deaths, and the record in `history.user-list.jsonl`. Must not:
//! check the lists.
//!
//! Invariant: for each shard two updaters compete for its lease at any time, and either may stop at any moment without
//! releasing it. When all users have finished, one updater stays. API servers compete for the leases too, and die as
//! well if that is among the faults.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rowlock_client::types::{Booking as Found, BookingState, ShardId};
use rowlock_client::user_lists::Listing;
use rowlock_client::{Client, Error};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::deadline::APPEAR_MAX;
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_checker::user_list::{Ask, Booking, Response, Row, differences};
use rowlock_proto::{BookingId, RequestKey, UserId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::cart::booking_state;
use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::pay::{buy, refund};
use super::retry::PAUSE;
use super::shop::Wanted;
use super::stage;

const NAME: &str = "user-list";
const USERS: usize = 24;
const CALLERS: usize = 8;
const SEATS: u32 = 60;
const UPDATERS_PER_SHARD: usize = 2;
/// Lifetime of an updater.
const KEEPS_MS: std::ops::Range<u64> = 2_000..40_000;
const PACE: Pace = Pace::After(50..400);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Timeout for the lists to match the bookings. The lease of a dead updater lasts twenty seconds, and its work is done
/// only after that.
const EQUAL_MAX: Duration = Duration::from_secs(90);
const PAGE: u32 = 200;

struct Lists {
    users: Vec<UserId>,
    /// Delays between the answer and the booking's appearance in its buyer's list.
    lags: Mutex<Vec<Duration>>,
}

type Shared = driver::Shared<Lists>;
type Caller = driver::Caller<Lists>;

/// Opens an event in each shard, and lets updaters and users in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut random = env.random(0x7573_6572_6c69_7374);
    let users = (0..USERS).map(|_| UserId(random.random())).collect();
    let lists = Lists { users, lags: Mutex::default() };
    let mut driver = Driver::new(env, env.record(NAME)?, random.random(), lists);
    let client = env.client(0);
    let mut updaters = JoinSet::new();
    for shard in (0..client.shard_count()).map(ShardId) {
        let event = stage::id_in(client, shard, || random.random());
        driver.shared.events.add(stage::publish(client, &stage::plain_map(SEATS), event.0).await?);
        for number in 0..UPDATERS_PER_SHARD {
            updaters.spawn(keep(env.client(number).clone(), shard, env.random(random.random())));
        }
    }
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    Ok(driver.ending_with(|shared, client, _| async move {
        // Updaters that go on dying may leave the lists behind for as long as anybody waits for them.
        updaters.shutdown().await;
        for shard in (0..client.shard_count()).map(ShardId) {
            updaters.spawn(stay(client.clone(), shard));
        }
        let read = shared.read_last(&client).await;
        // Nothing may write any more, since replicas are compared next.
        updaters.shutdown().await;
        read
    }))
}

/// Runs one updater after the other. Each stops without releasing its lease.
async fn keep(client: Client, shard: ShardId, mut random: StdRng) {
    loop {
        let holder = format!("keeper-{:016x}", random.random::<u64>());
        let life = Duration::from_millis(random.random_range(KEEPS_MS));
        let keeping = client.keep_user_lists(shard, &holder, std::future::pending());
        let ended = tokio::time::timeout(life, Box::pin(keeping)).await;
        tracing::trace!(shard = shard.0, ended = ended.is_ok(), "list updater stopped");
    }
}

/// Runs the updater that stays.
async fn stay(client: Client, shard: ShardId) {
    Box::pin(client.keep_user_lists(shard, "who-stays", std::future::pending())).await;
}

impl Shared {
    async fn list(&self, client: &Client, user: UserId) -> Result<Vec<Listing>, Error> {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let page = client.user_list(user, after, 0, PAGE).await?.value;
            after = page.items.last().map(Listing::age);
            rows.extend(page.items);
            if !page.more || after.is_none() {
                return Ok(rows);
            }
        }
    }

    async fn everything(&self, client: &Client) -> Result<Response, Error> {
        let mut bookings = Vec::new();
        for event in self.events.all() {
            bookings.extend(client.all_bookings(event).await?.iter().map(booking));
        }
        let mut lists = BTreeMap::new();
        for &user in &self.state.users {
            let rows = self.list(client, user).await?;
            lists.insert(user.to_string(), rows.into_iter().map(row).collect());
        }
        Ok(Response::Last { bookings, lists })
    }

    /// Waits until all lists match the bookings, and records both.
    async fn read_last(&self, client: &Client) -> Result<(), Failed> {
        let (start_ns, began) = (self.record.clock().now_ns(), Instant::now());
        let response = loop {
            let is_late = began.elapsed() >= EQUAL_MAX;
            match self.everything(client).await {
                Ok(Response::Last { bookings, lists })
                    if is_late || differences(&bookings, &lists).is_empty() =>
                {
                    break Response::Last { bookings, lists };
                }
                Err(error) if is_late => return Err(error.into()),
                Ok(_) | Err(_) => tokio::time::sleep(5 * PAUSE).await,
            }
        };
        let mut lags = lock(&self.state.lags).clone();
        lags.sort_unstable();
        let (median, longest) = (lags.get(lags.len() / 2), lags.last());
        tracing::info!(?median, ?longest, equal = ?began.elapsed(), "delay until bookings appeared in users' lists");
        self.record.ended(Call { start_ns, ..Call::new("all", Ask::Last, End::Done(response)) });
        Ok(())
    }
}

fn booking(found: &Found) -> Booking {
    let sold = found.state == BookingState::Confirmed;
    let places = if sold { u32::try_from(found.seats.len()).unwrap_or(0) } else { 0 };
    let holder = |place: u32| {
        let known = found.extras.tickets.iter().find(|ticket| ticket.place == place);
        known.and_then(|ticket| ticket.holder).unwrap_or(found.user).to_string()
    };
    Booking {
        id: found.id.to_string(),
        user: found.user.to_string(),
        state: booking_state(found.state),
        tickets: (0..places).map(|place| (place, holder(place))).collect(),
    }
}

fn row(listing: Listing) -> Row {
    Row {
        booking: listing.booking.to_string(),
        state: booking_state(listing.state),
        buyer: listing.buyer,
        tickets: listing.tickets,
    }
}

impl Caller {
    async fn step(&mut self) -> Result<(), Error> {
        let event = self.shared.events.all().choose(&mut self.random).copied();
        let user = self.shared.state.users.choose(&mut self.random).copied();
        let other = self.shared.state.users.choose(&mut self.random).copied();
        let (Some(event), Some(user), Some(other)) = (event, user, other) else { return Ok(()) };
        let wanted = Wanted { seats: self.random.random_range(1..=2), ..Wanted::default() };
        let key = self.key();
        let held = self.shop.hold(event, wanted, user, key).await?.value;
        match self.random.random_range(0..100) {
            0..50 => {
                buy(&self.client, &held, user, key).await?;
                if self.random.random_bool(0.3) {
                    self.appear(user, held.id).await;
                }
                if self.random.random_bool(0.4) {
                    self.transfer(held.id, user, other).await?;
                }
                // Most bookings are refunded, or there would soon be nothing to buy.
                if self.random.random_bool(0.8) {
                    let key = self.key();
                    refund(&self.client, held.id, user, key).await?;
                }
            }
            50..80 => {
                self.shop.release(held.id, user, RequestKey(key.0 ^ 1)).await?;
            }
            // Left to expire.
            _ => {}
        }
        Ok(())
    }

    /// Transfers a ticket. Half of the time it comes back, and the first request is then repeated (P4).
    async fn transfer(&mut self, id: BookingId, user: UserId, other: UserId) -> Result<(), Error> {
        let (key, back) = (self.key(), self.key());
        self.shop.transfer((id, 0), other, user, key).await?;
        if self.random.random_bool(0.5) {
            return Ok(());
        }
        self.shop.transfer((id, 1), user, other, back).await?;
        // Whatever the answer, the ticket must stay where it is.
        drop(self.shop.transfer((id, 0), other, user, key).await);
        let found = booking(&self.client.booking(id).await?.value);
        let (start_ns, end) =
            (self.shared.record.clock().now_ns(), End::Done(Response::Repeated(found)));
        self.shared.record.ended(Call { start_ns, ..Call::new(user, Ask::Repeat, end) });
        Ok(())
    }

    /// Waits until a booking appears in its buyer's list.
    async fn appear(&mut self, user: UserId, booking: BookingId) {
        let (start_ns, began) = (self.shared.record.clock().now_ns(), Instant::now());
        let mut end = End::Undecided;
        while began.elapsed() < APPEAR_MAX {
            let sold = self.shop.sold(user).await;
            if sold.is_ok_and(|sold| sold.value.contains(&booking)) {
                end = End::Done(Response::Nothing);
                let mut lags = lock(&self.shared.state.lags);
                lags.push(began.elapsed());
                break;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let ask = Ask::Appear { booking: booking.to_string() };
        self.shared.record.ended(Call { start_ns, ..Call::new(user, ask, end) });
    }
}
