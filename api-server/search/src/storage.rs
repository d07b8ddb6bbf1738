//! Storage of the documents: in memory, or in a directory together with the feed positions that they reflect. An index
//! that can't be used (damaged, of another version, of another cluster) is rebuilt.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use tantivy::directory::error::OpenReadError;
use tantivy::index::{IndexSettings, IndexSortByField, Order, SegmentMeta};
use tantivy::indexer::IndexWriterOptions;
use tantivy::merge_policy::LogMergePolicy;
use tantivy::schema::Schema;
use tantivy::{
    FutureResult, Index, IndexReader, IndexWriter, ReloadPolicy, TantivyDocument, TantivyError,
    Term,
};

use crate::files::Files;
use crate::schema::{VERSION, number};

/// Memory for documents before they are written as a segment.
const WRITER_BYTES: usize = 64 << 20;
/// Share of a segment's documents that may be deleted before the segment is rewritten.
const DELETED_MAX: f32 = 0.3;

/// Cluster that the documents belong to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: [u8; 16],
    pub shards: u32,
}

/// Metadata that is stored with the documents of a commit.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Payload {
    version: u32,
    identity: Identity,
    /// For each shard, the revision up to which the documents are complete; `None` if the whole shard has to be
    /// loaded.
    positions: Vec<Option<u64>>,
}

pub(crate) struct Storage {
    index: Index,
    /// An index in memory only gets a writer for its first write, since a writer has threads of its own.
    writer: Option<IndexWriter>,
    pub(crate) reader: IndexReader,
    pub(crate) identity: Identity,
    /// Feed positions of the last commit.
    pub(crate) positions: Vec<Option<u64>>,
    /// True if the last commit is gone or damaged, so that no later one can succeed.
    pub(crate) is_lost: bool,
}

impl std::fmt::Debug for Storage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Storage").field("positions", &self.positions).finish_non_exhaustive()
    }
}

/// Reason why the index in a directory can't be used.
#[derive(Debug, thiserror::Error)]
enum Unusable {
    #[error("the index files are corrupt: {0}")]
    Damaged(String),
    #[error("the index belongs to another version or cluster")]
    Foreign,
    #[error(transparent)]
    Tantivy(#[from] TantivyError),
}

impl Storage {
    pub(crate) fn in_memory(schema: Schema, identity: Identity) -> anyhow::Result<Self> {
        let index = Index::builder().schema(schema).settings(settings()).create_in_ram();
        Ok(Self::of(index.context("create the search index in memory")?, identity, false)?)
    }

    pub(crate) fn in_directory(
        dir: &Path,
        schema: &Schema,
        identity: Identity,
    ) -> anyhow::Result<Self> {
        let make =
            || std::fs::create_dir_all(dir).with_context(|| format!("create {}", dir.display()));
        make()?;
        match Self::open_existing(dir, schema, &identity) {
            Ok(Some(storage)) => return Ok(storage),
            Ok(None) => {}
            // Another process uses the index: it is not damaged, and must not be deleted.
            Err(Unusable::Tantivy(error @ TantivyError::LockFailure(..))) => {
                let what = format!("{} is used by another process", dir.display());
                return Err(anyhow::Error::from(error).context(what));
            }
            Err(error) => {
                tracing::warn!(dir = %dir.display(), %error, "rebuilding the search index");
                let delete = std::fs::remove_dir_all(dir);
                delete.with_context(|| format!("delete {}", dir.display()))?;
                make()?;
            }
        }
        let directory = Files::open(dir).context("open the directory of the index")?;
        let index = Index::builder().schema(schema.clone()).settings(settings());
        let index = index.open_or_create(directory).context("create the search index on disk")?;
        Ok(Self::of(index, identity, true)?)
    }

    /// Opens the existing index; `None` if there is none.
    fn open_existing(
        dir: &Path,
        schema: &Schema,
        identity: &Identity,
    ) -> Result<Option<Self>, Unusable> {
        let directory = Files::open(dir)?;
        if !Index::exists(&directory).map_err(TantivyError::from)? {
            return Ok(None);
        }
        let index = Index::open(directory)?;
        if index.schema() != *schema || *index.settings() != settings() {
            return Err(Unusable::Foreign);
        }
        // The writer's lock is taken before the checksums are validated, since files that another process is writing
        // would look damaged.
        let payload = index.load_metas()?.payload;
        let storage = Self::of(index, identity.clone(), true)?;
        let damaged = storage.index.validate_checksum()?;
        if !damaged.is_empty() {
            return Err(Unusable::Damaged(format!("{damaged:?}")));
        }
        let payload: Option<Payload> = payload.and_then(|text| serde_json::from_str(&text).ok());
        let usable = payload.filter(|payload| {
            payload.version == VERSION
                && payload.identity == *identity
                && u32::try_from(payload.positions.len()) == Ok(identity.shards)
        });
        let payload = usable.ok_or(Unusable::Foreign)?;
        Ok(Some(Self { positions: payload.positions, ..storage }))
    }

    fn of(index: Index, identity: Identity, is_persistent: bool) -> tantivy::Result<Self> {
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        let positions = (0..identity.shards).map(|_| None).collect();
        let mut storage = Self { index, writer: None, reader, identity, positions, is_lost: false };
        if is_persistent {
            // Creating the writer also locks the directory.
            storage.writer()?;
        }
        Ok(storage)
    }

    fn writer(&mut self) -> tantivy::Result<&mut IndexWriter> {
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => {
                let options = IndexWriterOptions::builder()
                    .memory_budget_per_thread(WRITER_BYTES)
                    .num_worker_threads(1)
                    .num_merge_threads(1)
                    .build();
                let writer = self.index.writer_with_options(options)?;
                let mut merges = LogMergePolicy::default();
                merges.set_del_docs_ratio_before_merge(DELETED_MAX);
                writer.set_merge_policy(Box::new(merges));

                // A commit that failed or was killed has left files, with names that the next commit needs.
                writer.garbage_collect_files().wait()?;
                writer
            }
        };
        Ok(self.writer.insert(writer))
    }

    /// Replaces the document with this `key`, or deletes it if there is no new one.
    pub(crate) fn replace(
        &mut self,
        key: Term,
        document: Option<TantivyDocument>,
    ) -> tantivy::Result<()> {
        let writer = self.writer()?;
        writer.delete_term(key);
        if let Some(document) = document {
            writer.add_document(document)?;
        }
        Ok(())
    }

    /// Makes all documents visible to searches. After a restart, the feeds continue from `positions`.
    pub(crate) fn commit(&mut self, positions: Vec<Option<u64>>) -> tantivy::Result<()> {
        let payload = Payload { version: VERSION, identity: self.identity.clone(), positions };
        let text = serde_json::to_string(&payload).expect("numbers are JSON");
        let mut prepared = self.writer()?.prepare_commit()?;
        prepared.set_payload(&text);
        prepared.commit()?;
        self.positions = payload.positions;
        self.reader.reload()
    }

    /// Returns to the last commit. A writer is unusable after an error, so the next write makes a new one.
    pub(crate) fn roll_back(&mut self, error: &TantivyError) {
        self.writer = None;
        self.is_lost = is_damage(error) || !Index::exists(self.index.directory()).unwrap_or(false);
    }

    /// Releases the directory.
    pub(crate) fn close(&mut self) {
        self.writer = None;
    }

    /// Returns the size of the index in bytes, on disk or in memory.
    pub(crate) fn bytes(&self) -> tantivy::Result<u64> {
        Ok(self.reader.searcher().space_usage()?.total().get_bytes())
    }

    /// Starts to merge all segments into one; `None` if there is nothing to merge. The merge may fail if another is
    /// running.
    pub(crate) fn merge(&mut self) -> tantivy::Result<Option<FutureResult<Option<SegmentMeta>>>> {
        let ids = self.index.searchable_segment_ids()?;
        if ids.len() < 2 {
            return Ok(None);
        }
        // There is no writer if nothing was written yet, or if the directory was released.
        Ok(self.writer.as_mut().map(|writer| writer.merge(&ids)))
    }
}

/// Returns true if a file of the index is missing or wrong. Other errors, such as a full disk, may pass.
fn is_damage(error: &TantivyError) -> bool {
    match error {
        TantivyError::OpenReadError(OpenReadError::IoError { io_error, .. }) => {
            matches!(io_error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
        }
        TantivyError::OpenReadError(_) | TantivyError::DataCorruption(_) => true,
        _ => false,
    }
}

fn settings() -> IndexSettings {
    IndexSettings {
        sort_by_field: Some(IndexSortByField { field: number::DATE.to_owned(), order: Order::Asc }),
        ..IndexSettings::default()
    }
}
