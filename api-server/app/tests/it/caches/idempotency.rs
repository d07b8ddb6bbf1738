//! Tests of `src/caches/idempotency.rs`.

use std::sync::Arc;

use rowlock_api_server_app::caches::idempotency::{CREATE_EVENT, IdempotencyCache, KEYS_MAX};
use rowlock_client::types::{
    BookingId, Change, ChangeKind, EventId, EventState, Position, RequestKey, ShardId,
};

fn change(key: u128, command: &str, kind: ChangeKind) -> Change {
    let (command, key) = (command.to_owned(), Some(RequestKey(key)));
    let (revision, index, time_ms) = (1, 1, 1);
    Change { revision, index, time_ms, principal: None, command, key, encoded: None, kind }
}

#[tokio::test]
async fn lookup_waits_until_the_feed_catches_up() {
    let cache = Arc::new(IdempotencyCache::default());
    let at = Position { shard: 2, revision: 7, ..Position::default() };
    let ask = |key| {
        let cache = Arc::clone(&cache);
        tokio::spawn(async move { cache.was_applied(RequestKey(key), at).await.ok() })
    };
    let (done, other) = (ask(1), ask(2));
    tokio::task::yield_now().await;
    cache.advance_to(ShardId(3), 9);
    cache.advance_to(ShardId(2), 6);
    let extended = ChangeKind::HoldExtended { booking: BookingId(1), expires_ms: 1 };
    cache.observe(&change(1, "extend-hold", extended));
    tokio::task::yield_now().await;
    assert!(!other.is_finished());
    cache.advance_to(ShardId(2), 7);
    assert_eq!((done.await.unwrap(), other.await.unwrap()), (Some(true), Some(false)));
}

#[tokio::test(start_paused = true)]
async fn lookup_fails_if_the_feed_stalls() {
    assert!(
        IdempotencyCache::default().was_applied(RequestKey(1), Position::default()).await.is_err()
    );
}

#[test]
fn event_updates_are_ignored_and_oldest_keys_are_evicted() {
    let cache = IdempotencyCache::default();
    let changed = || ChangeKind::EventChanged { event: EventId(1), state: EventState::Draft };
    cache.observe(&change(1, "update-event", changed()));
    assert!(cache.lock_applied().keys.is_empty());
    for key in 0..=KEYS_MAX as u128 {
        cache.observe(&change(key, CREATE_EVENT, changed()));
    }
    let applied = cache.lock_applied();
    assert_eq!((applied.keys.len(), applied.order.len()), (KEYS_MAX, KEYS_MAX));
    assert!(!applied.keys.contains(&RequestKey(0)));
}
