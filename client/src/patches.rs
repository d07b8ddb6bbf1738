//! Fields that updates set; `None` leaves a field as it is.

use crate::wire::IntoWire;

/// Fields that an update of an event sets; `None` (or no prices) leaves a field as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, IntoWire)]
#[wire(message = UpdateEvent, except(event))]
pub struct EventPatch {
    pub name: Option<String>,
    pub description: Option<String>,
    pub category: Option<String>,
    pub date_ms: Option<u64>,
    pub sale_start_ms: Option<u64>,
    /// Empty: unchanged.
    pub prices: Vec<u64>,
    pub image_url: Option<String>,
    pub hold_ttl_ms: Option<u64>,
    pub max_seats_per_user: Option<u32>,
    pub place: Option<EventPlace>,
}

/// Venue details of an event, after they were corrected.
#[derive(Clone, Debug, Default, PartialEq, Eq, IntoWire)]
#[wire(message = EventPlace)]
pub struct EventPlace {
    pub venue_name: String,
    pub city: String,
    pub country: String,
    /// Millionths of a degree, latitude and longitude.
    #[wire(fields(latitude_e6, longitude_e6))]
    pub position_e6: Option<(i64, i64)>,
    pub time_zone: String,
}

/// Fields that an update of an account sets.
#[derive(Clone, Default, PartialEq, Eq, IntoWire)]
#[wire(message = UpdateUser, except(user))]
pub struct UserPatch {
    pub first_name: Option<String>,
    pub last_name: Option<String>,
    pub phone: Option<String>,
    pub password_hash: Option<String>,
}

impl std::fmt::Debug for UserPatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UserPatch").finish_non_exhaustive()
    }
}
