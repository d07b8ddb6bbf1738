//! Previews the rows that are sold first as "best available", so that organisers can check a plan before selling.
//!
//! The ranking matches the inventory's. Rows are split into segments at aisles, and the segment nearest to the focus
//! comes first. Single seats rank after longer segments, and seats with a restricted view rank last. Wheelchair places
//! are omitted, because they are sold only on request.

use std::cmp::Reverse;

use rowlock_proto::seat_map::{Row, Seat, SeatMap, Shape, flag};

/// A gap is an aisle if it is wider than this many quarters of the row's median gap between seats.
pub(super) const AISLE_FOURTHS: u64 = 7;

/// A segment of adjacent seats in one row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BestRow {
    pub section: String,
    pub row: String,
    pub first_seat: String,
    pub last_seat: String,
}

/// Returns at most `most` of the map's best row segments, best first.
pub fn best_rows(map: &SeatMap, most: usize) -> Vec<BestRow> {
    let focus = map.focus_mm.unwrap_or_else(|| front_edge_middle(map));
    let mut found = Vec::new();
    for section in &map.sections {
        for row in &section.rows {
            for piece in row_segments(row) {
                let sum: u64 = piece.iter().map(|seat| distance_mm(seat, focus)).sum();
                let Some(mean) = sum.checked_div(piece.len() as u64) else { continue };
                if has_no_accessible_seats(piece) {
                    // Single seats rank after longer segments, because few buyers want one.
                    let rank = (is_restricted(piece), piece.len() == 1, mean);
                    found.push((rank, section, row, piece));
                }
            }
        }
    }
    found.sort_by_key(|(rank, ..)| *rank);
    let label = |seat: Option<&Seat>| seat.map(|seat| seat.label.clone()).unwrap_or_default();
    let best = found.into_iter().take(most).map(|(_, section, row, piece)| BestRow {
        section: section.name.clone(),
        row: row.label.clone(),
        first_seat: label(piece.first()),
        last_seat: label(piece.last()),
    });
    best.collect()
}

/// Describes the map's longest row seat by seat, as `Stalls, row A: 1 2 3 | 4 5`. A bar marks an aisle.
pub fn longest_row(map: &SeatMap) -> Option<String> {
    let rows = map.sections.iter().flat_map(|section| {
        section.rows.chunk_by(|a, b| a.label == b.label).map(move |pieces| (&section.name, pieces))
    });
    let seats = |pieces: &[Row]| pieces.iter().map(|piece| piece.seats.len()).sum::<usize>();
    let (section, pieces) = rows.min_by_key(|(_, pieces)| Reverse(seats(pieces)))?;

    let blocks = pieces.iter().flat_map(|piece| {
        let is_aisle = aisles(piece);
        piece.seats.chunk_by(move |a, b| !is_aisle(a, b))
    });
    let labels =
        |block: &[Seat]| Vec::from_iter(block.iter().map(|it| it.label.as_str())).join(" ");
    Some(format!(
        "{section}, row {}: {}",
        pieces.first()?.label,
        Vec::from_iter(blocks.map(labels)).join(" | ")
    ))
}

/// Returns true if the segment has no wheelchair or companion seats.
fn has_no_accessible_seats(piece: &[Seat]) -> bool {
    piece.iter().all(|seat| seat_kind(seat) != Kind::Accessible)
}

fn is_restricted(piece: &[Seat]) -> bool {
    piece.iter().any(|seat| seat_kind(seat) == Kind::Restricted)
}

#[derive(PartialEq, Eq)]
enum Kind {
    Plain,
    Restricted,
    Accessible,
}

fn seat_kind(seat: &Seat) -> Kind {
    if seat.flags & (flag::WHEELCHAIR | flag::COMPANION) != 0 {
        Kind::Accessible
    } else if seat.flags & flag::RESTRICTED_VIEW != 0 {
        Kind::Restricted
    } else {
        Kind::Plain
    }
}

/// Returns a test for an aisle between two seats that follow each other in the row.
pub(super) fn aisles(row: &Row) -> impl Fn(&Seat, &Seat) -> bool {
    let gap = |a: &Seat, b: &Seat| distance_mm(a, (b.x_mm, b.y_mm));
    let mut gaps: Vec<u64> = row.seats.windows(2).map(|pair| gap(&pair[0], &pair[1])).collect();
    gaps.sort_unstable();
    let usual = gaps.get(gaps.len() / 2).copied().unwrap_or(0);
    move |a, b| row.shape == Shape::Line && gap(a, b) * 4 > usual * AISLE_FOURTHS
}

fn row_segments(row: &Row) -> impl Iterator<Item = &[Seat]> {
    let is_aisle = aisles(row);
    row.seats.chunk_by(move |a, b| {
        a.category == b.category && seat_kind(a) == seat_kind(b) && !is_aisle(a, b)
    })
}

pub(super) fn distance_mm(seat: &Seat, (x, y): (i32, i32)) -> u64 {
    let square = |a: i32, b: i32| u64::from(a.abs_diff(b)).pow(2);
    square(seat.x_mm, x).saturating_add(square(seat.y_mm, y)).isqrt()
}

/// Returns the middle of the map's front edge, which is the default for a map without a focus.
fn front_edge_middle(map: &SeatMap) -> (i32, i32) {
    let xs = || map.seats().map(|(.., seat)| seat.x_mm);
    let (left, right) = (xs().min().unwrap_or(0), xs().max().unwrap_or(0));
    (left.midpoint(right), map.seats().map(|(.., seat)| seat.y_mm).min().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::csv::{ColumnMapping, parse};

    #[test]
    fn rows_are_ranked_as_they_are_sold() {
        let list = "section,row,seat,kind\n\
                    A,1,1,seat\nA,1,2,seat\nA,1,3,aisle\nA,1,4,seat\nA,1,5,seat\n\
                    A,2,1,seat\nA,2,2,restricted view\nA,2,3,wheelchair\n\
                    A,3,1,seat\nA,3,2,seat\n";
        let mut map = parse(list.as_bytes(), &ColumnMapping::default()).expect("a good list");
        map.focus_mm = None;
        let best = best_rows(&map, 10);
        let best: Vec<_> = best
            .iter()
            .map(|it| format!("{} {}-{}", it.row, it.first_seat, it.last_seat))
            .collect();
        // A single seat comes late, and the one behind a pillar last, however near they are.
        assert_eq!(best, ["1 1-2", "1 4-5", "3 1-2", "2 1-1", "2 2-2"]);
        assert_eq!(best_rows(&map, 1).len(), 1);
    }
}
