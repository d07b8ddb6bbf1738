//! What this project gives to openraft: its types, their bytes, and the runtime. Knows nothing of storage.

pub mod raft_bytes;
pub mod runtime;
pub(crate) mod types;
pub mod watch;
