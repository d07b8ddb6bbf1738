//! The first entry that a replica is sure never to have applied. Only such an entry may be skipped.
//!
//! The state is written behind, so a replica can apply an entry, acknowledge it, crash, and then halt at that entry
//! because its cache is empty. After a crash, any entry of the log may therefore have been applied. A replica that halts
//! or is closed knows better, and leaves a mark for its next opening.
//!
//! The code handles these failures:
//! - The replica opens, applies more, and crashes: the opening has deleted the mark.
//! - The stored data has more entries applied than the mark says: a mark behind the state counts as none.
//! - The mark is lost or damaged: the whole log is in doubt, as after a crash.

use rowlock_proto::shard::ShardId;

use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::state::group::Group;

const VERSION: u8 = 1;

/// Returns the mark, and deletes it durably. Call this before the replica applies anything.
pub(crate) fn take(disk: &Disk, group: ShardId) -> Result<Option<u64>, Fault> {
    let key = keys::meta(group, Meta::Unapplied);
    let Some(stored) = disk.get(Space::Meta, &key)? else { return Ok(None) };
    let mut batch = Batch::default();
    batch.delete(Space::Meta, &key);
    disk.write("delete the mark of unapplied entries", &batch)?;
    disk.sync()?;
    let body = checksum::verify(VERSION, &stored).ok();
    Ok(body.and_then(|body| body.try_into().ok()).map(u64::from_be_bytes))
}

impl Group {
    pub(crate) fn unapplied_from(&self) -> u64 {
        self.read().applied.map_or(0, |applied| applied.index + 1).max(self.unapplied_at_open)
    }

    /// Writes the mark, without a sync. The replica must apply nothing afterwards.
    pub(crate) fn save_unapplied(&self) -> Result<(), Fault> {
        let from = self.unapplied_from();
        if from >= self.log.indexes().end {
            return Ok(());
        }
        let mut batch = Batch::default();
        batch.put_with(Space::Meta, &keys::meta(self.id, Meta::Unapplied), |out| {
            checksum::wrap(VERSION, out, |out| out.extend_from_slice(&from.to_be_bytes()));
        });
        self.disk.write("mark the unapplied entries", &batch)
    }
}
