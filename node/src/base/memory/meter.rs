//! Decides from the process's memory how much the caches must give up, and whether the node is low on memory.
//!
//! An allocator keeps freed memory for a while, and keeps a page for good if one object in it is alive. Resident memory
//! alone would therefore keep the alarm raised after the holds have gone, and the caches empty. So the meter counts as
//! *used* the resident memory less what the caches have freed since their peak, as far as the kernel has not got that
//! back. The caches' estimates are usually lower than the truth, so at least that much is free for new work.
//!
//! ```text
//!              used   resident
//! low from     85 %   93 %       either is enough
//! low until    75 %   90 %       both must be lower
//! evict above  70 %   88 %       either is enough
//! ```
//!
//! The marks for resident memory protect the process if freed memory has the wrong sizes to be used again.

use super::Budget;

/// Memory that is set aside before the marks apply. When thousands of holds expire together, their changes and flushes
/// briefly take about 45 MiB, which a share of a small budget would not cover.
const BURST_BYTES: u64 = 32 << 20;

/// A level of memory use, in percent of the budget without `BURST_BYTES`.
#[derive(Clone, Copy)]
struct Mark {
    used: u64,
    resident: u64,
}

/// The rest of the budget is for commands that are under way, payments, and snapshots.
const LOW: Mark = Mark { used: 85, resident: 93 };
const RECOVERED: Mark = Mark { used: 75, resident: 90 };
const EVICT: Mark = Mark { used: 70, resident: 88 };
// Eviction alone must be able to end the alarm.
const _: () = assert!(EVICT.used < RECOVERED.used && EVICT.resident < RECOVERED.resident);

/// One measurement, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// The kernel's figure for the process.
    pub resident: u64,
    /// The store's estimate for its caches.
    pub cached: u64,
}

/// The meter's verdict on a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    pub budget: Budget,
    pub resident_bytes: u64,
    pub used_bytes: u64,
    /// Room for the caches to grow. If it is negative, they must shrink.
    pub spare_bytes: i64,
    pub is_low: bool,
}

impl Reading {
    /// Returns the detail of the alarm `memory-low`, if that is due.
    pub(crate) fn alarm(self) -> Option<String> {
        self.is_low.then(|| {
            let [used, resident, budget] =
                [self.used_bytes, self.resident_bytes, self.budget.bytes].map(|bytes| bytes >> 20);
            let source = self.budget.source;
            format!("{used} MiB are in use and {resident} MiB resident, of {budget} MiB ({source})")
        })
    }
}

/// See the module.
#[derive(Debug)]
pub struct Meter {
    budget: Budget,
    /// The last sample at which the allocator was not known to have free memory.
    peak: Sample,
    is_low: bool,
}

impl Meter {
    pub fn new(budget: Budget) -> Self {
        Self { budget, peak: Sample::default(), is_low: false }
    }

    pub fn read(&mut self, sample: Sample) -> Reading {
        let freed = self.peak.cached.saturating_sub(sample.cached);
        let returned = self.peak.resident.saturating_sub(sample.resident);
        let reusable = freed.saturating_sub(returned);
        if reusable == 0 {
            self.peak = sample;
        }
        let used_bytes = sample.resident.saturating_sub(reusable);

        let budget = self.budget;
        let usable_bytes = budget.bytes - BURST_BYTES.min(budget.bytes / 4);
        let room_below = |mark: Mark| {
            let room = |percent: u64, bytes: u64| {
                (usable_bytes / 100 * percent).cast_signed() - bytes.cast_signed()
            };
            room(mark.used, used_bytes).min(room(mark.resident, sample.resident))
        };
        self.is_low = room_below(if self.is_low { RECOVERED } else { LOW }) <= 0;

        Reading {
            budget,
            resident_bytes: sample.resident,
            used_bytes,
            spare_bytes: room_below(EVICT),
            is_low: self.is_low,
        }
    }
}
