//! Error messages for wrong values of fields, in words that need no knowledge of Rust.

use api_base::problem::Problem;
use serde_json::Error;
use serde_path_to_error::Segment;

use super::fields::{FieldPath, RequestSchema, display_path};

/// Bytes that are kept at each end of a long message.
const END_BYTES_MAX: usize = 1_024;

/// Serde's names for kinds of values, each with the words that error messages use instead.
const KINDS: &[(&str, &str)] = &[
    ("a sequence", "an array"),
    ("a map", "an object"),
    ("a boolean", "true or false"),
    ("string or map", "a string"),
    ("a JSON number", "a number"),
    ("f64", "a number"),
    ("u8", "a whole number of 0 or more"),
    ("u16", "a whole number of 0 or more"),
    ("u32", "a whole number of 0 or more"),
    ("u64", "a whole number of 0 or more"),
    ("usize", "a whole number of 0 or more"),
    ("i64", "a whole number"),
    ("map", "an object"),
    ("sequence", "an array"),
];

pub(super) fn problem(
    error: serde_path_to_error::Error<Error>,
    schema: Option<&RequestSchema>,
) -> Problem {
    let place: FieldPath = error.path().iter().filter_map(path_step).collect();
    let error = error.into_inner();
    let message = without_long_quote(error.to_string());
    if !error.is_data() {
        return Problem::malformed(message);
    }
    // The position in the text is dropped, since the field is named.
    let message = message.rsplit_once(" at line ").map_or(message.as_str(), |(message, _)| message);
    if message.starts_with("unknown field")
        && let Some(problem) = schema.and_then(|it| it.unknown_field_error(&place, true))
    {
        return problem;
    }
    let message = reword_serde_message(message, || {
        schema.map_or_else(|| "an object".to_owned(), |schema| schema.describe_object(&place))
    });
    if place.is_empty() {
        return Problem::malformed(message);
    }
    let place = display_path(&place);
    Problem::malformed(format!("{place}: {message}")).with("field", place.into())
}

/// Serde quotes a wrong string in full, in the middle of its message.
fn without_long_quote(message: String) -> String {
    if message.len() <= 2 * END_BYTES_MAX {
        return message;
    }
    let start = &message[..message.floor_char_boundary(END_BYTES_MAX)];
    let end = &message[message.ceil_char_boundary(message.len() - END_BYTES_MAX)..];
    format!("{start}…{end}")
}

fn path_step(segment: &Segment) -> Option<String> {
    match segment {
        Segment::Map { key } => Some(key.clone()),
        Segment::Seq { index } => Some(format!("[{index}]")),
        Segment::Enum { .. } | Segment::Unknown => None,
    }
}

/// Rewords serde's message: `invalid type: map, expected a string` becomes `expected a string, not an object`.
fn reword_serde_message(message: &str, object: impl Fn() -> String) -> String {
    let kind = |name: &str| {
        KINDS.iter().find(|(its, _)| *its == name).map_or(name, |(_, word)| word).to_owned()
    };
    let wrong =
        message.strip_prefix("invalid type: ").or_else(|| message.strip_prefix("invalid value: "));
    if let Some((found, expected)) = wrong.and_then(|wrong| wrong.rsplit_once(", expected ")) {
        let expected = if expected.starts_with("struct ") { object() } else { kind(expected) };
        return format!("expected {expected}, not {}", kind(found));
    }
    message.replace("unknown variant", "unknown value")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_do_not_name_rust_types() {
        let object = || "an object such as {\"quantity\":2}".to_owned();
        for (message, expected_text) in [
            (
                "invalid type: integer `2`, expected struct BestAvailable",
                "expected an object such as {\"quantity\":2}, not integer `2`",
            ),
            ("invalid type: map, expected a string", "expected a string, not an object"),
            (
                "invalid value: integer `-1`, expected u32",
                "expected a whole number of 0 or more, not integer `-1`",
            ),
            (
                "unknown variant `near`, expected `preferred` or `adjacent`",
                "unknown value `near`, expected `preferred` or `adjacent`",
            ),
            ("missing field `seatIds`", "missing field `seatIds`"),
        ] {
            assert_eq!(reword_serde_message(message, object), expected_text);
        }
    }
}
