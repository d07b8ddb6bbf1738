//! Stale reads for visitors who only browse: followers answer them from their own state (P9).
//!
//! `Rowlock-Age-Ms` says how old a response may be; a response without it is current. Callers who sell, buy or are
//! authenticated get current reads, unless they give a `maxAge`. Stale reads have these consequences:
//!
//! - A page offers a seat that is taken. The hold is refused, as in any race.
//! - A user writes through this server, then reads anonymously: no response is older than this server's last write.
//! - An event was just published: a stale "not found" is checked with a current read.
//! - The next replica is behind the previous one: the client retries (`Client::from_replicas`).
//! - A follower is partitioned: it knows its staleness from its own probes of the leader
//!   (`node/src/group/staleness.rs`).
//! - No follower answers: the leader does. There is no leader: older data is accepted, up to `ANONYMOUS_AGE_MAX`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use api_base::position::with_age;
use api_base::problem::Problem;
use api_base::query::Query;
use http::Response;
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_client::{Answered, Client, Error};

use crate::access::{self, find};
use crate::app::App;
use crate::caches::seats::SeatSnapshot;
use crate::identity::caller::Caller;

/// Greatest age of an answer while the cluster is healthy, even if the caller accepts older ones.
const NORMAL_AGE_MAX: Duration = Duration::from_secs(1);
/// Timeout of a read within `NORMAL_AGE_MAX`. After the timeout, an older answer is accepted.
const NORMAL_READ_TIME_MAX: Duration = Duration::from_secs(1);
/// Greatest age of an answer for anonymous visitors.
const ANONYMOUS_AGE_MAX: Duration = Duration::from_secs(10);
const SECONDS_MAX: u32 = 3_600;

/// The greatest age of an answer.
#[derive(Clone, Copy, Debug)]
pub struct MaxAge(Duration);

impl MaxAge {
    /// Requires a linearizable read, which reflects every completed change.
    pub const CURRENT: Self = Self(Duration::ZERO);

    /// Returns the age limit for requests without `maxAge`. Authenticated callers get current reads, since they may be
    /// reading something that they have just changed through another server.
    pub const fn default_for(is_known: bool) -> Self {
        if is_known { Self::CURRENT } else { Self(ANONYMOUS_AGE_MAX) }
    }

    /// Returns the caller's `maxAge`, if there is one.
    pub fn from_query(query: &Query) -> Result<Option<Self>, Problem> {
        let Some(seconds) = query.number::<u32>("maxAge")? else { return Ok(None) };
        if seconds > SECONDS_MAX {
            return Err(Problem::field("maxAge", format!("must be 0 to {SECONDS_MAX} seconds")));
        }
        Ok(Some(Self(Duration::from_secs(seconds.into()))))
    }

    pub const fn reads(self, app: &App, event: EventId) -> Reads<'_> {
        Reads { app, event, age_max: self.0, oldest_ms: AtomicU32::new(0) }
    }
}

/// Returns a client whose reads need no round among the replicas, and may be a second old. It is for data that can't
/// change once it exists, so a caller who doesn't find it must read again, or rely on a command.
fn recent_reads(app: &App) -> Client {
    app.inventory.from_replicas(NORMAL_AGE_MAX)
}

/// Returns the id of an event that the caller may see. Unlike the cache of events, it fails while the shard is down.
pub async fn visible_event_id(
    app: &App,
    id: &str,
    caller: Option<&Caller>,
) -> Result<EventId, Problem> {
    let event = find::event_id(id)?;
    let inventory = recent_reads(app);
    let is_published = find::optional(inventory.event(event).await)?
        .is_some_and(|found| found.value.state != EventState::Draft);

    if !is_published {
        Box::pin(access::visible_event(app, id, caller)).await?;
    }
    Ok(event)
}

/// Makes the reads of an event for one response, and tracks the age of the oldest.
#[derive(Debug)]
pub struct Reads<'a> {
    pub app: &'a App,
    pub event: EventId,
    age_max: Duration,
    /// Age of the oldest part of the answer.
    oldest_ms: AtomicU32,
}

impl Reads<'_> {
    pub const fn are_current(&self) -> bool {
        self.age_max.is_zero()
    }

    /// Calls `read` with a client that allows stale reads from followers. If no recent enough data is available,
    /// retries with the caller's full age limit.
    pub async fn read<T, F>(&self, read: impl Fn(Client) -> F) -> Result<Answered<T>, Error>
    where
        F: Future<Output = Result<Answered<T>, Error>>,
    {
        let inventory = &self.app.inventory;
        if self.are_current() {
            return read(inventory.clone()).await;
        }
        let since_write = inventory.since_write(self.event.slot());
        let usual = since_write.map_or(NORMAL_AGE_MAX, |since| since.min(NORMAL_AGE_MAX));
        let usual = inventory.from_replicas(usual).with_call_timeout(NORMAL_READ_TIME_MAX);
        let mut found = read(usual).await;
        if self.age_max > NORMAL_AGE_MAX && matches!(found, Err(Error::Unavailable { .. })) {
            found = read(inventory.from_replicas(self.age_max)).await;
        }
        match &mut found {
            Ok(found) => self.record_age(*found.at.age_ms.get_or_insert(0)),
            Err(Error::Refused(refusal)) => {
                self.record_age(refusal.at.as_ref().and_then(|at| at.age_ms).unwrap_or(0));
            }
            Err(_) => {}
        }
        found
    }

    /// Like `read`, for a resource that the caller requests by id. If the stale read doesn't find it, retries with a
    /// current read.
    pub async fn find<T, F>(&self, read: impl Fn(Client) -> F) -> Result<Answered<T>, Error>
    where
        F: Future<Output = Result<Answered<T>, Error>>,
    {
        match self.read(&read).await {
            Err(Error::Refused(_)) if !self.are_current() => read(self.app.replicas.clone()).await,
            found => found,
        }
    }

    fn record_age(&self, age_ms: u32) {
        self.oldest_ms.fetch_max(age_ms, Ordering::Relaxed);
    }

    /// Returns the seats, with one read for all concurrent requests.
    pub async fn seats(&self) -> Result<Arc<SeatSnapshot>, Error> {
        if self.are_current() {
            return self.app.seat_cache.get(&self.app.replicas, self.event).await;
        }
        let event = self.event;
        let read = || self.read(move |client| async move { client.seats(event).await });
        let found = self.app.stale_seat_cache.get_with(event, read).await?;
        let age_ms = found.seats.at.age_ms.unwrap_or(0);
        if Duration::from_millis(age_ms.into()) > self.age_max {
            // The shared read was made for a caller with a higher age limit, or has waited behind other scans.
            return Ok(Arc::new(SeatSnapshot::new(Box::pin(read()).await?)));
        }
        self.record_age(age_ms);
        Ok(found)
    }

    /// Returns the event, if the caller may see it.
    pub async fn visible_event(&self, caller: Option<&Caller>) -> Result<Answered<Event>, Problem> {
        let id = self.event;
        if !self.are_current() {
            match self.read(|client| async move { client.event(id).await }).await {
                Ok(found) => {
                    if access::require_visible(self.app, caller, &found.value).await.is_ok() {
                        return Ok(found);
                    }
                }
                Err(Error::Refused(_)) => {}
                Err(error) => return Err(error.into()),
            }
            // The event may have been published since the stale read, so read it again.
        }
        access::visible_event(self.app, &id.to_string(), caller).await
    }

    /// Adds the header that says how old an answer may be.
    pub fn with_age_header<B>(&self, response: Response<B>) -> Response<B> {
        if self.are_current() {
            return response;
        }
        let oldest_ms = self.oldest_ms.load(Ordering::Relaxed);
        with_age(response, Duration::from_millis(oldest_ms.into()))
    }
}
