//! Terms of sale, the waiting room, the waitlist and fraud review (P8).

pub(crate) mod best_available;
pub(crate) mod blocking;
pub(crate) mod buyers;
pub(crate) mod cart;
pub(crate) mod hold;
pub mod risk;
pub mod terms;
pub mod waiting_room;
pub mod waitlist;
