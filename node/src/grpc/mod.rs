//! The services of a node: decode, call, encode.
//!
//! Owns: decoding and checking calls, and encoding answers. Commands, changes and replies derive their conversions in
//! `rowlock_types`. Must not: decide anything about inventory or Raft. Wire types stop here.
//!
//! `Inventory` and `Presence` may run on any thread, and on several at once. All other services run on the Raft thread
//! (`dispatch.rs`).

pub mod answer_bytes;
mod backup;
mod call_size;
mod cluster;
pub mod command;
mod diagnosis;
mod dispatch;
mod earlier_api_servers;
pub mod exchange;
mod execute;
pub mod feeds;
mod inventory;
mod inventory_router;
mod log_archive;
pub mod members;
pub mod presence;
pub(crate) mod raft;
pub mod raft_thread;
mod repair;
pub mod reply;
mod service;
mod status;

pub(crate) use backup::Service as Backup;
pub(crate) use cluster::Service as Cluster;
pub(crate) use command::decode as decode_command;
pub(crate) use diagnosis::Service as Diagnosis;
pub(crate) use dispatch::Dispatch;
pub(crate) use earlier_api_servers::EarlierApiServers;
pub(crate) use inventory::Service as Inventory;
pub(crate) use inventory_router::InventoryRouter;
pub(crate) use log_archive::Service as LogArchive;
pub(crate) use members::Service as Members;
pub(crate) use presence::Service as Presence;
pub(crate) use raft::Service as Raft;
pub(crate) use raft_thread::RaftThread;
pub(crate) use repair::Service as Repair;

/// Decodes a call or a part of one. prost compiles its decoders again for each type of buffer, and `Message::decode`
/// would wrap the buffer in a further type. This shares them with [`exchange`].
pub(crate) fn decode_message<M: prost::Message + Default>(
    bytes: bytes::Bytes,
) -> Result<M, prost::DecodeError> {
    let mut message = M::default();
    message.merge(bytes)?;
    Ok(message)
}
