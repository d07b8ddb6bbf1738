//! Samples for the golden files of accounts, organisations, consumers and the cluster.

mod access;
pub(super) mod accounts;
pub(super) mod cluster;
pub(super) mod consumers;
mod email_queue;
pub(super) mod languages;
mod operations;
pub(super) mod organisations;
pub(super) mod sms;
pub(super) mod user_lists;
pub(super) mod webhooks;
