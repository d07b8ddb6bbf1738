//! The table of limits. `limits.txt` has a paragraph for each row, in which `{FILE NAME}` stands for a constant, and
//! `{POST PATH}` for a route's body limit.
//!
//! The constants are read from their files, so that they can stay private.

use super::page;
use crate::protocol::declarations::declared;

/// Evaluates a constant that consists of numbers, `*` and `<<`.
fn constant(path: &str, name: &str) -> u64 {
    let source = page::read(path);
    let found = source.split_once(&format!("const {name}: "));
    let (_, rest) = found.unwrap_or_else(|| panic!("{path} has no {name}; correct limits.txt"));
    let expression = rest.split(['=', ';']).nth(1).unwrap().replace('_', "");
    let number = |text: &str| {
        let parsed = text.trim().parse::<u64>();
        parsed.unwrap_or_else(|_| panic!("{name} is derived; name its origin in limits.txt"))
    };
    let (factors, shift) = expression.split_once("<<").unwrap_or((&expression, "0"));
    factors.split('*').map(number).product::<u64>() << number(shift)
}

/// Formats a value in the largest unit of which it is a plural. The constant's name says what it measures.
fn with_unit(name: &str, value: u64) -> String {
    let has = |word| name.split('_').any(|part| part == word);
    let units: &[(u64, &str)] = if has("BYTES") {
        &[(1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")]
    } else if has("MS") {
        &[(86_400_000, "days"), (3_600_000, "hours"), (1_000, "seconds"), (1, "ms")]
    } else if has("SECONDS") {
        return with_unit("MS", value * 1_000);
    } else {
        return grouped(value);
    };
    let (size, unit) =
        units.iter().find(|(size, _)| value > *size && value.is_multiple_of(*size)).unwrap();
    format!("{} {unit}", grouped(value / size))
}

fn grouped(value: u64) -> String {
    match value / 1_000 {
        0 => value.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), value % 1_000),
    }
}

fn expand(line: &str) -> String {
    let Some((before, rest)) = line.split_once('{') else { return line.to_owned() };

    // A brace before a slash ends a parameter of a route's path.
    let mut braces = rest.match_indices('}').map(|(at, _)| (&rest[..at], &rest[at + 1..]));
    let (placeholder, after) = braces.find(|(_, after)| !after.starts_with('/')).unwrap();
    let (path, name) = placeholder.split_once(' ').unwrap();
    let value = match path {
        "POST" => with_unit("BYTES", declared(placeholder).rules.body.bytes() as u64),
        _ => with_unit(name, constant(path, name)),
    };
    format!("{before}{value}{}", expand(after))
}

#[test]
fn limits_page_matches_constants() {
    let template = page::read("api-server/tests/it/reference/limits.txt");
    let rows = template.split("\n\n").map(|paragraph| {
        let (subject, limits) = paragraph.split_once('\n').unwrap();
        [subject.to_owned(), limits.lines().map(expand).collect::<Vec<_>>().join("; ")]
    });
    page::check("limits.md", &[("limits", page::table(["of", "at most"], rows))]);
}
