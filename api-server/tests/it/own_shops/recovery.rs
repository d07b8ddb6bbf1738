//! Recovery asks each shard for its events with unfinished money, and reads no others.

use std::time::Duration;

use api_app::money::payment::reconcile::reconcile_all;
use rowlock_client::engine::{Engine, Recovered};
use rowlock_client::key::request_key;
use rowlock_client::money::UnfinishedMoney;
use rowlock_client::types::{EventId, OrganisationId, ShardId};
use rowlock_client::{CLUSTER, Client};
use rowlock_core::ARCHIVE_AFTER_MS;
use serde_json::json;

use super::rights::Namesake;
use super::{HOUR_MS, open};
use crate::cluster::Cluster;
use crate::harness::{Server, until};
use crate::support::own_shop::OwnShop;

const OPEN: &str = "/organisations/me/attempts?open=true";
const OWED: &str = "/organisations/me/owed-refunds";

/// Publishes copies of the shop's event, with these numbers as their ids.
async fn add_events(server: &Server, shop: &OwnShop, numbers: std::ops::Range<u128>) {
    let spec = server.cluster.event(shop.event.parse().unwrap()).await.unwrap().value.spec;
    for id in numbers.map(EventId) {
        server.cluster.create_event(id, spec.clone(), CLUSTER, request_key()).await.unwrap();
        server.cluster.publish_event(id, CLUSTER, request_key()).await.unwrap();
    }
}

/// Returns the calls of each kind of recovery: a shop's over HTTP, a Rust program's, and the reconciler's.
async fn calls_of_recovery(server: &Server) -> [Vec<String>; 3] {
    let faults = &server.cluster.faults;
    let engine = Engine::from(server.cluster.server_client());

    faults.record_calls();
    http!(server, "shop" GET OPEN => .attempts len 0, json omits "nextCursor");
    http!(server, "shop" GET OWED => .refunds len 0, json omits "nextCursor");
    let over_http = faults.recorded_calls();

    faults.record_calls();
    assert_eq!(Box::pin(engine.recover(&Namesake)).await.unwrap(), Recovered::default());
    let in_rust = faults.recorded_calls();

    faults.record_calls();
    reconcile_all(&server.app, Duration::ZERO).await;
    [over_http, in_rust, faults.recorded_calls()]
}

/// The caches of keys and attributes expire by the clock, so it is paused.
#[tokio::test(start_paused = true)]
async fn recovery_with_nothing_open_takes_as_many_queries_for_5000_events_as_for_50() {
    let (server, shop, _) = open().await;
    server.stop_indexer();
    // Neither a hold nor a finished sale is unfinished money.
    shop.hold(&server, 1).await;
    shop.sell(&server, 2).await;

    // The first recovery fills the caches.
    add_events(&server, &shop, 1..50).await;
    calls_of_recovery(&server).await;
    let with_few = calls_of_recovery(&server).await;

    add_events(&server, &shop, 50..5_000).await;
    let with_many = calls_of_recovery(&server).await;

    assert_eq!(with_many, with_few);
    let lists = with_many.map(|calls| calls.iter().filter(|call| *call == "ListEvents").count());
    assert_eq!(lists, [2, 1, 1]);
}

async fn listed(
    client: &Client,
    money: UnfinishedMoney,
    organisation: Option<OrganisationId>,
) -> Vec<String> {
    let page = client.events_with_unfinished_money(ShardId(0), money, organisation, None).await;
    page.unwrap().value.items.iter().map(|event| event.id.to_string()).collect()
}

/// Returns the number of events with open attempts, and of those with owed refunds.
async fn counts(cluster: &Cluster) -> [usize; 2] {
    let with_attempts = listed(cluster, UnfinishedMoney::OpenAttempts, None).await;
    [with_attempts.len(), listed(cluster, UnfinishedMoney::OwedRefunds, None).await.len()]
}

#[tokio::test]
async fn event_is_listed_exactly_while_its_money_is_unfinished_also_after_a_restore() {
    let (server, shop, _) = open().await;
    let check = async |expected: [usize; 2]| {
        assert_eq!(counts(&server.cluster).await, expected);
        assert_eq!(counts(&server.cluster.restored().await).await, expected, "after a restore");
    };

    let (first, second) = (shop.charging(&server, 1).await, shop.charging(&server, 2).await);
    check([1, 0]).await;
    http!(server, "shop" POST "/bookings/{first}/attempts/1/confirm" => 200);
    check([1, 0]).await;
    http!(server, "sue" POST "/bookings/{first}/refund" {"reason": "rain"} => 200);
    check([1, 1]).await;

    let (own, other) = (shop.organisation.parse().ok(), Some(OrganisationId(1)));
    assert_eq!(listed(&server.cluster, UnfinishedMoney::Any, own).await, [shop.event.as_str()]);
    assert_eq!(listed(&server.cluster, UnfinishedMoney::Any, other).await, [""; 0]);

    http!(server, "shop" POST "/bookings/{second}/attempts/1/fail" with json!({}) => 200);
    check([0, 1]).await;
    http!(server, "shop" POST "/bookings/{first}/refunds/0/settle" {"reference": "re-1"} => 200);
    check([0, 0]).await;
}

#[tokio::test]
async fn refund_of_an_archived_event_is_found() {
    let server = Server::new();
    let soon = api_base::time::rfc3339(server.cluster.clock_ms() + HOUR_MS);
    let shop = OwnShop::open(&server, json!({"date": soon})).await;
    let sold = shop.sell(&server, 1).await;

    server.cluster.advance(ARCHIVE_AFTER_MS + 48 * HOUR_MS);
    let event: EventId = shop.event.parse().unwrap();
    let is_archived =
        async || server.cluster.event(event).await.unwrap().value.life.archived_ms > 0;
    until("the event is archived", is_archived).await;

    http!(server, "sue" POST "/bookings/{sold}/refund" {"reason": "goodwill"} => 200);
    http!(server, "shop" GET OWED => .refunds[*].amountMinor == [8000]);
    assert_eq!(counts(&server.cluster.restored().await).await, [0, 1]);
}
