//! Events, from the catalogue to the archive, and their venues and seat maps.

pub(crate) mod catalogue;
pub(crate) mod deadlines;
pub(crate) mod door_log;
pub mod event;
pub mod eviction;
pub(crate) mod expiry;
pub(crate) mod lifecycle;
pub mod requests;
pub mod retention;
pub(crate) mod seat_maps;
pub(crate) mod terms;
pub(crate) mod waiting_room;
pub(crate) mod waitlist;
