//! The lineage of a location: its histories, and which was restored from which.
//!
//! A history is the life of a cluster from one bootstrap, restore or accepted loss on. The cluster id does not identify
//! it, since nodes that have lost their disks bootstrap again with the same id. Its name is that of its log
//! archive's folder: the cluster id, with a suffix if an earlier history has taken that.
//!
//! Owns: recognising a history (`identity`, `histories`), the records (`records`), the choice among histories (`choice`,
//! `unrelated`), and the parts of a running cluster (`member`, `superseded`) and of a restore (`succession`, `later_sales`).
//!
//! | what can go wrong | guard |
//! |---|---|
//! | An empty cluster has the old id | Its stores differ, or it is behind the location. It gets its own history and archive |
//! | A second cluster is set up with the same location | Once both have data, a restore needs `--from-cluster`. `doctor` reports it before |
//! | All disks are rolled back to snapshots | The cluster is behind the location, or has another entry at the end of the archive. Likewise |
//! | An operator accepts a loss, and the log grows past the archive again | The nodes report that, and a new history begins |
//! | All nodes are repaired or replaced | Discarded stores stay listed, and node ids are never reused: the history goes on |
//! | A sealed or replaced cluster has the newest backup | Its successor is chosen, and counts first for retention |
//! | The successor has no backup yet | The predecessor is chosen and kept |
//! | The old cluster still answers | The restore is refused |
//! | The old cluster is switched on again | Its archiver or its next backup seals it, and both branches are kept. If it has the newest backup, a restore needs `--from-cluster` |
//! | `rowctl cluster apply` is run with the folder of a replaced or abandoned cluster | It calls [`succession_of`], and starts nothing |
//! | A seal is undone after a plain restore | The undo counts every successor in the lineage, like that of a take-over |
//! | The restore went back too far | A predecessor with entries that were left behind is a branch, and is kept |
//! | The restore is repeated after the new cluster's first backup | That cluster's own history is no source |
//! | The restore is repeated after the new cluster has lost all disks | A folder's script is refused, since that cluster's own sales would be dropped. An operator's own choice gets a warning |
//! | The restore can't write its record | It fails before it changes a node. With `--read-only-location`, the nodes name the predecessor, which is kept |
//! | A restored playground is backed up to the location | Its nodes say that it is a copy, so its predecessor stays current, and is not sealed |
//! | Backups are moved without the records, or a release recorded a trial restore | Such a successor seals nothing, and backups warn |
//! | A record is damaged | It is reported, and no history expires |
//! | A release wrote the backups | Log positions and the records of take-overs tell the histories apart. Each is kept |
//! | A release archived two histories in one folder | The segments are separated when they are listed, and none is pruned |
//! | A release reads a second history | Its manifests have a format that the release refuses |

mod choice;
mod histories;
mod identity;
pub mod later_sales;
pub mod member;
pub mod records;
pub mod succession;
pub mod superseded;
mod unrelated;

pub use self::choice::{State, Summary, text};
pub use self::histories::{History, Lineage};
pub use self::identity::{Identity, Origin, Stores};
pub use self::member::{Member, Purpose, history_of, observe, origin_of};
use self::records::{Abandoned, Restore};
pub use self::succession::{
    abandon, awaits_take_over, discard, lift_seals, record_restore, still_runs, still_runs_in,
    succession_of,
};

/// Returns the cluster id in the name of a history.
pub fn cluster_of(name: &str) -> &str {
    name.split_once('-').map_or(name, |(cluster, _)| cluster)
}
