//! The routes that take `original`, each with the place from which the router reads its current fields.
//!
//! `api_http::edits` has the mechanism. A test requires that each PUT and PATCH is listed here, or has a reason not to be.

use std::sync::LazyLock;

use api_http::edits::{Editable, Omitted, Target};
use api_http::incoming::Declaration;
use api_http::route::Route;
use axum::http::Method;
use rowlock_client::subject::user_id;
use serde_json::{Value, json};

use crate::resources::RESOURCES;

const EVENT: &str = "/events/{eventId}";
const TERMS: &str = "/events/{eventId}/terms";

/// The routes as they are declared, among which are the sources of current fields.
static DECLARED: LazyLock<Vec<Route>> =
    LazyLock::new(|| RESOURCES.iter().flat_map(|resource| (resource.routes)()).collect());

pub(crate) fn accept_original(route: Route) -> Route {
    match editable(&route.declaration) {
        Some(editable) => route.editable(editable),
        None => route,
    }
}

pub fn takes_original(route: &Declaration) -> bool {
    editable(route).is_some()
}

#[rustfmt::skip]
fn editable(route: &Declaration) -> Option<Editable> {
    let path = route.api_path();
    Some(match (route.method.as_str(), path) {
        // Events.
        ("PATCH", EVENT) => partial(EVENT, &["name", "description", "category", "date", "saleStartDate", "prices",
            "imageUrl", "holdSeconds", "maxSeatsPerUser", "soldBy"]),
        ("PUT", "/events/{eventId}/prices") => whole(EVENT, &["prices"]),
        ("PUT", "/events/{eventId}/times") => whole(EVENT, &["doorsDate", "endDate"]),
        ("PUT", "/events/{eventId}/sale-end") => partial(EVENT, &["saleEndDate", "deskSaleEndDate"]),
        ("PUT", "/events/{eventId}/transfers") => whole(path, &["allowed"]),
        ("PUT", "/events/{eventId}/risk") => whole(path, &["lookFrom", "refuseFrom"]),
        ("PUT", "/events/{eventId}/waitlist") => Editable {
            select: waitlist_rules,
            ..whole("/events/{eventId}/dates/fields", &["open", "offerSeconds"])
        },
        ("PUT", "/events/{eventId}/queue/admission") => Editable {
            select: |view, _| view["admission"].clone(),
            ..whole("/events/{eventId}/queue", &["ratePerMinute", "maxShopping", "passSeconds", "paused"])
        },
        ("PUT", "/events/{eventId}/blocked-places") => Editable {
            select: blocked_places,
            ..whole("/events/{eventId}/blocked", &["quantity", "reason"])
        },

        // Terms of sale.
        ("PUT", "/events/{eventId}/fees") => whole(TERMS, &["fees"]),
        ("PUT", "/events/{eventId}/taxes") => Editable { normalise: drop_derived, ..whole(TERMS, &["taxes"]) },
        ("PUT", "/events/{eventId}/capacities") => Editable { normalise: drop_derived, ..whole(TERMS, &["capacities"]) },
        ("PUT", "/events/{eventId}/ticket-types") => Editable { normalise: drop_derived, ..whole(TERMS, &["ticketTypes"]) },
        ("PUT", "/events/{eventId}/limits") => Editable {
            select: |view, _| view["limits"].clone(),
            ..whole(TERMS, &["maxPlacesPerOrder", "maxHeldPlaces", "maxLapsedHolds", "noSingleSeats", "accountsOnly",
                "verifiedOnly"])
        },
        ("PUT", "/events/{eventId}/refund-policy") => Editable {
            select: |view, _| view["refundPolicy"].clone(),
            ..whole(TERMS, &["hoursBefore", "perPlace", "perBooking", "percent"])
        },
        ("PUT", "/events/{eventId}/channels/{channel}") => Editable {
            select: |view, target| find(&view["channels"], "name", target.item),
            ..whole(TERMS, &["opensAt", "closesAt", "maxPlaces", "quotas"])
        },

        // Seasons and orders.
        ("PATCH", "/seasons/{seasonId}") => Editable {
            normalise: concessions_by_name,
            ..partial(path, &["prices", "concessions", "saleStartDate", "keepUntil", "paused"])
        },
        ("PATCH", "/bookings/{bookingId}/renewal") => partial(path, &["places", "substitutes", "prices", "renewUntil"]),
        ("PUT", "/bookings/{bookingId}/subscription") => Editable { normalise: drop_derived, ..whole(path, &["places"]) },
        ("PUT", "/bookings/{bookingId}/buyer") => Editable {
            select: |view, _| view["buyer"].clone(),
            ..whole("/bookings/{bookingId}", &["name", "email", "phone", "address"])
        },

        // Venues, organisations and users.
        ("PATCH", "/venues/{venueId}") => Editable {
            writes_back: true,
            ..partial(path, &["name", "city", "country", "address", "latitude", "longitude", "timeZone"])
        },
        ("PATCH", "/organisations/{organisationId}") => Editable {
            writes_back: true,
            ..partial(path, &["name", "legalName", "address", "taxId", "email", "termsUrl", "language", "keepCodes",
                "minGraceSeconds"])
        },
        ("PATCH", "/organisations/{organisationId}/webhooks/{webhookId}") => Editable {
            writes_back: true,
            ..partial(path, &["url", "types", "enabled", "concurrency"])
        },
        ("PATCH", "/organisations/{organisationId}/brand") => partial(path, &["colour", "headerColour", "slug", "host",
            "about", "website", "privacy", "accessibility"]),
        ("PUT", "/organisations/{organisationId}/members/{userId}") => Editable {
            select: |view, target| find(&view["members"], "userId", &user_id(target.item).to_string()),
            ..whole("/organisations/{organisationId}/members", &["role"])
        },
        ("PATCH", "/users/me") => partial(path, &["firstName", "lastName", "phone", "textMessages"]),
        _ => return None,
    })
}

/// Describes a route that replaces all of `fields`, which the answer to `GET source` has at its top.
fn whole(source: &str, fields: &'static [&'static str]) -> Editable {
    let is_source = |route: &&Route| {
        route.declaration.method == Method::GET && route.declaration.api_path() == source
    };
    Editable {
        source: DECLARED.iter().find(is_source).expect("the source is a route"),
        select: |view, _| view.clone(),
        normalise: |_| {},
        fields,
        omitted: Omitted::Cleared,
        writes_back: false,
    }
}

/// Like [`whole`], for a route that changes only the fields that it is sent.
fn partial(source: &str, fields: &'static [&'static str]) -> Editable {
    Editable { omitted: Omitted::Kept, ..whole(source, fields) }
}

/// Returns the item of a list whose member `key` is `wanted`, or null.
fn find(list: &Value, key: &str, wanted: &str) -> Value {
    let mut items = list.as_array().into_iter().flatten();
    items.find(|item| item[key] == wanted).cloned().unwrap_or_default()
}

fn waitlist_rules(view: &Value, _: &Target<'_>) -> Value {
    let fields = &view["fields"];
    json!({"open": fields["waitlist.open"], "offerSeconds": fields["waitlist.offerSeconds"]})
}

/// An area without blocked places is not listed. It takes the request's reason, since the route requires one.
fn blocked_places(view: &Value, target: &Target<'_>) -> Value {
    let area = target.body.get("areaId").and_then(Value::as_str).unwrap_or_default();
    match find(&view["places"], "areaId", area) {
        Value::Null => json!({"quantity": 0, "reason": target.body.get("reason")}),
        blocked => blocked,
    }
}

/// Removes from the items of lists what the server derives, and a request can't have.
fn drop_derived(fields: &mut Value) {
    let lists = fields.as_object_mut().into_iter().flat_map(|fields| fields.values_mut());
    let items = lists.filter_map(Value::as_array_mut).flatten();
    for item in items.filter_map(Value::as_object_mut) {
        // `companion` is derived for a seat, and is a setting of a ticket type.
        let is_place = item.contains_key("section");
        let has_percent = item.get("percent").is_some_and(Value::is_number);
        item.retain(|name, _| match name.as_str() {
            "available" | "dates" | "fullPrices" | "unreachable" | "wheelchair"
            | "restrictedView" => false,
            "companion" => !is_place,
            "prices" => !has_percent,
            _ => true,
        });
    }
}

/// A season lists its concessions, and a request has their prices by name.
fn concessions_by_name(season: &mut Value) {
    let Some(listed) = season["concessions"].as_array() else { return };
    let entry = |it: &Value| Some((it["name"].as_str()?.to_owned(), it["prices"].clone()));
    let by_name = listed.iter().filter_map(entry).collect();
    season["concessions"] = Value::Object(by_name);
}
