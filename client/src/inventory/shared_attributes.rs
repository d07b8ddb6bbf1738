//! The names and encodings of attributes that both this crate and the API servers use.
//!
//! The typed table in `rowlock-facts` depends on this crate, so it takes these names from here. Its tests compare its
//! encodings with these functions. All of it is a stored format, and never changes.

use std::str::FromStr;

use rowlock_proto::{EventId, SeatMapHash};

use super::attributes::{AttributePatch, Attributes, Holder};
use crate::model::error::Error;

/// The text of a flag that is set.
pub const TRUE: &str = "true";

pub const ANNOUNCED_MAP: &str = "announced-map";
/// Begins the id of every season, which is also the name of an attribute of each of its dates.
pub const SEASON_ID_PREFIX: &str = "ssn-";

/// The kind of the name that holds a season's attributes.
pub const SEASON_KIND: &str = "season";
pub const RENEWAL_DATE: &str = "renewal-date";
pub const RENEW_UNTIL: &str = "renew-until";

pub fn season_holder(season: &str) -> Holder {
    Holder::name(SEASON_KIND, season)
}

pub fn set_flag(name: &str) -> AttributePatch {
    AttributePatch::default().set(name, TRUE)
}

/// Records the map whose labels ticket holders know, unless the event has one recorded.
pub fn set_first_announced_map(map: SeatMapHash) -> AttributePatch {
    AttributePatch::default().only_if(ANNOUNCED_MAP, None).set(ANNOUNCED_MAP, map)
}

/// Returns the ids of the seasons that have this event as a date.
pub fn season_ids(event: &Attributes) -> Vec<&str> {
    event.iter().map(|(name, _)| name).filter(|name| name.starts_with(SEASON_ID_PREFIX)).collect()
}

/// Returns the date that holds a season's renewals, and their latest deadline.
pub fn renewals(season: &Attributes) -> Result<Option<(EventId, u64)>, Error> {
    Ok(season_value(season, RENEWAL_DATE)?.zip(season_value(season, RENEW_UNTIL)?))
}

/// An unreadable value is an error. If it counted as absent, the seats of renewals would lose their protection.
fn season_value<T: FromStr>(season: &Attributes, name: &str) -> Result<Option<T>, Error> {
    let unreadable = || Error::unavailable(format!("the season attribute {name} is unreadable"));
    season.get(name).map(|text| text.parse().map_err(|_| unreadable())).transpose()
}
