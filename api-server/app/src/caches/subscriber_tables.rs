//! The subscribers of the seasons that were listed last, so that paging and searching don't read every booking again.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::types::{BookingId, Buyer};
use serde::Serialize;
use tokio::time::Instant;
use utoipa::ToSchema;

use crate::layout::SeatLabel;

const TTL: Duration = Duration::from_secs(60);
/// A table has a row for each subscriber, so few are kept.
const TABLES_MAX: usize = 8;

/// `PAID`: it is on next year's list. `OPEN`, `DECLINED` and `LAPSED`: a renewal that is not paid. `ENDED`: it was paid, and
/// then ended by staff, refunded on all dates, or charged back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SubscriptionStatus {
    Paid,
    Open,
    Declined,
    Lapsed,
    Ended,
}

impl SubscriptionStatus {
    const ALL: [Self; 5] = [Self::Paid, Self::Open, Self::Declined, Self::Lapsed, Self::Ended];
    pub const NAMES: [&str; 5] = ["PAID", "OPEN", "DECLINED", "LAPSED", "ENDED"];

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.name() == name)
    }

    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

/// A reason for staff to check a subscription. `EXCHANGED` and `REFUNDED`: the last date has other places or fewer, and
/// staff have not set the subscription's. `NO_HOLDER`: it has neither a name nor an email address, as after an erasure.
/// `DOUBLE_CLAIM`: another paid subscription has one of its seats. `HALL_CHANGED`: the hall's plan lacks one of its places,
/// or has changed in a way that is no longer known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SubscriptionDoubt {
    Exchanged,
    Refunded,
    NoHolder,
    DoubleClaim,
    HallChanged,
}

impl SubscriptionDoubt {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Exchanged => "EXCHANGED",
            Self::Refunded => "REFUNDED",
            Self::NoHolder => "NO_HOLDER",
            Self::DoubleClaim => "DOUBLE_CLAIM",
            Self::HallChanged => "HALL_CHANGED",
        }
    }
}

/// A paid season ticket, or a renewal in any state.
#[derive(Clone, Debug)]
pub struct Subscription {
    /// The booking of its first date.
    pub root: BookingId,
    pub status: SubscriptionStatus,
    pub holder: Buyer,
    pub places: Vec<SeatLabel>,
    /// The concession of each place, or an empty name for the full price.
    pub ticket_types: Vec<String>,
    pub doubts: Vec<SubscriptionDoubt>,
    /// The deadline of its hold.
    pub expires_ms: u64,
    /// The booking of its latest date that was sold and is not cancelled.
    pub(crate) last_booking: Option<BookingId>,
    pub(crate) created_ms: u64,
    /// The earliest time at which it may have ended, if it is a declined or lapsed renewal.
    pub(crate) earliest_end_ms: u64,
    /// Orders a season's subscriptions by their first date, and then by their sale. It is never 0.
    pub(crate) position: u64,
    /// Orders next year's list, and is its cursor.
    pub(crate) cursor: u64,
}

#[derive(Debug)]
struct Table {
    season: String,
    read: Instant,
    rows: Arc<[Subscription]>,
}

#[derive(Debug, Default)]
pub(crate) struct SubscriberTables(Mutex<VecDeque<Table>>);

impl SubscriberTables {
    pub(crate) fn get(&self, season: &str) -> Option<Arc<[Subscription]>> {
        let mut tables = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tables.retain(|table| table.read.elapsed() < TTL);
        tables.iter().find(|table| table.season == season).map(|table| Arc::clone(&table.rows))
    }

    pub(crate) fn put(&self, season: &str, rows: Arc<[Subscription]>) {
        let mut tables = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tables.retain(|table| table.season != season && table.read.elapsed() < TTL);
        tables.push_front(Table { season: season.to_owned(), read: Instant::now(), rows });
        tables.truncate(TABLES_MAX);
    }
}
