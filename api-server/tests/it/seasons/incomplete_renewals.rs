//! Renewals that an earlier release has left unfinished, and those of a cluster that has yet to finalise its upgrade.

use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::operations;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::seasons::SeasonAmendment;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::season::PRICES;
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_facts::incomplete_renewals;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::cancelled_dates::{run_upkeep, statuses};
use super::renewal_changes::{offer_to_ann, seat};
use super::renewals::{hold_first_date, pay};
use crate::cluster::Cluster;
use crate::harness::{Server, cash, wait_for};
use crate::support::seasons::{DAY_MS, Season, dates, in_days, renewal_tokens, subscriber};

fn server_at(version: ClusterVersion) -> Server {
    Server::of_cluster(&Cluster::at_version(version), |_| {})
}

#[tokio::test]
async fn offer_that_holds_only_its_first_date_is_completed_without_anybody_opening_it() {
    for is_finalised in [false, true] {
        let server = &server_at(ClusterVersion::V4);
        let season = Season::open(server).await;
        let lead = hold_first_date(&season).await;
        if is_finalised {
            server.cluster.finalize().await;
        }
        assert_eq!(season.states().await, ["RARAA", "AARAA", "AARAA"]);

        operations::round(&server.app, Duration::ZERO).await;
        assert_eq!(season.states().await, ["RARAA"; 3]);
        http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(100) => 200);
    }
}

/// Returns a plan whose balcony has the seats from `first` to 3.
fn seat_list(first: u32) -> String {
    format!(
        "section,row,seat,last-seat,category,grid-row\nBALCONY,A,{first},3,Balcony,0\nFLOOR,F,1,2,Floor,0"
    )
}

/// Returns a hall, and a season in it that has offered seat 1 on only its first date.
async fn hall_with_offer(server: &Server) -> (String, Season<'_>) {
    let body = json!({"name": "Hall", "city": "Cork", "country": "IE", "seatList": seat_list(1)});
    let hall = http!(server, "organiser" POST "/venues" with body => 201).id();
    let season = Season::of(server, dates(server, &hall, 3).await, json!({})).await;
    hold_first_date(&season).await;
    (hall, season)
}

#[tokio::test]
async fn change_of_a_later_dates_plan_cannot_remove_the_seat_of_such_an_offer() {
    let upgrades =
        [(ClusterVersion::V4, false), (ClusterVersion::V4, true), (ClusterVersion::V5, false)];
    for (version, is_finalised_later) in upgrades {
        let server = &server_at(version);
        let (_, season) = Box::pin(hall_with_offer(server)).await;
        if is_finalised_later {
            server.cluster.finalize().await;
        }

        http!(server, "organiser" PUT ("/events/{}/seat-map", season.events[2]) {"seatList": seat_list(2)} => 409 "seat-taken");
        assert_eq!(season.states().await, ["RARAA"; 3]);
    }
}

#[tokio::test]
async fn seat_of_such_an_offer_cannot_be_blocked_on_a_later_date() {
    for version in [ClusterVersion::V4, ClusterVersion::V5] {
        let server = &server_at(version);
        let season = Season::open(server).await;
        hold_first_date(&season).await;

        let (date, seats) = (&season.events[2], server.seats(&season.events[2]).await);
        http!(server, "organiser" POST "/events/{date}/block-seats" {"seatIds": [seats[0]], "reason": "camera"} => 409 "seat-taken");
        assert_eq!(season.states().await, ["RARAA"; 3]);
    }
}

#[tokio::test]
async fn change_of_a_hall_cannot_remove_the_seat_of_such_an_offer() {
    let server = &server_at(ClusterVersion::V4);
    let (hall, season) = Box::pin(hall_with_offer(server)).await;

    // The first date would refuse by itself, so it gets a plan of its own, and the hall's change leaves it out.
    let own_plan = format!("{}\nFLOOR,G,1,2,Floor,1", seat_list(1));
    http!(server, "organiser" PUT ("/events/{}/seat-map", season.events[0]) {"seatList": own_plan} => 204);
    server.cluster.finalize().await;

    http!(server, anyone GET "/events/search" => 200);
    wait_for("the dates in the index", async || {
        let found = server.app.index.events_at_venue(hall.parse().unwrap(), 0..u64::MAX).unwrap();
        (found.len() == season.events.len()).then_some(())
    })
    .await;

    http!(server, "organiser" PUT "/venues/{hall}/seat-map" {"seatList": seat_list(2)} => 409 "seat-taken");
    assert_eq!(season.states().await[1..], ["RARAA"; 2]);
}

#[tokio::test]
async fn rowctl_refuses_to_take_places_away_while_an_offer_lacks_the_date() {
    let server = &server_at(ClusterVersion::V4);
    let (_, season) = Box::pin(hall_with_offer(server)).await;
    let client = &server.app.inventory;
    let date = client.event(season.events[2].parse().unwrap()).await.unwrap().value;
    let map = client.seat_map_of(&date).await.unwrap();

    let conflicts = async |removed: &[u32]| {
        let mut change = PlanChange::between(&map, &map, &Renames::default()).unwrap();
        change.removed = removed.to_vec();
        let mut preview = Box::pin(client.preview_plan(&date, change)).await.unwrap();
        Box::pin(incomplete_renewals::check_plan(client, &map, &mut preview)).await.unwrap();
        preview.conflicts()
    };
    assert_eq!(conflicts(&[0]).await, 1);
    assert_eq!(conflicts(&[]).await, 0);

    operations::round(&server.app, Duration::ZERO).await;
    assert_eq!(conflicts(&[0]).await, 1);
    assert_eq!(conflicts(&[1]).await, 0);
}

#[tokio::test]
async fn change_that_reached_only_the_lead_is_finished_without_anybody_opening_it() {
    let server = &server_at(ClusterVersion::V4);
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1]).await;
    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;

    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![0], vec![2], vec![2]);
    amendment.prices = stored.shares(stored.next());
    let lead = booking_of_token(&token).unwrap();
    server.app.inventory.amend_season_hold(lead, amendment, CLUSTER, request_key()).await.unwrap();

    server.cluster.finalize().await;
    operations::round(&server.app, Duration::ZERO).await;
    assert_eq!(season.states().await, ["BARAA"; 3]);
}

#[tokio::test]
async fn price_that_reached_only_the_season_is_given_to_its_renewals() {
    let server = &server_at(ClusterVersion::V4);
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;

    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;
    let patch = Patch::default().set(PRICES, vec![9_000; stored.prices.len()]);
    let record = SeasonRecord::of(&season.id);
    server.app.set_attributes(record, patch, CLUSTER, request_key()).await.unwrap();

    server.cluster.finalize().await;
    operations::round(&server.app, Duration::ZERO).await;
    http!(server, "organiser" GET "{path}" => .totalMinor == 3_000);
}

#[tokio::test]
async fn renewals_are_extended_declined_and_paid_before_finalising() {
    let server = &server_at(ClusterVersion::V4);
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1]).await;
    check!(season.offer(&json!([subscriber("bo", &[2])])).await => .kept == 1);
    let declined = booking_of_token(&renewal_tokens(server, "bo").await[0]).unwrap();

    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(3)]} => .code == "upgrade-not-finalized");
    http!(server, "organiser" PATCH ("/seasons/{}/renewals", season.id) {"renewUntil": in_days(server, 12)} => .extended == 2);
    http!(server, "organiser" PATCH "{path}/renewal" {"renewUntil": in_days(server, 14)} => 200);
    http!(server, "organiser" DELETE "/bookings/{declined}/season" => 204);

    server.cluster.advance(13 * DAY_MS);
    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await, ["SAAAA"; 3]);
}

#[tokio::test]
async fn renewal_leaves_a_cancelled_date_before_finalising() {
    let server = &server_at(ClusterVersion::V4);
    let season = Season::open(server).await;
    let (old, _) = offer_to_ann(&season, &[1]).await;
    season.cancel(0).await;

    run_upkeep(&season).await;
    assert_eq!(statuses(&season).await, ["OPEN"]);
    let new = renewal_tokens(server, "ann").await.into_iter().find(|it| *it != old).unwrap();
    check!(pay(server, &new, 66.66).await => 200);
}
