//! Every test is in a tier.
//!
//! `make test` runs the targets that `cargo test` runs by default, and `make test-system` those in `SYSTEM_TARGETS`.
//! Each runs all tests of its targets, so a test runs if its file is a module of such a target.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use cargo_metadata::Target;

use crate::repository::{metadata, root, sources};

/// The tests of `purchases` share one run of their matrix, so they can't have a process each, as those of `system` do.
const SYSTEM_TARGETS: [&str; 2] = ["system", "purchases"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Tier {
    Default,
    System,
}

fn targets() -> Vec<Target> {
    metadata().workspace_packages().iter().flat_map(|package| package.targets.clone()).collect()
}

fn tier_of(target: &Target) -> Option<Tier> {
    if target.test {
        Some(Tier::Default)
    } else {
        (target.is_test() && SYSTEM_TARGETS.contains(&target.name.as_str())).then_some(Tier::System)
    }
}

/// Returns `file` and the files of all modules below it.
fn modules(file: &Path) -> Vec<PathBuf> {
    let file = fs::canonicalize(file).unwrap_or_else(|error| panic!("{file:?}: {error}"));
    let beside = file.parent().unwrap();
    let is_root = ["lib.rs", "main.rs", "mod.rs"].iter().any(|name| file.ends_with(name));
    let below = if is_root { beside.to_owned() } else { file.with_extension("") };
    let mut found = vec![file.clone()];
    let mut explicit = None;
    for line in fs::read_to_string(&file).unwrap().lines() {
        let words: Vec<&str> = line.trim_start().split(' ').collect();
        match words[..] {
            ["#[path", "=", path] => explicit = Some(beside.join(path.trim_matches(['"', ']']))),
            ["mod", name] | ["pub" | "pub(crate)" | "pub(super)", "mod", name] => {
                let folder = below.join(name.trim_end_matches(';'));
                let flat = Some(folder.with_extension("rs")).filter(|path| path.exists());
                found.extend(modules(&explicit.take().or(flat).unwrap_or(folder.join("mod.rs"))));
            }
            _ => {}
        }
    }
    found
}

fn files_by_tier() -> BTreeMap<Tier, BTreeSet<PathBuf>> {
    let mut files: BTreeMap<Tier, BTreeSet<PathBuf>> = BTreeMap::new();
    for target in targets() {
        if let Some(tier) = tier_of(&target) {
            files.entry(tier).or_default().extend(modules(target.src_path.as_std_path()));
        }
    }
    files
}

fn has_line(text: &str, starts: &[&str]) -> bool {
    text.lines().any(|line| starts.iter().any(|start| line.trim_start().starts_with(start)))
}

#[test]
fn every_file_with_a_test_is_in_a_tier() {
    let in_a_tier: BTreeSet<PathBuf> = files_by_tier().into_values().flatten().collect();
    let left_out: Vec<String> = sources()
        .into_iter()
        .filter(|(_, text)| has_line(text, &["#[test]", "#[tokio::test"]))
        .map(|(name, _)| name)
        .filter(|name| !in_a_tier.contains(&root().join(name)))
        .collect();
    assert_eq!(left_out, [""; 0], "no `mod` line names these, or their crate has `test = false`");
}

#[test]
fn library_without_doc_tests_has_no_rust_example() {
    for target in targets().iter().filter(|target| target.is_lib() && !target.doctest) {
        for file in modules(target.src_path.as_std_path()) {
            let text = fs::read_to_string(&file).unwrap();
            let fences = text.lines().filter(|line| has_line(line, &["/// ```", "//! ```"]));
            for opening in fences.step_by(2) {
                let language = opening.rsplit('`').next().unwrap();
                let is_rust = ["", "rust", "no_run", "ignore"].contains(&language);
                assert!(!is_rust, "{file:?} has an example: remove `doctest = false`");
            }
        }
    }
}

#[test]
fn default_tier_starts_no_tool_by_name() {
    // Whoever can run `make up` has these.
    const AVAILABLE: [&str; 2] = ["rustc", "sh"];
    for file in &files_by_tier()[&Tier::Default] {
        let text = fs::read_to_string(file).unwrap();
        let is_test_file = file
            .strip_prefix(root())
            .unwrap()
            .iter()
            .any(|part| part == "tests" || part == "tests.rs");
        let inline = text.split_once("mod tests {").map_or("", |(_, tests)| tests);
        let tests = if is_test_file { &text } else { inline };
        for call in tests.split("Command::new(\"").skip(1) {
            let program = call.split('"').next().unwrap();
            assert!(AVAILABLE.contains(&program), "{file:?} needs {program}: use tests/system");
        }
    }
}

#[test]
fn crate_has_at_most_one_test_binary_for_each_tier() {
    for target in targets().iter().filter(|target| target.is_test()) {
        let path = &target.src_path;
        let names: &[&str] = if target.test { &["it"] } else { &SYSTEM_TARGETS };
        assert!(names.contains(&target.name.as_str()), "{path} must be one of {names:?}");
        assert_eq!(target.required_features, [""; 0], "Cargo would leave {path} out");
        let text = fs::read_to_string(path).unwrap();
        assert!(has_line(&text, &["#![cfg(test)]"]), "{path} lacks #![cfg(test)]");
    }
}

#[test]
fn groups_of_checks_leave_no_test_out() {
    for (file, command) in [
        (".ci/checks/test", "cargo test --workspace --locked --no-fail-fast\n"),
        (".ci/checks/table.toml", "run = \"make test\"\n"),
        (".ci/checks/table.toml", "cargo test \"${options[@]}\"\n"),
        (".ci/checks/table.toml", "run = \"cargo test --workspace --locked --test purchases\"\n"),
        // This group takes every system test that the filters of the others leave out.
        (".ci/checks/table.toml", "tests = \"rest\"\n"),
    ] {
        let text = fs::read_to_string(root().join(file)).unwrap();
        assert!(text.contains(command), "{file} lacks: {command}");
    }
}
