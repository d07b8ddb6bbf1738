//! Nodes whose files are damaged, cut short, deleted, or put back from an old copy.

mod damaged_replica;
mod lost_writes;
