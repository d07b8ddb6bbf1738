//! Two processes hand a lease over by their preference. Time is paused, so the sleeps take none.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use rowlock_client::consume::{Consumer, Handle, Job, LeaseStatus, Preference};
use rowlock_client::types::{Change, ShardId};
use rowlock_testkit::TestCluster;
use tokio::time::sleep;

const SHARD: ShardId = ShardId(0);
const WORK: Duration = Duration::from_millis(1_500);
const RUN: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Began,
    Handled(u64),
    Ended,
}

/// The knowledge that the processes share, and a log of their work.
#[derive(Default)]
struct Board {
    preferred: Mutex<&'static str>,
    statuses: Mutex<BTreeMap<&'static str, LeaseStatus>>,
    log: Mutex<Vec<(&'static str, Event)>>,
    /// The revision up to which the handlers say that they have read ahead.
    furthest_revision: Option<u64>,
}

impl Board {
    fn prefer(&self, name: &'static str) {
        *self.preferred.lock().unwrap() = name;
    }

    fn preferred(&self) -> &'static str {
        *self.preferred.lock().unwrap()
    }

    fn log(&self) -> Vec<(&'static str, Event)> {
        self.log.lock().unwrap().clone()
    }
}

#[derive(Clone, Copy)]
struct Process<'a> {
    name: &'static str,
    board: &'a Board,
}

impl Process<'_> {
    fn note(&self, event: Event) {
        self.board.log.lock().unwrap().push((self.name, event));
    }

    fn consumer(&self) -> Consumer {
        let (name, holder) = ("mail".to_owned(), self.name.to_owned());
        Consumer { name, holder, lease: Duration::from_secs(20) }
    }

    async fn consume(self, cluster: &TestCluster) {
        let (client, consumer, mut handler) = (cluster.client(), self.consumer(), self);
        Box::pin(client.consume_with_preference(SHARD, &consumer, &self, &mut handler, sleep(RUN)))
            .await;
    }

    async fn run_job(self, cluster: &TestCluster) {
        let (client, consumer, mut job) = (cluster.client(), self.consumer(), self);
        Box::pin(client.run_leased(SHARD, &consumer, &self, &mut job, sleep(RUN))).await;
    }
}

impl Preference for Process<'_> {
    fn rank(&self) -> Option<u32> {
        Some(u32::from(self.board.preferred() != self.name))
    }

    fn is_awaited(&self) -> bool {
        let preferred = self.board.preferred();
        let status = self.board.statuses.lock().unwrap().get(preferred).copied();
        preferred != self.name && status == Some(LeaseStatus::Waiting)
    }

    fn report(&self, status: LeaseStatus) {
        self.board.statuses.lock().unwrap().insert(self.name, status);
    }
}

impl Handle for Process<'_> {
    type Error = &'static str;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Self::Error> {
        for change in changes {
            self.note(Event::Handled(change.revision));
        }
        sleep(WORK).await;
        Ok(())
    }

    async fn read_anew(&mut self, _: ShardId, _: Option<u64>) -> Result<u64, Self::Error> {
        Err("nothing is gone")
    }

    fn furthest_revision(&self, _: ShardId) -> Option<u64> {
        self.board.furthest_revision
    }

    fn lease_began(&mut self, _: ShardId) {
        self.note(Event::Began);
    }

    fn lease_ended(&mut self, _: ShardId) {
        self.note(Event::Ended);
    }
}

impl Job for Process<'_> {
    async fn round(&mut self) -> Duration {
        self.note(Event::Began);
        sleep(8 * WORK).await;
        self.note(Event::Ended);
        RUN
    }
}

fn processes(board: &Board) -> [Process<'_>; 2] {
    ["a", "b"].map(|name| Process { name, board })
}

fn without_changes(mut log: Vec<(&'static str, Event)>) -> Vec<(&'static str, Event)> {
    log.retain(|(_, event)| !matches!(event, Event::Handled(_)));
    log
}

const IN_TURN: [(&str, Event); 4] =
    [("a", Event::Began), ("a", Event::Ended), ("b", Event::Began), ("b", Event::Ended)];

/// Makes twelve changes, and prefers `b` to `a` after the fourth.
async fn hand_over_under_load(cluster: &TestCluster, board: &Board) {
    let (client, [a, b]) = (cluster.client(), processes(board));
    board.prefer("a");

    // Each registration is a change. They come faster than they are handled, so a step is always under way.
    let load = async {
        for number in 0..12 {
            client.register_consumer(SHARD, &format!("other-{number}"), None).await.unwrap();
            sleep(Duration::from_secs(1)).await;
            if number == 3 {
                board.prefer("b");
            }
        }
    };
    tokio::join!(a.consume(cluster), b.consume(cluster), Box::pin(load));
}

#[tokio::test(start_paused = true)]
async fn handover_waits_for_the_changes_that_the_handler_has_read_ahead() {
    let cluster = TestCluster::start().await;
    let board = Board { furthest_revision: Some(11), ..Board::default() };
    Box::pin(hand_over_under_load(&cluster, &board)).await;

    assert!(board.log().contains(&("a", Event::Handled(11))), "{:?}", board.log());
    assert_eq!(without_changes(board.log()), IN_TURN);
}

#[tokio::test(start_paused = true)]
async fn handover_under_load_handles_each_change_once() {
    let (cluster, board) = (TestCluster::start().await, Board::default());
    Box::pin(hand_over_under_load(&cluster, &board)).await;

    let newest = cluster.client().consumers(SHARD).await.unwrap().at.revision;
    let mut handled = board.log();
    handled.retain(|(_, event)| matches!(event, Event::Handled(_)));
    let (handlers, changes): (Vec<_>, Vec<_>) = handled.into_iter().unzip();
    assert_eq!(changes, Vec::from_iter((1..=newest).map(Event::Handled)));
    assert_eq!((handlers.first(), handlers.last()), (Some(&"a"), Some(&"b")));
    assert_eq!(without_changes(board.log()), IN_TURN);
}

#[tokio::test(start_paused = true)]
async fn standby_takes_and_keeps_a_lease_that_the_preferred_process_does_not_want() {
    let (cluster, board) = (TestCluster::start().await, Board::default());
    let [a, _] = processes(&board);
    board.prefer("b");

    a.consume(&cluster).await;
    assert_eq!(without_changes(board.log()), [("a", Event::Began), ("a", Event::Ended)]);
}

#[tokio::test(start_paused = true)]
async fn job_is_handed_over_only_between_rounds() {
    let (cluster, board) = (TestCluster::start().await, Board::default());
    let [a, b] = processes(&board);
    board.prefer("a");

    let change_preference = async {
        sleep(WORK).await;
        board.prefer("b");
    };
    tokio::join!(a.run_job(&cluster), b.run_job(&cluster), change_preference);
    assert_eq!(board.log(), IN_TURN);
}
