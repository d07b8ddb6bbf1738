//! The state that all routes share ([`app::App`]), and the logic that uses it, for a request or in a background loop.
//!
//! Owns: accounts and tokens, permissions, payments in progress, receipts, notifications, webhooks, live seat maps,
//! caches, and the HTTP code that all routes use. Must not: keep anything that another server would need.
//!
//! Invariants:
//! - Only [`access`] decides whether a caller may act for an organiser.
//! - Background loops are started through [`supervisor`], which restarts them after a panic.
//! - A module imports only from its own layer and those below, and a part of the state never takes `App`:
//!
//! ```text
//!   bearer, exchange, accounts, api_keys, organisations, access, auth, find …   work for a request
//!   payment, indexer, notify, webhooks, live, user_lists …                      work in a loop
//!   app                                                                         the state
//!   caches, broadcasters, risk, payment_state, webhook_sender …                 its parts
//!   http, tokens, layout, bill                                                  parts of requests and replies
//!   metrics
//! ```

pub mod access;
pub mod accounts;
pub mod api_keys;
pub mod app;
pub mod attributes;
pub mod auth;
pub mod bearer;
pub mod bill;
pub mod brand;
pub mod broadcasters;
pub mod buyers;
pub mod caches;
pub mod email_body;
pub mod email_budget;
pub mod email_queue;
pub mod exchange;
mod expiry_tracker;
pub mod find;
pub mod friends;
mod guest_holds;
pub mod http;
pub mod indexer;
pub mod issuer_accounts;
pub mod key_quotas;
pub mod language;
pub mod layout;
pub mod live;
pub mod max_age;
pub mod metrics;
pub mod notify;
pub mod organisations;
mod overload;
mod passwords;
pub mod payment;
mod payment_state;
pub mod personal_data;
pub mod pictures;
pub mod prices;
pub mod proof_of_work;
mod quorum;
pub mod receipts;
pub mod refund_rule;
pub mod risk;
pub mod risk_checks;
pub mod sales;
pub mod seller;
pub mod supervisor;
pub mod taxes;
pub mod tickets;
pub mod tokens;
pub mod traces;
pub mod treasury;
pub mod user_lists;
pub mod visits;
pub mod webhook_sender;
pub mod webhooks;
