//! Live seat maps: changes of seats, for all viewers.
//!
//! Each event with viewers has one board. When the change feed reports a change of the event, the board reads the
//! seats again, at most a few times a second, and sends the differences. So viewers always see the cluster's state at
//! one revision, and a thousand viewers cost no more than one.
//!
//! A viewer that names the last revision it has seen gets the changes since then, if the board still knows them, and
//! else the whole state: both lead to the same.
//!
//! The queue before a guarded event is followed in the same way, with one read for all who wait in it.
//! The state of both is in `broadcasters`.

use std::sync::Arc;
use std::time::Duration;

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use rowlock_client::types::{EventId, UserId};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::app::App;
use crate::broadcasters::seats::{self, SeatBroadcaster, Viewer};
use crate::broadcasters::too_many_viewers;
use crate::broadcasters::waiting_room::{self, RETRY_PAUSE, Waiter, WaitingRoomBroadcaster};
use crate::supervisor::supervise;

/// Time between two reads without a change. Words such as `ON_SALE` depend on the time, and a change may have been
/// missed.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Starts to follow an event's seats; `seen` is the revision that the viewer has.
pub fn subscribe_to_seats(app: &App, event: EventId, seen: Option<u64>) -> Result<Viewer, Problem> {
    let permit = app.broadcasters.permit()?;
    let look = |board: &Arc<SeatBroadcaster>| SeatBroadcaster::subscribe(board, seen, permit);
    let (looker, new) = app
        .broadcasters
        .seats
        .subscribe(event, || SeatBroadcaster::new(event), look)
        .ok_or_else(too_many_viewers)?;
    if let Some(board) = new {
        let of = app.clone();
        tokio::spawn(supervise(app.clone(), "seats", move |_| {
            refresh_seats(of.clone(), Arc::clone(&board)).boxed()
        }));
    }
    Ok(looker)
}

/// Starts to follow the place of `user` in the queue of an event.
pub fn subscribe_to_waiting_room(
    app: &App,
    event: EventId,
    user: UserId,
) -> Result<Waiter, Problem> {
    let permit = app.broadcasters.permit()?;
    let wait =
        |line: &Arc<WaitingRoomBroadcaster>| WaitingRoomBroadcaster::subscribe(line, user, permit);
    let (waiter, new) = app
        .broadcasters
        .waiting_rooms
        .subscribe(event, || WaitingRoomBroadcaster::new(event), wait)
        .ok_or_else(too_many_viewers)?;
    if let Some(line) = new {
        let of = app.clone();
        tokio::spawn(supervise(app.clone(), "queue", move |_| {
            refresh_waiting_room(of.clone(), Arc::clone(&line)).boxed()
        }));
    }
    Ok(waiter)
}

/// Keeps the board up to date until nobody follows it.
async fn refresh_seats(app: App, board: Arc<SeatBroadcaster>) {
    loop {
        let pause = match board.refresh(&app.replicas).await {
            Ok(()) => seats::READ_INTERVAL_MIN,
            Err(error) => {
                tracing::debug!(event = %board.event, %error, "read seats that are looked at");
                board.mark_dirty();
                RETRY_PAUSE
            }
        };
        if !wait_for_next_read(&app, &board.dirty, pause).await
            || app.broadcasters.seats.remove_if_idle(board.event, || board.is_idle())
        {
            return;
        }
    }
}

/// Keeps the line up to date until nobody waits in it.
async fn refresh_waiting_room(app: App, line: Arc<WaitingRoomBroadcaster>) {
    loop {
        let pause = match line.refresh(&app.replicas).await {
            Ok(()) => waiting_room::READ_INTERVAL_MIN,
            Err(error) => {
                tracing::debug!(event = %line.event, %error, "read a queue that users wait in");
                line.mark_dirty();
                RETRY_PAUSE
            }
        };
        if !wait_for_next_read(&app, &line.dirty, pause).await
            || app.broadcasters.waiting_rooms.remove_if_idle(line.event, || line.is_idle())
        {
            return;
        }
    }
}

/// Waits until it is time for the next read: once something has happened, but no earlier than `pause` after the last
/// read. Returns false if the server stops.
async fn wait_for_next_read(app: &App, touched: &Notify, pause: Duration) -> bool {
    let earliest = Instant::now() + pause;
    tokio::select! {
        () = touched.notified() => tokio::time::sleep_until(earliest).await,
        () = tokio::time::sleep(POLL_INTERVAL) => {}
        () = app.stopped() => return false,
    }
    true
}
