//! A naive reference implementation of the inventory. It uses lists and scans, without indexes or cached counts.
//!
//! The model shares only ids and error codes with the real rules, so a bug has to be made twice to go unnoticed. It
//! expires holds exactly at their deadline, while the real inventory expires them lazily. Every observable result must
//! still be the same.
//!
//! `data` has the types. The other modules add the rules of one subject each, and `dispatch` calls them.
//!
//! Many types share a name with their real counterpart, which the tests import with the prefix `Real`.
#![cfg(test)]

pub mod accounts;
mod blocking;
mod booking;
mod brute_force;
mod chargeback_shifts;
pub mod consumers;
pub mod data;
mod dispatch;
mod email_queue;
mod event;
mod exchange;
mod hold;
mod idempotency;
mod imports;
mod lifecycle;
mod moves;
mod orders;
pub mod organisations;
mod payments;
mod purchases;
mod refunds;
pub mod retention;
mod terms;
mod tests;
mod tickets;
pub mod user_lists;
pub mod waiting_room;
pub mod waitlist;
pub mod webhooks;
