//! Seats, holds and bookings (P1, P2, P5).

pub(crate) mod best_available;
pub(crate) mod bitmap;
pub(crate) mod blocked;
pub mod booking;
pub(crate) mod bookings;
pub(crate) mod cart;
pub(crate) mod deadlines;
pub(crate) mod expiry;
pub(crate) mod free_index;
pub(crate) mod hold;
pub(crate) mod layout;
pub(crate) mod owners;
