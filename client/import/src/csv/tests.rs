use rowlock_proto::seat_map::flag;

use super::*;
use crate::layout::Arrangement;

/// A hundred lines of a real list: see the file beside it for whose it is.
const STADIUM_CUT: &str = include_str!("testdata/stadium-cut.csv");

fn check_refused(text: &str, mapping: &ColumnMapping, expected: &str) {
    let error = parse(text.as_bytes(), mapping).expect_err("a bad list").to_string();
    assert!(error.contains(expected), "{error:?} does not say {expected:?}");
}

fn guess() -> ColumnMapping {
    ColumnMapping::default()
}

#[test]
fn a_real_list_is_taken_with_guessed_columns() {
    let plan = parse_plan(STADIUM_CUT.as_bytes(), &guess()).expect("a good list");
    assert_eq!(plan.map.seat_count(), 100);
    let names: Vec<_> = plan.map.sections.iter().map(|section| section.name.as_str()).collect();
    assert_eq!(names, ["西下A", "西下C", "東下R2"]);
    assert_eq!(plan.map.categories.len(), 1);
    let [left_out, focus] = plan.notes.as_slice() else { panic!("{:?}", plan.notes) };
    let columns = "columns without a meaning were left out: 'field', 'name', 'version'";
    assert_eq!(left_out, columns);
    assert!(focus.contains("names no stage"), "{focus}");
    // Rows go front to back and seats along the grid, whatever the order of the file.
    for section in &plan.map.sections {
        let fronts: Vec<_> = section.rows.iter().map(|row| row.seats[0].y_mm).collect();
        assert!(fronts.is_sorted(), "{fronts:?}");
        for row in &section.rows {
            assert!(row.seats.is_sorted_by_key(|seat| seat.x_mm));
        }
    }
}

#[test]
fn categories_come_by_rule() {
    let mut mapping = guess();
    for (rule, expected) in [
        ("section", vec!["西下A", "西下C", "東下R2"]),
        ("prefix:2", vec!["西下", "東下"]),
        ("single", vec!["Standard"]),
        ("column:zone", vec!["西下A", "西下C", "東下R2"]),
    ] {
        mapping.categories = rule.parse().expect("a rule");
        let map = parse(STADIUM_CUT.as_bytes(), &mapping).expect("a good list");
        let names: Vec<_> = map.categories.iter().map(|c| c.name.as_str()).collect();
        assert_eq!(names, expected, "{rule}");
    }
    for wrong in ["prefix:0", "prefix:x", "zone", "column:"] {
        wrong.parse::<CategoryRule>().expect_err(wrong);
    }
}

#[test]
fn a_line_may_stand_for_a_run_of_seats() {
    let text = "zone;row;first seat;last seat;grid-column;grid-row;price category\n\
                North;2;1;3;1;2;Gold\nNorth;2;4;4;5;2;Gold\nNorth;1;10;11;1;1;Silver\n";
    let map = parse(text.as_bytes(), &guess()).expect("a good list");
    let rows = &map.sections[0].rows;
    let labels: Vec<Vec<_>> =
        rows.iter().map(|row| row.seats.iter().map(|s| s.label.as_str()).collect()).collect();
    assert_eq!(labels, [vec!["10", "11"], vec!["1", "2", "3", "4"]]);
    // The gap in the grid is a gap in the row.
    let gaps: Vec<_> = rows[1].seats.windows(2).map(|two| two[1].x_mm - two[0].x_mm).collect();
    assert_eq!(gaps, [500, 500, 1_000]);
    check_refused(
        &text.replace(";1;3;", ";3;1;"),
        &guess(),
        "line 2, column C (first seat): '3' to '1' is not an ascending range",
    );
    check_refused(
        &text.replace(";1;3;", ";1;x;"),
        &guess(),
        "line 2, column C (first seat): '1' to 'x' is not an ascending range",
    );
    check_refused(
        &text.replace(";1;3;", ";1;1001;"),
        &guess(),
        "is not an ascending range of at most 1000",
    );
}

#[test]
fn coordinates_are_taken_as_they_are() {
    let text = "section,row,seat,x,y\nA,1,1,-100.4,0\nA,1,2,400,0.5\n";
    let map = parse(text.as_bytes(), &guess()).expect("a good list");
    let at: Vec<_> = map.sections[0].rows[0].seats.iter().map(|s| (s.x_mm, s.y_mm)).collect();
    assert_eq!(at, [(2_000, 2_000), (2_500, 2_001)]);
    check_refused(&text.replace("400", "inf"), &guess(), "(x): 'inf' is not a position");
    check_refused(
        "section,row,seat,x\nA,1,1,0\n",
        &guess(),
        "the columns x and y must be given together",
    );
}

#[test]
fn columns_are_never_guessed_between_two() {
    check_refused(
        "Zone,Block,Row,Seat\nA,B,1,1\n",
        &guess(),
        "'Zone' and 'Block' could each be the section",
    );
    check_refused(
        "Zone,Row,Row,Seat\nA,B,1,1\n",
        &guess(),
        "'Row' and 'Row' could each be the row",
    );
    check_refused(
        "Ort,Reihe,Platz\nA,1,1\n",
        &guess(),
        "no column was found for the section; choose one with section=HEADER \
         (the columns are 'Ort', 'Reihe', 'Platz')",
    );
    let mapping: ColumnMapping = "section=Ort, row=Reihe ,seat=Platz".parse().expect("a mapping");
    let map = parse("Ort,Reihe,Platz\nA,1,1\n".as_bytes(), &mapping).expect("a good list");
    assert_eq!(map.seat_count(), 1);
    check_refused("Ort,Platz\nA,1\n", &mapping, "there is no column 'Reihe' for row");
    for wrong in ["section", "section=", "colour=x", "row=a,row=b"] {
        wrong.parse::<ColumnMapping>().expect_err(wrong);
    }
}

#[test]
fn repeats_and_gaps_in_the_list_are_named() {
    check_refused(
        "zone,row,seat\nA,1,1\nA,1,2\nA,1,1\n",
        &guess(),
        "2 distinct (section, row, seat) labels for 3 seats: 'A, row 1, seat 1' stands 2 times",
    );
    check_refused(
        "zone,row,seat,grid row,grid column\nA,1,1,1,1\nA,1,2,1,1\n",
        &guess(),
        "two seats of 'A' have the same position: row 1, seat 1 and row 1, seat 2 are both at column 1, row 1 of the grid",
    );
    check_refused(
        "zone,row,seat\nA,,1\n,2,2\n",
        &guess(),
        "line 2, column B (row): the row is empty; write it in every line; line 3, column A (zone)",
    );
    check_refused("zone,row,seat\nA,1\n", &guess(), "line 2, column C (seat): the seat is empty");
    check_refused(
        "zone,row,seat,grid row\nA,1,1,-1\n",
        &guess(),
        "line 2, column D (grid row): '-1' is not a grid position",
    );
    check_refused("zone,row,seat\n", &guess(), "the list has no seats");
    check_refused("", &guess(), "no column was found for the section");
}

#[test]
fn text_and_size_are_bounded() {
    let error = parse(&b"zone,row,seat\nA,1,\xff\n"[..], &guess()).expect_err("not UTF-8");
    assert!(
        error.to_string().starts_with("line 2: the text is not UTF-8. It says \"ÿ\""),
        "{error}"
    );
    let map = parse("\u{feff}zone,row,seat\nA,1,1\n".as_bytes(), &guess()).expect("a good list");
    assert_eq!(map.seat_count(), 1);
    let mut many = String::from("zone,row,first seat,last seat\n");
    for row in 0..201 {
        many.push_str(&format!("A,{row},1,1000\n"));
    }
    check_refused(&many, &guess(), "more seats than one map may have");
}

#[test]
fn two_hundred_sections_need_no_coordinates() {
    let mut list = String::from("section,row,first seat,last seat\n");
    for section in 0..200 {
        list.push_str(&format!("{section},1,1,100\n"));
    }
    let mut mapping = guess();
    for arrangement in [Arrangement::Auto, Arrangement::Field, Arrangement::Grid] {
        mapping.arrangement = arrangement;
        let map = parse(list.as_bytes(), &mapping).expect("a good list");
        assert_eq!((map.sections.len(), map.seat_count()), (200, 20_000));
    }
}

#[test]
fn sections_without_room_need_coordinates() {
    let corners = "section,row,seat,grid row,grid column\nA,1,1,0,0\nA,2,2,10000,10000\n";
    let list = format!("{corners}{}", corners.replace("A,", "B,").split_once('\n').unwrap().1);
    check_refused(&list, &guess(), "give each seat's position in columns x and y");
    let list = list.replace("grid row,grid column", "x,y");
    assert_eq!(parse(list.as_bytes(), &guess()).expect("a good list").seat_count(), 4);
}

#[test]
fn an_arrangement_can_be_asked_for() {
    let mut mapping = guess();
    let grid = parse(STADIUM_CUT.as_bytes(), &mapping).expect("a good list");
    mapping.arrangement = Arrangement::Field;
    let field = parse(STADIUM_CUT.as_bytes(), &mapping).expect("a good list");
    assert_ne!(grid, field);
    let lowest = |map: &SeatMap| map.seats().map(|(_, _, _, seat)| seat.y_mm).min();
    assert_eq!(lowest(&grid), Some(2_000), "a grid begins at the margin");
    assert_eq!(lowest(&field), Some(2_000), "a ring is framed too");
}

/// Every seat as `section/row/seat`.
fn seats(map: &SeatMap) -> Vec<String> {
    let name = |section: &str, row: &str, seat: &str| format!("{section}/{row}/{seat}");
    map.seats()
        .map(|(_, section, row, seat)| name(&section.name, &row.label, &seat.label))
        .collect()
}

#[track_caller]
fn check_seats(text: &str, expected: &[&str]) {
    let map = parse(text.as_bytes(), &guess()).expect("a good list");
    assert_eq!(seats(&map), expected, "{text}");
}

#[test]
fn lists_are_read_as_people_and_spreadsheets_save_them() {
    let expected = ["Süd/1/1", "Süd/1/2"];
    for text in [
        "Block;Reihe;Platz\r\nSüd;1;1\r\nSüd;1;2\r\n",
        "Saalplan Sommer\n\nBlock\tReihe\tPlatz\nSüd\t1\t1\nSüd\t1\t2\n",
        "sep=;\nBlock;Reihe;Platz;\nSüd;1;1;\n   \nSüd;1;2;\n;;;\n",
        "Block,Reihe,Platz\nSüd,1.0,1.0\nSu\u{308}d,1.0,2.0\n",
        "Block;Reihe;Platz\nSüd\u{a0};1,0;1,0\n Süd;1;2,0\n",
        "Secteur,Rang,Siège\nSüd,1,1\nSüd,1,2\n",
        "Sección;Fila;Asiento\nSüd;1;1\nSüd;1;2\n",
        "settore,fila,posto\nSüd,1,1\nSüd,1,2\n",
        "区域,排,座位号\nSüd,1,1\nSüd,1,2\n",
        "Block,Reihe,Platz\nSüd,1,1\nBlock,Reihe,Platz\nSüd,1,2\n",
    ] {
        check_seats(text, &expected);
    }
    // 2.0 is a name if other blocks are called 2.1.
    check_seats("block,row,seat\n2.0,1,1\n2.1,1,1\n", &["2.0/1/1", "2.1/1/1"]);
}

#[test]
fn cells_that_a_spreadsheet_spoiled_are_named() {
    let list = |seat: &str| format!("section,row,seat\nA,1,1\nA,1,{seat}\n");
    for (seat, expected) in [
        (
            "1E+01",
            "line 3, column C (seat): the seat '1E+01' is a number that a spreadsheet has shortened",
        ),
        ("#DIV/0!", "line 3, column C (seat): the seat '#DIV/0!' is an error value"),
        ("n/a", "line 3, column C (seat): the seat 'n/a' is an error value"),
        ("12-Jan", "line 3, column C (seat): the seat '12-Jan' is a date"),
        ("2,5", "line 3: '5' is to the right of the last of 3 headers"),
        ("\"2\nA,1,3", "line 3: a quote is not closed"),
    ] {
        check_refused(&list(seat), &guess(), expected);
    }
    let list = "section,row,seat,category\nParkett,1,1,Gold\nPARKETT,1,2,Gold\nParkett,1,3,gold\n";
    check_refused(
        list,
        &guess(),
        "line 3, column A (section): the section 'PARKETT' is written 'Parkett' in line 2",
    );
    check_refused(
        list,
        &guess(),
        "line 4, column D (category): the category 'gold' is written 'Gold' in line 2",
    );
    let list = "section,row,seat,x,y\nA,1,1,\"1,234\",0\n";
    check_refused(list, &guess(), "line 2, column D (x): '1,234' has an ambiguous thousands");
    let map = parse(list.replace("1,234", "1,5").as_bytes(), &guess()).expect("a good list");
    assert_eq!(map.seat_count(), 1);
}

#[test]
fn a_cell_may_hold_a_run_once_it_is_said_to() {
    let list = "section,row,seat\nA,1,1-3\nA,2,\"1–2, 5\"\n";
    check_refused(
        list,
        &guess(),
        "line 2, column C (seat): '1-3' may be 3 seats or one seat's label; map the column as seats=",
    );
    let mapping = "seats=seat".parse().expect("a mapping");
    let map = parse(list.as_bytes(), &mapping).expect("a good list");
    assert_eq!(seats(&map), ["A/1/1", "A/1/2", "A/1/3", "A/2/1", "A/2/2", "A/2/5"]);
    let endless = format!("section,row,seat\nA,1,\"{}\"\n", "1-1000,".repeat(100_000));
    check_refused(
        &endless,
        &mapping,
        "line 2, column C (seat): the seat is 700000 bytes long; the limit is 255",
    );
    let mapping = "seat=seat".parse().expect("a mapping");
    assert_eq!(parse(list.as_bytes(), &mapping).expect("a good list").seat_count(), 2);
    // Seats that are called by row and number.
    check_seats(
        "section,row,seat\nA,1,1-1\nA,1,1-2\nA,1,1-3\n",
        &["A/1/1-1", "A/1/1-2", "A/1/1-3"],
    );
}

#[test]
fn marks_gaps_and_standing_places_are_kept() {
    let list = "section,row,seat,kind,wheelchair,restricted view,capacity\n\
                A,1,1,seat,yes,,\nA,1,2,seat,no,x,\nA,1,,pillar,,,\nA,1,4,companion,,0,\nA,1,5,VIP,,,\n\
                Pit,,,standing,,,250\nNorth,,,,,,1000\n";
    let plan = parse_plan(list.as_bytes(), &guess()).expect("a good list");
    let row = &plan.map.sections[0].rows[0].seats;
    let flags: Vec<_> = row.iter().map(|seat| seat.flags).collect();
    assert_eq!(flags, [flag::WHEELCHAIR, flag::RESTRICTED_VIEW, flag::COMPANION, 0]);
    let steps: Vec<_> = row.windows(2).map(|two| two[1].x_mm - two[0].x_mm).collect();
    assert_eq!(steps, [500, 1_000, 500], "the pillar takes a place");
    let areas: Vec<_> = plan.map.areas.iter().map(|it| (it.name.as_str(), it.capacity)).collect();
    assert_eq!(areas, [("Pit", 250), ("North", 1_000)]);
    assert!(plan.map.areas.iter().all(|area| area.y_mm > row[0].y_mm));
    assert!(plan.notes[0].contains("taken as seats: 'VIP'"), "{:?}", plan.notes);
    assert!(plan.notes[1].starts_with("2 standing area(s)"), "{:?}", plan.notes);
    check_refused(&list.replace(",yes,", ",maybe,"), &guess(), "): 'maybe' is neither yes nor no");
    check_refused(&list.replace(",250", ",many"), &guess(), "): the capacity 'many'");
    let only = "section,row,seat,capacity\nField,,,5000\n";
    assert_eq!(parse(only.as_bytes(), &guess()).expect("standing room").areas[0].capacity, 5_000);
}

#[test]
fn the_meaning_of_columns_is_told() {
    let text = "Block;Reihe;Platz;Farbe\nA;1;1;rot\n";
    let known = known_columns(text.as_bytes(), &guess()).expect("a good list");
    let known: Vec<_> = known.iter().map(|it| (it.meaning, it.header.as_str())).collect();
    assert_eq!(known, [("section", "Block"), ("row", "Reihe"), ("seat", "Platz")]);
}

#[test]
fn unused_column_that_may_change_a_line_gets_its_own_note() {
    let list = "section,row,seat,For sale,Number of seats,Entrance\nA,1,1,yes,1,North\nA,2,1,no,12,South\n";
    let notes = parse_plan(list.as_bytes(), &ColumnMapping::default()).unwrap().notes.join("\n");
    assert!(notes.contains("column D (For sale) is not read, but may say whether"), "{notes}");
    assert!(notes.contains("column E (Number of seats)") && !notes.contains("column F"), "{notes}");
}

#[test]
fn rules_name_columns_in_quotes_or_by_number_and_leave_others_out() {
    let list = "Part, left;No;No;Wheelchair\nStalls;A;1;ask\nStalls;A;2;ask\n";
    let named = r#""section=Part, left","row=#2",seat=#3"#;
    let parse = |rules: &str| rules.parse::<ColumnRules>().expect("good rules").parse_text(list);

    let error = parse(named).expect_err("a bad mark").to_string();
    assert!(error.contains("neither yes nor no"), "{error}");

    let (plan, _) = parse(&format!("{named},ignore=Wheelchair")).expect("a good list");
    let seats = plan.map.seats();
    let labels = seats.map(|(_, it, row, seat)| format!("{} {}{}", it.name, row.label, seat.label));
    assert_eq!(Vec::from_iter(labels), ["Stalls A1", "Stalls A2"]);
}
