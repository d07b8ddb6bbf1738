//! The backup that this node's shards came from.
//!
//! It is a file in the data directory rather than replicated state, so it works under every cluster version. A restore
//! claims all nodes before it sends the first shard, and a claim is never replaced.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use prost::Message as _;
use rowlock_proto::v1::BackupOrigin;

use crate::base::meta::write_synced;

const FILE: &str = "restored-from";

pub fn read(data: &Path) -> io::Result<Option<BackupOrigin>> {
    match std::fs::read(data.join(FILE)) {
        Ok(bytes) => Ok(Some(BackupOrigin::decode(&bytes[..]).map_err(io::Error::other)?)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Records `backup` unless another one is recorded, and returns the one that is.
pub fn claim(data: &Path, backup: BackupOrigin) -> io::Result<BackupOrigin> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(recorded) = read(data)? {
        return Ok(recorded);
    }
    write_synced(data, &data.join(FILE), &backup.encode_to_vec())?;
    Ok(backup)
}
