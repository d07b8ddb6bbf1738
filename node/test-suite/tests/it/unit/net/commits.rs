//! Tests of `src/net/commits.rs`.

use std::time::Duration;

use futures_util::StreamExt as _;
use openraft::Vote;
use openraft::entry::RaftEntry as _;
use openraft::raft::AppendEntriesRequest;
use rowlock_node::net::commits::{PiggybackCommits, Request, WAIT_MAX};
use rowlock_raft_store::types::{Entry, LeaderId, LogId};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::UnboundedReceiverStream;

fn at(index: u64) -> LogId {
    LogId::new(LeaderId { term: 1, node_id: 1 }, index)
}

/// An append that says that everything up to `commit` is committed.
fn append(commit: u64, entries: Vec<Entry>) -> Request {
    AppendEntriesRequest {
        vote: Vote::new(1, 1),
        prev_log_id: Some(at(commit)),
        entries,
        leader_commit: Some(at(commit)),
    }
}

fn commit(request: Option<Request>) -> Option<u64> {
    request?.leader_commit.map(|id| id.index)
}

#[tokio::test(start_paused = true)]
async fn commit_is_piggybacked_or_sent_after_a_delay() {
    let (sender, requests) = mpsc::unbounded_channel();
    let mut sent = PiggybackCommits::new(UnboundedReceiverStream::new(requests));
    let start = Instant::now();

    sender.send(append(1, vec![])).unwrap();
    assert_eq!(commit(sent.next().await), Some(1), "the first goes at once");

    sender.send(append(2, vec![])).unwrap();
    sender.send(append(2, vec![Entry::new_blank(at(3))])).unwrap();
    let with_entry = sent.next().await.unwrap();
    assert_eq!((with_entry.entries.len(), start.elapsed()), (1, Duration::ZERO));

    sender.send(append(3, vec![])).unwrap();
    sender.send(append(4, vec![])).unwrap();
    assert_eq!(commit(sent.next().await), Some(4), "two in one");
    assert!(start.elapsed() >= WAIT_MAX && start.elapsed() < 2 * WAIT_MAX);

    sender.send(append(5, vec![])).unwrap();
    drop(sender);
    assert_eq!(commit(sent.next().await), Some(5), "nothing is lost at the end");
    assert_eq!(commit(sent.next().await), None);
}
