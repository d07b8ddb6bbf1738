//! Sessions, secret links and checks of personal details: how a server that keeps no state authenticates users.

pub mod emails;
pub mod orders;
pub mod person;
pub mod phones;
pub(crate) mod secrets;
pub mod sessions;
