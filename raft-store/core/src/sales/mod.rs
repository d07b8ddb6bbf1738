//! Selling: holds and carts, the search for the best seats, blocking, and the commands of the terms of sale, the
//! waiting room (P8), the waitlist and fraud review.
//!
//! Decides who may have which places. This module changes a seat's owner only through `Event`, and must not depend on
//! payments.

pub(crate) mod best_available;
pub(crate) mod blocking;
pub(crate) mod buyers;
pub(crate) mod cart;
pub(crate) mod hold;
mod plan_change;
mod purchase_changes;
mod reservations;
pub mod risk;
mod season_records;
pub mod terms;
pub mod waiting_room;
pub mod waitlist;
