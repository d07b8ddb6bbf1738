//! Cuts the engine's document from the full one: the operations of a shop with its own customers and payment provider.
//!
//! It has money only in whole minor units, and only the schemas that it uses. It also has the stricter types that would
//! break programs on clients of the full document.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::messages::{EVENT_STREAM, STREAM_MESSAGE};
use super::problems;

const DESCRIPTION: &str = "The part of Rowlock's API for a shop with its own customers and payment provider. Call it \
    from your server, with an organisation's API key. Amounts are whole numbers in the currency's minor unit, such as \
    cents. Errors are RFC 9457 problem documents. After unknown-outcome or a lost connection, repeat the request with \
    the same Idempotency-Key until it succeeds or is refused: a 503 or 429 does not end the doubt. Answers have further \
    fields, which /openapi.json describes.";

/// Operation ids by tag.
#[rustfmt::skip]
pub const OPERATIONS: &[(&str, &[&str])] = &[
    ("events", &["createVenue", "createEvent", "publishEvent", "getEvent", "getEventSeats", "streamEventSeats",
        "getEventSeatMap"]),
    ("orders", &["createHold", "getBooking", "getOrderByReference", "extendBooking", "releaseBooking"]),
    ("payments", &["advanceCheckout", "beginAttempt", "attachIntent", "authorizeAttempt", "confirmAttempt",
        "failAttempt", "listEventAttempts", "listOrganisationAttempts"]),
    ("refunds", &["refundBooking", "listOwedRefunds", "listLateCharges", "settleBookingRefund"]),
    ("waiting", &["joinQueue", "getMyQueuePlace", "leaveQueue", "joinWaitlist", "getMyWaitlistEntry", "leaveWaitlist",
        "acceptWaitlistOffer"]),
];

/// Fields that are left out: they are about Rowlock's own shop and desk, or made of decimal amounts.
#[rustfmt::skip]
const OMITTED: &[(&str, &[&str])] = &[
    ("Booking", &["atDesk", "chargebacks", "movedFrom", "oldOrderNumber", "orderToken", "quote", "receipts",
        "refundPolicy", "risk", "role", "taxes"]),
    ("Event", &["priceRange", "warnings"]),
    ("Moved", &["carried"]),
    ("NewRefund", &["dryRun", "tender"]),
    ("Refund", &["providerRefusal", "taxes", "tender"]),
];
/// The decimal fields that are not money.
const COORDINATES: [&str; 2] = ["latitude", "longitude"];

pub(super) fn cut(full: &Value) -> Value {
    let mut schemas = full["components"]["schemas"].clone();
    for (name, schema) in schemas.as_object_mut().into_iter().flatten() {
        omit_fields(name, schema);
    }
    schemas["ProblemDocument"]["properties"]["code"] = problems::typed_code();
    if let Some(required) = schemas["NewEvent"]["required"].as_array_mut() {
        required.push(json!("pricesMinor"));
    }
    let tags: Vec<_> = OPERATIONS.iter().map(|(tag, _)| json!({"name": tag})).collect();
    let mut document = json!({
        "openapi": full["openapi"],
        "info": full["info"],
        "servers": full["servers"],
        "tags": tags,
        "paths": {},
        "webhooks": full["webhooks"],
    });
    document["info"]["title"] = json!("Rowlock engine");
    document["info"]["description"] = json!(DESCRIPTION);
    for (path, item) in full["paths"].as_object().into_iter().flatten() {
        for (method, operation) in item.as_object().into_iter().flatten() {
            let id = operation["operationId"].as_str().unwrap_or_default();
            if let Some((tag, _)) = OPERATIONS.iter().find(|(_, ids)| ids.contains(&id)) {
                document["paths"][path][method] = adapt(operation.clone(), tag, &schemas);
            }
        }
    }
    let new_event =
        &mut document["paths"]["/events"]["post"]["requestBody"]["content"]["application/json"];
    new_event["example"]["pricesMinor"] = json!({"Stalls": 8000, "Balcony": 4550});
    let mut used = BTreeSet::from(["WebhookMessage"]);
    collect_references(&document, &schemas, &mut used);
    let used: Map<_, _> = used.into_iter().map(|it| (it.to_owned(), schemas[it].clone())).collect();
    document["components"] =
        json!({"schemas": used, "securitySchemes": full["components"]["securitySchemes"]});
    document
}

fn is_decimal(schema: &Value) -> bool {
    schema["format"] == "double" || schema.get("additionalProperties").is_some_and(is_decimal)
}

fn omit_fields(name: &str, schema: &mut Value) {
    let is_omitted = |field: &str| match name {
        "ProblemDocument" => problems::OTHER_MEMBERS.iter().any(|(it, ..)| *it == field),
        _ => OMITTED.iter().any(|(it, fields)| *it == name && fields.contains(&field)),
    };
    let Some(fields) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    fields.retain(|field, its| {
        !is_omitted(field) && (!is_decimal(its) || COORDINATES.contains(&field.as_str()))
    });
    let kept: Vec<_> = fields.keys().map(|field| json!(field)).collect();
    if let Some(required) = schema.get_mut("required").and_then(Value::as_array_mut) {
        required.retain(|field| kept.contains(field));
    }
}

fn adapt(mut operation: Value, tag: &str, schemas: &Value) -> Value {
    operation["tags"] = json!([tag]);
    // Generators copy descriptions into their comments, and ignore the scopes of `security`.
    let choices = operation["security"].as_array().into_iter().flatten();
    let scopes: Vec<_> = choices.filter_map(|choice| choice["bearer"][0].as_str()).collect();
    let needs = match scopes.as_slice() {
        [] => "Needs no scope.".to_owned(),
        scopes => format!("Needs the scope `{}`.", scopes.join("` or `")),
    };
    let own = operation["description"].as_str().unwrap_or_default();
    operation["description"] = json!(format!("{own}\n\n{needs}").trim_start());
    if operation.get("security").is_none() {
        operation["security"] = json!([{}, {"bearer": []}]);
    }
    if let Some(request) = operation.get_mut("requestBody") {
        adapt_body(request, schemas);
    }
    for response in operation["responses"].as_object_mut().into_iter().flat_map(Map::values_mut) {
        adapt_body(response, schemas);
    }
    operation
}

fn adapt_body(body: &mut Value, schemas: &Value) {
    for (media_type, content) in
        body.get_mut("content").and_then(Value::as_object_mut).into_iter().flatten()
    {
        if media_type == EVENT_STREAM {
            *content = json!({"schema": content[STREAM_MESSAGE]});
        }
        let schema = content["schema"].clone();
        if let Some(example) = content.get_mut("example") {
            trim_example(example, &schema, schemas);
        }
    }
}

fn referenced_name(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// Returns a schema and all that it combines.
fn parts<'a>(schema: &'a Value, schemas: &'a Value) -> Vec<&'a Value> {
    let schema = referenced_name(schema).map_or(schema, |name| &schemas[name]);
    let inner = ["allOf", "oneOf"].into_iter().filter_map(|kind| schema[kind].as_array()).flatten();
    inner.flat_map(|part| parts(part, schemas)).chain([schema]).collect()
}

/// Removes the fields that were left out of the schema.
fn trim_example(example: &mut Value, schema: &Value, schemas: &Value) {
    let parts = parts(schema, schemas);
    match example {
        Value::Array(items) => {
            for item in items {
                trim_example(item, &schema["items"], schemas);
            }
        }
        Value::Object(fields) if parts.iter().any(|part| part["properties"].is_object()) => {
            fields.retain(|name, value| {
                let its = parts.iter().find_map(|part| part["properties"].get(name));
                its.inspect(|its| trim_example(value, its, schemas)).is_some()
            });
        }
        _ => {}
    }
}

fn collect_references<'a>(value: &'a Value, schemas: &'a Value, used: &mut BTreeSet<&'a str>) {
    if let Some(name) = referenced_name(value).filter(|name| used.insert(name)) {
        collect_references(&schemas[name], schemas, used);
    }
    let members = value.as_object().into_iter().flat_map(Map::values);
    for inner in members.chain(value.as_array().into_iter().flatten()) {
        collect_references(inner, schemas, used);
    }
}
