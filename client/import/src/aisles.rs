//! Splits rows whose aisles the inventory would miss.
//!
//! The inventory measures a gap against the median gap of its row, so it finds none in a row that is mostly gaps, such
//! as the seats 1, 2 and 12. Such a row becomes several rows with one label. All other rows stay whole.

use rowlock_proto::seat_map::{Row, Seat, SeatMap, Shape};

use crate::best::{self, AISLE_FOURTHS};
use crate::layout::SEAT_PITCH_MM;

/// Fewer seats in a row don't show how far apart neighbours are.
pub(crate) const TELLING_SEATS_MIN: usize = 4;
/// Some seats are wider than others, but never this many times.
const WIDER_TIMES_MAX: u64 = 3;

/// Returns `row` whole or in pieces. `apart` says for each seat but the first whether a gap precedes it.
pub(crate) fn split(row: Row, apart: &[bool]) -> Vec<Row> {
    let is_missed = {
        let is_found = best::aisles(&row);
        row.seats.windows(2).zip(apart).any(|(two, &apart)| apart && !is_found(&two[0], &two[1]))
    };
    if !is_missed || row.shape != Shape::Line {
        return vec![row];
    }

    let mut pieces: Vec<Row> = Vec::new();
    for (seat, &follows_gap) in row.seats.into_iter().zip([true].iter().chain(apart)) {
        match pieces.last_mut().filter(|_| !follows_gap) {
            Some(piece) => piece.seats.push(seat),
            None => {
                pieces.push(Row { label: row.label.clone(), shape: row.shape, seats: vec![seat] });
            }
        }
    }
    pieces
}

/// Splits the rows of a map that has only positions to go by. Their seats must be in order.
///
/// The distance between neighbours comes from the row, its section or the hall: the first that shows a credible one.
pub(crate) fn split_by_positions(map: &mut SeatMap) {
    let credible = |own: Option<u64>, around: u64| {
        own.filter(|&own| own < around * WIDER_TIMES_MAX).unwrap_or(around)
    };
    let is_telling = |row: &&Row| row.seats.len() >= TELLING_SEATS_MIN;
    let telling_rows = map.sections.iter().flat_map(|section| &section.rows).filter(is_telling);
    let of_hall = usual_gap(telling_rows).unwrap_or_else(|| SEAT_PITCH_MM.unsigned_abs().into());

    for section in &mut map.sections {
        let of_section = credible(usual_gap(section.rows.iter()), of_hall);
        for row in std::mem::take(&mut section.rows) {
            // Two seats that are drawn too close must not part all the others.
            let shortest = gaps(&row.seats).min().filter(|_| is_telling(&&row));
            let pitch = credible(shortest, of_section).max(of_section);
            let apart = Vec::from_iter(gaps(&row.seats).map(|gap| gap * 4 > pitch * AISLE_FOURTHS));
            section.rows.extend(split(row, &apart));
        }
    }
}

fn gaps(seats: &[Seat]) -> impl Iterator<Item = u64> {
    seats.windows(2).map(|two| best::distance_mm(&two[0], (two[1].x_mm, two[1].y_mm)))
}

/// Returns the lower quartile of the gaps, which lies between neighbours even if most gaps are aisles.
fn usual_gap<'a>(rows: impl Iterator<Item = &'a Row>) -> Option<u64> {
    let lines = rows.filter(|row| row.shape == Shape::Line);
    let mut all = Vec::from_iter(lines.flat_map(|row| gaps(&row.seats)).filter(|&gap| gap > 0));
    all.sort_unstable();
    all.get(all.len().saturating_sub(1) / 4).copied()
}
