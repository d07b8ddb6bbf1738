//! Readers of the tables that organisers import: their encoding, their cells, and each kind of list.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::sync::LazyLock;

use rowlock_client::plan::dates::{self, Order};
use rowlock_client::plan::orders::{self, OrderList, guests, subscribers};
use rowlock_client::plan::season::{self, Hall, Options};
use rowlock_client::plan::table::{self, Mapping};
use rowlock_client::plan::{csv, money, text};
use rowlock_cluster_import::spreadsheet::{self, number};
use rowlock_proto::seat_map::{Area, SeatMap};
use tempfile::NamedTempFile;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::{Checked, Parser, any_accepts, must, texts};

const CURRENCY: &str = "EUR";
/// Limit of a sheet's text. It is low, so that inputs reach it quickly.
const SHEET_BYTES_MAX: u64 = 64 << 10;

/// The hall that the lists are about.
static HALL: LazyLock<SeatMap> = LazyLock::new(|| {
    let list = "section,row,seat\nStalls,A,1\nStalls,A,2\nStalls,A,3\nStalls,B,1\nCircle,A,1\n";
    let mut map =
        csv::parse(list.as_bytes(), &csv::ColumnMapping::default()).expect("a valid seat list");
    map.areas.push(Area {
        name: "Pit".to_owned(),
        category: 0,
        capacity: 50,
        x_mm: 0,
        y_mm: 0,
        width_mm: 1_000,
        height_mm: 1_000,
    });
    map
});

pub(super) fn encoded_tables() -> Vec<Vec<u8>> {
    let table = "Block;Reihe;Platz\r\nSüd;\"A\";1\r\n";
    let marked = format!("\u{feff}{table}");
    vec![
        table.as_bytes().to_vec(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into_bytes(),
        b"sep=;\rBlock;Reihe\rS\xfcd;A\r".to_vec(),
    ]
}

/// Decodes a file with and without a named encoding, and looks for its headers.
pub(super) fn encoded_table(input: &[u8]) -> Checked {
    let mut has_headers = false;
    for encoding in [None, "windows-1252".parse::<text::Encoding>().ok()] {
        if let Ok(decoded) = text::decode(input, encoding) {
            has_headers |= !table::likely_headers(&decoded).is_empty();
        }
    }
    Ok(has_headers)
}

pub(super) fn cells() -> Vec<Vec<u8>> {
    texts(&[
        "2027-03-27",
        "Sat, 27.03.2027",
        "12 Nov 2027",
        "3/4/27",
        "19:30",
        "7:30 pm",
        "79.50",
        "24,50 €",
        "CHF 1'250.-",
        "#,##0.00",
    ])
}

pub(super) fn cell(input: &[u8]) -> Checked {
    const PARSERS: &[Parser] = &[
        |cell| dates::parse_date(cell, Order::Unknown).is_ok(),
        |cell| dates::parse_date(cell, Order::DayFirst).is_ok(),
        |cell| dates::parse_date(cell, Order::MonthFirst).is_ok(),
        |cell| dates::parse_time(cell).is_ok(),
        |cell| ["EUR", "CHF", "JPY", "KWD"].iter().any(|code| money::parse(cell, code).is_ok()),
        // As the number format of a workbook.
        |cell| !number::shown(1_234.5, cell).is_empty(),
    ];
    Ok(any_accepts(PARSERS, input))
}

pub(super) fn order_lists() -> Vec<Vec<u8>> {
    texts(&[
        "Order #,Name,Email,Section,Row,Seat,Qty,Price,Barcode,Status,Note\n\
         A-1,Anna Ek,Anna@Example.org,Stalls,A,1,1,24.50,0012345,Paid,x\n\
         A-2,,,Pit,,,2,10,,paid,\n\
         A-3,Bo,,Stalls,A,2,1,24.50,0012346,Refunded,\n",
        "Bestellung;Name;Block;Reihe;Platz;Barcode;Preis\n7;Ines;Stalls;A;3;0012347;\"24,50 €\"\n",
    ])
}

pub(super) fn order_list(input: &[u8]) -> Checked {
    let Ok(table) = std::str::from_utf8(input) else { return Ok(false) };
    let Ok(list) = orders::read(table, &Mapping::default(), &HALL, CURRENCY) else {
        return Ok(false);
    };
    check_seats(&list)
}

pub(super) fn people_lists() -> Vec<Vec<u8>> {
    texts(&[
        "Name;Email;Section;Row;Seat\nInes;ines@example.org;Stalls;A;1-2\nBo;;Circle;A;1\n",
        "Name,Email,Quantity\nAnna Ek,anna@example.org,2\nBo,,1\n",
    ])
}

/// Reads the input as a list of guests, and as one of subscribers.
pub(super) fn people_list(input: &[u8]) -> Checked {
    let Ok(table) = std::str::from_utf8(input) else { return Ok(false) };
    let mapping = Mapping::default();
    let has_guests = guests::read(table, &mapping).is_ok();
    match subscribers::read(table, &mapping, &HALL) {
        Ok(list) => check_seats(&list),
        Err(_) => Ok(has_guests),
    }
}

/// The orders that would be imported must have seats of the hall, and none twice.
fn check_seats(list: &OrderList) -> Checked {
    let accepted = list.orders.iter().filter(|order| !order.has_problem);
    let places = accepted.flat_map(|order| &order.tickets).map(|ticket| &ticket.place);

    let mut taken = BTreeSet::new();
    for seat in places.filter(|place| !place.standing) {
        must((seat.index as usize) < HALL.seat_count(), "a ticket has a seat outside the hall")?;
        must(taken.insert(seat.index), "two tickets have the same seat")?;
    }
    Ok(true)
}

pub(super) fn schedules() -> Vec<Vec<u8>> {
    texts(&[
        "Date,Time,Name,Price\n2027-05-01,19:30,Gala,20\n2027-03-28,02:30,Night,0\n",
        "Datum;Uhrzeit;Titel;Saal;Preis\nSa, 27.03.2027;19.30 Uhr;Faust;Studio;24,50 €\n",
    ])
}

pub(super) fn schedule(input: &[u8]) -> Checked {
    let Ok(table) = std::str::from_utf8(input) else { return Ok(false) };
    // Its clocks skip one hour of the year, and repeat another.
    let zone = rowlock_client::zones::find("Europe/Berlin").map_err(|error| error.to_string())?;
    let hall = Hall::new(&HALL, zone);
    Ok(season::import(table, &Options::new(CURRENCY), |_| Ok(hall.clone())).is_ok())
}

pub(super) fn sheets() -> Vec<Vec<u8>> {
    texts(&[r#"<office:document-content><table:table table:name="Hall">
<table:table-row table:number-rows-repeated="2"><table:table-cell/></table:table-row>
<table:table-row><table:table-cell table:number-columns-repeated="2"/>
<table:table-cell office:date-value="2027-04-03"><text:p>04/03/27</text:p></table:table-cell>
<table:table-cell table:number-columns-spanned="2"><text:p>A,<text:s/>&amp;&#66;</text:p></table:table-cell>
<table:covered-table-cell/></table:table-row></table:table></office:document-content>"#])
}

/// Reads the input as the content of an OpenDocument spreadsheet. A damaged archive would only fail its checksum.
pub(super) fn sheet(input: &[u8]) -> Checked {
    let file = pack(input).map_err(|error| format!("could not write a workbook: {error:#}"))?;
    Ok(spreadsheet::read(file.path(), None, SHEET_BYTES_MAX).is_ok())
}

fn pack(content: &[u8]) -> anyhow::Result<NamedTempFile> {
    let mut file = tempfile::Builder::new().suffix(".ods").tempfile()?;
    let stored = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);

    let mut archive = ZipWriter::new(&mut file);
    archive.start_file("content.xml", stored)?;
    archive.write_all(content)?;
    archive.finish()?;
    Ok(file)
}
