//! The expected orders are those of the halls that the lists describe.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rowlock_proto::seat_map::{Row, SeatMap};

use crate::change::{PlanChange, Renames};
use crate::csv::{ColumnMapping, parse_text, parse_verbatim};
use crate::pretix;

/// Returns the labels of each run of neighbours in a row.
fn blocks(row: &Row) -> Vec<Vec<&str>> {
    let is_aisle = crate::best::aisles(row);
    let blocks = row.seats.chunk_by(|a, b| !is_aisle(a, b));
    blocks.map(|block| block.iter().map(|seat| seat.label.as_str()).collect()).collect()
}

/// Returns the seats of a row as `1 2 | 3 4`, or the refusal. `*` in `seats` is the line of an aisle, and `*3` that of
/// a pillar with the number 3.
fn seats_of(seats: &str) -> Result<String, String> {
    let line = |seat: &str| match seat.strip_prefix('*') {
        Some(number) => format!("Stalls,A,{number},aisle\n"),
        None => format!("Stalls,A,{seat},seat\n"),
    };
    let lines = String::from_iter(seats.split(' ').map(line));
    let map = read(&format!("section,row,seat,kind\n{lines}"))?;
    Ok(row_a(&map))
}

/// Returns the seats of the first section's row A as `1 2 | 3 4`.
fn row_a(map: &SeatMap) -> String {
    let pieces = map.sections[0].rows.iter().filter(|row| row.label == "A");
    Vec::from_iter(pieces.flat_map(blocks).map(|it| it.join(" "))).join(" | ")
}

fn rows_of(rows: &str) -> Result<String, String> {
    let lines = String::from_iter(rows.split(' ').map(|row| format!("Stalls,{row},1,4\n")));
    let map = read(&format!("section,row,seat,last-seat\n{lines}"))?;
    Ok(Vec::from_iter(map.sections[0].rows.iter().map(|row| row.label.as_str())).join(" "))
}

fn read(text: &str) -> Result<SeatMap, String> {
    let parsed = parse_text(text, &ColumnMapping::default());
    parsed.map(|(plan, _)| plan.map).map_err(|errors| errors.to_string())
}

#[test]
fn seats_in_a_known_numbering_keep_their_order() {
    for seats in [
        "1 2 3 4",
        "4 3 2 1",
        "11 12 14 15",
        "2 4 6 8",
        "7 5 3 1 2 4 6 8",
        "1 3 5 6 4 2",
        "1 2 2a 3",
        "1 2 W1 W2 3 4",
        "L3 L2 L1 R1 R2 R3",
        "left middle right",
        "25 23 21 * 7 5 3 1 2 4 6 8 * 22 24 26",
    ] {
        assert_eq!(seats_of(seats), Ok(seats.replace('*', "|")));
    }
}

#[test]
fn seats_that_were_sorted_by_something_else_get_their_true_neighbours() {
    for (listed, expected) in [
        ("1 10 11 2 3 4 5 6 7 8 9", "1 2 3 4 5 6 7 8 9 10 11"),
        ("10 8 9", "8 9 10"),
        ("3 4 5 1 2 6 7", "1 2 3 4 5 6 7"),
        ("A10 A11 A7 A8 A9", "A7 A8 A9 A10 A11"),
        ("10 12 2 4 6 8", "2 4 6 8 10 12"),
        ("c a d b", "a b c d"),
        ("1 2 4 5 *3", "1 2 | 4 5"),
        ("*9 10 11 7 8", "7 8 | 10 11"),
        // The seats in between belong to another section.
        ("1 2 3 11 12 13", "1 2 3 | 11 12 13"),
        ("5 3 1 101 102 103 2 4 6", "5 3 1 | 101 102 103 | 2 4 6"),
    ] {
        assert_eq!(seats_of(listed).as_deref(), Ok(expected), "{listed}");
    }
}

/// Rows in which half of the gaps or more are aisles.
const SPARSE_ROWS: [&str; 6] =
    ["1 | 12", "1 2 | 12", "1 | 11 12", "1 | 6 | 12", "1 2 | 11 12 | 21", "1 2 3 | 20 | 40 | 60"];

fn numbers(row: &str) -> impl Iterator<Item = u32> {
    row.split(' ').filter_map(|it| it.parse().ok())
}

/// Returns a list in which each seat's number is its place in the row.
fn list_with(columns: &str, seats: &[(&str, &str, &str)]) -> String {
    let lines = seats.iter().flat_map(|&(section, row, seats)| {
        numbers(seats).map(move |seat| match columns {
            "x,y" => {
                format!("{section},{row},{seat},{},{}\n", seat * 550, u32::from(row != "A") * 900)
            }
            "grid-column" => format!("{section},{row},{seat},{seat}\n"),
            _ => format!("{section},{row},{seat},seat\n"),
        })
    });
    format!("section,row,seat,{columns}\n{}", String::from_iter(lines))
}

#[test]
fn distant_seats_of_a_sparse_row_are_no_neighbours() {
    for columns in ["kind", "grid-column", "x,y"] {
        for row in SPARSE_ROWS {
            let (side, centre) = (("Side", "A", row), ("Centre", "B", "2 3 4 5 6 7 8 9 10 11"));
            for seats in [&[side][..], &[side, centre]] {
                let map = read(&list_with(columns, seats)).unwrap();
                assert_eq!(row_a(&map), row, "{columns}");
            }
            let map = read(&list_with(columns, &[side])).unwrap();
            assert_eq!(crate::longest_row(&map), Some(format!("Side, row A: {row}")));
        }
    }
    for seats in ["1 * 2", "1 2 * 3", "1 * 2 3 * 4", "1 * 2 * 3 * 4", "1 3", "10 20 30 40"] {
        assert_eq!(seats_of(seats), Ok(seats.replace('*', "|")));
    }
}

#[test]
fn wide_seats_and_staggered_grids_keep_their_neighbours() {
    for columns in ["grid-column", "x,y"] {
        let seats = [("Sofas", "A", "1 3 5 7"), ("Stalls", "B", "1 2 3 4 5 6 7 8")];
        assert_eq!(row_a(&read(&list_with(columns, &seats)).unwrap()), "1 3 5 7", "{columns}");

        // Beside close seats of its own section, the same distance is a gap.
        let seats = [("Stalls", "A", "1 3"), ("Stalls", "B", "1 2 3 4 5 6 7 8")];
        assert_eq!(row_a(&read(&list_with(columns, &seats)).unwrap()), "1 | 3", "{columns}");
    }
}

#[test]
fn sparse_row_keeps_its_aisles_in_pretix_plans_and_changes() {
    for row in SPARSE_ROWS {
        let map = read(&list_with("x,y", &[("Side", "A", row)])).unwrap();
        let mut whole = map.clone();
        let rows = &mut whole.sections[0].rows;
        let rest = Vec::from_iter(rows.drain(1..).flat_map(|piece| piece.seats));
        rows[0].seats.extend(rest);

        for current in [&map, &whole] {
            let plan = pretix::export("Hall", current).unwrap().plan;
            assert_eq!(row_a(&pretix::parse(&plan).unwrap()), row);
            assert_eq!(PlanChange::between(current, &map, &Renames::default()).unwrap().map, map);
        }
    }
}

#[test]
fn change_can_open_and_close_an_aisle_in_a_short_row() {
    let hall =
        |seats: &str| read(&format!("section,row,seat,last-seat,grid-column\n{seats}")).unwrap();
    let changed = |current: &str, edited: &str| {
        row_a(&PlanChange::between(&hall(current), &hall(edited), &Renames::default()).unwrap().map)
    };
    assert_eq!(changed("S,A,1,1,1\nS,A,2,2,9\n", "S,A,1,2,1\n"), "1 2");
    assert_eq!(changed("S,A,1,2,1\n", "S,A,3,6,1\nS,A,1,1,5\nS,A,2,2,9\n"), "1 | 2 | 3 4 5 6");
}

#[test]
fn seats_whose_order_is_lost_are_refused() {
    for (listed, cause) in [
        ("1 3 5 2 4 6", "which seats are neighbours"),
        ("5 3 1 2 4 6 9 7 8 10", "which seats are neighbours"),
        ("1 2 21 22 3 4", "which seats are neighbours"),
        ("1 10 2 3 W1", "which seats are neighbours"),
        ("1 10 * 2 3 4 5 6 7 8 9", "the place of this gap"),
        ("1 2 3 4 *", "the place of this gap"),
        ("* 1 2 3 4", "the place of this gap"),
    ] {
        let refusal = seats_of(listed).expect_err(listed);
        assert!(refusal.contains(cause) && refusal.contains("grid-column"), "{refusal}");
    }
    assert_eq!(seats_of("* 1 2 3 4 *").as_deref(), Ok("1 2 3 4"));
}

#[test]
fn rows_go_from_front_to_back_or_are_refused() {
    for (listed, expected) in [
        ("1 10 11 2 9", "1 2 9 10 11"),
        ("3 2 1", "1 2 3"),
        ("D E A B C", "A B C D E"),
        ("I II III IV IX V VI VII VIII", "I II III IV V VI VII VIII IX"),
        ("A AA AB B Z", "A B Z AA AB"),
        ("AA BB A B C", "AA BB A B C"),
        ("A B WC C", "A B WC C"),
    ] {
        assert_eq!(rows_of(listed).as_deref(), Ok(expected), "{listed}");
    }
    for listed in ["A AA B BB C", "X Y A B C"] {
        assert!(rows_of(listed).expect_err(listed).contains("which row is in front"));
    }
}

#[test]
fn row_that_runs_down_the_grid_follows_it() {
    let list = "section,row,seat,grid-row,grid-column\nBox,L,2,2,0\nBox,L,1,1,0\nBox,L,3,3,0\n";
    assert_eq!(blocks(&read(list).unwrap().sections[0].rows[0]), [["1", "2", "3"]]);
}

#[test]
fn box_of_two_by_two_seats_keeps_its_order() {
    let seats = "Box,1,1,0,0\nBox,1,2,600,0\nBox,1,3,0,550\nBox,1,4,600,550\n";
    let map = read(&format!("section,row,seat,x,y\n{seats}")).unwrap();
    assert_eq!(blocks(&map.sections[0].rows[0]), [["1", "2", "3", "4"]]);
}

#[test]
fn row_that_is_listed_twice_is_refused_for_that() {
    assert!(seats_of("1 2 3 1 2 3").unwrap_err().contains("stands 2 times"));
}

#[test]
fn sorting_is_told_in_notes() {
    let list =
        "section,row,seat,last-seat\n1,B,3,4\n1,B,1,2\n1,B,5,6\n1,A,1,6\n10,A,1,2\n2,A,1,2\n";
    let (plan, _) = parse_text(list, &ColumnMapping::default()).unwrap();
    let notes = plan.notes.join("\n");
    for part in ["row B of '1', with the seats '1', '2', '3'", "the rows 'A', 'B'", "sections were"]
    {
        assert!(notes.contains(part), "{part}: {notes}");
    }
    let sections = plan.map.sections.iter().map(|it| it.name.as_str());
    assert_eq!(Vec::from_iter(sections), ["1", "2", "10"]);
}

#[test]
fn verbatim_list_keeps_an_order_that_labels_cannot_correct() {
    let list = "section,row,seat\nS,B,1\nS,B,21\nS,B,4\nS,B,9\nS,A,10\nS,A,8\nS,A,9\n";
    let (plan, _) = parse_verbatim(list, &ColumnMapping::default()).unwrap();
    let rows = Vec::from_iter(plan.map.sections[0].rows.iter().flat_map(blocks));
    assert_eq!(rows, [vec!["1", "21", "4", "9"], vec!["8", "9", "10"]]);
}

#[test]
fn mapping_without_effect_is_refused() {
    let list = "section,row,seat,x,y,place\nA,1,1,0,0,1\n";
    let error = parse_text(list, &"grid-column=place".parse().unwrap()).unwrap_err().to_string();
    assert!(error.contains("no effect beside the positions"), "{error}");
    "category=a,category=b".parse::<ColumnMapping>().unwrap_err();
}

/// The columns that say where a seat is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Evidence {
    Labels,
    Grid,
    /// Rows on circles around the stage, which span this many degrees. 0 is a straight row.
    Positions {
        span: u32,
        turn: u32,
    },
}

#[derive(Clone, Debug)]
struct Hall {
    rows: u32,
    seats: u32,
    has_sides: bool,
    /// A row has an aisle after its third seat.
    has_aisle: bool,
    evidence: Evidence,
}

impl Hall {
    /// Returns the labels of a row from left to right.
    fn labels(&self) -> Vec<u32> {
        if !self.has_sides {
            return (1..=self.seats).collect();
        }
        // The odd side is the longer one.
        let odd = (0..self.seats / 2 + 2).rev().map(|at| 2 * at + 1);
        odd.chain((1..).map(|at| 2 * at)).take(self.seats as usize).collect()
    }

    fn position(&self, row: u32, column: u32, span: u32, turn: u32) -> (f64, f64) {
        let depth = 8_000.0 + 900.0 * f64::from(row);
        let share = f64::from(column) / f64::from(self.seats + 1) - 0.5;
        let (x, y) = match f64::from(span).to_radians() * share {
            _ if span == 0 => (share * 9_000.0, depth),
            angle => (depth * angle.sin(), depth * angle.cos()),
        };
        let (sin, cos) = f64::from(turn).to_radians().sin_cos();
        (x * cos - y * sin, x * sin + y * cos)
    }

    fn header(&self) -> &'static str {
        match self.evidence {
            Evidence::Labels => "section,row,seat,kind",
            Evidence::Grid => "section,row,seat,grid-row,grid-column",
            Evidence::Positions { .. } => "section,row,seat,x,y",
        }
    }

    /// Returns the list's lines in the hall's order.
    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for row in 1..=self.rows {
            for (at, seat) in (0..).zip(self.labels()) {
                let column = at + u32::from(self.has_aisle && at >= 3);
                let rest = match self.evidence {
                    Evidence::Labels => "seat".to_owned(),
                    Evidence::Grid => format!("{row},{column}"),
                    Evidence::Positions { span, turn } => {
                        let (x, y) = self.position(row, column, span, turn);
                        format!("{x:.0},{y:.0}")
                    }
                };
                lines.push(format!("Stalls,{row},{seat},{rest}"));
                if self.has_aisle && at == 2 && self.evidence == Evidence::Labels {
                    lines.push(format!("Stalls,{row},,aisle"));
                }
            }
        }
        lines
    }

    fn check(&self, map: &SeatMap) {
        let rows = &map.sections[0].rows;
        let labels = Vec::from_iter(rows.iter().map(|row| row.label.parse::<u32>().unwrap()));
        assert_eq!(labels, Vec::from_iter(1..=self.rows));

        let pair = |a: u32, b: u32| (a.min(b), a.max(b));
        let seats = self.labels();
        let beside = (1..seats.len()).filter(|&at| !self.has_aisle || at != 3);
        let expected = BTreeSet::from_iter(beside.map(|at| pair(seats[at - 1], seats[at])));
        for row in rows {
            let blocks = blocks(row);
            let pairs = blocks.iter().flat_map(|block| block.windows(2));
            let found = pairs.map(|two| pair(two[0].parse().unwrap(), two[1].parse().unwrap()));
            assert_eq!(BTreeSet::from_iter(found), expected);
        }
    }
}

fn shuffled_halls() -> impl Strategy<Value = (Hall, Vec<String>)> {
    let span = prop_oneof![Just(0), 30..=290_u32];
    let positions = (span, 0..360_u32).prop_map(|(span, turn)| Evidence::Positions { span, turn });
    let evidence = prop_oneof![Just(Evidence::Labels), Just(Evidence::Grid), positions];
    let halls = (2..=12_u32, 8..=14_u32, any::<bool>(), any::<bool>(), evidence).prop_map(
        |(rows, seats, has_sides, has_aisle, evidence)| Hall {
            rows,
            seats,
            has_sides,
            has_aisle,
            evidence,
        },
    );
    halls.prop_flat_map(|hall| (Just(hall.clone()), Just(hall.lines()).prop_shuffle()))
}

#[test]
fn list_in_any_order_gives_the_true_neighbours_or_a_refusal() {
    let config = Config { cases: 200, failure_persistence: None, ..Config::default() };
    let seeded = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let outcome =
        TestRunner::new_with_rng(config, seeded).run(&shuffled_halls(), |(hall, shuffled)| {
            let read = |lines: &[String]| read(&format!("{}\n{}", hall.header(), lines.join("\n")));
            hall.check(&read(&hall.lines()).expect("a list in order"));

            let mut as_text = shuffled.clone();
            as_text.sort();
            for (lines, is_random) in [(shuffled, true), (as_text, false)] {
                // A random order can look like one that was sorted by side.
                let may_be_refused = hall.evidence == Evidence::Labels
                    && (hall.has_sides || hall.has_aisle || is_random);
                match read(&lines) {
                    Ok(map) => hall.check(&map),
                    Err(refusal) => {
                        prop_assert!(may_be_refused && refusal.contains("grid-"), "{refusal}")
                    }
                }
            }
            Ok(())
        });
    outcome.unwrap();
}
