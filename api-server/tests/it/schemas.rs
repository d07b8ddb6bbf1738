//! Checks bodies against the OpenAPI document: its examples, and answers.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::harness::Reply;
use crate::route_cases::RouteCase;

const JSON: &str = "application/json";

/// Violations of a schema by a value, each with its place.
#[derive(Default)]
struct Judge {
    complaints: Vec<String>,
}

impl Judge {
    fn judge(&mut self, schema: &Value, value: &Value, at: &str) {
        self.names(schema, value, at);
        self.shape(schema, value, at);
    }

    /// Complains about members that the schema does not name: they are spelling mistakes.
    fn names(&mut self, schema: &Value, value: &Value, at: &str) {
        let mut known = BTreeSet::new();
        if let Some(members) = value.as_object()
            && gather(schema, &mut known)
        {
            let unknown = members.keys().filter(|name| !known.contains(name.as_str()));
            self.complaints.extend(unknown.map(|name| format!("{at}/{name} is unknown")));
        }
    }

    fn shape(&mut self, schema: &Value, value: &Value, at: &str) {
        let schema = resolved(schema);
        for part in list(schema, "allOf") {
            self.shape(part, value, at);
        }
        for name in ["oneOf", "anyOf"] {
            let choices = list(schema, name);
            // If the schema itself names members, a choice only says more of them.
            let names_all = schema.get("properties").is_none();
            let fits = |choice: &Value| fits(choice, value, names_all);
            if !choices.is_empty() && !choices.iter().any(fits) {
                self.complaints.push(format!("{at} is none of what it may be: {value}"));
            }
        }
        let kinds = &schema["type"];
        let allowed = kinds.as_str().into_iter().chain(words(kinds)).collect::<Vec<_>>();
        if !allowed.is_empty() && !allowed.iter().any(|kind| is_of(kind, value)) {
            self.complaints.push(format!("{at} is not of type {kinds}: {value}"));
        }
        if let Some(values) = schema["enum"].as_array().filter(|values| !values.contains(value)) {
            self.complaints.push(format!("{at} is none of {values:?}: {value}"));
        }
        if schema.get("const").is_some_and(|only| only != value) {
            self.complaints.push(format!("{at} is not {}: {value}", schema["const"]));
        }
        for (place, its) in list(schema, "prefixItems").iter().enumerate() {
            self.judge(its, &value[place], &format!("{at}/{place}"));
        }
        let number = |name: &str| schema[name].as_f64();
        if let Some(amount) = value.as_f64() {
            let low = number("minimum").is_some_and(|least| amount < least);
            if low || number("maximum").is_some_and(|most| amount > most) {
                self.complaints.push(format!("{at} is out of its bounds: {value}"));
            }
        }
        for name in words(&schema["required"]) {
            if value.is_object() && value.get(name).is_none() {
                self.complaints.push(format!("{at}/{name} is missing"));
            }
        }
        for (name, member) in value.as_object().into_iter().flatten() {
            let its = schema["properties"].get(name).or_else(|| schema.get("additionalProperties"));
            if let Some(its) = its.filter(|its| its.is_object()) {
                self.judge(its, member, &format!("{at}/{name}"));
            }
        }
        if let Some(its) = schema.get("items") {
            for (place, item) in value.as_array().into_iter().flatten().enumerate() {
                self.judge(its, item, &format!("{at}/{place}"));
            }
        }
    }
}

fn fits(schema: &Value, value: &Value, names_all: bool) -> bool {
    let mut judge = Judge::default();
    if names_all {
        judge.names(schema, value, "");
    }
    judge.shape(schema, value, "");
    judge.complaints.is_empty()
}

fn list<'a>(schema: &'a Value, name: &str) -> &'a [Value] {
    schema[name].as_array().map_or(&[], Vec::as_slice)
}

fn words(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().into_iter().flatten().filter_map(Value::as_str)
}

fn is_of(kind: &str, value: &Value) -> bool {
    match kind {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        other => panic!("there is no type {other}"),
    }
}

/// Returns the schema itself, also where only a reference to it is given.
fn resolved(schema: &Value) -> &Value {
    match schema["$ref"].as_str() {
        Some(path) => {
            let found = api_routes::openapi().pointer(path.trim_start_matches('#'));
            found.unwrap_or_else(|| panic!("there is no {path}"))
        }
        None => schema,
    }
}

/// Collects the names that members may have; false if they may have any.
fn gather<'a>(schema: &'a Value, known: &mut BTreeSet<&'a str>) -> bool {
    let schema = resolved(schema);
    let properties = schema["properties"].as_object();
    known.extend(properties.into_iter().flat_map(Map::keys).map(String::as_str));
    let parts = ["allOf", "oneOf", "anyOf"].map(|name| list(schema, name));
    let mut is_closed = properties.is_some();
    for part in parts.into_iter().flatten() {
        is_closed |= gather(part, known);
    }
    is_closed && schema.get("additionalProperties").is_none_or(|it| *it == Value::Bool(false))
}

/// Returns the violations of `value` as the body that `content` describes.
fn complaints(content: &Value, value: &Value) -> Vec<String> {
    let mut judge = Judge::default();
    judge.judge(&content[JSON]["schema"], value, "");
    judge.complaints
}

/// Asserts that a value is as the named schema says, and returns it.
#[track_caller]
pub(crate) fn checked(name: &str, value: Value) -> Value {
    let mut judge = Judge::default();
    judge.judge(&serde_json::json!({"$ref": format!("#/components/schemas/{name}")}), &value, "");
    assert!(judge.complaints.is_empty(), "{value} is no {name}: {:?}", judge.complaints);
    value
}

/// Asserts that a request and its answer are as the document says.
pub(crate) fn check(case: &RouteCase, sent: Option<&Value>, reply: &Reply) {
    let what = format!("{} {}", case.method, case.path);
    let method = case.method.as_str().to_lowercase();
    let operation = &api_routes::openapi()["paths"][case.path][&method];
    if let Some(sent) = sent {
        let wrong = complaints(&operation["requestBody"]["content"], sent);
        assert!(wrong.is_empty(), "{what} takes another body: {wrong:?}");
    }
    let response = &operation["responses"][reply.status.as_str()];
    assert!(response.is_object(), "{what} does not say that it answers {}", reply.status);
    let content = &response["content"];
    if content.get(JSON).is_some() {
        let wrong = complaints(content, &reply.json);
        assert!(wrong.is_empty(), "{what} answers {}: {wrong:?}", reply.text);
    } else if reply.status.as_u16() >= 400 {
        let mut problem = reply.json.clone();
        if case.path.ends_with("/bookings/import") {
            // A refused import also has the members of its report.
            let schemas = &api_routes::openapi()["components"]["schemas"];
            let members = &schemas["ProblemDocument"]["properties"];
            problem.as_object_mut().unwrap().retain(|name, _| members.get(name).is_some());
        }
        checked("ProblemDocument", problem);
    } else if content.is_null() {
        assert_eq!(reply.text, "", "{what} says that it answers nothing");
    }
}

#[test]
fn every_body_has_an_example_that_matches_its_schema() {
    let document = api_routes::openapi();
    let mut wrong = Vec::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let good = |status: &&String| status.starts_with('2');
            let responses = operation["responses"].as_object().unwrap();
            let answers = responses.keys().filter(good).map(|status| &responses[status]);
            for body in answers.chain(operation.get("requestBody")) {
                let Some(content) = body["content"].get(JSON) else { continue };
                let what = format!("{method} {path}, {}", content["schema"]);
                match content.get("example") {
                    None => wrong.push(format!("examples.json lacks one: {what}")),
                    Some(example) => {
                        let found = complaints(&body["content"], example);
                        wrong.extend(found.iter().map(|it| format!("the example of {what}: {it}")));
                    }
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn schema_check_detects_mismatches() {
    let schema = serde_json::json!({"type": "object", "required": ["id"], "properties": {
        "id": {"type": "string"}, "count": {"type": ["integer", "null"], "minimum": 1}}});
    let good = [r#"{"id": "a"}"#, r#"{"id": "a", "count": null}"#, r#"{"id": "a", "count": 1}"#];
    let bad = [
        "[]",
        "{}",
        r#"{"id": 1}"#,
        r#"{"id": "a", "count": 0}"#,
        r#"{"id": "a", "count": 1.5}"#,
        r#"{"id": "a", "cuont": 1}"#,
    ];
    let value = |text: &&str| serde_json::from_str::<Value>(text).unwrap();
    assert!(good.iter().all(|text| fits(&schema, &value(text), true)));
    assert!(!bad.iter().any(|text| fits(&schema, &value(text), true)));
}
