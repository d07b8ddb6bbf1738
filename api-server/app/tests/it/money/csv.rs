//! Tests of `src/money/csv.rs`.

use api_base::query::Query;
use rowlock_api_server_app::money::csv::Csv;

#[test]
fn names_stay_one_cell_and_are_never_formulas() {
    let cell = |text| Csv::PLAIN.text(text);
    assert_eq!(cell("Ariadne"), "Ariadne");
    assert_eq!(cell("Ariadne, \"live\""), "\"Ariadne, \"\"live\"\"\"");
    assert_eq!(cell("=HYPERLINK(1)"), "'=HYPERLINK(1)");
    assert_eq!(cell("\u{ff1d}1"), "'\u{ff1d}1");
    assert_eq!(cell("-1,2"), "\"'-1,2\"");
    assert_eq!(cell("a\nb"), "\"a\nb\"");
    assert_eq!(cell("a\r\n=b"), "\"a\r\n'=b\"");
    // In half of Europe, Excel separates cells by semicolons.
    assert_eq!(cell("Ek;=1+1;"), "Ek;'=1+1;");
    assert_eq!(cell("Ek;\"=1+1"), "\"Ek;\"\"'=1+1\"");
    assert_eq!(cell("Ann-Marie; A-1"), "Ann-Marie; A-1");
}

#[test]
fn excel_dialect_has_a_bom_and_the_local_separators() {
    let requested = |query| Csv::from_query(&Query::parse(query).unwrap());
    let german = requested("format=csv&separator=;").unwrap().unwrap();
    assert_eq!(german.header(&["name", "gross"]), "\u{feff}name;gross\r\n");
    let cells = [german.text("Müller; Zoë"), german.amount("-12.05".to_owned())];
    assert_eq!(german.line(&cells), "\"Müller; Zoë\";-12,05\r\n");
    let british = requested("format=csv&separator=,").unwrap().unwrap();
    assert_eq!(british.header(&["a", "b"]), "\u{feff}a,b\r\n");
    assert_eq!(british.amount("12.05".to_owned()), "12.05");
    // Programs would take the byte order mark for a part of the first column's name.
    assert_eq!(requested("format=csv").unwrap(), Some(Csv::PLAIN));
    assert_eq!(Csv::PLAIN.header(&["a", "b"]), "a,b\r\n");
    for odd in ["format=csv&separator=x", "separator=;", "format=json&separator=;"] {
        assert!(requested(odd).is_err(), "{odd}");
    }
}
