//! Views that several subjects share.

pub(crate) mod author;
pub(crate) mod booking;
mod combined;
pub(crate) mod moves;
pub(crate) mod payment_method;
mod quote;
pub(crate) mod refusal;
pub(crate) mod risk;
pub(crate) mod terms;
pub(crate) mod ticket;
