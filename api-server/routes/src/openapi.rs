//! The OpenAPI document: derived from the routes, then completed with the parts that they share.

mod declarations;
pub mod engine;
mod messages;
pub mod operation_ids;
mod problems;
pub mod schemas;

use api_app::app::Call;
use api_app::delivery::webhook_sender::message::{HoldExpired, PaymentUnresolved, RefundOwed};
use api_http::route::Route;
use std::sync::OnceLock;

use axum::response::Response;
use serde_json::{Map, Value, json};
use utoipa::OpenApi;

pub use self::declarations::IDEMPOTENCY_KEY;
pub use self::problems::NON_HTTP_CODES;
use crate::edits;
use crate::endpoint::endpoints;
use crate::resources::RESOURCES;
use crate::schema::values;

endpoints! {
    openapi_json: Anyone, AnyKey, NoBody, Safe, session: ByRoute;
    engine_json: Anyone, AnyKey, NoBody, Safe, session: ByRoute;
}

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Rowlock",
        description = "API for selling seats and tickets. Errors are RFC 9457 problem documents. A request with an \
            Idempotency-Key can be repeated: that header says what a repeat answers, and how long a key lasts. \
            Each operation says who may call it, and the scope that an API key needs.",
        license(name = "Apache-2.0")
    ),
    servers((url = "/api/v1")),
    components(schemas(
        problems::ProblemDocument,
        HoldExpired,
        PaymentUnresolved,
        RefundOwed,
        api_app::orders::renewals::lists::RenewalListResults,
        values::BookingFormat,
        values::EventSort,
        values::Paper,
        values::SalesGroup,
        values::SeatMapFormat,
        values::TableFormat,
        values::TableSeparator,
        values::TicketFormat,
        values::WalletFormat,
    )),
    modifiers(&Bearer)
)]
struct Document;

struct Bearer;

impl utoipa::Modify for Bearer {
    fn modify(&self, openapi: &mut utoipa::openapi::OpenApi) {
        use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
        let components = openapi.components.get_or_insert_default();
        components
            .add_security_scheme("bearer", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    }
}

/// The rules of repeats, which are added to the description of each such header.
const REPEATS: &str = "A repeat with the same key and body has no second effect. It answers with what the first \
    request made or changed, as that is now; POST /bookings shows the hold as it was granted. Never use a key for another body: \
    orders of places or money are then refused with 422 idempotency-key-reused, and other requests may be. A key belongs to its caller and route, and lasts 24 hours. \
    Beyond 100,000 keys in a shard, the busiest event loses its oldest; holds, payments and scans don't count. \
    A refused request may be judged again; a refused hold stays refused for \
    ten minutes.";
/// JSON pointer to the description of a JSON body.
const JSON_CONTENT: &str = "/content/application~1json";
/// Examples, keyed by path parameter name, by method and path (requests), or by schema (responses).
/// They all use the same sample data.
pub const EXAMPLES: &str = include_str!("examples.json");

/// Returns all routes of the API, among them that of the document.
pub fn routes() -> Vec<Route> {
    let declared = RESOURCES.iter().chain([&RESOURCE]).flat_map(|resource| (resource.routes)());
    declared.map(edits::accept_original).collect()
}

/// Returns the document that utoipa derives from the attributes of all handlers.
pub fn derived_document() -> utoipa::openapi::OpenApi {
    let mut document = Document::openapi();
    for resource in RESOURCES.iter().chain([&RESOURCE]) {
        document.merge((resource.document)());
    }
    document
}

/// Returns the complete OpenAPI document, which is built on first use.
pub fn openapi() -> &'static Value {
    static DOCUMENT: OnceLock<Value> = OnceLock::new();
    DOCUMENT.get_or_init(|| {
        // The default is never used: serialising the derived document can't fail.
        let mut document = serde_json::to_value(derived_document()).unwrap_or_default();
        for route in routes() {
            declarations::describe(&mut document, &route.declaration);
            declarations::describe_original(&mut document, &route.declaration);
        }
        problems::complete(&mut document);
        messages::add_seat_stream(&mut document);
        messages::add_webhooks(&mut document);
        schemas::complete(&mut document);
        let examples = serde_json::from_str(EXAMPLES).unwrap_or_default();
        complete_operations(&mut document, &examples);
        document
    })
}

/// Returns the document for shops with their own payment provider, which is built on first use.
pub fn engine_document() -> &'static Value {
    static DOCUMENT: OnceLock<Value> = OnceLock::new();
    DOCUMENT.get_or_init(|| engine::cut(openapi()))
}

/// Get the engine's OpenAPI document.
///
/// It has only the operations for a shop with its own customers and payment provider, with amounts in minor units.
#[utoipa::path(get, path = "/openapi-engine.json", tag = "api",
    responses((status = 200, description = "The OpenAPI document", body = serde_json::Value)))]
pub(crate) async fn engine_json(_: Call<()>) -> Response {
    api_http::reply::json(axum::http::StatusCode::OK, engine_document())
}

/// Get the OpenAPI document.
#[utoipa::path(get, path = "/openapi.json", tag = "api",
    responses((status = 200, description = "The OpenAPI document", body = serde_json::Value)))]
pub(crate) async fn openapi_json(_: Call<()>) -> Response {
    api_http::reply::json(axum::http::StatusCode::OK, openapi())
}

/// Adds the shared responses and the examples to every operation.
fn complete_operations(document: &mut Value, examples: &Map<String, Value>) {
    let Some(paths) = document.get_mut("paths").and_then(Value::as_object_mut) else { return };
    for (path, item) in paths {
        for (method, operation) in item.as_object_mut().into_iter().flatten() {
            if let Some(operation) = operation.as_object_mut() {
                complete_operation(method, path, operation);
                add_examples(&format!("{} {path}", method.to_uppercase()), operation, examples);
            }
        }
    }
}

/// Adds examples of parameters, request bodies and responses to an operation. A response gets the example of its
/// schema. If the schema has none and the operation has no request body, the response gets the operation's example.
fn add_examples(name: &str, operation: &mut Map<String, Value>, examples: &Map<String, Value>) {
    for parameter in
        operation.get_mut("parameters").and_then(Value::as_array_mut).into_iter().flatten()
    {
        let name = format!("{{{}}}", parameter["name"].as_str().unwrap_or_default());
        if let Some(example) = examples.get(&name).filter(|_| parameter["in"] != "header") {
            parameter["example"] = example.clone();
        }
    }
    let specific = examples.get(name);
    let request = operation.get_mut("requestBody").and_then(|it| it.pointer_mut(JSON_CONTENT));
    let is_response = request.is_none();
    if let Some((request, example)) = request.zip(specific) {
        request["example"] = example.clone();
    }
    for (_, response) in
        operation.get_mut("responses").and_then(Value::as_object_mut).into_iter().flatten()
    {
        let Some(content) = response.pointer_mut(JSON_CONTENT) else { continue };
        let schema = content["schema"]["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        let of_schema = schema.and_then(|schema| examples.get(schema));
        if let Some(example) = of_schema.or(specific.filter(|_| is_response)) {
            content["example"] = example.clone();
        }
    }
}

/// Returns an operation's default error statuses and their descriptions. Descriptions that the
/// route declares itself take precedence.
fn common_errors(path: &str, operation: &Map<String, Value>) -> Vec<(&'static str, &'static str)> {
    let has_body = operation.contains_key("requestBody");
    let secured = operation.contains_key("security");
    let mut common = vec![("400", "malformed: the request can't be read")];
    if secured {
        common.push((
            "401",
            "not-signed-in: there is no token, or it is not valid (any more); session-ended",
        ));
        common.push(("403", "not-allowed: the caller lacks the role, or the API key the scope"));
    }
    if path.contains('{') || has_body {
        common.push(("404", "what the request names is not there, or not for the caller"));
    }
    if has_body {
        common.push(("413", "too-large: the body has too many bytes"));
        common.push(("415", "unsupported-media-type: the body is not application/json"));
    }
    common.push(("422", "invalid: a value is not allowed"));
    common.push(("429", "rate-limited: too many requests; Retry-After says when to come back"));
    common
}

/// Returns the description of status 503. It distinguishes "not done" from "outcome unknown",
/// because a client that confuses them books twice.
fn unavailable_description(method: &str, operation: &Map<String, Value>) -> &'static str {
    let mut parameters =
        operation.get("parameters").and_then(Value::as_array).into_iter().flatten();
    if method == "get" {
        "unavailable, overloaded: Retry-After says when to ask again"
    } else if parameters.any(|parameter| parameter["name"] == IDEMPOTENCY_KEY) {
        "unavailable, overloaded: this try was not carried out; Retry-After says when to send it again. Only success \
         or a refusal settles an earlier try with an unknown outcome. \
         unknown-outcome: it may have been done; send the same request with the same Idempotency-Key \
         again, which tells and does it once. Without a key, look whether it was done before you send \
         it again"
    } else {
        "unavailable, overloaded: this try was not carried out; Retry-After says when to send it again. Only success \
         or a refusal settles an earlier try with an unknown outcome. \
         unknown-outcome: it may have been done; the same request again does no more than one would"
    }
}

fn complete_operation(method: &str, path: &str, operation: &mut Map<String, Value>) {
    operation.insert("operationId".to_owned(), json!(operation_ids::operation_id(method, path)));
    let common = common_errors(path, operation);
    let unavailable = unavailable_description(method, operation);
    let problem = json!({"schema": {"$ref": "#/components/schemas/ProblemDocument"}});
    let responses = operation.entry("responses").or_insert_with(|| json!({}));
    for (status, description) in common {
        if responses.get(status).is_none() {
            responses[status] = json!({"description": description});
        }
    }
    let specific = responses.pointer("/503/description").and_then(Value::as_str);
    let unavailable =
        specific.map_or_else(|| unavailable.to_owned(), |own| format!("{own}. {unavailable}"));
    responses["503"] = json!({"description": unavailable});
    for (status, response) in responses.as_object_mut().into_iter().flatten() {
        if status.as_str() >= "400" {
            response["content"] = json!({"application/problem+json": problem});
        }
        if ["429", "503"].contains(&status.as_str()) {
            let seconds = json!({"description": "Seconds", "schema": {"type": "integer"}});
            response["headers"] = json!({"Retry-After": seconds});
        }
    }
    let parameters = operation.get_mut("parameters").and_then(Value::as_array_mut);
    for parameter in parameters.into_iter().flatten() {
        if parameter["in"] == "query" {
            schemas::complete_parameter(parameter);
        }
        if parameter["name"] == IDEMPOTENCY_KEY {
            let own = parameter["description"].as_str().map(|own| own.trim_end_matches('.'));
            let description =
                own.map_or_else(|| REPEATS.to_owned(), |own| format!("{own}. {REPEATS}"));
            parameter["description"] = json!(description);
            parameter["schema"] = json!({"type": "string", "minLength": 1, "maxLength": 255,
                "pattern": "^[!-~]([ -~]*[!-~])?$"});
        }
    }
}
