//! Tells the cluster of an isolated copy that its API servers lack the original's providers and webhook key on purpose.

use anyhow::Context as _;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_facts::job_consumers::{RECONCILER, TEST_MODE};

use crate::api_files::rehearsal::{self, KeyDirs};

const SANDBOX: &str = "sandbox";

/// Safe to repeat, also while API servers run. Never call this for a real cluster: its payments would not be compared
/// with its providers'.
pub async fn forget_original(client: &Client, keys: &KeyDirs) -> anyhow::Result<()> {
    forget_providers(client).await.context("remove the consumers of the original's providers")?;
    let forgotten = rehearsal::forget_webhook_key(client, keys).await;
    forgotten.context("take the original webhook key out of the record")
}

/// The comparison of payments after a restore waits for a server with all providers that such consumers name.
async fn forget_providers(client: &Client) -> anyhow::Result<()> {
    for shard in (0..client.shard_count()).map(ShardId) {
        for consumer in client.consumers(shard).await?.value {
            if names_outside_provider(&consumer.name) {
                client.unregister_consumer(shard, &consumer.name).await?;
            }
        }
    }
    Ok(())
}

fn names_outside_provider(consumer: &str) -> bool {
    let mut parts = consumer.split('.');
    parts.next() == Some(RECONCILER) && parts.any(|part| part != SANDBOX && part != TEST_MODE)
}
