//! Tests of `src/log_archive/inspect.rs`.

use rowlock_cluster_backup::log_archive::inspect::{Fault, Inspection, Known, Names, name_of};
use rowlock_cluster_backup::log_archive::{Archive, Segment};
use rowlock_location::Location;

const SEGMENT_BYTES: u64 = 500;

/// An entry takes 10 ms.
async fn archive_of(segments: &[(u64, u64)]) -> Archive {
    let mut archive = Archive::covered_only(&Location::in_memory(), "a").await.unwrap();
    let segment = |&(first, last): &(u64, u64)| Segment {
        shard: 0,
        first,
        last,
        until_ms: last * 10,
        hash: u128::from(first).to_le_bytes(),
        is_encrypted: false,
        bytes: SEGMENT_BYTES,
    };
    archive.segments.insert(0, segments.iter().map(segment).collect());
    archive
}

/// Returns the restorable time after a backup at index 10 and time 100.
fn inspect(archive: &Archive, known: &mut Known) -> (u64, Option<Fault>) {
    let mut found = Inspection { indexes: vec![10], ..Inspection::default() };
    found.follow(archive, 100, known);
    assert_eq!(found.is_continuous, found.fault.is_none());
    (found.until_ms, found.fault)
}

async fn until(
    segments: &[(u64, u64)],
    stored: u64,
    damaged: Option<usize>,
) -> (u64, Option<Fault>) {
    let archive = archive_of(segments).await;
    let damaged = Names::from_iter(damaged.map(|at| name_of(&archive, &archive.of(0)[at])));
    inspect(&archive, &mut Known { stored: vec![stored], damaged, ..Known::default() })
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

#[tokio::test]
async fn emptied_segment_is_a_gap_even_without_an_archiver() {
    let mut archive = archive_of(&[(9, 20), (21, 30)]).await;
    archive.segments.get_mut(&0).unwrap()[1].bytes = 0;

    assert_eq!(inspect(&archive, &mut Known::default()), (200, Some(Fault::Gap(0))));
}

#[tokio::test]
async fn shortened_segment_is_a_gap_until_it_is_put_back() {
    let mut archive = archive_of(&[(9, 20), (21, 30)]).await;
    let mut known = Known::default();
    let mut inspect_with_size = |bytes| {
        archive.segments.get_mut(&0).unwrap()[1].bytes = bytes;
        inspect(&archive, &mut known)
    };

    assert_eq!(inspect_with_size(SEGMENT_BYTES), (300, None));
    assert_eq!(inspect_with_size(SEGMENT_BYTES - 1), (200, Some(Fault::Gap(0))));
    assert_eq!(inspect_with_size(SEGMENT_BYTES - 1), (200, Some(Fault::Gap(0))));
    assert_eq!(inspect_with_size(SEGMENT_BYTES), (300, None));
}
