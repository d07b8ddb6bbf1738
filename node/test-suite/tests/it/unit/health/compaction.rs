//! Tests of `src/health/compaction.rs`.

use rowlock_node::health::compaction::check_room;
use rowlock_raft_store::reserve::{Level, Usage};

#[test]
fn compaction_that_could_make_the_disk_low_is_refused() {
    let refusal = |usage| check_room(usage, 10 << 20).err().map(|it| it.to_string());
    let spare = |mib: u64| Usage { spare_bytes: mib << 20, ..Usage::default() };
    assert_eq!(refusal(spare(10)), None);
    assert!(refusal(spare(7)).unwrap().contains("(10.0 MiB): free 3 MiB more"));
    let low = Usage { level: Level::Low, missing_bytes: 5 << 20, ..spare(20) };
    assert!(refusal(low).unwrap().contains("free 15 MiB more"));
}
