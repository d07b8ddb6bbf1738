//! Values and parameters that the routes of several subjects share.

pub(crate) mod file;
pub(crate) mod parameters;
pub mod values;
