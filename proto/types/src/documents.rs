//! Descriptions of venues, events and users. The core stores this data, but its rules use little of it.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{OrganisationId, SeatMapHash, VenueId};
#[cfg(feature = "grpc")]
use rowlock_proto::v1;

#[cfg(feature = "grpc")]
use crate::wire::Error;
use crate::wire::{FromWire, IntoWire};

/// The replacement of an event's seat map.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire)]
#[wire(message = ReplaceMap, except(event))]
pub struct MapChange {
    pub from: SeatMapHash,
    pub to: SeatMapHash,
    /// Seats to block, because the new plan lacks them. They are still in its map.
    pub removed: Vec<u32>,
}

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
    #[wire(fields(latitude_e6, longitude_e6), from = checked_position)]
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

impl User {
    /// Returns the document of a user who can't sign in: no password has an empty hash.
    #[doc(hidden)]
    pub fn named(name: &str) -> Self {
        Self {
            email: name.to_owned(),
            password_hash: String::new(),
            first_name: String::new(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        }
    }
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

#[cfg(feature = "grpc")]
fn checked_position(position: (Option<i64>, Option<i64>)) -> Result<Option<(i64, i64)>, Error> {
    const LATITUDE_E6_MAX: u64 = 90_000_000;
    const LONGITUDE_E6_MAX: u64 = 180_000_000;
    match position {
        (None, None) => Ok(None),
        (Some(latitude), Some(longitude))
            if latitude.unsigned_abs() <= LATITUDE_E6_MAX
                && longitude.unsigned_abs() <= LONGITUDE_E6_MAX =>
        {
            Ok(Some((latitude, longitude)))
        }
        (Some(_), Some(_)) => Err(Error::new("position is out of range").into_invalid()),
        (Some(_), None) | (None, Some(_)) => {
            Err(Error::new("position needs both latitude and longitude").into_invalid())
        }
    }
}

/// Converts a venue and validates its position. Only commands use this, since a client must read whatever is stored.
#[cfg(feature = "grpc")]
pub(crate) fn checked_venue(wire: Option<v1::Venue>) -> Result<Box<Venue>, Error> {
    if let Some(venue) = &wire {
        checked_position((venue.latitude_e6, venue.longitude_e6))?;
    }
    FromWire::from_wire(wire)
}

/// Drops the caller's time of creation, since `apply` sets it.
#[cfg(feature = "grpc")]
pub(crate) fn new_user(wire: Option<v1::User>) -> Result<Box<User>, Error> {
    Ok(Box::new(User { created_ms: 0, ..User::from_wire(wire)? }))
}
