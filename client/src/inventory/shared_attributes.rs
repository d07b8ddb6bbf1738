//! The names and encodings of attributes that both this crate and the API servers use.
//!
//! The typed table in `rowlock-facts` depends on this crate, so it takes these names from here. Its tests compare its
//! encodings with these functions. All of it is a stored format, and never changes.

use rowlock_proto::SeatMapHash;
pub use rowlock_types::attributes::{RUN, RUN_CLAIMED_TIME, TRANSFERS_OFF};

use super::attributes::{AttributePatch, Holder};

/// The text of a flag that is set.
pub const TRUE: &str = "true";

pub const ANNOUNCED_MAP: &str = "announced-map";
/// Begins the id of every season, which is also the name of an attribute of each of its dates.
pub const SEASON_ID_PREFIX: &str = "ssn-";

/// The kind of the name that holds a season's attributes.
pub const SEASON_KIND: &str = "season";

pub fn season_holder(season: &str) -> Holder {
    Holder::name(SEASON_KIND, season)
}

/// Returns the subject of the operations that change a season.
pub fn season_subject(season: &str) -> Option<[u8; 16]> {
    if let Holder::Name(id) = season_holder(season) { Some(id) } else { None }
}

pub fn set_flag(name: &str) -> AttributePatch {
    AttributePatch::default().set(name, TRUE)
}

/// Records the map whose labels ticket holders know, unless the event has one recorded.
pub fn set_first_announced_map(map: SeatMapHash) -> AttributePatch {
    AttributePatch::default().only_if(ANNOUNCED_MAP, None).set(ANNOUNCED_MAP, map)
}
