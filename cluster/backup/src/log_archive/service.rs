//! Runs an archiver until it has caught up or is stopped, and retires an archive.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::Signals;
use rowlock_location::Location;

use crate::api_files::{self, Follower};
use crate::keys::{RecipientArgs, Recipients};
use crate::log_archive::follow::{self, Archiver, Forgotten, Summary};

/// Time for the last entries after a signal.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct Archived {
    pub summary: Summary,
    pub has_gap: bool,
}

/// Archives the log every `interval` until a signal. Without an interval, only catches up.
pub async fn run(
    context: &Context,
    location: &Path,
    recipients: &RecipientArgs,
    api_files: &api_files::Args,
    interval: Option<Duration>,
) -> anyhow::Result<Archived> {
    let endpoints = context.endpoints()?;
    let recipients = Recipients::read(recipients)?;
    let files = Location::create(location)?;
    let follower = Follower::new(context, files.clone(), recipients.clone(), api_files);
    let archiver = Archiver::open(files, recipients, endpoints).await?;
    if let Some(interval) = interval {
        let mut signals = Signals::catch()?;
        context
            .reporter
            .note(&format!("archiving to {}; press Ctrl-C to stop", location.display()));
        signals
            .cancel(follower.beside(interval, Box::pin(archiver.follow(interval))))
            .await
            .transpose()?;
        let last = tokio::time::timeout(STOP_WAIT_MAX, archiver.catch_up()).await;
        if let Err(error) = last.context("the cluster or the location does not answer").flatten() {
            tracing::warn!(error = format!("{error:#}"), "could not archive the last log entries");
        }
        tokio::time::timeout(STOP_WAIT_MAX, follower.catch_up()).await.ok();
    } else {
        let archived = archiver.catch_up().await;
        follower.catch_up().await;
        archived?;
    }

    Ok(Archived { summary: archiver.summary(), has_gap: archiver.has_gap() })
}

/// Tells the nodes to keep no more entries for an archive, and returns the name by which they knew it.
pub async fn forget(context: &Context, location: &Path) -> anyhow::Result<String> {
    let endpoints = context.endpoints()?;
    let location = rowlock_location::name_of(location)?;
    let Forgotten { was_known, others } = follow::forget(&endpoints, &location).await?;
    ensure!(was_known, "no node keeps its log for {location}; known archives: {others:?}");
    Ok(location)
}
