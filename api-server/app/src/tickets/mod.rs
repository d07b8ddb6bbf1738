//! Tickets: lists, downloads, new codes and transfers.

pub mod downloads;
pub mod friends;
pub mod links;
pub mod moved;
pub mod overview;
pub mod people;
pub mod printed;
pub mod season_cards;
pub mod transfer_rule;
pub mod transfers;
