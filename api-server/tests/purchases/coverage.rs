//! Compares the routes that the cells have called with the OpenAPI document.

use std::collections::BTreeSet;

use crate::report::Report;

const ROOTS: [&str; 6] =
    ["/bookings", "/tickets", "/seasons", "/events/{}/bookings", "/events/{}/holds", "/users"];

/// The changing routes that no cell calls, by reason.
const NOT_CALLED: &[(&str, &[&str])] = &[
    (
        "it changes a hold before it is part of a purchase",
        &[
            "DELETE /bookings/{}",
            "POST /bookings/{}/extend",
            "POST /bookings/{}/promotion",
            "DELETE /bookings/{}/promotion",
            "POST /bookings/{}/attempts/{}/authorize",
            "POST /bookings/{}/attempts/{}/fail",
        ],
    ),
    (
        "it sends the steps and settlements that the cells of own shops call",
        &["POST /bookings/{}/checkout"],
    ),
    ("renewals refuse it, and other holds are no purchase yet", &["POST /bookings/{}/release"]),
    ("it changes one ticket, which the order model checks", &["POST /tickets/{}/transfer"]),
    (
        "the oracle knows no fraud review; fraud_verdict_on_one_date_decides_all_and_the_card_waits_for_it approves and rejects a season ticket",
        &["POST /bookings/{}/judgement"],
    ),
    (
        "it withdraws all offers as Decline does one, and leaves no season to observe",
        &["DELETE /seasons/{}"],
    ),
    ("it changes no order", &["POST /seasons/{}/read-subscribers", "POST /seasons/{}/reminders"]),
    ("it offers each batch as the route for one batch does", &["POST /seasons/{}/renewal-lists"]),
    (
        "it changes an account's profile or how its owner signs in, and no order",
        &[
            "PATCH /users/me",
            "POST /users/me/password",
            "POST /users/me/phone-code",
            "POST /users/me/verification",
            "DELETE /users/me/identities/{}",
        ],
    ),
    (
        "it changes an API key, and no order",
        &[
            "POST /users/me/api-keys",
            "DELETE /users/me/api-keys/{}",
            "DELETE /users/{}/api-keys/{}",
            "PUT /users/{}/api-keys/{}/quota",
            "DELETE /users/{}/api-keys/{}/quota",
        ],
    ),
];

pub(crate) fn require_routes(reports: &[Report]) {
    let called: BTreeSet<&str> =
        reports.iter().flat_map(|report| &report.routes).copied().collect();
    let mut uncalled = changing_routes();
    uncalled.retain(|route| !called.contains(route.as_str()));

    for route in NOT_CALLED.iter().flat_map(|(_, routes)| *routes) {
        assert!(uncalled.remove(*route), "{route} is called or gone: delete it from NOT_CALLED");
    }
    assert!(uncalled.is_empty(), "add an operation or a reason for {uncalled:?}");
}

fn changing_routes() -> BTreeSet<String> {
    let mut routes = BTreeSet::new();
    for (path, item) in api_routes::openapi()["paths"].as_object().unwrap() {
        let parts = path.trim_start_matches("/api/v1").split('/');
        let parts: Vec<&str> =
            parts.map(|part| if part.starts_with('{') { "{}" } else { part }).collect();
        let path = parts.join("/");
        if !ROOTS.iter().any(|root| path.starts_with(root)) {
            continue;
        }

        for method in ["POST", "PUT", "PATCH", "DELETE"] {
            routes.extend(item.get(method.to_lowercase()).map(|_| format!("{method} {path}")));
        }
    }
    routes
}
