//! The live seat map of one event: read when the event has changed, and sent to all viewers.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api_base::time;
use rowlock_client::Client;
use rowlock_client::types::EventId;
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};

use super::message::{Message, Picture};

/// Shortest time between two reads of the seats.
pub(crate) const GAP: Duration = Duration::from_millis(200);
/// Changes that are remembered for viewers who reconnect.
const CHANGES_KEPT: usize = 256;

#[derive(Debug)]
pub struct Board {
    pub event: EventId,
    pub(crate) touched: Notify,
    now: watch::Sender<Option<Arc<Now>>>,
}

/// State that the board shows.
#[derive(Debug)]
struct Now {
    /// The first revision at which the seats were in this state.
    revision: u64,
    /// The last revision at which the seats were known to be in this state.
    read: u64,
    /// Number of changes so far. The status also changes with time, which has no revision.
    count: u64,
    picture: Picture,
    whole: OnceLock<Message>,
    /// Changes, the oldest first, each with the revision before it.
    changes: VecDeque<(u64, Message)>,
}

impl Now {
    fn whole(&self) -> Message {
        let message = self.whole.get_or_init(|| Message {
            revision: self.revision,
            kind: "state",
            text: self.picture.whole(self.revision).to_string().into(),
        });
        message.clone()
    }

    /// Returns the messages that lead from revision `seen` to this state.
    fn since(&self, seen: Option<u64>) -> Vec<Message> {
        // Only from a revision that the board itself has shown: between two of them seats may have changed and changed
        // back, and a viewer who saw that has to be told.
        let from = seen.and_then(|seen| self.changes.iter().position(|(from, _)| *from == seen));
        match from {
            Some(from) => self.changes.iter().skip(from).map(|(_, it)| it.clone()).collect(),
            None if seen == Some(self.revision) => Vec::new(),
            None => vec![self.whole()],
        }
    }

    /// Returns the messages for a viewer who was sent all but the changes after the first `count`.
    fn after(&self, count: u64) -> Vec<Message> {
        let new = usize::try_from(self.count.saturating_sub(count)).unwrap_or(usize::MAX);
        match self.changes.len().checked_sub(new) {
            Some(old) => self.changes.iter().skip(old).map(|(_, it)| it.clone()).collect(),
            None => vec![self.whole()],
        }
    }

    /// Returns the state to show after the seats were read again.
    fn then(before: Option<&Self>, picture: Picture, read: u64) -> Self {
        let Some(before) = before else {
            let (whole, changes) = (OnceLock::new(), VecDeque::new());
            return Self { revision: read, read, count: 0, picture, whole, changes };
        };
        let mut changes = before.changes.clone();
        match picture.since(&before.picture, read) {
            None => {
                let (revision, count) = (before.revision, before.count);
                Self { revision, read, count, picture, whole: before.whole.clone(), changes }
            }
            Some(change) => {
                if changes.len() >= CHANGES_KEPT {
                    changes.pop_front();
                }
                changes.push_back((before.revision, change));
                let (count, whole) = (before.count + 1, OnceLock::new());
                Self { revision: read, read, count, picture, whole, changes }
            }
        }
    }
}

impl Board {
    pub fn new(event: EventId) -> Self {
        Self { event, touched: Notify::new(), now: watch::Sender::new(None) }
    }

    pub(crate) fn touch(&self) {
        self.touched.notify_one();
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.now.receiver_count() == 0
    }

    pub fn looker(board: &Arc<Self>, seen: Option<u64>, permit: OwnedSemaphorePermit) -> Looker {
        Looker {
            board: Arc::clone(board),
            now: board.now.subscribe(),
            seen,
            count: None,
            asked: false,
            told: VecDeque::new(),
            _permit: permit,
        }
    }

    pub async fn read(&self, inventory: &Client) -> Result<(), rowlock_client::Error> {
        let found = inventory.seats(self.event).await?;
        let now_ms = found.at.log_time_ms.max(time::now_ms());
        self.show(Picture::of(&found.value, now_ms), found.at.revision);
        Ok(())
    }

    fn show(&self, picture: Picture, revision: u64) {
        self.now.send_modify(|now| {
            // Answers of two leaders may arrive in any order.
            let is_newer = now.as_ref().is_none_or(|now| revision >= now.read);
            if is_newer {
                *now = Some(Arc::new(Now::then(now.as_deref(), picture, revision)));
            }
        });
    }
}

/// A viewer of a board.
#[derive(Debug)]
pub struct Looker {
    board: Arc<Board>,
    now: watch::Receiver<Option<Arc<Now>>>,
    seen: Option<u64>,
    /// Number of the board's changes that the viewer knows; `None` until the board has told it anything.
    count: Option<u64>,
    /// The board was asked to catch up with what the viewer has seen.
    asked: bool,
    told: VecDeque<Message>,
    _permit: OwnedSemaphorePermit,
}

impl Looker {
    /// Returns the next message; `None`: there will be no more. Cancel-safe.
    pub async fn next(&mut self) -> Option<Message> {
        loop {
            if let Some(message) = self.told.pop_front() {
                return Some(message);
            }
            let now = self.now.borrow_and_update().clone();
            match now {
                // Another server has shown the viewer a revision that this board has not read yet. The viewer is not
                // sent back in time.
                Some(now) if !self.asked && self.seen.is_some_and(|seen| seen > now.read) => {
                    self.asked = true;
                    self.board.touch();
                }
                Some(now) if self.count != Some(now.count) => {
                    self.told.extend(match self.count {
                        Some(count) => now.after(count),
                        None => now.since(self.seen),
                    });
                    (self.seen, self.count) = (Some(now.revision), Some(now.count));
                    continue;
                }
                Some(_) | None => {}
            }
            self.now.changed().await.ok()?;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::sync::Semaphore;

    use super::*;

    fn shown(before: Option<&Now>, letters: &str, read: u64) -> Now {
        Now::then(before, Picture::named(letters), read)
    }

    fn kinds(messages: &[Message]) -> Vec<(&'static str, u64)> {
        messages.iter().map(|message| (message.kind, message.revision)).collect()
    }

    #[test]
    fn who_comes_back_gets_what_changed_and_others_get_all() {
        let first = shown(None, "AAA", 3);
        let same = shown(Some(&first), "AAA", 5);
        let second = shown(Some(&same), "ARA", 8);
        let third = shown(Some(&second), "AAA", 9);
        assert_eq!((same.revision, same.read), (3, 5));
        assert_eq!(kinds(&third.since(Some(3))), [("change", 8), ("change", 9)]);
        assert_eq!(kinds(&third.since(Some(8))), [("change", 9)]);
        // This board has shown nothing at revision 5, but another server may have.
        for seen in [None, Some(5), Some(1), Some(20)] {
            assert_eq!(kinds(&third.since(seen)), [("state", 9)], "{seen:?}");
        }
    }

    #[test]
    fn a_sale_that_opens_is_told_though_no_seat_has_changed() {
        let (board, permits) = (Arc::new(Board::new(EventId(7))), Arc::new(Semaphore::new(3)));
        let looker =
            |seen| Board::looker(&board, seen, Arc::clone(&permits).try_acquire_owned().unwrap());
        let show = |letters: &str, status: &'static str, read: u64| {
            let mut picture = Picture::named(letters);
            picture.status = status;
            board.show(picture, read);
        };
        let told = |looker: &mut Looker| {
            let mut told = Vec::new();
            while let Some(Some(message)) = looker.next().now_or_never() {
                told.push(message);
            }
            kinds(&told)
        };
        let (mut new, mut back) = (looker(None), looker(Some(3)));
        show("AAA", "UPCOMING", 3);
        assert_eq!((told(&mut new), told(&mut back)), (vec![("state", 3)], vec![]));
        show("AAA", "ON_SALE", 3);
        for viewer in [&mut new, &mut back, &mut looker(Some(3))] {
            assert_eq!(told(viewer), [("change", 3)]);
        }
        show("ARA", "ON_SALE", 5);
        assert_eq!((told(&mut new), told(&mut back)), (vec![("change", 5)], vec![("change", 5)]));
    }

    #[test]
    fn old_changes_are_let_go() {
        let mut now = shown(None, "A", 1);
        for (read, letters) in (2..600).zip(["R", "A"].iter().cycle()) {
            now = shown(Some(&now), letters, read);
        }
        assert_eq!(now.changes.len(), CHANGES_KEPT);
        assert_eq!(kinds(&now.since(Some(2))), [("state", 599)]);
    }
}
