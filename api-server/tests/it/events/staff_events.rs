//! Organisers find their own events, whatever state they are in, and nobody else does.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, event_body};
use crate::world::World;

/// Returns true if the whole season is found, each event in its status.
fn is_settled(reply: &Reply) -> bool {
    let events = reply.list("/events");
    events.len() == ALL.len() && events.iter().all(|event| event["name"] == event["status"])
}

/// An event of each status, a day apart, by the name of its status. The last of them is over.
async fn season(server: &Server) {
    let venue = server.venue().await;
    let day = |day: u32| format!("2099-05-{day:02}T19:00:00Z");
    http!(server, "organiser" POST "/events" {..event_body(&venue), "name": "DRAFT", "date": day(1)} => 201);
    let add = async |change: Value| server.event_with(&venue, change).await;
    let later = "2098-01-01T00:00:00Z";
    add(json!({"name": "UPCOMING", "date": day(2), "saleStartDate": later})).await;
    add(json!({"name": "ON_SALE", "date": day(3)})).await;
    let full = add(json!({"name": "SOLD_OUT", "date": day(4)})).await;
    let all = json!({"eventId": full, "seatIds": server.seats(&full).await});
    http!(server, "alice" POST "/bookings" with all => 201);
    for (name, verb, body, at) in
        [("PAUSED", "pause", json!({"reason": "storm"}), 5), ("CANCELLED", "cancel", json!({}), 6)]
    {
        let event = add(json!({"name": name, "date": day(at)})).await;
        http!(server, "organiser" POST "/events/{event}/{verb}" with body => .status == name);
    }
    add(json!({"name": "ENDED", "date": "2021-01-01T00:00:00Z"})).await;
}

const ALL: [&str; 7] = ["ENDED", "DRAFT", "UPCOMING", "ON_SALE", "SOLD_OUT", "PAUSED", "CANCELLED"];
const PUBLIC: [&str; 4] = ["UPCOMING", "ON_SALE", "SOLD_OUT", "PAUSED"];

#[tokio::test]
async fn organiser_finds_events_of_every_status_and_others_only_public_ones() {
    let server = Server::new();
    season(&server).await;
    server.until_as("/events", "organiser", is_settled).await;
    for status in ALL {
        http!(server, "organiser" GET "/events?status={status}"
            => 200, .events[*].name == [status], .events[0].status == status);
    }
    http!(server, "admin" GET "/events" => 200, .events[*].name == ALL, .events[0].organisationId == null,
        .events[4].places == {"total": 5, "available": 0, "held": 5, "sold": 0});
    // Door staff need no drafts.
    http!(server, "door" GET "/events"
        => 200, .events[*].name == ["ENDED", "UPCOMING", "ON_SALE", "SOLD_OUT", "PAUSED", "CANCELLED"]);
    http!(server, "alice" GET "/events" => 200, .events == []);
    http!(server, "organiser" GET "/events/search?facets=true"
        => 200, .events[*].name == PUBLIC, .facets.categories == [{"name": "music", "count": 4}]);
    for query in ["q=symphony&sort=date", "price_max=1000", "city=new-york"] {
        http!(server, anyone GET "/events/search?{query}" => 200, .events[*].name == PUBLIC, .pagination.total == 4);
    }

    let pages = server.pages("/events?limit=3", "organiser").await;
    let seen: Vec<_> = pages.iter().flat_map(|page| page.texts("/events/*/name")).collect();
    assert_eq!(seen, ALL);
    http!(server, "organiser" GET "/events?q=draft" => 200, .events[*].name == ["DRAFT"]);
    http!(server, "organiser" GET "/events?status=LOST" => 422 "invalid");
}

#[tokio::test]
async fn members_find_events_of_their_organisation() {
    let world = World::of_organisation().await;
    let server = &world.server;
    http!(server, "max" POST "/events" {..world.event_body(), "name": "Draft"} => 201);
    // An event without an organisation, which is not theirs.
    server.event().await;
    let path = format!("/organisations/{}/events", world.organisation);
    let all = |reply: &Reply| reply.at("/pagination/total") == 7;
    server.until_as("/events?status=ON_SALE", "admin", |it| it.list("/events").len() == 6).await;
    server.until_as("/events", "admin", all).await;
    for (who, count) in [("olga", 5), ("max", 5), ("admin", 5), ("sam", 4), ("dora", 4)] {
        let found = http!(server, who GET path
            => 200, .events len count, .events[0].organisationId == world.organisation);
        if who != "admin" {
            http!(server, who GET "/events" => json == found.json);
        }
    }
    http!(server, "sam" GET "{path}?status=draft" => 200, .events == []);
    http!(server, "organiser" GET "/events" => 200, .events len 1);
    http!(server, "rival" GET "/events" => 200, .events == []);
    for who in ["rival", "organiser", "alice"] {
        http!(server, who GET path => 404 "organisation-not-found");
    }
    // There is no such organisation, whoever asks.
    let nobody = rowlock_client::types::OrganisationId(72);
    for nobody in [nobody.to_string(), "org-x".to_owned()] {
        http!(server, "admin" GET "/organisations/{nobody}/events" => 404 "organisation-not-found");
    }

    let keys = format!("/organisations/{}/api-keys", world.organisation);
    let site = http!(server, "olga" POST keys {"name": "site", "role": "seller", "scopes": ["events:read"]});
    let own =
        http!(server, "olga" POST "/users/me/api-keys" {"name": "x", "scopes": ["events:read"]});
    http!(server, token_in(site) GET path => 200);
    http!(server, token_in(site) GET "/events" => 200, .events len 4);
    http!(server, token_in(own) GET path => 404);
    http!(server, token_in(own) GET "/events" => 200, .events len 0);
}

#[tokio::test]
async fn drafts_are_kept_on_disk_and_stay_hidden() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let server = Server::on_disk(&cluster, dir.path());
    season(&server).await;
    server.until_as("/events", "organiser", is_settled).await;
    server.end().await;
    let server = Server::on_disk(&cluster, dir.path());
    http!(server, "organiser" GET "/events" => 200, .events[*].name == ALL);
    http!(server, anyone GET "/events/search" => 200, .events[*].name == PUBLIC);
}
