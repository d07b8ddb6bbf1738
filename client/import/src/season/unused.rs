//! Refuses a line that an unused column contradicts, such as a price in another currency or a cancelled game.

use jiff::tz::TimeZone;

use super::events::Event;
use super::lines::{Reading, Refusal};
use crate::cell::shown;
use crate::table::{Line, is_among, plain};
use crate::{dates, money};

#[derive(Clone, Copy, Debug)]
enum Topic {
    Currency,
    HalfOfDay,
    Zone,
    Status,
    Side,
}

const HEADERS: [(&str, Topic); 5] = [
    ("currency|währung|waehrung|devise|moneda|valuta", Topic::Currency),
    ("ampm", Topic::HalfOfDay),
    ("timezone|tz|zeitzone", Topic::Zone),
    ("status|state|eventstatus|gamestatus|matchstatus", Topic::Status),
    ("ha|homeaway|homeoraway|heimauswärts", Topic::Side),
];
const CALLED_OFF: &str =
    "cancelled|canceled|postponed|calledoff|abgesagt|entfällt|annulé|cancelado|annullato";
const AWAY: &str = "a|away|auswärts";

/// The columns without a meaning that can contradict their line.
#[derive(Debug)]
pub(super) struct Unused(Vec<(usize, Topic)>);

impl Unused {
    pub(super) fn find(reading: &Reading<'_>) -> Self {
        let topic = |&column: &usize| {
            let header = plain(reading.header(column));
            HEADERS.iter().find(|(words, _)| is_among(words, &header)).map(|it| (column, it.1))
        };
        Self(reading.columns.unknown.iter().filter_map(topic).collect())
    }

    pub(super) fn check(
        &self,
        reading: &Reading<'_>,
        line: &Line,
        event: &Event,
        currency: &str,
    ) -> Result<(), Refusal> {
        for &(column, topic) in &self.0 {
            let cell = line.cell(column);
            let word = plain(&cell);
            let fault = match topic {
                Topic::Currency if !cell.is_empty() && !money::is_sign_of(&cell, currency) => {
                    format!("is not the import's currency, {currency}; correct one of them")
                }
                Topic::HalfOfDay if word == if event.time.hour() < 12 { "pm" } else { "am" } => {
                    "is not read in a column of its own; write it behind the time".to_owned()
                }
                Topic::Zone if is_another_clock(&cell, event) => {
                    "is not the venue's time zone; write the local time".to_owned()
                }
                Topic::Status if is_among(CALLED_OFF, &word) => {
                    "says that the event does not take place then; remove the line".to_owned()
                }
                Topic::Side if is_among(AWAY, &word) => {
                    "marks an away game; remove the line".to_owned()
                }
                _ => continue,
            };
            let header = shown(reading.header(column));
            let reason = format!("'{}' {fault}, or use the columns ignore={header}", shown(&cell));
            return Err(reading.refuse(line, column, reason));
        }
        Ok(())
    }
}

/// Abbreviations such as `EST` are not compared, because people use them in summer too.
fn is_another_clock(name: &str, event: &Event) -> bool {
    let zone = match name {
        "UTC" | "GMT" | "Z" => Some(TimeZone::UTC),
        name if name.contains('/') => TimeZone::get(name).ok(),
        _ => None,
    };
    zone.is_some_and(|zone| dates::to_instant(event.day, event.time, &zone) != Ok(event.begins))
}
