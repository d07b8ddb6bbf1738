//! `rowctl lost-sale` in a cluster that was never restored.

use rowlock_client::restores::LostSale;
use rowlock_client::types::BookingId;

use crate::support::playground::Playground;

#[tokio::test]
async fn running_api_server_completes_a_search_and_doctor_reports_lost_sales() {
    let cluster = Playground::start("--nodes 1 --apis 1 --shards 2");
    cluster.run("lost-sale search --since 9000-01-01T00:00:00Z").exits(2).notes("future");
    cluster.run("lost-sale list").exits(0);

    assert_eq!(cluster.json("lost-sale search --since 2020-01-01T00:00:00Z")["complete"], false);
    cluster.retry("lost-sale list");

    let sale = LostSale::open("pi_1", BookingId(7), 500, "EUR", 0);
    assert!(cluster.client().await.put_lost_sale(None, &sale).await.unwrap());
    cluster.await_diagnosis(Some("lost-sales"));
}
