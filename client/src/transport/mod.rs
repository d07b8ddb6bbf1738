//! Carries calls and feeds to nodes, on the client's own streams or on a [`Transport`] that the caller provides.
//!
//! Owns: connections, the cached shard map, routing and retries, and the decoding of answers. Must not: know what a
//! command does.

pub(crate) mod calls;
pub(crate) mod client;
pub(crate) mod connection;
pub(crate) mod feed_codec;
pub(crate) mod feed_message;
pub(crate) mod freshness;
mod link;
pub mod requests;
pub mod retry;
pub(crate) mod route;
pub(crate) mod shard_map;
pub(crate) mod shared_feed;
pub(crate) mod wire;

/// The messages that a [`Transport`] carries.
#[doc(no_inline)]
pub use rowlock_proto::v1;

pub use self::link::{Broken, Carried, Feed, Status, Transport};
