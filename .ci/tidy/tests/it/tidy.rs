//! Checks the repository's own rules: dependencies between crates, the header that each needs,
//! and a test by name for every promise.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, PackageId};

/// Our crates by their short names, and which of ours each may use.
const ARROWS: &[(&str, &str)] = &[
("derive", ""),
("proto", "derive"),
("workspace-hack", ""),
("tidy", ""),
("tls", ""),
("testing", ""),
("location", "proto"),
("process", "proto"),
("types", "derive proto"),
("core", "proto types"),
("model", "proto"),
("raft-store", "proto types core"),
("node", "proto tls process types core raft-store"),
("plan", "proto"),
("client", "proto tls plan types"),
("testkit", "proto raft-store node client"),
("registry", "proto tls client"),
("api-domain", "proto types client"),
("api-base", "proto client api-domain"),
("api-payments", "proto api-base"),
("api-search", "client api-domain api-base"),
("api-documents", "proto api-base"),
("api-app", "proto location types client api-domain api-base api-payments api-search api-documents"),
("api-http", "proto client api-domain api-base api-app"),
("api-routes", "proto client api-domain api-base api-payments api-search api-documents api-app api-http"),
("api-shop", "proto client api-domain api-base api-payments api-search api-documents api-app api-http"),
("api-testing", "proto client api-base api-payments api-search api-documents api-app"),
("api-server", "proto process location client registry api-base api-payments api-search api-documents api-app api-http
         api-routes api-shop"),
("cluster", "proto tls process location client registry"),
("jepsen", "proto tls types core raft-store node client api-base api-payments api-documents api-app api-routes
         api-testing cluster"),
];

/// Third-party crates that only some of ours may depend on.
const NAMED_BY: &[(&str, &[&str])] = &[
    ("rocksdb", &["rowlock-raft-store"]),
    ("bincode", &["rowlock-proto", "rowlock-types", "rowlock-core"]),
    ("openraft", &["rowlock-raft-store", "rowlock-node"]),
    // The admin CLI, the registry and the fault suite speak services that the client does not wrap.
    (
        "tonic",
        &[
            "rowlock-proto",
            "rowlock-tls",
            "rowlock-node",
            "rowlock-client",
            "rowlock-registry",
            "rowlock-cluster",
            "rowlock-jepsen",
            "rowlock-workspace-hack",
        ],
    ),
    ("tantivy", &["rowlock-api-server-search"]),
    // The last one only enables features.
    (
        "axum",
        &[
            "rowlock-node",
            "rowlock-api-server",
            "rowlock-api-server-base",
            "rowlock-api-server-payments",
            "rowlock-api-server-documents",
            "rowlock-api-server-http",
            "rowlock-api-server-routes",
            "rowlock-api-server-shop",
            "rowlock-api-server-testing",
            "rowlock-workspace-hack",
        ],
    ),
];

/// Crates that must not link RocksDB, not even through another crate.
const WITHOUT_ROCKSDB: &[&str] =
    &["rowlock-proto", "rowlock-tls", "rowlock-client", "rowlock-api-server", "rowlock-cluster"];

/// Promises that a test must name.
const PROMISES: &[u32] = &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];

pub(crate) fn root() -> PathBuf {
    // The folder where tests run, not where they were built: clones share their build folder.
    fs::canonicalize("../..").expect("the workspace above this crate")
}

pub(crate) fn metadata() -> Metadata {
    let manifest = root().join("Cargo.toml");
    // Crates of other platforms are in the lock file, but may not have been downloaded.
    let options = ["--locked", "--offline", "--filter-platform", &host()].map(str::to_owned);
    MetadataCommand::new().manifest_path(manifest).other_options(options).exec().unwrap()
}

/// Returns the compiler's name for the host platform.
fn host() -> String {
    let told = Command::new("rustc").arg("-vV").output().unwrap();
    let told = String::from_utf8(told.stdout).unwrap();
    let host = told.lines().find_map(|line| line.strip_prefix("host: "));
    host.expect("rustc names its host").to_owned()
}

/// Every source file of ours, relative to the root.
pub(crate) fn sources() -> Vec<(String, String)> {
    fn walk(dir: &Path, root: &Path, found: &mut Vec<(String, String)>) {
        let mut entries: Vec<_> =
            fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
        entries.sort();
        for path in entries {
            if path.is_dir() {
                walk(&path, root, found);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    let root = root();
    let mut found = Vec::new();
    for member in metadata().workspace_packages() {
        let dir = member.manifest_path.parent().unwrap();
        for part in ["src", "tests", "examples", "benches"] {
            let dir = dir.join(part).into_std_path_buf();
            if dir.is_dir() {
                walk(&dir, &root, &mut found);
            }
        }
    }
    assert!(found.len() > 50, "only {} sources were found", found.len());
    found
}

/// Returns a source file without its comments and unit tests, or `None` if the whole file is for tests.
pub(crate) fn product_code(name: &str, text: &str) -> Option<String> {
    if name.split(['/', '.']).any(|part| part == "tests" || part == "testing") {
        return None;
    }
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    Some(lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n"))
}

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
fn crates_depend_on_whom_they_may() {
    let metadata = metadata();
    let short = |name: &str| name.replace("rowlock-api-server-", "api-").replace("rowlock-", "");
    let allowed: BTreeMap<&str, &str> = ARROWS.iter().copied().collect();
    let mut wrong = Vec::new();
    for package in metadata.workspace_packages() {
        let name = package.name.as_str();
        let Some(arrows) = allowed.get(&*short(name)) else {
            wrong.push(format!("{name} is not in the table of crates"));
            continue;
        };
        for dependency in &package.dependencies {
            let other = dependency.name.as_str();
            // Dev-dependencies are exempt: tests may start what they test against.
            let ours = other.starts_with("rowlock-") && dependency.kind == DependencyKind::Normal;
            if ours && other != name && !arrows.split_whitespace().any(|it| it == short(other)) {
                wrong.push(format!("{name} may not use {other}"));
            }
            for (crate_name, users) in NAMED_BY {
                // The example API server and its test.
                let is_example = other == "axum" && dependency.kind == DependencyKind::Development;
                if other == *crate_name && !is_example && !users.contains(&name) {
                    wrong.push(format!("{name} may not name {other}"));
                }
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn those_outside_the_store_do_not_link_rocksdb() {
    let metadata = metadata();
    let resolve = metadata.resolve.as_ref().unwrap();
    let nodes: BTreeMap<&PackageId, _> =
        resolve.nodes.iter().map(|node| (&node.id, node)).collect();
    for package in metadata.workspace_packages() {
        if !WITHOUT_ROCKSDB.contains(&package.name.as_str()) {
            continue;
        }
        let mut seen: BTreeSet<&PackageId> = BTreeSet::new();
        let mut rest = vec![&package.id];
        while let Some(id) = rest.pop() {
            if !seen.insert(id) {
                continue;
            }
            let normal = nodes[id].deps.iter().filter(|dependency| {
                dependency.dep_kinds.iter().any(|kind| kind.kind == DependencyKind::Normal)
            });
            rest.extend(normal.map(|dependency| &dependency.pkg));
        }
        let linked =
            seen.iter().map(|id| metadata[id].name.as_str()).find(|name| name.contains("rocksdb"));
        assert_eq!(linked, None, "{} links it", package.name);
    }
}

#[test]
fn test_kit_brings_no_cpp_and_keeps_the_order_of_json_fields() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--package", "rowlock-testkit", "--locked", "--offline"]);
    cargo.args(["--edges", "normal,build", "--format", "{p} {f}"]);
    let tree = String::from_utf8(cargo.current_dir(root()).output().unwrap().stdout).unwrap();
    assert!(tree.contains("rowlock-node"), "{tree}");
    for banned in ["rocksdb", "clang-sys", "mimalloc", "object_store", "calamine", "preserve_order"]
    {
        assert!(!tree.contains(banned), "the test kit brings {banned}");
    }
}

/// Faults can be injected only in the build of these tests: no binary enables the feature.
#[test]
fn shipped_programs_lack_fault_injection() {
    let metadata = metadata();
    for package in metadata.workspace_packages() {
        let default = package.features.get("default").into_iter().flatten();
        assert!(
            default.into_iter().all(|feature| !feature.contains("fault-injection")),
            "{}",
            package.name
        );
        for dependency in &package.dependencies {
            let injects = dependency.features.iter().any(|feature| feature == "fault-injection");
            let tests_alone = dependency.kind == DependencyKind::Development;
            assert!(!injects || tests_alone, "{} ships with fault injection", package.name);
        }
    }
    // Features as cargo resolves them: with the dependencies of tests, and without them, as what is shipped is built.
    let features = |edges: &str| {
        let format = "{p} {f}";
        let asked = ["tree", "--workspace", "--locked", "--offline", "--prefix", "none"];
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(asked).args(["--edges", edges, "--format", format]).current_dir(root());
        let told = cargo.output().unwrap();
        assert!(told.status.success(), "{}", String::from_utf8_lossy(&told.stderr));
        let told = String::from_utf8(told.stdout).unwrap();
        told.lines()
            .filter(|line| line.starts_with("rowlock-"))
            .map(str::to_owned)
            .collect::<String>()
    };
    assert!(features("normal,build,dev").contains("fault-injection"));
    assert!(!features("normal,build").contains("fault-injection"));
}

#[test]
fn prebuilt_rocksdb_is_accepted_only_in_the_bundled_version() {
    let packages = metadata().packages;
    let bindings = packages.iter().find(|package| package.name == "librocksdb-sys").unwrap();
    let library = format!("\"librocksdb.so.{}\"", bindings.version.build);
    let script = fs::read_to_string(root().join("raft-store/build.rs")).unwrap();
    assert!(script.contains(&library), "raft-store/build.rs must name {library}");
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
