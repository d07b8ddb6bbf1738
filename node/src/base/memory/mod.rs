//! The node's memory budget: its size, its division among the caches, and the measurement of its use.
//!
//! ```text
//! --memory, limit.rs ──> Budget ──> the limits of the caches and of RocksDB, fixed at the start
//!                          │
//! kernel.rs ──> meter.rs <─┘ ──> memory to spare, by which the store evicts
//!                            └─> the alarm memory-low, by which `health` refuses new work
//! ```
//!
//! A process has one figure for its memory. Nodes that share a process, in tests and simulations, therefore have no
//! budget, and nothing is measured for them.

pub mod kernel;
pub mod limit;
pub mod meter;

use std::str::FromStr;

use rowlock_raft_store::engine::Memory;
use rowlock_raft_store::pressure::Floors;

use self::limit::Limit;

const MIB: u64 = 1 << 20;
/// The buffers of a busy node take about half of this.
pub const BUDGET_BYTES_MIN: u64 = 192 * MIB;
const BUDGET_BYTES_MAX: u64 = 16 << 40;
/// Other programs may share a machine or a container. So without `--memory`, the caches are no larger than for this budget.
const UNASKED_BYTES_MAX: u64 = 8 << 30;
/// The caches of users and of RocksDB's blocks get this much, unless the budget is very small or very large.
const USUAL_CACHE_BYTES: u64 = 128 * MIB;

/// The value of `--memory`, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size(pub u64);

impl FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || "expected a whole number with a unit, such as 512MiB or 8GiB".to_owned();

        let digits = text.find(|it: char| !it.is_ascii_digit()).unwrap_or(text.len());
        let (number, unit) = text.split_at(digits);
        let number: u64 = number.parse().map_err(|_| malformed())?;
        let unit_bytes: u64 = match unit.trim_start().to_ascii_lowercase().as_str() {
            "" => 1,
            "m" | "mi" | "mib" => MIB,
            "g" | "gi" | "gib" => 1 << 30,
            "t" | "ti" | "tib" => 1 << 40,
            "mb" => 1_000_000,
            "gb" => 1_000_000_000,
            _ => return Err(malformed()),
        };

        let bytes = number.saturating_mul(unit_bytes);
        if bytes < BUDGET_BYTES_MIN {
            let hint = if unit.is_empty() { "; a number without a unit is in bytes" } else { "" };
            return Err(format!("a node needs at least {}MiB{hint}", BUDGET_BYTES_MIN / MIB));
        }
        if bytes > BUDGET_BYTES_MAX {
            return Err(format!("the maximum is {}TiB", BUDGET_BYTES_MAX >> 40));
        }
        Ok(Self(bytes))
    }
}

/// The memory that the node's process may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    pub bytes: u64,
    /// Names the origin of the size for an operator.
    pub source: &'static str,
    /// The value of `--memory`.
    pub asked: Option<Size>,
}

impl Budget {
    /// Returns the lower of `--memory` and the limit that the system sets.
    pub fn new(asked: Option<Size>, limit: Option<Limit>) -> Self {
        let flag = asked.map(|Size(bytes)| Limit { bytes, source: "--memory" });
        let lowest = flag.into_iter().chain(limit).min_by_key(|it| it.bytes);

        let unknown =
            Limit { bytes: UNASKED_BYTES_MAX, source: "the default without a known limit" };
        let Limit { bytes, source } = lowest.unwrap_or(unknown);
        Self { bytes, source, asked }
    }

    /// Returns the amount that is divided among the caches.
    fn divided_bytes(self) -> u64 {
        if self.asked.is_some() { self.bytes } else { self.bytes.min(UNASKED_BYTES_MAX) }
    }

    /// Returns the default of `--event-cache-mib`.
    pub fn event_cache_mib(self) -> u64 {
        (self.divided_bytes() / 4 / MIB).max(1)
    }

    /// Returns the default of `--user-cache-mib` in bytes, which is the size of RocksDB's block cache too.
    pub fn row_cache_bytes(self) -> u64 {
        let divided = self.divided_bytes();
        USUAL_CACHE_BYTES.clamp(divided / 64, divided / 16)
    }

    /// Returns the sizes of RocksDB's caches and write buffers.
    pub fn engine(self) -> Memory {
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);

        // Larger write buffers would only make flushes and restarts longer.
        let write_buffer_bytes = size(self.bytes / 64).min(Memory::default().write_buffer_bytes);
        Memory { block_cache_bytes: size(self.row_cache_bytes()), write_buffer_bytes }
    }

    /// Returns the sizes that the caches of each of so many groups keep during a shortage.
    pub(crate) const fn floors(self, groups: u64) -> Floors {
        Floors { event_bytes: self.bytes / 16 / groups, user_bytes: self.bytes / 64 / groups }
    }

    /// Logs the budget, and the flags that it overrides.
    pub(crate) fn log(self, cache_bytes: u64) {
        let (memory_mib, source) = (self.bytes / MIB, self.source);
        tracing::info!(memory_mib, source, "memory budget");

        if self.asked.is_some_and(|Size(asked)| asked > self.bytes) {
            tracing::warn!(memory_mib, source, "--memory exceeds the limit, which applies instead");
        }
        if cache_bytes > self.bytes {
            tracing::warn!(
                memory_mib,
                "--event-cache-mib and --user-cache-mib exceed the memory budget, so the caches will stay smaller"
            );
        }
    }
}
