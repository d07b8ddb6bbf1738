//! Extracts the text of the server's PDFs, as people do who copy it.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::str::Chars;

use flate2::bufread::ZlibDecoder;

/// Returns a file as text. The compressed streams of a PDF are inflated, so that tests can search them.
pub fn readable(mut file: &[u8]) -> String {
    const START: &[u8] = b">>\nstream\n";
    let mut out = Vec::new();
    if file.starts_with(b"%PDF") {
        while let Some(at) = file.windows(START.len()).position(|it| it == START) {
            let (head, rest) = file.split_at(at + START.len());
            let head = String::from_utf8_lossy(head);
            out.extend(head.replace("/Filter /FlateDecode", "").as_bytes());
            file = rest;
            if head.rsplit(" 0 obj").next().is_some_and(|it| it.contains("/FlateDecode")) {
                ZlibDecoder::new(&mut file).read_to_end(&mut out).expect("a whole stream");
            }
        }
    }
    out.extend(file);
    String::from_utf8_lossy(&out).into_owned()
}

/// Its text, line by line. All blanks look alike.
pub fn text(file: &str) -> String {
    let (mut out, mut fonts, mut font) = (String::new(), BTreeMap::new(), "");
    for line in file.lines() {
        if let Some((name, _)) = line.strip_suffix(" Tf").and_then(|line| line.split_once(' ')) {
            font = name;
            fonts.entry(name).or_insert_with(|| emails(file, name));
        } else if let Some(shown) = line.strip_suffix(" TJ") {
            let glyphs = strings(shown);
            out.extend(glyphs.chunks(2).map(|glyph| fonts[font][glyph].as_str()));
        } else if line == "ET" {
            out.push('\n');
        }
    }
    out.replace('\u{a0}', " ")
}

/// An object of the file.
fn object<'a>(file: &'a str, number: &str) -> &'a str {
    let (_, rest) = file.split_once(&format!("\n{number} 0 obj")).expect("an object");
    rest.split_once("endobj").expect("its end").0
}

/// Returns the number of the object that a name refers to.
fn reference<'a>(file: &'a str, name: &str) -> &'a str {
    let name = format!("{name} ");
    let mut rest = file.split(&name).skip(1);
    rest.find_map(|rest| Some(rest.split_once(" 0 R")?.0).filter(|it| it.parse::<u32>().is_ok()))
        .expect(&name)
}

/// The text of each glyph of a font.
fn emails(file: &str, font: &str) -> BTreeMap<Vec<u8>, String> {
    let map = object(file, reference(object(file, reference(file, font)), "/ToUnicode"));
    let pairs =
        map.lines().filter_map(|it| it.strip_prefix('<')?.strip_suffix('>')?.split_once("> <"));
    pairs
        .map(|(glyph, text)| {
            let bytes = hex::decode(text).unwrap();
            let units: Vec<u16> =
                bytes.chunks(2).map(|unit| u16::from_be_bytes(unit.try_into().unwrap())).collect();
            (hex::decode(glyph).unwrap(), String::from_utf16(&units).unwrap())
        })
        .collect()
}

/// Bytes of all strings in an array.
fn strings(array: &str) -> Vec<u8> {
    let (mut out, mut rest) = (Vec::new(), array.chars());
    while let Some(message) = rest.next() {
        match message {
            '(' => literal(&mut rest, &mut out),
            '<' => {
                let digits: String = rest.by_ref().take_while(|it| *it != '>').collect();
                out.extend(hex::decode(digits).unwrap());
            }
            _ => {}
        }
    }
    out
}

fn literal(rest: &mut Chars<'_>, out: &mut Vec<u8>) {
    let mut depth = 0;
    while let Some(message) = rest.next() {
        let message = match message {
            ')' if depth == 0 => return,
            '(' | ')' => {
                depth += if message == '(' { 1 } else { -1 };
                message
            }
            '\\' => match rest.next().unwrap() {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'b' => '\u{8}',
                'f' => '\u{c}',
                digit @ '0'..='7' => {
                    let more: String = rest.by_ref().take(2).collect();
                    u8::from_str_radix(&format!("{digit}{more}"), 8).unwrap().into()
                }
                other => other,
            },
            other => other,
        };
        out.push(u8::try_from(message).unwrap());
    }
}
