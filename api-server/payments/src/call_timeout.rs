//! A timeout that starts again with each HTTP call, since one operation of a provider, such as a refund, makes several.
//!
//! A slow provider that answers every call thus finishes its operations, and a silent one is noticed after one call.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, timeout_at};

tokio::task_local! {
    /// The start of the running operation's latest call. Nested timeouts share it.
    static LATEST_CALL: Arc<Mutex<Instant>>;
}

/// Starts the timeouts around the running operation again, if there are any.
pub(crate) fn restart() {
    let set_to_now = |latest_call: &Arc<Mutex<Instant>>| {
        *latest_call.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    };
    LATEST_CALL.try_with(set_to_now).ok();
}

/// Awaits `operation`. Returns `None` once it has run for `limit` without beginning another call.
pub(crate) async fn run<T>(limit: Duration, operation: BoxFuture<'_, T>) -> Option<T> {
    restart();
    let inherited = LATEST_CALL.try_with(Arc::clone).ok();
    let latest_call = inherited.unwrap_or_else(|| Arc::new(Mutex::new(Instant::now())));
    let mut operation = Box::pin(LATEST_CALL.scope(Arc::clone(&latest_call), operation));

    loop {
        let began = read(&latest_call);
        if let Ok(output) = timeout_at(began + limit, &mut operation).await {
            return Some(output);
        }
        if read(&latest_call) == began {
            return None;
        }
    }
}

fn read(latest_call: &Mutex<Instant>) -> Instant {
    *latest_call.lock().unwrap_or_else(PoisonError::into_inner)
}
