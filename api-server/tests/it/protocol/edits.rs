//! Edits with `original`: only the edited fields change, and none that somebody else has changed meanwhile.

use api_app::request::Request;
use api_http::path::BASE;
use axum::http::Method;
use futures_util::future::join_all;
use rowlock_api_server::declarations;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::edit_lock::{OWNER, UNTIL};
use rowlock_facts::attributes::names::EditLock;
use serde_json::{Value, json};

use crate::harness::{Server, cash, changed};
use crate::support::seasons::Season;
use crate::world::World;

const OLD_DATE: &str = "2099-12-15T19:00:00Z";
const NEW_DATE: &str = "2099-12-22T19:00:00Z";

#[test]
fn each_put_and_patch_takes_original_or_has_a_reason() {
    let exempt = [
        // They can be set only once.
        "/bookings/{bookingId}/attempts/{attempt}/intent",
        "/events/{eventId}/queue/public-value",
        // `basedOn` names the plan that was edited.
        "/events/{eventId}/seat-map",
        "/venues/{venueId}/seat-map",
        // It only ever extends.
        "/seasons/{seasonId}/renewals",
        // One value, which is not made from the old one.
        "/organisations/{organisationId}/api-key-policy",
        "/organisations/{organisationId}/logo",
        "/organisations/{organisationId}/api-keys/{keyId}/quota",
        "/users/{userId}/api-keys/{keyId}/quota",
    ];
    for route in declarations().iter().filter(|route| route.path.starts_with(BASE)) {
        let replaces = [Method::PUT, Method::PATCH].contains(&route.method);
        let is_expected = replaces && !exempt.contains(&route.api_path());
        assert_eq!(api_routes::edits::takes_original(route), is_expected, "{}", route.path);
    }
}

#[tokio::test]
async fn edit_of_an_old_copy_keeps_a_new_date_and_is_refused_for_that_field() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}");
    let read = http!(server, "organiser" GET path => .date == OLD_DATE).json;
    http!(server, "admin" PATCH path {"date": NEW_DATE} => 200);

    http!(server, "organiser" PATCH path {"description": "Sung", "date": OLD_DATE, "original": read}
        => 200, .description == "Sung", .date == NEW_DATE);

    let later = json!({"name": "Late", "date": "2099-12-29T19:00:00Z", "original": read});
    http!(server, "organiser" PATCH path with later => 409 "changed-meanwhile", .field == "date",
        .conflicts == json!([{"field": "date", "path": ["date"], "value": NEW_DATE}]));
    http!(server, "organiser" GET path => .name == read["name"], .date == NEW_DATE);

    // Both want the same.
    http!(server, "organiser" PATCH path {"date": NEW_DATE, "original": read} => 200);
}

/// Sets `start`, and lets a colleague and then the caller edit it. Each changes a part that the other leaves alone.
/// Returns the answer to the caller.
async fn edit_apart(server: &Server, path: &str, [start, theirs, ours]: [Value; 3]) -> Value {
    http!(server, "organiser" PUT path with start => 200);
    let original = json!({"original": start});
    http!(server, "admin" PUT path with changed(theirs, &original) => 200);
    http!(server, "organiser" PUT path with changed(ours, &original) => 200).json
}

#[tokio::test]
async fn edits_of_different_parts_of_the_terms_are_both_kept() {
    let (server, event) = Server::with_event().await;
    let edit = async |part: &str, bodies: [Value; 3]| {
        edit_apart(&server, &format!("/events/{event}/{part}"), bodies).await
    };

    let prices = |balcony: u32, floor: f64| json!({"prices": {"Balcony": balcony, "Floor": floor}});
    let saved = edit("prices", [prices(80, 250.0), prices(90, 250.0), prices(80, 199.99)]).await;
    check!(saved => .prices == json!({"Balcony": 90.0, "Floor": 199.99}));

    let types = |child: u32, senior: u32| {
        json!({"ticketTypes": [{"name": "Child", "percent": child},
            {"name": "Senior", "prices": {"Balcony": senior, "Floor": 100}}]})
    };
    let saved = edit("ticket-types", [types(50, 60), types(40, 60), types(50, 65)]).await;
    check!(saved => .ticketTypes[0].percent == 40.0, .ticketTypes[1].prices.Balcony == 65.0);

    let day = |places: u32, date: &str| json!({"capacities": [{"name": "Day", "places": places, "ticketTypes": ["Senior", "Child"], "date": date}]});
    let days = [day(3, "2099-12-15"), day(3, "2099-12-16"), day(4, "2099-12-15")];
    let saved = edit("capacities", days).await;
    check!(saved => .capacities[0].places == 4, .capacities[0].date == "2099-12-16");

    let fees = |names: &[&str]| json!({"fees": Vec::from_iter(names.iter().map(|name| json!({"name": name, "perPlace": 1})))});
    let added = [fees(&["Booking"]), fees(&["Booking", "Post"]), fees(&["Booking", "Cloakroom"])];
    check!(edit("fees", added).await => .fees[*].name == ["Booking", "Post", "Cloakroom"]);

    let tax = |percent: u32, included: bool| json!({"taxes": [{"name": "VAT", "percent": percent, "included": included}]});
    let saved = edit("taxes", [tax(7, true), tax(7, false), tax(19, true)]).await;
    check!(saved => .taxes[0].percent == 19.0, .taxes[0].included == false);

    let limits = [
        json!({"maxPlacesPerOrder": 4, "maxHeldPlaces": 8}),
        json!({"maxPlacesPerOrder": 4, "maxHeldPlaces": 8, "noSingleSeats": true}),
        json!({"maxPlacesPerOrder": 6}),
    ];
    check!(edit("limits", limits).await => .maxPlacesPerOrder == 6, .maxHeldPlaces == null, .noSingleSeats == true);

    let policies = [
        json!({"hoursBefore": 48, "perPlace": 0}),
        json!({"hoursBefore": 24, "perPlace": 0}),
        json!({"hoursBefore": 48, "percent": 10}),
    ];
    check!(edit("refund-policy", policies).await => .hoursBefore == 24, .percent == 10.0);

    let (doors, end) = ("2099-12-15T18:00:00Z", "2099-12-15T22:00:00Z");
    let times = [
        json!({"doorsDate": null, "endDate": null}),
        json!({"doorsDate": doors, "endDate": null}),
        json!({"doorsDate": null, "endDate": end}),
    ];
    check!(edit("times", times).await => .doorsDate == doors, .endDate == end);

    let rules = |open: bool, seconds: u32| json!({"open": open, "offerSeconds": seconds});
    edit("waitlist", [rules(true, 600), rules(false, 600), rules(true, 900)]).await;
    let fields = http!(server, "organiser" GET "/events/{event}/dates/fields");
    assert_eq!(fields.json["fields"]["waitlist.open"], false);
    assert_eq!(fields.json["fields"]["waitlist.offerSeconds"], 900);

    http!(server, "organiser" POST "/events/{event}/queue" {} => success);
    let pace = |rate: u32, paused: bool| json!({"ratePerMinute": rate, "paused": paused});
    let saved = edit("queue/admission", [pace(10, false), pace(10, true), pace(20, false)]).await;
    check!(saved => .admission.ratePerMinute == 20, .admission.paused == true);
}

/// Lets a colleague send `theirs`, and checks that an edit from `original` to `ours` is then refused with their value.
async fn check_conflict(
    server: &Server,
    (method, path): (Method, &str),
    [original, theirs, ours]: [Value; 3],
    (field, value): (&str, Value),
) {
    let original = json!({"original": original});
    http!(server, "admin" (method.clone()) path with changed(theirs, &original) => success);
    http!(server, "admin" (method) path with changed(ours, &original)
        => 409 "changed-meanwhile", .conflicts[0].field == field, .conflicts[0].value == value);
}

#[tokio::test]
async fn edits_of_one_field_of_an_event_conflict() {
    let (server, event, floor) = Server::with_floor().await;
    let check = async |part: &str, bodies: [Value; 3], conflict: (&str, Value)| {
        let path = format!("/events/{event}/{part}");
        check_conflict(&server, (Method::PUT, &path), bodies, conflict).await;
    };

    let price = |price: u32| json!({"prices": {"Balcony": price}});
    check("prices", [80, 90, 70].map(price), ("prices.Balcony", json!(90.0))).await;

    let end = |time: Option<&str>| json!({"saleEndDate": time});
    let ends = [None, Some("2099-12-15T17:00:00Z"), Some("2099-12-15T16:00:00Z")];
    check("sale-end", ends.map(end), ("saleEndDate", json!("2099-12-15T17:00:00Z"))).await;

    let look = |score: u32| json!({"lookFrom": score});
    let limits = http!(server, "admin" GET "/events/{event}/risk").json;
    check("risk", [limits, look(31), look(32)], ("lookFrom", json!(31))).await;

    // Both create what they did not see.
    let block = |quantity: u32| json!({"areaId": floor, "quantity": quantity, "reason": "Stage"});
    check("blocked-places", [json!({}), block(2), block(1)], ("quantity", json!(2))).await;
    let closes = json!({"closesAt": "2099-12-01T10:00:00Z"});
    let conflict = ("closesAt", closes["closesAt"].clone());
    check("channels/Fans", [json!({}), closes, json!({})], conflict).await;

    // Both rename one fee, which must not become two.
    let fee = |name: &str| json!({"fees": [{"name": name, "perPlace": 1}]});
    server.set(&event, "fees", fee("Booking")).await;
    let path = format!("/events/{event}/fees");
    let rename = |name: &str| changed(fee(name), &json!({"original": fee("Booking")}));
    http!(server, "admin" PUT path with rename("Service") => 200);
    http!(server, "organiser" PUT path with rename("Handling")
        => 409 "changed-meanwhile", .field == "fees", .conflicts[0].value[*].name == ["Service"]);
}

#[tokio::test]
async fn edit_of_a_deleted_policy_conflicts_and_can_restore_all_of_it() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/refund-policy");
    let read = json!({"hoursBefore": 0, "perPlace": 2});
    http!(server, "organiser" PUT path with read => 200);
    http!(server, "admin" DELETE path => 204);

    http!(server, "organiser" PUT path {"hoursBefore": 24, "perPlace": 2, "original": read}
        => 409 "changed-meanwhile", .conflicts[*].field == ["hoursBefore", "perPlace"]);

    let shown = json!({"hoursBefore": null, "perPlace": null});
    http!(server, "organiser" PUT path {"hoursBefore": 24, "perPlace": 2, "original": shown}
        => 200, .hoursBefore == 24, .perPlace == 2.0);
}

#[tokio::test]
async fn price_of_zero_is_not_taken_for_a_missing_one() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/prices");
    http!(server, "admin" PUT path {"prices": {"Balcony": 0, "Floor": 250}} => 200);

    let edit =
        json!({"prices": {"Balcony": 5, "Floor": 250}, "original": {"prices": {"Floor": 250}}});
    http!(server, "organiser" PUT path with edit => 409 "changed-meanwhile", .field == "prices.Balcony");
}

#[tokio::test]
async fn times_in_original_are_compared_as_instants() {
    for written in ["2099-12-15T12:00:00-07:00", "2099-12-15T19:00:00.000Z"] {
        let (server, event) = Server::with_event().await;
        let edit = json!({"date": NEW_DATE, "original": {"date": written}});
        http!(server, "organiser" PATCH "/events/{event}" with edit => 200, .date == NEW_DATE);
    }
}

#[tokio::test]
async fn edits_of_one_field_of_other_objects_conflict() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let organisation = format!("/organisations/{}", world.organisation);

    let seats = &world.seats;
    let cart = json!({"seatIds": [seats[0]], "buyer": {"name": "Bo", "phone": "+4312345678"}});
    let held = http!(server, "admin" POST ("/events/{}/bookings", world.event) with cart => 201);
    http!(server, "admin" POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => 200);

    let cases = [
        (Method::PATCH, format!("/venues/{}", world.venue), "city", ["New York", "Graz", "Linz"]),
        (Method::PATCH, organisation.clone(), "taxId", ["", "AT1", "AT2"]),
        (Method::PATCH, format!("{organisation}/brand"), "about", ["", "Plays", "Operas"]),
        (Method::PUT, format!("{organisation}/members/sam"), "role", ["seller", "door", "manager"]),
        (Method::PUT, format!("/bookings/{held}/buyer"), "name", ["Bo", "Bo Lund", "Bo Lind"]),
    ];
    for (method, path, field, values) in cases {
        let bodies = values.map(|value| json!({field: value}));
        check_conflict(server, (method, &path), bodies, (field, json!(values[1]))).await;
    }
    http!(server, "admin" GET "/bookings/{held}" => .buyer.name == "Bo Lund", .buyer.phone == "+4312345678");
}

#[tokio::test]
async fn edits_of_a_season_keep_each_others_prices() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = format!("/seasons/{}", season.id);
    let read = http!(server, "organiser" GET path).json;
    let price = |category: &str, price: u32| json!({"prices": changed(read["prices"].clone(), &json!({category: price})), "original": read});

    http!(server, "admin" PATCH path with price("Floor", 444) => 200);
    http!(server, "organiser" PATCH path with price("Balcony", 111)
        => 200, .prices == json!({"Balcony": 111.0, "Floor": 444.0}));
    http!(server, "organiser" PATCH path with price("Floor", 555) => 409 "changed-meanwhile", .field == "prices.Floor");
}

#[tokio::test]
async fn of_simultaneous_edits_of_one_field_on_two_servers_one_succeeds() {
    let (server, event) = Server::with_event().await;
    let servers = [&server, &server.sibling()];
    let path = &format!("/events/{event}/prices");

    let edits = (0..6_usize).map(|number| async move {
        let body =
            json!({"prices": {"Balcony": 81 + number}, "original": {"prices": {"Balcony": 80}}});
        http!(servers[number % 2], "organiser" PUT path with body).status.as_u16()
    });
    let mut statuses = join_all(edits).await;

    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409, 409, 409, 409, 409]);
}

#[tokio::test]
async fn simultaneous_patches_without_original_keep_each_others_fields() {
    let (server, venue) = Server::with_venue().await;
    let made = http!(server, "organiser" POST "/organisations" {"name": "Apex"} => 201);
    let objects = [
        (format!("/venues/{venue}"), ["name", "city", "address"]),
        (format!("/organisations/{made}"), ["legalName", "taxId", "address"]),
    ];

    for (path, fields) in &objects {
        let server = &server;
        let patches = fields.map(|field| async move {
            http!(server, "organiser" PATCH path with json!({field: "New"}) => 200)
        });
        join_all(patches).await;

        let saved = http!(server, "organiser" GET path);
        assert_eq!(fields.map(|field| saved.json[field].as_str()), [Some("New"); 3], "{path}");
    }
}

#[tokio::test]
async fn repeat_of_an_edit_succeeds_and_leaves_a_later_change() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/prices");
    let edit = json!({"prices": {"Balcony": 90}, "original": {"prices": {"Balcony": 80}}});
    http!(server, "organiser" PUT path key "k" with edit => 200);

    for (balcony, floor) in [(90.0, 200.0), (95.0, 210.0)] {
        let later = json!({"Balcony": balcony, "Floor": floor});
        http!(server, "admin" PUT path {"prices": later} => 200);
        http!(server, "organiser" PUT path key "k" with edit => 200);
        http!(server, "organiser" GET "/events/{event}" => .prices == later);
    }
}

#[tokio::test]
async fn bad_edits_are_refused_and_show_nothing_to_strangers() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}");
    let name = http!(server, "organiser" GET path).at("/name").clone();

    http!(server, "organiser" PATCH path {"name": "A", "original": "B"} => 400 "malformed", .field == "original");
    http!(server, "organiser" PATCH path {"name": "A", "orignal": {}} => 400 "malformed");
    http!(server, "organiser" PATCH path {"name": "", "original": {"name": name}} => 422 "invalid", .field == "name");
    http!(server, "alice" PATCH path {"name": "A", "original": {"name": "B"}} => 403 "not-allowed");
    http!(server, "organiser" GET path => .name == name);

    // Generated clients send null for a field that they leave out.
    http!(server, "organiser" PATCH path {"name": "A", "original": null} => 200, .name == "A");
}

#[tokio::test]
async fn edit_that_is_dropped_releases_its_lock() {
    let (server, event) = Server::with_event().await;
    let (sender, is_locked) = tokio::sync::oneshot::channel();
    let request = Request::from_number(1);
    let stuck = server.app.with_edit_lock(&event, &request, async {
        sender.send(()).unwrap();
        std::future::pending::<()>().await;
    });
    tokio::select! {
        _ = stuck => unreachable!("the edit never ends"),
        _ = is_locked => {}
    }

    http!(server, "organiser" PATCH "/events/{event}" {"holdSeconds": 60, "original": {"holdSeconds": 600}} => 200);
}

#[tokio::test]
async fn lock_of_a_dead_server_expires() {
    let (server, event) = Server::with_event().await;
    let expired = Patch::default().set(OWNER, 7).set(UNTIL, 1);
    server.app.set_attributes(EditLock::of(&event), expired, CLUSTER, request_key()).await.unwrap();

    http!(server, "organiser" PATCH "/events/{event}" {"holdSeconds": 60, "original": {"holdSeconds": 600}} => 200);
    assert_eq!(
        server.app.fresh_attributes(EditLock::of(&event)).await.unwrap().get(OWNER).unwrap(),
        None
    );
}
