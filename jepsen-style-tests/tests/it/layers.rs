//! Imports point one way: the top-level modules of the core and of each API crate form no cycle.

use std::collections::{BTreeMap, BTreeSet};

use crate::tidy::sources;

/// The modules of the core, lowest first. Each may import only those before it.
const CORE_LAYERS: &[&str] = &[
    "record_key",
    "table",
    "dirty",
    "fault_injection",
    "small_map",
    "cached",
    "clock",
    "request",
    "restores",
    "outbox",
    "cluster",
    "feed",
    "directory",
    "seats",
    "events",
    "sales",
    "tickets",
    "payments",
    "codec",
    "division",
    "state",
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
        if path.iter().any(|part| part == "tests" || part == "testing" || part == "main") {
            continue;
        }
        let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
        let code = lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>();
        let code = code.join("\n");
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

/// Returns the imports of each crate under `folder`, by the path of its `src`.
fn crates_under(folder: &str) -> BTreeMap<String, Imports> {
    let sources = sources();
    let mut crates: BTreeMap<&str, Vec<(&str, &str)>> = BTreeMap::new();
    for (name, text) in sources.iter().filter(|(name, _)| name.starts_with(folder)) {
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
fn core_modules_import_only_lower_layers() {
    let mut core = crates_under("raft-store/core").remove("raft-store/core").unwrap();
    core.retain(|name, _| name != ROOT && name != "testing");
    let mut wrong = Vec::new();
    for (name, used) in &core {
        let Some(layer) = CORE_LAYERS.iter().position(|layer| layer == name) else {
            wrong.push(format!("{name} is not in the list of layers"));
            continue;
        };
        let above = used.iter().filter(|other| !CORE_LAYERS[..layer].contains(&other.as_str()));
        wrong.extend(above.map(|other| format!("{name} imports {other}")));
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn api_server_modules_form_no_cycle() {
    let crates = crates_under("api-server");
    assert!(crates["api-server/app"]["access"].contains("app"), "no imports were found");
    for (dir, imports) in crates {
        assert_eq!(in_cycles(imports), Vec::<String>::new(), "{dir}");
    }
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
