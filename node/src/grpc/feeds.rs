//! Sends change feeds without encoding each change again for each watcher.
//!
//! The generated server of `Inventory` would encode them again, since its messages own their changes. Here a message
//! holds changes that were encoded before, and is the same on the wire.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes};
use prost::Message as _;
use rowlock_proto::batch::EXCHANGE;
use rowlock_proto::v1;
use rowlock_proto::v1::inventory_server::InventoryServer;
use tonic::body::Body;
use tonic::codec::{Codec, EncodeBuf, Encoder};
use tonic::codegen::http;
use tonic::server::{Grpc, NamedService, ServerStreamingService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstDecoder;

use super::inventory::{BoxStream, Service};
use super::{exchange, execute};
use crate::group::FeedBatch;
use crate::net::MESSAGE_BYTES_MAX;

const WATCH: &str = "/rowlock.v1.Inventory/Watch";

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

/// Implements all of `Inventory`: the feeds itself, calls by [`exchange`] and [`execute`], and the rest by the generated server.
#[derive(Clone, Debug)]
pub(crate) struct Feeds {
    service: Service,
    others: InventoryServer<Service>,
}

impl Feeds {
    pub(crate) fn new(service: Service) -> Self {
        let others = InventoryServer::new(service.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        Self { service, others }
    }
}

impl NamedService for Feeds {
    const NAME: &'static str = InventoryServer::<Service>::NAME;
}

impl tower::Service<http::Request<Body>> for Feeds {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        if request.uri().path() == EXCHANGE {
            let service = self.service.clone();
            return Box::pin(async move { Ok(exchange::serve(service, request).await) });
        }
        if request.uri().path() == execute::PATH {
            let service = self.service.clone();
            return Box::pin(async move { Ok(execute::serve(service, request).await) });
        }
        if request.uri().path() != WATCH {
            return self.others.call(request);
        }
        let watch = Watch(self.service.clone());
        Box::pin(async move { Ok(Grpc::new(FeedCodec).server_streaming(watch, request).await) })
    }
}

struct Watch(Service);

impl ServerStreamingService<v1::WatchRequest> for Watch {
    type Response = FeedMessage;
    type ResponseStream = BoxStream<FeedMessage>;
    type Future = Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<v1::WatchRequest>) -> Self::Future {
        ready(self.0.follow(request.get_ref()).map(Response::new))
    }
}
