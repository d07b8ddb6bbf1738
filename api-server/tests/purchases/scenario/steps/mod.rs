//! The steps. Each sends a request, and tells the oracle what it meant, without looking at the answer.

mod buyer;
mod hall;
mod money;
mod tickets;
