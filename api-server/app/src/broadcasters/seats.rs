//! The live seat map of one event: read when the event has changed, and sent to all viewers.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api_base::time;
use rowlock_client::Client;
use rowlock_client::types::EventId;
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};

use super::message::{Encoding, Message, Snapshot};

/// Shortest time between two reads of the seats.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(200);
/// Limit of that time in a large fleet.
const READ_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// Seats of one event that all servers together read in a millisecond. A seat is one byte, so this is 50 MB a second.
const SEATS_PER_MS: u64 = 50_000;
/// Number of changes that are remembered for viewers who reconnect.
pub const HISTORY_MAX: usize = 256;

/// Returns the shortest time between two reads of a hall. Every server may have viewers of it, so the time grows with
/// the fleet once the hall is large enough to burden the nodes.
pub fn read_interval(seats: usize, servers: u32) -> Duration {
    let fleet_seats = (seats as u64).saturating_mul(servers.into());
    Duration::from_millis(fleet_seats / SEATS_PER_MS).clamp(READ_INTERVAL_MIN, READ_INTERVAL_MAX)
}

#[derive(Debug)]
pub struct SeatBroadcaster {
    pub event: EventId,
    /// Revision of the event's last change that the feed has reported.
    changed_revision: AtomicU64,
    /// True if the seats must be read again, whatever the feed has reported.
    is_dirty: AtomicBool,
    /// Notified when one of those two changes.
    changed: Notify,
    state: watch::Sender<Option<Arc<State>>>,
}

/// The seats as the broadcaster last read them, and their recent changes.
#[derive(Debug)]
pub struct State {
    /// The first revision at which the seats were in this state.
    pub revision: u64,
    /// The last revision at which the seats were known to be in this state.
    pub read_revision: u64,
    /// Number of changes published so far. A revision can't serve as this counter, because the event's status also
    /// changes over time without a new revision.
    count: u64,
    snapshot: Snapshot,
    /// One for each encoding.
    full_messages: [OnceLock<Message>; 2],
    /// Recent changes, oldest first, each with the revision that it applies to.
    pub changes: VecDeque<(u64, Message)>,
}

impl State {
    fn full_message(&self, encoding: Encoding) -> Message {
        let message = self.full_messages[encoding as usize].get_or_init(|| Message {
            revision: self.revision,
            kind: "state",
            text: self.snapshot.full_state(self.revision, encoding).to_string().into(),
        });
        message.clone()
    }

    /// Returns the messages that update a viewer from revision `seen` to this state.
    pub fn messages_since_revision(&self, seen: Option<u64>, encoding: Encoding) -> Vec<Message> {
        // Resume only from a revision that this broadcaster has published. A viewer at any other revision may have
        // seen a seat change that was undone since, and so needs the full state.
        let from = seen.and_then(|seen| self.changes.iter().position(|(from, _)| *from == seen));
        match from {
            Some(from) => self.changes.iter().skip(from).map(|(_, it)| it.clone()).collect(),
            None if seen == Some(self.revision) => Vec::new(),
            None => vec![self.full_message(encoding)],
        }
    }

    /// Returns the messages for a viewer who has received the first `count` changes.
    pub fn messages_after_count(&self, count: u64, encoding: Encoding) -> Vec<Message> {
        let new = usize::try_from(self.count.saturating_sub(count)).unwrap_or(usize::MAX);
        match self.changes.len().checked_sub(new) {
            Some(old) => self.changes.iter().skip(old).map(|(_, it)| it.clone()).collect(),
            None => vec![self.full_message(encoding)],
        }
    }

    /// Returns the state to show after the seats were read again.
    pub fn advance(before: Option<&Self>, snapshot: Snapshot, read: u64) -> Self {
        // After a change of the plan or the prices, every viewer gets the full state, which has their hashes.
        let comparable = before
            .filter(|it| it.snapshot.map == snapshot.map && it.snapshot.prices == snapshot.prices);
        let Some(before) = comparable else {
            let (full_messages, changes) = (Default::default(), VecDeque::new());
            return Self {
                revision: read,
                read_revision: read,
                count: before.map_or(0, |it| it.count + 1),
                snapshot,
                full_messages,
                changes,
            };
        };
        let mut changes = before.changes.clone();
        match snapshot.diff_since(&before.snapshot, read) {
            None => {
                let (revision, count) = (before.revision, before.count);
                Self {
                    revision,
                    read_revision: read,
                    count,
                    snapshot,
                    full_messages: before.full_messages.clone(),
                    changes,
                }
            }
            Some(change) => {
                if changes.len() >= HISTORY_MAX {
                    changes.pop_front();
                }
                changes.push_back((before.revision, change));
                let (count, full_messages) = (before.count + 1, Default::default());
                Self {
                    revision: read,
                    read_revision: read,
                    count,
                    snapshot,
                    full_messages,
                    changes,
                }
            }
        }
    }
}

impl SeatBroadcaster {
    pub fn new(event: EventId) -> Self {
        Self {
            event,
            changed_revision: AtomicU64::new(0),
            is_dirty: AtomicBool::new(false),
            changed: Notify::new(),
            state: watch::Sender::new(None),
        }
    }

    /// Asks for another read.
    pub fn mark_dirty(&self) {
        self.is_dirty.store(true, Ordering::SeqCst);
        self.changed.notify_one();
    }

    /// Notes that the event's seats may have changed at `revision`.
    pub fn mark_changed(&self, revision: u64) {
        self.changed_revision.fetch_max(revision, Ordering::SeqCst);
        self.changed.notify_one();
    }

    /// Waits until the seats must be read again. The feed lags behind reads, so it often reports changes that the last
    /// read has included. Those need no other. Cancel-safe.
    pub async fn outdated(&self) {
        while !self.is_dirty.swap(false, Ordering::SeqCst) && !self.lacks_a_change() {
            self.changed.notified().await;
        }
    }

    fn lacks_a_change(&self) -> bool {
        let read_revision = self.state.borrow().as_ref().map_or(0, |state| state.read_revision);
        self.changed_revision.load(Ordering::SeqCst) > read_revision
    }

    /// Returns the number of seats, or 0 before the first read.
    pub(crate) fn seat_count(&self) -> usize {
        self.state.borrow().as_ref().map_or(0, |state| state.snapshot.states.len())
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.state.receiver_count() == 0
    }

    pub fn subscribe(
        broadcaster: &Arc<Self>,
        seen: Option<u64>,
        encoding: Encoding,
        permit: OwnedSemaphorePermit,
    ) -> Viewer {
        Viewer {
            broadcaster: Arc::clone(broadcaster),
            state: broadcaster.state.subscribe(),
            seen,
            encoding,
            count: None,
            requested_refresh: false,
            outbox: VecDeque::new(),
            _permit: permit,
        }
    }

    pub async fn refresh(&self, inventory: &Client) -> Result<(), rowlock_client::Error> {
        let found = inventory.seats(self.event).await?;
        let now_ms = time::now(found.at).ms();
        self.publish(Snapshot::of(&found.value, now_ms), found.at.revision);
        Ok(())
    }

    pub fn publish(&self, snapshot: Snapshot, revision: u64) {
        self.state.send_modify(|now| {
            // Answers from an old and a new leader may arrive in any order, so an older revision is ignored.
            let is_newer = now.as_ref().is_none_or(|now| revision >= now.read_revision);
            if is_newer {
                *now = Some(Arc::new(State::advance(now.as_deref(), snapshot, revision)));
            }
        });
    }
}

/// One client's subscription to the seats of an event.
#[derive(Debug)]
pub struct Viewer {
    broadcaster: Arc<SeatBroadcaster>,
    state: watch::Receiver<Option<Arc<State>>>,
    seen: Option<u64>,
    encoding: Encoding,
    /// Number of the broadcaster's changes that the viewer has received; `None` before the first message.
    count: Option<u64>,
    /// True once the broadcaster was asked to catch up with the revision that the viewer has seen.
    requested_refresh: bool,
    outbox: VecDeque<Message>,
    _permit: OwnedSemaphorePermit,
}

impl Viewer {
    /// Returns the next message; `None` once the stream has ended. Cancel-safe.
    pub async fn next(&mut self) -> Option<Message> {
        loop {
            if let Some(message) = self.outbox.pop_front() {
                return Some(message);
            }
            let now = self.state.borrow_and_update().clone();
            match now {
                // Another server has shown the viewer a revision that this broadcaster has not read yet. Refresh first,
                // so that the viewer never gets an older state.
                Some(now)
                    if !self.requested_refresh
                        && self.seen.is_some_and(|seen| seen > now.read_revision) =>
                {
                    self.requested_refresh = true;
                    self.broadcaster.mark_dirty();
                }
                Some(now) if self.count != Some(now.count) => {
                    self.outbox.extend(match self.count {
                        Some(count) => now.messages_after_count(count, self.encoding),
                        None => now.messages_since_revision(self.seen, self.encoding),
                    });
                    (self.seen, self.count) = (Some(now.revision), Some(now.count));
                    continue;
                }
                Some(_) | None => {}
            }
            self.state.changed().await.ok()?;
        }
    }
}
