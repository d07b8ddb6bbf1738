//! Orders: holds, sales at the desk, changes and imports.

pub mod bookings;
pub mod buyers;
pub(crate) mod desk;
pub(crate) mod event_bookings;
pub(crate) mod exchanges;
pub(crate) mod guests;
pub mod holds;
pub(crate) mod imports;
pub(crate) mod moves;
pub(crate) mod purchases;
pub(crate) mod quotes;
pub(crate) mod risk;
pub(crate) mod seat_history;
pub mod user_bookings;
