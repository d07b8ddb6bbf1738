//! Users, accounts and organisations.

pub mod accounts;
pub mod organisations;
pub mod user_lists;
pub(crate) mod users;
