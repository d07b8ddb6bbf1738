//! Permissions in an organisation: every route by every role in it, by members of another one, by those whose token is
//! enough elsewhere, and by administrators.

use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::tokens::Role;
use axum::http::Method;
use rowlock_client::organisations::MemberRole;
use serde_json::json;
use tokio::sync::oneshot;

use crate::access::send;
use crate::harness::{cash, changed, event_body, pass, venue_body};
use crate::route_cases::{Audience, RouteCase, route_cases};
use crate::world::{MEMBERS, World};

/// Rival owns another organisation, Alice bought. Sam sells for this one, and organises elsewhere.
const CALLERS: [(&str, Role); 11] = [
    ("olga", Role::Customer),
    ("max", Role::Customer),
    ("sam", Role::Customer),
    ("sam", Role::Organiser),
    ("dora", Role::Customer),
    ("rival", Role::Customer),
    ("rival", Role::Organiser),
    ("alice", Role::Customer),
    ("organiser", Role::Organiser),
    ("door", Role::Door),
    ("admin", Role::Admin),
];
/// Lifetime of a server's cached memberships.
const FRESH: Duration = Duration::from_secs(5);

/// The status with which a caller is refused, if they are.
fn refusal(case: &RouteCase, subject: &str, token: Role) -> Option<u16> {
    use MemberRole::{Door, Manager, Owner, Seller};
    let role = MEMBERS.iter().find(|(name, _)| *name == subject).map(|(_, role)| *role);
    let is = |roles: &[MemberRole]| role.is_some_and(|role| roles.contains(&role));
    let organises = matches!(token, Role::Organiser | Role::Admin);
    // Sellers sell and exchange; only managers refund.
    let refunds = case.path.ends_with("/refund") || case.path.ends_with("/return-quote");
    let sells = is(&[Seller]) && !refunds;
    let passes = token == Role::Admin
        || match case.audience {
            Audience::All | Audience::SignedIn => true,
            Audience::Owner | Audience::Holder | Audience::Addressee => subject == "alice",
            Audience::OwnerOrOrganiser => subject == "alice" || is(&[Owner, Manager]) || sells,
            Audience::Organiser => is(&[Owner, Manager]),
            Audience::Seller => is(&[Owner, Manager, Seller]),
            Audience::Door => is(&[Owner, Manager, Door]),
            Audience::Founder => organises,
            Audience::Admin | Audience::Shop => false,
            Audience::Member => role.is_some(),
            Audience::Leader => is(&[Owner]),
            Audience::Manager => is(&[Owner, Manager]),
        };
    let is_enough_elsewhere = organises || (case.audience == Audience::Door && token == Role::Door);
    let makes = ["/venues", "/events", "/events/import", "/pictures", "/shifts", "/shifts/close"];
    let makes = makes.contains(&case.path) || case.path == "/reports/treasurer";
    match case.audience {
        // Administrators buy nothing for others.
        Audience::Owner | Audience::Holder if subject != "alice" => Some(404),
        Audience::Addressee if subject != "alice" => Some(422),
        Audience::Shop => Some(403),
        _ if passes => None,
        Audience::OwnerOrOrganiser | Audience::Member => Some(404),
        Audience::Leader | Audience::Manager if role.is_none() => Some(404),
        // Callers with enough rights elsewhere are answered as if the resource did not exist.
        Audience::Organiser | Audience::Seller | Audience::Door
            if is_enough_elsewhere && !makes =>
        {
            Some(404)
        }
        _ => Some(403),
    }
}

#[tokio::test]
async fn each_member_role_has_only_its_permissions_and_outsiders_none() {
    let shared = World::of_organisation().await;
    let before = shared.server.cluster.records().await;
    let of_somebody =
        |case: &RouteCase| !matches!(case.audience, Audience::All | Audience::SignedIn);
    let mut wrong = Vec::new();
    for case in route_cases().into_iter().filter(of_somebody) {
        for (subject, role) in CALLERS {
            let what = format!("{} {} as {subject}, {role:?}", case.method, case.path);
            let expected = refusal(&case, subject, role);
            let fresh = match expected {
                None if case.method != Method::GET || case.issues_receipts() => {
                    Some(World::of_organisation().await)
                }
                None | Some(_) => None,
            };
            let world = fresh.as_ref().unwrap_or(&shared);
            let bearer = format!("Bearer {}", world.server.token(subject, role));
            let reply = send(world, &case, Some(&bearer)).await;
            let status = reply.status.as_u16();
            if !expected.map_or(case.ends.contains(&status), |refused| status == refused) {
                wrong.push(format!("{what}: {status} instead of {expected:?}: {}", reply.text));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(
        shared.server.cluster.changed_since(&before).await,
        Vec::new(),
        "a call without effect left a trace"
    );
}

#[tokio::test]
async fn seller_can_exchange_but_not_reduce_places() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let body = json!({"eventId": world.event, "seatIds": world.seats[..2]});
    let paid = server.pay(&http!(server, "alice" POST "/bookings" with body), "alice").await;
    let path = format!("/bookings/{paid}/exchange");
    let fewer = json!({"seatIds": [world.seats[0]]});
    http!(server, "sam" POST path with fewer => 403 "not-allowed");
    // Nor does the answer have codes with which sellers could get in.
    http!(server, "sam" POST path {"seatIds": [world.seats[2]], "givePlaces": [0]} => 200,
        .tickets[0].ticketId != null, .tickets[0] omits "code", .tickets[1].ticketId != null, .tickets[1] omits "code");
    http!(server, "max" POST path with fewer => 200);
}

#[tokio::test]
async fn removed_member_loses_access_on_all_servers_within_seconds() {
    let world = World::of_organisation().await;
    let one = &world.server;
    let other = one.sibling();
    let path = format!("/events/{}/money", world.event);
    http!(one, "max" GET path => 200);
    http!(other, "max" GET path => 200);
    http!(one, "olga" DELETE ("/organisations/{}/members/max", world.organisation) => 204);
    http!(one, "max" GET path => 403 "not-allowed");
    // The other server was not told: it learns of the change when its cache expires.
    forget().await;
    http!(other, "max" GET path => 403 "not-allowed");
    http!(other, "olga" GET path => 200);
}

/// Waits until cached memberships have expired.
async fn forget() {
    pass(FRESH).await;
}

#[tokio::test]
async fn stale_read_does_not_restore_access_of_removed_member() {
    let world = World::of_organisation().await;
    let server = &world.server;
    forget().await;
    let path = format!("/events/{}/money", world.event);
    let (tell, told) = oneshot::channel();
    *server.cluster.faults.late.lock().unwrap() = Some(told);
    let taken_out = async {
        // Somebody looks.
        while server.cluster.faults.late.lock().unwrap().is_some() {
            tokio::task::yield_now().await;
        }
        http!(server, "olga" DELETE ("/organisations/{}/members/max", world.organisation) => 204);
        tell.send(()).unwrap();
    };
    let (before, ()) = futures_util::future::join(server.get(&path, "max"), taken_out).await;
    check!(before => 200);
    http!(server, "max" GET path => 403 "not-allowed");
}

#[tokio::test]
async fn customers_are_served_while_membership_is_unreadable() {
    let needs_no_role = |case: &RouteCase| {
        (case.audience == Audience::OwnerOrOrganiser && !case.issues_receipts())
            || (case.method == Method::GET && case.path == "/events/{eventId}")
    };
    for case in route_cases().iter().filter(|case| needs_no_role(case)) {
        let world = World::of_organisation().await;
        forget().await;
        world.server.cluster.faults.organisations_down.store(true, Ordering::SeqCst);
        let bearer = format!("Bearer {}", world.server.token("alice", Role::Customer));
        let reply = send(&world, case, Some(&bearer)).await;
        let status = reply.status.as_u16();
        assert!(case.ends.contains(&status), "{} {}: {}", case.method, case.path, reply.text);
        // Nobody can say now who has the role that this needs.
        http!(world.server, "olga" GET ("/events/{}/money", world.event) => 503 "unavailable");
    }
}

#[tokio::test]
async fn customers_do_not_wait_for_membership_lookup() {
    let world = World::of_organisation().await;
    let server = &world.server;
    forget().await;
    let (_never, told) = oneshot::channel();
    *server.cluster.faults.late.lock().unwrap() = Some(told);
    http!(server, "alice" GET ("/events/{}", world.event) => 200, .prices == null);
    assert!(server.cluster.faults.late.lock().unwrap().is_none(), "it was asked for");
}

#[tokio::test]
async fn a_draft_is_seen_by_those_who_manage_it() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let made = http!(server, "max" POST "/events" with world.event_body() => .organisationId == world.organisation);
    let path = format!("/events/{made}");
    for who in ["olga", "max", "admin"] {
        http!(server, who GET path => .prices is "object");
    }
    for who in ["", "alice", "sam", "dora", "rival", "organiser"] {
        http!(server, who GET path => 404 "event-not-found");
        http!(server, who GET "{path}/seats" => 404 "event-not-found");
    }
}

#[tokio::test]
async fn only_managers_create_organisation_events_in_its_venues() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let foreign = changed(world.event_body(), &json!({"organisationId": null}));
    http!(server, "organiser" POST "/events" with foreign => 403 "not-allowed", .field == "venueId");
    // Venues without an organisation are open to all.
    let venue = server.venue().await;
    let mut event = event_body(&venue);
    event["organisationId"] = json!(world.organisation);
    http!(server, "max" POST "/events" with event => 201);
    // If one event may not be created, none is.
    let sizes = server.cluster.sizes().await;
    for who in ["organiser", "max", "sam"] {
        http!(server, who POST "/events/import" {"events": [event_body(&venue), event]} => 403 "not-allowed");
    }
    event["organisationId"] = json!("org-nowhere");
    http!(server, "admin" POST "/events" with event => 422 "invalid");
    event["organisationId"] = json!(rowlock_client::types::OrganisationId(72).to_string());
    http!(server, "admin" POST "/events" with event => 404 "organisation-not-found");
    http!(server, "max" POST "/events" with event => 403 "not-allowed");
    http!(server, "max" POST "/venues" with venue_body() => 403 "not-allowed");
    assert_eq!(server.cluster.sizes().await, sizes);
}

#[tokio::test]
async fn personal_api_key_has_no_access_to_organisation() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let body = json!({"name": "till", "scopes": ["events:read", "events:write"]});
    let key = http!(server, "olga" POST "/users/me/api-keys" with body);
    let path = format!("/events/{}/money", world.event);
    http!(server, token_in(key) GET path => 403 "not-allowed");
    http!(server, "olga" GET path => 200);
}

#[tokio::test]
async fn organisation_api_key_works_only_within_its_role_and_organisation() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let path = format!("/organisations/{}/api-keys", world.organisation);
    let scopes = ["events:read", "bookings:read", "bookings:write", "refunds:write"];
    let wanted = json!({"name": "till", "role": "seller", "scopes": scopes});
    let made = http!(server, "olga" POST path key "k" with wanted => 201);
    http!(server, "olga" POST path key "k" with wanted => json == made.json); // P4
    http!(server, "olga" POST path {"name": "x", "role": "owner", "scopes": scopes} => 422 "invalid");
    http!(server, "olga" GET path => has made.id(), lacks made.token());

    // The key can hold and sell at the desk, as sellers can.
    let seat = server.seats(&world.event).await.remove(2);
    let held = http!(server, token_in(made) POST ("/events/{}/bookings", world.event) {"seatIds": [seat]} => 201);
    let paid = cash(held.at("/totalAmount"));
    http!(server, token_in(made) POST "/bookings/{held}/confirm-direct" with paid => .status == "CONFIRMED");
    // It may refund its own purchases as any customer may, and no more than that.
    http!(server, token_in(made) POST "/bookings/{held}/refund" {"reason": "rain", "block": true} => 403 "not-allowed");
    http!(server, token_in(made) GET ("/events/{}/money", world.event) => 403 "not-allowed");

    // The key gives no access to events of others, or of no organisation.
    let elsewhere = server.event().await;
    let seat = server.seats(&elsewhere).await.remove(0);
    http!(server, token_in(made) POST "/events/{elsewhere}/bookings" {"seatIds": [seat]} => 403 "not-allowed");
    let other =
        http!(server, token_in(made) POST "/bookings" {"eventId": elsewhere, "seatIds": [seat]});
    http!(server, token_in(made) POST "/bookings/{other}/confirm-direct" with paid => 403 "not-allowed");

    http!(server, "olga" DELETE ("/organisations/{}/api-keys/{made}", world.organisation) => 204);
    http!(server, token_in(made) GET "/bookings/{held}" => 401 "not-signed-in");
}
