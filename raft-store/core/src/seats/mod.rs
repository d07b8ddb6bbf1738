//! Seats, holds and bookings (P1, P2, P5).

pub(crate) mod bitmap;
pub mod booking;
pub(crate) mod bookings;
pub(crate) mod free_index;
pub(crate) mod layout;
pub(crate) mod ledger;
pub(crate) mod owners;
