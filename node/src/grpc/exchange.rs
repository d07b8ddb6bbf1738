//! `Inventory.Exchange`: a client's stream of calls, and the stream of their answers.
//!
//! The generated server would hold whole batches of decoded calls and answers. Here each call is decoded just before
//! it is queued, and each answer is encoded on its own: see [`rowlock_proto::batch`] and [`super::answer_bytes`].
//!
//! A call that is not valid protobuf ends the stream, and so does a batch of too many calls. The calls before it are
//! still answered.

use std::future::{Ready, ready};
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream;
use prost::{DecodeError, Message as _};
use rowlock_proto::{batch, v1};
use rowlock_tls::Caller;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use super::answer_bytes::answer_bytes;
use super::call_size::{self, Undecoded};
use super::inventory::{BoxStream, Intake, Service, refuse};
use super::reply;
use crate::base::meta::CurrentMap;
use crate::group::{Answer, AnswerTo, Answers, Connection, connection};
use crate::net::MESSAGE_BYTES_MAX;
use crate::net::access::CommandAudit;

/// Maximum number of answers in one message.
const ANSWERS_PER_BATCH_MAX: usize = 1024;
/// Answers that a client may leave unread before its stream is ended.
const ANSWERS_WAITING_MAX: usize = 65_536;

/// Serves one stream.
pub(super) async fn serve(service: Service, request: http::Request<Body>) -> http::Response<Body> {
    let mut grpc = Grpc::new(Undecoded(batch::Codec))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    grpc.streaming(Exchange(service), request).await
}

struct Exchange(Service);

impl StreamingService<Bytes> for Exchange {
    type Response = batch::Outgoing;
    type ResponseStream = BoxStream<batch::Outgoing>;
    type Future = Ready<Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        let (connection, answers) = connection();
        let audit = CommandAudit::of(&request);
        tokio::spawn(read_calls(self.0.clone(), request, connection, audit.clone()));

        let writer = AnswerWriter {
            answers,
            ready: Vec::new(),
            fields: Vec::new(),
            map: self.0.map.clone(),
            audit,
        };
        let batches = stream::unfold(writer, |mut writer| async move {
            let batch = writer.next_batch().await?;
            Some((Ok(batch), writer))
        });

        ready(Ok(Response::new(Box::pin(batches))))
    }
}

/// Reads a client's calls until its stream ends.
async fn read_calls(
    service: Service,
    request: Request<Streaming<Bytes>>,
    connection: Connection,
    audit: Option<Arc<CommandAudit>>,
) {
    let address =
        request.extensions().get::<Caller>().and_then(Caller::address).map(|socket| socket.ip());
    let mut last_seen = None;
    let mut inspect = |call: &v1::Call| {
        if let Some(seen) = service.earlier_api_servers.record(call, address) {
            last_seen.replace(seen);
        }
    };

    let mut batches = request.into_inner();
    let mut shutdown = pin!(service.shutdown.clone().cancelled_owned());
    loop {
        let next = tokio::select! {
            next = batches.message() => next,
            () = &mut shutdown => return,
        };
        let Ok(Some(batch)) = next else { return };
        let Some(batch) = call_size::split(batch) else { return };

        // Groups never wait to deliver an answer, so unread answers are bounded by taking no more calls.
        if connection.waiting() > ANSWERS_WAITING_MAX {
            tracing::warn!("a client does not read its answers; stream ended");
            return;
        }

        if take_calls(&service, batch, &connection, audit.as_deref(), &mut inspect).is_err() {
            return;
        }
    }
}

/// Decodes the calls of one batch, and passes each to its group. Never waits for an answer.
fn take_calls(
    service: &Service,
    batch: batch::Incoming,
    connection: &Connection,
    audit: Option<&CommandAudit>,
    mut inspect: impl FnMut(&v1::Call),
) -> Result<(), DecodeError> {
    let mut intake = Intake::new(service, Instant::now());
    let mut counts = audit.map(CommandAudit::for_calls);

    for message in batch.messages {
        let answer_to = AnswerTo::Connection(connection.clone());
        if let Err(refusal) = call_size::check(&message) {
            refuse(call_size::id_of(&message)?, answer_to, refusal);
            continue;
        }

        let bytes = message.len();
        let mut call = v1::Call::default();
        call.merge(message)?;

        inspect(&call);
        if let Some(counts) = &mut counts {
            counts.record_call(&call);
        }

        intake.take(call, bytes, answer_to);
    }
    Ok(())
}

/// Turns the answers for one stream into messages.
struct AnswerWriter {
    answers: Answers,
    /// Answers that did not fit the last message.
    ready: Vec<Answer>,
    /// Buffer for the encoded fields of one answer.
    fields: Vec<u8>,
    map: CurrentMap,
    audit: Option<Arc<CommandAudit>>,
}

impl AnswerWriter {
    /// Returns the answers that are ready, in one message of a bounded size. The proposer runs on this thread, so all
    /// answers of an entry are ready at once.
    async fn next_batch(&mut self) -> Option<batch::Outgoing> {
        let Self { answers, ready, fields, map, audit } = self;
        if ready.is_empty() && answers.take(ready, ANSWERS_PER_BATCH_MAX).await == 0 {
            return None;
        }

        let map = map.borrow();
        let mut counts = audit.as_deref().map(CommandAudit::for_answers);
        Some(take_fitting(ready, |answer, batch| {
            if let Some(counts) = &mut counts {
                reply::count(&answer, counts);
            }

            fields.clear();
            if answer_bytes(&answer, fields) {
                // `()` is the message without fields.
                batch.push(&(), fields.as_slice());
            } else {
                batch.push(&reply::answer(answer, &map), &[]);
            }
        }))
    }
}

/// Writes the first answers, as many as fit one message together.
pub fn take_fitting(
    ready: &mut Vec<Answer>,
    mut write: impl FnMut(Answer, &mut batch::Outgoing),
) -> batch::Outgoing {
    let mut batch = batch::Outgoing::with_capacity(ready.len());
    let mut rest = ready.drain(..);
    while !batch.is_full()
        && let Some(answer) = rest.next()
    {
        write(answer, &mut batch);
    }

    // Dropping the drain would discard the remaining answers, which belong in the next message.
    let rest: Vec<_> = rest.collect();
    ready.extend(rest);
    batch
}
