//! Renewals that an earlier release has left unfinished, and those of a cluster that has yet to finalise its upgrade.

use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::operations;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::seasons::SeasonAmendment;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::season::PRICES;
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::cancelled_dates::{run_upkeep, statuses};
use super::renewal_changes::{offer_to_ann, seat};
use super::renewals::{hold_first_date, pay};
use crate::cluster::Cluster;
use crate::harness::{Server, cash};
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};

fn server_at(version: ClusterVersion) -> Server {
    Server::of_cluster(&Cluster::at_version(version), |_| {})
}

#[tokio::test]
async fn offer_that_holds_only_its_first_date_is_completed_without_anybody_opening_it() {
    for version in [ClusterVersion::V4, ClusterVersion::V5] {
        let server = &server_at(version);
        let season = Season::open(server).await;
        let lead = hold_first_date(&season).await;
        assert_eq!(season.states().await, ["RARAA", "AARAA", "AARAA"]);

        operations::round(&server.app, Duration::ZERO).await;
        assert_eq!(season.states().await, ["RARAA"; 3]);
        http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(100) => 200);
    }
}

#[tokio::test]
async fn change_that_reached_only_the_lead_is_finished_without_anybody_opening_it() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1]).await;
    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;

    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![0], vec![2], vec![2]);
    amendment.prices = stored.shares(stored.next());
    let lead = booking_of_token(&token).unwrap();
    server.app.inventory.amend_season_hold(lead, amendment, CLUSTER, request_key()).await.unwrap();

    operations::round(&server.app, Duration::ZERO).await;
    assert_eq!(season.states().await, ["BARAA"; 3]);
}

#[tokio::test]
async fn price_that_reached_only_the_season_is_given_to_its_renewals() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;

    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;
    let patch = Patch::default().set(PRICES, vec![9_000; stored.prices.len()]);
    let record = SeasonRecord::of(&season.id);
    server.app.set_attributes(record, patch, CLUSTER, request_key()).await.unwrap();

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
