//! The API server's answers about orders: whose one is, what its tickets allow, and how its money moved.
//!
//! Owns: [`purchase`], [`order`], [`owner`], [`ticket`], [`card`], [`door`], [`places`], [`movements`], [`moves`], every
//! [`status`], and [`now`]. JSON, pages, emails, documents and reports render these answers, and have no rules of their own.
//! Must not: do I/O, wait, read a clock, or know HTTP or the reader's language. It uses only the client's data types.
//!
//! The cluster decides. [`ticket::Ticket::can`] predicts its refusals, and a property test compares the two.

pub mod card;
pub mod door;
pub mod movements;
pub mod moves;
pub mod now;
pub mod order;
pub mod owner;
pub mod places;
pub mod purchase;
pub mod status;
pub mod ticket;

pub use rowlock_types::stored_texts;
