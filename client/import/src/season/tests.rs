//! `cluster/tests/system/tables.rs` has whole tables, and imports each with `rowctl` and over HTTP.

use jiff::civil::{date, time};
use jiff::tz::TimeZone;
use rowlock_proto::ids::{OrganisationId, VenueId};
use rowlock_proto::seat_map::{Category, SeatMap};

use super::*;
use crate::csv::{self, ColumnMapping};

/// Imports into a hall with the categories Front and Rear, and Box, which has no places.
fn import_with(text: &str, options: &Options) -> Result<Import, PlanErrors> {
    let list = "section,row,seat,category\nA,1,1,Front\nA,1,2,Rear\n";
    let mut map = csv::parse(list.as_bytes(), &ColumnMapping::default()).expect("a hall");
    map.categories.push(Category { name: "Box".to_owned(), colour: 0 });
    import(text, options, |_| Ok(Hall::new(&map, TimeZone::UTC)))
}

fn prices(headers: &str, cells: &str) -> Result<Vec<u64>, String> {
    let text = format!("Date,Time,Name,{headers}\n2027-05-01,19:30,Gala,{cells}\n");
    let mut import = import_with(&text, &Options::new("EUR")).expect("a table");
    import.events.remove(0).map(|event| event.prices).map_err(|refusal| refusal.to_string())
}

#[test]
fn read_returns_local_times_and_the_text_of_prices() {
    let text = "Datum;Uhrzeit;Heim;Gast;Halle;Preis A;Preis\n\
                Sa, 27.03.2027;19.30 Uhr;Whales;Hawks;Arena;24,50;12 €\n\
                30.02.2027;19:30;Whales;Bears;Arena;;\n";
    let season = read(text).expect("a season");
    assert_eq!(season.columns[..3], ["date=Datum", "time=Uhrzeit", "home=Heim"]);
    let listed = Listed {
        line: 2,
        name: "Whales – Hawks".to_owned(),
        hall: "Arena".to_owned(),
        day: date(2027, 3, 27),
        time: time(19, 30, 0, 0),
        prices: [("A", "24,50"), ("", "12 €")].map(|(of, it)| (of.into(), it.into())).into(),
    };
    let reason = "'30.02.2027' is not a date; write it as 2027-03-27".to_owned();
    assert_eq!(season.events, [Ok(listed), Err(BadLine { line: 3, reason })]);
}

#[test]
fn price_headers_find_their_category() {
    for headers in [
        "Price Front,Price",
        "PRICE FRONT,Price rear",
        "price_front,price_rear",
        "Price (Front),Price: Rear",
        "Front price,Ticket price",
        "Preis Front (EUR),Preis in €",
    ] {
        assert_eq!(prices(headers, "45,20"), Ok(vec![4_500, 2_000, 2_000]), "{headers}");
    }
}

#[test]
fn price_that_could_be_lost_refuses_its_line() {
    for (headers, cells, expected) in [
        ("Price Frnt,Price", "45,20", "column D (Price Frnt): the hall has no category 'Frnt'"),
        ("Price Front+,Price", "45,20", "column D (Price Front+): the hall has no category"),
        ("Price (USD)", "20", "column D (Price (USD)): the hall has no category"),
        ("Front,Price", "45,20", "column D (Front): the column may have prices of 'Front'"),
        ("Front,Price", "$45,20", "column D (Front): the column may have prices"),
        ("Front,Price", "Free,20", "column D (Front): the column may have prices"),
        ("Front,Price", "#REF!,20", "column D (Front): the column may have prices"),
        ("Front,Price", "members pay 45 €,20", "column D (Front): the column may have prices"),
        ("Price Front,Price Rear,Price Raer,Price", "45,,30,20", "column F (Price Raer): the hall"),
        ("PriceFront,Price", "45,20", "column D (PriceFront): the column may have prices"),
        ("Front EUR,Price", "45,20", "column D (Front EUR): the column may have prices"),
        ("Eintritt Front,Price", "45,20", "column D (Eintritt Front): the column may have prices"),
        ("Price,Price", "45,20", "column E (Price): an earlier column has another price"),
        ("Price,", "24,50", "column D (Price): '24' is followed by a number without a header"),
        (
            "Price Front,Price",
            "#MERGED!,20",
            "column D (Price Front): '#MERGED!' is part of a merged",
        ),
        (
            "Price,#MERGED!",
            "45,20",
            "column D (Price): '45' is followed by a number without a header",
        ),
        ("Price,Hall", "20,#REF!", "column E (Hall): '#REF!' is not a hall"),
        ("Price Front,Price Rear", "45,", "column E (Price Rear): there is no price for 'Rear'"),
    ] {
        let refusal = prices(headers, cells).expect_err(headers);
        assert!(refusal.starts_with(&format!("line 2, {expected}")), "{refusal}");
    }
}

#[test]
fn unused_column_that_contradicts_its_line_refuses_it() {
    for (header, agrees, contradicts) in [
        ("Currency", "€", "CHF"),
        ("AM/PM", "PM", "a.m."),
        ("Time zone", "UTC", "Europe/Berlin"),
        ("Status", "Confirmed", "CANCELLED"),
        ("H/A", "H", "Away"),
    ] {
        let with = |cell: &str| prices(&format!("Price,{header}"), &format!("20,{cell}"));
        for cell in [agrees, ""] {
            assert_eq!(with(cell), Ok(vec![2_000; 3]), "{header}");
        }
        let refusal = with(contradicts).expect_err(header);
        assert!(refusal.starts_with(&format!("line 2, column E ({header}): '{contradicts}'")));
        assert!(refusal.ends_with(&format!("ignore={header}")), "{refusal}");
    }
}

#[test]
fn table_that_is_too_long_or_wide_is_refused_briefly() {
    let mut options = Options::new("EUR");
    options.lines_max = 500;
    let line = "2027-05-01,19:30,Gala,20\n";
    let table = |header: &str, lines| format!("Date,Time,Name,{header}\n{}", line.repeat(lines));
    assert_eq!(import_with(&table("Price", 500), &options).expect("a table").events.len(), 500);
    for (text, expected) in [
        (table("Price", 501), "more than 500 lines"),
        (table(&format!("Price {}", "x".repeat(40_000)), 1), "longer than a category's name"),
        (table(&"x,".repeat(600), 1), "more than 512 columns"),
    ] {
        let error = import_with(&text, &options).expect_err(expected).to_string();
        assert!(error.contains(expected) && error.len() < 300, "{error}");
    }
}

#[test]
fn prices_are_limited_for_a_hall_with_many_categories() {
    let category = |number: u8| Category { name: number.to_string(), colour: 0 };
    let map = SeatMap { categories: (0..200).map(category).collect(), ..SeatMap::default() };
    let text = format!("Date,Name,Price\n{}", "2027-05-01 19:30,Gala,20\n".repeat(10_001));
    let import = import(&text, &Options::new("EUR"), |_| Ok(Hall::new(&map, TimeZone::UTC)));
    let error = import.expect_err("too many prices").to_string();
    assert!(error.starts_with("10001 lines for 200 categories exceed the limit of"), "{error}");
}

#[test]
fn line_of_data_is_not_taken_for_numbered_headers() {
    let mut options = Options::new("EUR");
    options.columns = parse_columns("date=#1,time=#2,name=#3,price=#4").expect("a mapping");
    import_with("2027-05-01,19:30,Gala,20\n", &options).expect_err("no headers");
    for wrong in ["", "date", "date=", "doors=A", "date=A,date=B"] {
        parse_columns(wrong).expect_err(wrong);
    }
}

#[test]
fn event_id_depends_on_the_owner_but_not_on_prices() {
    let id = |price: &str, organisation| {
        let text = format!("Date,Time,Name,Price\n2027-05-01,19:30,Gala,{price}\n");
        let mut import = import_with(&text, &Options::new("EUR")).expect("a table");
        import.events.remove(0).expect("an event").id(VenueId(7), organisation)
    };
    assert_eq!(id("20", None), id("25", None));
    assert_ne!(id("20", None), id("20", Some(OrganisationId(1))));
}

fn at_town_hall(text: &str) -> Result<Import, PlanErrors> {
    let mut options = Options::new("EUR");
    options.venue = Some("Town Hall".to_owned());
    import_with(text, &options)
}

#[test]
fn table_with_one_possible_reading_is_imported_with_a_note() {
    for (headers, cells, front, note) in [
        ("Time,Price Front,Price Rear,Price Pit", "19:30,45,20,9", 4_500, "lacks were left out"),
        ("Time,Price,Front", "19:30,20,rows 1-3 closed", 2_000, "without a meaning"),
        ("Doors,Price", "7:30 pm,20", 2_000, "events start when doors open"),
        ("Time,Price,Location", "19:30,20,Main stage", 2_000, "taken for 'Town Hall'"),
    ] {
        let text = format!("Date,Name,{headers}\n2027-05-01,A,{cells}\n2027-05-02,B,{cells}\n");
        let Import { events, notes, .. } = at_town_hall(&text).expect(headers);
        let read: Vec<_> = events.into_iter().map(|it| it.map(|it| (it.time, it.prices))).collect();
        assert_eq!(read, vec![Ok((time(19, 30, 0, 0), vec![front, 2_000, 2_000])); 2]);
        assert!(notes.len() == 1 && notes[0].contains(note), "{notes:?}");
    }
}

#[test]
fn table_with_a_second_possible_reading_is_refused() {
    let table = |headers: &str, first: &str, second: &str| {
        let lines = format!("2027-05-01,A,20,19:30,{first}\n2027-05-02,B,20,19:30,{second}\n");
        at_town_hall(&format!("Date,Name,Price,{headers}\n{lines}"))
    };
    table("Doors,On stage", "", "20:30").expect_err("another time");
    for (headers, first, second) in [
        ("Time,Front", "as below", "45"),
        ("Time,Location", "Main stage", "Studio"),
        ("Time,Location", "Main stage", ""),
    ] {
        table(headers, first, second).expect(headers).events.remove(0).expect_err(second);
    }
}

#[test]
fn unused_column_that_may_change_an_event_gets_its_own_note() {
    for (header, cell, is_named) in [
        ("Cancelled", "yes", true),
        ("Cancelled", "no", false),
        ("Status", "tentative", true),
        ("Remark", "postponed to June", true),
        ("Until", "2027-05-09", true),
        ("Performances", "3", true),
        ("Doors", "19:00", false),
    ] {
        let text = format!("Date,Time,Name,Price,{header}\n2027-05-01,19:30,Gala,20,{cell}\n");
        let notes = import_with(&text, &Options::new("EUR")).expect("a table").notes;
        assert_eq!(notes.iter().any(|it| it.starts_with("column E")), is_named, "{notes:?}");
    }
}

#[test]
fn header_with_another_time_zone_than_the_halls_gets_a_warning() {
    for (header, is_warned) in [
        ("Start (ET)", true),
        ("start_cet", true),
        ("Time [Asia/Tokyo]", true),
        ("Time (UTC+2)", true),
        ("Time (UTC)", false),
        ("Jour et heure", false),
    ] {
        let mut options = Options::new("EUR");
        options.columns = parse_columns("time=#2").expect("a mapping");
        let text = format!("Date,{header},Name,Price\n2027-05-01,19:30,Gala,10\n");
        let notes = import_with(&text, &options).expect("a table").notes;
        assert_eq!(notes.iter().any(|it| it.contains("time zone")), is_warned, "{header}");
    }
}

fn fixtures(lines: [&str; 3]) -> Import {
    let lines = (1..).zip(lines).map(|(day, it)| format!("2027-05-0{day};15:00;9;{it}\n"));
    let text = format!("Datum;Zeit;Preis;Heim;Gast;Ergebnis\n{}", String::from_iter(lines));
    import_with(&text, &Options::new("EUR")).expect("a table")
}

#[test]
fn called_off_game_or_bye_is_refused_in_any_cell() {
    for (line, column) in [
        ("Eulen;Füchse;Abgesetzt", "Ergebnis"),
        ("Eulen;Füchse;afgelast", "Ergebnis"),
        ("Eulen;spielfrei;", "Gast"),
        ("BYE;Eulen;", "Heim"),
        ("Eulen;Füchse (verlegt);", "Gast"),
    ] {
        let events = fixtures(["Eulen;Bären;", line, "Eulen;Wale;"]).events;
        let refused = events.iter().filter_map(|it| it.as_ref().err()?.column.as_deref());
        assert_eq!(Vec::from_iter(refused), [column], "{line}");
    }

    for (name, is_event, is_noted) in [
        ("CANCELLED: Hamlet", false, false),
        ("Owls vs Bye", false, false),
        ("Hamlet is postponed", true, true),
        ("SV Nord spielfrei", true, true),
        ("Spielfrei SV Nord", true, true),
        ("Owls BYE", true, true),
        ("Owls bye week", true, true),
        ("Bye-Bye Birdie", true, false),
    ] {
        let text = format!("Date,Time,Name,Price\n2027-05-01,19:30,{name},20\n");
        let import = import_with(&text, &Options::new("EUR")).expect("a table");
        assert_eq!(
            (import.events[0].is_ok(), !import.notes.is_empty()),
            (is_event, is_noted),
            "{name}"
        );
    }
}

#[test]
fn value_in_an_otherwise_empty_column_is_named_in_any_language() {
    for blank in ["", "-:-"] {
        let played = |guest: &str| format!("Eulen;{guest};{blank}");
        let notes = fixtures([&played("Bären"), "Eulen;Füchse;elmarad", &played("Wale")]).notes;
        assert!(notes.iter().any(|it| it.contains("'elmarad' in line 3")), "{notes:?}");
    }
}

#[test]
fn mapping_of_one_team_is_refused() {
    let mut options = Options::new("EUR");
    options.columns = parse_columns("home=Club").expect("a mapping");
    let text = "Date,Time,Name,Club,Price\n2027-05-01,19:30,Gala,Owls,20\n";
    let error = import_with(text, &options).expect_err("no away team").to_string();
    assert!(error.contains("home has no effect without a column for away"), "{error}");
}
