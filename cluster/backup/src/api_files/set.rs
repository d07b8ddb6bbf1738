//! A set of keys and pictures in a location.
//!
//! ```text
//!   keys.age       the keys, in an encrypted set
//!   pictures.pack  the pictures one after another, each encrypted by itself; one object, however many they are
//!   SHA256SUMS     of the other three
//!   index.json     the keys' public halves, and each picture's name, size and hash
//! ```

use std::collections::BTreeMap;

use anyhow::Context as _;
use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use jiff::Timestamp;
use object_store::buffered::BufWriter;
use rowlock_location::{Location, described};
use rowlock_registry::{Kind, PublicKeys};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncWriteExt as _;

use super::FOLDER;
use crate::catalog::{self, Backup, Catalog};
use crate::{SUMS, noted_hash};

const INDEX: &str = "index.json";
pub const KEYS: &str = "keys.age";
pub const PICTURES: &str = "pictures.pack";
pub(super) const READS_IN_FLIGHT: usize = 8;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Index {
    pub(super) time: Timestamp,
    pub(super) recipients: Vec<String>,
    /// The keys in use at that time, even if the set lacks their secrets.
    pub(super) keys: Option<KeysInUse>,
    pub(super) secrets: Option<Entry>,
    /// The keys that `secrets` is encrypted for. They differ from `recipients` if an API server has encrypted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    secret_recipients: Option<Vec<String>>,
    pub(super) pictures: Vec<Entry>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeysInUse {
    pub(super) public: PublicKeys,
    pub(super) since: Timestamp,
    /// Ids of further keys that the cluster expected.
    #[serde(default)]
    pub(super) missing: BTreeMap<Kind, String>,
}

/// A file as it is stored, after any encryption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) name: String,
    bytes: usize,
    sha256: String,
}

impl Entry {
    fn of(name: &str, stored: &[u8]) -> Self {
        Self { name: name.to_owned(), bytes: stored.len(), sha256: hash(stored) }
    }
}

fn hash(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// True for the names that API servers give, such as `HASH-1600x900-small.jpg`.
pub(super) fn is_picture(name: &str) -> bool {
    let stem = name.strip_suffix(".jpg").or_else(|| name.strip_suffix(".png"));
    stem.and_then(|it| it.split_once('-')).is_some_and(|(hash, rest)| {
        hash.len() == 32
            && hash.bytes().all(|it| it.is_ascii_hexdigit())
            && rest.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
    })
}

impl Index {
    pub(super) fn bytes(&self) -> u64 {
        self.pictures.iter().chain(&self.secrets).map(|it| it.bytes as u64).sum()
    }

    pub(super) fn public_keys(&self) -> Option<&PublicKeys> {
        self.keys.as_ref().map(|it| &it.public)
    }

    /// Returns the keys whose secrets the set has.
    pub(super) fn saved_keys(&self) -> Option<&PublicKeys> {
        self.secrets.as_ref().and(self.public_keys())
    }

    /// A stored set may name only the recipients of the whole set.
    pub(super) fn secret_recipients(&self) -> &[String] {
        self.secret_recipients.as_deref().unwrap_or(&self.recipients)
    }

    pub(super) fn picture_names(&self) -> impl Iterator<Item = String> {
        self.pictures.iter().map(|it| it.name.clone())
    }
}

/// The place of a set.
#[derive(Clone, Debug)]
pub(super) struct Folder {
    pub(super) files: Location,
    pub(super) history: String,
    pub(super) began: Timestamp,
    /// The backup's name; `None` for an addition.
    pub(super) backup: Option<String>,
}

impl Folder {
    /// Returns those of all backups and additions.
    pub(super) async fn all(catalog: &Catalog) -> anyhow::Result<Vec<Self>> {
        let mut all = Vec::new();
        for Backup { name, files, manifest, history, .. } in &catalog.backups {
            if manifest.api_files.is_some() {
                let (files, history) = (files.folder(FOLDER)?, history.clone());
                all.push(Self {
                    files,
                    history,
                    began: manifest.began,
                    backup: Some(name.clone()),
                });
            }
        }
        let root = catalog.location.folder(FOLDER)?;
        for history in root.folders().await? {
            let additions = root.folder(&history)?;
            for name in additions.folders().await? {
                if let Some(began) = name.split('-').next().and_then(catalog::time_of) {
                    all.push(Self {
                        files: additions.folder(&name)?,
                        history: history.clone(),
                        began,
                        backup: None,
                    });
                }
            }
        }
        Ok(all)
    }

    pub(super) async fn delete(&self) -> anyhow::Result<()> {
        self.files.delete([INDEX.to_owned()]).await?;
        self.files.delete([KEYS, PICTURES, SUMS].map(str::to_owned)).await
    }
}

/// Returns the place for a new addition. Several archivers may write at once.
pub(super) fn new_addition(
    location: &Location,
    history: &str,
    now: Timestamp,
) -> anyhow::Result<Location> {
    location.folder(&format!(
        "{FOLDER}/{history}/{}-{:08x}",
        catalog::name_at(now),
        rand::random::<u32>()
    ))
}

#[derive(Debug)]
pub(super) struct Set {
    pub(super) folder: Folder,
    pub(super) index: Index,
}

/// The contents of some folders.
#[derive(Debug, Default)]
pub(super) struct Sets {
    /// Newest first.
    pub(super) intact: Vec<Set>,
    pub(super) damaged: Vec<Folder>,
    /// Additions that are being written, or broke off.
    pub(super) unfinished: Vec<Folder>,
}

impl Sets {
    /// Fails only if the store does, so that an outage is never taken for damage.
    pub(super) async fn read(folders: Vec<Folder>) -> anyhow::Result<Self> {
        let reads = folders.into_iter().map(|folder| async move {
            anyhow::Ok((folder.files.get(INDEX).await?, folder.files.get(SUMS).await?, folder))
        });
        let (mut reads, mut sets) =
            (stream::iter(reads).buffered(READS_IN_FLIGHT), Self::default());
        while let Some((text, sums, folder)) = reads.try_next().await? {
            match text.as_ref().zip(sums).and_then(|(text, sums)| parse(text, &sums)) {
                Some(index) => sets.intact.push(Set { folder, index }),
                None if text.is_none() && folder.backup.is_none() => sets.unfinished.push(folder),
                None => sets.damaged.push(folder),
            }
        }
        sets.intact.sort_by_cached_key(|set| (set.index.time, set.folder.files.to_string()));
        sets.intact.reverse();
        Ok(sets)
    }

    pub(super) fn problems(&self) -> Vec<String> {
        self.damaged
            .iter()
            .map(|it| format!("{}/{INDEX} is damaged or missing", it.files))
            .collect()
    }
}

fn parse(text: &[u8], sums: &[u8]) -> Option<Index> {
    let index: Index = serde_json::from_slice(text).ok()?;
    let is_intact = noted_hash(&String::from_utf8_lossy(sums), INDEX) == Some(&hash(text));
    // The names become paths.
    (is_intact && index.pictures.iter().all(|it| is_picture(&it.name))).then_some(index)
}

impl Set {
    /// Takes the keys or the pictures out of the index if their file is missing or has the wrong size.
    pub(super) async fn forget_lost_files(mut self) -> anyhow::Result<Self> {
        let sizes: BTreeMap<_, _> = self.folder.files.files_after(INDEX)?.try_collect().await?;
        let is_lost = |file: &str, bytes: usize| sizes.get(file) != Some(&(bytes as u64));

        self.index.secrets.take_if(|keys| is_lost(KEYS, keys.bytes));
        if is_lost(PICTURES, self.index.pictures.iter().map(|picture| picture.bytes).sum()) {
            self.index.pictures.clear();
        }
        Ok(self)
    }

    /// Returns the encrypted keys; `None` if they are absent or damaged.
    pub(super) async fn secrets(&self) -> anyhow::Result<Option<Vec<u8>>> {
        let stored = self.folder.files.get(KEYS).await?;
        Ok(stored.filter(|it| self.index.secrets == Some(Entry::of(KEYS, it))))
    }

    pub(super) async fn pictures(&self) -> anyhow::Result<Pictures<'_>> {
        let pieces = self.folder.files.stream(PICTURES).await?;
        let pieces = pieces.unwrap_or_else(|| stream::empty().boxed()).fuse().boxed();
        Ok(Pictures { entries: self.index.pictures.iter(), pieces, buffer: BytesMut::new() })
    }

    pub(super) fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.folder.files)
    }
}

/// Reads the pictures of a set in order.
pub(super) struct Pictures<'a> {
    entries: std::slice::Iter<'a, Entry>,
    pieces: BoxStream<'static, anyhow::Result<Bytes>>,
    buffer: BytesMut,
}

impl<'a> Pictures<'a> {
    /// Returns the next picture's name, and its stored bytes unless they are damaged.
    pub(super) async fn read(&mut self) -> anyhow::Result<Option<(&'a str, Option<Bytes>)>> {
        let Some(entry) = self.entries.next() else { return Ok(None) };
        while self.buffer.len() < entry.bytes
            && let Some(piece) = self.pieces.try_next().await?
        {
            self.buffer.extend_from_slice(&piece);
        }
        let stored = self.buffer.split_to(entry.bytes.min(self.buffer.len())).freeze();
        Ok(Some((&entry.name, (hash(&stored) == entry.sha256).then_some(stored))))
    }
}

/// A set that is being written.
pub(super) struct Writer {
    files: Location,
    index: Index,
    pack: BufWriter,
    pack_hash: Sha256,
}

impl Writer {
    pub(super) fn new(
        files: Location,
        time: Timestamp,
        recipients: Vec<String>,
        keys: Option<KeysInUse>,
    ) -> anyhow::Result<Self> {
        let index = Index { time, recipients, keys, ..Index::default() };
        Ok(Self { pack: files.writer(PICTURES)?, files, index, pack_hash: Sha256::new() })
    }

    pub(super) async fn add_picture(&mut self, name: &str, stored: Bytes) -> anyhow::Result<()> {
        self.index.pictures.push(Entry::of(name, &stored));
        self.pack_hash.update(&stored);
        let put = self.pack.put(stored).await;
        put.map_err(described).with_context(|| format!("write {}/{PICTURES}", self.files))
    }

    pub(super) async fn finish(
        self,
        encrypted_keys: Option<Vec<u8>>,
        key_recipients: Vec<String>,
    ) -> anyhow::Result<Index> {
        let Self { files, mut index, mut pack, pack_hash } = self;
        let mut sums = String::new();
        if !index.pictures.is_empty() {
            pack.shutdown()
                .await
                .map_err(described)
                .with_context(|| format!("write {files}/{PICTURES}"))?;
            sums += &format!("{}  {PICTURES}\n", hex::encode(pack_hash.finalize()));
        }
        if let Some(stored) = encrypted_keys {
            sums += &format!("{}  {KEYS}\n", hash(&stored));
            index.secrets = Some(Entry::of(KEYS, &stored));
            index.secret_recipients = Some(key_recipients);
            files.put(KEYS, stored).await?;
        }
        let text = serde_json::to_vec_pretty(&index)?;
        files.put(SUMS, format!("{sums}{}  {INDEX}\n", hash(&text)).into_bytes()).await?;
        files.put(INDEX, text).await?;
        Ok(index)
    }
}
