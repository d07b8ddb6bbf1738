//! Opens the store in a directory, once it has proved that it is complete.

use std::path::Path;
use std::sync::Arc;

use super::{Config, Error, Identity, Store, read_own_identity};
use crate::engine;
use crate::engine::doubt::Doubt;
use crate::engine::mark::inspect::{Inspection, check_manifest};
use crate::engine::mark::{Marking, file};
use crate::engine::reserve::Reserve;
use crate::engine::rocks::{RocksEngine, Setup};
use crate::raft::types::Incarnation;

impl Store {
    /// Opens the store in `config.dir`, or creates it.
    pub fn open(config: Config) -> Result<Self, Error> {
        let setup = Setup { open_files_max: config.tuning.open_files_max, ..Setup::default() };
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

    /// Checks that a closed store may be opened, and changes no file. Returns its incarnation, or `None` if it is new.
    pub fn check(config: &Config) -> Result<Option<Incarnation>, Error> {
        let Config { dir, identity, tuning } = config;
        let inspected = Inspection::of(dir, tuning.open_files_max);

        match tuning.marking {
            Marking::Off => incarnation_of(&inspected?, identity),
            // Accepting a loss never turns into starting with nothing.
            Marking::Accepted => {
                Ok(Some(incarnation_of(&inspected?, identity)?.ok_or(Doubt::Emptied)?))
            }
            Marking::Checked => compare_with_mark(dir, identity, inspected),
        }
    }
}

fn incarnation_of(found: &Inspection, owner: &Identity) -> Result<Option<Incarnation>, Error> {
    let Some(stored) = &found.identity else { return Ok(None) };
    Ok(Some(read_own_identity(stored, owner)?.0))
}

fn compare_with_mark(
    dir: &Path,
    owner: &Identity,
    inspected: Result<Inspection, engine::Error>,
) -> Result<Option<Incarnation>, Error> {
    let Some(record) = file::read(dir).map_err(engine::Error::Mark)? else {
        let incarnation = incarnation_of(&inspected?, owner)?;
        if incarnation.is_some() {
            tracing::warn!(
                "the store has no mark, so it can't prove that it is complete: writing one. This is expected once after an upgrade"
            );
        }
        return Ok(incarnation);
    };

    // RocksDB has many errors for a shortened manifest. The mark knows the cause.
    let found =
        inspected.or_else(|error| check_manifest(dir, record.files.manifest).and(Err(error)))?;

    let incarnation = incarnation_of(&found, owner)?;
    if incarnation == Some(Incarnation(record.mark.incarnation)) {
        found.check_files(dir, &record.files)?;
    }
    record.mark.check(incarnation.map(|incarnation| incarnation.0), found.sequence)?;
    Ok(incarnation)
}
