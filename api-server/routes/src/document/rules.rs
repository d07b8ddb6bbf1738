//! Tests of rules that client generators rely on, for every route in the OpenAPI document.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{Document, openapi, schemas};
use utoipa::OpenApi as _;

/// Longest summary, in characters.
const SUMMARY_CHARS_MAX: usize = 80;
/// Texts with these names must be enumerations.
const WORDS: [&str; 15] = [
    "action",
    "availability",
    "by",
    "format",
    "paidBy",
    "paper",
    "role",
    "scopes",
    "sort",
    "status",
    "tender",
    "together",
    "tokenType",
    "types",
    "paymentStatus",
];

struct Operation {
    name: String,
    value: &'static Value,
}

fn operations() -> Vec<Operation> {
    let paths = openapi()["paths"].as_object().unwrap();
    let all = paths.iter().flat_map(|(path, item)| {
        item.as_object().unwrap().iter().map(move |(method, value)| Operation {
            name: format!("{} {path}", method.to_uppercase()),
            value,
        })
    });
    all.collect()
}

fn resolved(schema: &'static Value) -> &'static Value {
    match schema["$ref"].as_str() {
        Some(path) => openapi().pointer(path.trim_start_matches('#')).unwrap(),
        None => schema,
    }
}

/// Returns the schema without null: a choice of null and a schema is that schema.
fn present(schema: &'static Value) -> &'static Value {
    let schema = resolved(schema);
    match schema["oneOf"].as_array().map(Vec::as_slice) {
        Some([null, other] | [other, null]) if null["type"] == "null" => resolved(other),
        _ => schema,
    }
}

fn is_of(schema: &Value, kind: &str) -> bool {
    let kinds = &schema["type"];
    kinds == kind || kinds.as_array().is_some_and(|kinds| kinds.contains(&json!(kind)))
}

/// Calls `look` with this schema and each schema inside it, and their paths.
fn each(schema: &'static Value, place: &str, look: &mut impl FnMut(&'static Value, &str)) {
    let schema = present(schema);
    look(schema, place);
    for part in schema["allOf"].as_array().into_iter().flatten() {
        each(part, place, look);
    }
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        each(inner, &format!("{place}.{name}"), look);
    }
    for inner in ["items", "additionalProperties"].iter().filter_map(|name| schema.get(name)) {
        if inner.is_object() {
            each(inner, place, look);
        }
    }
}

/// Calls `look` with every schema of all requests, then of all answers, and their paths.
fn each_value(requests: bool, answers: bool, look: &mut impl FnMut(&'static Value, &str)) {
    for Operation { name, value } in operations() {
        let bodies =
            |of: &'static Value| of["content"].as_object().into_iter().flat_map(Map::values);
        if requests {
            for parameter in value["parameters"].as_array().into_iter().flatten() {
                let place = format!("{name}: .{}", parameter["name"].as_str().unwrap());
                each(&parameter["schema"], &place, look);
            }
            bodies(&value["requestBody"]).for_each(|it| each(&it["schema"], &name, look));
        }
        let responses = value["responses"].as_object().unwrap().values();
        for body in responses.filter(|_| answers).flat_map(bodies) {
            each(&body["schema"], &name, look);
        }
    }
}

#[test]
fn each_operation_has_a_summary_of_one_short_line() {
    for Operation { name, value } in operations() {
        let summary = value["summary"].as_str().unwrap_or_default();
        let length = summary.chars().count();
        assert!((1..=SUMMARY_CHARS_MAX).contains(&length), "{name}: {length}: {summary}");
        assert!(!summary.contains('\n'), "{name}: the rest belongs below an empty line: {summary}");
    }
}

/// Generators make a class for each choice, or none at all.
#[test]
fn no_request_body_is_a_choice_of_schemas() {
    let mut seen = 0;
    each_value(true, false, &mut |schema, place| {
        let is_choice = ["anyOf", "oneOf"].iter().any(|kind| schema.get(kind).is_some());
        assert!(!is_choice || place.contains(": ."), "{place}: {schema}");
        seen += 1;
    });
    assert!(seen > 200, "{seen}");
}

#[test]
fn texts_that_are_one_of_a_few_words_say_which() {
    let mut seen = BTreeSet::new();
    each_value(true, true, &mut |schema, place| {
        let name = place.rsplit('.').next().unwrap();
        if WORDS.contains(&name) && is_of(schema, "string") {
            assert!(schema["enum"].is_array(), "{place} needs a type of `values`: {schema}");
            seen.insert(name.to_owned());
        }
    });
    assert!(seen.len() > 10, "{seen:?}");
}

#[test]
fn numbers_of_requests_have_bounds() {
    each_value(true, false, &mut |schema, place| {
        let has = |names: [&str; 2]| names.iter().any(|name| schema.get(name).is_some());
        let least = has(["minimum", "exclusiveMinimum"]);
        let most = has(["maximum", "exclusiveMaximum"]);
        assert!(!is_of(schema, "integer") || (least && most), "{place}: {schema}");
        assert!(!is_of(schema, "number") || least, "{place}: {schema}");
    });
}

/// Checks that times in an example have the format `date-time` in their schema.
fn check_times(schema: &'static Value, example: &Value, place: &str, seen: &mut usize) {
    let schema = present(schema);
    match example {
        Value::String(text) if api_base::time::parse(text).is_some() => {
            assert_eq!(schema["format"], "date-time", "{place}: {text}");
            *seen += 1;
        }
        Value::Array(items) => {
            items.iter().for_each(|item| check_times(&schema["items"], item, place, seen));
        }
        Value::Object(members) => {
            for (name, member) in members {
                let parts = schema["allOf"].as_array().into_iter().flatten().map(present);
                let all = std::iter::once(schema).chain(parts);
                let inner = all.filter_map(|it| it["properties"].get(name)).next();
                if let Some(inner) = inner {
                    check_times(inner, member, &format!("{place}.{name}"), seen);
                }
            }
        }
        _ => {}
    }
}

#[test]
fn times_have_the_format_of_times() {
    let mut seen = 0;
    for Operation { name, value } in operations() {
        let responses = value["responses"].as_object().unwrap().values();
        for body in responses.chain(value.get("requestBody")) {
            let content = &body["content"]["application/json"];
            check_times(&content["schema"], &content["example"], &name, &mut seen);
        }
    }
    assert!(seen > 50, "{seen}");
    each_value(true, true, &mut |schema, place| {
        let name = place.rsplit('.').next().unwrap();
        let is_time = schemas::is_time(name) && is_of(schema, "string");
        assert!(!is_time || schema["format"] == "date-time", "{place}: {schema}");
    });
}

#[test]
fn each_schema_has_a_name_of_its_own() {
    let derived = serde_json::to_value(Document::openapi()).unwrap();
    let count = |document: &Value| document["components"]["schemas"].as_object().unwrap().len();
    assert_eq!(count(openapi()), count(&derived), "two are called the same without `View`");
}
