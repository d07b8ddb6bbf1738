//! Seat maps: uploaded in parts, sealed by their hash.
//!
//! A map is sealed once all its parts have arrived and their SHA-256 hash equals the map's ID. Nothing can refer to an
//! unsealed map. If the hash is wrong, all parts are dropped, so that the upload can be retried.
//!
//! Maps are read on demand (`state/rows/`), and reading a complete one computes its layout. An event keeps the layout of
//! its map for as long as the event is in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::SeatMapHash;
use rowlock_proto::seat_map::SeatMap;
use rowlock_types::{Answer, ChangeKind, MAP_PARTS_MAX, Refusal, Reply};
use sha2::{Digest as _, Sha256};

use super::venues::Venues;
use crate::cached::{Weigh, allocation, tree_bytes};
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::seats::layout::Layout;

/// One part of a map.
#[derive(Clone, Debug)]
pub(crate) struct Part {
    /// The map's number of parts.
    pub parts: u32,
    pub data: Vec<u8>,
}

/// A map that still lacks parts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Upload {
    parts: u32,
    data: BTreeMap<u32, Vec<u8>>,
}

/// A seat map, as far as rules need it.
#[derive(Clone, Debug)]
pub(crate) enum StoredMap {
    Upload(Upload),
    /// The map is complete and verified.
    Sealed(Arc<Layout>),
}

impl Weigh for StoredMap {
    fn heap_bytes(&self) -> usize {
        match self {
            Self::Upload(Upload { data, .. }) => {
                let bytes = data.values().map(|part| allocation(part.capacity())).sum::<usize>();
                bytes + tree_bytes::<(u32, Vec<u8>)>(data.len())
            }
            Self::Sealed(layout) => layout.bytes(),
        }
    }
}

impl Weigh for Part {
    fn heap_bytes(&self) -> usize {
        allocation(self.data.capacity())
    }
}

impl Upload {
    /// Adds a part. Returns true if no part is missing now.
    pub(crate) fn add(&mut self, part: u32, Part { parts, data }: Part) -> bool {
        self.parts = parts;
        self.data.insert(part, data);
        self.data.len() == parts as usize
    }

    /// Joins the parts, checks that they hash to `hash`, and computes the map's layout.
    pub(crate) fn seal(&self, hash: SeatMapHash) -> Result<Arc<Layout>, String> {
        let bytes: Vec<u8> = self.data.values().flatten().copied().collect();
        if Sha256::digest(&bytes).as_slice() != hash.0.as_slice() {
            return Err("the parts do not hash to the map's name".to_owned());
        }
        let map = SeatMap::decode(&bytes).map_err(|error| error.to_string())?;
        Ok(Arc::new(Layout::of(&map)))
    }
}

impl Venues {
    /// Returns the layout of a map, if the map is sealed.
    pub(crate) fn layout(&self, hash: SeatMapHash) -> Option<&Arc<Layout>> {
        match self.maps.get(&hash)? {
            StoredMap::Sealed(layout) => Some(layout),
            StoredMap::Upload(_) => None,
        }
    }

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
        if self.layout(hash).is_some() {
            return Ok(Reply::Done);
        }
        let mut upload = self.take_upload(hash);
        if upload.parts != parts {
            // The map is being uploaded again in a different number of parts, so the old parts are dropped.
            for part in std::mem::take(&mut upload.data).into_keys() {
                outbox.touch(RecordKey::MapPart(hash, part));
                self.parts.delete((hash, part));
            }
        }
        outbox.touch(RecordKey::MapPart(hash, part));
        if !upload.add(part, Part { parts, data: data.to_vec() }) {
            self.maps.insert(hash, StoredMap::Upload(upload));
            return Ok(Reply::Done);
        }
        match upload.seal(hash) {
            Ok(layout) => {
                let seats = u32::try_from(layout.categories.len()).unwrap_or(u32::MAX);
                self.put_sealed(hash, layout, upload);
                outbox.note(ChangeKind::SeatMapSealed { map: hash, seats });
                Ok(Reply::Done)
            }
            Err(detail) => {
                for part in upload.data.into_keys() {
                    outbox.touch(RecordKey::MapPart(hash, part));
                    self.parts.delete((hash, part));
                }
                Err(Refusal { detail, ..Refusal::of(ErrorCode::SeatMapInvalid) })
            }
        }
    }

    /// Adds a stored part to a state that has all its rows in memory.
    pub(crate) fn load_map_part(
        &mut self,
        (hash, part): (SeatMapHash, u32),
        content: Part,
    ) -> Result<(), String> {
        let mut upload = self.take_upload(hash);
        if upload.add(part, content) {
            self.put_sealed(hash, upload.seal(hash)?, upload);
        } else {
            self.maps.insert(hash, StoredMap::Upload(upload));
        }
        Ok(())
    }

    /// Removes and returns the parts so far of a map that is not sealed. The map is pinned until the next flush.
    fn take_upload(&mut self, hash: SeatMapHash) -> Upload {
        let map = self.maps.remove(&hash);
        self.maps.delete(hash);
        if let Some(StoredMap::Upload(upload)) = map { upload } else { Upload::default() }
    }

    fn put_sealed(&mut self, hash: SeatMapHash, layout: Arc<Layout>, upload: Upload) {
        self.maps.insert(hash, StoredMap::Sealed(layout));
        for (part, data) in upload.data {
            self.parts.insert((hash, part), Part { parts: upload.parts, data });
        }
    }

    /// Returns the content of a part's record: the map's number of parts, and the part's bytes.
    pub(crate) fn stored_part(&self, hash: SeatMapHash, part: u32) -> Option<(u32, &[u8])> {
        match self.maps.stored(&hash)? {
            StoredMap::Upload(upload) => Some((upload.parts, upload.data.get(&part)?)),
            StoredMap::Sealed(_) => {
                self.parts.stored(&(hash, part)).map(|it| (it.parts, it.data.as_slice()))
            }
        }
    }

    /// Returns the keys of all parts. All must be in memory.
    pub(crate) fn part_keys(&self) -> Vec<RecordKey> {
        let mut keys: Vec<_> =
            self.parts.all().map(|(&(hash, it), _)| RecordKey::MapPart(hash, it)).collect();
        for (&hash, map) in self.maps.all() {
            if let StoredMap::Upload(upload) = map {
                keys.extend(upload.data.keys().map(|&part| RecordKey::MapPart(hash, part)));
            }
        }
        keys
    }
}
