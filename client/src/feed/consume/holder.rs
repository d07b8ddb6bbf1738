//! Makes the calls of one process for one lease: takes, renews and gives back the lease, and acknowledges changes.

use std::fmt::{self, Display};
use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use rowlock_proto::{ErrorCode, ShardId};
use tokio::time::Instant;

use super::turn::{Pace, Step, Turn};
use super::waiting::POLLS_PER_LEASE;
use super::{Consumer, Preference};
use crate::fault_log::{Fault, FaultLog};
use crate::model::error::Error;
use crate::transport::client::Client;

const ACKNOWLEDGE_EVERY: Duration = Duration::from_millis(500);
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// All commands count as one fault. A process that fails to acknowledge may next succeed in taking the lease again.
const WRITING: Fault =
    Fault::warning("updating a consumer's lease failed", "updating a consumer's lease works again");
/// Reads are a fault of their own, since a sealed cluster answers them and refuses the commands between them.
const READING: Fault =
    Fault::warning("reading a consumer's lease failed", "reading a consumer's lease works again");

/// Carries out the steps that its [`Turn`] decides.
pub(super) struct LeaseHolder<'a> {
    pub(super) client: Client,
    pub(super) shard: ShardId,
    pub(super) consumer: &'a Consumer,
    /// Revision after which the consumer begins, if it has to be registered.
    begin: Option<u64>,
    preference: Option<&'a dyn Preference>,
    pub(super) turn: Turn,
    /// The last failure, if it won't pass.
    pub(super) permanent: Option<Error>,
    faults: FaultLog,
    /// The end of the lease, as it was last read.
    seen_until_ms: Option<u64>,
}

impl<'a> LeaseHolder<'a> {
    pub(super) fn new(
        client: &Client,
        shard: ShardId,
        consumer: &'a Consumer,
        begin: Option<u64>,
        preference: Option<&'a dyn Preference>,
    ) -> Self {
        let pace = Pace {
            lease: consumer.lease,
            acknowledge_every: ACKNOWLEDGE_EVERY,
            pause_min: PAUSE_MIN,
            pause_max: PAUSE_MAX,
        };
        let turn = Turn::new(pace, Instant::now());

        // A call that takes longer than this could cost the lease that it should renew.
        let client = client.with_call_timeout(consumer.lease / 4);
        Self {
            client,
            shard,
            consumer,
            begin,
            preference,
            turn,
            permanent: None,
            faults: FaultLog::default(),
            seen_until_ms: None,
        }
    }

    /// Returns the next step while no work is under way. Only then may the lease be handed over.
    pub(super) fn next_step(&mut self) -> Step {
        let now = Instant::now();
        let Some(preference) = self.preference else { return self.turn.next(now) };

        self.turn.set_rank(preference.rank());
        let mut step = self.turn.next(now);
        if preference.is_awaited() {
            step = self.turn.hand_over(step, now);
        }
        preference.report(self.turn.status());

        // A preference does not signal its changes, so it is asked again soon.
        let again = now + self.poll_interval();
        match step {
            Step::Wait(until) => Step::Wait(until.min(again)),
            Step::Work(until) => Step::Work(until.min(again)),
            Step::Lease | Step::ReadLease | Step::Acknowledge(_) | Step::Yield => step,
        }
    }

    fn poll_interval(&self) -> Duration {
        self.consumer.lease / POLLS_PER_LEASE
    }

    /// Carries out any step but the work itself.
    pub(super) async fn step(&mut self, step: Step) {
        match step {
            Step::Wait(until) | Step::Work(until) => tokio::time::sleep_until(until).await,
            Step::Lease => Box::pin(self.lease()).await,
            Step::ReadLease => Box::pin(self.read_lease()).await,
            Step::Acknowledge(revision) => Box::pin(self.acknowledge(revision)).await,
            Step::Yield => Box::pin(self.give_back()).await,
        }
    }

    /// Runs `work` and keeps the lease alive meanwhile; `None` once the lease is lost.
    pub(super) async fn alongside<T>(&mut self, work: impl Future<Output = T> + Send) -> Option<T> {
        let lease = self.turn.lease();
        let mut work = pin!(work);
        loop {
            let step = self.turn.next(Instant::now());
            if self.turn.lease() != lease {
                return None;
            }
            // Both at once: a cluster that is slow to answer must not stop the work.
            tokio::select! {
                biased;
                done = &mut work => return Some(done),
                () = self.step(step) => {}
            }
        }
    }

    /// Returns a client whose calls end with the lease at the latest, since the work has to stop then.
    fn client_within_lease(&self) -> Client {
        let usual = self.consumer.lease / 4;
        let left = self.turn.ends().map(|end| end.saturating_duration_since(Instant::now()));
        self.client.with_call_timeout(left.map_or(usual, |left| left.min(usual)))
    }

    async fn lease(&mut self) {
        let (asked, before) = (Instant::now(), self.turn.lease());
        let Consumer { name, holder, lease } = self.consumer;
        let client = self.client_within_lease();
        match client.lease_consumer(self.shard, name, holder, *lease).await {
            Ok(granted) => {
                self.log_success(WRITING);
                // A holder no longer reads the lease, so no read would end that fault.
                self.log_success(READING);

                let number = granted.value.lease.map_or(0, |lease| lease.number);
                let after = granted.value.position;
                self.turn.leased(asked, number, after);
                if let Some(preference) = self.preference {
                    let choose = |due, interval| preference.renewal_time(due, interval);
                    self.turn.advance_renewal(asked, choose);
                }

                if before != Some(number) {
                    tracing::info!(
                        shard = self.shard.0,
                        consumer = name,
                        after,
                        "started following a feed"
                    );
                }
            }
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::ConsumerNotFound => {
                self.register().await;
            }
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::ConsumerLeased => {
                self.log_success(WRITING);
                self.turn.lost(Instant::now());
            }
            Err(error) => self.command_failed(error),
        }
    }

    /// Registers the consumer. If changes are gone by then, the state is read anew.
    async fn register(&mut self) {
        let (client, consumer) = (self.client_within_lease(), self.consumer);
        match client.register_consumer(self.shard, &consumer.name, self.begin).await {
            Ok(_) => self.log_success(WRITING),
            Err(error) => self.command_failed(error),
        }
    }

    /// Reads the lease from any replica, which spares the leader.
    async fn read_lease(&mut self) {
        let Consumer { name, holder, .. } = self.consumer;
        let replicas = self.client.from_replicas(self.poll_interval());
        let consumers = match replicas.consumers(self.shard).await {
            Ok(found) => found.value,
            Err(error) => {
                self.log_failure(READING, &error);
                return self.turn.waiting().unread(Instant::now());
            }
        };

        self.log_success(READING);

        let consumer = consumers.iter().find(|it| it.name == *name);
        let lease = consumer.and_then(|it| it.lease.as_ref());
        self.turn.waiting().read(lease, holder, Instant::now());

        // This process sends no command while another one renews the lease, so only that renewal can end the fault.
        let until_ms = lease.map(|lease| lease.until_ms);
        let earlier_ms = std::mem::replace(&mut self.seen_until_ms, until_ms);
        if earlier_ms.is_some() && until_ms > earlier_ms {
            self.log_success(WRITING);
        }

        // The shard keeps no changes for a consumer until it is registered, so that can't wait for the preferred process.
        if consumer.is_none() {
            self.register().await;
        }
    }

    async fn acknowledge(&mut self, revision: u64) {
        let Some(lease) = self.turn.lease() else { return };
        let Consumer { name, holder, .. } = self.consumer;
        let client = self.client_within_lease();
        match client.acknowledge(self.shard, name, holder, lease, revision).await {
            Ok(_) => {
                self.log_success(WRITING);
                self.turn.acknowledged(revision, Instant::now());
            }
            Err(Error::Refused(refusal)) => {
                let (shard, code) = (self.shard.0, refusal.code.as_str());
                tracing::info!(shard, consumer = name, code, "stopped following a feed");
                self.turn.lost(Instant::now());
            }
            Err(error) => self.command_failed(error),
        }
    }

    async fn give_back(&mut self) {
        let Some(lease) = self.turn.lease() else { return };
        let Consumer { name, holder, .. } = self.consumer;
        match self.client.yield_consumer(self.shard, name, holder, lease).await {
            Ok(_) => tracing::info!(shard = self.shard.0, consumer = name, "released a lease"),
            Err(error) => self.log_failure(WRITING, &error),
        }

        // Even a call that failed may have ended the lease.
        self.turn.lost(Instant::now());
    }

    /// Acknowledges what was handled and gives the lease back, so that another process need not wait.
    pub(super) async fn leave(&mut self) {
        if let Some(done) = self.turn.done() {
            self.step(Step::Acknowledge(done)).await;
        }
        self.step(Step::Yield).await;
    }

    fn command_failed(&mut self, error: Error) {
        self.log_failure(WRITING, &error);
        // A renewal from before this failure does not show that the fault is over.
        self.seen_until_ms = None;

        self.turn.unanswered(Instant::now());
        let is_refused = error.code().is_some_and(|code| code != ErrorCode::Overloaded);
        self.permanent = (is_refused || error.is_permanent()).then_some(error);
    }

    pub(super) fn log_failure(&self, fault: Fault, error: &dyn Display) {
        self.faults.failed(fault, self.subject(), error);
    }

    pub(super) fn log_success(&self, fault: Fault) {
        self.faults.succeeded(fault, self.subject());
    }

    fn subject(&self) -> impl Display {
        fmt::from_fn(|f| write!(f, "{} in shard {}", self.consumer.name, self.shard.0))
    }
}
