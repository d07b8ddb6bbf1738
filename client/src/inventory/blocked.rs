//! Blocked places of an event, which are not for sale: seats by name, and places of areas by number, each with a
//! reason.

use std::collections::BTreeSet;

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, UserId, v1};

use crate::model::error::Error;
use crate::model::types::Answered;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, Malformed, case, done};

#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = Blocked)]
pub struct Blocked {
    pub seats: Vec<BlockedSeats>,
    pub places: Vec<BlockedPlaces>,
    /// Blocked seats that a change of the plan has removed.
    #[wire(from = removed_seats)]
    pub removed: BTreeSet<u32>,
}

fn removed_seats(removed: Option<v1::RemovedSeats>) -> Result<BTreeSet<u32>, Malformed> {
    Ok(removed.ok_or(Malformed::new("missing"))?.seats.into_iter().collect())
}

/// All seats that are blocked for one reason.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = BlockedSeats)]
pub struct BlockedSeats {
    pub reason: String,
    pub seats: Vec<u32>,
}

/// Number of places of an area that are blocked for one reason.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = BlockedPlaces)]
pub struct BlockedPlaces {
    pub reason: String,
    /// Index into the map's areas.
    pub area: u32,
    pub count: u32,
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: UserId;

        /// Takes free seats out of sale, all or none. Seats that a change of the plan has removed keep their reason.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn block_seats(event: EventId, seats: &[u32], reason: &str) -> () {
            let seats = seats.to_vec();
            let reason = reason.to_owned();
            Kind::BlockSeats(v1::BlockSeats { event: event.into_wire(), seats, reason })
        } => done;

        /// Puts blocked seats back on sale, also those that a change of the plan has removed.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn unblock_seats(event: EventId, seats: &[u32]) -> () {
            let seats = seats.to_vec();
            Kind::UnblockSeats(v1::UnblockSeats { event: event.into_wire(), seats })
        } => done;

        /// Sets how many places of an area are out of sale for this reason; 0 puts them back.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn block_places(event: EventId, area: u32, count: u32, reason: &str) -> () {
            let reason = reason.to_owned();
            Kind::BlockPlaces(v1::BlockPlaces { event: event.into_wire(), area, count, reason })
        } => done;
    }

    /// Returns the seats and places that are not for sale, and why.
    pub async fn blocked(&self, event: EventId) -> Result<Answered<Blocked>, Error> {
        let query = Query::GetBlocked(v1::GetBlocked { event: event.into_wire() });
        self.read(event.slot(), query, case!(Found::Blocked)).await
    }
}
