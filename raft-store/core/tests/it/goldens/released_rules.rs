//! Replays a short log for each side of every rule that changed between released cluster versions.
//!
//! Stores and log archives hold entries of all those versions, so a replay must take the branch that the release took.
//! A log is named after its rule and the version in force, and its digest changes if that one branch goes the other way.
//! The digests were computed by release 0.3.0, and are never recorded again.
//!
//! `shared-seat-stays-kept` has no log for version 3: no command of that version shares a seat, so both branches agree.

use std::path::Path;

use rowlock_core::codec;
use sha2::{Digest as _, Sha256};

use super::file::{self, Entry, hex, unhex};
use crate::fixture::World;
use crate::recorded::LOGS;

const FILE: &str = "tests/goldens/v4-released-rules.txt";

/// This line stands where the cluster was restored from a backup, which is no log entry.
const RESTORE: &str = "restore";

/// Returns a hash of all refusals and changes, and of the final state. The state alone would miss a refusal, or a
/// change that a later command undoes.
fn digest_of_replay<'a>(entries: impl Iterator<Item = &'a str>) -> String {
    let mut world = World::at_version(1);
    let mut hash = Sha256::new();

    for (index, entry) in (1..).zip(entries) {
        if entry == RESTORE {
            world.restore();
            continue;
        }

        let batch = codec::decode_batch(&unhex(entry)).unwrap();
        for command in &batch.commands {
            if let Err(refusal) = world.state.apply(batch.stamp_ms, index, command).answer {
                hash.update(refusal.code.to_string());
            }
            hash.update(codec::encode_changes(world.state.take_changes().iter()));
        }
    }

    assert_eq!(world.state.audit(), Vec::<String>::new());
    hash.update(world.state.digest());
    hex(&hash.finalize())
}

#[test]
fn logs_of_released_versions_take_the_branches_that_their_release_took() {
    let path = Path::new(FILE);
    let replayed = |(name, log): Entry| {
        let (entries, _) = log.rsplit_once("\ndigest ").expect("a log ends with its digest");
        (name, format!("{entries}\ndigest {}", digest_of_replay(entries.lines())))
    };

    let logs: Vec<Entry> = file::read(path, &LOGS).into_iter().map(replayed).collect();
    assert!(!logs.is_empty(), "{FILE} is missing");
    file::check(path, &LOGS, &logs);
}
