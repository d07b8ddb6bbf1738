//! Unknown fields in request bodies. A likely typo is refused with the correct name; other fields are ignored, and
//! listed in the response.
//!
//! The OpenAPI document says which fields a request has. It is only read when something has to be looked up.

use std::cell::RefCell;

use api_base::problem::Problem;
use api_base::query::encode;
use axum::body::to_bytes;
use axum::http::{HeaderName, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Map, Value, json};
use strsim::osa_distance;

use crate::incoming::Declaration;

/// Limit of unknown fields that are examined in one body. Any more are ignored without being named.
pub(super) const UNKNOWN_MAX: usize = 20;
/// Longest part of a field name, in characters, that a response echoes.
const NAME_CHARS_MAX: usize = 64;
/// Length of the longest example that an error message includes.
const EXAMPLE_CHARS_MAX: usize = 200;
/// Header that names the ignored fields of the body, each encoded as in a query string.
const IGNORED: HeaderName = HeaderName::from_static("rowlock-ignored-fields");
/// Fields that other requests ignore, without suggesting the route that takes them.
const HARMLESS: [&str; 2] = ["userId", "amountMinor"];

/// A function that returns the OpenAPI document.
type Document = fn() -> &'static Value;

struct Context {
    document: Document,
    ignored: RefCell<Vec<String>>,
}

tokio::task_local! {
    static CONTEXT: Context;
}

/// Awaits a route's response. Reports the fields that the route ignored in a header, and also in the body if that is a
/// JSON object.
pub fn with_ignored_fields(
    document: Document,
    answering: impl Future<Output = Response>,
) -> impl Future<Output = Response> {
    CONTEXT.scope(Context { document, ignored: RefCell::default() }, async move {
        let response = answering.await;
        let ignored = CONTEXT.with(|context| context.ignored.take());
        if ignored.is_empty() {
            response
        } else {
            Box::pin(report_ignored(response, &ignored)).await
        }
    })
}

async fn report_ignored(response: Response, ignored: &[String]) -> Response {
    let (mut parts, body) = response.into_parts();
    let names: Vec<String> = ignored.iter().map(|name| encode(name)).collect();
    if let Ok(names) = HeaderValue::from_str(&names.join(", ")) {
        parts.headers.insert(IGNORED, names);
    }
    let kind = parts.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    if !kind.is_some_and(|kind| kind.ends_with("json")) {
        return Response::from_parts(parts, body);
    }
    // The whole answer is in memory already, so it needs no limit.
    let Ok(bytes) = to_bytes(body, usize::MAX).await else {
        return Problem::internal().into_response();
    };
    let mut text = Vec::from(bytes);
    if text.starts_with(b"{") && text.pop_if(|last| *last == b'}').is_some() {
        let comma = if text.len() > 1 { "," } else { "" };
        text.extend(format!("{comma}\"ignoredFields\":{}}}", json!(ignored)).bytes());
        parts.headers.remove(header::CONTENT_LENGTH);
    }
    Response::from_parts(parts, text.into())
}

/// Path of a value in a body: names of members, and `[0]` for items.
pub(super) type FieldPath = Vec<String>;

/// Converts the path of a field that serde ignored to a `FieldPath`.
pub(super) fn path_of(path: &serde_ignored::Path<'_>) -> FieldPath {
    use serde_ignored::Path;
    let (parent, step) = match path {
        Path::Root => return FieldPath::new(),
        Path::Seq { parent, index } => (parent, format!("[{index}]")),
        Path::Map { parent, key } => (parent, key.clone()),
        Path::Some { parent }
        | Path::NewtypeStruct { parent }
        | Path::NewtypeVariant { parent } => return path_of(parent),
    };
    let mut place = path_of(parent);
    place.push(step);
    place
}

/// Records these fields as ignored, for the response, or refuses the first one that looks like a mistake.
pub(super) fn ignore_or_refuse(
    unknown: &[FieldPath],
    request_schema: Option<&RequestSchema>,
) -> Result<(), Problem> {
    let Some(request_schema) = request_schema else { return Ok(()) };
    if let Some(problem) =
        unknown.iter().find_map(|place| request_schema.unknown_field_error(place, false))
    {
        return Err(problem);
    }
    let names = unknown.iter().map(|place| display_path(place));
    // `CONTEXT` is set here: a `RequestSchema` only exists inside `with_ignored_fields`, which collects the names.
    CONTEXT.with(|context| context.ignored.borrow_mut().extend(names));
    Ok(())
}

/// Formats a field path, such as `areas[0].quantity`.
pub(super) fn display_path(place: &[String]) -> String {
    let mut text = String::new();
    for step in place {
        if !text.is_empty() && !step.starts_with('[') {
            text.push('.');
        }
        text.extend(step.chars().take(NAME_CHARS_MAX));
    }
    text
}

/// A request and its body, as the OpenAPI document describes them.
pub(super) struct RequestSchema {
    document: &'static Value,
    method: String,
    /// The route's path, without the API's base.
    path: String,
}

impl RequestSchema {
    /// Returns the request's schema; `None` for requests that are not inside [`with_ignored_fields`].
    pub(super) fn of(route: &Declaration) -> Option<Self> {
        let path = route.api_path().to_owned();
        let document = CONTEXT.try_with(|context| (context.document)()).ok()?;
        Some(Self { document, method: route.method.as_str().to_lowercase(), path })
    }

    /// Returns the error for an unknown field, if it looks like a mistake. If `is_closed`, the body may have no other
    /// fields, so every unknown one is a mistake.
    pub(super) fn unknown_field_error(&self, place: &[String], is_closed: bool) -> Option<Problem> {
        let (name, parent_path) = place.split_last()?;
        let known = self.field_names(parent_path);
        let what = if let Some(right) = closest_name(name, &known) {
            format!("did you mean {right}?")
        } else if let Some((method, path)) = self.find_other_route(name, parent_path) {
            format!("send it to {} {path}", method.to_uppercase())
        } else if is_closed {
            format!("known fields: {}", known.join(", "))
        } else {
            return None;
        };
        let place = display_path(place);
        let whose = if parent_path.is_empty() {
            "this request".to_owned()
        } else {
            display_path(parent_path)
        };
        let what = format!("{place} is not a field of {whose}: {what}");
        Some(Problem::malformed(what).with("field", json!(place)))
    }

    /// Describes the object expected at `place`: `an object such as {"quantity": 2}`.
    pub(super) fn describe_object(&self, place: &[String]) -> String {
        let of_schema = self.schemas_at(place).into_iter().find_map(|form| form.get("example"));
        let of_request = || self.json_body_spec(&self.method, &self.path).get("example");
        let example = of_schema.or_else(|| of_request().filter(|_| place.is_empty()));
        match example.map(Value::to_string) {
            Some(text) if text.len() <= EXAMPLE_CHARS_MAX => format!("an object such as {text}"),
            _ => "an object".to_owned(),
        }
    }

    fn json_body_spec(&self, method: &str, path: &str) -> &'static Value {
        &self.document["paths"][path][method]["requestBody"]["content"]["application/json"]
    }

    /// Returns the schemas that the value at `place` may have.
    fn schemas_at(&self, place: &[String]) -> Vec<&'static Value> {
        let mut schemas = schema_variants(
            self.document,
            &self.json_body_spec(&self.method, &self.path)["schema"],
        );
        for step in place {
            let inner = schemas.into_iter().filter_map(|schema| match step.strip_prefix('[') {
                Some(_) => schema.get("items"),
                None => {
                    schema["properties"].get(step).or_else(|| schema.get("additionalProperties"))
                }
            });
            schemas = inner.flat_map(|schema| schema_variants(self.document, schema)).collect();
        }
        schemas
    }

    fn field_names(&self, place: &[String]) -> Vec<&'static str> {
        let properties =
            self.schemas_at(place).into_iter().filter_map(|it| it["properties"].as_object());
        properties.flat_map(Map::keys).map(String::as_str).collect()
    }

    /// Returns another route of the same resource that accepts the field or is named after it. On a route that creates
    /// a resource, every unknown field is looked up; on other routes, only id fields are.
    fn find_other_route(
        &self,
        name: &str,
        parent_path: &[String],
    ) -> Option<(&'static str, &'static str)> {
        let subject = self.path.split('/').nth(1)?;
        let (all, one) = (format!("/{subject}"), format!("/{subject}/{{"));
        let is_id = name.ends_with("Id") || name.ends_with("Ids");
        let is_implied = HARMLESS.contains(&name) || self.path.contains(&format!("{{{name}}}"));
        if !parent_path.is_empty() || is_implied || !(self.path == all || is_id) {
            return None;
        }
        let paths = self.document["paths"].as_object()?.iter();
        let others = paths
            .filter(|(path, _)| (**path == all || path.starts_with(&one)) && **path != self.path);
        let mut taking = None;
        for (path, item) in others {
            for method in item.as_object()?.keys().filter(|method| *method != "get") {
                // Releases ignored the fields of these routes, so they must not become mistakes elsewhere.
                if item[method]["tags"][0] == "shops" {
                    continue;
                }
                if camel_case(path.rsplit('/').next()?) == name {
                    return Some((method, path));
                }
                let body =
                    schema_variants(self.document, &self.json_body_spec(method, path)["schema"]);
                if taking.is_none() && body.iter().any(|it| it["properties"].get(name).is_some()) {
                    taking = Some((method.as_str(), path.as_str()));
                }
            }
        }
        taking
    }
}

/// Returns the schema itself, or the schemas that it combines.
fn schema_variants(document: &'static Value, schema: &'static Value) -> Vec<&'static Value> {
    if let Some(path) = schema["$ref"].as_str() {
        let named = document.pointer(path.trim_start_matches('#'));
        return named.map_or_else(Vec::new, |named| schema_variants(document, named));
    }
    let parts = ["allOf", "oneOf", "anyOf"].into_iter().filter_map(|kind| schema[kind].as_array());
    let parts = parts.flatten().flat_map(|part| schema_variants(document, part));
    std::iter::once(schema).chain(parts).collect()
}

/// Converts a path segment to camel case: `refund-policy` becomes `refundPolicy`.
fn camel_case(segment: &str) -> String {
    let mut words = segment.split('-');
    let mut name = words.next().unwrap_or_default().to_owned();
    for word in words {
        let (first, rest) = word.split_at(word.len().min(1));
        name.push_str(&first.to_uppercase());
        name.push_str(rest);
    }
    name
}

/// Returns the known name of which `name` is most likely a misspelling.
fn closest_name<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let name = normalise_field_name(name);
    let nearest = known
        .iter()
        .map(|&other| (osa_distance(&name, &normalise_field_name(other)), other))
        .min()?;
    // In short names, one different letter most likely makes another word.
    let distance_max = match name.len() {
        0..5 => 0,
        5..12 => 1,
        _ => 2,
    };
    Some(nearest.1).filter(|_| nearest.0 <= distance_max)
}

/// Removes case, word separators and the plural: `seat_id` and `seatIds` give the same result.
fn normalise_field_name(name: &str) -> String {
    let characters = name.chars().filter(|character| character.is_ascii_alphanumeric());
    let characters: String = characters.take(NAME_CHARS_MAX).collect();
    let characters = characters.to_ascii_lowercase();
    match (characters.strip_suffix("ies"), characters.strip_suffix('s')) {
        (Some(stem), _) => format!("{stem}y"),
        (None, Some(stem)) => stem.to_owned(),
        (None, None) => characters,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_field_matches_the_closest_name() {
        let known = ["eventId", "seatIds", "categories", "maxSeatsPerUser", "name", "sections"];
        for (name, right) in [
            ("event_id", Some("eventId")),
            ("seatId", Some("seatIds")),
            ("category", Some("categories")),
            ("maxSeatPerUser", Some("maxSeatsPerUser")),
            ("maxSaetsPerUser", Some("maxSeatsPerUser")),
            ("Name", Some("name")),
            ("names", Some("name")),
            ("same", None),
            ("note", None),
            ("", None),
            ("saleEndDate", None),
        ] {
            assert_eq!(closest_name(name, &known), right, "{name}");
        }
        assert_eq!(closest_name("name", &[]), None);
    }

    #[test]
    fn field_paths_are_displayed_in_dot_notation() {
        let place = ["areas", "[0]", "quantity"].map(str::to_owned);
        assert_eq!(display_path(&place), "areas[0].quantity");
        assert_eq!(camel_case("refund-policy"), "refundPolicy");
    }
}
