//! The stateless HTTP server: search, booking, payment, tickets, pages.
//!
//! Owns: the HTTP API (`routes`), its problem documents ([`problem`]), accounts and tokens ([`auth`]), letters to
//! users ([`mail`]), text messages ([`sms`]) and the occasions for both ([`notify`]), webhooks of organisers
//! ([`webhooks`]), the payment saga and its providers ([`payment`]), the local search index ([`search`]), tickets
//! ([`tickets`]) and the shop's pages (`pages`). Must not: keep anything that another server would need; the cluster
//! and the payment provider are the only memory.
//!
//! Invariants:
//! - Every status of 400 and above carries an RFC 9457 problem document (pages: a page that says so).
//! - A request body is never logged, and a card number in it is refused before anything reads it.
//! - The charge is confirmed only after its intent is in the log (P6, see [`payment::saga`]).
//! - Only `access` decides whether a caller may act for an organiser.
//! - Background loops are started through `supervisor`, which restarts them after a panic.
//! - The cluster is reached by one `rowlock_client::Client`. Tests bring one over a transport of their own, with a
//!   node in memory behind it.
//! - A file does not depend on those above it:
//!
//! ```text
//!   run                               builds the server, starts its loops, stops all in order
//!   router, layers                    what is served, and what stands around it
//!   pages, web                        the shop; pages that are made in the browser
//!   routes                            the API
//!   organisations, access             who may do what
//!   find, auth/accounts, payment/pay, live, search/feed, webhooks/herald …
//!                                     what is done with the state, for a request or in a loop
//!   app                               the state that all share
//!   auth/tokens, payment/stripe, live/boards, search/index, webhooks/sender …
//!                                     its parts, which know nothing of each other
//!   http, events, bill, layout        what requests and replies are made of
//!   problem, places, money
//! ```

mod access;
pub mod app;
pub mod auth;
mod bill;
pub mod config;
mod drawings;
mod effects;
mod events;
mod find;
mod health;
mod http;
mod known;
mod language;
mod lapses;
mod layers;
mod layout;
mod live;
pub mod mail;
mod max_age;
mod members;
mod metrics;
mod money;
pub mod notify;
mod organisations;
pub mod outbound;
mod overload;
mod pages;
mod paper;
pub mod payment;
mod payment_state;
mod places;
mod position;
pub mod problem;
mod proof_of_work;
mod quorum;
mod readings;
mod receipts;
mod risk;
mod risk_checks;
mod router;
mod routes;
pub mod run;
mod sales;
pub mod search;
pub mod secret;
mod seller;
pub mod sms;
mod supervisor;
mod texts;
pub mod tickets;
mod time;
pub mod traces;
mod unseen;
mod user_lists;
pub mod visits;
mod web;
pub mod webhooks;

pub use http::serve;
pub use position::position;
pub use router::{machines_router, router};
pub use routes::{body_kinds, openapi, search_answer};
