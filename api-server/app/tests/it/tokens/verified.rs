//! Tests of `src/tokens/verified.rs`.

use rowlock_api_server_app::tokens::verified::{GENERATION_MAX, Verified, digest};

#[test]
fn eviction_bounds_memory_and_keeps_tokens_in_use() {
    let (verified, used) = (Verified::<u64>::default(), digest("a", "used"));
    verified.add(used, 7);
    for number in 0..3 * GENERATION_MAX {
        verified.add(digest("a", &number.to_string()), 1);
        if number % 10_000 == 0 {
            assert_eq!(verified.get(&used), Some(7));
        }
    }
    assert_eq!(verified.get(&digest("a", "0")), None);
    let known = verified.0.lock().unwrap();
    assert!(known.young.len() + known.old.len() <= 2 * GENERATION_MAX);
}
