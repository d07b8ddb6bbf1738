//! Tickets: lists, downloads, links, and the friends to whom they are sent.

pub mod downloads;
pub mod friends;
pub mod links;
pub mod moved;
pub mod overview;
pub mod people;
pub mod printed;
pub mod season_cards;
pub mod season_passes;
pub mod transfer_rule;
