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
pub(crate) const READ_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// Pause after the cluster did not answer.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Limits for the lifetime of a place that was read: users ahead may give up, which no read of the queue shows. The
/// nearer the place, the shorter.
const POSITION_TTL_MIN: Duration = Duration::from_secs(5);
const POSITION_TTL_MAX: Duration = Duration::from_secs(5 * 60);
/// Lifetime of the place of users who don't wait: the feed reports whatever happens to them.
const POSITION_TTL_IDLE: Duration = Duration::from_secs(10 * 60);
/// After a draw all users want to know their places: limit of reads per millisecond.
const DRAWN_READS_PER_MS: u64 = 4;
/// Longest time between two messages that only report progress.
const UPDATE_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// One read of the queue, for all who wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Snapshot {
    revision: u64,
    phase: QueuePhase,
    /// Number of users ever let in.
    admitted: u64,
    paused: bool,
    /// Number of entries ever made.
    entries: u32,
}

impl Snapshot {
    const fn of(queue: &Queue, revision: u64) -> Self {
        let (paused, entries) = (queue.rules.admission.paused, queue.entries);
        Self { revision, phase: queue.phase, admitted: queue.admitted, paused, entries }
    }

    /// True if all users have to be told at once.
    fn is_urgent_after(&self, before: &Self) -> bool {
        (self.phase, self.paused) != (before.phase, before.paused)
    }
}

#[derive(Debug)]
pub struct WaitingRoomBroadcaster {
    pub event: EventId,
    pub(crate) dirty: Notify,
    /// The latest read. Wakes the waiting users only if there is news for all of them.
    snapshot: watch::Sender<Option<Snapshot>>,
    /// Wakes a user when something has happened to their own entry.
    user_signals: Mutex<HashMap<UserId, watch::Sender<()>>>,
}

impl WaitingRoomBroadcaster {
    pub fn new(event: EventId) -> Self {
        let (now, own) = (watch::Sender::new(None), Mutex::default());
        Self { event, dirty: Notify::new(), snapshot: now, user_signals: own }
    }

    pub(crate) fn mark_dirty(&self) {
        self.dirty.notify_one();
    }

    fn with_user_signals<T>(
        &self,
        act: impl FnOnce(&mut HashMap<UserId, watch::Sender<()>>) -> T,
    ) -> T {
        act(&mut self.user_signals.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Takes a change from the feed.
    pub(crate) fn observe(&self, change: &QueueChange) {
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
        self.with_user_signals(|own| {
            for (user, _) in told {
                if let Some(user) = own.get(user) {
                    user.send_replace(());
                }
            }
        });
        self.mark_dirty();
    }

    pub fn subscribe(line: &Arc<Self>, user: UserId, permit: OwnedSemaphorePermit) -> Waiter {
        let own = line.with_user_signals(|own| {
            own.entry(user).or_insert_with(|| watch::Sender::new(())).subscribe()
        });
        Waiter {
            broadcaster: Arc::clone(line),
            user,
            snapshots: line.snapshot.subscribe(),
            user_signal: own,
            cached: None,
            reload_at: Instant::now(),
            update_at: Instant::now() + POSITION_TTL_IDLE,
            last_sent: None,
            ended: false,
            _permit: permit,
        }
    }

    pub async fn refresh(&self, inventory: &Client) -> Result<(), Error> {
        let found = inventory.queue(self.event).await?;
        let look = Snapshot::of(&found.value, found.at.revision);
        self.snapshot.send_if_modified(|now| {
            // Answers of two leaders may come in any order.
            let before = *now;
            if before.is_none_or(|before| look.revision >= before.revision) {
                *now = Some(look);
            }
            before.is_none_or(|before| {
                look.revision >= before.revision && look.is_urgent_after(&before)
            })
        });
        Ok(())
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.with_user_signals(|own| own.retain(|_, user| user.receiver_count() > 0));
        self.snapshot.receiver_count() == 0
    }
}

/// A place as it was read.
#[derive(Clone, Debug)]
struct CachedPosition {
    place: QueuePlace,
    revision: u64,
    /// Number of users ever let in, by the first read of the queue that is as new as the place.
    admitted: Option<u64>,
    /// The draw was made since, and the place is about to be read again.
    drawn: bool,
}

impl CachedPosition {
    /// Returns the place, updated by a later read of the queue.
    fn extrapolate(&mut self, look: Option<Snapshot>) -> QueuePlace {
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
    fn update_interval(&self) -> Duration {
        match (self.place.standing, self.admitted) {
            (QueueStanding::Waiting, Some(_)) => {
                let wait = self.place.wait_ms.map_or(Duration::MAX, Duration::from_millis);
                (wait / 60).clamp(READ_INTERVAL_MIN, UPDATE_INTERVAL_MAX)
            }
            // The position can only be updated after a read of the queue that is as new as the place.
            (QueueStanding::Waiting, None) => READ_INTERVAL_MIN,
            _ => POSITION_TTL_IDLE,
        }
    }

    /// Returns how long the place is accurate enough.
    fn ttl(&self) -> Duration {
        match self.place.standing {
            QueueStanding::Waiting => {
                let wait = self.place.wait_ms.map_or(Duration::MAX, Duration::from_millis);
                (wait / 4).clamp(POSITION_TTL_MIN, POSITION_TTL_MAX)
            }
            QueueStanding::InDraw
            | QueueStanding::Admitted
            | QueueStanding::Over
            | QueueStanding::Left => POSITION_TTL_IDLE,
        }
    }
}

/// Message to a waiting user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PositionUpdate {
    /// Revision at which the place was read.
    pub revision: u64,
    /// `None`: the event has no waiting room any more, so there is nothing to wait for.
    pub place: Option<QueuePlace>,
}

/// A user who waits, and is told of changes.
#[derive(Debug)]
pub struct Waiter {
    broadcaster: Arc<WaitingRoomBroadcaster>,
    user: UserId,
    snapshots: watch::Receiver<Option<Snapshot>>,
    user_signal: watch::Receiver<()>,
    cached: Option<CachedPosition>,
    /// Time of the next read of the place.
    reload_at: Instant,
    /// Time of the next read of the queue.
    update_at: Instant,
    last_sent: Option<QueuePlace>,
    ended: bool,
    _permit: OwnedSemaphorePermit,
}

impl Waiter {
    /// Waits for news and returns it; `None`: there will be nothing more.
    pub async fn next(&mut self, inventory: &Client) -> Option<PositionUpdate> {
        while !self.ended {
            if Instant::now() >= self.reload_at {
                self.reload_position(inventory).await;
            }
            let look = *self.snapshots.borrow_and_update();
            if let Some(known) = &mut self.cached {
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
                    self.reload_at =
                        self.reload_at.min(Instant::now() + Duration::from_millis(turn));
                }
                if look.is_none_or(|look| look.revision < known.revision) {
                    // The position is counted from a read of the queue that is as new as the place.
                    self.broadcaster.mark_dirty();
                }
                let place = known.extrapolate(look);
                self.update_at = Instant::now() + known.update_interval();
                if !self.ended && self.last_sent.as_ref() != Some(&place) {
                    self.last_sent = Some(place.clone());
                    return Some(PositionUpdate { revision: known.revision, place: Some(place) });
                }
            }
            if self.ended {
                let revision = self.cached.as_ref().map_or(0, |known| known.revision);
                return Some(PositionUpdate { revision, place: None });
            }
            tokio::select! {
                told = self.user_signal.changed() => {
                    told.ok()?;
                    self.reload_at = Instant::now();
                }
                look = self.snapshots.changed() => look.ok()?,
                () = tokio::time::sleep_until(self.reload_at.min(self.update_at)) => {}
            }
        }
        None
    }

    /// Reads the place for the first time. An error: there is none.
    pub async fn load_position(&mut self, inventory: &Client) -> Result<(), Error> {
        let found = inventory.queue_place(self.broadcaster.event, self.user, false).await?;
        self.cache_position(found);
        Ok(())
    }

    fn cache_position(&mut self, found: Answered<QueuePlace>) {
        let (place, revision) = (found.value, found.at.revision);
        let known = CachedPosition { place, revision, admitted: None, drawn: false };
        self.reload_at = Instant::now() + known.ttl();
        self.cached = Some(known);
    }

    async fn reload_position(&mut self, inventory: &Client) {
        match inventory.queue_place(self.broadcaster.event, self.user, false).await {
            Ok(found) => self.cache_position(found),
            // All entries went with the queue.
            Err(Error::Refused(_)) => self.ended = true,
            Err(error) => {
                tracing::debug!(event = %self.broadcaster.event, %error, "read a place in a queue");
                self.reload_at = Instant::now() + RETRY_PAUSE;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cached(position: u32, revision: u64) -> CachedPosition {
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
        CachedPosition { place, revision, admitted: None, drawn: false }
    }

    const fn snapshot(revision: u64, admitted: u64) -> Option<Snapshot> {
        let phase = QueuePhase::Admitting;
        Some(Snapshot { revision, phase, admitted, paused: false, entries: 9_000 })
    }

    #[test]
    fn a_position_is_what_it_was_less_those_who_were_let_in() {
        let mut known = cached(5_000, 40);
        let mut at = |look| known.extrapolate(look).position;
        assert_eq!(at(None), 5_000);
        // A read that is older than the place says nothing of later changes.
        assert_eq!(at(snapshot(39, 900)), 5_000);
        assert_eq!(at(snapshot(41, 1_000)), 5_000);
        assert_eq!(at(snapshot(50, 1_400)), 4_600);
        assert_eq!(at(snapshot(60, 90_000)), 1);
        let place = known.extrapolate(snapshot(70, 3_500));
        assert_eq!((place.ahead, place.wait_ms), (2_499, Some(150_000)));
        let paused = snapshot(80, 3_500).map(|look| Snapshot { paused: true, ..look });
        assert_eq!(known.extrapolate(paused).wait_ms, None);
    }

    #[test]
    fn who_is_near_asks_more_often() {
        assert_eq!(cached(1, 1).ttl(), POSITION_TTL_MIN);
        assert_eq!(cached(1_000, 1).ttl(), Duration::from_secs(15));
        assert_eq!(cached(100_000, 1).ttl(), POSITION_TTL_MAX);
    }

    #[test]
    fn who_is_near_hears_more_often() {
        let step = |position| {
            let mut known = cached(position, 1);
            assert_eq!(
                known.update_interval(),
                READ_INTERVAL_MIN,
                "there is no look to count from"
            );
            known.extrapolate(snapshot(1, 0));
            known.update_interval()
        };
        assert_eq!(step(100), READ_INTERVAL_MIN);
        assert_eq!(step(10_000), Duration::from_secs(10));
        assert_eq!(step(100_000), UPDATE_INTERVAL_MAX);
    }

    #[test]
    fn only_news_wakes_all() {
        let [before, after] = [snapshot(1, 100), snapshot(2, 300)].map(Option::unwrap);
        assert!(!after.is_urgent_after(&before));
        assert!(Snapshot { paused: true, ..after }.is_urgent_after(&before));
        assert!(Snapshot { phase: QueuePhase::Closed, ..after }.is_urgent_after(&before));
    }
}
