//! Compares a page of the reference with its generated parts. The tests of `rowctl` include this file too.

use std::fs;

use clap::Arg;

const COMMAND: &str = "UPDATE=1 cargo test --workspace --test it reference::";

/// Reads a file by its path in the repository.
pub(super) fn read(path: &str) -> String {
    fs::read_to_string(format!("../{path}")).unwrap_or_else(|error| panic!("read {path}: {error}"))
}

/// Fails unless the file has the `wanted` text. With `UPDATE` set, writes that text instead.
pub(super) fn check_file(name: &str, wanted: &str) {
    let path = format!("docs/reference/{name}");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(format!("../{path}"), wanted).unwrap();
    }
    assert!(read(&path) == wanted, "{path} is out of date; run `{COMMAND}`");
}

/// Checks the text between each `<!-- begin PART -->` and its `<!-- end -->`. The rest of a page is edited in place.
pub(super) fn check(name: &str, parts: &[(&str, String)]) {
    let page = read(&format!("docs/reference/{name}"));
    let (_, body) = page.split_once('\n').unwrap();
    let mut page =
        format!("<!-- Generated between the begin and end comments by `{COMMAND}` -->\n{body}");
    for (part, text) in parts {
        let begin = format!("<!-- begin {part} -->");
        let (before, rest) =
            page.split_once(&begin).unwrap_or_else(|| panic!("{name} lacks {begin}"));
        let (_, after) = rest.split_once("<!-- end -->").unwrap();
        page = format!("{before}{begin}\n\n{}\n\n<!-- end -->{after}", text.trim());
    }
    check_file(name, &page);
}

/// Joins the lines of a help text or comment, and escapes what Markdown would take for markup outside code spans.
pub(super) fn prose(text: &str) -> String {
    let mut escaped = String::new();
    let mut in_code = false;
    for character in text.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        in_code ^= character == '`';
        if !in_code && "<*\\".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

pub(super) fn table<const N: usize>(
    head: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    for row in rows {
        text += &format!("| {} |\n", row.map(|cell| prose(&cell).replace('|', "\\|")).join(" | "));
    }
    text
}

/// Returns a table of the arguments that `--help` shows, or nothing if there are none. Their command must be built.
pub(super) fn arguments<'a>(all: impl Iterator<Item = &'a Arg>) -> String {
    let shown =
        all.filter(|it| !it.is_hide_set() && !matches!(it.get_long(), Some("help" | "version")));
    let rows: Vec<_> = shown.map(argument).collect();
    if rows.is_empty() { String::new() } else { table(["argument", "default", "meaning"], rows) }
}

fn argument(argument: &Arg) -> [String; 3] {
    let help = argument.get_long_help().or(argument.get_help());
    let help = help.unwrap_or_else(|| panic!("{argument} needs a doc comment")).to_string();
    let help = help.trim_end_matches('.');
    // A default that is not a constant stands at the end of the help text.
    let (help, described) = help.split_once(" [default: ").unwrap_or((help, ""));
    let mut meaning = format!("{}.", help.trim_end_matches('.'));

    let values = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
    let values: Vec<_> = values
        .map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        })
        .collect();
    if !values.is_empty() {
        meaning += &format!(" Values: {}.", values.join(", "));
    }
    for alias in argument.get_visible_aliases().unwrap_or_default() {
        meaning += &format!(" Alias: `--{alias}`.");
    }
    if let Some(variable) = argument.get_env() {
        meaning += &format!(" Environment: `{}`.", variable.display());
    }

    let defaults: Vec<_> =
        argument.get_default_values().iter().map(|it| it.to_string_lossy()).collect();
    let default = match defaults.join(",").as_str() {
        _ if argument.is_required_set() => "required".to_owned(),
        _ if !argument.get_action().takes_values() => "off".to_owned(),
        "" => described.trim_end_matches(']').to_owned(),
        value => format!("`{value}`"),
    };
    let name = argument.get_long().map_or_else(|| argument.to_string(), |long| format!("--{long}"));
    [format!("`{name}`"), default, meaning]
}
