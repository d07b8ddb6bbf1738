//! Sessions, secret links and checks of personal details: the means by which the stateless server authenticates users.

pub mod emails;
pub mod identities;
pub mod orders;
pub mod password_reset;
pub mod person;
pub mod phones;
pub mod secrets;
pub mod sessions;
