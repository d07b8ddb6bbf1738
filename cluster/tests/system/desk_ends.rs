//! The raise from cluster version 1 gives the desk each stored end of sale.

use futures_util::{StreamExt as _, stream};
use rowlock_client::key::request_key;
use rowlock_client::types::{EventId, EventSpec, VenueId};
use rowlock_client::{CLUSTER, Client};
use rowlock_cluster_admin::upgrade::desk_ends;
use rowlock_cluster_import::hall;
use rowlock_testing::{Process, until};
use serde_json::json;

use crate::support::playground::{Playground, connect, free_ports};
use crate::support::sale::make_events;
use crate::support::shop::{Shop, event};
use crate::support::{Rowctl, require_servers, rowctl, scrape, start_node};

const RAISE: &str = "upgrade finalize --minimum";

/// A time in 2096.
const END_MS: u64 = 4_000_000_000_000;

/// One node with two shards. A playground would raise it at once.
struct Site {
    client: Client,
    cluster: Rowctl,
    _node: Process,
    _dir: tempfile::TempDir,
}

impl Site {
    async fn start(version: u32) -> Self {
        require_servers();
        let (dir, grpc) = (tempfile::tempdir().unwrap(), format!("127.0.0.1:{}", free_ports()));
        let flags = format!(
            "--node 1 --cluster {:032} --listen {grpc} --peers 1={grpc} --shards 2 --replicas 1 --bootstrap \
             --initial-cluster-version {version}",
            1
        );

        let node = start_node(&flags, &dir.path().join("node"));
        let cluster = Rowctl::at(dir.path(), &grpc);
        Self { client: connect(grpc, None).await, cluster, _node: node, _dir: dir }
    }

    async fn event(&self, ends_ms: u64) -> EventId {
        let id = make_events(&self.client, 1, 10).await[0];
        self.set_end(id, ends_ms).await;
        id
    }

    async fn set_end(&self, id: EventId, ends_ms: u64) {
        self.client.set_sale_end(id, ends_ms, CLUSTER, request_key()).await.unwrap();
    }

    async fn set_desk_end(&self, id: EventId, ends_ms: u64) {
        self.client.set_desk_sale_end(id, ends_ms, CLUSTER, request_key()).await.unwrap();
    }

    async fn desk_end(&self, id: EventId) -> u64 {
        self.client.event(id).await.unwrap().value.desk_ends_ms
    }
}

#[tokio::test]
async fn raise_from_version_1_copies_the_end_of_each_open_event_once() {
    let site = Site::start(1).await;
    let (open, endless) = (site.event(END_MS).await, site.event(0).await);
    let (cancelled, ended) = (site.event(END_MS).await, site.event(END_MS).await);
    site.client.cancel_event(cancelled, CLUSTER, request_key()).await.unwrap();
    site.client.end_sales(ended, CLUSTER, request_key()).await.unwrap();

    site.cluster.json(RAISE);
    assert_eq!(site.desk_end(open).await, END_MS);
    for id in [endless, cancelled, ended] {
        assert_eq!(site.desk_end(id).await, 0);
    }

    site.set_desk_end(open, 0).await;
    site.cluster.json(RAISE);
    site.cluster.json("upgrade finalize --yes");
    assert_eq!(site.desk_end(open).await, 0);
}

#[tokio::test]
async fn raise_from_version_2_changes_no_end() {
    let site = Site::start(2).await;
    let id = site.event(END_MS).await;
    site.cluster.json(RAISE);
    assert_eq!(site.desk_end(id).await, 0);
}

#[tokio::test]
async fn raise_that_was_interrupted_is_completed_by_the_next() {
    // It was interrupted before the first shard was raised, or after the last.
    for version in [1, 4] {
        let site = Site::start(version).await;
        desk_ends::begin(&site.client).await.unwrap();
        let id = site.event(END_MS).await;
        site.cluster.run("upgrade status").says("rowctl upgrade finalize --minimum");

        site.cluster.json(RAISE);
        assert_eq!(site.desk_end(id).await, END_MS);
        let status = site.cluster.json("upgrade status");
        assert_eq!((&status["stage"], &status["desk_ends_due"]), (&json!("ready"), &json!(false)));
    }
}

#[tokio::test]
async fn playground_finishes_a_copy_at_its_start_so_that_an_end_in_the_past_closes_the_desk() {
    const FLAGS: &str = "--nodes 1 --shards 2 --initial-cluster-version 4";
    let cluster = Playground::start(FLAGS);
    let (client, organiser) = (cluster.client().await, cluster.token("organiser", "organiser"));
    let shop = Shop::at([cluster.http; 2]);
    let id = event(&shop, &organiser).await;
    let seat = json!({"seatIds": [shop.seats(&id).await[0]]});
    client.set_sale_end(id.parse().unwrap(), 1, CLUSTER, request_key()).await.unwrap();
    desk_ends::begin(&client).await.unwrap();

    cluster.json("playground stop");
    cluster.up(FLAGS).exits(0);
    let refused = shop.post(&format!("/events/{id}/bookings"), &organiser, seat, 409).await;
    assert_eq!(refused["code"], "sale-closed");
}

#[tokio::test]
async fn restore_of_version_1_copies_the_ends() {
    let site = Site::start(1).await;
    let id = site.event(END_MS).await;
    site.cluster.json("backup create old");

    let new = Playground::named("new");
    let backup = site.cluster.dir.join("old");
    new.up(&format!("--nodes 1 --apis 0 --restore {}", backup.display())).exits(0);
    assert_eq!(new.client().await.event(id).await.unwrap().value.desk_ends_ms, END_MS);
}

#[tokio::test]
async fn copy_follows_a_concurrent_change_and_keeps_an_own_desk_end() {
    let site = Site::start(4).await;
    for changed_ms in [END_MS + 1, 0] {
        let id = site.event(END_MS).await;
        let seen = site.client.event(id).await.unwrap().value;
        site.set_end(id, changed_ms).await;
        desk_ends::copy(&site.client, seen).await.unwrap();
        assert_eq!(site.desk_end(id).await, changed_ms);
    }
    let id = site.event(END_MS).await;
    site.set_desk_end(id, END_MS + 2).await;
    desk_ends::begin(&site.client).await.unwrap();
    site.cluster.json(RAISE);
    assert_eq!(site.desk_end(id).await, END_MS + 2);
}

#[tokio::test]
async fn finalize_reaches_drafts_that_are_evicted_or_beyond_the_first_page() {
    let dir = tempfile::tempdir().unwrap();
    let [grpc, metrics] = [(); 2].map(|()| format!("127.0.0.1:{}", free_ports()));
    let flags = format!(
        "--node 1 --cluster {:032} --listen {grpc} --metrics-listen {metrics} --peers 1={grpc} --shards 1 \
         --replicas 1 --bootstrap --initial-cluster-version 1 --event-cache-mib 1",
        1
    );
    let _node = start_node(&flags, &dir.path().join("node"));
    let client = connect(grpc.clone(), None).await;
    let map = hall::draw(40).unwrap();
    let spec = EventSpec {
        name: "Gala".to_owned(),
        description: String::new(),
        category: "opera".to_owned(),
        venue: VenueId(1),
        venue_name: "Town Hall".to_owned(),
        city: "New York".to_owned(),
        country: "US".to_owned(),
        date_ms: END_MS,
        sale_start_ms: 1,
        currency: "USD".to_owned(),
        prices: vec![80; map.categories.len()],
        image_url: String::new(),
        hold_ttl_ms: 600_000,
        max_seats_per_user: 0,
        map: client.put_seat_map(EventId(1).slot(), &map.encode().unwrap(), CLUSTER).await.unwrap(),
        position_e6: None,
        time_zone: "UTC".to_owned(),
        organisation: None,
    };
    let seats: Vec<u32> = (0..40).collect();
    let drafts = || stream::iter((1..=1_100).map(EventId));
    let create = async |id: EventId| {
        client.create_event(id, spec.clone(), CLUSTER, request_key()).await.unwrap();
        // Blocked seats fill the cache; an untouched event takes almost none of it.
        client.block_seats(id, &seats, "house", CLUSTER, request_key()).await.unwrap();
        client.set_sale_end(id, END_MS, CLUSTER, request_key()).await.unwrap();
    };
    drafts().for_each_concurrent(64, &create).await;
    let is_evicted = |line: &str| line.contains("cold_events") && !line.ends_with(" 0");
    until("an eviction", async || scrape(&metrics).await.lines().any(is_evicted)).await;
    rowctl(&["upgrade", "finalize", "--yes", "--endpoints", &grpc]).exits(0);
    let check = async |id: EventId| {
        assert_eq!(client.event(id).await.unwrap().value.desk_ends_ms, END_MS, "{id}");
    };
    drafts().for_each_concurrent(64, &check).await;
}
