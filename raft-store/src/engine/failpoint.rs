//! Fail points: named places where a test can crash the machine, between the steps of append, sync, apply, flush and
//! snapshot installation. Without [`HAS_TEST_HOOKS`] they compile to nothing.
//!
//! A fail point is armed for one thread, so that tests can run in parallel.

use std::cell::RefCell;

use rowlock_proto::build::{HAS_TEST_HOOKS, require_test_hooks};

/// All fail points, in the order in which an entry passes them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Point {
    /// The entry is queued for the disk, its sync not yet asked for.
    LogWritten,
    /// The entry is applied, its answer not yet given.
    Applied,
    /// Dirty records are captured, not yet encoded.
    FlushCaptured,
    /// Dirty records are encoded, not yet written.
    FlushEncoded,
    /// Dirty records are written.
    FlushWritten,
    /// A part of a snapshot's rows is written.
    SnapshotPart,
    /// A snapshot's rows are all written, its state not yet loaded.
    SnapshotReceived,
    /// The snapshot's state is loaded, the switch to its generation not yet written.
    SnapshotLoaded,
    /// The switch is written, not yet synced.
    SnapshotFlipped,
    /// The switch is synced, the state in memory is still the old one.
    SnapshotSynced,
    /// An evicted event is read, and not yet inserted into the state.
    EventRead,
    /// An audit has checked one event, and not begun with the next.
    EventAudited,
    /// Rows that the cache lacks are found, and not yet read.
    RowsMissed,
    /// The rows are read, and not yet inserted into the state.
    RowsRead,
    /// A part of the index is written, while it is built from the state on disk.
    IndexPart,
}

impl Point {
    pub const ALL: [Self; 15] = [
        Self::LogWritten,
        Self::Applied,
        Self::FlushCaptured,
        Self::FlushEncoded,
        Self::FlushWritten,
        Self::SnapshotPart,
        Self::SnapshotReceived,
        Self::SnapshotLoaded,
        Self::SnapshotFlipped,
        Self::SnapshotSynced,
        Self::EventRead,
        Self::EventAudited,
        Self::RowsMissed,
        Self::RowsRead,
        Self::IndexPart,
    ];
}

type Action = Box<dyn FnMut()>;

thread_local! {
    static ARMED: RefCell<Vec<(Point, Action)>> = const { RefCell::new(Vec::new()) };
}

/// Runs `action` whenever this thread passes `point`, until [`disarm`].
#[track_caller]
pub fn arm(point: Point, action: impl FnMut() + 'static) {
    require_test_hooks();
    ARMED.with_borrow_mut(|armed| armed.push((point, Box::new(action))));
}

pub fn disarm() {
    ARMED.with_borrow_mut(Vec::clear);
}

/// Runs the action that a test armed for `point` on this thread, if any.
#[inline]
pub(crate) fn pass(point: Point) {
    if !HAS_TEST_HOOKS {
        return;
    }

    ARMED.with_borrow_mut(|armed| {
        for (at, action) in armed.iter_mut() {
            if *at == point {
                action();
            }
        }
    });
}
