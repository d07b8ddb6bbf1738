//! Events, from the catalogue to the archive, and their venues and seat maps.
//!
//! Owns `Event`, and all data that it consists of: besides its seats also its terms, waiting room, waitlist, door log
//! and revenue, with the methods that keep their derived values right. The commands that change these parts are one
//! layer up, in `sales/`, `tickets/` and `payments/`, as methods of `Context` (`context.rs`). Holds end here
//! (`expiry.rs`, P5), since every layer above retires due holds.
//!
//! Must not: look up another event, or call a rule of a higher layer.

mod access;
pub(crate) mod attributes;
pub(crate) mod buyers;
pub(crate) mod by_user;
pub(crate) mod catalogue;
pub(crate) mod context;
pub(crate) mod deadlines;
pub(crate) mod desk_sale;
pub(crate) mod door_log;
pub mod event;
pub mod eviction;
pub(crate) mod expiry;
pub(crate) mod grace_period;
pub(crate) mod imports;
pub(crate) mod keys;
pub(crate) mod lifecycle;
pub(crate) mod purchases;
pub mod requests;
pub(crate) mod reschedule;
pub mod retention;
pub(crate) mod revenue;
pub(crate) mod risk;
pub(crate) mod seasons;
pub(crate) mod seat_maps;
pub(crate) mod settings;
pub mod terms;
pub(crate) mod venues;
pub(crate) mod view;
pub(crate) mod waiting_room;
pub(crate) mod waitlist;
