//! Tests of `src/caches/seats.rs`.

use std::sync::atomic::{AtomicUsize, Ordering};

use rowlock_api_server_app::caches::seats::{IN_FLIGHT_KIB_MAX, LARGE_BYTES, SeatCache};
use rowlock_client::types::{EventId, Seats};
use rowlock_client::{Answered, Error};
use tokio::sync::oneshot;

const EVENT: EventId = EventId(7);

/// Returns a result that shows the `number` of its read.
fn numbered_result(number: usize) -> Result<Answered<Seats>, Error> {
    Err(Error::Unavailable { reason: number.to_string() })
}

#[tokio::test]
async fn requests_during_a_read_share_the_next_read() {
    let (cache, reads) = (SeatCache::default(), AtomicUsize::new(0));
    let ask = async |gate: Option<oneshot::Receiver<()>>| {
        let read = || async {
            let number = reads.fetch_add(1, Ordering::SeqCst) + 1;
            if let Some(gate) = gate {
                gate.await.unwrap();
            }
            numbered_result(number)
        };
        match cache.get_with(EVENT, read).await {
            Err(Error::Unavailable { reason }) => reason,
            other => panic!("{other:?}"),
        }
    };
    let (open, gate) = oneshot::channel();
    // `join!` polls the requests in this order, so the first one starts the read.
    let (first, second, third, ()) =
        tokio::join!(ask(Some(gate)), ask(None), ask(None), async { open.send(()).unwrap() });
    assert_eq!([first, second, third], ["1", "2", "2"]);
    assert_eq!(ask(None).await, "3", "a finished read is not reused");
    assert!(cache.reads.lock().unwrap().is_empty(), "the entry is removed after the last request");
}

#[tokio::test]
async fn large_response_waits_until_memory_is_released() {
    let cache = SeatCache::default();
    let half = || vec![0; usize::try_from(IN_FLIGHT_KIB_MAX).unwrap() << 9];
    let (first, second) = (cache.reserve_memory(half()).await, cache.reserve_memory(half()).await);
    let (first, second) = (first.unwrap(), second.unwrap());
    let small = cache.reserve_memory(vec![0; LARGE_BYTES - 1]).await.unwrap();
    assert_eq!(small.len(), LARGE_BYTES - 1);
    let another_reader = first.clone();
    let mut third = std::pin::pin!(cache.reserve_memory(half()));
    drop(first);
    assert!(futures_util::poll!(third.as_mut()).is_pending());
    drop(another_reader);
    assert!(futures_util::poll!(third).is_ready());
    drop(second);
}
