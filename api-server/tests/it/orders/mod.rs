//! Orders: holds, buyers, sales at the desk, exchanges and imports.

mod areas;
mod bookings;
mod buyers;
mod call_counts;
mod combined;
mod desk;
mod divided_dates;
mod event_bookings;
mod exchanges;
mod fraud;
pub(crate) mod guests;
mod holders;
mod import_layouts;
mod imports;
mod moved_buyers;
mod moved_discounts;
pub(crate) mod moves;
mod same_buyer;
mod search;
mod seat_history;
mod stored_moves;
mod user_bookings;
mod whole_changes;
