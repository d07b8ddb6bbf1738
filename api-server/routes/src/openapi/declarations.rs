//! Adds to each operation what its route declares, so that the document can't differ from what the router enforces.

use api_http::edits::ORIGINAL;
use api_http::incoming::{Declaration, Token};
use api_http::rules::{BodyLimit, Keys};
use rowlock_proto::ErrorCode;
use serde_json::{Value, json};

use crate::edits;

pub const IDEMPOTENCY_KEY: &str = "Idempotency-Key";

const ORIGINAL_DESCRIPTION: &str = "Only at the top of a PUT or PATCH: the fields as you read them. Then only the fields \
    that differ from it change, and the request is refused with changed-meanwhile if somebody else has changed one of those.";

/// The parameters that name a route's resource, each with the code for one that is missing or hidden.
const NOT_FOUND: [(&str, &str); 6] = [
    ("eventId", "event-not-found"),
    ("bookingId", "booking-not-found"),
    ("ticketId", "ticket-not-found"),
    ("venueId", "venue-not-found"),
    ("seasonId", "season-not-found"),
    ("organisationId", "organisation-not-found"),
];

pub(super) fn describe(document: &mut Value, route: &Declaration) {
    let operation = &mut document["paths"][route.api_path()][route.method.as_str().to_lowercase()];
    let (keys, mut security) = match route.rules.keys {
        Keys::NoKeys => ("none", json!([{"bearer": []}])),
        Keys::AnyKey => ("any", json!([{"bearer": []}])),
        Keys::Scope(scope) => (
            scope.as_str(),
            scope.granted_by().map(|it| json!({"bearer": [it.as_str()]})).collect(),
        ),
    };
    if let (Some(scope), Some(choices)) = (customer_scope(route), security.as_array_mut()) {
        choices.push(json!({"bearer": [scope]}));
    }
    operation["x-audience"] = json!(route.audience);
    operation["x-api-keys"] = json!(keys);
    if route.token != Token::Optional {
        operation["security"] = security;
    }
    if route.rules.body != BodyLimit::NoBody {
        operation["x-max-body-bytes"] = json!(route.rules.body.bytes());
    }
    let resource = path_parameters(route).next();
    if let Some((_, code)) = NOT_FOUND.iter().find(|(name, _)| Some(*name) == resource)
        && operation["responses"].get("404").is_none()
    {
        operation["responses"]["404"] = json!({"description": code});
    }
    let listed = operation.get("parameters").and_then(Value::as_array).cloned().unwrap_or_default();
    let parameters = parameters(route, &listed);
    if !parameters.is_empty() {
        operation["parameters"] = json!(parameters);
    }
}

/// Adds `original` to the body of a route that takes it. The router removes it, so the handler's type lacks it.
pub(super) fn describe_original(document: &mut Value, route: &Declaration) {
    if !edits::takes_original(route) {
        return;
    }
    let operation = &mut document["paths"][route.api_path()][route.method.as_str().to_lowercase()];

    let code = ErrorCode::ChangedMeanwhile.as_str();
    let conflict = &mut operation["responses"]["409"]["description"];
    *conflict =
        json!(conflict.as_str().map_or_else(|| code.to_owned(), |own| format!("{code}, {own}")));

    let reference = &operation["requestBody"]["content"]["application/json"]["schema"]["$ref"];
    let pointer = reference.as_str().unwrap_or_default().trim_start_matches('#').to_owned();
    let schema = document.pointer_mut(&pointer).expect("the body refers to a schema");
    schema["properties"][ORIGINAL] = json!({
        "type": "object",
        "additionalProperties": true,
        "writeOnly": true,
        "description": ORIGINAL_DESCRIPTION,
    });
}

/// Returns the scope with which a shop may call a route that is not only for shops.
fn customer_scope(route: &Declaration) -> Option<&'static str> {
    let scope = route.rules.shops.scope()?;
    (route.rules.keys != Keys::Scope(scope)).then(|| scope.as_str())
}

fn path_parameters(route: &Declaration) -> impl Iterator<Item = &str> {
    route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'))
}

/// Completes the parameters that a handler lists. Those of the path come first and in its order, since generated
/// clients take them by position.
fn parameters(route: &Declaration, listed: &[Value]) -> Vec<Value> {
    let in_path = path_parameters(route).map(|name| {
        let own = listed.iter().find(|it| it["name"] == name && it["in"] == "path");
        let mut parameter = own.cloned().unwrap_or_else(
            || json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}),
        );
        if name == "bookingId" {
            parameter["description"] = json!("An id or a booking reference");
        }
        parameter
    });
    let mut all: Vec<Value> = in_path.collect();
    all.extend(listed.iter().filter(|it| it["in"] != "path").cloned());
    if route.rules.idempotency.reads_header() && all.iter().all(|it| it["name"] != IDEMPOTENCY_KEY)
    {
        let description = "Makes it safe to repeat the request";
        all.push(json!({"name": IDEMPOTENCY_KEY, "in": "header", "description": description, "required": false}));
    }
    if let Some(scope) = customer_scope(route) {
        let description = format!(
            "The customer for whom an organisation's own shop acts. Its API key gets 422 for an empty value, and needs the scope {scope}"
        );
        let schema = json!({"type": "string"});
        all.push(json!({"name": "customer", "in": "query", "description": description, "required": false, "schema": schema}));
    }
    all
}
