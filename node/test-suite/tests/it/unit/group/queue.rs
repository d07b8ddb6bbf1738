//! Tests of `src/group/queue.rs`.

use futures_util::FutureExt as _;
use rowlock_node::group::queue::{Sender, lock, queue};
use rowlock_node::group::{AnswerTo, Call, OVERLOADED_RETRY_MS, Retry};
use rowlock_proto::EventId;
use rowlock_types::Subject;
use tokio::sync::oneshot;
use tokio::time::Instant;

const CAPACITY: usize = 12;
const BUSY: Subject = Subject::Event(EventId(1));

fn call(subject_of: Option<Subject>) -> Call<Option<Subject>> {
    let since = Instant::now();
    let answer_to = super::nobody();
    let is_loaded = false;
    Call {
        id: 0,
        bytes: 0,
        body: subject_of,
        since,
        deadline: since,
        is_loaded,
        answer_to,
        trace: None,
    }
}

/// Returns the number of calls that get in before the first is refused.
fn fill(sender: &Sender<Option<Subject>>, subject_of: Option<Subject>) -> usize {
    let count = (0..=CAPACITY).take_while(|_| sender.put(call(subject_of)).is_ok()).count();
    let refused = sender.put(call(subject_of));
    assert_eq!(refused, Err(Retry::Overloaded { after_ms: OVERLOADED_RETRY_MS }));
    count
}

#[test]
fn one_event_cannot_fill_the_queue() {
    let (sender, mut receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
    assert_eq!(fill(&sender, Some(BUSY)), 6, "half of the queue");
    assert_eq!(fill(&sender, Some(Subject::Event(EventId(2)))), 3, "half of what is left");
    sender
        .put(call(Some(Subject::Event(EventId(3)))))
        .expect("an event without queued calls is admitted");
    sender.put(call(None)).expect("a call without an event is admitted");
    assert_eq!(sender.len(), 11);

    // First in, first out; the busy event is admitted again as its calls are taken.
    let mut taken = Vec::new();
    receiver.take_ready(&mut taken, 5);
    assert!(taken.iter().all(|call| call.body == Some(BUSY)));
    assert_eq!(fill(&sender, Some(BUSY)), 3);
    receiver.take_ready(&mut taken, CAPACITY);
    assert_eq!((taken.len(), sender.len()), (14, 0));
    assert!(lock(&sender.0).shares.is_empty(), "empty shares are removed");
}

#[test]
fn full_queue_refuses_an_event_without_queued_calls() {
    let (sender, _receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
    let put = |event| sender.put(call(Some(Subject::Event(EventId(event))))).is_ok();
    assert_eq!((0..100).filter(|&event| put(event)).count(), CAPACITY);
}

#[tokio::test]
async fn receiver_is_woken_by_the_last_call_that_it_waits_for() {
    let (sender, mut receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
    let waiting = tokio::spawn(async move {
        receiver.wait_for(3).await;
        receiver
    });
    for _ in 0..3 {
        tokio::task::yield_now().await;
        assert!(lock(&sender.0).receiver.is_some());
        sender.put(call(None)).expect("there is room");
    }
    let mut receiver = waiting.await.unwrap();
    assert_eq!(receiver.wait_for(4).now_or_never(), None);
    receiver.close();
    assert_eq!(receiver.wait_for(4).now_or_never(), Some(()));
}

#[test]
fn dropped_receiver_leaves_no_caller_waiting() {
    let (sender, receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
    let (answer_to, mut answer) = oneshot::channel();
    let waiting = Call { answer_to: AnswerTo::One(answer_to), ..call(None) };
    sender.put(waiting).expect("there is room");
    drop(receiver);
    assert!(matches!(answer.try_recv(), Err(oneshot::error::TryRecvError::Closed)));
    assert!(matches!(sender.put(call(None)), Err(Retry::Unavailable { .. })));
}

#[test]
fn closed_queue_refuses_new_calls_and_keeps_queued_ones() {
    let (sender, mut receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
    sender.put(call(None)).expect("there is room");
    receiver.close();
    assert!(matches!(sender.put(call(None)), Err(Retry::Unavailable { .. })));
    let mut taken = Vec::new();
    receiver.take_ready(&mut taken, CAPACITY);
    assert_eq!(taken.len(), 1, "queued calls are still delivered");
}
