//! The calls about what is for sale.
//!
//! Owns: venues, seat maps, and events with their lifecycle, terms, attributes and blocked places.

pub mod attributes;
pub mod blocked;
mod events;
pub mod life;
pub mod seat_map;
pub mod settings_history;
#[doc(hidden)]
pub mod shared_attributes;
pub mod terms;
mod venues;
