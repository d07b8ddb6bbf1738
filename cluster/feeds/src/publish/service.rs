//! Runs a publisher with its metrics, until it has caught up or is stopped.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::Signals;
use tokio::net::TcpListener;

use crate::publish::{self, Broker, PublishSettings, Published};

pub async fn run(
    context: &Context,
    settings: &PublishSettings,
    connect: impl Fn() -> Box<dyn Broker>,
    metrics_listen: Option<SocketAddr>,
) -> anyhow::Result<Vec<Published>> {
    let mut signals = Signals::catch()?;
    if let Some(address) = metrics_listen {
        let listener = TcpListener::bind(address).await;
        let listener = listener.with_context(|| format!("listen at {address}"))?;
        tokio::spawn(publish::serve(listener, Arc::clone(&settings.metrics)));
    }
    let client = context.connect().await?;
    if !settings.once {
        context
            .reporter
            .note(&format!("publishing events as {}; press Ctrl-C to stop", settings.name));
    }
    signals
        .stop_gracefully(async |stop| publish::publish(&client, settings, connect, stop).await)
        .await
}
