//! `UPDATE=1` adds goldens, and never rewrites or drops one.

use std::fs;
use std::path::Path;

use super::file::{Entry, LINES, Layout, compare, read};
use crate::recorded::LOGS;

const LAYOUTS: [&Layout; 2] = [&LINES, &LOGS];

fn entries(pairs: &[(&str, &str)]) -> Vec<Entry> {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Compares `current` with a file that has `b` and `c`, and expects this fault and an untouched file.
fn check_refused(current: &[(&str, &str)], update: bool, fault: &str) {
    for layout in LAYOUTS {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("golden.txt");
        assert!(compare(&path, layout, &entries(&[("b", "02"), ("c", "03")]), true).is_empty());
        let before = fs::read(&path).unwrap();
        let faults = compare(&path, layout, &entries(current), update);
        assert!(faults.first().is_some_and(|first| first.starts_with(fault)), "{faults:?}");
        assert_eq!(fs::read(&path).unwrap(), before);
    }
}

#[test]
fn update_appends_new_entries_and_keeps_existing_bytes() {
    for layout in LAYOUTS {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("golden.txt");
        let old = entries(&[("b", "02")]);
        let before = format!("# A comment.\n{}", (layout.print)(&old[0]).trim_end());
        fs::write(&path, &before).unwrap();
        let current = entries(&[("a", "01"), ("b", "02")]);
        for update in [true, true, false] {
            assert_eq!(compare(&path, layout, &current, update), Vec::<String>::new());
            assert!(fs::read_to_string(&path).unwrap().starts_with(&before));
            assert_eq!(read(&path, layout), entries(&[("b", "02"), ("a", "01")]));
        }
    }
}

#[test]
fn missing_file_is_created_only_with_update() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("goldens/new.txt");
    let current = entries(&[("a", "01")]);
    assert_eq!(compare(&path, &LINES, &current, false), ["`a` is new: UPDATE=1 adds it"]);
    assert!(!path.exists());
    assert!(compare(&path, &LINES, &current, true).is_empty());
    assert_eq!(read(&path, &LINES), current);
}

#[test]
fn new_entry_without_update_fails() {
    check_refused(&[("a", "01"), ("b", "02"), ("c", "03")], false, "`a` is new");
}

#[test]
fn changed_entry_fails_with_update_and_nothing_is_written() {
    check_refused(&[("a", "01"), ("b", "ff"), ("c", "03")], true, "`b` changed");
}

#[test]
fn dropped_entry_fails_with_update_and_nothing_is_written() {
    check_refused(&[("a", "01"), ("b", "02")], true, "`c` is no longer checked");
}

#[test]
fn repeated_name_fails_with_update_and_nothing_is_written() {
    check_refused(&[("b", "ff"), ("b", "02"), ("c", "03")], true, "`b` occurs twice");
}

/// Returns the text of a file, or of all files in a folder and its subfolders.
fn text_under(path: &Path) -> String {
    if path.is_file() {
        return fs::read_to_string(path).unwrap();
    }
    fs::read_dir(path).unwrap().map(|entry| text_under(&entry.unwrap().path())).collect()
}

/// Otherwise a test could move to a new file, and leave the released bytes unchecked.
#[test]
fn every_golden_file_is_named_by_a_test() {
    let sources = text_under(Path::new("tests/it"));
    for entry in fs::read_dir("tests/goldens").unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(sources.contains(&format!("{name}\"")), "no test checks {name}");
    }
}
