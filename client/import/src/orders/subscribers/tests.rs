use super::*;
use crate::csv::{ColumnMapping, parse};

/// Seats 0 to 5 are Front C 1 to 6. Row D has the odd numbers on one side.
fn read_mapped(text: &str, rules: &str) -> OrderList {
    let row = |name: &str, seats: [u8; 6]| seats.map(|it| format!("Front,{name},{it}\n")).concat();
    let hall = format!("section,row,seat\n{}", row("C", [1, 2, 3, 4, 5, 6]));
    let mut map = parse(hall.as_bytes(), &ColumnMapping::default()).unwrap();
    let mut split = map.sections[0].rows[0].clone();
    split.label = "D".to_owned();
    for (seat, number) in split.seats.iter_mut().zip([1, 3, 5, 6, 4, 2]) {
        seat.label = number.to_string();
    }
    map.sections[0].rows.push(split);

    let mapping =
        if rules.is_empty() { Mapping::default() } else { Mapping::parse(rules, FIELDS).unwrap() };
    read(text, &mapping, &map).unwrap()
}

/// Returns the name and the seats of each subscriber who can be offered a renewal.
fn holders(list: &OrderList) -> Vec<String> {
    let valid = list.orders.iter().filter(|it| !it.has_problem && !it.tickets.is_empty());
    valid
        .map(|order| {
            let seats = Vec::from_iter(order.tickets.iter().map(|it| it.place.index));
            format!("{} {seats:?}", order.buyer[0])
        })
        .collect()
}

#[test]
fn blocks_lists_and_padded_numbers_give_all_their_seats() {
    for (headers, cells, expected) in [
        ("Row;First seat;Last seat", "C;2;5", "Ines [1, 2, 3, 4]"),
        ("Row;First seat;Last seat;Qty", "C;2;3;2", "Ines [1, 2]"),
        ("Row;First seat;Last seat", "C;2;", "Ines [1]"),
        ("Row;Seat", "C;3 - 4", "Ines [2, 3]"),
        ("Row;Seat", "C;1, 4-5", "Ines [0, 3, 4]"),
        ("Row;Seat", "D;1-5", "Ines [6, 7, 8]"),
        ("Row;Seat", "C;04", "Ines [3]"),
        ("Seat ID", "Front-C-002", "Ines [1]"),
        ("Section;Seat", "Front;C 2", "Ines [1]"),
    ] {
        let list = read_mapped(&format!("Name;{headers}\nInes;{cells}\n"), "");
        assert_eq!(holders(&list), [expected], "{cells}: {:?}", list.problems);
        assert_eq!(list.warnings, [""; 0], "{cells}");
    }
}

#[test]
fn unclear_block_is_refused() {
    for (cells, cause) in [
        ("D;1-2;", "neighbouring seats"),
        ("C;4-2;", "neighbouring seats"),
        ("C;5-9;", "the hall has no row 'C', seat '9'"),
        ("C;1-3;2", "the quantity is '2'"),
        ("C;1-3;\nInes;C;2;", "line 2 has the same seat"),
    ] {
        let list = read_mapped(&format!("Name;Row;Seat;Qty\nInes;{cells}\n"), "");
        assert_eq!(holders(&list), [""; 0], "{cells}");
        assert!(list.problems[0].reason.contains(cause), "{:?}", list.problems);
    }
}

#[test]
fn label_in_exponent_form_is_quoted_whole_with_its_cause() {
    for (cells, label) in [
        ("Front;C;1E+00", "the seat '1E+00'"),
        (";C;1,00E+00", "the seat '1,00E+00'"),
        ("Front;3E+00;1", "the row '3E+00'"),
    ] {
        let list = read_mapped(&format!("Name;Section;Row;Seat\nInes;{cells}\n"), "");
        assert_eq!(holders(&list), [""; 0], "{cells}");
        let cause = format!("{label} is a number that a spreadsheet has shortened");
        assert!(list.problems[0].reason.contains(&cause), "{:?}", list.problems);
    }
}

#[test]
fn unread_column_that_may_matter_gets_a_warning() {
    for (header, first, second, topic) in [
        ("Renew", "no", "no", "whether a line counts"),
        ("Gekündigt", "", "ja", "whether a line counts"),
        ("Series", "Blue", "Red", "for which series"),
        ("Party size", "1", "3", "for how many"),
        ("Seat 2", "", "6", "where"),
        ("Night", "Tuesday", "Saturday", "for which date"),
        ("On behalf of", "", "Uma", "for whom"),
    ] {
        let text = format!("Name,Row,Seat,{header}\nInes,C,1,{first}\nOle,C,2,{second}\n");
        let warnings = read_mapped(&text, "").warnings;
        assert!(warnings.len() == 1 && warnings[0].contains(topic), "{header}: {warnings:?}");
        assert_eq!(read_mapped(&text, "ignore=#4").warnings, [""; 0]);
    }
}

#[test]
fn customer_numbers_tell_subscribers_apart() {
    let text = "Kundennr.,Name,Email,Row,Seat\n71,Ines,desk@example.org,C,1\n72,Ole,desk@example.org,C,2\n\
                73,Uma,,C,3\n74,Uma,,C,4\n71,Ines,desk@example.org,C,5\n";
    let list = read_mapped(text, "");
    assert_eq!(holders(&list), ["Ines [0, 4]", "Ole [1]", "Uma [2]", "Uma [3]"]);
    assert_eq!(list.orders[1].reference, "72");
    assert!(list.warnings[0].contains("lines 2 and 3"), "{:?}", list.warnings);

    let list = read_mapped(text, "reference=-");
    assert!(list.warnings[0].contains("'Ole' in line 3"), "{:?}", list.warnings);
}

#[test]
fn unusable_contact_detail_costs_a_warning_and_not_the_seat() {
    let text = "Name,Email,Phone,Status,Row,Seat\nInes,none,555 0100 after six,Renewed,C,1\nOle,none,,Active,C,2\n";
    let list = read_mapped(text, "");
    assert_eq!(holders(&list), ["Ines [0]", "Ole [1]"]);
    assert_eq!(list.warnings.len(), 2, "{:?}", list.warnings);
}

#[test]
fn first_name_is_dropped_only_if_the_name_has_it_as_a_word() {
    let list = read_mapped("Vorname;Name;Reihe;Platz\nJan;Jansen;C;1\nOle;Ole Vik;C;2\n", "");
    assert_eq!(holders(&list), ["Jan Jansen [0]", "Ole Vik [1]"]);
}

#[test]
fn table_that_is_saved_in_another_way_gives_the_same_subscribers() {
    let text = "Name,Row,Seat\nInes,C,1\n\nOle,C,2\nUma,C,9\n";
    for variant in [
        text.to_owned(),
        text.replace('\n', "\r"),
        text.replace('\n', "\r\n"),
        text.replace(',', ";"),
        text.replace(',', "\t"),
        text.replace(',', " , "),
        text.replace(",1", ",1.0"),
        text.replace("\n\n", "\n,,\n"),
        format!("\u{feff}{text}"),
    ] {
        let list = read_mapped(&variant, "");
        assert_eq!(holders(&list), ["Ines [0]", "Ole [1]"], "{variant:?}");
        assert_eq!(Vec::from_iter(list.problems.iter().map(|it| it.line)), [5], "{variant:?}");
    }
    let titled = format!("Subscribers\r{}{}", ",,\r".repeat(50), text.replace('\n', "\r"));
    assert_eq!(read_mapped(&titled, "").problems[0].line, 56);
}
