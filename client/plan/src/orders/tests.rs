use rowlock_proto::seat_map::Area;

use super::*;
use crate::csv::{ColumnMapping, parse};

/// Stalls A 1-3 and B 1, Circle A 1, and a standing area.
fn hall() -> SeatMap {
    let list = "section,row,seat\nStalls,A,1\nStalls,A,2\nStalls,A,3\nStalls,B,1\nCircle,A,1\n";
    let mut map = parse(list.as_bytes(), &ColumnMapping::default()).expect("a good list");
    let (name, capacity) = ("Pit".to_owned(), 50);
    map.areas.push(Area {
        name,
        category: 0,
        capacity,
        x_mm: 0,
        y_mm: 0,
        width_mm: 1,
        height_mm: 1,
    });
    map
}

fn read_mapped(text: &str, mapping: &str) -> Result<OrderList, PlanErrors> {
    let mapping =
        if mapping.is_empty() { Ok(Mapping::default()) } else { Mapping::parse(mapping, FIELDS) };
    read(text, &mapping.expect("a good mapping"), &hall(), "EUR")
}

/// Returns line, field and code of each problem.
fn problems(text: &str) -> Vec<(u64, &'static str, &'static str)> {
    let list = read_mapped(text, "").expect("good headers");
    let field = |it: &Problem| it.column.as_ref().map_or("", |column| column.field);
    list.problems.iter().map(|it| (it.line, field(it), it.code.as_str())).collect()
}

/// Returns a line of text for each order.
fn summary(list: &OrderList) -> Vec<String> {
    assert_eq!(list.problems, []);
    let ticket = |it: &Ticket| {
        let kind = if it.place.standing { "area" } else { "seat" };
        format!("{kind} {} {} {}", it.place.index, it.price, it.barcode).trim().to_owned()
    };
    let order = |it: &Order| {
        let tickets: Vec<String> = it.tickets.iter().map(ticket).collect();
        format!("{}: {}; {}", it.number, tickets.join(", "), it.buyer.join("|"))
    };
    list.orders.iter().map(order).collect()
}

#[test]
fn english_german_and_mapped_exports_give_the_same_orders() {
    let english = "Order #,Name,Email,Section,Row,Seat,Qty,Price,Barcode,Status,Note\n\
        A-1,Anna Ek,Anna@Example.org,Stalls,A,1,1,24.50,0012345,Paid,x\n\
        A-2,,,Pit,,,2,10,,paid,\n\
        A-3,Bo,,Stalls,A,2,1,24.50,0012346,Refunded,\n\
        A-1,,,stalls,a,2,1,0,0012347,paid,\n";
    let german = "Verkäufe;;\n\nBestellnummer;Vorname;Name;E-Mail;Block;Reihe;Platz;Anzahl;Preis (EUR);Strichcode;Status\n\
        A-1;Anna;Ek;anna@example.org;Stalls;A;1;;24,50 €;=\"0012345\";bezahlt\n\
        A-2;;;;Pit;;;2;10,00;;bezahlt\n\
        A-3;;Bo;;Stalls;A;2;;24,50;0012346;storniert\n\
        A-1;Anna;Ek;anna@example.org;Stalls;A;2;;0;0012347;bezahlt\n";
    let odd = "a\tb\tc\td\te\tf\tg\th\ti\n\
        A-1\tAnna Ek\tanna@example.org\tStalls\tA\t1.0\t1\t24.5\t0012345\n\
        A-2\t\t\tPit\t\t\t2\t10\t\n\
        A-1\t\t\tStalls\tA\t2.0\t1\t0\t0012347\n";
    let mapping = "order=a,name=b,email=c,section=d,row=e,seat=f,quantity=g,price=h,barcode=#9";
    let expected = [
        "A-1: seat 0 2450 0012345, seat 1 0 0012347; Anna Ek|anna@example.org||",
        "A-2: area 0 1000, area 0 1000; |||",
        "A-3: ; |||",
    ];
    let list = read_mapped(english, "").unwrap();
    assert_eq!((list.cancelled, list.unused.join(",")), (1, "Note".to_owned()));
    assert_eq!(summary(&list), expected);
    assert_eq!(summary(&read_mapped(german, "").unwrap()), expected);
    assert_eq!(summary(&read_mapped(odd, mapping).unwrap()), expected[..2]);
}

#[test]
fn every_problem_is_named_by_line_and_column() {
    let text = "order,section,row,seat,price,barcode,email,quantity\n\
        1,Stalls,A,1,10,a,x@example.org,\n\
        1,Stalls,A,1,#DIV/0!,a,y@example.org,\n\
        2,Gods,A,1,,b,nobody,\n\
        ,Stalls,Z,1,10,c,,\n\
        3,Stalls,A,9,10,d,,\n\
        4,,A,1,10,e,,\n\
        5,Lawn,,,10,f,,\n\
        6,Stalls,A,,10,g,,\n\
        7,Pit,,,10,h,,2\n\
        8,Pit,,,10,i,,1,more\n\
        9,,B,1,10,j,,\n";
    let expected = [
        (3, "seat", "seat-repeated"),
        (3, "price", "invalid"),
        (3, "barcode", "barcode-taken"),
        (3, "email", "invalid"),
        (4, "section", "seat-unknown"),
        (4, "price", "invalid"),
        (4, "email", "invalid"),
        (5, "order", "invalid"),
        (5, "row", "seat-unknown"),
        (6, "seat", "seat-unknown"),
        (7, "section", "seat-unknown"),
        (8, "section", "area-unknown"),
        (9, "seat", "seat-unknown"),
        (10, "quantity", "invalid"),
        (11, "", "invalid"),
    ];
    assert_eq!(problems(text), expected);
    let first = read_mapped(text, "").unwrap().problems[0].to_string();
    assert_eq!(first, "line 3, column D (seat): line 2 has this seat too; a seat can be sold once");
}

#[test]
fn barcodes_that_a_spreadsheet_changed_are_refused() {
    let with = |barcode: &str| problems(&format!("order;area;price;barcode\n1;Pit;5;{barcode}\n"));
    for changed in [
        "4.00638E+12",
        "4,00638E+12",
        "4E+12",
        "4.00638e12",
        "4006381333931.0",
        "4,006,381,333,931",
        "4.006.381.333.931",
        "400638133393123000",
        "'0012",
        "#N/A",
        "########",
    ] {
        assert_eq!(with(changed), [(2, "barcode", "invalid")], "{changed}");
    }
    for intact in ["4006381333931", "4006381333931230", "12E4", "A.0", "https://t.example/a?b=1,2"]
    {
        assert_eq!(with(intact), [], "{intact}");
    }
    let short =
        read_mapped("order,area,price,barcode\n1,Pit,5,123456\n2,Pit,5,9876\n", "").unwrap();
    assert!(short.notes[0].contains("leading zeros"), "{:?}", short.notes);
}

#[test]
fn other_events_currencies_and_unclear_states_are_refused() {
    let text = "order,area,price,barcode,event,currency,status\n\
        1,Pit,5,a,Tosca,EUR,paid\n2,Pit,5,b,Aida,EUR,paid\n3,Pit,5,c,Tosca,USD,paid\n4,Pit,5,d,Tosca,€,pending\n";
    assert_eq!(
        problems(text),
        [(3, "event", "invalid"), (4, "currency", "invalid"), (5, "status", "invalid")]
    );
}

#[test]
fn file_without_barcodes_must_say_so() {
    let text = "order,area,price\n1,Pit,5\n";
    assert!(read_mapped(text, "").unwrap_err().to_string().contains("barcode"));
    assert_eq!(summary(&read_mapped(text, "barcode=-").unwrap()), ["1: area 0 500; |||"]);
}

#[test]
fn limits_of_an_order_and_of_a_file_hold() {
    let head = "order,area,price,barcode,quantity\n";
    assert_eq!(
        problems(&format!("{head}1,Pit,5,,100\n1,Pit,5,,1\n1,Pit,5,,1\n")),
        [(3, "order", "too-many-seats")]
    );
    let lines: String = (0..=1_000).map(|order| format!("{order},Pit,5,,100\n")).collect();
    let error = read_mapped(&format!("{head}{lines}"), "").unwrap_err().to_string();
    assert!(error.contains("more than 100000 tickets"), "{error}");
}
