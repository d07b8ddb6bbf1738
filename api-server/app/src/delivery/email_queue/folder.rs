//! Moves the emails that an earlier release has left in a server's folder to the cluster. Nothing writes such files.
//!
//! | file | content |
//! |---|---|
//! | `RECIPIENT-ID.queued`, in hexadecimal | the priority (1 byte), the time of queueing (8 bytes, big-endian), and the encrypted content |
//! | `NAME.json` | a [`PlainFile`] |
//! | `NAME.part` | the beginning of a file, whose email was promised to nobody |
//!
//! The code handles these failures:
//! - The cluster does not take an email: its file stays, and the server tries again for as long as it runs.
//! - The server dies before it has deleted a file: the next import replaces the entry, or repeats the email.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use api_base::email::Email;
use api_base::time;
use rowlock_client::Client;
use rowlock_client::email_queue::QueuedEmail;
use serde::Deserialize;
use tokio::fs;

use super::EmailQueue;
use super::job::{Job, Priority};
use super::store::shard_bytes_max;
use crate::delivery::email_budget::hash;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The unencrypted format of a stored email.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PlainFile {
    email: Email,
    priority: Priority,
    queued_ms: u64,
}

impl EmailQueue {
    /// Imports the folder, however many attempts that takes.
    pub(crate) async fn keep_importing(&self, inventory: &Client) {
        while !self.import_folder(inventory).await {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Moves the folder's emails to the cluster, where they are due at once. Returns true if none is left.
    pub(crate) async fn import_folder(&self, inventory: &Client) -> bool {
        let Some(folder) = &self.folder else { return true };
        let paths = match list_files(folder).await {
            Ok(paths) => paths,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return true,
            Err(error) => {
                tracing::warn!(%error, "reading the folder of queued emails failed");
                return false;
            }
        };

        let mut left = 0;
        for path in paths {
            let imported = Box::pin(self.import_file(inventory, &path)).await;
            let is_done = imported.unwrap_or_else(|error| {
                tracing::warn!(path = %path.display(), %error, "importing a queued email failed");
                false
            });
            left += i64::from(!is_done);
        }

        self.metrics.add_queued(left - self.metrics.queued());
        self.added.notify_waiters();
        left == 0
    }

    /// Returns false if the cluster has not taken the file's email.
    async fn import_file(&self, inventory: &Client, path: &Path) -> io::Result<bool> {
        let entry = match path.extension().and_then(|extension| extension.to_str()) {
            Some("queued") => {
                let Some(entry) = decode_encrypted(path, &fs::read(path).await?) else {
                    tracing::warn!(path = %path.display(), "a queued email is damaged");
                    return Ok(true);
                };
                Some(entry)
            }
            Some("json") => self.decode_plain(path, &fs::read(path).await?),
            Some("part") => None,
            Some(_) | None => return Ok(true),
        };

        // The email is owed already, so it may take any room that the queue has.
        if let Some(entry) = entry
            && inventory.queue_email(&entry, shard_bytes_max(inventory)).await.is_err()
        {
            return Ok(false);
        }
        fs::remove_file(path).await?;
        Ok(true)
    }

    /// Returns `None` for an incomplete file. Its process ended before it told anybody that the email is on its way.
    fn decode_plain(&self, path: &Path, bytes: &[u8]) -> Option<QueuedEmail> {
        let PlainFile { mut email, priority, queued_ms } = serde_json::from_slice(bytes).ok()?;
        let name_hash = hash(path.file_name()?.as_encoded_bytes());
        email.dedup_key.get_or_insert_with(|| format!("queued-{name_hash:016x}"));

        let mut entry = self.store.entry(&mut Job::email(email, priority, None), time::now_ms());
        entry.queued_ms = queued_ms;
        Some(entry)
    }
}

async fn list_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut paths) = (fs::read_dir(folder).await?, Vec::new());
    while let Some(file) = files.next_entry().await? {
        paths.push(file.path());
    }
    Ok(paths)
}

fn decode_encrypted(path: &Path, bytes: &[u8]) -> Option<QueuedEmail> {
    let (recipient, id) = path.file_stem()?.to_str()?.split_once('-')?;
    let (&priority, rest) = bytes.split_first()?;
    let (&queued_ms, content) = rest.split_first_chunk()?;

    let mut email = QueuedEmail::default();
    email.recipient = u64::from_str_radix(recipient, 16).ok()?;
    email.id = u64::from_str_radix(id, 16).ok()?;
    (email.priority, email.queued_ms) = (priority, u64::from_be_bytes(queued_ms));
    (email.due_ms, email.token, email.content) = (time::now_ms(), rand::random(), content.to_vec());
    Some(email)
}
