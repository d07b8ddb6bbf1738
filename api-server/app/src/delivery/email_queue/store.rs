//! Keeps queued emails in the cluster, encrypted, and divides the room among their priorities.

use api_base::time;
use rowlock_client::email_queue::{CONTENT_BYTES_MAX, QueuedEmail};
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Error};
use rowlock_types::email_queue::slot_of;

use super::job::{Content, Job, Priority};
use crate::telemetry::metrics::EmailMetrics;
use crate::tokens::Tokens;
use crate::tokens::cipher::Cipher;

/// Size of the cluster's queue, which its shards divide.
const BYTES_MAX: u64 = 64 << 20;
const SHARD_BYTES_MIN: u64 = 2 << 20;
/// Emails that are taken from one shard at a time.
const PAGE_EMAILS: u32 = 32;
/// An email keeps its HTML and its attachments while at most so many eighths of the queue are used.
const COMPLETE_EIGHTHS: u64 = 2;
/// The cluster counts a priority's entries, but not their bytes. So each anonymous one counts as this large.
const ANONYMOUS_ENTRY_BYTES: u64 = 2 << 10;

#[derive(Debug)]
pub(super) struct Store {
    cipher: Cipher,
    metrics: EmailMetrics,
}

impl Store {
    pub(super) fn new(tokens: &Tokens, metrics: EmailMetrics) -> Self {
        Self { cipher: Cipher::new(tokens, "email queue", &[]), metrics }
    }

    fn encrypt(&self, content: &Content) -> Vec<u8> {
        self.cipher.encrypt(serde_json::to_vec(content).expect("an email is valid JSON"))
    }

    /// Returns the content, and true if it should be stored again under the current key.
    pub(super) fn decrypt(&self, entry: &QueuedEmail) -> Option<(Content, bool)> {
        let (bytes, has_older_key) = self.cipher.decrypt(&entry.content)?;
        Some((serde_json::from_slice(&bytes).ok()?, has_older_key))
    }

    pub(super) fn entry(&self, job: &mut Job, due_ms: u64) -> QueuedEmail {
        let mut entry = QueuedEmail::default();
        (entry.recipient, entry.id, entry.priority) = (job.recipient, job.id, job.priority as u8);
        (entry.queued_ms, entry.due_ms, entry.token) = (time::now_ms(), due_ms, rand::random());
        entry.content = self.encrypt(&job.content);
        if entry.content.len() > CONTENT_BYTES_MAX && keep_only_text(job) {
            entry.content = self.encrypt(&job.content);
        }
        entry
    }

    /// Stores a job. `None`: its priority has no room, or the shard does not answer.
    pub(super) async fn add(
        &self,
        inventory: &Client,
        mut job: Job,
        due_ms: u64,
    ) -> Option<QueuedEmail> {
        if job.priority == Priority::Anonymous && !has_anonymous_room(inventory, &job).await {
            return None;
        }

        let mut entry = self.entry(&mut job, due_ms);
        if keep_only_text(&mut job) {
            if put(inventory, &entry, COMPLETE_EIGHTHS).await {
                return Some(entry);
            }
            entry.content = self.encrypt(&job.content);
        }
        put(inventory, &entry, eighths_of(job.priority)).await.then_some(entry)
    }

    /// Returns the first entries that are due, and updates the metrics.
    pub(super) async fn due(
        &self,
        inventory: &Client,
        shard: ShardId,
        now_ms: u64,
    ) -> Vec<QueuedEmail> {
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
        let Ok(done) = inventory.postpone_email(entry, due_ms, content).await else {
            return false;
        };
        entry.token = done.value;
        true
    }
}

/// Returns the eighths of the queue up to which a priority may fill it. So organisers always leave room for anonymous
/// callers, and both for personal emails.
const fn eighths_of(priority: Priority) -> u64 {
    match priority {
        Priority::Personal => 8,
        Priority::Anonymous => 7,
        Priority::Bulk => 6,
        Priority::Delayed => 4,
    }
}

/// True if anonymous entries take less than an eighth of the job's shard, so that they crowd out nobody else.
async fn has_anonymous_room(inventory: &Client, job: &Job) -> bool {
    let shard = inventory.shard_of(slot_of(job.recipient));
    let Ok(found) = inventory.email_queue(shard, 0, 1).await else { return false };

    let count = found.value.counts.get(Priority::Anonymous as usize).copied().unwrap_or(0);
    count * ANONYMOUS_ENTRY_BYTES < shard_bytes_max(inventory) / 8
}

/// Stores an entry unless that fills more than these `eighths` of the queue.
async fn put(inventory: &Client, entry: &QueuedEmail, eighths: u64) -> bool {
    inventory.queue_email(entry, shard_bytes_max(inventory) / 8 * eighths).await.is_ok()
}

pub(super) async fn remove(inventory: &Client, entry: &QueuedEmail) {
    if let Err(error) = inventory.remove_email(entry).await
        && !matches!(error, Error::Refused(_))
    {
        tracing::warn!(%error, "removing an email from the queue failed: it will be repeated");
    }
}

pub(super) fn shard_bytes_max(inventory: &Client) -> u64 {
    (BYTES_MAX / u64::from(inventory.shard_count().max(1))).max(SHARD_BYTES_MIN)
}

/// Drops the HTML and the attachments. Returns false if the job has none.
fn keep_only_text(job: &mut Job) -> bool {
    let Content::Email { email, .. } = &mut job.content else { return false };
    let has_more = email.content_bytes() > email.text.len();
    **email = std::mem::take(&mut **email).into_text_only();
    has_more
}
