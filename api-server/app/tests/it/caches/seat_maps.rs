//! Tests of `src/caches/seat_maps.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rowlock_api_server_app::caches::seat_maps::SeatMapCache;

#[tokio::test]
async fn concurrent_requests_render_a_map_once() {
    let (cache, renders) = (SeatMapCache::default(), Arc::new(AtomicUsize::new(0)));
    let ask = async |tag: &str| {
        let renders = Arc::clone(&renders);
        let render =
            move || Ok(vec![u8::try_from(renders.fetch_add(1, Ordering::SeqCst)).unwrap()]);
        cache.get(tag, render).await.unwrap()[0]
    };
    assert_eq!(tokio::join!(ask("a"), ask("a"), ask("b")), (0, 0, 1));
    assert_eq!(ask("a").await, 0);
}
