//! Organisation and time zone of an event or a venue: behind its record.
//!
//! Records with neither keep their original format, and those with only an organisation the format from before there
//! were time zones. So nodes that don't know the newer formats can read all others.
//!
//! ```text
//! version 2   the record  organisation:16
//! version 3   the record  organisation?  time zone
//! ```

use bincode::Decode;
use rowlock_proto::ids::OrganisationId;

use super::{Error, decode, decode_front, encode_onto};

const OWNED_VERSION: u8 = 2;
const PLACED_VERSION: u8 = 3;

/// See the module.
#[derive(Default)]
pub(super) struct Home {
    pub(super) organisation: Option<OrganisationId>,
    /// Empty: UTC.
    pub(super) time_zone: String,
}

impl Home {
    pub(super) fn put_behind(
        mut record: Vec<u8>,
        organisation: Option<OrganisationId>,
        time_zone: &str,
    ) -> Vec<u8> {
        let owner = organisation.map(OrganisationId::to_bytes);
        if !time_zone.is_empty() {
            record.splice(..1, [PLACED_VERSION]);
            encode_onto(&mut record, (owner, time_zone));
        } else if let Some(owner) = owner {
            record.splice(..1, [OWNED_VERSION]);
            record.extend_from_slice(&owner);
        }
        record
    }

    pub(super) fn split<T: Decode<()>>(bytes: &[u8]) -> Result<(T, Self), Error> {
        let (version, mut rest) = match bytes.split_first() {
            Some((&version @ (OWNED_VERSION | PLACED_VERSION), rest)) => (version, rest),
            _ => return Ok((decode(bytes)?, Self::default())),
        };
        let record = decode_front(&mut rest)?;
        if version == OWNED_VERSION {
            let organisation = OrganisationId::from_slice(rest).ok_or(Error::TrailingBytes)?;
            return Ok((record, Self { organisation: Some(organisation), ..Self::default() }));
        }
        let (owner, time_zone): (Option<[u8; 16]>, String) = decode_front(&mut rest)?;
        match (rest.is_empty(), time_zone.is_empty()) {
            (false, _) => Err(Error::TrailingBytes),
            // An empty time zone is refused, so that each record has only one encoding.
            (true, true) => Err(Error::Meaning),
            (true, false) => {
                let organisation = owner.map(OrganisationId::from_bytes);
                Ok((record, Self { organisation, time_zone }))
            }
        }
    }
}
