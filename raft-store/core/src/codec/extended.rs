//! Records that were extended later: the old value, followed by a list of additions.
//!
//! A record with additions has version 2. Without any it keeps version 1, byte for byte as before. A second, newer
//! list makes it version 3, and a third one version 4.

use bincode::{Decode, Encode};

use super::{Error, decode, decode_front, encode, encode_onto};

const EXTENDED_VERSION: u8 = 2;
const TWICE_EXTENDED_VERSION: u8 = 3;
const THRICE_EXTENDED_VERSION: u8 = 4;

pub(super) fn encode_extended(
    value: impl Encode,
    more: &[impl Encode + 'static],
    capacity: usize,
) -> Vec<u8> {
    let mut out = encode(value, capacity);
    if !more.is_empty() {
        out.splice(..1, [EXTENDED_VERSION]);
        encode_onto(&mut out, more);
    }
    out
}

pub(super) fn decode_extended<V: Decode<()>, M: Decode<()>>(
    bytes: &[u8],
) -> Result<(V, Vec<M>), Error> {
    let Some((&EXTENDED_VERSION, mut rest)) = bytes.split_first() else {
        return Ok((decode(bytes)?, Vec::new()));
    };
    let value = decode_front(&mut rest)?;
    let more: Vec<M> = decode_front(&mut rest)?;
    match (rest.is_empty(), more.is_empty()) {
        (false, _) => Err(Error::TrailingBytes),
        // An empty list is refused, so that each record has only one encoding.
        (true, true) => Err(Error::Meaning),
        (true, false) => Ok((value, more)),
    }
}

/// `more` is the older list, and may be empty even if `newest` is not.
pub(super) fn encode_twice_extended(
    value: impl Encode,
    more: &[impl Encode + 'static],
    newest: &[impl Encode + 'static],
    capacity: usize,
) -> Vec<u8> {
    if newest.is_empty() {
        return encode_extended(value, more, capacity);
    }
    let mut out = encode(value, capacity);
    out.splice(..1, [TWICE_EXTENDED_VERSION]);
    encode_onto(&mut out, more);
    encode_onto(&mut out, newest);
    out
}

pub(super) fn decode_twice_extended<V: Decode<()>, M: Decode<()>, N: Decode<()>>(
    bytes: &[u8],
) -> Result<(V, Vec<M>, Vec<N>), Error> {
    let Some((&TWICE_EXTENDED_VERSION, mut rest)) = bytes.split_first() else {
        let (value, more) = decode_extended(bytes)?;
        return Ok((value, more, Vec::new()));
    };
    let value = decode_front(&mut rest)?;
    let more: Vec<M> = decode_front(&mut rest)?;
    let newest: Vec<N> = decode_front(&mut rest)?;
    match (rest.is_empty(), newest.is_empty()) {
        (false, _) => Err(Error::TrailingBytes),
        (true, true) => Err(Error::Meaning),
        (true, false) => Ok((value, more, newest)),
    }
}

/// `latest` is the newest list. The other two may be empty even if it is not.
pub(super) fn encode_thrice_extended(
    value: impl Encode,
    more: &[impl Encode + 'static],
    newest: &[impl Encode + 'static],
    latest: &[impl Encode + 'static],
    capacity: usize,
) -> Vec<u8> {
    if latest.is_empty() {
        return encode_twice_extended(value, more, newest, capacity);
    }
    let mut out = encode(value, capacity);
    out.splice(..1, [THRICE_EXTENDED_VERSION]);
    encode_onto(&mut out, more);
    encode_onto(&mut out, newest);
    encode_onto(&mut out, latest);
    out
}

/// A value with the lists behind it, oldest first.
pub(super) type ThriceExtended<V, M, N, L> = (V, Vec<M>, Vec<N>, Vec<L>);

pub(super) fn decode_thrice_extended<V, M, N, L>(
    bytes: &[u8],
) -> Result<ThriceExtended<V, M, N, L>, Error>
where
    V: Decode<()>,
    M: Decode<()>,
    N: Decode<()>,
    L: Decode<()>,
{
    let Some((&THRICE_EXTENDED_VERSION, mut rest)) = bytes.split_first() else {
        let (value, more, newest) = decode_twice_extended(bytes)?;
        return Ok((value, more, newest, Vec::new()));
    };
    let value = decode_front(&mut rest)?;
    let more: Vec<M> = decode_front(&mut rest)?;
    let newest: Vec<N> = decode_front(&mut rest)?;
    let latest: Vec<L> = decode_front(&mut rest)?;
    match (rest.is_empty(), latest.is_empty()) {
        (false, _) => Err(Error::TrailingBytes),
        (true, true) => Err(Error::Meaning),
        (true, false) => Ok((value, more, newest, latest)),
    }
}
