//! A deletion either ends a season, or leaves all its renewals.

use std::collections::BTreeSet;
use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::operations;
use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderShare;
use rowlock_client::key::request_key;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::seasons::interruptions::copy_of;
use crate::seasons::renewal_changes::offer_to_ann;
use crate::seasons::renewals::pay;
use crate::support::seasons::{Season, in_days, renewal_tokens, subscriber};

/// The payment calls the cluster, as one does that has passed its server's checks a moment earlier.
#[tokio::test]
async fn payment_at_any_moment_of_a_deletion_is_refused_or_keeps_all_renewals() {
    let first = &Server::new();
    let season = Season::of_dates(first, 2).await;
    check!(season.offer(&json!([subscriber("bo", &[2])])).await => .kept == 1);
    let other_token = renewal_tokens(first, "bo").await.remove(0);
    let (token, path) = offer_to_ann(&season, &[1]).await;

    let mut shares = Vec::new();
    for id in http!(first, "organiser" GET "{path}/season").texts("/dates/*/bookingId") {
        let order = first.app.inventory.order(id.parse().unwrap()).await.unwrap().value;
        shares.push(OrderShare::new(order.id, order.total));
    }

    let mut outcomes = BTreeSet::new();
    for commands in 1.. {
        let server = &copy_of(first);
        server.stop_after(commands);
        http!(server, "organiser" DELETE ("/seasons/{}", season.id));
        let was_interrupted = server.was_interrupted();

        let other = &server.sibling();
        let lead = booking_of_token(&token).unwrap();
        let payment = other.app.inventory.begin_order(lead, &shares, CLUSTER, request_key()).await;
        outcomes.insert(payment.is_ok());
        Box::pin(operations::round(&other.app, Duration::from_secs(3_600))).await;

        let season = season.on(other);
        if payment.is_ok() {
            assert_eq!(season.states().await, ["RRAAA"; 2], "after {commands} commands");
            check!(pay(other, &other_token, 100.0).await => 200);
        } else {
            assert_eq!(season.states().await, ["AAAAA"; 2], "after {commands} commands");
            http!(other, "organiser" GET ("/seasons/{}", season.id) => 404);
        }

        if !was_interrupted {
            break;
        }
    }
    assert_eq!(outcomes.len(), 2, "the payment must both win and lose");
}

#[tokio::test]
async fn season_from_before_finalising_stays_deleted_and_can_be_created_again() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::kept(server).await;
    http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 409 "upgrade-not-finalized");

    server.cluster.finalize().await;
    http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 204);
    Box::pin(operations::round(&server.app, Duration::ZERO)).await;
    http!(server, "organiser" GET ("/seasons/{}", season.id) => 404);
    assert_eq!(season.states().await, ["AAAAA"; 3]);

    let kept = json!({"keepUntil": in_days(server, 20)});
    let again = Season::of(server, season.events.clone(), kept).await;
    assert_eq!(again.states().await, ["BBBBB"; 3]);
}
