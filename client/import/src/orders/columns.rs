//! The columns of an order list, and the headers by which they are recognised.
//!
//! A header of `synonyms` states its meaning, so a cell that does not fit is refused. One of `inferred` only suggests
//! it, and a file may be right without that column: an unusable name or ticket type there gets a warning instead.

use std::collections::BTreeMap;
use std::fmt;

use csv::StringRecord;

use super::validity::{is_status_header, obeys_mapping};
use super::{Target, basis, cells};
use crate::mapping::{IGNORE, missing, takes_value, without_effect};
use crate::table::{Line, Mapping, column_letters, is_among, plain, shown};
use crate::unread::mentions;
use crate::{PlanErrors, dates, words};

/// The names under which columns are mapped by hand. The last four take a value instead of a header.
pub const FIELDS: &[&str] = &[
    "order",
    "barcode",
    "price",
    "section",
    "row",
    "seat",
    "area",
    "quantity",
    "type",
    "status",
    "currency",
    "event",
    "date",
    "name",
    "firstname",
    "lastname",
    "email",
    "phone",
    "address",
    "postcode",
    "city",
    "country",
    "attendee",
    "time",
    "unitprice",
    "total",
    "ordertotal",
    "fixedprice",
    "paidstatus",
    "unpaidstatus",
    "cancelledstatus",
];
/// Fields that are read only together with another.
const NEEDS: [(&str, &str); 6] = [
    ("time", "date"),
    ("row", "seat"),
    ("lastseat", "seat"),
    ("postcode", "address"),
    ("city", "address"),
    ("country", "address"),
];
/// Headers of a date that may be the purchase's.
const ANY_DATE: &str = "date|datum|datetime";
const ANY_TIME: &str = "time|uhrzeit|zeit|beginn|start";

/// A column of the file, and its meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Column {
    /// One of [`FIELDS`].
    pub field: &'static str,
    /// The column's letter in a spreadsheet.
    pub letter: String,
    pub header: String,
    /// True if neither the mapping nor the header states the meaning, as with `Product` for the ticket type.
    pub is_inferred: bool,
    pub(super) index: usize,
}

impl Column {
    pub(super) fn new(
        field: &'static str,
        headers: &StringRecord,
        index: usize,
        is_inferred: bool,
    ) -> Self {
        let header = headers.get(index).unwrap_or_default().to_owned();
        Self { field, letter: column_letters(index), header, is_inferred, index }
    }
}

/// Writes the beginning of a sentence, such as `Column D (Price)`.
impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Column {} ({})", self.letter, shown(&self.header))
    }
}

/// Returns the headers of a field in the form of `table::plain`. An earlier list takes precedence.
fn synonyms(field: &str) -> [&'static str; 2] {
    match field {
        "order" => [
            "order|ordernumber|orderno|ordernr|orderid|ordercode|orderref|orderreference|oldorder|oldordernumber|\
             bestellung|bestellnummer|bestellnr|auftrag|auftragsnummer|auftragsnr|commande|numérodecommande|pedido|ordine",
            "booking|bookingnumber|bookingid|bookingref|bookingreference|reference|confirmationnumber|buchung|\
             buchungsnummer|buchungsnr|vorgang|vorgangsnummer",
        ],
        "barcode" => [
            "barcode|oldbarcode|barcodenumber|ticketbarcode|ticketcode|ticketsecret|qrcode|qr|strichcode|codebarres",
            "code|secret|ean",
        ],
        "price" => [
            "price|ticketprice|pricepaid|preis|ticketpreis|einzelpreis|prix|precio|prezzo|prijs",
            "amount|amountpaid|paid|betrag|bruttopreis",
        ],
        "section" => [words::SECTION.first, words::SECTION.others],
        "row" => [words::ROW.first, words::ROW.others],
        "seat" => [words::SEAT.first, words::SEAT.others],
        "lastseat" => [words::LAST_SEAT.first, words::LAST_SEAT.others],
        "area" => ["standingarea|standing|stehbereich|stehplatzbereich", "area"],
        "quantity" => ["quantity|qty|anzahl|menge|quantité|cantidad", "places|count"],
        "type" => [
            "tickettype|pricetype|ticketart|ticketkategorie|preisart|tarif",
            "type|concession|ermäßigung",
        ],
        "status" => ["ticketstatus", "status|orderstatus|bestellstatus"],
        "currency" => ["currency|währung|waehrung|devise|moneda", ""],
        "event" => ["event|eventname|eventtitle|veranstaltung", "performance|show|vorstellung"],
        "date" => ["eventdate|performancedate|showdate|veranstaltungsdatum", ""],
        "name" => [
            "buyer|buyername|customername|purchasername|käufer|kaeufer|kundenname",
            "name|fullname|customer|kunde|nom|nombre",
        ],
        "firstname" => ["buyerfirstname|customerfirstname", "firstname|givenname|vorname|prénom"],
        "lastname" => ["buyerlastname|customerlastname", "lastname|surname|familyname|nachname"],
        "email" => [
            "buyeremail|customeremail|purchaseremail",
            "email|emailaddress|mail|emailadresse|courriel|correo",
        ],
        "phone" => [
            "phone|phonenumber|telephone|tel|buyerphone|customerphone|telefon|telefonnummer|téléphone",
            "mobile|mobil|handy",
        ],
        "address" => {
            ["address|postaladdress|billingaddress|adresse|anschrift", "street|straße|strasse"]
        }
        "postcode" => ["postcode|postalcode|zip|zipcode|plz|postleitzahl", ""],
        "city" => ["city|town|ort|stadt", ""],
        "country" => ["country|land", ""],
        _ => ["", ""],
    }
}

/// Returns the headers that Eventbrite, pretix and others use for a field, best first.
fn inferred(field: &str) -> &'static str {
    match field {
        "order" => "bestellid|bestellcode",
        "barcode" => "barcodenr|barcodenummer|strichcodenr|strichcodenummer",
        "price" => {
            "unitprice|priceeach|priceperticket|stückpreis|linetotal|totalpaid|totalprice|totalamount|total|\
            grosssales|gesamtzahlungsbetrag|gesamtpreis|gesamtbetrag|gesamtsumme|gesamt|summe|bruttoumsatz|ordertotal|bestellsumme"
        }
        "section" => "seatzone|seatsection|sitzbereich|seatinglocation1",
        "row" => "seatrow|seatinglocation2",
        "seat" => "seatinglocation3",
        "reference" => {
            "customernumber|customerno|customernr|customerid|accountnumber|accountno|accountid|acctid|patronnumber|\
            patronid|subscribernumber|subscriberno|subscriberid|membernumber|memberno|memberid|kundennummer|kundennr|kdnr|\
            abonnentennummer|abonnentennr|abonummer|abonr|mitgliedsnummer"
        }
        "quantity" => {
            "ticketquantity|ticketqty|ticketcount|numberoftickets|nooftickets|oftickets|numberofseats|noofseats|\
            ofseats|seatcount|tickets|ticketanzahl|ticketmenge|anzahltickets|anzahldertickets|anzahlkarten|anzahlplätze|\
            karten|stückzahl|positions|positionen"
        }
        "type" => "ticketclass|tickettyp|product|produkt",
        "event" => "veranstaltungstitel|veranstaltungsname",
        "date" => {
            "eventstartdate|eventstart|eventdatetime|dateattending|sessiondate|vorstellungsdatum|eventdatum|\
            startdatumdesevents|startdate|startdatum|beginn|termin|date|datum|datetime"
        }
        "time" => {
            "eventstarttime|eventtime|performancetime|showtime|starttime|startzeitdesevents|startzeit|time|uhrzeit|zeit|\
            beginn|start"
        }
        "name" => "invoiceaddressname|rechnungsadressename|billingname",
        "firstname" => "purchaserfirstname|vornamedeskäufers|attendeefirstname",
        "lastname" => {
            "buyersurname|purchaserlastname|nachnamedeskäufers|attendeelastname|attendeesurname"
        }
        "attendee" => "attendeename|nameteilnehmerin|teilnehmername",
        "email" => "emailadressedeskäufers|attendeeemail",
        "phone" => "cellphone|mobilephone|mobiltelefon",
        "address" => "invoiceaddressstreet|rechnungsadressestraße|billingaddress1",
        "postcode" => "invoiceaddresszipcode|rechnungsadresseplz|billingzip",
        "city" => "invoiceaddresscity|rechnungsadressestadt|billingcity",
        "country" => "invoiceaddresscountry|rechnungsadresseland|billingcountry",
        _ => "",
    }
}

/// Finds the columns that may have each of `fields`. The order number and the price must have one.
pub(super) fn find(
    fields: &[&'static str],
    headers: &StringRecord,
    mapping: &Mapping,
    currency: &str,
) -> Result<Vec<Column>, PlanErrors> {
    let currency = currency.to_lowercase();
    let with_currency =
        format!("price{currency}|preis{currency}|pricein{currency}|preisin{currency}");
    // A header that the mapping names and the file lacks is reported once, not for each field.
    let named = mapping.columns(headers)?;
    let is_basis = |field: &str| basis::FIELDS.iter().any(|it| it.0 == field);
    let mut prices = named.iter().map(|it| it.0).filter(|&it| it == "price" || is_basis(it));
    let (price, None) = (prices.next().unwrap_or("price"), prices.next()) else {
        return Err(PlanErrors::one("", "map only one of price, unitprice, total and ordertotal"));
    };
    let has_fixed_price = mapping.fixed_price().is_some();
    if has_fixed_price && mapping.names_column(price) {
        return Err(PlanErrors::one("", format!("map only one of fixedprice and {price}")));
    }
    let free = headers.iter().map(plain).enumerate();
    let free: Vec<_> =
        free.filter(|(at, word)| !word.is_empty() && named.iter().all(|it| it.1 != *at)).collect();
    // Of equal headers the last comes first: pretix has the attendee's address, and then the buyer's.
    let among = |words: &str| -> Vec<usize> {
        let is =
            |header: &str, word| header == word || header.strip_suffix(&currency) == Some(word);
        let words = words.split('|').filter(|it| !it.is_empty());
        words.filter_map(|word| free.iter().rfind(|it| is(&it.1, word))).map(|it| it.0).collect()
    };
    let (mut columns, mut errors) = (Vec::new(), PlanErrors::default());
    for &field in fields.iter().filter(|it| !is_basis(it) && !takes_value(it)) {
        if field == "price" && has_fixed_price {
            continue;
        }
        let meaning = if field == "price" { price } else { field };
        let is_mapped = mapping.has(meaning);
        if matches!(field, "firstname" | "lastname" | "attendee")
            && mapping.has("name")
            && !is_mapped
        {
            continue;
        }
        let mut words = synonyms(field).to_vec();
        words.extend((field == "price").then_some(with_currency.as_str()));
        let is_address = matches!(field, "address" | "postcode" | "city" | "country");
        let guesses = if is_mapped { Vec::new() } else { among(inferred(field)) };
        let (mut found, is_inferred) = match mapping.column(headers, meaning, &words) {
            _ if is_address && !guesses.is_empty() && !mapping.has("address") => (guesses, true),
            Ok(Some(index)) => (vec![index], false),
            Ok(None) => (guesses, true),
            Err(_) if is_address || field == "status" => (among(&words.join("|")), is_address),
            Err(error) => {
                errors.add(error);
                continue;
            }
        };
        // Barcodes can't be added to orders later, so a file without them has to say so.
        let needs_barcode = field == "barcode" && !is_mapped;
        if found.is_empty() && (needs_barcode || matches!(field, "order" | "price")) {
            errors.add(missing(headers, field));
            if needs_barcode {
                errors.push(
                    "",
                    "export the barcodes too, or map barcode=- if the old tickets need not admit",
                );
            } else if field == "price" {
                errors
                    .push("", "if the file has no prices, map fixedprice=AMOUNT for every ticket");
            }
        }
        // `confirm` chooses among dates and times by their cells.
        if !matches!(field, "date" | "time") {
            found.truncate(1);
        }
        columns
            .extend(found.into_iter().map(|index| Column::new(field, headers, index, is_inferred)));
    }
    if !mapping.has("status") || mapping.names_column("status") {
        for (index, _) in free.iter().filter(|(_, word)| is_status_header(word)) {
            if columns.iter().all(|it| it.index != *index) {
                columns.push(Column::new("status", headers, *index, true));
            }
        }
    }
    errors.or(columns)
}

/// Drops the inferred columns whose cells don't bear their meaning out, and all but one date and time.
pub(super) fn confirm<I: Iterator<Item = Line>>(
    columns: &mut Vec<Column>,
    headers: &StringRecord,
    lines: impl Fn() -> I,
    target: Option<&Target>,
) {
    let any = |column: &Column, fits: &dyn Fn(&str) -> bool| {
        lines().any(|line| fits(&line.cell(column.index)))
    };
    let choose = |field, fits: &dyn Fn(&Column) -> bool| {
        columns
            .iter()
            .find(|it| it.field == field && (!it.is_inferred || fits(it)))
            .map(|it| it.index)
    };
    let has_order_date = headers
        .iter()
        .any(|it| mentions(it, "orderdate|saledate|purchasedate|bestelldatum|kaufdatum"));
    let date = choose("date", &|it| {
        if is_among(ANY_DATE, &plain(&it.header)) && !has_order_date {
            any(it, &|cell| target.is_some_and(|target| target.is_before(cell)))
        } else {
            // Dates that can't be parsed, such as a spreadsheet's `46466.8125`, still tell performances apart.
            let is_named_well = !is_among(ANY_DATE, &plain(&it.header));
            any(it, &|cell| {
                dates::is_date(cell)
                    || (is_named_well
                        && cell.contains(char::is_numeric)
                        && dates::parse_time(cell).is_err())
            })
        }
    });
    let time = date.and_then(|date| {
        choose("time", &|it| {
            let is_of_date = it.index == date + 1 || !is_among(ANY_TIME, &plain(&it.header));
            is_of_date && any(it, &|cell| dates::parse_time(cell).is_ok())
        })
    });
    // A table of subscribers has no order numbers.
    let groups = ["order", "reference", "email", "name", "lastname"];
    let order = groups.into_iter().find_map(|field| choose(field, &|_| true)).unwrap_or_default();
    let quantity = choose("quantity", &|it| {
        any(it, &|cell| cells::quantity(cell).is_some()) && !counts_lines(lines(), order, it.index)
    });
    let chosen = [("date", date), ("time", time), ("quantity", quantity)];
    columns.retain(|it| {
        chosen.iter().all(|&(field, index)| it.field != field || index == Some(it.index))
    });
}

/// Refuses a mapping with a rule that the chosen `columns` don't obey. Every reader of orders, subscribers and guests
/// calls this last, so that no step before it can drop a rule unnoticed.
pub(super) fn check_rules(
    columns: &[Column],
    headers: &StringRecord,
    mapping: &Mapping,
) -> Result<(), PlanErrors> {
    let has = |field: &str| columns.iter().any(|it| it.field == field);
    let mut errors = PlanErrors::default();
    for (meaning, index) in mapping.columns(headers)? {
        let field = if basis::FIELDS.iter().any(|it| it.0 == meaning) { "price" } else { meaning };
        let is_chosen = columns.iter().any(|it| it.field == field && it.index == index);
        let needed = NEEDS.iter().find(|it| it.0 == field).map(|it| it.1);
        match needed.filter(|it| !has(it)) {
            Some(needed) => errors.add(without_effect(meaning, &format!("a column for {needed}"))),
            None if is_chosen || meaning == IGNORE => {}
            None => errors.push(
                "",
                format!("the column mapping of {meaning} has no effect here; remove the rule"),
            ),
        }
    }

    if let Some(rule) = mapping.status_rule()
        && !columns.iter().any(|it| it.field == "status" && obeys_mapping(it, mapping))
    {
        errors.add(without_effect(rule, "a column for status"));
    }
    errors.or(())
}

/// Returns true if a column repeats the number of its order's lines, which are then one ticket each.
fn counts_lines(lines: impl Iterator<Item = Line>, order: usize, column: usize) -> bool {
    let mut orders: BTreeMap<String, (usize, Option<usize>)> = BTreeMap::new();
    for line in lines {
        let stated = cells::quantity(&line.cell(column));
        let (count, first) = orders.entry(line.cell(order).into_owned()).or_insert((0, stated));
        *count += 1;
        if stated.is_some() && stated != *first {
            return false;
        }
    }
    orders.values().any(|it| it.0 > 1) && orders.values().all(|it| it.1 == Some(it.0))
}
