//! The API reference: the OpenAPI document as one HTML page that needs no script.

use std::collections::BTreeMap;

use api_app::app::App;
use api_app::orders::checkout;
use api_http::path::BASE;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use serde_json::{Map, Value};

use crate::layout::template;
use crate::session::visitor::Visitor;

const WEBHOOKS_AND_BROKERS: &str = include_str!("../../../../docs/build/webhooks-and-brokers.md");
const CODE_STYLE: &str = "overflow: auto; max-height: 24rem; font-size: .85rem; margin: .4rem 0 1rem; \
                          padding: .6rem; border: 1px solid var(--line); border-radius: 8px";

const ONE_LINE: &str = "white-space: nowrap";

pub(crate) async fn show(app: App, visitor: Visitor, document: fn() -> &'static Value) -> Response {
    let page = Page { document: document(), test_cards: checkout::test_methods(&app) };
    template::page(&visitor, StatusCode::OK, "API reference", &page.render())
}

#[derive(Debug)]
pub struct Page<'a> {
    pub document: &'a Value,
    /// Test-mode payment methods, and the outcome of paying with each.
    pub test_cards: &'a [(&'static str, &'static str)],
}

pub fn object_members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

fn str_field<'a>(value: &'a Value, name: &str) -> &'a str {
    value.get(name).and_then(Value::as_str).unwrap_or("")
}

/// Renders text, with spans between backticks as code.
fn render_prose(text: &str) -> Markup {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

fn code_block(text: &str) -> Markup {
    html! { pre style=(CODE_STYLE) { code { (text) } } }
}

/// Renders a body's example as pretty-printed JSON.
fn render_example(title: &str, body: &Value) -> Markup {
    let text = body.get("example").map(|it| serde_json::to_string_pretty(it).unwrap_or_default());
    html! { @if let Some(text) = text { p { (title) } (code_block(&text)) } }
}

/// Returns the text of `guide` between the markers `from` and `to`.
fn text_between<'a>(guide: &'a str, from: &str, to: &str) -> &'a str {
    let rest = guide.split_once(from).map_or("", |(_, rest)| rest);
    rest.split_once(to).map_or(rest, |(part, _)| part).trim()
}

/// Returns the manual's section for receivers of webhooks. The rest of its page is for operators.
fn webhooks_guide() -> &'static str {
    text_between(WEBHOOKS_AND_BROKERS, "\n## Webhooks\n", "\n## ")
}

impl<'a> Page<'a> {
    /// Groups the operations by tag, as method, path and operation. Each group keeps the order of the document.
    fn operations_by_tag(&self) -> BTreeMap<&'a str, Vec<(&'a str, &'a str, &'a Value)>> {
        let mut tags: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (path, item) in object_members(&self.document["paths"]) {
            for (method, operation) in object_members(item) {
                let tag = operation.pointer("/tags/0").and_then(Value::as_str).unwrap_or("other");
                tags.entry(tag).or_default().push((method.as_str(), path.as_str(), operation));
            }
        }
        tags
    }

    pub fn render(&self) -> Markup {
        let tags = self.operations_by_tag();
        html! {
            section.card {
                h1 { "API reference" }
                p { (str_field(&self.document["info"], "description")) }
                p {
                    "All paths begin with " code { (BASE) } ". "
                    a href={ (BASE) "/openapi.json" } { "The OpenAPI document" }
                    " has the same content, for client generators and other tools. A shop with its own payment provider needs only "
                    a href={ (BASE) "/openapi-engine.json" } { "the engine's document" } "."
                }
                p.jumps {
                    @for title in ["tokens", "payments", "webhooks"] { a href={ "#about-" (title) } { (title) } }
                }
                p.jumps {
                    @for tag in tags.keys() { a href={ "#" (tag) } { (tag) } " " }
                    a href="#errors" { "errors" }
                }
            }
            (self.render_guides())
            @for (tag, operations) in &tags {
                section.card.reference id=(tag) {
                    h2 { (tag) }
                    @for (method, path, operation) in operations { (self.render_operation(method, path, operation)) }
                }
            }
            (self.render_error_codes())
            section.card.reference id="schemas" {
                h2 { "Schemas" }
                @for (name, schema) in object_members(&self.document["components"]["schemas"]) {
                    details id={ "schema-" (name) } {
                        summary { code { (name) } }
                        p { (render_prose(str_field(schema, "description"))) }
                        (self.render_fields(schema))
                    }
                }
            }
        }
    }

    /// Renders the introductions to tokens, test payments and webhooks.
    fn render_guides(&self) -> Markup {
        let types = &self.document["components"]["schemas"]["WebhookType"];
        html! {
            section.card.reference id="about-tokens" {
                h2 { "Get a token" }
                p {
                    "Requests marked " span.token { "token" } " need the header "
                    code { "Authorization: Bearer …" } ". There are three ways to get a token:"
                }
                ul {
                    li { "Customers: " code { "accessToken" } " in the answer of " code { "POST /auth/register" }
                        " or " code { "POST /auth/login" } ". It is valid for an hour; "
                        code { "POST /auth/refresh" } " gives the next one." }
                    li { "Organisers and doors: whoever runs this server creates a token with "
                        code { "rowctl token --role organiser --subject USER" } "." }
                    li { "Programs: an API key from " code { "POST /users/me/api-keys" } " or "
                        code { "POST /organisations/{organisationId}/api-keys" } ", sent in the same header." }
                }
            }
            section.card.reference id="about-payments" {
                h2 { "Pay without money" }
                @if self.test_cards.is_empty() {
                    p { "This server takes real money, so it has no test cards." }
                } @else {
                    p { "This server takes no real money. Send one of these as " code { "paymentMethodId" }
                        " of " code { "POST /bookings/{bookingId}/payment" } ":" }
                    table {
                        thead { tr { th { "paymentMethodId" } th { "result" } } }
                        tbody { @for (method, result) in self.test_cards {
                            tr { td { code { (method) } } td { (result) } }
                        } }
                    }
                }
            }
            section.card.reference id="about-webhooks" {
                h2 { "Receive webhooks" }
                p {
                    "Create one with " code { "POST /organisations/{organisationId}/webhooks" }
                    ". It can receive these types of messages: " (render_enum_values(types)) "."
                }
                p {
                    "Messages are signed as "
                    a href="https://www.standardwebhooks.com" { "Standard Webhooks" }
                    " describes, so its libraries can check them. The same in Python:"
                }
                (code_block(text_between(webhooks_guide(), "```python", "```")))
                details {
                    summary { "The whole guide to webhooks" }
                    (code_block(webhooks_guide()))
                }
            }
        }
    }

    fn render_error_codes(&self) -> Markup {
        let codes =
            &self.document["components"]["schemas"]["ProblemDocument"]["properties"]["code"];
        html! {
            section.card.reference id="errors" {
                h2 { "Errors" }
                p {
                    "Every error is a " a href="#schema-ProblemDocument" { "problem document" }
                    ". Its " code { "code" } " never changes, so programs can rely on it:"
                }
                table {
                    thead { tr { th { "code" } th { "status" } th { "meaning" } } }
                    tbody { @for (code, about) in object_members(&codes["x-codes"]) { tr {
                        td { code { (code) } }
                        td { (about["status"]) }
                        td { (str_field(about, "title")) }
                    } } }
                }
            }
        }
    }

    fn render_operation(&self, method: &str, path: &str, operation: &Value) -> Markup {
        let needs_token = operation.get("security").is_some();
        let request = &operation["requestBody"]["content"];
        let responses: BTreeMap<_, _> = object_members(&operation["responses"]).collect();
        let successes = responses.clone().into_iter().filter(|(status, _)| status.starts_with('2'));
        html! {
            details {
                summary {
                    strong { (method.to_uppercase()) } " " code { (path) }
                    @if needs_token { " " span.token { "token" } }
                    " " (str_field(operation, "summary"))
                }
                @for paragraph in str_field(operation, "description").split("\n\n") { p { (render_prose(paragraph)) } }
                p {
                    strong { "For: " } (str_field(operation, "x-audience"))
                    @if needs_token { " " strong { "API keys: " } code { (str_field(operation, "x-api-keys")) } }
                }
                @if let Some(parameters) = operation["parameters"].as_array() {
                    table {
                        thead { tr { th { "parameter" } th { "in" } th { "type" } th { "description" } } }
                        tbody { @for parameter in parameters { tr {
                            td { code { (str_field(parameter, "name")) }
                                @if parameter["required"] != true { " (optional)" } }
                            td { (str_field(parameter, "in")) }
                            td { (self.render_type(&parameter["schema"])) }
                            td { (render_prose(str_field(parameter, "description"))) }
                        } } }
                    }
                }
                @for (kind, body) in object_members(request) {
                    p { "Send " code { (kind) } ": " (self.render_type(&body["schema"])) }
                    (render_example("Example request:", body))
                }
                table {
                    thead { tr { th { "status" } th { "when" } th { "body" } } }
                    tbody { @for (status, response) in responses { tr {
                        td style=(ONE_LINE) { (status) }
                        td { (render_prose(str_field(response, "description"))) }
                        td style=(ONE_LINE) { @for (kind, body) in object_members(&response["content"]) {
                            // All errors have the same body, which the page describes once, so it is not repeated here.
                            @if kind == "application/problem+json" {}
                            @else if body["schema"].is_null() { code { (kind) } }
                            @else { (self.render_type(&body["schema"])) " " }
                        } }
                    } } }
                }
                @for (status, response) in successes {
                    (render_example(&format!("Example answer ({status}):"), &response["content"]["application/json"]))
                }
            }
        }
    }

    /// Renders a value's type: a link to its schema, its enum values, or a primitive type with its
    /// bounds.
    fn render_type(&self, schema: &Value) -> Markup {
        let named = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        let choices = schema["oneOf"].as_array().or_else(|| schema["anyOf"].as_array());
        let schemas = &self.document["components"]["schemas"];
        html! {
            @if let Some(name) = named {
                @if schemas[name]["enum"].is_array() { (render_enum_values(&schemas[name])) }
                @else { a href={ "#schema-" (name) } { code { (name) } } }
            } @else if let Some(value) = schema["const"].as_str() {
                code { (value) }
            } @else if schema["prefixItems"].is_array() {
                "pair"
            } @else if schema["type"] == "array" {
                "list of " (self.render_type(&schema["items"]))
            } @else if let Some(choices) = choices {
                @for (index, selection) in choices.iter().enumerate() {
                    @if index > 0 { " or " } (self.render_type(selection))
                }
            } @else {
                @match schema["type"].as_array() {
                    Some(types) => (types.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" or ")),
                    None => (str_field(schema, "type")),
                }
                @if schema["format"] == "date-time" { " such as 2026-12-31T19:30:00Z" }
                (render_bounds(schema))
            }
        }
    }

    fn render_fields(&self, schema: &Value) -> Markup {
        let required: Vec<&str> =
            schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        html! {
            @if schema["enum"].is_array() { p { "One of " (render_enum_values(schema)) "." } }
            @if schema["oneOf"].is_array() { p { (self.render_type(schema)) } }
            @for part in schema["allOf"].as_array().into_iter().flatten() {
                @if part.get("$ref").is_some() { p { "All fields of " (self.render_type(part)) } }
                @else { (self.render_fields(part)) }
            }
            @if schema.get("properties").is_some() {
                table {
                    thead { tr { th { "name" } th { "type" } th { "description" } } }
                    tbody { @for (name, field) in object_members(&schema["properties"]) { tr {
                        td { code { (name) } @if !required.contains(&name.as_str()) { " (optional)" } }
                        td { (self.render_type(field)) @if field["properties"].is_object() { (self.render_fields(field)) } }
                        td { (render_prose(str_field(field, "description"))) }
                    } } }
                }
            }
        }
    }
}

/// Renders the values of an enumeration.
fn render_enum_values(schema: &Value) -> Markup {
    let values = schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str);
    html! { @for (index, word) in values.enumerate() { @if index > 0 { ", " } code { (word) } } }
}

/// Renders bounds such as `, 1 to 100`. Bounds that merely reflect the integer type are omitted.
fn render_bounds(schema: &Value) -> Markup {
    let number = |name: &str| schema.get(name).filter(|it| it.as_u64() < Some(u64::from(u32::MAX)));
    html! {
        @match (number("minimum"), number("maximum")) {
            (Some(min), Some(max)) => { ", " (min) " to " (max) }
            (Some(min), None) => { ", " (min) " or more" }
            (None, Some(max)) => { ", at most " (max) }
            (None, None) => {}
        }
    }
}
