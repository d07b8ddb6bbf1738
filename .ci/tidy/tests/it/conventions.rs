//! Rules about folders, headers and names.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::repository::{root, sources};

/// Promises that a test must name.
const PROMISES: &[u32] = &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];

#[test]
fn no_folder_has_more_than_25_source_files() {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for (name, _) in sources() {
        *counts.entry(name.rsplit_once('/').unwrap().0.to_owned()).or_default() += 1;
    }
    counts.retain(|_, count| *count > 25);
    assert_eq!(counts, BTreeMap::new(), "group these files by subject");
}

#[test]
fn crates_and_modules_say_what_they_own() {
    let mut wrong = Vec::new();
    for (name, text) in sources() {
        let file = name.rsplit('/').next().unwrap();
        let opens = matches!(file, "lib.rs" | "mod.rs" | "main.rs");
        // An attribute of the whole file may come first.
        let first = text.lines().find(|line| !line.trim().is_empty() && !line.starts_with("#!"));
        if opens && !first.is_some_and(|line| line.starts_with("//!")) {
            wrong.push(name);
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "without a header");
}

#[test]
fn every_promise_is_named_by_a_test() {
    let mut named: BTreeSet<u32> = BTreeSet::new();
    for (_, text) in sources() {
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        for (index, line) in lines.iter().enumerate() {
            let name = line.strip_prefix("async ").unwrap_or(line).strip_prefix("fn p");
            let number =
                name.and_then(|name| name.split_once('_')).and_then(|(n, _)| n.parse().ok());
            let attributes = lines[index.saturating_sub(4)..index].iter();
            let tested = attributes.rev().any(|line| line.contains("test"));
            if let Some(number) = number.filter(|_| tested) {
                named.insert(number);
            }
        }
    }
    let missing: Vec<&u32> = PROMISES.iter().filter(|promise| !named.contains(promise)).collect();
    assert_eq!(missing, Vec::<&u32>::new(), "promises that no test names");
}

#[test]
fn nothing_is_left_to_do_or_ignored() {
    // Split in two, so that the search does not match this file.
    let marks: Vec<String> =
        [("TO", "DO"), ("FIX", "ME"), ("XX", "X"), ("todo", "!"), ("#[ign", "ore")]
            .iter()
            .map(|(head, tail)| format!("{head}{tail}"))
            .collect();
    let mut wrong = Vec::new();
    for (name, text) in sources() {
        for (line, content) in (1..).zip(text.lines()) {
            // In quotes it is data, such as the code of ISO 4217 for no currency.
            let has =
                |mark: &String| content.contains(mark) && !content.contains(&format!("{mark:?}"));
            if marks.iter().any(has) {
                wrong.push(format!("{name}:{line}: {content}"));
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn every_script_is_in_the_index() {
    let index = fs::read_to_string(root().join("scripts/README.md")).unwrap();

    let mut missing = Vec::new();
    for folder in ["scripts", "scripts/bench", "scripts/build", "scripts/system", ".ci"] {
        for entry in fs::read_dir(root().join(folder)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            // Python and its linters leave caches here.
            let is_script = name != "README.md" && !name.starts_with(['.', '_']);
            if is_script && !index.contains(&format!("`{folder}/{name}`")) {
                missing.push(format!("{folder}/{name}"));
            }
        }
    }
    assert_eq!(missing, [""; 0], "add these to scripts/README.md");
}

#[test]
fn examples_of_a_new_command_name_the_newest_cluster_version() {
    let versions = fs::read_to_string(root().join("proto/src/version.rs")).unwrap();
    let (_, rest) = versions.split_once("const NEWEST: Self = Self::").unwrap();
    let (newest, _) = rest.split_once(';').unwrap();

    let expected = format!("since {newest},");
    for file in ["docs/internals/extending.md", "proto/types/src/command_code.rs"] {
        let text = fs::read_to_string(root().join(file)).unwrap();
        assert!(text.contains(&expected), "the example in {file} must say `{expected}`");
    }
}
