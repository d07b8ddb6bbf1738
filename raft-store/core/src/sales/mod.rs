//! Terms of sale, the waiting room, the waitlist and fraud review (P8).

pub(crate) mod buyers;
pub mod risk;
pub mod terms;
pub mod waiting_room;
pub mod waitlist;
