//! The live seat map of one event: read when the event has changed, and sent to all viewers.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api_base::time;
use rowlock_client::Client;
use rowlock_client::types::EventId;
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};

use super::message::{Encoding, Message, Snapshot};

/// Shortest time between two reads of the seats.
pub(crate) const READ_INTERVAL_MIN: Duration = Duration::from_millis(200);
/// Number of changes that are remembered for viewers who reconnect.
const HISTORY_MAX: usize = 256;

#[derive(Debug)]
pub struct SeatBroadcaster {
    pub event: EventId,
    pub(crate) dirty: Notify,
    state: watch::Sender<Option<Arc<State>>>,
}

/// The seats as the broadcaster last read them, and their recent changes.
#[derive(Debug)]
struct State {
    /// The first revision at which the seats were in this state.
    revision: u64,
    /// The last revision at which the seats were known to be in this state.
    read_revision: u64,
    /// Number of changes published so far. A revision can't serve as this counter, because the event's status also
    /// changes over time without a new revision.
    count: u64,
    snapshot: Snapshot,
    /// One for each encoding.
    full_messages: [OnceLock<Message>; 2],
    /// Recent changes, oldest first, each with the revision that it applies to.
    changes: VecDeque<(u64, Message)>,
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
    fn messages_since_revision(&self, seen: Option<u64>, encoding: Encoding) -> Vec<Message> {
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
    fn messages_after_count(&self, count: u64, encoding: Encoding) -> Vec<Message> {
        let new = usize::try_from(self.count.saturating_sub(count)).unwrap_or(usize::MAX);
        match self.changes.len().checked_sub(new) {
            Some(old) => self.changes.iter().skip(old).map(|(_, it)| it.clone()).collect(),
            None => vec![self.full_message(encoding)],
        }
    }

    /// Returns the state to show after the seats were read again.
    fn advance(before: Option<&Self>, snapshot: Snapshot, read: u64) -> Self {
        // After a change of the plan, every viewer gets the full state.
        let Some(before) = before.filter(|it| it.snapshot.map == snapshot.map) else {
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
        Self { event, dirty: Notify::new(), state: watch::Sender::new(None) }
    }

    pub(crate) fn mark_dirty(&self) {
        self.dirty.notify_one();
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

    fn publish(&self, snapshot: Snapshot, revision: u64) {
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

#[cfg(test)]
mod tests {
    use api_domain::status::EventStatus;
    use futures_util::FutureExt as _;
    use tokio::sync::Semaphore;

    use super::*;

    fn state_after_read(before: Option<&State>, states: &str, read: u64) -> State {
        State::advance(before, Snapshot::from_states(states), read)
    }

    fn kinds_and_revisions(messages: &[Message]) -> Vec<(&'static str, u64)> {
        messages.iter().map(|message| (message.kind, message.revision)).collect()
    }

    #[test]
    fn reconnecting_viewer_gets_changes_and_new_viewer_gets_full_state() {
        let first = state_after_read(None, "AAA", 3);
        let same = state_after_read(Some(&first), "AAA", 5);
        let second = state_after_read(Some(&same), "ARA", 8);
        let third = state_after_read(Some(&second), "AAA", 9);
        assert_eq!((same.revision, same.read_revision), (3, 5));
        assert_eq!(
            kinds_and_revisions(&third.messages_since_revision(Some(3), Encoding::Letters)),
            [("change", 8), ("change", 9)]
        );
        assert_eq!(
            kinds_and_revisions(&third.messages_since_revision(Some(8), Encoding::Letters)),
            [("change", 9)]
        );
        // This broadcaster has shown nothing at revision 5, but another server may have.
        for seen in [None, Some(5), Some(1), Some(20)] {
            assert_eq!(
                kinds_and_revisions(&third.messages_since_revision(seen, Encoding::Letters)),
                [("state", 9)],
                "{seen:?}"
            );
        }
    }

    #[test]
    fn sale_opening_is_broadcast_without_a_seat_change() {
        let (broadcaster, permits) =
            (Arc::new(SeatBroadcaster::new(EventId(7))), Arc::new(Semaphore::new(3)));
        let subscribe = |seen| {
            SeatBroadcaster::subscribe(
                &broadcaster,
                seen,
                Encoding::Letters,
                Arc::clone(&permits).try_acquire_owned().unwrap(),
            )
        };
        let show = |states: &str, status: EventStatus, read: u64| {
            let mut snapshot = Snapshot::from_states(states);
            snapshot.status = status;
            broadcaster.publish(snapshot, read);
        };
        let received = |viewer: &mut Viewer| {
            let mut received = Vec::new();
            while let Some(Some(message)) = viewer.next().now_or_never() {
                received.push(message);
            }
            kinds_and_revisions(&received)
        };
        let (mut new, mut back) = (subscribe(None), subscribe(Some(3)));
        show("AAA", EventStatus::Upcoming, 3);
        assert_eq!((received(&mut new), received(&mut back)), (vec![("state", 3)], vec![]));
        show("AAA", EventStatus::OnSale, 3);
        for viewer in [&mut new, &mut back, &mut subscribe(Some(3))] {
            assert_eq!(received(viewer), [("change", 3)]);
        }
        show("ARA", EventStatus::OnSale, 5);
        assert_eq!(
            (received(&mut new), received(&mut back)),
            (vec![("change", 5)], vec![("change", 5)])
        );
    }

    #[test]
    fn viewers_get_the_full_state_after_a_change_of_the_plan() {
        let (first, mut larger) = (state_after_read(None, "AA", 3), Snapshot::from_states("AAA"));
        larger.map.0[0] = 1;
        let now = state_after_read(Some(&first), "AR", 4);
        let now = State::advance(Some(&now), larger, 5);
        for messages in [
            now.messages_after_count(1, Encoding::Letters),
            now.messages_since_revision(Some(4), Encoding::Letters),
        ] {
            assert_eq!(kinds_and_revisions(&messages), [("state", 5)]);
        }
    }

    #[test]
    fn old_changes_are_dropped_from_history() {
        let mut now = state_after_read(None, "A", 1);
        for (read, states) in (2..600).zip(["R", "A"].iter().cycle()) {
            now = state_after_read(Some(&now), states, read);
        }
        assert_eq!(now.changes.len(), HISTORY_MAX);
        assert_eq!(
            kinds_and_revisions(&now.messages_since_revision(Some(2), Encoding::Letters)),
            [("state", 599)]
        );
    }
}
