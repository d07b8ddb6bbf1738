//! The desk as the members of an organisation use it, each in their role.

mod edits;
mod sums;
