//! Opens the store in a directory, once it has proved that it is complete, and makes copies for a rescue.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use rowlock_proto::shard::ShardId;

use super::{Config, Error, Identity, Store, read_own_identity};
use crate::engine::doubt::Doubt;
use crate::engine::keys::{self, KeyRange, Space};
use crate::engine::mark::file::{self, Record};
use crate::engine::mark::inspect::{Inspection, check_manifest};
use crate::engine::mark::{Marking, gaps};
use crate::engine::reserve::{Level, Reserve};
use crate::engine::rocks::{RocksEngine, Setup};
use crate::engine::{self, Batch, Engine as _, Rows};
use crate::raft::types::Incarnation;

const COPY_STEP_BYTES: usize = 1 << 20;

impl Store {
    /// Opens the store in `config.dir`, or creates it.
    pub fn open(config: Config) -> Result<Self, Error> {
        let engine::Memory { block_cache_bytes, write_buffer_bytes } = config.tuning.engine_memory;
        let open_files_max = config.tuning.open_files_max;
        let setup =
            Setup { block_cache_bytes, write_buffer_bytes, open_files_max, ..Setup::default() };
        Self::open_with(config, setup)
    }

    /// Opens the store with other settings of RocksDB than nodes use.
    pub fn open_with(config: Config, setup: Setup) -> Result<Self, Error> {
        let has_mark = config.tuning.marking != Marking::Off;
        if has_mark {
            Self::check(&config)?;
        }

        std::fs::create_dir_all(&config.dir).map_err(Error::Dir)?;
        let setup = Setup { has_mark, ..setup };
        let (engine, reserve) = match config.tuning.reserve {
            Some(limits) => {
                let (engine, reserve) = Reserve::open(&config.dir, setup, limits)?;
                (engine, Some(reserve))
            }
            None => (Arc::new(RocksEngine::open_as(&config.dir, setup)?), None),
        };

        Ok(Self { reserve, ..Self::open_on(engine, config.identity, config.tuning)? })
    }

    /// Makes this store, which is in memory, report the space on the disk of the closed store that it stands in for.
    pub fn with_disk_of(self, closed: &Config) -> Result<Self, Error> {
        let reserve = closed.tuning.reserve.map(|limits| Reserve::of_closed(&closed.dir, limits));
        Ok(Self { reserve: reserve.transpose()?, ..self })
    }

    /// Checks that a closed store may be opened, and changes no file. Returns its incarnation, or `None` if it is new.
    pub fn check(config: &Config) -> Result<Option<Incarnation>, Error> {
        let Config { dir, identity, tuning } = config;
        let inspected = Inspection::of(dir, tuning.open_files_max);
        if let Ok(found) = &inspected {
            check_gaps(config, found, dir)?;
        }

        match tuning.marking {
            Marking::Off => incarnation_of(&inspected?, identity),
            // An empty store is refused even if the operator has accepted a loss.
            Marking::Accepted => {
                Ok(Some(incarnation_of(&inspected?, identity)?.ok_or(Doubt::Emptied)?))
            }
            Marking::Checked => compare_with_mark(dir, identity, inspected),
        }
    }

    /// Checks that a copy of the store in `original` is in a state that the store once had. Call this before the copy
    /// is first opened, since that hides a gap for good.
    pub fn check_copy(copy: &Config, original: &Path) -> Result<(), Error> {
        match Inspection::of(&copy.dir, copy.tuning.open_files_max) {
            Ok(found) => check_gaps(copy, &found, original),
            Err(error @ engine::Error::InDoubt(_)) => Err(error.into()),
            // A damaged table may leave other shards readable, and reads have checksums.
            Err(_) => Ok(()),
        }
    }

    /// Copies one shard row by row into a new store in `dir`. Unlike a checkpoint, this works with tables that were
    /// deleted while they were open.
    pub fn copy_shard(&self, shard: ShardId, dir: &Path) -> Result<(), Error> {
        let copy = RocksEngine::open(dir)?;
        // A store that can't write any more is still worth saving.
        self.disk.write_queued().ok();
        let mut view = self.engine().view()?;

        for (space, group) in
            Space::ALL.map(|space| (space, shard)).into_iter().chain([(Space::Meta, keys::STORE)])
        {
            let mut range = KeyRange::prefix(&group.0.to_be_bytes());
            loop {
                // A full disk would stop the node, which has the only handles of those tables.
                if self.disk_usage().level != Level::Normal {
                    return Err(Error::Dir(ErrorKind::StorageFull.into()));
                }

                let Rows { rows, next } = view.rows(space, &range, COPY_STEP_BYTES)?;
                let mut batch = Batch::default();
                rows.iter().for_each(|(key, value)| batch.put(space, key, value));
                copy.write(&batch)?;

                let Some(next) = next else { break };
                range.from = next;
            }
        }
        Ok(copy.sync()?)
    }
}

/// Looks for a gap, with the help of the mark beside `marked_dir`.
fn check_gaps(config: &Config, found: &Inspection, marked_dir: &Path) -> Result<(), Error> {
    let incarnation = incarnation_of(found, &config.identity)?;
    let record = read_mark(marked_dir, &config.identity)?;
    let own = record.filter(|record| incarnation == Some(Incarnation(record.mark.incarnation)));

    Ok(gaps::check(&config.dir, found, own.as_ref().map(|record| &record.files))?)
}

fn incarnation_of(found: &Inspection, owner: &Identity) -> Result<Option<Incarnation>, Error> {
    let Some(stored) = &found.identity else { return Ok(None) };
    Ok(Some(read_own_identity(stored, owner)?.0))
}

/// Returns the valid mark beside `dir`, unless it names another node.
fn read_mark(dir: &Path, owner: &Identity) -> Result<Option<Record>, Error> {
    let record = file::read(dir).map_err(engine::Error::Mark)?;
    Ok(record.filter(|record| record.mark.node.is_none_or(|node| node == owner.node)))
}

fn compare_with_mark(
    dir: &Path,
    owner: &Identity,
    inspected: Result<Inspection, engine::Error>,
) -> Result<Option<Incarnation>, Error> {
    let record = read_mark(dir, owner)?;
    let found = inspected.map_err(|error| explain_failure(dir, record.as_ref(), error))?;

    let Some(incarnation) = incarnation_of(&found, owner)? else {
        // The identity is durable before the mark's file is created, so even a damaged mark shows that there was a store.
        let had_store = found.had_mark || file::exists(dir).map_err(engine::Error::Mark)?;
        return if had_store { Err(Doubt::Emptied.into()) } else { Ok(None) };
    };

    match record.filter(|record| record.mark.incarnation == incarnation.0) {
        Some(own) => {
            found.check_files(dir, &own.files)?;
            own.mark.check(Some(incarnation.0), found.sequence)?;
        }
        None if found.had_mark => return Err(Doubt::MarkLost.into()),
        // The store is of a release without marks, or its first start was interrupted before it could vote.
        None => tracing::warn!(
            "the store has never had a mark, so it can't prove that it is complete: writing one. This is expected once after an upgrade from before 0.3.0"
        ),
    }
    Ok(Some(incarnation))
}

/// Returns the reason why a store can't be inspected. RocksDB has many errors for a shortened manifest, and not all of
/// them count as damage, so the mark has the last word.
fn explain_failure(dir: &Path, record: Option<&Record>, error: engine::Error) -> engine::Error {
    if let Some(record) = record {
        return check_manifest(dir, record.files.manifest).err().unwrap_or(error);
    }

    let is_doubt = matches!(error, engine::Error::InDoubt(_));
    if !is_doubt && file::is_marked(dir).unwrap_or(false) { Doubt::MarkLost.into() } else { error }
}
