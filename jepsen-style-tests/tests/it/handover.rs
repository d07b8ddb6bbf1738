//! Simulated leaders with a slow, hung or full disk, a starved or killed process, a broken link, many scans, or no majority.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use rowlock_client::{Client, Error};
use rowlock_jepsen_sim::world::{SYNC_US_MAX, World};
use rowlock_jepsen_sim::{calm, in_virtual_time, lasting};
use rowlock_jepsen_workload::stage::{Bounds, make};
use rowlock_node::simulated::{Node, Reply, Request};
use rowlock_proto::{BookingId, EventId, NodeId, RequestKey, ShardId, UserId, v1};
use rowlock_raft_store::engine::memory::Surviving;
use rowlock_raft_store::reserve::Level;
use tokio::time::{Instant, sleep};

const USER: UserId = UserId(7);
const SECOND: Duration = Duration::from_secs(1);
const VOTERS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Three nodes with one shard, and one event.
struct Scene {
    world: Arc<World>,
    client: Client,
    event: EventId,
    keys: AtomicU64,
}

/// Returns the trace of the run.
fn play(act: impl AsyncFnOnce(&Scene)) -> String {
    let ((trace, findings), panics) = in_virtual_time(1, async {
        let (world, client) = calm(1).await.unwrap();
        let event = make(&client, Bounds::default(), 9).await.unwrap().event;
        let scene = Scene { world, client, event, keys: AtomicU64::new(100) };
        scene.sell(2 * SECOND).await;
        // The simulation collects panics instead of printing them.
        AssertUnwindSafe(act(&scene)).catch_unwind().await.ok();
        (scene.world.trace_hash(), scene.world.findings())
    });
    assert_eq!((panics, findings), (vec![], vec![]));
    trace
}

impl Scene {
    fn key(&self) -> RequestKey {
        RequestKey(self.keys.fetch_add(1, Ordering::Relaxed).into())
    }

    async fn hold(&self, seat: u32, key: RequestKey) -> Result<BookingId, Error> {
        Ok(self.client.hold(self.event, &[seat], USER, key).await?.value.id)
    }

    async fn release(&self, booking: BookingId) -> Result<(), Error> {
        self.client.release(booking, USER, self.key()).await.map(drop)
    }

    /// Holds and releases a seat, again and again. Every call must succeed.
    async fn sell(&self, lasts: Duration) {
        let until = Instant::now() + lasts;
        while Instant::now() < until {
            self.release(self.hold(0, self.key()).await.unwrap()).await.unwrap();
            sleep(SECOND / 10).await;
        }
    }

    fn node(&self, id: NodeId) -> Arc<Node> {
        self.world.running(id).unwrap().1
    }

    fn alarms(&self, id: NodeId) -> Vec<String> {
        self.node(id).alarms().into_iter().map(|alarm| alarm.kind).collect()
    }

    /// Returns the newest term, and its leader.
    fn leader(&self) -> (u64, NodeId) {
        let leaders = self.world.members(ShardId(0)).1.into_iter().filter(|(_, it)| it.leads);
        leaders.map(|(id, status)| (status.term, id)).max().unwrap()
    }

    /// Checks that the node has the alarm, and that one election has moved the shard away from it.
    fn assert_handed_over(&self, (term, from): (u64, NodeId), alarm: &str) {
        assert_eq!(self.alarms(from), [alarm]);
        let (new_term, leader) = self.leader();
        assert_eq!((new_term, self.alarms(leader)), (term + 1, vec![]));
    }
}

async fn slow_disk(scene: &Scene) {
    let first = scene.leader();
    scene.world.set_sync_us_max(first.1, 200_000);
    scene.sell(6 * SECOND).await;
    scene.assert_handed_over(first, "disk-slow");
    // An idle node goes on measuring its disk.
    sleep(60 * SECOND).await;
    scene.assert_handed_over(first, "disk-slow");
    scene.world.set_sync_us_max(first.1, SYNC_US_MAX);
    sleep(20 * SECOND).await;
    assert_eq!(scene.alarms(first.1), Vec::<String>::new());
}

#[test]
fn leader_with_a_slow_disk_hands_over_once_and_the_same_way_in_each_run() {
    assert_eq!(play(slow_disk), play(slow_disk));
}

#[test]
fn leader_with_a_hung_disk_hands_over() {
    play(async |scene| {
        let first = scene.leader();
        scene.world.set_sync_us_max(first.1, 3_600_000_000);
        scene.sell(10 * SECOND).await;
        scene.assert_handed_over(first, "disk-slow");
    });
}

#[test]
fn leader_that_runs_a_quarter_of_the_time_hands_over() {
    play(async |scene| {
        let first = scene.leader();
        let machine = scene.world.running(first.1).unwrap().0;
        // Its pauses are too short for an election.
        let starve = async {
            for _ in 0..30 {
                machine.pause();
                sleep(Duration::from_millis(210)).await;
                machine.resume();
                sleep(Duration::from_millis(70)).await;
            }
        };
        tokio::join!(starve, scene.sell(8 * SECOND));
        scene.assert_handed_over(first, "starved");
    });
}

#[test]
fn equally_slow_nodes_keep_their_leader() {
    play(async |scene| {
        let first = scene.leader();
        VOTERS.into_iter().for_each(|id| scene.world.set_sync_us_max(id, 100_000));
        scene.sell(60 * SECOND).await;
        assert_eq!(scene.leader(), first);
        assert!(VOTERS.into_iter().all(|id| scene.alarms(id).is_empty()));
    });
}

#[test]
fn leader_without_space_hands_over_and_no_sale_is_refused() {
    play(async |scene| {
        let first = scene.leader();
        scene.node(first.1).set_disk_level(Level::Low);
        scene.sell(5 * SECOND).await;
        scene.assert_handed_over(first, "disk-low");
    });
}

#[test]
fn p4_hold_is_refused_while_a_majority_lacks_space_and_its_key_stays_unused() {
    for leader_too in [false, true] {
        play(async |scene| {
            let first = scene.leader();
            let held = scene.hold(1, scene.key()).await.unwrap();
            let low = VOTERS.into_iter().filter(|&id| leader_too || id != first.1);
            low.clone().for_each(|id| scene.node(id).set_disk_level(Level::Low));
            sleep(2 * SECOND).await;
            let key = scene.key();
            assert!(scene.hold(2, key).await.unwrap_err().is_disk_low());
            scene.release(held).await.unwrap();
            low.for_each(|id| scene.node(id).set_disk_level(Level::Normal));
            sleep(2 * SECOND).await;
            scene.hold(2, key).await.unwrap();
            assert_eq!(scene.leader(), first);
        });
    }
}

#[test]
fn follower_without_room_accepts_entries_that_it_has_and_no_new_ones() {
    play(async |scene| {
        let (term, leader) = scene.leader();
        let others: Vec<_> = VOTERS.into_iter().filter(|&id| id != leader).collect();
        let (full, next) = (others[0], others[1]);
        let last = |id| scene.node(id).replica_statuses()[0].last;
        scene.node(full).set_disk_level(Level::Exhausted);
        let before = last(full);
        // The new leader searches for the end of each log, with entries that are there already.
        assert!(scene.node(leader).transfer_leadership(ShardId(0), next).await);
        sleep(2 * SECOND).await;
        assert_eq!(scene.leader(), (term + 1, next));
        let found = last(full);
        assert!(found > before, "the new leader's blank entry has arrived");
        scene.sell(SECOND).await;
        assert_eq!(last(full), found);
        scene.node(full).set_disk_level(Level::Normal);
        sleep(2 * SECOND).await;
        assert_eq!(last(full), last(next));
    });
}

#[test]
fn cluster_without_any_reserve_still_answers_reads() {
    play(async |scene| {
        let held = scene.hold(1, scene.key()).await.unwrap();
        VOTERS.into_iter().for_each(|id| scene.node(id).set_disk_level(Level::Exhausted));
        assert!(scene.release(held).await.unwrap_err().is_disk_low());
        scene.client.booking(held).await.unwrap();
    });
}

#[test]
fn feed_at_a_replica_that_is_cut_off_continues_at_the_majority() {
    for victim in VOTERS {
        play(async |scene| {
            let mut feed = scene.client.watch(ShardId(0), 0);
            feed.next().await.unwrap();
            lasting::isolate(&scene.world, victim);
            sleep(3 * SECOND).await;
            let held = scene.client.hold(scene.event, &[1], USER, scene.key()).await.unwrap();
            let deadline = Instant::now() + 5 * SECOND;
            while feed.after() < held.at.revision {
                tokio::time::timeout_at(deadline, feed.next()).await.unwrap().unwrap();
            }
        });
    }
}

/// Returns the time from a fault of the leader to the next leader.
async fn time_to_next_leader(scene: &Scene, fault: impl FnOnce(NodeId)) -> Duration {
    let (leader, start) = (scene.leader().1, Instant::now());
    fault(leader);
    while !scene.world.members(ShardId(0)).1.iter().any(|(_, it)| it.leads) {
        sleep(SECOND / 100).await;
    }
    let taken = start.elapsed();
    scene.world.start(leader, Surviving::Everything).await;
    scene.sell(3 * SECOND).await;
    taken
}

#[test]
fn killed_leader_is_replaced_in_a_quarter_of_the_time_of_a_power_cut() {
    play(async |scene| {
        let by_timers = time_to_next_leader(scene, |leader| scene.world.cut_power(leader)).await;
        for _ in 0..5 {
            let taken = time_to_next_leader(scene, |leader| scene.world.kill(leader)).await;
            assert!(taken <= by_timers / 4, "{taken:?} against {by_timers:?}");
        }
    });
}

#[test]
fn links_that_reject_connections_one_after_the_other_depose_no_leader() {
    play(async |scene| {
        let first = scene.leader();
        let followers = VOTERS.into_iter().filter(|&id| id != first.1);
        for follower in followers.cycle().take(4) {
            // Nothing is sold meanwhile, so the follower's log is as long as any, and only leases can stop it.
            scene.world.network_faults().part(&[first.1], &[follower]);
            scene.world.set_port_closed(follower, first.1, true);
            sleep(3 * SECOND).await;
            scene.world.network_faults().cut.clear();
            scene.world.set_port_closed(follower, first.1, false);
            sleep(2 * SECOND).await;
            assert_eq!(scene.leader(), first, "after the link to node {follower} broke");
        }
    });
}

#[test]
fn scans_let_a_later_query_and_other_tasks_pass() {
    play(async |scene| {
        let leader = scene.node(scene.leader().1);
        let event = Bytes::copy_from_slice(&scene.event.to_bytes());
        let ask = async |number: u32| {
            let is_scan = number < 20;
            let (slot, event) = (scene.event.slot().number().into(), event.clone());
            let kind = if is_scan {
                // Equal scans would be answered together.
                v1::query::Kind::ListBookings(v1::ListBookings {
                    event,
                    after_seq: number,
                    limit: 10,
                    season_holds: None,
                })
            } else {
                v1::query::Kind::GetEvent(v1::GetEvent { event })
            };
            let query = v1::Query { stale: true, age_max_ms: None, kind: Some(kind) };
            let body = Some(v1::call::Body::Query(query));
            let call = v1::Call { slot, timeout_ms: 1_000, body, ..v1::Call::default() };
            let Some(Reply::Answer(answer)) = leader.serve(Request::Call(Box::new(call))).await
            else {
                panic!("no answer")
            };
            assert!(matches!(answer.body, Some(v1::answer::Body::Result(_))), "{answer:?}");
            is_scan
        };
        let mut asked: FuturesUnordered<_> = (0..=20).map(&ask).collect();
        assert_eq!(asked.next().await, Some(false), "the last query is answered first");
        assert_eq!(asked.next().await, Some(true));
        let ready = std::iter::from_fn(|| asked.next().now_or_never().flatten()).count();
        assert!(ready < 10, "this task ran only after {ready} more scans");
        assert_eq!(asked.count().await, 19 - ready);
    });
}
