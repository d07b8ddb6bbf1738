//! Moves a consumer past changes that the feed lacks, and tells the operator what it has missed.
//!
//! A backup has each consumer's position, but not the feed. So every consumer meets a gap after a restore, and has
//! missed changes only if it was behind. Their messages can't be made up for: the state does not say which were sent.

use api_base::time;
use rowlock_client::Error;
use rowlock_client::types::ShardId;
use rowlock_proto::backup::{REVISIONS_SKIPPED, restores};

use super::App;

const MANUAL: &str = "docs/operate/backups.md#unsent-emails-and-webhooks";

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

    // The revisions that a restore leaves out name no changes.
    let changes = resumes_after.saturating_sub(stored.position) % REVISIONS_SKIPPED;
    if changes == 0 {
        return Ok(resumes_after);
    }

    let cause = if restores(stored.position) < restores(resumes_after) {
        "they still waited in the feed, which a restore does not keep"
    } else {
        "the feed was compacted"
    };
    app.metrics.count_skipped_changes(consumer, changes);
    tracing::error!(
        shard = shard.0,
        by = consumer,
        changes,
        last_progress = %time::rfc3339(stored.moved_ms),
        see = MANUAL,
        "{messages} were lost: {cause}"
    );
    Ok(resumes_after)
}
