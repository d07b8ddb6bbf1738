//! Descriptions of venues, events and users. The core stores this data, but its rules use little of it.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{OrganisationId, SeatMapHash, VenueId};

use crate::wire::{FromWire, IntoWire};

/// Name, location and seat map of a venue.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Venue)]
pub struct Venue {
    pub name: String,
    pub city: String,
    pub country: String,
    pub address: String,
    /// Latitude and longitude, in millionths of a degree.
    #[wire(fields(latitude_e6, longitude_e6))]
    pub position_e6: Option<(i64, i64)>,
    pub map: SeatMapHash,
    pub capacity: u32,
    /// Local time zone, as a name in the IANA time zone database. An empty name means UTC.
    pub time_zone: String,
    /// The organisation that owns the venue. It never changes.
    pub organisation: Option<OrganisationId>,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = EventSpec)]
pub struct EventSpec {
    pub name: String,
    pub description: String,
    pub category: String,
    pub venue: VenueId,
    /// This and the next four fields are copied from the venue, so that an event can be shown without a second look-up.
    pub venue_name: String,
    pub city: String,
    pub country: String,
    #[wire(fields(latitude_e6, longitude_e6), from = crate::wire::checked_position)]
    pub position_e6: Option<(i64, i64)>,
    pub time_zone: String,
    pub date_ms: u64,
    pub sale_start_ms: u64,
    /// ISO 4217 currency code: three capital letters.
    #[wire(invalid)]
    pub currency: [u8; 3],
    /// One price for each category of the seat map, in minor units.
    pub prices: Vec<u64>,
    pub image_url: String,
    pub hold_ttl_ms: u64,
    /// Most places that one user may hold or own; 0 means no limit.
    pub max_seats_per_user: u32,
    pub map: SeatMapHash,
    /// The organisation that sells the event. It never changes.
    pub organisation: Option<OrganisationId>,
}

/// An update of an event. Fields that are `None` are left unchanged, and so are the prices if `prices` is empty.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = UpdateEvent, except(event))]
pub struct EventPatch {
    pub name: Option<String>,
    pub description: Option<String>,
    pub category: Option<String>,
    pub date_ms: Option<u64>,
    pub sale_start_ms: Option<u64>,
    /// New prices; an empty list leaves them unchanged.
    pub prices: Vec<u64>,
    pub image_url: Option<String>,
    pub hold_ttl_ms: Option<u64>,
    pub max_seats_per_user: Option<u32>,
    pub place: Option<EventPlace>,
}

/// Corrected venue details of an event.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = EventPlace)]
pub struct EventPlace {
    pub venue_name: String,
    pub city: String,
    pub country: String,
    /// Latitude and longitude, in millionths of a degree.
    #[wire(fields(latitude_e6, longitude_e6))]
    pub position_e6: Option<(i64, i64)>,
    pub time_zone: String,
}

/// An account.
#[derive(Clone, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = User)]
pub struct User {
    pub email: String,
    pub password_hash: String,
    pub first_name: String,
    pub last_name: String,
    pub phone: String,
    /// Set by apply: the replicated clock at registration.
    pub created_ms: u64,
}

// Hides the personal data, which must not appear in logs.
impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("User").field("created_ms", &self.created_ms).finish_non_exhaustive()
    }
}

/// Fields that an update of an account sets.
#[derive(Clone, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = UpdateUser, except(user))]
pub struct UserPatch {
    pub first_name: Option<String>,
    pub last_name: Option<String>,
    pub phone: Option<String>,
    pub password_hash: Option<String>,
}

impl std::fmt::Debug for UserPatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UserPatch { .. }")
    }
}
