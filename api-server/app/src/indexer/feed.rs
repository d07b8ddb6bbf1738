//! Keeps the index up to date: reads each shard once, then follows its changes.
//!
//! Most changes of seats are counted from the feed alone. After other changes (a changed event, a sale whose payment
//! may have come after the hold expired), the event is read again, a few at a time. Duplicate deliveries are recognised
//! by their revision.

use std::collections::BTreeSet;
use std::time::Duration;

use api_base::fault_log::Fault;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{
    BookingState, Change, ChangeKind, Event, EventId, SeatsReturned, ShardId,
};
use rowlock_client::{Answered, WatchError};
use rowlock_facts::attributes::{self, AttributesOf};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::pending::Pending;
use crate::app::App;
use crate::app::as_indexed::as_indexed;

const LOADING: Fault = Fault::warning(
    "loading the events of a shard failed",
    "loading the events of a shard works again",
);
const FOLLOWING: Fault =
    Fault::warning("following a shard's feed failed", "following a shard's feed works again");

const PAGE_EVENTS: u32 = 200;
/// Limit of changes from before this server's start that are replayed into the idempotency cache.
const READ_BACK_MAX: u64 = 10_000;
const READ_BACK_TIME_MAX: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(500);
/// Interval at which events with outdated counts are read again, unless the fleet is large; `REFRESH_MAX` limits the
/// number of events per refresh.
const REFRESH_EVERY: Duration = Duration::from_secs(2);
const REFRESH_MAX: usize = 20;

/// Follows one shard's feed until `stop`. After a panic, `from_scratch` is set and the whole shard is reloaded,
/// because the list of stale events is lost and the feed may deliver the change that caused the panic again.
pub(crate) async fn follow(app: App, shard: ShardId, stop: CancellationToken, from_scratch: bool) {
    let endless = async {
        // A persistent index resumes the feed at its stored revision.
        if let Some(revision) = app.index.position(shard).filter(|_| !from_scratch) {
            tracing::debug!(shard = shard.0, revision, "resuming the feed of a shard");
            app.index.mark_shard_loaded(shard);
            replay_recent_changes(&app, shard, revision).await;
            follow_from(&app, shard, revision).await;
        }
        loop {
            let loaded = load_shard(&app, shard).await;
            app.faults.record(LOADING, format_args!("shard {}", shard.0), &loaded);

            if let Ok(revision) = loaded {
                replay_recent_changes(&app, shard, revision).await;
                app.index.mark_shard_loaded(shard);
                app.index.advance_to(shard, revision);
                app.broadcasters.mark_all_dirty();
                follow_from(&app, shard, revision).await;
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    if stop.run_until_cancelled(endless).await.is_none() {
        tracing::debug!(shard = shard.0, "stopped following a shard");
    }
}

/// Reads every event of the shard. Returns the revision from which the feed has to continue.
async fn load_shard(app: &App, shard: ShardId) -> Result<u64, rowlock_client::Error> {
    let mut after = None;
    let mut from = u64::MAX;
    app.index.begin_load(shard);
    loop {
        app.index.wait_for_room().await;
        let page = app.replicas.events_of(shard, after, PAGE_EVENTS).await?;
        // The feed resumes at the revision of the oldest page, so that it delivers every change that any page lacks.
        from = from.min(page.at.revision);
        after = page.value.items.last().map(|event| event.id);
        // Attributes are read after their events, so that they are at least as new as the revision in the index.
        let reads = page.value.items.iter().map(|event| attributes::read(&app.replicas, event.id));
        let attributes = try_join_all(reads.collect::<Vec<_>>()).await?;
        for (event, attributes) in page.value.items.into_iter().zip(attributes) {
            app.events.refresh(&event);
            let event = as_indexed(app, &app.replicas, event).await?;
            app.index.put(event, &attributes, page.at.revision);
        }
        if !page.value.more || after.is_none() {
            return Ok(from);
        }
    }
}

/// Replays the last changes before `revision` into the idempotency cache, since a client may retry a request here that
/// another server has just applied.
async fn replay_recent_changes(app: &App, shard: ShardId, revision: u64) {
    let after = revision.saturating_sub(READ_BACK_MAX);
    let mut feed = app.inventory.watch(shard, after);
    let reading = async {
        let mut read = after;
        while read < revision {
            let batch = match feed.next_shared().await {
                Ok(batch) => batch,
                // The feed begins later after a restore, and on a replica that began with a snapshot.
                Err(WatchError::Compacted { oldest: Some(oldest) }) if oldest > read => {
                    (read, feed) = (oldest, app.inventory.watch(shard, oldest));
                    continue;
                }
                Err(_) => break,
            };
            let before = batch.changes().iter().take_while(|change| change.revision <= revision);
            before.for_each(|change| app.idempotency_cache.observe(change));
            // An empty batch does not advance the position, because the replica that sent it may lag behind.
            read = batch.changes().last().map_or(read, |change| change.revision);
        }
    };
    if tokio::time::timeout(READ_BACK_TIME_MAX, reading).await.is_err() {
        tracing::debug!(shard = shard.0, "replaying the recent changes of a shard timed out");
    }
    app.idempotency_cache.advance_to(shard, revision);
}

/// Follows the feed until it has a gap, or the index has lost the shard's documents.
async fn follow_from(app: &App, shard: ShardId, revision: u64) {
    app.report_index.with(shard, |it| it.follow_from(revision));
    let mut feed = app.inventory.watch(shard, revision);
    let mut pending = Pending::new(app.index.is_persistent());
    let mut seen = revision;
    let mut next_refresh = Instant::now() + REFRESH_EVERY;
    while !app.index.needs_reload(shard) {
        match tokio::time::timeout_at(next_refresh, feed.next_shared()).await {
            Ok(Ok(batch)) => {
                app.faults.succeeded(FOLLOWING, format_args!("shard {}", shard.0));
                app.index.record_heartbeat(shard);
                app.index.record_log_time(batch.changes().last().map_or(0, |it| it.time_ms));
                app.report_index.with(shard, |it| it.observe(batch.changes()));
                let mut changed = BTreeSet::new();
                for change in batch.changes() {
                    apply_change(app, change, &mut changed, &mut pending);
                    app.broadcasters.observe(change.revision, &change.kind);
                    app.payment_quota.observe(shard, change);
                    app.pending_restore.observe(shard, &change.kind);
                    app.idempotency_cache.observe(change);
                    app.metrics.count_expired_holds(app.expiry_tracker.observe(&change.kind));
                    app.buyer_rules.observe(&change.kind);
                    app.date_labels.observe_with_terms(&change.kind);
                    app.sellable.observe(&change.kind);
                    app.streets.observe(&change.kind);
                    app.attribute_cache.observe(&change.kind);
                    seen = seen.max(change.revision);
                }
                app.risk.tracker.observe(batch.changes());
                app.idempotency_cache.advance_to(shard, seen);
                for event in changed {
                    // Seats may have been held or sold in this batch before the index contained the event. In that
                    // case the event is marked as recently active after it is loaded.
                    let is_sold = pending.is_stale(event);
                    reload_events(app, &[event], &mut pending).await;
                    if is_sold {
                        app.index.adjust(event, 0, |_| {});
                    }
                }
                let changes = batch.changes().iter();
                let events =
                    changes.filter(|it| matches!(it.kind, ChangeKind::EventChanged { .. }));
                events.for_each(|change| app.index.record_change_time(change.time_ms));
                app.index.advance_to(shard, pending.indexed_revision(seen));
            }
            Ok(Err(WatchError::Compacted { .. })) => {
                tracing::info!(shard = shard.0, "the feed was compacted; reloading the shard");
                return;
            }
            Ok(Err(error)) => {
                app.faults.failed(FOLLOWING, format_args!("shard {}", shard.0), error);
                return;
            }
            Err(_) => {}
        }
        if Instant::now() >= next_refresh {
            let events = pending.next_refresh(app.fleet.size(), REFRESH_MAX);
            reload_events(app, &events, &mut pending).await;
            app.index.advance_to(shard, pending.indexed_revision(seen));
            next_refresh = Instant::now() + REFRESH_EVERY;
        }
    }
}

/// Applies a change to the index. Events in `changed` are read again at once, stale ones at a later refresh.
#[deny(clippy::wildcard_enum_match_arm, reason = "a new kind of change must be decided here")]
fn apply_change(
    app: &App,
    change: &Change,
    changed: &mut BTreeSet<EventId>,
    pending: &mut Pending,
) {
    let revision = change.revision;
    let returned = |back: &SeatsReturned, pending: &mut Pending| {
        let count = seat_count(&back.seats);
        let known = app.index.adjust(back.event, revision, |counts| {
            counts.held = counts.held.saturating_sub(count);
            counts.free = counts.free.saturating_add(count).min(counts.total);
        });
        pending.mark_changed(back.event, revision);
        if !known {
            pending.mark_stale(back.event);
        }
    };
    match &change.kind {
        ChangeKind::EventChanged { event, .. } => {
            pending.mark_changed(*event, revision);
            pending.mark_edited(*event);
            changed.insert(*event);
        }
        ChangeKind::SeatsHeld { event, seats: held, .. } => {
            let count = seat_count(held);
            let known = app.index.adjust(*event, revision, |counts| {
                counts.free = counts.free.saturating_sub(count);
                counts.held = counts.held.saturating_add(count);
            });
            pending.mark_changed(*event, revision);
            if !known {
                pending.mark_stale(*event);
            }
        }
        ChangeKind::SeatsReturned(back) if back.state == BookingState::Refunded => {
            pending.mark_changed(back.event, revision);
            pending.mark_stale(back.event);
        }
        ChangeKind::SeatsReturned(back) => returned(back, pending),
        ChangeKind::HoldsExpired(holds) => {
            // One change ends many holds. Their seats are added up by event, since an event counts each revision only
            // once.
            let mut events: Vec<SeatsReturned> = Vec::new();
            for hold in holds {
                match events.iter_mut().find(|known| known.event == hold.event) {
                    Some(known) => known.seats.extend(&hold.seats),
                    None => events.push(hold.clone()),
                }
            }
            for back in &events {
                returned(back, pending);
            }
        }
        ChangeKind::SeatsSold { event, .. } => {
            // The sold seats were held before, or free if the payment came late. The change doesn't say which, so the
            // event is read again.
            app.index.adjust(*event, 0, |_| {});
            pending.mark_changed(*event, revision);
            pending.mark_stale(*event);
        }
        // A category may have lost its last place or got one back, so the prices in the document may be outdated too.
        ChangeKind::SeatsBlocked { event, .. }
        | ChangeKind::SeatsUnblocked { event, .. }
        | ChangeKind::PlacesBlocked { event, .. } => {
            app.index.adjust(*event, 0, |_| {});
            pending.mark_changed(*event, revision);
            pending.mark_stale(*event);
            pending.mark_edited(*event);
        }
        // These changes return sold seats, or alter which places are on public sale. The new counts can't be derived
        // from the change, so the event is read again.
        ChangeKind::PlacesChanged { event, .. }
        | ChangeKind::Terms {
            event,
            change:
                TermsChange::ChannelPut(_)
                | TermsChange::SeatsKept { .. }
                | TermsChange::SeatsFreed(_)
                | TermsChange::ChannelReleased(_),
        } => {
            app.index.adjust(*event, 0, |_| {});
            pending.mark_changed(*event, revision);
            pending.mark_stale(*event);
        }
        ChangeKind::PaymentStarted { .. }
        | ChangeKind::Terms { .. }
        | ChangeKind::IntentAttached { .. }
        | ChangeKind::PaymentFailed { .. }
        | ChangeKind::RefundOwed { .. }
        | ChangeKind::VenuePut { .. }
        | ChangeKind::UserChanged { .. }
        | ChangeKind::Organisation(_)
        | ChangeKind::SeatMapSealed { .. }
        | ChangeKind::HoldExtended { .. }
        | ChangeKind::PlacesRefunded { .. }
        | ChangeKind::RefundSettled { .. }
        | ChangeKind::TicketTransferred { .. }
        | ChangeKind::TicketRedeemed { .. }
        | ChangeKind::TicketUnredeemed { .. }
        | ChangeKind::Queue { .. }
        | ChangeKind::Money { .. }
        | ChangeKind::Waitlist { .. }
        | ChangeKind::TicketVoided { .. }
        | ChangeKind::ScanConflict { .. }
        | ChangeKind::Consumer { .. }
        | ChangeKind::Other => {}
        _ => {}
    }
}

fn seat_count(seats: &[u32]) -> u32 {
    u32::try_from(seats.len()).unwrap_or(u32::MAX)
}

/// Reads an event, and then its attributes. The event is cached as it is, and returned as the index counts it.
async fn read_event(
    app: &App,
    event: EventId,
) -> Result<(Answered<Event>, AttributesOf<EventId>), rowlock_client::Error> {
    let Answered { value: found, at } = app.replicas.event(event).await?;
    let attributes = attributes::read(&app.replicas, event).await?;
    app.events.refresh(&found);

    let value = as_indexed(app, &app.replicas, found).await?;
    Ok((Answered { value, at }, attributes))
}

/// Reads the events at once, so that the reads share messages, and the feed waits for only two round trips.
async fn reload_events(app: &App, events: &[EventId], pending: &mut Pending) {
    let reads: Vec<_> = events.iter().map(|&event| read_event(app, event)).collect();
    for (&event, read) in events.iter().zip(join_all(reads).await) {
        match read {
            Ok((found, attributes)) => {
                if pending.is_edited(event) {
                    app.index.put(found.value, &attributes, found.at.revision);
                } else {
                    app.index.update_counts(found.value, &attributes, found.at.revision);
                }
                pending.mark_written(event);
            }
            Err(error) => {
                tracing::debug!(%event, %error, "reloading a changed event failed");
                pending.mark_stale(event);
            }
        }
    }
}
