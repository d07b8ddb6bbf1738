//! Backups, restores, and the hand-over to a new cluster.

mod api_files;
mod backup;
mod growing;
mod lineage;
pub(crate) mod lost_majority;
mod owed_messages;
mod point_in_time;
mod restore;
mod restored;
mod seasons;
mod service;
mod shard_ends;
mod succession;
mod unreliable_store;
