//! Common rules for the schemas of the OpenAPI document, across all routes.

use serde_json::{Map, Value, json};

const SCHEMAS: &str = "/components/schemas";
/// Suffix of the Rust types that are API views of core types. It is stripped from schema names.
const SUFFIX: &str = "View";
/// Timestamp fields whose names don't end in `At` or `Date`.
const TIME_FIELDS: [&str; 8] =
    ["at", "date", "from", "until", "keepUntil", "renewUntil", "revealBy", "lateSince"];

pub(super) fn reference(name: &str) -> Value {
    json!({"$ref": format!("#{SCHEMAS}/{name}")})
}

pub(super) fn list_of(item: &Value) -> Value {
    json!({"type": "array", "items": item})
}

/// Returns the schema of an object. A name that ends in `?` is that of an optional field.
pub(super) fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    let (mut required, mut properties) = (Vec::new(), Map::new());
    for (name, schema) in fields {
        if !name.ends_with('?') {
            required.push(name);
        }
        properties.insert(name.trim_end_matches('?').to_owned(), schema);
    }
    json!({"type": "object", "required": required, "properties": properties})
}

pub(super) fn complete(document: &mut Value) {
    if let Some(schemas) = document.pointer_mut(SCHEMAS).and_then(Value::as_object_mut) {
        *schemas = std::mem::take(schemas)
            .into_iter()
            .map(|(name, schema)| (strip_view_suffix(&name).to_owned(), schema))
            .collect();
    }
    apply_schema_rules(document);
}

fn strip_view_suffix(name: &str) -> &str {
    name.strip_suffix(SUFFIX).unwrap_or(name)
}

fn apply_schema_rules(value: &mut Value) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(path)) = members.get_mut("$ref") {
                *path = strip_view_suffix(path).to_owned();
            }
            set_unsigned_format(members);
            set_map_minimum(members);
            let properties = members.get_mut("properties").and_then(Value::as_object_mut);
            for (name, schema) in properties.into_iter().flatten() {
                set_time_format(name, schema);
            }
            // A parameter's name is a sibling of its schema, whereas a property's name is the schema's key.
            let parameter = members.get("name").and_then(Value::as_str).map(str::to_owned);
            if let (Some(name), Some(schema)) = (parameter, members.get_mut("schema")) {
                set_time_format(&name, schema);
            }
            members.values_mut().for_each(apply_schema_rules);
        }
        Value::Array(items) => items.iter_mut().for_each(apply_schema_rules),
        _ => {}
    }
}

/// Returns true if a field of this name is a timestamp.
pub fn is_time(name: &str) -> bool {
    name.ends_with("At") || name.ends_with("Date") || TIME_FIELDS.contains(&name)
}

fn set_time_format(name: &str, schema: &mut Value) {
    let kind = &schema["type"];
    let is_text =
        kind == "string" || kind.as_array().is_some_and(|it| it.contains(&json!("string")));
    if is_time(name) && is_text {
        schema["format"] = json!("date-time");
    }
}

/// Corrects the format of unsigned integers: utoipa derives signed formats, whose range is too
/// small.
fn set_unsigned_format(schema: &mut Map<String, Value>) {
    let min = schema.get("minimum").and_then(Value::as_f64);
    let (format, max) = match schema.get("format").and_then(Value::as_str) {
        Some("int32") => ("uint32", json!(u32::MAX)),
        Some("int64") => ("uint64", json!(u64::MAX)),
        _ => return,
    };
    if min.is_some_and(|min| min >= 0.0) {
        schema.insert("format".to_owned(), json!(format));
        schema.entry("maximum").or_insert(max);
    }
}

/// Sets the minimum of the values in maps keyed by category: 0 for prices, which are decimals or have 64 bits, and 1 for
/// quotas.
fn set_map_minimum(schema: &mut Map<String, Value>) {
    let Some(value) = schema.get_mut("additionalProperties") else { return };
    let min = match value.get("type").and_then(Value::as_str) {
        Some("number") => 0,
        Some("integer") if value["format"] == "int64" => 0,
        Some("integer") => 1,
        _ => return,
    };
    value["minimum"] = json!(min);
}

/// Allows a query parameter to be empty, and lets `date_from` and `date_to` be a date or a timestamp.
pub(super) fn complete_parameter(parameter: &mut Value) {
    // An empty value counts as absent.
    parameter["allowEmptyValue"] = json!(true);
    if ["date_from", "date_to"].map(Value::from).contains(&parameter["name"]) {
        let of = |format: &str| json!({"type": "string", "format": format});
        parameter["schema"] = json!({"anyOf": [of("date"), of("date-time")]});
    }
}
