//! Samples for the golden files of events, their lifecycle and their doors.

pub(super) mod blocked;
pub(super) mod doors;
pub(super) mod grace_period;
pub(super) mod lifecycle;
mod numbering;
pub(super) mod plan_changes;
pub(super) mod removed_and_restored;
pub(super) mod requests;
pub(super) mod retention;
pub(super) mod sale_ends;
mod settings_history;
pub(super) mod time_zones;
pub(super) mod venue_corrections;
