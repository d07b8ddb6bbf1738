//! Reads a node's change feeds without decoding them, so that one process can stand in for many API servers.

use anyhow::Context as _;
use rowlock_proto::{batch, v1};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Streaming};
use tonic_prost::ProstCodec;

use crate::{CHUNK_BYTES_MAX, dialer, status_error};

const WATCH: &str = "/rowlock.v1.Inventory/Watch";
/// As in the client crate, so that the node sends the same frames as to an API server.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// A connection of its own to one node.
#[derive(Debug)]
pub struct FeedReader(Channel);

/// The feed of one shard. A `WatchBatch` has its changes in the field in which a batch has its calls.
#[derive(Debug)]
pub struct Feed(Streaming<batch::Incoming>);

impl FeedReader {
    pub async fn connect(addr: &str) -> anyhow::Result<Self> {
        let endpoint = Endpoint::from_shared(format!("http://{addr}"))
            .with_context(|| format!("invalid address {addr}: expected HOST:PORT"))?
            .max_frame_size(batch::FRAME_BYTES_MAX)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let channel = dialer().connect(&endpoint).await;
        Ok(Self(channel.with_context(|| format!("reach {addr}"))?))
    }

    /// Opens the feed of the changes after a revision.
    pub async fn watch(&self, shard: u32, after: u64) -> anyhow::Result<Feed> {
        let mut grpc = Grpc::new(self.0.clone()).max_decoding_message_size(CHUNK_BYTES_MAX);
        grpc.ready().await?;

        let request = Request::new(v1::WatchRequest { shard, after });
        let codec = ProstCodec::<v1::WatchRequest, batch::Incoming>::default();
        let opened = grpc.server_streaming(request, PathAndQuery::from_static(WATCH), codec).await;
        Ok(Feed(opened.map_err(status_error)?.into_inner()))
    }
}

impl Feed {
    /// Waits for the next message, and returns the number of its changes.
    pub async fn count_next(&mut self) -> anyhow::Result<u64> {
        let message = self.0.message().await.map_err(status_error)?;
        Ok(message.context("the node has ended the feed")?.messages.len() as u64)
    }
}
