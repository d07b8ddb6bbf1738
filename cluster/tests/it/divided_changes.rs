//! `rowctl verify` names the dates that a refund, a change of a run or a season's facts have missed.

use rowlock_client::CLUSTER;
use rowlock_client::key::{part_key, request_key};
use rowlock_client::refunds::BookingRefund;
use rowlock_client::seasons::SeasonChannel;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::keys::event::LAST_RUN_CHANGE;
use rowlock_facts::attributes::{self, Patch};
use serde_json::json;

use crate::booking_lifecycle::two_dates;
use crate::support::shop::{Shop, event, signed_in, text};

#[tokio::test]
async fn refund_that_an_earlier_release_left_interrupted_is_named_until_it_is_sent_again() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let anna = signed_in(&shop, "anna@example.org").await;

    // Staff have refunded one date of this purchase on purpose.
    let [single, _] = two_dates(&shop, &organiser, &anna).await;
    shop.post(&format!("/bookings/{single}/refund"), &organiser, json!({"reason": "ill"}), 200)
        .await;
    cluster.run("verify").exits(0);

    let [lead, part] = two_dates(&shop, &organiser, &anna).await;
    let mut refund = BookingRefund::default();
    refund.reason = "ill".to_owned();
    let key = part_key(request_key(), lead);
    cluster.client().await.refund_booking(lead, refund, CLUSTER, key).await.unwrap();

    let problem = format!("booking {part} seems to have missed a refund of the remaining dates");
    cluster.run("verify").exits(1).says(&problem).says("the remaining dates again");

    let again = json!({"dates": "remaining", "reason": "ill"});
    shop.post(&format!("/bookings/{part}/refund"), &organiser, again, 200).await;
    assert_eq!(cluster.run("verify --output json").exits(0).json()["divided_dates"], 0);
}

#[tokio::test]
async fn date_that_has_lost_a_change_of_its_run_is_named_until_it_is_applied_again() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let source = event(&shop, &organiser).await;
    let dates = json!({"dates": ["2100-01-01T19:00:00Z", "2100-01-02T19:00:00Z"]});
    let added = shop.post(&format!("/events/{source}/dates"), &organiser, dates, 200).await;

    // Each of the two servers finds the dates in its own index.
    let (path, deadline) =
        (format!("/events/{source}/dates/apply"), rowlock_testing::Deadline::default());
    let apply = async || {
        let body = json!({"parts": ["prices"]});
        while shop.post(&path, &organiser, body.clone(), 200).await["dates"][1].is_null() {
            deadline.pause("the dates are not found").await;
        }
    };
    apply().await;
    cluster.run("verify").exits(0);

    let behind: EventId = text(&added, "/dates/1/eventId").parse().unwrap();
    let lost = Patch::default().remove(LAST_RUN_CHANGE);
    attributes::write(&cluster.client().await, behind, lost, CLUSTER, request_key()).await.unwrap();
    let problem = format!("event {behind} has missed a change of its run");
    cluster.run("verify").exits(1).says(&problem).says("dates/apply");

    apply().await;
    assert_eq!(cluster.run("verify --output json").exits(0).json()["divided_runs"], 0);
}

#[tokio::test]
async fn date_whose_record_differs_from_its_season_is_named() {
    let (cluster, shop) = Shop::open();
    let organiser = cluster.token("organiser", "organiser");
    let first = event(&shop, &organiser).await;
    let dates = json!({"dates": ["2100-01-01T19:00:00Z"]});
    let added = shop.post(&format!("/events/{first}/dates"), &organiser, dates, 200).await;

    let prices = shop.get(&format!("/events/{first}"), &organiser).await["prices"].clone();
    let ids = [first.as_str(), text(&added, "/dates/0/eventId")];
    let season = json!({"name": "Sundays", "eventIds": ids, "prices": prices});
    shop.post("/seasons", &organiser, season, 201).await;
    cluster.run("verify").exits(0);

    let (client, date) = (cluster.client().await, first.parse().unwrap());
    let mut record = client.date_seasons(date).await.unwrap().value.remove(0);
    record.is_closed = true;
    let put =
        client.put_date_season(date, record, SeasonChannel::Unchanged, CLUSTER, request_key());
    put.await.unwrap();

    cluster.run("verify").exits(1).says(&format!("event {date} has other terms than season"));
    assert_eq!(cluster.run("verify --output json").exits(1).json()["divided_seasons"], 1);
}
