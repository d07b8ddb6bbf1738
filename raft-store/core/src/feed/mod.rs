//! The change feed and its named consumers.

pub mod consumers;
