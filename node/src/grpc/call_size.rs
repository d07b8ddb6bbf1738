//! Limits on clients' messages, checked before they are decoded.
//!
//! An empty message takes two bytes on the wire, and up to hundreds in memory. The limits of commands come too late for
//! a list of millions of those.

use bytes::{Buf as _, Bytes};
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost::{DecodeError, Message as _};
use rowlock_proto::batch;
use rowlock_types::{Refusal, malformed};
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder};

/// The largest valid call is `CheckImportRoom`, with 100,000 tickets and the name of each one's type.
const CALL_BYTES_MAX: usize = 8 << 20;
/// Messages, strings and packed lists in a call, at any depth.
const CALL_PARTS_MAX: usize = 350_000;
const BATCH_CALLS_MAX: usize = 65_536;
/// The depth at which prost refuses a message.
const DEPTH_MAX: u32 = 100;
/// A key and a length.
const PART_BYTES_MIN: usize = 2;

/// Refuses an encoded `Call` that is larger than any valid one.
pub(super) fn check(call: &[u8]) -> Result<(), Refusal> {
    if call.len() > CALL_BYTES_MAX {
        return Err(malformed(format!("the call is longer than {CALL_BYTES_MAX} bytes")));
    }
    if has_more_parts(call, DEPTH_MAX, CALL_PARTS_MAX) {
        return Err(malformed(format!(
            "the call has more than {CALL_PARTS_MAX} messages and strings"
        )));
    }
    Ok(())
}

/// Reads only the id of an encoded `Call`.
pub(super) fn id_of(call: &[u8]) -> Result<u64, DecodeError> {
    // As a message, a number is field 1. All others are skipped.
    u64::decode(call)
}

/// Splits a `CallBatch` into its encoded calls; `None` if it is not valid or has too many.
pub(super) fn split(batch: Bytes) -> Option<batch::Incoming> {
    if has_more_parts(&batch, 0, BATCH_CALLS_MAX) {
        return None;
    }
    batch::Incoming::decode(batch).ok()
}

fn has_more_parts(message: &[u8], depth: u32, max: usize) -> bool {
    message.len() > max * PART_BYTES_MIN && count_parts(message, depth, max) > max
}

/// Counts length-delimited fields down to `depth`, and stops above `max`. Without the schema a string looks like a
/// message, but its first bytes that are no field end the count in it.
fn count_parts(mut message: &[u8], depth: u32, max: usize) -> usize {
    let mut count = 0;
    while count <= max
        && let Some(part) = next_part(&mut message)
    {
        count += 1;
        if depth > 0 {
            count += count_parts(part, depth - 1, max);
        }
    }
    count
}

fn next_part<'a>(message: &mut &'a [u8]) -> Option<&'a [u8]> {
    while !message.is_empty() {
        let (tag, wire_type) = decode_key(message).ok()?;
        if wire_type == WireType::LengthDelimited {
            let length = usize::try_from(decode_varint(message).ok()?).ok()?;
            return message.split_off(..length);
        }
        skip_field(wire_type, tag, message, DecodeContext::default()).ok()?;
    }
    None
}

/// Sends what the codec `C` sends, and leaves received messages encoded.
pub(super) struct Undecoded<C>(pub(super) C);

impl<C: Codec> Codec for Undecoded<C> {
    type Encode = C::Encode;
    type Decode = Bytes;
    type Encoder = C::Encoder;
    type Decoder = BytesDecoder;

    fn encoder(&mut self) -> C::Encoder {
        self.0.encoder()
    }

    fn decoder(&mut self) -> BytesDecoder {
        BytesDecoder
    }
}

pub(super) struct BytesDecoder;

impl Decoder for BytesDecoder {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
