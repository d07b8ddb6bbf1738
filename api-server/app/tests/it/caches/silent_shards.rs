//! Tests of `src/caches/silent_shards.rs`.

use std::future::{pending, ready};
use std::time::Duration;

use rowlock_api_server_app::caches::silent_shards::SilentShards;
use rowlock_client::types::ShardId;
use tokio::time::{Instant, advance};

#[tokio::test(start_paused = true)]
async fn only_the_first_read_waits_for_a_silent_shard() {
    let (shards, began) = (SilentShards::default(), Instant::now());
    for _ in 0..100 {
        shards.read::<()>(ShardId(1), pending()).await.unwrap_err();
    }
    assert!(began.elapsed() < Duration::from_secs(5));
    shards.read(ShardId(0), ready(Ok(()))).await.unwrap();

    advance(Duration::from_secs(60)).await;
    shards.read(ShardId(1), ready(Ok(()))).await.unwrap();
}
