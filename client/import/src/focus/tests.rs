use rowlock_proto::seat_map::{Row, Section, Shape};

use super::*;

/// A section whose first row is at `from_mm`, and each further one `step_mm` down the page.
fn section(name: &str, from_mm: i32, step_mm: i32, rows: i32) -> Section {
    let seat = |column: i32, y_mm: i32| Seat {
        label: column.to_string(),
        x_mm: column * 500,
        y_mm,
        category: 0,
        flags: 0,
    };
    let row = |index: i32| Row {
        label: (index + 1).to_string(),
        shape: Shape::Line,
        seats: (0..21).map(|column| seat(column, from_mm + index * step_mm)).collect(),
    };
    Section { name: name.to_owned(), rows: (0..rows).map(row).collect() }
}

fn hall(sections: Vec<Section>) -> SeatMap {
    SeatMap { sections, ..SeatMap::default() }
}

/// The row nearest to the focus.
fn best_row(map: &SeatMap) -> String {
    let (x, y) = map.focus_mm.expect("a focus");
    let nearest =
        map.seats().min_by_key(|(_, _, _, seat)| seat.x_mm.abs_diff(x) + seat.y_mm.abs_diff(y));
    nearest.map(|(_, section, row, _)| format!("{} {}", section.name, row.label)).expect("a seat")
}

#[track_caller]
fn sells_first(sections: Vec<Section>, expected: &str, said: &str) {
    let mut map = hall(sections);
    let note = set(&mut map).expect("a note");
    assert_eq!(best_row(&map), expected);
    assert!(note.contains(said), "{note}");
}

#[test]
fn the_middle_is_what_seats_surround_or_the_middle_row_of_a_hall() {
    let stands = vec![section("North", 0, -900, 14), section("South", 15_000, 900, 14)];
    sells_first(stands, "North 1", "the middle, which the seats surround");
    sells_first(vec![section("Hall", 0, 900, 15)], "Hall 8", "the middle row of 'Hall'");
    let theatre = vec![
        section("Stalls", 0, 900, 20),
        section("Circle", 20_000, 900, 8),
        section("Balcony", 29_000, 900, 6),
    ];
    sells_first(theatre, "Stalls 10", "the middle row of 'Stalls'");
    let levels = ["Stalls", "Circle", "Balcony"].map(|name| (name, 10));
    let level = |(index, (name, rows)): (i32, (&str, i32))| section(name, index * 9_000, 900, rows);
    let equal = (0..).zip(levels).map(level).collect();
    sells_first(equal, "Stalls 5", "the middle row of 'Stalls'");
    assert_eq!(set(&mut hall(Vec::new())), None);
}

#[test]
fn a_gap_between_two_levels_is_no_stage() {
    let levels = || vec![section("Stalls", 0, 900, 10), section("Balcony", 20_000, 900, 5)];
    sells_first(levels(), "Stalls 5", "the middle row of 'Stalls'");
    sells_first(vec![section("Studio", 0, 900, 3)], "Studio 2", "the middle row of 'Studio'");
    // The same hall with its stage on the left.
    let mut turned = hall(levels());
    let seats = turned.sections.iter_mut().flat_map(|it| &mut it.rows).flat_map(|it| &mut it.seats);
    seats.for_each(|seat| std::mem::swap(&mut seat.x_mm, &mut seat.y_mm));
    set(&mut turned);
    assert_eq!(best_row(&turned), "Stalls 5");
    // A stand whose last row is drawn first.
    let mut stands = vec![section("North", 0, -900, 14), section("South", 15_000, 900, 14)];
    stands[1].rows.reverse();
    sells_first(stands, "North 1", "the middle, which the seats surround");
}

#[test]
fn rows_are_counted_in_every_script() {
    for labels in ["ABCDEFGHIJ", "АБВГДЕЖЗИК", "אבגדהוזחטי", "١٢٣٤٥٦٧٨٩", "１２３４５６７８９"]
    {
        let count = i32::try_from(labels.chars().count()).unwrap();
        let mut stands = vec![section("N", 0, -900, count), section("S", 15_000, 900, count)];
        for stand in &mut stands {
            for (row, label) in stand.rows.iter_mut().zip(labels.chars()) {
                row.label = label.to_string();
            }
            // As in a drawing that begins with the last row.
            stand.rows.reverse();
        }
        let first = format!("N {}", labels.chars().next().unwrap());
        sells_first(stands, &first, "the middle, which the seats surround");
    }
}

#[test]
fn rows_before_a_screen_are_best_two_thirds_back() {
    let above = [(5_000, -2_000), (5_000, 100), (-500, -2_000)].map(|screen| (screen, "Hall 10"));
    for (screen, expected) in above.into_iter().chain([((5_000, 20_000), "Hall 6")]) {
        let mut map = hall(vec![section("Hall", 0, 900, 15)]);
        map.focus_mm = before_screen(&map, screen);
        assert_eq!((best_row(&map).as_str(), map.focus_mm.unwrap().0), (expected, 5_000));
    }
}
