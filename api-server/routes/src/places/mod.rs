//! Seats and standing places, as requests name them.

pub(crate) mod areas;
pub mod best_available;
pub(crate) mod cart;
pub(crate) mod dates;
pub mod seat_ids;
