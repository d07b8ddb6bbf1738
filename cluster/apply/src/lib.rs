//! `rowctl cluster apply` and `rowctl keys rotate`: make a running cluster and its machines match the cluster file.
//!
//! ```text
//!        ┌──────────────────────────────────────────────────────────────┐
//!        v                                                              │
//!   observe ──> facts ──> plan ──> refusal, or steps ──> steps::take(the first one)
//!   folder, machines, nodes    pure
//! ```
//!
//! Only the first step of a plan is carried out. The next one comes from new facts, so a repeated run takes the same
//! path as one that was never interrupted. The few intentions that no fact shows are in the folder ([`pending`]), and
//! are written there before the action that they belong to.
//!
//! Must not: create a cluster, delete a node's data or the only copy of a key, or put a secret into a command line.
//!
//! | what can go wrong | guard |
//! |---|---|
//! | Two operators work at once | A lock on the folder, and one on each machine that ends with its session |
//! | The folder is an older copy | A machine's mark is not in the folder's history |
//! | Another cluster was restored in place of this one | The nodes' alarms, and the backup location before a stopped service starts |
//! | The CA was replaced by hand | A machine trusts a CA that the folder lacks, and has not installed |
//! | The nodes work, but don't answer this computer | A restart is refused while an API server is ready, and else needs consent |
//! | Another host answers | `ssh` checks its key, and the host must have this cluster or none |
//! | The connection breaks | A running command ends by itself, and keeps the machine's lock until then |
//! | The run ends between copying and restarting | A process has the hash of its settings in its environment |
//! | The run ends after a node was added | The cluster's record has the node, and its address leads to its id |
//! | The run ends while leaders are drained | The folder says which drains are ours |
//! | A restart would cost a shard its majority | The plan is refused, and the nodes are asked again just before each stop |
//! | A machine has a release whose nodes this one's refuse | The plan is refused until its services are stopped, and a package is given |
//! | The cluster is below the minimum version | It is raised after the nodes' restarts, and no API server starts before that |
//! | The run ends during that raise | The shards' versions and a consumer in the cluster show what is left |
//! | A setting is wrong | The machine's own programs check it, and a service must work before the next one stops |
//! | The cluster has a node that the folder lacks | It stays, with a warning |
//! | A certificate that is in use is revoked | Revoking comes after all other changes |
//! | A machine can't be reached | The others still get pending revocations, and nothing else happens |
//! | The new place of the backups does not work | It is tried first, and the old archive ends only after a new backup |

mod args;
pub mod cluster;
mod command;
pub mod difference;
pub mod facts;
mod key_files;
pub mod keys;
mod kill_points;
mod observe;
pub mod package;
pub mod pending;
pub mod plan;
mod reconcile;
mod session;
mod steps;
mod stores;
mod wait;
mod workspace;

pub use self::args::Args;
pub use self::command::{Applied, ShownStep, apply};
