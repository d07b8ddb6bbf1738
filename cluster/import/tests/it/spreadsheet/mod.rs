//! Tests of `src/spreadsheet/mod.rs`.

mod number;

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use rowlock_cluster_import::spreadsheet::read;

const BYTES_MAX: u64 = 1 << 20;

fn stored() -> zip::write::SimpleFileOptions {
    zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored)
}

/// Writes a workbook with these sheets, each given as rows in the format's XML, and these shared strings.
fn workbook(dir: &Path, sheets: &[(&str, &str)], strings: &str) -> PathBuf {
    const MAIN: &str = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
    const LINKS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    const PACKAGE: &str = "http://schemas.openxmlformats.org/package/2006";
    let file = dir.join("hall.xlsx");
    let mut zip = zip::ZipWriter::new(File::create(&file).expect("a file"));
    let mut put = |name: &str, text: &str| {
        zip.start_file(name, stored()).expect("an entry");
        zip.write_all(text.as_bytes()).expect("its text");
    };
    let numbered = || (1..).zip(sheets);
    let names = numbered().map(|(id, (name, _)): (u32, _)| {
        format!(r#"<sheet name="{name}" sheetId="{id}" r:id="rId{id}"/>"#)
    });
    let links = numbered().map(|(id, _): (u32, _)| {
        let to = format!("worksheets/sheet{id}.xml");
        format!(r#"<Relationship Id="rId{id}" Type="{LINKS}/worksheet" Target="{to}"/>"#)
    });
    put("[Content_Types].xml", &format!(r#"<Types xmlns="{PACKAGE}/content-types"/>"#));
    let book = format!(
        r#"<Relationship Id="rId1" Type="{LINKS}/officeDocument" Target="xl/workbook.xml"/>"#
    );
    let root = format!(r#"<Relationships xmlns="{PACKAGE}/relationships">{book}</Relationships>"#);
    put("_rels/.rels", &root);
    let names = names.collect::<String>();
    let book = format!(
        r#"<workbook xmlns="{MAIN}" xmlns:r="{LINKS}"><sheets>{names}</sheets></workbook>"#
    );
    put("xl/workbook.xml", &book);
    let links = links.collect::<String>();
    let links =
        format!(r#"<Relationships xmlns="{PACKAGE}/relationships">{links}</Relationships>"#);
    put("xl/_rels/workbook.xml.rels", &links);
    put("xl/sharedStrings.xml", &format!(r#"<sst xmlns="{MAIN}">{strings}</sst>"#));
    // Formats 14 and 20 are a date and a time, and format 2 has two decimals.
    let styles = r#"<cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="20"/><xf numFmtId="2"/></cellXfs>"#;
    put("xl/styles.xml", &format!(r#"<styleSheet xmlns="{MAIN}">{styles}</styleSheet>"#));
    for (id, (_, rows)) in numbered() {
        let (rows, merges) = rows.split_at(rows.find("<mergeCells").unwrap_or(rows.len()));
        let sheet = format!(
            r#"<worksheet xmlns="{MAIN}"><sheetData>{rows}</sheetData>{merges}</worksheet>"#
        );
        put(&format!("xl/worksheets/sheet{id}.xml"), &sheet);
    }
    zip.finish().expect("a workbook");
    file
}

/// Writes an OpenDocument spreadsheet with one sheet, given as rows in the format's XML.
fn open_document(dir: &Path, rows: &str) -> PathBuf {
    let file = dir.join("hall.ods");
    let mut zip = zip::ZipWriter::new(File::create(&file).expect("a file"));
    zip.start_file("content.xml", stored()).expect("an entry");
    write!(
        zip,
        r#"<office:body><table:table table:name="Hall">{rows}</table:table></office:body>"#
    )
    .expect("its text");
    zip.finish().expect("a workbook");
    file
}

fn refusal(file: &Path, sheet: Option<&str>) -> String {
    format!("{:#}", read(file, sheet, BYTES_MAX).expect_err("a refusal"))
}

const HALL: &str = r#"<row r="2"><c r="B2" t="inlineStr"><is><t>Block, "Süd"</t></is></c></row>
    <row r="4"><c r="A4"><v>12</v></c><c r="C4"><v>2.5</v></c><c r="D4" t="e"><v>#DIV/0!</v></c>
    <c r="E4" s="1"><v>46473</v></c><c r="F4" s="2"><v>0.8125</v></c></row>
    <row r="5"><c r="A5" s="3"><v>19.3</v></c><c r="B5" s="3"><v>42.90000000000001</v></c>
    <c r="C5"><f>B5*2</f><v></v></c><c r="D5" s="3"/><c r="E5" s="2"><v>0.81249999</v></c>
    <c r="F5" s="2"><v>19.3</v></c></row>"#;

#[test]
fn rows_are_lines_and_cells_are_what_people_see() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = workbook(dir.path(), &[("Empty", ""), ("Hall", HALL)], "");
    let expected = "\n,\"Block, \"\"Süd\"\"\"\n \n12,,2.5,#DIV/0!,2027-03-27,19:30\n\
                    19.30,42.90,#NOT-CALCULATED!,,19:30,1900-01-19 07:12";
    for sheet in [None, Some("Hall")] {
        assert_eq!(read(&file, sheet, BYTES_MAX).expect("a sheet"), expected);
    }
}

#[test]
fn open_document_cells_are_what_people_see() {
    let rows = r#"<table:table-row table:number-rows-repeated="2"><table:table-cell/></table:table-row>
        <table:table-row><table:table-cell table:number-columns-repeated="2"/>
        <table:table-cell office:date-value="2027-04-03"><text:p>04/03/27</text:p></table:table-cell>
        <table:table-cell office:value="19.3"><text:p>19,30</text:p></table:table-cell>
        <table:table-cell table:number-columns-repeated="2"><office:annotation><text:p>Ask</text:p>
        </office:annotation><text:p>Tom<text:s/>&amp; Jo</text:p></table:table-cell></table:table-row>
        <table:table-row table:number-rows-repeated="1048000"><table:table-cell/></table:table-row>"#;
    let dir = tempfile::tempdir().expect("a folder");
    let text = read(&open_document(dir.path(), rows), None, BYTES_MAX).expect("a sheet");
    assert_eq!(text, "\n \n,,2027-04-03,\"19,30\",Tom & Jo,Tom & Jo");
}

#[test]
fn cells_that_a_merged_value_covers_are_marked_except_in_titles() {
    let rows = r#"<row r="1"><c r="A1"><v>2027</v></c></row>
        <row r="2"><c r="A2" t="inlineStr"><is><t>a,b</t></is></c><c r="B2"><v>45</v></c><c r="C2"><v>20</v></c></row>
        <row r="3"><c r="A3"><v>2</v></c><c r="C3"><v>20</v></c></row>
        <row r="4"><c r="A4"><v>3</v></c><c r="B4"><v>30</v></c></row>
        <row r="5"><c r="A5"><v>4</v></c><c r="D5"><v>1</v></c></row>
        <mergeCells><mergeCell ref="B4:C4"/><mergeCell ref="A1:C1"/><mergeCell ref="B2:B3"/>
        <mergeCell ref="B5:C5"/></mergeCells>"#;
    let dir = tempfile::tempdir().expect("a folder");
    let text = read(&workbook(dir.path(), &[("Season", rows)], ""), None, BYTES_MAX);
    assert_eq!(text.expect("a sheet"), "2027\n\"a,b\",45,20\n2,#MERGED!,20\n3,30,#MERGED!\n4,,,1");

    let cell = "<table:table-cell><text:p>1</text:p></table:table-cell>";
    let rows = format!(
        r#"<table:table-row>{cell}<table:table-cell table:number-rows-spanned="2"><text:p>45</text:p>
        </table:table-cell></table:table-row>
        <table:table-row>{cell}<table:covered-table-cell/>{cell}</table:table-row>"#
    );
    let text = read(&open_document(dir.path(), &rows), None, BYTES_MAX);
    assert_eq!(text.expect("a sheet"), "1,45\n1,#MERGED!,1");
}

#[test]
fn sheets_are_never_guessed() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = workbook(dir.path(), &[("Hall", HALL), ("Old", HALL)], "");
    assert_eq!(
        refusal(&file, None),
        "the workbook has several sheets ('Hall', 'Old'): choose one with --sheet"
    );
    assert_eq!(refusal(&file, Some("New")), "there is no sheet 'New'; there are 'Hall', 'Old'");
}

#[test]
fn shared_and_repeated_cells_count_with_their_bytes() {
    let dir = tempfile::tempdir().expect("a folder");
    let note = "x".repeat(30_000);
    let rows = r#"<row><c t="s"><v>0</v></c></row>"#.repeat(1_000);
    let shared = workbook(dir.path(), &[("Hall", &rows)], &format!("<si><t>{note}</t></si>"));
    let rows = format!(
        r#"<table:table-row table:number-rows-repeated="1000000">
        <table:table-cell><text:p>{note}</text:p></table:table-cell></table:table-row>"#
    );
    for file in [shared, open_document(dir.path(), &rows)] {
        let error = refusal(&file, None);
        assert!(error.contains("sheet 'Hall' has more than 1 MiB of text by row 35;"), "{error}");
    }
}

#[test]
fn parts_that_unpack_to_too_much_are_refused_before_they_are_parsed() {
    let dir = tempfile::tempdir().expect("a folder");
    for (strings, expected) in [
        (" ".repeat(33 << 20), "sharedStrings.xml unpacks to more than 32 MiB"),
        (" ".repeat(3 << 20), "sharedStrings.xml has a text of more than 1 MiB"),
    ] {
        let error = refusal(&workbook(dir.path(), &[("Hall", HALL)], &strings), None);
        assert!(error.contains(expected), "{error}");
    }
}
