//! Rules about the dependencies and features of our crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use cargo_metadata::{DependencyKind, PackageId};

use crate::repository::{metadata, root};

/// Our crates by their short names, and which of ours each may use.
const ARROWS: &[(&str, &str)] = &[
    ("derive", ""),
    ("proto", "derive"),
    ("proto-generator", ""),
    ("workspace-hack", "proto tls types"),
    ("tidy", ""),
    ("tls", ""),
    ("testing", ""),
    ("location", "proto"),
    ("process", "proto"),
    ("types", "derive proto"),
    ("core", "proto types"),
    ("model", "proto"),
    ("raft-store", "proto types core"),
    ("consensus", "raft-store"),
    ("node", "proto tls process types core raft-store consensus"),
    ("raft-store-tests", ""),
    ("node-tests", ""),
    ("zones", ""),
    ("plan", "proto zones"),
    ("client", "proto tls zones plan types"),
    ("testkit", "proto raft-store node client"),
    ("facts", "proto client"),
    ("registry", "proto tls client"),
    ("api-domain", "proto types client"),
    ("api-base", "proto client api-domain"),
    ("api-payments", "proto api-base"),
    ("api-search", "client facts api-domain api-base"),
    ("api-documents", "proto facts api-base"),
    ("api-app", "proto location types client facts api-domain api-base api-payments api-search api-documents"),
    ("api-http", "proto client api-domain api-base api-app"),
    ("api-routes", "proto client api-domain api-base api-payments api-search api-documents api-app api-http"),
    ("api-shop", "proto client api-domain api-base api-payments api-search api-documents api-app api-http"),
    ("api-oracle", ""),
    ("api-testing", "proto client api-base api-payments api-search api-documents api-app"),
    ("api-server", "proto process location client registry api-base api-payments api-search api-documents api-app api-http
         api-routes api-shop"),
    ("cluster-base", "proto client location tls"),
    ("cluster-admin", "proto client facts registry tls cluster-base"),
    ("cluster-feeds", "proto client location cluster-base"),
    ("cluster-import", "proto client facts cluster-base"),
    ("cluster-backup", "proto client facts location registry cluster-base cluster-admin"),
    ("cluster-playground", "proto client tls cluster-base cluster-admin cluster-import cluster-backup"),
    ("cluster-init", "proto location tls cluster-base cluster-admin cluster-backup"),
    ("cluster-apply", "proto location registry tls cluster-base cluster-admin cluster-backup cluster-init"),
    ("cluster-load", "proto client cluster-base cluster-admin cluster-import cluster-playground"),
    ("cluster", "proto client location process tls cluster-base cluster-admin cluster-feeds cluster-import
         cluster-backup cluster-playground cluster-init cluster-apply cluster-load"),
    ("launcher", ""),
    ("benchmarks", "proto types core raft-store client facts api-search api-routes"),
    ("jepsen-base", "proto client"),
    ("jepsen-checker", "proto api-testing jepsen-base"),
    ("jepsen-report", "jepsen-base jepsen-checker"),
    ("jepsen-workload", "proto client types raft-store api-base api-app api-testing jepsen-base jepsen-checker"),
    ("jepsen-sim", "proto client types core raft-store node api-payments api-testing jepsen-base jepsen-checker
         jepsen-report jepsen-workload"),
    ("jepsen-real", "proto tls client types core raft-store api-app api-testing cluster-admin cluster-backup
         jepsen-base jepsen-checker jepsen-report jepsen-workload"),
    ("jepsen-model", "proto types core api-payments jepsen-base jepsen-checker jepsen-workload"),
    ("jepsen-fuzz", "proto tls client types core raft-store node api-base api-domain api-payments api-search api-documents
         api-app api-http api-routes api-testing cluster-base cluster-admin cluster-backup cluster-feeds cluster-import
         jepsen-base jepsen-checker jepsen-report jepsen-workload"),
    ("jepsen", "proto jepsen-base jepsen-checker jepsen-report jepsen-workload jepsen-sim jepsen-real jepsen-model
         jepsen-fuzz"),
];

/// Third-party crates that only some of ours may depend on.
const NAMED_BY: &[(&str, &[&str])] = &[
    ("rocksdb", &["rowlock-raft-store"]),
    ("bincode", &["rowlock-proto", "rowlock-types", "rowlock-core"]),
    ("openraft", &["rowlock-raft-store", "rowlock-consensus", "rowlock-node"]),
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
            "rowlock-cluster-admin",
            "rowlock-cluster-backup",
            "rowlock-jepsen-real",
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
        // A test suite may name what its subject may.
        let name = name.trim_end_matches("-tests");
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
    cargo.args(["tree", "--package", "rowlock-testkit", "--locked"]);
    cargo.args(["--edges", "normal,build", "--format", "{p} {f}"]);
    let tree = String::from_utf8(cargo.current_dir(root()).output().unwrap().stdout).unwrap();
    assert!(tree.contains("rowlock-node"), "{tree}");
    for banned in ["rocksdb", "clang-sys", "mimalloc", "object_store", "calamine", "preserve_order"]
    {
        assert!(!tree.contains(banned), "the test kit brings {banned}");
    }
}

/// `scripts/build/package` also looks for the hooks in the programs themselves.
#[test]
fn only_development_builds_of_this_workspace_have_test_hooks() {
    let config = fs::read_to_string(root().join(".cargo/config.toml")).unwrap();
    assert!(config.contains("\nROWLOCK_TEST_HOOKS = \"debug\"\n"));
}

/// A feature that only tests ask for would have `cargo build` and `cargo test` compile its crate twice.
#[test]
fn build_and_tests_give_each_crate_the_same_features() {
    let features = |selection: &[&str]| -> BTreeSet<String> {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["tree", "--locked", "--prefix=none", "--format={p} {f}"]).args(selection);
        let output = cargo.current_dir(root()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let tree = String::from_utf8(output.stdout).unwrap();
        let lines = tree.lines().map(|line| line.trim_end_matches("(*)").trim_end().to_owned());
        lines.filter(|line| !line.is_empty()).collect()
    };

    let config = fs::read_to_string(root().join(".cargo/config.toml")).unwrap();
    let (_, alias) = config.split_once("programs = \"build --locked ").unwrap();
    let mut programs: Vec<&str> = alias.split('"').next().unwrap().split(' ').collect();
    programs.push("--edges=normal,build");

    let of_tests = features(&["--workspace"]);
    for selection in [&["--workspace", "--edges=normal,build"][..], &programs] {
        let differing = Vec::from_iter(features(selection).difference(&of_tests).cloned());
        assert_eq!(differing, [""; 0], "run `cargo hakari generate`, or see {selection:?}");
    }
}

#[test]
fn prebuilt_rocksdb_is_accepted_only_in_the_bundled_version() {
    let packages = &metadata().packages;
    let bindings = packages.iter().find(|package| package.name == "librocksdb-sys").unwrap();
    let library = format!("\"librocksdb.so.{}\"", bindings.version.build);
    let script = fs::read_to_string(root().join("raft-store/build.rs")).unwrap();
    assert!(script.contains(&library), "raft-store/build.rs must name {library}");
}

#[test]
fn static_rocksdb_has_the_flags_of_the_bundled_version() {
    let packages = &metadata().packages;
    let bindings = packages.iter().find(|package| package.name == "librocksdb-sys").unwrap();
    let line = format!("crate=librocksdb-sys-{}\n", bindings.version);
    let script = fs::read_to_string(root().join("scripts/build/static-rocksdb")).unwrap();
    assert!(
        script.contains(&line),
        "check the flags of scripts/build/static-rocksdb, then set {line}"
    );
}
