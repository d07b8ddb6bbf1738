//! Venues, and the bytes of their seat maps.

use bytes::Bytes;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{SeatMapHash, ShardId, Slot, UserId, VenueId, v1};
use sha2::{Digest, Sha256};

use crate::model::error::Error;
use crate::model::key;
use crate::model::types::{Answered, Page, Venue, VenueEntry};
use crate::transport::calls::{PAGE_ITEMS, commands};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, UNEXPECTED, case, done};

/// Bytes of one part of a seat map.
const PART_BYTES_MAX: usize = 1 << 20;

impl Client {
    commands! {
        principal: UserId;

        /// The map must be in the venue's slot ([`Client::put_seat_map`]).
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn put_venue(venue: VenueId, doc: Venue) -> () {
            let doc = doc.into_wire();
            Kind::PutVenue(v1::PutVenue { venue: venue.into_wire(), doc })
        } => done;
    }

    /// Uploads a seat map to the shard of `slot`, unless it has the map already. `slot` is that of the venue or event
    /// that is going to refer to the map.
    ///
    /// Rights: the cluster checks none; the caller must.
    pub async fn put_seat_map(
        &self,
        slot: Slot,
        bytes: &[u8],
        principal: UserId,
    ) -> Result<SeatMapHash, Error> {
        let map = SeatMapHash(Sha256::digest(bytes).into());
        if self.has_seat_map(slot, map).await?.value {
            return Ok(map);
        }
        let chunks = bytes.chunks(PART_BYTES_MAX);
        let parts = u32::try_from(chunks.len()).map_err(|_| too_long())?;
        for (part, data) in (0..parts).zip(chunks) {
            let kind = Kind::PutSeatMapPart(v1::PutSeatMapPart {
                map: map.into_wire(),
                part,
                parts,
                data: Bytes::copy_from_slice(data),
            });
            self.write(slot, principal, key::request_key(), kind, done).await?;
        }
        Ok(map)
    }

    /// Returns whether the shard of `slot` has a seat map.
    #[doc(hidden)]
    pub async fn has_seat_map(
        &self,
        slot: Slot,
        map: SeatMapHash,
    ) -> Result<Answered<bool>, Error> {
        let kind = Query::HasSeatMap(v1::HasSeatMap { map: map.into_wire() });
        self.read(slot, kind, case!(Found::Flag(flag) => flag.value)).await
    }

    /// Returns the bytes of a seat map. `slot` is that of a venue or event that refers to the map.
    #[doc(hidden)]
    pub async fn seat_map(&self, slot: Slot, map: SeatMapHash) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let mut next = 0;
        loop {
            let kind = Query::GetSeatMap(v1::GetSeatMap { map: map.into_wire(), part: next });
            let part = self
                .read(slot, kind, |found| match found {
                    Found::SeatMap(part) => Ok(part),
                    _ => Err(UNEXPECTED),
                })
                .await?
                .value;
            bytes.extend_from_slice(&part.data);
            next += 1;
            if next >= part.parts {
                return Ok(bytes);
            }
        }
    }

    /// Returns a venue.
    #[doc(hidden)]
    pub async fn venue(&self, venue: VenueId) -> Result<Answered<VenueEntry>, Error> {
        let kind = Query::GetVenue(v1::GetVenue { venue: venue.into_wire() });
        self.read(venue.slot(), kind, case!(Found::Venue)).await
    }

    /// Venues of one shard by id, after `after`.
    #[doc(hidden)]
    pub async fn venues_of(
        &self,
        shard: ShardId,
        after: Option<VenueId>,
        limit: u32,
    ) -> Result<Answered<Page<VenueEntry>>, Error> {
        let after = after.into_wire();
        let kind = Query::ListVenues(v1::ListVenues { after, limit });
        let page = case!(Found::Venues(list) => (list.venues, list.more));
        self.read(self.slot_of(shard)?, kind, page).await
    }

    /// Every venue of every shard.
    #[doc(hidden)]
    pub async fn venues(&self) -> Result<Vec<VenueEntry>, Error> {
        let mut venues = Vec::new();
        for shard in (0..self.shard_count()).map(ShardId) {
            let mut after = None;
            loop {
                let page = self.venues_of(shard, after, PAGE_ITEMS).await?.value;
                after = page.items.last().map(|entry| entry.id);
                venues.extend(page.items);
                if !page.more || after.is_none() {
                    break;
                }
            }
        }
        Ok(venues)
    }
}

fn too_long() -> Error {
    Error::unavailable("the seat map is too large")
}
