//! Files of golden values. Released data depends on every entry, so a file can only grow.
//!
//! `UPDATE=1` appends entries with new names and creates missing files. A changed or dropped entry fails with or
//! without it. The tests of the node and of the client include this module too.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

const HEADER: &str = "# Golden values. Entries may be added, but never changed or removed.\n";

/// A name and its value.
pub(crate) type Entry = (String, String);

/// Text format of a golden file.
pub(crate) struct Layout {
    /// Takes the lines of a file without its comments.
    pub(crate) parse: fn(&[&str]) -> Vec<Entry>,
    pub(crate) print: fn(&Entry) -> String,
}

/// One `name = value` on each line.
pub(crate) const LINES: Layout = Layout {
    parse: |lines| {
        let pairs = lines.iter().map(|line| line.split_once(" = ").expect("name = value"));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    },
    print: |(name, value)| format!("{name} = {value}\n"),
};

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

pub(crate) fn unhex(text: &str) -> Vec<u8> {
    let digits = text.as_bytes().chunks(2);
    digits.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
}

fn text_of(path: &Path) -> String {
    match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.unwrap(),
    }
}

/// Returns the entries of a file in their order. A missing file has none.
pub(crate) fn read(path: &Path, layout: &Layout) -> Vec<Entry> {
    let text = text_of(path);
    (layout.parse)(&text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>())
}

/// Panics unless the file has exactly the `current` entries. With `UPDATE=1`, new ones are appended first.
pub(crate) fn check(path: &Path, layout: &Layout, current: &[Entry]) {
    let faults = compare(path, layout, current, std::env::var_os("UPDATE").is_some());
    assert!(faults.is_empty(), "{}:\n{}", path.display(), faults.join("\n"));
}

/// Returns the differences between the file and `current`. If `update` is set and all of them are new entries, appends
/// those and returns none.
pub(crate) fn compare(
    path: &Path,
    layout: &Layout,
    current: &[Entry],
    update: bool,
) -> Vec<String> {
    let mut faults = Vec::new();
    let stored = read(path, layout);
    let (before, now) = (by_name(&stored, &mut faults), by_name(current, &mut faults));
    for (name, golden) in &before {
        match now.get(name) {
            Some(value) if value == golden => {}
            Some(value) => {
                faults.push(format!("`{name}` changed\n  golden: {golden}\n  now:    {value}"));
            }
            None => faults.push(format!("`{name}` is no longer checked")),
        }
    }
    let new: Vec<&Entry> = current.iter().filter(|(name, _)| !before.contains_key(name)).collect();
    // A build that breaks old entries can't be trusted with new ones.
    if update && faults.is_empty() && !new.is_empty() {
        append(path, &new.into_iter().map(layout.print).collect::<String>());
    } else {
        faults.extend(new.iter().map(|(name, _)| format!("`{name}` is new: UPDATE=1 adds it")));
    }
    faults
}

fn by_name<'a>(entries: &'a [Entry], faults: &mut Vec<String>) -> BTreeMap<&'a String, &'a String> {
    let mut values = BTreeMap::new();
    for (name, value) in entries {
        if values.insert(name, value).is_some() {
            faults.push(format!("`{name}` occurs twice"));
        }
    }
    values
}

fn append(path: &Path, entries: &str) {
    let start = match text_of(path).chars().last() {
        None => HEADER,
        Some('\n') => "",
        Some(_) => "\n",
    };
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    let mut file = std::fs::File::options().create(true).append(true).open(path).unwrap();
    file.write_all(format!("{start}{entries}").as_bytes()).unwrap();
}
