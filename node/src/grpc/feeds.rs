//! Sends change feeds without encoding each change again for each watcher.
//!
//! The generated server of `Inventory` would encode them again, since its messages own their changes. Here a message
//! holds changes that were encoded before, and is the same on the wire.

use std::future::{Ready, ready};

use bytes::{BufMut, Bytes};
use prost::Message as _;
use rowlock_proto::v1;
use tonic::body::Body;
use tonic::codec::{Codec, EncodeBuf, Encoder};
use tonic::codegen::http;
use tonic::server::{Grpc, ServerStreamingService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstDecoder;

use super::RaftThread;
use super::inventory::{BoxStream, Service};
use crate::group::{FeedBatch, FeedThread};

/// A `WatchBatch`.
#[derive(Debug)]
pub struct FeedMessage(pub FeedBatch);

impl From<FeedBatch> for FeedMessage {
    fn from(batch: FeedBatch) -> Self {
        Self(batch)
    }
}

impl FeedMessage {
    /// Returns the parts whose concatenation is the encoded message.
    fn into_parts(self) -> Vec<Bytes> {
        let FeedBatch { mut changes, revision, log_time_ms } = self.0;
        let rest = v1::WatchBatch { changes: Vec::new(), revision, log_time_ms };
        changes.push(rest.encode_to_vec().into());
        changes
    }

    pub fn decode(self) -> Result<v1::WatchBatch, Status> {
        v1::WatchBatch::decode(Bytes::from(self.into_parts().concat()))
            .map_err(|error| Status::internal(error.to_string()))
    }
}

struct FeedCodec;

impl Codec for FeedCodec {
    type Encode = FeedMessage;
    type Decode = v1::WatchRequest;
    type Encoder = Self;
    type Decoder = ProstDecoder<v1::WatchRequest>;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::default()
    }
}

impl Encoder for FeedCodec {
    type Item = FeedMessage;
    type Error = Status;

    fn encode(&mut self, message: FeedMessage, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        let parts = message.into_parts();
        out.reserve(parts.iter().map(Bytes::len).sum());
        parts.iter().for_each(|part| out.put_slice(part));
        Ok(())
    }
}

/// Serves one call of `Watch`.
pub(super) async fn serve(service: Service, request: http::Request<Body>) -> http::Response<Body> {
    Grpc::new(FeedCodec).server_streaming(Watch(service), request).await
}

struct Watch(Service);

impl ServerStreamingService<v1::WatchRequest> for Watch {
    type Response = FeedMessage;
    type ResponseStream = BoxStream<FeedMessage>;
    type Future = Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<v1::WatchRequest>) -> Self::Future {
        let thread = match request.extensions().get::<RaftThread>() {
            Some(_) => FeedThread::Client,
            None => FeedThread::Raft,
        };
        ready(self.0.follow(request.get_ref(), thread).map(Response::new))
    }
}
