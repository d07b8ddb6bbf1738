//! The programmes of the New York Philharmonic's performance history, as its archive publishes
//! them: a programme is played in one or more concerts, and each concert is an event of ours.
//!
//! This module converts the archive's data and decides nothing about seats or prices.

mod file;
pub mod place;
pub mod text;

use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp};
use rowlock_client::plan::season;

use super::Refused;

/// Bytes of one catalogue file.
pub const FILE_BYTES_MAX: u64 = 256 << 20;

/// Start time of concerts for which the archive has none.
const TIME_UNKNOWN: Time = Time::constant(19, 30, 0, 0);

/// One concert, in our terms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Concert {
    /// The archive's programme id and the concert's number in it: what our id is made from.
    pub programme: String,
    pub number: usize,
    /// Its place in the file, for messages.
    pub place: String,
    pub name: String,
    pub description: String,
    pub venue: String,
    pub city: String,
    pub country: String,
    pub begins: Timestamp,
    /// Local date on which it begins.
    pub day: Date,
    /// Time zone of the place; empty if it has no name.
    pub time_zone: String,
    /// True if the archive has no time for the concert.
    pub time_unknown: bool,
    /// The event of a season's table that this concert stands for. It has its own id and prices.
    pub listed: Option<season::Event>,
}

impl From<season::Event> for Concert {
    fn from(event: season::Event) -> Self {
        Self {
            programme: String::new(),
            number: 0,
            place: format!("line {}", event.line),
            name: event.name.clone(),
            description: String::new(),
            venue: event.hall.clone(),
            city: String::new(),
            country: String::new(),
            begins: event.begins,
            day: event.day,
            time_zone: event.zone.iana_name().unwrap_or_default().to_owned(),
            time_unknown: false,
            listed: Some(event),
        }
    }
}

/// Settings for moving and selecting dates.
#[derive(Clone, Debug, Default)]
pub struct Calendar {
    /// Years that are added to every date; 29 February becomes the 28th where there is none.
    pub shift_years: i32,
    /// Whole weeks added after that: weekdays stay.
    pub shift_weeks: i32,
    /// For places whose zone is not known.
    pub fallback_zone: Option<TimeZone>,
}

/// Returns every concert of a file in order, or the reason why it can't be imported.
pub fn concerts(json: &str, calendar: &Calendar) -> Result<Vec<Result<Concert, Refused>>, String> {
    let file: file::Catalogue = serde_json::from_str(json.trim_start_matches('\u{feff}'))
        .map_err(|error| format!("not a catalogue of programmes: {error}"))?;
    let mut concerts = Vec::new();
    for programme in &file.programs {
        for (number, concert) in programme.concerts.iter().enumerate() {
            concerts.push(read(programme, number, concert, calendar).map_err(|reason| Refused {
                what: format!("concert {number} of programme {}", programme.id),
                reason,
            }));
        }
    }
    Ok(concerts)
}

fn read(
    programme: &file::Programme,
    number: usize,
    concert: &file::Concert,
    calendar: &Calendar,
) -> Result<Concert, String> {
    let place = place::find(&concert.location);
    let zone = match place.zone {
        Some(zone) => rowlock_client::zones::find(zone).map_err(|error| error.to_string())?,
        None => calendar.fallback_zone.clone().ok_or_else(|| {
            format!("no time zone is known for '{}': set one with --time-zone", concert.location)
        })?,
    };
    // The archive writes a day as midnight in New York, converted to UTC, so only the date counts.
    let day = concert.date.get(..10).unwrap_or(&concert.date);
    let day: Date = day.parse().map_err(|_| format!("'{}' is not a date", concert.date))?;
    let shift = Span::new()
        .try_years(calendar.shift_years)
        .and_then(|span| span.try_weeks(calendar.shift_weeks))
        .map_err(|error| error.to_string())?;
    let day = day.checked_add(shift).map_err(|error| error.to_string())?;
    let time = match concert.time.as_str() {
        "" | "None" => None,
        time => {
            Some(Time::strptime("%I:%M%p", time).map_err(|_| format!("'{time}' is not a time"))?)
        }
    };
    let begins = day.to_datetime(time.unwrap_or(TIME_UNKNOWN));
    let begins = zone.to_timestamp(begins).map_err(|error| error.to_string())?;
    let venue = match concert.venue.trim() {
        "" | "None" => format!("A place in {}", place.city),
        venue => text::one_line(venue),
    };
    Ok(Concert {
        programme: programme.id.clone(),
        number,
        place: format!("concert {number} of programme {}", programme.id),
        name: text::name(programme, concert),
        description: text::description(programme, concert),
        venue,
        city: place.city,
        country: place.country,
        begins,
        day,
        time_zone: zone.iana_name().unwrap_or_default().to_owned(),
        time_unknown: time.is_none(),
        listed: None,
    })
}
