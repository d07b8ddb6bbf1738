//! A venue or event that is ready to be put into a cluster, under an id made from its content.

use std::sync::Arc;

use rowlock_client::types::{EventSpec, Venue};
use rowlock_proto::seat_map::{self, SeatMap};
use rowlock_proto::{EventId, SeatMapHash, VenueId};
use sha2::{Digest, Sha256};

/// A venue with its seat map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VenueDraft {
    pub id: VenueId,
    pub doc: Venue,
    pub map: SeatMap,
    /// The map's canonical bytes, whose hash is `doc.map`.
    pub map_bytes: Arc<[u8]>,
}

/// Name and location of a venue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VenueDetails {
    pub name: String,
    pub city: String,
    pub country: String,
    pub address: String,
    /// Latitude and longitude in millionths of a degree.
    pub position_e6: Option<(i64, i64)>,
    /// A name of the IANA time zone database; empty: UTC.
    pub time_zone: String,
}

impl VenueDraft {
    /// The id is that of name, city and map: the same file under the same name is the same venue.
    pub fn new(details: VenueDetails, map: SeatMap) -> Result<Self, seat_map::Error> {
        let map_bytes: Arc<[u8]> = map.encode()?.into();
        let hash: [u8; 32] = Sha256::digest(&map_bytes).into();
        let id =
            digest("rowlock venue", &[details.name.as_bytes(), details.city.as_bytes(), &hash]);
        let seats = u32::try_from(map.seat_count()).unwrap_or(u32::MAX);
        let capacity = map.areas.iter().fold(seats, |sum, area| sum.saturating_add(area.capacity));
        let doc = Venue {
            name: details.name,
            city: details.city,
            country: details.country,
            address: details.address,
            position_e6: details.position_e6,
            map: SeatMapHash(hash),
            capacity,
            time_zone: details.time_zone,
            organisation: None,
        };
        Ok(Self { id: VenueId::from_bytes(id), doc, map, map_bytes })
    }
}

/// An event of a venue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventDraft {
    pub id: EventId,
    pub spec: EventSpec,
}

/// The id of an event that a catalogue names by `source` and that is sold at `venue`. The same
/// concert at another venue is another event: its seats are others.
pub fn event_id(catalogue: &str, source: &str, number: usize, venue: VenueId) -> EventId {
    let number = (number as u64).to_le_bytes();
    EventId::from_bytes(digest(
        "rowlock event",
        &[catalogue.as_bytes(), source.as_bytes(), &number, &venue.to_bytes()],
    ))
}

/// Returns a digest of the parts, 16 bytes long. Each part is preceded by its length, so that no two lists of parts
/// look the same.
pub fn digest(domain: &str, parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = Sha256::new();
    for part in std::iter::once(&domain.as_bytes()).chain(parts) {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let digest: [u8; 32] = hasher.finalize().into();
    let mut id = [0; 16];
    id.copy_from_slice(&digest[..16]);
    id
}

/// Parses degrees such as `25.000463` into millionths.
pub fn degrees_e6(text: &str, bound: u32) -> Result<i64, String> {
    let wrong = || format!("'{text}' is not a number of degrees from -{bound} to {bound}");
    let digits = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let plain = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if !plain(whole) || !plain(fraction) {
        return Err(wrong());
    }
    let whole: i64 = whole.parse().map_err(|_| wrong())?;
    // A seventh digit is finer than the width of a hand: it is cut, not refused.
    let fraction: i64 =
        format!("{:0<6}", &fraction[..fraction.len().min(6)]).parse().map_err(|_| wrong())?;
    let e6 = whole.checked_mul(1_000_000).and_then(|whole| whole.checked_add(fraction));
    let e6 = e6.filter(|&e6| e6 <= i64::from(bound) * 1_000_000).ok_or_else(wrong)?;
    Ok(if text.starts_with('-') { -e6 } else { e6 })
}
