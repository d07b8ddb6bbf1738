//! Tickets: transfer and admission (P7).

pub mod doors;
pub(crate) mod ticket;
mod visits;
