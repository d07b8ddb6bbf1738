//! Writing the files of a new backup, to a directory or a bucket, encrypted or not.
//!
//! The code handles these failures:
//! - This process dies, or the disk is full: a directory gets its name last, and a bucket its manifest, so what is
//!   there is no backup. `rowctl backup prune` deletes it.
//! - Power fails afterwards: files and names were synced before the backup got its name.
//! - The key is forgotten: a plain backup is not added to encrypted ones.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use jiff::Timestamp;
use object_store::buffered::BufWriter;
use rowlock_location::Location;
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncWriteExt as _;

use super::catalog::{self, Catalog};
use super::keys::{Encoder, RecipientArgs, Recipients};
use super::{MANIFEST, Manifest, SUMS, Shard, api_files, log_archive, stored_file_of};

const COPY_BYTES: usize = 1 << 20;

#[derive(Clone, Debug, clap::Args)]
#[group(id = "destination")]
pub struct Args {
    /// A new directory, which becomes the backup. Or a location for many backups, in which this one is named by its
    /// time: s3://bucket/prefix, or a directory that has such backups or a log archive [default: the location in the
    /// cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    pub(super) location: Option<PathBuf>,
    /// Treat the directory as a location with many backups, even if it has none yet.
    #[arg(long)]
    pub(super) add: bool,
    #[command(flatten)]
    pub(super) recipients: RecipientArgs,
}

/// A backup that is being written.
#[derive(Debug)]
pub struct Destination {
    /// The backup's directory or URL.
    name: PathBuf,
    files: Location,
    /// The location that it is added to, unless it is a single backup.
    all: Option<Location>,
    partial: Option<Partial>,
    recipients: Recipients,
    api_files: api_files::Source,
}

/// A file as it is stored.
#[derive(Clone, Debug)]
pub struct Stored {
    pub file: String,
    pub bytes: u64,
    pub sha256: String,
}

impl Destination {
    pub async fn open(args: &Args, api_files: api_files::Source) -> anyhow::Result<Self> {
        let recipients = Recipients::read(&args.recipients)?;
        let mut name = args.location.clone().context("the location is missing")?;
        let is_added = args.add || rowlock_location::url(&name).is_some() || holds_many(&name);
        let all = is_added.then(|| Location::create(&name)).transpose()?;
        if let Some(all) = &all {
            Catalog::of_backups(all).await?.check_encryption(&recipients)?;
            name.push(catalog::name_at(Timestamp::now()));
        }
        let partial =
            rowlock_location::url(&name).is_none().then(|| Partial::make(&name)).transpose()?;
        let files = Location::open(partial.as_ref().map_or(&name, |partial| &partial.0))?;
        Ok(Self { name, files, all, partial, recipients, api_files })
    }

    pub fn name(&self) -> &Path {
        &self.name
    }

    pub fn location(&self) -> Option<&Location> {
        self.all.as_ref()
    }

    /// Begins the file of a shard, or begins it again.
    pub fn file(&self, shard: u32) -> anyhow::Result<Upload> {
        let file = stored_file_of(shard, !self.recipients.is_empty());
        let sink = Sink {
            what: format!("write {}/{file}", self.files),
            writer: self.files.writer(&file)?,
            bytes: 0,
            hash: Sha256::new(),
        };
        Ok(Upload { file, encoder: self.recipients.encoder()?, sink })
    }

    /// Copies a plain backup, and completes this one.
    pub async fn copy(self, dir: &Path) -> anyhow::Result<Manifest> {
        let mut manifest = Manifest::read(dir)?;
        let mut piece = vec![0; COPY_BYTES];
        for shard in &mut manifest.shards {
            let (mut from, mut to) = (File::open(dir.join(&shard.file))?, self.file(shard.shard)?);
            while let read @ 1.. = from.read(&mut piece)? {
                to.write(&piece[..read]).await?;
            }
            let Stored { file, bytes, sha256 } = to.finish().await?;
            *shard = Shard { file, bytes, sha256, ..shard.clone() };
        }
        self.finish(manifest).await
    }

    /// Completes the backup. Returns the manifest as it is stored.
    pub async fn finish(self, manifest: Manifest) -> anyhow::Result<Manifest> {
        let api_files =
            Box::pin(self.api_files.save(&self.files, &manifest, &self.recipients)).await?;
        let manifest = Manifest { api_files, ..manifest }.encrypted_for(self.recipients.names());
        let (text, sums) = manifest.texts()?;
        self.files.put(SUMS, sums.into_bytes()).await?;
        self.files.put(MANIFEST, text).await?;
        if let Some(partial) = self.partial {
            partial.finish(&self.name)?;
        }
        Ok(manifest)
    }
}

/// Returns true if a directory has a log archive, or backups that are named by their time.
pub(super) fn holds_many(dir: &Path) -> bool {
    let names = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names = names.filter_map(|entry| entry.file_name().into_string().ok());
    names.any(|name| name == log_archive::FOLDER || catalog::time_of(&name).is_some())
}

/// The file of a shard while it is written.
#[derive(Debug)]
pub struct Upload {
    file: String,
    encoder: Encoder,
    sink: Sink,
}

#[derive(Debug)]
struct Sink {
    /// Context of errors.
    what: String,
    writer: BufWriter,
    bytes: u64,
    hash: Sha256,
}

impl Sink {
    async fn write(&mut self, stored: Vec<u8>) -> anyhow::Result<()> {
        self.hash.update(&stored);
        self.bytes += stored.len() as u64;
        let put = self.writer.put(stored.into()).await;
        put.map_err(rowlock_location::described).with_context(|| self.what.clone())
    }
}

impl Upload {
    pub async fn write(&mut self, plain: &[u8]) -> anyhow::Result<()> {
        self.sink.write(self.encoder.push(plain)?).await
    }

    pub async fn finish(self) -> anyhow::Result<Stored> {
        let Self { file, encoder, mut sink } = self;
        sink.write(encoder.finish()?).await?;
        sink.writer.shutdown().await.map_err(rowlock_location::described).context(sink.what)?;
        Ok(Stored { file, bytes: sink.bytes, sha256: hex::encode(sink.hash.finalize()) })
    }

    /// Gives the file up, so that a bucket does not keep its parts.
    pub async fn abort(mut self) {
        if let Err(error) = self.sink.writer.abort().await {
            tracing::warn!(%error, file = self.file, "delete the parts of an unfinished file");
        }
    }
}

/// Directory of an unfinished backup: renamed at the end, or deleted.
#[derive(Debug)]
struct Partial(PathBuf);

impl Partial {
    fn make(dir: &Path) -> anyhow::Result<Self> {
        let taken = fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some());
        ensure!(
            !taken && !dir.is_file(),
            "{} already exists, and a backup overwrites nothing. Name a new directory, or use --add to keep many \
             backups in this one",
            dir.display()
        );
        let name = dir
            .file_name()
            .with_context(|| format!("{} must end in a directory name", dir.display()))?;
        let mut partial = name.to_owned();
        partial.push(catalog::PARTIAL);
        let partial = dir.with_file_name(partial);
        if partial.exists() {
            bail!(
                "{} already exists: another backup is running or was interrupted. If none is running, delete it",
                partial.display()
            );
        }
        // The backup contains the names, addresses and password hashes of all users.
        rowlock_location::make_private(&partial)?;
        Ok(Self(partial))
    }

    fn finish(self, dir: &Path) -> anyhow::Result<()> {
        fs::rename(&self.0, dir).with_context(|| format!("rename to {}", dir.display()))?;
        let above = dir.parent().filter(|above| !above.as_os_str().is_empty());
        File::open(above.unwrap_or(Path::new(".")))?.sync_all()?;
        Ok(())
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        // A finished backup has another name by now.
        fs::remove_dir_all(&self.0).ok();
    }
}
