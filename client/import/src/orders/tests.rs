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
    assert_eq!(
        first,
        "line 3, column D (seat): line 2 has the same seat; correct or remove one of them"
    );
}

#[test]
fn repeated_seat_is_refused_after_a_lone_carriage_return() {
    let text = "order,section,row,seat,barcode,price\n1,Stalls,A,1,111,10\r2,Stalls,A,1,222,10\n";
    assert_eq!(problems(text), [(3, "seat", ErrorCode::SeatRepeated.as_str())]);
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
        1,Pit,5,a,Tosca,EUR,paid\n2,Pit,5,b,Aida,EUR,paid\n3,Pit,5,c,Tosca,USD,paid\n4,Pit,5,d,Tosca,€,maybe\n";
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

/// Reads a file for Tosca on 3 April 2027 at 19:30 in Berlin, at 40.00. Returns the prices or the refused columns, and
/// the columns with warnings.
fn outcome(text: &str, mapping: &str) -> String {
    outcome_lasting(3, text, mapping)
}

fn outcome_lasting(hours: u64, text: &str, mapping: &str) -> String {
    let start: jiff::Timestamp = "2027-04-03T17:30:00Z".parse().unwrap();
    let start_ms = start.as_millisecond().unsigned_abs();
    let target = Target::new("Tosca", start_ms, "Europe/Berlin", &[4_000])
        .with_period(start_ms, start_ms + hours * 3_600_000);
    let mapping = if mapping.is_empty() {
        Mapping::default()
    } else {
        Mapping::parse(mapping, FIELDS).unwrap()
    };
    let list = read_for(text, &mapping, &hall(), "EUR", Some(&target)).unwrap();
    let tickets =
        list.orders.iter().flat_map(|it| &it.tickets).filter(|_| list.problems.is_empty());
    let mut words: Vec<_> =
        tickets.map(|it| money::format(it.price, "EUR").replace(".00", "")).collect();
    words.extend(
        list.problems.iter().map(|it| format!("refused:{}", it.column.as_ref().unwrap().header)),
    );
    words.extend(
        list.warnings.iter().map(|it| format!("warned:{}", it.split(['(', ')']).nth(1).unwrap())),
    );
    words.join(" ")
}

/// Each case has further headers, their cells for a ticket at 1.00 and for one at 2.00, and the outcome.
fn check_columns(cases: &[[&str; 4]]) {
    for [headers, first, second, expected] in cases {
        let text = format!("Order;Area;Price;{headers}\n1;Pit;1;{first}\n2;Pit;2;{second}\n");
        assert_eq!(outcome(&text, "barcode=-"), *expected, "{text}");
    }
}

#[test]
fn column_that_says_whether_is_obeyed_or_named() {
    check_columns(&[
        ["Attendee Status", "Attending", "Not Attending", "1"],
        ["Attendee Status", "Attending", "Transferred", "1 2 warned:Attendee Status"],
        ["Status", "paid", "Checked In", "1 2 warned:Status"],
        ["Status", "paid", "pending", "1 warned:Status"],
        ["Status", "paid", "partially refunded", "refused:Status"],
        ["Status;Order status", "valid;paid", "valid;refunded", "1 warned:Order status"],
        ["Cancelled?", "no", "TRUE", "1"],
        ["Storniert am", "", "01.02.2027", "1"],
        ["Valid", "1", "0", "1"],
        ["Paid", "Yes", "No", "1 warned:Paid"],
        ["Paid", "1.00", "0", "1 2 warned:Paid"],
        ["Refunded", "0.00", "0.50", "1 2 warned:Refunded"],
        ["Qty;Refunded", "1;0", "2;1", "1 2 2 warned:Refunded"],
        ["Refund amount", "0.00", "2.00", "1 2 warned:Refund amount"],
        ["Remark", "", "was refunded in May", "1 2 warned:Remark"],
        ["", "", "void", "1 2 warned:"],
        ["Geldig", "ja", "nee", "1 2 warned:Geldig"],
        ["Item", "Ticket", "Donation", "1 2 warned:Item"],
        ["State;Refund amount;Newsletter;County", "CA;0;yes;Kent", "NY;;no;Essex", "1 2"],
    ]);
    let text = "Order,Area,Price,Barcode,Status\n1,Pit,1,a,cancelled";
    assert_eq!(outcome(text, "status=-"), "1 warned:Status");
    assert_eq!(outcome(text, "ignore=Status"), "1");
}

#[test]
fn column_that_says_for_when_is_obeyed_or_named() {
    check_columns(&[
        ["Event date", "2027-04-03", "Sat, 3 Apr 2027 7:30 PM CEST", "1 2"],
        ["Event date", "2027-04-03T17:30:00Z", "2027-04-03 19:30:00+02:00", "1 2"],
        ["Event date", "2027-04-03 19:30", "2027-04-03 18:30", "1 warned:Event date"],
        [
            "Event date",
            "2027-04-03 19:00",
            "2027-04-04 19:00",
            "1 warned:Event date warned:Event date",
        ],
        ["Event date", "2027-04-03 15:00", "2027-04-04", "refused:Event date refused:Event date"],
        ["Event date", "04/03/2027", "04/13/2027", "1 warned:Event date"],
        ["Event date", "04/03/2027", "03/04/2027", "refused:Event date refused:Event date"],
        ["Event date", "Easter", "Easter", "1 2 warned:Event date"],
        ["Event date", "2027-04-03", "Easter", "refused:Event date"],
        ["Show date;Time", "3.4.2027;19.30 Uhr", "3.4.2027;15:00", "1 warned:Show date"],
        ["Datum;Beginn", "3.4.2027;19:30", "4.4.2027;19:30", "1 warned:Datum"],
        ["Start date", "46480.8125", "46481.8125", "refused:Start date refused:Start date"],
        // These may be the days of the purchases.
        ["Date", "2027-04-03", "2027-03-01", "1 2 warned:Date"],
        ["Order date", "2027-04-03", "2027-03-01", "1 2"],
        ["Speeldag", "2027-04-03", "2027-04-04", "1 2 warned:Speeldag"],
        ["Session", "Evening", "Matinee", "1 2 warned:Session"],
        ["Event", "TOSCA", "Tosca", "1 2"],
        ["Event", "Aida", "Aida", "1 2 warned:Event"],
    ]);
}

#[test]
fn column_that_says_how_many_is_obeyed_or_named() {
    check_columns(&[
        ["No. of tickets", "1", "2.0", "1 2 2"],
        ["Tickets", "1 x Adult", "2 x Adult", "1 2 warned:Tickets"],
        ["Add-ons quantity", "0", "1", "1 2 warned:Add-ons quantity"],
        ["Party size", "1", "4", "1 2 warned:Party size"],
        ["Qty;Total paid", "1;1", "2;3.50", "1 2 2 warned:Total paid"],
    ]);
    let counted = "Order,Area,Price,Barcode,Tickets\n1,Pit,5,a,2\n1,Pit,5,b,2\n2,Pit,5,c,1";
    assert_eq!(outcome(counted, ""), "5 5 5 warned:Tickets");
}

#[test]
fn amount_is_for_a_ticket_a_line_or_an_order() {
    for (header, lines, mapping, expected) in [
        ("Price", "2,10", "", "10 10"),
        ("Line total", "3,10", "", "3.34 3.33 3.33"),
        ("Total (EUR)", "2,10", "", "5 5 warned:Total "),
        ("Amount paid", "2,10", ",unitprice=#4", "10 10"),
        ("Price paid", "2,10", "", "10 10 warned:Price paid"),
        ("Booking price", "1,30 1,30", ",price=#4", "30 30 warned:Booking price"),
        ("Amount", "1,10", "", "10"),
        ("Amount", "2,40", "", "40 40 warned:Amount"),
        ("Amount", "2,80", "", "40 40 warned:Amount"),
        ("Amount", "2,10", ",total=Amount", "5 5"),
        ("Order total", "2,30 1,30", "", "10 10 10"),
        ("Order total", "1,30 1,", "", "15 15"),
        ("Order total", "1,30 1,20", "", "refused:Order total"),
        ("Order total,Void", "1,30,no 1,30,yes", "", "refused:Order total"),
        ("Total", "1,30 1,20", "", "30 20"),
        ("Total", "1,30 1,30", "", "refused:Total"),
        ("Total", "1,30 1,30", ",price=Total", "30 30 warned:Total"),
        ("Total", "1,30 1,30", ",ordertotal=Total", "15 15"),
    ] {
        let text = format!("Order,Area,Qty,{header}\n1,Pit,{}", lines.replace(' ', "\n1,Pit,"));
        assert_eq!(outcome(&text, &format!("barcode=-{mapping}")), expected, "{text}");
    }
}

#[test]
fn unclear_amount_is_read_one_way_for_the_whole_file() {
    for (lines, expected) in [
        ("2,40", "40 40 warned"),
        ("2,25", "25 25 warned"),
        ("2,44 1,44", "44 44 44 warned"),
        ("2,90 3,90", "90 90 90 90 90 warned"),
        ("2,40 1,20 2,20", "40 40 20 20 20 warned"),
        ("4,100", "25 25 25 25 warned"),
        ("2,80 2,30", "40 40 15 15 warned"),
        ("2,20 3,30", "10 10 10 10 10 warned"),
        ("1,20 2,40 2,80", "20 20 20 40 40 warned"),
        ("3,45", "45 45 45 warned"),
        ("2,10", "10 10 warned"),
        ("2,40 4,100", "refused"),
    ] {
        for header in ["Amount paid", "Amount", "Betrag", "Paid"] {
            let lines = lines.replace(' ', "\n1,Pit,");
            let text = format!("Order,Area,Qty,{header}\n1,Pit,{lines}");
            let found = outcome(&text, "barcode=-");
            assert!(found.starts_with(&format!("{expected}:{header}")), "{text}: {found}");
        }
    }
}

/// Each line has an order number, a quantity and an amount.
#[test]
fn mapped_price_is_for_one_ticket_unless_the_file_shows_a_total() {
    for (header, lines, expected) in [
        ("Amount incl. booking fee", "A,1,42 A,1,42", "42 42"),
        ("Amount incl. booking fee", "A,1,84 A,1,84", "84 84"),
        ("Amount incl. booking fee", "A,1,42 A,1,21", "42 21"),
        ("Amount incl. booking fee", "A,1,42 A,1,0", "42 0"),
        ("Amount incl. booking fee", "A,2,42", "42 42"),
        ("Ticket + booking fee", "A,1,55 A,1,55", "55 55"),
        ("Betrag inkl. Bestellgebühr", "A,1,55 A,1,55", "55 55"),
        ("Total incl. booking fee", "A,1,42 A,1,42", "42 42"),
        ("Invoice amount", "A,1,42 A,1,42", "42 42"),
        ("Invoice amount", "A,1,70 A,1,70 B,1,70", "70 70 70"),
        ("Booking total", "A,1,42 A,1,21", "42 21"),
        ("Price incl. sales tax", "A,2,30", "30 30"),
        ("Sales price", "A,2,30", "30 30"),
        ("Item amount", "A,2,30", "30 30"),
        ("Total", "A,2,44", "44 44"),
        ("Total", "A,2,30 B,1,30", "30 30 30"),
        ("Amount paid", "A,2,70", "70 70"),
        ("Amount paid", "A,2,40 B,2,100", "40 40 100 100"),
        ("Amount paid", "A,2,40 B,2,80", "refused:Amount paid refused:Amount paid"),
        // These are totals.
        ("Amount incl. booking fee", "A,1,84 A,1,", "42 42"),
        ("Amount incl. booking fee", "A,1,84 A,1,84 B,1,42", "42 42 42"),
        ("Total incl. booking fee", "A,1,84 A,1,84", "42 42"),
        ("Invoice amount", "A,1,60 A,1,60", "30 30"),
        ("Order total", "A,1,40 A,1,40", "20 20"),
        ("Order total", "A,1,80 A,1,80 B,1,80 B,1,8", "refused:Order total"),
        ("Line total", "A,2,40", "20 20"),
        ("Item amount", "A,2,84", "42 42"),
        ("Gross sales", "A,2,60", "30 30"),
        ("Total", "A,2,40 B,2,80", "20 20 40 40"),
        ("Amount paid", "A,2,84", "42 42"),
        ("Amount paid", "A,2,70 B,1,35", "35 35 35"),
    ] {
        let text = format!("Area,Order,Qty,{header}\nPit,{}", lines.replace(' ', "\nPit,"));
        let found = outcome(&text, "barcode=-,price=#4");
        assert_eq!(found.split(" warned").next(), Some(expected), "{text}");
    }
}

/// The ticket for the first date costs 1.00, the next 2.00, and so on.
#[test]
fn lines_for_every_day_of_the_event_are_imported() {
    for (hours, header, dates, expected) in [
        (50, "Date", "2027-04-03,2027-04-04", "1 2"),
        (50, "Date", "2027-04-03,2027-04-05,2027-04-06", "1 2"),
        (50, "Event date", "2027-04-04", "1"),
        (50, "Event date", "2027-04-02,2027-04-04", "2"),
        (50, "Event date", "03/04/2027,04/04/2027,05/04/2027", "1 2 3"),
        (50, "Event date", "2027-04-03 19:00,2027-04-04 11:00,2027-04-05 23:00", "1 2"),
        (50, "Event date", "2027-04-06", "refused:Event date"),
        (20, "Event date", "2027-04-03,2027-04-04", "1 2"),
        // Days of purchase, one of them during the event.
        (50, "Date", "2027-03-01,2027-04-04", "1 2"),
        // One long night.
        (9, "Event date", "2027-04-03,2027-04-04", "1"),
        (9, "Event date", "2027-04-03 19:30,2027-04-03 22:00", "1"),
    ] {
        let mut lines = vec![format!("Order,Area,Price,{header}")];
        lines.extend((1..).zip(dates.split(',')).map(|(at, date)| format!("{at},Pit,{at},{date}")));
        let found = outcome_lasting(hours, &lines.join("\n"), "barcode=-");
        assert_eq!(found.split(" warned").next(), Some(expected), "{hours} hours: {dates}");
    }
}

#[test]
fn exports_of_eventbrite_and_pretix_need_no_mapping() {
    let eventbrite = "Order ID,Order date,Attendee first name,Attendee email,Event name,Event start date,Event start time,\
        Event timezone,Ticket quantity,Ticket type,Ticket price,Buyer first name,Buyer Surname,Buyer email,\
        Seating location 1,Seating location 2,Seating location 3,Barcode number
1,2027-01-02 10:00:00,Ida,Info Requested,Tosca,2027-04-03,19:30:00,Europe/Berlin,1,Adult,30.00,Ann,Ek,a@example.org,Circle,A,1,11
1,2027-01-02 10:00:00,Bo,b@example.org,Tosca,2027-04-03,19:30:00,Europe/Berlin,1,Pit,20.00,Ann,Ek,a@example.org,,,,12
TOTALS,,,,,,,,2,,50.00,,,,,,,";
    assert_eq!(outcome(eventbrite, ""), "30 20 warned:Order ID");
    let german = "Bestellnr.;Bestelldatum;Vorname;Nachname;Anzahl;Ticketart;Barcode-Nr.;Gesamtzahlungsbetrag;\
        Eventbrite-Gebühren;Teilnehmerstatus\n1;02.01.27;Ann;Ek;1;Pit;11;9,50;1;Nimmt teil\n1;02.01.27;Bo;Ek;1;Pit;12;9,50;1;Nimmt teil";
    assert_eq!(outcome(german, ""), "9.50 9.50");
    let pretix = "Veranstaltungstitel;Bestellnummer;Position;Status;Telefonnummer;Bestelldatum;Bestelluhrzeit;Termin;Beginn;Ende;\
        Produkt;Preis;Name Teilnehmer*in;Adresse;Ticket-Code;Sitzbereich;Sitzreihe;Sitzplatz-Nummer;Gesperrt;\
        Zusatzprodukt zu Position;Rechnungsadresse: Name;Rechnungsadresse: Straße
Tosca;A;1;bezahlt;'+4930123;2027-01-02;10:00:00;Premiere;2027-04-03 19:30:00;2027-04-03 22:00:00;Normal;30.00;Ida;;a;Circle;A;1;;;;Kai 2
Tosca;A;2;bezahlt;;;;Premiere;2027-04-03 19:30:00;;Heft;3.00;;;b;;;;;1;;
Tosca;B;1;storniert (bezahlte Gebühr);;;;Premiere;2027-04-03 19:30:00;;Normal;31.00;;;c;Circle;A;1;;;;
Tosca;C;1;bezahlt;;;;Premiere;2027-04-03 19:30:00;;Normal;32.00;;;d;Stalls;A;1;Ja;;;";
    assert_eq!(outcome(pretix, ""), "30 warned:Gesperrt warned:Zusatzprodukt zu Position");
    assert_eq!(read_mapped(pretix, "").unwrap().orders[0].buyer, ["Ida", "", "+4930123", "Kai 2"]);
    let check_in_list = "Order code,Attendee name,Product,Price,Checked in,Paid,Secret,Seat zone,Seat row,Seat number\n\
        A,Ann,Adult,30.00,,Yes,a,Ground floor,B,1";
    assert_eq!(outcome(check_in_list, ""), "30 warned:Seat zone");
}

#[test]
fn details_of_two_people_are_not_mixed_and_two_buyers_are_refused() {
    let text = "order,area,price,barcode,name,email\n1,Pit,5,a,Ann,\n1,Pit,5,b,Bo,bo@example.org\n";
    assert_eq!(read_mapped(text, "").unwrap().orders[0].buyer, ["Ann", "", "", ""]);
    assert_eq!(problems(&text.replace("name", "buyer")), [(3, "name", "invalid")]);
}

#[test]
fn mapping_supplies_a_price() {
    let text = "order,area,qty\n1,Pit,2\n";
    let error = |mapping| read_mapped(text, mapping).unwrap_err().to_string();
    assert_eq!(outcome(text, "barcode=-,fixedprice=12.50"), "12.50 12.50");
    assert!(error("barcode=-,price=-").contains("fixedprice=AMOUNT"));
    assert!(error("barcode=-,fixedprice=dear").contains("fixedprice"));
    assert!(error("barcode=-,fixedprice=1,total=qty").contains("only one of"));
}

#[test]
fn mapping_says_what_a_status_means() {
    let text = "order,area,price,status\n1,Pit,1,GOT\n2,Pit,2,Due\n3,Pit,3,gone\n4,Pit,4,kept\n";
    let rules = "barcode=-,paidstatus=got,paidstatus=kept,unpaidstatus=due";
    assert_eq!(outcome(text, rules), "refused:status warned:status");
    assert_eq!(outcome(text, &format!("{rules},cancelledstatus=gone")), "1 4 warned:status");
    assert!(Mapping::parse("paidstatus=a,unpaidstatus=A", FIELDS).is_err());
}

#[test]
fn time_zone_in_a_header_gets_a_warning() {
    let text = "order,area,price,Start UTC\n1,Pit,1,2027-04-03 19:30\n";
    assert_eq!(outcome(text, "barcode=-,date=#4"), "1 warned:Start UTC");
}

#[test]
fn mapping_without_effect_is_refused_by_every_reader() {
    let text = "Order,Name,Area,Price,Barcode,Extra\n1,Ann,Pit,5,a,14:00\n";
    for (rule, needs) in [
        ("time=Extra", "date"),
        ("city=Extra", "address"),
        ("row=Extra", "seat"),
        ("cancelledstatus=gone", "status"),
    ] {
        let error = read_mapped(text, rule).expect_err(rule).to_string();
        assert!(error.contains(&format!("no effect without a column for {needs}")), "{error}");
    }

    let mapping = Mapping::parse("postcode=Extra", subscribers::FIELDS).unwrap();
    subscribers::read(text, &mapping, &hall()).expect_err("no street");
    let mapping = Mapping::parse("paidstatus=yes", FIELDS).unwrap();
    guests::read(text, &mapping).expect_err("no status");
}

#[test]
fn mapped_words_apply_to_a_mapped_column_of_any_header() {
    let text = "order,area,price,Paid\n1,Pit,1,cash\n2,Pit,2,gone\n";
    assert_eq!(outcome(text, "barcode=-,status=Paid,paidstatus=cash,cancelledstatus=gone"), "1");
}

/// Returns the warnings of a list that has a ticket for each of `cells`.
fn warnings_of(header: &str, cells: &[&str]) -> String {
    let lines = (1..).zip(cells).map(|(order, cell)| format!("{order},Pit,5,{cell}\n"));
    let text = format!("Order,Area,Price,{header}\n{}", String::from_iter(lines));
    read_mapped(&text, "barcode=-").unwrap().warnings.join("\n")
}

#[test]
fn warning_of_an_unread_column_lists_its_values_with_their_lines() {
    let warning =
        warnings_of("review_status", &["approved", "declined", "invited", "approved", ""]);
    let values = "'declined' in line 3, 'invited' in line 4, 'approved' in 2 lines (2, 5), nothing in line 6";
    assert!(warning.contains(values), "{warning}");

    let remarks = Vec::from_iter((0..300).map(|number| format!("remark {number}")));
    let mut cells = Vec::from_iter(remarks.iter().map(String::as_str));
    cells.push("refunded");
    let warning = warnings_of("Remark", &cells);
    assert!(warning.contains("it has 'refunded' in line 302"), "{warning}");
}

#[test]
fn cancellation_in_a_cell_that_is_read_gets_a_warning() {
    let warning = warnings_of("Name", &["Ann Ek", "Bo Berg STORNIERT"]);
    assert!(warning.contains("'Bo Berg STORNIERT' in line 3"), "{warning}");
}

#[test]
fn column_that_may_say_where_a_seat_is_gets_a_warning() {
    for (header, cell, expected) in [
        ("Level", "Upper", "5 warned:Level"),
        ("Szint", "Gallery", "5 warned:Szint"),
        ("Szint", "circle", "5 warned:Szint"),
        ("Price level", "Adult", "5"),
    ] {
        let text = format!("Order,{header},Row,Seat,Price\n1,{cell},B,1,5\n");
        assert_eq!(outcome(&text, "barcode=-,price=Price"), expected);
    }
}

#[test]
fn event_in_an_unknown_time_zone_gets_no_orders() {
    let target = Target::new("Tosca", 0, "Atlantis/Centre", &[]);
    let text = "Order,Area,Price,Barcode\n1,Pit,5,a\n";
    let error = read_for(text, &Mapping::default(), &hall(), "EUR", Some(&target)).unwrap_err();
    assert!(error.to_string().contains("unknown time zone"), "{error}");
}
