use std::sync::Arc;

use rowlock_proto::ids::{RequestKey, UserId, VenueId};
use rowlock_types::{ChangeKind, CommandCode};

use super::*;
use crate::engine::memory::MemEngine;

const GROUP: ShardId = ShardId(3);

fn changes(revisions: RangeInclusive<u64>) -> Vec<Change> {
    revisions
        .map(|revision| Change {
            revision,
            index: revision,
            time_ms: revision,
            principal: UserId(1),
            command: CommandCode(9),
            key: RequestKey(u128::from(revision) << 70),
            kind: ChangeKind::VenuePut { venue: VenueId(u128::from(revision)) },
        })
        .collect()
}

fn revisions(changes: &[Change]) -> Vec<u64> {
    changes.iter().map(|change| change.revision).collect()
}

/// Returns the revisions of up to `max` changes that the tail has after `revision`.
fn after(tail: &Tail, revision: u64, max: usize) -> Option<Vec<u64>> {
    let runs = tail.after(revision, max)?;
    Some(runs.iter().flat_map(|run| revisions(run.after(revision))).take(max).collect())
}

#[test]
fn tail_returns_the_changes_after_a_revision() {
    let mut tail = Tail::at(10);
    tail.push(changes(11..=13));
    tail.push(Vec::new());
    tail.push(changes(14..=15));
    assert_eq!(after(&tail, 10, 100).unwrap(), [11, 12, 13, 14, 15]);
    assert_eq!(after(&tail, 12, 2).unwrap(), [13, 14]);
    assert_eq!(after(&tail, 15, 100), Some(Vec::new()));
    assert_eq!(after(&tail, 99, 100), Some(Vec::new()));
    assert_eq!(after(&tail, 9, 100), None, "the tail begins after 10");
}

#[test]
fn tail_drops_only_flushed_changes() {
    let mut tail = Tail::at(0);
    for first in (0..3 * TAIL_CHANGES_MAX).step_by(64) {
        let burst = changes(first + 1..=first + 64).into_iter();
        tail.push(burst.map(|change| Change { time_ms: 0, ..change }).collect());
    }
    assert!(tail.after(0, 1).is_some(), "nothing is flushed, so all is there");
    let last = 3 * TAIL_CHANGES_MAX;
    assert_eq!(tail.flushed(last).len() as u64 * 64, last - TAIL_CHANGES_MAX);
    assert!(tail.after(last - TAIL_CHANGES_MAX, 1).is_some());
    assert!(tail.after(last - TAIL_CHANGES_MAX - 1, 1).is_none());
    assert!(tail.unflushed().is_empty());
    tail.push(changes(last + 1..=last + 1));
    assert!(tail.after(0, 1).is_none());
    assert_eq!(after(&tail, last, 9).unwrap(), [last + 1]);
    assert_eq!(tail.unflushed().len(), 1);
}

#[test]
fn tail_keeps_few_old_changes() {
    let (mut tail, last) = (Tail::at(0), 8 * TAIL_CHANGES_MIN);
    for first in (0..last).step_by(64) {
        tail.push(changes(first + 1..=first + 64));
    }
    tail.flushed(last / 2);
    assert_eq!(tail.base, last / 2 - TAIL_CHANGES_MIN);
    assert_eq!(tail.unflushed().len() as u64 * 64, last / 2);
}

#[test]
#[should_panic(expected = "revisions must be consecutive")]
fn a_gap_in_the_revisions_is_a_fault() {
    Tail::at(5).push(changes(7..=8));
}

/// Puts `count` changes to disk in rows of ten, under `retention`.
fn filled(retention: Retention, count: u64) -> (Disk, Rows) {
    let disk = Disk::new(Arc::new(MemEngine::new()));
    let mut rows = Rows::at(retention, 0);
    fill(&disk, &mut rows, 0..count, &[]);
    (disk, rows)
}

fn fill(disk: &Disk, rows: &mut Rows, after: std::ops::Range<u64>, positions: &[u64]) {
    for first in after.step_by(10) {
        let mut batch = Batch::default();
        let run = Arc::new(Run::new(changes(first + 1..=first + 10), false));
        rows.put(GROUP, Generation::FIRST, [run].iter(), positions, &mut batch);
        disk.write("fill", &batch).unwrap();
    }
}

const fn newest(changes_max: u64) -> Retention {
    Retention { changes_max, bytes_max: u64::MAX, pinned_bytes_max: u64::MAX }
}

#[test]
fn rows_return_later_changes_or_report_compaction() {
    let (disk, rows) = filled(newest(30), 100);
    assert_eq!(rows.usage().floor, 70);
    let read = |revision, max| from_disk(&disk, GROUP, Generation::FIRST, revision, max);
    assert_eq!(revisions(&read(70, 3).unwrap()), [71, 72, 73]);
    assert_eq!(revisions(&read(88, 100).unwrap()), (89..=100).collect::<Vec<_>>());
    assert!(read(100, 9).unwrap().is_empty());
    assert!(matches!(read(12, 9), Err(Error::Compacted(Compacted { oldest: 70 }))));
    let tail = Tail::at(100);
    assert_eq!(from_tail(&tail, rows.usage().floor, 69, 9).unwrap_err(), Compacted { oldest: 70 });
    assert!(from_tail(&tail, rows.usage().floor, 70, 9).unwrap().is_none());
}

#[test]
fn retention_by_bytes_keeps_the_newest_row() {
    let (_, rows) = filled(Retention { bytes_max: 1, ..newest(u64::MAX) }, 100);
    assert_eq!(rows.usage().floor, 90);
    assert_eq!(rows.rows.len(), 1);
}

#[test]
fn reopened_feed_has_the_same_rows_and_floor() {
    let retention = newest(30);
    let (disk, rows) = filled(retention, 100);
    let opened =
        Rows::open(&disk, retention, GROUP, Generation::FIRST, rows.usage().floor).unwrap();
    assert_eq!(opened.rows.len(), rows.rows.len());
    assert_eq!(opened.usage().floor, rows.usage().floor);
}

#[test]
fn unacknowledged_changes_are_pinned() {
    let disk = Disk::new(Arc::new(MemEngine::new()));
    let mut rows = Rows::at(newest(30), 0);
    fill(&disk, &mut rows, 0..100, &[45, 72]);
    // The row with revisions 41 to 50 contains the changes after 45.
    assert_eq!(rows.usage().floor, 40);
    let usage = rows.usage();
    assert!(usage.pinned_bytes > 0 && usage.pinned_bytes < usage.bytes);
    let read = from_disk(&disk, GROUP, Generation::FIRST, 45, 2).unwrap();
    assert_eq!(revisions(&read), [46, 47]);
    let mut opened = Rows::open(&disk, newest(30), GROUP, Generation::FIRST, 40).unwrap();
    // The acknowledgement alone frees the rows, without a new change, and also after a restart.
    for rows in [&mut rows, &mut opened] {
        rows.put(GROUP, Generation::FIRST, [].iter(), &[72, 72], &mut Batch::default());
        assert_eq!(rows.usage().floor, 70, "retention alone keeps as much");
        assert_eq!((rows.usage().pinned_bytes, rows.usage().pins_broken), (0, 0));
    }
}

#[test]
fn abandoned_consumer_loses_its_pin_at_the_limit() {
    let disk = Disk::new(Arc::new(MemEngine::new()));
    let (_, one) = filled(newest(u64::MAX), 10);
    let retention = Retention { pinned_bytes_max: one.usage().bytes * 4, ..newest(20) };
    let mut rows = Rows::at(retention, 0);
    fill(&disk, &mut rows, 0..60, &[5, 31]);
    assert_eq!((rows.usage().floor, rows.usage().pins_broken), (0, 0), "four rows fit");
    fill(&disk, &mut rows, 60..80, &[5, 31]);
    assert_eq!(rows.usage().pins_broken, 1, "counted once");
    let floor = rows.usage().floor;
    assert!((10..=30).contains(&floor), "{floor}: the other one keeps its own");
    let read = |revision| from_disk(&disk, GROUP, Generation::FIRST, revision, 1);
    assert!(matches!(read(5), Err(Error::Compacted(Compacted { oldest })) if oldest == floor));
    assert_eq!(revisions(&read(31).unwrap()), [32]);
    fill(&disk, &mut rows, 80..90, &[5, 75]);
    assert_eq!(rows.usage().floor, 70, "a broken pin retains nothing");
    assert_eq!(rows.usage().pins_broken, 1);
}

#[test]
fn rows_store_commands_and_version_1_rows_are_readable() {
    let (disk, mut rows) = filled(newest(u64::MAX), 20);
    let mut batch = Batch::default();
    // A row in the format from before commands were stored.
    batch.put_with(Space::Feed, &keys::feed(GROUP, Generation::FIRST, 30), |out| {
        let old = changes(21..=30);
        checksum::wrap(1, out, |out| out.extend_from_slice(&codec::encode_changes(old.iter())));
    });
    disk.write("fill", &batch).unwrap();
    fill(&disk, &mut rows, 30..40, &[]);
    let read = from_disk(&disk, GROUP, Generation::FIRST, 0, 100).unwrap();
    let mut expected = changes(1..=40);
    for old in &mut expected[20..30] {
        (old.command, old.key) = (CommandCode(0), RequestKey(0));
    }
    assert_eq!(read, expected);
}
