//! Tests of `src/log_archive/pending.rs`.

use rowlock_cluster_backup::log_archive::Covered;
use rowlock_cluster_backup::log_archive::pending::{Pending, is_record_due};
use rowlock_proto::v1;

/// Returns the only entry of a second. It has the size of eight leases.
fn lease(second: u64) -> v1::LogPart {
    v1::LogPart {
        first: second,
        entries: vec![vec![0; 1_000].into()],
        until_ms: second * 1_000,
        revision: Some(7),
        clock_bound_ms: 250,
        is_housekeeping: true,
        pinned_bytes_max: 1 << 30,
        ..v1::LogPart::default()
    }
}

#[test]
fn idle_day_writes_few_objects_and_skips_no_entry() {
    let (mut pending, mut recorded) = (Pending::default(), Covered::default());
    let (mut segments, mut records, mut index) = (0, 0, 0);
    for second in 1..=24 * 60 * 60 {
        pending.push(&lease(second));
        assert_eq!((pending.part.first, index + pending.count()), (index + 1, second));
        if pending.is_due {
            (segments, index) = (segments + 1, second);
            pending.clear();
        }
        let known = Covered { index, until_ms: pending.part.until_ms, checksum: None };
        if is_record_due(known, recorded, pending.record_until_ms) {
            (records, recorded) = (records + 1, known);
        }
    }
    assert_eq!((segments, records), (11, 59));
}

#[test]
fn waiting_entries_go_with_the_next_that_may_not_wait() {
    for next in [
        v1::LogPart { is_housekeeping: false, ..lease(3) },
        v1::LogPart { revision: Some(8), ..lease(3) },
        v1::LogPart { revision: None, ..lease(3) },
        v1::LogPart { pinned_bytes_max: 3_000, ..lease(3) },
    ] {
        let mut pending = Pending::default();
        pending.push(&lease(1));
        pending.clear();
        pending.push(&lease(2));
        assert!(!pending.is_due);
        pending.push(&next);
        assert_eq!((pending.is_due, pending.part.first, pending.count()), (true, 2, 2));
    }
}
