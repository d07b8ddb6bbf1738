//! Caches the scan of a season's bookings, so that each batch of a long renewal list continues the previous batch's scan.
//!
//! The cache has only booking ids and cursors. An offer reads each booking again before it relies on it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::types::{BookingId, EventId};
use tokio::time::Instant;

/// The feed does not report a corrected name or address, so only a new scan finds a ticket under it.
const TTL: Duration = Duration::from_secs(60);
/// A scan has an entry for each subscriber, so few are kept.
const SEASONS_MAX: usize = 8;

/// The season tickets of one date. It only grows, so batches can share it.
#[derive(Debug, Default)]
pub(crate) struct HolderScan {
    /// The sequence number of the last booking that was read.
    pub(crate) last_seq: u32,
    /// The number of bookings that were read, also of single tickets.
    pub(crate) booking_count: usize,
    /// Open renewals and paid season tickets, by the hash of their holder.
    pub(crate) by_holder: BTreeMap<u64, Vec<BookingId>>,
    /// New season tickets that were not paid yet. Their holder is known only with the payment.
    pub(crate) in_checkout: Vec<BookingId>,
}

pub(crate) type SharedScan = Arc<tokio::sync::Mutex<HolderScan>>;

#[derive(Debug)]
struct Entry {
    season: String,
    date: EventId,
    began: Instant,
    scan: SharedScan,
}

/// A page of a date's bookings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BookingCursor {
    pub(crate) date: EventId,
    pub(crate) after: u32,
}

#[derive(Debug, Default)]
pub(crate) struct RenewalScans {
    holders: Mutex<VecDeque<Entry>>,
    /// For each season, the page on which a renewal was last seen to wait for its move from a cancelled date.
    waiting: Mutex<VecDeque<(String, BookingCursor)>>,
}

impl RenewalScans {
    pub(crate) fn holders(&self, season: &str, date: EventId) -> Option<SharedScan> {
        let mut entries = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|entry| entry.began.elapsed() < TTL);

        let found = entries.iter().find(|entry| entry.season == season && entry.date == date);
        found.map(|entry| Arc::clone(&entry.scan))
    }

    /// Returns an empty scan, which replaces that of the season. Batches that have the earlier one can still use it.
    pub(crate) fn begin_holders(&self, season: &str, date: EventId) -> SharedScan {
        let scan = SharedScan::default();
        let (season, began) = (season.to_owned(), Instant::now());

        let mut entries = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|entry| entry.season != season);
        entries.push_front(Entry { season, date, began, scan: Arc::clone(&scan) });
        entries.truncate(SEASONS_MAX);
        scan
    }

    pub(crate) fn waiting_page(&self, season: &str) -> Option<BookingCursor> {
        let pages = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        pages.iter().find(|(id, _)| id == season).map(|(_, page)| *page)
    }

    pub(crate) fn set_waiting_page(&self, season: &str, page: BookingCursor) {
        let mut pages = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        pages.retain(|(id, _)| id != season);
        pages.push_front((season.to_owned(), page));
        pages.truncate(SEASONS_MAX);
    }
}
