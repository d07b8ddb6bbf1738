//! Settings that wait for the cluster's version.

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, EventId, ShardId};

use crate::app::App;

impl App {
    /// Returns the cluster version that is in force in the event's shard.
    pub(crate) async fn version_of(&self, event: EventId) -> Result<ClusterVersion, Error> {
        self.inventory.cluster_version(self.inventory.shard_of(event.slot())).await
    }

    /// Refuses `setting` until every shard is at version 3.
    pub(crate) async fn require_version_3(&self, setting: &str) -> Result<(), Problem> {
        self.require_version(ClusterVersion::V3, setting).await
    }

    /// Refuses `setting` until every shard is at this version.
    pub(crate) async fn require_version(
        &self,
        version: ClusterVersion,
        setting: &str,
    ) -> Result<(), Problem> {
        for shard in (0..self.inventory.shard_count()).map(ShardId) {
            if self.inventory.cluster_version(shard).await? < version {
                let number = version.number();
                let detail = format!(
                    "{setting} needs cluster version {number}: an operator has to run `rowctl upgrade finalize`"
                );
                return Err(Problem::new(ErrorCode::UpgradeNotFinalized, detail));
            }
        }
        Ok(())
    }
}
