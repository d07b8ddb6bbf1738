//! The keys of the records in which the state is stored on disk.
//!
//! Many bookings and many seats share a record, so that many holds cost one row. Keys sort so that each record is
//! loaded after the records that it refers to: maps before events, and events before their blocks.
//! `table.rs` declares them all.

pub(crate) mod table;

use rowlock_proto::ids::{BookingId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_proto::shard::Slot;
use rowlock_types::requests::RequestId;

/// Number of seats in one state record.
pub(crate) const SEATS_PER_BLOCK: u32 = 512;
/// Number of bookings in one state record.
pub(crate) const BOOKINGS_PER_BLOCK: u32 = 64;

/// Identifies an event by its slot and its number in the slot.
pub type EventNo = (u16, u32);

/// When a record is in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Residence {
    Always,
    /// Read when a command or a query needs it, and kept in a bounded cache (`state/rows`).
    OnDemand,
    /// Belongs to an event, and is in memory until the event is archived.
    Summary,
    /// Belongs to an event, and is on disk only while the event is cold.
    Body,
    /// Read with an event's body, but not evicted with it.
    Retained,
}

/// What a record belongs to, which decides its shard.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Owner {
    Event(EventNo),
    /// The slot to which clients send the record's commands.
    Slot(Slot),
    /// The key does not tell which of them has this ID.
    VenueEventOrTicket(u128),
    /// Every shard has a share of a till.
    Till,
    /// The shard itself. A division leaves the record behind, unless a step of its own writes it.
    Shard,
}

/// A part of a key. Its bytes sort as it does.
trait KeyPart: Sized {
    fn write(self, out: &mut Vec<u8>);
    fn read(rest: &mut &[u8]) -> Option<Self>;
}

/// Implements [`KeyPart`] for types of a fixed length, given their conversions to and from bytes.
macro_rules! key_parts {
    ($($($type:ty),+: $to_bytes:expr, $from_bytes:expr;)*) => {$($(
        impl KeyPart for $type {
            fn write(self, out: &mut Vec<u8>) {
                out.extend_from_slice(&$to_bytes(self));
            }

            fn read(rest: &mut &[u8]) -> Option<Self> {
                let (bytes, tail) = rest.split_first_chunk()?;
                *rest = tail;
                Some($from_bytes(*bytes))
            }
        }
    )+)*};
}

key_parts! {
    u8, u16, u32, u64, u128: Self::to_be_bytes, Self::from_be_bytes;
    BookingId, OrganisationId, RequestKey, UserId, VenueId: Self::to_bytes, Self::from_bytes;
    RequestId, SeatMapHash: |id: Self| id.0, Self;
    [u8; 3]: std::convert::identity, std::convert::identity;
}

impl KeyPart for EventNo {
    fn write(self, out: &mut Vec<u8>) {
        self.0.write(out);
        self.1.write(out);
    }

    fn read(rest: &mut &[u8]) -> Option<Self> {
        Some((u16::read(rest)?, u32::read(rest)?))
    }
}

/// Only the last part of a key can be optional.
impl<T: KeyPart> KeyPart for Option<T> {
    fn write(self, out: &mut Vec<u8>) {
        if let Some(part) = self {
            part.write(out);
        }
    }

    fn read(rest: &mut &[u8]) -> Option<Self> {
        if rest.is_empty() { Some(None) } else { T::read(rest).map(Some) }
    }
}

/// Derives the keys from the table. The first rule gives the entries of both sections one form.
macro_rules! keys {
    (
        $names:tt
        shard { $($(#[$doc:meta])* $tag:literal $name:ident $(($($parts:tt)*))?:
            $residence:ident, Owner::$owner:ident $(($of:expr))? { $($code:tt)* })* }
        events { $($(#[$e_doc:meta])* $e_tag:literal $e_name:ident $(($($block:tt)*))?:
            $e_residence:ident { $($e_code:tt)* })* }
    ) => {
        keys! {
            $($(#[$doc])* $tag $name $(($($parts)*))?: $residence, Owner::$owner $(($of))?;)*
            $($(#[$e_doc])* $e_tag $e_name(no: EventNo $(, $($block)*)?): $e_residence, Owner::Event(no);)*
        }
    };
    ($($(#[$doc:meta])* $tag:literal $name:ident $(($($part:ident: $type:ty),*))?: $residence:ident, $owner:expr;)*) => {
        /// Key of a state record. Variants sort like their encoded bytes, so that digests of the state in memory and of
        /// its rows on disk visit the records in the same order.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum RecordKey {
            $($(#[$doc])* $name $(($($type),*))? = $tag,)*
        }

        /// First byte of a record's key.
        #[derive(Clone, Copy, Debug)]
        pub enum Tag {
            $($name = $tag,)*
        }

        const fn residence(tag: u8) -> Option<Residence> {
            match tag {
                $($tag => Some(Residence::$residence),)*
                _ => None,
            }
        }

        impl RecordKey {
            #[expect(unused_variables, reason = "an owner is only a part of the key")]
            pub(crate) const fn owner(self) -> Owner {
                match self {
                    $(Self::$name $(($($part),*))? => $owner,)*
                }
            }

            pub fn to_bytes(self) -> Vec<u8> {
                let mut out = Vec::with_capacity(40);
                match self {
                    $(Self::$name $(($($part),*))? => {
                        out.push($tag);
                        $($($part.write(&mut out);)*)?
                    })*
                }
                out
            }

            /// Parses a key. Returns `None` if `bytes` is not a valid key.
            pub fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
                let key = match u8::read(&mut bytes)? {
                    $($tag => Self::$name $(($(<$type>::read(&mut bytes)?),*))?,)*
                    _ => return None,
                };
                bytes.is_empty().then_some(key)
            }
        }
    };
}

table::record_table!(keys);

impl RecordKey {
    /// The event that the record belongs to.
    pub const fn event(self) -> Option<EventNo> {
        if let Owner::Event(no) = self.owner() { Some(no) } else { None }
    }
}

/// Lists the tags of the records with one of these residences, in order.
macro_rules! tags {
    ($($residence:ident)|+) => {{
        const FOUND: ([u8; 256], usize) = {
            let mut tags = [0; 256];
            let mut count = 0;
            let mut next = Some(0);
            while let Some(tag) = next {
                if matches!(residence(tag), Some($(Residence::$residence)|+)) {
                    *tags.split_at_mut(count).1.first_mut().expect("there is room for every tag") = tag;
                    count += 1;
                }
                next = tag.checked_add(1);
            }
            (tags, count)
        };
        FOUND.0.split_at(FOUND.1).0
    }};
}

/// Tags of the records that belong to an event. In each key the event's number follows the tag, so one scan for each
/// tag reads an event back.
pub const EVENT_TAGS: &[u8] = tags!(Summary | Body | Retained);
/// Tags of the records that are read with an event's seats and bookings.
pub const BODY_TAGS: &[u8] = tags!(Body | Retained);
/// Tags of the records that are read on demand. A state with its rows on disk is loaded without them.
pub const CACHED_TAGS: &[u8] = tags!(OnDemand);

/// Returns the key prefixes of an event's records, in the order of the keys.
pub fn event_prefixes((slot, no): EventNo) -> impl Iterator<Item = [u8; 7]> {
    EVENT_TAGS.iter().map(move |&tag| {
        let ([a, b], [c, d, e, f]) = (slot.to_be_bytes(), no.to_be_bytes());
        [tag, a, b, c, d, e, f]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A record's residence must agree with its owner, or an evicted event comes back without it.
    #[test]
    fn every_tag_of_an_event_is_read_back() {
        let no = (0x0123, 0x4567_89ab);
        for tag in 0..=u8::MAX {
            for len in 0..=64 {
                let mut bytes = vec![tag];
                bytes.extend_from_slice(&[0x01, 0x23, 0x45, 0x67, 0x89, 0xab]);
                bytes.extend(std::iter::repeat_n(1, len));
                let Some(key) = RecordKey::from_bytes(&bytes) else { continue };
                assert_eq!(key.to_bytes(), bytes);
                let is_listed = EVENT_TAGS.contains(&tag);
                assert_eq!(key.event(), is_listed.then_some(no), "tag {tag}: {key:?}");
            }
        }
        assert!(EVENT_TAGS.is_sorted());
        let apart = [
            RecordKey::Event(no),
            RecordKey::Retention(no),
            RecordKey::EventAttributes(no),
            RecordKey::PendingChanges(no),
            RecordKey::DateSeasons(no),
        ]
        .map(|key| key.to_bytes().first().copied());
        let body = EVENT_TAGS.iter().copied().filter(|tag| !apart.contains(&Some(*tag)));
        assert_eq!(body.collect::<Vec<u8>>(), BODY_TAGS);
        let listed = event_prefixes(no).zip(EVENT_TAGS);
        assert!(listed.into_iter().all(|(prefix, tag)| prefix[0] == *tag));
    }

    #[test]
    fn keys_of_all_tags_sort_like_their_bytes() {
        let rows = (0..=u8::MAX)
            .flat_map(|tag| (0..=64).map(move |len| [vec![tag], vec![1; len]].concat()));
        let keys: Vec<RecordKey> = rows.filter_map(|row| RecordKey::from_bytes(&row)).collect();
        assert!(keys.len() > EVENT_TAGS.len());
        assert!(keys.is_sorted_by(|a, b| a < b && a.cmp(b).is_lt()));
    }
}
