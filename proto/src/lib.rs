//! The wire contract of Rowlock: what every other crate, and every other program, agrees on.
//!
//! Owns: the protobuf messages and services (`v1`), conversions from and to them (`wire`) and encoded batches of calls
//! (`batch`), all with the feature `grpc`; the ids and how they are written ([`ids`]), slots ([`shard`]), the error
//! codes ([`error_code`]), the states of a booking ([`BookingState`]), in which steps money is charged ([`currency`]),
//! the bytes of a seat map ([`seat_map`]) and of a backup's files ([`backup`]), the names by which programs are told
//! what to log ([`log`]), and the versions of clusters ([`version`]) and programs ([`build`]), and where replicas
//! belong (`placement`), the codes of a node's failures (`failure`), and the order of a payment's steps ([`saga`]).
//! Must not: depend on anything of ours but the derive macros, or open files and connections.
//!
//! Invariants:
//! - An id that belongs to an event carries that event's slot, so it routes without a look-up.
//! - Codes, slots, and the bytes of ids and seat maps never change their meaning; golden tests hold
//!   them in place.

pub mod api_servers;
pub mod backup;
#[cfg(feature = "grpc")]
pub mod batch;
mod booking_state;
pub mod build;
pub mod currency;
pub mod error_code;
#[cfg(feature = "grpc")]
pub mod failure;
pub mod ids;
pub mod log;
pub mod loopback;
pub mod lost_sales;
#[cfg(feature = "grpc")]
pub mod placement;
pub mod saga;
pub mod seat_map;
pub mod shard;
mod stored;
#[cfg(feature = "grpc")]
pub mod v1;
pub mod version;
#[cfg(feature = "grpc")]
pub mod wire;

// Derived code names this crate.
#[cfg(feature = "grpc")]
extern crate self as rowlock_proto;

#[cfg(all(feature = "grpc", not(development)))]
#[doc(hidden)]
pub use rowlock_derive::checked_out_commit;

pub use booking_state::BookingState;
pub use error_code::ErrorCode;
pub use ids::{
    BookingId, BookingLocator, BookingReference, EventId, NodeId, OperationId, OrganisationId,
    ReplicaId, RequestKey, SeatId, SeatMapHash, TicketId, UserId, VenueId,
};
pub use shard::{ShardId, Slot};
