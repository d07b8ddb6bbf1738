//! Keeps queued emails, encrypted: in the cluster, or at this server for as long as the cluster does not take them.

use std::path::PathBuf;

use api_base::email::Email;
use api_base::time;
use rowlock_client::email_queue::{CONTENT_BYTES_MAX, QueuedEmail};
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Error};
use rowlock_proto::ErrorCode;
use serde::Deserialize;
use tokio::sync::Mutex;

use super::job::{Content, Job, Priority};
use super::local::Local;
use crate::telemetry::metrics::EmailMetrics;
use crate::tokens::Tokens;
use crate::tokens::cipher::Cipher;

/// Size of the cluster's queue, which its shards divide, and of a server's own.
const BYTES_MAX: u64 = 64 << 20;
const SHARD_BYTES_MIN: u64 = 2 << 20;
/// Emails that are taken from one place at a time.
const PAGE_EMAILS: u32 = 32;

/// A place where emails wait.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Place {
    Local,
    Shard(ShardId),
}

/// The treatment of an email that the cluster does not take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fallback {
    /// This server keeps it, if need be in memory alone.
    Local,
    /// This server keeps it only if it can write it to its folder, because the caller promises the email to somebody.
    Disk,
    /// It is not stored, because the caller has a safer place for it, or sends it.
    Refuse,
}

/// The unencrypted format of a stored email. Nothing writes it, but a server's folder may still have such files.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PlainFile {
    email: Email,
    priority: Priority,
    queued_ms: u64,
}

#[derive(Debug)]
pub(super) struct Store {
    cipher: Cipher,
    local: Mutex<Local>,
    metrics: EmailMetrics,
}

impl Store {
    pub(super) fn new(tokens: &Tokens, directory: Option<PathBuf>, metrics: EmailMetrics) -> Self {
        let local = Mutex::new(Local::new(directory, metrics.clone()));
        Self { cipher: Cipher::new(tokens, "email queue", &[]), local, metrics }
    }

    /// Loads the folder, and encrypts each [`PlainFile`].
    pub(super) async fn resume(&self) -> std::io::Result<()> {
        let mut local = self.local.lock().await;
        for path in local.load(time::now_ms()).await? {
            // If the file is incomplete, its process ended before it told anybody that the email is on its way.
            if let Ok(file) = serde_json::from_slice::<PlainFile>(&tokio::fs::read(&path).await?) {
                let mut job = Job::email(file.email, file.priority, None);
                let mut entry = self.entry(&mut job, time::now_ms());
                entry.queued_ms = file.queued_ms;
                if !local.save(&entry).await {
                    continue;
                }
            }
            tokio::fs::remove_file(&path).await?;
        }
        Ok(())
    }

    fn encrypt(&self, content: &Content) -> Vec<u8> {
        self.cipher.encrypt(serde_json::to_vec(content).expect("an email is valid JSON"))
    }

    /// Returns the content, and true if it should be stored again under the current key.
    pub(super) fn decrypt(&self, entry: &QueuedEmail) -> Option<(Content, bool)> {
        let (bytes, has_older_key) = self.cipher.decrypt(&entry.content)?;
        Some((serde_json::from_slice(&bytes).ok()?, has_older_key))
    }

    fn entry(&self, job: &mut Job, due_ms: u64) -> QueuedEmail {
        let mut entry = QueuedEmail::default();
        (entry.recipient, entry.id, entry.priority) = (job.recipient, job.id, job.priority as u8);
        (entry.queued_ms, entry.due_ms, entry.token) = (time::now_ms(), due_ms, rand::random());
        entry.content = self.encrypt(&job.content);
        if entry.content.len() > CONTENT_BYTES_MAX && keep_only_text(job) {
            entry.content = self.encrypt(&job.content);
        }
        entry
    }

    /// Stores a job. `None`: there is no room, or no place that `fallback` allows.
    pub(super) async fn add(
        &self,
        inventory: &Client,
        mut job: Job,
        due_ms: u64,
        fallback: Fallback,
    ) -> Option<QueuedEmail> {
        let mut entry = self.entry(&mut job, due_ms);
        if keep_only_text(&mut job) {
            if self.put(inventory, &entry, 1, fallback).await {
                return Some(entry);
            }
            entry.content = self.encrypt(&job.content);
        }
        let quarters = match job.priority {
            Priority::Personal => 4,
            Priority::Bulk => 3,
            Priority::Delayed => 2,
        };
        self.put(inventory, &entry, quarters, fallback).await.then_some(entry)
    }

    /// Stores an entry unless that fills more than these `quarters` of the queue.
    async fn put(
        &self,
        inventory: &Client,
        entry: &QueuedEmail,
        quarters: u64,
        fallback: Fallback,
    ) -> bool {
        match inventory.queue_email(entry, shard_bytes_max(inventory) / 4 * quarters).await {
            Ok(_) => true,
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::RateLimited => false,
            Err(_) if fallback == Fallback::Refuse => false,
            Err(_) => {
                let mut local = self.local.lock().await;
                let needs_file = fallback == Fallback::Disk;
                if !local.has_room(entry, BYTES_MAX / 4 * quarters)
                    || (needs_file && !local.has_folder())
                {
                    return false;
                }

                if !local.save(entry).await && needs_file {
                    local.remove(entry).await;
                    return false;
                }
                true
            }
        }
    }

    /// Moves this server's emails to the cluster, until it refuses one.
    pub(super) async fn hand_over(&self, inventory: &Client) {
        loop {
            let next = self.local.lock().await.all().next().cloned();
            let Some(entry) = next else { return };
            if inventory.queue_email(&entry, shard_bytes_max(inventory)).await.is_err() {
                return;
            }
            self.local.lock().await.remove(&entry).await;
        }
    }

    /// Returns the first entries that are due, and updates the metrics.
    pub(super) async fn due(
        &self,
        inventory: &Client,
        place: Place,
        now_ms: u64,
    ) -> Vec<QueuedEmail> {
        let Place::Shard(shard) = place else {
            self.hand_over(inventory).await;
            let local = self.local.lock().await;
            let mut due: Vec<_> = local.all().filter(|it| it.due_ms <= now_ms).collect();
            due.sort_unstable_by_key(|it| (it.priority, it.due_ms));
            return due.into_iter().take(PAGE_EMAILS as usize).cloned().collect();
        };
        // A shard that is down is reported elsewhere.
        let Ok(found) = inventory.email_queue(shard, now_ms, PAGE_EMAILS).await else {
            return Vec::new();
        };
        let counts = &found.value.counts;
        let delayed = counts.get(Priority::Delayed as usize).copied().unwrap_or(0);
        self.metrics.set_shared(shard.0, [counts.iter().sum::<u64>() - delayed, delayed]);
        found.value.due
    }

    /// Sets the time of the next attempt. Returns false if somebody else has the entry, or may have it.
    pub(super) async fn postpone(
        &self,
        inventory: &Client,
        entry: &mut QueuedEmail,
        due_ms: u64,
        content: Option<&Content>,
    ) -> bool {
        let content = content.map(|it| self.encrypt(it));
        let mut local = self.local.lock().await;
        if local.has(entry) {
            (entry.due_ms, entry.token) = (due_ms, rand::random());
            if let Some(content) = content {
                entry.content = content;
                local.save(entry).await;
            } else {
                local.insert(entry.clone());
            }
            return true;
        }
        drop(local);
        let Ok(done) = inventory.postpone_email(entry, due_ms, content).await else {
            return false;
        };
        entry.token = done.value;
        true
    }

    pub(super) async fn remove(&self, inventory: &Client, entry: &QueuedEmail) {
        let was_local = self.local.lock().await.remove(entry).await;
        if !was_local
            && let Err(error) = inventory.remove_email(entry).await
            && !matches!(error, Error::Refused(_))
        {
            tracing::warn!(%error, "removing an email from the queue failed: it will be repeated");
        }
    }

    pub(super) async fn erase(&self, inventory: &Client, recipient: u64) -> Result<(), Error> {
        let mut local = self.local.lock().await;
        for entry in Vec::from_iter(local.all().filter(|it| it.recipient == recipient).cloned()) {
            local.remove(&entry).await;
        }
        drop(local);
        inventory.erase_emails(recipient).await.map(drop)
    }
}

fn shard_bytes_max(inventory: &Client) -> u64 {
    (BYTES_MAX / u64::from(inventory.shard_count().max(1))).max(SHARD_BYTES_MIN)
}

/// Drops the HTML and the attachments. Returns false if the job has none.
fn keep_only_text(job: &mut Job) -> bool {
    let Content::Email { email, .. } = &mut job.content else { return false };
    let has_more = email.content_bytes() > email.text.len();
    **email = std::mem::take(&mut **email).into_text_only();
    has_more
}
