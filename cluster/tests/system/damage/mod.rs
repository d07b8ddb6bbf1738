//! Nodes whose files are damaged, cut short, deleted, or put back from an old copy, and nodes that run out of memory.

mod damaged_replica;
mod lost_writes;
mod low_memory;
