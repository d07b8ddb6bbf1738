//! The records that belong to no event.

mod budgets;
mod collection;
pub(crate) mod operations;
mod shifts;
