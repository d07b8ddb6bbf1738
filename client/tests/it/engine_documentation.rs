//! The manual sends its readers to the engine's documentation for an example and the errors of every method.

use std::fs;

/// Returns each public function and trait method of a source file, with its documentation.
fn methods(source: &str) -> Vec<String> {
    let (mut methods, mut docs, mut in_trait) = (Vec::new(), String::new(), false);
    for line in source.lines() {
        in_trait = line.starts_with("pub trait") || (in_trait && line != "}");
        let line = line.trim_start();
        docs += line;
        if line.starts_with("///") || line.starts_with("#[") {
            continue;
        }

        let item = std::mem::take(&mut docs);
        if (in_trait || line.starts_with("pub ")) && line.split(' ').any(|word| word == "fn") {
            methods.push(item);
        }
    }
    methods
}

#[test]
fn every_method_of_the_engine_has_a_compiled_example_and_its_errors() {
    // The only folder, `checkout`, is hidden from the documentation.
    let paths = fs::read_dir("src/engine").unwrap().map(|entry| entry.unwrap().path());
    let sources = paths.filter(|path| path.is_file()).map(|path| fs::read_to_string(path).unwrap());
    let methods: Vec<String> = sources.flat_map(|source| methods(&source)).collect();
    assert!(!methods.is_empty());

    for method in methods {
        let has_example = method.contains("/// ```") && !method.contains("```ignore");
        assert!(has_example && method.contains("/// # Errors"), "{method}");
    }
}
