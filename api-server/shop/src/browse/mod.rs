//! Finding an event, and holding its places.

mod art;
pub(crate) mod dates;
pub(crate) mod embed;
pub mod event;
pub mod events;
pub mod hall;
pub(crate) mod hold;
pub(crate) mod no_tickets;
pub(crate) mod offers;
pub(crate) mod renewal;
pub(crate) mod sale;
pub(crate) mod season;
mod season_offers;
mod season_prices;
pub(crate) mod seat_picker;
pub(crate) mod select;
