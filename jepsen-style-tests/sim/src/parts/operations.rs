//! Stored operations whose runners die, pause and compete.
//!
//! Two requests want one subject. Each operation decides on a seat, and blocks it on three dates, which are mostly in different
//! shards. Every runner would decide differently, so a second decision would leave a second seat blocked.
//!
//! The script demands:
//! - No operation begins before its shard has finalised the version that stores it.
//! - The subject never has two open operations.
//! - Of all writes that follow the same one, only one is acknowledged.
//! - No operation is lost, and none falls behind a step that was acknowledged.
//! - In the end, each date has the decided seats blocked, and no others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::join;
use rowlock_client::operations::{
    self, LEASE_MS, Lease, Operation, OperationFilter, OperationId, is_fenced,
};
use rowlock_client::{Client, Error};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{EventId, RequestKey, ShardId};
use tokio::time::{Instant, sleep};

use super::Part;
use super::people::People;
use super::script::{self, Runner, STAFF, Script, Stop, ask, expect};

const KIND: &str = "block-on-all-dates";
const DATES: u8 = 3;
/// Each request chooses among seats of its own.
const SEATS_PER_REQUEST: u8 = 5;
const PAUSE_MS_MAX: u64 = 400;
/// Limit of the attempts to begin or to finish one operation. After that the script counts as undecided.
const ATTEMPTS_MAX: usize = 200;

pub(super) fn open(people: People) -> RunningWorkload {
    let competing: Script = |runner, client| Box::pin(compete(runner, client));
    script::start(people, Part::Operations, 0x6c65_6173_6500_0000, &[competing, competing])
}

async fn compete(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let mut dates = Vec::new();
    for _ in 0..DATES {
        dates.push(runner.event(client).await?);
    }
    let run = Run { runner, client, dates, began: Instant::now(), acknowledged: Mutex::default() };

    let (first, second) = Box::pin(join(run.request(0), run.request(1))).await;
    let seats = vec![first?, second?];

    expect("open operations at the end", run.open_operation().await?, None)?;
    for &date in &run.dates {
        let blocked = ask(|| client.blocked(date)).await?.value.seats;
        let found: BTreeSet<u32> = blocked.into_iter().flat_map(|group| group.seats).collect();
        expect("blocked seats", Vec::from_iter(found), seats.clone())?;
    }
    Ok(())
}

/// An operation's stored goal.
#[derive(Clone, Copy)]
struct Goal {
    first_seat: u8,
    /// A late copy of its beginning could revive a refused operation, so only a request's first one may be refused.
    may_refuse: bool,
}

impl Goal {
    fn encode(self) -> Vec<u8> {
        vec![self.first_seat, self.may_refuse.into()]
    }

    fn of(operation: &Operation) -> Self {
        Self { first_seat: operation.goal[0], may_refuse: operation.goal[1] != 0 }
    }
}

/// Returns a number that grows with each recorded step.
fn progress(operation: &Operation) -> u32 {
    let standing = &operation.standing;
    if standing.is_finished {
        u32::MAX
    } else {
        u32::from(!standing.state.is_empty()) + standing.done
    }
}

/// The writes that the cluster has acknowledged to any runner.
#[derive(Default)]
struct Acknowledged {
    /// The tokens that a write has replaced.
    replaced_tokens: BTreeSet<u64>,
    /// The furthest [`progress`] of each operation, by its nonce.
    progress: BTreeMap<u128, u32>,
}

/// One run of the script.
struct Run<'a> {
    runner: &'a Runner,
    client: &'a Client,
    /// The first one is the subject.
    dates: Vec<EventId>,
    began: Instant,
    acknowledged: Mutex<Acknowledged>,
}

impl Run<'_> {
    fn is_one_in(&self, count: u128) -> bool {
        self.runner.id().is_multiple_of(count)
    }

    fn draw_below(&self, limit: u64) -> u64 {
        u64::try_from(self.runner.id() % u128::from(limit)).expect("it is below the limit")
    }

    async fn pause(&self, ms_max: u64) {
        sleep(Duration::from_millis(self.draw_below(ms_max))).await;
    }

    fn new_holder(&self) -> operations::Runner {
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).expect("a run is short");
        operations::Runner { holder: 1 + self.draw_below(u64::MAX), now_ms }
    }

    fn shard(&self) -> ShardId {
        self.client.shard_of(self.dates[0].slot())
    }

    /// Begins operations under one key until one is not refused. Returns the seat that it has decided on.
    async fn request(&self, number: u8) -> Result<u32, Stop> {
        let (subject, key) = (self.dates[0], RequestKey(self.runner.id()));
        let mut goal = Goal { first_seat: number * SEATS_PER_REQUEST, may_refuse: true };
        loop {
            let draft =
                operations::draft((subject.slot(), subject.0), key, STAFF, KIND, goal.encode());
            let lease = Box::pin(self.begin(&draft)).await?;

            let (own, other) = Box::pin(join(self.attend(lease), self.finish(draft.id))).await;
            own?;
            let standing = other?.standing;
            if !standing.is_refused {
                return Ok(standing.state[0].into());
            }

            expect("refusal of an operation that can't refuse", goal.may_refuse, true)?;
            goal.may_refuse = false;
        }
    }

    /// Stores an operation. If another one has the subject, it finishes that first, as a server does.
    async fn begin(&self, draft: &Operation) -> Result<Lease, Stop> {
        for _ in 0..ATTEMPTS_MAX {
            match ask(|| Lease::begin(self.client, draft.clone(), self.new_holder())).await {
                Ok(lease) => {
                    let version = ask(|| self.client.cluster_version(self.shard())).await?;
                    expect("finalised before an operation", version >= ClusterVersion::V5, true)?;
                    return Ok(lease);
                }
                Err(error) if is_fenced(&error) => {}
                Err(error) => return Err(error.into()),
            }

            if let Some(other) = self.open_operation().await? {
                Box::pin(self.finish(other)).await?;
            }
        }
        Err(Stop::Unanswered)
    }

    async fn open_operation(&self) -> Result<Option<OperationId>, Stop> {
        let filter =
            OperationFilter { subject: Some(self.dates[0].0), ..OperationFilter::default() };
        let open = ask(|| self.client.operations(self.shard(), &filter)).await?;

        expect("open operations of one subject", open.len().min(1), open.len())?;
        Ok(open.first().map(|operation| operation.id))
    }

    async fn read(&self, id: OperationId) -> Result<Operation, Stop> {
        let acknowledged = lock(&self.acknowledged).progress.clone();
        let found = ask(|| self.client.operation(id)).await?.value;
        expect("the operation is stored", found.is_some(), true)?;
        let found = found.expect("this was just checked");

        let least = acknowledged.get(&found.nonce).copied().unwrap_or(0);
        expect("progress of the operation", progress(&found), progress(&found).max(least))?;
        Ok(found)
    }

    /// Watches an operation until its end. It takes over if nobody writes it, and sometimes although somebody does.
    async fn finish(&self, id: OperationId) -> Result<Operation, Stop> {
        let mut last_token = None;
        for _ in 0..ATTEMPTS_MAX {
            let found = self.read(id).await?;
            if !found.is_open() {
                return Ok(found);
            }

            let token = found.standing.token;
            if last_token.replace(token) == Some(token) || self.is_one_in(4) {
                match Lease::take(self.client, found, self.new_holder()).await {
                    Ok(lease) => {
                        self.note_write(token, &lease)?;
                        Box::pin(self.attend(lease)).await?;
                    }
                    Err(error) => require_lost_lease(error)?,
                }
            }
            self.pause(PAUSE_MS_MAX).await;
        }
        Err(Stop::Unanswered)
    }

    /// Takes steps until the operation ends, another runner has it, or this one dies.
    async fn attend(&self, mut lease: Lease) -> Result<(), Stop> {
        while lease.operation().is_open() && !self.is_one_in(6) {
            // A pause comes after the runner has read the state, so its commands may be outdated when it sends them.
            if self.is_one_in(40) {
                lease.keep_during(self.pause(LEASE_MS / 2)).await;
            } else if self.is_one_in(4) {
                self.pause(2 * PAUSE_MS_MAX).await;
            }

            let token = lease.operation().standing.token;
            match Box::pin(self.take_step(&mut lease)).await? {
                Ok(()) => self.note_write(token, &lease)?,
                Err(error) => return require_lost_lease(error),
            }
        }
        Ok(())
    }

    /// Takes the next step, and returns the result of recording it.
    async fn take_step(&self, lease: &mut Lease) -> Result<Result<(), Error>, Stop> {
        let operation = lease.operation();
        let (goal, nonce, done) = (Goal::of(operation), operation.nonce, operation.standing.done);
        let total = DATES.into();

        let Some(seat) = operation.standing.state.first().copied() else {
            if goal.may_refuse && self.is_one_in(3) {
                return Ok(lease.refuse(Vec::new(), rowlock_proto::ErrorCode::SeatTaken).await);
            }
            let offset =
                u8::try_from(self.draw_below(SEATS_PER_REQUEST.into())).expect("few seats");
            return Ok(lease.save(vec![goal.first_seat + offset], 0, total).await);
        };
        let Some(&date) = self.dates.get(done as usize) else {
            return Ok(lease.finish(vec![seat]).await);
        };

        // All runners share the key, so a paused one repeats the command, and does not send a new one.
        let (seats, key) = ([seat.into()], RequestKey(nonce ^ u128::from(done)));
        ask(|| self.client.block_seats(date, &seats, KIND, STAFF, key)).await?;
        Ok(lease.save(vec![seat], done + 1, total).await)
    }

    fn note_write(&self, replaced_token: u64, lease: &Lease) -> Result<(), Stop> {
        let operation = lease.operation();
        let mut acknowledged = lock(&self.acknowledged);

        let furthest = acknowledged.progress.entry(operation.nonce).or_default();
        *furthest = progress(operation).max(*furthest);
        expect(
            "only write after a token",
            acknowledged.replaced_tokens.insert(replaced_token),
            true,
        )
    }
}

/// A write may find another runner's token, or get no answer. Any other refusal is a finding.
fn require_lost_lease(error: Error) -> Result<(), Stop> {
    if is_fenced(&error) || !matches!(error, Error::Refused(_)) {
        Ok(())
    } else {
        Err(error.into())
    }
}
