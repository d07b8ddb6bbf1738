//! The messages of `Inventory.Exchange`, `CallBatch` and `AnswerBatch`, with their calls and answers left encoded.
//!
//! A generated call or answer has the size of its largest kind, up to a kilobyte, and a generated batch is a vector of
//! them. Encoded, a hold and its answer take about a hundred bytes each. So both ends encode and decode one at a time,
//! in memory that stays in the cache. The bytes on the wire are those of the generated messages.

use bytes::{Buf as _, BufMut as _, Bytes};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use tonic::Status;
use tonic::codec::{DecodeBuf, Decoder, EncodeBuf, Encoder};

/// Path of the gRPC method.
pub const EXCHANGE: &str = "/rowlock.v1.Inventory/Exchange";
/// Largest HTTP/2 frame that either end accepts. Each frame is a write of its own, and with the default of 16 KiB the
/// answers of one log entry would take several.
pub const FRAME_BYTES_MAX: u32 = 1 << 20;
/// A batch of this size takes no further message: one that is too large for its reader ends all calls of the stream.
const BYTES_MAX: usize = 4 << 20;
/// Room that is reserved for each message; enough for the answer to a hold.
const MESSAGE_BYTES: usize = 160;

/// A batch that is being written.
#[derive(Debug)]
pub struct Outgoing(Vec<u8>);

impl Outgoing {
    /// Reserves room for `messages` of the usual size.
    pub fn with_capacity(messages: usize) -> Self {
        Self(Vec::with_capacity(messages * MESSAGE_BYTES))
    }

    /// Appends `message`. `more_fields` are further fields of it, which were encoded before.
    pub fn push(&mut self, message: &impl Message, more_fields: &[u8]) {
        encode_key(1, WireType::LengthDelimited, &mut self.0);
        encode_varint((message.encoded_len() + more_fields.len()) as u64, &mut self.0);
        message.encode_raw(&mut self.0);
        self.0.extend_from_slice(more_fields);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if the next message belongs into another batch.
    pub fn is_full(&self) -> bool {
        self.0.len() >= BYTES_MAX
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// A batch that was received.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Incoming {
    /// Encoded calls or answers.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub messages: Vec<Bytes>,
}

/// Sends [`Outgoing`] and receives [`Incoming`] batches.
#[derive(Clone, Copy, Debug)]
pub struct Codec;

impl tonic::codec::Codec for Codec {
    type Encode = Outgoing;
    type Decode = Incoming;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Codec {
    type Item = Outgoing;
    type Error = Status;

    fn encode(&mut self, batch: Outgoing, into: &mut EncodeBuf<'_>) -> Result<(), Status> {
        into.put_slice(batch.as_bytes());
        Ok(())
    }
}

impl Decoder for Codec {
    type Item = Incoming;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Incoming>, Status> {
        let batch = Incoming::decode(from.copy_to_bytes(from.remaining()));
        batch.map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1;

    #[test]
    fn batches_have_the_bytes_of_the_generated_messages() {
        let body = v1::call::Body::Query(v1::Query { stale: true, ..v1::Query::default() });
        let mut encoded_body = Vec::new();
        body.encode(&mut encoded_body);
        let trace = v1::Trace { traceparent: "x".repeat(200), request: String::new() };
        let head =
            v1::Call { id: 7, slot: 8, timeout_ms: 9, trace: Some(trace.into()), body: None };
        let mut batch = Outgoing::with_capacity(2);
        batch.push(&head, &encoded_body);
        batch.push(&v1::Call::default(), &[]);
        let calls = vec![v1::Call { body: Some(body), ..head }, v1::Call::default()];
        let each: Vec<_> = calls.iter().map(Message::encode_to_vec).collect();
        assert_eq!(batch.as_bytes(), v1::CallBatch { calls }.encode_to_vec());
        assert_eq!(Incoming::decode(batch.as_bytes()).unwrap().messages, each);

        let answer = v1::Answer { id: 7, ..v1::Answer::default() };
        let mut batch = Outgoing::with_capacity(1);
        batch.push(&answer, &[]);
        assert_eq!(batch.as_bytes(), v1::AnswerBatch { answers: vec![answer] }.encode_to_vec());
    }
}
