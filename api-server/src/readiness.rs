//! Decides whether this server is ready. Load balancers learn that from `/readyz`, and `rowctl` from its announcements.

use api_app::app::App;
use rowlock_client::types::ShardId;
use rowlock_proto::v1::api_server_health::Readiness;

/// Returns the readiness as far as the server knows it without asking the cluster.
pub(crate) fn known(app: &App) -> Readiness {
    if app.is_stopping() {
        Readiness::Stopping
    } else if app.index.has_failed() {
        Readiness::IndexLost
    } else if !app.index.is_ready() {
        Readiness::IndexBuilding
    } else {
        Readiness::Ready
    }
}

/// Asks the shards too. Returns those that do not answer if the server is ready, and otherwise why it is not.
pub(crate) async fn check(app: &App) -> Result<Vec<ShardId>, Readiness> {
    let known = known(app);
    if known != Readiness::Ready {
        return Err(known);
    }

    let unavailable = app.quorum_check.unavailable_shards(&app.inventory, app.fleet.size()).await;
    let shards = usize::try_from(app.inventory.shard_count()).unwrap_or(usize::MAX);
    if unavailable.len() >= shards { Err(Readiness::NoShard) } else { Ok(unavailable) }
}
