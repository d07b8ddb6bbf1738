//! Supervises background tasks: restarts one that panics, after a pause that grows.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::app::App;

/// The first pause after a panic; each further one is twice as long.
pub const PAUSE_MIN: Duration = Duration::from_millis(200);
pub const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Runs `work` until it returns, and restarts it whenever it panics. `work` gets true if it is a restart: unfinished
/// work of the last run may be lost.
pub fn supervise(
    app: App,
    task: &'static str,
    work: impl Fn(bool) -> BoxFuture<'static, ()> + Send + 'static,
) -> BoxFuture<'static, ()> {
    // Tokio's task code is compiled for each type of future, so all background tasks get the same type.
    restart_on_panic(app, task, Box::new(work)).boxed()
}

async fn restart_on_panic(
    app: App,
    task: &'static str,
    work: Box<dyn Fn(bool) -> BoxFuture<'static, ()> + Send>,
) {
    // The counter starts at 0, so that the first panic shows as an increase.
    app.metrics.count_panics(task, 0);
    let (mut again, mut pause) = (false, Duration::ZERO);
    loop {
        // During shutdown a task is restarted only once more, to give it a chance to finish cleanly.
        let (began, is_last) = (Instant::now(), app.is_stopping());
        let working = work(again);
        if AssertUnwindSafe(working).catch_unwind().await.is_ok() {
            return;
        }
        app.metrics.count_panics(task, 1);
        // The log omits the panic's message, which may contain a user's data.
        tracing::error!(task, "a background task panicked");
        if is_last {
            return;
        }
        pause = next_pause(pause, began.elapsed());
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = app.stopped() => {}
        }
        again = true;
    }
}

/// Returns the backoff before a restart. `last` is the previous backoff, and `worked` is how long the task ran; a long
/// run resets the backoff.
pub fn next_pause(last: Duration, worked: Duration) -> Duration {
    let last = if worked < PAUSE_MAX { last } else { Duration::ZERO };
    (last * 2).clamp(PAUSE_MIN, PAUSE_MAX)
}
