//! The journal of requests: a request with several commands has one effect, however often and late it arrives (P4).
//!
//! Each arrival is an *attempt*, and sends its commands as *steps*. A step is recorded in its own slot, in the same
//! `apply` as its effect. Before an attempt reports success, it *finishes* the request with an outcome, which no rule
//! reads. That slot then takes no further step.
//!
//! The code handles these failures:
//! - An attempt ends between two steps: the next one skips those that are recorded, and applies the rest.
//! - The change is undone, and a step arrives again: it is skipped, and its reply shows the current state.
//! - That step was computed from the later state, and differs: it is recognised by its key and target.
//! - A slow attempt has a step that the finished one did not need: it is refused as `request-finished`.
//! - A step is refused: nothing is recorded, and a repeat is evaluated again.
//! - A failed attempt releases a name that it has claimed: under another key, the claim is applied again.
//! - A provider has moved money for a finished request: the commands that record this always run.
//! - Two attempts finish: the first outcome stays.
//! - A replica restarts or evicts, or the cluster is restored or divided: entries are records of their slot.
//! - Requests accumulate: each new one deletes some that are older than a day. If the shard still has
//!   [`JOURNAL_REQUESTS_MAX`], the fullest slot loses its oldest, so a crowd at one event costs others nothing.
//!
//! Invariants: each entry has one item in both indexes, and at most [`STEPS_MAX`] steps.

use std::collections::{BTreeMap, BTreeSet};

use bincode::{Decode, Encode};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey};
use rowlock_proto::shard::{Slot, hash64};
use rowlock_types::attributes::Holder;
use rowlock_types::money::season_records::SeasonCommand;
use rowlock_types::requests::{RequestId, RequestProgress, StepOrigin};
use rowlock_types::waiting_room::QueueReply;
use rowlock_types::{Answer, Command, CommandKind, MoneyCommand, Refusal, Reply, Subject};

use super::State;
use super::events::Handle;
use crate::cached::{Cached, Weigh, allocation};
use crate::codec::{encode_batch, encode_value};
use crate::events::retention::KEPT_MS;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::{check_seller, fingerprint, refuse};

/// Most requests that a shard remembers. Each takes about 100 bytes of memory; its entry stays on disk.
pub const JOURNAL_REQUESTS_MAX: usize = 100_000;
/// Most steps of one request in one slot. Further ones are applied without a record.
const STEPS_MAX: usize = 1_000;
/// Most old requests that a new one deletes.
const DELETED_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct Journal {
    pub entries: Cached<RequestId, Entry>,
    /// All entries by their start, which lets them be deleted unread.
    pub by_age: BTreeSet<(u64, RequestId)>,
    by_slot: BTreeMap<Slot, BTreeSet<(u64, RequestId)>>,
}

#[derive(Clone, Debug, Default, Encode, Decode)]
pub(super) struct Entry {
    started_ms: u64,
    steps: Vec<(Step, Replay)>,
    /// Empty until the request is finished.
    outcome: Vec<u8>,
}

impl Weigh for Entry {
    fn heap_bytes(&self) -> usize {
        allocation(size_of_val(self.steps.as_slice())) + allocation(self.outcome.len())
    }
}

#[derive(Clone, Copy, Debug, Encode, Decode)]
struct Step {
    attempt: u64,
    key: RequestKey,
    /// Hash of the command's type and of what it changes.
    target: u64,
    /// Hash of the command without its key.
    content: u64,
    index: u64,
}

impl Step {
    fn repeats(&self, earlier: &Self) -> bool {
        let same_key = (self.key, self.target) == (earlier.key, earlier.target);
        let same_content = self.content == earlier.content;
        // One attempt may use a key or a command twice on purpose.
        if self.attempt == earlier.attempt {
            same_key && same_content
        } else {
            same_key || same_content
        }
    }
}

/// The way to answer a repeated step. The order of the variants is the stored format.
#[derive(Clone, Copy, Debug, Encode, Decode)]
enum Replay {
    Done,
    Booking(BookingId),
    Refund(BookingId, u32),
    Position,
    Waiter(u32),
    /// The rule runs again, since it recognises its own repeats.
    ByRule,
}

impl Replay {
    fn of(kind: &CommandKind, reply: &Reply) -> Self {
        match reply {
            Reply::Done => Self::Done,
            Reply::Booking(view) if matches!(kind.subject(), Some(Subject::Booking(_))) => {
                Self::Booking(view.booking)
            }
            Reply::Refund { booking, refund } => Self::Refund(booking.booking, *refund),
            Reply::Queue(QueueReply::Place(_)) => Self::Position,
            Reply::Waiter(view) => Self::Waiter(view.entry),
            Reply::Booking(_)
            | Reply::PaymentBegun { .. }
            | Reply::RefundDue(_)
            | Reply::Expired { .. }
            | Reply::Queue(QueueReply::Stepped { .. })
            | Reply::Tended { .. }
            | Reply::Scans(_)
            | Reply::Imported(_)
            | Reply::Consumer(_)
            | Reply::Session { .. } => Self::ByRule,
        }
    }
}

impl Journal {
    fn get(&self, id: RequestId, now_ms: u64) -> Option<&Entry> {
        self.entries.get(&id).filter(|entry| !is_expired(entry.started_ms, now_ms))
    }

    pub(super) fn index(&mut self, started_ms: u64, id: RequestId) {
        self.by_age.insert((started_ms, id));
        self.by_slot.entry(id.slot()).or_default().insert((started_ms, id));
    }

    /// Returns an entry for a change, and makes room for it if it is new.
    fn open(&mut self, outbox: &mut Outbox, id: RequestId) -> &mut Entry {
        let now_ms = outbox.clock.now_ms;
        if self.get(id, now_ms).is_none() {
            if let Some(expired) = self.entries.get(&id) {
                self.delete(outbox, (expired.started_ms, id));
            }
            for _ in 0..DELETED_MAX {
                let Some(next) = self.next_to_delete(now_ms) else { break };
                self.delete(outbox, next);
            }

            self.entries.insert(id, Entry { started_ms: now_ms, ..Entry::default() });
            self.index(now_ms, id);
            outbox.touch(RecordKey::JournalAge(now_ms, id));
        }

        outbox.touch(RecordKey::Journal(id));
        self.entries.or_default(id)
    }

    fn next_to_delete(&self, now_ms: u64) -> Option<(u64, RequestId)> {
        let oldest = *self.by_age.first()?;
        if is_expired(oldest.0, now_ms) {
            return Some(oldest);
        }

        if self.by_age.len() < JOURNAL_REQUESTS_MAX {
            return None;
        }
        self.by_slot.values().max_by_key(|requests| requests.len())?.first().copied()
    }

    fn delete(&mut self, outbox: &mut Outbox, (started_ms, id): (u64, RequestId)) {
        self.entries.delete(id);
        self.by_age.remove(&(started_ms, id));
        if let Some(requests) = self.by_slot.get_mut(&id.slot()) {
            requests.remove(&(started_ms, id));
        }
        outbox.touch(RecordKey::Journal(id));
        outbox.touch(RecordKey::JournalAge(started_ms, id));
    }
}

const fn is_expired(started_ms: u64, now_ms: u64) -> bool {
    started_ms.saturating_add(KEPT_MS) < now_ms
}

impl State {
    /// Returns what this slot remembers of a request, or `None` if the shard has no journal yet.
    pub fn request_progress(&self, id: RequestId) -> Option<RequestProgress> {
        let progress = |entry: &Entry| RequestProgress {
            applied: entry.steps.iter().map(|(step, _)| step.key).collect(),
            outcome: entry.outcome.clone(),
        };
        let entry = self.journal.get(id, self.clock_ms());
        self.outbox.rules().has_request_journal().then(|| entry.map(progress).unwrap_or_default())
    }

    pub(super) fn finish_request(
        &mut self,
        command: &Command,
        id: RequestId,
        outcome: &[u8],
    ) -> Answer {
        check_seller(command.principal)?;

        let entry = self.journal.open(&mut self.outbox, id);
        if entry.outcome.is_empty() {
            entry.outcome = outcome.to_vec();
        }
        Ok(Reply::Done)
    }

    pub(super) fn apply_step(
        &mut self,
        found: Option<Handle>,
        &Command { principal, by, key, .. }: &Command,
        origin: StepOrigin,
        kind: &CommandKind,
    ) -> Answer {
        // The hash leaves out the key, so that a later attempt's step is recognised under another key too.
        let mut command = Command { principal, by, key: RequestKey(0), kind: kind.clone() };
        let content = hash64(&encode_batch(0, std::iter::once(&command)));
        command.key = key;

        if always_runs(kind) {
            return self.run_step(found, &command);
        }

        let attempt = origin.attempt;
        let index = self.outbox.index;
        let step = Step { attempt, key, target: target(kind), content, index };
        let entry = self.journal.get(origin.request, self.clock_ms());
        if !origin.is_replay && entry.is_some_and(|entry| !entry.outcome.is_empty()) {
            return refuse(ErrorCode::RequestFinished);
        }

        let earlier =
            entry.and_then(|entry| entry.steps.iter().find(|recorded| step.repeats(&recorded.0)));
        let is_claim = matches!(
            kind,
            CommandKind::SetAttributes { holder: Holder::Name(_), .. }
                | CommandKind::Season(SeasonCommand::Put { .. })
        );
        if let Some((earlier, replay)) = earlier.copied()
            && (earlier.key == key || origin.is_replay || !is_claim)
            && (earlier.key == key || !matches!(replay, Replay::ByRule))
        {
            self.outbox.first_index = earlier.index;
            return self.replay(found, &command, replay);
        }

        // A replay may only repeat recorded steps.
        if origin.is_replay {
            return refuse(ErrorCode::RequestFinished);
        }

        // The record depends on the reply, so followers must build it too.
        self.outbox.wants_answer = true;
        let reply = self.run_step(found, &command)?;
        let steps = &mut self.journal.open(&mut self.outbox, origin.request).steps;
        if steps.len() < STEPS_MAX {
            steps.push((step, Replay::of(kind, &reply)));
        }
        Ok(reply)
    }

    fn run_step(&mut self, found: Option<Handle>, command: &Command) -> Answer {
        self.intercept(found, command)
            .unwrap_or_else(|| self.dispatch_and_store_key(found, command))
    }

    fn replay(&mut self, found: Option<Handle>, command: &Command, replay: Replay) -> Answer {
        let booking = |id| {
            self.booking(id).map(Box::new).ok_or_else(|| Refusal::of(ErrorCode::BookingNotFound))
        };

        match replay {
            Replay::Done => Ok(Reply::Done),
            Replay::Booking(id) => booking(id).map(Reply::Booking),
            Replay::Refund(id, refund) => Ok(Reply::Refund { booking: booking(id)?, refund }),
            Replay::Position => self.event_context(found)?.position_answer(command.principal),
            Replay::Waiter(entry) => self.event_context(found)?.waiter_answer(entry),
            Replay::ByRule => self.run_step(found, command),
        }
    }
}

/// True for commands that record what has happened elsewhere, or store content under its hash. Anybody may send them
/// at any time.
const fn always_runs(kind: &CommandKind) -> bool {
    matches!(
        kind,
        CommandKind::AttachIntent { .. }
            | CommandKind::ConfirmPayment { .. }
            | CommandKind::FailPayment { .. }
            | CommandKind::SettleRefund { .. }
            | CommandKind::Money(
                MoneyCommand::CommitAuthorized { .. } | MoneyCommand::ReportRefund { .. }
            )
            | CommandKind::PutSeatMapPart { .. }
    )
}

/// Returns a hash that distinguishes the commands which a request sends under one key.
fn target(kind: &CommandKind) -> u64 {
    let subject = match kind.subject() {
        Some(Subject::Event(id) | Subject::EventAlone(id)) => hash64(&id.to_bytes()),
        Some(Subject::Booking(locator)) => {
            (u64::from(locator.event_no()) << 32) | u64::from(locator.seq())
        }
        None => 0,
    };
    let part = if let CommandKind::TransferTicket { place, .. } = kind {
        u64::from(*place)
    } else if let CommandKind::SetAttributes { holder, .. } = kind {
        hash64(&encode_value(holder))
    } else if let CommandKind::Season(SeasonCommand::Put { season, .. }) = kind {
        hash64(&season.to_be_bytes())
    } else {
        0
    };
    fingerprint(0, [kind.code().0.into(), subject, part].into_iter())
}
