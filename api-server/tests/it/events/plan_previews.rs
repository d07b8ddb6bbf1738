//! The client repeats the rules of `replace-map` for its previews. These tests compare the two.

use std::collections::BTreeSet;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::types::{ErrorCode, Event};
use rowlock_proto::seat_map::SeatMap;
use serde_json::json;

use crate::events::plan_changes::plan;
use crate::harness::Server;
use crate::support::multi_day_events::Festival;

const HISTORIES: u64 = 16;
const STEPS: u32 = 12;
const TICKET_TYPES: [&str; 3] = ["Friday", "Saturday", "Weekend pass"];

async fn read_event(server: &Server, event: &str) -> (Event, SeatMap) {
    let client = &server.app.inventory;
    let event = client.event(event.parse().unwrap()).await.unwrap().value;
    let map = client.seat_map_of(&event).await.unwrap();
    (event, map)
}

/// Sends a change to the cluster whatever its preview says, and returns the refusal on which both agree.
async fn compare(
    server: &Server,
    event: &Event,
    change: PlanChange,
    case: &str,
) -> Option<ErrorCode> {
    let client = &server.app.inventory;
    let preview = Box::pin(client.preview_plan(event, change)).await.unwrap();

    let bytes = preview.change.map.encode().unwrap();
    let to = client.put_seat_map(event.id.slot(), &bytes, CLUSTER).await.unwrap();
    let removed = &preview.change.removed;
    let answer =
        client.replace_map(event.id, preview.from, to, removed, CLUSTER, request_key()).await;

    let refused = answer.err().map(|error| error.code().unwrap());
    assert_eq!(preview.refusals.first().map(|it| it.code), refused, "{case}: {preview:?}");
    refused
}

/// Edits one seat of the hall or its standing area, and sometimes both.
fn random_change(random: &mut Xoshiro256PlusPlus, current: &SeatMap) -> PlanChange {
    let mut edited = current.clone();
    let kind = random.random_range(0..6_u32);
    let seat = random.random_range(0..5_u32);

    if matches!(kind, 0 | 1) {
        let rows = edited.sections.iter_mut().flat_map(|it| &mut it.rows);
        let chosen = rows.flat_map(|it| &mut it.seats).nth(seat as usize).unwrap();
        chosen.category = 1 - chosen.category;
    }
    if matches!(kind, 1..=3) {
        edited.areas[0].capacity = random.random_range(1..5_u32);
    }
    if kind == 4 {
        edited.areas[0].category = 1 - edited.areas[0].category;
    }

    let mut change = PlanChange::between(current, &edited, &Renames::default()).unwrap();
    if matches!(kind, 3 | 5) {
        change.removed.push(seat);
    }
    change
}

/// Tries a sale, and then something that may follow it. A refused request is a step like any other.
async fn random_sale(
    random: &mut Xoshiro256PlusPlus,
    festival: &Festival,
    who: &str,
    has_days: bool,
) {
    let Festival { server, event, pit } = festival;
    let seats = server.seats(event).await;
    let seat = &seats[random.random_range(0..seats.len())];
    let quantity = random.random_range(1..3_usize);
    let mut cart = json!({"eventId": event, "areas": [{"areaId": pit, "quantity": quantity}]});
    if has_days {
        let ticket_type = TICKET_TYPES[random.random_range(0..TICKET_TYPES.len())];
        cart["areas"][0]["ticketTypes"] = json!(vec![ticket_type; quantity]);
    } else if random.random_bool(0.6) {
        cart["seatIds"] = json!([seat]);
    }
    if random.random_bool(0.3) {
        cart["accessCode"] = json!("friend");
    }

    let held = http!(server, who POST "/bookings" with cart);
    if !held.status.is_success() {
        return;
    }
    match random.random_range(0..4_u32) {
        0 => {
            http!(server, who DELETE "/bookings/{held}" => 204);
        }
        1 => {
            server.pay(&held, who).await;
        }
        2 => {
            server.pay(&held, who).await;
            let place = random.random_range(0..quantity);
            http!(server, "organiser" POST "/bookings/{held}/refund" {"places": [place], "reason": "ill"});
        }
        _ => {}
    }
}

/// Tries to block a seat, to allocate one, or to set a quota.
async fn random_terms(random: &mut Xoshiro256PlusPlus, server: &Server, event: &str) {
    let seats = server.seats(event).await;
    let seat = &seats[random.random_range(0..seats.len())];
    let (balcony, floor) = (random.random_range(1..4_u32), random.random_range(1..7_u32));
    match random.random_range(0..4_u32) {
        0 => {
            http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seat], "reason": "camera"})
        }
        1 => {
            http!(server, "organiser" POST "/events/{event}/channels/Friends/seats" {"seatIds": [seat]})
        }
        2 => {
            http!(server, "organiser" PUT "/events/{event}/channels/Friends" {"quotas": {"Balcony": balcony}})
        }
        _ => {
            http!(server, "organiser" PUT "/events/{event}/channels/Friends" {"quotas": {"Floor": floor}})
        }
    };
}

#[tokio::test]
async fn preview_and_cluster_refuse_the_same_random_changes() {
    let mut seen = BTreeSet::new();
    for seed in 0..HISTORIES {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let has_days = seed % 4 == 3;
        let festival = if has_days {
            Festival::new().await
        } else {
            let (server, event, pit) = Server::with_floor().await;
            Festival { server, event, pit }
        };
        let Festival { server, event, .. } = &festival;
        http!(server, "organiser" PUT "/events/{event}/channels/Friends" {"quotas": {"Balcony": 3}} => 200);
        http!(server, "organiser" POST "/events/{event}/channels/Friends/codes" {"codes": ["friend"]} => success);

        for step in 0..STEPS {
            let who = format!("fan{step}");
            match random.random_range(0..4_u32) {
                0 | 1 => Box::pin(random_sale(&mut random, &festival, &who, has_days)).await,
                2 => Box::pin(random_terms(&mut random, server, event)).await,
                _ => {}
            }
            if step == STEPS - 1 && seed.is_multiple_of(2) {
                http!(server, "organiser" POST "/events/{event}/cancel");
            }

            let (current, map) = read_event(server, event).await;
            let change = random_change(&mut random, &map);
            let refused =
                compare(server, &current, change, &format!("seed {seed}, step {step}")).await;
            seen.insert(refused.map_or("accepted", |code| code.as_str()));
        }
    }

    for outcome in ["accepted", "seat-taken", "prices-in-use", "capacity-in-use", "quota-kept"] {
        assert!(seen.contains(outcome), "no history had {outcome}: {seen:?}");
    }
}

#[tokio::test]
async fn preview_refuses_a_new_category_for_an_area_whose_only_place_was_refunded() {
    let (server, event, pit) = Server::with_floor().await;
    let seats = server.seats(&event).await;
    let cart =
        json!({"eventId": event, "seatIds": [seats[1]], "areas": [{"areaId": pit, "quantity": 1}]});
    let held = http!(server, "alice" POST "/bookings" with cart => 201);
    server.pay(&held, "alice").await;
    http!(server, "organiser" POST "/bookings/{held}/refund" {"places": [1], "reason": "ill"} => 200);

    let (current, map) = read_event(&server, &event).await;
    let mut edited = map.clone();
    edited.areas[0].category = 1 - edited.areas[0].category;
    let change = PlanChange::between(&map, &edited, &Renames::default()).unwrap();
    assert_eq!(compare(&server, &current, change, "refund").await, Some(ErrorCode::PricesInUse));
}

#[tokio::test]
async fn preview_refuses_a_change_of_an_outdated_map() {
    let (server, event) = Server::with_event().await;
    let (outdated, map) = read_event(&server, &event).await;
    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("A", "1,4") => 204);

    let change = PlanChange::between(&map, &map, &Renames::default()).unwrap();
    assert_eq!(
        compare(&server, &outdated, change, "outdated").await,
        Some(ErrorCode::SeatMapChanged)
    );
}
