//! Uses every public item of the crate as a caller would, so that a change that breaks callers does not compile.
//!
//! A line here stands for programs that were written against a release. Add lines for new items. If an existing line
//! no longer compiles, change the crate and not the line. Error codes are the only open set: new ones may be added.
//!
//! `macros.rs` explains the notation. `complete.rs` fails when an item is missing.
#![allow(
    dead_code,
    clippy::all,
    clippy::large_types_passed_by_value,
    reason = "the code is only compiled, and its signatures are those of the crate"
)]

#[macro_use]
mod macros;

mod attendance;
mod attributes;
mod budgets;
mod buyers;
mod calls;
mod cancellations;
mod complete;
mod connections;
mod decoded_changes;
mod directory;
mod email_queue;
mod engine;
mod events;
mod feed;
mod ids;
mod imports;
mod ledgers;
mod moves;
mod plans;
mod requests;
mod retries;
mod sales;
mod traits;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::io::Read;
use std::net::SocketAddr;
use std::ops::Range;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::PathBuf;
use std::pin::Pin;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use rowlock_client::types::{
    self, AreaCounts, AreaLine, Best, Booking, BookingExtras, BookingId, BookingLocator,
    BookingReference, BookingState, Buyer, Cart, Change, ChangeKind, ClusterMap, Confirmed,
    ErrorCode, Event, EventId, EventPatch, EventPlace, EventSpec, EventState, Named, NodeEntry,
    NodeId, OrganisationId, Page, PaymentBegun, Refund, RefundDecided, ReplicaId, RequestKey,
    SeatCounts, SeatId, SeatMapHash, SeatState, Seats, SeatsReturned, ShardEntry, ShardId,
    ShardStats, Slot, TaxLine, Ticket, TicketId, Together, User, UserEntry, UserId, UserPatch,
    Venue, VenueEntry, VenueId, VoidedTicket, WatchBatch,
};
use rowlock_client::{
    Answered, CLUSTER, Client, Config, Error, Position, Principal, Refusal, SharedBatch, Watch,
    WatchError, accounts, audit, blocked, consume, consumers, doors, exchange, key, life,
    load_test, messages, money, organisations, plan, queue, restores, returns, risk, seat_map,
    shifts, subject, terms, tls, trace, transport, user_lists, waitlist, webhooks,
};
use rowlock_proto::ids::ParseIdError;
use rowlock_proto::{seat_map as map, v1};

/// The result of most calls.
type Answer<T> = Result<Answered<T>, Error>;

/// The traits that nearly every type has. A new private field can take an auto trait away unnoticed.
trait Plain: Debug + Send + Sync + Unpin + UnwindSafe + RefUnwindSafe {}
impl<T: Debug + Send + Sync + Unpin + UnwindSafe + RefUnwindSafe> Plain for T {}

/// The traits of a type that is only data.
trait Data: Plain + Clone + Eq {}
impl<T: Plain + Clone + Eq> Data for T {}
