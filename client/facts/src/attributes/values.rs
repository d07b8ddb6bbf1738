//! Values of attributes that have several fields.

use rowlock_proto::{BookingId, EventId, OrganisationId, RequestKey, SeatMapHash};
use serde::{Deserialize, Serialize};

/// An organisation's claim of a short name or a host name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameClaim {
    pub organisation: OrganisationId,
    pub since_ms: u64,
}

/// A user of an OpenID Connect issuer, as an account lists it. A stored one may lack all of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Identity {
    /// The hash that names the link. It is stored in the attribute's name, and not in its value.
    #[serde(skip)]
    pub id: u128,
    pub issuer: Option<String>,
    pub subject: Option<String>,
    pub email: Option<String>,
    pub linked_ms: Option<u64>,
    /// The version of the account's password at that time.
    pub passwords: u32,
    pub is_removed: bool,
}

/// The last answer of a payment provider that has not paid a refund.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundRefusal {
    pub at_ms: u64,
    pub kind: RefusalKind,
    /// The provider's own code, such as `charge_disputed`.
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalKind {
    /// The cause may pass, like a dispute or a lack of funds.
    Temporary,
    /// The provider will never pay the refund.
    Final,
    /// The refund has failed after it was settled, and the cluster could not make it owed again. It is left to staff.
    Returned,
}

/// The work that one shard's reconciler could not finish, as the metrics of all API servers report it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardBacklog {
    pub refunds_owed: usize,
    pub payments_unresolved: usize,
    pub oldest_unresolved: Option<UnresolvedPayment>,
}

/// A payment attempt that only another program can finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnresolvedPayment {
    pub booking: BookingId,
    pub attempt: u32,
    pub noticed_ms: u64,
}

/// The mark of a refund or an exchange of a purchase's remaining dates, on one of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatesChange {
    /// The key of the request, and its author.
    pub key: u128,
    pub by: u128,
    pub decided_ms: u64,
    pub kind: DatesChangeKind,
    /// The booking in whose plan seats are numbered.
    pub named: u128,
    /// The seats that are given up. None stand for all places.
    pub given: Vec<u32>,
    /// The fingerprint that each date of the change had at the decision.
    pub dates: Vec<u32>,
    /// For the refund of an amount, the share of each of `dates`. Empty if the desk has paid it, or the booking lacks room.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub amounts: Vec<u64>,
    /// True if the change has left this date as it was.
    pub is_skipped: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DatesChangeKind {
    #[default]
    Amount,
    Tickets {
        block: bool,
    },
    /// The new seats, and the id of their reservation.
    Exchange {
        taken: Vec<u32>,
        reservation: u128,
    },
}

/// The latest change of its run that has come to a date. The dates of a change form a ring, so each can vouch for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunChange {
    pub begun_ms: u64,
    /// The date whose settings the others took.
    pub source: EventId,
    pub next: EventId,
}

/// A change of a hall's seating plan. Both maps are stored in the hall's slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HallChange {
    pub at_ms: u64,
    /// The key of the request that made the change. The cluster does not recognise a repeat of this record.
    pub request: RequestKey,
    pub before: SeatMapHash,
    /// The new plan, in which each place has the index that it has in `before`. So it still has the removed seats.
    pub after: SeatMapHash,
}

/// The changes of its hall's plan that a date has followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Followed {
    /// The date has followed the changes with lower numbers.
    pub count: u32,
    /// The date's map at that time. Labels that differ from it were renamed on this date alone.
    pub map: SeatMapHash,
    /// The `after` of the last of these changes. An abandoned change leaves its number to another.
    pub last: Option<SeatMapHash>,
}

/// A season's prices for a ticket type of its dates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concession {
    pub name: String,
    /// The price of all dates in minor units, by category.
    pub prices: Vec<u64>,
}
