//! Live positions in an event's waiting room, with one shared read for all waiting users.
//!
//! Each user's exact position is read occasionally. In between, one shared read of the waiting room gives the number of
//! users admitted since. All of them were ahead, so the new position is a subtraction, and 100,000 waiting users cost
//! the cluster no more than one user. When the change feed names a user, as on admission, that user's position is read
//! at once.
//!
//! Other users get updates at a rate that suits their wait: with an hour to go, one every 30 seconds. Otherwise
//! admissions would be delayed behind progress messages.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::queue::{Queue, QueueChange, QueuePhase, QueuePlace, QueueStanding};
use rowlock_client::types::{EventId, UserId};
use rowlock_client::{Answered, Client, Error};
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};
use tokio::time::Instant;

/// Shortest time between two reads of the waiting room.
pub const READ_INTERVAL_MIN: Duration = Duration::from_millis(500);
/// Pause after the cluster did not answer.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Bounds of the time for which a position is cached. It must be read again eventually, because the shared read
/// doesn't show users ahead who have left. Positions near the front expire sooner.
pub const POSITION_TTL_MIN: Duration = Duration::from_secs(5);
pub const POSITION_TTL_MAX: Duration = Duration::from_secs(5 * 60);
/// Cache time of the position for users who are not waiting. It is long, since the feed reports every change to their
/// entries.
const POSITION_TTL_IDLE: Duration = Duration::from_secs(10 * 60);
/// Limit of position reads per millisecond after a draw, when every user has to read their new position.
const DRAWN_READS_PER_MS: u64 = 4;
/// Longest time between two messages that only report progress.
pub const UPDATE_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// The result of one read of the waiting room, shared by all waiting users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshot {
    pub revision: u64,
    pub phase: QueuePhase,
    /// Number of users ever admitted.
    pub admitted: u64,
    pub paused: bool,
    /// Number of entries ever made.
    pub entries: u32,
}

impl Snapshot {
    const fn of(queue: &Queue, revision: u64) -> Self {
        let (paused, entries) = (queue.rules.admission.paused, queue.entries);
        Self { revision, phase: queue.phase, admitted: queue.admitted, paused, entries }
    }

    /// True if the phase or the pause state has changed since `before`, so that all users need an update at once.
    pub fn is_urgent_after(&self, before: &Self) -> bool {
        (self.phase, self.paused) != (before.phase, before.paused)
    }
}

#[derive(Debug)]
pub struct WaitingRoomBroadcaster {
    pub event: EventId,
    pub(crate) dirty: Notify,
    /// The latest read. Wakes the waiting users only for an urgent change.
    snapshot: watch::Sender<Option<Snapshot>>,
    /// Wakes a user when something has happened to their own entry.
    user_signals: Mutex<HashMap<UserId, watch::Sender<()>>>,
}

impl WaitingRoomBroadcaster {
    pub fn new(event: EventId) -> Self {
        let (now, signals) = (watch::Sender::new(None), Mutex::default());
        Self { event, dirty: Notify::new(), snapshot: now, user_signals: signals }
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

    /// Handles a change from the feed.
    pub(crate) fn observe(&self, change: &QueueChange) {
        let changed = match change {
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
        self.with_user_signals(|signals| {
            for (user, _) in changed {
                if let Some(user) = signals.get(user) {
                    user.send_replace(());
                }
            }
        });
        self.mark_dirty();
    }

    pub fn subscribe(
        broadcaster: &Arc<Self>,
        user: UserId,
        permit: OwnedSemaphorePermit,
    ) -> Waiter {
        let signals = broadcaster.with_user_signals(|signals| {
            signals.entry(user).or_insert_with(|| watch::Sender::new(())).subscribe()
        });
        Waiter {
            broadcaster: Arc::clone(broadcaster),
            user,
            snapshots: broadcaster.snapshot.subscribe(),
            user_signal: signals,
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
        let latest = Snapshot::of(&found.value, found.at.revision);
        self.snapshot.send_if_modified(|now| {
            // Answers from an old and a new leader may arrive in any order, so an older revision is ignored.
            let before = *now;
            if before.is_none_or(|before| latest.revision >= before.revision) {
                *now = Some(latest);
            }
            before.is_none_or(|before| {
                latest.revision >= before.revision && latest.is_urgent_after(&before)
            })
        });
        Ok(())
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.with_user_signals(|signals| signals.retain(|_, user| user.receiver_count() > 0));
        self.snapshot.receiver_count() == 0
    }
}

/// A user's position as it was last read.
#[derive(Clone, Debug)]
pub struct CachedPosition {
    pub place: QueuePlace,
    pub revision: u64,
    /// Number of users ever admitted, from the first snapshot that is at least as new as the position.
    pub admitted: Option<u64>,
    /// True if the draw took place after this read, and a new read of the position is scheduled.
    pub drawn: bool,
}

impl CachedPosition {
    /// Returns the position, extrapolated from a later snapshot.
    pub fn extrapolate(&mut self, latest: Option<Snapshot>) -> QueuePlace {
        let mut place = self.place.clone();
        let Some(latest) = latest.filter(|latest| latest.revision >= self.revision) else {
            return place;
        };
        let before = *self.admitted.get_or_insert(latest.admitted);
        if place.standing != QueueStanding::Waiting {
            return place;
        }
        // All users admitted since the position was read were ahead of this user.
        let since = u32::try_from(latest.admitted.saturating_sub(before)).unwrap_or(u32::MAX);
        let position = place.position.saturating_sub(since).max(1);
        let part = |wait_ms: u64| {
            let all = u128::from(wait_ms) * u128::from(position);
            u64::try_from(all / u128::from(place.position.max(1))).unwrap_or(u64::MAX)
        };
        place.wait_ms = place.wait_ms.map(part).filter(|_| !latest.paused);
        (place.position, place.ahead) = (position, position - 1);
        place
    }

    /// Returns the time between two updates to the user.
    pub fn update_interval(&self) -> Duration {
        match (self.place.standing, self.admitted) {
            (QueueStanding::Waiting, Some(_)) => {
                let wait = self.place.wait_ms.map_or(Duration::MAX, Duration::from_millis);
                (wait / 60).clamp(READ_INTERVAL_MIN, UPDATE_INTERVAL_MAX)
            }
            // No snapshot is as new as the position yet, so check again soon.
            (QueueStanding::Waiting, None) => READ_INTERVAL_MIN,
            _ => POSITION_TTL_IDLE,
        }
    }

    /// Returns how long the position is accurate enough.
    pub fn ttl(&self) -> Duration {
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
    /// Revision at which the position was read.
    pub revision: u64,
    /// The user's position; `None` if the event's waiting room has closed.
    pub place: Option<QueuePlace>,
}

/// A waiting user's subscription.
#[derive(Debug)]
pub struct Waiter {
    broadcaster: Arc<WaitingRoomBroadcaster>,
    user: UserId,
    snapshots: watch::Receiver<Option<Snapshot>>,
    user_signal: watch::Receiver<()>,
    cached: Option<CachedPosition>,
    /// Time of the next read of the position.
    reload_at: Instant,
    /// Time of the next update from the snapshot.
    update_at: Instant,
    last_sent: Option<QueuePlace>,
    ended: bool,
    _permit: OwnedSemaphorePermit,
}

impl Waiter {
    /// Waits for the next update. Returns `None` once the stream has ended.
    pub async fn next(&mut self, inventory: &Client) -> Option<PositionUpdate> {
        while !self.ended {
            if Instant::now() >= self.reload_at {
                self.reload_position(inventory).await;
            }
            let latest = *self.snapshots.borrow_and_update();
            if let Some(last_read) = &mut self.cached {
                let later = latest.filter(|latest| latest.revision > last_read.revision);
                let phase = later.map(|latest| latest.phase);
                self.ended |= phase == Some(QueuePhase::Closed);
                if phase == Some(QueuePhase::Admitting)
                    && last_read.place.standing == QueueStanding::InDraw
                    && !last_read.drawn
                {
                    last_read.drawn = true;
                    let entries = later.map_or(0, |latest| u64::from(latest.entries));
                    let turn =
                        u64::from(last_read.place.entry) % (entries / DRAWN_READS_PER_MS).max(1);
                    self.reload_at =
                        self.reload_at.min(Instant::now() + Duration::from_millis(turn));
                }
                if latest.is_none_or(|latest| latest.revision < last_read.revision) {
                    // Request a refresh: extrapolation needs a snapshot at least as new as the position.
                    self.broadcaster.mark_dirty();
                }
                let place = last_read.extrapolate(latest);
                self.update_at = Instant::now() + last_read.update_interval();
                if !self.ended && self.last_sent.as_ref() != Some(&place) {
                    self.last_sent = Some(place.clone());
                    return Some(PositionUpdate {
                        revision: last_read.revision,
                        place: Some(place),
                    });
                }
            }
            if self.ended {
                let revision = self.cached.as_ref().map_or(0, |last_read| last_read.revision);
                return Some(PositionUpdate { revision, place: None });
            }
            tokio::select! {
                changed = self.user_signal.changed() => {
                    changed.ok()?;
                    self.reload_at = Instant::now();
                }
                latest = self.snapshots.changed() => latest.ok()?,
                () = tokio::time::sleep_until(self.reload_at.min(self.update_at)) => {}
            }
        }
        None
    }

    /// Reads the position for the first time. Fails if the user has no entry.
    pub async fn load_position(&mut self, inventory: &Client) -> Result<(), Error> {
        let found = inventory.queue_place(self.broadcaster.event, self.user, false).await?;
        self.cache_position(found);
        Ok(())
    }

    fn cache_position(&mut self, found: Answered<QueuePlace>) {
        let (place, revision) = (found.value, found.at.revision);
        let last_read = CachedPosition { place, revision, admitted: None, drawn: false };
        self.reload_at = Instant::now() + last_read.ttl();
        self.cached = Some(last_read);
    }

    async fn reload_position(&mut self, inventory: &Client) {
        match inventory.queue_place(self.broadcaster.event, self.user, false).await {
            Ok(found) => self.cache_position(found),
            // The waiting room was closed, and its entries were deleted.
            Err(Error::Refused(_)) => self.ended = true,
            Err(error) => {
                tracing::debug!(event = %self.broadcaster.event, %error, "reading a waiting room position failed");
                self.reload_at = Instant::now() + RETRY_PAUSE;
            }
        }
    }
}
