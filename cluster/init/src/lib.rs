//! `rowctl cluster init`: turns one file into a folder for each machine of a cluster.
//!
//! ```text
//! DIR/certs/                       the CA and all certificates, as `rowctl cert` keeps them
//! DIR/keys/                        the API servers' keys
//! DIR/backup.key, backup.key.pub   the key of the backups
//! DIR/cluster.json                 the record: facts that a later run must not derive anew
//! DIR/history                      a mark for each state that the folder has had
//! DIR/inventory.json               the machines and the backup location, for other commands
//! DIR/prometheus/                  settings, alert rules and targets for Prometheus
//! DIR/restore                      for a restore: the script that carries it out
//! DIR/restore.take-over            an empty file, if the old cluster ran when the folder was written
//! DIR/restore.done                 an empty file, once that has succeeded
//! DIR/original-keys/               for a rehearsal: keys of the real cluster, with which it signs nothing
//! DIR/machines/NAME/               install, config/ and systemd/; for a restore, perhaps pictures/
//! ```
//!
//! The work has three steps, and only the last one writes:
//!
//! 1. [`Setup::open`] checks the [`ClusterFile`], and fills in its defaults from the record (`plan`).
//! 2. [`Setup::render`] compares that plan with the record (`changes`), and makes all files in memory (`render`).
//! 3. [`Setup::write`] issues the missing certificates, and writes the files (`folder`).
//!
//! Must not: contact a machine or write to the backup location.
//!
//! These could lose data, and are prevented:
//! - The first run breaks off: the folder appears whole or not at all.
//! - It is run again: no key is replaced, and a missing one is an error. Machines keep their node ids, directories and
//!   ports, and a revoked certificate is not issued again.
//! - The backups move: the pictures keep their place. A file that would look for them elsewhere is refused, unless it
//!   names another place for them.
//! - It is run in another directory, or on another computer: no second cluster begins if a context has the name, or the
//!   backup location has backups.
//! - A location has several histories: the script restores the one whose keys and shards the folder has.
//! - A restore is only tried out: `rehearsal` keeps the copy away from its original.
//! - A machine is stolen: its folder has only the keys of its own services, never those of the CA or the backups.
//! - A folder is installed on the wrong host, or over other keys: `install` refuses. `--replace` deletes nothing.
//! - An older copy of the folder is installed: `install` refuses, since the copy's `history` lacks the machine's mark.
//! - Nodes lose their data, or wait for a restore: they have no `--bootstrap`, so no empty cluster begins. Only the
//!   first installation from a folder gives it.

mod certificates;
mod changes;
mod command;
mod contexts;
mod earlier_backups;
mod file;
mod folder;
mod history;
mod inventory;
mod plan;
mod predecessors;
mod prometheus;
mod record;
mod rehearsal;
mod render;
mod restore;
mod server_checks;
mod settings;
mod setup;
mod sites;
mod startup;
mod units;
mod variables;

pub use self::command::{Args, Written, WrittenMachine, init};
pub use self::earlier_backups::read_succession;
pub use self::file::{ClusterFile, Isolation, Service};
pub use self::folder::lock;
pub use self::history::History;
pub use self::plan::{Resolver, system_resolver};
pub use self::record::cluster_file_of;
pub use self::render::{MachineFiles, Rendered};
pub use self::restore::{note_restored, pending_restore};
pub use self::setup::Setup;
pub use self::sites::Site;
pub use self::startup::Startup;
pub use self::variables::from_text as read_variables;

pub const EXAMPLE: &str = include_str!("example.toml");
