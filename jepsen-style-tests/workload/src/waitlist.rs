//! Buyers of a sold-out event, and users on its waitlist, who wait for places that buyers give back. Some use HTTP.
//!
//! Owns: what they ask, and its record in `history.waitlist.jsonl`. Must not: check answers.
//!
//! Invariants:
//! - Every caller is a user of its own, so that an entry names who joined.
//! - All events lie in one shard, whose feed is followed from its beginning.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::types::{Booking, Change as Fed, ChangeKind, SeatsReturned};
use rowlock_client::waitlist::{WaitStanding, Waiter, WaitlistChange, WaitlistRules};
use rowlock_client::{Client, Error};
use rowlock_jepsen_checker::waitlist::{Ask, Change, Entry, Standing};
use rowlock_proto::{BookingId, EventId, RequestKey, UserId};
use tokio::time::Instant;

use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::pay::buy;
use super::retry::insist;
use super::shop::Wanted;
use super::stage::{self, MAKE_MAX};

const NAME: &str = "waitlist";
const CALLERS: usize = 14;
const SEATS: u32 = 24;
/// Sold seats after which the next event is opened: few are left to wait for.
const SOLD_MAX: u32 = 16;
/// Lifetime of an offer: the shortest that is allowed.
const OFFER_MS: u64 = 10_000;
const QUANTITY_MAX: u32 = 3;
/// Time that a user waits for a turn.
const PATIENCE_MS: std::ops::Range<u64> = 1_000..14_000;
const LOOK_EVERY: Duration = Duration::from_millis(250);
const PACE: Pace = Pace::After(20..300);
/// Time that a buyer thinks about giving back.
const THINK_MS: std::ops::Range<u64> = 100..1_500;
const PAGE: u32 = 200;

struct Waitlist;
type Shared = driver::Shared<Waitlist>;
type Caller = driver::Caller<Waitlist>;

/// Opens the first event and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record(NAME)?, 0x7761_6974_0000, Waitlist);
    let client = driver.follow(picked);
    driver.shared.open(&client, &mut driver.random).await?;
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    Ok(driver.ending_with(Shared::read_last))
}

/// Returns the parts of a change that concern the waitlists.
fn picked(change: &Fed) -> Vec<(EventId, Change)> {
    let id = |booking: &BookingId| booking.to_string();
    let back = |back: &SeatsReturned| (back.event, Change::Back { booking: id(&back.booking) });
    match &change.kind {
        ChangeKind::SeatsHeld { event, booking, seats, .. }
        | ChangeKind::SeatsSold { event, booking, seats, .. } => {
            vec![(*event, Change::Taken { booking: id(booking), seats: seats.clone() })]
        }
        ChangeKind::SeatsReturned(returned) => vec![back(returned)],
        ChangeKind::HoldsExpired(holds) => holds.iter().map(back).collect(),
        ChangeKind::Waitlist { event, change } => {
            let change = match change {
                WaitlistChange::RulesSet(_) => return Vec::new(),
                WaitlistChange::Joined { user, entry, wish } => Change::Joined {
                    entry: *entry,
                    user: user.to_string(),
                    quantity: wish.quantity,
                },
                WaitlistChange::Left { entry, .. } => Change::Left { entry: *entry },
                WaitlistChange::Offered { user, entry, booking, .. } => {
                    Change::Offered { entry: *entry, user: user.to_string(), booking: id(booking) }
                }
                WaitlistChange::PassedOver { entry, .. } => Change::PassedOver { entry: *entry },
            };
            vec![(*event, change)]
        }
        _ => Vec::new(),
    }
}

fn entry(waiter: &Waiter) -> Vec<Entry> {
    let standing = match waiter.standing {
        WaitStanding::Waiting => Standing::Waiting,
        WaitStanding::Offered => Standing::Offered,
        WaitStanding::Bought => Standing::Bought,
        WaitStanding::Declined => Standing::Declined,
        WaitStanding::RanOut => Standing::RanOut,
        WaitStanding::PassedOver => Standing::PassedOver,
        WaitStanding::Left => Standing::Left,
        WaitStanding::EventOver => Standing::EventOver,
    };
    vec![Entry {
        entry: waiter.entry,
        user: waiter.user.to_string(),
        quantity: waiter.wish.quantity,
        standing,
        position: waiter.position,
        booking: waiter.booking.map(|booking| booking.to_string()),
    }]
}

fn nothing<V>(_: &V) -> Vec<Entry> {
    Vec::new()
}

impl Shared {
    /// Opens an event whose offers have the shortest lifetime allowed.
    async fn open(&self, client: &Client, random: &mut StdRng) -> Result<(), Error> {
        let event = self.announce(random);
        let deadline = Instant::now() + MAKE_MAX;
        stage::publish(client, &stage::plain_map(SEATS), event.0).await?;
        let (rules, owner) = (WaitlistRules { offer_ms: OFFER_MS, closed: false }, UserId(event.0));
        insist(deadline, || client.set_waitlist(event, rules, owner, RequestKey(event.0))).await?;
        let opened = insist(deadline, || client.event(event));
        let seats = usize::try_from(SEATS).unwrap_or(usize::MAX);
        self.record.call(event, Ask::Open { seats }, opened, nothing).await?;
        self.events.add(event);
        Ok(())
    }

    async fn read_last(self: Arc<Self>, client: Client, deadline: Instant) -> Result<(), Failed> {
        for event in self.events.all() {
            let mut next = Some(0);
            while let Some(from) = next {
                let page = insist(deadline, || client.waiters(event, from, PAGE, false)).await?;
                next = page.value.next;
                let shows = |page: &rowlock_client::waitlist::WaiterPage| {
                    page.items.iter().flat_map(entry).collect::<Vec<_>>()
                };
                self.record.call(event, Ask::Last, async { Ok(page) }, shows).await?;
            }
        }
        Ok(())
    }
}

impl Caller {
    /// One user buys, or waits for places that others give back.
    async fn step(&mut self) -> Result<(), Error> {
        if self.shared.events.is_used_up(SOLD_MAX) {
            let opened = self.shared.open(&self.client, &mut self.random).await;
            // The event counts as used up again, so that another caller tries.
            return opened.inspect_err(|_| self.shared.events.use_up(SOLD_MAX));
        }
        let Some(event) = self.shared.events.last() else { return Ok(()) };
        let (user, key) = (UserId(self.random.random()), RequestKey(self.random.random()));
        let quantity = self.random.random_range(1..=QUANTITY_MAX);
        let wanted = Wanted { seats: quantity, ..Wanted::default() };
        match self.shop.hold(event, wanted, user, key).await {
            Ok(held) => self.decide(held.value, user, key, None).await,
            Err(Error::Refused(_)) => {
                self.wait(event, user, RequestKey(key.0 ^ 64), quantity).await
            }
            Err(error) => Err(error),
        }
    }

    /// Few buyers pay, many give back, and some let the hold expire, so that places become free again.
    async fn decide(
        &mut self,
        held: Booking,
        user: UserId,
        key: RequestKey,
        entry: Option<u32>,
    ) -> Result<(), Error> {
        self.rest(THINK_MS).await;
        let event = held.event;
        match (self.random.random_range(0..100), entry) {
            (0..12, entry) => {
                let places = u32::try_from(held.seats.len()).unwrap_or(0);
                let paid = buy(&self.client, &held, user, key);
                match entry {
                    Some(entry) => {
                        self.shared.record.call(event, Ask::Pay { entry }, paid, nothing).await?;
                    }
                    None => drop(paid.await?),
                }
                self.shared.events.use_up(places);
            }
            (12..75, Some(entry)) => self.leave(event, entry, user).await?,
            (12..75, None) => {
                self.shop.release(held.id, user, RequestKey(key.0 ^ 1)).await?;
            }
            _ => {}
        }
        Ok(())
    }

    async fn leave(&mut self, event: EventId, entry: u32, user: UserId) -> Result<(), Error> {
        let key = self.key();
        let left = self.shop.leave_waitlist(event, entry, user, key);
        self.call(event, Ask::Leave { entry }, left, nothing).await?;
        Ok(())
    }

    async fn wait(
        &mut self,
        event: EventId,
        user: UserId,
        key: RequestKey,
        quantity: u32,
    ) -> Result<(), Error> {
        let name = user.to_string();
        let join = || {
            let ask = Ask::Join { user: name.clone(), quantity };
            self.call(event, ask, self.shop.join_waitlist(event, quantity, user, key), entry)
        };
        let joined = match join().await {
            // Repeats the request: there must still be only one entry.
            Err(Error::Unknown) => join().await?,
            joined => joined?,
        };
        let patience = Duration::from_millis(self.random.random_range(PATIENCE_MS));
        let until = self.shared.env.end().min(Instant::now() + patience);
        while Instant::now() < until {
            tokio::time::sleep(LOOK_EVERY).await;
            let ask = Ask::Look { user: name.clone() };
            let looked = self.call(event, ask, self.shop.waiter(event, user), entry).await;
            let Ok(waiter) = looked else { continue };
            match (waiter.standing, waiter.booking) {
                (WaitStanding::Waiting, _) => {}
                (WaitStanding::Offered, Some(booking)) => {
                    let accept = self.random.random_bool(0.3);
                    let held = if accept {
                        let key = RequestKey(key.0 ^ 32);
                        self.shop.accept_offer(event, waiter.entry, user, key).await?
                    } else {
                        self.shop.booking(booking, user).await?
                    };
                    return self.decide(held.value, user, key, Some(waiter.entry)).await;
                }
                _ => return Ok(()),
            }
        }
        // Some users leave the waitlist. Others just go, and may be offered places later.
        if self.random.random_bool(0.5) {
            self.leave(event, joined.entry, user).await?;
        }
        Ok(())
    }
}
