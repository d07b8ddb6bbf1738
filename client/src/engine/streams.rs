//! Live seats and named consumers.
//!
//! The feed only says when to read an event's seats again. Their state also depends on channels, quotas and waitlists,
//! so folding the changes here would be a second copy of the cluster's rules.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{Stream, StreamExt as _, stream};
use tokio::time::Instant;

use super::connect::Engine;
use super::error::{BoxError, Error};
use super::event::Event;
use super::labels::{Scope, Seat};
use crate::feed::consume::{Consumer, Handle};
use crate::feed::watch::{Watch, WatchError};
use crate::model::error::Error as CallError;
use crate::model::key::request_key;
use crate::model::types::{
    AreaCounts, Change, ChangeKind, EventId, SeatMapHash, SeatState, SeatsReturned, ShardId,
};
use crate::transport::client::Client;

/// Shortest time between two reads of one stream.
const READ_INTERVAL: Duration = Duration::from_millis(100);
const LEASE: Duration = Duration::from_secs(10);

/// An item of [`Event::seats`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct SeatUpdate {
    /// True if it lists all seats and areas. Otherwise it lists those that have changed.
    pub is_snapshot: bool,
    /// Seats with their state, in the map's order. A seat that is allocated to a sales channel is `Blocked`.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::states"))]
    pub seats: Vec<(Arc<Seat>, SeatState)>,
    /// Names of areas, with the number of their available places.
    pub areas: Vec<(String, u32)>,
    /// The current price of each [category](Seat::category), in minor units. Every update has all of them.
    pub prices: BTreeMap<String, u64>,
    /// The revision of the event's shard at which this was true.
    pub revision: u64,
}

impl Event {
    /// Follows the state of the seats: first a snapshot, then the differences, at most ten times a second. It waits
    /// through outages, and gives a new snapshot if the prices or the seating plan have changed, or the change feed was
    /// compacted meanwhile. Each stream reads from the cluster, so share one among many viewers.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event) -> Result<(), BoxError> {
    /// use rowlock_client::dependencies::futures_util::TryStreamExt as _;
    ///
    /// let mut seats = show.seats();
    /// while let Some(update) = seats.try_next().await? {
    ///     for (seat, state) in update.seats {
    ///         println!("{seat} is {state:?}, and costs {}", update.prices[&seat.category]);
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The stream ends after [`Error::NotDone`] if the cluster gives no first snapshot, or rejects the certificate.
    pub fn seats(&self) -> impl Stream<Item = Result<SeatUpdate, Error>> + Send + Unpin + use<> {
        let live = LiveSeats {
            scope: Arc::clone(&self.scope),
            event: self.id,
            map: None,
            watch: None,
            last_read: None,
            states: Vec::new(),
            areas: Vec::new(),
            prices: Vec::new(),
        };
        stream::try_unfold(live, |mut live| async move { Ok(Some((live.next().await?, live))) })
            .boxed()
    }
}

struct LiveSeats {
    scope: Arc<Scope>,
    event: EventId,
    map: Option<SeatMapHash>,
    /// `None` if a snapshot is due.
    watch: Option<Watch>,
    /// The time and the revision.
    last_read: Option<(Instant, u64)>,
    states: Vec<SeatState>,
    areas: Vec<u32>,
    prices: Vec<u64>,
}

impl LiveSeats {
    async fn next(&mut self) -> Result<SeatUpdate, Error> {
        loop {
            self.wait_for_change().await?;
            let update = self.read().await?;
            if update.is_snapshot || !update.seats.is_empty() || !update.areas.is_empty() {
                return Ok(update);
            }
        }
    }

    async fn wait_for_change(&mut self) -> Result<(), Error> {
        let (event, Some((read_at, revision))) = (self.event, self.last_read) else {
            return Ok(());
        };
        let is_news = |it: &Change| it.revision > revision && may_move_seats(&it.kind, event);
        while let Some(watch) = &mut self.watch {
            match watch.next_shared().await {
                Ok(batch) if batch.changes().iter().any(is_news) => break,
                Ok(_) => {}
                Err(WatchError::Compacted { .. }) => self.watch = None,
                Err(error) => {
                    return Err(Error::NotDone(CallError::unavailable(error.to_string())));
                }
            }
        }
        tokio::time::sleep_until(read_at + READ_INTERVAL).await;
        Ok(())
    }

    async fn read(&mut self) -> Result<SeatUpdate, Error> {
        let (engine, event) = (&self.scope.engine.clone(), self.event);
        let limit = if self.last_read.is_some() { Duration::MAX } else { engine.timeout };
        let found = engine.with_timeout(limit).read(|| engine.client.seats(event)).await?;
        let revision = found.at.revision;

        let spec = &found.value.event.spec;
        let is_snapshot =
            self.watch.is_none() || self.map != Some(spec.map) || self.prices != spec.prices;
        if is_snapshot {
            let labels =
                Arc::clone(&engine.with_timeout(limit).scope_of(&found.value.event).await?.labels);
            self.scope = Arc::new(Scope { engine: engine.clone(), labels });
            (self.map, self.states, self.areas) = (Some(spec.map), Vec::new(), Vec::new());
            self.prices.clone_from(&spec.prices);
            self.watch = Some(engine.client.watch(ShardId(found.at.shard), revision));
        }
        self.last_read = Some((Instant::now(), revision));

        let labels = &self.scope.labels;
        let prices = labels.prices_by_category(&self.prices);
        let areas = found.value.event.areas.iter().map(AreaCounts::available).collect();
        let areas = replace(&mut self.areas, areas, labels.map.areas.iter().map(|it| &it.name));
        let seats = replace(&mut self.states, found.value.states, labels.seats.iter());
        Ok(SeatUpdate { is_snapshot, seats, areas, prices, revision })
    }
}

/// Replaces `old`, and returns the values that differ from it, each with its name.
fn replace<'a, N: Clone + 'a, T: Copy + PartialEq>(
    old: &mut Vec<T>,
    new: Vec<T>,
    names: impl Iterator<Item = &'a N>,
) -> Vec<(N, T)> {
    let changed =
        names.zip(&new).enumerate().filter(|&(at, (_, value))| old.get(at) != Some(value));
    let changed = changed.map(|(_, (name, value))| (name.clone(), *value)).collect();
    *old = new;
    changed
}

fn may_move_seats(kind: &ChangeKind, of: EventId) -> bool {
    match kind {
        ChangeKind::EventChanged { event, .. }
        | ChangeKind::SeatsHeld { event, .. }
        | ChangeKind::SeatsReturned(SeatsReturned { event, .. })
        | ChangeKind::SeatsSold { event, .. }
        | ChangeKind::PlacesChanged { event, .. }
        | ChangeKind::SeatsBlocked { event, .. }
        | ChangeKind::SeatsUnblocked { event, .. }
        | ChangeKind::PlacesBlocked { event, .. }
        | ChangeKind::Waitlist { event, .. }
        | ChangeKind::Terms { event, .. } => *event == of,
        ChangeKind::HoldsExpired(holds) => holds.iter().any(|it| it.event == of),
        ChangeKind::Other => true,
        ChangeKind::PaymentStarted { .. }
        | ChangeKind::IntentAttached { .. }
        | ChangeKind::PaymentFailed { .. }
        | ChangeKind::RefundOwed { .. }
        | ChangeKind::VenuePut { .. }
        | ChangeKind::UserChanged { .. }
        | ChangeKind::SeatMapSealed { .. }
        | ChangeKind::HoldExtended { .. }
        | ChangeKind::PlacesRefunded { .. }
        | ChangeKind::RefundSettled { .. }
        | ChangeKind::TicketTransferred { .. }
        | ChangeKind::TicketRedeemed { .. }
        | ChangeKind::TicketUnredeemed { .. }
        | ChangeKind::Queue { .. }
        | ChangeKind::TicketVoided { .. }
        | ChangeKind::ScanConflict { .. }
        | ChangeKind::Money { .. }
        | ChangeKind::Consumer { .. }
        | ChangeKind::Organisation(_) => false,
    }
}

/// A message for the handler of [`Engine::consume`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// A change. Its shard and revision together identify it.
    Changed { shard: ShardId, change: Box<Change> },
    /// Changes of this shard were deleted before they were handled, or a restore may have lost some that were. Read what
    /// you need again, as with [`Event::orders`].
    Gap { shard: ShardId },
}

impl Engine {
    /// Gives every change in the cluster to `handler`, until this future is dropped. A new name begins with the oldest
    /// change; a known one resumes where it stopped. Of several processes with one name, one works on each shard.
    ///
    /// A shard's changes come in order, and **at least once**: again after a restart, and until the handler succeeds.
    /// They include those of other shops. The cluster keeps changes for a name until it is removed.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine) -> Result<(), BoxError> {
    /// use rowlock_client::types::ChangeKind;
    ///
    /// let send_tickets = |notice| async move {
    ///     if let Notice::Changed { change, .. } = notice
    ///         && let ChangeKind::SeatsSold { booking, .. } = change.kind
    ///     {
    ///         println!("sending the tickets of {booking}");
    ///     }
    ///     Ok(())
    /// };
    /// let task = tokio::spawn(engine.consume("my-shop.tickets", send_tickets));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// It waits through outages, and returns only permanent errors: refused with `invalid` unless the name has 1 to 64 of
    /// `a-z 0-9 . _ -`, or [`Error::NotDone`] if the nodes reject the certificate.
    pub fn consume<'a, F>(
        &self,
        name: &str,
        handler: impl Fn(Notice) -> F + Send + Sync + 'a,
    ) -> BoxFuture<'a, Result<Infallible, Error>>
    where
        F: Future<Output = Result<(), BoxError>> + Send + 'a,
    {
        let consumer =
            Consumer { name: name.to_owned(), holder: request_key().to_string(), lease: LEASE };
        let client = self.client.clone();
        // Boxed, because the compiler can't prove that an `async fn` with a caller's closure is `Send`.
        Box::pin(async move {
            let (client, consumer, handler) = (&client, &consumer, &handler);
            let shards = (0..client.shard_count()).map(|shard| async move {
                client
                    .try_consume(
                        ShardId(shard),
                        consumer,
                        &mut Handler { client, handler },
                        pending(),
                    )
                    .await
            });
            try_join_all(shards).await.map_err(Error::from_query)?;
            pending().await
        })
    }
}

struct Handler<'a, H> {
    client: &'a Client,
    handler: &'a H,
}

impl<H, F> Handle for Handler<'_, H>
where
    H: Fn(Notice) -> F + Sync,
    F: Future<Output = Result<(), BoxError>> + Send,
{
    type Error = String;

    // A change that fails must not bring back those before it.
    const STEP_MAX: usize = 1;

    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> Result<(), String> {
        for change in changes {
            let notice = Notice::Changed { shard, change: Box::new(change.clone()) };
            (self.handler)(notice).await.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    async fn restored(&mut self, shard: ShardId, _began: u64) -> Result<(), String> {
        (self.handler)(Notice::Gap { shard }).await.map_err(|error| error.to_string())
    }

    async fn read_anew(&mut self, shard: ShardId, _oldest: Option<u64>) -> Result<u64, String> {
        // Read first, so that the handler sees at least this revision.
        let revision =
            self.client.stats(shard).await.map_err(|error| error.to_string())?.at.revision;
        (self.handler)(Notice::Gap { shard }).await.map_err(|error| error.to_string())?;
        Ok(revision)
    }
}
