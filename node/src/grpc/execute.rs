//! `Inventory.Execute`: one call and its answer. The generated server would decode the call before its size is checked.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use prost::DecodeError;
use rowlock_proto::v1;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, UnaryService};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;

use super::call_size::{self, Undecoded};
use super::inventory::Service;
use super::reply;
use crate::group::{self, Answer};
use crate::net::MESSAGE_BYTES_MAX;

pub(super) async fn serve(service: Service, request: http::Request<Body>) -> http::Response<Body> {
    let mut grpc = Grpc::new(Undecoded(ProstCodec::<v1::Answer, v1::Call>::default()))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    grpc.unary(Execute(service), request).await
}

struct Execute(Service);

impl UnaryService<Bytes> for Execute {
    type Response = v1::Answer;
    type Future = BoxFuture<'static, Result<Response<v1::Answer>, Status>>;

    fn call(&mut self, request: Request<Bytes>) -> Self::Future {
        Box::pin(answer(self.0.clone(), request))
    }
}

async fn answer(service: Service, request: Request<Bytes>) -> Result<Response<v1::Answer>, Status> {
    let unreadable = |error: DecodeError| Status::internal(error.to_string());
    let (metadata, extensions, message) = request.into_parts();

    if let Err(refusal) = call_size::check(&message) {
        let id = call_size::id_of(&message).map_err(unreadable)?;
        let refused = Answer { id, at: None, body: group::Body::Refusal(refusal) };
        return Ok(Response::new(reply::answer(refused, &service.current_map())));
    }

    let call = super::decode_message(message).map_err(unreadable)?;
    service.execute(Request::from_parts(metadata, extensions, call)).await
}
