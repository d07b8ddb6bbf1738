//! The rules of all time zones as JSON, for the desk and the door.
//!
//! A browser has a database of its own, which may be years old. A time that it converted would then differ from the
//! one on the ticket, so the pages use this table instead.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rowlock_client::zones;
use serde_json::json;

/// The table ends with the year 2099. Pages take later offsets from an earlier year with the same calendar.
const END_SECOND: i64 = 4_102_444_800;

/// Returns a zone's offsets from 1970 on, each after the time since the change before it. Both are in seconds. These
/// pairs repeat from year to year, so they compress well.
fn changes(zone: &TimeZone) -> Vec<(i64, i32)> {
    let mut changes = vec![(0, zone.to_offset(Timestamp::UNIX_EPOCH).seconds())];
    let mut previous_second = 0;
    for change in zone.following(Timestamp::UNIX_EPOCH) {
        let second = change.timestamp().as_second();
        if second >= END_SECOND {
            break;
        }
        changes.push((second - previous_second, change.offset().seconds()));
        previous_second = second;
    }
    changes
}

/// Returns `[[names, changes], …]`, with one entry for all zones that have the same rules.
pub fn json() -> String {
    let mut names_by_changes = BTreeMap::<_, Vec<String>>::new();
    for name in zones::database().available() {
        if let Ok(zone) = zones::find(name.as_str()) {
            names_by_changes.entry(changes(&zone)).or_default().push(name.as_str().to_owned());
        }
    }
    json!(Vec::from_iter(names_by_changes.iter().map(|(changes, names)| (names, changes))))
        .to_string()
}
