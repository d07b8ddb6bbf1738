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
use crate::broadcasters::full;
use crate::broadcasters::seats::{self, Board, Looker};
use crate::broadcasters::waiting_room::{self, Line, RETRY, Waiter};
use crate::supervisor::supervise;

/// Time between two reads without a change. Words such as `ON_SALE` depend on the time, and a change may have been
/// missed.
const LOOK_AGAIN: Duration = Duration::from_secs(10);

/// Starts to follow an event's seats; `seen` is the revision that the viewer has.
pub fn look(app: &App, event: EventId, seen: Option<u64>) -> Result<Looker, Problem> {
    let permit = app.boards.permit()?;
    let look = |board: &Arc<Board>| Board::looker(board, seen, permit);
    let (looker, new) =
        app.boards.boards.look(event, || Board::new(event), look).ok_or_else(full)?;
    if let Some(board) = new {
        let of = app.clone();
        tokio::spawn(supervise(app.clone(), "seats", move |_| {
            keep_board(of.clone(), Arc::clone(&board)).boxed()
        }));
    }
    Ok(looker)
}

/// Starts to follow the place of `user` in the queue of an event.
pub fn wait(app: &App, event: EventId, user: UserId) -> Result<Waiter, Problem> {
    let permit = app.boards.permit()?;
    let wait = |line: &Arc<Line>| Line::waiter(line, user, permit);
    let (waiter, new) = app.boards.lines.look(event, || Line::new(event), wait).ok_or_else(full)?;
    if let Some(line) = new {
        let of = app.clone();
        tokio::spawn(supervise(app.clone(), "queue", move |_| {
            keep_line(of.clone(), Arc::clone(&line)).boxed()
        }));
    }
    Ok(waiter)
}

/// Keeps the board up to date until nobody follows it.
async fn keep_board(app: App, board: Arc<Board>) {
    loop {
        let pause = match board.read(&app.replicas).await {
            Ok(()) => seats::GAP,
            Err(error) => {
                tracing::debug!(event = %board.event, %error, "read seats that are looked at");
                board.touch();
                RETRY
            }
        };
        if !is_time(&app, &board.touched, pause).await
            || app.boards.boards.close(board.event, || board.is_idle())
        {
            return;
        }
    }
}

/// Keeps the line up to date until nobody waits in it.
async fn keep_line(app: App, line: Arc<Line>) {
    loop {
        let pause = match line.read(&app.replicas).await {
            Ok(()) => waiting_room::GAP,
            Err(error) => {
                tracing::debug!(event = %line.event, %error, "read a queue that users wait in");
                line.touch();
                RETRY
            }
        };
        if !is_time(&app, &line.touched, pause).await
            || app.boards.lines.close(line.event, || line.is_idle())
        {
            return;
        }
    }
}

/// Waits until it is time for the next read: once something has happened, but no earlier than `pause` after the last
/// read. Returns false if the server stops.
async fn is_time(app: &App, touched: &Notify, pause: Duration) -> bool {
    let earliest = Instant::now() + pause;
    tokio::select! {
        () = touched.notified() => tokio::time::sleep_until(earliest).await,
        () = tokio::time::sleep(LOOK_AGAIN) => {}
        () = app.stopped() => return false,
    }
    true
}
