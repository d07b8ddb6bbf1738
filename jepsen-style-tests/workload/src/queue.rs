//! Users who come to a waiting room, some over HTTP, are drawn or stand in line, and hold while they have a pass.
//!
//! Owns: what they ask, and its record in `history.queue.jsonl`. Must not: check answers.
//!
//! Invariants:
//! - Every caller is a user of its own, who asks one thing at a time.
//! - All events lie in one shard, whose feed is followed from its beginning.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rowlock_client::queue::{
    Admission, QueueChange, QueuePhase, QueuePlace, QueueRules, QueueStanding as Response,
};
use rowlock_client::types::{Booking, Change as Fed, ChangeKind, ErrorCode};
use rowlock_client::{Client, Error};
use rowlock_jepsen_checker::queue::{Ask, Change, Place, Rules, Standing};
use rowlock_proto::{EventId, RequestKey, UserId};
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::pay::buy;
use super::retry::{PAUSE, insist};
use super::shop::Wanted;
use super::stage::{self, MAKE_MAX};

const NAME: &str = "queue";
const CALLERS: usize = 16;
const SEATS: u32 = 60;
/// Users who have had or given up their turn before the next event is opened.
const USERS_PER_EVENT: u32 = 70;
/// Time from the opening of the room to its first entries, and from these to the draw.
const DRAW_OPENS_MS: u64 = 1_200;
const DRAW_MS: u64 = 2_500;
/// Time after which the draw is made without the secret.
const REVEAL_MS: u64 = 5_000;
const RATE_PER_MINUTE: u32 = 300;
const SHOPPING_MAX: u32 = 12;
/// Lifetime of a pass: the shortest that is allowed.
const PASS_MS: u64 = 10_000;
const TOKEN_MS: u64 = 60_000;
const PATIENCE: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(250);
const PACE: Pace = Pace::After(20..200);

struct Queue;
type Shared = driver::Shared<Queue>;
type Caller = driver::Caller<Queue>;

/// Opens the first event and lets the users in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record(NAME)?, 0x7175_6575_6500, Queue);
    let client = driver.follow(picked);
    let organiser = Caller { client, ..driver.caller(0, ()) };
    driver.callers.spawn(organiser.organise());
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    Ok(driver.ending_with(Shared::read_last))
}

/// Returns the part of a change that concerns the waiting rooms.
fn picked(change: &Fed) -> Vec<(EventId, Change)> {
    let (event, change) = match &change.kind {
        ChangeKind::SeatsHeld { event, user, .. } => {
            (event, Change::Held { user: user.to_string() })
        }
        ChangeKind::Queue { event, change } => {
            let entries = |users: &[(UserId, u32)]| users.iter().map(|&(_, entry)| entry).collect();
            let change = match change {
                QueueChange::Opened(rules) => Change::Opened(Rules {
                    commitment: rules.commitment.to_vec(),
                    rate_per_minute: rules.admission.rate_per_minute.into(),
                    shopping_max: usize::try_from(rules.admission.shopping_max).unwrap_or(0),
                    pass_ms: rules.admission.pass_ms,
                }),
                QueueChange::Joined((user, entry)) => {
                    Change::Joined { user: user.to_string(), entry: *entry }
                }
                QueueChange::Left((_, entry)) => Change::Left { entry: *entry },
                QueueChange::EntriesClosed(entries) => Change::EntriesClosed(*entries),
                QueueChange::PublicValueFixed(value) => Change::PublicValueFixed(value.clone()),
                QueueChange::Drawn { secret, seed, .. } => Change::Drawn {
                    secret: secret.map(|secret| secret.to_vec()),
                    seed: seed.to_vec(),
                },
                QueueChange::Admitted { entries: users, until_ms } => {
                    Change::Admitted { entries: entries(users), until_ms: *until_ms }
                }
                QueueChange::PassesEnded { entries: users, .. } => {
                    Change::PassesEnded(entries(users))
                }
                QueueChange::AdmissionSet(_) | QueueChange::Closed => return Vec::new(),
            };
            (event, change)
        }
        _ => return Vec::new(),
    };
    vec![(*event, change)]
}

fn place(place: &QueuePlace) -> Option<Place> {
    let standing = match place.standing {
        Response::InDraw => Standing::InDraw,
        Response::Waiting => Standing::Waiting,
        Response::Admitted => Standing::Admitted,
        Response::Over => Standing::Over,
        Response::Left => Standing::Left,
    };
    Some(Place { entry: place.entry, standing, position: place.position })
}

fn nothing<V>(_: &V) -> Option<Place> {
    None
}

impl Shared {
    /// Waits until everybody in the queue has been admitted, now that no new users come, and records the queue.
    async fn read_last(self: Arc<Self>, client: Client, deadline: Instant) -> Result<(), Failed> {
        for event in self.events.all() {
            loop {
                let queue = insist(deadline, || client.queue(event)).await?;
                let waiting = queue.value.waiting;
                if waiting == 0 {
                    let read = async { Ok(queue) };
                    self.record.call(event, Ask::Last, read, nothing).await?;
                    break;
                }
                if Instant::now() >= deadline {
                    let what = format!("{waiting} users were never admitted to event {event}");
                    return Err(Failed::Other(what));
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
        Ok(())
    }
}

impl Caller {
    /// Opens waiting rooms, and makes their draws.
    async fn organise(mut self) {
        while !self.is_over() {
            if let Err(error) = self.open().await {
                tracing::debug!(%error, "failed to open a waiting room");
            }
            while !self.is_over()
                && self.shared.events.last().is_some()
                && !self.shared.events.is_used_up(USERS_PER_EVENT)
            {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    async fn open(&mut self) -> Result<(), Error> {
        let event = self.shared.announce(&mut self.random);
        stage::publish(&self.client, &stage::plain_map(SEATS), event.0).await?;
        let (owner, secret) = (UserId(event.0), self.random.random::<[u8; 32]>());
        let (client, key) = (self.client.clone(), |number: u128| RequestKey(event.0 ^ number));
        let has_draw = self.random.random_bool(0.7);
        let admission = Admission {
            rate_per_minute: RATE_PER_MINUTE,
            shopping_max: if self.random.random_bool(0.5) { SHOPPING_MAX } else { 0 },
            pass_ms: PASS_MS,
            paused: false,
        };
        let deadline = Instant::now() + MAKE_MAX;
        for number in 16.. {
            let now_ms = insist(deadline, || client.event(event)).await?.at.log_time_ms;
            let (draw_opens_ms, opens_ms) = if has_draw {
                (now_ms + DRAW_OPENS_MS, now_ms + DRAW_OPENS_MS + DRAW_MS)
            } else {
                (0, 0)
            };
            let rules = QueueRules {
                draw_opens_ms,
                opens_ms,
                reveal_by_ms: opens_ms + REVEAL_MS,
                commitment: Sha256::digest(secret).into(),
                public_source: "the next line of the record".to_owned(),
                token_ms: TOKEN_MS,
                admission,
            };
            let ask = || client.open_queue(event, rules.clone(), owner, key(number));
            match insist(deadline, ask).await {
                // The attempts took so long that the draw would be open already.
                Err(error) if error.code() == Some(ErrorCode::QueueStateConflict) => {}
                opened => {
                    opened?;
                    break;
                }
            }
        }
        self.shared.events.add(event);
        if has_draw {
            self.draw(event, secret).await?;
        }
        Ok(())
    }

    /// Fixes the public value once entries have closed, and then reveals the secret or withholds it. Does nothing if
    /// nobody was in the draw, or if it was made without the value and the secret.
    async fn draw(&mut self, event: EventId, secret: [u8; 32]) -> Result<(), Error> {
        let until = self.shared.env.end();
        let owner = UserId(event.0);
        let value = self.random.random::<[u8; 16]>();
        loop {
            let key = self.key();
            match self.client.fix_public_value(event, &value, owner, key).await {
                Ok(_) => break,
                Err(error) if Instant::now() >= until => return Err(error),
                Err(_) => {}
            }
            let found = self.client.queue(event).await;
            if found.is_ok_and(|queue| is_past_draw(queue.value.phase)) {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
        if self.random.random_bool(0.8) {
            let key = self.key();
            insist(until, || self.client.reveal_secret(event, secret, owner, key)).await?;
        }
        Ok(())
    }
}

const fn is_past_draw(phase: QueuePhase) -> bool {
    match phase {
        QueuePhase::Entering | QueuePhase::Drawing => false,
        QueuePhase::Admitting | QueuePhase::Closed => true,
    }
}

impl Caller {
    async fn step(&mut self) -> Result<(), Error> {
        let Some(event) = self.shared.events.last() else { return Ok(()) };
        let user = UserId(self.random.random());
        let visited = self.visit(event, user).await;
        self.shared.events.use_up(1);
        visited
    }

    async fn join(&mut self, event: EventId, user: UserId) -> Result<QueuePlace, Error> {
        let until = self.shared.env.end().min(Instant::now() + PATIENCE);
        loop {
            let key = self.key();
            let ask = Ask::Join { user: user.to_string() };
            let joined = self.shop.join_queue(event, user, key);
            match self.call(event, ask, joined, place).await {
                Err(error)
                    if Instant::now() < until
                        && error.code().is_none_or(|code| code == ErrorCode::QueueNotOpen) =>
                {
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                joined => return joined,
            }
        }
    }

    async fn leave(&mut self, event: EventId, user: UserId) -> Result<(), Error> {
        let key = self.key();
        let ask = Ask::Leave { user: user.to_string() };
        let left = self.shop.leave_queue(event, user, key);
        self.call(event, ask, left, |left| left.as_ref().and_then(place)).await?;
        Ok(())
    }

    async fn hold(
        &mut self,
        event: EventId,
        user: UserId,
        key: RequestKey,
    ) -> Result<Booking, Error> {
        let wanted = Wanted { seats: self.random.random_range(1..=2), ..Wanted::default() };
        let ask = Ask::Hold { user: user.to_string() };
        let held = self.shop.hold(event, wanted, user, key);
        self.call(event, ask, held, nothing).await
    }

    /// Takes one user through the waiting room.
    async fn visit(&mut self, event: EventId, user: UserId) -> Result<(), Error> {
        self.join(event, user).await?;
        // Some users leave and join again, which must never give them a better place.
        if self.random.random_bool(0.1) {
            self.leave(event, user).await?;
            self.join(event, user).await?;
        }
        // Some users try to hold seats without a pass.
        if self.random.random_bool(0.15) {
            let key = self.key();
            drop(self.hold(event, user, key).await);
        }
        let until = self.shared.env.end().min(Instant::now() + PATIENCE);
        while Instant::now() < until {
            let ask = Ask::Look { user: user.to_string() };
            let looked = self.shop.queue_place(event, user);
            match self.call(event, ask, looked, place).await {
                Ok(found) if found.standing == Response::Admitted => {
                    return self.take_turn(event, user).await;
                }
                Ok(found) if matches!(found.standing, Response::Over | Response::Left) => {
                    return Ok(());
                }
                Ok(_) | Err(_) => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
        if self.random.random_bool(0.5) { self.leave(event, user).await } else { Ok(()) }
    }

    async fn take_turn(&mut self, event: EventId, user: UserId) -> Result<(), Error> {
        let key = self.key();
        let held = self.hold(event, user, key).await?;
        match self.random.random_range(0..100) {
            0..25 => {
                let paid = buy(&self.client, &held, user, key);
                let ask = Ask::Pay { user: user.to_string() };
                self.shared.record.call(event, ask, paid, nothing).await?;
            }
            25..80 => {
                self.shop.release(held.id, user, RequestKey(key.0 ^ 1)).await?;
                if self.random.random_bool(0.7) {
                    self.leave(event, user).await?;
                }
            }
            // The hold expires, and the pass runs out.
            _ => {}
        }
        Ok(())
    }
}
