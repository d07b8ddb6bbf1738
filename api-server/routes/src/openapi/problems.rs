//! The schema of problem documents: the members that all have, those that some codes add, and the codes.

use rowlock_proto::ErrorCode;
use serde_json::{Map, Value, json};

use super::schemas::{list_of, object, reference};

/// Error codes that are never sent over HTTP.
pub const NON_HTTP_CODES: [ErrorCode; 7] = [
    ErrorCode::IdempotencyKeyInFlight,
    ErrorCode::NotAcceptable,
    ErrorCode::ConsumerNotFound,
    ErrorCode::ConsumerLeased,
    ErrorCode::ConsumerFenced,
    ErrorCode::ConsumerPositionAhead,
    ErrorCode::ConsumerLimitReached,
];

#[derive(Clone, Copy)]
pub(super) enum Type {
    Text,
    Texts,
    Time,
    Integer,
    Decimal,
    /// The type depends on the code.
    Any,
    /// An object with these strings, and perhaps more.
    Object(&'static [&'static str]),
    Objects(&'static [&'static str]),
}

impl Type {
    fn schema(self) -> Value {
        match self {
            Text => json!({"type": "string"}),
            Texts => list_of(&Text.schema()),
            Time => json!({"type": "string", "format": "date-time"}),
            Integer => json!({"type": "integer", "format": "int64"}),
            Decimal => json!({"type": "number", "format": "double"}),
            Any => json!({}),
            Object(names) => {
                let mut schema = object(names.iter().map(|name| (*name, Text.schema())));
                schema["additionalProperties"] = json!(true);
                schema
            }
            Objects(names) => list_of(&Object(names).schema()),
        }
    }
}

use Type::{Any, Decimal, Integer, Object, Objects, Text, Texts, Time};

/// Members that the engine's operations can add.
#[rustfmt::skip]
const ENGINE_MEMBERS: &[(&str, Type, &str)] = &[
    ("allowed", Texts, "The values that the field can have."),
    ("areaId", Text, "area-unknown: the id."),
    ("available", Integer, "not-enough-seats, quota-kept, capacity-reached: the places that are left."),
    ("bookingId", Text, "already-exists: the order that has this reference. In a payment for several dates: the booking at fault."),
    ("cancelsAt", Time, "cancellation-pending: the end of the grace period."),
    ("categories", Texts, "The price categories of the seating plan."),
    ("closedAt", Time, "sale-closed: the end of the sale."),
    ("currency", Text, "The currency of the amounts."),
    ("field", Text, "The field of the request that is wrong."),
    ("ignoredFields", Texts, "Unknown fields of the request."),
    ("maxBytes", Integer, "too-large: the limit."),
    ("maxEntries", Integer, "The size of a full waitlist."),
    ("maxHeldPlaces", Integer, "held-limit-exceeded: the limit."),
    ("maxLapsedHolds", Integer, "too-many-lapsed-holds: the limit."),
    ("maxPerBooking", Integer, "ticket-type-limit: the limit."),
    ("maxPlaces", Integer, "channel-full: the limit."),
    ("maxPlacesPerOrder", Integer, "order-limit-exceeded: the limit."),
    ("maxSeats", Integer, "too-many-seats: the limit."),
    ("maxSeatsPerUser", Integer, "limit-exceeded: the limit."),
    ("maxUses", Integer, "access-code-used-up, promotion-used-up: the limit."),
    ("name", Text, "The channel, code, ticket type or capacity that the problem is about, or a season card's subscriber."),
    ("opensAt", Time, "sale-not-open, queue-not-open: the opening."),
    ("place", Integer, "The number of the booking's place that the problem is about."),
    ("problemCount", Integer, "seat-map-invalid: the number of mistakes."),
    ("problems", Objects(&["place?", "what?"]), "The first mistakes in a seating plan, or in an order list with `line` and `detail`."),
    ("refundId", Text, "The reference under which the refund was settled."),
    ("refundableMinor", Integer, "refund-too-much: the amount that is left, in minor units."),
    ("seatIds", Texts, "The seats that the problem is about, such as those that are taken. At most 100."),
    ("seats", Objects(&["section", "row", "number"]), "The seats by label, in answers to a shop's holds."),
    ("sideBySide", Integer, "not-together: the most seats that are free side by side."),
    ("soldBy", Text, "not-allowed: `api`, if only its organiser's shop sells the event."),
    ("totalMinor", Integer, "amount-mismatch: the booking's total, in minor units."),
    ("until", Time, "return-too-late: the deadline."),
    ("violatedPolicies", Texts, "rate-limited: the limits that were reached."),
];

/// Members that the engine's document leaves out.
#[rustfmt::skip]
pub(super) const OTHER_MEMBERS: &[(&str, Type, &str)] = &[
    ("cardReason", Text, "ticket-replaced, ticket-void: why a season card does not admit, such as REPLACED."),
    ("challenge", Object(&["algorithm", "challenge", "salt", "signature"]), "proof-needed: the task, with `maxnumber`."),
    ("changedBookingIds", Texts, "Only from servers of release 0.3.0: the bookings that a refused change of the remaining dates has reached."),
    ("column", Text, "The column of an imported file that is wrong."),
    ("conflictingEventId", Text, "The event that has this date already, or that prevents a change of its hall."),
    ("conflicts", Objects(&["field"]), "changed-meanwhile: the edited fields that have changed, each with its `path` of names and its new `value`."),
    ("declineCode", Text, "The payment provider's reason."),
    ("difference", Decimal, "exchange-dearer: the further cost of the new places."),
    ("disputable", Decimal, "The amount that can still be charged back."),
    ("door", Text, "ticket-redeemed: the door."),
    ("eventDate", Time, "ticket-of-another-event: its date."),
    ("eventId", Text, "ticket-of-another-event: its id."),
    ("eventName", Text, "ticket-of-another-event: its name."),
    ("expiresAt", Time, "The end of the hold."),
    ("headers", Texts, "The column headers of an imported file."),
    ("imported", Integer, "The number of orders that were imported before the failure."),
    ("leastAmount", Decimal, "The smallest amount that is accepted."),
    ("line", Integer, "The line of an imported file that is wrong."),
    ("maxGuestPlaces", Integer, "The limit of places that guests can hold."),
    ("maxPixels", Integer, "too-large: the limit of a picture."),
    ("minPlaces", Integer, "promotion-does-not-fit, capacity-in-use: the fewest places."),
    ("most", Integer, "organisation-full: the limit."),
    ("movedTo", Object(&["bookingReference", "eventId"]), "ticket-void: the booking that replaces it, with `eventDate`."),
    ("operationId", Text, "unknown-outcome: the operation that goes on by itself."),
    ("organisationId", Text, "The organisation that the problem is about."),
    ("reason", Text, "ticket-replaced, ticket-not-found: the cause, such as EXCHANGED or LOST_IN_RESTORE."),
    ("redeemedAt", Time, "ticket-redeemed: the admission."),
    ("refundable", Decimal, "refund-too-much: the amount that is left."),
    ("scan", Integer, "The index of the scan that is wrong."),
    ("seat", Object(&["section", "row", "seatNumber"]), "The seat of a season card that was refused."),
    ("ticketId", Text, "ticket-redeemed, ticket-void: the ticket that a scan stood for, if its order still has it."),
    ("ticketStatus", Text, "The status of a ticket that has no valid code."),
    ("tickets", Any, "The tickets to choose from, with `ticketId`, `seat`, `ticketType` and `status`. For an import, their number."),
    ("totalAmount", Decimal, "amount-mismatch: the booking's total."),
    ("validFrom", Time, "ticket-not-today: the start of the ticket's validity."),
];

/// An RFC 9457 problem document. Some codes add further members, such as `seatIds`.
#[derive(utoipa::ToSchema)]
#[expect(dead_code, reason = "describes what `Problem` writes")]
pub(super) struct ProblemDocument {
    /// `urn:rowlock:problem:` followed by the code.
    r#type: String,
    title: String,
    status: u16,
    detail: String,
    /// A stable error code for programs to match on. `x-codes` lists all codes, each with its status and title.
    code: String,
}

const CODES: &str =
    "A stable error code. Later versions add codes: handle an unknown one by its status.";

/// Adds the optional members and the codes.
pub(super) fn complete(document: &mut Value) {
    let codes = ErrorCode::ALL.iter().filter(|code| !NON_HTTP_CODES.contains(code));
    let about = |code: &ErrorCode| json!({"status": code.http_status(), "title": code.title()});
    let codes: Map<_, _> = codes.map(|code| (code.as_str().to_owned(), about(code))).collect();
    let schemas = &mut document["components"]["schemas"];
    let names: Vec<_> = codes.keys().collect();
    schemas["ErrorCode"] = json!({"type": "string", "description": CODES, "enum": names});
    let members = &mut schemas["ProblemDocument"]["properties"];
    members["code"]["x-codes"] = Value::Object(codes);
    for (name, kind, description) in ENGINE_MEMBERS.iter().chain(OTHER_MEMBERS) {
        members[name] = kind.schema();
        members[name]["description"] = json!(description);
    }
}

/// Returns a schema for `code` from which openapi-typescript makes a union of literals, and openapi-python-client a plain
/// string. With a bare reference, Python's client would raise on a code of a later version.
pub(super) fn typed_code() -> Value {
    json!({"type": "string", "description": CODES, "allOf": [Text.schema(), reference("ErrorCode")]})
}
