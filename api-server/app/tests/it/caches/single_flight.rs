//! Tests of `src/caches/single_flight.rs`.

use std::pin::pin;

use futures_util::FutureExt as _;
use rowlock_api_server_app::caches::single_flight::SingleFlight;
use rowlock_client::types::EventId;

#[tokio::test(start_paused = true)]
async fn second_reader_waits_until_the_first_ends() {
    let flights = SingleFlight::default();
    let first = flights.lead_or_wait(EventId(1)).await.unwrap();
    assert!(flights.lead_or_wait(EventId(2)).await.is_some());
    let mut second = pin!(flights.lead_or_wait(EventId(1)));
    assert!(second.as_mut().now_or_never().is_none());
    drop(first);
    assert!(matches!(second.now_or_never(), Some(None)));
    assert!(flights.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn second_reader_goes_on_if_the_first_hangs() {
    let flights = SingleFlight::default();
    let _first = flights.lead_or_wait(EventId(1)).await.unwrap();
    assert!(flights.lead_or_wait(EventId(1)).await.is_none());
}
