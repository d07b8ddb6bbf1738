//! Batches of commands, as log entries carry them.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use bytes::Bytes;
use rowlock_proto::ids::UserId;
use rowlock_types::{Batch, Command, CommandKind};

use super::{Error, FORMAT_VERSION, body, decode_front, encode_onto, legacy};

/// Bytes of an average command: a two-seat hold.
const COMMAND_BYTES: usize = 64;

/// A wrapper whose encoding uses the table of commands, and falls back to the legacy layouts.
struct Kind<T>(T);

impl Encode for Kind<&CommandKind> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.0.encode_with(encoder, legacy::commands::encode)
    }
}

impl Decode<()> for Kind<CommandKind> {
    fn decode<D: Decoder<Context = ()>>(decoder: &mut D) -> Result<Self, DecodeError> {
        CommandKind::decode_with(decoder, legacy::commands::decode).map(Self)
    }
}

/// Format version of a batch in which some commands are sent on behalf of a user. All other batches keep version 1.
const NAMED_VERSION: u8 = 2;

/// Encodes a batch as `version:u8 stamp_ms count`, followed by the commands. If any command has a `by`, the version is
/// 2, and the users follow the commands: `count (position, user)*`.
pub fn encode_batch<'a>(
    stamp_ms: u64,
    commands: impl ExactSizeIterator<Item = &'a Command>,
) -> Bytes {
    let mut out = Vec::with_capacity(16 + commands.len() * COMMAND_BYTES);
    let mut named: Vec<(u64, UserId)> = Vec::new();
    out.push(FORMAT_VERSION);
    encode_onto(&mut out, stamp_ms);
    encode_onto(&mut out, commands.len() as u64);
    for (position, command) in (0..).zip(commands) {
        named.extend(command.by.map(|by| (position, by)));
        encode_onto(&mut out, (command.principal, command.key, Kind(&command.kind)));
    }
    if !named.is_empty() {
        out.splice(..1, [NAMED_VERSION]);
        encode_onto(&mut out, named);
    }
    out.into()
}

/// Decodes a batch. Empty input decodes to an empty batch.
pub fn decode_batch(bytes: &[u8]) -> Result<Batch, Error> {
    if bytes.is_empty() {
        return Ok(Batch::default());
    }
    let named = bytes.first() == Some(&NAMED_VERSION);
    let mut rest = if named { bytes.get(1..).unwrap_or_default() } else { body(bytes)? };
    let stamp_ms = decode_front(&mut rest)?;
    let count: u64 = decode_front(&mut rest)?;
    // A count greater than the number of remaining bytes means that the batch is damaged. Reject it before allocating.
    let count = usize::try_from(count).ok().filter(|&count| count <= rest.len());
    let mut commands = Vec::with_capacity(count.ok_or(Error::Meaning)?);
    while commands.len() < commands.capacity() && !rest.is_empty() {
        let (principal, key, Kind(kind)) = decode_front(&mut rest)?;
        commands.push(Command { principal, by: None, key, kind });
    }
    if named {
        set_requesters(&mut commands, decode_front(&mut rest)?)?;
    }
    if !rest.is_empty() || count != Some(commands.len()) {
        return Err(Error::TrailingBytes);
    }
    Ok(Batch { stamp_ms, commands })
}

/// Sets the `by` field of the listed commands. The list must be sorted, free of duplicates and not empty, so that each
/// batch has only one encoding.
fn set_requesters(commands: &mut [Command], named: Vec<(u64, UserId)>) -> Result<(), Error> {
    let ordered = named.is_sorted_by(|(one, _), (next, _)| one < next);
    if named.is_empty() || !ordered {
        return Err(Error::Meaning);
    }
    for (position, by) in named {
        let position = usize::try_from(position).map_err(|_| Error::Meaning)?;
        commands.get_mut(position).ok_or(Error::Meaning)?.by = Some(by);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_with_unknown_tag_is_refused() {
        // The second case is an unknown command within the waiting room group, tag 26.
        for tags in [&[200][..], &[26, 200]] {
            let bytes = [&[FORMAT_VERSION, 0, 1], &[0; 32][..], tags].concat();
            let Err(Error::Decode(error)) = decode_batch(&bytes) else { panic!("{tags:?}") };
            assert!(error.to_string().contains("unknown command type"), "{error}");
        }
    }
}
