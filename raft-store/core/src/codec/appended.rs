//! The two ways in which records gain fields.
//!
//! A record that uses no newer field keeps its older version, byte for byte, so the previous release can read it. The newest
//! part is never empty, so each record has only one encoding.
//!
//! ```text
//! most records         version n   value, n - 1 lists
//! events and venues    version 2   value, organisation:16
//!                      version 3   value, optional organisation, time zone
//! ```

use bincode::{Decode, Encode};
use rowlock_proto::ids::OrganisationId;

use crate::codec::{Error, FORMAT_VERSION, decode, decode_front, encode, encode_onto};

/// Writes a value, then its appended lists in the order in which the format gained them.
pub(super) struct Writer {
    out: Vec<u8>,
    /// The record version that includes every list written so far.
    version: u8,
    /// End of the last list that is not empty.
    end: usize,
}

impl Writer {
    pub(super) fn new(value: impl Encode, capacity: usize) -> Self {
        let out = encode(value, capacity);
        Self { end: out.len(), version: FORMAT_VERSION, out }
    }

    pub(super) fn list(mut self, items: &[impl Encode]) -> Self {
        self.version += 1;
        encode_onto(&mut self.out, items);
        if !items.is_empty() {
            self.out.splice(..1, [self.version]);
            self.end = self.out.len();
        }
        self
    }

    pub(super) fn finish(mut self) -> Vec<u8> {
        self.out.truncate(self.end);
        self.out
    }
}

/// Reads what a [`Writer`] wrote.
pub(super) struct Reader<'a> {
    rest: &'a [u8],
    lists_left: u8,
    last_was_empty: bool,
}

impl<'a> Reader<'a> {
    /// Returns the value, and a reader for its lists.
    pub(super) fn new<T: Decode<()>>(bytes: &'a [u8], version_max: u8) -> Result<(T, Self), Error> {
        let (&version, mut rest) = bytes.split_first().ok_or(Error::Version(0))?;
        if !(FORMAT_VERSION..=version_max).contains(&version) {
            return Err(Error::Version(version));
        }
        let value = decode_front(&mut rest)?;
        Ok((value, Self { rest, lists_left: version - FORMAT_VERSION, last_was_empty: false }))
    }

    /// Returns the next list; it is empty if the record's version predates that list.
    pub(super) fn list<T: Decode<()>>(&mut self) -> Result<Vec<T>, Error> {
        let Some(lists_left) = self.lists_left.checked_sub(1) else { return Ok(Vec::new()) };
        let items: Vec<T> = decode_front(&mut self.rest)?;
        (self.lists_left, self.last_was_empty) = (lists_left, items.is_empty());
        Ok(items)
    }

    /// Returns the newest list, and checks that the record ends with it.
    pub(super) fn last_list<T: Decode<()>>(mut self) -> Result<Vec<T>, Error> {
        let items = self.list()?;
        match (self.rest.is_empty(), self.last_was_empty) {
            (false, _) => Err(Error::TrailingBytes),
            (true, true) => Err(Error::Meaning),
            (true, false) => Ok(items),
        }
    }
}

const ORGANISATION_VERSION: u8 = 2;
const TIME_ZONE_VERSION: u8 = 3;

/// Encodes an event or a venue, followed by its organisation and time zone.
pub(super) fn encode_owned(
    value: impl Encode,
    organisation: Option<OrganisationId>,
    time_zone: &str,
) -> Vec<u8> {
    let mut out = encode(value, 512);
    if !time_zone.is_empty() {
        out.splice(..1, [TIME_ZONE_VERSION]);
        encode_onto(&mut out, (organisation, time_zone));
    } else if let Some(organisation) = organisation {
        out.splice(..1, [ORGANISATION_VERSION]);
        encode_onto(&mut out, organisation);
    }
    out
}

/// Returns an event or a venue, its organisation and its time zone.
pub(super) fn decode_owned<T: Decode<()>>(
    bytes: &[u8],
) -> Result<(T, Option<OrganisationId>, String), Error> {
    let (version, mut rest) = match bytes.split_first() {
        Some((&version @ (ORGANISATION_VERSION | TIME_ZONE_VERSION), rest)) => (version, rest),
        _ => return Ok((decode(bytes)?, None, String::new())),
    };
    let value = decode_front(&mut rest)?;
    if version == ORGANISATION_VERSION {
        let organisation = OrganisationId::from_slice(rest).ok_or(Error::TrailingBytes)?;
        return Ok((value, Some(organisation), String::new()));
    }
    let (organisation, time_zone): (_, String) = decode_front(&mut rest)?;
    match (rest.is_empty(), time_zone.is_empty()) {
        (false, _) => Err(Error::TrailingBytes),
        (true, true) => Err(Error::Meaning),
        (true, false) => Ok((value, organisation, time_zone)),
    }
}
