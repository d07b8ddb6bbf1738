//! Tests of `src/user_cache.rs`.

use rowlock_jepsen_checker::user_cache::Counts;

#[test]
fn counts_of_all_shards_are_added_up() {
    let text = "rowlock_user_cache{shard=\"0\",what=\"loads\"} 2\n\
                    rowlock_user_cache{shard=\"1\",what=\"loads\"} 3\n\
                    rowlock_user_cache{shard=\"1\",what=\"blocking_loads\"} 1\n\
                    rowlock_event_cache{shard=\"1\",what=\"evictions\"} 7\n";
    let counts = Counts::of_metrics(text, "rowlock_user_cache");
    assert_eq!(counts, Counts { loads: 5, evictions: 0 });
    assert!(counts.idle().is_some());
}
