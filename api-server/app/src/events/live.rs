//! Live seat maps: changes of seats, for all viewers.
//!
//! Each event with viewers has one broadcaster. When the change feed reports a change of the event that its last read
//! lacks, the broadcaster reads the seats again, at most a few times a second, and sends the differences. So viewers
//! always see the cluster's state at one revision, and a thousand viewers cost no more than one viewer.
//!
//! A viewer that names the last revision it has seen gets the changes since then, if the broadcaster still has them,
//! and otherwise the whole state. The viewer ends up with the same seats either way.
//!
//! Waiting rooms work in the same way, with one read for all waiting users. The state of both is in `broadcasters`.

use std::sync::Arc;
use std::time::Duration;

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use rowlock_client::types::{EventId, UserId};
use tokio::time::Instant;

use crate::app::App;
use crate::app::supervisor::supervise;
use crate::broadcasters::message::Encoding;
use crate::broadcasters::seats::{self, SeatBroadcaster, Viewer};
use crate::broadcasters::too_many_viewers;
use crate::broadcasters::waiting_room::{self, RETRY_PAUSE, Waiter, WaitingRoomBroadcaster};

/// Interval at which a broadcaster reads even if no change was reported. Statuses such as `ON_SALE` depend on the
/// time, and a change may have been missed.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Subscribes to an event's seats; `seen` is the revision that the viewer has.
pub fn subscribe_to_seats(
    app: &App,
    event: EventId,
    seen: Option<u64>,
    encoding: Encoding,
) -> Result<Viewer, Problem> {
    let permit = app.broadcasters.acquire_viewer_permit()?;
    let subscribe = |broadcaster: &Arc<SeatBroadcaster>| {
        SeatBroadcaster::subscribe(broadcaster, seen, encoding, permit)
    };
    let (viewer, new) = app
        .broadcasters
        .seats
        .subscribe(event, || SeatBroadcaster::new(event), subscribe)
        .ok_or_else(too_many_viewers)?;
    if let Some(broadcaster) = new {
        app.spawn(|app| {
            supervise(app.clone(), "seats", move |_| {
                refresh_seats(app.clone(), Arc::clone(&broadcaster)).boxed()
            })
        });
    }
    Ok(viewer)
}

/// Subscribes to the position of `user` in an event's waiting room.
pub fn subscribe_to_waiting_room(
    app: &App,
    event: EventId,
    user: UserId,
) -> Result<Waiter, Problem> {
    let permit = app.broadcasters.acquire_viewer_permit()?;
    let subscribe = |broadcaster: &Arc<WaitingRoomBroadcaster>| {
        WaitingRoomBroadcaster::subscribe(broadcaster, user, permit)
    };
    let (waiter, new) = app
        .broadcasters
        .waiting_rooms
        .subscribe(event, || WaitingRoomBroadcaster::new(event), subscribe)
        .ok_or_else(too_many_viewers)?;
    if let Some(broadcaster) = new {
        app.spawn(|app| {
            supervise(app.clone(), "queue", move |_| {
                refresh_waiting_room(app.clone(), Arc::clone(&broadcaster)).boxed()
            })
        });
    }
    Ok(waiter)
}

/// Refreshes a seat broadcaster until it has no viewers.
async fn refresh_seats(app: App, broadcaster: Arc<SeatBroadcaster>) {
    loop {
        let pause = match broadcaster.refresh(&app.replicas).await {
            Ok(()) => seats::read_interval(broadcaster.seat_count(), app.fleet.size()),
            Err(error) => {
                tracing::debug!(event = %broadcaster.event, %error, "refreshing a live seat map failed");
                broadcaster.mark_dirty();
                RETRY_PAUSE
            }
        };
        if !wait_for_next_read(&app, broadcaster.outdated(), pause).await
            || app.broadcasters.seats.remove_if_idle(broadcaster.event, || broadcaster.is_idle())
        {
            return;
        }
    }
}

/// Refreshes a waiting room's broadcaster until it has no subscribers.
async fn refresh_waiting_room(app: App, broadcaster: Arc<WaitingRoomBroadcaster>) {
    loop {
        let pause = match broadcaster.refresh(&app.replicas).await {
            Ok(()) => waiting_room::READ_INTERVAL_MIN,
            Err(error) => {
                tracing::debug!(event = %broadcaster.event, %error, "refreshing a waiting room failed");
                broadcaster.mark_dirty();
                RETRY_PAUSE
            }
        };
        if !wait_for_next_read(&app, broadcaster.dirty.notified(), pause).await
            || app
                .broadcasters
                .waiting_rooms
                .remove_if_idle(broadcaster.event, || broadcaster.is_idle())
        {
            return;
        }
    }
}

/// Waits until `outdated` ends or the poll interval has passed, but at least for `pause`. Returns false if the
/// server is stopping.
async fn wait_for_next_read(
    app: &App,
    outdated: impl Future<Output = ()>,
    pause: Duration,
) -> bool {
    let earliest = Instant::now() + pause;
    tokio::select! {
        () = outdated => tokio::time::sleep_until(earliest).await,
        () = tokio::time::sleep(POLL_INTERVAL) => {}
        () = app.stopped() => return false,
    }
    true
}
