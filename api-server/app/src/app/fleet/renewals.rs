//! Aligns the renewals of leases with the wall clock, so that those of different servers can share a log entry.
//!
//! Only that saving depends on the clocks. A renewal is never later than usual, whatever they show.

use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::Instant;

/// One reading of both clocks. With a new reading each time, a renewal could seem a moment early, and be made twice.
static CLOCKS: LazyLock<(Instant, Duration)> = LazyLock::new(|| {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    (Instant::from_std(std::time::Instant::now()), wall)
});

/// Returns the last time up to `due` at which the wall clock shows a multiple of `interval`.
pub(super) fn align(due: Instant, interval: Duration) -> Instant {
    let (read_at, wall) = *CLOCKS;
    let wall_at_due = (wall + due.saturating_duration_since(read_at))
        .saturating_sub(read_at.saturating_duration_since(due));

    let past_ns = wall_at_due.as_nanos().checked_rem(interval.as_nanos()).unwrap_or(0);
    let past = Duration::from_nanos(u64::try_from(past_ns).unwrap_or(0));
    due.checked_sub(past).unwrap_or(due)
}
