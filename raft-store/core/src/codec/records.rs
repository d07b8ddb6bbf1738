//! State records whose bytes follow from their types. `versioned` has the others.
//!
//! A record has a type here only if it is also read outside the table of records, or stores a part of a value.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{OrganisationId, RequestKey};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::attributes::Attributes;
use rowlock_types::shifts::Till;

use super::{Error, decode, encode, encode_onto};
use crate::directory::organisations::receipt_numbers::RunningNumber;
use crate::directory::user_lists::Age;
use crate::events::grace_period::GracePeriod;
use crate::events::retention::Retention;
use crate::events::seat_maps::Part;
use crate::events::waiting_room::WaitingRoom;
use crate::events::waitlist::Waitlist;
use crate::feed::consumers::Consumers;
use crate::replay::Rules;
use crate::restores::LosslessRestores;

/// Encodes a record that is one value.
pub(crate) fn encode_value<T: Encode>(value: &T) -> Vec<u8> {
    encode(value, 256)
}

/// Encodes a record that is a list, or returns `None` if there is nothing to store.
pub(crate) fn encode_list<T: Encode>(items: impl IntoIterator<Item = T>) -> Option<Vec<u8>> {
    let items = Vec::from_iter(items);
    (!items.is_empty()).then(|| encode(&items, items.len() * 64 + 8))
}

/// Decodes a list of values by booking number or position.
pub(crate) fn decode_numbered<T: Decode<()>>(bytes: &[u8]) -> Result<Vec<(u32, T)>, Error> {
    decode(bytes)
}

/// Defines records that are one value: the type that is encoded, the type that is decoded, and the bytes to allocate.
macro_rules! records {
    ($($(#[$doc:meta])* $name:ident: $input:ty => $output:ty, $capacity:expr;)*) => {$(
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name;

        impl $name {
            pub fn encode(value: $input) -> Vec<u8> {
                encode(value, $capacity)
            }

            pub fn decode(bytes: &[u8]) -> Result<$output, Error> {
                decode(bytes)
            }
        }
    )*};
}

records! {
    /// Owners of neighbouring seats: booking numbers, 0 for available ones.
    BlockOfSeats: &[u32] => Vec<u32>, 1_544;
    AttributesRecord: &Attributes => Attributes, 256;
    /// A pending cancellation.
    GracePeriodRecord: GracePeriod => GracePeriod, 56;
    /// The organisations that a user may be a member of, each with the revision at which that was recorded.
    MembershipsRecord: &BTreeMap<OrganisationId, u64> => BTreeMap<OrganisationId, u64>, 64;
    /// Idempotency key of the request that created a venue or an event, or last transferred a ticket.
    RequestKeyRecord: RequestKey => RequestKey, 24;
    LosslessRestoresRecord: LosslessRestores => LosslessRestores, 8;
    TillRecord: &Till => Till, 32;
}

/// The cluster version. Its layout never changes, so that every program can tell that a state is too new for it.
#[derive(Debug)]
pub struct VersionRecord;

impl VersionRecord {
    /// Returns `None` for version 1, whose programs don't know this record.
    pub fn encode(version: ClusterVersion) -> Option<Vec<u8>> {
        Rules::of(version).stores_cluster_version().then(|| encode(version.number(), 2))
    }

    pub fn decode(bytes: &[u8]) -> Result<ClusterVersion, Error> {
        decode(bytes).map(ClusterVersion::of)
    }
}

/// Clock, revision, and how many events each slot has numbered.
#[derive(Debug, Encode, Decode)]
pub struct ShardRecord {
    pub clock_ms: u64,
    pub revision: u64,
    pub events_created: Vec<(u16, u32)>,
}

impl ShardRecord {
    pub fn encode(&self) -> Vec<u8> {
        encode(self, 64)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        decode(bytes)
    }
}

/// Running number of a receipt or credit note. Version 2 appends the series, if it is not 0.
#[derive(Debug)]
pub struct ReceiptNumberRecord;

impl ReceiptNumberRecord {
    const WITH_SERIES: u8 = 2;

    pub fn encode(RunningNumber { series, year, number }: RunningNumber) -> Vec<u8> {
        if series == 0 {
            return encode((year, number), 8);
        }
        let mut out = vec![Self::WITH_SERIES];
        encode_onto(&mut out, (year, number, series));
        out
    }

    pub fn decode(bytes: &[u8]) -> Result<RunningNumber, Error> {
        let Some((&Self::WITH_SERIES, mut rest)) = bytes.split_first() else {
            return decode(bytes).map(|(year, number)| RunningNumber { series: 0, year, number });
        };
        let (year, number, series) = super::decode_front(&mut rest)?;
        match (rest, series) {
            ([_, ..], _) => Err(Error::TrailingBytes),
            ([], 0) => Err(Error::Meaning),
            ([], series) => Ok(RunningNumber { series, year, number }),
        }
    }
}

/// One part of a seat map, and how many there are.
#[derive(Debug, Decode)]
pub struct MapPartRecord {
    pub parts: u32,
    pub data: Vec<u8>,
}

impl From<MapPartRecord> for Part {
    fn from(MapPartRecord { parts, data }: MapPartRecord) -> Self {
        Self { parts, data }
    }
}

impl MapPartRecord {
    pub fn encode(parts: u32, data: &[u8]) -> Vec<u8> {
        encode((parts, data), data.len() + 16)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        decode(bytes)
    }
}

/// Length and latest hash of an event's audit chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Encode, Decode)]
pub struct ChainRecord {
    pub head: [u8; 32],
    /// Number of changes in the chain.
    pub changes: u64,
    /// Revision of the last change in the chain.
    pub revision: u64,
}

impl ChainRecord {
    pub fn encode(&self) -> Vec<u8> {
        encode(self, 48)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        decode(bytes)
    }
}

/// A user's list, apart from its rows.
#[derive(Debug, Encode, Decode)]
pub struct UserListRecord {
    pub dropped: Option<Age>,
    pub forgotten: bool,
}

impl UserListRecord {
    pub fn encode(&self) -> Vec<u8> {
        encode(self, 32)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        decode(bytes)
    }
}

/// Progress of an event's garbage collection, without derived data.
#[derive(Debug)]
pub struct RetentionRecord;

impl RetentionRecord {
    /// Encodes the record, or returns `None` if there is nothing to store.
    pub fn encode(retention: &Retention) -> Option<Vec<u8>> {
        let value = (retention.swept, retention.swept_ms, retention.archived_ms);
        (value != (0, 0, 0)).then(|| encode(value, 24))
    }

    pub fn decode(bytes: &[u8]) -> Result<Retention, Error> {
        let (swept, swept_ms, archived_ms) = decode(bytes)?;
        Ok(Retention { swept, swept_ms, archived_ms, ..Retention::default() })
    }
}

/// A waiting room without its entries and passes.
#[derive(Debug)]
pub struct WaitingRoomRecord;

impl WaitingRoomRecord {
    pub fn encode(room: &WaitingRoom) -> Vec<u8> {
        encode((&room.rules, room.phase, &room.drawn, &room.counters), 256)
    }

    pub fn decode(bytes: &[u8]) -> Result<WaitingRoom, Error> {
        let (rules, phase, drawn, counters) = decode(bytes)?;
        let mut room = WaitingRoom::new(rules);
        (room.phase, room.drawn, room.counters) = (phase, drawn, counters);
        Ok(room)
    }
}

/// Bitmap of neighbouring waiting room entries: set for those that left.
#[derive(Debug)]
pub struct BlockOfLeft;

impl BlockOfLeft {
    pub fn encode(words: &[u64]) -> Vec<u8> {
        // Each word is stored as eight bytes, not as a varint: where this record exists, most words use all their
        // bytes.
        let words: Vec<[u8; 8]> = words.iter().map(|word| word.to_le_bytes()).collect();
        encode(&words, words.len() * 8 + 8)
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<u64>, Error> {
        Ok(decode::<Vec<[u8; 8]>>(bytes)?.into_iter().map(u64::from_le_bytes).collect())
    }
}

/// A waitlist without its entries.
#[derive(Debug)]
pub struct WaitlistRecord;

impl WaitlistRecord {
    pub fn encode(list: &Waitlist) -> Vec<u8> {
        encode((list.rules, list.pending), 16)
    }

    pub fn decode(bytes: &[u8]) -> Result<Waitlist, Error> {
        decode(bytes).map(|(rules, pending)| Waitlist::empty(rules, pending))
    }
}

/// All named consumers of a shard.
#[derive(Debug)]
pub struct ConsumersRecord;

impl ConsumersRecord {
    pub fn encode(consumers: &Consumers) -> Vec<u8> {
        let Consumers { by_name, leases } = consumers;
        encode((leases, by_name), 256)
    }

    pub fn decode(bytes: &[u8]) -> Result<Consumers, Error> {
        decode(bytes).map(|(leases, by_name)| Consumers { by_name, leases })
    }
}
