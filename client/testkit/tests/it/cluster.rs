//! The clock, the faults, and the runtimes that the kit works on.

use std::time::{Duration, Instant};

use rowlock_client::engine::{self, Customer, Event, Key, NewEvent, NewVenue};
use rowlock_client::types::{BookingState, Cart};
use rowlock_client::{Error, key, subject};
use rowlock_testkit::TestCluster;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

const HOLD_TIME: Duration = Duration::from_mins(10);
const GRACE: Duration = Duration::from_millis(500);

async fn on_sale() -> (TestCluster, Event) {
    let cluster = TestCluster::start().await;
    let engine = cluster.engine();
    let hall = NewVenue::new("Hall", "Europe/Paris").row("Stalls", "A", 1..=20);
    let venue = engine.create_venue(Key::of("hall"), hall).await.unwrap();
    let new = NewEvent::new("Hamlet", cluster.now() + Duration::from_hours(240), "EUR");
    let event = engine.create_event(venue, Key::of("hamlet"), new.price("Stalls", 4500)).await;
    (cluster, event.unwrap())
}

fn ann() -> Customer {
    Customer::new("shop", "ann")
}

async fn held(cluster: &TestCluster, event: &Event) -> u32 {
    20 - cluster.client().event(event.id).await.unwrap().value.counts.available
}

async fn check_expiry(cluster: &TestCluster, event: &Event) {
    let order = event.hold(ann(), key::request_key().into()).best(2).await.unwrap();
    assert_eq!(order.expires_at, cluster.now() + HOLD_TIME);
    cluster.advance(HOLD_TIME + GRACE - Duration::from_millis(1)).await;
    assert_eq!(held(cluster, event).await, 2);
    cluster.advance(Duration::from_millis(1)).await;
    assert_eq!(held(cluster, event).await, 0);
    assert_eq!(cluster.engine().order(ann(), order.id).await.unwrap().state, BookingState::Expired);
}

#[tokio::test]
async fn start_takes_less_than_a_second() {
    let mut fastest = Duration::MAX;
    // The best of three, since the machine may be busy.
    for _ in 0..3 {
        let began = Instant::now();
        TestCluster::start().await;
        fastest = fastest.min(began.elapsed());
    }
    assert!(fastest < Duration::from_secs(1), "{fastest:?}");
}

#[tokio::test]
async fn advance_ends_a_hold_half_a_second_after_its_expiry() {
    let (cluster, event) = on_sale().await;
    check_expiry(&cluster, &event).await;
}

#[tokio::test(start_paused = true)]
async fn paused_runtime_that_skips_time_leaves_the_cluster_working() {
    let (cluster, event) = on_sale().await;
    tokio::time::advance(Duration::from_hours(1)).await;
    check_expiry(&cluster, &event).await;
    tokio::time::sleep(Duration::from_mins(1)).await;
    check_expiry(&cluster, &event).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn parallel_clusters_with_busy_readers_keep_their_own_time() {
    let mut tests = JoinSet::new();
    for _ in 0..16 {
        tests.spawn(async {
            let (cluster, event) = on_sale().await;
            let (client, mut reader) = (cluster.client(), JoinSet::new());
            reader.spawn(async move {
                while client.events().await.is_ok() {
                    tokio::task::yield_now().await;
                }
            });
            for _ in 0..3 {
                check_expiry(&cluster, &event).await;
            }
        });
    }
    tests.join_all().await;
}

#[tokio::test]
async fn lost_answers_are_unknown_and_the_command_is_applied_once() {
    let (cluster, event) = on_sale().await;
    let (client, user, key) = (cluster.client(), subject::user_id("ann"), key::request_key());
    let hold = || client.hold_cart(event.id, Cart { seats: vec![3], ..Cart::default() }, user, key);
    cluster.lose_next_answer();
    cluster.lose_next_answer();
    for _ in 0..2 {
        assert!(matches!(hold().await, Err(Error::Unknown)));
        assert_eq!(held(&cluster, &event).await, 1);
    }
    assert_eq!(hold().await.unwrap().value.seats, [3]);
}

#[tokio::test(start_paused = true)]
async fn outage_applies_nothing() {
    let (cluster, event) = on_sale().await;
    cluster.set_reachable(false);
    let failed = event.hold(ann(), Key::of("order")).best(1).await;
    assert!(matches!(failed, Err(engine::Error::NotDone(_))), "{failed:?}");
    cluster.set_reachable(true);
    assert_eq!(held(&cluster, &event).await, 0);
}

#[tokio::test(start_paused = true)]
async fn outage_after_a_lost_answer_leaves_the_engine_in_doubt() {
    let (cluster, event) = on_sale().await;
    cluster.lose_next_answer();
    cluster.set_reachable(false);
    let failed = event.hold(ann(), Key::of("order")).best(1).await;
    assert!(matches!(failed, Err(engine::Error::InDoubt(_))), "{failed:?}");
    cluster.set_reachable(true);
    assert_eq!(held(&cluster, &event).await, 1);
}

#[tokio::test(start_paused = true)]
async fn dropped_cluster_ends_its_tasks() {
    drop(on_sale().await);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(Handle::current().metrics().num_alive_tasks(), 0);
}

#[tokio::test]
#[should_panic = "past the year 9999"]
async fn advance_beyond_all_dates_panics() {
    TestCluster::start().await.advance(Duration::MAX).await;
}
