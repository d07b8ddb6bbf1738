//! The queue before a guarded event, looked at once for all who wait in it.
//!
//! The place of each waiting user is read now and then, and is exact as of that moment. In between, one read of the
//! whole queue says how many users were admitted since, all of whom stood ahead: a position is one subtraction, and a
//! hundred thousand waiting users cost the cluster as much as one. The change feed names users to whom something
//! happened that is theirs alone, such as being admitted; only their places are read at once.
//!
//! All others get their position as often as it is useful to them: with an hour to wait, a message every half a
//! minute, not two a second. Otherwise users who are let in would wait behind messages to all others.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::queue::{Queue, QueueChange, QueuePhase, QueuePlace, QueueStanding};
use rowlock_client::types::{EventId, UserId};
use rowlock_client::{Answered, Client, Error};
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};
use tokio::time::Instant;

/// Shortest time between two reads of the queue.
pub(crate) const GAP: Duration = Duration::from_millis(500);
/// Pause after the cluster did not answer.
pub(crate) const RETRY: Duration = Duration::from_secs(1);
/// Limits for the lifetime of a place that was read: users ahead may give up, which no read of the queue shows. The
/// nearer the place, the shorter.
const GOOD_MIN: Duration = Duration::from_secs(5);
const GOOD_MAX: Duration = Duration::from_secs(5 * 60);
/// Lifetime of the place of users who don't wait: the feed reports whatever happens to them.
const GOOD_AT_REST: Duration = Duration::from_secs(10 * 60);
/// After a draw all users want to know their places: limit of reads per millisecond.
const DRAWN_READS_PER_MS: u64 = 4;
/// Longest time between two messages that only report progress.
const STEP_MAX: Duration = Duration::from_secs(30);

/// One read of the queue, for all who wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Look {
    revision: u64,
    phase: QueuePhase,
    /// Number of users ever let in.
    admitted: u64,
    paused: bool,
    /// Number of entries ever made.
    entries: u32,
}

impl Look {
    const fn of(queue: &Queue, revision: u64) -> Self {
        let (paused, entries) = (queue.rules.admission.paused, queue.entries);
        Self { revision, phase: queue.phase, admitted: queue.admitted, paused, entries }
    }

    /// True if all users have to be told at once.
    fn is_news_after(&self, before: &Self) -> bool {
        (self.phase, self.paused) != (before.phase, before.paused)
    }
}

#[derive(Debug)]
pub struct Line {
    pub event: EventId,
    pub(crate) touched: Notify,
    /// The latest read. Wakes the waiting users only if there is news for all of them.
    now: watch::Sender<Option<Look>>,
    /// Wakes a user when something has happened to their own entry.
    own: Mutex<HashMap<UserId, watch::Sender<()>>>,
}

impl Line {
    pub fn new(event: EventId) -> Self {
        let (now, own) = (watch::Sender::new(None), Mutex::default());
        Self { event, touched: Notify::new(), now, own }
    }

    pub(crate) fn touch(&self) {
        self.touched.notify_one();
    }

    fn with_own<T>(&self, act: impl FnOnce(&mut HashMap<UserId, watch::Sender<()>>) -> T) -> T {
        act(&mut self.own.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Takes a change from the feed.
    pub(crate) fn see(&self, change: &QueueChange) {
        let told = match change {
            QueueChange::Joined(entry) | QueueChange::Left(entry) => std::slice::from_ref(entry),
            QueueChange::Admitted { entries, .. } | QueueChange::PassesEnded { entries, .. } => {
                entries.as_slice()
            }
            QueueChange::Opened(_)
            | QueueChange::AdmissionSet(_)
            | QueueChange::EntriesClosed(_)
            | QueueChange::PublicValueFixed(_)
            | QueueChange::Drawn { .. }
            | QueueChange::Closed => &[],
        };
        self.with_own(|own| {
            for (user, _) in told {
                if let Some(user) = own.get(user) {
                    user.send_replace(());
                }
            }
        });
        self.touch();
    }

    pub fn waiter(line: &Arc<Self>, user: UserId, permit: OwnedSemaphorePermit) -> Waiter {
        let own = line
            .with_own(|own| own.entry(user).or_insert_with(|| watch::Sender::new(())).subscribe());
        Waiter {
            line: Arc::clone(line),
            user,
            looks: line.now.subscribe(),
            own,
            known: None,
            due: Instant::now(),
            look_at: Instant::now() + GOOD_AT_REST,
            told: None,
            ended: false,
            _permit: permit,
        }
    }

    pub async fn read(&self, inventory: &Client) -> Result<(), Error> {
        let found = inventory.queue(self.event).await?;
        let look = Look::of(&found.value, found.at.revision);
        self.now.send_if_modified(|now| {
            // Answers of two leaders may come in any order.
            let before = *now;
            if before.is_none_or(|before| look.revision >= before.revision) {
                *now = Some(look);
            }
            before.is_none_or(|before| {
                look.revision >= before.revision && look.is_news_after(&before)
            })
        });
        Ok(())
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.with_own(|own| own.retain(|_, user| user.receiver_count() > 0));
        self.now.receiver_count() == 0
    }
}

/// A place as it was read.
#[derive(Clone, Debug)]
struct Known {
    place: QueuePlace,
    revision: u64,
    /// Number of users ever let in, by the first read of the queue that is as new as the place.
    admitted: Option<u64>,
    /// The draw was made since, and the place is about to be read again.
    drawn: bool,
}

impl Known {
    /// Returns the place, updated by a later read of the queue.
    fn by(&mut self, look: Option<Look>) -> QueuePlace {
        let mut place = self.place.clone();
        let Some(look) = look.filter(|look| look.revision >= self.revision) else { return place };
        let before = *self.admitted.get_or_insert(look.admitted);
        if place.standing != QueueStanding::Waiting {
            return place;
        }
        // Users who still wait stood behind all of them.
        let since = u32::try_from(look.admitted.saturating_sub(before)).unwrap_or(u32::MAX);
        let position = place.position.saturating_sub(since).max(1);
        let part = |wait_ms: u64| {
            let all = u128::from(wait_ms) * u128::from(position);
            u64::try_from(all / u128::from(place.position.max(1))).unwrap_or(u64::MAX)
        };
        place.wait_ms = place.wait_ms.map(part).filter(|_| !look.paused);
        (place.position, place.ahead) = (position, position - 1);
        place
    }

    /// Returns the time from one read of the queue to the next.
    fn step(&self) -> Duration {
        match (self.place.standing, self.admitted) {
            (QueueStanding::Waiting, Some(_)) => {
                let wait = self.place.wait_ms.map_or(Duration::MAX, Duration::from_millis);
                (wait / 60).clamp(GAP, STEP_MAX)
            }
            // The position can only be updated after a read of the queue that is as new as the place.
            (QueueStanding::Waiting, None) => GAP,
            _ => GOOD_AT_REST,
        }
    }

    /// Returns how long the place is accurate enough.
    fn good(&self) -> Duration {
        match self.place.standing {
            QueueStanding::Waiting => {
                let wait = self.place.wait_ms.map_or(Duration::MAX, Duration::from_millis);
                (wait / 4).clamp(GOOD_MIN, GOOD_MAX)
            }
            QueueStanding::InDraw
            | QueueStanding::Admitted
            | QueueStanding::Over
            | QueueStanding::Left => GOOD_AT_REST,
        }
    }
}

/// Message to a waiting user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    /// Revision at which the place was read.
    pub revision: u64,
    /// `None`: the event has no waiting room any more, so there is nothing to wait for.
    pub place: Option<QueuePlace>,
}

/// A user who waits, and is told of changes.
#[derive(Debug)]
pub struct Waiter {
    line: Arc<Line>,
    user: UserId,
    looks: watch::Receiver<Option<Look>>,
    own: watch::Receiver<()>,
    known: Option<Known>,
    /// Time of the next read of the place.
    due: Instant,
    /// Time of the next read of the queue.
    look_at: Instant,
    told: Option<QueuePlace>,
    ended: bool,
    _permit: OwnedSemaphorePermit,
}

impl Waiter {
    /// Waits for news and returns it; `None`: there will be nothing more.
    pub async fn next(&mut self, inventory: &Client) -> Option<Told> {
        while !self.ended {
            if Instant::now() >= self.due {
                self.read(inventory).await;
            }
            let look = *self.looks.borrow_and_update();
            if let Some(known) = &mut self.known {
                let later = look.filter(|look| look.revision > known.revision);
                let phase = later.map(|look| look.phase);
                self.ended |= phase == Some(QueuePhase::Closed);
                if phase == Some(QueuePhase::Admitting)
                    && known.place.standing == QueueStanding::InDraw
                    && !known.drawn
                {
                    known.drawn = true;
                    let entries = later.map_or(0, |look| u64::from(look.entries));
                    let turn = u64::from(known.place.entry) % (entries / DRAWN_READS_PER_MS).max(1);
                    self.due = self.due.min(Instant::now() + Duration::from_millis(turn));
                }
                if look.is_none_or(|look| look.revision < known.revision) {
                    // The position is counted from a read of the queue that is as new as the place.
                    self.line.touch();
                }
                let place = known.by(look);
                self.look_at = Instant::now() + known.step();
                if !self.ended && self.told.as_ref() != Some(&place) {
                    self.told = Some(place.clone());
                    return Some(Told { revision: known.revision, place: Some(place) });
                }
            }
            if self.ended {
                let revision = self.known.as_ref().map_or(0, |known| known.revision);
                return Some(Told { revision, place: None });
            }
            tokio::select! {
                told = self.own.changed() => {
                    told.ok()?;
                    self.due = Instant::now();
                }
                look = self.looks.changed() => look.ok()?,
                () = tokio::time::sleep_until(self.due.min(self.look_at)) => {}
            }
        }
        None
    }

    /// Reads the place for the first time. An error: there is none.
    pub async fn begin(&mut self, inventory: &Client) -> Result<(), Error> {
        let found = inventory.queue_place(self.line.event, self.user, false).await?;
        self.know(found);
        Ok(())
    }

    fn know(&mut self, found: Answered<QueuePlace>) {
        let (place, revision) = (found.value, found.at.revision);
        let known = Known { place, revision, admitted: None, drawn: false };
        self.due = Instant::now() + known.good();
        self.known = Some(known);
    }

    async fn read(&mut self, inventory: &Client) {
        match inventory.queue_place(self.line.event, self.user, false).await {
            Ok(found) => self.know(found),
            // All entries went with the queue.
            Err(Error::Refused(_)) => self.ended = true,
            Err(error) => {
                tracing::debug!(event = %self.line.event, %error, "read a place in a queue");
                self.due = Instant::now() + RETRY;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known(position: u32, revision: u64) -> Known {
        let place = QueuePlace {
            event: EventId(7),
            user: UserId(1),
            entry: 3,
            standing: QueueStanding::Waiting,
            position,
            ahead: position - 1,
            wait_ms: Some(u64::from(position) * 60),
            admitted_until_ms: 0,
        };
        Known { place, revision, admitted: None, drawn: false }
    }

    const fn look(revision: u64, admitted: u64) -> Option<Look> {
        let phase = QueuePhase::Admitting;
        Some(Look { revision, phase, admitted, paused: false, entries: 9_000 })
    }

    #[test]
    fn a_position_is_what_it_was_less_those_who_were_let_in() {
        let mut known = known(5_000, 40);
        let mut at = |look| known.by(look).position;
        assert_eq!(at(None), 5_000);
        // A read that is older than the place says nothing of later changes.
        assert_eq!(at(look(39, 900)), 5_000);
        assert_eq!(at(look(41, 1_000)), 5_000);
        assert_eq!(at(look(50, 1_400)), 4_600);
        assert_eq!(at(look(60, 90_000)), 1);
        let place = known.by(look(70, 3_500));
        assert_eq!((place.ahead, place.wait_ms), (2_499, Some(150_000)));
        let paused = look(80, 3_500).map(|look| Look { paused: true, ..look });
        assert_eq!(known.by(paused).wait_ms, None);
    }

    #[test]
    fn who_is_near_asks_more_often() {
        assert_eq!(known(1, 1).good(), GOOD_MIN);
        assert_eq!(known(1_000, 1).good(), Duration::from_secs(15));
        assert_eq!(known(100_000, 1).good(), GOOD_MAX);
    }

    #[test]
    fn who_is_near_hears_more_often() {
        let step = |position| {
            let mut known = known(position, 1);
            assert_eq!(known.step(), GAP, "there is no look to count from");
            known.by(look(1, 0));
            known.step()
        };
        assert_eq!(step(100), GAP);
        assert_eq!(step(10_000), Duration::from_secs(10));
        assert_eq!(step(100_000), STEP_MAX);
    }

    #[test]
    fn only_news_wakes_all() {
        let [before, after] = [look(1, 100), look(2, 300)].map(Option::unwrap);
        assert!(!after.is_news_after(&before));
        assert!(Look { paused: true, ..after }.is_news_after(&before));
        assert!(Look { phase: QueuePhase::Closed, ..after }.is_news_after(&before));
    }
}
