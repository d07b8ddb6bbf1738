//! Named consumers of the feed: the position of each, and the process that holds its lease.
//!
//! ```text
//!   registered --Lease--> leased --Acknowledge--> leased, further on
//!       ^                   |  ^--Lease by the same holder: renewed, same number
//!       '------Yield--------'  '--Lease by another, after its end: a new number, the old is fenced
//! ```
//!
//! A registered consumer pins the feed: changes that it has not acknowledged are kept, up to a bound (`feed.rs`). The
//! code handles these failures:
//! - A slow holder acknowledges after another has taken over: each lease has a unique number in the shard, and only the
//!   latest is accepted.
//! - A holder acknowledges after its lease expired, and nobody took over: the acknowledgement is accepted.
//! - A clock is ahead: a lease is given to another only twice the clock bound after its end, so that it
//!   has ended in real time too (P5 has the same rule for holds).
//! - A command arrives twice: every command is idempotent, except that a repeated renewal extends the lease.
//! - A copy of a registration arrives after the removal, or the reverse: from cluster version 3 its key is recognised.
//! - A consumer is unregistered and registered anew: numbers of leases are never used again.
//!
//! Leases and acknowledgements add no changes to the feed: otherwise a consumer's own progress would give it more to
//! read.
//!
//! Invariants:
//! - A position never goes back, and is never after the shard's revision.
//! - No two leases of a shard have the same number.

use std::collections::{BTreeMap, VecDeque};

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::RequestKey;
use rowlock_proto::shard::hash64;
use rowlock_types::consumers::Lease;
use rowlock_types::{
    Answer, ChangeKind, ConsumerChange, ConsumerCommand, ConsumerView, Refusal, Reply,
};

use crate::clock::Clock;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::{fingerprint, refuse, require};

/// Limit of consumers of one shard, since each can delay the truncation of the feed.
pub const CONSUMERS_MAX: usize = 64;
/// Most registrations and removals that a shard remembers. Both are rare, and a copy is late by seconds.
const REQUESTS_MAX: usize = 4 * CONSUMERS_MAX;

/// All consumers of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consumers {
    pub by_name: BTreeMap<String, Consumer>,
    /// Number of leases granted so far, which is also the number of the latest lease.
    pub leases: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Consumer {
    /// All changes up to this revision are acknowledged.
    pub position: u64,
    /// When the position last moved, by the replicated clock.
    pub moved_ms: u64,
    pub lease: Option<Lease>,
}

impl Consumers {
    /// Like [`Self::apply`], but skips the registrations and removals whose hashes are in `recent`.
    pub(crate) fn apply_once(
        &mut self,
        outbox: &mut Outbox,
        recent: &mut VecDeque<u64>,
        key: RequestKey,
        command: &ConsumerCommand,
    ) -> Answer {
        let (ConsumerCommand::Register { name, .. } | ConsumerCommand::Unregister { name }) =
            command
        else {
            return self.apply(outbox, command);
        };
        let is_removal = matches!(command, ConsumerCommand::Unregister { .. });
        let hashes = [hash64(&key.to_bytes()), hash64(name.as_bytes())];
        let request = fingerprint(is_removal.into(), hashes.into_iter());
        if recent.contains(&request) {
            return if is_removal { Ok(Reply::Done) } else { self.answer(name) };
        }
        let reply = self.apply(outbox, command)?;
        if key != RequestKey(0) {
            recent.push_front(request);
            recent.truncate(REQUESTS_MAX);
            outbox.touch(RecordKey::ConsumerRequests);
        }
        Ok(reply)
    }

    pub(crate) fn apply(&mut self, outbox: &mut Outbox, command: &ConsumerCommand) -> Answer {
        match command {
            ConsumerCommand::Register { name, after } => self.register(outbox, name, *after),
            ConsumerCommand::Lease { name, holder, ttl_ms } => {
                self.lease(outbox, name, holder, *ttl_ms)
            }
            ConsumerCommand::Acknowledge { name, holder, lease, revision } => {
                self.acknowledge(outbox, name, holder, *lease, *revision)
            }
            ConsumerCommand::Yield { name, holder, lease } => {
                if let Ok(consumer) = self.leased_by(name, holder, *lease) {
                    consumer.lease = None;
                    outbox.touch(RecordKey::Consumers);
                }
                Ok(Reply::Done)
            }
            ConsumerCommand::Unregister { name } => {
                if self.by_name.remove(name).is_some() {
                    outbox.touch(RecordKey::Consumers);
                    let change = ConsumerChange::Unregistered { name: name.clone() };
                    outbox.note(ChangeKind::Consumer(change));
                }
                Ok(Reply::Done)
            }
        }
    }

    fn register(&mut self, outbox: &mut Outbox, name: &str, after: Option<u64>) -> Answer {
        if self.by_name.contains_key(name) {
            return self.answer(name);
        }
        let revision = outbox.revision;
        let position = after.unwrap_or(revision);
        if position > revision {
            return Err(position_ahead(revision));
        }
        if self.by_name.len() >= CONSUMERS_MAX {
            let refusal = Refusal::of(ErrorCode::ConsumerLimitReached);
            return Err(Refusal { limit: CONSUMERS_MAX as u64, ..refusal });
        }
        // A consumer that starts from now skips the change that registers it.
        let position = if after.is_none() { position.saturating_add(1) } else { position };
        let consumer = Consumer { position, moved_ms: outbox.clock.now_ms, lease: None };
        self.by_name.insert(name.to_owned(), consumer);
        outbox.touch(RecordKey::Consumers);
        let change = ConsumerChange::Registered { name: name.to_owned(), position };
        outbox.note(ChangeKind::Consumer(change));
        self.answer(name)
    }

    /// Returns the refusal for `holder` if another holder has the consumer's lease at the time of `clock`.
    pub(crate) fn lease_refusal(&self, clock: Clock, name: &str, holder: &str) -> Option<Refusal> {
        let lease = self.by_name.get(name)?.lease.as_ref()?;
        let limit = lease_ends_ms(clock, lease);

        let is_taken = limit > clock.now_ms && lease.holder != holder;
        is_taken.then(|| Refusal { limit, ..Refusal::of(ErrorCode::ConsumerLeased) })
    }

    fn lease(&mut self, outbox: &mut Outbox, name: &str, holder: &str, ttl_ms: u64) -> Answer {
        let now_ms = outbox.clock.now_ms;
        let Some(consumer) = self.by_name.get(name) else {
            return refuse(ErrorCode::ConsumerNotFound);
        };
        if let Some(refusal) = self.lease_refusal(outbox.clock, name, holder) {
            return Err(refusal);
        }

        let until_ms = now_ms.saturating_add(ttl_ms);
        let number = match &consumer.lease {
            Some(lease) if lease_ends_ms(outbox.clock, lease) > now_ms => lease.number,
            Some(_) | None => self.leases.saturating_add(1),
        };
        self.leases = self.leases.max(number);
        if let Some(consumer) = self.by_name.get_mut(name) {
            // A delayed renewal does not shorten a lease that was renewed later.
            let before_ms = match &consumer.lease {
                Some(lease) if lease.number == number => lease.until_ms,
                Some(_) | None => 0,
            };
            let until_ms = until_ms.max(before_ms);
            consumer.lease = Some(Lease { holder: holder.to_owned(), number, until_ms });
        }
        outbox.touch(RecordKey::Consumers);
        self.answer(name)
    }

    fn acknowledge(
        &mut self,
        outbox: &mut Outbox,
        name: &str,
        holder: &str,
        lease: u64,
        revision: u64,
    ) -> Answer {
        let (newest, now_ms) = (outbox.revision, outbox.clock.now_ms);
        let consumer = self.leased_by(name, holder, lease)?;
        if revision > newest {
            return Err(position_ahead(newest));
        }
        if revision > consumer.position {
            consumer.position = revision;
            consumer.moved_ms = now_ms;
            outbox.touch(RecordKey::Consumers);
        }
        self.answer(name)
    }

    /// Returns the consumer if `holder` and `number` match its latest lease. An expired lease is accepted too, as long
    /// as no other holder has taken over.
    fn leased_by(
        &mut self,
        name: &str,
        holder: &str,
        number: u64,
    ) -> Result<&mut Consumer, Refusal> {
        let consumer = self.by_name.get_mut(name);
        let consumer = consumer.ok_or_else(|| Refusal::of(ErrorCode::ConsumerNotFound))?;
        let lease = consumer.lease.as_ref().ok_or(Refusal::of(ErrorCode::ConsumerFenced))?;
        require(lease.number == number && lease.holder == holder, ErrorCode::ConsumerFenced)?;
        Ok(consumer)
    }

    fn answer(&self, name: &str) -> Answer {
        let view = self.by_name.get(name).map(|consumer| view(name, consumer));
        let view = view.ok_or_else(|| Refusal::of(ErrorCode::ConsumerNotFound))?;
        Ok(Reply::Consumer(Box::new(view)))
    }

    /// Every consumer, by name.
    pub(crate) fn views(&self) -> Vec<ConsumerView> {
        let all = self.by_name.iter();
        all.map(|(name, consumer)| view(name, consumer)).collect()
    }

    /// Returns each consumer's position.
    pub(crate) fn positions(&self) -> Vec<u64> {
        self.by_name.values().map(|consumer| consumer.position).collect()
    }

    pub(crate) fn audit(&self, revision: u64, found: &mut Vec<String>) {
        for (name, consumer) in &self.by_name {
            if consumer.position > revision {
                found.push(format!("consumer {name} is ahead of the shard's revision"));
            }
            if consumer.lease.as_ref().is_some_and(|it| it.number > self.leases) {
                found.push(format!("consumer {name} has a lease that was never granted"));
            }
        }
        let leases = self.by_name.values().filter_map(|it| it.lease.as_ref());
        let mut numbers: Vec<u64> = leases.map(|lease| lease.number).collect();
        numbers.sort_unstable();
        if numbers.windows(2).any(|pair| pair.first() == pair.last()) {
            found.push("two consumer leases have the same number".to_owned());
        }
    }
}

fn position_ahead(revision: u64) -> Refusal {
    Refusal { limit: revision, ..Refusal::of(ErrorCode::ConsumerPositionAhead) }
}

fn view(name: &str, consumer: &Consumer) -> ConsumerView {
    let Consumer { position, moved_ms, lease } = consumer.clone();
    ConsumerView { name: name.to_owned(), position, moved_ms, lease }
}

/// Returns the time from which another holder may have the lease.
fn lease_ends_ms(clock: Clock, lease: &Lease) -> u64 {
    clock.due_at(lease.until_ms)
}
