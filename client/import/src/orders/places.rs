//! Finds the seat or standing area that a line of an order list names.

use std::collections::BTreeMap;

use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;

use super::{Fault, Place};
use crate::cell::{clean, strip_zero_fraction};
use crate::table::{list, shown};

/// The places of a map by their labels. Capital and small letters count only where they tell two places apart.
pub(super) struct Places<'a> {
    map: &'a SeatMap,
    /// Seats by the keys of row, seat and section, each with its exact labels.
    seats: BTreeMap<[String; 3], Vec<([&'a str; 3], Place)>>,
    /// The keys of each section's rows.
    rows: BTreeMap<String, Vec<String>>,
    areas: BTreeMap<String, Vec<(&'a str, Place)>>,
}

fn key(label: &str) -> String {
    let label = clean(label);
    strip_zero_fraction(&label).unwrap_or(&label).to_lowercase()
}

fn some_of<'a>(names: impl Iterator<Item = &'a str>) -> String {
    Some(list(names)).filter(|it| !it.is_empty()).unwrap_or_else(|| "none".to_owned())
}

/// Returns the only candidate, or else the one whose label is exactly `label`.
fn pick<L: PartialEq>(candidates: &[(L, Place)], label: &L) -> Option<Place> {
    match candidates {
        [(_, only)] => Some(*only),
        _ => candidates.iter().find(|(exact, _)| exact == label).map(|(_, place)| *place),
    }
}

impl<'a> Places<'a> {
    pub(super) fn of(map: &'a SeatMap) -> Self {
        let mut places =
            Self { map, seats: BTreeMap::new(), rows: BTreeMap::new(), areas: BTreeMap::new() };
        for (index, section, row, seat) in map.seats() {
            let labels = [row.label.as_str(), seat.label.as_str(), section.name.as_str()];
            let place = Place { standing: false, index, category: seat.category };
            places.seats.entry(labels.map(key)).or_default().push((labels, place));
        }
        for section in &map.sections {
            let rows = places.rows.entry(key(&section.name)).or_default();
            rows.extend(section.rows.iter().map(|row| key(&row.label)));
        }
        places.rows.values_mut().for_each(|rows| rows.sort_unstable());
        for (index, area) in (0..).zip(&map.areas) {
            let place = Place { standing: true, index, category: area.category };
            places.areas.entry(key(&area.name)).or_default().push((&area.name, place));
        }
        places
    }

    /// Finds a seat. The section may be empty if only one section has this row and number.
    pub(super) fn seat(&self, section: &str, row: &str, seat: &str) -> Result<Place, Fault> {
        let unknown = |field, reason| Fault { field, code: ErrorCode::SeatUnknown, reason };
        let wanted = [row, seat, section].map(key);
        if let Some(found) = self.seats.get(&wanted).and_then(|it| pick(it, &[row, seat, section]))
        {
            return Ok(found);
        }
        if row.is_empty()
            && !self.areas.contains_key(&wanted[2])
            && self.rows.values().all(|it| it.first().is_none_or(|it| !it.is_empty()))
        {
            return Err(unknown(
                "row",
                "the row is missing; fill it in, or map its column with row=HEADER".to_owned(),
            ));
        }
        let (row, seat) = (shown(row), shown(seat));
        if section.is_empty() {
            let same =
                self.seats.range(wanted.clone()..).take_while(|(it, _)| it[..2] == wanted[..2]);
            let mut same = same.flat_map(|(_, seats)| seats);
            return match (same.next(), same.next()) {
                (Some((_, only)), None) => Ok(*only),
                (Some(_), Some(_)) => Err(unknown(
                    "section",
                    format!("several sections have row '{row}', seat '{seat}'; name the section"),
                )),
                (None, _) => {
                    Err(unknown("seat", format!("the hall has no row '{row}', seat '{seat}'")))
                }
            };
        }
        let section = shown(section);
        Err(match self.rows.get(&wanted[2]) {
            None if self.areas.contains_key(&wanted[2]) => {
                unknown("seat", format!("'{section}' is a standing area; leave the seat empty"))
            }
            None => {
                let known = some_of(self.map.sections.iter().map(|it| it.name.as_str()));
                unknown("section", format!("the hall has no section '{section}'; it has {known}"))
            }
            Some(rows) if rows.binary_search(&wanted[0]).is_err() => {
                unknown("row", format!("section '{section}' has no row '{row}'"))
            }
            Some(_) => {
                unknown("seat", format!("section '{section}', row '{row}' has no seat '{seat}'"))
            }
        })
    }

    /// Finds a standing area, whose name is in the column `field`. The name may be empty if the hall has nothing else.
    pub(super) fn area(&self, field: &'static str, name: &str) -> Result<Place, Fault> {
        let is_only = name.is_empty() && self.seats.is_empty() && self.map.areas.len() == 1;
        let candidates =
            if is_only { self.areas.values().next() } else { self.areas.get(&key(name)) };
        if let Some(found) = candidates.and_then(|it| pick(it, &name)) {
            return Ok(found);
        }
        let known = some_of(self.map.areas.iter().map(|it| it.name.as_str()));
        if name.is_empty() || self.rows.contains_key(&key(name)) {
            let reason = format!(
                "the line names no seat or standing area; fill one in, or map its column (standing areas: {known})"
            );
            return Err(Fault { field: "seat", code: ErrorCode::SeatUnknown, reason });
        }
        let reason = format!("the hall has no standing area '{}'; it has {known}", shown(name));
        Err(Fault { field, code: ErrorCode::AreaUnknown, reason })
    }
}
