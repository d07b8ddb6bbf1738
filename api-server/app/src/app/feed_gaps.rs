//! Moves a consumer past changes that the feed lacks, and tells the operator what it has missed.
//!
//! A consumer misses changes if it is too far behind, or if a restored backup is from before cluster version 5.
//! The messages can't be made up for: the state does not say which were sent.

use api_base::time;
use rowlock_client::Error;
use rowlock_client::types::ShardId;
use rowlock_proto::backup::changes_between;

use super::App;

/// Returns the revision after which `consumer` goes on. If it skips changes, they are counted, and logged as a loss of
/// `messages`.
pub(crate) async fn skip(
    app: &App,
    shard: ShardId,
    oldest: Option<u64>,
    consumer: &'static str,
    messages: &str,
) -> Result<u64, Error> {
    let found = app.inventory.consumers(shard).await?;
    let resumes_after = oldest.unwrap_or(found.at.revision);
    // An operator may have unregistered the consumer, which gives up its backlog.
    let Some(stored) = found.value.iter().find(|it| it.name == consumer) else {
        return Ok(resumes_after);
    };

    let changes = changes_between(stored.position, resumes_after);
    if changes == 0 {
        return Ok(resumes_after);
    }

    app.metrics.count_skipped_changes(consumer, changes);
    tracing::error!(
        shard = shard.0,
        by = consumer,
        changes,
        last_progress = %time::rfc3339(stored.moved_ms),
        "{messages} were lost: the feed no longer has their changes"
    );
    Ok(resumes_after)
}
