//! Finds the seat or standing area that a line of an order list names.

use std::collections::BTreeMap;

use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;

use super::{Fault, ORDER_TICKETS_MAX, Place};
use crate::cell::{clean, corruption_reason, is_digits, strip_zero_fraction};
use crate::table::{list, shown};

/// The places of a map by their labels. Capital and small letters count only where they tell two places apart.
pub(super) struct Places<'a> {
    map: &'a SeatMap,
    /// Seats by the keys of row, seat and section, each with its exact labels.
    seats: BTreeMap<[String; 3], Vec<([&'a str; 3], Place)>>,
    /// Seats by their index, each with its own label.
    by_index: BTreeMap<u32, (&'a str, Place)>,
    /// The keys of each section's rows.
    rows: BTreeMap<String, Vec<String>>,
    areas: BTreeMap<String, Vec<(&'a str, Place)>>,
}

fn key(label: &str) -> String {
    let label = clean(label);
    let label = strip_zero_fraction(&label).unwrap_or(&label);
    // Exports pad numbers with zeros, and spreadsheets remove them.
    match label.parse::<u64>() {
        Ok(number) if is_digits(label) => number.to_string(),
        _ => label.to_lowercase(),
    }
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
        let mut places = Self {
            map,
            seats: BTreeMap::new(),
            by_index: BTreeMap::new(),
            rows: BTreeMap::new(),
            areas: BTreeMap::new(),
        };
        for (index, section, row, seat) in map.seats() {
            let labels = [row.label.as_str(), seat.label.as_str(), section.name.as_str()];
            let place = Place { standing: false, index, category: seat.category };
            places.seats.entry(labels.map(key)).or_default().push((labels, place));
            places.by_index.insert(index, (seat.label.as_str(), place));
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

        // A label that a spreadsheet has corrupted is the likelier cause than a wrong seat.
        let corrupted = [("row", row), ("seat", seat)].into_iter().find_map(|(field, label)| {
            let reason = corruption_reason(label)?;
            Some(unknown(field, format!("the {field} '{}' {reason}", shown(label))))
        });
        let not_found = |field, reason| corrupted.unwrap_or_else(|| unknown(field, reason));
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
                    Err(not_found("seat", format!("the hall has no row '{row}', seat '{seat}'")))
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
                not_found("row", format!("section '{section}' has no row '{row}'"))
            }
            Some(_) => {
                not_found("seat", format!("section '{section}', row '{row}' has no seat '{seat}'"))
            }
        })
    }

    /// Finds a seat that is written as `Stalls-A-001`, or as `A 1` with or without a `section`.
    pub(super) fn seat_in_one_cell(&self, section: &str, cell: &str) -> Option<Place> {
        const SEPARATORS: [char; 7] = ['-', '/', '_', ':', ',', '|', ' '];
        let (rest, seat) = cell.rsplit_once(SEPARATORS)?;
        let rest = rest.trim_end_matches(SEPARATORS);
        let (named, row) = rest.rsplit_once(SEPARATORS).unwrap_or(("", rest));
        match (section, named.trim_end_matches(SEPARATORS)) {
            (section, "") | ("", section) => self.seat(section, row, seat).ok(),
            _ => None,
        }
    }

    /// Finds the seats from `first` to `last` of one row. They must be neighbours, with no other number between them.
    pub(super) fn block(
        &self,
        section: &str,
        row: &str,
        first: &str,
        last: &str,
    ) -> Result<Vec<Place>, Fault> {
        let (from, to) = (self.seat(section, row, first)?, self.seat(section, row, last)?);
        if from == to {
            return Ok(vec![from]);
        }

        let between = self.by_index.range(from.index.min(to.index)..=from.index.max(to.index));
        let seats: Vec<_> = between.take(ORDER_TICKETS_MAX + 1).map(|(_, seat)| *seat).collect();
        let number = |label: &str| key(label).parse::<u64>().ok();
        let is_block = number(first).zip(number(last)).is_some_and(|(low, high)| {
            seats.iter().all(|seat| number(seat.0).is_some_and(|it| (low..=high).contains(&it)))
        });
        if is_block && seats.len() <= ORDER_TICKETS_MAX {
            return Ok(seats.into_iter().map(|(_, place)| place).collect());
        }
        let reason = format!(
            "'{}' to '{}' are not a block of up to {ORDER_TICKETS_MAX} neighbouring seats; write a line for each seat",
            shown(first),
            shown(last)
        );
        Err(Fault { field: "seat", code: ErrorCode::SeatUnknown, reason })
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
