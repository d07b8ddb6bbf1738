//! Seat maps: uploaded in parts, sealed by their hash.
//!
//! A map is sealed once all its parts have arrived and their SHA-256 hash equals the map's ID. Nothing can refer to an
//! unsealed map. If the hash is wrong, all parts are dropped, so that the upload can be retried.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::SeatMapHash;
use rowlock_proto::seat_map::SeatMap;
use rowlock_types::{Answer, ChangeKind, MAP_PARTS_MAX, Refusal, Reply};
use sha2::{Digest as _, Sha256};

use super::venues::Venues;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::seats::layout::Layout;

#[derive(Clone, Debug, Default)]
pub(crate) struct StoredMap {
    pub parts: u32,
    pub data: BTreeMap<u32, Vec<u8>>,
    pub sealed: Option<Sealed>,
}

/// A complete, verified seat map. The inventory needs only its layout.
#[derive(Clone, Debug)]
pub(crate) struct Sealed {
    pub layout: Arc<Layout>,
}

impl StoredMap {
    fn has_all_parts(&self) -> bool {
        u32::try_from(self.data.len()).is_ok_and(|count| count == self.parts)
    }

    /// Joins the parts, checks that they hash to `hash`, and computes the map's layout.
    pub(crate) fn seal(&mut self, hash: SeatMapHash) -> Result<(), String> {
        let bytes: Vec<u8> = self.data.values().flatten().copied().collect();
        if Sha256::digest(&bytes).as_slice() != hash.0.as_slice() {
            return Err("the parts do not hash to the map's name".to_owned());
        }
        let map = SeatMap::decode(&bytes).map_err(|error| error.to_string())?;
        self.sealed = Some(Sealed { layout: Arc::new(Layout::of(&map)) });
        Ok(())
    }
}

impl Venues {
    pub(crate) fn put_map_part(
        &mut self,
        outbox: &mut Outbox,
        hash: SeatMapHash,
        part: u32,
        parts: u32,
        data: &[u8],
    ) -> Answer {
        if parts == 0 || parts > MAP_PARTS_MAX || part >= parts {
            return refuse(ErrorCode::SeatMapInvalid);
        }
        let map = self.maps.entry(hash).or_default();
        if map.sealed.is_some() {
            return Ok(Reply::Done);
        }
        if map.parts != parts {
            // The map is being uploaded again in a different number of parts, so the old parts are dropped.
            for part in std::mem::take(&mut map.data).into_keys() {
                outbox.touch(RecordKey::MapPart(hash, part));
            }
            map.parts = parts;
        }
        map.data.insert(part, data.to_vec());
        outbox.touch(RecordKey::MapPart(hash, part));
        if !map.has_all_parts() {
            return Ok(Reply::Done);
        }
        match map.seal(hash) {
            Ok(()) => {
                let seats = map.sealed.as_ref().map_or(0, |sealed| sealed.layout.categories.len());
                let seats = u32::try_from(seats).unwrap_or(u32::MAX);
                outbox.note(ChangeKind::SeatMapSealed { map: hash, seats });
                Ok(Reply::Done)
            }
            Err(detail) => {
                if let Some(map) = self.maps.remove(&hash) {
                    for part in map.data.into_keys() {
                        outbox.touch(RecordKey::MapPart(hash, part));
                    }
                }
                Err(Refusal { detail, ..Refusal::of(ErrorCode::SeatMapInvalid) })
            }
        }
    }
}
