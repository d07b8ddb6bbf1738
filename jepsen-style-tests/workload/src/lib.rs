//! Callers that send requests to a cluster, real or simulated, and record the answers.
//!
//! Owns: what is asked, and its record. [`cart`] writes the history itself; [`driver`] runs the other workloads, one a
//! file. Must not: start a process, cause a fault, or check answers outside [`standalone`] and [`http`].

pub mod accounts;
pub mod cart;
pub mod conservation;
pub mod crowd;
pub mod driver;
mod final_read;
pub mod http;
pub mod money;
pub mod office;
pub mod pay;
pub mod queue;
pub mod record;
pub mod retry;
pub mod seat_register;
pub mod shop;
pub mod stage;
pub mod standalone;
pub mod tickets;
pub mod user_list;
pub mod waitlist;
pub mod watch;
pub mod web;
mod web_cart;
