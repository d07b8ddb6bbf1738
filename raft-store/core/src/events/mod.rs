//! Events, from the catalogue to the archive, and their venues and seat maps.

pub(crate) mod catalogue;
pub mod event;
pub mod eviction;
pub(crate) mod lifecycle;
pub mod requests;
pub mod retention;
pub(crate) mod seat_maps;
