//! The rule that lets one loop read every list, and that the libraries' `pages` relies on.

use std::collections::BTreeSet;

use rowlock_api_server_routes::openapi::openapi;
use serde_json::Value;

/// Operations that return one resource or one report. Their arrays are parts of it, and always complete.
///
/// Any other GET with an array in its answer counts as a list, so that a new one can't be forgotten.
const NOT_LISTS: [&str; 20] = [
    "getBooking",
    "getBookingRenewal",
    "getBookingSeason",
    "getBookingSubscription",
    "getEvent",
    "getEventAdmissions",
    "getEventPrices",
    "getEventRisk",
    "getEventSeatMap",
    "getEventSeatsState",
    "getLinkedTickets",
    "getMyExport",
    "getMyWaitlistEntry",
    "getOrderByReference",
    "getOrganisationWebhook",
    "getSalesReport",
    "getSeason",
    "getTreasurerReport",
    "getVenue",
    "getVenueSeatMap",
];

/// Returns the fields of an object's schema, including those of its parts.
fn fields(schema: &'static Value) -> Vec<(&'static str, &'static Value)> {
    if let Some(path) = schema["$ref"].as_str() {
        return fields(openapi().pointer(path.trim_start_matches('#')).unwrap());
    }
    let own = schema["properties"].as_object().into_iter().flatten();
    let inherited = schema["allOf"].as_array().into_iter().flatten().flat_map(fields);
    own.map(|(name, field)| (name.as_str(), field)).chain(inherited).collect()
}

fn has_type(schema: &Value, kind: &str) -> bool {
    let kinds = &schema["type"];
    kinds == kind || kinds.as_array().is_some_and(|kinds| kinds.iter().any(|it| it == kind))
}

#[test]
fn every_list_takes_cursor_and_gives_next_cursor() {
    let (mut excused, mut faults) = (BTreeSet::new(), Vec::new());
    for (path, item) in openapi()["paths"].as_object().unwrap() {
        let operation = &item["get"];
        let schema = &operation["responses"]["200"]["content"]["application/json"]["schema"];
        assert!(!has_type(schema, "array"), "{path}: a bare array has no room for nextCursor");
        let fields = fields(schema);
        if !fields.iter().any(|(_, field)| has_type(field, "array")) {
            continue;
        }
        let id = operation["operationId"].as_str().unwrap();
        if NOT_LISTS.contains(&id) {
            excused.insert(id);
            continue;
        }

        let mut parameters = operation["parameters"].as_array().into_iter().flatten();
        let cursor = parameters.find(|it| it["name"] == "cursor" && it["in"] == "query");
        if !cursor.is_some_and(|it| has_type(&it["schema"], "string") && it["required"] != true) {
            faults.push(format!("{path} takes no cursor"));
        }
        if !fields.iter().any(|(name, field)| *name == "nextCursor" && has_type(field, "string")) {
            faults.push(format!("{path} gives no nextCursor"));
        }
    }

    assert!(faults.is_empty(), "{faults:#?}");
    assert_eq!(excused, BTreeSet::from(NOT_LISTS));
}
