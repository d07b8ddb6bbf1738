//! The calls about users and sellers.
//!
//! Owns: users, guests and accounts, and organisations with their webhooks, budgets and shifts.

pub mod accounts;
pub mod budgets;
pub mod email_queue;
pub mod operations;
pub mod organisations;
pub mod people;
pub mod shifts;
mod users;
pub mod webhooks;
