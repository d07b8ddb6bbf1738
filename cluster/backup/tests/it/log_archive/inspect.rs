//! Tests of `src/log_archive/inspect.rs`.

use rowlock_cluster_backup::log_archive::inspect::{Fault, Inspection, Names, name_of};
use rowlock_cluster_backup::log_archive::{Archive, Segment};
use rowlock_location::Location;

/// Returns the restorable time after a backup at index 10 and time 100. An entry takes 10 ms.
async fn until(
    segments: &[(u64, u64)],
    stored: u64,
    damaged: Option<usize>,
) -> (u64, Option<Fault>) {
    let mut archive = Archive::covered_only(&Location::in_memory(), "a").await.unwrap();
    let segment = |&(first, last): &(u64, u64)| Segment {
        shard: 0,
        first,
        last,
        until_ms: last * 10,
        hash: [0; 16],
        is_encrypted: false,
        bytes: 1,
    };
    archive.segments.insert(0, segments.iter().map(segment).collect());
    let damaged = Names::from_iter(damaged.map(|at| name_of(&archive, &archive.of(0)[at])));
    let mut found = Inspection { indexes: vec![10], ..Inspection::default() };
    found.follow(&archive, 100, &[stored], &damaged);
    assert_eq!(found.is_continuous, found.fault.is_none());
    (found.until_ms, found.fault)
}

#[tokio::test]
async fn restorable_time_ends_before_the_first_missing_or_damaged_segment() {
    let gap = |ms| (ms, Some(Fault::Gap(0)));
    let all = [(1, 8), (9, 20), (21, 30)];
    assert_eq!(until(&[], 7, None).await, (100, None));
    assert_eq!(until(&all, 30, Some(0)).await, (300, None));
    assert_eq!(until(&all, 30, Some(1)).await, gap(100));
    assert_eq!(until(&all, 30, Some(2)).await, gap(200));
    assert_eq!(until(&all[..2], 30, None).await, gap(200));
    assert_eq!(until(&all[2..], 0, None).await, gap(100));
}
