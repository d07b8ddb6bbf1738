//! Named consumers of a feed, against a node that keeps one consumer as a cluster would.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Change, ErrorCode, ShardId};
use rowlock_proto::failure::FailureCode;
use rowlock_proto::v1;
use rowlock_proto::v1::consumer_command::Kind;
use tokio::sync::mpsc;
use tonic::Status;

use crate::fake::{self, Do, Scripts};

/// Number of changes in the feed.
const NEWEST: u64 = 20;

/// The consumer, and the revision from which the feed is kept.
#[derive(Default)]
struct Board {
    consumer: Option<v1::Consumer>,
    leases: u64,
    floor: u64,
}

impl Board {
    fn decide(&mut self, command: v1::ConsumerCommand) -> Result<v1::reply::Kind, ErrorCode> {
        let kind = command.kind.unwrap();
        if let Kind::Register(v1::RegisterConsumer { after }) = kind {
            let position = after.unwrap_or(NEWEST);
            self.consumer.get_or_insert(v1::Consumer { position, ..v1::Consumer::default() });
            return Ok(v1::reply::Kind::Consumer(self.consumer.clone().unwrap()));
        }
        let consumer = self.consumer.as_mut().ok_or(ErrorCode::ConsumerNotFound)?;
        match kind {
            Kind::Lease(lease) if consumer.lease == 0 || consumer.holder == lease.holder => {
                if consumer.lease == 0 {
                    self.leases += 1;
                    consumer.lease = self.leases;
                }
                consumer.holder = lease.holder;
            }
            Kind::Lease(_) => return Err(ErrorCode::ConsumerLeased),
            Kind::Acknowledge(done) if done.lease == consumer.lease => {
                assert!(done.revision >= consumer.position);
                consumer.position = done.revision;
            }
            Kind::Acknowledge(_) => return Err(ErrorCode::ConsumerFenced),
            Kind::Yield(_) => consumer.lease = 0,
            Kind::Register(_) | Kind::Unregister(_) => {}
        }
        Ok(v1::reply::Kind::Consumer(consumer.clone()))
    }
}

fn answer(board: &mut Board, call: v1::Call) -> v1::Answer {
    use v1::answer::Body;
    let Some(v1::call::Body::Command(command)) = call.body else { panic!("not a command") };
    let Some(v1::command::Kind::Consumer(command)) = command.kind else { panic!("another kind") };
    let body = match board.decide(command) {
        Ok(kind) => Body::Reply(v1::Reply { kind: Some(kind) }),
        Err(code) => {
            Body::Refusal(v1::Refusal { code: code.number().into(), ..v1::Refusal::default() })
        }
    };
    v1::Answer { id: call.id, at: None, body: Some(body) }
}

/// A node whose feed sends its changes one by one.
fn scripts(board: &Arc<Mutex<Board>>) -> Scripts {
    scripts_of(board, 1)
}

/// A node whose feed sends this number of changes at a time.
fn scripts_of(board: &Arc<Mutex<Board>>, together: usize) -> Scripts {
    let (calls, feed) = (Arc::clone(board), Arc::clone(board));
    Scripts {
        feed: Box::new(move |request| {
            if request.after < feed.lock().unwrap().floor {
                return Err(
                    FailureCode::FeedCompacted.attach(Status::failed_precondition("compacted"))
                );
            }
            let change = |revision| v1::Change { revision, ..v1::Change::default() };
            let changes: Vec<_> = (request.after + 1..=NEWEST).map(change).collect();
            let batch = |changes: &[v1::Change]| v1::WatchBatch {
                changes: changes.to_vec(),
                ..v1::WatchBatch::default()
            };
            Ok(changes.chunks(together).map(batch).collect())
        }),
        ..Scripts::calls(move |calls_now| {
            let mut board = calls.lock().unwrap();
            Do::Answer(calls_now.into_iter().map(|call| answer(&mut board, call)).collect())
        })
    }
}

/// Handler that reports each change, and fails once at `fails_at`.
struct Told {
    to: mpsc::UnboundedSender<u64>,
    fails_at: u64,
}

impl Handle for Told {
    type Error = &'static str;
    const STEP_MAX: usize = 3;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Self::Error> {
        for change in changes {
            self.to.send(change.revision).unwrap();
            if change.revision == self.fails_at {
                self.fails_at = 0;
                return Err("once");
            }
        }
        Ok(())
    }

    async fn read_anew(&mut self, _: ShardId, _: Option<u64>) -> Result<u64, Self::Error> {
        self.to.send(1_000).unwrap();
        Ok(12)
    }
}

/// Handler that begins with the next change, and must never get an earlier one.
struct News;

impl Handle for News {
    type Error = &'static str;
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, _: ShardId, _: &[Change]) -> Result<(), Self::Error> {
        Err("old news")
    }

    async fn read_anew(&mut self, _: ShardId, _: Option<u64>) -> Result<u64, Self::Error> {
        Err("nothing is gone")
    }
}

fn consumer(holder: &str) -> Consumer {
    let (name, holder) = ("mail".to_owned(), holder.to_owned());
    Consumer { name, holder, lease: Duration::from_secs(30) }
}

/// Returns the revisions that a holder handles until it has handled `last`.
async fn handled(
    client: &rowlock_client::Client,
    holder: &str,
    fails_at: u64,
    last: u64,
) -> Vec<u64> {
    let (to, mut told) = mpsc::unbounded_channel();
    let mut handler = Told { to, fails_at };
    let mut seen = Vec::new();
    let stop = async {
        while let Some(revision) = told.recv().await {
            seen.push(revision);
            if revision == last {
                return;
            }
        }
    };
    client.consume(ShardId(0), &consumer(holder), &mut handler, stop).await;
    seen
}

#[tokio::test]
async fn what_failed_comes_again_and_another_takes_over_where_the_first_stopped() {
    let board = Arc::new(Mutex::new(Board::default()));
    let client = fake::cluster(vec![scripts(&board)]).await;
    let first = handled(&client, "api-1", 3, 7).await;
    assert_eq!(first, [1, 2, 3, 3, 4, 5, 6, 7]);
    let left_at = board.lock().unwrap().consumer.clone().unwrap();
    // It is not known if the last one was done when the holder was told to stop.
    assert!((6..=NEWEST).contains(&left_at.position) && left_at.lease == 0, "{left_at:?}");
    board.lock().unwrap().consumer.as_mut().unwrap().position = 6;
    let second = handled(&client, "api-2", 0, NEWEST).await;
    assert_eq!(second, (7..=NEWEST).collect::<Vec<_>>());
    assert_eq!(board.lock().unwrap().leases, 2);
}

#[tokio::test]
async fn of_many_that_came_together_only_the_step_that_failed_comes_again() {
    let board = Arc::new(Mutex::new(Board::default()));
    let client = fake::cluster(vec![scripts_of(&board, 10)]).await;
    assert_eq!(handled(&client, "api-1", 5, 8).await, [1, 2, 3, 4, 5, 4, 5, 6, 7, 8]);
}

/// Handler that reports the revisions of each step.
struct Steps<const MERGES: bool>(mpsc::UnboundedSender<Vec<u64>>);

impl<const MERGES: bool> Handle for Steps<MERGES> {
    type Error = &'static str;
    const STEP_MAX: usize = 4;
    const MERGES_BACKLOG: bool = MERGES;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Self::Error> {
        self.0.send(changes.iter().map(|it| it.revision).collect()).map_err(|_| "stopped")
    }

    async fn read_anew(&mut self, _: ShardId, _: Option<u64>) -> Result<u64, Self::Error> {
        Err("nothing is gone")
    }
}

async fn largest_step<const MERGES: bool>() -> usize {
    let client = fake::cluster(vec![scripts(&Arc::default())]).await;
    let (to, mut told) = mpsc::unbounded_channel();
    let mut steps: Vec<Vec<u64>> = Vec::new();
    let stop = async {
        while steps.concat().last() != Some(&NEWEST) {
            steps.push(told.recv().await.unwrap());
        }
    };
    client.consume(ShardId(0), &consumer("api-1"), &mut Steps::<MERGES>(to), stop).await;
    assert_eq!(steps.concat(), Vec::from_iter(1..=NEWEST));
    steps.iter().map(Vec::len).max().unwrap()
}

#[tokio::test]
async fn backlog_is_handled_in_full_steps_if_the_handler_asks() {
    assert_eq!(Box::pin(largest_step::<false>()).await, 1);
    assert_eq!(Box::pin(largest_step::<true>()).await, 4);
}

#[tokio::test]
async fn changes_that_are_gone_are_read_from_the_state() {
    let board = Arc::new(Mutex::new(Board { floor: 10, ..Board::default() }));
    let client = fake::cluster(vec![scripts(&board)]).await;
    let seen = handled(&client, "api-1", 0, 14).await;
    assert_eq!(seen, [1_000, 13, 14]);
    assert!(board.lock().unwrap().consumer.clone().unwrap().position >= 13);
}

#[tokio::test]
async fn who_wants_news_alone_begins_with_the_next_change_even_if_it_was_let_go_of() {
    let board = Arc::new(Mutex::new(Board::default()));
    let client = fake::cluster(vec![scripts(&board)]).await;
    let leased = || board.lock().unwrap().consumer.as_ref().is_some_and(|it| it.lease != 0);
    let stop = async {
        while !leased() {
            tokio::task::yield_now().await;
        }
    };
    client.consume(ShardId(0), &consumer("api-1"), &mut News, stop).await;
    assert_eq!(board.lock().unwrap().consumer.clone().unwrap().position, NEWEST);
}

#[tokio::test]
async fn who_is_fenced_works_no_more() {
    let board = Arc::new(Mutex::new(Board::default()));
    let client = fake::cluster(vec![scripts(&board)]).await;
    let (to, mut told) = mpsc::unbounded_channel();
    let mut handler = Told { to, fails_at: 0 };
    let fence = async {
        while told.recv().await != Some(NEWEST) {}
        // Another process took over before any change was acknowledged.
        let mut board = board.lock().unwrap();
        let consumer = board.consumer.as_mut().unwrap();
        (consumer.lease, consumer.holder) = (99, "api-2".to_owned());
        consumer.position = 1;
    };
    client.consume(ShardId(0), &consumer("api-1"), &mut handler, fence).await;
    let left = board.lock().unwrap().consumer.clone().unwrap();
    assert_eq!((left.lease, left.position), (99, 1), "the late one changed nothing");
}

#[tokio::test]
async fn consumer_with_invalid_settings_is_refused_at_once() {
    let client = fake::cluster(vec![scripts(&Arc::default())]).await;
    for (shard, consumer, cause) in [
        (0, Consumer { name: "Box Office".to_owned(), ..consumer("a") }, "name"),
        (0, Consumer { lease: Duration::ZERO, ..consumer("a") }, "lease"),
        (1, consumer("a"), "no shard 1"),
    ] {
        let stop = std::future::pending();
        let error =
            client.try_consume(ShardId(shard), &consumer, &mut News, stop).await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::Invalid));
        assert!(error.to_string().contains(cause), "{error}");
    }
}
