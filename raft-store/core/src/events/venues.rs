//! Venues: documents that live in the shard of their own slot, each with a seat map.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{SeatMapHash, VenueId};
use rowlock_types::{Answer, ChangeKind, Reply, Venue};

use super::seat_maps::{Part, StoredMap};
use crate::cached::Cached;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// The venues and seat maps of a shard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Venues {
    pub by_id: BTreeMap<VenueId, Venue>,
    pub maps: Cached<SeatMapHash, StoredMap>,
    /// The bytes of sealed maps, by part. No rule reads them, so only queries load them from disk.
    pub parts: Cached<(SeatMapHash, u32), Part>,
}

impl Venues {
    pub(crate) fn put_venue(&mut self, outbox: &mut Outbox, id: VenueId, doc: &Venue) -> Answer {
        if self.layout(doc.map).is_none() {
            return refuse(ErrorCode::SeatMapNotFound);
        }
        if self.by_id.get(&id).is_some_and(|known| known.organisation != doc.organisation) {
            return refuse(ErrorCode::NotAllowed);
        }
        if self.by_id.get(&id) != Some(doc) {
            self.by_id.insert(id, doc.clone());
            outbox.note(ChangeKind::VenuePut { venue: id });
            outbox.touch(RecordKey::Venue(id));
        }
        Ok(Reply::Done)
    }
}
