//! Hold and sell seats on a Rowlock cluster. Start at [`engine`], whose [`Engine`](engine::Engine) has all that a shop
//! needs. [`Client`] has the single calls below it, and those for promotions, waiting rooms and doors. [`retry`] has the
//! loop that they need.
//!
//! **Only what this documentation shows is stable.** The crate also has hidden items, which Rowlock's own programs
//! use. They carry no promise, and any release may change or remove them.
//!
#![cfg_attr(doc, doc = include_str!("../README.md"))]
//!
//! # How a call works
//!
//! A cluster is divided into *shards*, each a Raft group with one leader. An event and all its bookings are in one
//! shard. The client learns the shards from any node, sends each call to the right leader, and follows elections and
//! moved replicas by itself.
//!
//! **Connect once, and clone the client.** Clones share one stream of calls to each node. Calls that are ready at the
//! same time travel in one message, so concurrent calls are batched without any work on your side.
//!
//! **A call retries within its timeout**, which is `Config::call_timeout`, 10 seconds by default. Suppose that a leader
//! crashes after it has committed your hold, but before it has answered. The client sends the hold to the new leader,
//! under the same key. Keys are replicated with the seats, so you get the booking that was already made.
//!
//! A command of `Client` ends in one of four ways:
//!
//! | result | meaning | `engine::Error` |
//! |---|---|---|
//! | `Ok` | a majority of the shard has the command on disk, and it was applied | |
//! | `Error::Refused` | the command changed nothing, for the reason in its code. `overloaded` is not final: repeat with the same key | `Refused` |
//! | `Error::Unavailable` | this call did nothing, and never will | `NotDone` |
//! | `Error::Unknown` | the command was sent, and no answer has told its outcome | `InDoubt` |
//!
//! After `Unknown`, repeat the command with the **same key**: under a new one, a hold of the best seats could be made
//! twice. `retry::Retry` is that loop, and the engine runs it for you until its own timeout. Dropping a future does not
//! cancel its command.
//!
//! **Queries see every acknowledged write**, unless their documentation says otherwise. `Client::from_replicas` sends
//! them to followers, and lets you choose how old an answer may be.

// The layers, from the bottom up: `model` has the types; `transport` the shard map, routing, retries and one stream
// per node that carries many calls at once; `inventory`, `directory` and `sales` the typed calls; `feed` the change
// feed with all that is derived from it; and `engine` the protocols of several calls. Each imports only from those
// below it. Must not: show a wire message outside `transport`, or start a task for a call.
//
// Invariants:
// - Done, refused and unknown are never mixed. `Unknown` is said only of a command that was sent.
// - A command is repeated under its own key only.
// - Every call ends by its deadline.

/// Certificates for [`Client::connect_with`]: `rowctl cert issue api NAME` makes them.
pub mod tls {
    pub use rowlock_tls::{Caller, Connection, Error, Expiry, Files, Identity, Refused, Role, Tls};

    /// Reason why a certificate, or the role or name in it, is invalid.
    pub type CertificateError = <Role as std::str::FromStr>::Err;
}
/// The crates whose types appear in this one's signatures, in the matching versions.
pub mod dependencies {
    pub use {bytes, futures_util, jiff, serde_json, tokio, tonic};
}
/// The saga behind [`engine`], for API servers.
#[doc(hidden)]
pub mod checkout {
    pub use crate::engine::checkout::{
        Call, CallResult, Checkout, Goal, LateCharge, LateCharges, Next, Progress,
    };
}
mod directory;
pub mod engine;
#[doc(hidden)]
pub mod fault_log;
mod feed;
mod inventory;
mod model;
mod sales;
#[doc(hidden)]
pub mod timing;
#[doc(hidden)]
pub mod trace;
#[doc(hidden)]
pub mod transport;

#[cfg(feature = "plan")]
#[doc(inline)]
pub use rowlock_plan as plan;

pub use self::feed::watch::{Watch, WatchError};
#[doc(inline)]
pub use self::inventory::{attributes, life, seat_map, terms};
pub use self::model::error::{ConnectError, Error, Refusal, UnavailableCode};
pub use self::model::principal::{CLUSTER, Principal};
pub use self::model::types::{Answered, Position};
#[doc(inline)]
pub use self::model::{key, subject, types};
#[doc(inline)]
pub use self::sales::{doors, queue};
#[cfg(feature = "plan")]
#[doc(inline)]
pub use self::sales::{imports, plan_changes};
pub use self::transport::client::{Client, Config};
#[doc(inline)]
pub use self::transport::retry;

// Only Rowlock's own programs use the rest.
#[doc(hidden)]
pub use {
    self::directory::{
        accounts, budgets, email_queue, operations, organisations, people, shifts, webhooks,
    },
    self::feed::{audit, consume, consumers, messages, restores, user_lists},
    self::inventory::{blocked, settings_history, shared_attributes},
    self::model::load_test,
    self::sales::{
        buyers, chargebacks, combined, exchange, ledger, money, moves, purchases, refunds,
        reservations, returns, risk, seasons, seat_history, waitlist,
    },
    self::transport::feed_message::SharedBatch,
    rowlock_zones as zones,
};
