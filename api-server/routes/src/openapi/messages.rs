//! Schemas of the messages that the server sends by itself: in streams, and to webhook endpoints.

use api_app::delivery::webhook_sender::message::{KINDS, TEST};
use serde_json::{Map, Value, json};

use super::schemas::{list_of, object, reference};

/// Names the schema of each event's `data`, beside the schema of a whole stream.
pub(super) const STREAM_MESSAGE: &str = "x-message";
pub(super) const EVENT_STREAM: &str = "text/event-stream";

enum Data {
    /// The fields beside `eventId`.
    Fields(&'static [&'static str]),
    Schema(&'static str),
    Empty,
}

/// Returns the summary and the data of a type of webhook message.
#[rustfmt::skip]
fn describe(kind: &str) -> Option<(&'static str, Data)> {
    use Data::{Empty, Fields, Schema};
    Some(match kind {
        "booking.confirmed" => ("A booking was paid, free or imported.", Fields(&["bookingId", "userId", "imported?", "customer?", "reference?"])),
        "booking.exchanged" => ("Places were exchanged.", Fields(&["bookingId", "userId", "customer?", "reference?"])),
        "booking.refunded" => ("Places were refunded, also by a cancellation.", Fields(&["bookingId", "customer?", "reference?"])),
        "ticket.transferred" => ("A ticket has a new holder or code.", Fields(&["bookingId", "ticketId", "userId"])),
        "ticket.redeemed" => ("A ticket was admitted.", Fields(&["bookingId", "ticketId", "door"])),
        "ticket.unredeemed" => ("A ticket can be used again.", Fields(&["bookingId", "ticketId", "left?"])),
        "ticket.voided" => ("A single ticket was voided.", Fields(&["bookingId", "ticketId"])),
        "event.published" => ("An event was published.", Fields(&[])),
        "event.paused" => ("A sale was paused, or a cancellation's grace period began.", Fields(&[])),
        "event.resumed" => ("A sale was resumed.", Fields(&[])),
        "event.cancelled" => ("An event was cancelled.", Fields(&[])),
        "event.moved" => ("An event has a new date.", Fields(&["date", "previousDate"])),
        "hold.expired" => ("A hold ran out. Only for endpoints that name this type.", Schema("HoldExpired")),
        "payment.unresolved" => ("A shop's attempt is still open. Only for endpoints that name this type.", Schema("PaymentUnresolved")),
        "refund.owed" => ("A shop has to pay a refund. Only for endpoints that name this type.", Schema("RefundOwed")),
        TEST => ("Somebody has tested the endpoint.", Empty),
        _ => return None,
    })
}

impl Data {
    fn schema(&self) -> Value {
        match self {
            Self::Fields(names) => object(["eventId"].iter().chain(*names).map(|name| {
                let is_flag = matches!(*name, "imported?" | "left?");
                (*name, json!({"type": if is_flag { "boolean" } else { "string" }}))
            })),
            Self::Schema(name) => reference(name),
            Self::Empty => object([]),
        }
    }
}

fn constant(kind: &str) -> Value {
    json!({"type": "string", "const": kind})
}

/// Returns a union of named schemas, each with the value of its field `type`.
fn union(description: &str, variants: &[(&str, String)]) -> Value {
    let all: Vec<_> = variants.iter().map(|(_, name)| reference(name)).collect();
    let kinds = variants.iter().map(|(kind, _)| (*kind).to_owned());
    let mapping: Map<_, _> = kinds.zip(all.iter().map(|it| it["$ref"].clone())).collect();
    json!({"description": description, "oneOf": all, "discriminator": {"propertyName": "type", "mapping": mapping}})
}

pub(super) fn add_seat_stream(document: &mut Value) {
    let letter = json!({"type": "string", "enum": ["A", "R", "S", "B"]});
    let pair = json!({"type": "array", "prefixItems": [{"type": "integer", "minimum": 0}, letter],
        "minItems": 2, "maxItems": 2, "description": "A seat's index in the map, and its new letter."});
    let schemas = &mut document["components"]["schemas"];
    schemas["SeatsStateView"]["properties"]["type"] = constant("state");
    schemas["SeatsChange"] = object([
        ("type", constant("change")),
        ("revision", json!({"type": "integer", "format": "int64", "minimum": 0})),
        ("seats", list_of(&pair)),
        ("areas", list_of(&reference("AreaState"))),
        ("status?", reference("EventStatus")),
    ]);
    let variants = [("state", "SeatsState".to_owned()), ("change", "SeatsChange".to_owned())];
    schemas["SeatsMessage"] = union("The `data` of one event in the stream of seats.", &variants);
    let response =
        &mut document["paths"]["/events/{eventId}/seats/stream"]["get"]["responses"]["200"];
    response["content"][EVENT_STREAM][STREAM_MESSAGE] = reference("SeatsMessage");
}

pub(super) fn add_webhooks(document: &mut Value) {
    let mut variants = Vec::new();
    for kind in KINDS.into_iter().chain([TEST]) {
        let Some((summary, data)) = describe(kind) else { continue };
        let title: String =
            kind.split('.').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
        let name = format!("{title}Message");
        let time = json!({"type": "string", "format": "date-time"});
        let mut message =
            object([("type", constant(kind)), ("timestamp", time), ("data", data.schema())]);
        message["description"] = json!(summary);
        document["components"]["schemas"][&name] = message;
        document["webhooks"][kind]["post"] = json!({
            "operationId": format!("on{title}"),
            "summary": summary,
            "parameters": [
                header("webhook-id", "The same in each delivery of a message"),
                header("webhook-timestamp", "The time of this delivery, in seconds since 1970"),
                header("webhook-signature", "Signatures by Standard Webhooks, separated by spaces"),
            ],
            "requestBody": {"required": true, "content": {"application/json": {"schema": reference(&name)}}},
            "responses": {
                "2XX": {"description": "Received. Otherwise the message is sent again"},
                "410": {"description": "Disables the webhook"},
            },
        });
        variants.push((kind, name));
    }
    let description = "The body of a call to a webhook endpoint. Ignore types that you don't know.";
    document["components"]["schemas"]["WebhookMessage"] = union(description, &variants);
}

fn header(name: &str, description: &str) -> Value {
    json!({"name": name, "in": "header", "required": true, "description": description, "schema": {"type": "string"}})
}
