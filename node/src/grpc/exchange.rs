//! `Inventory.Exchange`: a client's stream of calls, and the stream of their answers.
//!
//! The generated server would hold whole batches of decoded calls and answers. Here each call is decoded just before
//! it is queued, and each answer is encoded on its own: see [`rowlock_proto::batch`] and [`super::answer_bytes`]. On a
//! client thread, calls and answers cross to and from the Raft thread in batches: see [`super::raft_thread`].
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
use rowlock_tls::{Caller, Scope};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::{Grpc, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use super::answer_bytes::answer_bytes;
use super::call_size::{self, Undecoded};
use super::inventory::{BoxStream, Decoded, Intake, Service, scope_of};
use super::raft_thread::count_in_part;
use super::{RaftThread, reply};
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
        let answers = match request.extensions().get::<RaftThread>() {
            Some(raft) => AnswerSource::Relay(raft.relay(answers, ANSWERS_PER_BATCH_MAX)),
            None => AnswerSource::Groups(answers),
        };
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

    let to_raft =
        request.extensions().get::<RaftThread>().map(|raft| raft.take_calls(service.clone()));
    let scope = scope_of(&request);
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

        let audit = audit.as_deref();
        let mut messages = batch.messages.into_iter();
        let Some(to_raft) = &to_raft else {
            let mut intake = Intake::new(&service);
            let take = |call| intake.take(call);
            match decode_calls(messages, &connection, scope, audit, &mut inspect, take) {
                Ok(()) => continue,
                Err(_) => return,
            }
        };

        while !messages.as_slice().is_empty() {
            let count = count_in_part(messages.as_slice());
            let mut calls = Vec::with_capacity(count);
            let part = messages.by_ref().take(count);
            let keep = |call| calls.push(call);
            let is_valid =
                decode_calls(part, &connection, scope, audit, &mut inspect, keep).is_ok();

            // The calls before an invalid one are passed on too.
            if to_raft.send(calls).await.is_err() || !is_valid {
                return;
            }
        }
    }
}

/// Decodes calls, and passes each to `take`. Stops at the first that is not valid protobuf.
fn decode_calls(
    messages: impl Iterator<Item = Bytes>,
    connection: &Connection,
    scope: Scope,
    audit: Option<&CommandAudit>,
    mut inspect: impl FnMut(&v1::Call),
    mut take: impl FnMut(Decoded),
) -> Result<(), DecodeError> {
    let now = Instant::now();
    let mut counts = audit.map(CommandAudit::for_calls);

    for message in messages {
        let answer_to = AnswerTo::Connection(connection.clone());
        if let Err(refusal) = call_size::check(&message) {
            take(Decoded::refused(call_size::id_of(&message)?, answer_to, refusal));
            continue;
        }

        let bytes = message.len();
        let mut call = v1::Call::default();
        call.merge(message)?;

        inspect(&call);
        if let Some(counts) = &mut counts {
            counts.record_call(&call);
        }

        take(Decoded::new(call, scope, bytes, now, answer_to));
    }
    Ok(())
}

/// The source of a stream's answers. Either way they are collected on the proposer's thread, so all answers of an entry
/// are ready at once.
enum AnswerSource {
    /// The stream is served on the Raft thread.
    Groups(Answers),
    /// The stream is served on a client thread.
    Relay(mpsc::Receiver<Vec<Answer>>),
}

impl AnswerSource {
    /// Waits for answers, and puts them into the empty vector `ready`. Returns false at the end.
    async fn refill(&mut self, ready: &mut Vec<Answer>) -> bool {
        match self {
            Self::Groups(answers) => answers.take(ready, ANSWERS_PER_BATCH_MAX).await > 0,
            Self::Relay(batches) => {
                *ready = batches.recv().await.unwrap_or_default();
                !ready.is_empty()
            }
        }
    }
}

/// Turns the answers for one stream into messages.
struct AnswerWriter {
    answers: AnswerSource,
    /// Answers that did not fit the last message.
    ready: Vec<Answer>,
    /// Buffer for the encoded fields of one answer.
    fields: Vec<u8>,
    map: CurrentMap,
    audit: Option<Arc<CommandAudit>>,
}

impl AnswerWriter {
    /// Returns the answers that are ready, in one message of a bounded size.
    async fn next_batch(&mut self) -> Option<batch::Outgoing> {
        let Self { answers, ready, fields, map, audit } = self;
        if ready.is_empty() && !answers.refill(ready).await {
            return None;
        }

        // Encoding takes time, and the Raft thread must not wait for the map's lock meanwhile.
        let map = Arc::clone(&map.borrow());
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
