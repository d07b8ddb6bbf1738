//! Orders: holds, buyers, sales at the desk, exchanges and imports.

mod areas;
mod bookings;
mod buyers;
mod desk;
mod event_bookings;
mod exchanges;
mod fraud;
pub(crate) mod guests;
mod import_layouts;
mod imports;
mod moved_buyers;
pub(crate) mod moves;
mod search;
mod user_bookings;
