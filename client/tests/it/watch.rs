use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt as _;
use rowlock_client::transport::{Broken, Carried, Feed, Transport};
use rowlock_client::types::ShardId;
use rowlock_client::{Client, Config, Watch, WatchError};
use rowlock_proto::failure::FailureCode;
use rowlock_proto::v1;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

use crate::fake::{self, Do, Scripts};

fn batch(revisions: &[u64]) -> v1::WatchBatch {
    let change = |&revision| v1::Change { revision, ..v1::Change::default() };
    v1::WatchBatch { changes: revisions.iter().map(change).collect(), ..v1::WatchBatch::default() }
}

fn scripts(
    feed: impl FnMut(v1::WatchRequest) -> Result<Vec<v1::WatchBatch>, Status> + Send + 'static,
) -> Scripts {
    Scripts { feed: Box::new(feed), ..Scripts::calls(|_| Do::Drop) }
}

#[tokio::test]
async fn a_feed_goes_on_elsewhere_without_gap_or_repetition() {
    // Each stream ends after what it has; the second begins with changes seen before and has a hole.
    let mut streams =
        vec![vec![batch(&[1, 2])], vec![batch(&[2, 3]), batch(&[5])], vec![batch(&[4, 5])]];
    let client = fake::cluster(vec![scripts(move |_| Ok(streams.remove(0)))]).await;
    let mut watch = client.watch(ShardId(0), 0);
    let mut seen = Vec::new();
    while seen.len() < 5 {
        let batch = watch.next().await.unwrap();
        seen.extend(batch.changes.iter().map(|change| change.revision));
    }
    assert_eq!(seen, [1, 2, 3, 4, 5]);
    assert_eq!(watch.after(), 5);
}

#[tokio::test]
async fn feed_finds_a_shard_whose_known_nodes_are_all_gone() {
    let (client, _gone) = fake::moved_cluster(vec![scripts(|_| Ok(vec![batch(&[1])]))]).await;
    let mut watch = client.watch(ShardId(0), 0);
    let next = tokio::time::timeout(Duration::from_secs(10), watch.next()).await;
    assert_eq!(next.unwrap().unwrap().changes[0].revision, 1);
}

#[tokio::test]
async fn a_compacted_feed_says_from_where_it_can_be_had() {
    let client = fake::cluster(vec![scripts(|_| {
        let mut status =
            FailureCode::FeedCompacted.attach(Status::failed_precondition("compacted"));
        status.metadata_mut().insert("rowlock-oldest-revision", 77_u64.into());
        Err(status)
    })])
    .await;
    let next = client.watch(ShardId(0), 3).next().await;
    assert_eq!(next, Err(WatchError::Compacted { oldest: Some(77) }));
}

#[tokio::test]
async fn a_feed_is_not_compacted_while_a_replica_that_is_away_may_have_it() {
    let without = scripts(|_| {
        Err(FailureCode::FeedCompacted.attach(Status::failed_precondition("compacted")))
    });
    let mut away = 3;
    let with = scripts(move |_| {
        away -= 1;
        if away >= 0 { Err(Status::unavailable("starting")) } else { Ok(vec![batch(&[4])]) }
    });
    let client = fake::cluster(vec![without, with]).await;
    let next = client.watch(ShardId(0), 3).next().await.unwrap();
    assert_eq!(next.changes[0].revision, 4);
}

/// A cluster of two nodes.
fn two_nodes() -> v1::ClusterMap {
    let node = |node: u64| {
        let (addr, metrics_addr) = (node.to_string(), String::new());
        v1::NodeEntry { node, addr, metrics_addr }
    };
    let replicas = [1, 2].map(|node| v1::ReplicaEntry { replica: node, node }).into();
    v1::ClusterMap {
        cluster: vec![1; 16].into(),
        epoch: 1,
        nodes: [1, 2].map(node).into(),
        shards: vec![v1::ShardEntry { shard: 0, replicas, leader_node: 1 }],
        slots: vec![0; 2 * 4096].into(),
    }
}

async fn client_over(transport: Arc<dyn Transport>) -> Client {
    let config = Config { endpoints: vec!["1".to_owned()], ..Config::default() };
    // With this seed, the client prefers node 1.
    Client::over(transport, config, 0).await.unwrap()
}

/// A cluster of two nodes, the first of which never answers a request for a feed.
#[derive(Debug)]
struct HalfSilent;

impl Transport for HalfSilent {
    fn call(&self, _: &str, _: v1::Call, _: Instant) -> Carried<'_, Result<v1::Answer, Broken>> {
        Box::pin(std::future::pending())
    }
    fn map(&self, _: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Box::pin(async { Some(two_nodes()) })
    }
    fn watch(&self, addr: &str, _: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        if addr == "1" {
            return Box::pin(std::future::pending());
        }
        let batches = futures_util::stream::iter([Ok(batch(&[1]))]);
        Box::pin(async { Ok(Feed::new(batches)) })
    }
}

#[tokio::test(start_paused = true)]
async fn who_asks_in_short_steps_leaves_a_silent_replica_too() {
    let client = client_over(Arc::new(HalfSilent)).await;
    let mut watch = client.watch(ShardId(0), 0);
    for _ in 0..20 {
        if let Ok(next) = tokio::time::timeout(Duration::from_millis(600), watch.next()).await {
            return assert_eq!(next.unwrap().changes[0].revision, 1);
        }
    }
    panic!("it still waits for the first");
}

/// A cluster whose feeds send what the test says.
#[derive(Debug, Default)]
struct Told {
    /// Each feed, with the revision after which it was requested.
    feeds: Mutex<Vec<(u64, mpsc::UnboundedSender<v1::WatchBatch>)>>,
    opened: Notify,
}

impl Told {
    fn asked(&self) -> Vec<u64> {
        self.feeds.lock().unwrap().iter().map(|(after, _)| *after).collect()
    }

    fn say(&self, feed: usize, revisions: &[u64]) {
        self.feeds.lock().unwrap()[feed].1.send(batch(revisions)).unwrap();
    }
}

impl Transport for Told {
    fn call(&self, _: &str, _: v1::Call, _: Instant) -> Carried<'_, Result<v1::Answer, Broken>> {
        Box::pin(std::future::pending())
    }
    fn map(&self, _: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Box::pin(async { Some(two_nodes()) })
    }
    fn watch(&self, _: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        let (sender, batches) = mpsc::unbounded_channel();
        self.feeds.lock().unwrap().push((request.after, sender));
        self.opened.notify_one();
        let batches = UnboundedReceiverStream::new(batches).map(Ok);
        Box::pin(async { Ok(Feed::new(batches)) })
    }
}

async fn revisions(watch: &mut Watch) -> Vec<u64> {
    watch.next().await.unwrap().changes.iter().map(|change| change.revision).collect()
}

#[tokio::test(start_paused = true)]
async fn watchers_of_a_shard_share_one_feed() {
    let told = Arc::new(Told::default());
    let client = client_over(Arc::clone(&told) as Arc<dyn Transport>).await;
    let [mut first, mut second] = [client.watch(ShardId(0), 0), client.watch(ShardId(0), 0)];
    let say = async { told.say(0, &[1, 2]) };
    let (seen, also, ()) = tokio::join!(revisions(&mut first), revisions(&mut second), say);
    assert_eq!((seen, also), (vec![1, 2], vec![1, 2]));
    // The third watcher gets all kept changes, and the same feed from there on.
    let mut third = client.watch(ShardId(0), 1);
    assert_eq!(revisions(&mut third).await, [2]);
    told.say(0, &[3]);
    // Watchers read in any order, and at any pace.
    assert_eq!(revisions(&mut third).await, [3]);
    assert_eq!(revisions(&mut first).await, [3]);
    told.say(0, &[4]);
    assert_eq!(revisions(&mut first).await, [4]);
    assert_eq!(revisions(&mut second).await, [3]);
    assert_eq!(revisions(&mut second).await, [4]);
    assert_eq!(told.asked(), [0]);
}

#[tokio::test(start_paused = true)]
async fn a_watcher_that_is_behind_has_a_feed_of_its_own_until_it_meets_the_others() {
    let told = Arc::new(Told::default());
    let client = client_over(Arc::clone(&told) as Arc<dyn Transport>).await;
    let mut ahead = client.watch(ShardId(0), 7);
    let (seen, ()) = tokio::join!(revisions(&mut ahead), async { told.say(0, &[8]) });
    assert_eq!(seen, [8]);
    let mut behind = client.watch(ShardId(0), 6);
    let (seen, ()) = tokio::join!(revisions(&mut behind), async { told.say(1, &[7, 8]) });
    assert_eq!(seen, [7, 8]);
    // The watcher has joined the others: its own feed sends nothing more.
    told.say(0, &[9]);
    assert_eq!(revisions(&mut behind).await, [9]);
    assert_eq!(revisions(&mut ahead).await, [9]);
    assert_eq!(told.asked(), [7, 6]);
}

#[tokio::test(start_paused = true)]
async fn a_shared_feed_that_falls_silent_is_left_by_all() {
    let told = Arc::new(Told::default());
    let client = client_over(Arc::clone(&told) as Arc<dyn Transport>).await;
    let [mut first, mut second] = [client.watch(ShardId(0), 0), client.watch(ShardId(0), 0)];
    let say = async {
        told.opened.notified().await;
        told.opened.notified().await;
        told.say(1, &[1]);
    };
    let (seen, also, ()) = tokio::join!(revisions(&mut first), revisions(&mut second), say);
    assert_eq!((seen, also), (vec![1], vec![1]));
}

#[tokio::test(start_paused = true)]
async fn watchers_read_the_same_converted_changes() {
    let told = Arc::new(Told::default());
    let client = client_over(Arc::clone(&told) as Arc<dyn Transport>).await;
    let [mut first, mut second] = [client.watch(ShardId(0), 0), client.watch(ShardId(0), 0)];
    let say = async { told.say(0, &[1, 2]) };
    let (seen, also, ()) = tokio::join!(first.next_shared(), second.next_shared(), say);
    let (seen, also) = (seen.unwrap(), also.unwrap());
    assert_eq!(seen.changes().len(), 2);
    assert!(std::ptr::eq(seen.changes(), also.changes()));
    // The shared changes have no bytes, so a watcher that needs them has another feed.
    let mut archive = client.watch(ShardId(0), 0).with_encoded();
    let (kept, ()) = tokio::join!(archive.next(), async { told.say(1, &[1]) });
    assert_eq!(kept.unwrap().changes[0].encoded, Some(vec![0x08, 1]));
}

#[tokio::test(start_paused = true)]
async fn unreadable_change_is_an_error_after_the_changes_before_it() {
    let mut message = batch(&[1, 2, 3]);
    message.changes[1].kind = Some(v1::change::Kind::SeatsHeld(v1::SeatsHeld::default()));
    let told = Arc::new(Told::default());
    let client = client_over(Arc::clone(&told) as Arc<dyn Transport>).await;
    let say = async |feed: usize| told.feeds.lock().unwrap()[feed].1.send(message.clone()).unwrap();
    let mut watch = client.watch(ShardId(0), 0);
    assert_eq!(tokio::join!(biased; revisions(&mut watch), say(0)).0, [1]);
    let (next, ()) = tokio::join!(biased; watch.next(), say(1));
    assert!(matches!(next, Err(WatchError::Unreadable(_))), "{next:?}");
    let mut later = client.watch(ShardId(0), 2);
    assert_eq!(tokio::join!(biased; revisions(&mut later), say(2)).0, [3]);
}

#[test]
fn compacted_feed_names_its_first_revision_if_known() {
    let text = |oldest| WatchError::Compacted { oldest }.to_string();
    assert_eq!(text(Some(12)), "the feed is compacted; it begins at revision 12");
    assert_eq!(text(None), "the feed is compacted");
}
