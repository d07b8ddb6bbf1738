//! Routes the requests of the `Inventory` service by their paths.
//!
//! This replaces tonic's generated server, because three of the four calls need codecs of their own. Even for the
//! fourth, that server would compile a further decoder and encoder of every command, answer and change.

use std::convert::Infallible;
use std::future::ready;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use rowlock_proto::batch::EXCHANGE;
use rowlock_proto::v1;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use super::inventory::Service;
use super::{exchange, execute, feeds};
use crate::net::MESSAGE_BYTES_MAX;

const EXECUTE: &str = "/rowlock.v1.Inventory/Execute";
const WATCH: &str = "/rowlock.v1.Inventory/Watch";
const GET_MAP: &str = "/rowlock.v1.Inventory/GetMap";

#[derive(Clone, Debug)]
pub(crate) struct InventoryRouter(pub(crate) Service);

impl NamedService for InventoryRouter {
    const NAME: &'static str = v1::inventory_server::SERVICE_NAME;
}

impl tower::Service<http::Request<Body>> for InventoryRouter {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let service = self.0.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                EXCHANGE => exchange::serve(service, request).await,
                EXECUTE => execute::serve(service, request).await,
                WATCH => feeds::serve(service, request).await,
                GET_MAP => serve_map(service, request).await,
                _ => Status::unimplemented("").into_http(),
            })
        })
    }
}

async fn serve_map(service: Service, request: http::Request<Body>) -> http::Response<Body> {
    let get_map = tower::service_fn(move |_: Request<v1::GetMapRequest>| {
        ready(Ok(Response::new(service.map_reply())))
    });

    let mut grpc = Grpc::new(ProstCodec::default())
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    grpc.unary(get_map, request).await
}
