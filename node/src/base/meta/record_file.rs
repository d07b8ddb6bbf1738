//! This node's copy of the cluster record on disk. After a restart, the node needs it to find its peers.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rowlock_proto::v1::ClusterRecord;

use super::checked_file::{read_checked, write_checked};

const FILE: &str = "cluster.record";

/// Returns the record that was saved last, or `None` if the cluster was never reconfigured.
pub(crate) fn load_record(data: &Path) -> std::io::Result<Option<ClusterRecord>> {
    match read_checked::<ClusterRecord>(data, FILE)? {
        // An emptied file is a valid message.
        Some(record) if record.nodes.is_empty() => {
            let what = format!("{} is empty", data.join(FILE).display());
            Err(std::io::Error::new(std::io::ErrorKind::InvalidData, what))
        }
        record => Ok(record),
    }
}

/// Returns the time since the record was saved, or `None` if it never was.
pub(crate) fn record_age(data: &Path) -> Option<Duration> {
    fs::metadata(data.join(FILE)).ok()?.modified().ok()?.elapsed().ok()
}

pub(crate) fn save_record(data: &Path, record: &ClusterRecord) -> std::io::Result<()> {
    fs::create_dir_all(data)?;
    write_checked(data, FILE, record)
}
