//! Resolves the names of time zones, for every program.
//!
//! Owns: the choice of the rules. They are those that are compiled in, because a machine's own database may be old or
//! incomplete, and two servers would then print different times on one ticket. `clippy.toml` forbids the functions of
//! `jiff` that read the machine's.
//!
//! Must not: put another zone in the place of an unknown one.

use jiff::tz::{TimeZone, TimeZoneDatabase};

/// A name that the rules of this release don't have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown time zone {0:?}; use an IANA name such as Europe/Paris")]
pub struct UnknownZone(String);

/// Returns the rules, for listing the zones and for parsers that find a name within other text.
pub fn database() -> TimeZoneDatabase {
    TimeZoneDatabase::bundled()
}

/// Returns the zone with an IANA name, in any case of letters.
pub fn find(name: &str) -> Result<TimeZone, UnknownZone> {
    // `jiff` accepts `Etc/Unknown`, and treats it as UTC.
    let zone = database().get(name).ok().filter(|zone| !zone.is_unknown());
    zone.ok_or_else(|| UnknownZone(name.to_owned()))
}

/// Like [`find`], for the name that a venue or an event stores. That is empty for UTC.
pub fn of_venue(stored: &str) -> Result<TimeZone, UnknownZone> {
    find(if stored.is_empty() { "UTC" } else { stored })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_names_are_found_and_keep_their_spelling() {
        for name in ["US/Eastern", "Asia/Calcutta", "Europe/Kiev", "UTC"] {
            assert_eq!(find(&name.to_lowercase()).unwrap().iana_name(), Some(name));
        }
    }

    #[test]
    fn unknown_name_is_an_error_and_not_utc() {
        // Many machines have files with the last two names.
        for name in ["Atlantis/Centre", "Etc/Unknown", "localtime", "posixrules"] {
            assert_eq!(of_venue(name), Err(UnknownZone(name.to_owned())));
        }
        find("").unwrap_err();
        assert_eq!(of_venue(""), Ok(TimeZone::UTC));
    }
}
