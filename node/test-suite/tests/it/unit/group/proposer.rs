//! Tests of `src/group/proposer.rs`.

use std::pin::pin;

use futures_util::FutureExt as _;
use rowlock_node::group::Call;
use rowlock_node::group::gather::{Gather, Round, WAIT_MAX};
use rowlock_node::group::limits::BATCH_COMMANDS_MAX;
use rowlock_node::group::proposals::Proposals;
use rowlock_node::group::proposer::{
    BATCH_BYTES_MAX, Calls, count_fitting, subject_of, wait_for_more,
};
use rowlock_node::group::queue::{Receiver, Sender, queue};
use rowlock_proto::RequestKey;
use rowlock_types::{Command, CommandKind, SYSTEM};
use tokio::time::Instant;

fn call(bytes: usize) -> Call<Command> {
    let (since, kind) = (Instant::now(), CommandKind::Checksum { nonce: 0 });
    let body = Command { principal: SYSTEM, by: None, key: RequestKey(0), kind };
    let answer_to = super::nobody();
    let is_loaded = false;
    Call { id: 0, bytes, body, since, deadline: since, is_loaded, answer_to, trace: None }
}

#[tokio::test(start_paused = true)]
async fn batch_waits_briefly_for_the_previous_callers() {
    // Each case: callers of the last entry, calls that arrive at once, expected calls, expected wait.
    for (answered, soon, gathered, ms) in [(20, 14, 15, 0), (20, 4, 5, 1), (3, 2, 1, 0)] {
        let (sender, mut receiver) = queue(BATCH_COMMANDS_MAX, subject_of);
        let ask = |to: &Sender<Command>, count: usize| {
            (0..count).for_each(|_| to.put(call(0)).expect("there is room"));
        };
        let (mut gather, now) = (Gather::default(), Instant::now());
        gather.record_round(Round { began: now, ended: now, answered, queued: 0 });
        ask(&sender, 1);
        tokio::spawn(async move { ask(&sender, soon) });
        wait_for_more(&mut gather, &mut receiver, &Proposals::default()).await;
        assert_eq!((receiver.len(), now.elapsed().as_millis()), (gathered, ms), "of {answered}");
        tokio::task::yield_now().await;
    }
}

/// Returns a shard that has answered 20 callers, of whom one has come back. It waits for 15.
fn shard_with_one_call() -> (Gather, Sender<Command>, Receiver<Command>) {
    let (sender, receiver) = queue(BATCH_COMMANDS_MAX, subject_of);
    sender.put(call(0)).unwrap();

    let (mut gather, now) = (Gather::default(), Instant::now());
    gather.record_round(Round { began: now, ended: now, answered: 20, queued: 0 });
    (gather, sender, receiver)
}

#[tokio::test(start_paused = true)]
async fn waiting_batch_begins_together_with_the_entry_of_another_shard() {
    let (mut gather, _sender, mut receiver) = shard_with_one_call();
    let proposals = Proposals::default();
    let mut waiting = pin!(wait_for_more(&mut gather, &mut receiver, &proposals));
    assert!(waiting.as_mut().now_or_never().is_none());

    let _other = proposals.begin();
    assert!(waiting.now_or_never().is_some());
}

#[tokio::test(start_paused = true)]
async fn full_batch_waits_for_the_entries_of_other_shards_that_are_in_flight() {
    let (mut gather, sender, mut receiver) = shard_with_one_call();
    let proposals = Proposals::default();
    let mut others = vec![proposals.begin(), proposals.begin()];
    let mut waiting = pin!(wait_for_more(&mut gather, &mut receiver, &proposals));
    assert!(waiting.as_mut().now_or_never().is_none());

    (0..19).for_each(|_| sender.put(call(0)).unwrap());
    while !others.is_empty() {
        assert!(waiting.as_mut().now_or_never().is_none());
        others.pop();
    }
    assert!(waiting.now_or_never().is_some());
}

#[tokio::test(start_paused = true)]
async fn shard_without_a_majority_delays_the_others_only_by_the_usual_wait() {
    let (mut gather, sender, mut receiver) = shard_with_one_call();
    let proposals = Proposals::default();
    let _stuck = proposals.begin();
    tokio::spawn(async move { (0..19).for_each(|_| sender.put(call(0)).unwrap()) });

    let began = Instant::now();
    wait_for_more(&mut gather, &mut receiver, &proposals).await;
    assert_eq!((receiver.len(), began.elapsed()), (20, WAIT_MAX));
}

#[test]
fn batches_are_split_at_the_size_limit() {
    let entries = |bytes: &[usize]| {
        let mut waiting: Calls = bytes.iter().map(|&bytes| call(bytes)).collect();
        let mut sizes = Vec::new();
        while !waiting.is_empty() {
            let count = count_fitting(&waiting);
            sizes.push(waiting.drain(..count).count());
        }
        sizes
    };
    assert_eq!(entries(&[100; BATCH_COMMANDS_MAX]), [BATCH_COMMANDS_MAX]);
    // Large commands, such as the offline scans that many doors upload when their network returns.
    assert_eq!(entries(&[BATCH_BYTES_MAX / 10; 25]), [10, 10, 5]);
    assert_eq!(entries(&[100, 2 * BATCH_BYTES_MAX, 100]), [1, 1, 1]);
}
