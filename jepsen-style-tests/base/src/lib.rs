//! The code that all parts of the fault suite share, above all the format of a [`history`].

pub mod history;
pub mod named;
pub mod sync;
