//! Imports point one way: the top-level modules of a crate form no cycle, and keep to their layers.

use std::collections::{BTreeMap, BTreeSet};

use crate::repository::{product_code, sources};

/// The modules of each layered crate, lowest first. A module may import only those before the last `<` on its left.
const LAYERS: &[(&str, &str)] = &[
    (
        "raft-store/core",
        "replay < record_key < table < dirty < fault_injection < small_map < cached < clock < request < restores
         < outbox < cluster < feed < directory < seats < events < sales < tickets < payments < codec < division < state",
    ),
    ("raft-store", "engine raft < feed log < state < snapshot < state_machine < manual_driver store types"),
    ("node", "base < net < group < membership health < backup < monitoring < grpc < run"),
    ("client", "model < fault_log timing trace < transport < directory inventory < sales < feed < engine"),
    ("cluster/base", "error hall_clock process reporter signals socket table units < context"),
];

/// Crates that are one layer of a program. Their modules may import one another, as the files of any other layer may.
const SINGLE_LAYERS: &[&str] = &[
    "cluster/admin",
    "cluster/backup",
    "jepsen-style-tests/checker",
    "jepsen-style-tests/fuzz",
    "jepsen-style-tests/real",
    "jepsen-style-tests/sim",
];

/// Stands for the items of `lib.rs`, so that a re-export there can't hide a cycle.
const ROOT: &str = "lib";

/// The modules that each top-level module of a crate imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// Returns the first segment of each path in `tree`, which is a path or a `{…}` group followed by anything.
fn first_segments(tree: &str) -> Vec<&str> {
    fn word(text: &str) -> &str {
        text.trim_start().split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap()
    }
    if !tree.starts_with('{') {
        return vec![word(tree)];
    }
    let (mut depth, mut found) = (0, Vec::new());
    for (at, c) in tree.char_indices() {
        depth += i32::from(c == '{') - i32::from(c == '}');
        match (c, depth) {
            (_, 0) => break,
            ('{' | ',', 1) => found.push(word(&tree[at + 1..])),
            _ => {}
        }
    }
    found.retain(|name| !name.is_empty());
    found
}

/// Reads the imports of a crate from its files, named relative to `src`. Tests and comments don't count.
fn imports(files: &[(&str, &str)]) -> Imports {
    let module = |name: &str| -> Vec<String> {
        let path = name.trim_end_matches(".rs").trim_end_matches("/mod");
        path.split('/').map(str::to_owned).collect()
    };
    let mut all: Imports =
        files.iter().map(|(name, _)| (module(name).remove(0), BTreeSet::new())).collect();
    for (name, text) in files {
        let path = module(name);
        let Some(code) = product_code(name, text).filter(|_| path[0] != "main") else { continue };
        let prefixes = if path[0] == ROOT {
            ["crate::".to_owned(), "use self::".to_owned(), "use ".to_owned()].to_vec()
        } else {
            ["crate::".to_owned(), "super::".repeat(path.len())].to_vec()
        };
        let trees = prefixes.iter().flat_map(|prefix| code.split(prefix.as_str()).skip(1));
        for name in trees.flat_map(first_segments) {
            let target = if all.contains_key(name) { name } else { ROOT };
            if target != path[0] {
                all.get_mut(&path[0]).unwrap().insert(target.to_owned());
            }
        }
    }
    all
}

/// Returns the imports of each crate, by its folder.
fn crates() -> BTreeMap<String, Imports> {
    let sources = sources();
    let mut crates: BTreeMap<&str, Vec<(&str, &str)>> = BTreeMap::new();
    for (name, text) in &sources {
        if let Some((dir, file)) = name.split_once("/src/") {
            crates.entry(dir).or_default().push((file, text));
        }
    }
    crates.into_iter().map(|(dir, files)| (dir.to_owned(), imports(&files))).collect()
}

/// Returns the modules that are on a cycle, or between two cycles.
fn in_cycles(mut imports: Imports) -> Vec<String> {
    loop {
        let before = imports.clone();
        imports.retain(|name, used| {
            used.iter().any(|other| before.contains_key(other))
                && before.values().any(|used| used.contains(name))
        });
        if imports.len() == before.len() {
            return imports.into_keys().collect();
        }
    }
}

#[test]
fn modules_import_only_lower_layers() {
    let crates = crates();
    let mut wrong = Vec::new();
    for (dir, layers) in LAYERS {
        let layer_of = |name: &str| {
            layers.split('<').position(|layer| layer.split_whitespace().any(|it| it == name))
        };
        let modules = crates[*dir]
            .iter()
            .filter(|(name, _)| ![ROOT, "main", "testing"].contains(&name.as_str()));
        for (name, used) in modules {
            let Some(layer) = layer_of(name) else {
                wrong.push(format!("{dir}: {name} is not in the list of layers"));
                continue;
            };
            let above =
                used.iter().filter(|other| layer_of(other).is_none_or(|other| other >= layer));
            wrong.extend(above.map(|other| format!("{dir}: {name} imports {other}")));
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn modules_of_every_crate_form_no_cycle() {
    let crates = crates();
    assert!(crates["api-server/app"]["access"].contains("app"), "no imports were found");

    let mut wrong = Vec::new();
    for (dir, imports) in crates {
        let modules = in_cycles(imports);
        match (modules.is_empty(), SINGLE_LAYERS.contains(&dir.as_str())) {
            (false, false) => wrong.push(format!("{dir} has a cycle among {modules:?}")),
            (true, true) => wrong.push(format!("{dir} has no cycle: remove it from SINGLE_LAYERS")),
            (true, false) | (false, true) => {}
        }
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn files_about_money_form_no_cycle() {
    // The folder is read as a crate of its own, in which each file of `payment` is a top-level module.
    let mut files = Vec::new();
    for (name, text) in sources() {
        let Some(file) = name.strip_prefix("api-server/app/src/money/") else { continue };
        let text = text
            .replace("crate::money::payment::", "super::")
            .replace("crate::money::refunds", "super::refund_requests")
            .replace("crate::money::", "super::");
        let file = if file == "refunds.rs" { "refund_requests.rs" } else { file };
        files.push((file.trim_start_matches("payment/").to_owned(), text));
    }

    let files: Vec<_> = files.iter().map(|(file, text)| (file.as_str(), text.as_str())).collect();
    let imports = imports(&files);

    assert!(imports["chargebacks"].contains("refunds"), "no imports were found");
    assert_eq!(in_cycles(imports), Vec::<String>::new());
}

#[test]
fn cycle_through_group_super_and_reexport_is_found() {
    let files = [
        ("lib.rs", "pub use self::a::A;"),
        ("a.rs", "use crate::{leaf::{X, c}, b::B};"),
        ("b/inner.rs", "fn f() { super::super::c::f() }"),
        ("c/mod.rs", "use crate::A;"),
        ("leaf.rs", "// crate::a\nmod tests {\n use crate::a; }"),
    ];
    assert_eq!(in_cycles(imports(&files)), ["a", "b", "c", "lib"]);
}
