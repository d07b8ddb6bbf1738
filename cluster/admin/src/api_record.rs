//! Tells the cluster that it is meant to run without API servers.

use anyhow::ensure;
use futures_util::future::join_all;
use rowlock_cluster_base::context::Context;
use rowlock_registry::{Stored, presence};

use crate::diagnosis::printable;

/// Ends the finding `no-api-server`, until a server runs again. The recorded keys stay, since backups need them.
pub async fn forget_servers(context: &Context) -> anyhow::Result<()> {
    let client = context.connect().await?;
    let nodes = client.map().nodes;
    let lists = join_all(nodes.iter().map(|node| crate::api_servers(&node.addr))).await;
    let servers = presence::merge(lists.into_iter().flatten());
    if let Some(running) = servers.iter().find(|server| presence::is_running(server)) {
        let name = printable(&running.name);
        anyhow::bail!("API server {name} is running: stop all servers first. Nothing was changed");
    }

    let stored = Stored::read(&client).await?;
    let mut record = stored.record.clone();
    record.are_servers_removed = true;
    ensure!(
        stored.replace(&client, &record).await?,
        "an API server has started meanwhile: stop all servers first. Nothing was changed"
    );
    Ok(())
}
