//! Commands, changes and replies of the inventory, each defined once for the core, the node and the client.
//!
//! Owns: the data that crosses a process boundary or enters the log, its limits, and the checks that need no state.
//! With the feature `grpc`, the types derive their conversions from and to protobuf messages.
//! Must not: know the state of a shard, or do I/O.
//!
//! A type that derives `Encode` and `Decode` is stored in logs, feeds and backups by the positions of its fields and
//! variants. Renaming them is safe, and so is a new last variant. Any other change needs a frozen copy of the old
//! layout in the core's `codec/v1.rs` first.
//!
//! The client re-exports many of these types, so their names, fields, traits and `Debug` output are its public API.
//! Their methods for the core are `#[doc(hidden)]`.

#![deny(clippy::float_arithmetic, clippy::indexing_slicing, clippy::wildcard_enum_match_arm)]

pub mod access;
pub mod attributes;
mod booking;
mod cart;
mod change;
mod command;
mod command_code;
pub mod consumers;
#[cfg(feature = "grpc")]
mod conversions;
mod directory;
mod documents;
pub mod doors;
pub mod imports;
pub mod ledger;
pub mod lifecycle;
mod limits;
pub mod money;
mod refusal;
mod reply;
pub mod requests;
pub mod risk;
pub mod rows;
pub mod stored_texts;
pub mod terms;
pub mod waiting_room;
pub mod waitlist;
mod wire;

pub use self::booking::*;
pub use self::cart::*;
pub use self::change::*;
pub use self::command::*;
pub use self::command_code::*;
pub use self::consumers::{ConsumerCommand, ConsumerView};
pub use self::directory::accounts::{AccountCommand, AccountView};
pub use self::directory::organisations::{
    OrganisationChange, OrganisationCommand, OrganisationView,
};
pub use self::directory::user_lists::{Listing, UserListCommand, UserListView};
pub use self::directory::{
    accounts, budgets, email_queue, operations, organisations, shifts, user_lists, webhooks,
};
pub use self::documents::*;
pub use self::lifecycle::{COLLECT_MAX, LifeCommand, PendingCancellation, TEND_MAX};
pub use self::limits::*;
pub use self::money::{MoneyChange, MoneyCommand, Tender, moves, purchases, reservations};
pub use self::refusal::*;
pub use self::reply::*;
pub use self::rows::Subject;
pub use self::terms::{TermsCommand, TermsView};
pub use self::waiting_room::{QueueChange, QueueCommand, QueueReply};
pub use self::waitlist::{WaitlistChange, WaitlistCommand};
