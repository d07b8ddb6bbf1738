//! Tests of rules that client generators rely on, for every route in the OpenAPI document.

use std::collections::BTreeSet;

use rowlock_api_server_routes::openapi::{derived_document, openapi, schemas};
use serde_json::{Map, Value, json};

/// Longest summary, in characters.
const SUMMARY_CHARS_MAX: usize = 80;
/// String fields with these names must be enumerations.
const ENUM_FIELDS: [&str; 15] = [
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

fn resolve_ref(schema: &'static Value) -> &'static Value {
    match schema["$ref"].as_str() {
        Some(path) => openapi().pointer(path.trim_start_matches('#')).unwrap(),
        None => schema,
    }
}

/// Resolves a schema, and unwraps it if it is nullable.
fn non_null(schema: &'static Value) -> &'static Value {
    let schema = resolve_ref(schema);
    match schema["oneOf"].as_array().map(Vec::as_slice) {
        Some([null, other] | [other, null]) if null["type"] == "null" => resolve_ref(other),
        _ => schema,
    }
}

fn has_type(schema: &Value, kind: &str) -> bool {
    let kinds = &schema["type"];
    kinds == kind || kinds.as_array().is_some_and(|kinds| kinds.contains(&json!(kind)))
}

/// Calls `visit` with the schema and every nested schema, each with its path.
fn walk_schema(schema: &'static Value, path: &str, visit: &mut impl FnMut(&'static Value, &str)) {
    let schema = non_null(schema);
    visit(schema, path);
    for part in schema["allOf"].as_array().into_iter().flatten() {
        walk_schema(part, path, visit);
    }
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        walk_schema(inner, &format!("{path}.{name}"), visit);
    }
    for inner in ["items", "additionalProperties"].iter().filter_map(|name| schema.get(name)) {
        if inner.is_object() {
            walk_schema(inner, path, visit);
        }
    }
}

/// Calls `visit` with every schema of the requests, the responses or both, each with its path.
fn walk_all_schemas(
    requests: bool,
    with_responses: bool,
    visit: &mut impl FnMut(&'static Value, &str),
) {
    for Operation { name, value } in operations() {
        let bodies =
            |of: &'static Value| of["content"].as_object().into_iter().flat_map(Map::values);
        if requests {
            for parameter in value["parameters"].as_array().into_iter().flatten() {
                let path = format!("{name}: .{}", parameter["name"].as_str().unwrap());
                walk_schema(&parameter["schema"], &path, visit);
            }
            bodies(&value["requestBody"]).for_each(|it| walk_schema(&it["schema"], &name, visit));
        }
        let responses = value["responses"].as_object().unwrap().values();
        for body in responses.filter(|_| with_responses).flat_map(bodies) {
            walk_schema(&body["schema"], &name, visit);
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

/// Client generators handle unions badly: they emit a class per alternative, or none.
#[test]
fn no_request_body_is_a_union() {
    let mut seen = 0;
    walk_all_schemas(true, false, &mut |schema, path| {
        let is_choice = ["anyOf", "oneOf"].iter().any(|kind| schema.get(kind).is_some());
        assert!(!is_choice || path.contains(": ."), "{path}: {schema}");
        seen += 1;
    });
    assert!(seen > 200, "{seen}");
}

#[test]
fn enum_fields_list_their_values() {
    let mut seen = BTreeSet::new();
    walk_all_schemas(true, true, &mut |schema, path| {
        let name = path.rsplit('.').next().unwrap();
        if ENUM_FIELDS.contains(&name) && has_type(schema, "string") {
            assert!(schema["enum"].is_array(), "{path} needs a type of `values`: {schema}");
            seen.insert(name.to_owned());
        }
    });
    assert!(seen.len() > 10, "{seen:?}");
}

#[test]
fn numbers_of_requests_have_bounds() {
    walk_all_schemas(true, false, &mut |schema, path| {
        let has = |names: [&str; 2]| names.iter().any(|name| schema.get(name).is_some());
        let min = has(["minimum", "exclusiveMinimum"]);
        let max = has(["maximum", "exclusiveMaximum"]);
        assert!(!has_type(schema, "integer") || (min && max), "{path}: {schema}");
        assert!(!has_type(schema, "number") || min, "{path}: {schema}");
    });
}

/// Checks that times in an example have the format `date-time` in their schema.
fn check_times(schema: &'static Value, example: &Value, path: &str, seen: &mut usize) {
    let schema = non_null(schema);
    match example {
        Value::String(text) if api_base::time::parse(text).is_some() => {
            assert_eq!(schema["format"], "date-time", "{path}: {text}");
            *seen += 1;
        }
        Value::Array(items) => {
            items.iter().for_each(|item| check_times(&schema["items"], item, path, seen));
        }
        Value::Object(members) => {
            for (name, member) in members {
                let parts = schema["allOf"].as_array().into_iter().flatten().map(non_null);
                let all = std::iter::once(schema).chain(parts);
                let inner = all.filter_map(|it| it["properties"].get(name)).next();
                if let Some(inner) = inner {
                    check_times(inner, member, &format!("{path}.{name}"), seen);
                }
            }
        }
        _ => {}
    }
}

#[test]
fn timestamps_have_date_time_format() {
    let mut seen = 0;
    for Operation { name, value } in operations() {
        let responses = value["responses"].as_object().unwrap().values();
        for body in responses.chain(value.get("requestBody")) {
            let content = &body["content"]["application/json"];
            check_times(&content["schema"], &content["example"], &name, &mut seen);
        }
    }
    assert!(seen > 50, "{seen}");
    walk_all_schemas(true, true, &mut |schema, path| {
        let name = path.rsplit('.').next().unwrap();
        let is_time = schemas::is_time(name) && has_type(schema, "string");
        assert!(!is_time || schema["format"] == "date-time", "{path}: {schema}");
    });
}

#[test]
fn schema_names_are_unique_without_view_suffix() {
    let derived = serde_json::to_value(derived_document()).unwrap();
    let names = derived["components"]["schemas"].as_object().unwrap();
    let stripped: BTreeSet<_> = names.keys().map(|name| name.trim_end_matches("View")).collect();
    assert_eq!(stripped.len(), names.len(), "two are called the same without `View`");
    for (name, schema) in names {
        let complete = &openapi()["components"]["schemas"][name.trim_end_matches("View")];
        assert_eq!(complete["required"], schema["required"], "another schema has replaced {name}");
    }
}

#[test]
fn files_are_binary_strings() {
    for Operation { name, value } in operations() {
        for body in value["responses"].as_object().unwrap().values().chain(value.get("requestBody"))
        {
            for (kind, content) in body["content"].as_object().into_iter().flatten() {
                let is_text = ["text/", "json", "xml"].iter().any(|part| kind.contains(part));
                assert!(
                    is_text || resolve_ref(&content["schema"])["format"] == "binary",
                    "{name} as {kind}"
                );
            }
        }
    }
}
