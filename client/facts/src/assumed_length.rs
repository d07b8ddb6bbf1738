//! The lengths that are assumed for an event without an end. They differ, because a wrong guess does different harm.

const HOUR_MS: u64 = 60 * 60 * 1_000;

/// For warnings about two events in one hall. Few performances are shorter, so few warnings are false.
pub const SHORTEST_MS: u64 = HOUR_MS;

/// For calendars, which would show an entry without an end as zero-length.
pub const TYPICAL_MS: u64 = 2 * HOUR_MS;

/// For serving latecomers, which must not stop while the event goes on.
///
/// The core ends the desk's sale after the same time. It has its own constant, because old logs must replay with it.
pub const LONGEST_MS: u64 = 6 * HOUR_MS;
