//! Finds stores that lack earlier writes, although they have later ones.
//!
//! A store that has lost its end is in a state that it once had, and Raft can send it the rest. One with a gap is not:
//! its log and applied index look complete, while orders are missing from its state. It would win elections and be
//! copied to its peers. So it is never opened, not even on an operator's order or for a backup.
//!
//! RocksDB replays whatever logs it finds on top of whatever tables its manifest names. That leaves a gap if:
//! - A log is lost or cut short, and a later one is not. An old copy that was unpacked over the store looks like this,
//!   and brings a mark that fits.
//! - The manifest has lost the record of a flush, whose log is deleted already.

use std::fs;
use std::path::Path;

use super::file::Files;
use super::inspect::{
    Inspection, check_manifest, check_prefix, current_manifest, log_name, manifest_name, manifests,
    numbered, unreadable,
};
use crate::engine::doubt::Doubt;
use crate::engine::{Error, wal};

/// Fails if the database has a gap. `marked` is from the mark of this very store.
pub(crate) fn check(dir: &Path, found: &Inspection, marked: Option<&Files>) -> Result<(), Error> {
    let last_written_log = check_logs_connect(dir, found)?;

    let Some(marked) = marked else {
        // Only the mark tells a shortened manifest from an interrupted flush. A store that is being upgraded never had one.
        let is_suspect = found.has_unnamed_tables && found.had_mark;
        return if is_suspect { Err(Doubt::PossibleGap.into()) } else { Ok(()) };
    };

    // A whole old copy has a short manifest too, but none of the later tables.
    if found.has_unnamed_tables {
        check_manifest(dir, marked.manifest)
            .map_err(|error| as_gap(error, manifest_name(marked.manifest.number)))?;
    }

    let earlier_logs = found.oldest_needed_log..last_written_log.unwrap_or(0);
    for log in marked.logs.iter().filter(|log| earlier_logs.contains(&log.number)) {
        let name = log_name(log.number);
        check_prefix(dir, &name, log.bytes).map_err(|error| as_gap(error, name))?;
    }
    Ok(())
}

fn as_gap(error: Error, name: String) -> Error {
    if error.is_damage() { Doubt::Gap { name }.into() } else { error }
}

/// Checks that each log begins where the one before it ends. Returns the number of the last one that has writes.
fn check_logs_connect(dir: &Path, found: &Inspection) -> Result<Option<u64>, Error> {
    let mut previous = None;

    for number in
        numbered(dir, ".log")?.into_iter().filter(|&number| number >= found.oldest_needed_log)
    {
        let name = log_name(number);
        let log = fs::read(dir.join(&name)).map_err(|error| unreadable(dir, &name, error))?;
        let Some(writes) = wal::sequences(&log) else { continue };

        // Logs may overlap: a number that the replay did not count is used again.
        if let Some((earlier, end)) = previous
            && writes.start > end
        {
            return Err(explain_break(dir, earlier)?.into());
        }
        previous = Some((number, writes.end));
    }

    Ok(previous.map(|(number, _)| number))
}

/// Returns the likely reason why the next log does not continue this one.
fn explain_break(dir: &Path, log: u64) -> Result<Doubt, Error> {
    let current = current_manifest(dir)?;

    Ok(match manifests(dir)?.pop().filter(|&newest| newest > current) {
        Some(newest) => Doubt::OldCurrent { newest: manifest_name(newest) },
        None => Doubt::Gap { name: log_name(log) },
    })
}
