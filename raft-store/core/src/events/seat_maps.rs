//! Seat maps: uploaded in parts, sealed by their hash.
//!
//! A map is sealed once all its parts have arrived and their SHA-256 hash equals the map's ID. Nothing can refer to an
//! unsealed map. If the hash is wrong, all parts are dropped, so that the upload can be retried. Of a sealed map, only the
//! layout stays in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::SeatMapHash;
use rowlock_proto::seat_map::SeatMap;
use rowlock_types::{Answer, ChangeKind, MAP_PARTS_MAX, Refusal, Reply};
use sha2::{Digest as _, Sha256};

use super::venues::Venues;
use crate::cached::{Weigh, allocation};
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::seats::layout::Layout;

/// A map that still lacks parts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upload {
    parts: u32,
    data: BTreeMap<u32, Vec<u8>>,
}

/// A complete, verified seat map. The inventory needs only its layout.
#[derive(Clone, Debug)]
pub(crate) struct Sealed {
    pub parts: u32,
    pub layout: Arc<Layout>,
}

impl Weigh for Vec<u8> {
    fn heap_bytes(&self) -> usize {
        allocation(self.capacity())
    }
}

impl Upload {
    /// Joins the parts, checks that they hash to `hash`, and computes the map's layout.
    fn seal(&self, hash: SeatMapHash) -> Result<Sealed, String> {
        let bytes: Vec<u8> = self.data.values().flatten().copied().collect();
        if Sha256::digest(&bytes).as_slice() != hash.0.as_slice() {
            return Err("the parts do not hash to the map's name".to_owned());
        }
        let map = SeatMap::decode(&bytes).map_err(|error| error.to_string())?;
        Ok(Sealed { parts: self.parts, layout: Arc::new(Layout::of(&map)) })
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
        if self.sealed.contains_key(&hash) {
            return Ok(Reply::Done);
        }
        let upload = self.uploads.entry(hash).or_default();
        if upload.parts != parts {
            // The map is being uploaded again in a different number of parts, so the old parts are dropped.
            for part in std::mem::take(&mut upload.data).into_keys() {
                outbox.touch(RecordKey::MapPart(hash, part));
            }
        }
        outbox.touch(RecordKey::MapPart(hash, part));
        let Some(upload) = self.add_part(hash, part, parts, data.to_vec()) else {
            return Ok(Reply::Done);
        };
        match upload.seal(hash) {
            Ok(sealed) => {
                let seats = u32::try_from(sealed.layout.categories.len()).unwrap_or(u32::MAX);
                Arc::make_mut(&mut self.sealed).insert(hash, sealed);
                for (part, data) in upload.data {
                    self.parts.insert((hash, part), data);
                }
                outbox.note(ChangeKind::SeatMapSealed { map: hash, seats });
                Ok(Reply::Done)
            }
            Err(detail) => {
                for part in upload.data.into_keys() {
                    outbox.touch(RecordKey::MapPart(hash, part));
                }
                Err(Refusal { detail, ..Refusal::of(ErrorCode::SeatMapInvalid) })
            }
        }
    }

    /// Adds a stored part. A state with its rows on disk keeps none of a complete map.
    pub(crate) fn load_map_part(
        &mut self,
        (hash, part): (SeatMapHash, u32),
        parts: u32,
        data: Vec<u8>,
    ) -> Result<(), String> {
        let Some(upload) = self.add_part(hash, part, parts, data) else { return Ok(()) };
        Arc::make_mut(&mut self.sealed).insert(hash, upload.seal(hash)?);
        if self.parts.is_complete() {
            for (part, data) in upload.data {
                self.parts.load((hash, part), Some(data));
            }
        }
        Ok(())
    }

    /// Adds a part to its upload. Removes and returns the upload if that was its last part.
    fn add_part(
        &mut self,
        hash: SeatMapHash,
        part: u32,
        parts: u32,
        data: Vec<u8>,
    ) -> Option<Upload> {
        let upload = self.uploads.entry(hash).or_default();
        upload.parts = parts;
        upload.data.insert(part, data);
        if upload.data.len() == parts as usize { self.uploads.remove(&hash) } else { None }
    }

    /// Returns the number of parts of a map, if it is sealed and has this part.
    pub(crate) fn sealed_part_count(&self, hash: SeatMapHash, part: u32) -> Option<u32> {
        self.sealed.get(&hash).map(|map| map.parts).filter(|&parts| part < parts)
    }

    /// Returns the content of a part's record: the map's number of parts, and the part's bytes.
    pub(crate) fn stored_part(&self, hash: SeatMapHash, part: u32) -> Option<(u32, &[u8])> {
        if let Some(upload) = self.uploads.get(&hash) {
            return Some((upload.parts, upload.data.get(&part)?));
        }
        Some((self.sealed_part_count(hash, part)?, self.parts.stored(&(hash, part))?))
    }

    /// Returns the keys of all parts. All must be in memory.
    pub(crate) fn part_keys(&self) -> Vec<RecordKey> {
        let mut keys: Vec<_> =
            self.parts.all().map(|(&(hash, it), _)| RecordKey::MapPart(hash, it)).collect();
        for (&hash, upload) in &self.uploads {
            keys.extend(upload.data.keys().map(|&part| RecordKey::MapPart(hash, part)));
        }
        keys
    }
}
