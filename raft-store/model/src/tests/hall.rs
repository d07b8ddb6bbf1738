//! The seat map that both test events use.

use rowlock_proto::seat_map::{Area, Category, Row, Seat, SeatMap, Section, Shape, flag};

use super::{SeatInfo, SeatKind, SeatingPlan};

/// The hall: two sections, an aisle, a pillar, wheelchair places.
///
/// ```text
/// S  A   0 1 2 3 | 4 5
///    B   6 7 8 9           seat 9 is in another category
/// T  C   10 11 12 13 14    behind a pillar; then two wheelchair places and a companion
/// ```
///
/// Section, row, stretch, category, kind, wheelchair, x and y of each seat.
const HALL: [HallSeat; 15] = [
    (0, 0, 0, 0, SeatKind::Standard, false, 0, 0),
    (0, 0, 0, 0, SeatKind::Standard, false, 500, 0),
    (0, 0, 0, 0, SeatKind::Standard, false, 1_000, 0),
    (0, 0, 0, 0, SeatKind::Standard, false, 1_500, 0),
    (0, 0, 1, 0, SeatKind::Standard, false, 3_000, 0),
    (0, 0, 1, 0, SeatKind::Standard, false, 3_500, 0),
    (0, 1, 2, 0, SeatKind::Standard, false, 0, 900),
    (0, 1, 2, 0, SeatKind::Standard, false, 500, 900),
    (0, 1, 2, 0, SeatKind::Standard, false, 1_000, 900),
    (0, 1, 3, 1, SeatKind::Standard, false, 1_500, 900),
    (1, 2, 4, 1, SeatKind::RestrictedView, false, 0, 2_000),
    (1, 2, 4, 1, SeatKind::RestrictedView, false, 500, 2_000),
    (1, 2, 5, 1, SeatKind::Accessible, true, 1_000, 2_000),
    (1, 2, 5, 1, SeatKind::Accessible, true, 1_500, 2_000),
    (1, 2, 5, 1, SeatKind::Accessible, false, 2_000, 2_000),
];
type HallSeat = (u16, u32, u32, usize, SeatKind, bool, i32, i32);

pub(super) const FOCUS_MM: (i32, i32) = (1_000, -300);
pub(super) const LAWN: u32 = 4;
pub(super) const SEATS: u32 = 15;

pub(super) fn plan() -> SeatingPlan {
    let seat_info = HALL.map(|(section, row, stretch, _, kind, wheelchair, x_mm, y_mm)| SeatInfo {
        section,
        row,
        stretch,
        kind,
        wheelchair,
        x_mm,
        y_mm,
    });
    SeatingPlan {
        seats: HALL.map(|it| it.3).into(),
        seat_info: seat_info.into(),
        areas: vec![(1, LAWN)],
    }
}

pub(super) fn map() -> Vec<u8> {
    map_of(&plan())
}

pub(super) fn map_of(plan: &SeatingPlan) -> Vec<u8> {
    let seat = |&(info, category): &(SeatInfo, usize)| Seat {
        label: info.x_mm.to_string(),
        x_mm: info.x_mm,
        y_mm: info.y_mm,
        category: u8::try_from(category).unwrap(),
        flags: match (info.kind, info.wheelchair) {
            (SeatKind::Standard, _) => 0,
            (SeatKind::RestrictedView, _) => flag::RESTRICTED_VIEW,
            (SeatKind::Accessible, true) => flag::WHEELCHAIR,
            (SeatKind::Accessible, false) => flag::COMPANION,
        },
    };
    let row = |seats: &[(SeatInfo, usize)]| Row {
        label: ["A", "B", "C", "D"][seats[0].0.row as usize].to_owned(),
        shape: Shape::Line,
        seats: seats.iter().map(seat).collect(),
    };
    let section = |seats: &[(SeatInfo, usize)]| Section {
        name: ["S", "T", "S"][usize::from(seats[0].0.section)].to_owned(),
        rows: seats.chunk_by(|a, b| a.0.row == b.0.row).map(row).collect(),
    };
    let seats = Vec::from_iter(plan.seat_info.iter().copied().zip(plan.seats.iter().copied()));
    let sections = seats.chunk_by(|a, b| a.0.section == b.0.section).map(section).collect();
    let categories = ["even", "odd"].map(|name| Category { name: name.to_owned(), colour: 0 });
    SeatMap {
        width_mm: 1,
        height_mm: 1,
        focus_mm: Some(FOCUS_MM),
        categories: categories.into(),
        sections,
        areas: vec![Area {
            name: "Lawn".to_owned(),
            category: u8::try_from(plan.areas[0].0).unwrap(),
            capacity: plan.areas[0].1,
            x_mm: 0,
            y_mm: 0,
            width_mm: 1,
            height_mm: 1,
        }],
    }
    .encode()
    .unwrap()
}
