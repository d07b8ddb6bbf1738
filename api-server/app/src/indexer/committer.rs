//! Commits to the index in batches, since a commit costs more than a document.

use std::time::Duration;

use api_base::fault_log::Fault;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::app::App;

const WRITING: Fault = Fault::error(
    "writing the search index failed; retrying",
    "writing the search index works again",
);

/// Interval between the starts of two commits. The search lag is at most this interval plus the duration of a commit.
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);
/// The commit interval while shards are read for the first time. It is longer, to get fewer and larger segments.
const COMMIT_INTERVAL_WHILE_LOADING: Duration = Duration::from_secs(3);
/// Delay of a commit that only stores counts. A sale changes them all the time, and each commit writes and syncs a
/// segment. After a crash, the feed is replayed from that much earlier.
const COUNTS_COMMIT_DELAY: Duration = Duration::from_secs(10);
/// Longest pause between two attempts at a commit that fails, as on a full disk.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5);

/// Commits until `stop`, and then one last time.
pub(crate) async fn run(app: App, stop: CancellationToken) {
    let mut is_merged = false;
    loop {
        let woken = stop.run_until_cancelled(commit_due(&app)).await;
        let began = Instant::now();
        if !commit(&app, &stop).await || woken.is_none() {
            app.index.close();
            return;
        }
        if !is_merged && app.index.is_ready() {
            is_merged = true;
            let index = app.clone();
            tokio::task::spawn_blocking(move || merge_segments(&index));
        }
        let pause =
            if app.index.is_ready() { COMMIT_INTERVAL } else { COMMIT_INTERVAL_WHILE_LOADING };
        // The longer pause ends early if a commit is urgent, as when all shards were read.
        let rest = async {
            tokio::time::sleep_until(began + COMMIT_INTERVAL).await;
            tokio::select! {
                () = tokio::time::sleep_until(began + pause) => {}
                () = app.index.commit_urgent.notified() => {}
            }
        };
        stop.run_until_cancelled(rest).await;
    }
}

async fn commit_due(app: &App) {
    let counts = async {
        app.index.commit_wanted.notified().await;
        tokio::time::sleep(COUNTS_COMMIT_DELAY).await;
    };
    tokio::select! {
        biased;
        () = app.index.commit_needed.notified() => {}
        () = counts => {}
    }
}

/// Merges the segments that the initial load of all shards produced. If another merge is running, they stay unmerged.
fn merge_segments(app: &App) {
    if let Err(error) = app.index.merge_segments() {
        tracing::debug!(%error, "merging the segments of the search index failed");
    }
}

/// Commits the index, and retries until that succeeds. Returns false if no further commit may follow.
async fn commit(app: &App, stop: &CancellationToken) -> bool {
    let mut pause = COMMIT_INTERVAL;
    loop {
        let committing = app.clone();
        match tokio::task::spawn_blocking(move || committing.index.commit()).await {
            Ok(Ok(())) => break,
            Ok(Err(error)) => app.faults.failed(WRITING, "", error),
            // A panic has lost its batch, and a later commit would store feed positions beyond it.
            Err(error) => {
                tracing::error!(%error, "the search index's commit task failed");
                app.index.mark_failed();
                return false;
            }
        }

        if stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_none() {
            return false;
        }
        pause = RETRY_PAUSE_MAX.min(pause * 2);
    }

    app.faults.succeeded(WRITING, "");
    true
}
