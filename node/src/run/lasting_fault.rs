//! Recognises the faults of a node's storage that no restart mends.
//!
//! The systemd unit gives them an exit status of their own, and restarts the node after every other fault. When in doubt,
//! a fault is not lasting: a needless restart costs little, but a node that stays down costs a replica.

use std::error::Error;
use std::io;

use rowlock_raft_store::store;

use crate::base::meta::identity;
use crate::health::integrity::repair;

/// RocksDB reports the system's errors only as text.
const BROKEN_DISK_MESSAGES: [&str; 2] = ["Input/output error", "Read-only file system"];

/// Context of a storage fault that ended a serving node. The next start shows whether it lasts.
#[derive(Debug, thiserror::Error)]
#[error("storage fault")]
pub(super) struct WhileServing;

/// Context of damage that the next start would meet again.
#[derive(Debug, thiserror::Error)]
#[error("the node needs a repair")]
pub(super) struct NeedsRepair;

/// Returns true if a person must act before the node can run: its data is damaged or not its own, or its disk is broken.
pub fn is_lasting_fault(error: &anyhow::Error) -> bool {
    if repair::is_damage(error) {
        return error.is::<NeedsRepair>();
    }

    // A certificate may be in the middle of its renewal.
    let is_about_certificates = error.chain().any(|cause| cause.is::<rowlock_tls::Error>());
    !error.is::<WhileServing>() && !is_about_certificates && error.chain().any(prevents_start)
}

fn prevents_start(cause: &(dyn Error + 'static)) -> bool {
    let is_foreign_directory = cause
        .downcast_ref::<identity::Error>()
        .is_some_and(|error| !matches!(error, identity::Error::Io { .. }));
    let is_foreign_store =
        matches!(cause.downcast_ref::<store::Error>(), Some(store::Error::Foreign { .. }));
    let is_damaged_file = cause
        .downcast_ref::<io::Error>()
        .is_some_and(|error| error.kind() == io::ErrorKind::InvalidData);

    let text = cause.to_string();
    let is_broken_disk = BROKEN_DISK_MESSAGES.iter().any(|message| text.contains(message));

    is_foreign_directory || is_foreign_store || is_damaged_file || is_broken_disk
}
