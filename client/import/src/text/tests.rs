//! A table of each kind, saved again as people and spreadsheets save it.

use jiff::tz::TimeZone;
use rowlock_proto::seat_map::SeatMap;

use super::*;
use crate::csv::{self, ColumnMapping};
use crate::orders::{self, subscribers};
use crate::season::{self, Hall, Options};
use crate::table::Mapping;

/// A table whose first letter outside ASCII is the `ü` of `Süd` in line 2.
struct Sample {
    table: &'static str,
    /// Imports the table, and describes each of its items.
    import: fn(&str) -> Result<Vec<String>, PlanErrors>,
    expected: [&'static str; 2],
}

const SEATS: &str = "Section,Row,Seat\nSüd,A,1\nSüd,A,2\n";

const SAMPLES: [Sample; 4] = [
    Sample { table: SEATS, import: import_seats, expected: ["Süd A 1", "Süd A 2"] },
    Sample {
        table: "Date,Time,Name,Price\n2027-03-27,19:30,Süd,32.50\n2027-04-03,15:00,Bären,8\n",
        import: import_schedule,
        expected: ["Süd 2027-03-27T19:30:00Z 3250", "Bären 2027-04-03T15:00:00Z 800"],
    },
    Sample {
        table: "Order,Section,Row,Seat,Price,Barcode,Name\n\
                A-1,Süd,A,1,24.50,0041,Ann Bär\nA-2,Süd,A,2,12,0042,Bo Ek\n",
        import: import_orders,
        expected: ["A-1 Ann Bär 0 2450 0041", "A-2 Bo Ek 1 1200 0042"],
    },
    Sample {
        table: "Section,Row,Seat,Name\nSüd,A,1,Ann Bär\nSüd,A,2,Bo Ek\n",
        import: import_subscribers,
        expected: ["Ann Bär 0", "Bo Ek 1"],
    },
];

fn hall() -> SeatMap {
    csv::parse(SEATS.as_bytes(), &ColumnMapping::default()).expect("a hall")
}

fn import_seats(text: &str) -> Result<Vec<String>, PlanErrors> {
    let (plan, _) = csv::parse_text(text, &ColumnMapping::default())?;

    let mut seats = Vec::new();
    for section in &plan.map.sections {
        for row in &section.rows {
            for seat in &row.seats {
                seats.push(format!("{} {} {}", section.name, row.label, seat.label));
            }
        }
    }
    Ok(seats)
}

fn import_schedule(text: &str) -> Result<Vec<String>, PlanErrors> {
    let map = hall();
    let import =
        season::import(text, &Options::new("EUR"), |_| Ok(Hall::new(&map, TimeZone::UTC)))?;

    let described = import.events.into_iter().map(|event| match event {
        Ok(event) => format!("{} {} {}", event.name, event.begins, event.prices[0]),
        Err(refusal) => refusal.to_string(),
    });
    Ok(described.collect())
}

fn import_orders(text: &str) -> Result<Vec<String>, PlanErrors> {
    let list = orders::read(text, &Mapping::default(), &hall(), "EUR")?;
    assert!(list.problems.is_empty(), "{text:?}: {:?}", list.problems);

    let described = list.orders.iter().map(|order| {
        let (number, name, ticket) = (&order.number, &order.buyer[0], &order.tickets[0]);
        format!("{number} {name} {} {} {}", ticket.place.index, ticket.price, ticket.barcode)
    });
    Ok(described.collect())
}

fn import_subscribers(text: &str) -> Result<Vec<String>, PlanErrors> {
    let list = subscribers::read(text, &Mapping::default(), &hall())?;
    assert!(list.problems.is_empty(), "{text:?}: {:?}", list.problems);

    let described =
        list.orders.iter().map(|it| format!("{} {}", it.buyer[0], it.tickets[0].place.index));
    Ok(described.collect())
}

fn named(label: &str) -> Option<Encoding> {
    Some(label.parse().expect("a known encoding"))
}

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

fn marked(text: &str) -> String {
    format!("\u{feff}{text}")
}

fn quoted(table: &str) -> String {
    let cells = table.trim_end().replace(',', "\",\"").replace('\n', "\"\n\"");
    format!("\"{cells}\"\n")
}

#[test]
fn table_in_any_layout_and_encoding_gives_the_same_result() {
    for Sample { table, import, expected } in SAMPLES {
        let layouts = [
            table.to_owned(),
            table.replace('\n', "\r\n"),
            table.replace('\n', "\r"),
            table.replace(',', "\t"),
            table.replace(',', ";").replace('.', ","),
            table.trim_end().to_owned(),
            quoted(table),
            format!("sep=;\n{}", table.replace(',', ";")),
            format!("Spring 2027,,\n\n{table},,\n\n"),
        ];

        for layout in layouts {
            let files = [
                (layout.clone().into_bytes(), None),
                (marked(&layout).into_bytes(), None),
                (marked(&layout).into_bytes(), named("windows-1252")),
                (utf16(&marked(&layout), u16::to_le_bytes), None),
                (utf16(&marked(&layout), u16::to_be_bytes), None),
                (utf16(&layout, u16::to_le_bytes), named("utf-16le")),
                (WINDOWS_1252.encode(&layout).0.into_owned(), named("windows-1252")),
                (MACINTOSH.encode(&layout).0.into_owned(), named("macintosh")),
            ];
            for (bytes, encoding) in files {
                let text = decode(&bytes, encoding).expect(&layout);
                assert_eq!(import(&text).expect(&layout), expected, "{layout:?} in {encoding:?}");
            }

            // A table inside JSON is not decoded, so it may still have its byte order mark.
            assert_eq!(import(&marked(&layout)).expect(&layout), expected, "{layout:?}");
        }
    }
}

#[test]
fn file_that_cannot_be_decoded_is_refused_with_the_cause() {
    let windows: &[u8] = b"Section;Row\r\nS\xfcd;A\r\n";
    let mac: &[u8] = b"Section,Row\rS\x9fd,A\r";
    let unmarked = utf16(SEATS, u16::to_le_bytes);
    let whole = utf16(&marked(SEATS), u16::to_le_bytes);

    for (bytes, start, advice) in [
        (windows, "line 2: the text is not UTF-8", "\"Süd\" in windows-1252"),
        (mac, "line 2: the text is not UTF-8", "\"Süd\" in macintosh"),
        (unmarked.as_slice(), "line 1: the text has a zero byte", "--encoding utf-16le"),
        (&whole[..whole.len() - 1], "the text is not UTF-16LE", "cut off"),
        (b"PK\x03\x04\x14\x00".as_slice(), "this is a workbook", "save the sheet as CSV"),
    ] {
        let error = decode(bytes, None).expect_err(start).to_string();
        assert!(error.starts_with(start) && error.contains(advice), "{error}");
    }
}

#[test]
fn utf8_under_another_name_is_refused_unless_it_reads_the_same() {
    for name in ["windows-1252", "iso-8859-1", "us-ascii", "utf-16", "shift_jis"] {
        let error = decode("Name\nÄnn Berg\n".as_bytes(), named(name)).expect_err(name).to_string();
        assert!(error.starts_with("the text is UTF-8, and not"), "{error}");
    }

    assert_eq!(decode(b"Name\nAnn Berg\n", named("iso-8859-1")).unwrap(), "Name\nAnn Berg\n");
}

#[test]
fn table_that_its_sender_has_decoded_wrongly_is_refused_with_the_cause() {
    for Sample { table, import, .. } in SAMPLES {
        for (file, start) in [
            (WINDOWS_1252.encode(table).0.into_owned(), "line 2: the text has \u{fffd}"),
            (utf16(table, u16::to_le_bytes), "line 1: the text has a zero byte"),
        ] {
            let error = import(&String::from_utf8_lossy(&file)).expect_err(start).to_string();
            assert!(error.starts_with(start) && error.contains("CSV in UTF-8"), "{error}");
        }
    }
}

#[test]
fn unknown_encoding_is_refused_with_examples() {
    let error = "klingon".parse::<Encoding>().expect_err("no encoding");
    assert!(error.contains("windows-1252 (western"), "{error}");
}
