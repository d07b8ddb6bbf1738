//! Restores of shards that end at different times.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use reqwest::Method;
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::key::{self, request_key};
use rowlock_client::moves::MovePlan;
use rowlock_client::types::{
    BookingId, Buyer, Cart, DirectSale, EventId, EventPatch, EventSpec, OrganisationId, ShardId,
    Slot, Tender, User, UserId, VenueId,
};
use rowlock_client::{CLUSTER, Client, Principal};
use rowlock_testing::eventually;
use serde_json::{Value, json};

use crate::backups::backup::sum;
use crate::backups::lost_majority::files;
use crate::support::playground::{Playground, connect, free_ports};
use crate::support::sale::{make_events, stored_bookings};
use crate::support::shop::{Shop, text};
use crate::support::{Rowctl, http_client, rowctl};

const CLERK: UserId = UserId(7);

/// Makes things in the shards that a test chooses.
struct Seller {
    client: Client,
    spec: EventSpec,
    map: Vec<u8>,
}

impl Seller {
    async fn new(client: Client) -> Self {
        let event = make_events(&client, 1, 500).await[0];
        let spec = client.event(event).await.unwrap().value.spec;
        let map = client.seat_map(event.slot(), spec.map).await.unwrap();
        Self { client, spec, map }
    }

    fn id_in<T: Clone>(&self, shard: u32, draw: fn() -> T, slot: fn(T) -> Slot) -> T {
        let is_there = |id: &T| self.client.shard_of(slot(id.clone())).0 == shard;
        std::iter::repeat_with(draw).take(1_000).find(is_there).unwrap()
    }

    async fn event(&self, shard: u32, spec: &EventSpec) -> EventId {
        let id = self.id_in(shard, key::event_id, EventId::slot);
        self.client.put_seat_map(id.slot(), &self.map, CLUSTER).await.unwrap();
        self.client.create_event(id, spec.clone(), CLUSTER, request_key()).await.unwrap();
        self.client.publish_event(id, CLUSTER, request_key()).await.unwrap();
        id
    }

    async fn user(&self, shard: u32) -> UserId {
        let email = self.id_in(shard, || name() + "@example.com", |it| key::email_slot(&it));
        let id = key::user_id_for_email(&email);
        self.client.register_user(id, User::named(&email), id, request_key()).await.unwrap();
        id
    }

    async fn organisation(&self, shard: u32, owner: UserId) -> OrganisationId {
        let id = self.id_in(shard, key::organisation_id, OrganisationId::slot);
        self.client.create_organisation(id, "Quay", owner, CLUSTER, request_key()).await.unwrap();
        id
    }

    async fn sell(&self, event: EventId, seat: u32, user: UserId) -> BookingId {
        let client = &self.client;
        let hold = client.hold(event, &[seat], user, request_key()).await.unwrap().value;
        client.begin_payment(hold.id, hold.total, user, request_key()).await.unwrap();
        client.attach_intent(hold.id, 1, "ext:1", user, request_key()).await.unwrap();
        client.confirm_payment(hold.id, 1, "ext:1", user, request_key()).await.unwrap();
        hold.id
    }

    async fn hold_at_desk(&self, event: EventId, seat: u32) -> BookingId {
        let cart = Cart { seats: vec![seat], ..Cart::default() };
        self.client.hold_at_desk(event, cart, "", CLERK, request_key()).await.unwrap().value.id
    }

    async fn sell_for_cash(&self, event: EventId, seat: u32) -> BookingId {
        let id = self.hold_at_desk(event, seat).await;
        let (amount, reference, reason) = (self.spec.prices[0], "Till".to_owned(), String::new());
        let sale = DirectSale { tender: Tender::Cash, amount, reference, reason };
        let clerk = Principal::seller(CLERK);
        self.client.confirm_direct(id, sale, clerk, request_key()).await.unwrap();
        id
    }

    async fn move_order(&self, old: BookingId, event: EventId, seat: u32) -> BookingId {
        let new = self.hold_at_desk(event, seat).await;
        let mut plan = MovePlan::new(old, new, 1, CLERK);
        (plan.value, plan.carried) = (self.spec.prices[0], self.spec.prices[0]);
        let begun = self.client.begin_move(new, plan, Principal::seller(CLERK), request_key());
        assert_eq!(self.client.finish_move(&begun.await.unwrap().value).await.unwrap(), None);
        new
    }

    async fn set(&self, holder: impl Into<Holder>, key: &str, value: impl ToString) {
        let patch = AttributePatch::default().set(key, value);
        self.client.set_attributes(holder.into(), patch, CLUSTER, request_key()).await.unwrap();
    }
}

fn name() -> String {
    format!("n{:x}", rand::random::<u64>())
}

/// Returns the last archived index of a shard.
fn archived(archive: &Path, shard: u32) -> u64 {
    let names = fs::read_dir(archive.join(format!("{shard:04}"))).into_iter().flatten();
    let names = names.map(|it| it.unwrap().file_name().into_string().unwrap());
    let segments = names.filter(|name| name.ends_with(".log"));
    segments.map(|name| name.split('-').nth(1).unwrap().parse().unwrap()).max().unwrap_or(0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_shard_costs_no_archived_booking_on_either_way_back() {
    let old = Playground::start("--nodes 4 --shards 4 --apis 0");
    let status = old.json("status");
    let nodes_of = |shard: u32| -> Vec<u64> {
        let replicas = status["shards"][shard as usize]["replicas"].as_array().unwrap();
        replicas.iter().map(|it| it["node"].as_u64().unwrap()).collect()
    };
    let [lagging, lost @ ..]: [u64; 3] = nodes_of(0).try_into().unwrap();
    let healthy = (1..4).find(|&it| !lost.iter().all(|node| nodes_of(it).contains(node))).unwrap();
    let spared = (1..=4).find(|node| !nodes_of(0).contains(node)).unwrap();
    let seller = Seller::new(connect(old.addr(spared), Some(old.tls())).await).await;
    let events = [seller.event(0, &seller.spec).await, seller.event(healthy, &seller.spec).await];
    let created = old.json("backup create kept --add");
    let archive = old.dir.join("kept/log-archive").join(text(&created, "/cluster"));
    let archiver = old.spawn("backup archive kept");
    let hold =
        async |event, seat| seller.client.hold(event, &[seat], CLERK, request_key()).await.unwrap();
    let hold_and_archive = async |event, seat| {
        let held = hold(event, seat).await;
        eventually(|| archived(&archive, held.at.shard), |&last| last >= held.at.index);
        held.value.id
    };

    old.kill(lagging);
    let only_archived = hold_and_archive(events[0], 0).await;
    lost.into_iter().for_each(|node| old.kill(node));
    old.json(&format!("playground restart-node --node {lagging}"));
    let after_the_stop = hold_and_archive(events[1], 0).await;
    drop(archiver);
    let only_on_survivors = hold(events[1], 1).await.value.id;

    let restored = async |location: &str| {
        let new = old.sibling(&format!("from-{location}"));
        new.up(&format!("--nodes 1 --apis 0 --restore {location}")).exits(0);
        stored_bookings(&new.client().await, &events).await
    };
    old.json("backup create rest --from-survivor --lost-shards-from kept");
    let expected = [
        BTreeSet::from([only_archived, after_the_stop]),
        BTreeSet::from([only_archived, after_the_stop, only_on_survivors]),
    ];
    assert_eq!([restored("kept").await, restored("rest").await], expected);

    // A survivor's backup that knew nothing of the archive is combined with it later.
    old.json("backup create kept --from-survivor");
    old.stop();
    let before = files(&old.dir.join("kept"));
    assert_eq!(sum(&old.json("backup verify kept"), "bookings"), 3);
    let kept = old.dir.join("kept").display().to_string();
    let dry_run = |more: &[&str]| {
        let args = [&["backup", "restore", "--dry-run", "--output=json"], more].concat();
        rowctl(&args).exits(0).json()["ends"].take()
    };
    let (ends, listed) = (dry_run(&[&kept]), old.json("backup list kept"));
    assert_eq!(ends, listed["ends"]);
    assert_eq!([&ends[0]["source"], &ends[healthy as usize]["source"]], ["archive", "survivor"]);
    assert_eq!(ends[0]["left_behind"], 0);
    let first = format!("{kept}/{}", text(&listed, "/backups/0/name"));
    for ends in
        [dry_run(&[&first]), dry_run(&[&kept, "--allow-partial", "--at", text(&ends, "/0/until")])]
    {
        assert!(ends[healthy as usize]["left_behind"].as_u64().unwrap() >= 2, "{ends}");
    }
    assert!(before == files(&old.dir.join("kept")), "the location was changed");
}

/// Archives the cluster, and ends it. The location then has shard 0 as of the backup, and shard 1 as of now.
fn lose_the_log_of_shard_0(old: &Playground, created: &Value) {
    old.json("backup archive kept --once");
    old.stop();
    let archive = old.dir.join("kept/log-archive").join(text(created, "/cluster"));
    fs::remove_dir_all(archive.join("0000")).unwrap();
    fs::remove_file(archive.join("covered")).unwrap();
}

#[tokio::test]
async fn references_to_a_shard_that_ends_earlier_are_repaired_or_reported() {
    let old = Playground::start("--nodes 1 --shards 2");
    let seller = Seller::new(old.client().await).await;
    let (client, admin) = (&seller.client, old.token("admin", "root"));
    let (anna, leaver) = (seller.user(1).await, seller.user(1).await);
    let (kept, left) = (seller.organisation(1, anna).await, seller.organisation(0, leaver).await);
    let spec = EventSpec { organisation: Some(kept), ..seller.spec.clone() };
    let early = seller.event(0, &spec).await;
    seller.set(early, "run", early).await;
    let erased = seller.sell(early, 0, leaver).await;
    let buyer = Buyer { name: "Lea Ver".to_owned(), ..Buyer::default() };
    client.set_buyer(erased, Some(buyer), leaver).await.unwrap();
    let moved = seller.sell_for_cash(early, 1).await;
    seller.set(left, "brand.host", "quay.example").await;
    seller.set(Holder::name("host", "quay.example"), "claim", format!("{left} 0")).await;
    seller.set(Holder::name("shop-reference", &format!("{kept}/twice")), "booking", erased).await;
    let created = old.json("backup create kept --add");

    // From here on, shard 0 loses everything.
    client.delete_user(leaver).await.unwrap();
    let later = EventPatch { date_ms: Some(spec.date_ms + 60_000), ..EventPatch::default() };
    seller.set(early, "run.claimed-time", spec.date_ms + 60_000).await;
    client.update_event(early, later, CLUSTER, request_key()).await.unwrap();
    let late = seller.event(1, &spec).await;
    seller.set(late, "run", early).await;
    let venue = seller.id_in(0, key::venue_id, VenueId::slot);
    let (lost_user, lost_seller) = (seller.user(0).await, seller.organisation(0, anna).await);
    seller.event(1, &EventSpec { venue, organisation: Some(lost_seller), ..spec.clone() }).await;
    let ownerless = seller.organisation(1, lost_user).await;
    let slug = seller.id_in(0, name, |it| Holder::name("slug", &it).slot());
    let (shop, brand) = (Shop::at([old.http; 2]), format!("/organisations/{kept}/brand"));
    assert_eq!(shop.call(Method::PATCH, &brand, &admin, json!({"slug": slug})).await.0, 200);
    let lost_sale = seller.sell(early, 2, anna).await;
    client.list_again(lost_sale).await.unwrap();
    let orphan = seller.sell(late, 0, lost_user).await;
    let sent = seller.sell(late, 1, anna).await;
    client.transfer_ticket(sent, 0, 0, lost_user, anna, request_key()).await.unwrap();
    seller.set(kept, "brand.host", "quay.example").await;
    seller.set(sent, "shop.reference", "twice").await;
    let key = json!({"name": "Shop", "role": "seller", "scopes": ["customers:act"]});
    let key = shop.post(&format!("/organisations/{kept}/api-keys"), &admin, key, 201).await;
    let claim = |it: &String| Holder::name("shop-reference", &format!("{kept}/{it}"));
    let mut names = std::iter::repeat_with(name).take(1_000);
    let reference = names.find(|it| client.shard_of(claim(it).slot()).0 == 0).unwrap();
    let seat = &shop.seats(&late.to_string()).await[9];
    let hold = json!({"customer": "c1", "reference": reference, "seatIds": [seat]});
    let hold = shop.post(&format!("/events/{late}/holds"), text(&key, "/key"), hold, 201).await;
    let open_shift = async || {
        client.open_shift(kept, CLERK, "USD", 0, request_key()).await.unwrap();
        client.shifts(kept, None, 0..u64::MAX).await.unwrap().value.remove(0)
    };
    let first_shift = open_shift().await;
    let lost_at_desk = seller.sell_for_cash(early, 3).await;
    client.close_shift(kept, &first_shift, 0, request_key()).await.unwrap();
    let shift = open_shift().await;
    let half_moved = seller.move_order(moved, late, 2).await;
    let unpaid = seller.move_order(lost_at_desk, late, 3).await;
    lose_the_log_of_shard_0(&old, &created);

    let new = old.sibling("new");
    let said = new.up("--nodes 1 --restore kept").exits(0).stderr;
    let expected = BTreeMap::from([
        ("venue-lost", venue.to_string()),
        ("organisation-lost", lost_seller.to_string()),
        ("owner-lost", ownerless.to_string()),
        ("member-deleted", left.to_string()),
        ("name-unclaimed", kept.to_string()),
        ("name-taken", kept.to_string()),
        ("reference-taken", sent.to_string()),
        ("shift-incomplete", kept.to_string()),
        ("dates-collide", early.max(late).to_string()),
        ("buyer-deleted", erased.to_string()),
        ("account-lost", orphan.to_string()),
        ("ticket-holder-lost", sent.to_string()),
        ("reference-unclaimed", text(&hold, "/bookingId").to_owned()),
        ("move-divided", half_moved.to_string()),
        ("move-origin-lost", unpaid.to_string()),
    ]);
    for (kind, id) in expected {
        assert!(said.lines().any(|it| it.contains(kind) && it.contains(&id)), "{kind}: {said}");
    }
    let (client, shop) = (new.client().await, Shop::at([new.http; 2]));
    assert_eq!(shop.get(&format!("/venues/{venue}"), "").await["name"], spec.venue_name);
    let owner = json!({"email": "anna@example.com", "role": "owner"});
    shop.post(&format!("/organisations/{lost_seller}/invitations"), &admin, owner, 201).await;
    assert!(client.organisation(left).await.unwrap().value.members.is_empty());
    assert_eq!(client.booking(erased).await.unwrap().value.extras.buyer, None);
    let page = http_client().get(format!("http://127.0.0.1:{}/o/{slug}", new.http));
    assert_eq!(page.send().await.unwrap().status(), 200);
    shop.get(&format!("/organisations/me/orders/{reference}"), text(&key, "/key")).await;
    client.close_shift(kept, &shift, 0, request_key()).await.unwrap();
    let seller = Seller { client, ..seller };
    seller.sell_for_cash(early, 4).await;
    assert_eq!(seller.client.tills(kept).await.unwrap()[&(CLERK, spec.currency)].sales, 1);
    // The old API server's lease would last for some seconds more.
    let mut lists = rowlock_client::user_lists::UserLists::new(seller.client.clone());
    rowlock_client::consume::Handle::read_anew(&mut lists, ShardId(0), None).await.unwrap();
    let listed = seller.client.user_list(anna, None, 0, 0).await.unwrap().value.items;
    assert_eq!(Vec::from_iter(listed.iter().map(|it| it.booking)), [sent]);
}

#[test]
fn shard_that_ends_before_an_upgrade_gets_the_version_of_the_others() {
    let old = Playground::start("--nodes 1 --shards 2 --apis 0 --initial-cluster-version 4");
    let created = old.json("backup create kept --add");
    old.json("upgrade finalize --yes");
    lose_the_log_of_shard_0(&old, &created);
    let port = free_ports();
    let _nodes = crate::backups::restore::start(&old.dir, port);
    let new = Rowctl::at(&old.dir, &format!("127.0.0.1:{port}"));
    assert_eq!(new.json("backup restore kept --dry-run")["problems"], json!([]));
    let restored = new.json("backup restore kept");
    let found = &restored["reconciled"][0];
    assert_eq!((&found["kind"], &found["repaired"]), (&json!("version-behind"), &json!(true)));
    assert_eq!(new.json("upgrade status")["stage"], "finalized");
    new.run("backup restore kept").exits(1).notes("has this backup already");
    new.run("backup restore kept --dry-run").exits(1).says("already initialised");
}
