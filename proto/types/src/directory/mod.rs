//! Accounts, organisations and what belongs to them: the data that is part of no event.

pub mod accounts;
pub mod budgets;
pub mod email_queue;
pub mod operations;
pub mod organisations;
pub mod shifts;
pub mod user_lists;
pub mod webhooks;
