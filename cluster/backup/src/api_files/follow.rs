//! Continues the newest backup's keys and pictures, as the log archive continues its shards.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_client::Client;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_cluster_base::context::Context;
use rowlock_location::Location;
use rowlock_registry::{PublicKeys, Record, Stored};
use tokio::time::Instant;

use super::collect::{Found, Source};
use super::set::{Folder, READS_IN_FLIGHT, Set, Sets, new_addition};
use super::{Args, Missing, Part};
use crate::catalog::Catalog;
use crate::keys::Recipients;
use crate::lineage;

/// The stores are also listed without a change of the record: a server may have died before it recorded an upload.
const LIST_INTERVAL: Duration = Duration::from_secs(600);
/// Pause after a failure, and while there is no backup to continue.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Writes additions. Its failures are only logged, since they must not stop the log archive.
#[derive(Debug)]
pub struct Follower {
    source: Source,
    location: Location,
    recipients: Recipients,
}

#[derive(Default)]
struct Progress {
    client: Option<Client>,
    /// The record that was compared with the location, and the time of the next comparison.
    compared: Option<(Record, Instant)>,
    /// The API servers' keys when the location last lacked none of them.
    saved_keys: Option<PublicKeys>,
    warnings: Vec<String>,
}

impl Follower {
    pub fn new(context: &Context, location: Location, recipients: Recipients, args: &Args) -> Self {
        Self { source: Source::new(context, args), location, recipients }
    }

    /// Looks for changes every `interval`, until `work` ends.
    pub async fn beside<T>(&self, interval: Duration, work: impl Future<Output = T>) -> T {
        tokio::select! {
            result = work => result,
            never = self.follow(interval, |_, _| ()) => match never {},
        }
    }

    /// Looks for changes every `interval`, and tells `set_task` whether each of its tasks is failing. `None` means
    /// that the task has ended.
    pub async fn follow(
        &self,
        interval: Duration,
        set_task: impl Fn(&'static str, Option<bool>),
    ) -> Infallible {
        let mut progress = Progress::default();
        set_task(task::NEW_KEYS, Some(false));
        loop {
            self.round(&mut progress, &set_task).await;
            set_task(task::FILES, Some(!progress.warnings.is_empty()));
            tokio::time::sleep(if progress.client.is_some() { interval } else { RETRY_PAUSE })
                .await;
        }
    }

    pub async fn catch_up(&self) {
        self.round(&mut Progress::default(), &|_, _| ()).await;
    }

    async fn round(&self, progress: &mut Progress, set_task: &impl Fn(&'static str, Option<bool>)) {
        let warnings = Box::pin(self.compare(progress, set_task)).await.unwrap_or_else(|error| {
            (progress.client, progress.compared) = (None, None);
            vec![format!("{error:#}")]
        });
        for error in warnings.iter().filter(|it| !progress.warnings.contains(it)) {
            tracing::warn!(error, "could not archive the API servers' keys or pictures");
        }
        progress.warnings = warnings;
    }

    /// Returns warnings.
    async fn compare(
        &self,
        progress: &mut Progress,
        set_task: &impl Fn(&'static str, Option<bool>),
    ) -> anyhow::Result<Vec<String>> {
        let context = &self.source.context;
        let client = match &progress.client {
            Some(client) => client,
            None => &*progress.client.insert(context.connect().await?),
        };
        let record = match Stored::read(client).await {
            Ok(stored) => stored.record,
            // The record's shard may be down while the others take uploads, so the known stores are listed.
            Err(error) => {
                let (known, _) = progress.compared.take().ok_or(error)?;
                tokio::time::sleep(RETRY_PAUSE).await;
                known
            }
        };
        let record = self.source.or_playground(record, &hex::encode(client.map().cluster));
        if progress
            .compared
            .as_ref()
            .is_some_and(|(last, next)| *last == record && Instant::now() < *next)
        {
            return Ok(progress.warnings.clone());
        }

        // The upload may take minutes, in which the new keys must not count as saved.
        let keys = record.current().map(|it| it.keys.clone()).unwrap_or_default();
        if progress.saved_keys.as_ref() != Some(&keys) {
            set_task(task::NEW_KEYS, Some(false));
        }

        let map = admin::map(&context.endpoints()?).await?;
        let history = lineage::history_of(&self.location, &map).await?;
        let found =
            Found::search(&record, self.source.pictures.as_deref(), &self.recipients).await?;
        let missing = add(&self.location, &history, found, &self.recipients).await?;
        let has_keys =
            missing.as_ref().is_some_and(|all| all.iter().all(|it| it.what != Part::Keys));
        progress.saved_keys = has_keys.then_some(keys);
        // Without a backup to continue, nothing was attempted.
        set_task(task::KEYS, Some(missing.is_some() && !has_keys));
        set_task(task::NEW_KEYS, (!has_keys).then_some(false));

        let pause = if missing.is_some() { LIST_INTERVAL } else { RETRY_PAUSE };
        progress.compared = Some((record, Instant::now() + pause));
        Ok(missing.iter().flatten().map(ToString::to_string).collect())
    }
}

/// Stores what the newest backup and its additions lack. Returns `None` if there is no backup yet.
pub async fn add(
    location: &Location,
    history: &str,
    mut found: Found,
    recipients: &Recipients,
) -> anyhow::Result<Option<Vec<Missing>>> {
    let catalog = Catalog::of_backups(location).await?;
    let Some(base) = catalog.bases(history).next_back() else { return Ok(None) };
    catalog.check_encryption(recipients)?;
    let mut folders = Folder::all(&catalog).await?;
    folders.retain(|it| it.history == history && it.began >= base.manifest.began);
    let listings = stream::iter(Sets::read(folders).await?.intact).map(Set::forget_lost_files);
    let sets: Vec<_> = listings.buffered(READS_IN_FLIGHT).try_collect().await?;
    for name in sets.iter().flat_map(|set| set.index.picture_names()) {
        found.pictures.remove(&name);
    }
    let public = found.keys.as_ref().map(|it| &it.public);
    let has_as_good_copy = |set: &Set| {
        let recipients = set.index.secret_recipients();
        set.index.saved_keys() == public
            && found.key_recipients.iter().all(|name| recipients.contains(name))
    };
    if sets.iter().any(has_as_good_copy) {
        found.encrypted_keys = None;
    }
    let known = sets.iter().find_map(|set| set.index.keys.as_ref());
    let has_new_keys = found.keys.as_ref().is_some_and(|now| {
        known.is_none_or(|it| it.public != now.public || it.missing != now.missing)
    });
    if !has_new_keys && found.encrypted_keys.is_none() && found.pictures.is_empty() {
        return Ok(Some(found.missing));
    }
    let to = new_addition(location, history, found.time)?;
    Ok(Some(found.write(to, recipients, &ProgressBar::hidden()).await?.missing))
}
