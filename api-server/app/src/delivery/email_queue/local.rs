//! The emails that the cluster has not taken yet. They are in memory, and in a folder if the server has one.
//!
//! A file is named `RECIPIENT-ID.queued`, in hexadecimal. It has the priority (1 byte), the time at which the email was
//! queued (8 bytes, big-endian), and the encrypted content.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use rowlock_client::email_queue::QueuedEmail;
use tokio::fs;
use tokio::io::AsyncWriteExt as _;

use crate::telemetry::metrics::EmailMetrics;

#[derive(Debug)]
pub(super) struct Local {
    directory: Option<PathBuf>,
    metrics: EmailMetrics,
    emails: BTreeMap<(u64, u64), QueuedEmail>,
    bytes: u64,
}

fn size(email: &QueuedEmail) -> u64 {
    rowlock_types::email_queue::OVERHEAD_BYTES + email.content.len() as u64
}

impl Local {
    pub(super) const fn new(directory: Option<PathBuf>, metrics: EmailMetrics) -> Self {
        Self { directory, metrics, emails: BTreeMap::new(), bytes: 0 }
    }

    /// Creates the folder, readable for this user alone, and loads it. Returns the files in the unencrypted format.
    pub(super) async fn load(&mut self, now_ms: u64) -> io::Result<Vec<PathBuf>> {
        let mut plain_files = Vec::new();
        let Some(directory) = &self.directory else { return Ok(plain_files) };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory).await?;
        let mut files = fs::read_dir(directory).await?;
        while let Some(file) = files.next_entry().await? {
            let path = file.path();
            match path.extension().and_then(|it| it.to_str()) {
                Some("json") => plain_files.push(path),
                Some("part") => fs::remove_file(&path).await?,
                Some("queued") => match decode(&path, &fs::read(&path).await?, now_ms) {
                    Some(email) => self.insert(email),
                    None => tracing::warn!(path = %path.display(), "a queued email is damaged"),
                },
                _ => {}
            }
        }
        Ok(plain_files)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &QueuedEmail> {
        self.emails.values()
    }

    /// True if the email is here, and was not replaced.
    pub(super) fn has(&self, email: &QueuedEmail) -> bool {
        self.emails.get(&(email.recipient, email.id)).is_some_and(|it| it.token == email.token)
    }

    pub(super) const fn has_folder(&self) -> bool {
        self.directory.is_some()
    }

    pub(super) fn has_room(&self, email: &QueuedEmail, bytes_max: u64) -> bool {
        self.bytes + size(email) <= bytes_max
    }

    fn path(&self, email: &QueuedEmail) -> Option<PathBuf> {
        let name = format!("{:016x}-{:016x}.queued", email.recipient, email.id);
        Some(self.directory.as_ref()?.join(name))
    }

    /// Adds or replaces an email in memory alone.
    pub(super) fn insert(&mut self, email: QueuedEmail) {
        self.bytes += size(&email);
        match self.emails.insert((email.recipient, email.id), email) {
            Some(earlier) => self.bytes -= size(&earlier),
            None => self.metrics.add_queued(1),
        }
    }

    /// Adds or replaces an email. Returns false if its file could not be written.
    pub(super) async fn save(&mut self, email: &QueuedEmail) -> bool {
        self.insert(email.clone());
        let Some(path) = self.path(email) else { return true };
        let log = |error: &io::Error| {
            tracing::error!(%error, "saving a queued email failed: a restart would lose it");
        };
        write(&path, email).await.inspect_err(log).is_ok()
    }

    /// Removes an email, and returns false if it was not here.
    pub(super) async fn remove(&mut self, email: &QueuedEmail) -> bool {
        if !self.has(email) {
            return false;
        }
        self.bytes -= self.emails.remove(&(email.recipient, email.id)).as_ref().map_or(0, size);
        self.metrics.add_queued(-1);
        if let Some(path) = self.path(email)
            && let Err(error) = fs::remove_file(path).await
        {
            tracing::warn!(%error, "deleting a queued email failed: a restart would repeat it");
        }
        true
    }
}

async fn write(path: &Path, email: &QueuedEmail) -> io::Result<()> {
    let part = path.with_extension("part");
    let mut file = fs::File::create(&part).await?;
    let bytes = [&[email.priority][..], &email.queued_ms.to_be_bytes(), &email.content].concat();
    file.write_all(&bytes).await?;
    file.flush().await?;
    file.sync_all().await?;
    fs::rename(part, path).await?;
    fs::File::open(path.parent().unwrap_or(path)).await?.sync_all().await
}

fn decode(path: &Path, bytes: &[u8], due_ms: u64) -> Option<QueuedEmail> {
    let (recipient, id) = path.file_stem()?.to_str()?.split_once('-')?;
    let (&priority, rest) = bytes.split_first()?;
    let (&queued_ms, content) = rest.split_first_chunk()?;
    let mut email = QueuedEmail::default();
    email.recipient = u64::from_str_radix(recipient, 16).ok()?;
    email.id = u64::from_str_radix(id, 16).ok()?;
    (email.priority, email.queued_ms) = (priority, u64::from_be_bytes(queued_ms));
    (email.due_ms, email.token, email.content) = (due_ms, rand::random(), content.to_vec());
    Some(email)
}
