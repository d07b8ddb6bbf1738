//! The client of a Rowlock cluster: holds seats, carries payments through, reads events and follows their changes.
//!
//! **Who should use it.** Programs inside the network of the cluster. A node trusts its callers: it checks that a
//! booking belongs to the user whom a call names, but not who may change or cancel an event. So nodes only talk to
//! callers with a certificate ([`tls`]), and without TLS to anybody who can reach them. Shops, apps and doors belong on
//! the HTTP API of `rowlock-api`, which checks who is asking.
//!
//! # Begin
//!
//! `docs/build/rust-client.md` in the repository is the guide, from the dependency to the change feed.
//!
//! ```no_run
//! use rowlock_client::{Client, Config, key, seat_map, subject};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! // One node is enough: it names the others.
//! let endpoints = vec!["127.0.0.1:7001".to_owned()];
//! // The environment names the certificates: ROWLOCK_TLS_CA, ROWLOCK_TLS_CERT, ROWLOCK_TLS_KEY.
//! let client = Client::connect(Config { endpoints, ..Config::default() }).await?;
//! let event = client.event("evt-…".parse()?).await?.value;
//! let map = client.seat_map_of(&event).await?;
//! let seat = seat_map::index_of(&map, "Stalls Centre", "A", "12").ok_or("no such seat")?;
//! let user = subject::user_id("my-shop:alice");
//! let held = client.hold(event.id, &[seat], user, key::request_key()).await?.value;
//! # Ok(())
//! # }
//! ```
//!
//! `examples/book.rs` is a whole program that books and pays. Seats are indexes into the event's [`seat_map`],
//! amounts whole numbers in the smallest unit of the event's currency, times milliseconds since 1970.
//!
//! # Pay
//!
//! In this order a crash at any point leaves neither a charge without seats nor seats without a charge:
//!
//! | | step | from here on |
//! |---|---|---|
//! | 1 | [`Client::begin_payment`] | the seats are kept, however long the payment takes |
//! | 2 | create the payment at your provider, without charging it | it has an id |
//! | 3 | [`Client::attach_intent`] with that id | the cluster knows which payment to ask about |
//! | 4 | charge it at your provider | |
//! | 5 | [`Client::confirm_payment`] if it was charged | the seats are sold, unless they were gone |
//! | | [`Client::fail_payment`] if it was not and never will be | the hold goes on for the rest of its time |
//!
//! If the seats were gone, step 5 answers [`types::Confirmed::RefundDue`]: pay the money back, then call
//! [`Client::settle_refund`] with [`life::LATE_REFUND`].
//!
//! After a crash read the booking: while its state is `Paying`, `attempt` and `intent` say where to go on. Finish what
//! you begin. API servers only know their own provider: they close an attempt that has no intent after 30 seconds, and
//! can only report one whose intent they don't find. Give your intents a prefix with a colon, such as `ext:`. A server
//! with PayPal takes any id of letters, digits and hyphens for its own, and fails the attempt if PayPal does not know it.
//!
//! # Errors
//!
//! | [`Error`] | what happened | what to do |
//! |---|---|---|
//! | `Refused` | the cluster decided against it; nothing changed | look at `code`, and at `seats` or `limit` if set |
//! | `Unavailable` | this call did nothing, and never will | call again later; see [`Error::unavailable_code`] |
//! | `Unknown` | a command was sent, and may have been done | repeat it with the same key until it is done or refused |
//!
//! `Unavailable` after `Unknown` settles nothing: the earlier call may still take effect. So may a call whose future was
//! dropped.
//!
//! Each call already retries for [`Config::call_timeout`]. A new request needs a new [`key::request_key`]; a repeated
//! one needs its old key, and gets the same answer again if it was refused.
//!
//! # Inside
//!
//! The layers, from the bottom up: `model` has the types; `transport` the shard map, routing, retries and one stream
//! per node that carries many calls at once; `inventory`, `directory` and `sales` the typed calls; and `feed` the
//! change feed with all that is derived from it. Each imports only from those below it, and their public modules are
//! re-exported here. Must not: show a wire message to callers, or start a task for a call.
//!
//! Invariants:
//! - Done, refused and unknown are never mixed. `Unknown` is said only of a command that was sent.
//! - A command is repeated under its own key only.
//! - Every call ends by its deadline.

/// Certificates for [`Client::connect_with`]: `rowctl cert issue api NAME` makes them.
pub mod tls {
    pub use rowlock_tls::{Error, Expiry, Files, Identity, Role, Tls};
}
mod directory;
mod feed;
mod inventory;
mod model;
mod sales;
pub mod trace;
pub mod transport;

#[cfg(feature = "plan")]
#[doc(inline)]
pub use {self::sales::imports, rowlock_plan as plan};

#[doc(inline)]
pub use self::directory::{
    accounts, budgets, email_queue, organisations, people, shifts, webhooks,
};
pub use self::feed::watch::{Watch, WatchError};
#[doc(inline)]
pub use self::feed::{audit, consume, consumers, messages, restores, user_lists};
#[doc(inline)]
pub use self::inventory::{attributes, blocked, life, seat_map, terms};
pub use self::model::error::{ConnectError, Error, Refusal, UnavailableCode};
pub use self::model::principal::{CLUSTER, Principal};
pub use self::model::types::{Answered, Position};
#[doc(inline)]
pub use self::model::{key, load_test, subject, types};
#[doc(inline)]
pub use self::sales::{
    buyers, doors, exchange, ledger, money, moves, queue, refunds, returns, risk, waitlist,
};
pub use self::transport::client::{Client, Config};
pub use self::transport::feed_message::SharedBatch;
#[doc(inline)]
pub use self::transport::retry;

#[cfg(doctest)]
#[doc = include_str!("../../docs/build/rust-client.md")]
mod guide {}
