//! Common rules for the schemas of the OpenAPI document, across all routes.

use serde_json::{Map, Value, json};

const SCHEMAS: &str = "/components/schemas";
/// Suffix of Rust types that present a type of the core. Schema names go without it: callers know no other type.
const SUFFIX: &str = "View";
/// Members with a time whose names lack the usual ending.
const TIMES: [&str; 6] = ["at", "date", "from", "until", "revealBy", "lateSince"];

pub(super) fn complete(document: &mut Value) {
    if let Some(schemas) = document.pointer_mut(SCHEMAS).and_then(Value::as_object_mut) {
        *schemas = std::mem::take(schemas)
            .into_iter()
            .map(|(name, schema)| (plain(&name).to_owned(), schema))
            .collect();
    }
    walk(document);
}

fn plain(name: &str) -> &str {
    name.strip_suffix(SUFFIX).unwrap_or(name)
}

fn walk(value: &mut Value) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(path)) = members.get_mut("$ref") {
                *path = plain(path).to_owned();
            }
            say_unsigned(members);
            say_least(members);
            let properties = members.get_mut("properties").and_then(Value::as_object_mut);
            for (name, schema) in properties.into_iter().flatten() {
                say_time(name, schema);
            }
            // A parameter has its name beside its schema.
            let parameter = members.get("name").and_then(Value::as_str).map(str::to_owned);
            if let (Some(name), Some(schema)) = (parameter, members.get_mut("schema")) {
                say_time(&name, schema);
            }
            members.values_mut().for_each(walk);
        }
        Value::Array(items) => items.iter_mut().for_each(walk),
        _ => {}
    }
}

/// Returns true if a member of this name is a time.
pub(super) fn is_time(name: &str) -> bool {
    name.ends_with("At") || name.ends_with("Date") || TIMES.contains(&name)
}

fn say_time(name: &str, schema: &mut Value) {
    let kind = &schema["type"];
    let is_text =
        kind == "string" || kind.as_array().is_some_and(|it| it.contains(&json!("string")));
    if is_time(name) && is_text {
        schema["format"] = json!("date-time");
    }
}

/// Corrects the formats of unsigned numbers: the derived ones are signed, and too small for them.
fn say_unsigned(schema: &mut Map<String, Value>) {
    let least = schema.get("minimum").and_then(Value::as_f64);
    let (format, most) = match schema.get("format").and_then(Value::as_str) {
        Some("int32") => ("uint32", json!(u32::MAX)),
        Some("int64") => ("uint64", json!(u64::MAX)),
        _ => return,
    };
    if least.is_some_and(|least| least >= 0.0) {
        schema.insert("format".to_owned(), json!(format));
        schema.entry("maximum").or_insert(most);
    }
}

/// Sets the least value in maps by category: they have prices, or numbers of reserved places.
fn say_least(schema: &mut Map<String, Value>) {
    let Some(value) = schema.get_mut("additionalProperties") else { return };
    let least = match value.get("type").and_then(Value::as_str) {
        Some("number") => 0,
        Some("integer") => 1,
        _ => return,
    };
    value["minimum"] = json!(least);
}

/// Completes the schema of a query parameter.
pub(super) fn of_parameter(parameter: &mut Value) {
    // An empty one counts as left out.
    parameter["allowEmptyValue"] = json!(true);
    if ["date_from", "date_to"].map(Value::from).contains(&parameter["name"]) {
        let of = |format: &str| json!({"type": "string", "format": format});
        parameter["schema"] = json!({"anyOf": [of("date"), of("date-time")]});
    }
}
