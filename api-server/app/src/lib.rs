//! The use cases of the API and the shop, their background loops, and the state that they share ([`app::App`]).
//!
//! Must not: use axum, or keep anything that another server would need.
//!
//! Invariants:
//! - Only [`access`] decides whether a caller may act for an organiser.
//! - Only `purchase` sends the commands that change access or money, apart from the protocols of payments and moves.
//! - A use case takes an [`app::Call`], whose [`request`] gives the keys of its commands.
//! - A change of several records is one of the [`operations`], which any server finishes.
//! - Background loops are started through [`app::supervisor`], which restarts them after a panic.
//! - Imports point down, and a part of the state never takes `App`:
//!
//! ```text
//!   events, terms, tickets, money, doors, orders, waiting, accounts …   use cases and loops, by subject
//!   access, brand, auth, operations                                     what most subjects need
//!   app                                                                 the state
//!   caches, broadcasters, delivery, limits, telemetry, tokens …         its parts
//! ```

// The futures that send notifications are nested almost as deeply as the default allows.
#![recursion_limit = "256"]

pub mod access;
pub mod accounts;
pub mod app;
pub mod auth;
pub mod availability;
pub mod brand;
pub mod broadcasters;
pub mod caches;
mod card_codes;
pub mod delivery;
pub mod doors;
pub mod download;
pub mod events;
pub mod fields;
pub mod hash;
pub mod identity;
pub mod indexer;
pub mod layout;
pub mod limits;
pub mod money;
pub mod notify;
mod operation_kinds;
pub mod operations;
pub mod orders;
pub mod organisations;
pub mod pictures;
pub mod places;
mod purchase;
pub mod request;
pub mod risk;
pub mod runs;
pub mod seasons;
pub mod shops;
pub mod telemetry;
pub mod terms;
pub mod tickets;
pub mod tokens;
pub mod venues;
pub mod waiting;
